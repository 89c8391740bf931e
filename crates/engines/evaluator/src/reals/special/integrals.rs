//! Encloses the error function and the logarithmic integral.
//!
//! `erf` increases everywhere. `li(x)` is the exponential integral Ei(ln x). The derivative of Ei(y) is exp(y) / y, so it
//! is monotone on either side of its pole at 0.

use analysis::{Interval, IntervalError, IntervalSign};
use expression::Function;
use job::expressions::Words;
use rug::{Float, float::Round};

use super::evaluation::{MpfrFunction, SpecialResult};
use crate::{
    budget::work::{WorkBudget, elementary_units, product_units},
    reals::interval_function,
};

const ERF: MpfrFunction = MpfrFunction {
    name: Function::Erf,
    units: |x| {
        // If exp(-x^2) is below the last place, the value needs no series. log2(e) is above 7/5.
        let is_saturated = magnitude(x).saturating_sub(1).pow(2) / 5 > u64::from(x.prec()) / 7;
        series_units(x.prec(), if is_saturated { 0 } else { magnitude(x).pow(2) })
    },
    apply: Float::erf_round,
};

const EXPONENTIAL_INTEGRAL: MpfrFunction = MpfrFunction {
    name: Function::Li,
    units: |y| {
        // If |y| exceeds the precision, an asymptotic series takes over. For negative y, MPFR finds the precision that
        // the cancellation needs in several attempts.
        let size = magnitude(y);
        let attempts = if *y < 0 { 3 } else { 1 };
        let series = series_units(y.prec(), if size > u64::from(y.prec()) { 0 } else { size });
        6 * elementary_units(y.prec().into()) + attempts * series
    },
    apply: Float::eint_round,
};

pub(super) fn erf(work: &mut WorkBudget<'_>, x: &Interval) -> SpecialResult {
    ERF.monotone(work, x)
}

pub(super) fn li(work: &mut WorkBudget<'_>, x: Interval) -> SpecialResult {
    work.charge(3 * elementary_units(x.bits().into()))?;
    let logarithm = interval_function::apply(Function::Ln, 0, x)?;
    if logarithm.sign() == IntervalSign::AroundZero {
        return Err(IntervalError::Unclear(Words::NearPole).into());
    }
    EXPONENTIAL_INTEGRAL.monotone(work, &logarithm)
}

/// Returns the most that [`li`] charges for a number above 1 whose logarithm is at most `logarithm`.
pub(crate) fn li_units(precision_bits: u32, logarithm: u32) -> u64 {
    let end = Float::with_val(precision_bits, logarithm);
    3 * elementary_units(precision_bits.into()) + 2 * (EXPONENTIAL_INTEGRAL.units)(&end)
}

/// Returns the cost of a series like that of exp(z) for |z| = `size`, whose terms may cancel.
fn series_units(precision_bits: u32, size: u64) -> u64 {
    let bits = u64::from(precision_bits);
    (10 + bits / 5 + 4 * size) * (250 + product_units(bits + 2 * size))
}

/// Returns the magnitude of `x`, rounded up, but below 2^32.
fn magnitude(x: &Float) -> u64 {
    x.as_abs().to_u32_saturating_round(Round::Up).unwrap_or(u32::MAX).into()
}
