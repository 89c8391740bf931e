//! Tests the work after a verdict: the accepted outcome is fetched, and dissenters are corrected until they
//! hold it.

use job::policy::Policy;
use record::verdict::Verdict;
use wire::status::JobState;

use crate::cluster::{FakeBehaviour, JOB, VoteCluster, lie, truth};

#[test]
fn a_dissenter_is_corrected_and_the_job_is_reconciled() {
    let mut cluster = VoteCluster::new(false, 1);
    cluster.add("a", FakeBehaviour::Honest);
    cluster.add("b", FakeBehaviour::Honest);
    let liar = cluster.add("c", FakeBehaviour::Lies(1));
    cluster.submit(Policy::default(), 4);
    cluster.run();
    assert_eq!(cluster.over, Some(JobState::Reconciled));
    let progress = cluster.machine.progress(JOB).expect("the job is known");
    assert_eq!(progress.corrections, progress.dissenting_ballots);
    let stored = cluster.worker(liar).stored.clone();
    assert_eq!(stored.len(), 4);
    assert!(stored.iter().all(|(index, digest)| *digest == truth(*index)));
}

#[test]
fn recomputing_a_lost_outcome_does_not_wait_for_a_silent_worker() {
    let mut cluster = VoteCluster::new(false, 1);
    let winners = ["a", "b"].map(|operator| cluster.add(operator, FakeBehaviour::Honest));
    cluster.submit(Policy { replicas: 2, ..Policy::default() }, 1);
    while cluster.verdicts.is_empty() {
        assert!(cluster.deliver_one());
    }
    for winner in winners {
        cluster.worker(winner).stored.clear();
    }
    cluster.add("c", FakeBehaviour::Silent);
    cluster.add("d", FakeBehaviour::Honest);
    let asked_at_ms = cluster.now_ms;
    while cluster.deliver_one() {}
    assert_eq!(cluster.over, Some(JobState::Reconciled), "d computed it again, and c is not waited for");
    assert_eq!(cluster.now_ms, asked_at_ms);
}

#[test]
fn a_winner_that_was_away_at_the_verdict_gives_the_outcome_when_it_comes_back() {
    let mut cluster = VoteCluster::new(false, 1);
    cluster.add("a", FakeBehaviour::Lies(0));
    let right = cluster.add("b", FakeBehaviour::Honest);
    let slow = cluster.add("c", FakeBehaviour::Silent);
    cluster.submit(Policy::default(), 1);
    cluster.run_until_idle();
    let (_, replica, formula) =
        *cluster.leases.iter().find(|(worker, ..)| *worker == slow).expect("it was asked");
    cluster.disconnect(right);
    cluster.disconnect(slow);
    let ballot = cluster.ballot(slow, replica, formula, truth(0));
    cluster.cast(ballot).expect("a ballot that was on its way counts");
    assert_eq!(
        cluster.verdicts[&0],
        Verdict::Accepted(truth(0)),
        "decided while no holder of the outcome is connected"
    );
    cluster.worker(slow).stored.insert(0, truth(0));
    cluster.join(slow);
    cluster.run();
    assert_eq!(cluster.over, Some(JobState::Reconciled));
}

#[test]
fn the_certificate_of_a_task_holds_no_ballot_that_came_late() {
    let mut cluster = VoteCluster::new(false, 1);
    cluster.add("a", FakeBehaviour::Honest);
    cluster.add("b", FakeBehaviour::Honest);
    let late = cluster.add("c", FakeBehaviour::Silent);
    cluster.submit(Policy::default(), 1);
    cluster.run_until_idle();
    let (_, replica, formula) =
        *cluster.leases.iter().find(|(worker, ..)| *worker == late).expect("it was asked");
    cluster.worker(late).behaviour = FakeBehaviour::Lies(3);
    let ballot = cluster.ballot(late, replica, formula, lie(0, 3));
    cluster.cast(ballot).expect("late ballots are recorded");
    cluster.run_until_idle();
    let certificate = cluster.certificates.get(&0).expect("accepted").clone();
    assert_eq!(certificate.verify(2), Ok(()));
    assert!(certificate.dissenting.is_empty(), "the certificate has only the deciding ballots");
}

#[test]
fn a_dissenter_that_left_is_corrected_when_it_comes_back() {
    let mut cluster = VoteCluster::new(false, 1);
    let liar = cluster.add("a", FakeBehaviour::Lies(1));
    cluster.submit(Policy::default(), 1);
    while cluster.deliver_one() {}
    cluster.disconnect(liar);
    cluster.add("b", FakeBehaviour::Honest);
    cluster.add("c", FakeBehaviour::Honest);
    cluster.run();
    assert_eq!(cluster.over, Some(JobState::Reconciled), "the job does not wait for a worker that left");
    assert_eq!(cluster.worker(liar).stored[&0], lie(0, 1));
    cluster.join(liar);
    while cluster.deliver_one() {}
    assert_eq!(cluster.worker(liar).stored[&0], truth(0));
    assert_eq!(cluster.machine.progress(JOB).map(|progress| progress.corrections), Some(1));
}
