//! Tests that a search that is decided drops its later tasks and no others, including after a crash.

use job::policy::Policy;
use record::{
    ledger::{Dropped, Record},
    verdict::Verdict,
};
use vote::{Input, Rejected};
use wire::status::JobState;

use crate::cluster::{FakeBehaviour, JOB, STAGE_TASKS, VoteCluster, truth};

/// The first search has the tasks before 100, and task 2 decides it. The others follow, and all are needed.
const TASKS: u64 = 103;
const DECIDED: Dropped = Dropped { job: JOB, index: 2, end: 100 };
const NEEDED: [u64; 6] = [0, 1, 2, 100, 101, 102];

fn idle_cluster(seed: u64, behaviours: &[FakeBehaviour]) -> VoteCluster {
    let mut cluster = VoteCluster::new(false, seed);
    for (number, behaviour) in behaviours.iter().enumerate() {
        cluster.add(&number.to_string(), *behaviour);
    }
    cluster.deciding = [(DECIDED.index, DECIDED.end)].into();
    cluster
}

fn cluster(seed: u64, behaviours: &[FakeBehaviour]) -> VoteCluster {
    let mut cluster = idle_cluster(seed, behaviours);
    cluster.submit(Policy::default(), TASKS);
    cluster
}

fn drops(cluster: &VoteCluster) -> usize {
    cluster.records.iter().filter(|entry| matches!(entry.record, Record::Dropped(_))).count()
}

fn assert_reconciled(cluster: &VoteCluster, tasks: u64) {
    assert_eq!(cluster.over, Some(JobState::Reconciled));
    assert!(NEEDED.iter().all(|index| cluster.verdicts[index] == Verdict::Accepted(truth(*index))));
    let progress = cluster.machine.progress(JOB).expect("the job is retained");
    assert_eq!((progress.accepted + progress.superfluous, progress.unaccepted), (tasks, 0));
    assert_eq!(cluster.machine.violation(), None);
}

#[test]
fn the_later_tasks_of_a_decided_search_are_cancelled_and_leased_no_more() {
    let mut running_tasks = 0;
    for seed in 0..20 {
        let mut cluster = cluster(seed, &[FakeBehaviour::Honest; 6]);
        while drops(&cluster) == 0 {
            assert!(cluster.deliver_one());
        }
        let is_dropped =
            |index: &u64| DECIDED.tasks().contains(index) && !cluster.verdicts.contains_key(index);
        let leased = cluster.leases.iter().map(|(_, replica, _)| replica);
        for replica in leased.filter(|replica| is_dropped(&replica.index)) {
            assert!(cluster.cancelled.contains(replica), "seed {seed}: {replica:?}");
            running_tasks += 1;
        }
        let earlier_leases = cluster.leases.len();
        cluster.run();
        assert_reconciled(&cluster, TASKS);
        assert!(
            cluster.leases[earlier_leases..].iter().all(|(_, replica, _)| NEEDED.contains(&replica.index))
        );
        assert!(cluster.verdicts.len() < 50, "seed {seed}: {} verdicts", cluster.verdicts.len());
        cluster.pass_ms(60_000);
        assert_eq!(cluster.machine.sizes().leases, 0);
        assert!(cluster.machine.workers().all(|(_, worker)| worker.dissents == 0));
    }
    assert!(running_tasks > 0, "some drop met a running task");
}

#[test]
fn a_crash_at_any_point_drops_the_same_tasks_once() {
    let mut behaviours = [FakeBehaviour::Honest; 4];
    behaviours[0] = FakeBehaviour::Lies(1);
    for messages in 0..60 {
        let mut cluster = cluster(messages, &behaviours);
        for _ in 0..messages {
            cluster.deliver_one();
        }
        cluster.crash(messages % 3 > 0);
        cluster.run();
        assert_reconciled(&cluster, TASKS);
        assert_eq!(drops(&cluster), 1, "after {messages} messages");
    }
}

#[test]
fn a_stage_follows_once_every_task_is_decided_or_dropped() {
    let mut cluster = idle_cluster(1, &[FakeBehaviour::Honest; 3]);
    cluster.grows_to = TASKS + STAGE_TASKS;
    cluster.submit(Policy::default(), TASKS);
    cluster.run();
    assert_reconciled(&cluster, TASKS + STAGE_TASKS);
}

#[test]
fn a_superfluous_task_that_had_failed_does_not_make_the_job_incomplete() {
    let mut failures = 0;
    for seed in 0..20 {
        let mut cluster = VoteCluster::new(true, seed);
        for operator in ["a", "b", "c"] {
            cluster.add(operator, FakeBehaviour::TooSmallFor(1));
        }
        cluster.deciding = [(0, 2)].into();
        cluster.submit(Policy::default(), 2);
        cluster.run();
        assert_eq!(cluster.over, Some(JobState::Reconciled), "seed {seed}");
        assert_eq!(cluster.machine.progress(JOB).map(|progress| progress.superfluous), Some(1));
        failures += u32::from(cluster.verdicts.contains_key(&1));
    }
    assert!(failures > 0, "the later task failed first with some seed");
}

#[test]
fn only_an_accepted_task_of_a_job_with_searches_drops_tasks() {
    let no_search = Err(Rejected::NoSearch { job: JOB, index: DECIDED.index });
    let mut cluster = cluster(1, &[FakeBehaviour::Honest; 3]);
    cluster.deciding.clear();
    assert_eq!(cluster.handle(Input::SearchDecided(DECIDED)), no_search, "it has no verdict");
    while !cluster.verdicts.contains_key(&DECIDED.index) {
        cluster.deliver_one();
    }
    assert_eq!(cluster.handle(Input::SearchDecided(Dropped { end: TASKS + 1, ..DECIDED })), no_search);
    assert_eq!(cluster.handle(Input::SearchDecided(DECIDED)), Ok(()));

    let mut older = idle_cluster(1, &[FakeBehaviour::Honest; 3]);
    older.deciding.clear();
    older.submit(Policy::default(), TASKS);
    while !older.verdicts.contains_key(&DECIDED.index) {
        older.deliver_one();
    }
    assert_eq!(older.handle(Input::SearchDecided(DECIDED)), no_search, "its version of answers has no drops");
}
