//! Tests that each card of a worker has a slot, which no task for the CPU takes.

use job::{policy::Policy, task::Weight};
use vote::{Config, Input, Machine, Output, TaskTerms, Tasks};
use wire::{
    ballot::ReplicaId,
    domain::Engine,
    identity::{NodeId, SecretKey},
    ids::JobId,
    message::EngineIntroduction,
    topology::CoreTopology,
    unit::Unit,
};

use crate::cluster::task;

/// Heavy tasks that differ in what a card can do for them.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CardWork {
    Nothing,
    Products,
    Everything,
}

impl Tasks for CardWork {
    fn count(&self) -> u64 {
        20
    }

    fn terms(&self, index: u64) -> TaskTerms {
        TaskTerms {
            engines: if *self == Self::Nothing { &[Engine::Cpu] } else { &[Engine::Cpu, Engine::Gpu] },
            weight: Weight::Heavy,
            is_long_arithmetic: *self == Self::Products,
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
