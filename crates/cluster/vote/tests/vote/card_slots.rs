//! Tests that each card of a worker has a slot, which no task for the CPU takes.

use job::{policy::Policy, task::Weight};
use vote::{Config, Input, Machine, Output, TaskTerms, Tasks};
use wire::{
    ballot::{Ballot, ReplicaId},
    domain::{Engine, FailureDomain},
    identity::{NodeId, SecretKey},
    ids::JobId,
    limits::CARD_SHARING_TASKS_MAX,
    message::EngineIntroduction,
    topology::CoreTopology,
    unit::Unit,
};

use crate::cluster::{task, truth};

/// Heavy tasks that differ in what a card can do for them.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CardWork {
    Nothing,
    Products,
    Everything,
    Powers,
    PowersWithoutKernel,
}

impl Tasks for CardWork {
    fn count(&self) -> u64 {
        2000
    }

    fn terms(&self, index: u64) -> TaskTerms {
        TaskTerms {
            engines: if matches!(self, Self::Nothing | Self::PowersWithoutKernel) {
                &[Engine::Cpu]
            } else {
                &[Engine::Cpu, Engine::Gpu]
            },
            weight: Weight::Heavy,
            is_long_arithmetic: *self == Self::Products,
            shares_card: matches!(self, Self::Powers | Self::PowersWithoutKernel),
            ..TaskTerms::of(&task(index))
        }
    }
}

fn worker() -> NodeId {
    SecretKey::from_seed(&[1; 32]).node_id()
}

/// Returns a vote with one worker that has one thread, names `named` cards, and has `in_service` of them in service.
fn with_cards(named: u16, in_service: usize) -> Machine {
    let mut machine = Machine::new(Config::default(), [1; 32]);
    let engines = std::iter::repeat_n(Engine::Gpu, in_service).chain([Engine::Cpu]);
    let joined = Input::WorkerJoined {
        worker: worker(),
        operator: "alice".to_owned(),
        engines: engines.map(|engine| EngineIntroduction { engine, device: engine.to_string() }).collect(),
        slots: 1,
        capabilities: job::task::worker_capabilities(&[]),
        resumes: Vec::new(),
        units: (0..named).map(Unit::Gpu).collect(),
        topology: CoreTopology::default(),
        continuity: vote::Continuity::default(),
    };
    machine.handle(joined, 0).expect("a new worker");
    machine
}

/// Returns the leases that follow from `input`.
fn leases_after(machine: &mut Machine, input: Input) -> Vec<ReplicaId> {
    machine.handle(input, 0).expect("the input is valid");
    let lease = |output| if let Output::Lease { replica, .. } = output { Some(replica) } else { None };
    std::iter::from_fn(|| machine.poll_output()).filter_map(lease).collect()
}

fn submit(machine: &mut Machine, work: CardWork) -> Vec<ReplicaId> {
    leases_after(machine, Input::synthetic_job(JobId([work as u8; 16]), Policy::default(), Box::new(work)))
}

/// Ends a lease, and returns the jobs of the leases that take its place.
fn jobs_after(machine: &mut Machine, replica: ReplicaId) -> Vec<JobId> {
    let failed =
        Input::ReplicaFailed { worker: worker(), replica, reason: "a test".to_owned(), lacks_memory: false };
    leases_after(machine, failed).iter().map(|next| next.job).collect()
}

#[test]
fn all_cards_in_service_work_at_once_beside_the_thread() {
    assert_eq!(submit(&mut with_cards(8, 8), CardWork::Everything).len(), 9);
    assert_eq!(submit(&mut with_cards(8, 5), CardWork::Everything).len(), 6);
}

#[test]
fn a_worker_that_names_no_cards_has_only_the_slots_of_its_threads() {
    assert_eq!(submit(&mut with_cards(0, 8), CardWork::Everything).len(), 1);
}

#[test]
fn tasks_for_the_cpu_neither_overrun_the_thread_nor_starve_the_cards() {
    for work in [CardWork::Nothing, CardWork::Products] {
        let mut machine = with_cards(8, 8);
        let [on_cpu] = submit(&mut machine, work)[..] else { panic!("the thread has one slot") };
        let on_cards = submit(&mut machine, CardWork::Everything);
        assert_eq!(on_cards.len(), 8);
        assert!(on_cards.iter().all(|replica| replica.job != on_cpu.job));
        assert_eq!(jobs_after(&mut machine, on_cards[0]), [on_cards[0].job]);
        assert_eq!(jobs_after(&mut machine, on_cpu), [on_cpu.job]);
    }
}

#[test]
fn a_thread_that_becomes_free_beside_idle_cards_gets_the_next_task() {
    let mut machine = with_cards(2, 2);
    let [on_cpu] = submit(&mut machine, CardWork::Nothing)[..] else { panic!("the thread has one slot") };
    assert_eq!(jobs_after(&mut machine, on_cpu), [on_cpu.job]);
}

/// Casts so many ballots of `engine` for the oldest of the `held` leases, and adds the leases that follow.
fn cast(machine: &mut Machine, held: &mut Vec<ReplicaId>, ballots: usize, engine: Engine, compute_us: u64) {
    for _ in 0..ballots {
        let replica = held.remove(0);
        let domain = FailureDomain {
            operator: "alice".into(),
            engine,
            formula: task(replica.index).formulas()[0],
            device: engine.to_string().into(),
            build: "test".into(),
        };
        let ballot = Ballot {
            replica,
            worker: worker(),
            digest: truth(replica.index),
            domain,
            audit: None,
            trace: None,
        };
        let ballot = ballot.sign(&SecretKey::from_seed(&[1; 32])).authenticate().expect("its own signature");
        held.extend(leases_after(
            machine,
            Input::BallotCast { ballot, outcome_held: true, compute_us, unit: None },
        ));
    }
}

#[test]
fn a_worker_holds_many_tasks_with_long_powers_only_while_its_card_computes_them() {
    for (work, at_first) in
        [(CardWork::Powers, 2), (CardWork::PowersWithoutKernel, 1), (CardWork::Everything, 2)]
    {
        let mut machine = with_cards(1, 1);
        let policy = Policy { replicas: 1, quorum: 1, tolerate: 0, ..Policy::default() };
        let mut held =
            leases_after(&mut machine, Input::synthetic_job(JobId([1; 16]), policy, Box::new(work)));
        assert_eq!(held.len(), at_first);
        let at_most = at_first + if work == CardWork::Everything { 0 } else { CARD_SHARING_TASKS_MAX };
        cast(&mut machine, &mut held, 100, Engine::Gpu, 5_000_000);
        assert_eq!(held.len(), at_most);
        cast(&mut machine, &mut held, 300, Engine::Cpu, 1000);
        assert_eq!(held.len(), at_most);
        cast(&mut machine, &mut held, 300, Engine::Cpu, 5_000_000);
        assert_eq!(held.len(), at_first);
    }
}
