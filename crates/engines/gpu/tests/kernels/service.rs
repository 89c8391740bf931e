//! Checks that a failing GPU goes out of service, reports the cause and a remedy, and returns no further
//! results.

use std::sync::Arc;

use arithmetic::control::Control;
use digits::digit_extraction::reference_sum;
use gpu::{DeviceDrill, GpuAdapter, GpuEngine, GpuError, KernelFamily};
use job::{
    digits::{Constant, Digits},
    hex_digits::{HexConstant, HexTerms},
    outcome::Outcome,
    task::Task,
};

use crate::{
    adapters::{engines, open_engines},
    dispatch_checks::drilled,
};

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
        let fault = engine.first_fault();
        assert!(matches!(fault, Some(GpuError::Lost { .. })), "{fault:?}");
        assert!(Arc::new(engine).check_known_answers(KernelFamily::HexDigits).is_err());
    }
}

#[test]
fn an_adapter_whose_device_was_lost_can_be_opened_again_and_passes_its_known_answers() {
    let task = short_task();
    let known = reference_sum(&task).expect("in bounds");
    for adapter in GpuAdapter::all() {
        let engine = GpuEngine::fastest_first(&adapter).expect("opens").remove(0);
        engine.destroy();
        let error = engine.run(&Task::HexTerms(task.clone()), &Control::default()).expect_err("it is gone");
        assert!(matches!(engine.first_fault(), Some(GpuError::Lost { .. })), "{error}");
        let again = Arc::new(GpuEngine::untested(&adapter, engine.variant()).expect("opens"));
        again.check_known_answers(KernelFamily::HexDigits).expect("the known-answer tests pass");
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
        let engine = Arc::new(engine.with_bit_flip());
        let Ok(Outcome::HexSum(sum)) = engine.run(&Task::HexTerms(task.clone()), &Control::default()) else {
            panic!("the drill must still return a sum")
        };
        assert_ne!(sum, known);
        let error = engine.check_known_answers(KernelFamily::HexDigits).expect_err("a wrong answer");
        assert!(matches!(error, GpuError::WrongAnswer { kernel: "digit_extraction", .. }), "{error}");
        assert!(!engine.in_service());
    }
}

#[test]
fn the_known_answers_of_each_family_find_wrong_bits() {
    for family in KernelFamily::ALL {
        for (_, engine) in
            drilled(DeviceDrill::WrongOutput(|words| words.iter_mut().skip(2).for_each(|word| *word ^= 2)))
        {
            let result = Arc::new(engine).check_known_answers(family);
            assert!(matches!(result, Err(GpuError::WrongAnswer { .. })), "{family}: {result:?}");
        }
    }
}
