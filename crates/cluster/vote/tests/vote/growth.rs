//! Tests that a job runs the stages that its plan adds, including after a crash, and ends only after the last.

use job::policy::Policy;
use record::{ledger::Record, verdict::Verdict};
use vote::{Input, Rejected};
use wire::status::JobState;

use crate::cluster::{FakeBehaviour, JOB, STAGE_TASKS, TASK_WITH_FALLBACK, VoteCluster, truth};

const TASKS: u64 = 4 * STAGE_TASKS;

/// Starts a job that grows by three stages.
fn cluster(seed: u64, behaviours: &[FakeBehaviour]) -> VoteCluster {
    let mut cluster = VoteCluster::new(false, seed);
    for (number, behaviour) in behaviours.iter().enumerate() {
        cluster.add(&number.to_string(), *behaviour);
    }
    cluster.grows_to = TASKS;
    cluster.submit(Policy::default(), STAGE_TASKS);
    cluster
}

#[test]
fn a_crash_at_any_point_neither_drops_nor_repeats_a_stage() {
    let mut behaviours = [FakeBehaviour::Honest; 4];
    behaviours[0] = FakeBehaviour::Lies(1);
    for messages in 0..70 {
        let mut cluster = cluster(messages, &behaviours);
        for _ in 0..messages {
            cluster.deliver_one();
        }
        cluster.crash(messages % 3 > 0);
        cluster.run();
        let sizes = cluster.records.iter().filter_map(|entry| match entry.record {
            Record::Extended { tasks, .. } => Some(tasks / STAGE_TASKS),
            _ => None,
        });
        assert_eq!(sizes.collect::<Vec<_>>(), [2, 3, 4]);
        assert_eq!(cluster.over, Some(JobState::Reconciled));
        assert!((0..TASKS).all(|index| cluster.verdicts[&index] == Verdict::Accepted(truth(index))));
    }
}

#[test]
fn a_job_takes_no_stage_before_its_verdicts_or_after_its_end() {
    let mut cluster = cluster(1, &[FakeBehaviour::Honest; 3]);
    let unexpected = Err(Rejected::UnexpectedStage(JOB));
    assert_eq!(cluster.handle(Input::PlanCompleted { job: JOB }), unexpected);
    while (cluster.verdicts.len() as u64) < STAGE_TASKS {
        cluster.deliver_one();
    }
    cluster.handle(Input::JobAbandoned { job: JOB }).expect("the job is known");
    cluster.run();
    assert_eq!(cluster.over, Some(JobState::Abandoned));
    assert!(!cluster.records.iter().any(|entry| matches!(entry.record, Record::Extended { .. })));
}

#[test]
fn a_task_with_a_fallback_is_given_up_only_if_too_few_workers_have_the_memory() {
    for (seed, large) in (0..20).flat_map(|seed| [0, 1, 2].map(|large| (seed, large))) {
        let mut behaviours = [FakeBehaviour::TooSmallFor(TASK_WITH_FALLBACK); 5];
        behaviours[..large].fill(FakeBehaviour::Honest);
        let mut cluster = cluster(seed, &behaviours);
        cluster.run();
        assert_eq!(cluster.verdicts.len() as u64, TASKS, "the job goes on");
        assert_eq!(cluster.verdicts[&TASK_WITH_FALLBACK].accepted().is_some(), large == 2, "seed {seed}");
    }
}

#[test]
fn a_task_without_a_fallback_waits_for_a_worker_with_the_memory() {
    let mut cluster = cluster(1, &[FakeBehaviour::TooSmallFor(TASK_WITH_FALLBACK + 1); 3]);
    cluster.run();
    assert_eq!(cluster.over, None);
}

#[test]
fn a_lack_of_memory_for_a_task_with_a_fallback_does_not_count_against_the_worker() {
    for seed in 0..20 {
        let mut cluster = VoteCluster::new(false, seed);
        let small = cluster.add("small", FakeBehaviour::TooSmallFor(TASK_WITH_FALLBACK));
        for name in ["ada", "bea", "cai"] {
            cluster.add(name, FakeBehaviour::Honest);
        }
        cluster.grows_to = TASKS;
        cluster.submit(Policy::default(), STAGE_TASKS);
        while cluster.deliver_one() {
            assert_eq!(cluster.machine.failures(&small, cluster.now_ms), None, "seed {seed}");
        }
        assert!(cluster.verdicts[&TASK_WITH_FALLBACK].accepted().is_some(), "seed {seed}");
    }
}
