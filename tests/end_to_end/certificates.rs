//! Tests certificates from the user's side: every job produces one, it can be verified without a cluster, and
//! any modification is detected.

use std::path::{Path, PathBuf};

use quorate_tests::{
    cluster::Cluster,
    process::{command, run},
};

fn vector(name: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace");
    root.join("crates/model/record/tests/vectors").join(name)
}

/// Runs `coordinator verify`, and returns its exit code and all of its output.
fn verify(arguments: &[&str]) -> (Option<i32>, String) {
    let output = run(command("coordinator").arg("verify").args(arguments));
    let printed =
        String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr);
    (output.status.code(), printed)
}

fn text(path: &Path) -> &str {
    path.to_str().expect("a UTF-8 path")
}

#[test]
fn a_job_produces_a_certificate_that_matches_its_value() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let job = folder.path().join("mixed.toml");
    let lines = "name = \"mixed\"\nkind = \"expressions\"\n[expressions]\nbatch = 2\n\
                 check = [\"1 + 1 == 2\", \"2 + 2 == 5\", \"2 ^ 100\", \"for n in 1..=1000: n^5 % 30 == n % 30\"]\n";
    std::fs::write(&job, lines).expect("writable");
    let out = folder.path().join("out");
    let submitted =
        run(command("coordinator").arg("submit").arg(&job).arg("--out").arg(&out).arg("--no-gpu"));
    assert!(submitted.status.success(), "{}", String::from_utf8_lossy(&submitted.stderr));
    let certificate = out.join("certificate.quorate");
    let value = out.join("value.txt");
    let (code, messages) = verify(&[text(&certificate)]);
    assert_eq!(code, Some(0), "{messages}");
    for part in [
        "all 3 tasks were accepted",
        "not proven",
        "--trust",
        "--value",
        "of operator embedded: agreed on 3 tasks",
    ] {
        assert!(messages.contains(part), "`{part}` is missing in:\n{messages}");
    }
    let (code, messages) = verify(&[text(&certificate), "--value", text(&value), "--recheck"]);
    assert_eq!(code, Some(0), "{messages}");
    assert!(messages.contains("is the accepted value") && messages.contains("computed again"), "{messages}");
    let mut changed = std::fs::read(&value).expect("written");
    changed[0] ^= 1;
    std::fs::write(&value, changed).expect("writable");
    let (code, messages) = verify(&[text(&certificate), "--value", text(&value)]);
    assert_eq!(code, Some(1), "{messages}");
    assert!(messages.contains("they part at byte 0, in line 1"), "{messages}");
}

#[test]
fn a_certificate_names_its_operators_and_verifies_against_their_keys() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bob"]);
    let lines = "name = \"claims\"\nkind = \"expressions\"\n[expressions]\nbatch = 1\n\
                 check = [\"1 + 1 == 2\", \"for n in 1..=1000: n^5 % 30 == n % 30\"]\n\
                 [policy]\nquorum = 2\nreplicas = 2\ndistinct = [\"operator\"]\n";
    let (code, printed) = cluster.submit(&cluster.job_file("claims", lines)).wait();
    assert_eq!(code, Some(0), "{printed}");
    let out = cluster.folder().join("out");
    let certificate = out.join("certificate.quorate");
    let value = out.join("value.txt");
    let keys = ["ada", "bob"]
        .map(|name| cluster.worker_status(name)["worker"].as_str().expect("its key").to_owned());
    let (code, messages) =
        verify(&[text(&certificate), "--value", text(&value), "--trust", &keys[0], &keys[1]]);
    assert_eq!(code, Some(0), "{messages}");
    for part in [
        "of operator ada, which you trust",
        "of operator bob, which you trust",
        "at least 2 operators",
        "is the accepted value",
    ] {
        assert!(messages.contains(part), "`{part}` is missing in:\n{messages}");
    }
    std::fs::write(&value, "true\t1 + 1 == 3\n").expect("writable");
    let (code, messages) = verify(&[text(&certificate), "--value", text(&value)]);
    assert_eq!(code, Some(1), "{messages}");
    assert!(messages.contains("is not the accepted value"), "{messages}");
}

#[test]
fn an_old_certificate_is_checked_by_its_own_answers_and_compared_with_newer_ones() {
    let certificate = vector("old-answer.quorate");
    let (code, messages) = verify(&[text(&certificate), "--recheck"]);
    assert_eq!(code, Some(0), "{messages}");
    assert!(
        messages.contains("were compared with version 2, which says otherwise in 1 task, at first in expression 1: `exp(-231) > 0`"),
        "{messages}"
    );
    let (code, messages) = verify(&[text(&certificate), "--recheck", "--json"]);
    assert_eq!(code, Some(0), "{messages}");
    let found: serde_json::Value = serde_json::from_str(messages.trim()).expect("JSON");
    assert_eq!(found["newer_answers"]["changed_tasks"], 1);
}

#[test]
fn a_changed_certificate_is_refused_with_the_reason() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut bytes = std::fs::read(vector("digits.quorate")).expect("it is committed");
    let last = bytes.len() - 1;
    bytes[last] ^= 1;
    let changed = folder.path().join("changed.quorate");
    std::fs::write(&changed, bytes).expect("writable");
    let (code, messages) = verify(&[text(&changed), "--json"]);
    assert_eq!(code, Some(1), "{messages}");
    assert!(
        messages.contains("\"holds\":false") && messages.contains("has not signed this certificate"),
        "{messages}"
    );
    let other = folder.path().join("other.txt");
    std::fs::write(&other, "neither a certificate nor the digits of a constant\n").expect("writable");
    let (code, messages) = verify(&[text(&other)]);
    assert_eq!(code, Some(1), "{messages}");
    assert!(messages.contains("QUORCERT"), "{messages}");
    let (code, messages) = verify(&["no-such-file"]);
    assert_eq!(code, Some(6), "{messages}");
}

#[test]
fn digits_are_checked_against_the_accepted_digest_and_trusted_keys() {
    let certificate = vector("digits.quorate");
    let value = vector("digits-value.txt");
    let (code, messages) = verify(&[text(&certificate), "--value", text(&value), "--recheck", "--json"]);
    assert_eq!(code, Some(0), "{messages}");
    let found: serde_json::Value = serde_json::from_str(messages.trim()).expect("JSON");
    assert_eq!(found["value"]["bytes"], 12);
    assert_eq!(found["rechecked_tasks"], 1);
    assert_eq!(found["findings"]["wrong_together_min"], 2);
    let keys: Vec<String> = found["findings"]["workers"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|worker| Some(worker["worker"].as_str()?.to_owned()))
        .collect();
    let (code, messages) = verify(&[text(&certificate), "--trust", &keys[0], &keys[1]]);
    assert_eq!(code, Some(0), "{messages}");
    assert!(messages.contains("which you trust"), "{messages}");
    let (code, messages) = verify(&[text(&certificate), "--trust", &keys[0]]);
    assert_eq!(code, Some(1), "{messages}");
    assert!(messages.contains("are among the keys that you trust"), "{messages}");
    let (code, messages) = verify(&[text(&certificate), "--value", text(&certificate)]);
    assert_eq!(code, Some(1), "{messages}");
    assert!(messages.contains("is not the accepted value"), "{messages}");
    let folder = tempfile::tempdir().expect("a temporary folder");
    let empty = folder.path().join("empty.txt");
    std::fs::write(&empty, "").expect("writable");
    let (code, messages) = verify(&[text(&certificate), "--value", text(&empty)]);
    assert_eq!(code, Some(1), "{messages}");
    assert!(messages.contains("is not the accepted value: it is empty"), "{messages}");
    let (code, messages) = verify(&[text(folder.path())]);
    assert_eq!(code, Some(6), "{messages}");
    assert!(messages.contains("it is a folder; name the file in it"), "{messages}");
}
