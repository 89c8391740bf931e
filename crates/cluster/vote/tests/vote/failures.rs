//! Tests when a failure counts against its worker, and when against its task.

use job::policy::Policy;
use record::verdict::Verdict;
use vote::Input;
use wire::status::WorkerFailures;

use crate::long_tasks::{HeavyTasks, LongCluster, id};

const FULL: &str = "its disk is full";

/// Has the workers fail all leases that `fails` selects, until none is left. Returns their number.
fn fail_all(cluster: &mut LongCluster, fails: impl Fn(u16, u64) -> bool) -> usize {
    let mut failures = 0;
    while let Some(worker) =
        cluster.busy().into_iter().find(|worker| fails(*worker, cluster.task_of(*worker)))
    {
        cluster.fail(worker, FULL);
        failures += 1;
    }
    failures
}

/// Lets all busy workers answer, after the failures that `fails` selects.
fn run_round(cluster: &mut LongCluster, fails: impl Fn(u16, u64) -> bool) {
    fail_all(cluster, &fails);
    for worker in cluster.busy() {
        if cluster.held.contains_key(&worker) && !fails(worker, cluster.task_of(worker)) {
            cluster.answer(worker);
        }
    }
}

fn failures_of(cluster: &LongCluster, worker: u16) -> Option<WorkerFailures> {
    cluster.machine.failures(&id(worker), cluster.now_ms)
}

#[test]
fn a_task_waits_for_busy_sound_workers_however_many_broken_ones_fail_it() {
    let mut cluster = LongCluster::new(2);
    cluster.submit(Policy::default(), HeavyTasks::long(2));
    for worker in 2..42 {
        cluster.start(worker, Vec::new());
    }
    assert_eq!(fail_all(&mut cluster, |worker, _| worker >= 2), 40);
    assert!(cluster.verdicts.is_empty());
    for _ in 0..2 {
        run_round(&mut cluster, |worker, _| worker >= 2);
    }
    assert!(cluster.is_accepted(0) && cluster.is_accepted(1));
    assert_eq!(
        failures_of(&cluster, 2),
        Some(WorkerFailures { tasks: 1, reason: FULL.to_owned(), rest_ms: None })
    );
}

#[test]
fn a_task_waits_for_sound_workers_that_are_away_but_not_for_ever() {
    for returns in [true, false] {
        let mut cluster = LongCluster::new(2);
        cluster.submit(Policy::default(), HeavyTasks::long(1));
        for worker in 0..2 {
            cluster.leave(worker);
        }
        for worker in 2..5 {
            cluster.start(worker, Vec::new());
        }
        fail_all(&mut cluster, |_, _| true);
        assert!(cluster.verdicts.is_empty() && cluster.waiting().contains(FULL), "{}", cluster.waiting());
        if returns {
            for worker in 0..2 {
                cluster.start(worker, Vec::new());
            }
            run_round(&mut cluster, |_, _| false);
            assert!(cluster.is_accepted(0));
        } else {
            cluster.now_ms += 24 * 3_600_000;
            cluster.pass_s(1, |_, _| 0);
            assert_eq!(cluster.verdicts[&0], Verdict::Failed(FULL.to_owned()));
        }
    }
}

#[test]
fn a_job_that_fails_on_every_worker_ends_soon_with_its_cause_and_rests_nobody() {
    for (workers, tasks) in [(3, 1), (3, 200), (300, 1), (300, 200)] {
        let mut cluster = LongCluster::new(workers);
        cluster.submit(Policy::default(), HeavyTasks::unknown(tasks));
        let failures = fail_all(&mut cluster, |_, _| true) as u64;
        assert_eq!(cluster.verdicts.len() as u64, tasks, "{workers} workers");
        assert!(cluster.verdicts.values().all(|verdict| *verdict == Verdict::Failed(FULL.to_owned())));
        assert!(failures <= 8 * u64::from(workers) + 9 * tasks, "{failures} failures");
        assert!((0..workers).all(|worker| failures_of(&cluster, worker).is_none()));
    }
}

#[test]
fn a_bad_task_ends_once_max_replicas_workers_have_failed_it_and_completed_others() {
    let mut cluster = LongCluster::new(40);
    cluster.submit(Policy::default(), HeavyTasks::long(1000));
    // These workers stay busy, so the bad task cannot fail everywhere.
    let stuck =
        cluster.busy().into_iter().filter(|worker| cluster.task_of(*worker) != 0).take(2).collect::<Vec<_>>();
    while !cluster.verdicts.contains_key(&0) {
        fail_all(&mut cluster, |_, index| index == 0);
        let worker = cluster.busy().into_iter().filter(|worker| !stuck.contains(worker));
        let worker = worker.min_by_key(|worker| cluster.task_of(*worker)).expect("the job has further tasks");
        cluster.answer(worker);
    }
    assert_eq!(cluster.verdicts[&0], Verdict::Failed(FULL.to_owned()));
    assert!(cluster.verdicts.len() < 200 && (0..40).all(|worker| failures_of(&cluster, worker).is_none()));
}

#[test]
fn a_job_in_which_many_tasks_are_bad_decides_all_of_them() {
    for workers in [3, 5, 20] {
        let mut cluster = LongCluster::new(workers);
        cluster.submit(Policy::tolerating(u32::from(workers > 3) + 1), HeavyTasks::long(120));
        for _ in 0..1000 {
            run_round(&mut cluster, |_, index| index % 4 != 0);
        }
        assert_eq!(cluster.verdicts.len(), 120, "{workers} workers: {}", cluster.waiting());
        assert!((0..120).all(|index| cluster.is_accepted(index) == (index % 4 == 0)));
    }
}

fn with_resting_worker() -> LongCluster {
    let mut cluster = LongCluster::new(4);
    cluster.submit(Policy::default(), HeavyTasks::long(1000));
    while failures_of(&cluster, 0).is_none_or(|failures| failures.rest_ms.is_none()) {
        run_round(&mut cluster, |worker, _| worker == 0);
    }
    fail_all(&mut cluster, |worker, _| worker == 0);
    for _ in 0..20 {
        run_round(&mut cluster, |_, _| false);
    }
    cluster
}

#[test]
fn a_worker_that_fails_what_others_complete_rests_for_a_growing_time_until_it_completes_a_task() {
    let mut cluster = with_resting_worker();
    for rest_s in [30, 60, 120] {
        assert_eq!(failures_of(&cluster, 0).and_then(|failures| failures.rest_ms), Some(rest_s * 1000));
        cluster.pass_s(rest_s - 1, |_, _| 0);
        assert!(!cluster.held.contains_key(&0));
        cluster.pass_s(1, |_, _| 0);
        cluster.fail(0, FULL);
    }
    cluster.pass_s(240, |_, _| 0);
    cluster.answer(0);
    assert_eq!(failures_of(&cluster, 0), None);
}

#[test]
fn a_restart_or_a_readmission_ends_a_rest() {
    let mut restarted = with_resting_worker();
    restarted.reconnect(0);
    assert!(!restarted.held.contains_key(&0), "a new connection is no restart");
    restarted.start(0, Vec::new());
    assert!(restarted.held.contains_key(&0) && failures_of(&restarted, 0).is_some());

    let mut readmitted = with_resting_worker();
    readmitted.handle(Input::Readmitted { worker: id(0) });
    assert!(readmitted.held.contains_key(&0) && failures_of(&readmitted, 0).is_none());
}

#[test]
fn workers_that_pass_by_cost_a_task_nothing() {
    for (passers, leave) in
        [(900, LongCluster::leave as fn(&mut LongCluster, u16)), (300, LongCluster::vanish)]
    {
        let mut cluster = LongCluster::new(0);
        cluster.submit(Policy::default(), HeavyTasks::long(1));
        for worker in 0..passers {
            cluster.start(worker, Vec::new());
            leave(&mut cluster, worker);
        }
        assert_eq!(cluster.waiting(), "no worker is connected");
        for worker in 1000..1002 {
            cluster.start(worker, Vec::new());
        }
        run_round(&mut cluster, |_, _| false);
        assert!(cluster.is_accepted(0));
    }
}

#[test]
fn a_task_that_kills_its_workers_fails_and_one_that_advances_between_crashes_does_not() {
    for advance_permille in [0, 1] {
        let mut cluster = LongCluster::new(3);
        cluster.submit(Policy::default(), HeavyTasks::unknown(1));
        for round in 1..=10 {
            cluster.pass_s(1, |_, _| round * advance_permille);
            for worker in cluster.busy() {
                cluster.vanish(worker);
                cluster.start(worker, Vec::new());
            }
        }
        let has_failed = matches!(cluster.verdicts.get(&0), Some(Verdict::Failed(why)) if why.contains("has died 3 times"));
        assert_eq!(has_failed, advance_permille == 0, "{:?}", cluster.verdicts);
    }
}

#[test]
fn a_task_from_which_no_worker_returns_fails_in_the_end() {
    let mut cluster = LongCluster::new(0);
    cluster.submit(Policy::default(), HeavyTasks::long(1));
    for worker in 0..600 {
        cluster.start(worker, Vec::new());
        cluster.vanish(worker);
    }
    assert!(matches!(&cluster.verdicts[&0], Verdict::Failed(why) if why.contains("workers have vanished")));
}
