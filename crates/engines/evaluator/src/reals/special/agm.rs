//! Encloses the arithmetic-geometric mean of two numbers that are not negative. Both means increase with each argument,
//! and so does their common limit.

use analysis::{Interval, IntervalError};
use job::expressions::Words;
use rug::{Float, float::Round};

use super::evaluation::SpecialResult;
use crate::budget::work::{WorkBudget, elementary_units};

pub(super) fn agm(work: &mut WorkBudget<'_>, a: &Interval, b: &Interval) -> SpecialResult {
    if a.high < 0 || b.high < 0 {
        return Err(IntervalError::Undefined(Words::MeanNegative).into());
    }
    if a.low < 0 || b.low < 0 {
        return Err(IntervalError::Unclear(Words::MeanNearZero).into());
    }
    // The cost is that of a logarithm, which MPFR computes as the mean of two numbers far apart.
    work.charge(4 * elementary_units(a.bits().into()))?;
    Ok(Interval {
        low: Float::with_val_round(a.bits(), a.low.agm_ref(&b.low), Round::Down).0,
        high: Float::with_val_round(a.bits(), a.high.agm_ref(&b.high), Round::Up).0,
    })
}
