//! Runs one fleet from event to event until its job ends.

use std::{
    cmp::Reverse,
    collections::{BinaryHeap, VecDeque},
};

use driver::{Decider, Orders};
use vote::{Config, Continuity, Input, Machine};
use wire::{
    ballot::{AuthenticBallot, Ballot, SignedBallot},
    domain::{Engine, FailureDomain},
    identity::Signature,
    limits::TICKETS_MAX,
    topology::CoreTopology,
};

use super::{
    Conduct, FleetCounts, FleetPlan, FleetReport, colluders, invariants,
    leader::{self, DEVICE, FleetLeader, FleetLease, OPERATOR},
    worker::{FleetWorker, HeldReplica, ReplicaStage},
};
use crate::{
    invariants::Violation,
    options::Tactic,
    rng::{RngStream, SimRng},
    values,
};

/// A worker finds a new leader within this time.
const RECONNECT_MS_MAX: u64 = 10_000;
/// The leader's timers fire at most this many times between two heartbeats, which bounds the cost of a simulated hour.
const TICKS_PER_HEARTBEAT: u64 = 4;
/// An exponential time is drawn in steps of this fraction of its mean.
const STEPS_PER_MEAN: u32 = 64;
/// The progress at which a pretender stops.
const PRETENDED_PERMILLE: u16 = 990;

/// An event. Machines are named by their place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum FleetEvent {
    Arrives(usize),
    Departs(usize),
    Connects(usize),
    /// A replica may be computed.
    Computes(usize),
    Submission,
    Heartbeats,
    Election,
}

struct Fleet<'f, D> {
    plan: &'f FleetPlan,
    leader: FleetLeader<'f, D>,
    workers: Vec<FleetWorker>,
    /// The place of each identity.
    places: Vec<usize>,
    events: BinaryHeap<Reverse<(u64, FleetEvent)>>,
    /// What the workers have sent in this instant.
    inbox: VecDeque<Input>,
    rng: SimRng,
    now_ms: u64,
    counts: FleetCounts,
    work_us: u64,
    /// The work that the machines could have done while they were on.
    capacity_us: u64,
    /// The sum of the speeds of the slots that are on.
    speed_permille: u64,
    /// The first cancellation that was wrong. The fleet runs on, to show whether that ruins the job.
    wrong_cancellation: Option<Violation>,
}

/// Runs a fleet with the real machine.
#[must_use]
pub fn run_fleet(plan: &FleetPlan) -> FleetReport {
    run_fleet_with(plan, &Machine::new)
}

/// Runs a fleet whose leaders decide with what `make` builds.
pub fn run_fleet_with<D: Decider>(plan: &FleetPlan, make: &dyn Fn(Config, [u8; 32]) -> D) -> FleetReport {
    let mut fleet = Fleet {
        plan,
        leader: FleetLeader::new(plan, make),
        workers: (0..)
            .zip(&plan.machines)
            .map(|(number, machine)| FleetWorker::new(number, *machine))
            .collect(),
        places: (0..plan.machines.len()).collect(),
        events: BinaryHeap::new(),
        inbox: VecDeque::new(),
        rng: SimRng::new(plan.seed, RngStream::Workers),
        now_ms: 0,
        counts: FleetCounts::default(),
        work_us: 0,
        capacity_us: 0,
        speed_permille: 0,
        wrong_cancellation: None,
    };
    fleet.begin();
    let violation = fleet.run().err().or(fleet.wrong_cancellation.take());
    fleet.report(violation)
}

impl<D: Decider> Fleet<'_, D> {
    fn schedule(&mut self, after_ms: u64, event: FleetEvent) {
        self.events.push(Reverse((self.now_ms + after_ms, event)));
    }

    fn draw_exponential(&mut self, mean_ms: u64) -> u64 {
        let step_ms = mean_ms / u64::from(STEPS_PER_MEAN);
        let mut time_ms = self.rng.in_range(1..=step_ms.max(1));
        while !self.rng.happens(1_000_000 / STEPS_PER_MEAN) {
            time_ms += step_ms;
        }
        time_ms
    }

    fn begin(&mut self) {
        for (place, machine) in self.plan.machines.iter().enumerate() {
            // The first sound machines begin on, or the job could fail before the leader knows any of them.
            let is_needed = place < self.plan.policy.replicas as usize && machine.conduct == Conduct::Sound;
            let after_ms = match self.plan.churn.filter(|_| !is_needed) {
                Some(churn)
                    if self.rng.in_range(1..=churn.mean_on_ms + churn.mean_off_ms) > churn.mean_on_ms =>
                {
                    self.draw_exponential(churn.mean_off_ms)
                }
                _ => 0,
            };
            self.schedule(after_ms, FleetEvent::Arrives(place));
        }
        self.schedule(0, FleetEvent::Submission);
        self.schedule(self.plan.heartbeat_ms, FleetEvent::Heartbeats);
        if let Some(term_ms) = self.plan.term_ms {
            self.schedule(term_ms, FleetEvent::Election);
        }
    }

    fn run(&mut self) -> Result<(), Violation> {
        let tick_ms = self.plan.heartbeat_ms / TICKS_PER_HEARTBEAT;
        while self.counts.accepted + self.counts.unaccepted < self.plan.tasks.count {
            let Some(&Reverse((event_ms, event))) = self.events.peek() else { break };
            if event_ms > self.plan.horizon_ms {
                return invariants::check_end(self.leader.driver.machine());
            }
            let timeout_ms =
                self.leader.driver.next_timeout_ms().map(|at_ms| at_ms.next_multiple_of(tick_ms));
            if let Some(timeout_ms) = timeout_ms.filter(|timeout_ms| *timeout_ms < event_ms) {
                self.pass_until(timeout_ms.max(self.now_ms));
                self.leader.driver.handle_timeout(self.now_ms);
            } else {
                self.events.pop();
                self.pass_until(event_ms);
                self.handle(event)?;
            }
            self.exchange(None)?;
        }
        Ok(())
    }

    fn pass_until(&mut self, at_ms: u64) {
        self.capacity_us += (at_ms - self.now_ms) * self.speed_permille;
        self.now_ms = at_ms;
    }

    fn report(mut self, violation: Option<Violation>) -> FleetReport {
        for place in 0..self.workers.len() {
            self.advance(place);
        }
        #[expect(clippy::cast_precision_loss, reason = "the figures are only shown")]
        let ratio = |above: u64, below: u64| above as f64 / below.max(1) as f64;
        let once_us = self.plan.work_ms() * 1000;
        let quorum = f64::from(self.plan.policy.quorum);
        FleetReport {
            counts: self.counts,
            ended_ms: self.now_ms,
            computations: ratio(self.work_us, once_us),
            ideal_ms: quorum * ratio(once_us, self.capacity_us) * ratio(self.now_ms, 1),
            violation,
        }
    }

    /// Passes messages between the leader and the workers until none is left. `joined` is a place that has just connected.
    fn exchange(&mut self, mut joined: Option<usize>) -> Result<(), Violation> {
        loop {
            for (number, orders) in self.leader.finish_round(&mut self.counts, self.now_ms)?.0 {
                let place = self.places[number as usize];
                self.obey(place, orders, joined == Some(place));
            }
            joined = None;
            let Some(input) = self.inbox.pop_front() else { return Ok(()) };
            // A rejected input concerns a lease of an earlier leader.
            let _ = self.leader.driver.handle(input, self.now_ms);
        }
    }

    fn handle(&mut self, event: FleetEvent) -> Result<(), Violation> {
        match event {
            FleetEvent::Arrives(place) => {
                self.switch(place, true);
                if let Some(churn) = self.plan.churn {
                    let on_ms = self.draw_exponential(churn.mean_on_ms);
                    self.schedule(on_ms, FleetEvent::Departs(place));
                }
                self.compute(place);
                self.connect(place)?;
            }
            FleetEvent::Departs(place) => self.depart(place),
            FleetEvent::Connects(place) => self.connect(place)?,
            FleetEvent::Computes(place) => self.finish_computed(place),
            FleetEvent::Submission => self.inbox.push_back(self.leader.submission()),
            FleetEvent::Heartbeats => {
                for place in 0..self.workers.len() {
                    self.beat(place)?;
                }
                self.schedule(self.plan.heartbeat_ms, event);
            }
            FleetEvent::Election => {
                self.counts.elections += 1;
                self.leader.elect(self.now_ms)?;
                for place in 0..self.workers.len() {
                    self.workers[place].is_connected = false;
                    let after_ms = self.rng.in_range(1..=RECONNECT_MS_MAX);
                    self.schedule(after_ms, FleetEvent::Connects(place));
                }
                self.schedule(self.plan.term_ms.unwrap_or(self.plan.horizon_ms), event);
            }
        }
        Ok(())
    }

    fn advance(&mut self, place: usize) {
        let worker = &mut self.workers[place];
        if matches!(worker.machine.conduct, Conduct::Sound | Conduct::Lies) {
            self.work_us += worker.advance(self.now_ms);
        }
    }

    fn switch(&mut self, place: usize, is_on: bool) {
        self.advance(place);
        let worker = &mut self.workers[place];
        worker.is_on = is_on;
        let speed_permille = worker.machine.speed_permille * u64::from(self.plan.slots);
        self.speed_permille =
            if is_on { self.speed_permille + speed_permille } else { self.speed_permille - speed_permille };
    }

    fn depart(&mut self, place: usize) {
        let Some(churn) = self.plan.churn else { return };
        self.counts.departures += 1;
        self.switch(place, false);
        let sleeps = self.rng.happens(churn.sleep_per_million);
        let says_goodbye = !sleeps && self.rng.happens(500_000);
        let worker = &mut self.workers[place];
        if std::mem::take(&mut worker.is_connected) {
            let worker = values::node_id(worker.number);
            self.inbox.push_back(if says_goodbye {
                Input::WorkerLeft { worker }
            } else {
                Input::WorkerLost { worker }
            });
        }
        let may_be_replaced = churn.replaces_faulty || worker.machine.conduct == Conduct::Sound;
        if self.rng.happens(churn.for_good_per_million) && may_be_replaced {
            *worker = FleetWorker::new(u32::try_from(self.places.len()).unwrap_or(u32::MAX), worker.machine);
            self.places.push(place);
        } else if !sleeps {
            worker.stop(self.plan.is_resumable);
        }
        let off_ms = self.draw_exponential(churn.mean_off_ms);
        self.schedule(off_ms, FleetEvent::Arrives(place));
    }

    fn connect(&mut self, place: usize) -> Result<(), Violation> {
        let worker = &mut self.workers[place];
        if !worker.is_on || std::mem::replace(&mut worker.is_connected, true) {
            return Ok(());
        }
        let resumed = worker.held.values().filter(|held| held.stage != ReplicaStage::Stopped);
        let tickets = worker.held.values().filter_map(|held| held.ticket).take(TICKETS_MAX).collect();
        let joined = Input::WorkerJoined {
            worker: values::node_id(worker.number),
            operator: OPERATOR.to_owned(),
            engines: leader::engines(),
            slots: self.plan.slots,
            capabilities: job::task::worker_capabilities(&[]),
            resumes: resumed.map(|held| held.replica).collect(),
            units: Vec::new(),
            topology: CoreTopology::default(),
            continuity: Continuity { process: Some(worker.process), tickets, ..Continuity::default() },
        };
        self.leader.enrol(worker.number, self.now_ms);
        // A worker can always join.
        let _ = self.leader.driver.handle(joined, self.now_ms);
        let finished = self.workers[place].held.values().filter(|held| held.stage == ReplicaStage::Finished);
        for index in finished.map(|held| held.replica.index).collect::<Vec<_>>() {
            self.cast(place, index);
        }
        self.exchange(Some(place))
    }

    fn obey(&mut self, place: usize, orders: Orders<FleetLease>, has_just_joined: bool) {
        self.advance(place);
        let worker = &mut self.workers[place];
        let id = values::node_id(worker.number);
        let has_leases = !orders.leases.is_empty();
        for FleetLease { replica, formula, ticket } in orders.leases {
            if worker.machine.conduct == Conduct::Broken {
                self.counts.failures += 1;
                let reason = "its disk is full".to_owned();
                self.inbox.push_back(Input::ReplicaFailed {
                    worker: id,
                    replica,
                    reason,
                    lacks_memory: false,
                });
                continue;
            }
            let needed_us = self.plan.length_ms(replica.index) * 1000;
            worker.take(HeldReplica {
                replica,
                formula,
                ticket,
                stage: ReplicaStage::Running,
                done_us: 0,
                needed_us,
            });
            self.counts.continued += u64::from(worker.held[&replica.index].done_us > 0);
        }
        for replica in orders.cancels {
            let dropped = worker.drop_replica(&replica, self.plan.is_resumable);
            let was_running = dropped.is_some_and(|held| held.stage == ReplicaStage::Running);
            if was_running && worker.machine.conduct == Conduct::Sound && !has_just_joined {
                let check =
                    invariants::check_cancellation(worker.number, &replica, self.leader.driver.machine());
                self.wrong_cancellation = self.wrong_cancellation.take().or(check.err());
            }
        }
        for replica in orders.counted {
            worker.drop_replica(&replica, false);
        }
        for (replica, digest) in orders.corrections {
            self.inbox.push_back(Input::CorrectionAcknowledged { worker: id, replica, digest });
        }
        if has_leases {
            self.compute(place);
        }
    }

    /// Schedules the end of the worker's next replica. A worker that does not compute has none.
    fn compute(&mut self, place: usize) {
        let worker = &self.workers[place];
        let after_ms = match worker.machine.conduct {
            Conduct::Sound | Conduct::Lies => worker.next_end_ms(),
            Conduct::Colludes(Tactic::AtOnce) => worker.running().next().map(|_| 0),
            Conduct::Broken | Conduct::Pretends | Conduct::Colludes(_) => None,
        };
        if let Some(after_ms) = after_ms {
            self.schedule(after_ms, FleetEvent::Computes(place));
        }
    }

    fn finish_computed(&mut self, place: usize) {
        self.advance(place);
        let worker = &self.workers[place];
        let answers_at_once = worker.machine.conduct == Conduct::Colludes(Tactic::AtOnce);
        let computed = worker.running().filter(|held| answers_at_once || held.done_us == held.needed_us);
        let computed: Vec<u64> = computed.map(|held| held.replica.index).collect();
        if worker.is_on && !computed.is_empty() {
            for index in computed {
                self.cast(place, index);
            }
            self.compute(place);
        }
    }

    fn cast(&mut self, place: usize, index: u64) {
        let worker = &mut self.workers[place];
        let Some(held) = worker.held.get_mut(&index) else { return };
        held.stage = ReplicaStage::Finished;
        let digest = match worker.machine.conduct {
            Conduct::Lies => values::lie(held.replica.task, worker.number + 1),
            Conduct::Colludes(_) => values::lie(held.replica.task, 0),
            Conduct::Sound | Conduct::Broken | Conduct::Pretends => values::truth(held.replica.task),
        };
        let domain = FailureDomain {
            operator: OPERATOR.into(),
            engine: Engine::Cpu,
            formula: held.formula,
            device: DEVICE.into(),
            build: "".into(),
        };
        let voter = values::node_id(worker.number);
        let ballot =
            Ballot { replica: held.replica, worker: voter, digest, domain, audit: None, trace: None };
        let signed = SignedBallot { ballot, bundle: None, signature: Signature([0; 64]) };
        let ballot = AuthenticBallot::assume_authentic(signed);
        let compute_us = held.needed_us * 1000 / worker.machine.speed_permille;
        if worker.is_connected {
            self.inbox.push_back(Input::BallotCast { ballot, outcome_held: true, compute_us, unit: None });
        }
    }

    fn beat(&mut self, place: usize) -> Result<(), Violation> {
        if !self.workers[place].is_connected {
            return Ok(());
        }
        self.advance(place);
        let worker = &self.workers[place];
        let conduct = worker.machine.conduct;
        let permille = |held: &HeldReplica| match conduct {
            _ if !self.plan.is_resumable => 0,
            Conduct::Pretends => PRETENDED_PERMILLE,
            _ => held.permille(),
        };
        let in_progress = worker.running().map(|held| (held.replica, permille(held))).collect();
        self.inbox.push_back(Input::Heartbeat { worker: values::node_id(worker.number), in_progress });
        if let Conduct::Colludes(tactic @ (Tactic::Stall | Tactic::Return)) = conduct {
            self.collude(place, tactic)?;
        }
        Ok(())
    }

    fn collude(&mut self, place: usize, tactic: Tactic) -> Result<(), Violation> {
        let stalled = self.workers[place].running().map(|held| held.replica.index);
        let is_due = |index: &u64| colluders::is_time_to_vote(&self.workers, *index, self.plan.policy.quorum);
        for index in stalled.filter(is_due).collect::<Vec<_>>() {
            self.cast(place, index);
        }
        if tactic == Tactic::Return {
            let worker = &mut self.workers[place];
            self.inbox.push_back(Input::WorkerLeft { worker: values::node_id(worker.number) });
            worker.is_connected = false;
            // It names no running replica, in the hope of a new draw.
            worker.stop(false);
            self.exchange(None)?;
            self.connect(place)?;
        }
        Ok(())
    }
}
