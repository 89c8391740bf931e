//! Encloses `gamma` and its logarithmic derivative `digamma`, or psi. Both have their poles at 0, -1, -2, and so on.
//!
//! **digamma** increases between its poles, since its derivative is the sum of 1 / (x + k)^2.
//!
//! **gamma** has an extremum between any two poles, and one near 1.46. So it is evaluated at the lower end a of an
//! interval of width w. If |psi| <= L on the interval, every value is gamma(a) times a factor between exp(-L w) and
//! exp(L w). For L w < 1 that factor lies between 1 - L w and 1 + 2 L w. Let d be the distance of x from the poles:
//!
//! - for x >= 1, -1 < psi(x) < ln(x);
//! - for 0 < x < 1, psi(x) = psi(x + 1) - 1 / x;
//! - for x < 0, psi(x) = psi(1 - x) - pi cot(pi x), and |pi cot(pi x)| <= 1 / d.
//!
//! So L = 18 + 1 / d will do for |x| <= 2^24.

use analysis::{Interval, IntervalError};
use expression::Function;
use job::expressions::Words;
use rug::{Float, float::Round};

use super::{
    evaluation::{MpfrFunction, SpecialResult},
    long_gamma,
};
use crate::budget::work::{WorkBudget, elementary_units};

/// Beyond this magnitude of its argument, the exponent of `gamma` is out of range anyway.
const ARGUMENT_MAX: i32 = 1 << 24;
/// An upper bound on 1 + ln(1 + [`ARGUMENT_MAX`]).
const SLOPE_MAX: u32 = 18;
/// The precision of bounds on distances and slopes.
const BOUND_BITS: u32 = 32;

const GAMMA: MpfrFunction = MpfrFunction {
    name: Function::Gamma,
    units: |x| {
        let bits = working_bits(x);
        25_000 + bits * bits / 4 + bernoulli_units(bits)
    },
    apply: Float::gamma_round,
};

const DIGAMMA: MpfrFunction = MpfrFunction {
    name: Function::Digamma,
    units: |x| {
        let bits = working_bits(x);
        (35_000 + bits * bits) * if *x < 0 { 2 } else { 1 } + bernoulli_units(bits)
    },
    apply: Float::digamma_round,
};

pub(super) fn gamma(work: &mut WorkBudget<'_>, x: &Interval) -> SpecialResult {
    if x.low > ARGUMENT_MAX || x.high < -ARGUMENT_MAX {
        return Err(IntervalError::OutOfRange(Words::GammaHuge).into());
    }
    let distance = pole_distance(&x.low, &x.high).ok_or(IntervalError::Unclear(Words::NearPole))?;
    let inverse = Float::with_val_round(BOUND_BITS, distance.recip_ref(), Round::Up).0;
    let slope = Float::with_val_round(BOUND_BITS, &inverse + SLOPE_MAX, Round::Up).0;
    let width = Float::with_val_round(BOUND_BITS, &x.high - &x.low, Round::Up).0;
    let change = Float::with_val_round(BOUND_BITS, &slope * &width, Round::Up).0;
    // This also keeps the interval within 1/18 of the permitted arguments, where the bound still holds.
    if change >= 1 {
        return Err(IntervalError::Unclear(Words::ArgumentOpen).into());
    }
    let factor = Interval {
        low: Float::with_val_round(x.bits(), 1_u32 - &change, Round::Down).0,
        high: Float::with_val_round(x.bits(), 1_u32 + &(change << 1_u32), Round::Up).0,
    };
    let at_low =
        if long_gamma::takes(work, x) { long_gamma::gamma(work, &x.low) } else { GAMMA.at(work, &x.low) };
    Ok(at_low?.product(&factor))
}

pub(super) fn digamma(work: &mut WorkBudget<'_>, x: &Interval) -> SpecialResult {
    pole_distance(&x.low, &x.high).ok_or(IntervalError::Unclear(Words::NearPole))?;
    if is_huge(&x.low) {
        // ln(x) - 1 / x < psi(x) < ln(x), and 1 / x is less than a unit in the last place.
        work.charge(2 * elementary_units(x.bits().into()))?;
        let mut low = Float::with_val_round(x.bits(), x.low.ln_ref(), Round::Down).0;
        low.next_down();
        return Ok(Interval { low, high: Float::with_val_round(x.bits(), x.high.ln_ref(), Round::Up).0 });
    }
    if is_huge(&x.high) && x.high.get_exp() > x.low.get_exp().map(|exponent| exponent + 1) {
        return Err(IntervalError::Unclear(Words::SizeOpen).into());
    }
    if long_gamma::takes(work, x) {
        return long_gamma::digamma(work, x);
    }
    DIGAMMA.monotone(work, x)
}

/// Returns whether `x` is so large that MPFR, which computes x + 1 exactly, would need more bits than `x` has.
fn is_huge(x: &Float) -> bool {
    x.get_exp().is_some_and(|exponent| i64::from(exponent) > i64::from(x.prec()))
}

/// Returns a lower bound on the distance of the interval from the poles, or `None` if it contains one.
fn pole_distance(low: &Float, high: &Float) -> Option<Float> {
    if *low > 0 {
        return Some(Float::with_val_round(BOUND_BITS, low, Round::Down).0);
    }
    // An integer part fits the precision of its number.
    let pole_below = low.clone().floor();
    let pole_above = low.clone().ceil();
    let below = Float::with_val_round(BOUND_BITS, low - &pole_below, Round::Down).0;
    let above = Float::with_val_round(BOUND_BITS, &pole_above - high, Round::Down).0;
    Some(below.min(&above)).filter(|distance| *distance > 0)
}

/// Returns the precision that MPFR needs. Near a pole, its reflection formula loses the leading zeros of the distance.
/// If the lost bits reach twice the precision, MPFR uses only the term of the pole.
fn working_bits(x: &Float) -> u64 {
    let exponent = pole_distance(x, x).and_then(|distance| distance.get_exp()).unwrap_or(0);
    let bits = u64::from(x.prec());
    let lost_bits = u64::from(exponent.min(0).unsigned_abs());
    if lost_bits < 2 * bits { bits + lost_bits } else { bits }
}

/// Returns the cost of the Bernoulli numbers, which MPFR computes at its first call on a thread.
fn bernoulli_units(bits: u64) -> u64 {
    bits.saturating_pow(3) / 1500
}
