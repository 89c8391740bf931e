//! Tests the `coordinator ledger` subcommands by running the executable.

use std::{
    path::Path,
    process::{Command, Output},
};

use ledger::{DATABASE_FILE, Durability, Ledger, LedgerBatch};
use record::{
    certificate::{CertificateBuilder, CertificateHead},
    ledger::Entry,
};
use wire::{
    cosigned::{Cosignature, Cosigned},
    head::SignedHead,
    merkle::MerkleTree,
};

use crate::fixtures::{cluster_key, enrolments, key, key_changed, submitted, whole_job, worker};

fn run(folder: &Path, arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_coordinator"))
        .arg("ledger")
        .args(arguments)
        .arg("--state-dir")
        .arg(folder)
        .env("QUORATE_CONFIG", "")
        .current_dir(folder)
        .output()
        .expect("the coordinator is built")
}

/// Returns the combined output and the exit code.
fn run_text(folder: &Path, arguments: &[&str]) -> (String, i32) {
    let output = run(folder, arguments);
    let text = [output.stdout, output.stderr].concat();
    (String::from_utf8(text).expect("text"), output.status.code().expect("an exit code"))
}

fn append(folder: &Path, number: u8) -> SignedHead {
    let mut ledger = Ledger::open(folder, &key(), Durability::Synced).expect("a ledger");
    ledger
        .append(&LedgerBatch { entries: whole_job(number, 3), ..LedgerBatch::default() })
        .expect("writable")
        .head
}

#[test]
fn an_intact_ledger_verifies_with_code_0_and_a_damaged_one_with_code_1() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut ledger = Ledger::open(folder.path(), &key(), Durability::Synced).expect("a ledger");
    ledger.append(&LedgerBatch { entries: enrolments(), ..LedgerBatch::default() }).expect("writable");
    drop(ledger);
    append(folder.path(), 1);
    let (text, code) = run_text(folder.path(), &["verify"]);
    assert_eq!(code, 0, "{text}");
    assert!(
        text.contains("read: 15 entries") && text.contains("ballots: 8 checked by 8 signatures"),
        "{text}"
    );
    assert!(text.ends_with("sound: everything is as it was written and signed\n"), "{text}");
    let (json, _) = run_text(folder.path(), &["verify", "--json"]);
    let found: serde_json::Value = serde_json::from_str(&json).expect("JSON");
    assert_eq!((found["sound"].as_bool(), found["found"]["entries"].as_u64()), (Some(true), Some(15)));

    let database = folder.path().join(DATABASE_FILE);
    let mut bytes = std::fs::read(&database).expect("a file");
    let text = submitted(1).text;
    let at = bytes.windows(text.len()).position(|part| part == text.as_bytes()).expect("the job's text");
    bytes[at] ^= 1;
    std::fs::write(&database, bytes).expect("a file");
    let (text, code) = run_text(folder.path(), &["verify"]);
    assert_eq!(code, 1, "{text}");
    assert!(
        text.contains("fault: entry 8: it does not match its digest") && text.contains("not sound"),
        "{text}"
    );
}

#[test]
fn entries_are_shown_by_position_by_job_and_from_the_end() {
    let folder = tempfile::tempdir().expect("a folder");
    append(folder.path(), 1);
    append(folder.path(), 2);
    let lines = |arguments: &[&str]| {
        let (text, code) = run_text(folder.path(), arguments);
        assert_eq!(code, 0, "{text}");
        text.lines().map(str::to_owned).collect::<Vec<_>>()
    };
    let all = lines(&["show"]);
    assert_eq!(all.len(), 15);
    assert!(all[0].contains("founded     by coordinator") && all[14].ends_with("accepted"), "{all:?}");
    assert!(all[2].contains("2 of 3 ballots agree, quorum 2, disputed"), "{}", all[2]);
    assert_eq!(lines(&["show", "--from", "12"]), all[12..]);
    assert_eq!(lines(&["show", "--last", "2"]), all[13..]);
    let job = submitted(2).job.to_string();
    assert_eq!(lines(&["show", "--job", &job[..10]]), all[8..]);
    assert_eq!(lines(&["show", "--job", &job, "--last", "1"]), all[14..]);
    let json = lines(&["show", "--last", "1", "--json"]);
    let entry: serde_json::Value = serde_json::from_str(&json[0]).expect("JSON");
    assert_eq!(entry["position"], 14);
    let (text, code) = run_text(folder.path(), &["show", "--job", "zz"]);
    assert!(code == 2 && text.contains("no job is named `zz`, and no job's id starts with it"), "{text}");
}

#[test]
fn the_root_can_be_recomputed_from_an_export() {
    let folder = tempfile::tempdir().expect("a folder");
    append(folder.path(), 1);
    let head = append(folder.path(), 2);
    let (text, code) = run_text(folder.path(), &["export", "out.jsonl"]);
    assert!(code == 0 && text.starts_with("written: 15 entries and 3 signed heads"), "{text}");
    let text = std::fs::read_to_string(folder.path().join("out.jsonl")).expect("a file");
    let lines: Vec<serde_json::Value> =
        text.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
    let entries = lines.iter().filter_map(|line| line.get("entry"));
    let leaves = entries.map(|entry| {
        let entry: Entry = serde_json::from_value(entry.clone()).expect("an entry");
        entry.to_bytes()
    });
    assert_eq!(MerkleTree::new(leaves).root(), head.head.tree);
    let last: SignedHead = serde_json::from_value(lines[17]["head"].clone()).expect("a head");
    assert!(last == head && last.is_authentic());
}

#[test]
fn a_later_head_is_shown_to_continue_an_earlier_one_and_a_foreign_one_is_not() {
    let folder = tempfile::tempdir().expect("a folder");
    let save_head = |name: &str| {
        let output = run(folder.path(), &["head"]);
        assert!(output.status.success());
        std::fs::write(folder.path().join(name), output.stdout).expect("a file");
    };
    append(folder.path(), 1);
    save_head("old");
    append(folder.path(), 2);
    save_head("new");
    let (text, code) = run_text(folder.path(), &["consistency", "old", "new"]);
    assert!(code == 0 && text.starts_with("yes: the first 8 of 15 entries"), "{text}");
    assert_eq!(run_text(folder.path(), &["consistency", "3", "new"]).1, 0);
    let (text, code) = run_text(folder.path(), &["consistency", "new", "old"]);
    assert!(code == 1 && text.contains("no: the later head has 8 entries"), "{text}");

    let other = tempfile::tempdir().expect("a folder");
    append(other.path(), 3);
    let forked = run(other.path(), &["head"]).stdout;
    std::fs::write(folder.path().join("forked"), forked).expect("a file");
    let (text, code) = run_text(folder.path(), &["consistency", "forked", "new"]);
    assert!(code == 1 && text.contains("vouches for 8 entries with another root"), "{text}");
    std::fs::write(folder.path().join("nonsense"), "nonsense").expect("a file");
    let (text, code) = run_text(folder.path(), &["consistency", "nonsense", "new"]);
    assert!(code == 2 && text.contains("is neither a head"), "{text}");
    let changed = std::fs::read_to_string(folder.path().join("old")).expect("a file");
    std::fs::write(folder.path().join("forged"), changed.replace("\"size\":8", "\"size\":7"))
        .expect("a file");
    let (text, code) = run_text(folder.path(), &["consistency", "forged", "new"]);
    assert!(code == 1 && text.contains("is not signed by the coordinator"), "{text}");
}

/// Returns the start of a certificate whose head is cosigned by `signers`, out of three coordinators.
fn cosigned(head: SignedHead, signers: &[u8]) -> Vec<u8> {
    let ledger = head.head.coordinator;
    let tree = head.head.tree;
    let members = (50..53).map(|number| worker(number).node_id().number()).collect();
    let sign = |number: &u8| Cosignature::new(&worker(*number), ledger, tree, &members);
    let cosigned =
        Some(Cosigned { signatures: signers.iter().map(sign).collect(), members: members.clone() });
    let mut bytes = Vec::new();
    CertificateBuilder::begin(&mut bytes, CertificateHead { cosigned, ..head.into() }, 1, None)
        .expect("writable");
    bytes
}

#[test]
fn coordinators_that_signed_two_histories_are_named() {
    let [folder, other] = [(); 2].map(|()| tempfile::tempdir().expect("a folder"));
    for (name, ledger, job, signers) in [
        ("old", &folder, 1, [50, 51]),
        ("new", &folder, 2, [50, 51]),
        ("forked", &other, 3, [51, 52]),
        ("forked-later", &other, 4, [51, 52]),
    ] {
        let certificate = cosigned(append(ledger.path(), job), &signers);
        std::fs::write(folder.path().join(name), certificate).expect("a file");
    }
    let (text, code) = run_text(folder.path(), &["consistency", "old", "new"]);
    assert!(code == 0 && text.starts_with("yes: the first 8 of 15 entries"), "{text}");
    let liar = worker(51).node_id().to_string();
    for (one, two) in [("forked", "new"), ("old", "forked"), ("new", "forked-later")] {
        let (text, code) = run_text(folder.path(), &["consistency", one, two]);
        let named = format!("have signed two histories: {liar}\n");
        assert!(code == 1 && text.ends_with(&named), "{one}, {two}: {text}");
    }
    // The earlier head may be a prefix of both histories, so no signer is accused.
    let (text, code) = run_text(folder.path(), &["consistency", "old", "forked-later"]);
    assert!(code == 1 && !text.contains("two histories"), "{text}");
}

#[test]
fn while_a_coordinator_runs_only_the_head_is_read() {
    let folder = tempfile::tempdir().expect("a folder");
    let ledger = Ledger::open(folder.path(), &key(), Durability::Synced).expect("a ledger");
    for command in [&["verify"][..], &["show"], &["export", "out"], &["consistency", "1", "1"]] {
        let (text, code) = run_text(folder.path(), command);
        assert!(code == 6 && text.contains("is open in another program"), "{command:?}: {text}");
    }
    let (text, code) = run_text(folder.path(), &["head"]);
    let head: SignedHead = serde_json::from_str(&text).expect("a head");
    assert_eq!((head, code), (ledger.head(), 0));
}

#[test]
fn every_command_reports_a_missing_ledger() {
    let folder = tempfile::tempdir().expect("a folder");
    for command in [&["verify"][..], &["show"], &["export", "out"], &["head"], &["consistency", "1", "1"]] {
        let (text, code) = run_text(folder.path(), command);
        assert!(code == 6 && text.contains("there is no ledger"), "{command:?}: {text}");
    }
    assert_eq!(std::fs::read_dir(folder.path()).expect("a folder").count(), 0);
}

#[test]
fn heads_from_both_sides_of_a_key_change_are_compared_with_the_ledger() {
    let [folder, other] = [(); 2].map(|()| tempfile::tempdir().expect("a folder"));
    let path = folder.path();
    let append_and_save = |state_dir: &Path, key, entries, name: &str| {
        let mut ledger = Ledger::open(state_dir, &cluster_key(key), Durability::Synced).expect("a ledger");
        ledger.append(&LedgerBatch { entries, ..LedgerBatch::default() }).expect("writable");
        std::fs::write(path.join(name), run(state_dir, &["head"]).stdout).expect("a file");
    };
    let expect = |arguments: &[&str], expected_code, words: &str| {
        let (text, code) = run_text(path, arguments);
        assert!(code == expected_code && text.contains(words), "{arguments:?}: {text}");
    };
    append_and_save(path, 1, enrolments(), "before");
    append_and_save(path, 1, vec![key_changed(1, 2)], "between");
    expect(&["verify"], 0, "warning: the last head is signed by the retired key");
    append_and_save(path, 2, whole_job(1, 3), "after");
    expect(&["verify"], 0, "key: changed in entry 8 from");
    expect(&["show"], 0, "rotated     the cluster's key from");
    let json: serde_json::Value =
        serde_json::from_slice(&run(path, &["verify", "--json"]).stdout).expect("JSON");
    assert_eq!(json["found"]["coordinator"], key().node_id().to_string());
    assert_eq!(json["found"]["key"], cluster_key(2).node_id().to_string());
    assert_eq!(json["found"]["key_changes"][0]["position"], 8);
    assert_eq!(json["warnings"], serde_json::json!([]));
    expect(&["consistency", "before", "after"], 0, "note: before is signed by the retired key");
    expect(&["consistency", "between", "after"], 0, "yes: the first 9 of 16");

    append_and_save(other.path(), 1, vec![key_changed(1, 9)], "forked");
    append_and_save(other.path(), 1, whole_job(2, 20), "longer");
    append_and_save(other.path(), 9, Vec::new(), "side");
    expect(&["consistency", "forked", "after"], 1, "with another root");
    expect(&["consistency", "after", "longer"], 1, "note: longer is signed by the retired key");
    expect(&["consistency", "before", "side"], 1, "is not signed by the coordinator");
}
