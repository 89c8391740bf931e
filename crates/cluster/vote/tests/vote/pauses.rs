//! Tests that a pause costs a worker nothing, and that no task waits for a paused worker while another is free.

use job::policy::Policy;

use crate::{
    cluster::truth,
    long_tasks::{HeavyTasks, LongCluster, id},
};

fn computing(workers: u16) -> LongCluster {
    let mut cluster = LongCluster::new(workers);
    cluster.submit(Policy::default(), HeavyTasks::long(1));
    cluster
}

#[test]
fn a_worker_gets_its_replica_back_after_each_of_a_hundred_long_pauses() {
    let mut cluster = computing(2);
    let replica = cluster.held[&0].replica;
    for round in 1..=100 {
        cluster.pause(0);
        cluster.pass_s(600, |_, _| round);
        assert_eq!(cluster.busy(), [1], "a paused worker gets no lease");
        cluster.resume(0);
        assert_eq!(cluster.held[&0].replica, replica);
    }
    assert_eq!(cluster.machine.failures(&id(0), cluster.now_ms), None);
    cluster.answer(0);
    cluster.answer(1);
    assert!(cluster.is_accepted(0));
}

#[test]
fn another_worker_takes_over_at_once_and_a_ballot_that_was_finished_counts() {
    let mut cluster = computing(5);
    let [paused, other] = cluster.busy()[..] else { panic!("a long task begins with a quorum") };
    let finished = cluster.pause(paused).expect("it had a lease");
    assert_eq!(cluster.busy().len(), 2);
    cluster.cast(paused, finished, truth(0));
    cluster.answer(other);
    assert!(cluster.is_accepted(0));
}

#[test]
fn a_job_says_that_its_workers_are_paused() {
    let mut cluster = computing(2);
    cluster.pause(0);
    cluster.answer(1);
    assert!(
        cluster.waiting().starts_with("1 of the 2 workers here is paused; `worker resume`"),
        "{}",
        cluster.waiting()
    );
    cluster.pause(1);
    assert!(cluster.waiting().starts_with("all 2 workers here are paused"), "{}", cluster.waiting());
}

#[test]
fn a_paused_worker_keeps_its_task_across_a_change_of_the_leader() {
    let mut cluster = computing(2);
    let before = cluster.pause(0).expect("it had a lease");
    cluster.elect();
    cluster.start(0, before.ticket.into_iter().collect());
    cluster.reconnect(1);
    assert!(cluster.held.remove(&0).is_some_and(|held| held.ticket.is_some()), "it gets a new ticket");
    cluster.pass_s(3600, |_, second| second / 4);
    assert_eq!(cluster.busy(), [1]);
    cluster.resume(0);
    assert_eq!(cluster.held[&0].formula, before.formula);
    cluster.answer(0);
    cluster.answer(1);
    assert!(cluster.is_accepted(0));
}

#[test]
fn a_paused_worker_may_sleep_and_crash_without_failing_its_task() {
    let mut cluster = computing(2);
    let before = cluster.pause(0).expect("it had a lease");
    for round in 1..=4 {
        cluster.set_asleep(0, true);
        cluster.pass_s(60, |_, _| round);
        cluster.set_asleep(0, false);
        cluster.pass_s(600, |_, _| round);
        cluster.vanish(0);
        cluster.start(0, before.ticket.into_iter().collect());
    }
    assert_eq!(cluster.busy(), [1]);
    cluster.resume(0);
    assert_eq!(cluster.held[&0].replica, before.replica);
}
