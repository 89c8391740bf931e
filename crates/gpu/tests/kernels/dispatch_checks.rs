//! Checks that a driver's success is not believed: a dispatch that was skipped, cut short or computed wrongly
//! yields no result, and puts the GPU out of service.

use compute::{
    control::Control,
    residues::{HypergeometricSeries, ResidueExpression, ResidueOp, random_primes},
};
use gpu::{DeviceDrill, GpuAdapter, GpuEngine, GpuError, ReceiptFault, Variant};
use job::{
    hex_digits::{HexConstant, HexTerms},
    task::Task,
};

use crate::ranges::range;

/// Runs one kernel, in one submission.
type KernelCall = fn(&GpuEngine) -> Result<(), GpuError>;

fn run(engine: &GpuEngine, task: &Task) -> Result<(), GpuError> {
    engine.run(task, &Control::default()).map(drop)
}

fn digits(engine: &GpuEngine) -> Result<(), GpuError> {
    let mut series = HexConstant::Pi.fastest_series();
    series.components.truncate(1);
    run(
        engine,
        &Task::HexTerms(HexTerms { series, after: 9000, first_term: 3, end_term: 900, fraction_bits: 64 }),
    )
}

fn true_range(engine: &GpuEngine) -> Result<(), GpuError> {
    run(engine, &range("n > 0", 1, 1000))
}

fn expressions(engine: &GpuEngine) -> Result<(), GpuError> {
    let expression =
        ResidueExpression::new(vec![ResidueOp::Constant(3.into()), ResidueOp::Power(999.into())]);
    engine
        .residues(&[expression.expect("an expression")], &random_primes(b"drill", 3), &Control::default())
        .map(drop)
}

fn series(engine: &GpuEngine) -> Result<(), GpuError> {
    let primes = random_primes(b"drill", 3);
    engine
        .series_residues(&HypergeometricSeries::chudnovsky(), 1..500, &primes, &Control::default())
        .map(drop)
}

fn product(engine: &GpuEngine) -> Result<(), GpuError> {
    engine.long_products_blocking([&[7; 100]], None).map(drop)
}

/// Opens every adapter with a drill. The checks are the same in both variants.
fn drilled(drill: DeviceDrill) -> Vec<(GpuAdapter, GpuEngine)> {
    let open = |adapter: GpuAdapter| {
        let engine = GpuEngine::open_with_drill(&adapter, Variant::Base, drill).expect("opens");
        (adapter, engine)
    };
    GpuAdapter::all().into_iter().map(open).collect()
}

/// Checks that `call` fails with a mismatch in `kernel` whose message has `words`.
fn assert_mismatch(change: fn(&mut [u32]), call: KernelCall, kernel: &str, words: &str) {
    for (_, engine) in drilled(DeviceDrill::WrongOutput(change)) {
        let error = call(&engine).expect_err(kernel);
        assert!(matches!(error, GpuError::Mismatch { kernel: named, .. } if named == kernel), "{error}");
        assert!(error.to_string().contains(words), "{error}");
        assert!(!error.is_transient() && !engine.in_service());
    }
}

#[test]
fn the_output_of_an_earlier_dispatch_is_not_taken_for_that_of_a_skipped_one() {
    for call in [digits, true_range, expressions, series, product] {
        for (_, engine) in drilled(DeviceDrill::SkippedSubmission(2)) {
            call(&engine).expect("the first submission runs");
            let error = call(&engine).expect_err("the second is skipped");
            let stale = ReceiptFault::Serial { found: 1, expected: 2 };
            assert!(matches!(error, GpuError::Incomplete { fault, .. } if fault == stale), "{error}");
            assert!(error.is_transient() && !engine.in_service());
        }
    }
}

#[test]
fn loops_that_the_software_driver_cuts_short_are_noticed() {
    let body = vec!["is_prime(2305843009213693951 + n - n)"; 13].join(" and ");
    for (adapter, engine) in drilled(DeviceDrill::LongLoops) {
        let result = run(&engine, &range(&body, 1, 1024));
        if adapter.name().contains("llvmpipe") {
            let cut_short = ReceiptFault::Unfinished { finished: 0, invocations: 64 };
            assert!(
                matches!(result, Err(GpuError::Incomplete { fault, .. }) if fault == cut_short),
                "{result:?}"
            );
        }
    }
}

#[test]
fn a_false_counterexample_is_refuted_by_the_cpu() {
    // The fifth word of a workgroup's output is the offset of its first false value.
    assert_mismatch(|words| words[4] = 41, true_range, "range_check", "it gave 42 as a counterexample");
    assert_mismatch(|words| words[4] = 1000, true_range, "range_check", "the offsets 0..1000 reported");
}

#[test]
fn a_sample_finds_a_counterexample_that_the_kernel_passed() {
    let false_range = |engine: &GpuEngine| run(engine, &range("n != 77", 1, 1000));
    assert_mismatch(|words| words[4] = u32::MAX, false_range, "range_check", "it passed the value 77");
}

#[test]
fn a_sample_finds_wrong_sums_and_residues() {
    let in_each_sum = |words: &mut [u32]| words.iter_mut().step_by(8).for_each(|word| *word ^= 1);
    let in_each_residue = |words: &mut [u32]| words.iter_mut().step_by(2).for_each(|word| *word ^= 1);
    assert_mismatch(in_each_sum, digits, "digit_extraction", "the CPU gives");
    assert_mismatch(in_each_sum, series, "series_residues", "the CPU gives");
    assert_mismatch(in_each_residue, expressions, "residues", "the CPU gives");
    assert_mismatch(|words| words[0] ^= 1, true_range, "range_check", "the CPU gives");
}
