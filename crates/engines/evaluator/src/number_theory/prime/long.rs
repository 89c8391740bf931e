//! Tests and proves numbers with the allowance for [long work](crate::budget::long).
//!
//! Nearly every candidate is composite, so a long one first gets trial division and a single power: Euler's test with a
//! quadratic non-residue a. A prime n has a^((n-1)/2) = -1. Unlike the base 2, such a base also rejects composite
//! Mersenne, Fermat and Wagstaff numbers. Only this *first test* must fit the allowance. A number that passes it goes
//! through these steps until one decides:
//!
//! 1. If a power of two makes up more than half of n - 1, the first test is already Proth's proof. A Mersenne number gets
//!    the Lucas-Lehmer test.
//! 2. The small factors of n - 1 and n + 1 may suffice for a proof.
//! 3. The number must pass the test of Baillie and PSW. A short number begins here.
//! 4. A brief search looks for larger factors of n - 1 and n + 1.
//! 5. Elliptic curves prove the number, if the allowance is likely to suffice. Otherwise the search for factors goes on.

use arithmetic::modular::Power;
use rug::Integer;
use wire::limits::{LONG_WORK_UNITS_MAX, WORK_UNITS_MAX};

use super::{
    POWERS_WITH_PROOF, Primality, RULES, curves,
    modular::power_units,
    probable::{is_lucas_probable_prime, is_mersenne_prime, is_strong_probable_prime, jacobi_units},
    proof::trial_factoring_units,
    quick_test,
    trial_division::{TrialDivision, has_tiny_factor},
};
use crate::{
    budget::{
        long::{LONG_BITS_MIN, ModulusCosts},
        work::{EvalStop, WorkBudget, integer_bits, linear_units},
    },
    words::{self, is_prime_u64},
};

/// If the first test does not fit, trial division may use the remaining allowance divided by this.
const DIVISION_SHARES: u64 = 32;
/// About one in this many numbers without a tiny factor survives trial division.
const SURVIVAL_ODDS: u64 = 4;
/// A proof by small factors may take the work of this many first tests, however little remains.
const PROOF_TESTS_MIN: u64 = 4;
/// The test of Baillie and PSW takes the work of this many first tests.
const BAILLIE_PSW_TESTS: u64 = 3;
/// The brief search for factors takes about the work of a proof by curves divided by this.
const BRIEF_SHARES: u64 = 32;
/// The longer search takes the remaining allowance divided by this, which is half of the plain budget.
const FACTORING_SHARES: u64 = 2 * LONG_WORK_UNITS_MAX / WORK_UNITS_MAX;

pub(super) fn primality(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Primality, EvalStop> {
    if work.long.as_ref().is_some_and(|account| account.probable_primes.contains(n)) {
        return work.charge(linear_units(integer_bits(n))).map(|()| Primality::Probable);
    }
    let is_short = *n < 0 || integer_bits(n) < LONG_BITS_MIN;
    if let Some(is_prime) = if is_short { quick_test(work, n)? } else { long_test(work, n)? } {
        return Ok(is_prime.into());
    }
    let primality = prove(work, n)?;
    if let (Primality::Probable, Some(account)) = (primality, &mut work.long) {
        account.probable_primes.push(n.clone());
    }
    Ok(primality)
}

/// Returns whether a long number is prime, or `None` if it is a probable prime after the third step.
fn long_test(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Option<bool>, EvalStop> {
    let bits = integer_bits(n);
    work.charge(100 + 2 * linear_units(bits))?;
    let is_mersenne = n.count_ones().map(u64::from) == Some(bits);
    let needs_no_test = has_tiny_factor(n) || (is_mersenne && !is_prime_u64(bits));
    if work.presumes_long() {
        // A candidate that needs no test still tells the trial how long its neighbours are.
        let units = if needs_no_test { 0 } else { ModulusCosts::of(n).test_units() / SURVIVAL_ODDS };
        work.presume_power(units, bits);
        return Ok(Some(false));
    }
    if needs_no_test {
        return Ok(Some(false));
    }
    let costs = ModulusCosts::of(n);
    if !passes_first_test(work, n, costs)? {
        return Ok(Some(false));
    }
    let twos = Integer::from(n - 1_u32).find_one(0).map_or(0, u64::from);
    if 2 * twos >= bits {
        return Ok(Some(true));
    }
    if is_mersenne {
        work.spend_long(costs.test_units());
        return is_mersenne_prime(work, n).map(Some);
    }
    let proof_units =
        work.remaining_long().max(PROOF_TESTS_MIN * costs.test_units() + trial_factoring_units(n));
    match work.attempt_long(proof_units, |work| RULES.prove_by_trial(work, n))? {
        Some(Primality::Prime) => return Ok(Some(true)),
        Some(Primality::Composite) => return Ok(Some(false)),
        Some(Primality::Probable) | None => {}
    }
    work.spend_long(BAILLIE_PSW_TESTS * costs.test_units());
    let unbounded = &mut WorkBudget::new(u64::MAX, work.control());
    let passes = is_strong_probable_prime(unbounded, n, 2)? && is_lucas_probable_prime(unbounded, n)?;
    Ok(if passes { None } else { Some(false) })
}

/// Runs trial division and Euler's test. Refuses before the test if the allowance does not cover it.
fn passes_first_test(work: &mut WorkBudget<'_>, n: &Integer, costs: ModulusCosts) -> Result<bool, EvalStop> {
    let remaining = work.remaining_long();
    let division = TrialDivision::within(
        costs,
        remaining.saturating_sub(costs.test_units()).max(remaining / DIVISION_SHARES),
    );
    let has_divisor = division.finds_divisor(n, work.control())? || n.is_perfect_square();
    if has_divisor {
        return work.charge_long(division.units().min(remaining.max(1)), None).map(|()| false);
    }
    work.charge_long(costs.test_units(), Some(costs.bits))?;
    work.spend_long(division.units());
    // Only a square has no non-residue.
    for base in words::primes().skip(1).map(Integer::from) {
        work.control().check()?;
        work.spend_long(jacobi_units(n));
        match base.jacobi(n) {
            -1 => {
                let power = Power { base, exponent: Integer::from(n >> 1_u32), modulus: n.clone() };
                return Ok(power.is_minus_one(work.control())?);
            }
            0 => return Ok(false),
            _ => {}
        }
    }
    unreachable!("the least non-residue is far below 2^64")
}

/// Runs the last two steps for a probable prime.
fn prove(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Primality, EvalStop> {
    let bits = integer_bits(n);
    let curve_units = curves::estimated_units(bits);
    // A proof may take a third more than its estimate.
    let has_room_for_curves = curve_units.saturating_add(curve_units / 3) <= work.remaining_long();
    if work.presumes_long() {
        work.spend_long(curve_units);
        return Ok(Primality::Prime);
    }
    let by_factors = |work: &mut WorkBudget<'_>, units: u64| {
        let found = work.attempt_long(units, |work| RULES.prove(work, n));
        found.map(|found| found.unwrap_or(Primality::Probable))
    };
    if has_room_for_curves {
        let least_units = trial_factoring_units(n) + POWERS_WITH_PROOF * power_units(bits);
        let found = by_factors(work, (least_units + curve_units / BRIEF_SHARES).min(work.remaining_long()))?;
        if found != Primality::Probable {
            return Ok(found);
        }
        if work.attempt_long(work.remaining_long(), |work| curves::prove(work, n))? == Some(true) {
            return Ok(Primality::Prime);
        }
    }
    let units = work.remaining_long() / FACTORING_SHARES;
    by_factors(work, units)
}

/// Counts the search for a prime near the long `n`, in a trial that takes `n` for that prime.
pub(super) fn presume_nearby_prime(work: &mut WorkBudget<'_>, n: &Integer) -> Primality {
    /// For this many bits of the number, one more candidate is tested.
    const BITS_PER_TEST: u64 = 32;
    let costs = ModulusCosts::of(n);
    work.presume_power((costs.bits / BITS_PER_TEST).saturating_mul(costs.test_units()), costs.bits);
    work.spend_long(curves::estimated_units(costs.bits));
    Primality::Prime
}
