//! Calls MPFR for a special function, after charging for the call.

use std::cmp::Ordering;

use analysis::{Interval, IntervalError};
use expression::Function;
use job::expressions::{Message, RefusalKind, Words};
use rug::{Float, Rational, float::Round};
use wire::limits::SPECIAL_CALL_UNITS_MAX;

use crate::budget::work::{EvalStop, WorkBudget, refuse};

/// The reason that a special function yields no interval.
pub(super) enum SpecialFailure {
    Interval(IntervalError),
    Stop(EvalStop),
}

impl From<IntervalError> for SpecialFailure {
    fn from(error: IntervalError) -> Self {
        Self::Interval(error)
    }
}

impl From<EvalStop> for SpecialFailure {
    fn from(stop: EvalStop) -> Self {
        Self::Stop(stop)
    }
}

pub(super) type SpecialResult = Result<Interval, SpecialFailure>;

pub(super) fn split(enclosure: SpecialResult) -> Result<Result<Interval, IntervalError>, EvalStop> {
    match enclosure {
        Ok(interval) => Ok(Ok(interval)),
        Err(SpecialFailure::Interval(error)) => Ok(Err(error)),
        Err(SpecialFailure::Stop(stop)) => Err(stop),
    }
}

/// A function of MPFR with its cost.
pub(super) struct MpfrFunction {
    /// The function that a refusal names.
    pub(super) name: Function,
    pub(super) units: fn(&Float) -> u64,
    pub(super) apply: fn(&mut Float, Round) -> Ordering,
}

impl MpfrFunction {
    /// Encloses the value at one number. MPFR rounds it down, so the next float is an upper bound.
    pub(super) fn at(&self, work: &mut WorkBudget<'_>, x: &Float) -> SpecialResult {
        charge_call(work, self.name, x.prec(), (self.units)(x))?;
        let mut low = x.clone();
        let is_exact = (self.apply)(&mut low, Round::Down).is_eq();
        let mut high = low.clone();
        if !is_exact {
            high.next_up();
        }
        Ok(Interval { low, high })
    }

    /// Encloses the values on an interval where the function is monotone, in either direction.
    pub(super) fn monotone(&self, work: &mut WorkBudget<'_>, x: &Interval) -> SpecialResult {
        let first = self.at(work, &x.low)?;
        if x.low == x.high {
            return Ok(first);
        }
        let last = self.at(work, &x.high)?;
        Ok(Interval { low: first.low.min(&last.low), high: first.high.max(&last.high) })
    }
}

/// Charges for one evaluation of `function`, or refuses it if it exceeds [`SPECIAL_CALL_UNITS_MAX`].
pub(super) fn charge_call(
    work: &mut WorkBudget<'_>,
    function: Function,
    bits: u32,
    units: u64,
) -> Result<(), EvalStop> {
    if units > SPECIAL_CALL_UNITS_MAX {
        return Err(refuse(
            RefusalKind::Size,
            Words::TooPrecise.of([function.name().into(), Message::shown(bits)]),
        ));
    }
    work.charge(units)
}

pub(super) fn number(bits: u32, value: impl Into<Rational>) -> Interval {
    Interval::of_rational(bits, &value.into())
}
