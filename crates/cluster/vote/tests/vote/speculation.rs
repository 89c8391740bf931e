//! Tests that idle workers compute the presumed next stage, and that nothing of it counts before that stage is recorded.

use std::collections::BTreeSet;

use job::{answers::Version, policy::Policy};
use record::{ledger::Record, verdict::Verdict};
use vote::Input;
use wire::{identity::NodeId, status::JobState};

use crate::cluster::{
    FakeBehaviour::{self, Confirms, Equivocates, Fails, Honest, Lies, Objects},
    JOB, Presumption, STAGE_TASKS, VoteCluster, truth,
};

const SEEDS: u64 = 20;
/// The tasks of the second stage.
const PRESUMED: [u64; 2] = [2, 3];

/// Starts a job that grows to `stages` stages. Its task 0 is stalled, and its task 1 is decided.
fn stalled(seed: u64, presumption: Presumption, stages: u64, workers: usize) -> (VoteCluster, Vec<NodeId>) {
    let mut cluster = VoteCluster::new(seed % 2 == 1, seed);
    cluster.needs = Version::Ninth.need().into_iter().collect();
    let ids = (0..workers).map(|number| cluster.add(&number.to_string(), Honest)).collect();
    cluster.grows_to = stages * STAGE_TASKS;
    cluster.presumption = presumption;
    cluster.stalled = Some(0);
    cluster.submit(Policy::default(), STAGE_TASKS);
    cluster.run_until_idle();
    (cluster, ids)
}

/// Has the workers of task 0 report that they still compute it.
fn report_after(cluster: &mut VoteCluster, time_ms: u64) {
    cluster.now_ms += time_ms;
    for (worker, replica, _) in cluster.leases.clone().into_iter().filter(|lease| lease.1.index == 0) {
        cluster.handle(Input::Heartbeat { worker, in_progress: vec![(replica, 500)] }).expect("it is known");
    }
}

fn speculate(cluster: &mut VoteCluster) {
    report_after(cluster, 4000);
    cluster.run_until_idle();
}

fn finish(cluster: &mut VoteCluster) {
    cluster.end_stall();
    cluster.run();
    assert_eq!(cluster.machine.violation(), None);
}

fn leased_tasks(cluster: &VoteCluster) -> Vec<u64> {
    cluster.leases.iter().map(|lease| lease.1.index).collect::<BTreeSet<_>>().into_iter().collect()
}

fn presumed_leases(cluster: &VoteCluster) -> usize {
    cluster.leases.iter().filter(|lease| PRESUMED.contains(&lease.1.index)).count()
}

fn assert_true_verdicts(cluster: &VoteCluster, tasks: u64) {
    assert_eq!(cluster.over, Some(JobState::Reconciled));
    assert_eq!(cluster.verdicts, (0..tasks).map(|index| (index, Verdict::Accepted(truth(index)))).collect());
}

/// Gives all later leases of some workers another behaviour.
fn change(cluster: &mut VoteCluster, ids: &[NodeId], behaviour: FakeBehaviour) {
    for id in ids {
        cluster.worker(*id).behaviour = behaviour;
    }
}

#[test]
fn idle_workers_compute_the_next_stage_once_a_task_is_long_and_are_not_asked_again() {
    for seed in 0..SEEDS {
        let (mut cluster, _) = stalled(seed, Presumption::Right, 2, 5);
        report_after(&mut cluster, 1000);
        assert_eq!(leased_tasks(&cluster), [0, 1]);

        let records = cluster.records.len();
        let permille = cluster.machine.progress(JOB).map(|it| it.permille);
        speculate(&mut cluster);
        assert_eq!(leased_tasks(&cluster), [0, 1, 2, 3]);
        assert_eq!(cluster.records.len(), records);
        assert_eq!(cluster.machine.progress(JOB).map(|it| it.permille), permille);

        let leases = presumed_leases(&cluster);
        finish(&mut cluster);
        assert_true_verdicts(&cluster, 4);
        assert_eq!(presumed_leases(&cluster), leases);
    }
}

#[test]
fn tasks_that_do_not_follow_are_cancelled_and_their_late_ballots_are_no_fault() {
    for (seed, (presumption, stages)) in
        (0..SEEDS).flat_map(|seed| [(Presumption::Right, 1), (Presumption::Wrong, 2)].map(|it| (seed, it)))
    {
        let (mut cluster, _) = stalled(seed, presumption, stages, 5);
        speculate(&mut cluster);
        let speculative: Vec<_> = cluster.leases.iter().filter(|lease| lease.1.index >= 2).copied().collect();
        assert!(speculative.len() >= 4);
        finish(&mut cluster);
        assert_true_verdicts(&cluster, stages * STAGE_TASKS);
        for (worker, replica, formula) in &speculative {
            assert!(cluster.cancelled.contains(replica));
            assert!(cluster.certificates.values().all(|proof| proof.task != replica.task));
            if stages == 1 {
                let ballot = cluster.ballot(*worker, *replica, *formula, truth(replica.index));
                assert_eq!(cluster.cast(ballot), Ok(()));
            }
        }
        assert_eq!(cluster.machine.sizes().leases, 0);
    }
}

#[test]
fn a_decided_search_cancels_the_speculative_replicas() {
    for seed in 0..SEEDS {
        let mut cluster = VoteCluster::new(false, seed);
        for number in 0..6 {
            cluster.add(&number.to_string(), Honest);
        }
        cluster.grows_to = 3;
        cluster.presumption = Presumption::Right;
        cluster.stalled = Some(0);
        cluster.deciding.insert(1, 3);
        cluster.submit(Policy::default(), 3);
        report_after(&mut cluster, 4000);
        assert!(leased_tasks(&cluster).contains(&3));
        // The search ends before any ballot on a later task arrives.
        for (worker, replica, formula) in
            cluster.leases.clone().into_iter().filter(|lease| lease.1.index == 1)
        {
            let ballot = cluster.ballot(worker, replica, formula, truth(1));
            cluster.cast(ballot).expect("the worker has the lease");
        }
        let dropped = record::ledger::Dropped { job: JOB, index: 1, end: 3 };
        cluster.handle(Input::SearchDecided(dropped)).expect("the task is accepted");
        let job = cluster.machine.job(JOB).expect("the job runs");
        let running = job.open_tallies().filter(|(_, tally)| tally.outstanding().next().is_some());
        assert_eq!(running.map(|(index, _)| index).collect::<Vec<_>>(), [0]);
        finish(&mut cluster);
        assert_eq!(cluster.verdicts.keys().copied().collect::<Vec<_>>(), [0, 1]);
    }
}

#[test]
fn a_faulty_worker_changes_no_verdict_and_stops_no_speculation() {
    for (seed, fault) in
        (0..SEEDS).flat_map(|seed| [Lies(1), Fails, Equivocates, Objects].map(|it| (seed, it)))
    {
        let (mut cluster, ids) = stalled(seed, Presumption::Right, 3, 6);
        change(&mut cluster, &ids[..1], fault);
        let records = cluster.records.len();
        speculate(&mut cluster);
        assert_eq!(cluster.records.len(), records, "{fault:?}");
        let job = cluster.machine.job(JOB).expect("the job runs");
        assert!(
            PRESUMED.iter().all(|index| job.tally(*index).is_some_and(|tally| !tally.ballots().is_empty()))
        );
        finish(&mut cluster);
        assert_true_verdicts(&cluster, 6);
    }
}

#[test]
fn a_task_that_all_workers_have_failed_too_early_is_leased_again() {
    for seed in 0..SEEDS {
        let (mut cluster, ids) = stalled(seed, Presumption::Right, 2, 4);
        change(&mut cluster, &ids, Fails);
        speculate(&mut cluster);
        assert!(presumed_leases(&cluster) >= 4);
        assert_eq!(cluster.waiting(), None);
        change(&mut cluster, &ids, Honest);
        finish(&mut cluster);
        assert_true_verdicts(&cluster, 4);
    }
}

#[test]
fn an_early_objection_voids_the_job_only_if_its_stage_follows() {
    for (seed, stages) in (0..SEEDS).flat_map(|seed| [(seed, 1), (seed, 2)]) {
        let (mut cluster, ids) = stalled(seed, Presumption::Right, stages, 3);
        change(&mut cluster, &ids, Confirms);
        change(&mut cluster, &ids[..1], Objects);
        // The objector must get a seat, whichever workers the first ones go to.
        cluster.disconnect(ids[1]);
        speculate(&mut cluster);
        cluster.join(ids[1]);
        cluster.run_until_idle();
        // No later lease could repeat the objection.
        change(&mut cluster, &ids, Confirms);
        finish(&mut cluster);
        let is_void = cluster.records.iter().any(|entry| matches!(entry.record, Record::Voided(_)));
        assert_eq!(is_void, stages == 2, "seed {seed}");
    }
}

#[test]
fn an_abandoned_job_records_no_speculative_task() {
    let (mut cluster, _) = stalled(0, Presumption::Right, 2, 5);
    speculate(&mut cluster);
    cluster.handle(Input::JobAbandoned { job: JOB }).expect("the job is known");
    assert_eq!(cluster.verdicts.keys().copied().collect::<Vec<_>>(), [0, 1]);
    assert_eq!(cluster.machine.violation(), None);
}

#[test]
fn a_crash_or_a_departure_during_speculation_changes_no_verdict() {
    for messages in 0..60 {
        for presumption in [Presumption::Right, Presumption::Wrong] {
            let (mut cluster, ids) = stalled(2 * messages, presumption, 4, 5);
            change(&mut cluster, &ids[..1], Lies(1));
            report_after(&mut cluster, 4000);
            cluster.disconnect(ids[1]);
            cluster.end_stall();
            for _ in 0..messages {
                cluster.deliver_one();
            }
            cluster.join(ids[1]);
            if messages % 2 == 0 {
                cluster.crash(messages % 3 > 0);
            }
            finish(&mut cluster);
            assert_true_verdicts(&cluster, 8);
        }
    }
}
