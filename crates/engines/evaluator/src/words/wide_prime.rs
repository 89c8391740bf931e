//! Tests numbers from 2^64 to 2^127 for primality, with the bases of exact arithmetic.
//!
//! A Montgomery product needs only one factor below the modulus. So a square and a product with a small base are one
//! product, as long as the base times the modulus fits 128 bits.

use std::hint::select_unpredictable;

use super::{power::INTERLEAVED, prime::is_prime, wide_modulus::WideModulus};

/// The strong tests to these bases decide every odd number below [`PROVEN_END`] (Sorenson and Webster, "Strong
/// pseudoprimes to twelve prime bases", 2015).
pub(crate) const PROVING_BASES: [u32; 13] = [2, 3, 5, 7, 11, 13, 17, 19, 23, 29, 31, 37, 41];
/// The smallest composite number that passes the strong tests to the first thirteen primes.
pub const PROVEN_END: u128 = 3_317_044_064_679_887_385_961_981;

/// The odd primes up to 47 have a product that fits a word.
const TRIAL_DIVISORS: [u64; 14] = [3, 5, 7, 11, 13, 17, 19, 23, 29, 31, 37, 41, 43, 47];
const TRIAL_PRODUCT: u128 = 307_444_891_294_245_705;

/// Like [`is_prime`], but returns `None` only from [`PROVEN_END`] on, for a number that may be prime.
pub(crate) fn is_wide_prime(value: i128) -> Option<bool> {
    is_prime(value)
        .or_else(|| if has_small_divisor(value.cast_unsigned()) { Some(false) } else { test_survivor(value) })
}

/// Like [`is_wide_prime`], without trial division.
pub(crate) fn test_survivor(value: i128) -> Option<bool> {
    if let Some(is_prime) = is_prime(value) {
        return Some(is_prime);
    }
    if !may_be_prime(value) {
        return Some(false);
    }
    let n = value.cast_unsigned();
    let (groups, []) = PROVING_BASES[1..].as_chunks::<INTERLEAVED>() else {
        unreachable!("twelve bases are left")
    };
    (n < PROVEN_END).then(|| groups.iter().all(|bases| passes(n, *bases)))
}

/// Decides a value below 2^64, and tests a larger one to the base 2.
pub(crate) fn may_be_prime(value: i128) -> bool {
    is_prime(value).unwrap_or_else(|| value & 1 == 1 && passes(value.cast_unsigned(), [2]))
}

/// Returns the nearest prime above or below `value`, unless there is none or one of the two reaches [`PROVEN_END`].
pub(crate) fn adjacent_wide_prime(value: i128, is_above: bool) -> Option<i128> {
    let candidates = 2..PROVEN_END.cast_signed();
    let step = if is_above { 1 } else { -1 };
    let mut candidate = (value < candidates.end).then_some(value.max(1))? + step;
    while candidates.contains(&candidate) {
        if is_wide_prime(candidate)? {
            return Some(candidate);
        }
        candidate += step;
    }
    None
}

fn has_small_divisor(n: u128) -> bool {
    if n.is_multiple_of(2) {
        return true;
    }
    let rest = (n % TRIAL_PRODUCT) as u64;
    TRIAL_DIVISORS.iter().fold(false, |found, divisor| found | rest.is_multiple_of(*divisor))
}

/// Returns whether the odd `n` passes the strong test to each base.
fn passes<const BASES: usize>(n: u128, bases: [u32; BASES]) -> bool {
    let modulus = WideModulus::without_r_squared(n);
    let twos = (n - 1).trailing_zeros();
    let mut powers = [modulus.one; BASES];
    for bit in (twos..=n.ilog2()).rev() {
        for (power, base) in powers.iter_mut().zip(bases) {
            let factor = select_unpredictable(n >> bit & 1 == 1, base, 1);
            *power = modulus.product(*power, *power * u128::from(factor));
        }
    }
    let minus_one = n - modulus.one;
    powers.into_iter().all(|power| {
        let squares = std::iter::successors(Some(power), |power| Some(modulus.product(*power, *power)));
        power == modulus.one || squares.take(twos as usize).any(|square| square == minus_one)
    })
}
