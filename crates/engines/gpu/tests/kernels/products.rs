//! Compares long products on every adapter with GMP's.

use gpu::GpuEngine;
use proptest::{prelude::*, strategy::ValueTree, test_runner::TestRunner};
use rug::{Integer, integer::Order};

use crate::adapters::engines;

fn by_gmp(a: &[u64], b: &[u64]) -> Vec<u64> {
    let [first, second] = [a, b].map(|words| Integer::from_digits(words, Order::Lsf));
    let mut words = Integer::from(&first * &second).to_digits(Order::Lsf);
    words.resize(a.len() + b.len(), 0);
    words
}

/// Returns `a * b`, or `a^2` if `b` is `None`.
fn by_gpu(engine: &GpuEngine, a: &[u64], b: Option<&[u64]>) -> Option<Vec<u64>> {
    engine.long_product(a, b.unwrap_or(a)).expect("the adapter works")
}

fn assert_matches_gmp(engine: &GpuEngine, a: &[u64], b: &[u64]) {
    let name = (engine.device_name(), engine.variant(), a.len(), b.len());
    let product = by_gpu(engine, a, Some(b)).expect("not too long");
    assert_eq!(product.len(), a.len() + b.len());
    assert!(product == by_gmp(a, b), "{name:?}");
    let square = by_gpu(engine, a, None).expect("not too long");
    assert!(square == by_gmp(a, a), "the square: {name:?}");
}

#[test]
fn products_at_lengths_around_powers_of_two_are_exact() {
    for engine in engines() {
        for length_log2 in [0, 1, 6, 11, 12, 14] {
            for length in [(1_usize << length_log2) - 1, 1 << length_log2, (1 << length_log2) + 1] {
                if length == 0 {
                    continue;
                }
                let full = vec![u64::MAX; length];
                let mut single = vec![0; length];
                single[length - 1] = 1 << 63;
                assert_matches_gmp(engine, &full, &full);
                assert_matches_gmp(engine, &single, &full);
            }
        }
    }
}

#[test]
fn long_transforms_use_several_column_dispatches() {
    for engine in engines().iter().take(1) {
        // From 2^21 points on, the levels with large strides take two dispatches.
        let number: Vec<u64> =
            (1..=(1_u64 << 19) + 1).map(|word| word.wrapping_mul(0x9e37_79b9_7f4a_7c15)).collect();
        // A shorter factor would need no transform.
        let other = [u64::MAX, 1, u64::MAX].repeat(14);
        let product = by_gpu(engine, &number, Some(&other));
        assert!(product.expect("not too long") == by_gmp(&number, &other));
    }
}

#[test]
#[ignore = "long: products up to the longest that the adapter has memory for"]
fn every_length_up_to_the_longest_is_multiplied_exactly() {
    for engine in engines() {
        let longest = engine.product_words_max().expect("the adapter supports long products").ilog2() - 1;
        for length_log2 in 15..=longest {
            let full = vec![u64::MAX; 1 << length_log2];
            let Some(product) = by_gpu(engine, &full, None) else {
                assert!(length_log2 > 20, "no product of 2^{length_log2} words");
                break;
            };
            assert!(product == by_gmp(&full, &full), "2^{length_log2} words");
        }
    }
}

#[test]
fn random_products_match_gmp() {
    let word = prop_oneof![Just(u64::MAX), Just(0), any::<u64>()];
    let number = |words| {
        (prop::collection::vec(word.clone(), 1..300), words).prop_map(
            |(mut some, length): (Vec<u64>, usize)| {
                let part = some.len();
                some = some.into_iter().cycle().take(length.max(part)).collect();
                *some.last_mut().expect("not empty") |= 1;
                some
            },
        )
    };
    let pairs = (number(1_usize..40_000), number(1_usize..9_000));
    let mut runner = TestRunner::default();
    for engine in engines() {
        for _ in 0..test_scale::cases(10) {
            let (a, b) = pairs.new_tree(&mut runner).expect("no filter").current();
            assert_matches_gmp(engine, &a, &b);
        }
    }
}
