//! Tests tasks of digits and series: their formulas, faults, memory and witnesses.

use std::{collections::BTreeMap, num::NonZeroUsize, time::Duration};

use arithmetic::control::{Control, FaultDrill, Site};
use compute::{
    audit::{AuditFinding, audit},
    engine::{EngineError, memory_bytes, run_on_cpu},
};
use digits::constants::{DigitsError, digits_with_witness};
use job::{
    digits::{Constant, Digits},
    outcome::Outcome,
    series::SeriesDigits,
    task::Task,
};
use wire::formula::Formula;

use crate::fixtures::{
    SMALL_ROOM, all_formulas, checkpoints::InMemoryCheckpoints, series, single, with_room,
};

#[test]
fn the_witness_of_a_card_passes_its_audit() {
    for (constant, formula) in all_formulas() {
        for room in [None, Some(SMALL_ROOM)] {
            let control = with_room(room);
            let (text, witness) = digits_with_witness(constant, formula, 6_000, &control).unwrap();
            let Some(witness) = witness else { break };
            let task = Task::Digits(Digits { constant, decimals: 6_000 });
            let outcome = Outcome::Digits(text).into_bytes();
            let finding =
                audit(&task, formula, &outcome, Some(&witness.to_bytes()), &[3; 32], &Control::default());
            assert!(
                matches!(finding, Ok(AuditFinding::Passed { .. })),
                "{constant} by {formula}: {finding:?}"
            );
            assert!(control.failed_checks() == 0 && control.card_share_permille().is_some());
        }
    }
}

/// Only a series of more than 2^18 terms has its common factors removed.
#[test]
fn a_series_without_its_common_factors_resumes_with_the_same_witness_and_passes_its_audit() {
    let constant = Constant::Pi;
    let formula = Formula::Chudnovsky;
    let decimals = 3_800_000;
    let whole = digits_with_witness(constant, formula, decimals, &Control::default()).unwrap();
    let first = InMemoryCheckpoints::with(BTreeMap::new(), 100);
    let interrupted = digits_with_witness(constant, formula, decimals, &first.control(Duration::ZERO));
    assert!(matches!(interrupted, Err(DigitsError::Cancelled(_))));
    let second = InMemoryCheckpoints::with(first.entries(), u64::MAX);
    let resumed = digits_with_witness(constant, formula, decimals, &second.control(Duration::from_hours(1)));
    assert!(resumed.as_ref() == Ok(&whole));
    assert!(second.count_events("resumed") > 0 && second.count_events("rejected") == 0);

    let task = Task::Digits(Digits { constant, decimals });
    let outcome = Outcome::Digits(whole.0).to_bytes();
    let witness = whole.1.unwrap().to_bytes();
    let finding = audit(&task, formula, &outcome, Some(&witness), &[7; 32], &Control::default());
    assert!(matches!(finding, Ok(AuditFinding::Passed { .. })), "{finding:?}");
}

#[test]
fn the_engine_distinguishes_a_hardware_fault_from_an_impossible_task() {
    let drill =
        FaultDrill { site: Site::Merge, result_index: 3, bit: 99, repeats: true, checks_enabled: true };
    let task = Task::Digits(Digits { constant: Constant::Pi, decimals: 3_000 });
    let result = run_on_cpu(&task, Formula::Chudnovsky, &Control::with_drill(drill));
    assert!(matches!(result, Err(EngineError::Hardware(fault)) if fault.site == Site::Merge));
}

#[test]
fn a_series_task_uses_the_formula_of_its_lease() {
    let ln2 = single(series(1, 0, "1", "2", "1", "k"));
    let e = single(series(1, 1, "1", "k", "1", "1"));
    let task = Task::Series(SeriesDigits { formulas: Box::new([ln2, e]), decimals: 20 });
    let by = |formula| run_on_cpu(&task, formula, &Control::default()).unwrap();
    assert_eq!(by(Formula::FirstSeries), Outcome::Digits("0.69314718055994530941".to_owned()));
    assert_eq!(by(Formula::SecondSeries), Outcome::Digits("2.71828182845904523536".to_owned()));
}

/// Returns the memory that one thread reserves for 200,000 decimals of the sum of `(p / 100)^k / k`.
fn reserved_bytes(p: &str, with_witness: bool) -> u64 {
    let formula = single(series(1, 0, p, "100", "1", "k"));
    let task = Task::Series(SeriesDigits { decimals: 200_000, formulas: [formula.clone(), formula].into() });
    memory_bytes(&task, Formula::FirstSeries, with_witness, NonZeroUsize::MIN)
}

#[test]
fn a_series_of_many_terms_reserves_no_more_memory_than_one_of_few() {
    assert_eq!(reserved_bytes("83", false), reserved_bytes("1", false));
}

#[test]
fn the_memory_for_a_witness_covers_the_exact_sums_of_a_slow_series() {
    // A worker's peak resident memory grows by 153 MB for this task.
    assert!((153_000_000..300_000_000).contains(&reserved_bytes("83", true)));
    assert!(reserved_bytes("1", true) < 50_000_000);
}
