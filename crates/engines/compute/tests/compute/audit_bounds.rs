//! Checks that each audit honours what the other crates declare about it: which outcomes can be audited, the
//! maximum size of a witness, and the probability that a wrong outcome passes.

use arithmetic::control::Control;
use compute::{
    audit::{AuditFinding, Strength, audit, is_auditable, witness_bytes_max},
    engine::run_on_cpu_with_witness,
};
use job::{
    digits::{Constant, Digits, audit_error_log2},
    series::{Hypergeometric, Polynomial, SeriesDigits, SeriesFormula, SeriesRatio, Summand},
    task::Task,
};
use wire::formula::Formula;

/// One constant of each kind.
fn constants() -> impl Iterator<Item = Constant> {
    Constant::NAMES.into_iter().map(|name| name.parse().expect("a known name"))
}

/// Every digits task and formula that the task declares auditable.
fn covered(decimals: u64) -> impl Iterator<Item = (Task, Formula)> {
    constants().flat_map(move |constant| {
        let task = Task::Digits(Digits { constant, decimals });
        let covered = task.formulas().iter().filter(|formula| task.audits().covers(**formula));
        covered.map(|formula| (task.clone(), *formula)).collect::<Vec<_>>()
    })
}

#[test]
fn every_formula_declared_auditable_is_auditable() {
    assert!(covered(10).count() >= 12);
    for (task, formula) in covered(10) {
        assert!(is_auditable(&task, formula), "{task:?} by {formula}");
    }
}

#[test]
fn witness_limit_does_not_exceed_the_fetch_limit() {
    for decimals in [1, 1_000, 1_000_000, 1_000_000_000, 10_000_000_000] {
        for (task, formula) in covered(decimals) {
            let audit_limit = witness_bytes_max(&task, formula);
            let fetch_limit = task.witness_bytes_max();
            assert!(
                audit_limit <= fetch_limit,
                "{task:?} by {formula}: {audit_limit} bytes, but the fetch limit is {fetch_limit}"
            );
        }
    }
}

/// Computes the task, audits it, and returns the bound that the audit reports.
fn error_log2(task: &Task, formula: Formula) -> i64 {
    let (outcome, witness) = run_on_cpu_with_witness(task, formula, &Control::default()).expect("digits");
    let outcome = outcome.to_bytes();
    let witness = witness.map(|witness| witness.to_bytes());
    match audit(task, formula, &outcome, witness.as_deref(), &[7; 32], &Control::default()) {
        Ok(AuditFinding::Passed { strength: Strength::ErrorBelow { log2 } }) => log2,
        found => panic!("{task:?} by {formula}: {found:?}"),
    }
}

#[test]
fn error_probability_is_within_the_bound_stated_in_certificates() {
    for decimals in [1, 100, 3_000] {
        for (task, formula) in covered(decimals) {
            let log2 = error_log2(&task, formula);
            let declared = audit_error_log2(decimals);
            assert!(
                log2 <= i64::from(declared),
                "{task:?} by {formula}: 2^{log2}, but 2^{declared} is declared"
            );
        }
    }
}

#[test]
fn a_series_whose_numbers_are_too_long_for_two_primes_keeps_the_stated_bound() {
    let texts = ["4*(1000003*k+1)^14", "5*(1000003*k+2)^14", "1"];
    let [p, q, one] = texts.map(|text| Polynomial::parse(text).expect("a polynomial"));
    let series = Hypergeometric { first: 1, plus: 1, p, q, a: one.clone(), b: one };
    let formula = SeriesFormula::sum_of(vec![Summand { times: SeriesRatio::ONE, series }]);
    let decimals = 1_000;
    let task = Task::Series(SeriesDigits { formulas: Box::new([formula.clone(), formula]), decimals });
    let log2 = error_log2(&task, Formula::FirstSeries);
    assert!(log2 <= i64::from(audit_error_log2(decimals)), "2^{log2}");
    assert!(log2 < -2 * 54, "the audit took one round, for 2^{log2}");
}
