//! Lets `worker` processes join a coordinator over QUIC, and vote.

use quorate_tests::cluster::{Cluster, ResultFiles, WorkerGpuUse, WorkerSpec};
use serde_json::Value;

/// A card takes decimals only from a million on.
const DECIMALS: &str = "kind = 'digits'\n[digits]\nconstant = 'e'\ndecimals = 1_000_000";
const RANGE: &str = "kind = 'expressions'\n[expressions]\ncheck = ['for n in 1..=5000: n^5 % 30 == n % 30']";

/// Runs a job that two workers must agree on.
fn agreed(cluster: &Cluster, job: &str) -> ResultFiles {
    let file = cluster.job_file("job", &format!("name = 'job'\n{job}\n[policy]\nquorum = 2\nreplicas = 2\n"));
    let (exit_code, printed) = cluster.submit(&file).wait();
    assert_eq!(exit_code, Some(0), "{printed}");
    cluster.results()
}

/// Asserts that a worker has computed the accepted value with `engine`, and returns its ballot.
fn agreeing_ballot<'a>(results: &'a ResultFiles, worker: &str, engine: &str) -> &'a Value {
    let ballots = results.report["verdicts"][0]["ballots"].as_array().expect("a list");
    let ballot = ballots.iter().find(|ballot| ballot["name"] == worker).expect("the worker has voted");
    assert_eq!(ballot["standing"], "agrees", "{ballot}");
    assert_eq!(ballot["domain"]["engine"], engine, "{ballot}");
    ballot
}

#[test]
fn worker_processes_join_over_quic_and_their_ballots_decide() {
    let names = ["ada", "bea"];
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&names);
    let results = agreed(&cluster, DECIMALS);
    assert!(results.value.starts_with("2.71828182845904523536"));
    for name in names {
        agreeing_ballot(&results, name, "cpu");
    }
}

/// `scripts/test` reads the lines that this test prints.
#[test]
#[ignore = "ci: needs an adapter; `make test` runs it last"]
fn a_gpu_computes_decimals_and_a_range_and_a_cpu_agrees() {
    const NO_ADAPTER: &str = "no GPU adapter was found";
    let mut cluster = Cluster::start();
    let spec =
        WorkerSpec { name: "ada", operator: "ada", gpu: WorkerGpuUse::Always, ..WorkerSpec::default() };
    let mut on_gpu = cluster.spawn_worker(&spec);
    if on_gpu.wait_for_any(&["joined", NO_ADAPTER]).contains(NO_ADAPTER) {
        return println!("SKIPPED: {NO_ADAPTER}");
    }
    let _on_cpu = cluster.honest_workers(&["bea"]);

    let decimals = agreed(&cluster, DECIMALS);
    agreeing_ballot(&decimals, "bea", "cpu");
    agreeing_ballot(&decimals, "ada", "gpu");

    let range = agreed(&cluster, RANGE);
    assert!(range.value.starts_with("true"), "{}", range.value);
    agreeing_ballot(&range, "bea", "cpu");
    let ballot = agreeing_ballot(&range, "ada", "gpu");
    println!("adapter: {}", ballot["domain"]["device"].as_str().expect("a name"));
}
