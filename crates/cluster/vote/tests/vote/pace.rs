//! Tests how many leases fast and slow workers get, and how the last tasks of a job get past stragglers.

use std::collections::BTreeMap;

use job::{policy::Policy, task::Weight};
use vote::{Config, Input, Machine, Output, TaskTerms, Tasks};
use wire::{
    ballot::{Ballot, ReplicaId},
    domain::{Engine, FailureDomain},
    formula::Formula,
    identity::{NodeId, SecretKey},
    message::EngineIntroduction,
    topology::CoreTopology,
};

use super::cluster::{JOB, task, truth};

/// Light tasks with a single formula and a single engine.
struct LightTasks(u64);

impl Tasks for LightTasks {
    fn count(&self) -> u64 {
        self.0
    }
    fn terms(&self, index: u64) -> TaskTerms {
        TaskTerms {
            formulas: &[Formula::Direct],
            engines: &[Engine::Cpu],
            weight: Weight::Light,
            ..TaskTerms::of(&task(index))
        }
    }
}

/// Two tasks of long arithmetic.
struct LongArithmeticTasks;

impl Tasks for LongArithmeticTasks {
    fn count(&self) -> u64 {
        2
    }
    fn terms(&self, index: u64) -> TaskTerms {
        TaskTerms { weight: Weight::Heavy, ..LightTasks(2).terms(index) }
    }
    fn wants_all_replicas(&self, _index: u64) -> bool {
        true
    }
}

/// A machine with its workers' keys and their current leases.
struct PaceCluster {
    machine: Machine,
    keys: BTreeMap<NodeId, SecretKey>,
    held: BTreeMap<NodeId, Vec<ReplicaId>>,
    cancelled: Vec<(NodeId, ReplicaId)>,
}

impl PaceCluster {
    /// Creates the workers' keys. No worker has joined yet.
    fn with_keys(workers: u8) -> Self {
        let keys = (1..=workers).map(|number| SecretKey::from_seed(&[number; 32]));
        let keys: BTreeMap<_, _> = keys.map(|key| (key.node_id(), key)).collect();
        let machine = Machine::new(Config::default(), [3; 32]);
        Self { machine, keys, held: BTreeMap::new(), cancelled: Vec::new() }
    }

    fn join(&mut self, worker: NodeId, slots: u32) {
        let joined = Input::WorkerJoined {
            worker,
            operator: "o".to_owned(),
            engines: vec![EngineIntroduction { engine: Engine::Cpu, device: "d".to_owned() }],
            slots,
            capabilities: job::task::worker_capabilities(&[]),
            resumes: Vec::new(),
            units: Vec::new(),
            topology: CoreTopology::default(),
            continuity: vote::Continuity::default(),
        };
        self.handle(joined, 0);
    }

    fn new(workers: u8, tasks: u64) -> Self {
        let mut cluster = Self::with_keys(workers);
        for worker in cluster.keys.keys().copied().collect::<Vec<_>>() {
            cluster.join(worker, 1);
        }
        let tasks = Box::new(LightTasks(tasks));
        cluster.handle(Input::synthetic_job(JOB, Policy::default(), tasks), 0);
        cluster
    }

    fn handle(&mut self, input: Input, now_ms: u64) {
        self.machine.handle(input, now_ms).expect("the input is valid");
        self.drain_outputs();
    }

    fn drain_outputs(&mut self) {
        while let Some(output) = self.machine.poll_output() {
            match output {
                Output::Lease { worker, replica, .. } => self.held.entry(worker).or_default().push(replica),
                Output::Cancel { worker, replica } => {
                    self.held.entry(worker).or_default().retain(|held| *held != replica);
                    self.cancelled.push((worker, replica));
                }
                _ => {}
            }
        }
    }

    fn held(&self, worker: NodeId) -> usize {
        self.held.get(&worker).map_or(0, Vec::len)
    }

    /// Makes the worker answer its oldest lease. Returns `false` if it has none.
    fn answer(&mut self, worker: NodeId, compute_us: u64, now_ms: u64) -> bool {
        let held = self.held.entry(worker).or_default();
        if held.is_empty() {
            return false;
        }
        let replica = held.remove(0);
        let domain = FailureDomain {
            operator: "o".into(),
            engine: Engine::Cpu,
            formula: Formula::Direct,
            device: "d".into(),
            build: "1".into(),
        };
        let ballot =
            Ballot { replica, worker, digest: truth(replica.index), domain, audit: None, trace: None }
                .sign(&self.keys[&worker]);
        let ballot = ballot.authenticate().expect("our own signature");
        self.handle(Input::BallotCast { ballot, outcome_held: true, compute_us, unit: None }, now_ms);
        true
    }

    fn wait_until(&mut self, now_ms: u64) {
        while self.machine.next_timeout_ms().is_some_and(|at_ms| at_ms <= now_ms) {
            let at_ms = self.machine.next_timeout_ms().expect("a timeout is pending");
            self.machine.handle_timeout(at_ms);
            self.drain_outputs();
        }
    }

    fn decided(&self) -> u64 {
        self.machine.progress(JOB).expect("it is known").accepted
    }
}

#[test]
fn a_worker_is_leased_as_many_light_tasks_as_it_computes_in_two_seconds() {
    let mut cluster = PaceCluster::new(3, 10_000);
    let [fast, middling, slow] = cluster.keys.keys().copied().collect::<Vec<_>>()[..] else {
        panic!("three")
    };
    for round in 0..200 {
        for (worker, compute_us) in [(fast, 10), (middling, 100_000), (slow, 5_000_000)] {
            cluster.answer(worker, compute_us, round);
        }
    }
    assert_eq!((cluster.held(fast), cluster.held(middling), cluster.held(slow)), (64, 20, 2));
}

#[test]
fn the_last_tasks_of_a_job_do_not_wait_for_a_slow_worker_where_an_idle_one_can_take_them() {
    let mut cluster = PaceCluster::new(5, 20);
    let workers: Vec<NodeId> = cluster.keys.keys().copied().collect();
    let fast = &workers[2..];
    let mut is_at_work = true;
    while is_at_work {
        is_at_work = fast.iter().filter(|worker| cluster.answer(**worker, 10, 5)).count() > 0;
    }
    let waiting = 20 - cluster.decided();
    assert!(waiting > 0, "some task has both slow workers in its electorate");
    cluster.wait_until(600);
    assert_eq!(cluster.decided(), 20 - waiting, "no replica is a straggler yet");
    cluster.wait_until(2_000);
    assert!(fast.iter().any(|worker| cluster.held(*worker) > 0), "late replicas have company");
    while fast.iter().any(|worker| cluster.held(*worker) > 0) {
        for worker in fast {
            cluster.answer(*worker, 10, 2_000);
        }
    }
    assert_eq!(cluster.decided(), 20);
}

#[test]
fn a_straggler_is_found_behind_thousands_of_other_leases() {
    let mut cluster = PaceCluster::with_keys(3);
    let [large, slow, idle] = cluster.keys.keys().copied().collect::<Vec<_>>()[..] else { panic!("three") };
    cluster.join(large, 64);
    cluster.join(slow, 1);
    cluster.handle(Input::synthetic_job(JOB, Policy::tolerating(0), Box::new(LightTasks(4096 + 64))), 0);
    cluster.wait_until(0);
    assert_eq!((cluster.held(large), cluster.held(slow)), (4096, 64));
    cluster.join(idle, 1);
    cluster.answer(slow, 10, 5);
    for (permille, now_ms) in [(500, 200), (999, 400)] {
        let in_progress = cluster.held[&large].iter().map(|replica| (*replica, permille)).collect();
        cluster.handle(Input::Heartbeat { worker: large, in_progress }, now_ms);
    }
    for (permille, now_ms) in [(1, 200), (3, 400)] {
        let in_progress = cluster.held[&slow].iter().map(|replica| (*replica, permille)).collect();
        cluster.handle(Input::Heartbeat { worker: slow, in_progress }, now_ms);
    }
    cluster.wait_until(2_000);
    assert_eq!((cluster.held(large), cluster.held(slow), cluster.held(idle)), (4096, 63, 63));
    while cluster.answer(idle, 10, 2_000) {}
    assert_eq!(cluster.decided(), 64);
}

#[test]
fn a_slow_worker_keeps_its_lease_if_no_other_can_take_the_seat() {
    let mut cluster = PaceCluster::new(3, 1);
    let workers: Vec<NodeId> = cluster.keys.keys().copied().collect();
    cluster.answer(workers[0], 10, 5);
    cluster.wait_until(30_000);
    assert_eq!(cluster.cancelled, []);
    cluster.answer(workers[1], 10, 30_000);
    assert_eq!(cluster.decided(), 1);
}

#[test]
fn a_worker_gets_extra_leases_while_its_tasks_take_microseconds() {
    let mut cluster = PaceCluster::new(3, 10_000);
    let workers: Vec<_> = cluster.keys.keys().copied().collect();
    for (ballots, compute_us, held) in [(3500, 10, 256), (500, 1_000, 64)] {
        for worker in workers.iter().cycle().take(3 * ballots) {
            cluster.answer(*worker, compute_us, 0);
        }
        assert_eq!(cluster.held(workers[0]), held);
    }
}

/// Submits [`LongArithmeticTasks`] to workers with two slots each.
fn with_long_tasks(workers: u8, config: Config, policy: Policy) -> PaceCluster {
    let mut cluster =
        PaceCluster { machine: Machine::new(config, [3; 32]), ..PaceCluster::with_keys(workers) };
    for worker in cluster.keys.keys().copied().collect::<Vec<_>>() {
        cluster.join(worker, 2);
    }
    cluster.handle(Input::synthetic_job(JOB, policy, Box::new(LongArithmeticTasks)), 0);
    cluster
}

#[test]
fn long_arithmetic_is_not_taken_from_its_worker_because_another_task_was_quick() {
    let mut cluster = with_long_tasks(4, Config::default(), Policy::tolerating(0));
    let quick = *cluster.held.keys().next().expect("a worker has a lease");
    assert!(cluster.answer(quick, 100_000, 100));
    cluster.wait_until(30_000);
    assert_eq!(cluster.cancelled, []);
}

#[test]
fn only_an_embedded_cluster_ends_a_replica_that_has_waited_its_turn_at_the_verdict() {
    for (electorate_closed, verdict_ms, cancelled) in [(true, 1000, 1), (true, 999, 0), (false, 1000, 0)] {
        let mut cluster =
            with_long_tasks(3, Config { electorate_closed, ..Config::default() }, Policy::default());
        for worker in cluster.keys.keys().copied().take(2).collect::<Vec<_>>() {
            assert!(cluster.answer(worker, 100_000, verdict_ms));
        }
        assert_eq!(cluster.cancelled.len(), cancelled, "closed: {electorate_closed}, after {verdict_ms} ms");
    }
}
