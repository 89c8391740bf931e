//! Tests what `submit`, `ask` and `verify` print for people: the value, each fact once, and who voted.

use std::{fs, path::Path};

use quorate_tests::{
    cluster::{Cluster, ResultFiles, WorkerSpec},
    process::{command, printed, run, succeeds},
};

fn digits_job(constant: &str, decimals: u32) -> String {
    format!(
        "name = \"mine\"\nkind = \"digits\"\n[digits]\nconstant = \"{constant}\"\ndecimals = {decimals}\n"
    )
}

/// Runs a command that must succeed, and returns both of its streams.
fn coordinator(folder: &Path, arguments: &str) -> String {
    let output = run(command("coordinator").args(arguments.split(' ')).current_dir(folder));
    succeeds(&output);
    printed(&output)
}

fn submit(folder: &Path, job: &str, flags: &str) -> String {
    fs::write(folder.join("job.toml"), job).expect("writable");
    coordinator(folder, &format!("submit job.toml --no-gpu --out out{flags}"))
}

fn assert_once(text: &str, part: &str) {
    assert_eq!(text.matches(part).count(), 1, "`{part}` in:\n{text}");
}

#[test]
fn a_long_number_is_shown_by_its_ends_and_a_short_one_in_full() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    for (decimals, shown) in [
        (1, "3.1"),
        (25, "3.1415926535897932384626433"),
        (1_000, "3.14159265358979323846…2164201989"),
        (100_000, "3.14159265358979323846…5493624646"),
    ] {
        let text = submit(folder.path(), &digits_job("pi", decimals), "");
        assert_once(&text, &format!("\nvalue: {shown}\n"));
        assert_once(&text, " of pi");
        assert_once(&text, "mine");
        assert!(!text.contains("not checked"), "{text}");
    }
}

#[test]
fn a_value_stands_once_unless_the_conclusion_shortens_it() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let list =
        |line| format!("name = \"one\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"{line}\"]\n");
    assert_once(&submit(folder.path(), &list("3^25"), ""), "847288609443");
    assert_once(&submit(folder.path(), &list("10^200"), ""), &format!("1{}", "0".repeat(200)));
    assert_once(&submit(folder.path(), &list("3 < 2"), ""), "false");
    let hex =
        "name = \"hex\"\nkind = \"hex-digits\"\n[hex-digits]\nconstant = \"pi\"\nafter = 1\ndigits = 12\n";
    assert_once(&submit(folder.path(), hex, ""), "43F6A8885A30");
}

#[test]
fn the_embedded_liar_is_named_in_a_sentence_and_logs_nothing() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let text = submit(folder.path(), &digits_job("pi", 1_000), " --embedded-liar");
    assert_once(&text, ", operator embedded) was outvoted on 1 task and was corrected; its cpu (");
    assert_once(&text, "went wrong first at decimal 500\n");
    assert!(!text.contains("on purpose") && !text.contains("fetching"), "{text}");
    let ballots: Vec<&str> = text.lines().filter(|line| line.starts_with("  embedded-")).collect();
    assert!(ballots.len() == 4 && ballots[3].starts_with("  embedded-liar  dissents"), "{text}");
    assert!(ballots.iter().all(|line| line.find("  cpu, ") == ballots[0].find("  cpu, ")), "{text}");
}

#[test]
fn a_slow_worker_was_not_needed_unless_the_policy_asks_every_worker() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea"]);
    let slow =
        WorkerSpec { name: "cai", operator: "cai", misbehave: Some("slow=1h"), ..WorkerSpec::default() };
    let _slow = cluster.worker(&slow);
    let submit = |job: &str| {
        let job = cluster.job_file("mine", job);
        succeeds(&cluster.run_client(&["submit", job.to_str().expect("UTF-8"), "--out", "out"]))
    };

    let text = submit(&digits_job("e", 50));
    assert_once(&text, "\n  cai  not needed: its answer was not compared\n");
    assert!(!text.contains("not checked"), "{text}");
    let ResultFiles { report, .. } = cluster.results();
    assert_eq!(report["unchecked_workers"][0]["name"], "cai");
    assert!(report["conclusion"]["remarks"].to_string().contains("not checked: cai"), "{report}");

    let text = submit(&(digits_job("e", 50) + "[policy]\nelectorate = \"all\"\n"));
    assert_once(&text, "note: not checked: cai (no ballot counted)");
    assert!(!text.contains("not needed"), "{text}");
}

#[test]
fn a_question_is_reported_like_a_job_and_its_ballots_repeat_nothing() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let asked = run(command("coordinator").args(["ask", "--no-gpu", "1 < 2"]).current_dir(folder.path()));
    let text = succeeds(&asked);
    let lines: Vec<&str> = text.lines().collect();
    let ["true", vote, ballots @ .., worth] = &lines[..] else { panic!("{text}") };
    assert!(vote.starts_with("vote: accepted, after ") && worth.starts_with("worth: "), "{text}");
    assert!(ballots.len() >= 2 && ballots.iter().all(|line| line.contains("  agrees")), "{text}");
    assert!(!text.contains("operator"), "{text}");
}

#[test]
fn a_right_file_is_explained_without_windows_that_differ_and_its_value_keeps_them() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    submit(folder.path(), &digits_job("pi", 12_000), "");
    let verified = coordinator(folder.path(), "verify out/value.txt --no-gpu --method window --out claim");
    let certified = coordinator(folder.path(), "verify claim");
    for text in [verified, certified] {
        assert_once(&text, "right: the file is pi up to decimal 12,000");
        assert_once(&text, "12,000 decimals were converted to hexadecimal");
        assert_once(&text, "A forged file could pass");
        assert!(!text.contains("converts to"), "{text}");
    }
    assert!(ResultFiles::read(&folder.path().join("claim")).value.contains("converts to"));
}
