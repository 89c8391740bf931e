//! Tests the states through which a replica goes.

use timeline::TaskEnding;
use wire::{
    audited::Audited,
    digest::Digest,
    formula::Formula,
    ids::JobId,
    timeline::ReplicaState::{
        Agrees, Cancelled, Corrected, Dissents, Lost, Rejects, Running, Undecided, Voted,
    },
};

use crate::cluster::{JOB, PlayedCluster, RIGHT, WRONG, ballot, key};

#[test]
fn a_dissent_is_named_only_at_the_verdict_and_then_corrected() {
    let mut cluster = PlayedCluster::new();
    let ballots = [ballot(JOB, 0, 0, WRONG), ballot(JOB, 0, 1, RIGHT), ballot(JOB, 0, 2, RIGHT)];
    cluster.lease(&ballots);
    cluster.cast(&ballots[..2]);
    cluster.pass(5000);
    assert_eq!(cluster.states(0), [Voted, Voted, Running]);
    cluster.cast(&ballots[2..]);
    cluster.decide(&ballots);
    cluster.pass(5000);
    assert_eq!(cluster.states(0), [Dissents, Agrees, Agrees]);
    assert!(cluster.timeline.has_dissent(JOB, 0..1) && !cluster.timeline.has_dissent(JOB, 1..9));
    cluster.timeline.correct(key(0), JOB, 0);
    assert_eq!(cluster.states(0), [Corrected, Agrees, Agrees]);
    let view = cluster.view(3);
    let bar = &view.lanes.iter().find(|lane| lane.worker == key(2)).expect("a lane").bars[0];
    assert_eq!((bar.age_ms, bar.took_ms), (10_000, 5000));
}

#[test]
fn a_freed_lease_is_lost_and_a_ballot_without_a_verdict_never_agrees() {
    let mut cluster = PlayedCluster::new();
    let ballots = [ballot(JOB, 0, 0, RIGHT), ballot(JOB, 0, 1, RIGHT), ballot(JOB, 1, 0, RIGHT)];
    cluster.lease(&ballots);
    cluster.cast(&ballots[1..]);
    cluster.timeline.judge(&ballots[2], TaskEnding::Unaccepted, &cluster.vote, cluster.now_ms);
    cluster.vote.leases.clear();
    cluster.vote.tallies.clear();
    cluster.pass(1000);
    assert_eq!(cluster.states(0), [Lost, Cancelled]);
    assert_eq!(cluster.states(1), [Undecided]);
}

#[test]
fn a_dissent_that_comes_after_its_lease_is_shown() {
    let mut cluster = PlayedCluster::new();
    cluster.run(&[ballot(JOB, 0, 0, RIGHT)], 1000);
    cluster.decide(&[ballot(JOB, 0, 1, WRONG)]);
    assert_eq!(cluster.states(0), [Agrees, Dissents]);
}

#[test]
fn an_auditor_dissents_only_if_its_finding_is_wrong() {
    let audit = |worker, outcome, passes| {
        let mut audit = ballot(JOB, 0, worker, if passes { outcome } else { Digest([9; 32]) });
        audit.audit = Some(Audited { outcome, prover: key(9), seed: [0; 32] });
        audit.domain.formula = Formula::Audit;
        audit
    };
    let mut cluster = PlayedCluster::new();
    cluster.run(
        &[audit(0, RIGHT, true), audit(1, WRONG, false), audit(2, RIGHT, false), audit(3, WRONG, true)],
        1000,
    );
    assert_eq!(cluster.states(0), [Agrees, Rejects, Dissents, Dissents]);
    assert_eq!(cluster.timeline.worker_rates(key(0)), [], "an audit computes no values");
}

#[test]
fn a_worker_cannot_end_or_advance_the_replica_of_another() {
    let mut cluster = PlayedCluster::new();
    let ballots = [ballot(JOB, 0, 0, RIGHT)];
    cluster.lease(&ballots);
    cluster.timeline.interrupt(key(1), ballots[0].replica, Lost, cluster.now_ms);
    assert!(!cluster.timeline.report(key(1), ballots[0].replica, 500, None, None, cluster.now_ms));
    assert_eq!(cluster.states(0), [Running]);
}

#[test]
fn short_jobs_never_take_the_colour_of_a_long_one() {
    let mut cluster = PlayedCluster::new();
    cluster.lease(&[ballot(JOB, 0, 0, RIGHT)]);
    for number in 1..20 {
        cluster.run(&[ballot(JobId([number; 16]), 0, 0, RIGHT)], 1000);
    }
    let colour = cluster.timeline.colour_of(JOB);
    assert_eq!(cluster.view(1).jobs.iter().filter(|job| job.colour == colour).count(), 1);
}

#[test]
fn a_replica_that_is_cancelled_before_its_workers_silence_is_noticed_is_lost() {
    let mut cluster = PlayedCluster::new();
    let ballots = [ballot(JOB, 0, 0, RIGHT), ballot(JOB, 1, 0, RIGHT)];
    cluster.lease(&ballots);
    let heard_ms = cluster.now_ms + 1500;
    for ballot in &ballots {
        cluster.pass(1000);
        cluster.timeline.interrupt(key(0), ballot.replica, Cancelled, cluster.now_ms);
    }
    cluster.timeline.lose(key(0), heard_ms);
    assert_eq!([cluster.states(0), cluster.states(1)], [[Cancelled], [Lost]]);
}
