//! Tests that workers and clients with a pending question reconnect promptly after losing their coordinator.

use std::{net::SocketAddr, time::Duration};

use quorate_tests::{
    cluster::{Cluster, STATE, WorkerSpec, last_json},
    process::{Process, TIMEOUT, command},
    relay::Relay,
};
use transport::{Connection, Listener, ListenerConfig, Opening, Stream};
use wire::{
    identity::SecretKey,
    limits::PROTOCOL_VERSION,
    message::{Hello, Introduction, Request, Response, Welcome},
    refusal::RefusalCode,
    token::{Credential, Grant, Role, Token},
};

/// Submits a small job, and returns its id.
fn submit_detached(cluster: &Cluster) -> String {
    let text = "name = \"squares\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"2 * 2 == 4\"]\n";
    let job = cluster.job_file("squares", text);
    let detached = cluster.run_client(&["submit", job.to_str().expect("UTF-8"), "--detach", "--json"]);
    let printed = last_json(&String::from_utf8_lossy(&detached.stdout));
    printed["job_id"].as_str().expect("an id").to_owned()
}

#[test]
fn workers_wait_while_another_coordinator_uses_the_address_and_then_rejoin() {
    let mut cluster = Cluster::start();
    let mut workers = cluster.honest_workers(&["ada", "bea"]);
    cluster.replace_coordinator("another");
    for worker in &mut workers {
        worker.wait_for("its state directory may have changed");
    }
    cluster.replace_coordinator(STATE);
    for worker in &mut workers {
        worker.wait_for("joined");
    }
    let asked = cluster.run_client(&["ask", "2 + 2 == 4"]);
    assert_eq!(asked.status.code(), Some(0), "{}", String::from_utf8_lossy(&asked.stderr));
}

#[test]
fn after_a_coordinator_crash_workers_notice_at_once_and_a_question_is_answered() {
    let mut cluster = Cluster::start();
    let mut workers = ["ada", "bea"].map(|name| {
        let misbehave = Some("slow=2s");
        cluster.worker(&WorkerSpec { name, operator: name, misbehave, ..WorkerSpec::default() })
    });
    let asked = Process::start(&mut cluster.client(&["ask", "2 + 2 == 4"]));
    for worker in &mut workers {
        worker.wait_for("leased");
    }
    cluster.crash_coordinator();
    for worker in &mut workers {
        // The coordinator announces its restart, so the worker need not wait for an idle timeout.
        let gone = worker.wait_for("the connection to the coordinator is gone");
        assert!(gone.contains("restarted"), "{gone}");
        worker.wait_for("joined");
    }
    let (code, messages) = asked.wait();
    assert_eq!(code, Some(0), "{messages}");
    assert!(messages.contains("asking again") && messages.lines().any(|line| line == "true"), "{messages}");
}

#[tokio::test]
async fn a_node_of_another_version_is_refused_temporarily_with_what_to_install() {
    let cluster = Cluster::start();
    let token = Token::from_text(&cluster.token("ada", &["--client"])).expect("a token");
    for protocol_version in [1, PROTOCOL_VERSION + 1] {
        let (_connection, welcome) = connect_client(&token, protocol_version).await;
        let Welcome::Refused { reason, temporary: true, code: RefusalCode::Invalid, .. } = welcome else {
            panic!("{welcome:?}")
        };
        let install = format!("install quorate {} on both sides", env!("CARGO_PKG_VERSION"));
        assert!(reason.contains(&install), "{reason}");
    }
}

/// Connects as a mock client, and returns the coordinator's response to its hello.
async fn connect_client(token: &Token, protocol_version: u32) -> (Connection, Welcome) {
    let key = SecretKey::from_seed(&[2; 32]);
    let connection = transport::connect(&key, token.coordinator, &token.address, TIMEOUT).await;
    let connection = connection.expect("it listens");
    let hello = Hello { protocol_version, ..Hello::new(Some(Credential::from(token)), Introduction::Client) };
    let opened = connection.open_stream(&Opening::Control(hello)).await;
    let welcome = opened.expect("a stream").reader.require_within(TIMEOUT).await.expect("an answer");
    (connection, welcome)
}

/// Submits a job. Returns all responses until the job is finished if `follow` is set, and otherwise only the
/// first.
async fn submit(connection: &Connection, text: &str, nonce: [u8; 16], follow: bool) -> Vec<Response> {
    let submit = Request::Submit {
        is_question: None,
        answers: None,
        user: 0,
        job_bytes: text.len() as u64,
        file_bytes: None,
        follow,
        nonce,
    };
    let mut stream = connection.open_stream(&Opening::Request(submit)).await.expect("a stream");
    stream.writer.send_bytes(text.to_owned().into()).await.expect("it is sent");
    let mut answers = Vec::new();
    loop {
        answers.push(stream.reader.require_within(TIMEOUT).await.expect("an answer"));
        if !follow || matches!(answers.last(), Some(Response::Result { .. } | Response::Refused(_))) {
            return answers;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_names_no_version_of_answers_gets_one_that_earlier_releases_read() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let token = Token::from_text(&cluster.token("ada", &["--client"])).expect("a token");
    let (connection, _) = connect_client(&token, PROTOCOL_VERSION).await;
    for (expression, version) in [("for n in 1..=9: n > 0", 2), ("find n in 1..=9: n > 0", 4)] {
        let responses = submit(&connection, &job::ask_job_text(expression), [1; 16], true).await;
        let Some(Response::Result { answers, .. }) = responses.last() else { panic!("{responses:?}") };
        assert_eq!(*answers, Some(version), "{expression}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_submission_that_is_sent_again_is_the_same_job_also_after_a_crash() {
    let mut cluster = Cluster::start();
    let token = Token::from_text(&cluster.token("ada", &["--client"])).expect("a token");
    let text = "name = \"sum\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"2 + 2 == 4\"]\n";
    let mut jobs = Vec::new();
    for nonce in [[1; 16], [1; 16], [2; 16]] {
        let (connection, _) = connect_client(&token, PROTOCOL_VERSION).await;
        jobs.extend(submit(&connection, text, nonce, false).await);
    }
    assert!(jobs[0] == jobs[1] && jobs[0] != jobs[2], "{jobs:?}");
    // Questions are not deduplicated. They are dropped after a while, so a repeated one could otherwise be
    // recorded twice under one id.
    let (connection, _) = connect_client(&token, PROTOCOL_VERSION).await;
    let question = job::ask_job_text("2 + 2 == 4");
    let first = submit(&connection, &question, [1; 16], false).await;
    assert_ne!(first, submit(&connection, &question, [1; 16], false).await);
    cluster.crash_coordinator();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    // In the second round, the job is already finished.
    for _ in 0..2 {
        let (connection, _) = connect_client(&token, PROTOCOL_VERSION).await;
        let answers = submit(&connection, text, [1; 16], true).await;
        assert_eq!(answers[0], jobs[0]);
        assert!(matches!(answers.last(), Some(Response::Result { tasks: 1, .. })), "{answers:?}");
    }
    let status = cluster.run_client(&["status", "--json"]).stdout;
    let jobs: serde_json::Value = serde_json::from_slice(&status).expect("JSON");
    assert_eq!(jobs.as_array().map(Vec::len), Some(4), "{jobs}");
}

#[test]
fn a_running_computation_survives_a_coordinator_restart() {
    let mut cluster = Cluster::start();
    let spec =
        WorkerSpec { name: "ada", operator: "ada", misbehave: Some("slow=1h"), ..WorkerSpec::default() };
    let mut worker = cluster.worker(&spec);
    let _job = submit_detached(&cluster);
    worker.wait_for("leased");
    for _ in 0..2 {
        cluster.crash_coordinator();
        worker.wait_for("joined");
        worker.wait_for("the running computation continues");
    }
}

/// Accepts the next worker's hello on a mock coordinator, and returns the stream for the response.
async fn next_hello(listener: &mut Listener) -> (Connection, Stream) {
    let hello = async {
        let connection = listener.accept().await.expect("the listener is open");
        let mut stream = connection.accept_stream().await.expect("a first stream");
        let opening = stream.opening().await.expect("an opening");
        assert!(matches!(opening, Opening::Control(_)), "{opening:?}");
        (connection, stream)
    };
    tokio::time::timeout(TIMEOUT, hello).await.expect("the worker connects")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_temporary_refusal_is_logged_once_and_retried() {
    let key = SecretKey::from_seed(&[1; 32]);
    let loopback = SocketAddr::from(([127, 0, 0, 1], 0));
    let mut listener = Listener::bind(&key, loopback, ListenerConfig::default()).expect("a free port");
    let grant = Grant { role: Role::Worker, operator: "ada".to_owned(), expires_unix_s: u64::MAX };
    let token = Token::issue(listener.local_address().to_string(), &key, grant).to_text();
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut worker = Process::start(
        command("worker").args(["--join", &token, "--threads", "1", "--state-dir"]).arg(folder.path()),
    );
    let reason = "this coordinator speaks another version";
    for _ in 0..2 {
        let (connection, mut stream) = next_hello(&mut listener).await;
        let refusal = Welcome::Refused {
            reason: reason.to_owned(),
            temporary: true,
            coordinators: Vec::new(),
            code: RefusalCode::Other,
        };
        stream.writer.send(&refusal).await.expect("the worker listens");
        tokio::time::timeout(TIMEOUT, connection.closed()).await.expect("the worker leaves");
    }
    let (_connection, mut stream) = next_hello(&mut listener).await;
    let welcome = Welcome::Accepted {
        operator: "ada".to_owned(),
        heartbeat_ms: 1000,
        coordinators: Vec::new(),
        knows_pauses: false,
    };
    stream.writer.send(&welcome).await.expect("the worker listens");
    worker.wait_for("joined");
    worker.interrupt();
    let (code, messages) = worker.wait();
    assert_eq!(code, Some(0), "{messages}");
    assert_eq!(messages.matches(reason).count(), 1, "{messages}");
}

#[test]
fn an_abandoned_task_is_cancelled_when_its_worker_rejoins() {
    let mut cluster = Cluster::start();
    let relay = Relay::to(cluster.address());
    let mut remote = cluster.worker(&WorkerSpec {
        name: "ada",
        operator: "ada",
        misbehave: Some("slow=1h"),
        through: Some(relay.address()),
        ..WorkerSpec::default()
    });
    let job = submit_detached(&cluster);
    remote.wait_for("leased");
    // Long enough for both sides to time the connection out.
    relay.cut_for(Duration::from_secs(13));
    assert!(cluster.run_client(&["abandon", &job]).status.success());
    remote.wait_for("the connection to the coordinator is gone");
    remote.wait_for("joined");
    remote.wait_for("the replica was cancelled");
}

#[test]
fn a_state_directory_in_use_is_refused_with_its_holder_and_the_remedy() {
    let mut cluster = Cluster::start();
    let spec = WorkerSpec { name: "ada", operator: "ada", ..WorkerSpec::default() };
    let _ada = cluster.worker(&spec);
    let mut serve = command("coordinator");
    serve.args(["serve", "--listen", cluster.address(), "--state-dir"]).arg(cluster.folder().join(STATE));
    for second in [cluster.spawn_worker(&spec), Process::start(&mut serve)] {
        let (code, messages) = second.wait();
        assert_eq!(code, Some(6), "{messages}");
        assert!(
            messages.contains("is in use by the process ") && messages.contains("--state-dir"),
            "{messages}"
        );
    }
}
