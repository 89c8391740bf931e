//! Tests several users on one cluster: questions alongside long jobs, shares, pauses and drains.

use std::process::Output;

use quorate_tests::{
    cluster::{Cluster, WorkerSpec},
    process::{Process, command, printed, run, succeeds, until},
};
use serde_json::Value;
use wire::limits::JOBS_OPEN;

use crate::gateway::Gateway;

/// A check that would take years.
const ENDLESS: &str = "for n in 1..=10^12: powmod(3, 10^300 + n, 10^300 + 1) >= 0";

fn write_jobs(cluster: &Cluster) {
    let _ = cluster.job_file(
        "big",
        &format!(
            "name = \"big\"\nkind = \"expressions\"\n[expressions]\ntasks = 200\ncheck = [\"{ENDLESS}\"]\n"
        ),
    );
    for (name, decimals) in [("light", 1000), ("heavy", 50_000)] {
        let _ = cluster.job_file(
            name,
            &format!(
                "name = \"{name}\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = {decimals}\n"
            ),
        );
    }
}

/// Runs a command as a client of `operator`.
fn run_as(operator: &str, cluster: &Cluster, words: &[&str]) -> Output {
    let token = cluster.token(operator, &["--client"]);
    run(command("coordinator")
        .args(words)
        .args(["--coordinator", &token])
        .env("XDG_STATE_HOME", cluster.folder().join(operator))
        .current_dir(cluster.folder()))
}

fn status(cluster: &Cluster) -> String {
    succeeds(&cluster.run_client(&["status"]))
}

#[test]
fn light_work_overtakes_a_long_job_and_heavy_work_reports_why_it_waits() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea"]);
    write_jobs(&cluster);
    succeeds(&run_as("bob", &cluster, &["submit", "--detach", "--priority", "high", "big.toml"]));
    succeeds(&run_as("carol", &cluster, &["ask", "for n in 1..=100: n > 0"]));
    succeeds(&run_as("carol", &cluster, &["submit", "light.toml"]));
    let mut heavy = Process::start(&mut cluster.client(&["submit", "heavy.toml"]));
    heavy.wait_for("waiting: 2 workers are busy with `big`");
    assert!(status(&cluster).contains("2 workers are busy with `big`"));

    assert_eq!(run_as("carol", &cluster, &["pause", "big"]).status.code(), Some(5));
    succeeds(&run_as("bob", &cluster, &["pause", "big"]));
    assert_eq!(heavy.wait().0, Some(0));
}

#[test]
fn shares_pauses_and_drains_outlive_a_restart() {
    let mut cluster = Cluster::start();
    write_jobs(&cluster);
    succeeds(&run_as("bob b", &cluster, &["submit", "--detach", "light.toml"]));
    succeeds(&cluster.run_client(&["pause", "light"]));
    let mut workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    for words in [&["share", "bob b", "3"][..], &["drain", "ada"]] {
        assert_eq!(run_as("bob b", &cluster, words).status.code(), Some(5), "only the operator may");
        succeeds(&cluster.run_client(words));
    }
    workers[2].end();
    cluster.crash_coordinator();
    cluster.wait_for_worker("ada", |ada| ada["state"] == "drained");
    cluster.wait_for_worker("bea", |bea| bea["state"] == "alive");
    assert_eq!(cluster.worker_status("cai")["liveness"], "standby", "a worker that left is not alive");
    let clients: Value =
        serde_json::from_str(&succeeds(&cluster.run_client(&["clients", "--json"]))).expect("JSON");
    assert_eq!(clients[0]["share"], 3);
    assert!(status(&cluster).contains(" paused "));

    succeeds(&cluster.run_client(&["resume", "light"]));
    until(|| status(&cluster), |status| status.contains("is drained"));
    succeeds(&cluster.run_client(&["readmit", "ada"]));
    succeeds(&cluster.run_client(&["watch", "light"]));
    succeeds(&run(command("coordinator").args(["ledger", "verify", "--state-dir"]).arg(cluster.state_dir())));
}

#[test]
fn a_long_question_is_listed_and_ends_with_its_asker() {
    let cluster = Cluster::start();
    let mut asker = Process::start(&mut cluster.client(&["ask", ENDLESS]));
    asker.wait_for("waiting: no worker is connected");
    until(|| status(&cluster), |status| status.contains(" running "));
    asker.interrupt();
    assert_eq!(asker.wait().0, Some(2));
    until(|| printed(&cluster.run_client(&["status", "--all"])), |status| status.contains(" abandoned "));
}

#[test]
fn on_sigterm_workers_finish_their_task_and_serve_its_outcome() {
    let mut cluster = Cluster::start();
    write_jobs(&cluster);
    let mut workers = ["ada", "bea"].map(|name| {
        cluster.worker(&WorkerSpec {
            name,
            operator: name,
            misbehave: Some("slow=2s"),
            ..WorkerSpec::default()
        })
    });
    let submitted = Process::start(&mut cluster.client(&["submit", "heavy.toml"]));
    for worker in &mut workers {
        worker.wait_for("leased");
        worker.terminate();
    }
    assert_eq!(submitted.wait().0, Some(0));
    assert_eq!(workers.map(|worker| worker.wait().0), [Some(0); 2]);
}

#[test]
fn the_outvoted_worker_and_the_position_of_its_mistake_survive_a_restart() {
    let mut cluster = Cluster::start();
    write_jobs(&cluster);
    let _liar = cluster.worker(&WorkerSpec {
        name: "liar",
        operator: "liar",
        misbehave: Some("wrong-always"),
        ..WorkerSpec::default()
    });
    let submitted = Process::start(&mut cluster.client(&["submit", "light.toml"]));
    cluster.wait_for_worker("liar", |liar| liar["ballots"] == 1);
    let _workers = cluster.honest_workers(&["ada", "bea"]);
    let (_, summary) = submitted.wait();
    let dissent =
        summary.lines().find(|line| line.contains("first at decimal")).expect("the position of the mistake");
    cluster.crash_coordinator();
    assert!(succeeds(&cluster.run_client(&["result", "light"])).contains(dissent));
    assert!(status(&cluster).contains("outvoted: liar"));
}

#[test]
#[ignore = "long: about a minute"]
fn one_operator_cannot_take_all_places_and_its_jobs_are_found_and_stopped() {
    const WAITS: &str = "name = \"waits\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"1 + 1\"]\n";
    let cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    let submit = || gateway.with_key("POST /api/v1/jobs", &[], WAITS);
    for _ in 0..JOBS_OPEN.shared {
        assert_eq!(submit().status, 201);
    }
    let refused = submit();
    assert!(refused.status == 409 && refused.body.contains("`owner`, who has 1024"), "{}", refused.body);
    let _ = cluster.job_file("waits", WAITS);
    succeeds(&run_as("bob", &cluster, &["submit", "waits.toml", "--detach"]));

    let jobs: Vec<Value> =
        serde_json::from_str(&succeeds(&cluster.run_client(&["status", "--json"]))).expect("JSON");
    let of = |owner: &str| -> Vec<&str> {
        jobs.iter().filter(|job| job["owner"] == owner).filter_map(|job| job["job"].as_str()).collect()
    };
    let bobs = of("bob");
    let others = of("owner");
    assert_eq!((bobs.len(), others.len()), (1, JOBS_OPEN.shared));
    assert_eq!(status(&cluster).lines().filter(|line| line.ends_with("  bob")).count(), 1);
    let partly = run_as("bob", &cluster, &["abandon", others[0], bobs[0]]);
    assert_eq!(partly.status.code(), Some(5), "{partly:?}");
    assert!(printed(&partly).contains(&format!("job {} is abandoned", bobs[0])), "{partly:?}");
    let stopped = succeeds(&cluster.run_client(&["abandon", others[0], &others[1][..12]]));
    assert_eq!(stopped.matches("is abandoned").count(), 2);
    assert_eq!(submit().status, 201);
}

#[test]
fn a_long_task_begins_with_a_quorum_unless_its_job_file_names_the_replicas() {
    for (policy, replicas) in [("tolerate = 1", 2), ("replicas = 3", 3)] {
        let mut cluster = Cluster::start();
        let _workers = ["ada", "bea", "cai", "dan"].map(|name| {
            cluster.worker(&WorkerSpec {
                name,
                operator: name,
                misbehave: Some("silent"),
                ..WorkerSpec::default()
            })
        });
        let digits = "[digits]\nconstant = \"pi\"\ndecimals = 10_000_000";
        let _ = cluster
            .job_file("pi", &format!("name = \"pi\"\nkind = \"digits\"\n{digits}\n[policy]\n{policy}\n"));
        succeeds(&cluster.run_client(&["submit", "--detach", "pi.toml"]));
        let count_leases = || {
            let listed = succeeds(&cluster.run_client(&["workers", "--json"]));
            let workers: Vec<Value> = serde_json::from_str(&listed).expect("JSON");
            workers.iter().filter_map(|worker| worker["leases"].as_u64()).sum::<u64>()
        };
        assert_eq!(until(count_leases, |leases| *leases > 0), replicas, "{policy}");
    }
}
