//! Runs the core, the single task that owns the vote's state machine on a leader. The core feeds events to
//! the state machine and executes its outputs.
//!
//! The core never waits for I/O. Connection tasks validate incoming messages and put them in the core's
//! queue. An output becomes either a message in a worker's queue or a background task that reports back with
//! an event. Anything that must survive a crash goes to the ledger first: the [`driver`] holds back messages
//! that depend on it, and `takeover` starts the next leader from the committed state.

mod agreed;
mod auditing;
mod durable;
mod errands;
mod event;
mod members;
mod notes;
mod noting;
mod orders;
mod reporting;
mod retention;
mod submission;
mod takeover;
mod turns;
mod work;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use driver::{Driver, Order, Step};
use record::{
    ledger::{Enrolment, Record, Topic},
    setting::Setting,
    state::State,
    verdict::Verdict,
};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};
use transport::{CloseCode, Connection};
use vote::{Abilities, Input, Machine, Output, Rejected};
use wire::{
    ballot::AuthenticBallot,
    bundle::Said,
    digest::Digest,
    identity::NodeId,
    message::{CoordinatorMessage, Lease},
    names::JobId,
};

pub use auditing::Obtained;
pub use event::{Asked, Event, JobResult, Received, Submission, Taken, Word, WorkerIn};
pub use takeover::RestoreError;
pub use work::Work;

use crate::{
    ledger::LedgerError,
    server::{admission::Admission, long_tasks::LongTasks, outcomes::AcceptedOutcomes, witnesses::Witnesses},
};
use durable::{Answer, Beside, Journal};
use retention::Retention;
use submission::JobRecord;

/// The maximum number of events that are handled before watchers are notified.
const EVENTS_PER_TURN: usize = 256;

/// The timer's delay when no timeout is pending.
const NO_ALARM: Duration = Duration::from_hours(24);

/// Owns the vote's state machine for one term.
pub struct Core {
    driver: Driver<Machine, Answer, Lease, Beside>,
    journal: Journal,
    /// The enrolled and revoked keys, shared with the connection tasks.
    admission: Arc<Admission>,
    outcomes: Arc<AcceptedOutcomes>,
    witnesses: Arc<Witnesses>,
    long_tasks: Arc<LongTasks>,
    peers: BTreeMap<NodeId, Peer>,
    /// Client connections by session number.
    clients: BTreeMap<u64, Connection>,
    /// The jobs that the vote's state machine holds.
    jobs: BTreeMap<JobId, JobRecord>,
    /// The total task counts of abandoned jobs. The ledger's state knows only how many tasks were decided.
    abandoned_task_counts: BTreeMap<JobId, u64>,
    retention: Retention,
    agreed_changes: watch::Sender<()>,
    /// The jobs that have a watcher, or that have new entries since their last progress update.
    watched: BTreeSet<JobId>,
    events: mpsc::Receiver<Event>,
    /// Lets background tasks send their results to the core.
    sender: mpsc::WeakSender<Event>,
    started: Instant,
    /// The Unix time of `started`, but never earlier than the ledger's last entry.
    started_ms: u64,
}

/// A connected worker.
struct Peer {
    /// The queue of outgoing messages. They are boxed because a channel allocates 32 slots and is usually
    /// empty.
    outbox: mpsc::Sender<Box<CoordinatorMessage>>,
    connection: Connection,
    session: u64,
    /// The number of messages on this connection that the vote rejected.
    rejected: u32,
    /// The number of ballot bundles received.
    bundles: u64,
    /// The memory for tasks that the worker reported.
    memory_bytes: Option<u64>,
    /// Whether the worker announced that it is shutting down.
    is_leaving: bool,
}

impl Core {
    /// Runs the event loop until `stop` is cancelled or all senders are dropped.
    ///
    /// # Errors
    /// Fails if entries cannot be committed. No uncommitted entry has been reported to a worker or client.
    pub async fn run(mut self, stop: CancellationToken) -> Result<(), Arc<LedgerError>> {
        let mut batch = Vec::with_capacity(EVENTS_PER_TURN);
        let mut progress = self.journal.writer.progress();
        let mut alarm = std::pin::pin!(tokio::time::sleep(NO_ALARM));
        loop {
            // Only move the timer earlier. A spurious wake-up is cheaper than resetting the timer in every
            // round.
            if let Some(due) = self.due().filter(|due| *due < alarm.deadline()) {
                alarm.as_mut().reset(due);
            }
            tokio::select! {
                () = stop.cancelled() => break,
                Ok(()) = progress.changed() => {
                    let progress = progress.borrow_and_update().clone();
                    self.committed(&progress)?;
                }
                count = self.events.recv_many(&mut batch, EVENTS_PER_TURN), if self.driver.has_room() => {
                    if count == 0 {
                        break;
                    }
                    for event in batch.drain(..) {
                        self.handle(event);
                        self.obey();
                    }
                }
                () = &mut alarm => {
                    alarm.as_mut().reset(tokio::time::Instant::now() + NO_ALARM);
                    self.driver.handle_timeout(self.now_ms());
                    self.obey();
                }
            }
            self.tell_watchers();
            self.write_down();
            self.send_orders();
        }
        self.driver.hurry();
        self.write_down();
        Ok(())
    }

    /// Returns the ledger's state, including uncommitted entries.
    fn state(&self) -> &State {
        self.driver.machine().state()
    }

    /// Returns the deadline of the next timeout.
    fn due(&self) -> Option<tokio::time::Instant> {
        self.driver.next_timeout_ms().map(|at_ms| self.instant(at_ms))
    }

    fn now_ms(&self) -> u64 {
        let elapsed_ms = u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.started_ms.saturating_add(elapsed_ms)
    }

    fn instant(&self, at_ms: u64) -> tokio::time::Instant {
        let after_ms = at_ms.saturating_sub(self.started_ms);
        tokio::time::Instant::from_std(self.started) + Duration::from_millis(after_ms)
    }

    /// Passes an input to the vote's state machine and executes the outputs.
    fn tell(&mut self, input: Input) -> Result<(), Rejected> {
        let now_ms = self.now_ms();
        let result = self.driver.tell(input, now_ms);
        self.obey();
        result
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::WorkerIn(worker) => self.worker_in(worker),
            Event::WorkerOut { worker, session } => {
                if self.peers.get(&worker).is_some_and(|peer| peer.session == session) {
                    self.peers.remove(&worker);
                    info!(worker = %worker.short(), "worker left");
                    self.tell_or_log(Input::WorkerLost { worker });
                }
            }
            Event::ClientIn { operator, connection, session } => {
                self.client_in(operator, connection, session);
            }
            Event::ClientOut { session } => {
                self.clients.remove(&session);
            }
            Event::Heard { worker, word } => self.heard(worker, word),
            Event::Fetched { job, index, worker, result } => self.fetched(job, index, worker, result),
            Event::Obtained(obtained) => self.obtained(obtained),
            Event::Compared { worker, replica, accepted, place } => {
                if let Some(text) = place {
                    let (job, index) = (replica.job, replica.index);
                    self.record(Record::Noted { job, index, worker, topic: Topic::Difference, text });
                }
                self.driver.order(worker, Order::Correct { replica, accepted });
            }
            Event::Asked(asked) => self.asked(asked),
        }
    }

    fn fetched(&mut self, job: JobId, index: u64, worker: NodeId, result: Result<Digest, String>) {
        match result {
            Ok(digest) => {
                // The fetch added a reference, although the job may already hold the outcome or may have been
                // dropped.
                self.keep_fetched(job, digest);
                self.tell_or_log(Input::OutcomeHeld { job, index });
            }
            Err(reason) => {
                warn!(worker = %worker.short(), index, %reason, "a worker did not serve its outcome");
                self.tell_or_log(Input::OutcomeWithheld { job, index, worker });
            }
        }
    }

    fn tell_or_log(&mut self, input: Input) {
        if let Err(rejected) = self.tell(input) {
            debug!(%rejected, "rejected");
        }
    }

    fn worker_in(&mut self, worker_in: WorkerIn) {
        let WorkerIn { worker, operator, introduction, outbox, connection, session } = worker_in;
        if self.is_turned_away(&connection) {
            return;
        }
        let engines = introduction.engines.clone();
        info!(worker = %worker.short(), name = %introduction.name, %operator, "worker joined");
        let (name, build) = (introduction.name, introduction.build);
        let enrolment =
            Enrolment { worker, name, operator: operator.clone(), engines: introduction.engines, build };
        let members = self.state().members();
        if members.workers.get(&worker) != Some(&enrolment) || members.unlisted.contains(&worker) {
            self.record(Record::Enrolled(enrolment));
        }
        let memory_bytes = introduction.memory_bytes;
        let peer =
            Peer { outbox, connection, session, rejected: 0, bundles: 0, memory_bytes, is_leaving: false };
        if let Some(before) = self.peers.insert(worker, peer) {
            before.connection.close(CloseCode::Finished, "the same worker has connected again");
        }
        self.apply_setting(&Setting::Drained(worker));
        self.tell_or_log(Input::WorkerJoined {
            worker,
            operator,
            engines,
            slots: introduction.slots,
            abilities: Abilities { answers: introduction.answers, programs: introduction.programs },
            resumes: introduction.resumes,
        });
    }

    fn heard(&mut self, worker: NodeId, word: Word) {
        let said = match word {
            Word::Cast(said) => {
                if let Some(peer) = self.peers.get_mut(&worker) {
                    peer.bundles += 1;
                }
                return said.into_iter().for_each(|said| self.cast(worker, said));
            }
            Word::Failed { replica, reason } => {
                let failed = Input::ReplicaFailed { worker, replica, reason: reason.clone() };
                self.note_failure(worker, &replica, &reason);
                self.tell(failed).inspect(|()| {
                    let (worker, index) = (worker.short(), replica.index);
                    warn!(%worker, index, %reason, "a worker cannot run a replica");
                })
            }
            Word::Heartbeat { under_way, draining, stderr } => {
                if draining {
                    self.worker_is_leaving(worker);
                }
                for run in stderr {
                    self.hold_stderr(worker, run);
                }
                self.tell(Input::Heartbeat { worker, under_way })
            }
            Word::Corrected { replica, digest } => {
                self.tell(Input::CorrectionAcknowledged { worker, replica, digest })
            }
        };
        self.note_if_rejected(worker, said);
    }

    fn note_if_rejected(&mut self, worker: NodeId, said: Result<(), Rejected>) {
        if let Err(rejected) = said {
            debug!(worker = %worker.short(), %rejected, "rejected");
            self.note_rejection(worker, &rejected.to_string());
        }
    }

    /// Counts a ballot. Its inline outcome is retained only if the ballot counts, so a worker can make the
    /// coordinator hold at most one short outcome per leased replica.
    fn cast(&mut self, worker: NodeId, said: Said<AuthenticBallot>) {
        let Said { ballot, outcome, compute_us } = said;
        let (replica, digest) = (ballot.ballot().replica, ballot.ballot().digest);
        let input = Input::BallotCast { ballot, outcome_held: outcome.is_some(), compute_us };
        let now_ms = self.now_ms();
        if let Err(rejected) = self.driver.tell(input, now_ms) {
            return self.note_if_rejected(worker, Err(rejected));
        }
        let tally = self.driver.machine().job(replica.job).and_then(|job| job.tally(replica.index));
        if let (Some(bytes), Some(tally), Some(record)) = (outcome, tally, self.jobs.get_mut(&replica.job)) {
            let counted = tally.ballots().get(&worker).map(|cast| cast.ballot.ballot().digest);
            // Skip an outcome that is already stored for an earlier ballot or another task.
            if counted == Some(digest) && !record.kept.contains(&digest) {
                record.inline.entry(replica.index).or_default().insert(digest, bytes);
            }
            if tally.decision().is_some_and(|decision| decision.accepted == digest) {
                self.keep_inline(replica.job, replica.index, digest);
            }
        }
        self.obey();
    }

    /// Executes all pending steps of the driver.
    fn obey(&mut self) {
        while let Some(step) = self.driver.next_step() {
            match step {
                Step::Output(output) => self.execute(output),
                Step::Answer(answer) => self.answer(answer),
            }
        }
    }

    fn execute(&mut self, output: Output) {
        match output {
            Output::Record(entry) => self.write_entry(*entry),
            Output::Lease { worker, replica, engine, formula, lease_ms, quorum, audit, witness } => {
                let question =
                    self.driver.machine().job(replica.job).is_some_and(vote::Job::is_light_question);
                let lease = Lease {
                    replica,
                    engine,
                    formula,
                    lease_ms,
                    quorum,
                    audit,
                    witness,
                    question,
                    task: None,
                };
                self.lease(worker, lease);
            }
            Output::Cancel { worker, replica } => {
                self.driver.order(worker, Order::Cancel(replica));
            }
            Output::Counted { worker, replica } => {
                self.driver.order(worker, Order::Counted(replica));
            }
            Output::Announce { job, index, verdict } => self.announce(job, index, &verdict),
            Output::Fetch { worker, job, index, digest } => self.fetch(worker, job, index, digest),
            Output::Obtain { job, index, order, witness } => self.obtain(job, index, order, witness),
            Output::Correct { worker, replica, accepted } => self.compare(worker, replica, accepted),
            Output::Note { worker, liveness } => self.note(worker, liveness),
            Output::Quarantine { worker, engine, reason } => self.note_quarantine(worker, engine, &reason),
            Output::Readmit { worker, engine } => self.note_readmission(worker, engine),
            Output::JobOver { job, state } => {
                info!(%job, ?state, "job over");
                self.give_result(job);
                if let Some(record) = self.jobs.get_mut(&job) {
                    record.inline.clear();
                    record.work = None;
                }
                self.long_tasks.release_all(job);
                self.make_room();
                self.drop_old_jobs();
            }
        }
    }

    fn announce(&mut self, job: JobId, index: u64, verdict: &Verdict) {
        debug!(%job, index, ?verdict, "decided");
        self.long_tasks.release(job, index);
        self.forget_witnesses(job, index);
    }

    /// Publishes the progress of watched jobs. An update is published only when it is durable, so clients see
    /// committed progress even while the disk is stalled.
    fn tell_watchers(&mut self) {
        let mut news = Vec::new();
        let mut watched = std::mem::take(&mut self.watched);
        watched.retain(|job| {
            let progress = self.progress(*job);
            let Some(record) = self.jobs.get_mut(job) else { return false };
            if let Some(progress) = progress
                && record.progress_queued.as_ref() != Some(&progress)
            {
                record.progress_queued = Some(progress.clone());
                news.push((*job, progress));
            }
            record.progress.receiver_count() > 0
        });
        self.watched = watched;
        for (job, progress) in news {
            let is_over = progress.state.is_over();
            let answer = Answer::Progress(job, Box::new(progress));
            if is_over {
                self.driver.when_durable(answer);
                self.give_result(job);
            } else {
                self.driver.when_durable_by_itself(answer);
            }
        }
        self.obey();
    }
}
