//! Tests the detection of hardware faults by flipping single bits in every phase of a computation.

use arithmetic::control::{Control, FaultDrill, Site};
use digits::constants::{DigitsError, digits};
use job::digits::Constant;
use proptest::prelude::*;
use wire::formula::Formula;

const DECIMALS: u64 = 3_000;

#[derive(Clone, Copy)]
struct DrilledComputation {
    constant: Constant,
    formula: Formula,
}

/// Together these computations reach every site.
const COMPUTATIONS: [DrilledComputation; 8] = [
    DrilledComputation { constant: Constant::Pi, formula: Formula::Chudnovsky },
    DrilledComputation { constant: Constant::Pi, formula: Formula::GaussLegendre },
    DrilledComputation { constant: Constant::E, formula: Formula::ContinuedFraction },
    DrilledComputation { constant: Constant::Sqrt(7), formula: Formula::IntegerRoot },
    DrilledComputation { constant: Constant::Ln2, formula: Formula::MachinSmall },
    DrilledComputation { constant: Constant::Zeta3, formula: Formula::Zuniga },
    DrilledComputation { constant: Constant::EulerGamma, formula: Formula::BrentMcMillan },
    DrilledComputation { constant: Constant::GammaThird, formula: Formula::GaussMean },
];

fn run(computation: DrilledComputation, drill: FaultDrill) -> (Result<String, DigitsError>, u64) {
    let control = Control::with_drill(drill);
    let result = digits(computation.constant, computation.formula, DECIMALS, &control);
    (result, control.failed_checks())
}

fn correct_digits(computation: DrilledComputation) -> String {
    digits(computation.constant, computation.formula, DECIMALS, &Control::default()).unwrap()
}

#[test]
fn a_flipped_bit_in_each_phase_is_detected_and_the_retry_succeeds() {
    for (site, computation) in [
        (Site::Leaf, COMPUTATIONS[0]),
        (Site::Merge, COMPUTATIONS[0]),
        (Site::Division, COMPUTATIONS[0]),
        (Site::Root, COMPUTATIONS[0]),
        (Site::Arithmetic, COMPUTATIONS[1]),
        (Site::RadixConversion, COMPUTATIONS[0]),
    ] {
        let drill = FaultDrill { site, result_index: 0, bit: 17, repeats: false, checks_enabled: true };
        assert_eq!(run(computation, drill), (Ok(correct_digits(computation)), 1), "{site:?}");
    }
}

#[test]
fn a_repeated_fault_is_reported_as_a_hardware_fault() {
    for site in Site::ALL {
        let drill = FaultDrill { site, result_index: 0, bit: 17, repeats: true, checks_enabled: true };
        let (result, failed_checks) = run(COMPUTATIONS[1], drill);
        if matches!(site, Site::Leaf | Site::Merge) {
            // The Gauss-Legendre iteration has no leaves or merges.
            assert_eq!((result, failed_checks), (Ok(correct_digits(COMPUTATIONS[1])), 0));
            continue;
        }
        let Err(DigitsError::Hardware(fault)) = result else { panic!("{site:?}: {result:?}") };
        assert_eq!((fault.site, failed_checks), (site, 2));
        let message = fault.to_string();
        assert!(message.starts_with("this machine computes wrongly: the result of a "), "{message}");
        assert!(
            message.contains(site.name()) && message.contains("take the machine out of service"),
            "{message}"
        );
    }
}

#[test]
fn without_a_fault_no_check_fails() {
    for DrilledComputation { constant, formula } in COMPUTATIONS {
        let control = Control::default();
        digits(constant, formula, 20_000, &control).unwrap();
        assert_eq!(control.failed_checks(), 0);
    }
}

proptest! {
    #![proptest_config(test_scale::property(300))]

    /// Flips any bit of any result. The fault must be detected, unless the drill's index is beyond the last
    /// result.
    #[test]
    fn no_single_wrong_bit_gets_into_the_digits(
        which in 0..COMPUTATIONS.len(),
        site in prop::sample::select(Site::ALL.to_vec()),
        number in 0_u64..60,
        bit: u64,
        repeats: bool,
    ) {
        let (result, failed_checks) = run(COMPUTATIONS[which], FaultDrill { site, result_index: number, bit, repeats, checks_enabled: true });
        match (failed_checks, result) {
            (2, Err(DigitsError::Hardware(fault))) => prop_assert!(repeats && fault.site == site),
            (0 | 1, Ok(text)) => {
                prop_assert!(failed_checks == 0 || !repeats);
                prop_assert_eq!(text, correct_digits(COMPUTATIONS[which]));
            }
            other => prop_assert!(false, "{:?}", other),
        }
    }
}
