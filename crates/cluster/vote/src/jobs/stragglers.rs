//! Finds the stragglers at the end of a job, so that their seats can go to idle workers.
//!
//! A slow worker delays nothing while the job has unopened tasks. Once all tasks are open, the job would wait
//! for its slowest worker. From then on, a lease that is several times older than the job's typical replica
//! ends as if it had expired, provided that an idle worker can take the seat. The slow worker receives a
//! cancellation. A worker whose heartbeats show that it is nearly done keeps its lease.

use wire::{ballot::ReplicaId, identity::NodeId, ids::JobId};

use super::{JobTimer, Jobs, leases::task_of};
use crate::{
    dispatch,
    roster::{WorkerRoster, smoothed},
};

const CHECK_INTERVAL_MS: u64 = 500;
/// A replica is a straggler after this multiple of the typical time.
const LATE_FACTOR: u64 = 4;
/// The minimum age of a straggler, because any machine may pause briefly.
const LATE_MS_MIN: u64 = 1000;
/// A replica that has reached this progress is never a straggler.
const NEARLY_DONE_PERMILLE: u16 = 500;
/// One check seeks an idle worker for at most this many overdue leases, because each search may visit every worker.
/// Later checks take the other overdue leases in turn.
const SEARCHES_MAX: usize = 4096;

impl Jobs {
    /// Schedules the next check for stragglers, once the job has received a ballot and has no unopened tasks.
    fn set_straggler_timer(&mut self, id: JobId, now_ms: u64) {
        let Some(job) = self.known.get_mut(&id) else { return };
        if !job.straggler_timer_set
            && !job.state().is_over()
            && !job.has_unopened()
            && job.typical_ms.is_some()
        {
            job.straggler_timer_set = true;
            self.timers.insert((now_ms + CHECK_INTERVAL_MS, JobTimer::Stragglers(id)));
        }
    }

    /// Updates the job's typical replica time with the lease age of a ballot.
    pub(crate) fn note_age(&mut self, id: JobId, age_ms: Option<u64>, now_ms: u64) {
        let Some(job) = self.known.get_mut(&id) else { return };
        if let Some(age_ms) = age_ms {
            let typical_ms = job.typical_ms.unwrap_or(age_ms);
            job.typical_ms = Some(smoothed(typical_ms, age_ms));
        }
        if !job.has_unopened() && !job.straggler_timer_set {
            self.set_straggler_timer(id, now_ms);
        }
    }

    /// Returns the stragglers of a job without unopened tasks, and their workers. Schedules another check if
    /// the job still has leases.
    pub(crate) fn stragglers(
        &mut self,
        id: JobId,
        roster: &WorkerRoster,
        now_ms: u64,
    ) -> Vec<(ReplicaId, NodeId)> {
        let Some(job) = self.known.get_mut(&id) else { return Vec::new() };
        job.straggler_timer_set = false;
        let Some(typical_ms) = job.typical_ms.filter(|_| !job.state().is_over()) else { return Vec::new() };
        let late_ms = typical_ms.saturating_mul(LATE_FACTOR).max(LATE_MS_MIN);
        let leases =
            roster.iter().flat_map(|(id, worker)| worker.leases.iter().map(move |lease| (lease, id)));
        let mut has_leases = false;
        let of_job = leases.filter(|(replica, _)| replica.job == id).inspect(|_| has_leases = true);
        let overdue: Vec<_> =
            of_job.filter(|(replica, _)| self.is_overdue(replica, late_ms, now_ms)).collect();
        let turns = overdue.len().div_ceil(SEARCHES_MAX).max(1);
        let turn = usize::try_from(now_ms / CHECK_INTERVAL_MS % turns as u64).unwrap_or(0);
        let has_successor = |(replica, worker): &(&ReplicaId, &NodeId)| {
            self.tally(task_of(replica))
                .is_some_and(|tally| dispatch::idle_worker_fits(tally, roster, worker))
        };
        let searched = overdue.into_iter().skip(turn * SEARCHES_MAX).take(SEARCHES_MAX);
        let late = searched.filter(has_successor).map(|(replica, worker)| (*replica, *worker)).collect();
        if has_leases {
            self.set_straggler_timer(id, now_ms);
        }
        late
    }

    /// Returns whether a replica of an open vote is older than `late_ms` and not nearly done.
    fn is_overdue(&self, replica: &ReplicaId, late_ms: u64, now_ms: u64) -> bool {
        let Some(tally) = self.tally(task_of(replica)).filter(|tally| tally.is_open()) else { return false };
        // One task of long arithmetic can take longer than all others of its job together, so their times say nothing
        // about it.
        if tally.terms().is_long_arithmetic() && tally.ballots().is_empty() {
            return false;
        }
        tally.replica(replica.number).is_some_and(|issued| {
            let is_nearly_done = issued.permille().is_none_or(|permille| permille >= NEARLY_DONE_PERMILLE);
            issued.age_ms(now_ms) > late_ms && !is_nearly_done
        })
    }
}
