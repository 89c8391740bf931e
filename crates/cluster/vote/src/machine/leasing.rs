//! Grants the leases that the schedule assigns, and updates a tally when one of its leases is renewed, fails
//! or ends.

use std::sync::Arc;

use job::task::Weight;
use wire::{ballot::ReplicaId, domain::Engine, identity::NodeId, ids::JobId};

use super::{Machine, charging::Usage};
use crate::{
    input::{Output, Rejected, TaskKey},
    jobs::{Job, LeaseTimer, task_of},
    roster::takes_card_slot,
    schedule::{Assignment, Next},
    tally::{CountResult, IssuedReplica, Tally},
};

/// The maximum number of scheduling steps per input. Remaining work continues at the next wake-up.
const STEPS_MAX: usize = 4096;

impl Machine {
    /// Leases one replica at a time to workers with free capacity, in random order, until nothing fits.
    /// Returns `true` if the step limit was reached first.
    pub(super) fn grant_leases(&mut self, now_ms: u64) -> bool {
        self.schedule.sync_capacity(&mut self.roster);
        if !self.is_leasing {
            return false;
        }
        self.schedule.begin(&self.jobs);
        for _ in 0..STEPS_MAX {
            match self.schedule.next(&mut self.jobs, &self.roster, now_ms) {
                Next::Assign(assignment) => self.assign(assignment, now_ms),
                Next::Continue => {}
                Next::Done => {
                    self.give_up_unfillable(now_ms);
                    return false;
                }
            }
        }
        true
    }

    fn assign(&mut self, assignment: Assignment, now_ms: u64) {
        let Assignment { worker, task, placement, keeps_searching } = assignment;
        let Some(operator) = self.roster.get(&worker).map(|known| Arc::clone(&known.operator)) else {
            return;
        };
        let leased = self.jobs.lease(task, worker, operator, placement, now_ms, &mut self.outputs);
        let Some((replica, weight)) = leased else { return };
        self.begin_lease(replica, &worker, weight);
        self.charge(&replica, Usage::Leased, now_ms);
        self.schedule.assigned(worker, task, keeps_searching, &mut self.jobs, &self.roster);
    }

    /// Adds a lease that its tally has granted to the roster.
    fn begin_lease(&mut self, replica: ReplicaId, worker: &NodeId, weight: Weight) {
        self.roster.add_lease(worker, replica, weight);
        let Some(tally) = self.jobs.tally(task_of(&replica)).filter(|_| weight == Weight::Heavy) else {
            return;
        };
        let computed = tally.replica(replica.number).filter(|issued| issued.audit.is_none());
        if computed.is_some_and(|issued| takes_card_slot(tally.terms(), issued.engine)) {
            self.roster.put_on_card(worker, replica);
        }
    }

    /// Ends a lease in both its tally and the roster.
    pub(super) fn end_lease(&mut self, replica: &ReplicaId, worker: &NodeId) {
        if let Some(weight) = self.jobs.end_lease(replica) {
            self.roster.end_lease(worker, replica, weight);
        }
    }

    /// Ends a lease before its ballot has arrived, and sends the worker a cancellation.
    fn revoke_lease(&mut self, replica: ReplicaId, worker: NodeId, now_ms: u64) {
        self.end_lease(&replica, &worker);
        self.outputs.push_back(Output::Cancel { worker, replica });
        self.evaluate(task_of(&replica), now_ms);
    }

    /// Pauses or resumes a job. The leases that a pause cancels do not count as attempts.
    pub(super) fn set_paused(&mut self, id: JobId, is_paused: bool, now_ms: u64) -> Result<(), Rejected> {
        let job = self.jobs.get_mut(&id).ok_or(Rejected::UnknownJob(id))?;
        job.is_paused = is_paused;
        if job.is_screening() {
            // Its workers keep their leases, and are told to rest.
            return Ok(());
        }
        if !is_paused {
            self.schedule.add(id, &self.jobs);
            return Ok(());
        }
        let mut leases = Vec::new();
        for (index, tally) in job.tallies.iter_mut().filter(|(_, tally)| tally.is_open()) {
            let out: Vec<_> = tally.outstanding().map(|(number, issued)| (number, issued.worker)).collect();
            for (number, worker) in out {
                tally.interrupt(number);
                leases.push((ReplicaId { job: id, index, task: tally.terms().id, number }, worker));
            }
        }
        for (replica, worker) in leases {
            self.revoke_lease(replica, worker, now_ms);
        }
        Ok(())
    }

    /// Cancels the outstanding replicas that match the predicate.
    pub(super) fn cancel_where(&mut self, task: TaskKey, should_cancel: impl Fn(&IssuedReplica) -> bool) {
        let Some(tally) = self.jobs.tally(task) else { return };
        let TaskKey { job, index } = task;
        let id = tally.terms().id;
        let cancelled = tally.outstanding().filter(|(_, issued)| should_cancel(issued));
        let cancelled: Vec<_> = cancelled.map(|(number, issued)| (number, issued.worker)).collect();
        for (number, worker) in cancelled {
            let replica = ReplicaId { job, index, task: id, number };
            self.end_lease(&replica, &worker);
            self.outputs.push_back(Output::Cancel { worker, replica });
        }
    }

    pub(super) fn cancel_outstanding(&mut self, task: TaskKey) {
        self.cancel_where(task, |_| true);
    }

    /// Returns the replica's tally, after checking that `worker` is known and was leased the replica.
    pub(super) fn leased_tally(
        &mut self,
        worker: &NodeId,
        replica: &ReplicaId,
    ) -> Result<&mut Tally, Rejected> {
        self.check_known(worker)?;
        self.jobs.leased_tally(worker, replica)
    }

    pub(super) fn replica_failed(
        &mut self,
        worker: NodeId,
        replica: ReplicaId,
        reason: String,
        lacks_memory: bool,
        now_ms: u64,
    ) -> Result<(), Rejected> {
        if self.jobs.inquiries.end_comparison(worker, replica, None) {
            return Ok(());
        }
        let tally = self.leased_tally(&worker, &replica)?;
        // The failure of a replica that was already cancelled does not count against the worker.
        if !tally.is_outstanding(replica.number) {
            return Ok(());
        }
        if lacks_memory && !tally.has_fallback {
            // A lack of memory does not count against the task, which waits for a larger worker.
            tally.decline(replica.number, reason);
            self.roster.note_too_large(&worker, replica.task);
        } else {
            tally.fail(worker, reason);
        }
        self.end_lease(&replica, &worker);
        self.evaluate(task_of(&replica), now_ms);
        Ok(())
    }

    pub(super) fn heartbeat(
        &mut self,
        worker: NodeId,
        in_progress: &[(ReplicaId, u16)],
        now_ms: u64,
    ) -> Result<(), Rejected> {
        self.check_known(&worker)?;
        for (replica, permille) in in_progress {
            let Ok(tally) = self.jobs.leased_tally(&worker, replica) else { continue };
            if tally.renew(replica.number, *permille, now_ms) {
                self.evaluate(task_of(replica), now_ms);
            }
            self.charge(replica, Usage::Running, now_ms);
        }
        self.on_worker_message(worker, now_ms);
        // The first heartbeat after standby lists the replicas that the worker is still computing. Resume
        // those whose seat is still vacant, and cancel the others.
        if self.roster.take_inventory(&worker) {
            let leases = self.roster.leases(&worker);
            let mut freed: Vec<ReplicaId> = in_progress.iter().map(|(replica, _)| *replica).collect();
            freed.retain(|replica| {
                !leases.contains(replica) && !self.jobs.inquiries.is_comparing(worker, *replica)
            });
            self.resume_leases(worker, &freed, now_ms);
        }
        Ok(())
    }

    /// Reinstates the leases of a returned worker if their seats are still vacant, and cancels the others.
    pub(super) fn resume_leases(&mut self, worker: NodeId, resumes: &[ReplicaId], now_ms: u64) {
        for replica in resumes {
            let is_paused = self.jobs.get(&replica.job).is_some_and(|job| job.is_paused);
            let is_screening = self.jobs.get(&replica.job).is_some_and(Job::is_screening);
            let Ok(tally) = self.jobs.leased_tally(&worker, replica) else {
                self.outputs.push_back(Output::Cancel { worker, replica: *replica });
                continue;
            };
            if is_screening && tally.is_outstanding(replica.number) {
                continue;
            }
            let is_quarantined = tally.replica(replica.number).is_some_and(|issued| {
                self.roster.get(&worker).is_some_and(|known| known.is_quarantined(issued.engine))
            });
            if is_quarantined || is_paused || tally.vacant_seats() == 0 || !tally.may_ask(&worker) {
                if !tally.ballots().contains_key(&worker) {
                    tally.dismiss(replica.number);
                    self.outputs.push_back(Output::Cancel { worker, replica: *replica });
                }
                continue;
            }
            let Some(weight) = self.jobs.resume_lease(replica, now_ms) else { continue };
            self.begin_lease(*replica, &worker, weight);
            self.schedule.seated(worker, task_of(replica), &self.roster);
        }
    }

    /// Ends all leases of a worker that has left or reconnected. The worker may get the same replicas again.
    pub(super) fn free_leases_of(&mut self, worker: NodeId, now_ms: u64) {
        self.jobs.inquiries.release(worker);
        for replica in self.roster.leases(&worker) {
            let task = task_of(&replica);
            if let Some(tally) = self.jobs.tally_mut(task) {
                tally.interrupt(replica.number);
            }
            self.end_lease(&replica, &worker);
            self.evaluate(task, now_ms);
        }
    }

    /// Cancels a worker's leases on one engine. Their ballots still count if they arrive, but are not
    /// awaited.
    pub(super) fn free_leases_on(&mut self, worker: NodeId, engine: Engine, now_ms: u64) {
        for replica in self.roster.leases(&worker) {
            let issued = self.jobs.tally(task_of(&replica)).and_then(|tally| tally.replica(replica.number));
            let is_screening = self.jobs.get(&replica.job).is_some_and(Job::is_screening);
            if issued.is_some_and(|issued| issued.engine == engine) && !is_screening {
                self.revoke_lease(replica, worker, now_ms);
            }
        }
    }

    pub(super) fn on_lease_timer(&mut self, end: LeaseTimer, now_ms: u64) {
        if let Some((replica, worker)) = self.jobs.on_lease_timer(end, now_ms) {
            self.revoke_lease(replica, worker, now_ms);
        }
    }

    /// Cancels the job's stragglers, so that other workers take their seats.
    pub(super) fn on_straggler_timer(&mut self, job: JobId, now_ms: u64) {
        for (replica, worker) in self.jobs.stragglers(job, &self.roster, now_ms) {
            if let Some(tally) = self.jobs.tally_mut(task_of(&replica)) {
                tally.note_expired(worker);
            }
            self.revoke_lease(replica, worker, now_ms);
        }
    }

    /// In a closed electorate, abandons the seats that no known worker can take. Abandoning a trial may start
    /// another trial or open a seat for computing, hence the loop.
    fn give_up_unfillable(&mut self, now_ms: u64) {
        for _ in 0..STEPS_MAX {
            if !self.schedule.has_rechecks() {
                return;
            }
            for task in self.schedule.take_unfillable(&self.jobs, &self.roster) {
                self.give_up_seats(task, now_ms);
            }
        }
    }

    fn give_up_seats(&mut self, task: TaskKey, now_ms: u64) {
        if self.jobs.inquiries.holds_task(task) {
            return self.jobs.remove_vacancy(task);
        }
        let Some(tally) = self.jobs.tally_mut(task) else { return };
        let is_answered = tally.outstanding().next().is_none();
        if !tally.is_open() {
            if is_answered {
                self.lose_outcome(task);
            }
            // An outstanding replica may still deliver the outcome.
            return self.jobs.remove_vacancy(task);
        }
        if let Some(prover) = tally.trial().map(|trial| trial.order.prover) {
            return self.give_up_trial(task, prover, now_ms);
        }
        tally.give_up_vacant_seats();
        let is_won = matches!(tally.count(), CountResult::Won(_));
        if is_answered && !is_won {
            let verdict = tally.exhausted_verdict();
            self.exhaust(task, verdict);
            return self.end_if_done(task.job);
        }
        self.jobs.remove_vacancy(task);
        if is_won {
            self.evaluate(task, now_ms);
        }
    }
}
