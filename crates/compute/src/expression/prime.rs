//! Tests integers for primality. The result is a proof of either answer, or "probably prime" if no proof is
//! found.
//!
//! Up to 2^64, the Miller-Rabin test with seven bases is deterministic ([`crate::residues::is_prime`]). Up to
//! 3.3 * 10^24, the first thirteen primes suffice as bases (Sorenson and Webster, "Strong pseudoprimes to
//! twelve prime bases", 2015). Above that, a failed test still proves a number composite. Primality is then
//! proven by the Lucas-Lehmer test for Mersenne numbers, or from prime factors of n - 1 and n + 1 ([`proof`])
//! within a share of the work budget. A number that passes every quick test but has no proof is only
//! "probably prime".

mod ecm;
mod proof;

use job::expressions::{Message, RefusalKind, Words};
use rug::{Integer, integer::IsPrime};
use wire::limits::PRIME_BITS_MAX;

use super::work::{EvalStop, WorkBudget, integer_bits, product_units, refuse};
pub(super) use crate::residues::is_prime as is_prime_u64;

/// Miller-Rabin bases that are deterministic for every odd number below [`DETERMINISTIC_BOUND`].
pub(super) const BASES_WIDE: [u32; 13] = [2, 3, 5, 7, 11, 13, 17, 19, 23, 29, 31, 37, 41];
/// The smallest strong pseudoprime to all of [`BASES_WIDE`].
const DETERMINISTIC_BOUND: u128 = 3_317_044_064_679_887_385_961_981;
/// With this many repetitions, GMP runs the Baillie-PSW test and no further Miller-Rabin test.
pub(super) const BAILLIE_PSW_REPETITIONS: u32 = 24;
/// A proof may use one in this many parts of the remaining work budget.
const PROOF_SHARES: u64 = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Primality {
    Prime,
    Composite,
    /// Passes every quick test, but no proof was found.
    Probable,
}

impl From<bool> for Primality {
    fn from(is_prime: bool) -> Self {
        if is_prime { Self::Prime } else { Self::Composite }
    }
}

/// Tests `n` for primality.
pub(super) fn primality(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Primality, EvalStop> {
    primality_within(work, n, PROOF_SHARES)
}

/// Tests `n` for primality. A proof may use `1 / shares` of the remaining work budget.
fn primality_within(work: &mut WorkBudget<'_>, n: &Integer, shares: u64) -> Result<Primality, EvalStop> {
    if let Some(is_prime) = quick_test(work, n)? {
        return Ok(is_prime.into());
    }
    let proven = work.attempt(shares, |work| proof::prove(work, n))?;
    Ok(proven.unwrap_or(Primality::Probable))
}

/// Returns whether `n` is prime, or `None` if the quick tests prove neither answer.
pub(super) fn quick_test(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Option<bool>, EvalStop> {
    if *n < 2 {
        return Ok(Some(false));
    }
    if let Some(n) = n.to_u64() {
        work.charge(1_000)?;
        return Ok(Some(is_prime_u64(n)));
    }
    let bits = integer_bits(n);
    if bits > u64::from(PRIME_BITS_MAX) {
        let message = Words::TooLongPrime.of([Message::shown(bits), Message::shown(PRIME_BITS_MAX)]);
        return Err(refuse(RefusalKind::Size, message));
    }
    if n.is_even() {
        return Ok(Some(false));
    }
    if n.to_u128().is_some_and(|n| n < DETERMINISTIC_BOUND) {
        work.charge(BASES_WIDE.len() as u64 * power_units(bits))?;
        return Ok(Some(BASES_WIDE.iter().all(|&base| is_strong_probable_prime(n, base))));
    }
    if Integer::from(n + 1u32).is_power_of_two() {
        work.charge(2 * power_units(bits))?;
        return Ok(Some(is_mersenne_prime(n)));
    }
    work.charge(4 * power_units(bits))?;
    // A negative result proves that n is composite.
    Ok(if n.is_probably_prime(BAILLIE_PSW_REPETITIONS) == IsPrime::No { Some(false) } else { None })
}

/// Returns the cost of a modular exponentiation with a modulus of `bits` bits.
pub(super) fn power_units(bits: u64) -> u64 {
    3 * bits * product_units(bits)
}

fn is_strong_probable_prime(n: &Integer, base: u32) -> bool {
    let n_minus_one = Integer::from(n - 1u32);
    let twos = n_minus_one.find_one(0).unwrap_or(0);
    let odd = Integer::from(&n_minus_one >> twos);
    let Ok(mut power) = Integer::from(base).pow_mod(&odd, n) else { return false };
    if power == 1 || power == n_minus_one {
        return true;
    }
    for _ in 1..twos {
        power = power.square() % n;
        if power == n_minus_one {
            return true;
        }
    }
    false
}

/// The Lucas-Lehmer test for n = 2^p - 1.
fn is_mersenne_prime(n: &Integer) -> bool {
    let exponent = n.significant_bits();
    if !is_prime_u64(u64::from(exponent)) {
        return false;
    }
    let mut state = Integer::from(4);
    for _ in 2..exponent {
        state = (state.square() - 2u32) % n;
        if state < 0 {
            state += n;
        }
    }
    state.is_zero()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_primes_match_trial_division() {
        let by_trial = |n: u64| n > 1 && (2..n).take_while(|d| d * d <= n).all(|d| !n.is_multiple_of(d));
        for n in 0..20_000 {
            assert_eq!(is_prime_u64(n), by_trial(n), "{n}");
        }
    }

    #[test]
    fn the_known_strong_pseudoprimes_are_composite() {
        // The smallest strong pseudoprimes to the first k prime bases (OEIS A014233), up to 2^64.
        for n in [
            2047,
            1_373_653,
            25_326_001,
            3_215_031_751,
            2_152_302_898_747,
            3_474_749_660_383,
            341_550_071_728_321,
            3_825_123_056_546_413_051,
        ] {
            assert!(!is_prime_u64(n), "{n}");
        }
        assert!(is_prime_u64(18_446_744_073_709_551_557));
        assert!(!is_prime_u64(u64::MAX));
        assert!(!is_prime_u64(4_294_967_291 * 4_294_967_279));
    }

    #[test]
    fn sixty_four_bit_primes_match_gmp() {
        let mut n = 0x9e37_79b9_7f4a_7c15_u64;
        for _ in 0..20_000 {
            n = n.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            assert_eq!(is_prime_u64(n), Integer::from(n).is_probably_prime(30) != IsPrime::No, "{n}");
        }
    }
}
