//! Follows each replica from its lease to its verdict, and then files its bar under its worker.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    mem,
    ops::Range,
    sync::Arc,
};

use wire::{
    ballot::{Ballot, ReplicaId},
    digest::Digest,
    formula::Formula,
    identity::NodeId,
    ids::JobId,
    limits::REMEMBERED_WORKERS_MAX,
    load::{WorkAmount, WorkRate},
    timeline::{KEPT_MS, ReplicaCounts, ReplicaState, TimelineJob},
    unit::Unit,
};

use crate::{
    bar::{ComputePlace, ReplicaBar, merge_bars},
    rates::RateMeters,
    sums::PeriodSums,
};

/// The number of filed bars, which the workers share equally.
pub const BARS_MAX: usize = 128 * 1024;
const WORKER_BARS_MAX: usize = 4096;
/// A worker has a burst if it got this many bars within [`BURST_MS`].
const BURST_BARS_MIN: usize = 64;
const BURST_MS: u64 = 8000;
/// In a burst, the replicas that end in one cell of this length share a bar at once. That saves most of the later merging.
const BURST_CELL_MS: u64 = 32;
const SWEEP_INTERVAL_MS: u64 = 1000;
/// The number of jobs that have a sum of their own in one period.
const SUMMED_JOBS_MAX: usize = 32;
/// The number of a job's tasks of which it is remembered that they had a dissent.
const OUTVOTED_TASKS_MAX: usize = 1024;
const COLOURS: u8 = 6;

/// What the timeline asks of the vote.
pub trait VoteFacts {
    fn job_name(&self, job: JobId) -> String;
    fn is_question(&self, job: JobId) -> bool;
    fn is_job_open(&self, job: JobId) -> bool;
    fn amount(&self, job: JobId, task: u64) -> WorkAmount;
    /// Returns whether the task may still get a verdict or a correction.
    fn has_tally(&self, job: JobId, task: u64) -> bool;
    fn is_leased(&self, job: JobId, task: u64, number: u32) -> bool;
}

/// How the vote on a task has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TaskEnding {
    Accepted(Digest),
    Unaccepted,
    /// The task is a screening.
    Reported,
}

#[derive(Debug)]
pub struct Timeline {
    pub(crate) jobs: BTreeMap<JobId, FollowedJob>,
    pub(crate) workers: WorkerTraces,
    /// The oldest first.
    pub(crate) sums: VecDeque<PeriodSums>,
    swept_ms: u64,
    last_colour: u8,
}

#[derive(Debug)]
pub(crate) struct FollowedJob {
    label: Arc<TimelineJob>,
    pub(crate) tasks: BTreeMap<u64, FollowedTask>,
    /// Since the last sweep.
    counts: ReplicaCounts,
    meters: RateMeters,
    outvoted: BTreeSet<u64>,
}

#[derive(Debug)]
pub(crate) struct FollowedTask {
    amount: WorkAmount,
    /// The share of the task that the job's rate has counted.
    permille: u16,
    pub(crate) replicas: Vec<FollowedReplica>,
}

#[derive(Debug)]
pub(crate) struct FollowedReplica {
    pub(crate) worker: NodeId,
    number: u32,
    /// While the replica runs, its bar ends at the last sweep.
    pub(crate) bar: ReplicaBar,
    pub(crate) permille: u16,
    pub(crate) phase: Option<String>,
}

#[derive(Debug, Default)]
pub(crate) struct WorkerTraces(pub(crate) BTreeMap<NodeId, WorkerTrace>);

#[derive(Debug, Default)]
pub(crate) struct WorkerTrace {
    pub(crate) bars: Vec<ReplicaBar>,
    meters: RateMeters,
}

impl Timeline {
    #[must_use]
    pub fn new(now_ms: u64) -> Self {
        Self {
            jobs: BTreeMap::new(),
            workers: WorkerTraces::default(),
            sums: VecDeque::new(),
            swept_ms: now_ms,
            last_colour: COLOURS - 1,
        }
    }

    /// Begins the bar of a replica that was leased.
    pub fn begin(
        &mut self,
        worker: NodeId,
        replica: ReplicaId,
        place: ComputePlace,
        formula: Formula,
        vote: &dyn VoteFacts,
        now_ms: u64,
    ) {
        let Some(job) = self.jobs.get_mut(&replica.job) else {
            self.follow(replica.job, vote);
            return self.begin(worker, replica, place, formula, vote, now_ms);
        };
        let task = job.tasks.entry(replica.index).or_insert_with(|| FollowedTask {
            amount: vote.amount(replica.job, replica.index),
            permille: 0,
            replicas: Vec::new(),
        });
        // A worker that reconnects may get the same replica again.
        if let Some(bar) = task.interrupt(worker, replica, ReplicaState::Lost, &mut job.counts, now_ms) {
            self.workers.file(worker, bar, now_ms);
        }
        let bar = ReplicaBar {
            job: Some(Arc::clone(&job.label)),
            task: replica.index,
            count: 1,
            from_ms: now_ms,
            to_ms: now_ms,
            leased_ms: 0,
            place,
            formula,
            state: ReplicaState::Running,
            is_disputed: false,
        };
        task.replicas.push(FollowedReplica { worker, number: replica.number, bar, permille: 0, phase: None });
        let amount = task.amount;
        job.meters.add(amount, 0, now_ms);
        self.workers.advance(worker, amount, 0, now_ms);
    }

    fn follow(&mut self, id: JobId, vote: &dyn VoteFacts) {
        let colour = (!vote.is_question(id)).then(|| self.next_colour());
        let job = FollowedJob {
            label: Arc::new(TimelineJob { job: id, name: vote.job_name(id), colour }),
            tasks: BTreeMap::new(),
            counts: ReplicaCounts::default(),
            meters: RateMeters::default(),
            outvoted: BTreeSet::new(),
        };
        self.jobs.insert(id, job);
    }

    /// Hands the colours out in turn, and passes over those in use while another is free.
    fn next_colour(&mut self) -> u8 {
        let is_free = |colour: &u8| self.jobs.values().all(|job| job.label.colour != Some(*colour));
        let after = |step: u8| (self.last_colour + step) % COLOURS;
        self.last_colour = (1..=COLOURS).map(after).find(is_free).unwrap_or(after(1));
        self.last_colour
    }

    /// Notes what a heartbeat says of a replica. Returns `false` if that replica is not known to be running.
    pub fn report(
        &mut self,
        worker: NodeId,
        replica: ReplicaId,
        permille: u16,
        place: Option<ComputePlace>,
        phase: Option<String>,
        now_ms: u64,
    ) -> bool {
        let task = self.jobs.get_mut(&replica.job).and_then(|job| job.tasks.get_mut(&replica.index));
        let Some(FollowedTask { amount, replicas, .. }) = task else { return false };
        let Some(running) = replicas.iter_mut().find(|each| each.runs(worker, replica)) else { return false };
        running.bar.place = place.unwrap_or(running.bar.place);
        running.phase = phase;
        self.workers.advance(worker, *amount, running.advance_to(permille), now_ms);
        true
    }

    /// Ends the bar of a replica whose ballot has arrived. `unit` has computed it.
    pub fn cast(&mut self, ballot: &Ballot, unit: Option<Unit>, now_ms: u64) {
        let Ballot { replica, worker, .. } = *ballot;
        let Some(job) = self.jobs.get_mut(&replica.job) else { return };
        let Some(task) = job.tasks.get_mut(&replica.index) else { return };
        let Some(running) = task.replicas.iter_mut().find(|each| each.runs(worker, replica)) else { return };
        running.end(ReplicaState::Voted, &mut job.counts, now_ms);
        running.bar.place = match (ComputePlace::of(ballot.domain.engine, unit), running.bar.place) {
            (ComputePlace::SomeCard, reported @ ComputePlace::Card(_)) => reported,
            (signed, _) => signed,
        };
        self.workers.advance(worker, task.amount, running.advance_to(1000), now_ms);
    }

    /// Ends the bar of a replica that will get no ballot, if it is running.
    pub fn interrupt(&mut self, worker: NodeId, replica: ReplicaId, state: ReplicaState, now_ms: u64) {
        let Some(job) = self.jobs.get_mut(&replica.job) else { return };
        let Some(task) = job.tasks.get_mut(&replica.index) else { return };
        if let Some(bar) = task.interrupt(worker, replica, state, &mut job.counts, now_ms) {
            self.workers.file(worker, bar, now_ms);
        }
    }

    /// Ends the bars of all running replicas of a worker as cancelled.
    pub fn cancel_all(&mut self, worker: NodeId, now_ms: u64) {
        for job in self.jobs.values_mut() {
            let is_running = |each: &mut FollowedReplica| each.worker == worker && each.is_running();
            for mut ended in job.tasks.values_mut().flat_map(|task| task.replicas.extract_if(.., is_running))
            {
                ended.end(ReplicaState::Cancelled, &mut job.counts, now_ms);
                self.workers.file(worker, ended.bar, now_ms);
            }
        }
    }

    /// Notes that a worker has been silent since `heard_ms`. It takes some seconds to notice that, and the replicas that
    /// were cancelled meanwhile were lost too.
    pub fn lose(&mut self, worker: NodeId, heard_ms: u64) {
        let bars = self.workers.0.get_mut(&worker).into_iter().flat_map(|trace| &mut trace.bars);
        for bar in bars.filter(|bar| bar.state == ReplicaState::Cancelled && bar.to_ms > heard_ms) {
            bar.state = ReplicaState::Lost;
            if let Some(job) = bar.job_id().and_then(|job| self.jobs.get_mut(&job)) {
                job.counts.lost += bar.count;
            }
        }
    }

    /// Counts an accepted task towards its job's rate. Call it before its ballots are judged.
    pub fn accept(&mut self, job: JobId, index: u64, now_ms: u64) {
        let Some(job) = self.jobs.get_mut(&job) else { return };
        if let Some(task) = job.tasks.get_mut(&index) {
            job.meters.add(task.amount, 1000 - mem::replace(&mut task.permille, 1000), now_ms);
        }
    }

    /// Gives the bar of a recorded ballot the state that follows from the verdict.
    pub fn judge(&mut self, ballot: &Ballot, ending: TaskEnding, vote: &dyn VoteFacts, now_ms: u64) {
        let state = match ending {
            TaskEnding::Reported => ReplicaState::Reported,
            TaskEnding::Unaccepted => ReplicaState::Undecided,
            TaskEnding::Accepted(accepted) if !ballot.is_right(accepted) => ReplicaState::Dissents,
            TaskEnding::Accepted(_) if ballot.supports_outcome() => ReplicaState::Agrees,
            TaskEnding::Accepted(_) => ReplicaState::Rejects,
        };
        self.conclude(ballot, state, vote, now_ms);
    }

    /// Gives the bar of a recorded ballot its final state.
    pub fn conclude(&mut self, ballot: &Ballot, state: ReplicaState, vote: &dyn VoteFacts, now_ms: u64) {
        if !self.try_conclude(ballot, state, now_ms) {
            // The ballot came after its lease had ended. It gets a bar without length, so that no dissent is missing.
            let place = ComputePlace::of(ballot.domain.engine, None);
            self.begin(ballot.worker, ballot.replica, place, ballot.domain.formula, vote, now_ms);
            self.try_conclude(ballot, state, now_ms);
        }
    }

    /// Returns `false` if no bar waits for this ballot's verdict.
    fn try_conclude(&mut self, ballot: &Ballot, state: ReplicaState, now_ms: u64) -> bool {
        let ReplicaId { job: id, index, number, .. } = ballot.replica;
        let Some(job) = self.jobs.get_mut(&id) else { return false };
        let Some(task) = job.tasks.get_mut(&index) else { return false };
        let waiting = task.replicas.iter_mut().find(|each| each.number == number && each.is_unjudged());
        let Some(waiting) = waiting else { return false };
        waiting.bar.state = state;
        job.counts.audits += u64::from(waiting.bar.is_audit());
        if state.is_wrong() {
            job.counts.dissents += 1;
            if job.outvoted.len() < OUTVOTED_TASKS_MAX {
                job.outvoted.insert(index);
            }
        }
        // A task with a dissent waits for its corrections, and a sweep files it.
        if task.replicas.iter().all(|each| !each.is_unjudged() && each.bar.state != ReplicaState::Dissents) {
            task.file(&mut self.workers, now_ms);
            job.tasks.remove(&index);
        }
        true
    }

    /// Notes that a dissenter has taken the accepted outcome.
    pub fn correct(&mut self, worker: NodeId, job: JobId, index: u64) {
        let task = self.jobs.get_mut(&job).and_then(|job| job.tasks.get_mut(&index));
        let followed =
            task.into_iter().flat_map(|task| &mut task.replicas).filter(|each| each.worker == worker);
        let filed = self.workers.0.get_mut(&worker).into_iter().flat_map(|trace| &mut trace.bars);
        let dissent = followed.map(|each| &mut each.bar).chain(filed).find(|bar| {
            bar.state == ReplicaState::Dissents && !bar.is_audit() && bar.is_replica_of(job, index)
        });
        if let Some(bar) = dissent {
            bar.state = ReplicaState::Corrected;
        }
    }

    /// Once a second: ends the replicas whose leases the vote has freed, files finished tasks, and takes rates and sums.
    pub fn sweep_if_due(&mut self, vote: &dyn VoteFacts, now_ms: u64) {
        if now_ms < self.swept_ms + SWEEP_INTERVAL_MS {
            return;
        }
        let from_ms = mem::replace(&mut self.swept_ms, now_ms);
        let mut sums = PeriodSums { from_ms, to_ms: now_ms, jobs: Vec::new() };
        self.jobs.retain(|id, job| {
            job.sweep(&mut self.workers, vote, now_ms);
            if job.counts != ReplicaCounts::default() {
                sums.jobs.push((Some(Arc::clone(&job.label)), mem::take(&mut job.counts)));
            }
            !job.tasks.is_empty() || vote.is_job_open(*id)
        });
        sums.keep_busiest(SUMMED_JOBS_MAX);
        self.sums.push_back(sums);
        self.sums.retain(|sums| now_ms < sums.to_ms + KEPT_MS);
        self.workers.sweep(now_ms);
    }

    /// Returns how fast a job advances. All replicas of a task count as one.
    #[must_use]
    pub fn job_rates(&self, job: JobId) -> Vec<WorkRate> {
        self.jobs.get(&job).map_or_default(|job| job.meters.rates())
    }

    /// Returns how fast a worker computes. Its audits do not count.
    #[must_use]
    pub fn worker_rates(&self, worker: NodeId) -> Vec<WorkRate> {
        self.workers.0.get(&worker).map_or_default(|trace| trace.meters.rates())
    }

    #[must_use]
    pub fn colour_of(&self, job: JobId) -> Option<u8> {
        self.jobs.get(&job)?.label.colour
    }

    /// Returns whether one of these tasks of an open job is known to have had a dissent.
    #[must_use]
    pub fn has_dissent(&self, job: JobId, tasks: Range<u64>) -> bool {
        self.jobs.get(&job).is_some_and(|job| job.outvoted.range(tasks).next().is_some())
    }

    /// Returns the number of bars in memory.
    #[must_use]
    pub fn bar_count(&self) -> usize {
        let followed = self.jobs.values().flat_map(|job| job.tasks.values()).map(|task| task.replicas.len());
        followed.chain(self.workers.0.values().map(|trace| trace.bars.len())).sum()
    }
}

impl FollowedJob {
    fn sweep(&mut self, workers: &mut WorkerTraces, vote: &dyn VoteFacts, now_ms: u64) {
        let id = self.label.job;
        self.tasks.retain(|index, task| {
            let is_freed =
                |each: &mut FollowedReplica| each.is_running() && !vote.is_leased(id, *index, each.number);
            for mut lost in task.replicas.extract_if(.., is_freed) {
                lost.end(ReplicaState::Lost, &mut self.counts, now_ms);
                workers.file(lost.worker, lost.bar, now_ms);
            }
            for running in task.replicas.iter_mut().filter(|each| each.is_running()) {
                running.count_time(&mut self.counts, now_ms);
                workers.advance(running.worker, task.amount, 0, now_ms);
            }
            if task.replicas.iter().any(FollowedReplica::is_running) {
                self.meters.add(task.amount, task.advance(), now_ms);
            } else if !vote.has_tally(id, *index) {
                task.file(workers, now_ms);
                return false;
            }
            true
        });
        self.meters.read(now_ms);
    }
}

impl FollowedTask {
    /// Ends a replica and returns its bar, if it is running.
    fn interrupt(
        &mut self,
        worker: NodeId,
        replica: ReplicaId,
        state: ReplicaState,
        counts: &mut ReplicaCounts,
        now_ms: u64,
    ) -> Option<ReplicaBar> {
        let place = self.replicas.iter().position(|each| each.runs(worker, replica))?;
        let mut running = self.replicas.remove(place);
        running.end(state, counts, now_ms);
        Some(running.bar)
    }

    /// Raises the task's progress to that of the slowest replica in the faster majority, and returns the gain. One worker
    /// that runs ahead thus does not advance the job.
    fn advance(&mut self) -> u16 {
        let mut reached: Vec<u16> = self.replicas.iter().map(|each| each.permille).collect();
        reached.sort_unstable();
        let majority = reached.get(reached.len().saturating_sub(1) / 2).copied().unwrap_or(0);
        let gain = majority.saturating_sub(self.permille);
        self.permille += gain;
        gain
    }

    fn file(&mut self, workers: &mut WorkerTraces, now_ms: u64) {
        let is_disputed = self.replicas.iter().any(|each| each.bar.state.is_wrong());
        for replica in self.replicas.drain(..) {
            // A task that was dropped, or whose job was stopped, gets no verdict.
            let state = if replica.is_unjudged() { ReplicaState::Cancelled } else { replica.bar.state };
            workers.file(replica.worker, ReplicaBar { state, is_disputed, ..replica.bar }, now_ms);
        }
    }
}

impl FollowedReplica {
    pub(crate) fn is_running(&self) -> bool {
        self.bar.state == ReplicaState::Running
    }

    fn is_unjudged(&self) -> bool {
        self.is_running() || self.bar.state == ReplicaState::Voted
    }

    fn runs(&self, worker: NodeId, replica: ReplicaId) -> bool {
        self.number == replica.number && self.is_running() && self.worker == worker
    }

    /// Returns the share of the task that the worker has newly computed.
    fn advance_to(&mut self, permille: u16) -> u16 {
        let gain = permille.min(1000).saturating_sub(self.permille);
        self.permille += gain;
        if self.bar.is_audit() { 0 } else { gain }
    }

    fn count_time(&mut self, counts: &mut ReplicaCounts, now_ms: u64) {
        counts.leased_ms += now_ms.saturating_sub(self.bar.to_ms);
        self.bar.extend_to(now_ms);
    }

    fn end(&mut self, state: ReplicaState, counts: &mut ReplicaCounts, now_ms: u64) {
        self.count_time(counts, now_ms);
        self.bar.state = state;
        self.phase = None;
        counts.lost += u64::from(matches!(state, ReplicaState::Lost | ReplicaState::Failed));
    }
}

impl WorkerTraces {
    fn bars_max(&self) -> usize {
        (BARS_MAX / self.0.len().max(1)).min(WORKER_BARS_MAX)
    }

    fn advance(&mut self, worker: NodeId, amount: WorkAmount, permille: u16, now_ms: u64) {
        self.0.entry(worker).or_default().meters.add(amount, permille, now_ms);
    }

    fn file(&mut self, worker: NodeId, bar: ReplicaBar, now_ms: u64) {
        let bars_max = self.bars_max();
        let trace = self.0.entry(worker).or_default();
        let recent = trace.bars.iter().nth_back(BURST_BARS_MIN);
        let is_burst = recent.is_some_and(|recent| now_ms < recent.to_ms + BURST_MS);
        match trace.bars.last_mut() {
            Some(last)
                if is_burst
                    && last.to_ms / BURST_CELL_MS == bar.to_ms / BURST_CELL_MS
                    && last.is_like(&bar) =>
            {
                last.absorb(&bar);
            }
            _ => trace.bars.push(bar),
        }
        trace.fit(bars_max, now_ms);
    }

    fn sweep(&mut self, now_ms: u64) {
        let bars_max = self.bars_max();
        let mut excess = self.0.len().saturating_sub(REMEMBERED_WORKERS_MAX);
        self.0.retain(|_, trace| {
            trace.meters.read(now_ms);
            trace.bars.retain(|bar| now_ms < bar.to_ms + KEPT_MS);
            trace.fit(bars_max, now_ms);
            let is_dropped = trace.meters.is_idle() && (trace.bars.is_empty() || excess > 0);
            excess = excess.saturating_sub(is_dropped.into());
            !is_dropped
        });
    }
}

impl WorkerTrace {
    fn fit(&mut self, bars_max: usize, now_ms: u64) {
        if self.bars.len() >= bars_max {
            merge_bars(&mut self.bars, bars_max / 2, now_ms);
            self.bars.shrink_to(bars_max);
        }
    }
}
