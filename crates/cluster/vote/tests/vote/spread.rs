//! Tests which workers get seats and which digest wins when a policy requires the winners to differ on an
//! axis of the failure domain.

use job::{policy::Policy, task::Weight};
use record::{
    ledger::{Record, RecordedMethods},
    verdict::Verdict,
};
use vote::{Config, Input, Machine, Output, TaskTerms, Tasks};
use wire::{
    domain::{Axis, Engine},
    formula::Formula,
    identity::SecretKey,
    ids::JobId,
    message::EngineIntroduction,
    status::JobState,
    topology::CoreTopology,
};

use crate::cluster::{FakeBehaviour, VoteCluster, task, truth};

fn two_formulas() -> Policy {
    Policy { distinct: vec![Axis::Formula], ..Policy::default() }
}

#[test]
fn two_liars_of_one_operator_do_not_win_where_distinct_operators_are_asked_for() {
    let mut cluster = VoteCluster::new(false, 1);
    cluster.add("mallory", FakeBehaviour::Lies(1));
    cluster.add("mallory", FakeBehaviour::Lies(1));
    cluster.add("alice", FakeBehaviour::Honest);
    cluster.submit(Policy { distinct: vec![Axis::Operator], ..Policy::default() }, 1);
    cluster.run();
    assert_eq!(cluster.over, None, "the job waits");
    let waiting = "task 0 waits for a worker of another operator: the 3 here are of `alice` and `mallory`";
    assert_eq!(cluster.waiting().as_deref(), Some(waiting));
    cluster.add("bob", FakeBehaviour::Honest);
    cluster.run();
    assert_eq!(cluster.over, Some(JobState::Reconciled));
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
}

#[test]
fn workers_of_one_operator_never_share_a_task_even_if_it_has_to_wait() {
    let mut cluster = VoteCluster::new(false, 1);
    cluster.add("alice", FakeBehaviour::Silent);
    cluster.add("alice", FakeBehaviour::Silent);
    cluster.submit(Policy { distinct: vec![Axis::Operator], ..Policy::default() }, 1);
    assert_eq!(cluster.leases.len(), 1);
    let waiting = "task 0 waits for a worker of another operator: the 2 here are all of `alice`";
    assert_eq!(cluster.waiting().as_deref(), Some(waiting));
    for number in 0..4 {
        let operator = format!("operator {number}");
        cluster.add(&operator, FakeBehaviour::Silent);
        cluster.add(&operator, FakeBehaviour::Silent);
    }
    assert_eq!(cluster.leases.len(), 3, "three seats, three operators");
    assert_eq!(cluster.waiting(), None);
}

#[test]
fn a_task_reports_that_it_waits_for_another_device() {
    let mut cluster = VoteCluster::new(false, 1);
    for operator in ["a", "b", "c"] {
        cluster.add(operator, FakeBehaviour::Honest);
    }
    cluster.submit(Policy { distinct: vec![Axis::Device], ..Policy::default() }, 1);
    cluster.run();
    let waiting = "task 0 waits for a worker with another device: the 3 here are all on `cpu device`";
    assert_eq!(cluster.waiting().as_deref(), Some(waiting));
    cluster.add_with("d", FakeBehaviour::Honest, Engine::Gpu);
    cluster.run();
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
}

#[test]
fn three_workers_that_agree_by_one_wrong_formula_do_not_win_where_formulas_must_differ() {
    let mut cluster = VoteCluster::new(false, 1);
    for operator in ["a", "b", "c"] {
        cluster.add(operator, FakeBehaviour::WrongByFirstFormula);
    }
    cluster.submit(Policy { max_replicas: 5, ..two_formulas() }, 1);
    cluster.run();
    assert!(cluster.verdicts.is_empty(), "two agree, by one formula");
    let formula = cluster.leases[0].2;
    let other =
        cluster.leases.iter().map(|lease| lease.2).find(|other| *other != formula).expect("two formulas");
    let waiting = format!(
        "task 0 waits for another worker: each answers once, and all 3 here have been asked, and the agreeing ballots have the formula \
         `{formula}`, where 2 different ones must agree; another answer came by `{other}`"
    );
    assert_eq!(cluster.waiting(), Some(waiting));
    for operator in ["d", "e"] {
        cluster.add(operator, FakeBehaviour::WrongByFirstFormula);
    }
    cluster.run();
    assert_eq!(cluster.verdicts[&0], Verdict::Undecided, "the fault shows, and nothing wrong is accepted");
}

#[test]
fn winners_show_two_formulas_where_the_policy_asks_for_it() {
    for seed in 0..20 {
        let mut cluster = VoteCluster::new(true, seed);
        for operator in ["a", "b", "c"] {
            cluster.add(operator, FakeBehaviour::Honest);
        }
        cluster.submit(two_formulas(), 3);
        cluster.run();
        for index in 0..3 {
            let certificate = cluster.certificates.get(&index).expect("accepted").clone();
            let formulas: std::collections::BTreeSet<Formula> =
                certificate.winning.iter().map(|signed| signed.ballot.domain.formula).collect();
            assert_eq!(formulas.len(), 2);
        }
    }
}

#[test]
fn a_seat_is_kept_for_the_engine_that_is_missing() {
    let mut cluster = VoteCluster::new(false, 1);
    for operator in ["a", "b", "c", "d"] {
        cluster.add(operator, FakeBehaviour::Honest);
    }
    cluster.submit(Policy { distinct: vec![Axis::Engine], ..Policy::default() }, 1);
    cluster.run();
    assert_eq!(cluster.over, None);
    let waiting = "task 0 waits for a worker with another engine: the 4 here are all on `cpu`";
    assert_eq!(cluster.waiting().as_deref(), Some(waiting));
    cluster.add_with("e", FakeBehaviour::Honest, Engine::Gpu);
    cluster.run();
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
}

#[test]
fn a_single_engine_task_needs_no_second_engine() {
    for (engines, waits) in [(&[Engine::Cpu][..], false), (&[Engine::Cpu, Engine::Gpu][..], true)] {
        let mut cluster = VoteCluster::new(false, 1);
        cluster.engines = engines;
        for operator in ["a", "b", "c"] {
            cluster.add(operator, FakeBehaviour::Honest);
        }
        cluster.submit(Policy { distinct: vec![Axis::Engine], ..Policy::default() }, 1);
        cluster.run();
        assert_eq!(cluster.verdicts.contains_key(&0), !waits, "{engines:?}");
    }
}

#[test]
fn the_verdict_records_the_available_formulas_and_engines_if_the_rule_needs_them() {
    for (policy, methods) in
        [(Policy::default(), None), (two_formulas(), Some(RecordedMethods { formulas: 2, engines: 2 }))]
    {
        let mut cluster = VoteCluster::new(false, 1);
        for operator in ["alice", "bob", "carol"] {
            cluster.add(operator, FakeBehaviour::Honest);
        }
        cluster.submit(policy, 1);
        cluster.run();
        let recorded = cluster.records.iter().find_map(|entry| match &entry.record {
            Record::Decided(decided) => Some(decided.ways),
            _ => None,
        });
        assert_eq!(recorded, Some(methods));
    }
}

/// One task that both engines can compute.
struct WithKernel(Weight);

impl Tasks for WithKernel {
    fn count(&self) -> u64 {
        1
    }
    fn terms(&self, index: u64) -> TaskTerms {
        TaskTerms { engines: &[Engine::Cpu, Engine::Gpu], weight: self.0, ..TaskTerms::of(&task(index)) }
    }
}

#[test]
fn a_light_task_avoids_a_busy_gpu_unless_the_policy_needs_its_ballot() {
    for (distinct, expected) in
        [(vec![], Engine::Cpu), (vec![Axis::Engine], Engine::Gpu), (vec![Axis::Device], Engine::Gpu)]
    {
        let mut machine = Machine::new(Config::default(), [1; 32]);
        let engines = [Engine::Cpu, Engine::Gpu]
            .map(|engine| EngineIntroduction { engine, device: engine.to_string() });
        let joined = Input::WorkerJoined {
            worker: SecretKey::from_seed(&[1; 32]).node_id(),
            operator: "alice".to_owned(),
            engines: engines.into(),
            slots: 1,
            capabilities: job::task::worker_capabilities(&[]),
            resumes: Vec::new(),
            units: Vec::new(),
            topology: CoreTopology::default(),
            continuity: vote::Continuity::default(),
        };
        machine.handle(joined, 0).expect("a new worker");
        for (number, weight) in [(1, Weight::Heavy), (2, Weight::Light)] {
            let policy = Policy { distinct: distinct.clone(), ..Policy::default() };
            let submitted = Input::synthetic_job(JobId([number; 16]), policy, Box::new(WithKernel(weight)));
            machine.handle(submitted, 0).expect("a new job");
        }
        let leased = std::iter::from_fn(|| machine.poll_output()).filter_map(|output| match output {
            Output::Lease { engine, cpu_suffices, .. } => {
                let needs_gpu = distinct.contains(&Axis::Engine) || distinct.contains(&Axis::Device);
                assert_eq!(cpu_suffices, engine == Engine::Gpu && !needs_gpu, "{distinct:?}");
                Some(engine)
            }
            _ => None,
        });
        assert_eq!(leased.collect::<Vec<_>>(), [Engine::Gpu, expected], "{distinct:?}");
    }
}

#[test]
fn cards_of_one_model_with_one_driver_are_one_device() {
    // The last name is that of a second card at a released worker.
    for second in ["GPU, driver 1", "GPU, driver 1 #2"] {
        let mut cluster = VoteCluster::new(false, 1);
        cluster.add_on("a", FakeBehaviour::Honest, Engine::Gpu, "GPU, driver 1");
        cluster.add_on("b", FakeBehaviour::Honest, Engine::Gpu, second);
        cluster.submit(Policy { distinct: vec![Axis::Device], ..Policy::default() }, 1);
        cluster.run();
        assert!(cluster.verdicts.is_empty(), "{second}");
        assert!(cluster.waiting().is_some_and(|reason| reason.contains("another device")), "{second}");
        cluster.add_on("c", FakeBehaviour::Honest, Engine::Gpu, "GPU, driver 2 #2");
        cluster.run();
        assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
    }
}
