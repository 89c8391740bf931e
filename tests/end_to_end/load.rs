//! Tests the load of workers and the rates of jobs in the commands and in the metrics.

use quorate_tests::{
    cluster::Cluster,
    process::{succeeds, until},
};
use serde_json::Value;

use crate::{
    gateway::Gateway,
    gpu::{gpu_worker, no_adapter},
    programs,
};

/// It outlasts the test.
fn submit_search(cluster: &Cluster, name: &str, body: &str) {
    let text = format!(
        "name = '{name}'\nkind = 'expressions'\n[expressions]\ntasks = 100_000\ncheck = ['find n in 1..=10^10: {body}']\n\
         [policy]\nquorum = 1\nreplicas = 1\n"
    );
    let job = cluster.job_file(name, &text);
    succeeds(&cluster.run_client(&["submit", "--detach", job.to_str().expect("a path in UTF-8")]));
}

fn wait_for_card(cluster: &Cluster, idle_reason: &str) -> Value {
    cluster.wait_for_worker("ada", |worker| worker["load"]["cards"][0]["idle_reason"] == idle_reason)
}

fn has_positive(metrics: &str, name: &str) -> bool {
    metrics.lines().any(|line| line.starts_with(&format!("quorate_{name}{{")) && !line.ends_with(" 0"))
}

#[test]
#[ignore = "long: half a minute"]
fn a_card_is_busy_or_says_why_it_is_idle() {
    if no_adapter() {
        return;
    }
    let mut cluster = Cluster::start();
    let _ada = gpu_worker(&mut cluster, "ada", None);
    let gateway = Gateway::start(&cluster);
    let metrics = || gateway.with_key("GET /metrics", &[], "").body;
    let table = || succeeds(&cluster.run_client(&["workers"]));
    wait_for_card(&cluster, "the worker has nothing to compute");

    submit_search(&cluster, "integers", "powmod(2, n, n) == 3");
    let names =
        ["card_busy_ratio", "worker_cores_busy_ratio", "worker_rate_per_second", "job_rate_per_second"];
    until(metrics, |metrics| {
        names.iter().all(|name| has_positive(metrics, name)) && !has_positive(metrics, "card_idle")
    });
    until(table, |table| table.contains("% of ") && table.contains(" values/s") && !table.contains("idle"));
    succeeds(&cluster.run_client(&["abandon", "integers"]));

    submit_search(&cluster, "reals", "sin(n) > 2");
    let reason = "no kernel computes tasks of this kind or size";
    assert_eq!(wait_for_card(&cluster, reason)["load"]["cards"][0]["busy_permille"], 0);
    until(metrics, |metrics| metrics.contains(&format!("reason=\"{reason}\"}} 1")));
    until(table, |table| table.contains(&format!("idle: {reason}")));
    succeeds(&cluster.run_client(&["drain", "ada"]));
    wait_for_card(&cluster, "the worker is draining, and gets no new tasks");
}

#[test]
fn the_time_of_a_sandbox_counts_and_a_silent_worker_has_no_load() {
    if !cfg!(target_os = "linux") {
        return println!("SKIPPED: only Linux tells the processor time of a running sandbox");
    }
    let mut cluster = Cluster::start();
    let workers = programs::workers(&mut cluster, &["ada"]);
    let busy = |worker: &Value| worker["load"]["busy_permille"].as_u64();
    let idle = cluster.wait_for_worker("ada", |worker| busy(worker).is_some_and(|permille| permille < 20));
    assert!(idle["load"]["resident_bytes"].as_u64() > Some(1_000_000), "{idle}");

    let endless = "(module (memory (export \"memory\") 1) (func (export \"_start\") (loop (br 0))))";
    let _submit = cluster.submit(&programs::job(&cluster, endless, "first = 1\nlast = 1000\nstep = 1\n"));
    cluster.wait_for_worker("ada", |worker| busy(worker) > Some(100));
    workers[0].suspend();
    let silent = cluster.wait_for_worker("ada", |worker| worker["liveness"] != "alive");
    assert_eq!(silent["load"], Value::Null);
}
