//! Encloses the Riemann zeta function of a real number, in interval arithmetic. MPFR's own function takes ten times as
//! long at some thousands of bits, and gives no bound for an interval.
//!
//! **For s > 0,** zeta(s) = eta(s) / (1 - 2^(1 - s)), where eta(s) is the alternating sum of the k^-s, between 0 and 1.
//! These terms are the moments of a positive measure on the unit interval. So with the weights of Cohen, Rodriguez
//! Villegas and Zagier ("Convergence acceleration of alternating series", 2000, algorithm 1), n terms miss eta(s) by at
//! most eta(s) / d, where d = T(n, 3) > 2^(2.54 n - 1) is the value of a Chebyshev polynomial. Only a prime k needs a
//! logarithm and an exponential.
//!
//! **For s < 0,** zeta(s) = 2 (2 pi)^(s - 1) sin(pi s / 2) gamma(1 - s) zeta(1 - s).
//!
//! **Around 0,** a zero meets a pole in that equation. For s > -1, by Euler and Maclaurin,
//!
//! ```text
//! zeta(s) = 1 / (s - 1) + 1/2 + s / 12 - s (s + 1) / 2 * (the integral of B(x) x^(-s - 2) from 1 on)
//! ```
//!
//! with |B| <= 1/6. So |zeta(s) + 1/2| <= 2 |s| for |s| <= 1/4.

use analysis::{Interval, IntervalError, IntervalSign};
use expression::{Function, NamedConstant};
use job::expressions::Words;
use rug::{Float, Integer, Rational, float::Round};

use super::{
    evaluation::{SpecialResult, charge_call, number},
    gamma::gamma,
};
use crate::{
    budget::work::{WorkBudget, elementary_units, product_units},
    reals::interval_function,
};

/// The table of powers takes about 250 MB at this precision.
const LONG_BITS_MAX: u32 = 70_000;

pub(super) fn zeta(work: &mut WorkBudget<'_>, s: &Interval) -> SpecialResult {
    let bits = s.bits();
    let magnitude = s.clone().absolute().high;
    let is_tiny = magnitude.get_exp().is_none_or(|exponent| i64::from(exponent) < -i64::from(bits));
    if is_tiny || s.sign() == IntervalSign::AroundZero {
        if magnitude > 0.25 {
            return Err(IntervalError::Unclear(Words::ArgumentOpen).into());
        }
        let radius = magnitude << 1_u32;
        let deviation = Interval { low: -radius.clone(), high: radius };
        return Ok(Interval::of_rational(bits, &Rational::from((-1, 2))).sum(&deviation));
    }
    if s.sign() == IntervalSign::Negative {
        return reflected(work, s);
    }
    if s.low > bits {
        // From s = 3 on, 0 < zeta(s) - 1 <= 2^(1 - s).
        let mut one = number(bits, 1);
        one.high.next_up();
        return Ok(one);
    }
    if s.low <= 1 && s.high >= 1 {
        return Err(IntervalError::Unclear(Words::NearPole).into());
    }
    accelerated(work, s)
}

fn reflected(work: &mut WorkBudget<'_>, s: &Interval) -> SpecialResult {
    let bits = s.bits();
    let two = number(bits, 2);
    let mirrored = number(bits, 1).difference(s);
    // This comes first, since it refuses the arguments that would overflow below.
    let gamma = gamma(work, &mirrored)?;
    let zeta = zeta(work, &mirrored)?;
    work.charge(16 * elementary_units(bits.into()))?;
    let pi = Interval::of_constant(bits, NamedConstant::Pi);
    let power = interval_function::power(pi.product(&two), &mirrored.negated())?;
    let sine = interval_function::apply(Function::Sin, 0, pi.product(s).quotient(&two)?)?;
    Ok([power, sine, gamma, zeta].iter().fold(two, |product, factor| product.product(factor)))
}

/// Sums the series for a positive `s`.
fn accelerated(work: &mut WorkBudget<'_>, s: &Interval) -> SpecialResult {
    let bits = s.bits();
    let terms = bits * 2 / 5 + 2;
    let primes = 3 * terms / (2 * terms.ilog2()) + 4;
    let prime_units = 4 * elementary_units(bits.into());
    let term_units = 800 + 3 * product_units(bits.into());
    let units = u64::from(primes) * prime_units + u64::from(terms) * term_units;
    if work.methods.allows_long_values && bits <= LONG_BITS_MAX {
        work.charge(units)?;
    } else {
        charge_call(work, Function::Zeta, bits, units)?;
    }

    let mut scale = Integer::from(3);
    let mut previous_scale = Integer::from(1);
    for _ in 1..terms {
        let next = Integer::from(&scale * 6_u32) - &previous_scale;
        previous_scale = std::mem::replace(&mut scale, next);
    }
    // The weights alternate in sign. Each is smaller than the last by a coefficient of T(n, 1 + 2x).
    let mut weight = scale.clone();
    let mut coefficient = Integer::from(1);
    // The sum is scaled by d, so its error of at most 1 / d becomes ±1.
    let mut sum = Interval { low: Float::with_val(bits, -1), high: Float::with_val(bits, 1) };
    let quarters = quarters(s).filter(|_| work.methods.allows_long_values);
    let mut powers = Vec::new();
    for k in 1..=terms {
        work.charge(0)?;
        let next = if k == 1 { number(bits, 1) } else { power(k, s, quarters, &powers) };
        weight -= &coefficient;
        let term = positive_product(&next, &number(bits, &weight));
        if k <= terms / 2 + 1 {
            powers.push(next);
        }
        sum = if k % 2 == 1 { sum.sum(&term) } else { sum.difference(&term) };
        coefficient *= 2 * u64::from(terms + k - 1) * u64::from(terms + 1 - k);
        coefficient /= u64::from(2 * k - 1) * u64::from(k);
    }
    let factor = number(bits, 1).difference(&powers[1].sum(&powers[1]));
    Ok(sum.quotient(&factor.product(&number(bits, scale)))?)
}

/// Returns 4 s, if that is exactly a small integer.
fn quarters(s: &Interval) -> Option<u32> {
    let quarters = s.low.clone() << 2_u32;
    quarters.to_u32_saturating().filter(|count| s.low == s.high && quarters == *count && *count < 1000)
}

/// Returns k^-s. `powers` has j^-s for j from 1 to k / 2. Given [`quarters`], two square roots replace the logarithm and
/// the exponential.
fn power(k: u32, s: &Interval, quarters: Option<u32>, powers: &[Interval]) -> Interval {
    if let Some(divisor) = (2..=k.isqrt()).find(|divisor| k.is_multiple_of(*divisor)) {
        return positive_product(&powers[divisor as usize - 1], &powers[(k / divisor) as usize - 1]);
    }
    if let Some(quarters) = quarters {
        let mut power =
            number(s.bits(), Rational::from(Integer::from(Integer::u_pow_u(k, quarters))).recip());
        for _ in 0..2 {
            power.low.sqrt_round(Round::Down);
            power.high.sqrt_round(Round::Up);
        }
        return power;
    }
    let low = Float::with_val_round(s.bits(), Float::with_val(u32::BITS, k).ln_ref(), Round::Down).0;
    let mut high = low.clone();
    high.next_up();
    let mut power = positive_product(&Interval { low, high }, s).negated();
    power.low.exp_round(Round::Down);
    power.high.exp_round(Round::Up);
    power
}

/// Multiplies intervals without negative numbers, for which two of the eight products of the general case suffice.
fn positive_product(a: &Interval, b: &Interval) -> Interval {
    Interval {
        low: Float::with_val_round(a.bits(), &a.low * &b.low, Round::Down).0,
        high: Float::with_val_round(a.bits(), &a.high * &b.high, Round::Up).0,
    }
}
