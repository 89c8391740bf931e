//! Tests that the submitter learns why a job ended without a value.

use quorate_tests::{
    cluster::{Cluster, WorkerSpec},
    process::Process,
};

/// Returns a job that computes a number by two formulas. `plus` is the second formula's constant term, and
/// `more` adds series to it.
fn two_series(plus: i64, more: &str) -> String {
    format!(
        "name = \"two\"\nkind = \"series\"\n[series]\ndecimals = 100\n[series.first]\n[[series.first.sum]]\nplus = 1\np = \
         \"4*(k-1)^2 + 36\"\nq = \"4*(2*k-1)*(2*k)\"\n[series.second]\n[[series.second.sum]]\nplus = {plus}\np = \"2*(k-1)^2 + \
         18\"\nq = \"2*(2*k-1)*(2*k)\"\n{more}\n[policy]\ndistinct = [\"formula\"]\nmax_replicas = 3\n"
    )
}

/// Submits a job that ends undecided. Returns the reason from its report, and checks that the same reason is
/// printed.
fn reason(cluster: &Cluster, job: &str) -> String {
    let path = cluster.job_file("job", job);
    let out = cluster.folder().join("out");
    let [job, out] = [&path, &out].map(|path| path.to_str().expect("UTF-8"));
    let submitted = cluster.run_client(&["submit", job, "--out", out]);
    let printed = String::from_utf8(submitted.stdout).expect("text");
    assert_eq!(submitted.status.code(), Some(3), "{printed}");
    let report = cluster.results().report;
    assert_eq!(report["verdicts"][0]["verdict"], "undecided");
    let reason = report["verdicts"][0]["reason"].as_str().expect("a reason").to_owned();
    assert!(printed.contains(&reason), "{printed}");
    reason
}

#[test]
fn two_series_that_differ_are_reported_with_the_first_differing_digit() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let tiny = "[[series.second.sum]]\ntimes = \"1/1000000000000000\"\np = \"1\"\nq = \"10*k\"\n";
    for (job, position) in [
        (two_series(1, tiny), "decimal 16: …"),
        (two_series(2, ""), "the integer part: 1"),
        (two_series(1_000_000, ""), "the integer part: 1"),
    ] {
        let reason = reason(&cluster, &job);
        let (cause, where_first) = reason.split_once(", first at ").expect("a position");
        let expected = "the formulas first-series and second-series give different numbers";
        let other_way_round = "the formulas second-series and first-series give different numbers";
        assert!([expected, other_way_round].contains(&cause), "{reason}");
        let (one, other) = where_first.split_once(" and ").expect("both numbers");
        assert!(one.starts_with(position) && !one.ends_with(other), "{reason}");
    }
}

#[test]
fn a_formula_that_fails_where_the_other_does_not_is_named_with_its_fault() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let job = cluster.job_file("two", &two_series(-1_000, ""));
    let out = cluster.folder().join("out");
    let [job, out] = [&job, &out].map(|path| path.to_str().expect("UTF-8"));
    let mut submitted = Process::start(&mut cluster.client(&["submit", job, "--out", out]));
    submitted.wait_for("one could not compute it: the value is not positive");
    assert!(cluster.run_client(&["abandon", "two"]).status.success());
    submitted.wait();
    let report = cluster.results().report;
    let reason = report["verdicts"][0]["reason"].as_str().expect("a reason");
    assert!(reason.contains("failed by second-series: the value is not positive"), "{reason}");
}

#[test]
fn a_stopped_job_is_not_reported_as_a_disagreement() {
    let mut cluster = Cluster::start();
    let _workers = ["ada", "bea"].map(|name| {
        let misbehave = if name == "ada" { None } else { Some("slow=1h") };
        cluster.worker(&WorkerSpec { name, operator: name, misbehave, ..WorkerSpec::default() })
    });
    let job = "name = \"e\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = 50\n";
    let job = cluster.job_file("e", job);
    let detached = cluster.run_client(&["submit", job.to_str().expect("UTF-8"), "--detach"]);
    assert!(detached.status.success());
    cluster.wait_for_worker("ada", |status| status["ballots"] == 1);
    assert!(cluster.run_client(&["abandon", "e"]).status.success());
    let out = cluster.folder().join("out");
    let fetched = cluster.run_client(&["result", "e", "--out", out.to_str().expect("UTF-8")]);
    assert_eq!(fetched.status.code(), Some(3));
    let reason = &cluster.results().report["verdicts"][0]["reason"];
    assert_eq!(reason, "the job was stopped before enough workers gave the same answer");
}
