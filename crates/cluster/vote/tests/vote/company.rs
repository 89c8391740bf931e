//! Tests with how many replicas a task begins, and when a seat gets company.

use job::policy::Policy;
use wire::{domain::Axis, formula::Formula};

use crate::{
    cluster::{lie, truth},
    long_tasks::{HeavyTasks, LongCluster},
};

fn with_job(workers: u16, policy: Policy, tasks: HeavyTasks) -> LongCluster {
    let mut cluster = LongCluster::new(workers);
    cluster.submit(policy, tasks);
    cluster
}

#[test]
fn a_long_task_begins_with_the_quorum_unless_its_job_names_the_replicas() {
    let cases = [
        (HeavyTasks::long(1), 1, 2),
        (HeavyTasks::long(1), 2, 3),
        (HeavyTasks { names_replicas: true, ..HeavyTasks::long(1) }, 1, 3),
        (HeavyTasks::unknown(1), 1, 3),
    ];
    for (tasks, tolerate, replicas) in cases {
        let cluster = with_job(9, Policy::tolerating(tolerate), tasks);
        assert_eq!(cluster.busy().len(), replicas, "{tasks:?}, tolerating {tolerate}");
        assert_eq!(cluster.waiting(), "");
    }
}

#[test]
fn the_quorum_gets_the_fastest_formulas_and_a_dispute_adds_one_replica() {
    let policy = Policy { distinct: vec![Axis::Formula], ..Policy::default() };
    let mut cluster = with_job(5, policy, HeavyTasks::long(1));
    let [first, second] = cluster.busy()[..] else { panic!("a quorum begins") };
    assert_eq!(cluster.formulas(), ["chudnovsky", "ramanujan"]);
    cluster.answer(first);
    cluster.vote(second, lie(0, 1));
    let [third] = cluster.busy()[..] else { panic!("one more replica follows") };
    cluster.answer(third);
    // The third replica may have repeated the right answer's formula, if it was to differ from the wrong one's.
    for worker in cluster.busy() {
        cluster.answer(worker);
    }
    assert!(cluster.is_accepted(0));
}

#[test]
fn a_job_that_names_two_replicas_gets_the_formulas_that_share_the_least() {
    let policy = Policy { distinct: vec![Axis::Formula], replicas: 2, ..Policy::default() };
    let cluster = with_job(5, policy, HeavyTasks { names_replicas: true, ..HeavyTasks::long(1) });
    assert_eq!(cluster.formulas(), ["chudnovsky", "gauss-legendre"]);
}

#[test]
fn a_worker_that_lacks_the_memory_for_the_faster_formula_gets_the_smaller_one() {
    let policy = Policy { distinct: vec![Axis::Formula], ..Policy::default() };
    let mut cluster = with_job(2, policy, HeavyTasks::long(1));
    let small = cluster.busy().into_iter().find(|worker| cluster.held[worker].formula == Formula::Ramanujan);
    cluster.decline_for_memory(small.expect("one worker has the faster formula"));
    assert_eq!(cluster.formulas(), ["chudnovsky", "gauss-legendre"]);
    for worker in cluster.busy() {
        cluster.answer(worker);
    }
    assert!(cluster.is_accepted(0));
}

#[test]
fn a_task_keeps_the_faster_formula_when_a_worker_yields_its_memory() {
    let policy = Policy { distinct: vec![Axis::Formula], ..Policy::default() };
    let mut cluster = with_job(3, policy, HeavyTasks::long(1));
    let lent = cluster.busy().into_iter().find(|worker| cluster.held[worker].formula == Formula::Ramanujan);
    let lent = lent.expect("one worker has the faster formula");
    cluster.yield_memory(lent);
    assert!(!cluster.busy().contains(&lent));
    assert_eq!(cluster.formulas(), ["chudnovsky", "ramanujan"]);
}

#[test]
fn a_search_costs_a_quorum_for_each_long_task_and_all_replicas_for_short_ones() {
    for (seconds, expected) in [(10, 24..=24), (1, 30..=36)] {
        let mut cluster = with_job(6, Policy::default(), HeavyTasks::unknown(12));
        let mut computations = 0;
        while cluster.verdicts.len() < 12 {
            cluster.pass_s(seconds, |_, second| 1000 * second / seconds);
            for worker in cluster.busy() {
                computations += 1;
                if cluster.held.contains_key(&worker) {
                    cluster.answer(worker);
                }
            }
        }
        assert!(expected.contains(&computations), "{computations} computations for tasks of {seconds} s");
    }
}

#[test]
fn one_long_task_among_quick_ones_loses_no_replica_and_gets_one_more_at_most() {
    let mut cluster = with_job(80, Policy::default(), HeavyTasks::unknown(6));
    for worker in cluster.busy() {
        if cluster.task_of(worker) != 5 {
            cluster.answer(worker);
        }
    }
    cluster.pass_s(300, |_, _| 0);
    assert_eq!((cluster.busy().len(), cluster.cancelled.len()), (4, 0));
}

#[test]
fn a_slow_replica_gets_company_and_an_equally_fast_one_does_not() {
    for (slow_permille_per_s, replicas) in [(1, 3), (20, 2)] {
        let mut cluster = with_job(9, Policy::default(), HeavyTasks::long(1));
        let [slow, _] = cluster.busy()[..] else { panic!("a quorum begins") };
        cluster.pass_s(20, |worker, second| second * if worker == slow { slow_permille_per_s } else { 25 });
        assert_eq!((cluster.busy().len(), cluster.cancelled.len()), (replicas, 0));
    }
}

#[test]
fn a_worker_that_pretends_progress_does_not_hold_a_task() {
    let mut cluster = with_job(5, Policy::default(), HeavyTasks::long(1));
    let [honest, pretender] = cluster.busy()[..] else { panic!("a quorum begins") };
    cluster.pass_s(10, |_, second| 99 * second);
    cluster.answer(honest);
    cluster.pass_s(360, |worker, second| if worker == pretender { 990 + second / 30 } else { 10 * second });
    let company = cluster.busy().into_iter().find(|worker| *worker != pretender).expect("it has company");
    cluster.answer(company);
    assert!(cluster.is_accepted(0));
}

#[test]
fn an_answer_at_once_makes_no_honest_seat_take_company() {
    let tasks = HeavyTasks { names_replicas: true, ..HeavyTasks::long(1) };
    let mut cluster = with_job(30, Policy::default(), tasks);
    cluster.vote(cluster.busy()[0], lie(0, 0));
    cluster.pass_s(100, |_, second| second);
    assert_eq!(cluster.busy().len(), 2);
}

#[test]
fn workers_that_share_a_seat_cast_one_ballot() {
    let tasks = HeavyTasks { names_replicas: true, ..HeavyTasks::long(1) };
    let mut cluster = with_job(4, Policy::default(), tasks);
    let first = cluster.busy();
    cluster.leave(first[0]);
    let company = cluster.busy().into_iter().find(|worker| !first.contains(worker)).expect("it has company");
    cluster.reconnect(first[0]);
    let second_lease = cluster.held[&company];
    cluster.vote(first[0], lie(0, 0));
    cluster.cast(company, second_lease, lie(0, 0));
    assert!(cluster.verdicts.is_empty(), "two colluders in one seat decide nothing");
    cluster.answer(first[1]);
    cluster.answer(first[2]);
    assert!(cluster.is_accepted(0));
}

#[test]
fn sleepers_keep_their_replicas_and_their_ballots_count() {
    let mut cluster = with_job(5, Policy::default(), HeavyTasks::unknown(1));
    let first = cluster.busy();
    for worker in &first[..2] {
        cluster.set_asleep(*worker, true);
    }
    cluster.pass_s(18, |_, _| 0);
    for worker in &first[..2] {
        cluster.set_asleep(*worker, false);
    }
    cluster.pass_s(1, |_, _| 0);
    assert_eq!((cluster.busy().len(), cluster.cancelled.len()), (5, 0));
    for worker in &first[..2] {
        cluster.vote(*worker, truth(0));
    }
    assert!(cluster.is_accepted(0));
}

#[test]
fn no_more_than_max_replicas_workers_compute_a_task_at_once() {
    let mut cluster = with_job(20, Policy { max_replicas: 4, ..Policy::default() }, HeavyTasks::long(1));
    let mut absent = Vec::new();
    for _ in 0..6 {
        absent.push(cluster.busy()[0]);
        cluster.leave(cluster.busy()[0]);
    }
    for worker in absent {
        cluster.reconnect(worker);
    }
    assert_eq!(cluster.busy().len(), 4);
}

#[test]
fn heartbeats_become_rarer_as_the_cluster_grows_and_no_steady_worker_is_suspect() {
    let mut cluster = LongCluster::new(64);
    cluster.pass_s(1, |_, _| 0);
    assert!(cluster.paces_ms.is_empty());
    for worker in 64..300 {
        cluster.start(worker, Vec::new());
    }
    cluster.pass_s(1, |_, _| 0);
    assert!(cluster.paces_ms.len() == 300 && cluster.paces_ms.values().all(|pace_ms| *pace_ms == 8000));
    cluster.set_asleep(0, true);
    cluster.pass_s(8, |_, _| 0);
    assert!(cluster.machine.workers().all(|(_, record)| record.liveness == wire::status::Liveness::Alive));
    for worker in 3..300 {
        cluster.leave(worker);
    }
    cluster.pass_s(1, |_, _| 0);
    assert_eq!(cluster.paces_ms[&1], 1000);
}
