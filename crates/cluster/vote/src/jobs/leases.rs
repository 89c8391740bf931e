//! Grants, ends, resumes and expires the leases of all jobs.

use ::job::task::Weight;
use wire::{ballot::ReplicaId, identity::NodeId, ids::JobId};

use super::Jobs;
use crate::{
    input::{Rejected, TaskKey},
    liveness::FailureDetector,
    roster::WorkerRoster,
    tally::Tally,
};

/// A lease lasts for at least this many heartbeats of its worker.
const HEARTBEATS_PER_LEASE_MIN: u64 = 3;

/// The expiry timer of a lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LeaseTimer {
    pub(super) at_ms: u64,
    job: JobId,
    index: u64,
    number: u32,
}

impl LeaseTimer {
    fn of(replica: &ReplicaId, at_ms: u64) -> Self {
        Self { at_ms, job: replica.job, index: replica.index, number: replica.number }
    }
}

pub(crate) fn task_of(replica: &ReplicaId) -> TaskKey {
    TaskKey { job: replica.job, index: replica.index }
}

impl Jobs {
    /// Returns the replica's tally, after checking that the replica was leased to `worker`.
    pub(crate) fn leased_tally(
        &mut self,
        worker: &NodeId,
        replica: &ReplicaId,
    ) -> Result<&mut Tally, Rejected> {
        let ReplicaId { job: id, index, task, number } = *replica;
        let job = self.known.get_mut(&id).ok_or(Rejected::UnknownJob(id))?;
        let tally = job.tallies.get_mut(index).ok_or(Rejected::UnknownTask { job: id, index })?;
        if tally.terms().id != task || !tally.was_leased(number, worker) {
            return Err(Rejected::NotLeased { worker: *worker, index, number });
        }
        Ok(tally)
    }

    /// Has `grant` lease a replica in the task's tally, and starts the timer of that lease.
    pub(crate) fn lease(
        &mut self,
        TaskKey { job: id, index }: TaskKey,
        grant: impl FnOnce(&mut Tally) -> u32,
    ) -> Option<ReplicaId> {
        let job = self.known.get_mut(&id)?;
        let is_screening = job.is_screening();
        let tally = job.tallies.get_mut(index)?;
        let number = grant(tally);
        let replica = ReplicaId { job: id, index, task: tally.terms().id, number };
        if tally.vacant_seats() == 0 {
            job.vacancies.remove(index);
        }
        // The deadline of a screening bounds its leases.
        if !is_screening {
            self.lease_ends.insert(LeaseTimer::of(&replica, tally.lease_expires_ms(number)?));
        }
        Some(replica)
    }

    /// Ends a lease. Returns the task's weight, or `None` if the task is unknown.
    pub(crate) fn end_lease(&mut self, replica: &ReplicaId) -> Option<Weight> {
        let job = self.known.get_mut(&replica.job)?;
        let tally = job.tallies.get_mut(replica.index)?;
        let due_ms = tally.end_lease(replica.number);
        let weight = tally.terms().weight;
        if !tally.is_open() {
            if tally.outstanding().next().is_none() {
                job.late.remove(&replica.index);
            }
            self.eviction.enqueue(task_of(replica));
        }
        // Most leases end long before their deadline, so their timers would pile up.
        if let Some(due_ms) = due_ms {
            self.lease_ends.remove(&LeaseTimer::of(replica, due_ms));
        }
        Some(weight)
    }

    /// Reinstates the lease of an interrupted replica.
    pub(crate) fn resume_lease(&mut self, replica: &ReplicaId, now_ms: u64) {
        self.lease(task_of(replica), |tally| {
            tally.resume(replica.number, now_ms);
            replica.number
        });
    }

    /// Handles a lease timer. Returns the replica and its worker if the lease has expired, or `None` if it
    /// was renewed or has ended.
    pub(crate) fn on_lease_timer(
        &mut self,
        end: LeaseTimer,
        roster: &WorkerRoster,
        now_ms: u64,
    ) -> Option<(ReplicaId, NodeId)> {
        let LeaseTimer { job, index, number, .. } = end;
        let tally = self.tally(TaskKey { job, index })?;
        let replica = ReplicaId { job, index, task: tally.terms().id, number };
        let worker = tally.replica(number)?.worker;
        let detector = roster.get(&worker).and_then(|worker| worker.detector.as_ref());
        let lease_ms_min = HEARTBEATS_PER_LEASE_MIN * detector.map_or(0, FailureDetector::heartbeat_ms);
        let expires_ms =
            tally.lease_expires_ms(number)? + lease_ms_min.saturating_sub(tally.rules().lease_ms);
        if expires_ms > now_ms {
            self.set_lease_timer(&replica, expires_ms);
            return None;
        }
        Some((replica, worker))
    }

    /// Sets the timer of a lease whose last timer has fired.
    pub(crate) fn set_lease_timer(&mut self, replica: &ReplicaId, at_ms: u64) {
        if let Some(tally) = self.tally_mut(task_of(replica)) {
            tally.note_timer(replica.number, at_ms);
            self.lease_ends.insert(LeaseTimer::of(replica, at_ms));
        }
    }
}
