//! Decides whether a failure is the worker's or the task's.
//!
//! A failure is the worker's until it is shown to be the task's. Broken workers are always idle, so they fail a task long
//! before a sound one is free to try it. A task therefore ends only when `max_replicas` workers have failed it and then
//! completed another task, or when no worker is left to try it. Absence and departure count for nothing.

use job::task::Weight;
use wire::{ballot::ReplicaId, identity::NodeId, ids::JobId};

use super::Machine;
use crate::{
    dispatch,
    input::{Rejected, TaskKey},
    jobs::{Job, task_of},
    tally::{Failure, MemoryLack, Tally},
};

/// A task that all present workers have failed waits this long for a worker that has left.
const ABSENCE_MS_MAX: u64 = 24 * 3_600_000;
/// It does not wait if this many workers have failed it for each absent one, because in a large cluster somebody is
/// always absent.
const FAILED_PER_ABSENT_MAX: usize = 32;

/// Whether a worker may still succeed where others have failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Prospect {
    Present,
    /// Only absent workers may, and they are awaited until this time.
    Absent {
        until_ms: u64,
    },
    Nobody,
}

impl Machine {
    pub(super) fn replica_failed(
        &mut self,
        worker: NodeId,
        replica: ReplicaId,
        reason: String,
        lack: Option<MemoryLack>,
        now_ms: u64,
    ) -> Result<(), Rejected> {
        if self.jobs.inquiries.end_comparison(worker, replica, None) {
            return Ok(());
        }
        let tally = self.leased_tally(&worker, &replica)?;
        // The failure of a replica that was already cancelled does not count against the worker.
        if !tally.replica(replica.number).is_some_and(|issued| issued.is_leased() || issued.is_interrupted())
        {
            return Ok(());
        }
        let may_fit_otherwise =
            lack == Some(MemoryLack::Lasting) && tally.give_up_faster_formula(replica.number);
        let only_declines = |lack: &MemoryLack| may_fit_otherwise || tally.waits_out(*lack);
        if let Some(lack) = lack.filter(only_declines) {
            // A lack of memory does not count against the task, which waits for a larger worker.
            self.end_lease(&replica, &worker);
            if let Some(tally) = self.jobs.tally_mut(task_of(&replica)) {
                tally.decline(replica.number, reason);
            }
            if !may_fit_otherwise {
                self.roster.note_too_large(&worker, replica.task, lack);
            }
            self.note_forfeit(worker, task_of(&replica));
            self.evaluate(task_of(&replica), now_ms);
        } else {
            self.end_as_failed(worker, replica, &reason, lack.is_some());
        }
        Ok(())
    }

    /// Ends a replica as failed, and excludes its worker from the task.
    pub(super) fn fail_replica(&mut self, worker: NodeId, replica: ReplicaId, reason: &str) {
        self.end_as_failed(worker, replica, reason, false);
    }

    fn end_as_failed(&mut self, worker: NodeId, replica: ReplicaId, reason: &str, lacks_memory: bool) {
        let task = task_of(&replica);
        if self.is_speculative(task) {
            return self.give_up_speculative(worker, replica);
        }
        let now_ms = self.now_ms;
        self.end_lease(&replica, &worker);
        let Some(job) = self.jobs.get_mut(&replica.job) else { return };
        let Some(tally) = job.tallies.get_mut(replica.index) else { return };
        let weight = tally.terms().weight;
        let was_resting = self.roster.is_resting(&worker);
        let failure = self
            .roster
            .change_failures(&worker, |record| record.note_failure(worker, task, weight, reason, now_ms));
        let Some(failure) = failure else { return };
        if self.roster.is_resting(&worker) && !was_resting {
            self.schedule.recheck_watched();
        }
        let earlier = tally.failures().len();
        tally.fail(replica.number, Failure { lacks_memory, ..failure });
        if tally.is_open() && tally.failures().len() > earlier {
            job.failing_workers.note_failure(worker);
        }
        self.note_forfeit(worker, task);
        self.evaluate(task, now_ms);
    }

    /// Notes that a worker has completed a task, so that its earlier failures count against their tasks.
    pub(super) fn note_completion(&mut self, worker: NodeId, job: JobId, weight: Weight) {
        if self.jobs.get_mut(&job).is_some_and(|job| job.failing_workers.note_hope()) {
            self.schedule.recheck_watched();
        }
        for task in self.roster.note_completion(&worker, weight) {
            let Some(tally) = self.jobs.tally_mut(task).filter(|tally| tally.is_open()) else { continue };
            tally.confirm_failure();
            self.evaluate(task, self.now_ms);
        }
    }

    /// Ends what a task's failures have set in motion, because its vote is ending.
    pub(super) fn close_failures(&mut self, task: TaskKey) {
        let Some(tally) = self.jobs.tally(task).filter(|tally| !tally.failures().is_empty()) else { return };
        for worker in tally.failures().iter().map(|failure| failure.worker).collect::<Vec<_>>() {
            if self.jobs.get_mut(&task.job).is_some_and(|job| job.failing_workers.note_closed(&worker)) {
                self.schedule.restart_search(worker, &mut self.jobs, &self.roster);
            }
        }
        self.jobs.cancel_recheck(task);
    }

    /// Counts the failures of an accepted task against their workers. A lack of memory is no fault of a worker.
    pub(super) fn strike_failed_workers(&mut self, task: TaskKey) {
        let Some(tally) = self.jobs.tally(task) else { return };
        for failure in tally.failures().iter().filter(|failure| !failure.lacks_memory) {
            let was_resting = self.roster.is_resting(&failure.worker);
            self.roster.change_failures(&failure.worker, |record| {
                record.strike(failure, tally.terms().weight, self.now_ms);
            });
            if self.roster.is_resting(&failure.worker) && !was_resting {
                self.schedule.recheck_watched();
            }
        }
    }

    /// Returns whether an open task must end without a winner, because it is at fault.
    pub(super) fn is_at_fault(&mut self, task: TaskKey) -> bool {
        let Some(tally) = self.jobs.tally(task).filter(|tally| tally.trial().is_none()) else { return false };
        if !tally.failures().is_empty() {
            // The last worker that could take the task may leave.
            self.schedule.watch(task);
            self.check_job_failures(task);
            self.settle_for_few_failures(task);
        }
        let Some(job) = self.jobs.get(&task.job) else { return false };
        let Some(tally) = job.tally(task.index) else { return false };
        if self.should_fall_back(tally) {
            return true;
        }
        if tally.is_hopeless() {
            return !tally.outstanding().any(|(_, issued)| issued.is_awaited());
        }
        // A ballot shows that the task can be computed, and fewer workers than a quorum may all be faulty.
        if tally.unexpected_failures() < tally.rules().acceptance.quorum
            || !tally.ballots().is_empty()
            || tally.outstanding().next().is_some()
        {
            return false;
        }
        let is_untried = |id: &NodeId| tally.may_ask(id);
        let prospect = self.prospect(job, tally, tally.failures().len(), is_untried);
        self.await_prospect(task, prospect);
        prospect == Prospect::Nobody
    }

    /// Lets a task end after a few failures if its job fails everywhere, or has another way.
    fn settle_for_few_failures(&mut self, task: TaskKey) {
        let Some(job) = self.jobs.get_mut(&task.job) else { return };
        let fails_everywhere = job.failing_workers.is_everybody();
        if let Some(tally) =
            job.tallies.get_mut(task.index).filter(|tally| fails_everywhere || tally.has_fallback)
        {
            tally.settle_for_few_failures();
        }
    }

    /// Notes if every worker has failed some task of the job.
    fn check_job_failures(&mut self, task: TaskKey) {
        let Some(job) = self.jobs.get(&task.job) else { return };
        let failing = &job.failing_workers;
        let Some(tally) =
            job.tally(task.index).filter(|tally| !tally.has_fallback && !failing.is_everybody())
        else {
            return;
        };
        let prospect = self.prospect(job, tally, failing.len(), |id| !failing.contains(id));
        self.await_prospect(task, prospect);
        if prospect == Prospect::Nobody {
            let barred = self.jobs.get_mut(&task.job).map(|job| job.failing_workers.note_everybody());
            for worker in barred.unwrap_or_default() {
                self.schedule.restart_search(worker, &mut self.jobs, &self.roster);
            }
        }
    }

    /// Looks among the untried workers for one that may succeed where `failed` others have not. An absent or paused
    /// worker counts only if it was here while the job was.
    fn prospect(
        &self,
        job: &Job,
        tally: &Tally,
        failed: usize,
        is_untried: impl Fn(&NodeId) -> bool,
    ) -> Prospect {
        let mut absent = 0;
        let mut until_ms = 0;
        for (id, worker) in self.roster.iter() {
            if !is_untried(id) || worker.failures.is_resting() {
                continue;
            }
            match worker.away_since_ms() {
                None if dispatch::is_capable(tally, worker) => return Prospect::Present,
                Some(since_ms) if since_ms >= job.submitted_ms && !self.config.electorate_closed => {
                    let awaited_until_ms = since_ms + ABSENCE_MS_MAX;
                    absent += usize::from(awaited_until_ms > self.now_ms);
                    until_ms = until_ms.max(awaited_until_ms);
                }
                None | Some(_) => {}
            }
        }
        if absent * FAILED_PER_ABSENT_MAX > failed { Prospect::Absent { until_ms } } else { Prospect::Nobody }
    }

    /// Has the task evaluated again when it stops waiting for absent workers.
    fn await_prospect(&mut self, task: TaskKey, prospect: Prospect) {
        if let Prospect::Absent { until_ms } = prospect {
            self.jobs.recheck_at(task, until_ms);
        }
    }
}
