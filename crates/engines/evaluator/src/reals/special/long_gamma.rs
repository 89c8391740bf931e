//! Encloses `gamma` and `digamma` at many thousands of bits, where MPFR's table of Bernoulli numbers takes too long.
//!
//! The recurrences move the argument to a number t from 1 to 3. Euler's integral, cut at N >= 3, gives
//!
//! ```text
//! gamma(t) = N^t e^-N (R(0) + c)        R(k) = (1 + N R(k + 1)) / (t + k)
//! ```
//!
//! The integral beyond N has `0 < c <= (N^2 + 2 N + 2) / N^3 < 1`. For k >= 2 N, a geometric series gives 0 < R(k) < 1.
//! Several steps of R make one fraction of polynomials in t with short coefficients, so they share their long products.
//!
//! **digamma** increases, with a slope below 2 from 1 on. Its mean between t and t + h is
//! `ln(gamma(t + h) / gamma(t)) / h`.

use analysis::Interval;
use expression::Function;
use rug::{Float, Integer, Rational, float::Round};

use super::evaluation::{SpecialResult, number};
use crate::{
    budget::work::{WorkBudget, elementary_units, product_units},
    reals::interval_function,
};

/// MPFR is fast enough below this precision.
const BITS_MIN: u32 = 4096;
/// Beyond this magnitude of the argument, the recurrences take too many steps.
const ARGUMENT_MAX: i32 = 1 << 20;
const GUARD_BITS: u32 = 64;
/// The number of steps of R that make one fraction.
const BLOCK_STEPS: u32 = 32;

/// Returns whether this module encloses the functions at `x`, in place of MPFR.
pub(crate) fn takes(work: &WorkBudget<'_>, x: &Interval) -> bool {
    work.methods.allows_long_values && x.bits() >= BITS_MIN && x.low > -ARGUMENT_MAX && x.high < ARGUMENT_MAX
}

/// `x` must not be a pole.
pub(super) fn gamma(work: &mut WorkBudget<'_>, x: &Float) -> SpecialResult {
    let bits = x.prec();
    let x = point(x, bits + GUARD_BITS);
    let shift = shift(&x);
    let mut factors = number(x.bits(), 1);
    for step in shift.min(0)..shift.max(0) {
        work.charge(3 * product_units(bits.into()))?;
        factors = factors.product(&plus(&x, step));
    }
    let shifted = by_series(work, &plus(&x, shift))?;
    let value = if shift > 0 { shifted.quotient(&factors)? } else { shifted.product(&factors) };
    Ok(value.with_bits(bits))
}

/// `x` must not contain a pole.
pub(super) fn digamma(work: &mut WorkBudget<'_>, x: &Interval) -> SpecialResult {
    let bits = x.bits();
    let shift = shift(x);
    let t = plus(x, shift);
    let start = point(&t.low, 2 * bits + GUARD_BITS);
    let h = number(start.bits(), Rational::from(1) >> bits);
    let end = start.sum(&h);
    let ratio = by_series(work, &end)?.quotient(&by_series(work, &start)?)?;
    let mean = interval_function::apply(Function::Ln, 0, ratio)?.quotient(&h)?;
    // By the mean value theorem, digamma equals this mean somewhere between `start` and `end`.
    let distance = t.difference(&Interval { low: start.low, high: end.high });
    let mut value = distance.product(&up_to(bits, 2)).sum(&mean);
    for step in shift.min(0)..shift.max(0) {
        work.charge(6 * product_units(bits.into()))?;
        value = value.difference(&number(bits, shift.signum()).quotient(&plus(x, step))?);
    }
    Ok(value)
}

/// Returns the integer that moves the lower end of `x` to between 1 and 2.
fn shift(x: &Interval) -> i32 {
    1 - x.low.to_i32_saturating_round(Round::Down).unwrap_or(0)
}

fn by_series(work: &mut WorkBudget<'_>, t: &Interval) -> SpecialResult {
    assert!(t.low >= 1 && t.high <= 3, "the bounds of the series need an argument from 1 to 3");
    let bits = t.bits();
    // R(0) is about e^N, and N^k / k! falls below 1 at k = e N.
    let cut = bits / 10 * 7;
    let blocks = (cut / 4 * 11).div_ceil(BLOCK_STEPS);
    work.charge(12 * elementary_units(bits.into()) + u64::from(blocks) * 16 * product_units(bits.into()))?;
    let powers: Vec<Interval> = std::iter::successors(Some(number(bits, 1)), |power| Some(power.product(t)))
        .take(BLOCK_STEPS as usize + 1)
        .collect();
    let mut rest = up_to(bits, 1);
    for block in (0..blocks).rev() {
        work.charge(0)?;
        // R(k) = (numerator + weight R(k + steps)) / denominator
        let mut numerator = Vec::new();
        let mut denominator = vec![Integer::from(1)];
        let mut weight = Integer::from(1);
        for k in block * BLOCK_STEPS..(block + 1) * BLOCK_STEPS {
            multiply_by_linear(&mut numerator, k);
            numerator[0] += &weight;
            multiply_by_linear(&mut denominator, k);
            weight *= cut;
        }
        rest = scaled(&rest, &weight)
            .sum(&evaluate(&numerator, &powers))
            .quotient(&evaluate(&denominator, &powers))?;
    }
    let cut = number(bits, cut);
    let exponent = interval_function::apply(Function::Ln, 0, cut.clone())?.product(t).difference(&cut);
    Ok(interval_function::apply(Function::Exp, 0, exponent)?.product(&rest.sum(&up_to(bits, 1))))
}

/// Multiplies a polynomial by t + k. Its constant coefficient comes first.
fn multiply_by_linear(coefficients: &mut Vec<Integer>, k: u32) {
    coefficients.insert(0, Integer::new());
    for degree in 1..coefficients.len() {
        let (lower, higher) = coefficients.split_at_mut(degree);
        lower[degree - 1] += &higher[0] * k;
    }
}

fn evaluate(coefficients: &[Integer], powers: &[Interval]) -> Interval {
    let terms = powers.iter().zip(coefficients).map(|(power, coefficient)| scaled(power, coefficient));
    terms.fold(number(powers[0].bits(), 0), |sum, term| sum.sum(&term))
}

/// `factor` is not negative.
fn scaled(x: &Interval, factor: &Integer) -> Interval {
    Interval {
        low: Float::with_val_round(x.bits(), &x.low * factor, Round::Down).0,
        high: Float::with_val_round(x.bits(), &x.high * factor, Round::Up).0,
    }
}

fn plus(x: &Interval, step: i32) -> Interval {
    x.sum(&number(x.bits(), step))
}

fn point(x: &Float, bits: u32) -> Interval {
    Interval { low: x.clone(), high: x.clone() }.with_bits(bits)
}

fn up_to(bits: u32, high: u32) -> Interval {
    Interval { low: Float::new(bits), high: Float::with_val(bits, high) }
}
