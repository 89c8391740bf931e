//! Generates operands for the arithmetic on words.

use gpu::word_arithmetic::WordOperands;
use proptest::{prelude::*, strategy::ValueTree, test_runner::TestRunner};

/// Generates words of every bit length, including values near powers of two. Uniform words would almost all
/// be long.
fn words() -> impl Strategy<Value = u64> {
    (0_u32..64, any::<u64>(), 0_u8..4).prop_map(|(shift, random, shape)| match shape {
        0 => random >> shift,
        1 => u64::MAX >> shift,
        2 => !(random & 0xff) >> shift,
        _ => (1 << shift) + (random & 1),
    })
}

fn operands() -> impl Strategy<Value = WordOperands> {
    (words(), words(), words(), words(), words(), 64_u32..260).prop_map(|(a, b, modulus, c, d, exponent)| {
        let modulus = modulus | 1;
        WordOperands { a, b, modulus, c: c % modulus, d: d % modulus, exponent }
    })
}

/// Returns `count` random operands.
pub(crate) fn random_operands(count: usize) -> Vec<WordOperands> {
    let mut runner = TestRunner::default();
    let tree = proptest::collection::vec(operands(), count).new_tree(&mut runner).expect("no filter");
    tree.current()
}
