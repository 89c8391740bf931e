//! Tests the count: when a digest wins, when no digest can win, and which ballots count.

use job::{
    JobSpec,
    policy::{Electorate, Policy},
};
use record::{ledger::Record, verdict::Verdict};
use vote::tally::TallyState;
use wire::{ballot::CountedBallot, status::JobState};

use crate::cluster::{FakeBehaviour, JOB, VoteCluster, truth};

#[test]
fn three_honest_workers_accept_the_truth() {
    let mut cluster = VoteCluster::new(false, 1);
    for operator in ["a", "b", "c"] {
        cluster.add(operator, FakeBehaviour::Honest);
    }
    cluster.submit(Policy::default(), 5);
    cluster.run();
    assert_eq!(cluster.over, Some(JobState::Reconciled));
    for index in 0..5 {
        assert_eq!(cluster.verdicts[&index], Verdict::Accepted(truth(index)));
    }
}

#[test]
fn a_task_is_decided_with_the_second_agreeing_ballot() {
    let mut cluster = VoteCluster::new(false, 1);
    for operator in ["a", "b"] {
        cluster.add(operator, FakeBehaviour::Honest);
    }
    cluster.add("c", FakeBehaviour::Silent);
    cluster.submit(Policy::default(), 1);
    assert!(cluster.deliver_one());
    assert!(cluster.verdicts.is_empty());
    assert!(cluster.deliver_one());
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
}

#[test]
fn a_quorum_does_not_decide_while_outstanding_ballots_could_outvote_it() {
    let mut cluster = VoteCluster::new(false, 1);
    for operator in ["a", "b", "c", "d", "e"] {
        cluster.add(operator, FakeBehaviour::Honest);
    }
    cluster.submit(Policy { quorum: 2, replicas: 5, ..Policy::default() }, 1);
    cluster.deliver_one();
    cluster.deliver_one();
    assert!(cluster.verdicts.is_empty(), "two of five ballots are no majority");
    cluster.deliver_one();
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
}

#[test]
fn a_dispute_grows_the_electorate_until_the_truth_has_more_than_half_of_all_ballots() {
    let mut cluster = VoteCluster::new(false, 1);
    let policy = Policy { quorum: 2, replicas: 2, ..Policy::default() };
    cluster.add("a", FakeBehaviour::Lies(1));
    cluster.add("b", FakeBehaviour::Honest);
    cluster.submit(policy, 1);
    cluster.run();
    assert_eq!(cluster.over, None, "one against one waits for more workers");
    assert!(matches!(
        cluster.machine.job(JOB).and_then(|j| j.tally(0)).map(|t| t.state().clone()),
        Some(TallyState::Disputed)
    ));
    cluster.add("c", FakeBehaviour::Lies(2));
    cluster.run();
    assert_eq!(cluster.over, None, "three different digests wait for more workers");
    cluster.add("d", FakeBehaviour::Honest);
    cluster.run();
    assert_eq!(cluster.over, None, "two of four is not more than half");
    cluster.add("e", FakeBehaviour::Honest);
    cluster.run();
    assert_eq!(cluster.over, Some(JobState::Reconciled));
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
}

#[test]
fn a_vote_that_no_digest_can_win_within_the_bound_is_undecided() {
    let mut cluster = VoteCluster::new(false, 1);
    for number in 0..5 {
        cluster.add("x", FakeBehaviour::Lies(number));
    }
    cluster.submit(Policy { max_replicas: 4, ..Policy::default() }, 1);
    cluster.run();
    assert_eq!(cluster.verdicts[&0], Verdict::Undecided);
    assert_eq!(cluster.over, Some(JobState::Incomplete));
}

#[test]
fn a_dispute_without_a_majority_says_so_while_it_waits() {
    let mut cluster = VoteCluster::new(false, 1);
    cluster.add("a", FakeBehaviour::Lies(1));
    cluster.add("b", FakeBehaviour::Honest);
    cluster.submit(Policy { quorum: 2, replicas: 2, ..Policy::default() }, 1);
    cluster.run();
    let waiting = "task 0 waits for another worker: each answers once, and both here have been asked, and no answer has a majority";
    assert_eq!(cluster.waiting().as_deref(), Some(waiting));
}

#[test]
fn a_job_does_not_wait_while_a_majority_computes_it() {
    for (replicas, workers, is_waiting) in [(3, 1, true), (3, 2, false), (5, 2, true), (5, 3, false)] {
        let mut cluster = VoteCluster::new(false, 1);
        for operator in ["a", "b", "c"].into_iter().take(workers) {
            cluster.add(operator, FakeBehaviour::Honest);
        }
        cluster.submit(Policy { replicas, ..Policy::default() }, 1);
        assert_eq!(cluster.waiting().is_some(), is_waiting, "{workers} workers for {replicas} replicas");
        cluster.run();
        assert_eq!(cluster.over.is_none(), is_waiting);
    }
}

#[test]
fn two_liars_lose_among_five_with_a_quorum_of_three() {
    for seed in 0..50 {
        let mut cluster = VoteCluster::new(true, seed);
        cluster.add("mallory", FakeBehaviour::Lies(1));
        cluster.add("mallory", FakeBehaviour::Lies(1));
        for operator in ["a", "b", "c"] {
            cluster.add(operator, FakeBehaviour::Honest);
        }
        cluster.submit(Policy { quorum: 3, replicas: 5, ..Policy::default() }, 2);
        cluster.run();
        assert_eq!(cluster.over, Some(JobState::Reconciled));
        assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
    }
}

#[test]
fn equivocation_counts_as_no_ballot_and_is_kept_as_proof() {
    for seed in 0..20 {
        let mut cluster = VoteCluster::new(false, seed);
        let equivocator = cluster.add("a", FakeBehaviour::Equivocates);
        cluster.submit(Policy { quorum: 2, replicas: 3, ..Policy::default() }, 1);
        while cluster.deliver_one() {}
        cluster.add("b", FakeBehaviour::Honest);
        cluster.add("c", FakeBehaviour::Honest);
        cluster.run();
        assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
        let tally = cluster.machine.job(JOB).and_then(|job| job.tally(0)).expect("the task was opened");
        assert!(!tally.ballots().contains_key(&equivocator));
        let [first, second] = &tally.equivocations()[&equivocator];
        assert_ne!(first.ballot.digest, second.ballot.digest);
        assert!(first.is_authentic() && second.is_authentic());
    }
}

#[test]
fn the_whole_cluster_votes_where_the_electorate_is_all() {
    let mut cluster = VoteCluster::new(false, 1);
    for number in 0..7 {
        cluster.add("x", if number < 3 { FakeBehaviour::Lies(1) } else { FakeBehaviour::Honest });
    }
    cluster.submit(Policy { electorate: Electorate::All, ..Policy::default() }, 1);
    assert_eq!(cluster.leases.len(), 7);
    cluster.run();
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
}

#[test]
fn a_task_that_no_worker_can_run_fails_with_the_reason() {
    let mut cluster = VoteCluster::new(false, 1);
    for operator in ["a", "b", "c"] {
        cluster.add(operator, FakeBehaviour::Fails);
    }
    cluster.submit(Policy::default(), 1);
    cluster.run();
    assert_eq!(cluster.verdicts[&0], Verdict::Failed("out of memory".to_owned()));
}

#[test]
fn an_embedded_cluster_that_cannot_fill_its_seats_ends_instead_of_waiting() {
    let mut cluster = VoteCluster::new(true, 1);
    cluster.add("a", FakeBehaviour::Honest);
    cluster.add("a", FakeBehaviour::Lies(1));
    cluster.submit(Policy::default(), 1);
    cluster.run();
    assert_eq!(cluster.verdicts[&0], Verdict::Undecided);
}

/// An unfinished job from an earlier version may require a lead of several ballots in a dispute. Its
/// certificate is verified against that rule.
#[test]
fn a_dispute_of_an_old_job_needs_the_lead_that_its_policy_requires() {
    let text = "name = \"old\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"1 == 1\"]\n\
                [policy]\nadaptive = true\nerror = 0.01\nfaulty = 0.01\n";
    let policy = JobSpec::parse_recorded(text).expect("an old job").policy;
    let lead = policy.retired.lead().expect("the policy requires a lead") as usize;
    assert_eq!(lead, 2);
    let mut cluster = VoteCluster::new(false, 3);
    cluster.add("a", FakeBehaviour::Lies(1));
    for operator in ["b", "c", "d", "e"] {
        cluster.add(operator, FakeBehaviour::Honest);
    }
    cluster.submit(policy, 20);
    cluster.run();
    let mut disputes = 0;
    for entry in &cluster.records {
        let Record::Decided(decided) = &entry.record else { continue };
        assert_eq!(decided.verdict, Verdict::Accepted(truth(decided.index)));
        let is_right = |counted: &&CountedBallot| counted.ballot.ballot.digest == truth(decided.index);
        let right = decided.ballots.iter().filter(is_right).count();
        let wrong = decided.ballots.len() - right;
        assert!(right >= 2 && (wrong == 0 || right >= wrong + lead), "{right} against {wrong}");
        disputes += usize::from(wrong > 0);
    }
    assert!(disputes > 0, "the liar voted before some verdict");
}
