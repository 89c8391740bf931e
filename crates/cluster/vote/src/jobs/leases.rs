//! Grants, ends, resumes and expires the leases of all jobs.

use std::sync::Arc;

use ::job::task::Weight;
use wire::{ballot::ReplicaId, domain::Engine, identity::NodeId, ids::JobId};

use super::Jobs;
use crate::{
    input::{Output, OutputQueue, Rejected, TaskKey},
    tally::{Placement, Tally},
};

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

    /// Leases a new replica of a task. Returns its id and the task's weight.
    pub(crate) fn lease(
        &mut self,
        TaskKey { job: id, index }: TaskKey,
        worker: NodeId,
        operator: Arc<str>,
        placement: Placement,
        now_ms: u64,
        outputs: &mut OutputQueue,
    ) -> Option<(ReplicaId, Weight)> {
        let job = self.known.get_mut(&id)?;
        let is_screening = job.is_screening();
        let tally = job.tallies.get_mut(index)?;
        let Placement { engine, formula, audit, .. } = placement;
        let (number, expires_ms) = tally.lease(worker, operator, placement, now_ms);
        let replica = ReplicaId { job: id, index, task: tally.terms().id, number };
        if tally.vacant_seats() == 0 {
            job.vacancies.remove(index);
        }
        // The deadline of a screening bounds its leases.
        if !is_screening {
            self.lease_ends.insert(LeaseTimer::of(&replica, expires_ms));
        }
        outputs.push_back(Output::Lease {
            worker,
            replica,
            engine,
            formula,
            lease_ms: tally.rules().lease_ms,
            quorum: tally.rules().acceptance.quorum,
            audit,
            witness: audit.is_none() && tally.wants_witness(formula),
            cpu_suffices: engine == Engine::Gpu && !tally.may_need_gpu(),
        });
        Some((replica, tally.terms().weight))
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

    /// Reinstates an earlier lease. Returns the task's weight.
    pub(crate) fn resume_lease(&mut self, replica: &ReplicaId, now_ms: u64) -> Option<Weight> {
        let task = task_of(replica);
        let tally = self.tally_mut(task)?;
        let expires_ms = tally.resume(replica.number, now_ms)?;
        let weight = tally.terms().weight;
        let is_filled = tally.vacant_seats() == 0;
        if is_filled {
            self.remove_vacancy(task);
        }
        self.lease_ends.insert(LeaseTimer::of(replica, expires_ms));
        Some(weight)
    }

    /// Handles a lease timer. Returns the replica and its worker if the lease has expired, or `None` if it
    /// was renewed or has ended.
    pub(crate) fn on_lease_timer(&mut self, end: LeaseTimer, now_ms: u64) -> Option<(ReplicaId, NodeId)> {
        let LeaseTimer { job, index, number, .. } = end;
        let tally = self.tally_mut(TaskKey { job, index })?;
        let replica = ReplicaId { job, index, task: tally.terms().id, number };
        let expires_ms = tally.lease_expires_ms(number)?;
        if expires_ms > now_ms {
            tally.note_timer(number, expires_ms);
            self.lease_ends.insert(LeaseTimer::of(&replica, expires_ms));
            return None;
        }
        let worker = tally.replica(number)?.worker;
        tally.note_expired(worker);
        Some((replica, worker))
    }
}
