//! Tests big-integer products against GMP, with a fixed seed: a thousand pairs per size class, and a hundred
//! for the largest class.

use arithmetic::product::multiply_on_cpu;
use proptest::{prelude::*, strategy::ValueTree, test_runner::TestRunner};
use rug::{Integer, integer::Order};

/// Generates an integer with a limb count in `words`, from runs of all-ones, zero and random limbs.
fn number(words: std::ops::Range<usize>) -> impl Strategy<Value = Vec<u64>> {
    let word = prop_oneof![Just(u64::MAX), Just(0), any::<u64>(), any::<u64>()];
    let runs = prop::collection::vec((word, 1_usize..200), 1..30);
    (runs, words, any::<u64>()).prop_map(|(runs, words, salt)| {
        let runs = runs.iter().cycle().flat_map(|(word, count)| std::iter::repeat_n(*word, *count));
        // Vary the limbs within each random run.
        let salted = runs.zip(1_u64..).map(|(word, index)| match word {
            0 | u64::MAX => word,
            _ => word ^ salt.wrapping_mul(index),
        });
        salted.take(words - 1).chain([1 << 63 | salt]).collect()
    })
}

#[test]
fn products_of_every_size_class_match_gmp() {
    let mut runner = TestRunner::default();
    // The size classes start near the FFT threshold and grow by a factor of four.
    for (least, cases) in [(120, 1_000), (480, 1_000), (1_920, 1_000), (7_680, 100)] {
        let pairs = (number(least..4 * least), number(least..2 * least));
        for case in 0..test_scale::cases(cases) {
            let (a, b) = pairs.new_tree(&mut runner).expect("drawn").current();
            let [first, second] = [&a, &b].map(|words| Integer::from_digits(words, Order::Lsf));
            let expected = Integer::from(&first * &second);
            assert!(multiply_on_cpu(&a, &b) == expected, "case {case}: {} and {} words", a.len(), b.len());
        }
    }
}

#[test]
fn worst_case_digits_are_multiplied_correctly() {
    // Every FFT digit is close to half the base, which maximizes the coefficients.
    for bits in 17..=22 {
        let mut number = Integer::new();
        for index in 0..400_000 / bits {
            number += ((Integer::from(1) << (bits - 1)) - 1_u32) << (index * bits);
        }
        let words = number.to_digits(Order::Lsf);
        assert!(multiply_on_cpu(&words, &words) == Integer::from(number.square_ref()), "{bits} bits");
    }
}
