//! Checks that the `residues` and `series_residues` kernels, their CPU references and GMP agree on edge cases
//! and at unusual sizes.

use arithmetic::{
    control::Control,
    residues::{
        DensePolynomial, HypergeometricSeries, INDEX_END_MAX, Modulus, RangeResidues, ResidueExpression,
        ResidueOp, random_primes, reference_residue, reference_series_residues, residues, series_residues,
    },
};
use gpu::GpuError;
use proptest::{prelude::*, strategy::ValueTree, test_runner::TestRunner};
use rug::{Integer, integer::Order};

use crate::adapters::engines;

/// Generates one value.
fn generate<T: std::fmt::Debug>(strategy: impl Strategy<Value = T>) -> T {
    let mut runner = TestRunner::default();
    strategy.new_tree(&mut runner).expect("no filter").current()
}

/// Generates integers of up to `words` words, including edge cases.
fn integers(words: usize) -> impl Strategy<Value = Integer> {
    let generated = proptest::collection::vec(any::<u64>(), 0..=words);
    let magnitude = prop_oneof![
        4 => generated.prop_map(|words| Integer::from_digits(&words, Order::Lsf)),
        1 => prop::sample::select(vec![0, 1, 2, u64::from(u32::MAX), 1 << 32, u64::MAX]).prop_map(Integer::from),
    ];
    (magnitude, any::<bool>())
        .prop_map(|(magnitude, is_negative)| if is_negative { -magnitude } else { magnitude })
}

/// Generates random expressions. Steps without enough operands are dropped, and the values left on the stack are
/// added up.
fn expressions() -> impl Strategy<Value = ResidueExpression> {
    let step = prop_oneof![
        3 => integers(4).prop_map(ResidueOp::Constant),
        1 => Just(ResidueOp::Add),
        1 => Just(ResidueOp::Subtract),
        1 => Just(ResidueOp::Multiply),
        1 => Just(ResidueOp::Negate),
        1 => integers(2).prop_map(|exponent| ResidueOp::Power(exponent.abs())),
    ];
    proptest::collection::vec(step, 1..24).prop_map(|steps| {
        let mut valid_steps = vec![ResidueOp::Constant(Integer::from(5))];
        let mut depth = 1;
        for step in steps {
            let operands = match &step {
                ResidueOp::Constant(_) => 0,
                ResidueOp::Negate | ResidueOp::Power(_) => 1,
                _ => 2,
            };
            if operands <= depth {
                depth = depth - operands + 1;
                valid_steps.push(step);
            }
        }
        valid_steps.extend(std::iter::repeat_n(ResidueOp::Add, depth - 1));
        ResidueExpression::new(valid_steps).expect("an expression")
    })
}

fn moduli() -> Vec<Modulus> {
    let edges = [3, 5, 9, 4_294_967_291, 4_294_967_297, (1 << 61) - 1, (1 << 63) - 25, (1 << 63) - 1];
    let edges = edges.into_iter().map(|value| Modulus::new(value).expect("odd"));
    edges.chain(random_primes(b"kernel", 4)).collect()
}

fn series() -> impl Strategy<Value = HypergeometricSeries> {
    let polynomial = || {
        prop_oneof![
            1 => Just(Vec::new()),
            2 => Just(vec![Integer::from(1)]),
            4 => proptest::collection::vec(integers(2), 1..=15),
        ]
        .prop_map(|coefficients| DensePolynomial::new(coefficients).expect("in bounds"))
    };
    (polynomial(), polynomial(), polynomial(), polynomial()).prop_map(|(p, q, a, b)| HypergeometricSeries {
        p,
        q,
        a,
        b,
    })
}

#[test]
fn expression_residues_match_gmp() {
    let expressions = generate(proptest::collection::vec(expressions(), 300));
    let moduli = moduli();
    let known: Vec<Vec<u64>> = expressions
        .iter()
        .map(|expression| moduli.iter().map(|modulus| reference_residue(expression, modulus)).collect())
        .collect();
    for engine in engines() {
        let control = Control::default();
        assert_eq!(
            engine.residues(&expressions, &moduli, &control).expect("works"),
            known,
            "{}",
            engine.variant()
        );
        assert_eq!(control.permille(), 1000);
    }
}

#[test]
fn odd_counts_of_expressions_and_moduli_are_all_computed() {
    let expressions = generate(proptest::collection::vec(expressions(), 65));
    let primes = random_primes(b"counts", 65);
    for engine in engines() {
        for (expression_count, modulus_count) in
            [(0, 3), (3, 0), (1, 1), (1, 63), (1, 64), (1, 65), (63, 1), (64, 1), (65, 2)]
        {
            let expressions = &expressions[..expression_count];
            let primes = &primes[..modulus_count];
            let expected = residues(expressions, primes, &Control::default()).expect("not cancelled");
            let found = engine.residues(expressions, primes, &Control::default()).expect("works");
            assert_eq!(
                found,
                expected,
                "{expression_count} expressions, {modulus_count} moduli, {}",
                engine.variant()
            );
        }
    }
}

#[test]
fn expressions_beyond_the_kernel_limits_are_computed_correctly() {
    let one = || ResidueOp::Constant(Integer::from(1));
    let deep: Vec<ResidueOp> =
        (0..40).map(|_| one()).chain(std::iter::repeat_n(ResidueOp::Add, 39)).collect();
    let costly = vec![ResidueOp::Constant(Integer::from(3)), ResidueOp::Power(Integer::from(1) << 20_000)];
    let expressions =
        [deep, vec![one()], costly].map(|steps| ResidueExpression::new(steps).expect("an expression"));
    let primes = random_primes(b"room", 3);
    let expected = residues(&expressions, &primes, &Control::default()).expect("not cancelled");
    assert_eq!(expected[0], [40, 40, 40]);
    for engine in engines() {
        assert_eq!(engine.residues(&expressions, &primes, &Control::default()).expect("works"), expected);
    }
}

#[test]
fn expressions_with_the_longest_loops_match_gmp() {
    let constant = || ResidueOp::Constant(Integer::from(3));
    let many_steps = |count| std::iter::once(constant()).chain(vec![ResidueOp::Negate; count]).collect();
    let long_power = |bits: u32| vec![constant(), ResidueOp::Power(Integer::from(1) << bits)];
    // Neighbouring invocations loop at different steps.
    let late_power =
        |steps, bits: u32| [many_steps(steps), vec![ResidueOp::Power(Integer::from(1) << bits)]].concat();
    let steps = [many_steps(3400), many_steps(30_000), long_power(15_000)];
    let steps = steps.into_iter().chain((0..8).map(|steps| late_power(steps, 15_000)));
    let expressions: Vec<_> =
        steps.map(|steps| ResidueExpression::new(steps).expect("an expression")).collect();
    for primes in [1, 64].map(|count| random_primes(b"loops", count)) {
        let expected = residues(&expressions, &primes, &Control::default()).expect("not cancelled");
        for engine in engines() {
            assert_eq!(engine.residues(&expressions, &primes, &Control::default()).expect("works"), expected);
        }
    }
}

#[test]
fn segments_of_random_series_match_gmp() {
    let moduli = moduli();
    let generated = generate(proptest::collection::vec((series(), 0_u64..1000), 6));
    for engine in engines() {
        for (number, (series, first)) in generated.iter().enumerate() {
            let segment = *first..*first + [65, 1, 64, 200, 63, 129][number];
            let known = reference_series_residues(series, segment.clone(), &moduli);
            let expected =
                series_residues(series, segment.clone(), &moduli, &Control::default()).expect("in bounds");
            assert_eq!(expected, known, "{series:?}");
            let found = engine.series_residues(series, segment, &moduli, &Control::default()).expect("works");
            assert_eq!(found, known, "{} {series:?}", engine.variant());
        }
    }
}

#[test]
fn unusual_segments_of_the_pi_series_match_the_cpu_reference() {
    let series = HypergeometricSeries::chudnovsky();
    let primes = random_primes(b"stretches", 65);
    let top = INDEX_END_MAX - 70;
    for engine in engines() {
        for (first, terms, modulus_count) in [
            (1, 0, 3),
            (1, 5, 0),
            (1, 1, 1),
            (0, 63, 2),
            (5, 64, 1),
            (5, 65, 1),
            (top, 70, 65),
            (1, 4097, 3),
            (1, 70_000, 2),
        ] {
            let primes = &primes[..modulus_count];
            let segment = first..first + terms;
            let expected =
                series_residues(&series, segment.clone(), primes, &Control::default()).expect("in bounds");
            let found = engine.series_residues(&series, segment, primes, &Control::default()).expect("works");
            assert_eq!(found, expected, "{terms} from {first}, {modulus_count} moduli, {}", engine.variant());
            if terms == 0 {
                assert!(found.iter().all(|sum| *sum == RangeResidues::EMPTY));
            }
        }
        let beyond = engine.series_residues(&series, 0..INDEX_END_MAX + 1, &primes, &Control::default());
        assert_eq!(beyond, Err(GpuError::NoKernel));
        assert!(engine.in_service());
    }
}

#[test]
fn a_cancelled_series_ends_between_dispatches_and_the_engine_stays_in_service() {
    let series = HypergeometricSeries::chudnovsky();
    let primes = random_primes(b"cancelled", 4);
    for engine in engines() {
        let control = Control::default();
        let result = std::thread::scope(|scope| {
            let running =
                scope.spawn(|| engine.series_residues(&series, 1..INDEX_END_MAX, &primes, &control));
            control.cancel();
            running.join().expect("no panic")
        });
        assert!(matches!(result, Err(GpuError::Cancelled(_))), "{result:?}");
        assert!(engine.in_service());
        assert!(engine.series_residues(&series, 1..9, &primes, &Control::default()).is_ok());
    }
}

#[test]
fn residues_of_expressions_give_their_known_answers() {
    for engine in engines() {
        engine.check_expression_residues().expect("the answers match");
    }
}
