//! Tests old certificates of jobs with adaptive replication, in which a value may rest on one ballot and a
//! dispute needs a minimum lead.

use record::{
    certificate::CertificateFault as Fault,
    ledger::{Decided, Record},
    rule::Shortfall,
};

use crate::{
    check,
    scenario::{JobScenario, adaptive, decided_with, true_answer, worker},
};

fn decided(scenario: &mut JobScenario, index: usize) -> &mut Decided {
    match &mut scenario.records[1 + index] {
        Record::Decided(decided) => decided,
        other => panic!("{other:?}"),
    }
}

#[test]
fn single_ballot_verdicts_are_accepted_and_counted() {
    let findings = check(&adaptive().certificate()).expect("a good certificate");
    assert_eq!((findings.accepted, findings.alone, findings.disputed), (3, 1, 1));
    assert_eq!((findings.quorum_min, findings.wrong_together_min), (Some(1), Some(1)));
    assert_eq!(findings.policy.retired.lead(), Some(2));
}

#[test]
fn a_dispute_with_too_small_a_lead_is_refused() {
    let mut scenario = adaptive();
    let ballots = [(1, 3), (3, 3), (2, 9)]
        .map(|(number, answer)| scenario.ballot(2, number, &true_answer(answer)).sign(&worker(number)));
    *decided(&mut scenario, 2) = decided_with(&scenario, 2, &true_answer(3), ballots.to_vec());
    let fault = check(&scenario.certificate()).expect_err("two against one");
    assert!(
        matches!(
            fault,
            Fault::Unproven { index: 2, shortfall: Shortfall::NoLead { agreeing: 2, others: 1 } }
        ),
        "{fault:?}"
    );
}

#[test]
fn a_verdict_without_a_ballot_is_refused() {
    let mut scenario = adaptive();
    decided(&mut scenario, 0).ballots.clear();
    decided(&mut scenario, 0).quorum = 1;
    let fault = check(&scenario.certificate()).expect_err("the verdict has no ballots");
    assert!(
        matches!(
            fault,
            Fault::Unproven { index: 0, shortfall: Shortfall::TooFew { agreeing: 0, quorum: 1 } }
        ),
        "{fault:?}"
    );
}
