//! Computes decimals on every adapter, from the first term to the last digit, and compares them with the CPU's.

use std::sync::Arc;

use arithmetic::control::Control;
use digits::constants::{closed_form, digits};
use gpu::{DeviceDrill, GpuEngine, GpuError, Variant};
use job::{closed_form::ClosedForm, digits::Constant};
use wire::formula::Formula;

use crate::adapters::{adapters, engines, long_card};

/// Returns the control of a computation with the right digits.
fn computed(
    engine: &Arc<GpuEngine>,
    spare_bytes: u64,
    constant: Constant,
    formula: Formula,
    decimals: u64,
) -> Control {
    let control = Control::default();
    if decimals < 50_000 {
        control.lower_thresholds();
    }
    control.set_card(long_card(engine, spare_bytes), [9; 32]);
    let expected = digits(constant, formula, decimals, &Control::default()).expect("the CPU works");
    assert!(digits(constant, formula, decimals, &control) == Ok(expected), "{constant} by {formula}");
    control
}

fn share_without_faults(
    engine: &Arc<GpuEngine>,
    spare_bytes: u64,
    constant: Constant,
    formula: Formula,
    decimals: u64,
) -> u16 {
    let control = computed(engine, spare_bytes, constant, formula, decimals);
    assert_eq!((engine.first_fault(), control.failed_checks()), (None, 0), "{constant} by {formula}");
    control.card_share_permille().unwrap_or(0)
}

fn assert_whole_on_the_card(engine: &Arc<GpuEngine>, constant: Constant, decimals: u64) {
    for formula in constant.formulas() {
        let share = share_without_faults(engine, u64::MAX, constant, *formula, decimals);
        assert!(share >= 990, "{constant} by {formula}: {share}");
    }
}

#[test]
fn a_card_computes_the_decimals_of_the_cpu() {
    for engine in engines() {
        assert_whole_on_the_card(engine, Constant::Pi, 2_000);
        assert_whole_on_the_card(engine, Constant::Zeta3, 1_500);
    }
}

#[test]
fn a_card_computes_both_formulas_of_a_closed_form() {
    for engine in engines() {
        for text in ["exp(pi)", "atan(e)"] {
            let constant = ClosedForm::parse(text).expect("a closed form");
            for &formula in constant.formulas() {
                let control = Control::default();
                control.lower_thresholds();
                control.set_card(long_card(engine, u64::MAX), [9; 32]);
                let [on_card, on_cpu] = [&control, &Control::default()]
                    .map(|control| closed_form::digits(&constant, formula, 1_500, control).expect("digits"));
                assert!(on_card == on_cpu, "{text} by {formula}");
                assert_eq!((engine.first_fault(), control.failed_checks()), (None, 0), "{text} by {formula}");
                let share = control.card_share_permille();
                assert!(share >= Some(900), "{text} by {formula}: {share:?}");
            }
        }
    }
}

#[test]
fn a_card_with_small_buffers_takes_subtrees_and_the_pieces_of_products() {
    for engine in engines() {
        let share = share_without_faults(engine, 60 << 12, Constant::Pi, Formula::Chudnovsky, 45_000);
        assert!((875..1000).contains(&share), "{share}");
        assert_eq!(share_without_faults(engine, 1000, Constant::Pi, Formula::Chudnovsky, 2_000), 0);
    }
}

#[test]
fn a_card_that_skips_work_or_computes_wrongly_leaves_service_and_the_cpu_begins_anew() {
    let wrong_word: fn(&mut [u32]) = |words| words[words.len() / 2] ^= 4;
    for adapter in adapters() {
        for (drill, is_skipped) in
            [(DeviceDrill::SkippedSubmission(3), true), (DeviceDrill::WrongOutput(wrong_word), false)]
        {
            let engine = Arc::new(GpuEngine::open_with_drill(&adapter, Variant::Base, drill).expect("opens"));
            let control = computed(&engine, u64::MAX, Constant::Pi, Formula::GaussLegendre, 2_000);
            let fault = engine.first_fault();
            assert_eq!(matches!(fault, Some(GpuError::Incomplete { .. })), is_skipped, "{fault:?}");
            assert_eq!(matches!(fault, Some(GpuError::Mismatch { .. })), !is_skipped, "{fault:?}");
            assert!(!engine.in_service());
            assert_eq!(control.card_share_permille(), None);
        }
    }
}

#[test]
#[ignore = "long: some minutes on a software adapter"]
fn a_card_computes_long_values_with_the_usual_thresholds() {
    for engine in engines() {
        assert_whole_on_the_card(engine, Constant::Pi, 300_000);
        // The short steps of Newton's iteration for its fourth root stay on the host, and weigh more in a shorter value.
        assert_whole_on_the_card(engine, Constant::Lemniscate, 200_000);
        for constant in [Constant::Catalan, Constant::Ln2, Constant::Zeta3, Constant::Sqrt(2)] {
            assert_whole_on_the_card(engine, constant, 60_000);
        }
    }
}
