//! Tests that a worker goes on with its task after its absence or a change of the leader, and cannot choose its tasks.

use std::collections::BTreeSet;

use job::policy::Policy;
use vote::Input;
use wire::{domain::Axis, ticket::Ticket};

use crate::{
    cluster::{JOB, lie, truth},
    long_tasks::{HeavyTasks, LongCluster},
};

fn searching(workers: u16) -> LongCluster {
    let mut cluster = LongCluster::new(workers);
    cluster.submit(Policy::default(), HeavyTasks::unknown(200));
    cluster
}

fn tasks(cluster: &LongCluster) -> Vec<(u16, u64)> {
    cluster.busy().into_iter().map(|worker| (worker, cluster.task_of(worker))).collect()
}

fn ticket(cluster: &LongCluster, worker: u16) -> Ticket {
    cluster.held[&worker].ticket.expect("a heavy lease has a ticket")
}

#[test]
fn workers_go_on_with_their_tasks_under_each_new_leader() {
    let mut cluster = searching(12);
    let before = tasks(&cluster);
    for _ in 0..3 {
        let replicas: BTreeSet<_> = cluster.held.values().map(|held| held.replica).collect();
        cluster.elect();
        for worker in (0..12).rev() {
            cluster.reconnect(worker);
        }
        assert_eq!((tasks(&cluster), cluster.cancelled.len()), (before.clone(), 0));
        assert!(cluster.held.values().all(|held| !replicas.contains(&held.replica)), "they have new numbers");
    }
}

#[test]
fn a_worker_gets_its_task_again_after_a_night_off_with_or_without_a_new_leader() {
    for has_new_leader in [false, true] {
        let mut cluster = searching(9);
        let before = tasks(&cluster);
        let tickets: Vec<Ticket> = (0..9).map(|worker| ticket(&cluster, worker)).collect();
        for worker in 0..9 {
            cluster.leave(worker);
        }
        cluster.now_ms += 8 * 3_600_000;
        if has_new_leader {
            cluster.elect();
        }
        cluster.pass_s(20, |_, _| 0);
        for worker in (0..9).rev() {
            cluster.start(worker, vec![tickets[usize::from(worker)]]);
        }
        assert_eq!(tasks(&cluster), before);
    }
}

#[test]
fn a_new_leader_deals_no_heavy_task_while_its_workers_are_returning() {
    let mut cluster = searching(4);
    cluster.elect();
    cluster.start(10, Vec::new());
    cluster.pass_s(2, |_, _| 0);
    cluster.reconnect(0);
    cluster.pass_s(2, |_, _| 0);
    assert_eq!(cluster.busy(), [0]);
    cluster.pass_s(1, |_, _| 0);
    assert_eq!(cluster.busy(), [0, 10], "the others stay away");
}

#[test]
fn a_seat_waits_for_a_worker_with_much_progress_only_while_the_job_has_other_tasks() {
    for (count, is_replaced) in [(200, false), (1, true)] {
        let mut cluster = LongCluster::new(2);
        cluster.submit(Policy::default(), HeavyTasks::long(count));
        cluster.pass_s(100, |_, second| second);
        cluster.leave(0);
        cluster.start(2, Vec::new());
        assert_eq!(cluster.task_of(2) == cluster.task_of(0), is_replaced);
    }
}

#[test]
fn a_resumed_job_gives_each_worker_its_task_again() {
    let mut cluster = searching(12);
    let before = tasks(&cluster);
    cluster.handle(Input::JobPaused { job: JOB, paused: true });
    assert!(cluster.busy().is_empty());
    cluster.handle(Input::JobPaused { job: JOB, paused: false });
    assert_eq!(tasks(&cluster), before);
}

#[test]
fn leaving_and_returning_draws_no_other_task() {
    let mut cluster = searching(30);
    let own = cluster.task_of(0);
    for _ in 0..50 {
        cluster.leave(0);
        cluster.start(0, Vec::new());
        assert_eq!(cluster.task_of(0), own);
    }
}

#[test]
fn a_worker_that_fails_a_task_loses_its_vote_there_and_collects_no_tickets() {
    let mut cluster = searching(30);
    let mut failed = Vec::new();
    while let Some(lease) = cluster.held.get(&0).copied() {
        failed.push(lease);
        cluster.fail(0, "it looks for its partner's task");
    }
    assert_eq!((failed.len(), failed.iter().filter(|lease| lease.ticket.is_some()).count()), (8, 2));
    let index = failed[0].replica.index;
    cluster.cast(0, failed[0], lie(index, 0));
    let tally = cluster.machine.job(JOB).and_then(|job| job.tally(index)).expect("the task is open");
    assert!(tally.ballots().is_empty());
}

#[test]
fn a_ticket_counts_only_when_its_worker_first_joins_the_leader() {
    let mut cluster = LongCluster::new(2);
    cluster.submit(Policy::default(), HeavyTasks::long(1));
    let kept_back = ticket(&cluster, 0);
    cluster.elect();
    cluster.start(0, Vec::new());
    cluster.start(0, vec![kept_back]);
    assert!(cluster.busy().is_empty());
}

#[test]
fn tickets_for_one_seat_add_no_seat() {
    let mut cluster = LongCluster::new(4);
    cluster.submit(Policy::default(), HeavyTasks::unknown(1));
    let first = cluster.busy();
    cluster.leave(first[0]);
    let company = cluster.busy().into_iter().find(|worker| !first.contains(worker)).expect("it has company");
    cluster.elect();
    for worker in 0..4 {
        cluster.reconnect(worker);
    }
    let second_lease = cluster.held[&company];
    cluster.vote(first[0], lie(0, 0));
    cluster.cast(company, second_lease, lie(0, 0));
    assert!(cluster.verdicts.is_empty(), "two colluders in one seat decide nothing");
    for worker in &first[1..] {
        cluster.vote(*worker, truth(0));
    }
    assert!(cluster.is_accepted(0));
}

#[test]
fn the_ticket_of_a_decided_task_is_cancelled() {
    let mut cluster = LongCluster::new(3);
    cluster.submit(Policy::default(), HeavyTasks::unknown(1));
    cluster.leave(0);
    for worker in 1..3 {
        cluster.answer(worker);
    }
    cluster.elect();
    cluster.reconnect(0);
    assert_eq!(cluster.cancelled, [0]);
}

#[test]
fn a_worker_that_pretends_progress_does_not_outlast_one_leader_after_another() {
    let mut cluster = LongCluster::new(3);
    cluster.submit(Policy::default(), HeavyTasks::long(1));
    let [sound, pretender] = cluster.busy()[..] else { panic!("a quorum begins") };
    cluster.elect();
    for worker in 0..3 {
        cluster.reconnect(worker);
    }
    cluster.answer(sound);
    assert_eq!(cluster.busy(), [pretender]);
    cluster.pass_s(2, |_, _| 990);
    cluster.answer(3 - sound - pretender);
    assert!(cluster.is_accepted(0));
}

fn comparing_formulas() -> Policy {
    Policy { distinct: vec![Axis::Formula], ..Policy::default() }
}

#[test]
fn a_pretender_with_the_missing_formula_does_not_outlast_one_leader_after_another() {
    let mut cluster = LongCluster::new(3);
    cluster.submit(comparing_formulas(), HeavyTasks::long(1));
    let [sound, pretender] = cluster.busy()[..] else { panic!("a quorum begins") };
    let company = 3 - sound - pretender;
    cluster.leave(sound);
    assert_eq!(cluster.held[&company].formula, cluster.held[&sound].formula);
    cluster.elect();
    for worker in [pretender, sound, company] {
        cluster.reconnect(worker);
    }
    cluster.answer(sound);
    cluster.answer(company);
    cluster.start(3, Vec::new());
    cluster.pass_s(2, |_, _| 990);
    cluster.answer(3);
    assert!(cluster.is_accepted(0));
}

#[test]
fn two_workers_that_are_never_on_together_get_different_formulas() {
    for has_new_leader in [false, true] {
        let mut cluster = LongCluster::new(1);
        cluster.submit(comparing_formulas(), HeavyTasks::long(1));
        let first = ticket(&cluster, 0);
        cluster.leave(0);
        if has_new_leader {
            cluster.elect();
        }
        cluster.start(1, Vec::new());
        cluster.pass_s(20, |_, second| second);
        cluster.answer(1);
        cluster.start(0, vec![first]);
        cluster.answer(0);
        assert!(cluster.is_accepted(0), "with a new leader: {has_new_leader}");
    }
}

#[test]
fn a_leader_takes_over_only_one_of_two_workers_tickets_for_the_same_formula() {
    let mut cluster = LongCluster::new(1);
    cluster.submit(comparing_formulas(), HeavyTasks::long(1));
    cluster.elect();
    cluster.start(1, Vec::new());
    cluster.pass_s(20, |_, second| second);
    assert_eq!(cluster.formulas(), ["chudnovsky"; 2], "two leaders have chosen the first formula");
    cluster.elect();
    cluster.reconnect(0);
    cluster.reconnect(1);
    assert_eq!(cluster.formulas(), ["chudnovsky", "ramanujan"]);
}
