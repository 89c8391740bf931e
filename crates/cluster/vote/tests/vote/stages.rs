//! Tests that a task starts only after its prerequisites are decided, including after a crash.

use job::policy::Policy;
use record::verdict::Verdict;
use wire::status::JobState;

use crate::cluster::{FakeBehaviour, VoteCluster, truth};

const TASKS: u64 = 12;
const FIRST_STAGE: u64 = 8;

/// A cluster with a liar, and a job whose last tasks depend on its first ones.
fn cluster(seed: u64) -> VoteCluster {
    let mut cluster = VoteCluster::new(false, seed);
    for operator in ["a", "b", "c"] {
        cluster.add(operator, FakeBehaviour::Honest);
    }
    cluster.add("d", FakeBehaviour::Lies(4));
    cluster.first_stage = FIRST_STAGE;
    cluster.submit(Policy::default(), TASKS);
    cluster
}

/// Returns whether a dependent task has been leased, and asserts that all its prerequisites are then decided.
fn has_begun_the_last_stage(cluster: &VoteCluster) -> bool {
    let has_begun = cluster.leases.iter().any(|(_, replica, _)| replica.index >= FIRST_STAGE);
    let decided = (0..FIRST_STAGE).filter(|index| cluster.verdicts.contains_key(index)).count();
    assert!(!has_begun || decided == 8, "a task began when {decided} of its 8 prerequisites were decided");
    has_begun
}

#[test]
fn dependent_tasks_begin_when_their_prerequisites_are_decided() {
    for seed in 0..50 {
        let mut cluster = cluster(seed);
        while !has_begun_the_last_stage(&cluster) {
            assert!(cluster.deliver_one(), "the last stage begins without waiting for time to pass");
        }
        cluster.run();
        assert_eq!(cluster.over, Some(JobState::Reconciled));
        for index in 0..TASKS {
            assert_eq!(cluster.verdicts[&index], Verdict::Accepted(truth(index)));
        }
    }
}

#[test]
fn a_crash_between_the_stages_changes_nothing() {
    for messages in 1..60 {
        let mut cluster = cluster(messages);
        for _ in 0..messages {
            cluster.deliver_one();
        }
        cluster.crash(true);
        while cluster.deliver_one() {
            has_begun_the_last_stage(&cluster);
        }
        cluster.run();
        assert!(has_begun_the_last_stage(&cluster));
        assert_eq!(cluster.verdicts.len(), 12);
    }
}
