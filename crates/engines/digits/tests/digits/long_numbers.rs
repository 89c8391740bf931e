//! Tests the paths for long numbers at small sizes, with lowered thresholds.

use arithmetic::{
    control::{Control, FaultDrill, Site},
    parallel::measure,
};
use digits::constants::{digits, digits_with_witness};
use job::digits::Constant;
use wire::formula::Formula;

use crate::fixtures::{CONSTANTS, lowered};

/// A retry would hide a wrong fast path, and so would a second attempt with more bits.
fn assert_same_digits_at_once(constant: Constant, formula: Formula, decimals: u64) {
    let short = Control::default();
    let long = lowered(Control::default());
    let expected = digits(constant, formula, decimals, &short).unwrap();
    assert!(digits(constant, formula, decimals, &long).unwrap() == expected, "{constant} by {formula}");
    assert_eq!(long.failed_checks(), 0, "{constant} by {formula}");
    assert_eq!(long.phases().len(), short.phases().len(), "{constant} by {formula}");
}

#[test]
fn every_formula_gives_the_same_digits_by_the_paths_for_long_numbers() {
    for constant in CONSTANTS {
        for formula in constant.formulas() {
            for decimals in [0, 700, 6_001] {
                assert_same_digits_at_once(constant, *formula, decimals);
            }
        }
    }
}

#[test]
fn pi_is_the_same_where_transforms_run_in_parts() {
    for formula in Constant::Pi.formulas() {
        assert_same_digits_at_once(Constant::Pi, *formula, 70_000);
    }
}

#[test]
fn a_witness_is_the_same_by_the_paths_for_long_numbers() {
    for formula in [Formula::Chudnovsky, Formula::Ramanujan, Formula::ArcTangents] {
        let witness = |control| digits_with_witness(Constant::Pi, formula, 45_000, &control).unwrap();
        assert!(witness(lowered(Control::default())) == witness(Control::default()), "{formula}");
    }
}

#[test]
fn a_wrong_bit_in_any_result_of_a_long_computation_is_noticed() {
    const DECIMALS: u64 = 1_700;
    let expected = digits(Constant::Pi, Formula::Chudnovsky, DECIMALS, &Control::default()).unwrap();
    for formula in [Formula::Chudnovsky, Formula::GaussLegendre] {
        for site in Site::ALL {
            for result_index in 0.. {
                let bit = 7_919 * (result_index + 1);
                let drill = FaultDrill { site, result_index, bit, repeats: false, checks_enabled: true };
                let control = lowered(Control::with_drill(drill));
                assert_eq!(digits(Constant::Pi, formula, DECIMALS, &control).unwrap(), expected);
                if control.drilled_results() <= result_index {
                    break;
                }
                assert_eq!(control.failed_checks(), 1, "{formula}: {drill:?}");
            }
        }
    }
}

#[test]
fn the_meter_sees_every_fork_of_every_formula() {
    for constant in CONSTANTS {
        for formula in constant.formulas() {
            let (_, measured) = measure(|| digits(constant, *formula, 1_500, &lowered(Control::default())));
            let measured = measured.unwrap_or_else(|| panic!("{constant} by {formula} has no measure"));
            assert!(measured.span < measured.work, "{constant} by {formula}");
        }
    }
}
