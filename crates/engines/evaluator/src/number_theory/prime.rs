//! Tests integers for primality. The result is a proof of either answer, or "probably prime" if no proof is
//! found. Only the work budget limits the size of a number.
//!
//! [`words`] decides numbers below 2^64. Up to 3.3 * 10^24, the Miller-Rabin test with the first thirteen primes as
//! bases is deterministic (Sorenson and Webster, "Strong pseudoprimes to twelve prime bases", 2015). Above that, a
//! failed test still proves a number composite. Primality is then proven by the Lucas-Lehmer test for Mersenne
//! numbers, or from prime factors of n - 1 and n + 1 ([`proof`]) within a share of the work budget. A number that
//! passes every quick test but has no proof is only "probably prime".
//!
//! With an allowance for long work, [`long`] orders these methods anew, and adds proofs by elliptic [`curves`].

mod curves;
mod divisors;
mod ecm;
pub(crate) mod factor;
mod history;
mod long;
mod modular;
mod probable;
mod proof;
mod trial_division;
pub(crate) mod wide_units;
mod witnesses;

use job::expressions::{Message, RefusalKind, Words};
use rug::Integer;

use self::{
    modular::power_units,
    probable::{is_lucas_probable_prime, is_mersenne_prime, is_strong_probable_prime},
    proof::{PROOF_SHARES, ProofRules},
};
use crate::{
    budget::long::LONG_BITS_MIN,
    budget::work::{EvalStop, WorkBudget, integer_bits, linear_units, product_units, refuse, shown},
    choices::PrimalityTest,
    words::{self, PROVEN_END, PROVING_BASES, is_prime_u64},
};

/// Trial division tries the primes below the number's bit length, and below this.
const TRIAL_END: u64 = 4096;
/// The quick tests and a proof that needs no ECM cost about this many modular powers.
const POWERS_WITH_PROOF: u64 = 16;

const RULES: ProofRules = ProofRules { quick_test, curve_units: ecm::units, conclude: witnesses::conclude };

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Primality {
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

/// Tests `n` for `is_prime`.
pub(crate) fn primality_by(
    test: PrimalityTest,
    work: &mut WorkBudget<'_>,
    n: &Integer,
) -> Result<Primality, EvalStop> {
    match test {
        PrimalityTest::Unbounded => primality(work, n),
        PrimalityTest::Bounded => history::bounded_primality(work, n),
        PrimalityTest::Pocklington => history::is_prime_by_pocklington(work, n).map(Primality::from),
    }
}

fn primality(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Primality, EvalStop> {
    if work.long.is_some() { long::primality(work, n) } else { RULES.primality(work, n, PROOF_SHARES) }
}

/// Like [`primality`], for a caller that refuses a probable prime. If most of the budget was already spent, the proof
/// may have failed for that reason. The refusal is then the usual one for too much work.
fn required_primality(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Primality, EvalStop> {
    let is_mostly_spent = work.long.is_none() && work.spent() > work.remaining();
    let is_long_mostly_spent = work.spent_long() > work.remaining_long();
    match primality(work, n)? {
        Primality::Probable if is_mostly_spent => Err(work.deny(work.remaining() + 1)),
        Primality::Probable if is_long_mostly_spent => Err(work.deny_long(1, None)),
        // A trial presumes every long number composite, and so would search without end.
        Primality::Composite
            if work.presumes_long() && work.spent_long() > 0 && integer_bits(n) >= LONG_BITS_MIN =>
        {
            Ok(long::presume_nearby_prime(work, n))
        }
        primality => Ok(primality),
    }
}

/// Returns the smallest prime above `n`. Refuses if the first candidate that is not composite has no proof.
pub(crate) fn next_prime(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Integer, EvalStop> {
    if *n < 2 {
        return Ok(Integer::from(2));
    }
    let mut candidate = Integer::from(n + 1_u32) | 1_u32;
    loop {
        match required_primality(work, &candidate)? {
            Primality::Prime => return Ok(candidate),
            Primality::Composite => candidate += 2_u32,
            Primality::Probable => {
                let message = Words::UnprovenNextPrime.of([shown(&n.into()), Message::shown(candidate - n)]);
                return Err(refuse(RefusalKind::Work, message));
            }
        }
    }
}

/// Like [`next_prime`], for the largest prime below `n`.
pub(crate) fn previous_prime(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Integer, EvalStop> {
    if *n <= 2 {
        return Err(refuse(RefusalKind::Undefined, Words::NoPreviousPrime.of([shown(&n.into())])));
    }
    let mut candidate = Integer::from(n - 1_u32);
    loop {
        match required_primality(work, &candidate)? {
            Primality::Prime => return Ok(candidate),
            Primality::Composite => candidate -= 1_u32,
            Primality::Probable => {
                let message =
                    Words::UnprovenPreviousPrime.of([shown(&n.into()), Message::shown(n - candidate)]);
                return Err(refuse(RefusalKind::Work, message));
            }
        }
    }
}

/// Returns whether `n` is prime, or `None` if the quick tests prove neither answer.
fn quick_test(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Option<bool>, EvalStop> {
    if *n < 2 {
        return Ok(Some(false));
    }
    if let Some(word) = n.to_u64() {
        work.charge(words::is_prime_units(n.significant_bits()))?;
        return Ok(Some(is_prime_u64(word)));
    }
    let bits = integer_bits(n);
    for prime in words::primes().take_while(|prime| *prime < bits.min(TRIAL_END)) {
        work.charge(linear_units(bits))?;
        if u32::try_from(prime).is_ok_and(|prime| n.is_divisible_u(prime)) {
            return Ok(Some(false));
        }
    }
    if Integer::from(n + 1_u32).is_power_of_two() {
        if is_prime_u64(bits) {
            work.charge(bits * product_units(bits))?;
        }
        return is_mersenne_prime(work, n).map(Some);
    }
    let is_deterministic = *n < PROVEN_END;
    for &base in if is_deterministic { &PROVING_BASES[..] } else { &PROVING_BASES[..1] } {
        charge_test(work, 1, bits)?;
        if !is_strong_probable_prime(work, n, base)? {
            return Ok(Some(false));
        }
    }
    if is_deterministic {
        return Ok(Some(true));
    }
    charge_test(work, 2, bits)?;
    Ok(if is_lucas_probable_prime(work, n)? { None } else { Some(false) })
}

/// Charges for a test that takes `powers` modular powers. If that exceeds the budget, the refusal estimates the work
/// of all tests and a proof, since the number may be prime.
fn charge_test(work: &mut WorkBudget<'_>, powers: u64, bits: u64) -> Result<(), EvalStop> {
    let units = powers * power_units(bits);
    work.charge(if units <= work.remaining() { units } else { POWERS_WITH_PROOF * power_units(bits) })
}

#[cfg(test)]
mod tests {
    use arithmetic::control::Control;

    use super::{proof::TRIAL_LIMIT, *};

    #[test]
    fn proofs_of_small_numbers_are_right() {
        let control = Control::default();
        for n in (TRIAL_LIMIT.pow(2) + 1..).step_by(2).take(2000) {
            for rules in [RULES, history::RULES] {
                let found = rules.prove(&mut WorkBudget::new(1 << 40, &control), &n.into()).unwrap();
                assert_eq!(found, is_prime_u64(n.into()).into(), "{n}");
            }
        }
    }

    /// These pass Fermat's test for every base, so only the witnesses and the search for a divisor reject them.
    #[test]
    fn no_carmichael_number_is_proven_prime() {
        let control = Control::default();
        for factors in (1..20_000).map(|k| [6 * k + 1, 12 * k + 1, 18 * k + 1]) {
            if factors.into_iter().all(is_prime_u64) {
                let n = Integer::from(factors.iter().product::<u64>());
                let found = RULES.prove(&mut WorkBudget::new(1 << 40, &control), &n).unwrap();
                assert_ne!(found, Primality::Prime, "{n}");
            }
        }
    }
}
