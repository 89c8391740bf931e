//! Checks that a failing GPU goes out of service, reports the cause and a remedy, and returns no further
//! results.

use arithmetic::control::Control;
use digits::digit_extraction::reference_sum;
use gpu::{GpuAdapter, GpuEngine, GpuError};
use job::{
    digits::{Constant, Digits},
    hex_digits::{HexConstant, HexTerms},
    outcome::Outcome,
    task::Task,
};

use crate::adapters::{engines, open_engines};

fn short_task() -> HexTerms {
    let series = HexConstant::Pi.fastest_series();
    HexTerms { series, after: 1000, first_term: 3, end_term: 40, fraction_bits: 64 }
}

#[test]
fn a_lost_device_leaves_service_with_a_remedy() {
    for engine in open_engines() {
        let task = Task::HexTerms(short_task());
        assert!(engine.in_service());
        engine.destroy();
        let error = engine.run(&task, &Control::default()).expect_err("the device is gone");
        assert!(error.ends_service(), "{error}");
        assert!(!engine.in_service());
        assert!(error.to_string().contains(engine.device_name()), "{error}");
        let later = engine.run(&task, &Control::default()).expect_err("still gone");
        assert!(matches!(later, GpuError::OutOfService { .. }), "{later}");
        assert!(later.to_string().ends_with("restart the worker to use it again"), "{later}");
        assert!(engine.check_known_answers().is_err());
    }
}

#[test]
fn an_adapter_whose_device_was_lost_can_be_opened_again_and_passes_its_known_answers() {
    let task = short_task();
    let known = reference_sum(&task).expect("in bounds");
    for adapter in GpuAdapter::all() {
        let engine = GpuEngine::open(&adapter).expect("the known-answer tests pass");
        engine.destroy();
        let error = engine.run(&Task::HexTerms(task.clone()), &Control::default()).expect_err("it is gone");
        assert!(error.is_transient(), "{error}");
        let again = GpuEngine::open(&adapter).expect("the known-answer tests pass");
        let sum = again.run(&Task::HexTerms(task.clone()), &Control::default());
        assert_eq!(sum, Ok(Outcome::HexSum(known.clone())));
        assert!(!engine.in_service(), "the old engine stays out of service");
    }
}

#[test]
fn a_task_without_a_kernel_is_left_to_the_cpu() {
    let task = Task::Digits(Digits { constant: Constant::Pi, decimals: 10 });
    assert!(!GpuEngine::has_kernel(&task));
    for engine in engines() {
        assert_eq!(engine.run(&task, &Control::default()), Err(GpuError::NoKernel));
        assert!(engine.in_service());
    }
}

#[test]
fn the_bit_flip_drill_changes_the_result_and_fails_the_known_answers() {
    let task = short_task();
    let known = reference_sum(&task).expect("in bounds");
    for engine in open_engines() {
        let engine = engine.with_bit_flip();
        let Ok(Outcome::HexSum(sum)) = engine.run(&Task::HexTerms(task.clone()), &Control::default()) else {
            panic!("the drill must still return a sum")
        };
        assert_ne!(sum, known);
        let error = engine.check_known_answers().expect_err("a wrong answer");
        assert!(matches!(error, GpuError::WrongAnswer { kernel: "digit_extraction", .. }), "{error}");
        assert!(!error.is_transient());
        assert!(!engine.in_service());
    }
}

#[test]
fn opening_times_out() {
    for adapter in GpuAdapter::all() {
        let error = GpuEngine::open_within(&adapter, adapter.variants()[0], std::time::Duration::ZERO)
            .expect_err("a zero timeout expires");
        assert!(matches!(error, GpuError::SlowCompiler { .. }) && !error.is_transient(), "{error}");
    }
}
