//! The machine: it hands each input to the parts that it concerns, and collects what they order.
//!
//! - the `Roster` knows the workers: who is here and heard, and which engines are in quarantine;
//! - the `Jobs` hold the votes on their tasks, and the leases;
//! - the `Schedule` says who is asked next;
//! - the `Settlement` fetches outcomes and corrects dissenters.
//!
//! An input is either taken whole or rejected with nothing changed. What follows from it is worked out at once: `voting` goes
//! from a ballot to a verdict, `auditing` through the tests before it, `settling` through what comes after it, `leasing`
//! carries out what the schedule says, and `presence` what it means that a worker comes, goes or is shut out. `takeover`
//! starts a new leader's machine from the committed state.

mod auditing;
mod charging;
mod leasing;
mod presence;
mod settling;
mod takeover;
mod voting;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use record::{
    ledger::Record,
    state::{
        RECENT_JOBS_MAX, State,
        standings::{Standing, Standings},
    },
};
use wire::{ballot::ReplicaId, identity::NodeId, limits::WORKERS_MAX, names::JobId, status::JobProgress};

use crate::{
    input::{Input, Output, Outputs, Rejected},
    jobs::{self, Job, Jobs},
    liveness::Rhythm,
    lots::Lots,
    roster::{self, Roster, WorkerRecord},
    schedule::Schedule,
    settlement::{self, Settlement},
    waiting::{Busy, busy_with, waiting_reason},
};
pub use takeover::{Takeover, TakeoverError};

/// How a machine behaves for all its jobs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each says something of its own, and all combine")]
pub struct Config {
    /// Whether no worker can join any more (an embedded cluster): a seat that none of the known workers can take is
    /// given up instead of waited for.
    pub electorate_closed: bool,
    /// How many questions that are over are kept, and how many other jobs, for late ballots; the oldest of each go first.
    pub jobs_kept_max: usize,
    /// How many workers are known before those that left, and are owed nothing, are forgotten.
    pub workers_known_max: usize,
    /// How workers are watched; none: only one whose connection is gone counts as away, and the driver says so.
    pub liveness: Option<Rhythm>,
    /// Whether the last tasks of a job are taken from workers that are far slower than the others.
    pub relets_late: bool,
    /// Whether engines that are wrong several times in a row get no leases for a while.
    pub quarantines: bool,
    /// Whether every worker computes every task, and a job waits for all of them: a demonstration, in which whoever is wrong
    /// is to be seen.
    pub hears_everybody: bool,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            electorate_closed: false,
            jobs_kept_max: RECENT_JOBS_MAX,
            workers_known_max: 4 * WORKERS_MAX,
            liveness: None,
            relets_late: true,
            quarantines: true,
            hears_everybody: false,
        }
    }
}

/// How many of each thing there are.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Sizes {
    /// Workers that are known.
    pub workers: usize,
    /// Replicas under lease.
    pub leases: usize,
    /// Jobs that are known.
    pub jobs: usize,
    /// Tasks that were opened, of all jobs that are known.
    pub tallies: usize,
    /// Things that happen when time passes.
    pub timers: usize,
    /// Corrections that workers are still owed.
    pub debts: usize,
    /// Outputs that nobody polled yet.
    pub outputs: usize,
}

/// Who is heard by an input. (A join begins its own watch.)
fn speaker(input: &Input) -> Option<NodeId> {
    match input {
        Input::BallotCast { ballot, .. } => Some(ballot.ballot().worker),
        Input::ReplicaFailed { worker, .. }
        | Input::Heartbeat { worker, .. }
        | Input::CorrectionAcknowledged { worker, .. } => Some(*worker),
        Input::WorkerJoined { .. }
        | Input::WorkerLost { .. }
        | Input::JobSubmitted { .. }
        | Input::JobAbandoned { .. }
        | Input::OutcomeHeld { .. }
        | Input::OutcomeWithheld { .. }
        | Input::EvidenceHeld { .. }
        | Input::EvidenceWithheld { .. }
        | Input::Readmitted { .. }
        | Input::JobPaused { .. }
        | Input::WorkerDraining { .. }
        | Input::ShareSet { .. } => None,
    }
}

/// Which replica an input is about, and who speaks.
fn spoken_of(input: &Input) -> Option<(NodeId, ReplicaId)> {
    match input {
        Input::BallotCast { ballot, .. } => Some((ballot.ballot().worker, ballot.ballot().replica)),
        Input::ReplicaFailed { worker, replica, .. }
        | Input::CorrectionAcknowledged { worker, replica, .. } => Some((*worker, *replica)),
        _ => None,
    }
}

/// The sans-I/O machine that decides.
pub struct Machine {
    config: Config,
    /// The state with every entry that this machine has made, committed or not.
    state: State,
    /// The time of the current input.
    now_ms: u64,
    /// Workers whose standing may call for a quarantine, with the job that caused it.
    suspects: BTreeSet<(NodeId, Option<JobId>)>,
    roster: Roster,
    jobs: Jobs,
    schedule: Schedule,
    settlement: Settlement,
    outputs: Outputs,
    /// Until when everything was done that an input had asked for, in milliseconds; none where nothing is left.
    behind_ms: Option<u64>,
}

impl Machine {
    /// A machine without workers and jobs. Who computes what follows from `seed`: 32 random bytes that nobody else knows,
    /// or workers could foresee with whom they will share a task.
    #[must_use]
    pub fn new(config: Config, seed: [u8; 32]) -> Self {
        Self {
            state: State::default(),
            now_ms: 0,
            suspects: BTreeSet::new(),
            roster: Roster::new(config.liveness),
            jobs: Jobs::new(config.jobs_kept_max.min(RECENT_JOBS_MAX)),
            schedule: Schedule::new(Lots::new(seed), config.electorate_closed),
            settlement: Settlement::default(),
            outputs: VecDeque::new(),
            behind_ms: None,
            config,
        }
    }

    /// Takes in a fact that happened at `now_ms`.
    ///
    /// # Errors
    /// [`Rejected`] when it cannot be; then nothing has changed.
    pub fn handle(&mut self, input: Input, now_ms: u64) -> Result<(), Rejected> {
        self.now_ms = now_ms;
        self.part(now_ms);
        let speaker = speaker(&input);
        if !self.is_about_settled(&input)? {
            self.take(input, now_ms)?;
        }
        if let Some(worker) = speaker {
            self.heard(worker, now_ms);
        }
        self.follow_up(now_ms);
        Ok(())
    }

    /// Records something that the vote has no say in, such as an enrolment. The entry comes back as an [`Output::Record`].
    pub fn record(&mut self, record: Record, now_ms: u64) {
        self.now_ms = now_ms;
        self.append(record);
    }

    fn append(&mut self, record: Record) {
        let entry = self.state.stamp(record, self.now_ms);
        // The simulator checks that these entries break no rule.
        self.state.apply(&entry);
        self.outputs.push_back(Output::Record(Box::new(entry)));
    }

    /// The lasting state, including the entries that are not committed yet.
    pub fn state(&self) -> &State {
        &self.state
    }

    fn take(&mut self, input: Input, now_ms: u64) -> Result<(), Rejected> {
        match input {
            Input::WorkerJoined { worker, operator, engines, slots, abilities, resumes } => {
                self.worker_joined(worker, operator, engines, (slots, abilities), now_ms);
                self.resume_leases(worker, &resumes, now_ms);
            }
            Input::WorkerLost { worker } => {
                self.roster.lose(&worker)?;
                self.stand_by(worker, now_ms);
            }
            Input::JobSubmitted { submitted, tasks } => {
                let job = submitted.job;
                if self.state.job(job).is_some() {
                    return Err(Rejected::DuplicateJob(job));
                }
                if tasks.count() == 0 {
                    return Err(Rejected::EmptyJob(job));
                }
                self.jobs.add(job, submitted.policy.clone(), tasks, self.config.hears_everybody, now_ms);
                self.append(Record::Submitted(*submitted));
                self.schedule.add(job, &self.jobs);
            }
            Input::JobAbandoned { job } => self.abandon(job)?,
            Input::BallotCast { ballot, outcome_held, compute_us } => {
                self.ballot_cast(ballot, outcome_held, compute_us, now_ms)?;
            }
            Input::ReplicaFailed { worker, replica, reason } => {
                self.replica_failed(worker, replica, reason, now_ms)?;
            }
            Input::Heartbeat { worker, under_way } => self.heartbeat(worker, &under_way, now_ms)?,
            Input::OutcomeHeld { job, index } => self.outcome_held((job, index), now_ms)?,
            Input::OutcomeWithheld { job, index, worker } => {
                self.outcome_withheld((job, index), worker)?;
            }
            Input::EvidenceHeld { job, index, prover } => self.evidence_held((job, index), prover, now_ms)?,
            Input::EvidenceWithheld { job, index, prover } => {
                self.evidence_withheld((job, index), prover, now_ms)?;
            }
            Input::CorrectionAcknowledged { worker, replica, digest } => {
                self.correction_acknowledged(worker, replica, digest, now_ms)?;
            }
            Input::Readmitted { worker } => self.readmitted(worker)?,
            Input::JobPaused { job, paused } => self.set_paused(job, paused, now_ms)?,
            Input::WorkerDraining { worker, draining } => {
                if self.roster.set_draining(worker, draining) {
                    self.standing_changed(worker);
                }
            }
            Input::ShareSet { account, share } => self.schedule.set_share(account, share),
        }
        Ok(())
    }

    /// Whether an input is about a task that is settled; then nothing more is to be done for it, but to tell its worker
    /// that nobody waits.
    fn is_about_settled(&mut self, input: &Input) -> Result<bool, Rejected> {
        if let Input::OutcomeHeld { job, index } | Input::OutcomeWithheld { job, index, .. } = input {
            return Ok(self.jobs.is_settled((*job, *index)));
        }
        let Some((worker, replica)) = spoken_of(input) else { return Ok(false) };
        if !self.jobs.is_settled((replica.job, replica.index)) {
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

    /// Gives up the tallies of tasks that are settled.
    fn part(&mut self, now_ms: u64) {
        self.jobs.part(now_ms, |task| self.schedule.forget(&task));
    }

    /// Does what follows for the other workers and tasks: a bounded part of it at a time, the rest at the next wake-up.
    fn follow_up(&mut self, now_ms: u64) {
        self.shut_out_faulty(now_ms);
        let is_behind = self.lease_out(now_ms) || !self.suspects.is_empty();
        self.behind_ms = is_behind.then_some(now_ms);
    }

    /// Lets time pass: what was due until `now_ms` happens.
    pub fn handle_timeout(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
        self.part(now_ms);
        while let Some(at_ms) = self.next_timer_ms().filter(|at_ms| *at_ms <= now_ms) {
            if self.jobs.next_timer_ms() == Some(at_ms) {
                match self.jobs.take_timer() {
                    Some(jobs::Due::Lease(end)) => self.lease_due(end, now_ms),
                    Some(jobs::Due::Tail(job)) => self.tail_due(job, now_ms),
                    Some(jobs::Due::Close(task)) => self.closing_due(task),
                    None => break,
                }
            } else if self.settlement.next_timer_ms() == Some(at_ms) {
                match self.settlement.take_timer() {
                    Some(settlement::Due::Correction(task, worker)) => {
                        self.correction_due(task, &worker, now_ms);
                    }
                    Some(settlement::Due::Outcome(task)) => self.outcome_due(task),
                    None => break,
                }
            } else {
                match self.roster.take_timer() {
                    Some((due_ms, roster::Due::Liveness(worker))) => {
                        if self.roster.liveness_due(worker, due_ms, now_ms, &mut self.outputs) {
                            self.stand_by(worker, now_ms);
                        }
                    }
                    Some((_, roster::Due::Quarantine(worker, engine))) => self.let_back(worker, engine),
                    None => break,
                }
            }
        }
        self.follow_up(now_ms);
    }

    /// When [`Machine::handle_timeout`] has something to do, in milliseconds.
    pub fn next_timeout_ms(&self) -> Option<u64> {
        self.next_timer_ms().into_iter().chain(self.behind_ms).chain(self.jobs.parts_at_ms()).min()
    }

    fn next_timer_ms(&self) -> Option<u64> {
        let timers =
            [self.jobs.next_timer_ms(), self.settlement.next_timer_ms(), self.roster.next_timer_ms()];
        timers.into_iter().flatten().min()
    }

    /// The next thing to be done.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// A job that is known here.
    pub fn job(&self, job: JobId) -> Option<&Job> {
        self.jobs.get(&job)
    }

    /// The jobs that are known here, in the order of their submission.
    pub fn jobs(&self) -> impl Iterator<Item = (JobId, &Job)> {
        self.jobs.iter()
    }

    /// How many jobs are known here.
    pub fn jobs_known(&self) -> usize {
        self.jobs.len()
    }

    /// How many of them are not over.
    pub fn open_jobs(&self) -> usize {
        self.jobs.open()
    }

    /// How far a job is.
    pub fn progress(&self, job: JobId) -> Option<JobProgress> {
        let (facts, job) = (self.state.job(job)?, self.jobs.get(&job)?);
        Some(job.progress(facts, waiting_reason(job, &self.roster, self.standings())))
    }

    /// What occupies the workers, if this job has waited a second or more for its turn.
    pub fn busy_with(&self, job: JobId, now_ms: u64) -> Option<Busy> {
        busy_with(job, &self.jobs, &self.roster, now_ms)
    }

    /// The record of every worker that ever joined.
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

    /// What is known of how often a worker is right.
    pub fn standing(&self, worker: &NodeId) -> Option<&Standing> {
        self.state.standings().get(worker)
    }

    /// What is known of how often each worker is right.
    pub fn standings(&self) -> &Standings {
        self.state.standings()
    }

    /// How much it holds.
    #[must_use]
    pub fn sizes(&self) -> Sizes {
        Sizes {
            workers: self.roster.len(),
            leases: self.roster.leased(),
            jobs: self.jobs.len(),
            tallies: self.jobs.tallies(),
            timers: self.jobs.timers() + self.settlement.timers() + self.roster.timers(),
            debts: self.settlement.debts(),
            outputs: self.outputs.len(),
        }
    }
}
