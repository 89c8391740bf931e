//! Simulates how a worker reacts to messages and timers: it accepts leases, computes, casts ballots, applies
//! corrections, and misbehaves as its scenario prescribes.

use driver::{Decider, Orders};
use wire::{ballot::ReplicaId, bundle::Said};

use super::{
    Eavesdroppers, World,
    message::{CoordinatorSays, Event, Work, WorkerSays},
    worker::{Answer, Key, Stored, Worker, task_of},
};
use crate::{behaviour::Behaviour, invariants::TaskKey, values};

/// The compute time that every worker reports.
const COMPUTE_US: u64 = 10;
/// The base-2 logarithm of the maximum number of leases that a worker computes and reports as one batch.
const RUN_LOG2_MAX: u64 = 6;

impl<D: Decider> World<D> {
    /// Handles a message from the coordinator on the worker's current session.
    pub(super) fn obey_coordinator(&mut self, number: u32, session: u64, message: CoordinatorSays) {
        let worker = &mut self.workers[number as usize];
        if worker.stalled_until_us > self.network.now_us() {
            // A stalled worker reads the message when it resumes.
            let event = Event::ToWorker { worker: number, session, message };
            return self.network.plan(worker.stalled_until_us, event);
        }
        match message {
            CoordinatorSays::Orders(orders) => self.obey_orders(number, *orders),
            CoordinatorSays::Fetch { job, index, digest } => {
                let stored = worker.stored.get(&(values::job_number(job), index));
                let holds = stored.is_some_and(|stored| stored.digest == digest);
                let given = holds && worker.member.behaviour != Behaviour::Withholds;
                worker.voice.say(WorkerSays::Outcome { job, index, given });
            }
            CoordinatorSays::Obtain { job, index, outcome } => self.prove(number, (job, index), outcome),
        }
    }

    fn obey_orders(&mut self, number: u32, orders: Orders<Work>) {
        let Orders { leases, cancels, counted, corrections } = orders;
        let leases: Vec<Work> = leases.into_iter().filter(|work| self.takes(number, work)).collect();
        if !leases.is_empty() {
            if self.workers[number as usize].member.behaviour != Behaviour::Pretends {
                self.compute(number, &leases);
            }
            self.plan_beat(number);
        }
        let worker = &mut self.workers[number as usize];
        for replica in cancels {
            worker.under_way.remove(&Key::of(&replica));
            worker.forget_answer(&replica);
        }
        for replica in counted {
            worker.forget_answer(&replica);
        }
        if !worker.member.obeys {
            return;
        }
        for (replica, accepted) in corrections {
            worker.stored.insert(task_of(&replica), Stored { digest: accepted, corrected: true });
            worker.voice.say(WorkerSays::Corrected(replica, accepted));
        }
    }

    /// Offers a lease to a worker. Returns whether the worker accepted it and did not already have it.
    fn takes(&mut self, number: u32, work: &Work) -> bool {
        let worker = &mut self.workers[number as usize];
        if worker.conduct.is_silent {
            return false;
        }
        if worker.member.behaviour == Behaviour::Fails {
            worker.voice.say(WorkerSays::Failed(work.replica));
            return false;
        }
        worker.under_way.insert(Key::of(&work.replica), *work).is_none()
    }

    /// Schedules the completion of leases in batches of random size, as a real worker batches light tasks.
    fn compute(&mut self, number: u32, mut leases: &[Work]) {
        let Worker { life, conduct, .. } = self.workers[number as usize];
        let delay_us = u64::try_from(conduct.delay.as_micros()).unwrap_or(u64::MAX);
        let (shortest_us, longest_us) = self.scenario.compute_us;
        while !leases.is_empty() {
            let length = 1 << self.chance.among(0..=RUN_LOG2_MAX);
            let (run, rest) = leases.split_at(leases.len().min(length));
            let at_us = self.network.now_us() + delay_us + self.chance.among(shortest_us..=longest_us);
            self.network.plan(at_us, Event::Computed { worker: number, life, run: run.to_vec() });
            leases = rest;
        }
    }

    pub(super) fn computed(&mut self, number: u32, life: u32, run: Vec<Work>) {
        let worker = &self.workers[number as usize];
        if worker.life != life {
            return;
        }
        if worker.stalled_until_us > self.network.now_us() {
            return self.network.plan(worker.stalled_until_us, Event::Computed { worker: number, life, run });
        }
        let mut again = Vec::new();
        for work in run {
            if !self.workers[number as usize].under_way.contains_key(&Key::of(&work.replica)) {
                continue;
            }
            match self.answer(number, work) {
                Some(answer) => self.keep_and_say(number, answer),
                None => again.push(work),
            }
        }
        self.compute(number, &again);
    }

    /// Computes a worker's answer for a replica. Returns `None` while a copying worker has no ballot to copy.
    fn answer(&mut self, number: u32, work: Work) -> Option<Answer> {
        if let Some(test) = &work.audit {
            return Some(self.audit(number, work, test));
        }
        let truth = values::truth(work.replica.task);
        let wrong = |liar| values::lie(work.replica.task, liar);
        let worker = &self.workers[number as usize];
        let (digest, contradiction) = match worker.member.behaviour {
            Behaviour::Drill(_) => {
                let others = worker.stored.len() as u64;
                let lies = worker.conduct.lies_about(&work.replica.task, work.formula, others);
                let contradiction = worker.conduct.equivocates.then(|| wrong(number + 1));
                (if lies { wrong(number + 1) } else { truth }, contradiction)
            }
            Behaviour::Forges => (wrong(number + 1), None),
            Behaviour::LiesTogether => (wrong(0), None),
            Behaviour::Mixes if self.chance.happens(300_000) => (wrong(number + 1), None),
            Behaviour::Copies => (*self.overheard.get(&TaskKey::of(&work.replica))?, None),
            _ => (truth, None),
        };
        Some(Answer { work, digest, contradiction })
    }

    fn keep_and_say(&mut self, number: u32, answer: Answer) {
        let worker = &mut self.workers[number as usize];
        let replica = answer.work.replica;
        worker.under_way.remove(&Key::of(&replica));
        if answer.work.audit.is_none() {
            worker.store(task_of(&replica), answer.digest);
        }
        // A forgery closes the connection. Resending it on reconnection would lock the forger out forever.
        if worker.member.behaviour != Behaviour::Forges {
            worker.uncounted.insert(Key::of(&replica), answer);
        }
        self.cast(number, answer);
    }

    /// Queues the ballots for an answer.
    pub(super) fn cast(&mut self, number: u32, answer: Answer) {
        let voter = match self.workers[number as usize].member.behaviour {
            Behaviour::Forges => {
                let members = self.workers.len() as u64;
                u32::try_from(self.chance.among(0..=members - 1)).unwrap_or(number)
            }
            _ => number,
        };
        if self.eavesdroppers > Eavesdroppers::Nobody && answer.work.audit.is_none() {
            self.overheard.entry(TaskKey::of(&answer.work.replica)).or_insert(answer.digest);
        }
        let worker = &mut self.workers[number as usize];
        for digest in std::iter::once(answer.digest).chain(answer.contradiction) {
            let ballot = worker.ballot(voter, &answer.work, digest);
            worker.voice.cast(Said { ballot, outcome: None, compute_us: COMPUTE_US });
        }
    }

    /// Schedules the next heartbeat, at the failure detector's interval or else often enough to renew leases.
    /// A silent worker sends none.
    pub(super) fn plan_beat(&mut self, number: u32) {
        let worker = &mut self.workers[number as usize];
        if !worker.beats && !worker.conduct.is_silent {
            worker.beats = true;
            self.beats_planned += 1;
            let pause_ms = match self.scenario.rhythm {
                Some(rhythm) => rhythm.heartbeat_ms(),
                None => self.scenario.policy.lease_ms / 4,
            };
            let at_us = self.network.now_us() + pause_ms * 1000;
            self.network.plan(at_us, Event::Beat { worker: number, life: worker.life });
        }
    }

    /// Sends a heartbeat. Without failure detection, heartbeats stop when no replica is in progress.
    pub(super) fn beat(&mut self, number: u32, life: u32) {
        let worker = &mut self.workers[number as usize];
        if worker.life == life && worker.stalled_until_us > self.network.now_us() {
            return self.network.plan(worker.stalled_until_us, Event::Beat { worker: number, life });
        }
        self.beats_planned -= 1;
        if worker.life != life {
            return;
        }
        worker.beats = false;
        let is_watched = self.scenario.rhythm.is_some() && worker.session.is_some();
        let under_way: Vec<ReplicaId> = worker.replicas_under_way().collect();
        if is_watched || !under_way.is_empty() {
            worker.voice.say(WorkerSays::Beat(under_way));
            self.plan_beat(number);
        }
    }

    /// Resends all unconfirmed ballots after a reconnection.
    pub(super) fn cast_again(&mut self, number: u32) {
        let worker = &self.workers[number as usize];
        let uncounted: Vec<Answer> = worker.uncounted.values().copied().collect();
        for answer in uncounted {
            self.cast(number, answer);
        }
        if self.scenario.rhythm.is_some() {
            self.plan_beat(number);
        }
    }
}
