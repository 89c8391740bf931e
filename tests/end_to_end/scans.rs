//! Tests statements that a cluster scans: liars are outvoted or fail their audits, and a long task survives the death
//! of its worker.

use quorate_tests::{
    cluster::{Cluster, ResultFiles, WorkerSpec, last_json},
    process::{command, run, succeeds},
};

fn job_of(statement: &str, rest: &str) -> String {
    format!("name = \"scan\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"{statement}\"]\n{rest}\n")
}

fn answer(results: &ResultFiles) -> &str {
    results.value.split('\t').next().unwrap_or_default()
}

/// Has a liar and three slower honest workers vote on a statement. Returns the place that the report names.
fn outvote_a_liar(statement: &str, expected: &str) -> String {
    let mut cluster = Cluster::start();
    let spec =
        |name, drill| WorkerSpec { name, operator: name, misbehave: Some(drill), ..WorkerSpec::default() };
    let _honest = ["ada", "bea", "cai"].map(|name| cluster.worker(&spec(name, "slow=2s")));
    let _liar = cluster.worker(&spec("mallory", "wrong-always"));
    let job = cluster.job_file("scan", &job_of(statement, "tasks = 1\n[policy]\nquorum = 3\nreplicas = 4"));
    let (code, printed) = cluster.submit(&job).wait();
    assert_eq!(code, Some(0), "{printed}");
    let results = cluster.results();
    assert_eq!(answer(&results), expected);
    let dissenters = &results.report["dissenters"];
    assert_eq!(dissenters.as_array().map(Vec::len), Some(1), "{dissenters}");
    assert_eq!((&dissenters[0]["name"], &dissenters[0]["corrected"]), (&"mallory".into(), &1.into()));
    let certificate = cluster.folder().join("out/certificate.quorate");
    succeeds(&run(command("coordinator").arg("verify").arg(certificate).args([
        "--recheck",
        "--sample",
        "4",
    ])));
    dissenters[0]["where_first"][0]["place"].as_str().expect("the place is named").to_owned()
}

#[test]
fn a_liar_in_a_count_is_outvoted_and_the_first_differing_value_is_named() {
    let place = outvote_a_liar("count(n in 1..=100000: is_prime(n))", "9592");
    assert!(place.starts_with("n = 2 of "), "{place}");
}

#[test]
fn a_liar_in_a_find_is_outvoted_and_the_first_differing_value_is_named() {
    let place =
        outvote_a_liar("find p in 3..=100000 if is_prime(p): powmod(2, p - 1, p^2) == 1", "1093, 3511");
    // The drill denies the last hit of the first block.
    assert!(place.starts_with("p = 3511 of "), "{place}");
}

#[test]
fn one_worker_scans_and_another_audits() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let text = job_of("find n in 1..=100000: sigma(n) == 2*n", "tasks = 2\n[policy]\nmode = \"audited\"");
    let (code, printed) = cluster.submit(&cluster.job_file("scan", &text)).wait();
    assert_eq!(code, Some(0), "{printed}");
    let results = cluster.results();
    assert_eq!(answer(&results), "6, 28, 496, 8128");
    let ballots = results.report["verdicts"][0]["ballots"].as_array().expect("a list");
    assert!(ballots.iter().any(|ballot| ballot["standing"] == "passes"), "{ballots:?}");
}

/// Far too long to finish, so the worker is certainly killed in the middle.
const LONGEST_TASK: &str = "count(n in 1..=2^40: is_prime(n))";

#[test]
fn a_killed_worker_resumes_the_longest_task_from_its_checkpoint() {
    let mut cluster = Cluster::start();
    let ada =
        WorkerSpec { name: "ada", operator: "ada", checkpoint_every: Some("0s"), ..WorkerSpec::default() };
    let mut worker = cluster.worker(&ada);
    let job = cluster.job_file("scan", &job_of(LONGEST_TASK, "tasks = 1\n[policy]\ntolerate = 0"));
    let _submitted = cluster.submit(&job);
    worker.wait_for("kept a checkpoint");
    worker.kill();
    let line = cluster.worker(&ada).wait_for("resumed from a checkpoint");
    assert!(line.contains("scan"), "{line}");
}

#[test]
fn the_time_of_the_longest_task_is_estimated_from_its_first_values() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let job = folder.path().join("scan.toml");
    std::fs::write(&job, job_of(LONGEST_TASK, "tasks = 1")).expect("writable");
    let check = last_json(&succeeds(&run(command("coordinator").arg("check").arg(job).arg("--json"))));
    assert!(check["estimated_s"].is_number(), "{check}");
}
