//! Tests what `worker pause` does: the machine is free, the cluster goes on, and the worker loses neither work nor standing.
#![cfg(target_os = "linux")]

use std::{
    fs,
    path::Path,
    time::{Duration, Instant},
};

use quorate_tests::{
    cluster::{Cluster, WorkerGpuUse, WorkerSpec},
    process::{Process, command, run, succeeds, until},
};
use serde_json::Value;
use wire::message::WorkerMessage;

use crate::{
    gpu::no_adapter,
    programs,
    worker_tickets::{LONG, ScriptedLeader, lease, stop},
};

const ALONE: &str = "[policy]\ntolerate = 0\n";
const RESUMED: &str = "resumed from a checkpoint";
/// A worker is idle if it takes at most one tick of the processor's clock, which has 10 ms, in this time.
const IDLE_TIME: Duration = Duration::from_millis(300);

/// Only a pause makes this worker write checkpoints.
fn ada() -> WorkerSpec<'static> {
    WorkerSpec { name: "ada", operator: "ada", checkpoint_every: Some("1h"), ..WorkerSpec::default() }
}

fn tell(state_dir: &Path, arguments: &[&str]) -> String {
    succeeds(&run(command("worker").args(arguments).arg("--state-dir").arg(state_dir)))
}

/// Pauses ada, and returns her status once the coordinator knows of it.
fn pause(cluster: &Cluster) -> Value {
    tell(&cluster.worker_dir("ada"), &["pause"]);
    cluster.wait_for_worker("ada", |ada| ada["state"] == "paused")
}

fn resume(cluster: &Cluster) {
    tell(&cluster.worker_dir("ada"), &["resume"]);
}

fn used_ticks(worker: &Process) -> u64 {
    let stat = fs::read_to_string(format!("/proc/{}/stat", worker.id())).expect("the worker runs");
    let fields = stat.rsplit(')').next().expect("a name").split_whitespace();
    fields.skip(11).take(2).map(|ticks| ticks.parse::<u64>().expect("a number")).sum()
}

fn wait_until_idle(worker: &Process) {
    let mut quiet_since = (Instant::now(), used_ticks(worker));
    let quiet_time = || {
        let ticks = used_ticks(worker);
        if ticks > quiet_since.1 + 1 {
            quiet_since = (Instant::now(), ticks);
        }
        quiet_since.0.elapsed()
    };
    until(quiet_time, |time| *time >= IDLE_TIME);
    until(|| worker.children(), Vec::is_empty);
}

fn submit_decimals(cluster: &Cluster, constant: &str, decimals: u64) -> Process {
    let digits = format!("[digits]\nconstant = '{constant}'\ndecimals = {decimals}\n");
    cluster.submit(&cluster.job_file("long", &format!("name = 'long'\nkind = 'digits'\n{digits}{ALONE}")))
}

/// Compares the result with that of a computation that nothing has interrupted.
fn assert_right_decimals(cluster: &Cluster, submitted: Process) {
    let (code, printed) = submitted.wait();
    assert_eq!(code, Some(0), "{printed}");
    let alone = cluster.folder().join("alone.txt");
    succeeds(&run(command("worker")
        .arg("compute")
        .arg(cluster.folder().join("long.toml"))
        .arg("--out")
        .arg(&alone)));
    let expected = blake3::hash(&fs::read(alone).expect("written"));
    assert_eq!(blake3::hash(cluster.results().value.as_bytes()), expected);
}

fn assert_no_cost(worker: Process) {
    let log = stop(worker);
    assert!(!log.contains("cannot run a replica") && !log.contains("a checkpoint is not used"), "{log}");
}

#[test]
#[ignore = "long: about a minute"]
fn a_worker_that_is_paused_in_long_decimals_goes_on_from_its_checkpoint() {
    let mut cluster = Cluster::start();
    let mut worker = cluster.worker(&ada());
    let before = used_ticks(&worker);
    let submitted = submit_decimals(&cluster, "catalan", 8_000_000);
    until(|| used_ticks(&worker), |ticks| *ticks >= before + 30);

    assert_eq!(pause(&cluster)["leases"], 0);
    worker.wait_for("kept a checkpoint");
    let jobs = || succeeds(&cluster.run_client(&["status"]));
    until(jobs, |jobs| jobs.contains("the only worker here is paused"));
    wait_until_idle(&worker);

    resume(&cluster);
    worker.wait_for(RESUMED);
    assert_right_decimals(&cluster, submitted);
    let status = cluster.worker_status("ada");
    assert_eq!((&status["state"], &status["failing"]), (&"alive".into(), &Value::Null));
    assert_no_cost(worker);
}

#[test]
#[ignore = "long: half a minute"]
fn a_pause_after_the_series_and_a_new_leader_repeat_no_summing() {
    let mut cluster = Cluster::start();
    let mut worker = cluster.worker(&WorkerSpec { checkpoint_every: Some("1s"), ..ada() });
    let submitted = submit_decimals(&cluster, "pi", 60_000_000);
    until(|| tell(&cluster.worker_dir("ada"), &["status", "--json"]), |status| status.contains("division"));
    pause(&cluster);
    cluster.crash_coordinator();
    cluster.wait_for_worker("ada", |ada| ada["state"] == "paused");
    wait_until_idle(&worker);
    resume(&cluster);
    worker.wait_for(RESUMED);
    assert_right_decimals(&cluster, submitted);
    let log = stop(worker);
    let (_, after) = log.split_once(RESUMED).expect("it was waited for");
    assert!(!after.contains(RESUMED) && !after.contains("kept a checkpoint"), "the root serves alone: {log}");
}

#[test]
fn a_pause_ends_the_process_of_the_card_and_keeps_its_checkpoint() {
    if no_adapter() {
        return;
    }
    let mut cluster = Cluster::start();
    let mut worker =
        cluster.worker(&WorkerSpec { gpu: WorkerGpuUse::Always, checkpoint_every: Some("0s"), ..ada() });
    let search = "tasks = 1\ncheck = ['find n in 3..=10^11: powmod(2, n, n) == 1']";
    let job = cluster.job_file(
        "endless",
        &format!("name = 'endless'\nkind = 'expressions'\n[expressions]\n{search}\n{ALONE}"),
    );
    let _submitted = cluster.submit(&job);
    worker.wait_for("kept a checkpoint");
    assert!(!worker.children().is_empty());

    pause(&cluster);
    wait_until_idle(&worker);
    resume(&cluster);
    worker.wait_for(RESUMED);
    cluster.wait_for_worker("ada", |ada| ada["load"]["cards"][0]["busy_permille"].as_u64() > Some(0));
    assert!(!worker.children().is_empty());
    assert_no_cost(worker);
}

#[test]
fn a_pause_ends_programs_and_outlasts_a_restart_and_a_question_says_so() {
    let mut cluster = Cluster::start();
    let spec = WorkerSpec { programs: true, ..ada() };
    let worker = cluster.worker(&spec);
    let endless = "(module (memory (export \"memory\") 1) (func (export \"_start\") (loop (br 0))))";
    let _submitted = cluster.submit(&programs::job(&cluster, endless, "first = 1\nlast = 1000\nstep = 1\n"));
    until(|| worker.children(), |children| !children.is_empty());
    pause(&cluster);
    wait_until_idle(&worker);

    worker.terminate();
    let (code, log) = worker.wait();
    assert!(code == Some(0) && !log.contains("cannot run a replica"), "{log}");
    cluster.wait_for_worker("ada", |ada| ada["state"] == "gone");
    let worker = cluster.worker(&spec);
    cluster.wait_for_worker("ada", |ada| ada["state"] == "paused");
    Process::start(&mut cluster.client(&["ask", "1 + 1"])).wait_for("the only worker here is paused");
    assert!(!stop(worker).contains(" leased "));
}

#[test]
fn a_paused_worker_delivers_a_finished_ballot_and_its_long_outcome() {
    let mut cluster = Cluster::start();
    let _worker = cluster.worker(&WorkerSpec { misbehave: Some("slow=2s"), ..ada() });
    let submitted = submit_decimals(&cluster, "pi", LONG);
    let outcomes = cluster.worker_dir("ada").join("outcomes");
    until(|| fs::read_dir(&outcomes).map_or(0, Iterator::count), |files| *files > 0);
    pause(&cluster);
    assert_right_decimals(&cluster, submitted);
}

#[test]
fn a_paused_worker_leaves_an_older_coordinator_and_returns_with_its_ticket() {
    let mut leader = ScriptedLeader::start();
    let _worker = leader.worker(&["--misbehave", "slow=1h"]);
    let mut session = leader.admit();
    let held = lease(LONG, 0);
    session.lease(&held);
    session.settle();
    tell(&leader.worker_dir(), &["pause"]);
    let is_draining =
        |message| matches!(message, WorkerMessage::Heartbeat { draining: true, .. }).then_some(());
    assert!(session.next(is_draining).is_some());
    let is_failure = |message| matches!(message, WorkerMessage::Failed { .. }).then_some(());
    assert!(session.next(is_failure).is_none(), "the session ends without a failure");
    tell(&leader.worker_dir(), &["resume"]);
    leader.admit().assert_hello(&[], &[&held]);
}
