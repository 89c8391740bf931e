//! Grants the leases that the schedule assigns, and updates a tally when one of its leases is renewed, expires
//! or ends.

use std::sync::Arc;

use job::task::Weight;
use wire::{ballot::ReplicaId, domain::Engine, identity::NodeId, ids::JobId};

use super::{Machine, charging::Usage};
use crate::{
    input::{Output, Rejected, TaskKey},
    jobs::{Job, LeaseTimer, task_of},
    roster::Worker,
    schedule::{Assignment, Next},
    tally::{CountResult, Interruption, IssuedReplica, Lapse, Placement, Tally},
};

/// The maximum number of scheduling steps per input. Remaining work continues at the next wake-up.
const STEPS_MAX: usize = 4096;

impl Machine {
    /// Leases one replica at a time to workers with free capacity, in random order, until nothing fits.
    /// Returns `true` if the step limit was reached first.
    pub(super) fn grant_leases(&mut self, now_ms: u64) -> bool {
        if self.is_leasing {
            self.honour_claims();
        }
        self.schedule.sync_capacity(&mut self.roster);
        if !self.is_leasing {
            return false;
        }
        self.schedule.begin(&self.jobs);
        for _ in 0..STEPS_MAX {
            match self.schedule.next(&mut self.jobs, &self.roster, now_ms) {
                Next::Assign(assignment) => self.assign(assignment),
                Next::Recheck(task) => self.recheck(task),
                Next::Continue => {}
                Next::Done => {
                    self.give_up_unfillable(now_ms);
                    return false;
                }
            }
        }
        true
    }

    fn assign(&mut self, assignment: Assignment) {
        let Assignment { worker, task, placement, keeps_searching } = assignment;
        self.grant(worker, task, placement);
        self.schedule.assigned(worker, task, keeps_searching, &mut self.jobs, &self.roster);
    }

    /// Evaluates a task that has waited for certain workers, if it is still open.
    pub(super) fn recheck(&mut self, task: TaskKey) {
        if self.jobs.tally(task).is_some_and(Tally::is_open) {
            self.evaluate(task, self.now_ms);
        }
    }

    /// Leases a replica to a worker, in a seat that the tally chooses.
    pub(super) fn grant(&mut self, worker: NodeId, task: TaskKey, placement: Placement) {
        let Some(operator) = self.roster.get(&worker).map(|known| Arc::clone(&known.operator)) else {
            return;
        };
        let now_ms = self.now_ms;
        self.lease_with(worker, task, |tally| tally.lease(worker, operator, placement, now_ms));
    }

    /// Has `grant` lease a replica in the task's tally, then sends the lease and charges for it.
    pub(super) fn lease_with(
        &mut self,
        worker: NodeId,
        task: TaskKey,
        grant: impl FnOnce(&mut Tally) -> u32,
    ) {
        let Some(replica) = self.jobs.lease(task, grant) else { return };
        self.send_lease(worker, replica);
        self.begin_lease(replica, &worker);
        self.charge(&replica, Usage::Leased, self.now_ms);
    }

    pub(super) fn send_lease(&mut self, worker: NodeId, replica: ReplicaId) {
        let Some(job) = self.jobs.get(&replica.job) else { return };
        let Some(tally) = job.tally(replica.index) else { return };
        let Some(&IssuedReplica { engine, formula, audit, seat, .. }) = tally.replica(replica.number) else {
            return;
        };
        let rules = tally.rules();
        let lease_ms = rules.lease_ms;
        let quorum = rules.acceptance.quorum;
        let witness = audit.is_none() && tally.wants_witness(formula);
        let may_use_card_without_kernel = tally.terms().shares_card
            && !tally.terms().engines.contains(&Engine::Gpu)
            && audit.is_none()
            && self.roster.get(&worker).is_some_and(|known| known.card_slots.exist());
        let cpu_suffices = (engine == Engine::Gpu || may_use_card_without_kernel) && !tally.may_need_gpu();
        // A new leader abandons the questions, and addresses the tasks of a screening by itself.
        let outlasts_leader = tally.terms().weight == Weight::Heavy
            && tally.is_open()
            && audit.is_none()
            && !job.is_question()
            && !job.is_screening();
        let ticket_seat = (outlasts_leader && self.earns_tickets(&worker)).then_some(seat);
        self.outputs.push_back(Output::Lease {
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
        });
    }

    /// Adds a lease that its tally has granted to the roster.
    pub(super) fn begin_lease(&mut self, replica: ReplicaId, worker: &NodeId) {
        let Some(tally) = self.jobs.tally(task_of(&replica)) else { return };
        self.roster.add_lease(worker, replica, tally.terms().weight);
        let computed = tally.replica(replica.number).filter(|issued| issued.audit.is_none());
        if let Some(issued) = computed {
            self.roster.put_on_card(worker, replica, tally.terms(), issued.engine);
        }
        if self.config.reviews_progress {
            self.jobs.plan_review(replica.job, self.now_ms);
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

    /// Pauses or resumes a job. A worker that has room when the job is resumed gets its replica again.
    pub(super) fn set_paused(&mut self, id: JobId, is_paused: bool, now_ms: u64) -> Result<(), Rejected> {
        let job = self.jobs.get_mut(&id).ok_or(Rejected::UnknownJob(id))?;
        job.is_paused = is_paused;
        if job.is_screening() {
            // Its workers keep their leases, and are told to rest.
            return Ok(());
        }
        if !is_paused {
            self.renew_claims(id);
            self.schedule.add(id, &self.jobs);
            return Ok(());
        }
        let mut leases = Vec::new();
        for (index, tally) in job.open_tallies() {
            for (number, issued) in tally.outstanding() {
                leases.push((ReplicaId { job: id, index, task: tally.terms().id, number }, issued.worker));
            }
        }
        for (replica, worker) in leases {
            self.interrupt(worker, replica, Interruption::by_leader(now_ms));
            self.outputs.push_back(Output::Cancel { worker, replica });
            self.evaluate(task_of(&replica), now_ms);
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

    pub(super) fn heartbeat(
        &mut self,
        worker: NodeId,
        in_progress: &[(ReplicaId, u16)],
        now_ms: u64,
    ) -> Result<(), Rejected> {
        self.check_known(&worker)?;
        for (replica, permille) in in_progress {
            let Ok(tally) = self.jobs.leased_tally(&worker, replica) else { continue };
            let is_changed = tally.renew(replica.number, *permille, now_ms);
            let running = tally.replica(replica.number).filter(|issued| issued.is_leased());
            let heavy_ms =
                running.filter(|_| tally.terms().weight == Weight::Heavy).map(|issued| issued.age_ms(now_ms));
            if let Some(heavy_ms) = heavy_ms {
                self.note_running(replica.job, heavy_ms);
            }
            if is_changed {
                self.evaluate(task_of(replica), now_ms);
            }
            self.charge(replica, Usage::Running, now_ms);
        }
        self.on_worker_message(worker, now_ms);
        self.roster.pace(worker, now_ms, &mut self.outputs);
        Ok(())
    }

    /// Notes the age of a heavy replica. The first long one offers the job's speculative tasks to idle workers.
    fn note_running(&mut self, id: JobId, age_ms: u64) {
        let Some(job) = self.jobs.get_mut(&id) else { return };
        let leasable_end = job.leasable_end();
        job.durations.note_running(age_ms);
        if job.leasable_end() > leasable_end {
            self.schedule.add(id, &self.jobs);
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

    /// Gives company to a replica whose lease has expired. Its worker keeps the replica, and is sent the lease again in
    /// case it has lost it.
    pub(super) fn on_lease_timer(&mut self, end: LeaseTimer, now_ms: u64) {
        let Some((replica, worker)) = self.jobs.on_lease_timer(end, &self.roster, now_ms) else { return };
        let task = task_of(&replica);
        let is_alive = self.roster.get(&worker).is_some_and(Worker::is_alive);
        let takes_leases = self.roster.get(&worker).is_some_and(Worker::takes_leases);
        let Some(tally) = self.jobs.tally_mut(task) else { return };
        let is_needed = tally.decision().is_none_or(|decision| decision.rerun && !decision.held);
        if !is_needed {
            return self.revoke_lease(replica, worker, now_ms);
        }
        if tally.lapse(replica.number, is_alive, now_ms) == Lapse::Failed {
            self.outputs.push_back(Output::Cancel { worker, replica });
            return self.fail_replica(
                worker,
                replica,
                "the worker was there, but never reported on the task",
            );
        }
        let expires_ms = now_ms + tally.rules().lease_ms;
        self.jobs.set_lease_timer(&replica, expires_ms);
        if takes_leases {
            self.send_lease(worker, replica);
        }
        self.evaluate(task, now_ms);
    }

    /// Offers the seats of the job's late and absent workers to others.
    pub(super) fn on_review_timer(&mut self, job: JobId) {
        for task in self.jobs.review(job, &self.roster, self.now_ms) {
            self.recheck(task);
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
        if self.jobs.inquiries.holds_task(task) || self.is_speculative(task) {
            return self.jobs.remove_vacancy(task);
        }
        let Some(tally) = self.jobs.tally_mut(task) else { return };
        let is_answered = tally.outstanding().next().is_none();
        if !tally.is_open() {
            if is_answered {
                self.give_up_outcome(task);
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
