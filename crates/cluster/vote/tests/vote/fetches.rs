//! Tests that an accepted outcome counts as lost only when no fetch of it runs, and its winners had time to reconnect.

use job::policy::Policy;
use vote::Input;
use wire::{identity::NodeId, status::JobState};

use crate::cluster::{FakeBehaviour, JOB, VoteCluster};

fn fail_fetch(cluster: &mut VoteCluster, worker: NodeId) {
    cluster.handle(Input::OutcomeWithheld { job: JOB, index: 0, worker }).expect("the task is decided");
    cluster.run_until_idle();
}

fn take_fetches(cluster: &mut VoteCluster) -> Vec<NodeId> {
    cluster.open_fetches.replace(Vec::new()).expect("the test collects them")
}

/// All workers connect anew during the first fetch, which fails before or after they are back.
fn reconnected_during_a_fetch(is_closed: bool, fails_early: bool) -> VoteCluster {
    let mut cluster = VoteCluster::new(is_closed, 1);
    cluster.open_fetches = Some(Vec::new());
    let workers = ["a", "b", "c"].map(|operator| cluster.add(operator, FakeBehaviour::Honest));
    cluster.submit(Policy::default(), 1);
    cluster.run_until_idle();
    let interrupted = take_fetches(&mut cluster);
    let fail_interrupted = |cluster: &mut VoteCluster| {
        for worker in &interrupted {
            fail_fetch(cluster, *worker);
        }
    };
    for worker in workers {
        cluster.handle(Input::WorkerLeft { worker }).expect("it has joined");
    }
    if fails_early {
        fail_interrupted(&mut cluster);
    }
    for worker in workers {
        cluster.join(worker);
    }
    if !fails_early {
        fail_interrupted(&mut cluster);
    }
    cluster.run_until_idle();
    cluster
}

#[test]
fn an_outcome_arrives_although_all_workers_reconnect_during_its_fetch() {
    for is_closed in [false, true] {
        for fails_early in [false, true] {
            let mut cluster = reconnected_during_a_fetch(is_closed, fails_early);
            assert_eq!(cluster.over, None, "closed: {is_closed}, early: {fails_early}");
            assert!(!take_fetches(&mut cluster).is_empty());
            cluster.handle(Input::OutcomeHeld { job: JOB, index: 0 }).expect("the task is decided");
            cluster.run();
            assert_eq!(cluster.over, Some(JobState::Reconciled));
        }
    }
}

#[test]
fn an_outcome_is_lost_when_its_last_fetch_fails() {
    let mut cluster = reconnected_during_a_fetch(true, false);
    let mut fetches = take_fetches(&mut cluster);
    while let Some(worker) = fetches.pop() {
        assert_eq!(cluster.over, None);
        fail_fetch(&mut cluster, worker);
        fetches.extend(take_fetches(&mut cluster));
    }
    cluster.run();
    assert_eq!(cluster.over, Some(JobState::Incomplete));
}
