//! Runs the leader of a fleet: the real driver, on a disk that is durable at once.

use std::collections::BTreeSet;

use driver::{Decider, Driver, DriverStep, Order, Orders, Peers};
use job::task::{AuditMethod, Weight};
use record::{
    ledger::{Enrolment, Record},
    verdict::Verdict,
};
use vote::{Config, Input, Output, Takeover, TaskTerms, Tasks, liveness::LivenessConfig};
use wire::{
    ballot::ReplicaId,
    domain::{Axis, Engine},
    formula::Formula,
    identity::NodeId,
    message::EngineIntroduction,
    ticket::Ticket,
};

use super::{FleetCounts, FleetPlan, invariants, plan::JOB};
use crate::{
    disk::SimDisk,
    invariants::{Violation, is_wrong, replayable},
    rng::machine_seed,
    values,
};

pub(super) const OPERATOR: &str = "fleet";
pub(super) const DEVICE: &str = "processor";

#[derive(Debug, Clone, Copy)]
pub(super) struct FleetLease {
    pub(super) replica: ReplicaId,
    pub(super) formula: Formula,
    pub(super) ticket: Option<Ticket>,
}

struct FleetTasks {
    count: u64,
    formulas: &'static [Formula],
}

impl Tasks for FleetTasks {
    fn count(&self) -> u64 {
        self.count
    }

    fn terms(&self, index: u64) -> TaskTerms {
        TaskTerms {
            id: values::task_id(JOB, index, std::iter::empty()),
            formulas: self.formulas,
            weight: Weight::Heavy,
            audits: AuditMethod::Nothing,
            ..TaskTerms::impossible()
        }
    }
}

fn tasks_of(plan: &FleetPlan) -> Box<dyn Tasks> {
    let formulas: &[Formula] = if plan.policy.distinct.contains(&Axis::Formula) {
        &[Formula::Chudnovsky, Formula::GaussLegendre]
    } else {
        &[Formula::Direct]
    };
    Box::new(FleetTasks { count: plan.tasks.count, formulas })
}

pub(super) fn engines() -> Vec<EngineIntroduction> {
    vec![EngineIntroduction { engine: Engine::Cpu, device: DEVICE.to_owned() }]
}

/// The orders of one round, by worker.
#[derive(Default)]
pub(super) struct SentOrders(pub(super) Vec<(u32, Orders<FleetLease>)>);

impl Peers<FleetLease> for SentOrders {
    fn send(&mut self, worker: NodeId, orders: Orders<FleetLease>) {
        self.0.push((values::worker_number(&worker), orders));
    }
}

pub(super) struct FleetLeader<'f, D> {
    plan: &'f FleetPlan,
    make: &'f dyn Fn(Config, [u8; 32]) -> D,
    pub(super) driver: Driver<D, (), FleetLease, ()>,
    disk: SimDisk,
    term: u32,
}

fn config(plan: &FleetPlan) -> Config {
    let liveness = LivenessConfig::new(plan.heartbeat_ms, LivenessConfig::default().threshold());
    Config { liveness: Some(liveness), quarantines: plan.quarantines, ..Config::default() }
}

impl<'f, D: Decider> FleetLeader<'f, D> {
    pub(super) fn new(plan: &'f FleetPlan, make: &'f dyn Fn(Config, [u8; 32]) -> D) -> Self {
        let driver = Driver::new(make(config(plan), machine_seed(plan.seed, 0)));
        Self { plan, make, driver, disk: SimDisk::default(), term: 0 }
    }

    pub(super) fn submission(&self) -> Input {
        Input::synthetic_job(JOB, self.plan.policy.clone(), tasks_of(self.plan))
    }

    /// Records a worker's enrolment unless the ledger has it.
    pub(super) fn enrol(&mut self, number: u32, now_ms: u64) {
        let worker = values::node_id(number);
        if !self.driver.machine().state().members().workers.contains_key(&worker) {
            let name = values::worker_name(number);
            let operator = OPERATOR.to_owned();
            let enrolment = Enrolment { worker, name, operator, engines: engines(), build: String::new() };
            self.driver.record(Record::Enrolled(enrolment), now_ms);
        }
    }

    /// Replaces the leader with one that knows only the ledger.
    pub(super) fn elect(&mut self, now_ms: u64) -> Result<(), Violation> {
        self.term += 1;
        self.disk.crash(0);
        let entries = self.disk.entries();
        let takeover = Takeover::read::<Violation>(
            self.driver.machine().state().clone(),
            &BTreeSet::new(),
            |_| Ok(tasks_of(self.plan)),
            |position| Ok(entries.get(usize::try_from(position).unwrap_or(usize::MAX)).cloned()),
        )?;
        self.driver = Driver::new((self.make)(config(self.plan), machine_seed(self.plan.seed, self.term)));
        self.driver.take_over(takeover, now_ms);
        Ok(())
    }

    /// Executes the driver's steps, makes their entries durable, and returns the orders that are due.
    pub(super) fn finish_round(
        &mut self,
        counts: &mut FleetCounts,
        now_ms: u64,
    ) -> Result<SentOrders, Violation> {
        loop {
            while let Some(step) = self.driver.next_step() {
                if let DriverStep::Output(output) = step {
                    self.execute(output, counts)?;
                }
            }
            replayable::check_leader(self.driver.machine())?;
            self.driver.make_urgent();
            if !self.driver.commit(&mut self.disk, now_ms) {
                break;
            }
            self.disk.end_sync();
            self.driver.mark_durable(self.disk.batches());
        }
        let mut sent = SentOrders::default();
        while self.driver.send_next(&mut sent, now_ms) {}
        Ok(sent)
    }

    fn execute(&mut self, output: Output, counts: &mut FleetCounts) -> Result<(), Violation> {
        match output {
            Output::Record(entry) => {
                if let Record::Decided(decided) = &entry.record {
                    let is_accepted = matches!(decided.verdict, Verdict::Accepted(_));
                    counts.accepted += u64::from(is_accepted);
                    counts.unaccepted += u64::from(!is_accepted);
                    counts.wrong += u64::from(is_wrong(decided));
                    counts.disputes += u64::from(decided.disputed);
                    counts.ballots += decided.ballots.len() as u64;
                    invariants::check_verdict(decided, self.plan)?;
                }
                self.driver.append(*entry);
            }
            Output::Lease { worker, replica, engine, formula, ticket_seat, .. } => {
                counts.leases += 1;
                let ticket = ticket_seat.map(|seat| Ticket { replica, engine, formula, seat });
                self.driver.order(worker, Order::Lease(FleetLease { replica, formula, ticket }));
            }
            Output::Cancel { worker, replica } => self.driver.order(worker, Order::Cancel(replica)),
            Output::Counted { worker, replica } => self.driver.order(worker, Order::Counted(replica)),
            Output::Correct { worker, replica, accepted } => {
                self.driver.order(worker, Order::Correct { replica, accepted });
            }
            // Outcomes come with their ballots, and the job has neither audits nor stages.
            _ => {}
        }
        Ok(())
    }
}
