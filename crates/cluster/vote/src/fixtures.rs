//! Builds fixtures for the unit tests: a roster of connected workers and a job that computes digits.

use std::sync::Arc;

use job::{
    digits::{Constant, Digits},
    policy::Policy,
    task::Task,
};
use record::state::standings::QuarantinedEngines;
use wire::{
    ballot::{Ballot, ReplicaId},
    digest::{Digest, Domain},
    domain::{Engine, FailureDomain},
    identity::{NodeId, SecretKey},
    ids::JobId,
    message::EngineIntroduction,
    topology::CoreTopology,
};

use crate::{
    dispatch,
    input::{TaskKey, TaskTerms, Tasks},
    jobs::{Jobs, Search},
    roster::{Arrival, WorkerRoster},
    tally::Tally,
};

pub(crate) const JOB: JobId = JobId([7; 16]);

struct DigitTasks(u64);

impl Tasks for DigitTasks {
    fn count(&self) -> u64 {
        self.0
    }
    fn terms(&self, index: u64) -> TaskTerms {
        TaskTerms::of(&Task::Digits(Digits { constant: Constant::E, decimals: 100 + index }))
    }
}

fn key(number: u8) -> SecretKey {
    SecretKey::from_seed(&[number + 1; 32])
}

pub(crate) fn worker(number: u8) -> NodeId {
    key(number).node_id()
}

/// A roster in which every worker has a different operator.
pub(crate) fn roster(workers: u8) -> WorkerRoster {
    let mut roster = WorkerRoster::new(None);
    for number in 0..workers {
        let engines = vec![EngineIntroduction { engine: Engine::Cpu, device: format!("processor {number}") }];
        let arrival = Arrival {
            units: Vec::new(),
            topology: CoreTopology::default(),
            process: None,
            follows_pace: false,
            is_paused: false,
            operator: format!("operator {number}"),
            engines,
            slots: 2,
            capabilities: job::task::worker_capabilities(&[]),
        };
        roster.join(worker(number), arrival, QuarantinedEngines::default(), 0);
    }
    roster
}

/// One job with the default policy.
pub(crate) fn jobs(tasks: u64) -> Jobs {
    let mut jobs = Jobs::new(4);
    jobs.add(JOB, Policy::default(), Box::new(DigitTasks(tasks)), false, 0);
    jobs
}

pub(crate) fn digest(text: &str) -> Digest {
    Digest::of(Domain::Outcome, text.as_bytes())
}

/// Leases the job's first task to a worker.
pub(crate) fn lease(jobs: &mut Jobs, roster: &mut WorkerRoster, number: u8) -> ReplicaId {
    let id = worker(number);
    let known = roster.get(&id).expect("the worker has joined");
    if jobs.tally(TaskKey { job: JOB, index: 0 }).is_none() {
        let rng = &mut crate::rng::ScheduleRng::new([0; 32]);
        let job = jobs.get_mut(&JOB).expect("the job exists");
        job.find(
            &id,
            known,
            Search { electors: roster.electors(), ahead_max: 1, may_open: true, now_ms: 0 },
            rng,
            &mut Vec::new(),
        )
        .expect("the first task is open to all");
    }
    let tally = jobs.tally(TaskKey { job: JOB, index: 0 }).expect("it was opened");
    let placement = dispatch::place(tally, &id, known).expect("a seat is vacant");
    let weight = tally.terms().weight;
    let operator = Arc::clone(&known.operator);
    let grant = |tally: &mut Tally| tally.lease(id, operator, placement, 0);
    let replica = jobs.lease(TaskKey { job: JOB, index: 0 }, grant).expect("the task is known");
    roster.add_lease(&id, replica, weight);
    replica
}

/// Casts a worker's ballot without delivering the outcome.
pub(crate) fn cast(
    jobs: &mut Jobs,
    roster: &mut WorkerRoster,
    number: u8,
    replica: ReplicaId,
    digest: Digest,
) {
    let weight = jobs.end_lease(&replica).expect("the task is known");
    roster.end_lease(&worker(number), &replica, weight);
    let tally = jobs.tally_mut(TaskKey { job: JOB, index: 0 }).expect("it was leased");
    let issued = tally.replica(replica.number).expect("it was leased");
    let domain = FailureDomain {
        operator: issued.operator.to_string().into(),
        engine: issued.engine,
        formula: issued.formula,
        device: issued.device.to_string().into(),
        build: "".into(),
    };
    let ballot = Ballot { replica, worker: worker(number), digest, domain, audit: None, trace: None };
    tally.cast(ballot.sign(&key(number)).authenticate().expect("its own key signed it"), false, 1);
}
