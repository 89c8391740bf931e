//! Checks that the CPU reference of the word arithmetic kernel agrees with GMP.

use gpu::word_arithmetic::{WordOperands, edge_cases, word_arithmetic};
use rug::Integer;

use crate::samples::operands::random_operands;

/// Returns the low 64 bits.
fn word(value: Integer) -> u64 {
    value.keep_bits(64).to_u64().unwrap_or(0)
}

/// Computes the expected results with GMP.
fn by_gmp(operands: &WordOperands) -> Vec<u64> {
    let [a, b, modulus, c, d] =
        [operands.a, operands.b, operands.modulus, operands.c, operands.d].map(Integer::from);
    let radix: Integer = Integer::from(1) << 64;
    let product = Integer::from(&a * &b);
    let square = Integer::from(&a * &a);
    let shift = u32::try_from(operands.b % 64).expect("below 64");
    let radix_inverse =
        if modulus == 1 { Integer::new() } else { radix.clone().invert(&modulus).expect("m is odd") };
    let over_radix = |x: Integer| x * &radix_inverse % &modulus;
    let values = [
        Integer::from(&a + &b),
        Integer::from(&a - &b) + &radix,
        product.clone(),
        Integer::from(&product >> 64),
        square.clone(),
        Integer::from(&square >> 64),
        product,
        Integer::from(&a << shift),
        Integer::from(&a >> shift),
        modulus.clone().invert(&radix).expect("m is odd"),
        over_radix(Integer::from(&c * &d)),
        over_radix(Integer::from(&c * &c)),
        Integer::from(2 * &c) % &modulus,
        (Integer::from(1) << operands.exponent) % &modulus,
    ];
    values.into_iter().map(word).collect()
}

#[test]
fn the_cpu_reference_matches_gmp() {
    for operands in edge_cases().into_iter().chain(random_operands(test_scale::cases(4000))) {
        assert_eq!(word_arithmetic(&operands).words.to_vec(), by_gmp(&operands), "{operands:x?}");
    }
}
