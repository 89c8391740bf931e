//! Simulates how a worker reacts to messages and timers: it accepts leases, computes, casts ballots, applies
//! corrections, and misbehaves as its scenario prescribes.

use driver::Orders;
use wire::{ballot::ReplicaId, bundle::BundleItem};

use super::{
    Eavesdroppers, World,
    message::{SimCoordinatorMessage, SimEvent, SimLease, SimWorkerMessage},
    worker::{CompactTaskKey, Key, SimAnswer, SimWorker, Stored},
};
use crate::{behaviour::Behaviour, decider::SimDecider, invariants::SimTaskKey, values};

/// The compute time that every worker reports.
const COMPUTE_US: u64 = 10;
/// The base-2 logarithm of the maximum number of leases that a worker computes and reports as one batch.
const RUN_LOG2_MAX: u64 = 6;

impl<D: SimDecider> World<D> {
    /// Handles a message from the coordinator on the worker's current session.
    pub(super) fn worker_receive(&mut self, number: u32, session: u64, message: SimCoordinatorMessage) {
        let worker = &mut self.workers[number as usize];
        if worker.stalled_until_us > self.network.now_us() {
            // A stalled worker reads the message when it resumes.
            let event = SimEvent::ToWorker { worker: number, session, message };
            return self.network.schedule(worker.stalled_until_us, event);
        }
        match message {
            SimCoordinatorMessage::Orders(orders) => self.execute_orders(number, *orders),
            SimCoordinatorMessage::Fetch { job, index, digest } => {
                let stored = worker.stored.get(&CompactTaskKey::new(job, index));
                let holds = stored.is_some_and(|stored| stored.digest == digest);
                let given = holds && worker.member.behaviour != Behaviour::Withholds;
                worker.outbox.push(SimWorkerMessage::Outcome { job, index, given });
            }
            SimCoordinatorMessage::FetchEvidence { job, index, outcome } => {
                self.prove(number, job, index, outcome);
            }
        }
    }

    fn execute_orders(&mut self, number: u32, orders: Orders<SimLease>) {
        let Orders { leases, cancels, counted, corrections, .. } = orders;
        let leases: Vec<SimLease> =
            leases.into_iter().filter(|work| self.accept_lease(number, work)).collect();
        if !leases.is_empty() {
            if self.workers[number as usize].member.behaviour != Behaviour::Pretends {
                self.compute(number, &leases);
            }
            self.schedule_heartbeat(number);
        }
        let worker = &mut self.workers[number as usize];
        for replica in cancels {
            worker.in_progress.remove(&Key::of(&replica));
            worker.forget_answer(&replica);
        }
        for replica in counted {
            worker.forget_answer(&replica);
        }
        if !worker.member.accepts_corrections {
            return;
        }
        for (replica, accepted) in corrections {
            worker.stored.insert(CompactTaskKey::of(&replica), Stored { digest: accepted, corrected: true });
            worker.outbox.push(SimWorkerMessage::Corrected(replica, accepted));
        }
    }

    /// Offers a lease to a worker. Returns whether the worker accepted it and did not already have it.
    fn accept_lease(&mut self, number: u32, work: &SimLease) -> bool {
        let worker = &mut self.workers[number as usize];
        if worker.drill.is_silent {
            return false;
        }
        if worker.member.behaviour == Behaviour::Fails {
            worker.outbox.push(SimWorkerMessage::Failed(work.replica));
            return false;
        }
        worker.in_progress.insert(Key::of(&work.replica), *work).is_none()
    }

    /// Schedules the completion of leases in batches of random size, as a real worker batches light tasks.
    fn compute(&mut self, number: u32, mut leases: &[SimLease]) {
        let SimWorker { incarnation, drill, .. } = self.workers[number as usize];
        let delay_us = u64::try_from(drill.delay.as_micros()).unwrap_or(u64::MAX);
        let (shortest_us, longest_us) = self.scenario.compute_us;
        while !leases.is_empty() {
            let length = 1 << self.rng.in_range(0..=RUN_LOG2_MAX);
            let (run, rest) = leases.split_at(leases.len().min(length));
            let at_us = self.network.now_us() + delay_us + self.rng.in_range(shortest_us..=longest_us);
            self.network
                .schedule(at_us, SimEvent::Computed { worker: number, incarnation, run: run.to_vec() });
            leases = rest;
        }
    }

    pub(super) fn computed(&mut self, number: u32, incarnation: u32, run: Vec<SimLease>) {
        let worker = &self.workers[number as usize];
        if worker.incarnation != incarnation {
            return;
        }
        if worker.stalled_until_us > self.network.now_us() {
            return self
                .network
                .schedule(worker.stalled_until_us, SimEvent::Computed { worker: number, incarnation, run });
        }
        let mut again = Vec::new();
        for work in run {
            if !self.workers[number as usize].in_progress.contains_key(&Key::of(&work.replica)) {
                continue;
            }
            match self.answer(number, work) {
                Some(answer) => self.store_and_cast(number, answer),
                None => again.push(work),
            }
        }
        self.compute(number, &again);
    }

    /// Computes a worker's answer for a replica. Returns `None` while a copying worker has no ballot to copy.
    fn answer(&mut self, number: u32, work: SimLease) -> Option<SimAnswer> {
        if let Some(test) = &work.audit {
            return Some(self.audit(number, work, test));
        }
        let truth = values::truth(work.replica.task);
        let wrong = |liar| values::lie(work.replica.task, liar);
        let worker = &self.workers[number as usize];
        let (digest, contradiction) = match worker.member.behaviour {
            Behaviour::Drill(_) => {
                let others = worker.stored.len() as u64;
                let lies = worker.drill.lies_about(&work.replica.task, work.formula, others);
                let contradiction = worker.drill.equivocates.then(|| wrong(number + 1));
                (if lies { wrong(number + 1) } else { truth }, contradiction)
            }
            Behaviour::Forges => (wrong(number + 1), None),
            Behaviour::LiesTogether => (wrong(0), None),
            Behaviour::Mixes if self.rng.happens(300_000) => (wrong(number + 1), None),
            Behaviour::Copies => (*self.first_digests.get(&SimTaskKey::of(&work.replica))?, None),
            _ => (truth, None),
        };
        Some(SimAnswer { work, digest, contradiction })
    }

    fn store_and_cast(&mut self, number: u32, answer: SimAnswer) {
        let worker = &mut self.workers[number as usize];
        let replica = answer.work.replica;
        worker.in_progress.remove(&Key::of(&replica));
        if answer.work.audit.is_none() {
            worker.store(CompactTaskKey::of(&replica), answer.digest);
        }
        // A forgery closes the connection. Resending it on reconnection would lock the forger out forever.
        if worker.member.behaviour != Behaviour::Forges {
            worker.uncounted.insert(Key::of(&replica), answer);
        }
        self.cast(number, answer);
    }

    /// Queues the ballots for an answer.
    pub(super) fn cast(&mut self, number: u32, answer: SimAnswer) {
        let voter = match self.workers[number as usize].member.behaviour {
            Behaviour::Forges => {
                let members = self.workers.len() as u64;
                u32::try_from(self.rng.in_range(0..=members - 1)).unwrap_or(number)
            }
            _ => number,
        };
        if self.eavesdroppers > Eavesdroppers::Nobody && answer.work.audit.is_none() {
            self.first_digests.entry(SimTaskKey::of(&answer.work.replica)).or_insert(answer.digest);
        }
        let worker = &mut self.workers[number as usize];
        for digest in std::iter::once(answer.digest).chain(answer.contradiction) {
            let ballot = worker.ballot(voter, &answer.work, digest);
            worker.outbox.cast(BundleItem {
                ballot,
                outcome: None,
                compute_us: COMPUTE_US,
                unit: None,
                idle_card: None,
            });
        }
    }

    /// Schedules the next heartbeat, at the failure detector's interval or else often enough to renew leases.
    /// A silent worker sends none.
    pub(super) fn schedule_heartbeat(&mut self, number: u32) {
        let worker = &mut self.workers[number as usize];
        if !worker.heartbeat_scheduled && !worker.drill.is_silent {
            worker.heartbeat_scheduled = true;
            self.heartbeats_scheduled += 1;
            let interval_ms = match self.scenario.liveness {
                Some(liveness) => liveness.heartbeat_ms(),
                None => self.scenario.policy.lease_ms / 4,
            };
            let at_us = self.network.now_us() + interval_ms * 1000;
            self.network
                .schedule(at_us, SimEvent::Heartbeat { worker: number, incarnation: worker.incarnation });
        }
    }

    /// Sends a heartbeat. Without failure detection, heartbeats stop when no replica is in progress.
    pub(super) fn send_heartbeat(&mut self, number: u32, incarnation: u32) {
        let worker = &mut self.workers[number as usize];
        if worker.incarnation == incarnation && worker.stalled_until_us > self.network.now_us() {
            return self
                .network
                .schedule(worker.stalled_until_us, SimEvent::Heartbeat { worker: number, incarnation });
        }
        self.heartbeats_scheduled -= 1;
        if worker.incarnation != incarnation {
            return;
        }
        worker.heartbeat_scheduled = false;
        let is_watched = self.scenario.liveness.is_some() && worker.session.is_some();
        let in_progress: Vec<ReplicaId> = worker.replicas_in_progress().collect();
        if is_watched || !in_progress.is_empty() {
            worker.outbox.push(SimWorkerMessage::Heartbeat(in_progress));
            self.schedule_heartbeat(number);
        }
    }

    /// Resends all unconfirmed ballots after a reconnection.
    pub(super) fn resend_ballots(&mut self, number: u32) {
        let worker = &self.workers[number as usize];
        let uncounted: Vec<SimAnswer> = worker.uncounted.values().copied().collect();
        for answer in uncounted {
            self.cast(number, answer);
        }
        if self.scenario.liveness.is_some() {
            self.schedule_heartbeat(number);
        }
    }
}
