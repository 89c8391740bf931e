//! Tests how a worker carries its replicas across changes of the leader and its own restarts. The tests play the leader.

use std::{fs, net::SocketAddr, path::PathBuf};

use job::{
    digits::{Constant, Digits},
    task::Task,
};
use quorate_tests::process::{Process, TIMEOUT, command};
use tempfile::TempDir;
use tokio::{runtime::Runtime, time::timeout};
use transport::{CloseCode, Connection, ConnectionLost, Listener, ListenerConfig, Opening, Stream, blob};
use wire::{
    ballot::{Ballot, ReplicaId},
    digest::Digest,
    domain::Engine,
    formula::Formula,
    identity::SecretKey,
    ids::JobId,
    limits::{HEARTBEAT_MS_MAX, OUTCOME_BYTES_MAX, TICKET_BYTES_MAX},
    message::{
        BlobName, CoordinatorMessage, Hello, Introduction, Lease, Welcome, WorkerIntroduction, WorkerMessage,
    },
    ticket::SealedTicket,
    token::{Grant, Role, Token},
};

/// The outcome of this many decimals travels with its ballot.
const SHORT: u64 = 3000;
/// The outcome of this many decimals is a file.
pub(crate) const LONG: u64 = 100_000;
/// With these flags, no computation ends.
const NEVER_DONE: &[&str] = &["--misbehave", "slow=1h", "--drain-for", "0s"];
const COMPUTATION_BEGINS: &str = " leased task=";

/// Listens as a coordinator does, for one worker.
pub(crate) struct ScriptedLeader {
    listener: Listener,
    token: String,
    folder: TempDir,
    runtime: Runtime,
}

/// One connection of the worker.
pub(crate) struct ScriptedSession {
    hello: WorkerIntroduction,
    stream: Stream,
    connection: Connection,
    runtime: tokio::runtime::Handle,
}

impl ScriptedLeader {
    pub(crate) fn start() -> Self {
        let runtime = Runtime::new().expect("a runtime");
        let key = SecretKey::from_seed(&[1; 32]);
        let loopback = SocketAddr::from(([127, 0, 0, 1], 0));
        let listener = runtime.block_on(async { Listener::bind(&key, loopback, ListenerConfig::default()) });
        let listener = listener.expect("a free port");
        let grant = Grant { role: Role::Worker, operator: "ada".to_owned(), expires_unix_s: u64::MAX };
        let token = Token::issue(listener.local_address().to_string(), &key, grant).to_text();
        Self { listener, token, folder: tempfile::tempdir().expect("a temporary folder"), runtime }
    }

    pub(crate) fn worker_dir(&self) -> PathBuf {
        self.folder.path().join("worker")
    }

    pub(crate) fn worker(&self, flags: &[&str]) -> Process {
        let mut worker = command("worker");
        worker.args(["--join", &self.token, "--threads", "1", "--log", "worker=debug", "--state-dir"]);
        Process::start(worker.arg(self.worker_dir()).args(flags))
    }

    /// Admits the worker, and tells it that it has never been in quarantine.
    pub(crate) fn admit(&mut self) -> ScriptedSession {
        self.admit_with_mark(0)
    }

    fn admit_with_mark(&mut self, mark: u64) -> ScriptedSession {
        let runtime = self.runtime.handle().clone();
        let admitted = async {
            loop {
                let connection = self.listener.accept().await.expect("the listener is open");
                let Ok(mut stream) = connection.accept_stream().await else { continue };
                if let Ok(Opening::Control(Hello { introduction: Introduction::Worker(hello), .. })) =
                    stream.opening().await
                {
                    let operator = "ada".to_owned();
                    let welcome = Welcome::Accepted {
                        operator,
                        heartbeat_ms: HEARTBEAT_MS_MAX,
                        coordinators: Vec::new(),
                        knows_pauses: false,
                    };
                    stream.writer.send(&welcome).await.expect("the worker listens");
                    return ScriptedSession { hello, stream, connection, runtime };
                }
            }
        };
        let mut session =
            self.runtime.block_on(async { timeout(TIMEOUT, admitted).await }).expect("the worker connects");
        session.send(&CoordinatorMessage::Quarantines { mark });
        session
    }

    /// Ends a session as a leader that steps down, once the worker has read it all, and admits the worker again.
    fn change(&mut self, mut session: ScriptedSession) -> ScriptedSession {
        session.settle();
        session.connection.close(CloseCode::ShuttingDown, "another coordinator leads");
        self.admit()
    }
}

impl ScriptedSession {
    pub(crate) fn send(&mut self, message: &CoordinatorMessage) {
        self.runtime.block_on(self.stream.writer.send(message)).expect("the worker listens");
    }

    pub(crate) fn lease(&mut self, lease: &Lease) {
        self.send(&CoordinatorMessage::Lease(vec![lease.clone()]));
    }

    pub(crate) fn cancel(&mut self, lease: &Lease) {
        self.send(&CoordinatorMessage::Cancel { replicas: vec![lease.replica] });
    }

    pub(crate) fn count(&mut self, lease: &Lease) {
        self.send(&CoordinatorMessage::Counted { replicas: vec![lease.replica] });
    }

    /// Returns the next message that `pick` takes, or `None` at the end of the session.
    pub(crate) fn next<T>(&mut self, mut pick: impl FnMut(WorkerMessage) -> Option<T>) -> Option<T> {
        let picked = async {
            loop {
                if let Some(picked) = pick(self.stream.reader.next().await.ok()??) {
                    return Some(picked);
                }
            }
        };
        self.runtime.block_on(async { timeout(TIMEOUT, picked).await }).expect("the worker answers")
    }

    /// Returns the worker's next ballot for the lease, or its reason for having none.
    pub(crate) fn answer(&mut self, lease: &Lease) -> Result<Ballot, String> {
        let worker = self.connection.peer();
        let answer = self.next(|message| match message {
            WorkerMessage::Cast(bundle) => {
                let cast = bundle.open(worker).expect("the worker's signature");
                let mut ballots = cast.iter().map(|item| item.ballot.ballot());
                ballots.find(|ballot| ballot.replica == lease.replica).cloned().map(Ok)
            }
            WorkerMessage::Failed { replica, reason, .. } if replica == lease.replica => Some(Err(reason)),
            _ => None,
        });
        answer.expect("the session lasts")
    }

    pub(crate) fn compute(&mut self, lease: &Lease) -> Ballot {
        self.lease(lease);
        self.answer(lease).expect("a ballot")
    }

    /// Waits until the worker has read all messages so far. It then refuses a lease for a card that it lacks.
    pub(crate) fn settle(&mut self) {
        let refused = Lease { engine: Engine::Gpu, ticket: None, ..lease(1, 0) };
        self.lease(&refused);
        self.answer(&refused).expect_err("the worker has no card");
    }

    pub(crate) fn has_outcome(&self, digest: Digest) -> bool {
        self.runtime
            .block_on(blob::fetch(&self.connection, BlobName::Outcome(digest), OUTCOME_BYTES_MAX))
            .is_ok()
    }

    #[track_caller]
    pub(crate) fn assert_hello(&self, resumes: &[&Lease], tickets: &[&Lease]) {
        let resumes: Vec<_> = resumes.iter().map(|lease| lease.replica).collect();
        let tickets: Vec<_> = tickets.iter().filter_map(|lease| lease.ticket.clone()).collect();
        assert_eq!(self.hello.resumes, resumes);
        assert_eq!(self.hello.continuity.tickets, tickets);
    }
}

/// Returns a lease for decimals of pi, with a ticket of its own. Each number of decimals is one task of the same job.
pub(crate) fn lease(decimals: u64, number: u32) -> Lease {
    let task = Task::Digits(Digits { constant: Constant::Pi, decimals });
    Lease {
        replica: ReplicaId { job: JobId([1; 16]), index: decimals, task: task.id(), number },
        engine: Engine::Cpu,
        formula: Formula::Chudnovsky,
        lease_ms: 60_000,
        quorum: 2,
        audit: None,
        witness: false,
        task: Some(task.to_bytes()),
        question: false,
        cpu_suffices: false,
        compare_at: None,
        ticket: Some(SealedTicket(format!("{decimals} {number}").into_bytes())),
    }
}

/// Stops the worker in order, and returns its log.
pub(crate) fn stop(worker: Process) -> String {
    worker.interrupt();
    let (code, log) = worker.wait();
    assert_eq!(code, Some(0), "{log}");
    log
}

#[test]
fn a_worker_presents_its_tickets_until_their_replicas_are_counted_cancelled_or_failed() {
    let mut leader = ScriptedLeader::start();
    let _worker = leader.worker(&[]);
    let mut first = leader.admit();
    let process = first.hello.continuity.process.expect("a number");
    let [older, counted, cancelled, newer] = [0, 1, 2, 3].map(|more| lease(SHORT + more, 0));
    let oversized =
        Lease { ticket: Some(SealedTicket(vec![0; TICKET_BYTES_MAX + 1])), ..lease(SHORT + 4, 0) };
    for lease in [&older, &counted, &cancelled, &newer, &oversized] {
        first.compute(lease);
    }
    first.count(&counted);
    first.cancel(&cancelled);
    let failed = Lease { task: Some(vec![0]), ..lease(SHORT + 5, 0) };
    first.lease(&failed);
    first.answer(&failed).expect_err("these bytes are no task");
    let second = leader.change(first);
    second.assert_hello(&[&older, &newer, &oversized], &[&newer, &older]);
    assert_eq!(second.hello.continuity.process, Some(process));
}

#[test]
fn a_running_computation_follows_two_new_leaders_and_ignores_repeated_leases() {
    let mut leader = ScriptedLeader::start();
    let worker = leader.worker(NEVER_DONE);
    let mut session = leader.admit();
    let mut held = lease(SHORT, 0);
    session.lease(&held);
    for number in [100, 200] {
        session.lease(&held);
        session = leader.change(session);
        session.assert_hello(&[&held], &[&held]);
        let taken_over = lease(SHORT, number);
        session.lease(&taken_over);
        session.cancel(&held);
        held = taken_over;
    }
    session.lease(&held);
    session.cancel(&held);
    leader.change(session).assert_hello(&[], &[]);
    let log = stop(worker);
    assert_eq!(log.matches(COMPUTATION_BEGINS).count(), 1, "{log}");
}

#[test]
fn one_computation_answers_the_leases_of_three_leaders() {
    let mut leader = ScriptedLeader::start();
    let worker = leader.worker(&["--misbehave", "slow=3s"]);
    let mut session = leader.admit();
    session.lease(&lease(SHORT, 0));
    for number in [1, 2] {
        session = leader.change(session);
        session.lease(&lease(SHORT, number));
        session.cancel(&lease(SHORT, number - 1));
    }
    let ballot = session.answer(&lease(SHORT, 2)).expect("a ballot");
    assert_eq!(session.compute(&lease(SHORT, 2)), ballot);
    for number in [3, 4] {
        session = leader.change(session);
        assert_eq!(session.compute(&lease(SHORT, number)).digest, ballot.digest);
        session.cancel(&lease(SHORT, number - 1));
    }
    let log = stop(worker);
    assert_eq!(log.matches(COMPUTATION_BEGINS).count(), 1, "{log}");
}

#[test]
fn a_ticket_survives_an_orderly_stop_and_a_kill_until_it_is_cancelled() {
    let mut leader = ScriptedLeader::start();
    let worker = leader.worker(NEVER_DONE);
    let mut first = leader.admit();
    let [older, newer] = [lease(SHORT, 0), lease(SHORT + 1, 0)];
    first.lease(&older);
    first.settle();
    worker.terminate();
    let says_goodbye =
        first.next(|message| matches!(message, WorkerMessage::Goodbye).then_some(())).is_some();
    let closed = first.connection.close_reason();
    assert!(
        says_goodbye
            || matches!(closed, Some(ConnectionLost::ClosedByPeer { code: CloseCode::ShuttingDown, .. })),
        "{closed:?}"
    );
    assert_eq!(worker.wait().0, Some(0));

    let mut worker = leader.worker(NEVER_DONE);
    let mut second = leader.admit();
    second.assert_hello(&[], &[&older]);
    assert_ne!(second.hello.continuity.process, first.hello.continuity.process);
    second.lease(&newer);
    worker.wait_for("tickets=2");
    worker.kill();

    let _worker = leader.worker(NEVER_DONE);
    let mut third = leader.admit();
    third.assert_hello(&[], &[&newer, &older]);
    third.cancel(&newer);
    leader.change(third).assert_hello(&[], &[&older]);
}

/// Lets a worker compute the leases, stops it, and returns its ballots.
fn uncounted_at_a_stop(leader: &mut ScriptedLeader, leases: &[&Lease]) -> Vec<Ballot> {
    let worker = leader.worker(&[]);
    let mut session = leader.admit();
    let ballots = leases.iter().map(|lease| session.compute(lease)).collect();
    stop(worker);
    ballots
}

#[test]
fn uncounted_ballots_are_cast_again_after_a_restart_and_answer_a_new_leader() {
    let mut leader = ScriptedLeader::start();
    let [short, long] = [lease(SHORT, 0), lease(LONG, 0)];
    let ballots = uncounted_at_a_stop(&mut leader, &[&short, &long]);
    let worker = leader.worker(&[]);
    let mut session = leader.admit();
    session.assert_hello(&[&short, &long], &[&long, &short]);
    assert_eq!(session.answer(&short).as_ref(), Ok(&ballots[0]));
    assert_eq!(session.compute(&lease(LONG, 100)).digest, ballots[1].digest);
    assert!(session.has_outcome(ballots[1].digest));
    let printed = stop(worker);
    assert!(!printed.contains(COMPUTATION_BEGINS), "{printed}");
}

#[test]
fn a_ballot_does_not_survive_a_restart_without_its_outcome_or_its_witness() {
    let mut leader = ScriptedLeader::start();
    let damaged = lease(LONG, 0);
    let witnessed = Lease { witness: true, ..lease(SHORT, 0) };
    let plain = lease(SHORT + 1, 0);
    uncounted_at_a_stop(&mut leader, &[&damaged, &witnessed, &plain]);
    let outcome = leader.worker_dir().join("outcomes").join(damaged.replica.task.0.to_string());
    fs::write(outcome, "other bytes").expect("a file");
    let mut worker = leader.worker(&[]);
    let mut session = leader.admit();
    session.assert_hello(&[&plain], &[&plain, &witnessed, &damaged]);
    session.lease(&Lease { witness: true, ..lease(SHORT + 1, 100) });
    worker.wait_for(COMPUTATION_BEGINS);
}

#[test]
fn a_ballot_from_before_a_quarantine_is_not_cast_after_a_restart() {
    let mut leader = ScriptedLeader::start();
    let held = lease(SHORT, 0);
    uncounted_at_a_stop(&mut leader, &[&held]);
    let file = leader.worker_dir().join("tickets.1");
    let before_the_quarantine = fs::read(&file).expect("stored tickets");
    let worker = leader.worker(&[]);
    let mut session = leader.admit_with_mark(1);
    assert!(session.next(|message| matches!(message, WorkerMessage::Cast(_)).then_some(())).is_none());
    leader.admit_with_mark(1).assert_hello(&[], &[&held]);
    stop(worker);

    // A worker that is killed right after the quarantine leaves this file.
    fs::write(&file, before_the_quarantine).expect("a file");
    let _worker = leader.worker(&[]);
    leader.admit_with_mark(1).assert_hello(&[], &[&held]);
}

#[test]
fn tickets_that_are_damaged_or_another_workers_are_not_presented() {
    let mut leader = ScriptedLeader::start();
    uncounted_at_a_stop(&mut leader, &[&lease(SHORT, 0)]);
    let file = leader.worker_dir().join("tickets.1");
    let intact = fs::read(&file).expect("stored tickets");
    let mut damaged = intact.clone();
    damaged[intact.len() / 2] ^= 1;
    fs::write(&file, damaged).expect("a file");
    let worker = leader.worker(&[]);
    leader.admit().assert_hello(&[], &[]);
    stop(worker);

    fs::write(&file, intact).expect("a file");
    fs::remove_file(leader.worker_dir().join("node.key")).expect("a key");
    let _worker = leader.worker(&[]);
    leader.admit().assert_hello(&[], &[]);
}

#[test]
fn a_worker_follows_the_pace_and_drains_between_rare_heartbeats() {
    let mut leader = ScriptedLeader::start();
    let mut worker = leader.worker(&["--drain-for", "1h"]);
    let mut session = leader.admit();
    assert!(session.hello.continuity.follows_pace);
    session.send(&CoordinatorMessage::Pace { heartbeat_ms: 0 });
    let mut heartbeats = 0;
    let tenth = session.next(|message| {
        heartbeats += usize::from(matches!(message, WorkerMessage::Heartbeat { .. }));
        (heartbeats == 10).then_some(())
    });
    assert!(tenth.is_some());
    session.send(&CoordinatorMessage::Pace { heartbeat_ms: u64::MAX });
    let long = lease(LONG, 0);
    session.compute(&long);
    worker.terminate();
    worker.wait_for("draining");
    let is_draining =
        |message| matches!(message, WorkerMessage::Heartbeat { draining: true, .. }).then_some(());
    assert!(session.next(is_draining).is_some());
    session.count(&long);
    assert!(session.next(is_draining).is_none(), "the worker stops before its next heartbeat");
    assert_eq!(worker.wait().0, Some(0));
}
