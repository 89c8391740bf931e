//! Tests audits: an outcome that passes is accepted, one that fails is replaced, and a lying auditor cannot
//! change the verdict.

use job::policy::{Auditing, Mode, Policy};
use proptest::prelude::*;
use record::{ledger::Record, verdict::Verdict};
use vote::{Input, Rejected, tally::IssuedReplica};
use wire::{
    ballot::Ballot,
    domain::{Axis, Engine},
    formula::Formula,
    identity::NodeId,
    message::AuditOrder,
    status::JobState,
};

use crate::cluster::{FakeAuditor, FakeBehaviour, JOB, VoteCluster, lie, truth};

fn audited() -> Policy {
    Policy { auditing: Auditing { mode: Mode::Audited, ..Auditing::default() }, ..Policy::default() }
}

fn replicated_and_audited(audit: u32) -> Policy {
    Policy { auditing: Auditing { audit, ..Auditing::default() }, ..Policy::default() }
}

/// The non-audit ballots that were recorded with the first verdict.
fn computed(cluster: &VoteCluster) -> Vec<Ballot> {
    let decided = cluster.records.iter().find_map(|entry| match &entry.record {
        Record::Decided(decided) => Some(decided),
        _ => None,
    });
    decided.expect("a verdict").ballots.iter().map(|counted| counted.ballot.ballot.clone()).collect()
}

#[test]
fn one_computes_and_another_audits_and_the_certificate_has_the_quorum() {
    let mut cluster = VoteCluster::new(false, 1);
    for operator in ["a", "b", "c"] {
        cluster.add(operator, FakeBehaviour::Honest);
    }
    cluster.submit(audited(), 4);
    cluster.run();
    assert_eq!(cluster.over, Some(JobState::Reconciled));
    for index in 0..4 {
        assert_eq!(cluster.verdicts[&index], Verdict::Accepted(truth(index)));
        let certificate = &cluster.certificates[&index];
        assert_eq!(certificate.winning.len(), 2);
        let audits = certificate.winning.iter().filter(|signed| signed.ballot.audit.is_some());
        assert_eq!(audits.count(), 1);
        certificate.verify(2).expect("two workers signed for the digest");
    }
    let computing = cluster.leases.iter().filter(|(_, _, formula)| *formula != Formula::Audit);
    assert_eq!(computing.count(), 4, "each task is computed once");
    assert_eq!(cluster.audits.len(), 4, "and audited once");
}

#[test]
fn gpus_also_audit_series_sums() {
    let mut cluster = VoteCluster::new(false, 1);
    cluster.engines = &[Engine::Cpu];
    let prover = cluster.add("a", FakeBehaviour::Honest);
    let auditors = ["b", "c"].map(|operator| cluster.add_with(operator, FakeBehaviour::Honest, Engine::Gpu));
    cluster.submit(audited(), 4);
    cluster.run();
    assert_eq!(cluster.over, Some(JobState::Reconciled));
    assert!(cluster.audits.iter().all(|(auditor, of)| auditors.contains(auditor) && *of == prover));
    for certificate in cluster.certificates.values() {
        certificate.verify(2).expect("a good certificate");
        let audits = certificate.winning.iter().filter(|signed| signed.ballot.audit.is_some());
        assert!(audits.clone().all(|signed| signed.ballot.domain.engine == Engine::Gpu));
        assert_eq!(audits.count(), 1);
    }
}

#[test]
fn only_formulas_whose_outcome_can_be_audited_are_asked_for() {
    let mut cluster = VoteCluster::new(false, 1);
    for operator in ["a", "b", "c"] {
        cluster.add(operator, FakeBehaviour::Honest);
    }
    cluster.submit(audited(), 8);
    cluster.run();
    let other = |(_, _, formula): &&(NodeId, _, Formula)| {
        !matches!(formula, Formula::Audit | Formula::FactorialSeries)
    };
    assert_eq!(cluster.leases.iter().find(other), None);
}

#[test]
fn a_lone_worker_that_is_wrong_is_rejected_by_two_and_corrected() {
    for seed in 0..20 {
        let mut cluster = VoteCluster::new(false, seed);
        let liar = cluster.add("a", FakeBehaviour::Lies(1));
        for operator in ["b", "c", "d"] {
            cluster.add(operator, FakeBehaviour::Honest);
        }
        cluster.submit(audited(), 6);
        cluster.run();
        assert_eq!(cluster.over, Some(JobState::Reconciled));
        for index in 0..6 {
            assert_eq!(cluster.verdicts[&index], Verdict::Accepted(truth(index)), "seed {seed}");
            cluster.certificates[&index].verify(2).expect("a good certificate");
        }
        assert!(cluster.worker(liar).stored.iter().all(|(index, digest)| *digest == truth(*index)));
    }
}

#[test]
fn three_workers_that_agree_on_a_wrong_value_are_overturned_by_audits_and_a_fourth_is_right() {
    for seed in 0..50 {
        let mut cluster = VoteCluster::new(false, seed);
        let broken = ["a", "b", "c"].map(|operator| cluster.add(operator, FakeBehaviour::Lies(1)));
        cluster.submit(replicated_and_audited(1), 1);
        // The fourth worker joins after the first three have agreed.
        cluster.run_until_idle();
        assert_eq!(cluster.verdicts.get(&0), None, "an audit comes before the verdict");
        let right = cluster.add("d", FakeBehaviour::Honest);
        cluster.run();
        assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)), "seed {seed}");
        assert_eq!(cluster.over, Some(JobState::Reconciled));
        let certificate = &cluster.certificates[&0];
        certificate.verify(2).expect("the rejected majority does not count");
        assert!(certificate.winning.iter().any(|signed| signed.ballot.worker == right));
        for worker in broken {
            assert_eq!(
                cluster.worker(worker).stored.get(&0),
                Some(&truth(0)),
                "every wrong worker is corrected"
            );
        }
    }
}

#[test]
fn without_audits_the_same_three_would_have_been_believed() {
    let mut cluster = VoteCluster::new(false, 1);
    for operator in ["a", "b", "c"] {
        cluster.add(operator, FakeBehaviour::Lies(1));
    }
    cluster.submit(Policy::default(), 1);
    cluster.run();
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(lie(0, 1)));
}

#[test]
fn a_lying_auditor_can_neither_overturn_a_right_value_nor_pass_a_wrong_one() {
    for (seed, auditing) in (0..40).zip([FakeAuditor::RejectsAll, FakeAuditor::PassesAll].into_iter().cycle())
    {
        let mut cluster = VoteCluster::new(false, seed);
        let auditor = cluster.add("m", FakeBehaviour::Honest);
        cluster.worker(auditor).auditing = auditing;
        for operator in ["a", "b", "c", "d"] {
            cluster.add(operator, FakeBehaviour::Honest);
        }
        cluster.submit(audited(), 5);
        cluster.run();
        for index in 0..5 {
            assert_eq!(cluster.verdicts[&index], Verdict::Accepted(truth(index)), "seed {seed}");
        }
    }
}

#[test]
fn the_audit_of_an_equivocating_auditor_does_not_count() {
    for seed in 0..20 {
        let mut cluster = VoteCluster::new(false, seed);
        let auditor = cluster.add("m", FakeBehaviour::Honest);
        cluster.worker(auditor).auditing = FakeAuditor::Equivocates;
        for operator in ["a", "b", "c"] {
            cluster.add(operator, FakeBehaviour::Honest);
        }
        cluster.submit(audited(), 3);
        cluster.run();
        assert_eq!(cluster.over, Some(JobState::Reconciled));
        for index in 0..3 {
            assert_eq!(cluster.verdicts[&index], Verdict::Accepted(truth(index)));
        }
    }
}

#[test]
fn a_right_value_with_a_bad_proof_is_accepted_from_another_prover() {
    for behaviour in [FakeBehaviour::GivesBadWitness, FakeBehaviour::WithholdsEvidence] {
        for seed in 0..20 {
            let mut cluster = VoteCluster::new(false, seed);
            cluster.add("m", behaviour);
            for operator in ["a", "b", "c"] {
                cluster.add(operator, FakeBehaviour::Honest);
            }
            cluster.submit(audited(), 4);
            cluster.run();
            for index in 0..4 {
                assert_eq!(cluster.verdicts[&index], Verdict::Accepted(truth(index)), "{behaviour:?} {seed}");
            }
        }
    }
}

#[test]
fn auditors_are_taken_from_outside_the_electorate_while_there_are_any() {
    for seed in 0..20 {
        let mut cluster = VoteCluster::new(false, seed);
        for operator in ["a", "b", "c", "d", "e"] {
            cluster.add(operator, FakeBehaviour::Honest);
        }
        cluster.submit(Policy { quorum: 3, ..replicated_and_audited(1) }, 5);
        cluster.run();
        for index in 0..5 {
            assert_eq!(cluster.verdicts[&index], Verdict::Accepted(truth(index)));
            let certificate = &cluster.certificates[&index];
            let audits = certificate.winning.iter().filter(|signed| signed.ballot.audit.is_some());
            assert_eq!(audits.count(), 1, "seed {seed}: the auditor did not compute the task");
        }
    }
}

#[test]
fn workers_audit_each_other_if_all_have_computed() {
    for closed in [false, true] {
        let mut cluster = VoteCluster::new(closed, 3);
        for operator in ["a", "b", "c"] {
            cluster.add(operator, FakeBehaviour::Honest);
        }
        cluster.submit(Policy { quorum: 3, ..replicated_and_audited(2) }, 3);
        cluster.run();
        assert_eq!(cluster.over, Some(JobState::Reconciled), "closed: {closed}");
        for (auditor, prover) in &cluster.audits {
            assert_ne!(auditor, prover, "no worker audits itself");
        }
    }
}

#[test]
fn a_closed_cluster_without_an_auditor_ends_undecided() {
    let mut cluster = VoteCluster::new(true, 1);
    cluster.add("a", FakeBehaviour::Honest);
    cluster.submit(audited(), 1);
    cluster.run();
    assert_eq!(cluster.verdicts[&0], Verdict::Undecided);
    assert_eq!(cluster.over, Some(JobState::Incomplete));
}

#[test]
fn an_auditor_with_the_same_operator_as_the_prover_is_not_asked_if_operators_must_differ() {
    let mut cluster = VoteCluster::new(false, 1);
    for _ in 0..3 {
        cluster.add("a", FakeBehaviour::Honest);
    }
    cluster.submit(Policy { distinct: vec![Axis::Operator], ..audited() }, 1);
    cluster.run_until_idle();
    assert_eq!(cluster.verdicts.get(&0), None);
    let waiting = cluster.waiting().expect("the job is waiting");
    assert!(waiting.contains("another operator"), "{waiting}");
    cluster.add("b", FakeBehaviour::Honest);
    cluster.run();
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
}

#[test]
fn an_auditor_that_answers_with_a_value_or_about_another_outcome_is_refused() {
    let mut cluster = VoteCluster::new(false, 1);
    cluster.add("a", FakeBehaviour::Honest);
    let silent = cluster.add("b", FakeBehaviour::Silent);
    cluster.submit(audited(), 1);
    cluster.run_until_idle();
    let (_, replica, _) = *cluster
        .leases
        .iter()
        .find(|(worker, _, formula)| *worker == silent && *formula == Formula::Audit)
        .expect("it is asked to audit");
    let value = cluster.ballot(silent, replica, Formula::Audit, truth(0));
    assert!(matches!(cluster.cast(value), Err(Rejected::Domain { .. })));
    let prover = cluster.audits[0].1;
    let order = AuditOrder { outcome: lie(0, 1), prover, formula: Formula::FactorialSeries };
    let other = cluster.audit_ballot(silent, replica, order, true);
    assert!(matches!(cluster.cast(other), Err(Rejected::Domain { .. })));
}

#[test]
fn verdicts_with_audits_survive_a_crash() {
    for holds in [false, true] {
        let mut cluster = VoteCluster::new(false, 5);
        cluster.add("a", FakeBehaviour::Lies(1));
        for operator in ["b", "c", "d"] {
            cluster.add(operator, FakeBehaviour::Honest);
        }
        cluster.submit(audited(), 1);
        cluster.run();
        let before = cluster.certificates[&0].clone();
        assert_eq!(before.winning.len(), 2);
        let ballots = computed(&cluster);
        cluster.over = None;
        cluster.crash(holds);
        let after = cluster.machine.certificate(JOB, 0);
        // Only the ledger has the ballots of a settled task.
        if let Some(after) = after {
            assert_eq!(after.winning, before.winning);
            assert_eq!(after.rejections, before.rejections);
        }
        assert!(ballots.iter().all(|ballot| ballot.audit.is_none()));
    }
}

#[test]
fn one_worker_that_cannot_compute_a_task_leaves_it_to_another() {
    for seed in 0..10 {
        let mut cluster = VoteCluster::new(false, seed);
        cluster.add("m", FakeBehaviour::Fails);
        for operator in ["a", "b"] {
            cluster.add(operator, FakeBehaviour::Honest);
        }
        cluster.submit(audited(), 3);
        cluster.run();
        for index in 0..3 {
            assert_eq!(cluster.verdicts[&index], Verdict::Accepted(truth(index)), "seed {seed}");
        }
    }
}

/// One voter of the apparent majority equivocates while that majority's outcome is on trial.
#[test]
fn voting_resumes_when_the_majority_is_lost_during_an_audit() {
    for seed in 0..60 {
        let mut cluster = VoteCluster::new(false, seed);
        cluster.add("m", FakeBehaviour::Equivocates);
        for operator in ["a", "b"] {
            cluster.add(operator, FakeBehaviour::Honest);
        }
        let silent = cluster.add("c", FakeBehaviour::Silent);
        cluster.submit(Policy { replicas: 4, max_replicas: 4, ..replicated_and_audited(1) }, 1);
        cluster.run_until_idle();
        cluster.disconnect(silent);
        cluster.add("d", FakeBehaviour::Honest);
        cluster.run();
        assert_eq!(cluster.verdicts.get(&0), Some(&Verdict::Accepted(truth(0))), "seed {seed}");
    }
}

/// The worker keeps renewing its leases without making progress.
#[test]
fn a_worker_that_only_pretends_to_compute_or_to_audit_does_not_hold_up_a_task() {
    for (seed, policy) in (0..20).zip([audited(), replicated_and_audited(1)].into_iter().cycle()) {
        let mut cluster = VoteCluster::new(false, seed);
        let pretends = cluster.add("m", FakeBehaviour::Silent);
        for operator in ["a", "b", "c"] {
            cluster.add(operator, FakeBehaviour::Honest);
        }
        cluster.submit(policy, 3);
        for _ in 0..40 {
            cluster.run_until_idle();
            let held = cluster.leases.iter().filter(|(worker, ..)| *worker == pretends);
            let in_progress: Vec<_> = held.map(|(_, replica, _)| (*replica, 500)).collect();
            cluster.handle(Input::Heartbeat { worker: pretends, in_progress }).expect("the input is valid");
            cluster.now_ms += 1000;
        }
        for index in 0..3 {
            assert_eq!(cluster.verdicts.get(&index), Some(&Verdict::Accepted(truth(index))), "seed {seed}");
        }
    }
}

/// Three workers compute and two audits are required, so the auditors are the fourth worker and one of the
/// three.
#[test]
fn insiders_audit_after_the_only_outsider_has_audited() {
    for seed in 0..40 {
        let mut cluster = VoteCluster::new(false, seed);
        for operator in ["a", "b", "c", "d"] {
            cluster.add(operator, FakeBehaviour::Honest);
        }
        cluster.submit(Policy { quorum: 3, ..replicated_and_audited(2) }, 3);
        cluster.run();
        assert_eq!(cluster.over, Some(JobState::Reconciled), "seed {seed}");
    }
}

#[test]
fn insiders_audit_after_the_last_outsider_leaves_during_its_audit() {
    for seed in 0..40 {
        let mut cluster = VoteCluster::new(false, seed);
        for operator in ["a", "b", "c"] {
            cluster.add(operator, FakeBehaviour::Honest);
        }
        let silent = cluster.add("d", FakeBehaviour::Silent);
        cluster.submit(Policy { quorum: 3, max_replicas: 6, ..replicated_and_audited(1) }, 1);
        cluster.run_until_idle();
        cluster.disconnect(silent);
        cluster.run();
        assert_eq!(cluster.verdicts.get(&0), Some(&Verdict::Accepted(truth(0))), "seed {seed}");
    }
}

/// The outsider holds no lease on the task, so its departure is the only event that can unblock the trial.
#[test]
fn insiders_audit_after_the_last_outsider_leaves_without_a_lease() {
    let mut cluster = VoteCluster::new(false, 1);
    for operator in ["a", "b", "c"] {
        cluster.add(operator, FakeBehaviour::Honest);
    }
    cluster.submit(Policy { quorum: 3, ..replicated_and_audited(1) }, 1);
    while cluster.machine.job(JOB).and_then(|job| job.tally(0)).is_none_or(|tally| tally.ballots().len() < 3)
    {
        assert!(cluster.deliver_one(), "three compute");
    }
    // The fourth worker has no capacity, because another job's tasks fill its slots.
    let busy = cluster.add("d", FakeBehaviour::Silent);
    let other = wire::ids::JobId([8; 16]);
    cluster.submit_as(other, Policy { quorum: 1, replicas: 1, tolerate: 0, ..Policy::default() }, 500);
    cluster.run_until_idle();
    cluster.disconnect(busy);
    cluster.run();
    assert_eq!(cluster.verdicts.get(&0), Some(&Verdict::Accepted(truth(0))));
}

#[test]
fn an_outsider_that_rests_after_its_failures_does_not_block_insiders() {
    for seed in 0..40 {
        let mut cluster = VoteCluster::new(false, seed);
        for operator in ["a", "b", "c"] {
            cluster.add(operator, FakeBehaviour::Honest);
        }
        cluster.add("d", FakeBehaviour::Fails);
        cluster.submit(Policy { quorum: 3, ..replicated_and_audited(1) }, 32);
        cluster.run_until_idle();
        assert_eq!(cluster.verdicts.len(), 32, "seed {seed}");
    }
}

#[test]
fn an_outsider_that_cannot_audit_does_not_block_insiders() {
    for seed in 0..40 {
        let mut cluster = VoteCluster::new(false, seed);
        for operator in ["a", "b", "c"] {
            cluster.add(operator, FakeBehaviour::Honest);
        }
        cluster.add_with("d", FakeBehaviour::Honest, Engine::Gpu);
        cluster.submit(Policy { quorum: 3, ..replicated_and_audited(1) }, 1);
        cluster.run();
        assert_eq!(cluster.verdicts.get(&0), Some(&Verdict::Accepted(truth(0))), "seed {seed}");
    }
}

#[test]
fn provers_that_disconnect_before_delivering_evidence_are_retried_when_they_reconnect() {
    let mut cluster = VoteCluster::new(false, 1);
    let workers = ["a", "b"].map(|operator| cluster.add(operator, FakeBehaviour::Honest));
    cluster.submit(Policy { tolerate: 0, quorum: 2, replicas: 2, max_replicas: 2, ..audited() }, 1);
    for cast in 1..=2 {
        while cluster.machine.job(JOB).and_then(|job| job.tally(0)).is_none_or(|t| t.ballots().len() < cast) {
            assert!(cluster.deliver_one(), "each computes in its turn");
        }
        let prover = cluster.leases.last().expect("it was leased").0;
        cluster.disconnect(prover);
        let withheld = Input::EvidenceWithheld { job: JOB, index: 0, prover };
        cluster.handle(withheld).expect("the input is valid");
    }
    cluster.run_until_idle();
    assert_eq!(cluster.verdicts.get(&0), None, "they may come back");
    for worker in workers {
        cluster.join(worker);
    }
    cluster.run();
    assert_eq!(cluster.verdicts.get(&0), Some(&Verdict::Accepted(truth(0))));
}

/// The CPU workers only audit, and each audits one liar after another. That takes more leases than one worker
/// may have for computing a task.
#[test]
fn ten_liars_in_a_row_do_not_exhaust_the_leases_of_an_honest_auditor() {
    let mut cluster = VoteCluster::new(false, 2);
    cluster.engines = &[Engine::Gpu];
    for liar in 0..10 {
        cluster.add_with("m", FakeBehaviour::Lies(liar), Engine::Gpu);
    }
    for _ in 0..12 {
        cluster.add("h", FakeBehaviour::Honest);
    }
    cluster.submit(Policy { max_replicas: 40, ..audited_with(10) }, 1);
    cluster.run_until_idle();
    cluster.add_with("h", FakeBehaviour::Honest, Engine::Gpu);
    cluster.run();
    assert_eq!(cluster.verdicts.get(&0), Some(&Verdict::Accepted(truth(0))));
}

fn audited_with(tolerate: u32) -> Policy {
    Policy {
        auditing: Auditing { mode: Mode::Audited, ..Auditing::default() },
        ..Policy::tolerating(tolerate)
    }
}

#[test]
fn an_auditor_whose_rejection_came_too_late_is_no_dissenter_after_a_crash() {
    let mut cluster = VoteCluster::new(false, 1);
    let late = cluster.add("d", FakeBehaviour::Silent);
    for operator in ["a", "b", "c"] {
        cluster.add(operator, FakeBehaviour::Honest);
    }
    let liar = cluster.add("e", FakeBehaviour::Silent);
    cluster.submit(replicated_and_audited(1), 8);
    cluster.run();
    let lease = |(worker, _, formula): &&(NodeId, _, Formula)| {
        [late, liar].contains(worker) && *formula == Formula::Audit
    };
    let (worker, replica, _) =
        *cluster.leases.iter().rev().find(lease).expect("one of the silent ones is asked to audit");
    let tally =
        cluster.machine.job(JOB).and_then(|job| job.tally(replica.index)).expect("it waits for late ballots");
    let is_workers_audit = |issued: &&IssuedReplica| issued.worker == worker && issued.audit.is_some();
    let order =
        tally.issued().iter().find(is_workers_audit).and_then(|issued| issued.audit).expect("that audit");
    let rejection = cluster.audit_ballot(worker, replica, order, false);
    cluster.cast(rejection).expect("it was leased that audit");
    let dissents = |cluster: &VoteCluster| -> u64 {
        cluster.machine.workers().filter(|(id, _)| *id == worker).map(|(_, record)| record.dissents).sum()
    };
    assert_eq!(dissents(&cluster), 0);
    assert!(
        cluster.records.iter().any(|entry| matches!(entry.record, Record::Late(_))),
        "the late audit is recorded"
    );
    cluster.over = None;
    cluster.crash(false);
    assert_eq!(dissents(&cluster), 0);
}

proptest! {
    #![proptest_config(test_scale::property(200))]

    #[test]
    fn with_at_most_f_who_lie_in_any_way_no_wrong_value_is_accepted_and_every_task_is_decided(
        seed: u64,
        tolerate in 1_u32..3,
        alone: bool,
        extra in 0_usize..3,
        lies in prop::collection::vec((0_u8..4, 0_u8..4), 2),
    ) {
        let mut cluster = VoteCluster::new(false, seed);
        for (computes, audits) in lies.into_iter().take(tolerate as usize) {
            let behaviour = match computes {
                0 => FakeBehaviour::Lies(1),
                1 => FakeBehaviour::GivesBadWitness,
                2 => FakeBehaviour::WithholdsEvidence,
                _ => FakeBehaviour::Honest,
            };
            let liar = cluster.add("m", behaviour);
            cluster.worker(liar).auditing = match audits {
                0 => FakeAuditor::PassesAll,
                1 => FakeAuditor::RejectsAll,
                2 => FakeAuditor::Equivocates,
                _ => FakeAuditor::Honest,
            };
        }
        for _ in 0..(2 * tolerate as usize + 2 + extra) {
            cluster.add("h", FakeBehaviour::Honest);
        }
        let mode = if alone { Mode::Audited } else { Mode::Replicated };
        cluster.submit(Policy { auditing: Auditing { mode, audit: 1 }, max_replicas: 15, ..Policy::tolerating(tolerate) }, 3);
        cluster.run();
        for index in 0..3 {
            prop_assert_eq!(&cluster.verdicts[&index], &Verdict::Accepted(truth(index)));
            prop_assert!(cluster.certificates[&index].verify(tolerate + 1).is_ok());
        }
        prop_assert_eq!(cluster.over, Some(JobState::Reconciled));
    }
}
