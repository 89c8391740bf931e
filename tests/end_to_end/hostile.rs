//! Tests malicious peers that speak the protocol. Each is told why it is rejected, and other nodes are not
//! affected.

use quorate_tests::{
    cluster::{Cluster, ResultFiles, WorkerSpec, last_json},
    process::{Process, TIMEOUT, command},
};
use transport::{CloseCode, Connection, ConnectionLost, Opening, Stream, blob};
use wire::{
    ballot::{Ballot, ReplicaId},
    bundle::{BallotBundle, BundleItem},
    digest::Digest,
    domain::{Engine, FailureDomain},
    formula::Formula,
    identity::SecretKey,
    ids::{JobId, TaskId},
    message::{
        BlobName, CoordinatorMessage, EngineIntroduction, Hello, Introduction, Request, Response, Welcome,
        WorkerIntroduction, WorkerMessage,
    },
    refusal::{Refusal, RefusalCode},
    token::{Credential, Token},
    topology::CoreTopology,
    unit::{Unit, UnitIdentity},
};

const CHECKS: &str = "name = \"checks\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"2 + 2 == 4\", \
                      \"for n in 1..=10^6: n^5 % 30 == n % 30\"]\n";

/// A hand-written peer that poses as a worker or a client.
struct Intruder {
    key: SecretKey,
    connection: Connection,
    control: Stream,
}

impl Intruder {
    async fn connect(token: &str, introduction: Introduction) -> (Self, Welcome) {
        let token = Token::from_text(token).expect("our coordinator's own token");
        let key = SecretKey::from_seed(&[66; 32]);
        let connection =
            transport::connect(&key, token.coordinator, &token.address, TIMEOUT).await.expect("it listens");
        let hello = Hello::new(Some(Credential::from(&token)), introduction);
        let mut control = connection.open_stream(&Opening::Control(hello)).await.expect("a first stream");
        let welcome = control.reader.require_within(TIMEOUT).await.expect("an answer to the hello");
        (Self { key, connection, control }, welcome)
    }

    async fn join(token: &str, introduction: Introduction) -> Self {
        let (intruder, welcome) = Self::connect(token, introduction).await;
        assert!(matches!(welcome, Welcome::Accepted { .. }), "{welcome:?}");
        intruder
    }

    fn ballot(&self, replica: ReplicaId) -> Ballot {
        let domain = FailureDomain {
            operator: "mallory".into(),
            engine: Engine::Cpu,
            formula: Formula::Direct,
            device: "a CPU".into(),
            build: "1".into(),
        };
        Ballot {
            replica,
            worker: self.key.node_id(),
            digest: Digest([7; 32]),
            domain,
            audit: None,
            trace: None,
        }
    }

    async fn request(&self, request: Request) -> Response {
        let mut stream =
            self.connection.open_stream(&Opening::Request(request)).await.expect("a stream for a request");
        stream.reader.require_within(TIMEOUT).await.expect("an answer")
    }

    /// Reads until the control stream ends, and returns whether it ended cleanly.
    #[cfg(target_os = "linux")]
    async fn wait_for_end(mut self) -> bool {
        let next = self.control.reader.next::<wire::message::CoordinatorMessage>();
        let mut next = tokio::time::timeout(TIMEOUT, next).await;
        while matches!(next, Ok(Ok(Some(_)))) {
            next = tokio::time::timeout(TIMEOUT, self.control.reader.next()).await;
        }
        matches!(next, Ok(Ok(None)))
    }

    /// Waits for the coordinator to close the connection, and returns its code and reason.
    async fn close_reason(self) -> (CloseCode, String) {
        match tokio::time::timeout(TIMEOUT, self.connection.closed()).await.expect("it is closed in time") {
            ConnectionLost::ClosedByPeer { code, reason } => (code, reason),
            other => panic!("{other}"),
        }
    }
}

fn worker() -> Introduction {
    Introduction::Worker(WorkerIntroduction {
        units: Vec::new(),
        name: "mallory".to_owned(),
        engines: vec![EngineIntroduction { engine: Engine::Cpu, device: "a CPU".to_owned() }],
        build: "1".to_owned(),
        slots: 1,
        resumes: Vec::new(),
        memory_bytes: None,
        capabilities: job::task::worker_capabilities(&[]),
        wrong_cards: Vec::new(),
        drops_caches: false,
        continuity: wire::message::WorkerContinuity::default(),
        topology: CoreTopology::default(),
    })
}

fn replica(job: JobId, index: u64) -> ReplicaId {
    ReplicaId { job, index, task: TaskId(Digest([9; 32])), number: 0 }
}

fn cast(key: &SecretKey, ballot: Ballot, outcome: Option<Vec<u8>>) -> WorkerMessage {
    let content = BundleItem { ballot, outcome, compute_us: 1, unit: None, idle_card: None };
    WorkerMessage::Cast(BallotBundle::sign(vec![content], key))
}

fn run(work: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(work);
}

/// Asserts that the honest majority still completes a job.
fn assert_the_job_succeeds(cluster: &Cluster) {
    let (code, printed) = cluster.submit(&cluster.job_file("checks", CHECKS)).wait();
    assert_eq!(code, Some(0), "{printed}");
    assert_eq!(last_json(&printed)["status"], "reconciled");
}

#[test]
fn a_worker_that_sends_an_invalid_message_is_dropped_with_the_reason() {
    let mut cluster = Cluster::start();
    let _honest = cluster.honest_workers(&["ada", "bea", "cai"]);
    let token = cluster.token("mallory", &[]);
    run(async {
        let unknown = replica(JobId([1; 16]), 0);
        for (case, reason) in [
            ("a ballot in another's name", "does not carry its signature"),
            ("another's signature", "does not carry its signature"),
            ("another outcome", "does not have the digest of its ballot"),
            ("a long outcome", "outcome of 5000 bytes came with its ballot"),
            ("a long build", "a name in its ballot is too long"),
            ("a client's message", "frame"),
        ] {
            let mut mallory = Intruder::join(&token, worker()).await;
            let mut ballot = mallory.ballot(unknown);
            let mut key = mallory.key.clone();
            let mut outcome = None;
            match case {
                "a ballot in another's name" => ballot.worker = SecretKey::from_seed(&[1; 32]).node_id(),
                "another's signature" => key = SecretKey::from_seed(&[1; 32]),
                "another outcome" => outcome = Some(vec![1, 2, 3]),
                "a long outcome" => outcome = Some(vec![0; 5000]),
                "a long build" => ballot.domain.build = "b".repeat(30_000).into(),
                _ => {}
            }
            if case == "a client's message" {
                let text = "x".repeat(300);
                mallory.control.writer.send(&text).await.expect("it is sent");
            } else {
                mallory.control.writer.send(&cast(&key, ballot, outcome)).await.expect("it is sent");
            }
            let (code, content) = mallory.close_reason().await;
            assert_eq!(code, CloseCode::BadInput, "{case}: {content}");
            assert!(content.contains(reason), "{case}: {content}");
        }
    });
    assert_the_job_succeeds(&cluster);
}

#[test]
fn a_flood_of_messages_about_foreign_replicas_ends_only_that_connection() {
    let mut cluster = Cluster::start();
    let _honest = cluster.honest_workers(&["ada", "bea", "cai"]);
    let token = cluster.token("mallory", &[]);
    run(async {
        let mut mallory = Intruder::join(&token, worker()).await;
        for name in [
            BlobName::Task(Digest([1; 32])),
            BlobName::Outcome(Digest([1; 32])),
            BlobName::Certificate(JobId([1; 16]), u64::MAX),
        ] {
            assert!(blob::fetch(&mallory.connection, name, 100).await.is_err());
        }
        // Mallory stays connected, holds its leases and reads no messages.
        assert_the_job_succeeds(&cluster);
        'flood: for index in 0..20_000 {
            let foreign = replica(JobId([1; 16]), index);
            let heartbeat = WorkerMessage::Heartbeat {
                load: None,
                details: Vec::new(),
                draining: false,
                paused: false,
                stderr: Vec::new(),
                in_progress: vec![(foreign, 65_535); 100],
            };
            let failed = WorkerMessage::Failed {
                replica: foreign,
                reason: "no\n".repeat(5000),
                code: None,
                yielded: false,
            };
            let corrected = WorkerMessage::Corrected { replica: foreign, digest: Digest([7; 32]) };
            for message in [heartbeat, failed, corrected, cast(&mallory.key, mallory.ballot(foreign), None)] {
                if mallory.control.writer.feed(&message).await.is_err() {
                    break 'flood;
                }
            }
        }
        let (code, reason) = mallory.close_reason().await;
        assert_eq!(code, CloseCode::BadInput, "{reason}");
        assert!(reason.contains("8192 messages of this worker were rejected"), "{reason}");
    });
    cluster.coordinator().wait_for("sent too many invalid messages");
}

#[test]
fn a_client_with_bogus_requests_gets_error_messages() {
    let mut cluster = Cluster::start();
    let _honest = cluster.honest_workers(&["ada", "bea", "cai"]);
    let token = cluster.token("mallory", &["--client"]);
    run(async {
        let mallory = Intruder::join(&token, Introduction::Client).await;
        let unknown = JobId([1; 16]);
        let claims = [
            (
                Request::Submit {
                    is_question: None,
                    answers: None,
                    user: 0,
                    job_bytes: 1 << 60,
                    file_bytes: None,
                    follow: false,
                    nonce: [1; 16],
                },
                "job file: ",
            ),
            (
                Request::Submit {
                    is_question: None,
                    answers: None,
                    user: 0,
                    job_bytes: 0,
                    file_bytes: Some(1 << 60),
                    follow: true,
                    nonce: [1; 16],
                },
                "expression file: ",
            ),
            (Request::Watch(unknown), "is not known here"),
            (
                Request::Result {
                    job: unknown,
                    file: true,
                    brief: true,
                    awaited: true,
                    certified: true,
                    interim: false,
                },
                "is not known here",
            ),
            (Request::Abandon(unknown), "is not known here"),
        ];
        for (request, answer) in claims {
            let response = mallory.request(request.clone()).await;
            assert!(
                matches!(&response, Response::Refused(Refusal { reason, .. }) if reason.contains(answer)),
                "{request:?}: {response:?}"
            );
        }
        let text = "name = \"x\"\nkind = \"expressions\"\n[expressions]\nfile = \"lines.txt\"\n";
        let submit = Request::Submit {
            is_question: None,
            answers: None,
            user: 0,
            job_bytes: text.len() as u64,
            file_bytes: None,
            follow: false,
            nonce: [1; 16],
        };
        let mut stream = mallory.connection.open_stream(&Opening::Request(submit)).await.expect("a stream");
        stream.writer.send_bytes(text.into()).await.expect("it is sent");
        let response: Response = stream.reader.require_within(TIMEOUT).await.expect("an answer");
        assert!(matches!(&response, Response::Refused(_)), "{response:?}");
        // Submissions that never complete do not block other requests.
        let mut stalled = Vec::new();
        for _ in 0..32 {
            let submit = Request::Submit {
                is_question: None,
                answers: None,
                user: 0,
                job_bytes: 1000,
                file_bytes: None,
                follow: false,
                nonce: [1; 16],
            };
            stalled.push(mallory.connection.open_stream(&Opening::Request(submit)).await.expect("a stream"));
        }
        assert!(matches!(mallory.request(Request::Status).await, Response::Status(_)));
    });
    assert_the_job_succeeds(&cluster);
}

#[test]
fn a_token_admits_only_its_own_role() {
    let cluster = Cluster::start();
    let for_worker = cluster.token("mallory", &[]);
    let for_client = cluster.token("mallory", &["--client"]);
    run(async {
        for (token, introduction) in [(&for_worker, Introduction::Client), (&for_client, worker())] {
            let (mallory, welcome) = Intruder::connect(token, introduction).await;
            assert!(
                matches!(&welcome, Welcome::Refused { temporary: false, code: RefusalCode::Forbidden, .. }),
                "{welcome:?}"
            );
            let (code, reason) = mallory.close_reason().await;
            assert_eq!(code, CloseCode::Refused);
            assert!(reason.contains("token is for a"), "{reason}");
        }
    });
}

/// Returns a distinct outcome for each number, with its digest.
fn junk(number: u32) -> (Digest, Vec<u8>) {
    let mut bytes = vec![0; 4000];
    bytes[..4].copy_from_slice(&number.to_le_bytes());
    (job::outcome::Outcome::digest_of_bytes(&bytes), bytes)
}

#[test]
#[cfg(target_os = "linux")]
fn outcomes_of_ballots_that_do_not_count_are_not_held() {
    // Use three connections, because a worker is disconnected after too many rejected messages.
    const CONNECTIONS: u32 = 3;
    const CASTS: u32 = CONNECTIONS * 7_900;
    let mut cluster = Cluster::start();
    let _honest = cluster.honest_workers(&["ada", "bea", "cai"]);
    let job = cluster.job_file("checks", CHECKS);
    let detached = cluster.run_client(&["submit", job.to_str().expect("UTF-8"), "--detach", "--json"]);
    let printed = last_json(&String::from_utf8_lossy(&detached.stdout));
    let id = printed["job_id"].as_str().and_then(JobId::from_hex).expect("an id");
    let token = cluster.token("mallory", &[]);
    let before_kib = cluster.coordinator().resident_kib();
    run(async {
        for round in 0..CONNECTIONS {
            let mut mallory = Intruder::join(&token, worker()).await;
            for number in round * CASTS / CONNECTIONS..(round + 1) * CASTS / CONNECTIONS {
                let (digest, bytes) = junk(number);
                let mut ballot = mallory.ballot(replica(id, u64::from(number)));
                ballot.digest = digest;
                let message = cast(&mallory.key, ballot, Some(bytes));
                mallory.control.writer.feed(&message).await.expect("it is taken");
            }
            mallory.control.writer.flush().await.expect("it is sent");
            mallory.control.writer.send(&WorkerMessage::Goodbye).await.expect("it is sent");
            // The coordinator handles the goodbye only after all earlier messages.
            let _ = mallory.wait_for_end().await;
        }
    });
    assert_the_job_succeeds(&cluster);
    let held_kib = cluster.coordinator().resident_kib().saturating_sub(before_kib);
    assert!(held_kib < u64::from(CASTS) * 4 / 2, "the coordinator holds {held_kib} KiB more");
}

#[test]
fn a_dissenter_that_withholds_its_acknowledgement_does_not_block_the_result() {
    let cluster = Cluster::start();
    let token = cluster.token("mallory", &[]);
    let text = "name = \"sum\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"2 + 2 == 4\"]\n";
    let job = cluster.job_file("sum", text);
    // A background thread keeps mallory's connection alive while the test waits for commands.
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.expect("a runtime");
    let mut mallory = runtime.block_on(Intruder::join(&token, worker()));
    let submitted = cluster.submit(&job);
    let receive = |mallory: &mut Intruder| {
        let next = mallory.control.reader.require_within::<CoordinatorMessage>(TIMEOUT);
        runtime.block_on(next).expect("a message from the coordinator")
    };
    let send = |mallory: &mut Intruder, message: &WorkerMessage| {
        runtime.block_on(mallory.control.writer.send(message)).expect("it is sent");
    };
    let heartbeat = WorkerMessage::Heartbeat {
        load: None,
        details: Vec::new(),
        draining: false,
        paused: false,
        stderr: Vec::new(),
        in_progress: Vec::new(),
    };
    let CoordinatorMessage::Lease(leases) = receive(&mut mallory) else { panic!("a lease comes first") };
    let (digest, bytes) = junk(1);
    let replica = leases[0].replica;
    let mut ballot = Ballot { digest, ..mallory.ballot(replica) };
    ballot.domain.formula = leases[0].formula;
    let ballot = cast(&mallory.key, ballot, Some(bytes));
    send(&mut mallory, &ballot);
    let id = replica.job.to_string();
    let result = || cluster.run_client(&["result", &id, "--out", "early"]);
    let refused = String::from_utf8(result().stderr).expect("UTF-8");
    assert!(refused.contains("is still running"), "{refused}");
    let honest = ["ada", "bea"].map(|name| {
        let spec = WorkerSpec { name, operator: name, ..WorkerSpec::default() };
        let mut worker = cluster.spawn_worker(&spec);
        worker.wait_for("joined");
        send(&mut mallory, &heartbeat);
        worker
    });
    let accepted = loop {
        if let CoordinatorMessage::Correct { accepted, .. } = receive(&mut mallory) {
            break accepted;
        }
    };
    let output = result();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let folder = cluster.folder().join("early");
    assert_eq!(ResultFiles::read(&folder).report["status"], "correcting");
    let mut verify = command("coordinator");
    verify.arg("verify").arg(folder.join("certificate.quorate")).arg("--value").arg(folder.join("value.txt"));
    let verified = quorate_tests::process::run(&mut verify);
    assert!(verified.status.success(), "{}", String::from_utf8_lossy(&verified.stderr));
    send(&mut mallory, &WorkerMessage::Corrected { replica, digest: accepted });
    let (code, printed) = submitted.wait();
    assert_eq!((code, &last_json(&printed)["status"]), (Some(0), &"reconciled".into()), "{printed}");
    drop(honest);
}

#[test]
fn a_client_cannot_stop_other_clients_jobs_or_revoke_keys() {
    let mut cluster = Cluster::start();
    let stalled =
        WorkerSpec { name: "ada", operator: "ada", misbehave: Some("slow=1h"), ..Default::default() };
    let _worker = cluster.worker(&stalled);
    let job = cluster.job_file("checks", CHECKS);
    let detached = cluster.run_client(&["submit", job.to_str().expect("UTF-8"), "--detach", "--json"]);
    let printed = last_json(&String::from_utf8_lossy(&detached.stdout));
    let id = printed["job_id"].as_str().and_then(JobId::from_hex).expect("an id");
    let token = cluster.token("mallory", &["--client"]);
    run(async {
        let mallory = Intruder::join(&token, Introduction::Client).await;
        let refused = mallory.request(Request::Abandon(id)).await;
        assert!(
            matches!(&refused, Response::Refused(Refusal { code: RefusalCode::Forbidden, reason }) if reason.contains("another client's")),
            "{refused:?}"
        );
        let refused = mallory.request(Request::Revoke(SecretKey::from_seed(&[1; 32]).node_id())).await;
        assert!(
            matches!(&refused, Response::Refused(Refusal { code: RefusalCode::Forbidden, reason }) if reason.contains("operator")),
            "{refused:?}"
        );
    });
    assert!(cluster.run_client(&["abandon", &id.to_string()]).status.success(), "the operator stops any job");
}

#[test]
fn a_report_that_is_withheld_or_is_none_leaves_the_units_unknown() {
    let cluster = Cluster::start();
    let Introduction::Worker(introduction) = worker() else { panic!("it is a worker") };
    let units = vec![UnitIdentity { unit: Unit::Core(0), card: None }];
    let introduction = Introduction::Worker(WorkerIntroduction { units, ..introduction });
    run(async {
        let mut mallory = Intruder::join(&cluster.token("mallory", &[]), introduction).await;
        cluster.wait_for_worker("mallory", |status| status["connected"] == true);
        for (case, is_sent) in [("withheld", false), ("garbage", true)] {
            let flags = ["screen", "--json", "--for", "1ms", "--wait", "1s", "--out", case];
            let screening = Process::start(&mut cluster.client(&flags));
            let replica = loop {
                let message = mallory.control.reader.require_within(TIMEOUT).await.expect("a message");
                if let CoordinatorMessage::Lease(leases) = message {
                    break leases[0].replica;
                }
            };
            let garbage = vec![0xff; 40];
            let digest = job::outcome::Outcome::digest_of_bytes(&garbage);
            let ballot = Ballot { digest, ..mallory.ballot(replica) };
            let report = cast(&mallory.key, ballot, is_sent.then_some(garbage));
            mallory.control.writer.send(&report).await.expect("it is sent");
            let (code, printed) = tokio::task::spawn_blocking(|| screening.wait()).await.expect("it ends");
            assert_eq!(code, Some(3), "{case}: {printed}");
            assert_eq!(last_json(&printed)["units"][0]["verdict"], "unknown", "{case}: {printed}");
            let mut verify = command("coordinator");
            let verified = verify.arg("verify").arg(cluster.folder().join(case).join("certificate.quorate"));
            let verified = verified.output().expect("it starts");
            let said = String::from_utf8_lossy(&verified.stdout);
            assert!(
                said.contains("unknown: core 0 of mallory") && said.contains("holds"),
                "{case}: {verified:?}"
            );
        }
    });
}

#[test]
fn a_client_may_not_finish_a_screening() {
    let cluster = Cluster::start();
    run(async {
        let mallory = Intruder::join(&cluster.token("mallory", &["--client"]), Introduction::Client).await;
        let response = mallory.request(Request::FinishScreening(JobId([1; 16]))).await;
        assert!(
            matches!(&response, Response::Refused(Refusal { code: RefusalCode::Forbidden, reason }) if reason.contains("operator")),
            "{response:?}"
        );
    });
}
