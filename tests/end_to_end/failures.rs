//! Tests killed processes and cut connections, which must delay a job without changing its result.

use std::time::Duration;

use quorate_tests::{
    cluster::{Cluster, WorkerGpuUse, WorkerSpec, last_json},
    process::Process,
    relay::Relay,
};

const E: &str =
    "name = \"e\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = 30_000\n[policy]\nquorum = 3\n";

/// The published first decimals of e.
const E_BEGINS: &str = "2.71828182845904523536028747135266249775724709369995";

#[test]
fn a_worker_killed_in_the_middle_of_a_task_delays_the_job_and_changes_nothing_else() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea"]);
    let stalled =
        WorkerSpec { name: "cai", operator: "cai", misbehave: Some("slow=1h"), ..WorkerSpec::default() };
    let mut doomed = cluster.worker(&stalled);
    let job = cluster.job_file("e", E);
    let submitted = cluster.submit(&job);
    doomed.wait_for("leased");
    doomed.kill();
    let _replacement = cluster.worker(&WorkerSpec { name: "dan", operator: "dan", ..WorkerSpec::default() });
    let (code, printed) = submitted.wait();
    assert_eq!(code, Some(0), "{printed}");
    let summary = last_json(&printed);
    assert_eq!((&summary["accepted"], &summary["disputes"]), (&1.into(), &0.into()));
    let results = cluster.results();
    assert!(results.value.starts_with(E_BEGINS));
    let voters = results.report["verdicts"][0]["ballots"].as_array().expect("a list");
    let mut names: Vec<&str> = voters.iter().filter_map(|ballot| ballot["name"].as_str()).collect();
    names.sort_unstable();
    assert_eq!(names, ["ada", "bea", "dan"]);
}

#[test]
fn ctrl_c_twice_stops_the_job_writes_nothing_and_has_its_own_exit_code() {
    let mut cluster = Cluster::start();
    let stalled =
        WorkerSpec { name: "ada", operator: "ada", misbehave: Some("slow=1h"), ..WorkerSpec::default() };
    let mut worker = cluster.worker(&stalled);
    let job = cluster.job_file("e", E);
    let mut submitted = cluster.submit(&job);
    worker.wait_for("leased");
    submitted.interrupt();
    submitted.wait_for("Ctrl-C again");
    submitted.interrupt();
    let (code, printed) = submitted.wait();
    assert_eq!(code, Some(130), "{printed}");
    assert!(!cluster.folder().join("out").exists());
    let status = cluster.run_client(&["status", "--json"]);
    let status: serde_json::Value = serde_json::from_slice(&status.stdout).expect("JSON");
    assert_eq!(status[0]["progress"]["state"], "abandoned");
}

#[test]
fn a_detached_job_keeps_running_and_its_results_are_fetched_later() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let job = cluster.job_file("e", E);
    let detached = cluster.run_client(&["submit", job.to_str().expect("UTF-8"), "--detach", "--json"]);
    let printed = last_json(&String::from_utf8_lossy(&detached.stdout));
    let id = printed["job_id"].as_str().expect("an id").to_owned();
    let out = cluster.folder().join("out");
    // `result` fails while the job runs. Each poll takes one round trip, so the loop ends soon after the job
    // does.
    let fetched = (0..10_000)
        .map(|_| cluster.run_client(&["result", &id[..8], "--out", out.to_str().expect("UTF-8")]))
        .find(|fetched| !String::from_utf8_lossy(&fetched.stderr).contains("still running"))
        .expect("the job ends");
    assert!(fetched.status.success(), "{}", String::from_utf8_lossy(&fetched.stderr));
    assert!(cluster.results().value.starts_with(E_BEGINS));
}

#[test]
fn a_killed_worker_that_starts_again_with_its_state_finishes_the_job() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea"]);
    let stalled =
        WorkerSpec { name: "cai", operator: "cai", misbehave: Some("slow=1h"), ..WorkerSpec::default() };
    let mut doomed = cluster.worker(&stalled);
    let job = cluster.job_file("e", E);
    let submitted = cluster.submit(&job);
    doomed.wait_for("leased");
    doomed.kill();
    let _again = cluster.worker(&WorkerSpec { name: "cai", operator: "cai", ..WorkerSpec::default() });
    let (code, printed) = submitted.wait();
    assert_eq!(code, Some(0), "{printed}");
    assert!(cluster.results().value.starts_with(E_BEGINS));
    let workers = cluster.run_client(&["workers", "--json"]);
    let workers: serde_json::Value = serde_json::from_slice(&workers.stdout).expect("JSON");
    assert_eq!(workers.as_array().map(Vec::len), Some(3), "it came back under its own key");
}

#[test]
fn a_connection_cut_for_ten_seconds_delays_the_job_and_changes_nothing_else() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea"]);
    let relay = Relay::to(cluster.address());
    let mut remote = cluster.worker(&WorkerSpec {
        gpu: WorkerGpuUse::Never,
        name: "cai",
        operator: "cai",
        misbehave: Some("slow=3s"),
        through: Some(relay.address()),
        ..WorkerSpec::default()
    });
    let job = cluster.job_file("e", E);
    let submitted = cluster.submit(&job);
    remote.wait_for("leased");
    // The worker finishes while the connection is cut, and the coordinator times the connection out.
    relay.cut_for(Duration::from_secs(13));
    remote.wait_for("the connection to the coordinator is gone");
    remote.wait_for("joined");
    let (code, printed) = submitted.wait();
    assert_eq!(code, Some(0), "{printed}");
    let summary = last_json(&printed);
    assert_eq!((&summary["accepted"], &summary["disputes"]), (&1.into(), &0.into()));
    let results = cluster.results();
    assert!(results.value.starts_with(E_BEGINS));
    let voters = results.report["verdicts"][0]["ballots"].as_array().expect("a list");
    let remote = voters.iter().find(|ballot| ballot["name"] == "cai").expect("its ballot was counted");
    assert_eq!(remote["standing"], "agrees");
}

#[test]
#[cfg(unix)]
fn a_suspended_worker_is_put_on_standby_and_catches_up_when_resumed() {
    let mut cluster = Cluster::start();
    let _ada = cluster.honest_workers(&["ada"]);
    let mut mallory = cluster.worker(&WorkerSpec {
        name: "mallory",
        operator: "mallory",
        misbehave: Some("wrong-always"),
        ..WorkerSpec::default()
    });
    // The first job has mallory's ballot and is undecided. The second is leased to mallory right after it is
    // suspended.
    let first = cluster.submit(&cluster.job_file("e", E));
    cluster.wait_for_worker("mallory", |status| status["ballots"] == 1);
    mallory.suspend();
    let two_of_two = E.replace("quorum = 3", "quorum = 2\nreplicas = 2");
    let job = cluster.job_file("e-again", &two_of_two);
    let out = cluster.folder().join("out-again");
    let [job, out] = [&job, &out].map(|path| path.to_str().expect("UTF-8"));
    let second = Process::start(&mut cluster.client(&["submit", job, "--out", out, "--json"]));
    cluster.wait_for_worker("mallory", |status| status["leases"] == 1);
    cluster.coordinator().wait_for("a worker is on standby");
    let status = cluster.worker_status("mallory");
    assert_eq!((&status["liveness"], &status["leases"]), (&"standby".into(), &0.into()));
    let _others = cluster.honest_workers(&["bea", "cai"]);
    for submitted in [first, second] {
        let (code, printed) = submitted.wait();
        assert_eq!(code, Some(0), "{printed}");
        assert_eq!(last_json(&printed)["status"], "reconciled");
    }
    assert!(cluster.results().value.starts_with(E_BEGINS));
    mallory.resume();
    mallory.wait_for("corrected");
    cluster.wait_for_worker("mallory", |status| status["liveness"] == "alive");
}
