//! Removes the small prime factors of many numbers at once.
//!
//! The product of all small primes is divided once by the product of the numbers. A remainder tree then gives its
//! remainder modulo each number, and a gcd gives that number's small primes. A process computes each product of primes
//! once, and no proof is charged for that.

use std::sync::OnceLock;

use rug::{Complete, Integer};

use super::units::Costs;
use crate::budget::work::{EvalStop, WorkBudget};

const BOUND_BITS_MIN: u32 = 10;
const BOUND_BITS_MAX: u32 = 24;

/// Returns the base-2 logarithm of the bound of the small primes, for numbers of this length. The division then takes
/// about half of the time of the tests that follow it.
pub(super) fn bound_bits(bits: u64) -> u32 {
    (u128::from(bits).saturating_pow(5).ilog2() / 2).saturating_sub(5).clamp(BOUND_BITS_MIN, BOUND_BITS_MAX)
}

/// Returns each of the positive numbers without its small prime factors. `costs` are those of their length.
pub(super) fn rough_parts(
    work: &mut WorkBudget<'_>,
    numbers: &[Integer],
    costs: Costs,
) -> Result<Vec<Integer>, EvalStop> {
    static PRIMORIALS: [OnceLock<Integer>; BOUND_BITS_MAX as usize + 1] = [const { OnceLock::new() }; _];
    let bound_bits = bound_bits(costs.bits);
    let count = numbers.len() as u64;
    let limb_units = 5 * (count * costs.bits / 64).isqrt() + 8;
    // The product of the primes below a bound has 1.44 bits for each unit of the bound.
    let limbs = (1_u64 << bound_bits) / 44 + 6 * count * costs.bits / 64;
    work.charge(limbs * limb_units + count * costs.gcd)?;
    let primorial =
        PRIMORIALS[bound_bits as usize].get_or_init(|| Integer::primorial(1 << bound_bits).complete());
    Ok(numbers
        .iter()
        .zip(remainders(primorial, numbers))
        .map(|(number, rest)| without_factors_of(number, rest))
        .collect())
}

fn remainders(dividend: &Integer, moduli: &[Integer]) -> Vec<Integer> {
    if moduli.len() <= 1 {
        return moduli.iter().map(|modulus| (dividend % modulus).complete()).collect();
    }
    let products: Vec<Integer> = moduli.chunks(2).map(|pair| pair.iter().product()).collect();
    let above = remainders(dividend, &products);
    moduli.iter().enumerate().map(|(index, modulus)| (&above[index / 2] % modulus).complete()).collect()
}

/// Divides a number by all powers of the primes that it shares with `other`.
fn without_factors_of(number: &Integer, other: Integer) -> Integer {
    let mut rest = number.clone();
    let mut common = other.gcd(number);
    while common != 1 {
        rest.div_exact_mut(&common);
        common.gcd_mut(&rest);
    }
    rest
}
