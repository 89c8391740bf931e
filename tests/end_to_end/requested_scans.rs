//! Tests lines whose scans the workers request: every command answers them as it does any other line.

use std::{fs, path::Path, process::Command};

use quorate_tests::{
    cluster::{Cluster, ResultFiles, last_json},
    group::CoordinatorGroup,
    process::{Process, command, run, succeeds, until},
};
use serde_json::Value;

/// Has the shape of the ready-made job `polya`.
const SMALL_POLYA: &str = "first(n in 2..: sum(k in 1..=n: (-1)^big_omega(k)) < -400)";
/// From PARI/GP.
const SMALL_POLYA_ANSWER: &str = "96013";

/// Lines and their answers. The second, the fourth and the sixth request scans.
const LINES: [(&str, &str); 7] = [
    ("1 + 1", "2"),
    (SMALL_POLYA, SMALL_POLYA_ANSWER),
    ("for n in 1..9: n > 0", "true"),
    ("find p in 2..=10^4 if is_prime(p) with s = 0 then s + p: s % p == 0", "2, 5, 71"),
    ("sum(k in 1..=9: k)", "45"),
    ("for n in 10^4..=10^5: sum(k in 1..=n: moebius(k)) < 70", "false (smallest counterexample 31962)"),
    ("2^10", "1024"),
];

fn job_text() -> String {
    let lines: Vec<&str> = LINES.iter().map(|(line, _)| *line).collect();
    format!("name = \"lines\"\nkind = \"expressions\"\n[expressions]\ntasks = 3\ncheck = {lines:?}\n")
}

fn assert_answers(value: &str) {
    let answers: Vec<&str> = value.lines().filter_map(|line| line.split('\t').next()).collect();
    assert_eq!(answers, LINES.map(|(_, answer)| answer));
}

fn assert_verified(results: &Path) {
    let certificate = results.join("certificate.quorate");
    let mut verify = command("coordinator");
    verify.arg("verify").arg(&certificate).arg("--value").arg(results.join("value.txt"));
    let printed = succeeds(&run(verify.args(["--recheck", "--sample", "8"])));
    assert!(printed.contains("value.txt is the accepted value"), "{printed}");
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("../clients/python/src");
    let mut python = Command::new("python3");
    python.args(["-B", "-m", "quorate.verifier"]).arg(certificate).env("PYTHONPATH", source);
    let printed = succeeds(&run(&mut python));
    assert!(printed.contains("stages derived"), "{printed}");
}

#[test]
fn a_cluster_answers_the_lines_in_order_and_both_verifiers_take_the_certificate() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let (code, printed) = cluster.submit(&cluster.job_file("lines", &job_text())).wait();
    assert_eq!(code, Some(0), "{printed}");
    assert!(!printed.contains("stage"), "{printed}");
    assert_answers(&cluster.results().value);
    let out = cluster.folder().join("out");
    assert!(fs::read_dir(&out).expect("results").all(|entry| entry.expect("an entry").path().is_file()));
    assert_verified(&out);

    let asked =
        last_json(&String::from_utf8_lossy(&cluster.run_client(&["ask", "--json", SMALL_POLYA]).stdout));
    assert_eq!((&asked["answer"], &asked["status"]), (&SMALL_POLYA_ANSWER.into(), &"reconciled".into()));
}

#[test]
fn searches_with_far_ends_are_answered_and_both_verifiers_take_the_certificate() {
    let cases = [
        ("for n in 1..=10^30: n^2 < 10^6", "false (smallest counterexample 1000)"),
        ("for n in 1..=10^15: sqrt(n) < 70", "false (smallest counterexample 4900)"),
        ("for a in [7, 1], b in a..=2^1000: a * b != 77", "false (smallest counterexample a = 7, b = 11)"),
        ("for n in 0..=10^100: 9 // n != 1", "false (counterexample 5; not every smaller value is settled)"),
        ("find n in 1..=10^19: sigma(n) == 2*n", "6, 28, 496, …"),
    ];
    let lines = cases.map(|(line, _)| line);
    let text = format!("name = 'far'\nkind = 'expressions'\n[expressions]\nhits = 3\ncheck = {lines:?}\n");
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let (code, printed) = cluster.submit(&cluster.job_file("far", &text)).wait();
    assert_eq!(code, Some(0), "{printed}");
    let value = cluster.results().value;
    let answers: Vec<&str> = value.lines().filter_map(|line| line.split('\t').next()).collect();
    assert_eq!(answers, cases.map(|(_, answer)| answer));
    let out = cluster.folder().join("out");
    assert_verified(&out);
    succeeds(&run(command("coordinator").arg("verify").arg(out).args(["--recheck", "--plain"])));
}

#[test]
fn a_worker_alone_adds_the_stages_itself() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let [job, out] = ["lines.toml", "value.txt"].map(|name| folder.path().join(name));
    fs::write(&job, job_text()).expect("writable");
    let report = last_json(&succeeds(&run(command("worker")
        .arg("compute")
        .arg(job)
        .arg("--out")
        .arg(&out)
        .arg("--json"))));
    assert!(report["tasks"].as_u64() > Some(10), "{report}");
    assert_answers(&fs::read_to_string(out).expect("a value"));
}

#[test]
fn a_new_leader_continues_between_stages() {
    let mut group = CoordinatorGroup::start(3);
    let _workers = group.workers(&["ada", "bea", "cid"]);
    fs::write(group.folder().join("lines.toml"), job_text()).expect("writable");
    let running = Process::start(&mut group.client(&["submit", "lines.toml", "--out", "out"]));
    let tasks = || {
        let jobs: Value =
            serde_json::from_slice(&group.run_client(&["status", "--json"]).stdout).unwrap_or_default();
        jobs[0]["progress"]["tasks"].as_u64()
    };
    // The job begins with five tasks.
    until(tasks, |tasks| *tasks > Some(5));
    group.kill(group.leader());
    let (code, printed) = running.wait();
    assert_eq!(code, Some(0), "{printed}");
    let out = group.folder().join("out");
    assert_answers(&ResultFiles::read(&out).value);
    assert_verified(&out);
}
