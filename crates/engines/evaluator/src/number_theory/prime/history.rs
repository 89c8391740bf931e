//! Keeps the primality tests of the versions 1 to 3 of answers. Nothing here may change, not even a charge to the work
//! budget, because signed outcomes depend on it.
//!
//! They share a quick test, which takes at most [`PRIME_BITS_MAX`] bits. The first version then tries Pocklington's
//! criterion. The other two try the method of [`proof`], with two powers for each prime factor.

use job::expressions::{Message, RefusalKind, Words};
use rug::{Complete, Integer, integer::IsPrime};
use wire::limits::PRIME_BITS_MAX;

use super::{
    Primality, divisors, ecm,
    probable::{is_mersenne_prime, is_strong_probable_prime},
    proof::{self, PartialFactorization, PrimePower, ProofRules},
};
use crate::{
    budget::work::{EvalStop, WorkBudget, integer_bits, product_units, refuse},
    words::{PROVEN_END, PROVING_BASES, is_prime_u64},
};

/// With this many repetitions, GMP runs the Baillie-PSW test and no further Miller-Rabin test.
const BAILLIE_PSW_REPETITIONS: u32 = 24;
/// The number of bases tried for each prime factor q. A base fails with probability 1/q.
const BASES: u32 = 64;
/// The trial division bound for factoring n - 1 in Pocklington's criterion.
const TRIAL_LIMIT: u32 = 1 << 16;

pub(super) const RULES: ProofRules = ProofRules { quick_test, curve_units: ecm::general_units, conclude };

/// Tests `n` as the second and the third version do.
pub(super) fn bounded_primality(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Primality, EvalStop> {
    RULES.primality(work, n, proof::PROOF_SHARES)
}

/// Returns whether `n` is prime, or `None` if the quick tests prove neither answer.
fn quick_test(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Option<bool>, EvalStop> {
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
    if n.to_u128().is_some_and(|n| n < PROVEN_END) {
        work.charge(PROVING_BASES.len() as u64 * power_units(bits))?;
        for base in PROVING_BASES {
            if !is_strong_probable_prime(work, n, base)? {
                return Ok(Some(false));
            }
        }
        return Ok(Some(true));
    }
    if Integer::from(n + 1u32).is_power_of_two() {
        work.charge(2 * power_units(bits))?;
        return is_mersenne_prime(work, n).map(Some);
    }
    work.charge(4 * power_units(bits))?;
    // A negative result proves that n is composite.
    Ok(if n.is_probably_prime(BAILLIE_PSW_REPETITIONS) == IsPrime::No { Some(false) } else { None })
}

/// Returns the cost of a modular exponentiation with a modulus of `bits` bits.
fn power_units(bits: u64) -> u64 {
    3 * bits * product_units(bits)
}

/// Selects the largest prime powers that suffice for the search for a divisor, and checks them.
fn conclude(
    work: &mut WorkBudget<'_>,
    n: &Integer,
    neighbours: &[PartialFactorization; 2],
) -> Result<Option<Primality>, EvalStop> {
    let factors = proof::prime_powers(neighbours);
    let mut factored = Integer::from(1);
    for count in 1..=factors.len() {
        factored *= &factors[count - 1].power;
        if divisors::is_searchable(n, &factored) {
            return check(work, n, &factors[..count]).map(Some);
        }
    }
    Ok(None)
}

/// Checks the conditions of [`proof`] for every factor, then searches for a divisor.
fn check(work: &mut WorkBudget<'_>, n: &Integer, factors: &[PrimePower<'_>]) -> Result<Primality, EvalStop> {
    let Some(non_residue) = (2_u32..1000).find(|d| Integer::from(*d).jacobi(n) == -1) else {
        return Ok(Primality::Probable);
    };
    let mut factored = Integer::from(1);
    for PrimePower { neighbour, prime, power } in factors {
        factored *= power;
        let part = Integer::from(&neighbour.number / *prime);
        let mut has_witness = false;
        for base in 2..2 + BASES {
            work.charge(if neighbour.is_plus_one { 8 } else { 2 } * power_units(integer_bits(n)))?;
            let (whole, part) = if neighbour.is_plus_one {
                let norm = Integer::from(base).square() - non_residue;
                if norm.gcd(n) != 1 {
                    continue;
                }
                let power = |exponent: &Integer| irrational_part(n, base, non_residue, exponent);
                (power(&neighbour.number), power(&part))
            } else {
                let power =
                    |exponent: &Integer| Integer::from(base).pow_mod(exponent, n).map(|power| power - 1_u32);
                let (Ok(whole), Ok(part)) = (power(&neighbour.number), power(&part)) else { continue };
                (whole, part)
            };
            // If n is prime, `whole` is zero for every base.
            if !whole.is_zero() {
                return Ok(Primality::Composite);
            }
            if part.gcd(n) == 1 {
                has_witness = true;
                break;
            }
        }
        if !has_witness {
            return Ok(Primality::Probable);
        }
    }
    divisors::search(work, n, &factored)
}

/// Returns b, where (base + sqrt(d))^exponent = a + b * sqrt(d) modulo n.
fn irrational_part(n: &Integer, base: u32, d: u32, exponent: &Integer) -> Integer {
    let (mut a, mut b) = (Integer::from(1), Integer::new());
    for bit in (0..exponent.significant_bits()).rev() {
        let both = Integer::from(&a * &b);
        a = (a.square() + b.square() * d) % n;
        b = (both << 1_u32) % n;
        if exponent.get_bit(bit) {
            let next = Integer::from(&b * d) + Integer::from(&a * base);
            b = (b * base + a) % n;
            a = next % n;
        }
    }
    b
}

/// Tests `n` as the first version does, which refuses a number that it cannot prove.
pub(super) fn is_prime_by_pocklington(work: &mut WorkBudget<'_>, n: &Integer) -> Result<bool, EvalStop> {
    if let Some(is_prime) = quick_test(work, n)? {
        return Ok(is_prime);
    }
    let bits = integer_bits(n);
    match pocklington(work, n)? {
        Some(verdict) => Ok(verdict),
        None => Err(refuse(
            RefusalKind::Work,
            Message::Text(format!(
                "`is_prime` of an integer of {bits} bits that passes every quick test but cannot be proven prime \
                 here; only primes below 3.3e24, of the form 2^p - 1, or with many small factors in n - 1 can"
            )),
        )),
    }
}

/// Applies Pocklington's criterion: n is prime if the factored part of n - 1 exceeds sqrt(n) and each of its
/// primes q has a base a with a^(n-1) = 1 modulo n and gcd(a^((n-1)/q) - 1, n) = 1. Returns `None` if the
/// criterion is inconclusive.
fn pocklington(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Option<bool>, EvalStop> {
    let n_minus_one = Integer::from(n - 1u32);
    let bits = integer_bits(n);
    work.charge(u64::from(TRIAL_LIMIT) * (20 + bits / 64))?;
    let (mut primes, cofactor) = trial_factors(&n_minus_one);
    let mut factored = Integer::from(&n_minus_one / &cofactor);
    if let Some(cofactor_u64) = cofactor.to_u64()
        && cofactor_u64 > 1
        && is_prime_u64(cofactor_u64)
    {
        primes.push(cofactor.clone());
        factored *= &cofactor;
    }
    if factored.square_ref().complete() <= *n && cofactor.to_u64().is_none() {
        work.charge(4 * power_units(bits))?;
        // The cofactor may be a large prime. It is smaller than n, so it can be proven recursively.
        if cofactor.is_probably_prime(BAILLIE_PSW_REPETITIONS) == IsPrime::No
            || !is_prime_by_pocklington(work, &cofactor)?
        {
            return Ok(None);
        }
        factored *= &cofactor;
        primes.push(cofactor);
    }
    if factored.square_ref().complete() <= *n {
        return Ok(None);
    }
    for prime in &primes {
        let mut has_witness = false;
        for base in PROVING_BASES {
            work.charge(2 * power_units(bits))?;
            let Ok(fermat_power) = Integer::from(base).pow_mod(&n_minus_one, n) else {
                return Ok(Some(false));
            };
            if fermat_power != 1 {
                return Ok(Some(false));
            }
            let part = Integer::from(&n_minus_one / prime);
            let Ok(power) = Integer::from(base).pow_mod(&part, n) else { return Ok(Some(false)) };
            let divisor = (power - 1u32).gcd(n);
            if divisor == 1 {
                has_witness = true;
                break;
            }
            if divisor != *n {
                return Ok(Some(false));
            }
        }
        if !has_witness {
            return Ok(None);
        }
    }
    Ok(Some(true))
}

/// Returns the distinct small prime factors of `number` and the remaining cofactor.
fn trial_factors(number: &Integer) -> (Vec<Integer>, Integer) {
    let mut primes = Vec::new();
    let mut cofactor = number.clone();
    for candidate in std::iter::once(2).chain((3..TRIAL_LIMIT).step_by(2)) {
        if cofactor.is_divisible_u(candidate) {
            let prime = Integer::from(candidate);
            cofactor.remove_factor_mut(&prime);
            primes.push(prime);
        }
    }
    (primes, cofactor)
}
