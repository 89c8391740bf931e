//! Checks that the wide integer kernel, its CPU reference and GMP agree at every width, on edge cases and
//! random operands.

use compute::range_check::{Int256, Width};
use gpu::integer_arithmetic::{
    CheckedWords, IntegerOperands, IntegerResults, integer_arithmetic, integer_edge_cases,
};
use proptest::{
    prelude::*,
    strategy::ValueTree,
    test_runner::{Config, RngAlgorithm, TestRng, TestRunner},
};
use rug::{
    Integer,
    integer::{IsPrime, Order},
    ops::{DivRounding, Pow, RemRounding},
};

use crate::adapters::engines;

/// Generates numbers of both signs and every bit length, including values near powers of two.
fn wide_integers(width: Width) -> impl Strategy<Value = Int256> {
    let bits = u32::try_from(64 * width.words()).expect("small");
    (0..bits, any::<[u64; 4]>(), 0_u8..4, any::<bool>()).prop_map(move |(shift, random, shape, negative)| {
        let random = Integer::from_digits(&random, Order::Lsf) % (Integer::from(1) << shift);
        let number = match shape {
            0 => random,
            1 => (Integer::from(1) << shift) - 1_u32,
            2 => Integer::from(1) << (shift.min(bits - 2)),
            _ => (Integer::from(1) << shift) - 1_u32 - (random % 256_u32),
        };
        from_gmp(&if negative { -number } else { number })
    })
}

fn words() -> impl Strategy<Value = u64> {
    (0_u32..64, any::<u64>(), any::<bool>())
        .prop_map(|(shift, random, full)| if full { u64::MAX >> shift } else { random >> shift })
}

fn operands(width: Width) -> impl Strategy<Value = IntegerOperands> {
    let exponent = prop_oneof![0_u32..12, 0_u32..300, any::<u32>()];
    (wide_integers(width), wide_integers(width), words(), words(), exponent, any::<bool>(), 0_u32..64)
        .prop_map(|(a, b, divisor, word, exponent, divisor_is_negative, shift)| {
            let divisor = divisor.max(1);
            IntegerOperands { a, b, divisor, word, exponent, divisor_is_negative, shift }
        })
}

/// Returns `count` random operands from a fixed seed.
fn random_operands(width: Width, count: usize) -> Vec<IntegerOperands> {
    let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &[13; 32]);
    let mut runner = TestRunner::new_with_rng(Config::default(), rng);
    let tree = proptest::collection::vec(operands(width), count).new_tree(&mut runner).expect("no filter");
    tree.current()
}

fn to_gmp(number: Int256) -> Integer {
    let unsigned = Integer::from_digits(&number.0, Order::Lsf);
    if number.is_negative() { unsigned - (Integer::from(1) << 256) } else { unsigned }
}

/// Converts modulo 2^256.
fn from_gmp(number: &Integer) -> Int256 {
    let digits = Integer::from(number.keep_bits_ref(256)).to_digits::<u64>(Order::Lsf);
    Int256(std::array::from_fn(|index| digits.get(index).copied().unwrap_or(0)))
}

/// Computes the expected results with GMP.
fn by_gmp(operands: &IntegerOperands, width: Width) -> IntegerResults {
    let bits = u32::try_from(64 * width.words()).expect("small");
    let a = to_gmp(operands.a);
    let b = to_gmp(operands.b);
    let magnitude = Integer::from(operands.divisor);
    let divisor = if operands.divisor_is_negative { -magnitude.clone() } else { magnitude.clone() };
    let half: Integer = Integer::from(1) << (bits - 1);
    let fits = |value: &Integer| *value >= -half.clone() && *value < half;
    let truncate = |value: &Integer| from_gmp(&Integer::from(value.keep_bits_ref(bits))).0;
    let too_large = u64::from(operands.exponent) * u64::from(a.significant_bits().max(1) - 1) > 256;
    let is_unit = a.clone().abs() <= 1;
    let power = if too_large && !is_unit { half.clone() } else { pow(&a, operands.exponent) };
    let checked = |value: Integer| {
        let fits = fits(&value);
        CheckedWords { fits, words: if fits { truncate(&value) } else { [0; 4] } }
    };
    let unsigned = Integer::from(a.keep_bits_ref(bits));
    let normal = Integer::from(operands.divisor << operands.divisor.leading_zeros());
    let all_ones: Integer = (Integer::from(1) << 128) - 1_u32;
    let residue = b.clone().pow_mod(&Integer::from(operands.word), &magnitude).expect("no inverse is needed");
    let word = |value: Integer| value.to_u64().expect("a word");
    IntegerResults {
        sum: checked(Integer::from(&a + &b)),
        difference: checked(Integer::from(&a - &b)),
        product: checked(Integer::from(&a * &b)),
        opposite: checked(Integer::from(-&a)),
        power: checked(power),
        quotient: checked(a.clone().div_floor(&divisor)),
        gcd: truncate(&a.clone().gcd(&b)),
        shifted_left: truncate(&Integer::from(&unsigned << operands.shift)),
        shifted_right: truncate(&Integer::from(&unsigned >> operands.shift)),
        remainder: word(a.clone().rem_floor(&divisor).abs()),
        power_residue: word(residue % &magnitude),
        reciprocal: word(all_ones / normal - (Integer::from(1) << 64)),
        is_less: a < b,
        is_equal: a == b,
        is_negative: a < 0,
        is_prime: Integer::from(operands.word).is_probably_prime(30) != IsPrime::No,
    }
}

fn pow(a: &Integer, exponent: u32) -> Integer {
    match a.to_i32() {
        Some(0) => Integer::from(u32::from(exponent == 0)),
        Some(1) => Integer::from(1),
        Some(-1) => Integer::from(if exponent.is_multiple_of(2) { 1 } else { -1 }),
        _ => a.clone().pow(exponent),
    }
}

#[test]
fn the_cpu_reference_matches_gmp() {
    for width in Width::ALL {
        for operands in integer_edge_cases(width).into_iter().chain(random_operands(width, 4000)) {
            assert_eq!(
                integer_arithmetic(&operands, width),
                by_gmp(&operands, width),
                "{width:?} {operands:x?}"
            );
        }
    }
}

#[test]
fn every_adapter_matches_the_cpu_reference() {
    for engine in engines() {
        for width in Width::ALL {
            let cases: Vec<_> =
                integer_edge_cases(width).into_iter().chain(random_operands(width, 8000)).collect();
            let answers = engine.integer_arithmetic(&cases, width).expect("the device works");
            assert_eq!(answers.len(), cases.len());
            for (operands, answer) in cases.iter().zip(&answers) {
                let known = integer_arithmetic(operands, width);
                assert_eq!(
                    *answer,
                    known,
                    "{} ({}) {width:?}: {operands:x?}",
                    engine.device_name(),
                    engine.variant()
                );
            }
        }
    }
}
