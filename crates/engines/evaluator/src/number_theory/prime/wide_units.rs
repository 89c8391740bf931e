//! Bounds what [`quick_test`](super::quick_test) charges for a number from 2^64 to 2^287, for the routines.

use super::modular::power_units;
use crate::{
    budget::work::linear_units,
    words::{self, PROVEN_END, PROVING_BASES},
};

/// Of this many consecutive numbers, [`WHEEL_CANDIDATES`] have no divisor up to 5.
pub(crate) const WHEEL_NUMBERS: u32 = 30;
const WHEEL_CANDIDATES: u64 = 8;

/// Returns the cost of a number of up to `bits` bits that fails the base 2.
pub(crate) fn first_test_units(bits: u32) -> u64 {
    trial_units(bits) + power_units(bits.into())
}

/// Returns the cost of any number that the quick tests decide. Where the other bases prove nothing, the Lucas test and
/// the test for Mersenne numbers take their place, and cost less.
pub(crate) fn all_tests_units(bits: u32) -> u64 {
    trial_units(bits) + PROVING_BASES.len() as u64 * power_units(bits.into())
}

/// Returns the cost of searching [`WHEEL_NUMBERS`] numbers of up to `bits` bits for a prime below [`PROVEN_END`]. A sieve
/// does not tell which of them are strong pseudoprimes, so every candidate counts in full.
pub(crate) fn wheel_units(bits: u32) -> u64 {
    let bits = bits.min(PROVEN_END.ilog2() + 1);
    let rejection = trial_units(bits).max(words::is_prime_units(bits));
    u64::from(WHEEL_NUMBERS) * rejection + WHEEL_CANDIDATES * all_tests_units(bits)
}

/// At most every second number below `bits` is a trial divisor.
fn trial_units(bits: u32) -> u64 {
    u64::from(bits.div_ceil(2)) * linear_units(bits.into())
}
