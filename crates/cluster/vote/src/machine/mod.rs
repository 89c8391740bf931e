//! The vote's state machine. It routes each input to the components concerned and collects their outputs.
//!
//! - The `WorkerRoster` tracks the workers, their liveness and their quarantined engines.
//! - The `Jobs` hold the tallies and the leases.
//! - The `Schedule` decides which worker gets which task.
//! - The `Settlement` fetches outcomes and corrects dissenters.
//!
//! An input is either applied in full or rejected without any change. Its consequences are computed at once:
//! `voting` turns ballots into verdicts, `auditing` runs the audits before a verdict, `settling` does the
//! work after it, `leasing` executes the schedule's assignments, and `presence` handles workers that join,
//! leave or are quarantined. `returning` gives a worker its tasks back, and `failing` says whose fault a failure is.
//! `faults` says when an engine is, and `units` keeps the records of cores and cards.
//! `growing` adds stages to a job, `speculating` lets idle workers begin the next one, and `dropping` ends a search that is
//! decided. `screening` runs the jobs that test the workers. `objecting` settles a difference from the reference evaluator that a worker reports.
//! `takeover` starts a new leader's machine from the committed state.

mod auditing;
mod charging;
mod dropping;
mod failing;
mod faults;
mod growing;
mod leasing;
mod objecting;
mod presence;
mod returning;
mod screening;
mod settling;
mod speculating;
mod takeover;
mod units;
mod voting;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use record::{
    ledger::Record,
    state::{
        RECENT_JOBS_MAX, RuleViolation, State,
        standings::{Standing, Standings},
    },
};
use wire::{
    ballot::ReplicaId,
    identity::NodeId,
    ids::JobId,
    limits::WORKERS_MAX,
    status::{JobProgress, WorkerFailures},
};

use crate::{
    input::{Continuity, Input, Output, OutputQueue, Rejected, TaskKey},
    inquiry::ReceivedBallot,
    jobs::{self, Job, Jobs},
    liveness::LivenessConfig,
    rng::ScheduleRng,
    roster::{self, Arrival, WorkerRecord, WorkerRoster},
    schedule::Schedule,
    settlement::{self, Settlement},
    tally::MemoryLack,
    waiting::{Busy, busy_with, waiting_reason},
};
use returning::{Departure, RollCall};
use screening::Screenings;
pub use takeover::{Takeover, TakeoverError};
pub use units::UNIT_BALLOTS_PERIOD_MS;
use units::UnwrittenBallots;

/// Settings that apply to all jobs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct Config {
    /// Whether no more workers can join, as in an embedded cluster. A seat that no known worker can take is
    /// then abandoned instead of waited for.
    pub electorate_closed: bool,
    /// How many finished questions, and how many other finished jobs, are retained for late ballots. The
    /// oldest are evicted first.
    pub finished_jobs_max: usize,
    /// The number of known workers at which disconnected workers without pending corrections are evicted.
    pub workers_known_max: usize,
    /// The failure detector's settings. With `None`, a worker counts as absent only when the driver reports
    /// its disconnection.
    pub liveness: Option<LivenessConfig>,
    /// Whether the progress of replicas decides when their seats get company. Otherwise only silence and absence do.
    pub reviews_progress: bool,
    /// Whether wrong answers put engines and units in quarantine.
    pub quarantines: bool,
    /// Whether every worker computes every task and the job waits for all ballots. Demonstrations use this to
    /// expose every wrong worker.
    pub awaits_all_workers: bool,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            electorate_closed: false,
            finished_jobs_max: RECENT_JOBS_MAX,
            workers_known_max: 4 * WORKERS_MAX,
            liveness: None,
            reviews_progress: true,
            quarantines: true,
            awaits_all_workers: false,
        }
    }
}

/// The sizes of the machine's collections.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Sizes {
    pub workers: usize,
    pub leases: usize,
    pub jobs: usize,
    /// The tallies of all known jobs.
    pub tallies: usize,
    pub timers: usize,
    /// Unacknowledged corrections.
    pub pending_corrections: usize,
    /// Outputs that have not been polled yet.
    pub outputs: usize,
}

/// Returns the worker for which an input is a sign of life. A join is excluded because it starts a new
/// failure detector.
fn sender_of(input: &Input) -> Option<NodeId> {
    match input {
        Input::BallotCast { ballot, .. } | Input::FindingCast { ballot, .. } => Some(ballot.ballot().worker),
        Input::ReplicaFailed { worker, .. }
        | Input::ReplicaYielded { worker, .. }
        | Input::Heartbeat { worker, .. }
        | Input::CorrectionAcknowledged { worker, .. } => Some(*worker),
        Input::WorkerJoined { .. }
        | Input::WorkerLeft { .. }
        | Input::WorkerLost { .. }
        | Input::JobSubmitted { .. }
        | Input::StagePlanned { .. }
        | Input::PlanCompleted { .. }
        | Input::SearchDecided(_)
        | Input::JobAbandoned { .. }
        | Input::ScreeningFinished { .. }
        | Input::OutcomeHeld { .. }
        | Input::OutcomeWithheld { .. }
        | Input::EvidenceHeld { .. }
        | Input::EvidenceWithheld { .. }
        | Input::Readmitted { .. }
        | Input::UnitReadmitted { .. }
        | Input::UnitRecording { .. }
        | Input::Leasing { .. }
        | Input::JobPaused { .. }
        | Input::WorkerDraining { .. }
        | Input::WorkerPaused { .. }
        | Input::ShareSet { .. } => None,
    }
}

/// Returns the sender and the replica of an input that concerns one replica.
fn replica_of(input: &Input) -> Option<(NodeId, ReplicaId)> {
    match input {
        Input::BallotCast { ballot, .. } => Some((ballot.ballot().worker, ballot.ballot().replica)),
        Input::ReplicaFailed { worker, replica, .. }
        | Input::ReplicaYielded { worker, replica, .. }
        | Input::CorrectionAcknowledged { worker, replica, .. } => Some((*worker, *replica)),
        _ => None,
    }
}

/// The sans-I/O state machine of the vote.
pub struct Machine {
    config: Config,
    /// The state after every entry that this machine has produced, committed or not.
    state: State,
    violation: Option<RuleViolation>,
    /// The time of the current input.
    now_ms: u64,
    /// See [`Machine::set_clock`].
    clock_ms: Option<u64>,
    /// Workers whose standing may require a quarantine, each with the job that changed the standing.
    suspects: BTreeSet<(NodeId, Option<JobId>)>,
    /// See [`Input::UnitRecording`].
    records_units: bool,
    is_leasing: bool,
    unwritten: UnwrittenBallots,
    roster: WorkerRoster,
    jobs: Jobs,
    schedule: Schedule,
    settlement: Settlement,
    screenings: Screenings,
    /// Set while a new leader waits for its workers.
    roll_call: Option<RollCall>,
    outputs: OutputQueue,
    /// Set to the current time when an input leaves follow-up work undone, which requests an immediate
    /// wake-up.
    backlog_ms: Option<u64>,
}

impl Machine {
    /// Creates a machine without workers or jobs. `seed` determines which worker computes which task. It must
    /// be random and secret, or workers could predict which others will share their tasks.
    #[must_use]
    pub fn new(config: Config, seed: [u8; 32]) -> Self {
        Self {
            state: State::default(),
            violation: None,
            now_ms: 0,
            clock_ms: None,
            suspects: BTreeSet::new(),
            records_units: true,
            is_leasing: true,
            unwritten: UnwrittenBallots::default(),
            roster: WorkerRoster::new(config.liveness),
            jobs: Jobs::new(config.finished_jobs_max.min(RECENT_JOBS_MAX)),
            schedule: Schedule::new(ScheduleRng::new(seed), config.electorate_closed),
            settlement: Settlement::default(),
            screenings: Screenings::default(),
            roll_call: None,
            outputs: VecDeque::new(),
            backlog_ms: None,
            config,
        }
    }

    /// Applies an event that happened at `now_ms`.
    ///
    /// # Errors
    /// Returns [`Rejected`] if the input is invalid. The input then changes nothing.
    pub fn handle(&mut self, input: Input, now_ms: u64) -> Result<(), Rejected> {
        self.now_ms = now_ms;
        self.evict_settled(now_ms);
        let sender = sender_of(&input);
        if !self.is_about_settled(&input)? {
            self.apply_input(input, now_ms)?;
        }
        if let Some(worker) = sender {
            self.on_worker_message(worker, now_ms);
        }
        self.follow_up(now_ms);
        Ok(())
    }

    /// Appends a record that does not come from the vote, such as an enrolment. The entry is emitted as an
    /// [`Output::Record`].
    pub fn record(&mut self, record: Record, now_ms: u64) {
        self.now_ms = now_ms;
        let revoked = if let Record::Revoked { node } = record { Some(node) } else { None };
        let screened =
            if let Record::UnitsScreened(screened) = &record { Some(screened.worker) } else { None };
        self.append(record);
        if let Some(worker) = screened {
            self.sync_units(worker);
            // Other workers may have to take its seats.
            self.backlog_ms = Some(now_ms);
        }
        if let Some(worker) = revoked {
            self.address_worker(worker);
            self.steer_screenings();
        }
    }

    /// Dates the next entries by this reading of a clock, which may jump. No timer depends on it. Until the first call,
    /// the time of each input serves as its date.
    pub fn set_clock(&mut self, unix_ms: u64) {
        self.clock_ms = Some(unix_ms);
    }

    /// The time of the last input.
    pub fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// The current date, which can be compared with those in the state.
    pub fn date_ms(&self) -> u64 {
        self.state.date_at(self.clock_ms.unwrap_or(self.now_ms))
    }

    fn append(&mut self, record: Record) {
        let mut entry = self.state.stamp(record, self.clock_ms.unwrap_or(self.now_ms));
        if let Record::Decided(decided) = &mut entry.record {
            // The tally knows only the time of the timers.
            let took_ms = self.now_ms.saturating_sub(decided.opened_ms);
            decided.opened_ms = entry.at_ms.saturating_sub(took_ms);
        }
        if let Some(violation) = self.state.apply(&entry).into_iter().next() {
            self.violation.get_or_insert(violation);
        }
        self.outputs.push_back(Output::Record(Box::new(entry)));
    }

    /// The first rule that an entry of this machine has violated, which only a bug causes. The machine's state and
    /// outputs are then worthless, and the leader must resign.
    pub fn violation(&self) -> Option<&RuleViolation> {
        self.violation.as_ref()
    }

    /// The replicated state, including entries that are not committed yet.
    pub fn state(&self) -> &State {
        &self.state
    }

    fn apply_input(&mut self, input: Input, now_ms: u64) -> Result<(), Rejected> {
        match input {
            Input::WorkerJoined {
                worker,
                operator,
                engines,
                slots,
                capabilities,
                resumes,
                units,
                topology,
                continuity: Continuity { process, tickets, follows_pace, is_paused },
            } => {
                let arrival = Arrival {
                    operator,
                    engines,
                    slots,
                    capabilities,
                    units,
                    topology,
                    process,
                    follows_pace,
                    is_paused,
                };
                self.worker_joined(worker, arrival, &resumes, &tickets);
            }
            Input::WorkerLeft { worker } => self.worker_left(worker, Departure::Orderly)?,
            Input::WorkerLost { worker } => self.worker_left(worker, Departure::Abrupt)?,
            Input::JobSubmitted { submitted, tasks } => {
                let job = submitted.job;
                if self.state.job(job).is_some() {
                    return Err(Rejected::DuplicateJob(job));
                }
                if tasks.count() == 0 {
                    return Err(Rejected::EmptyJob(job));
                }
                self.jobs.add(job, submitted.policy.clone(), tasks, self.config.awaits_all_workers, now_ms);
                self.append(Record::Submitted(*submitted));
                self.start_screening(job);
                self.schedule.add(job, &self.jobs);
            }
            Input::StagePlanned { job, stage, tasks } => self.stage_planned(job, stage, tasks)?,
            Input::PlanCompleted { job } => self.plan_completed(job)?,
            Input::SearchDecided(dropped) => self.search_decided(dropped)?,
            Input::JobAbandoned { job } => self.abandon(job)?,
            Input::ScreeningFinished { job } => self.finish_screening(job)?,
            Input::BallotCast { ballot, outcome_held, compute_us, unit } => {
                self.ballot_cast(ReceivedBallot { ballot, outcome_held, compute_us, unit }, now_ms)?;
            }
            Input::FindingCast { ballot, finding, compute_us } => {
                self.finding_cast(
                    ReceivedBallot { ballot, outcome_held: false, compute_us, unit: None },
                    &finding,
                )?;
            }
            Input::ReplicaFailed { worker, replica, reason, lacks_memory } => {
                let lack = lacks_memory.then_some(MemoryLack::Lasting);
                self.replica_failed(worker, replica, reason, lack, now_ms)?;
            }
            Input::ReplicaYielded { worker, replica, reason } => {
                self.replica_failed(worker, replica, reason, Some(MemoryLack::Passing), now_ms)?;
            }
            Input::Heartbeat { worker, in_progress } => self.heartbeat(worker, &in_progress, now_ms)?,
            Input::OutcomeHeld { job, index } => self.outcome_held(TaskKey { job, index }, now_ms)?,
            Input::OutcomeWithheld { job, index, worker } => {
                self.outcome_withheld(TaskKey { job, index }, worker)?;
            }
            Input::EvidenceHeld { job, index, prover } => {
                self.evidence_held(TaskKey { job, index }, prover, now_ms)?;
            }
            Input::EvidenceWithheld { job, index, prover } => {
                self.evidence_withheld(TaskKey { job, index }, prover, now_ms)?;
            }
            Input::CorrectionAcknowledged { worker, replica, digest } => {
                self.correction_acknowledged(worker, replica, digest, now_ms)?;
            }
            Input::Readmitted { worker } => self.readmitted(worker)?,
            Input::UnitReadmitted { worker, unit } => self.readmit_unit(worker, unit)?,
            Input::UnitRecording { is_on } => self.records_units = is_on,
            Input::Leasing { is_on } => self.is_leasing = is_on,
            Input::JobPaused { job, paused } => self.set_paused(job, paused, now_ms)?,
            Input::WorkerDraining { worker, draining } => {
                if self.roster.set_draining(worker, draining) {
                    self.standing_changed(worker);
                }
            }
            Input::WorkerPaused { worker, paused } => self.worker_paused(worker, paused)?,
            Input::ShareSet { account, share } => self.schedule.set_share(account, share),
        }
        Ok(())
    }

    /// Returns whether an input concerns a settled or mispredicted task and can be ignored. A ballot on such a task is
    /// answered with a cancellation.
    fn is_about_settled(&mut self, input: &Input) -> Result<bool, Rejected> {
        if let Input::OutcomeHeld { job, index } | Input::OutcomeWithheld { job, index, .. } = input {
            return Ok(self.jobs.is_settled(TaskKey { job: *job, index: *index }));
        }
        let Some((worker, replica)) = replica_of(input) else { return Ok(false) };
        let is_settled = self.jobs.is_settled(TaskKey { job: replica.job, index: replica.index })
            || self.jobs.get(&replica.job).is_some_and(|job| job.was_mispredicted(&replica));
        if !is_settled || self.jobs.inquiries.is_comparing(worker, replica) {
            return Ok(false);
        }
        self.check_known(&worker)?;
        if matches!(input, Input::BallotCast { .. }) {
            self.outputs.push_back(Output::Cancel { worker, replica });
        }
        Ok(true)
    }

    fn check_known(&self, worker: &NodeId) -> Result<(), Rejected> {
        self.roster.get(worker).map(|_| ()).ok_or(Rejected::UnknownWorker(*worker))
    }

    fn evict_settled(&mut self, now_ms: u64) {
        self.jobs.evict_settled(now_ms, |task| self.schedule.remove_task(&task));
    }

    /// Pursues inquiries, applies quarantines, grants leases and steers screenings after an input. The work per call is
    /// bounded, and the remainder runs at the next wake-up.
    fn follow_up(&mut self, now_ms: u64) {
        self.pursue_inquiries();
        self.quarantine_faulty(now_ms);
        let is_behind = self.grant_leases(now_ms) || !self.suspects.is_empty();
        self.steer_screenings();
        self.backlog_ms = is_behind.then_some(now_ms);
    }

    /// Fires all timers that are due at `now_ms`.
    pub fn handle_timeout(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
        self.evict_settled(now_ms);
        while let Some(at_ms) = self.next_timer_ms().filter(|at_ms| *at_ms <= now_ms) {
            if self.jobs.next_timer_ms() == Some(at_ms) {
                match self.jobs.take_timer() {
                    Some(jobs::JobTimer::Lease(end)) => self.on_lease_timer(end, now_ms),
                    Some(jobs::JobTimer::Review(job)) => self.on_review_timer(job),
                    Some(jobs::JobTimer::Recheck(task)) => {
                        self.jobs.cancel_recheck(task);
                        self.recheck(task);
                    }
                    Some(jobs::JobTimer::Close(task)) => self.on_close_timer(task),
                    None => break,
                }
            } else if self.settlement.next_timer_ms() == Some(at_ms) {
                match self.settlement.take_timer() {
                    Some(settlement::SettlementTimer::Correction(task, worker)) => {
                        self.on_correction_timer(task, &worker, now_ms);
                    }
                    Some(settlement::SettlementTimer::Outcome(task)) => self.on_outcome_timer(task),
                    None => break,
                }
            } else {
                match self.roster.take_timer() {
                    Some((due_ms, roster::RosterTimer::Liveness(worker))) => {
                        if self.roster.on_liveness_timer(worker, due_ms, now_ms, &mut self.outputs) {
                            self.stand_by(worker, Departure::Abrupt);
                        }
                    }
                    Some((_, roster::RosterTimer::Quarantine(worker, engine))) => {
                        self.end_quarantine(worker, engine);
                    }
                    Some((_, roster::RosterTimer::Rest(worker))) => self.end_rest(worker),
                    None => break,
                }
            }
        }
        if self.roll_call.as_ref().is_some_and(|roll_call| roll_call.ends_ms <= now_ms) {
            self.end_roll_call();
        }
        self.write_unit_ballots();
        self.follow_up(now_ms);
    }

    /// Returns when [`Machine::handle_timeout`] should be called next.
    pub fn next_timeout_ms(&self) -> Option<u64> {
        let follow_ups = [
            self.backlog_ms,
            self.jobs.next_eviction_ms(),
            self.screenings.next_timer_ms(),
            self.unwritten.due_ms,
            self.roll_call.as_ref().map(|roll_call| roll_call.ends_ms),
        ];
        follow_ups.into_iter().flatten().chain(self.next_timer_ms()).min()
    }

    fn next_timer_ms(&self) -> Option<u64> {
        let timers =
            [self.jobs.next_timer_ms(), self.settlement.next_timer_ms(), self.roster.next_timer_ms()];
        timers.into_iter().flatten().min()
    }

    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    pub fn job(&self, job: JobId) -> Option<&Job> {
        self.jobs.get(&job)
    }

    /// Iterates over the known jobs in submission order.
    pub fn jobs(&self) -> impl Iterator<Item = (JobId, &Job)> {
        self.jobs.iter()
    }

    pub fn jobs_known(&self) -> usize {
        self.jobs.len()
    }

    /// The number of unfinished jobs.
    pub fn open_jobs(&self) -> usize {
        self.jobs.open()
    }

    pub fn progress(&self, id: JobId) -> Option<JobProgress> {
        let facts = self.state.job(id)?;
        let job = self.jobs.get(&id)?;
        let waiting = || {
            self.jobs
                .inquiries
                .waiting_reason(id)
                .or_else(|| waiting_reason(job, &self.roster, self.standings()))
        };
        let ordinary = || job.progress(facts, waiting());
        Some(self.screening_progress(id, job).unwrap_or_else(ordinary))
    }

    /// Returns the job that occupies the workers, if `job` has waited for them for at least a second.
    pub fn busy_with(&self, job: JobId, now_ms: u64) -> Option<Busy> {
        busy_with(job, &self.jobs, &self.roster, now_ms)
    }

    /// Iterates over all known workers, connected or not.
    pub fn workers(&self) -> impl Iterator<Item = (NodeId, WorkerRecord)> {
        let mut open_ballots: BTreeMap<&NodeId, u64> = BTreeMap::new();
        for worker in self.jobs.open_tallies().flat_map(|tally| tally.ballots().keys()) {
            *open_ballots.entry(worker).or_default() += 1;
        }
        self.roster.iter().map(move |(id, worker)| {
            let standing = self.standing(id).copied().unwrap_or_default();
            (*id, worker.record(&standing, open_ballots.get(id).copied().unwrap_or(0)))
        })
    }

    /// Returns `None` unless the worker fails tasks that others complete.
    pub fn failures(&self, worker: &NodeId, now_ms: u64) -> Option<WorkerFailures> {
        self.roster.get(worker)?.failures.status(now_ms)
    }

    pub fn standing(&self, worker: &NodeId) -> Option<&Standing> {
        self.state.standings().get(worker)
    }

    /// See [`Input::UnitRecording`].
    pub fn records_units(&self) -> bool {
        self.records_units
    }

    pub fn standings(&self) -> &Standings {
        self.state.standings()
    }

    #[must_use]
    pub fn sizes(&self) -> Sizes {
        Sizes {
            workers: self.roster.len(),
            leases: self.roster.leased(),
            jobs: self.jobs.len(),
            tallies: self.jobs.tallies(),
            timers: self.jobs.timers()
                + self.settlement.timers()
                + self.roster.timers()
                + self.screenings.len(),
            pending_corrections: self.settlement.pending_corrections(),
            outputs: self.outputs.len(),
        }
    }
}
