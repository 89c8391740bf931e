//! Tests jobs with many small tasks: ballots share signatures but are each provable, and a slow or
//! unresponsive worker does not delay the others.

use std::collections::BTreeSet;

use quorate_tests::{
    cluster::{Cluster, WorkerSpec, last_json},
    process::{TIMEOUT, command, run},
};
use serde_json::Value;
use transport::Opening;
use wire::{
    domain::Engine,
    limits::{FRAME_BYTES_MAX, NAME_BYTES_MAX},
    message::{EngineIntroduction, Hello, Introduction, Welcome, WorkerIntroduction},
    token::{Credential, Token},
    topology::CoreTopology,
};

const TASKS: usize = 2000;

/// Returns a job with one check per task.
fn job_text(tasks: usize) -> String {
    let checks: Vec<String> = (0..tasks).map(|number| format!("\"{number} + 1 > {number}\"")).collect();
    format!(
        "name = \"many\"\nkind = \"expressions\"\n[expressions]\nbatch = 1\ncheck = [{}]\n[policy]\ntolerate = 1\n",
        checks.join(", ")
    )
}

#[test]
fn ballots_that_were_signed_together_are_each_proven_by_the_certificate() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let (code, printed) = cluster.submit(&cluster.job_file("many", &job_text(TASKS))).wait();
    assert_eq!(code, Some(0), "{printed}");
    let out = cluster.folder().join("out");
    let tasks = cluster.results().ballots;
    let winning = tasks.as_array().into_iter().flatten().map(|task| &task["certificate"]["winning"]);
    let ballots: Vec<&Value> = winning.filter_map(Value::as_array).flatten().collect();
    assert!(ballots.len() >= 2 * TASKS);
    let together = ballots.iter().filter(|ballot| !ballot["bundle"].is_null()).count();
    assert!(together > ballots.len() / 2, "{together} of {} ballots share a signature", ballots.len());
    let signatures: BTreeSet<String> = ballots.iter().map(|ballot| ballot["signature"].to_string()).collect();
    assert!(signatures.len() < ballots.len() / 2, "{} signatures", signatures.len());
    let certificate = out.join("certificate.quorate");
    let value = out.join("value.txt");
    let verified = run(command("coordinator").arg("verify").arg(&certificate).arg("--value").arg(&value));
    assert!(verified.status.success(), "{}", String::from_utf8_lossy(&verified.stderr));
}

#[test]
fn a_slow_worker_and_one_that_reads_nothing_do_not_block_a_job() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let slow =
        WorkerSpec { name: "dan", operator: "dan", misbehave: Some("slow=2s"), ..WorkerSpec::default() };
    let _slow = cluster.worker(&slow);
    let token = Token::from_text(&cluster.token("eve", &[])).expect("our coordinator's own token");
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().expect("a runtime");
    let unresponsive = runtime.block_on(join_and_read_nothing(&token, 77, vec![cpu("a CPU")]));
    let (code, printed) = cluster.submit(&cluster.job_file("many", &job_text(TASKS))).wait();
    assert_eq!(code, Some(0), "{printed}");
    assert_eq!(last_json(&printed)["accepted"], TASKS);
    drop(unresponsive);
}

#[test]
fn workers_that_are_too_many_for_one_frame_are_all_listed() {
    const WORKERS: u8 = 60;
    const ENGINES: usize = 30;
    let cluster = Cluster::start();
    let token = Token::from_text(&cluster.token("eve", &[])).expect("our coordinator's own token");
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().expect("a runtime");
    let device = "x".repeat(NAME_BYTES_MAX);
    let engines: Vec<EngineIntroduction> = (0..ENGINES).map(|_| cpu(&device)).collect();
    let joined: Vec<_> = (1..=WORKERS)
        .map(|seed| runtime.block_on(join_and_read_nothing(&token, seed, engines.clone())))
        .collect();
    let printed = run(&mut cluster.client(&["workers", "--json"])).stdout;
    let listed: Vec<Value> = serde_json::from_slice(&printed).expect("a list");
    assert_eq!(listed.len(), usize::from(WORKERS));
    assert!(usize::from(WORKERS) * ENGINES * device.len() > FRAME_BYTES_MAX, "the list exceeds one frame");
    drop(joined);
}

fn cpu(device: &str) -> EngineIntroduction {
    EngineIntroduction { engine: Engine::Cpu, device: device.to_owned() }
}

/// Joins as a worker that is sent leases but never reads them.
async fn join_and_read_nothing(
    token: &Token,
    seed: u8,
    engines: Vec<EngineIntroduction>,
) -> (transport::Connection, transport::Stream) {
    let key = wire::identity::SecretKey::from_seed(&[seed; 32]);
    let connection =
        transport::connect(&key, token.coordinator, &token.address, TIMEOUT).await.expect("it listens");
    let hello = Hello::new(
        Some(Credential::from(token)),
        Introduction::Worker(WorkerIntroduction {
            units: Vec::new(),
            name: "eve".to_owned(),
            engines,
            build: "1".to_owned(),
            slots: 4,
            resumes: Vec::new(),
            memory_bytes: None,
            capabilities: job::task::worker_capabilities(&[]),
            wrong_cards: Vec::new(),
            drops_caches: false,
            continuity: wire::message::WorkerContinuity::default(),
            topology: CoreTopology::default(),
        }),
    );
    let mut control = connection.open_stream(&Opening::Control(hello)).await.expect("a first stream");
    let welcome: Welcome = control.reader.require_within(TIMEOUT).await.expect("an answer");
    assert!(matches!(welcome, Welcome::Accepted { .. }), "{welcome:?}");
    (connection, control)
}
