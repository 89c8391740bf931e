//! Decides whether a word is prime: by the sieve, or by trial division and Miller-Rabin tests.

use std::{array, ops::Range};

use arithmetic::residues::{
    Modulus,
    miller_rabin::{is_strong, odd_exponent, passes_further_bases, passes_miller_rabin},
    powers::powers_of_two,
};

use super::{
    power::INTERLEAVED,
    sieve::{self, TRIAL_DIVISORS},
};

/// The trial divisors 3, 5 and 7, which with 2 leave 23% of all numbers.
const FIRST_DIVISORS: Range<usize> = 0..3;
/// The trial divisors up to 131, which leave half of those.
const FURTHER_DIVISORS: Range<usize> = 3..31;
/// [`is_prime_each`] takes this many values through each stage.
const STAGE_VALUES: usize = 256;

/// Returns `None` from 2^64 on.
#[inline]
#[must_use]
pub fn is_prime(value: i128) -> Option<bool> {
    Some(value > 1 && is_prime_u64(u64::try_from(value).ok()?))
}

#[inline]
#[must_use]
pub fn is_prime_u64(n: u64) -> bool {
    sieve::lookup(n)
        .unwrap_or_else(|| is_candidate(n) && !has_divisor(n, FURTHER_DIVISORS) && passes_miller_rabin(n))
}

/// Returns the smallest prime above `n`, or `None` if that exceeds a word.
pub(crate) fn next_prime_u64(n: u64) -> Option<u64> {
    if n < 2 {
        return Some(2);
    }
    (n.checked_add(1)? | 1..=u64::MAX).step_by(2).find(|candidate| is_prime_u64(*candidate))
}

/// Returns the largest prime below `n`, or `None` if there is none.
pub(crate) fn previous_prime_u64(n: u64) -> Option<u64> {
    if n <= 3 {
        return (n == 3).then_some(2);
    }
    (3..=(n - 2) | 1).rev().step_by(2).find(|candidate| is_prime_u64(*candidate))
}

/// Returns the primes, ascending.
pub(crate) fn primes() -> impl Iterator<Item = u64> + Clone {
    std::iter::successors(Some(2), |prime| next_prime_u64(*prime))
}

/// Writes whether each value is prime. The slices must have the same length.
pub fn is_prime_each(values: &[u64], results: &mut [bool]) {
    assert_eq!(values.len(), results.len());
    for (values, results) in values.chunks(STAGE_VALUES).zip(results.chunks_mut(STAGE_VALUES)) {
        // Each stage moves the indices that it keeps to the front, without a branch that depends on the value.
        let mut indices = [0_u8; STAGE_VALUES];
        let mut count = 0;
        for ((index, &n), result) in (0..=u8::MAX).zip(values).zip(results.iter_mut()) {
            if let Some(is_prime) = sieve::lookup(n) {
                *result = is_prime;
                continue;
            }
            *result = false;
            indices[count] = index;
            count += usize::from(is_candidate(n));
        }
        let mut kept = 0;
        for position in 0..count {
            let index = indices[position];
            indices[kept] = index;
            kept += usize::from(!has_divisor(values[usize::from(index)], FURTHER_DIVISORS));
        }
        for group in indices[..kept].chunks(INTERLEAVED) {
            // A short group repeats its last value.
            let group: [usize; INTERLEAVED] = array::from_fn(|lane| group[lane.min(group.len() - 1)].into());
            let moduli = group.map(|index| Modulus::of_odd(values[index]));
            let powers = powers_of_two(&moduli, group.map(|index| odd_exponent(values[index])));
            for (lane, index) in group.into_iter().enumerate() {
                results[index] = results[index]
                    || (is_strong(&moduli[lane], powers[lane]) && passes_further_bases(&moduli[lane]));
            }
        }
    }
}

#[inline]
fn is_candidate(n: u64) -> bool {
    (n & 1 == 1) & !has_divisor(n, FIRST_DIVISORS)
}

#[inline]
fn has_divisor(n: u64, divisors: Range<usize>) -> bool {
    TRIAL_DIVISORS[divisors].iter().fold(false, |found, divisor| found | divisor.quotient(n).is_some())
}
