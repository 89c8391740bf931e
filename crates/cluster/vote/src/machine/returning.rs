//! Gives a worker its replicas back after its own absence or a change of the leader.
//!
//! A worker that leaves keeps a *claim* to each of its replicas. When it returns, it gets those back before any new task,
//! so it cannot collect seats by leaving and returning. A new leader knows no claims, and takes over the leases for which
//! a worker shows a [`Ticket`].

use std::{collections::BTreeSet, sync::Arc};

use job::task::Weight;
use wire::{ballot::ReplicaId, identity::NodeId, ids::JobId, ticket::Ticket};

use super::Machine;
use crate::{
    dispatch,
    input::{Output, TaskKey},
    jobs::{Job, task_of},
    tally::{Interruption, IssuedReplica, Tally, WorkerLoss},
};

/// A worker that has given up this many open tasks gets no further tickets. It could otherwise fail task after task, and
/// show a later leader the ticket that suits its partners.
const OPEN_FORFEITS_MAX: usize = 2;

/// A new leader deals heavy tasks when no further worker has returned for this time.
const ROLL_CALL_QUIET_MS: u64 = 3000;
/// It waits this long for the first, which is longer than a worker waits between two attempts to connect.
const ROLL_CALL_FIRST_MS: u64 = 15_000;
/// It waits at most this long in all. Tens of thousands of workers need that time to connect.
const ROLL_CALL_MS_MAX: u64 = 120_000;

/// The time in which a new leader hears from its workers. If it dealt at once, it would give running tasks to others.
#[derive(Debug)]
pub(super) struct RollCall {
    jobs: Vec<JobId>,
    missing: BTreeSet<NodeId>,
    pub(super) ends_ms: u64,
    ends_ms_max: u64,
}

impl RollCall {
    /// The number of other workers that are not back yet.
    fn missing_besides(&self, worker: &NodeId) -> u32 {
        let others = self.missing.len() - usize::from(self.missing.contains(worker));
        u32::try_from(others).unwrap_or(u32::MAX)
    }
}

/// How a worker's leases come to an end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Departure {
    /// The worker has said goodbye, or has connected again.
    Orderly,
    /// The worker has fallen silent, or its connection has broken.
    Abrupt,
}

impl Machine {
    /// Holds back the heavy tasks of the jobs that a new leader has taken over.
    pub(super) fn begin_roll_call(&mut self) {
        let members = self.state.members();
        let missing: BTreeSet<NodeId> =
            members.workers.keys().filter(|id| !members.unlisted.contains(id)).copied().collect();
        if missing.is_empty() || self.config.electorate_closed {
            return;
        }
        let jobs: Vec<JobId> =
            self.jobs.iter().filter(|(_, job)| job.has_heavy_tasks_next()).map(|(id, _)| id).collect();
        for id in &jobs {
            if let Some(job) = self.jobs.get_mut(id) {
                job.is_held = true;
            }
        }
        let ends_ms = self.now_ms + ROLL_CALL_FIRST_MS;
        let ends_ms_max = self.now_ms + ROLL_CALL_MS_MAX;
        self.roll_call = (!jobs.is_empty()).then_some(RollCall { jobs, missing, ends_ms, ends_ms_max });
    }

    pub(super) fn answer_roll_call(&mut self, worker: &NodeId) {
        let Some(roll_call) = &mut self.roll_call else { return };
        // Only a worker that was missing prolongs the wait.
        let limit_ms =
            if roll_call.missing.remove(worker) { roll_call.ends_ms_max } else { roll_call.ends_ms };
        roll_call.ends_ms = limit_ms.min(self.now_ms + ROLL_CALL_QUIET_MS);
        if roll_call.missing.is_empty() {
            self.end_roll_call();
        }
    }

    pub(super) fn end_roll_call(&mut self) {
        for id in self.roll_call.take().map_or_default(|roll_call| roll_call.jobs) {
            if let Some(job) = self.jobs.get_mut(&id) {
                job.is_held = false;
            }
            self.schedule.add(id, &self.jobs);
        }
    }

    /// Turns all leases of a worker into claims.
    pub(super) fn interrupt_leases_of(&mut self, worker: NodeId, departure: Departure) {
        self.jobs.inquiries.release(worker);
        let is_proven = self.standing(&worker).is_some_and(|standing| standing.ballots > 0);
        let loss = if is_proven { WorkerLoss::Proven } else { WorkerLoss::Unproven };
        for replica in self.roster.leases(&worker) {
            let interruption = Interruption {
                since_ms: self.now_ms,
                awaited_until_ms: self.patience(&replica),
                loss: (departure == Departure::Abrupt).then_some(loss),
            };
            self.interrupt(worker, replica, interruption);
            self.roster.add_claim(&worker, replica);
            self.evaluate(task_of(&replica), self.now_ms);
        }
    }

    fn patience(&self, replica: &ReplicaId) -> Option<u64> {
        let job = self.jobs.get(&replica.job).filter(|_| self.config.reviews_progress)?;
        let tally = job.tally(replica.index)?;
        job.patience(tally, tally.replica(replica.number)?, self.now_ms)
    }

    pub(super) fn interrupt(&mut self, worker: NodeId, replica: ReplicaId, interruption: Interruption) {
        self.end_lease(&replica, &worker);
        if let Some(tally) = self.jobs.tally_mut(task_of(&replica)) {
            tally.interrupt(replica.number, interruption);
        }
    }

    /// Counts a death in each replica that the worker had when it crashed.
    pub(super) fn note_deaths(&mut self, worker: NodeId) {
        for replica in self.roster.claims(&worker) {
            let tally = self.jobs.leased_tally(&worker, &replica).ok().filter(|tally| tally.is_open());
            if let Some(reason) = tally.and_then(|tally| tally.note_death(replica.number)) {
                self.fail_replica(worker, replica, &reason);
            }
        }
    }

    /// Reinstates the leases of replicas that a worker is still computing, and cancels the superfluous ones.
    pub(super) fn resume_leases(&mut self, worker: NodeId, running: &[ReplicaId]) {
        for replica in running {
            if self.may_resume(&worker, replica) {
                self.jobs.resume_lease(replica, self.now_ms);
                self.begin_lease(*replica, &worker);
                self.note_seated(worker, task_of(replica));
            } else {
                self.dismiss(worker, *replica);
            }
        }
    }

    fn may_resume(&self, id: &NodeId, replica: &ReplicaId) -> bool {
        let Some(job) = self.jobs.get(&replica.job).filter(|job| !job.is_paused) else { return false };
        let Some(tally) = job.tally(replica.index).filter(|tally| tally.terms().id == replica.task) else {
            return false;
        };
        let is_usable = |issued: &IssuedReplica| {
            issued.worker == *id
                && self.roster.get(id).is_some_and(|worker| !worker.is_quarantined(issued.engine))
        };
        !self.jobs.inquiries.holds_task(task_of(replica))
            && tally.replica(replica.number).is_some_and(is_usable)
            && tally.may_resume(replica.number)
    }

    /// Tells a worker to drop a replica, unless that is under lease or has a ballot in its tally.
    fn dismiss(&mut self, worker: NodeId, replica: ReplicaId) {
        let is_paused = self.jobs.get(&replica.job).is_some_and(|job| job.is_paused);
        if let Ok(tally) = self.jobs.leased_tally(&worker, &replica) {
            if tally.is_outstanding(replica.number) || tally.ballots().contains_key(&worker) {
                return;
            }
            if !is_paused && tally.replica(replica.number).is_some_and(IssuedReplica::is_interrupted) {
                tally.end_lease(replica.number);
                self.evaluate(task_of(&replica), self.now_ms);
            }
        }
        self.outputs.push_back(Output::Cancel { worker, replica });
    }

    fn note_seated(&mut self, worker: NodeId, task: TaskKey) {
        self.schedule.seated(worker, task, &self.roster);
        self.evaluate(task, self.now_ms);
    }

    /// Leases their interrupted replicas to the workers that are back, and are not computing them.
    pub(super) fn honour_claims(&mut self) {
        for (worker, claims) in self.roster.take_due_claims() {
            for replica in claims {
                self.honour_claim(worker, replica);
            }
        }
    }

    fn honour_claim(&mut self, id: NodeId, replica: ReplicaId) {
        let task = task_of(&replica);
        // A paused job hands out its claims again when it is resumed.
        let Some(job) = self.jobs.get(&replica.job).filter(|job| !job.is_paused) else { return };
        let Some(tally) = job.tally(replica.index).filter(|tally| tally.terms().id == replica.task) else {
            return;
        };
        let Some(issued) = tally.replica(replica.number).filter(|issued| issued.is_interrupted()) else {
            return;
        };
        if !tally.is_open() && tally.vacant_seats() == 0 {
            return self.dismiss(id, replica);
        }
        let placement = issued.placement();
        let fits = self.roster.get(&id).is_some_and(|worker| {
            worker.operator == issued.operator && dispatch::can_take(tally, worker, &placement)
        });
        if fits && self.may_resume(&id, &replica) {
            self.grant(id, task, placement);
            return self.note_seated(id, task);
        }
        if let Some(tally) = self.jobs.tally_mut(task) {
            tally.forfeit(replica.number);
        }
        self.note_forfeit(id, task);
        self.evaluate(task, self.now_ms);
    }

    /// Takes over the leases of earlier leaders that a worker proves, and tells it to drop its other tickets. A ticket
    /// counts only if `is_first_join`, so that no worker can keep one back until it suits it. The replicas in `resumes` have
    /// been answered already.
    pub(super) fn redeem_tickets(
        &mut self,
        worker: NodeId,
        tickets: &[Ticket],
        is_first_join: bool,
        resumes: &[ReplicaId],
    ) {
        for ticket in tickets {
            let replica = ticket.replica;
            match self.jobs.leased_tally(&worker, &replica) {
                Ok(tally) if tally.replica(replica.number).is_some_and(IssuedReplica::is_interrupted) => {
                    continue;
                }
                Err(_) if is_first_join => self.adopt(worker, ticket),
                Ok(_) | Err(_) => {}
            }
            if !resumes.contains(&replica) {
                self.dismiss(worker, replica);
            }
        }
    }

    fn adopt(&mut self, id: NodeId, ticket: &Ticket) {
        let task = task_of(&ticket.replica);
        let electors = self.roster.electors();
        let Some(job) = self.jobs.get_mut(&task.job).filter(|job| !job.is_paused && !job.is_screening())
        else {
            return;
        };
        job.reopen(&ticket.replica, electors, self.now_ms);
        let Some(tally) = self.jobs.tally(task).filter(|tally| tally.terms().id == ticket.replica.task)
        else {
            return;
        };
        let Some(worker) = self.roster.get(&id) else { return };
        let missing = self.roll_call.as_ref().map_or(0, |roll_call| roll_call.missing_besides(&id));
        let expected = electors.saturating_add(missing);
        let placement = dispatch::place_as_before(tally, &id, worker, ticket, expected);
        if let Some(placement) = placement.filter(|_| !self.jobs.inquiries.holds_task(task)) {
            let operator = Arc::clone(&worker.operator);
            let now_ms = self.now_ms;
            let adopt = |tally: &mut Tally| tally.adopt(id, operator, placement, ticket.seat, now_ms);
            self.lease_with(id, task, adopt);
        }
        self.note_seated(id, task);
    }

    /// Notes that a worker has given up its seat in a task, for which it may still have a ticket.
    pub(super) fn note_forfeit(&mut self, worker: NodeId, task: TaskKey) {
        let is_ticketed = self.jobs.tally(task).is_some_and(|tally| tally.terms().weight == Weight::Heavy);
        if is_ticketed
            && self.earns_tickets(&worker)
            && let Some(forfeits) = self.roster.forfeits_mut(&worker)
        {
            forfeits.push(task);
        }
    }

    /// Returns whether the worker's next heavy lease comes with a ticket.
    pub(super) fn earns_tickets(&mut self, worker: &NodeId) -> bool {
        let Some(forfeits) = self.roster.forfeits_mut(worker) else { return false };
        forfeits.retain(|task| self.jobs.tally(*task).is_some_and(Tally::is_open));
        forfeits.len() < OPEN_FORFEITS_MAX
    }

    /// Gives the workers of a resumed job the claims to the replicas that its pause has interrupted.
    pub(super) fn renew_claims(&mut self, id: JobId) {
        for (index, tally) in self.jobs.get(&id).into_iter().flat_map(Job::open_tallies) {
            for (number, issued) in tally.numbered().filter(|(_, issued)| issued.is_interrupted()) {
                let replica = ReplicaId { job: id, index, task: tally.terms().id, number };
                self.roster.add_claim(&issued.worker, replica);
            }
        }
    }
}
