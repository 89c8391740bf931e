//! Checks that a driver's success is not believed: a dispatch that was skipped, cut short or computed wrongly
//! yields no result, and puts the GPU out of service.

use arithmetic::{
    control::Control,
    residues::{HypergeometricSeries, ResidueExpression, ResidueOp, random_primes},
};
use gpu::{DeviceDrill, GpuAdapter, GpuEngine, GpuError, ReceiptFault, Variant};
use job::{
    hex_digits::{HexConstant, HexTerms},
    task::Task,
};

use crate::{random_statements::whole_task, ranges::range};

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
    engine.long_product(&[7; 100], &[7; 100]).map(drop)
}

/// Opens every adapter with a drill. The checks are the same in both variants.
pub(crate) fn drilled(drill: DeviceDrill) -> Vec<(GpuAdapter, GpuEngine)> {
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
        assert!(!engine.in_service());
    }
}

/// Checks that `call` is left to the cores with a message that has `words`. The known answers must survive `change`.
fn assert_left_to_the_cores(change: fn(&mut [u32]), call: KernelCall, words: &str) {
    for (_, engine) in drilled(DeviceDrill::WrongOutput(change)) {
        let error = call(&engine).expect_err(words);
        assert!(matches!(error, GpuError::Differs { place: None, .. }), "{error}");
        assert!(error.to_string().contains(words), "{error}");
        assert!(engine.in_service());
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
            assert!(!engine.in_service());
        }
    }
}

/// Sets one word in each report of a range's kernel. The first word is twice the offset of a counterexample.
fn set_in_each_report<const INDEX: usize, const VALUE: u32>(words: &mut [u32]) {
    const REPORT_WORDS: usize = 11;
    words.iter_mut().skip(INDEX).step_by(REPORT_WORDS).for_each(|word| *word = VALUE);
}

#[test]
fn a_false_counterexample_is_refuted_by_the_cpu() {
    assert_mismatch(
        set_in_each_report::<0, 0>,
        true_range,
        "scan",
        "it gave a counterexample among the values 1 to",
    );
    assert_mismatch(set_in_each_report::<0, 2000>, true_range, "scan", "points gave");
}

#[test]
fn a_sample_finds_a_counterexample_that_the_kernel_passed() {
    let false_range = |engine: &GpuEngine| run(engine, &range("n % 7 != 0", 1, 1000));
    // No known answer has its counterexample at the offset 6.
    let in_this_kernel = |words: &mut [u32]| {
        if words[0] == 2 * 6 {
            set_in_each_report::<0, { u32::MAX }>(words);
        }
    };
    assert_left_to_the_cores(in_this_kernel, false_range, "the CPU ends the scan");
    assert_mismatch(set_in_each_report::<0, { u32::MAX }>, false_range, "scan", "cannot be trusted");
}

#[test]
fn a_false_rare_hit_is_refuted_by_the_cpu() {
    // The third word of a report counts its hits.
    let find = |engine: &GpuEngine| {
        run(engine, &Task::Scan(whole_task("find n in 1..=16000: n % 77 == 78 - n % 2")))
    };
    assert_left_to_the_cores(|words| words[2] = 1, find, "hits: 1");
}

#[test]
fn a_fault_in_one_statement_sends_it_to_the_cores_and_leaves_the_card_in_service() {
    // The known answers have no hits. The fourth word of a report is its checksum.
    let where_there_are_hits = |words: &mut [u32]| words[3] ^= u32::from(words[2] > 0);
    let task = Task::Scan(whole_task("find n in 1..=16000: n % 77777 == 1"));
    for (_, engine) in drilled(DeviceDrill::WrongOutput(where_there_are_hits)) {
        let error = run(&engine, &task).expect_err("the checksum is wrong");
        assert!(matches!(error, GpuError::Differs { place: None, .. }), "{error}");
        assert!(engine.in_service());
        assert_eq!(run(&engine, &task), Err(GpuError::NoKernel));
        assert_eq!(true_range(&engine), Ok(()));
    }
}

#[test]
fn a_sample_finds_wrong_sums_and_residues() {
    let in_each_sum = |words: &mut [u32]| words.iter_mut().step_by(8).for_each(|word| *word ^= 1);
    let in_each_residue = |words: &mut [u32]| words.iter_mut().step_by(2).for_each(|word| *word ^= 1);
    assert_mismatch(in_each_sum, digits, "digit_extraction", "the CPU gives");
    assert_mismatch(in_each_sum, series, "series_residues", "the CPU gives");
    assert_mismatch(in_each_residue, expressions, "residues", "the CPU gives");
    assert_mismatch(set_in_each_report::<3, 2>, true_range, "scan", "the CPU gives");
    assert_mismatch(set_in_each_report::<4, 0>, true_range, "scan", "the CPU gives");
}
