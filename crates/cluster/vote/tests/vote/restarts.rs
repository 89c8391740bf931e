//! Tests a coordinator that restarts from its records: messages about leases of its previous run do no harm,
//! and flapping workers do not use up a task's attempts.

use job::policy::{Electorate, Policy};
use record::{
    ledger::{Entry, Record},
    state::RuleViolation,
    verdict::Verdict,
};
use wire::status::JobState;

use super::cluster::{FakeBehaviour, JOB, VoteCluster, truth};

fn cluster(behaviours: &[FakeBehaviour]) -> VoteCluster {
    let mut cluster = VoteCluster::new(false, 5);
    for (number, behaviour) in behaviours.iter().enumerate() {
        cluster.add(&format!("operator {number}"), *behaviour);
    }
    cluster
}

/// A worker that notices the crash late still reports on replicas of the previous run. If their numbers were
/// reused, an honest worker could appear to equivocate.
#[test]
fn replica_numbers_are_not_reused_after_a_restart() {
    let mut cluster = cluster(&[FakeBehaviour::Honest; 3]);
    cluster.submit(Policy::default(), 20);
    for _ in 0..10 {
        cluster.deliver_one();
    }
    let before = cluster.leases.clone();
    cluster.crash(false);
    cluster.run();
    let after = &cluster.leases[before.len()..];
    assert!(after.len() >= 20, "open tasks are leased anew");
    for (_, replica, _) in after {
        assert!(before.iter().all(|(_, earlier, _)| earlier != replica), "{replica:?}");
    }
}

#[test]
fn a_correction_can_be_acknowledged_after_a_restart() {
    let mut cluster = cluster(&[FakeBehaviour::Honest, FakeBehaviour::Honest, FakeBehaviour::Lies(1)]);
    let liar = cluster.workers[2].key.node_id();
    cluster.submit(Policy { replicas: 3, ..Policy::default() }, 1);
    let dissented = |cluster: &VoteCluster| {
        let tally = cluster.machine.job(JOB).and_then(|job| job.tally(0)).expect("it is open");
        tally.decision().is_some_and(|decision| decision.corrections.contains_key(&liar))
    };
    // Deliver the liar's ballot, but not its acknowledgement.
    while !dissented(&cluster) {
        assert!(cluster.deliver_one(), "the liar casts a ballot");
    }
    cluster.crash(true);
    cluster.run();
    assert_eq!(cluster.worker(liar).stored[&0], truth(0));
    let acknowledged =
        |record: &Record| matches!(record, Record::Corrected { worker, .. } if *worker == liar);
    assert!(cluster.records.iter().any(|entry| acknowledged(&entry.record)), "{:?}", cluster.sent);
    cluster.disconnect(liar);
    let sent = cluster.sent.len();
    cluster.join(liar);
    assert_eq!(cluster.sent.len(), sent, "the correction is not resent");
}

#[test]
fn a_task_with_one_seat_survives_a_flapping_worker() {
    let mut cluster = cluster(&[FakeBehaviour::Silent]);
    let flapping = cluster.workers[0].key.node_id();
    cluster.submit(Policy { electorate: Electorate::All, ..Policy::tolerating(0) }, 1);
    for _ in 0..20 {
        cluster.disconnect(flapping);
        cluster.join(flapping);
    }
    assert_eq!(cluster.verdicts.get(&0), None, "others may come");
    cluster.add("another", FakeBehaviour::Honest);
    cluster.run();
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
}

/// A cluster in which all three workers have decided sixty tasks.
fn settled_cluster() -> VoteCluster {
    let mut cluster = cluster(&[FakeBehaviour::Honest; 3]);
    cluster.submit(Policy { quorum: 3, ..Policy::default() }, 60);
    cluster.run();
    cluster.join(cluster.workers[0].key.node_id());
    cluster
}

#[test]
fn settled_tasks_have_no_tally_before_or_after_a_restart() {
    let mut cluster = settled_cluster();
    assert_eq!(cluster.machine.sizes().tallies, 0);
    cluster.crash(true);
    cluster.run_until_idle();
    assert_eq!(cluster.machine.sizes().tallies, 0);
    let progress = cluster.machine.progress(JOB).expect("the job is known");
    assert_eq!((progress.accepted, progress.tasks), (60, 60));
    let leases = cluster.leases.len();
    cluster.add("another", FakeBehaviour::Honest);
    cluster.run_until_idle();
    assert_eq!(cluster.leases.len(), leases, "nothing is run again");
}

#[test]
fn a_ballot_on_a_settled_task_is_cancelled_and_changes_nothing() {
    let mut cluster = settled_cluster();
    let (worker, replica, formula) = cluster.leases[7];
    let cancelled = cluster.cancelled.len();
    let records = cluster.records.len();
    let ballot = cluster.ballot(worker, replica, formula, truth(replica.index));
    cluster.cast(ballot).expect("a late ballot is not an error");
    assert_eq!(cluster.cancelled[cancelled..], [replica], "the replica is cancelled");
    assert_eq!(cluster.records.len(), records);
}

#[test]
fn a_decided_task_awaits_late_ballots_only_until_its_deadline() {
    let mut cluster = cluster(&[FakeBehaviour::Honest, FakeBehaviour::Honest, FakeBehaviour::Silent]);
    cluster.submit(Policy::default(), 1);
    cluster.run_until_idle();
    assert_eq!(cluster.machine.sizes().tallies, 1, "the third may have lied, and would be corrected");
    cluster.pass_ms(1001);
    assert!(cluster.over.is_some());
    cluster.join(cluster.workers[0].key.node_id());
    assert_eq!(cluster.machine.sizes().tallies, 0);
    assert_eq!(cluster.machine.next_timeout_ms(), None);
}

#[test]
fn a_record_that_ends_a_job_twice_or_in_a_non_final_state_is_refused() {
    let mut cluster = cluster(&[FakeBehaviour::Honest; 3]);
    cluster.submit(Policy::default(), 1);
    assert_eq!(cluster.machine.open_jobs(), 1);
    cluster.run();
    assert_eq!(cluster.machine.open_jobs(), 0);
    cluster.crash(true);
    assert_eq!(cluster.machine.open_jobs(), 0, "the job stays finished after a restart");
    for state in [JobState::Reconciled, JobState::Running] {
        let entry = Entry { at_ms: cluster.now_ms, record: Record::Over { job: JOB, state } };
        let violations = cluster.machine.state().clone().apply(&entry);
        assert!(
            violations.contains(&RuleViolation::EndedAgain) && violations.iter().all(RuleViolation::is_fatal)
        );
        assert_eq!(violations.contains(&RuleViolation::NonFinalState), state == JobState::Running);
    }
}
