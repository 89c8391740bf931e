//! Tests the retention of finished jobs. A result must survive other requests and restarts until it is
//! forgotten or evicted to free disk space.

use std::{
    collections::BTreeSet,
    io,
    net::Ipv4Addr,
    num::NonZeroUsize,
    path::Path,
    sync::Arc,
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use client::{Client, Target, exit::CommandError};
use coordinator::server::{self, Server, ServerOptions};
use job::{JobSpec, answers::Version};
use ledger::{Durability, FILES_DIR, Ledger, LedgerBatch, LedgerReader, verify};
use record::{
    ledger::{Entry, Record, Submitted},
    report::JobReport,
    state::RECENT_JOBS_MAX,
};
use tempfile::TempDir;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use transport::{
    Connection, ConnectionConfig, Listener, ListenerConfig, Opening, Stream,
    blob::{self, Blob, BlobSource},
    identity,
};
use vote::{Config, liveness::LivenessConfig};
use wire::{
    ballot::Ballot,
    bundle::{BallotBundle, BundleItem},
    domain::{Engine, FailureDomain},
    identity::SecretKey,
    ids::JobId,
    message::{
        BlobName, BlobRequest, CoordinatorMessage, EngineIntroduction, Hello, Introduction, Request, Welcome,
        WorkerIntroduction, WorkerMessage,
    },
    refusal::Refusal,
    status::JobState,
    token::{Credential, Grant, Role, Token},
    topology::CoreTopology,
};
use worker::{
    config::WorkerConfig, machine::gpus::NoGpus, service, state::checkpoints::CHECKPOINT_EVERY_DEFAULT,
};

/// The number of questions that a coordinator retains.
const QUESTIONS_RETAINED: usize = 256;

const TIMEOUT: Duration = Duration::from_mins(1);
const POLL_PAUSE: Duration = Duration::from_millis(1);

/// A restartable coordinator with its state on disk, and workers in this process.
struct RestartableCluster {
    folder: TempDir,
    key: SecretKey,
    keep_bytes: u64,
    server: Server,
    stop: CancellationToken,
    workers: JoinSet<Result<(), service::WorkerError>>,
}

fn serve(folder: &Path, key: &SecretKey, keep_bytes: u64) -> (Server, CancellationToken) {
    let stop = CancellationToken::new();
    let vote = Config { liveness: Some(LivenessConfig::default()), ..Config::default() };
    let options =
        ServerOptions { vote, keep_bytes, keep_ledger: None, remove_after: None, relays_witnesses: true };
    let listen = (Ipv4Addr::LOCALHOST, 0).into();
    let listener = Listener::bind(key, listen, ListenerConfig::default()).expect("a free port");
    let state_dir = folder.join("coordinator");
    let server = server::start(key, listener, &state_dir, Durability::Synced, options, &stop);
    (server.expect("it starts"), stop)
}

impl RestartableCluster {
    fn start(keep_bytes: u64) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let key = identity::load_or_create(&folder.path().join("coordinator")).expect("a key");
        let (server, stop) = serve(folder.path(), &key, keep_bytes);
        let mut cluster = Self { folder, key, keep_bytes, server, stop, workers: JoinSet::new() };
        for name in ["ada", "bea", "cai"] {
            let config = WorkerConfig {
                turns: None,
                handover: None,
                drain: CancellationToken::new(),
                is_paused: worker::config::never_paused(),
                monitor: Arc::default(),
                owns_process: false,
                coordinator: cluster.token(Role::Worker).into(),
                state_dir: cluster.folder.path().join(name),
                threads: NonZeroUsize::MIN,
                name: name.to_owned(),
                gpus: Arc::new(NoGpus),
                placer: Arc::default(),
                sandboxes: None,
                shares_files: false,
                checkpoint_every: CHECKPOINT_EVERY_DEFAULT,
                disk_room_bytes: worker::config::DISK_ROOM_BYTES_DEFAULT,
                misbehaviour: None,
                persistent: false,
                connection: ConnectionConfig::default(),
            };
            cluster.workers.spawn(service::run(config, CancellationToken::new()));
        }
        cluster
    }

    fn token(&self, role: Role) -> Token {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970");
        let expires_unix_s = (now + Duration::from_hours(1)).as_secs();
        let grant = Grant { role, operator: "tests".to_owned(), expires_unix_s };
        Token::issue(self.server.address.to_string(), &self.key, grant)
    }

    /// Connects with the coordinator's own key.
    async fn client(&self) -> Client {
        self.client_with(self.key.clone(), None).await
    }

    async fn client_with(&self, key: SecretKey, credential: Option<Credential>) -> Client {
        let address = self.server.address.to_string();
        let target = Target { key, credential, ..Target::of_owner(address, &self.key, None) };
        Client::connect(&target).await.expect("it is there")
    }

    async fn stop_coordinator(&mut self) {
        self.stop.cancel();
        self.server.tasks.wait().await;
    }

    /// Restarts the coordinator without its workers, so that later requests must be served from storage.
    async fn restart(&mut self) {
        self.stop_coordinator().await;
        self.workers.shutdown().await;
        (self.server, self.stop) = serve(self.folder.path(), &self.key, self.keep_bytes);
    }

    fn expression_files(&self) -> usize {
        let folder = self.folder.path().join("coordinator").join(FILES_DIR);
        std::fs::read_dir(folder).map_or(0, Iterator::count)
    }

    /// Stops the coordinator and verifies its ledger.
    async fn assert_ledger_valid(mut self) {
        self.stop_coordinator().await;
        let (reader, head) = LedgerReader::open(&self.folder.path().join("coordinator")).expect("a ledger");
        let found = verify(&reader, head.as_ref(), |_, _| {}).expect("readable");
        assert!(found.is_valid(), "{:?}", found.faults);
    }
}

fn digits(name: &str, decimals: u32) -> String {
    format!("name = \"{name}\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = {decimals}\n")
}

/// Runs a job to completion.
async fn run(client: &Client, text: &str, file: Option<&'static str>) -> JobId {
    let (job, progress, _) = client.run(text, file.map(Into::into), |_| {}).await.expect("it ends");
    assert_eq!(progress.accepted, progress.tasks);
    job
}

/// Returns a job's available outcomes and its report.
async fn result(client: &Client, job: JobId) -> (Vec<Vec<u8>>, JobReport) {
    let mut stream = client.result(job, false).await.expect("a result");
    let mut report = Vec::new();
    while let Some(piece) = stream.next_report_chunk().await.expect("readable") {
        report.extend(piece);
    }
    let mut outcomes = Vec::new();
    for _ in 0..stream.tasks {
        outcomes.extend(stream.next_outcome(1 << 20).await.expect("readable").map(|bytes| bytes.to_vec()));
    }
    (outcomes, serde_json::from_slice(&report).expect("a report"))
}

/// Returns the report's reason for the missing value.
async fn why_absent(client: &Client, job: JobId) -> String {
    let (outcomes, report) = result(client, job).await;
    assert!(outcomes.is_empty(), "the value is still there");
    report.verdicts[0].reason.clone().expect("a reason")
}

/// Returns whether the job's certificate verifies with every task accepted.
async fn is_proven(client: &Client, job: JobId) -> bool {
    let mut stream = client.certificate(job, false).await.expect("a certificate");
    let mut bytes = Vec::new();
    while let Some(piece) = stream.next_chunk().await.expect("readable") {
        bytes.extend(piece);
    }
    bytes.extend(stream.take(record::certificate::SIGNATURE_BYTES).await.expect("readable"));
    record::certificate::verify(&bytes[..], &[]).is_ok_and(|found| found.accepted == found.tasks)
}

async fn refusal(client: &Client, request: Request) -> String {
    match client.request(request).await {
        Err(CommandError::Refused(Refusal { reason, .. })) => reason,
        other => panic!("{other:?} is not a refusal"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_result_outlives_more_questions_than_are_kept_and_a_restart() {
    let mut cluster = RestartableCluster::start(u64::MAX);
    let client = cluster.client().await;
    // The first value fits in the database, and the second is stored as a file.
    let jobs = [
        run(&client, &digits("short", 1_000), None).await,
        run(&client, &digits("long", 300_000), None).await,
    ];
    let before = [result(&client, jobs[0]).await.0, result(&client, jobs[1]).await.0];
    assert!(before.iter().all(|outcomes| outcomes.len() == 1));
    let mut questions = Vec::new();
    for number in 0..QUESTIONS_RETAINED + 4 {
        let expression = format!("{number} == {number}");
        let question = client::question::PosedQuestion::new(&expression);
        let answered = client::question::ask(&client, 0, question, |_, _| {}).await;
        questions.push(JobId::from_hex(&answered.expect("an answer").report.job_id).expect("a job id"));
    }
    let retained: BTreeSet<JobId> = questions.split_off(4).into_iter().chain(jobs).collect();
    for _ in 0..2 {
        let client = cluster.client().await;
        let listed: BTreeSet<JobId> =
            client.jobs().await.expect("a list").into_iter().map(|status| status.job).collect();
        assert_eq!(listed, retained);
        for (job, before) in jobs.into_iter().zip(&before) {
            assert_eq!(result(&client, job).await.0, *before);
            assert!(is_proven(&client, job).await);
        }
        cluster.restart().await;
    }
    cluster.assert_ledger_valid().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_owner_can_remove_a_value_and_the_rest_of_the_job_stays() {
    let mut cluster = RestartableCluster::start(u64::MAX);
    let operator = cluster.client().await;
    let credential = Credential::from(&cluster.token(Role::Client));
    let bob = cluster.client_with(SecretKey::from_seed(&[9; 32]), Some(credential)).await;
    let mine = run(&operator, &digits("mine", 1_000), None).await;
    let bobs = run(&bob, &digits("bobs", 1_001), None).await;
    let reason = refusal(&bob, Request::Forget(mine)).await;
    assert!(reason.contains("another client's"), "{reason}");
    for job in [mine, bobs] {
        let client = if job == mine { &operator } else { &bob };
        client.request(Request::Forget(job)).await.expect("it is theirs");
    }
    cluster.restart().await;
    let operator = cluster.client().await;
    for job in [mine, bobs] {
        let why = why_absent(&operator, job).await;
        assert!(why.contains("as whoever submitted the job asked for"), "{why}");
        assert!(is_proven(&operator, job).await);
        let again = refusal(&operator, Request::Forget(job)).await;
        assert!(again.contains(&why), "{again}");
    }
    // There are no workers, so this job stays open.
    let open = operator.submit(&digits("open", 1_002), None, [1; 16]).await.expect("the job is accepted");
    let reason = refusal(&operator, Request::Forget(open)).await;
    assert!(reason.contains("still running") && reason.contains("abandon"), "{reason}");
    cluster.assert_ledger_valid().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_oldest_results_are_evicted_and_the_newest_stays() {
    let mut cluster = RestartableCluster::start(1);
    let client = cluster.client().await;
    let [old, new] =
        [run(&client, &digits("old", 1_000), None).await, run(&client, &digits("new", 300_000), None).await];
    // Poll until the eviction is done. Each poll takes one round trip.
    let mut usage = client.disk_usage().await.expect("the disk usage");
    for _ in 0..100_000 {
        if usage.removed == 1 && usage.held_bytes < 400_000 {
            break;
        }
        usage = client.disk_usage().await.expect("the disk usage");
    }
    assert_eq!((usage.keep_bytes, usage.removed), (1, 1));
    for _ in 0..2 {
        let client = cluster.client().await;
        assert!(why_absent(&client, old).await.contains("to make room for newer results"));
        assert!(is_proven(&client, old).await);
        assert_eq!(result(&client, new).await.0.len(), 1);
        assert_eq!(client.disk_usage().await.expect("the disk usage"), usage);
        cluster.restart().await;
    }
    cluster.assert_ledger_valid().await;
}

/// Appends `jobs` abandoned jobs to the ledger of the stopped coordinator.
fn write_past_jobs(cluster: &RestartableCluster, jobs: u16) {
    let text = digits("past", 10);
    let policy = JobSpec::parse(&text).expect("a job").policy;
    let state_dir = cluster.folder.path().join("coordinator");
    let client = cluster.key.node_id();
    let mut ledger = Ledger::open(&state_dir, &cluster.key, Durability::Synced).expect("it was closed");
    let at_ms = ledger.head().head.at_ms;
    let mut entries = Vec::new();
    for number in 0..jobs {
        let mut nonce = [0; 16];
        nonce[..2].copy_from_slice(&number.to_be_bytes());
        let job = JobId::of_submission(&text, None, nonce);
        let policy = policy.clone();
        let text = text.clone();
        let submitted = Submitted {
            job,
            nonce,
            submitter: client,
            policy,
            text,
            file: None,
            answers: Version::First,
            is_question: false,
        };
        let over = Record::Over { job, state: JobState::Abandoned };
        entries.extend([Record::Submitted(submitted), over].map(|record| Entry { at_ms, record }));
    }
    ledger.append(&LedgerBatch { entries, ..LedgerBatch::default() }).expect("writable");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_from_a_snapshot_matches_the_ledger() {
    const TEXT: &str = "name = \"lines\"\nkind = \"expressions\"\n[expressions]\nfile = \"lines.txt\"\n";
    let mut cluster = RestartableCluster::start(u64::MAX);
    let client = cluster.client().await;
    let lines = run(&client, TEXT, Some("1 + 1 == 2\n")).await;
    let long = run(&client, &digits("long", 300_000), None).await;
    let usage = client.disk_usage().await.expect("the disk usage");
    cluster.stop_coordinator().await;
    // More jobs than the vote's state machine retains.
    write_past_jobs(&cluster, 300);
    // The first start reads all entries, and writes a snapshot at shutdown.
    for _ in 0..3 {
        cluster.restart().await;
        let client = cluster.client().await;
        assert_eq!(client.jobs().await.expect("a list").len(), 302);
        assert_eq!(client.workers().await.expect("a list").len(), 3);
        assert_eq!(client.disk_usage().await.expect("the disk usage"), usage);
        for job in [lines, long] {
            assert_eq!(result(&client, job).await.0.len(), 1);
            assert!(is_proven(&client, job).await);
        }
    }
    // A snapshot from another ledger must be ignored.
    let mut other = RestartableCluster::start(u64::MAX);
    run(&other.client().await, &digits("other", 1_000), None).await;
    other.stop_coordinator().await;
    write_past_jobs(&other, 300);
    other.restart().await;
    other.stop_coordinator().await;
    cluster.stop_coordinator().await;
    copy_snapshot(&other, &cluster);
    cluster.restart().await;
    assert_eq!(cluster.client().await.jobs().await.expect("a list").len(), 302);
    cluster.client().await.request(Request::Forget(long)).await.expect("it is over");
    cluster.restart().await;
    assert_eq!(cluster.expression_files(), 1);
    let outcomes = cluster.folder.path().join("coordinator").join("outcomes");
    let deadline = Instant::now() + TIMEOUT;
    while std::fs::read_dir(&outcomes).expect("a folder").count() > 0 {
        assert!(Instant::now() < deadline, "no job holds the long value");
        tokio::time::sleep(POLL_PAUSE).await;
    }
    cluster.assert_ledger_valid().await;
}

/// Retires the jobs so far, by ending as many newer ones as the state holds.
async fn retire_jobs(client: &Client) {
    let waits = format!("{}[policy]\nquorum = 5\n", digits("newer", 10));
    for number in 0..RECENT_JOBS_MAX as u128 {
        let job = client.submit(&waits, None, number.to_be_bytes()).await.expect("a job");
        client.request(Request::Abandon(job)).await.expect("it is open");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retired_job_answers_every_request_as_a_recent_one_does() {
    let mut cluster = RestartableCluster::start(u64::MAX);
    let mut client = cluster.client().await;
    let text = digits("old", 300_000);
    let old = client.submit(&text, None, [7; 16]).await.expect("the job is accepted");
    let progress = client.watch(old, |_| {}).await.expect("it is known");
    let value = result(&client, old).await.0;
    let usage = client.disk_usage().await.expect("the disk usage");
    retire_jobs(&client).await;
    // The same value in a newer job shares the file, which must outlive that job's value.
    let twin = run(&client, &digits("twin", 300_000), None).await;
    client.request(Request::Forget(twin)).await.expect("it is over");
    for _ in 0..2 {
        let recent = client.recent_jobs().await.expect("a list");
        assert!(recent.len() == RECENT_JOBS_MAX && recent.iter().all(|status| status.job != old));
        let all = client.jobs().await.expect("a list");
        assert_eq!((all.len(), all[0].job, &all[0].progress), (RECENT_JOBS_MAX + 2, old, &progress));
        assert_eq!(client.submit(&text, None, [7; 16]).await.expect("a retry is no error"), old);
        assert_eq!(client.watch(old, |_| {}).await.expect("it is known"), progress);
        client.request(Request::Abandon(old)).await.expect("it is over already");
        assert!(result(&client, old).await.0 == value && is_proven(&client, old).await);
        assert_eq!(client.disk_usage().await.expect("the disk usage"), usage);
        cluster.restart().await;
        client = cluster.client().await;
    }
    let credential = Credential::from(&cluster.token(Role::Client));
    let bob = cluster.client_with(SecretKey::from_seed(&[9; 32]), Some(credential)).await;
    for request in [Request::Forget(old), Request::Abandon(old)] {
        assert!(refusal(&bob, request).await.contains("another client's"));
    }
    assert!(refusal(&client, Request::Forget(JobId([3; 16]))).await.contains("is not known"));
    let (one, other) =
        tokio::join!(client.request(Request::Forget(old)), client.request(Request::Forget(old)));
    assert!(one.is_ok() != other.is_ok(), "{one:?}, {other:?}");
    assert!(why_absent(&client, old).await.contains("asked for"));
    assert_eq!(client.disk_usage().await.expect("the disk usage").held_bytes, 0);
    cluster.assert_ledger_valid().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lower_limit_evicts_retired_values_first_and_no_more_than_it_must() {
    let cluster = RestartableCluster::start(u64::MAX);
    let client = cluster.client().await;
    let first = run(&client, &digits("first", 10_000), None).await;
    let second = run(&client, &digits("second", 10_001), None).await;
    retire_jobs(&client).await;
    let third = run(&client, &digits("third", 10_002), None).await;
    let keep =
        Request::Propose { key: "cluster/keep".to_owned(), value: "25kB".to_owned(), if_version: None };
    client.request(keep).await.expect("the operator may");
    let deadline = Instant::now() + TIMEOUT;
    while client.disk_usage().await.expect("the disk usage").held_bytes > 25_000 {
        assert!(Instant::now() < deadline, "nothing is evicted");
        tokio::time::sleep(POLL_PAUSE).await;
    }
    assert!(why_absent(&client, first).await.contains("to make room"));
    for job in [second, third] {
        assert_eq!(result(&client, job).await.0.len(), 1);
    }
    cluster.assert_ledger_valid().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_coordinator_that_ran_ten_thousand_jobs_lists_them_all() {
    const JOBS: u16 = 10_000;
    let mut cluster = RestartableCluster::start(u64::MAX);
    cluster.stop_coordinator().await;
    write_past_jobs(&cluster, JOBS);
    cluster.restart().await;
    let client = cluster.client().await;
    let listed = client.jobs().await.expect("a list");
    assert_eq!(listed.len(), usize::from(JOBS));
    let (outcomes, report) = result(&client, listed[0].job).await;
    assert_eq!((outcomes.len(), report.tasks, report.job), (0, 1, "past".to_owned()));
    cluster.stop_coordinator().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn report_and_certificate_of_an_expression_file_outlast_the_value() {
    const TEXT: &str = "name = \"lines\"\nkind = \"expressions\"\n[expressions]\nfile = \"lines.txt\"\n";
    let mut cluster = RestartableCluster::start(u64::MAX);
    let mut client = cluster.client().await;
    let file = Some("1 + 1 == 2\n2 + 2 == 4\n");
    let jobs = [run(&client, TEXT, file).await, run(&client, TEXT, file).await];
    for forgotten in jobs {
        client.request(Request::Forget(forgotten)).await.expect("it is over");
        cluster.restart().await;
        client = cluster.client().await;
        for job in jobs {
            assert_eq!(result(&client, job).await.1.tasks, 1);
            assert!(is_proven(&client, job).await);
        }
    }
    assert_eq!(cluster.expression_files(), 1);
    cluster.assert_ledger_valid().await;
}

/// A scripted worker that delivers its outcome only when the test chooses.
struct SlowWorker {
    connection: Connection,
    control: Stream,
}

/// Serves one outcome for any blob request.
struct FixedOutcome(Vec<u8>);

impl BlobSource for FixedOutcome {
    async fn open(&self, _: BlobName) -> io::Result<Option<Blob>> {
        Ok(Some(Blob::Memory(self.0.clone().into())))
    }
}

impl SlowWorker {
    fn key() -> SecretKey {
        SecretKey::from_seed(&[5; 32])
    }

    async fn join(cluster: &RestartableCluster) -> Self {
        let token = cluster.token(Role::Worker);
        let connection = transport::connect(&Self::key(), token.coordinator, &token.address, TIMEOUT).await;
        let connection = connection.expect("it is there");
        let introduction = Introduction::Worker(WorkerIntroduction {
            units: Vec::new(),
            name: "slow".to_owned(),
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
        });
        let credential = Some(Credential::from(&token));
        let hello = Hello::new(credential, introduction);
        let mut control = connection.open_stream(&Opening::Control(hello)).await.expect("a stream");
        let welcome = control.reader.require_within(TIMEOUT).await.expect("an answer");
        assert!(matches!(welcome, Welcome::Accepted { .. }), "{welcome:?}");
        Self { connection, control }
    }

    /// Waits for the next lease and votes for `outcome`.
    async fn vote(&mut self, outcome: &[u8]) {
        let leases = loop {
            let message = self.control.reader.require_within(TIMEOUT).await.expect("a lease");
            if let CoordinatorMessage::Lease(leases) = message {
                break leases;
            }
        };
        let domain = FailureDomain {
            operator: "tests".into(),
            engine: Engine::Cpu,
            formula: leases[0].formula,
            device: "a CPU".into(),
            build: "1".into(),
        };
        let ballot = Ballot {
            replica: leases[0].replica,
            worker: Self::key().node_id(),
            digest: job::outcome::Outcome::digest_of_bytes(outcome),
            domain,
            audit: None,
            trace: None,
        };
        let item = BundleItem { ballot, outcome: None, compute_us: 1, unit: None, idle_card: None };
        let cast = WorkerMessage::Cast(BallotBundle::sign(vec![item], &Self::key()));
        self.control.writer.send(&cast).await.expect("it is sent");
    }

    /// Waits until the coordinator requests the outcome.
    async fn accept_blob_request(&self) -> (Stream, BlobRequest) {
        let stream = tokio::time::timeout(TIMEOUT, self.connection.accept_stream()).await;
        let mut stream = stream.expect("in time").expect("a stream");
        match stream.opening().await {
            Ok(Opening::Blob(request)) => (stream, request),
            other => panic!("{other:?} is not a blob request"),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_outcome_delivered_after_a_restart_survives_the_next_restart() {
    let honest = RestartableCluster::start(u64::MAX);
    let client = honest.client().await;
    let text = digits("late", 300_000);
    let computed = run(&client, &text, None).await;
    let outcome = result(&client, computed).await.0.remove(0);

    let mut cluster = RestartableCluster::start(u64::MAX);
    cluster.stop_coordinator().await;
    // Enough entries to make the coordinator write a snapshot at its next shutdown.
    write_past_jobs(&cluster, 300);
    cluster.restart().await;
    let text = format!("{text}[policy]\nquorum = 1\nreplicas = 1\n");
    let job = cluster.client().await.submit(&text, None, [1; 16]).await.expect("the job is accepted");
    let mut slow = SlowWorker::join(&cluster).await;
    slow.vote(&outcome).await;
    // The verdict is recorded, but the outcome has not been delivered.
    let _unanswered = slow.accept_blob_request().await;
    cluster.restart().await;
    let slow = SlowWorker::join(&cluster).await;
    let (stream, request) = slow.accept_blob_request().await;
    blob::serve(stream, request, &FixedOutcome(outcome.clone())).await.expect("it is sent");
    let client = cluster.client().await;
    assert!(client.watch(job, |_| {}).await.expect("it is known").state.is_over());
    for _ in 0..2 {
        assert!(result(&cluster.client().await, job).await.0 == std::slice::from_ref(&outcome), "it is gone");
        cluster.restart().await;
    }
    cluster.assert_ledger_valid().await;
}

fn copy_snapshot(from: &RestartableCluster, to: &RestartableCluster) {
    let open = |cluster: &RestartableCluster| {
        redb::Database::open(cluster.folder.path().join("coordinator/ledger.redb")).expect("it was closed")
    };
    let from = open(from);
    let to = open(to);
    let table = redb::TableDefinition::<&str, &[u8]>::new("state");
    let snapshots =
        redb::ReadableDatabase::begin_read(&from).expect("readable").open_table(table).expect("a table");
    let snapshot = snapshots.get_owned("last").expect("readable").expect("a snapshot");
    let transaction = to.begin_write().expect("writable");
    transaction.open_table(table).expect("a table").insert("last", snapshot.value()).expect("writable");
    transaction.commit().expect("writable");
}
