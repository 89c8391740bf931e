//! Runs the core, the single task that owns the vote's state machine on a leader. The core feeds events to
//! the state machine and executes its outputs.
//!
//! The core never waits for I/O. Connection tasks validate incoming messages and put them in the core's
//! queue. An output becomes either a message in a worker's queue or a background task that reports back with
//! an event. Anything that must survive a crash goes to the ledger first: the [`driver`] holds back messages
//! that depend on it, and `takeover` starts the next leader from the committed state.

mod agreed;
mod auditing;
mod clock;
mod connections;
mod durable;
mod event;
mod fetch;
mod idle_cards;
mod inbox;
mod job_definition;
mod job_work;
mod jobs;
mod members;
mod notes;
mod objections;
mod open_votes;
mod orders;
mod participation;
mod past_jobs;
mod replica_trace;
mod requests;
mod retention;
mod room;
mod scheduling;
mod screening;
mod searches;
mod stages;
mod stores;
mod submission;
mod takeover;
mod task_error;
mod units;
mod worker_log;

use std::{sync::Arc, time::Duration};

use driver::{Driver, DriverStep, Order};
use job::comparison::Finding;
use ledger::{LedgerError, unix_now_ms};
use record::{
    ledger::{Enrolment, NoteTopic, Record},
    setting::ClusterSetting,
    state::State,
    verdict::Verdict,
};
use timeline::Timeline;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};
use vote::{Continuity, Input, Machine, Output, Rejected};
use wire::{
    ballot::AuthenticBallot,
    bundle::BundleItem,
    digest::Digest,
    identity::NodeId,
    ids::JobId,
    message::{CoordinatorMessage, Lease, WorkerContinuity},
    refusal::{Refusal, RefusalCode},
    ticket::{Ticket, TicketKey},
    timeline::ReplicaState,
};

use self::{
    clock::TermClock,
    connections::{ConnectedWorker, NodeConnections},
    durable::{DeferredAction, LedgerLog, RowChanges},
    inbox::CoreInbox,
    jobs::JobRecords,
    participation::LiveParticipants,
    retention::Retention,
    room::HeldWork,
    stores::SharedStores,
};
use crate::server::{admission::Admission, history::FollowerReleases};

pub use event::{
    AdmittedJob, AdmittedWorker, Attendance, CoreEvent, CoreRequest, EvidenceFetched, FollowedPrefix,
    JobResult, ParticipationRequest, Requester, Submission, SubmitResult, ValidatedMessage,
};
pub use job_definition::JobDefinition;
pub(crate) use job_definition::submission_of;
pub use takeover::RestoreError;
pub use task_error::{NextStageError, WorkerFetchError};

/// The timer's delay when no timeout is pending.
const IDLE_TIMEOUT: Duration = Duration::from_hours(24);

/// Owns the vote's state machine for one term. Each part keeps its own fields, and the other files of this module
/// add one kind of event each.
pub struct Core {
    driver: Driver<Machine, DeferredAction, Lease, RowChanges>,
    log: LedgerLog,
    clock: TermClock,
    inbox: CoreInbox,
    /// The enrolled and revoked keys, shared with the connection tasks.
    admission: Arc<Admission>,
    followers: Arc<FollowerReleases>,
    ticket_key: TicketKey,
    connections: NodeConnections,
    jobs: JobRecords,
    stores: SharedStores,
    retention: Retention,
    room: HeldWork,
    participants: LiveParticipants,
    timeline: Timeline,
    /// Wakes the clients that follow agreed values.
    agreed_changes: watch::Sender<()>,
}

impl Core {
    /// Runs the event loop until `stop` is cancelled or all senders are dropped.
    ///
    /// # Errors
    /// Fails if entries cannot be committed. No uncommitted entry has been reported to a worker or client.
    pub async fn run(mut self, stop: CancellationToken) -> Result<(), Arc<LedgerError>> {
        let mut batch = Vec::new();
        let mut progress = self.log.progress();
        let mut measurements = self.room.gate.measurements();
        let mut timer = std::pin::pin!(tokio::time::sleep(IDLE_TIMEOUT));
        loop {
            if let Some(violation) = self.driver.machine().violation() {
                return Err(Arc::new(LedgerError::InvalidEntry(violation.clone())));
            }
            // Only move the timer earlier. A spurious wake-up is cheaper than resetting the timer in every
            // round.
            if let Some(due) = self.next_deadline().filter(|due| *due < timer.deadline()) {
                timer.as_mut().reset(due);
            }
            tokio::select! {
                () = stop.cancelled() => break,
                Ok(()) = progress.changed() => {
                    self.read_date();
                    let progress = progress.borrow_and_update().clone();
                    self.on_committed(&progress)?;
                }
                is_open = self.inbox.receive(&mut batch), if self.driver.has_capacity() => {
                    if !is_open {
                        break;
                    }
                    self.read_date();
                    self.sync_unit_recording();
                    self.sweep_timeline();
                    for event in batch.drain(..) {
                        self.handle(event);
                        self.run_steps();
                    }
                }
                Ok(()) = measurements.changed() => self.on_room_measured(),
                () = &mut timer => {
                    timer.as_mut().reset(tokio::time::Instant::now() + IDLE_TIMEOUT);
                    self.read_date();
                    self.sync_unit_recording();
                    self.driver.handle_timeout(self.clock.now_ms());
                    self.run_steps();
                }
            }
            self.sync_leasing();
            self.read_searches();
            self.notify_watchers();
            self.flush_entries();
            self.send_orders();
        }
        self.driver.make_urgent();
        self.flush_entries();
        Ok(())
    }

    /// Dates the entries of this round by the machine's clock.
    fn read_date(&mut self) {
        self.driver.decider().set_clock(unix_now_ms());
    }

    /// Returns the ledger's state, including uncommitted entries.
    fn state(&self) -> &State {
        self.driver.machine().state()
    }

    /// Returns the deadline of the next timeout.
    fn next_deadline(&self) -> Option<tokio::time::Instant> {
        self.driver.next_timeout_ms().map(|at_ms| self.clock.instant(at_ms))
    }

    /// Passes an input to the vote's state machine and executes the outputs.
    fn apply_input(&mut self, input: Input) -> Result<(), Rejected> {
        let now_ms = self.clock.now_ms();
        let result = self.driver.handle(input, now_ms);
        self.run_steps();
        result
    }

    fn handle(&mut self, event: CoreEvent) {
        match event {
            CoreEvent::WorkerConnected(worker) => self.on_worker_connected(worker),
            CoreEvent::WorkerDisconnected { worker, session, is_orderly } => {
                if self.connections.remove_worker(worker, session) {
                    info!(worker = %worker.short(), "worker left");
                    self.apply_or_log(if is_orderly {
                        Input::WorkerLeft { worker }
                    } else {
                        Input::WorkerLost { worker }
                    });
                }
            }
            CoreEvent::ClientConnected { operator, connection, session } => {
                self.on_client_connected(operator, connection, session);
            }
            CoreEvent::ClientDisconnected { session } => self.connections.remove_client(session),
            CoreEvent::FromWorker { worker, report } => self.on_worker_report(worker, report),
            CoreEvent::Fetched { job, index, worker, result } => self.on_fetched(job, index, worker, result),
            CoreEvent::EvidenceFetched(fetched) => self.on_evidence_fetched(fetched),
            CoreEvent::FetchPostponed(fetch) => self.postpone(fetch),
            CoreEvent::Compared { worker, replica, accepted, difference } => {
                if let Some(text) = difference {
                    let job = replica.job;
                    let index = replica.index;
                    self.record(Record::Noted { job, index, worker, topic: NoteTopic::Difference, text });
                }
                self.driver.order(worker, Order::Correct { replica, accepted });
            }
            CoreEvent::LookedUp(looked_up) => self.on_looked_up(*looked_up),
            CoreEvent::StagePlanned { job, plan } => self.on_stage_planned(job, plan),
            CoreEvent::SearchesRead { job, findings } => self.on_searches_read(job, *findings),
            CoreEvent::FindingsDerived { job, records } => self.on_findings_derived(job, records),
            CoreEvent::Request(request) => self.on_request(request),
        }
    }

    fn on_fetched(
        &mut self,
        job: JobId,
        index: u64,
        worker: NodeId,
        result: Result<Digest, WorkerFetchError>,
    ) {
        match result {
            Ok(digest) if self.is_report_given_up(job, index) => self.stores.outcomes.remove(&digest, None),
            Ok(digest) => {
                // The fetch added a reference, although the job may already hold the outcome or may have been
                // dropped.
                self.store_fetched(job, digest);
                self.apply_or_log(Input::OutcomeHeld { job, index });
            }
            Err(reason) => {
                warn!(worker = %worker.short(), index, %reason, "a worker did not serve its outcome");
                self.apply_or_log(Input::OutcomeWithheld { job, index, worker });
            }
        }
    }

    fn apply_or_log(&mut self, input: Input) {
        if let Err(rejected) = self.apply_input(input) {
            debug!(%rejected, "rejected");
        }
    }

    fn on_worker_connected(&mut self, admitted: AdmittedWorker) {
        let AdmittedWorker { worker, operator, introduction, outbox, connection, session } = admitted;
        if self.close_if_revoked(&connection) {
            return;
        }
        let engines = introduction.engines.clone();
        info!(worker = %worker.short(), name = %introduction.name, %operator, "worker joined");
        let name = introduction.name;
        let build = introduction.build;
        let enrolment =
            Enrolment { worker, name, operator: operator.clone(), engines: introduction.engines, build };
        let members = self.state().members();
        if members.workers.get(&worker) != Some(&enrolment) || members.unlisted.contains(&worker) {
            self.record(Record::Enrolled(enrolment));
        }
        self.quarantine_wrong_cards(worker, &introduction.units, &introduction.wrong_cards);
        let units = introduction.units.iter().map(|identity| identity.unit).collect();
        let mut connected = ConnectedWorker::new(
            outbox,
            connection,
            session,
            introduction.memory_bytes,
            introduction.units,
            introduction.drops_caches,
        );
        connected.is_paused = introduction.continuity.paused;
        self.connections.add_worker(worker, connected);
        self.send_quarantines(worker);
        self.apply_setting(&ClusterSetting::Drained(worker));
        let WorkerContinuity { process, tickets, follows_pace, paused } = introduction.continuity;
        let tickets = tickets.iter().filter_map(|sealed| self.ticket_key.open(worker, sealed)).collect();
        self.apply_or_log(Input::WorkerJoined {
            worker,
            operator,
            engines,
            slots: introduction.slots,
            capabilities: introduction.capabilities,
            resumes: introduction.resumes,
            units,
            topology: introduction.topology,
            continuity: Continuity { process, tickets, follows_pace, is_paused: paused },
        });
    }

    fn on_worker_report(&mut self, worker: NodeId, report: ValidatedMessage) {
        let received = match report {
            ValidatedMessage::Cast(received) => {
                if let Some(connected) = self.connections.worker_mut(worker) {
                    connected.count_bundle();
                }
                return received.into_iter().for_each(|received| self.on_ballot(worker, received));
            }
            ValidatedMessage::Failed { replica, refusal: Refusal { code, reason }, yielded } => {
                let lacks_memory = code == RefusalCode::InsufficientMemory;
                let failed = if lacks_memory && yielded {
                    Input::ReplicaYielded { worker, replica, reason: reason.clone() }
                } else {
                    self.note_failure(worker, &replica, &reason);
                    Input::ReplicaFailed { worker, replica, reason: reason.clone(), lacks_memory }
                };
                self.timeline.interrupt(worker, replica, ReplicaState::Failed, self.clock.now_ms());
                self.apply_input(failed).inspect(|()| {
                    let worker = worker.short();
                    let index = replica.index;
                    warn!(%worker, index, %reason, "a worker cannot run a replica");
                })
            }
            ValidatedMessage::Heartbeat { in_progress, draining, paused, stderr, load, details } => {
                if draining {
                    self.on_worker_leaving(worker);
                }
                for run in stderr {
                    self.hold_stderr(worker, run);
                }
                if let Some(connected) = self.connections.worker_mut(worker) {
                    connected.note_heartbeat(load, self.clock.now_ms());
                }
                self.trace_heartbeat(worker, &in_progress, details);
                let received = self.apply_input(Input::Heartbeat { worker, in_progress });
                self.note_pause(worker, paused);
                received
            }
            ValidatedMessage::Corrected { replica, digest } => {
                self.apply_input(Input::CorrectionAcknowledged { worker, replica, digest })
            }
        };
        self.count_if_rejected(worker, received);
    }

    fn count_if_rejected(&mut self, worker: NodeId, received: Result<(), Rejected>) {
        if let Err(rejected) = received {
            debug!(worker = %worker.short(), %rejected, "rejected");
            self.count_rejection(worker, &rejected.to_string());
        }
    }

    /// Counts a ballot. Its inline outcome is retained only if the ballot counts, so a worker can make the
    /// coordinator hold at most one short outcome per leased replica.
    fn on_ballot(&mut self, worker: NodeId, received: BundleItem<AuthenticBallot>) {
        let BundleItem { ballot, outcome, compute_us, unit, idle_card } = received;
        if let Some(finding) = outcome.as_deref().and_then(Finding::from_bytes) {
            return self.on_finding(ballot, finding, compute_us);
        }
        let replica = ballot.ballot().replica;
        let digest = ballot.ballot().digest;
        let input =
            Input::BallotCast { ballot: ballot.clone(), outcome_held: outcome.is_some(), compute_us, unit };
        let now_ms = self.clock.now_ms();
        if let Err(rejected) = self.driver.handle(input, now_ms) {
            return self.count_if_rejected(worker, Err(rejected));
        }
        self.note_ballot_for_cards(ballot.ballot(), idle_card);
        let card = unit.and_then(|unit| self.introduced_card(worker, unit));
        self.timeline.cast(ballot.ballot(), card, now_ms);
        let tally = self.driver.machine().job(replica.job).and_then(|job| job.tally(replica.index));
        if let (Some(bytes), Some(tally), Some(record)) = (outcome, tally, self.jobs.get_mut(replica.job)) {
            let counted = tally.ballots().get(&worker).map(|cast| cast.ballot.ballot().digest);
            // Skip an outcome that is already stored for an earlier ballot or another task.
            if counted == Some(digest) && !record.stored.contains(&digest) {
                record.inline.insert(replica.index, digest, bytes);
            }
            if tally.decision().is_some_and(|decision| decision.accepted == digest) {
                self.store_inline(replica.job, replica.index, digest);
            }
        }
        self.run_steps();
    }

    /// Executes all pending steps of the driver.
    fn run_steps(&mut self) {
        while let Some(step) = self.driver.next_step() {
            match step {
                DriverStep::Output(output) => self.execute(output),
                DriverStep::Deferred(action) => self.run_deferred(action),
            }
        }
    }

    fn execute(&mut self, output: Output) {
        match output {
            Output::Record(entry) => self.write_entry(*entry),
            Output::Lease {
                worker,
                replica,
                engine,
                formula,
                lease_ms,
                quorum,
                audit,
                witness,
                cpu_suffices,
                ticket_seat,
            } => {
                let ticket = ticket_seat.map(|seat| Ticket { replica, engine, formula, seat });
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
                    cpu_suffices,
                    question,
                    task: None,
                    compare_at: None,
                    ticket: ticket.map(|ticket| self.ticket_key.seal(worker, &ticket)),
                };
                self.trace_lease(worker, &lease);
                self.note_lease_for_cards(worker, replica.job);
                self.lease(worker, lease);
            }
            Output::Pace { worker, heartbeat_ms } => {
                if let Some(connected) = self.connections.worker(worker) {
                    connected.send_or_close([CoordinatorMessage::Pace { heartbeat_ms }]);
                }
            }
            Output::Compare { worker, replica, place } => self.lease_comparison(worker, replica, place),
            Output::Cancel { worker, replica } => {
                // The vote also cancels the claims of a worker that is gone.
                let is_connected = self.connections.worker(worker).is_some();
                let state = if is_connected { ReplicaState::Cancelled } else { ReplicaState::Lost };
                self.timeline.interrupt(worker, replica, state, self.clock.now_ms());
                self.driver.order(worker, Order::Cancel(replica));
            }
            Output::Screening { worker, replica, order } => {
                self.driver.order(worker, Order::Screening(replica, order));
            }
            Output::Counted { worker, replica } => {
                self.driver.order(worker, Order::Counted(replica));
            }
            Output::Announce { job, index, verdict } => self.announce(job, index, &verdict),
            Output::Fetch { worker, job, index, digest } => self.fetch(worker, job, index, digest),
            Output::FetchEvidence { job, index, order, witness } => {
                self.fetch_evidence(job, index, order, witness);
            }
            Output::Correct { worker, replica, accepted } => self.compare(worker, replica, accepted),
            Output::LivenessChanged { worker, liveness } => {
                self.trace_liveness(worker, liveness);
                self.log_liveness(worker, liveness);
            }
            Output::Quarantine { worker, engine, reason } => self.log_quarantine(worker, engine, &reason),
            Output::Readmit { worker, engine } => self.log_readmission(worker, engine),
            Output::PlanStage { job }
                if self.driver.machine().job(job).is_some_and(vote::Job::is_screening) =>
            {
                self.derive_findings(job);
            }
            Output::PlanStage { job } => self.plan_stage_after_searches(job),
            Output::JobOver { job, state } => {
                info!(%job, ?state, "job over");
                self.note_passed_over_cards(job);
                self.deliver_result(job);
                let definition = self.jobs.get_mut(job).and_then(|record| {
                    record.inline.clear();
                    record.searches = None;
                    record.replay = None;
                    record.definition.take()
                });
                self.stores.release_job(job, definition.as_ref().map(|definition| &*definition.plan));
                self.drop_old_jobs();
            }
        }
    }

    fn announce(&mut self, job: JobId, index: u64, verdict: &Verdict) {
        debug!(%job, index, ?verdict, "decided");
        // Workers may be fetching the task for a comparison. The end of the job releases it then.
        if !self.is_contested(job) {
            self.stores.long_tasks.release(job, index);
        }
        self.drop_witnesses(job, index);
        self.note_search_verdict(job, index);
    }

    /// Publishes the progress of watched jobs. An update is published only when it is durable, so clients see
    /// committed progress even while the disk is stalled.
    fn notify_watchers(&mut self) {
        let mut updates = Vec::new();
        for job in self.jobs.take_watched() {
            if let Some(progress) = self.progress(job)
                && self.jobs.get_mut(job).is_some_and(|record| record.progress.queue(&progress))
            {
                updates.push((job, progress));
            }
        }
        for (job, progress) in updates {
            let is_over = progress.state.is_over();
            let action = DeferredAction::Progress(job, Box::new(progress));
            if is_over {
                self.driver.when_durable(action);
                self.deliver_result(job);
            } else {
                self.driver.when_durable_lazily(action);
            }
        }
        self.run_steps();
    }
}
