//! Tests the certificates of audited jobs, including audits that a dishonest coordinator might fabricate.

use std::sync::Arc;

use job::outcome::Outcome;
use record::{
    certificate::CertificateFault as Fault,
    ledger::{Decided, Record},
    rule::Shortfall,
};
use wire::{
    audited::Audited,
    ballot::{Ballot, SignedBallot},
    formula::Formula,
    status::JobState,
};

use crate::{
    check,
    scenario::{JobScenario, counted, node, worker},
};

const TEXT: &str = "name = \"audited\"\nkind = \"digits\"\n\n[digits]\nconstant = \"e\"\ndecimals = 50\n\n\
                    [policy]\nmode = \"audited\"\n";
const REPLICATED: &str = "name = \"both\"\nkind = \"digits\"\n\n[digits]\nconstant = \"e\"\ndecimals = 50\n\n\
                          [policy]\naudit = 1\n";

fn value(number: u8) -> Outcome {
    Outcome::Digits(format!("2.{number}"))
}

fn computed(scenario: &JobScenario, number: u8, outcome: &Outcome) -> SignedBallot {
    let mut ballot = scenario.ballot(0, number, outcome);
    ballot.domain.formula = Formula::FactorialSeries;
    ballot.sign(&worker(number))
}

/// Audits use replica numbers from 100 up, so that they do not collide with those of computed ballots.
fn audit(scenario: &JobScenario, number: u8, prover: u8, outcome: &Outcome, passes: bool) -> SignedBallot {
    let mut ballot = scenario.ballot(0, number, outcome);
    let audited = Audited { outcome: ballot.digest, prover: node(prover), seed: [number; 32] };
    ballot.replica.number += 100 + 10 * u32::from(prover);
    ballot.domain.formula = Formula::Audit;
    let digest = if passes { audited.outcome } else { audited.rejection() };
    Ballot { digest, audit: Some(audited), ..ballot }.sign(&worker(number))
}

fn scenario_with(
    text: &str,
    accepted: &Outcome,
    ballots: &[(u8, u8)],
    audits: &[(u8, u8, u8, bool)],
) -> JobScenario {
    let mut scenario = JobScenario::begin(text, None);
    let cast = ballots.iter().map(|(number, answer)| computed(&scenario, *number, &value(*answer))).collect();
    let mut decided = scenario.decided(0, Some(accepted), cast);
    let tested = audits
        .iter()
        .map(|(number, prover, answer, passes)| audit(&scenario, *number, *prover, &value(*answer), *passes));
    decided.audits = tested.map(counted).collect();
    decided.disputed |= audits.iter().any(|(.., passes)| !passes);
    scenario.records.push(Record::Decided(decided));
    scenario.over(JobState::Reconciled);
    scenario
}

fn decided(scenario: &mut JobScenario) -> &mut Decided {
    match &mut scenario.records[1] {
        Record::Decided(decided) => decided,
        other => panic!("{other:?}"),
    }
}

/// Returns a job that one worker computed and another one audited.
pub(crate) fn audited() -> JobScenario {
    scenario_with(TEXT, &value(1), &[(1, 1)], &[(2, 1, 1, true)])
}

/// Returns a job that two workers computed, with a third auditing both.
pub(crate) fn computed_and_audited() -> JobScenario {
    scenario_with(REPLICATED, &value(1), &[(1, 1), (2, 1)], &[(3, 1, 1, true), (3, 2, 1, true)])
}

#[test]
fn a_prover_and_an_auditor_make_a_quorum() {
    let scenario = audited();
    let findings = check(&scenario.certificate()).expect("a good certificate");
    assert_eq!((findings.accepted, findings.wrong_together_min), (1, Some(2)));
    assert_eq!((findings.audits, findings.audits_min), (1, Some(1)));
    assert_eq!(findings.workers.iter().map(|worker| worker.audits).sum::<u64>(), 1);
}

#[test]
fn an_audit_is_no_second_formula() {
    for scenario in [audited(), computed_and_audited()] {
        let findings = check(&scenario.certificate()).expect("a good certificate");
        let formulas = findings.spread.iter().find(|spread| spread.axis == "formula");
        assert_eq!(formulas.map(|spread| spread.values_min), Some(1));
    }
}

#[test]
fn one_prover_that_passes_beats_three_that_are_rejected() {
    let rejections = [
        (4, 1, 1, false),
        (2, 1, 1, false),
        (4, 2, 1, false),
        (3, 2, 1, false),
        (4, 3, 1, false),
        (1, 3, 1, false),
    ];
    let audits: Vec<_> = rejections.into_iter().chain([(1, 4, 2, true)]).collect();
    let scenario = scenario_with(REPLICATED, &value(2), &[(1, 1), (2, 1), (3, 1), (4, 2)], &audits);
    let findings =
        check(&scenario.certificate()).expect("a minority that passes beats a majority that fails");
    assert_eq!((findings.accepted, findings.disputed, findings.audits), (1, 1, 7));
    // If fewer than a quorum reject each of the three provers, they remain the majority.
    let audits = [(4, 1, 1, false), (4, 2, 1, false), (4, 3, 1, false), (1, 4, 2, true)];
    let scenario = scenario_with(REPLICATED, &value(2), &[(1, 1), (2, 1), (3, 1), (4, 2)], &audits);
    let fault = check(&scenario.certificate()).expect_err("one auditor overturns nothing");
    assert!(
        matches!(fault, Fault::Unproven { shortfall: Shortfall::TooFew { agreeing: 1, quorum: 2 }, .. }),
        "{fault:?}"
    );
}

#[test]
fn an_unaudited_value_is_refused_if_the_policy_requires_an_audit() {
    for (text, ballots) in [(TEXT, &[(1, 1), (2, 1)][..]), (REPLICATED, &[(1, 1), (2, 1), (3, 1)])] {
        let fault = check(&scenario_with(text, &value(1), ballots, &[]).certificate()).expect_err("no audit");
        assert!(
            matches!(fault, Fault::Unproven { index: 0, shortfall: Shortfall::NotAudited { needed: 1 } }),
            "{fault:?}"
        );
    }
}

#[test]
fn a_value_that_failed_its_audits_is_refused() {
    let audits = [(2, 1, 1, false), (3, 1, 1, false), (4, 1, 1, true)];
    let fault =
        check(&scenario_with(TEXT, &value(1), &[(1, 1)], &audits).certificate()).expect_err("rejected");
    assert!(matches!(fault, Fault::Unproven { shortfall: Shortfall::NotAudited { .. }, .. }), "{fault:?}");
}

#[test]
fn a_self_audit_does_not_count() {
    let fault = check(&scenario_with(TEXT, &value(1), &[(1, 1)], &[(1, 1, 1, true)]).certificate())
        .expect_err("its own audit");
    assert!(matches!(fault, Fault::Unproven { shortfall: Shortfall::NotAudited { .. }, .. }), "{fault:?}");
}

#[test]
fn an_audit_of_another_outcome_or_prover_or_a_second_one_is_refused() {
    let scenario = scenario_with(TEXT, &value(1), &[(1, 1)], &[(2, 1, 1, true)]);
    let lies: [fn(&JobScenario) -> SignedBallot; 4] = [
        |scenario| audit(scenario, 3, 1, &value(2), true),
        |scenario| audit(scenario, 3, 5, &value(1), true),
        |scenario| audit(scenario, 2, 1, &value(1), false),
        |scenario| computed(scenario, 3, &value(1)),
    ];
    for lie in lies {
        let mut scenario = scenario.clone();
        let more = counted(lie(&scenario));
        decided(&mut scenario).audits.push(more);
        let fault = check(&scenario.certificate()).expect_err("the added audit is invalid");
        assert!(matches!(fault, Fault::InvalidAudit { .. }), "{fault:?}");
    }
}

#[test]
fn an_audit_among_the_ballots_is_refused() {
    let mut scenario = scenario_with(TEXT, &value(1), &[(1, 1)], &[(2, 1, 1, true)]);
    let audit = decided(&mut scenario).audits.remove(0);
    let decided = decided(&mut scenario);
    decided.ballots.push(audit);
    decided.ballots.sort_by_key(|counted| counted.ballot.ballot.worker);
    let fault = check(&scenario.certificate()).expect_err("it did not compute");
    assert!(matches!(fault, Fault::AuditAsBallot { .. }), "{fault:?}");
}

#[test]
fn a_changed_challenge_breaks_the_signature() {
    let mut scenario = scenario_with(TEXT, &value(1), &[(1, 1)], &[(2, 1, 1, true)]);
    let audit = &mut Arc::make_mut(&mut decided(&mut scenario).audits[0].ballot).ballot.audit;
    *audit = audit.map(|audited| Audited { seed: [77; 32], ..audited });
    let fault = check(&scenario.certificate()).expect_err("the seed differs from the signed one");
    assert!(matches!(fault, Fault::Forged { .. }), "{fault:?}");
}

#[test]
fn an_audited_certificate_is_refused_if_changed_or_truncated() {
    let audits = [(2, 1, 1, true), (3, 1, 1, false), (4, 1, 1, true)];
    let whole = scenario_with(TEXT, &value(1), &[(1, 1)], &audits).certificate();
    check(&whole).expect("a good certificate");
    for offset in 0..whole.len() {
        let mut changed = whole.clone();
        changed[offset] ^= 1 << (offset % 8);
        assert!(check(&changed).is_err(), "byte {offset}");
        assert!(check(&whole[..offset]).is_err(), "cut to {offset} bytes");
    }
}
