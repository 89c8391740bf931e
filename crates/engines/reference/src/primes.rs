//! Tests, counts and finds primes, and factors integers.

use std::collections::BTreeMap;

use rug::{Integer, integer::IsPrime, ops::Pow};

use crate::work::{PrimeClaims, Result, Stop, Work, require};

/// With this many rounds, GMP runs the test of Baillie and PSW, which no composite number below 2^64 passes.
const PRIME_TEST_ROUNDS: u32 = 24;
const TRIAL_DIVISOR_MAX: u32 = 256;
/// Counting the primes up to a larger number would take too much memory.
const COUNTED_MAX: u64 = 1 << 48;
/// The cost of a step of Pollard's method, or of one divisor, in multiplications.
const RHO_STEP_PRODUCTS: u64 = 50;
const DIVISORS_MAX: usize = 1 << 22;
/// The reference starts from the claim for an argument this far below its own: in numbers for a count, in primes for `nth`.
const STEP_NUMBERS: u64 = 100;
const STEP_PRIMES: u64 = 4;

pub(crate) fn is_prime(work: &mut Work<'_>, n: &Integer) -> Result<bool> {
    if *n < 2 {
        return Ok(false);
    }
    let bits = u64::from(n.significant_bits());
    for divisor in [2, 3, 5, 7] {
        work.step(bits)?;
        if n.is_divisible_u(divisor) {
            return Ok(*n == divisor);
        }
    }
    work.products(4 * bits, bits)?;
    Ok(n.is_probably_prime(PRIME_TEST_ROUNDS) != IsPrime::No)
}

/// Returns the nearest prime above `n` if `step` is 1, and below it if `step` is -1.
pub(crate) fn neighbour(work: &mut Work<'_>, n: &Integer, step: i32) -> Result<Integer> {
    require(step > 0 || *n > 2)?;
    let mut candidate = Integer::from(n + step).max(2.into());
    while !is_prime(work, &candidate)? {
        candidate += step;
    }
    Ok(candidate)
}

/// Returns each prime factor of the positive `n` with its exponent.
pub(crate) fn factors(work: &mut Work<'_>, n: &Integer) -> Result<BTreeMap<Integer, u32>> {
    require(*n > 0)?;
    let mut factors = BTreeMap::new();
    let mut rest = n.clone();
    for divisor in 2..=TRIAL_DIVISOR_MAX {
        if rest < divisor * divisor {
            break;
        }
        work.products(2, rest.significant_bits().into())?;
        if rest.is_divisible_u(divisor) {
            factors.insert(divisor.into(), rest.remove_factor_mut(&divisor.into()));
        }
    }
    let mut pending = vec![rest];
    while let Some(part) = pending.pop() {
        if is_prime(work, &part)? {
            *factors.entry(part).or_insert(0) += 1;
        } else if part != 1 {
            let divisor = proper_divisor(work, &part)?;
            pending.extend([part / &divisor, divisor]);
        }
    }
    Ok(factors)
}

/// Finds a divisor of the composite `n`, by Pollard's rho method.
fn proper_divisor(work: &mut Work<'_>, n: &Integer) -> Result<Integer> {
    if n.is_perfect_square() {
        return Ok(n.sqrt_ref().into());
    }
    for shift in 1..u32::MAX {
        let next = |x: Integer| (x.square() + shift) % n;
        let mut slow = Integer::from(2);
        let mut fast = Integer::from(2);
        let mut divisor = Integer::from(1);
        while divisor == 1 {
            work.products(RHO_STEP_PRODUCTS, n.significant_bits().into())?;
            slow = next(slow);
            fast = next(next(fast));
            divisor = Integer::from(&slow - &fast).gcd(n);
        }
        if divisor != *n {
            return Ok(divisor);
        }
    }
    Err(Stop::TooCostly)
}

/// Returns the divisors of the positive `n`, ascending.
pub(crate) fn divisors(work: &mut Work<'_>, n: &Integer) -> Result<Vec<Integer>> {
    let mut divisors = vec![Integer::from(1)];
    for (prime, exponent) in factors(work, n)? {
        let count = divisors.len() * (exponent as usize + 1);
        if count.saturating_mul(n.significant_digits::<u64>()) > DIVISORS_MAX {
            return Err(Stop::TooLarge);
        }
        work.products(RHO_STEP_PRODUCTS * count as u64, n.significant_bits().into())?;
        let powers = (0..=exponent).map(|times| prime.clone().pow(times));
        divisors =
            powers.flat_map(|power| divisors.iter().map(move |divisor| power.clone() * divisor)).collect();
    }
    divisors.sort_unstable();
    Ok(divisors)
}

fn count_units(x: u64) -> u64 {
    4 * x.isqrt() * x.isqrt().isqrt()
}

/// Returns the claims, if `units` would leave too little work for the rest of the evaluation.
fn claims_instead_of<'c>(work: &Work<'c>, units: u64) -> Option<&'c dyn PrimeClaims> {
    work.claims.filter(|_| units > work.limits.work_units.saturating_sub(work.spent_units) / 10 * 9)
}

/// Counts the primes up to `x`, by Legendre's recurrence. Sifting by a prime p removes, of the numbers up to v, the
/// products of p and a number from p to v / p that is left.
#[expect(clippy::cast_possible_truncation, reason = "an index is at most the root of `COUNTED_MAX`")]
pub(crate) fn count_up_to(work: &mut Work<'_>, x: &Integer) -> Result<u64> {
    if *x < 2 {
        return Ok(0);
    }
    let x = x.to_u64().filter(|x| *x <= COUNTED_MAX).ok_or(Stop::TooLarge)?;
    let start = x.saturating_sub(STEP_NUMBERS);
    if let Some(claimed) =
        claims_instead_of(work, count_units(x)).and_then(|claims| claims.count_up_to(start))
    {
        return (start + 1..=x)
            .try_fold(claimed, |count, n| Ok(count + u64::from(is_prime(work, &n.into())?)));
    }
    let root = x.isqrt();
    work.charge(count_units(x))?;
    // All values of x / k, descending, and for each how many numbers from 2 up to it are left.
    let bounds: Vec<u64> = (1..=root).map(|k| x / k).chain((1..x / root).rev()).collect();
    let mut left: Vec<u64> = bounds.iter().map(|bound| bound - 1).collect();
    let index =
        |bound: u64| if bound <= root { bounds.len() - bound as usize } else { (x / bound) as usize - 1 };
    for p in 2..=root {
        let smaller_primes = left[index(p - 1)];
        if left[index(p)] > smaller_primes {
            work.step(0)?;
            for (at, bound) in bounds.iter().enumerate().take_while(|(_, bound)| **bound >= p * p) {
                left[at] -= left[index(bound / p)] - smaller_primes;
            }
        }
    }
    Ok(left[0])
}

/// Returns the n-th prime. Each turn jumps ahead by a guessed gap for each missing prime, unless that is too far.
pub(crate) fn nth(work: &mut Work<'_>, n: &Integer) -> Result<Integer> {
    /// Up to this many primes are found one by one.
    const STEPPED_MAX: u64 = 64;
    require(*n > 0)?;
    let n = n.to_u64().filter(|n| *n <= COUNTED_MAX).ok_or(Stop::TooLarge)?;
    let mut below = Integer::from(1);
    let mut missing = n;
    let mut gap = u64::from(n.ilog2()) * 2 / 3 + 1;
    // The jumps take about eight counts.
    let claims = claims_instead_of(work, 8 * count_units(n * gap));
    if let Some(claimed) = claims.and_then(|claims| claims.nth(n.checked_sub(STEP_PRIMES)?)) {
        below = claimed.into();
        missing = STEP_PRIMES;
    }
    while missing > STEPPED_MAX {
        let further = Integer::from(&below + missing * gap);
        match count_up_to(work, &further)? {
            count if count < n => {
                below = further;
                missing = n - count;
            }
            _ => gap /= 2,
        }
        if gap == 0 {
            break;
        }
    }
    (0..missing).try_fold(below, |earlier, _| neighbour(work, &earlier, 1))
}
