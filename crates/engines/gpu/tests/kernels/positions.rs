//! Compares complete digit windows and segments at large positions with the CPU, on every adapter and
//! variant.

use arithmetic::control::Control;
use digits::digit_extraction::{HexSumPath, partial_sum, partial_sum_by};
use gpu::GpuEngine;
use job::{
    hex_digits::{Fraction, HexConstant, HexTerms, HexWindow},
    outcome::Outcome,
    task::Task,
};

use crate::adapters::engines;

fn on_gpu(engine: &GpuEngine, task: &HexTerms) -> Fraction {
    match engine.run(&Task::HexTerms(task.clone()), &Control::default()) {
        Ok(Outcome::HexSum(sum)) => sum,
        other => panic!("{}: {other:?}", engine.device_name()),
    }
}

/// Asserts that both formulas give the same 16 digits of pi after position `after`, on the CPU and on every
/// adapter and variant.
fn assert_all_agree(after: u64) {
    let engines = engines();
    let mut known = None;
    for formula in HexConstant::Pi.formulas() {
        let series = HexConstant::Pi.series(*formula).expect("a formula of pi");
        let window = HexWindow::new(series, after, 16, 32);
        let digits = |sum: &dyn Fn(&HexTerms) -> Fraction| {
            let mut total = Fraction::zero(window.fraction_bits());
            for index in 0..window.tasks() {
                assert!(total.add(&sum(&window.task(index).expect("a task"))));
            }
            window.digits(&total).expect("settled")
        };
        let expected = digits(&|task| partial_sum(task, &Control::default()).expect("in bounds"));
        assert_eq!(known.get_or_insert_with(|| expected.clone()), &expected, "{formula} after {after}");
        for engine in engines {
            let found = digits(&|task| on_gpu(engine, task));
            assert_eq!(found, expected, "{formula} after {after}, {}", engine.variant());
        }
    }
}

#[test]
fn pi_after_a_million_is_the_same_by_both_formulas_on_both_engines() {
    assert_all_agree(1_000_000);
}

#[test]
#[ignore = "long: about a minute"]
fn pi_after_ten_million_is_the_same_by_both_formulas_on_both_engines() {
    assert_all_agree(10_000_000);
}

#[test]
fn segments_of_pi_after_a_billion_are_the_same_on_every_path_and_variant() {
    let engines = engines();
    for formula in HexConstant::Pi.formulas() {
        let series = HexConstant::Pi.series(*formula).expect("a formula of pi");
        let after = 1_000_000_000;
        let fraction_bits = 192;
        let all = series.terms(after, fraction_bits);
        for first_term in [0, all / 2, all - 500_000] {
            let end_term = first_term + 500_000;
            let task = HexTerms { series: series.clone(), after, first_term, end_term, fraction_bits };
            let known = partial_sum_by(HexSumPath::Scalar, &task, &Control::default()).expect("in bounds");
            for path in HexSumPath::available() {
                let sum = partial_sum_by(*path, &task, &Control::default());
                assert_eq!(sum.as_ref(), Ok(&known), "{formula} from {first_term} on {path}");
            }
            for engine in engines {
                assert_eq!(on_gpu(engine, &task), known, "{formula} from {first_term}, {}", engine.variant());
            }
        }
    }
}
