//! Encloses a value with the crate `analysis`, and chooses the precisions at which to compute it.
//!
//! An integral or an infinite sum is first computed roughly, and then with 28 digits more than are compared. A higher
//! precision gets only a share of the budget. If the share runs out, the term keeps its narrowest enclosure so far.
//!
//! A *wide* enclosure lacks digits because the bound on a tail falls too slowly. The first precision spends little work on
//! such a tail. If the caller asks for a higher one, the tail gets a share of the budget.

use std::sync::{PoisonError, RwLock};

use analysis::{Complex, Failure, Host, Interval, IntervalError, Methods, Problem, Table};
use expression::Function;
use job::expressions::{Message, RefusalKind};
use rug::Rational;

use super::{EnclosedTerm, EnclosureResult, PRECISION_BITS_FIRST, PrecisionLimits, run_steps};
use crate::{
    budget::work::{EvalStop, WorkBudget, malformed},
    choices::Choices,
    reals::special,
};

/// The first precision of an integral or a sum. It nearly always settles the digits of a checksum.
const ROUGH_BITS: u32 = 116;
/// A further precision may use `1 / REFINEMENT_SHARES` of the remaining budget.
const REFINEMENT_SHARES: u64 = 2;
/// A slow tail may use `1 / WIDE_SHARES` of the remaining budget.
const WIDE_SHARES: u64 = 2;
/// The most work on a slow tail at the first precision.
const ROUGH_WIDE_UNITS: u64 = 5_000_000;
/// An analytic term needs as much stack as a chain of this many shared terms.
const DEPTH: u32 = 8;

type ExactCall = fn(&mut WorkBudget<'_>, Function, &[Rational]) -> Result<Option<Rational>, EvalStop>;

#[derive(Debug, Clone, Copy)]
pub(crate) enum ComplexPart {
    Real,
    Imaginary,
}

#[derive(Debug)]
pub(crate) struct AnalyticTerm {
    pub(crate) problem: Problem,
    pub(crate) inputs: Vec<EnclosedTerm>,
    pub(crate) exact_call: ExactCall,
    pub(crate) limits: PrecisionLimits,
    pub(crate) choices: &'static Choices,
    pub(crate) held_bits: u64,
    pub(crate) remembered: RwLock<RememberedRectangle>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct RememberedRectangle {
    rectangle: Option<Complex>,
    /// The rectangle serves all precisions up to this.
    bits: u32,
    wide_cause: Option<Message>,
    is_frozen: bool,
}

impl AnalyticTerm {
    pub(super) fn depth(&self) -> u32 {
        self.inputs.iter().map(EnclosedTerm::depth).max().unwrap_or(0) + DEPTH
    }

    pub(super) fn has_limit(&self) -> bool {
        self.problem.is_limit() || self.inputs.iter().any(EnclosedTerm::has_limit)
    }

    /// Makes the remembered enclosure read-only.
    pub(crate) fn freeze(&self) {
        self.remembered.write().unwrap_or_else(PoisonError::into_inner).is_frozen = true;
    }

    pub(super) fn enclose(
        &self,
        work: &mut WorkBudget<'_>,
        part: ComplexPart,
        precision_bits: u32,
    ) -> Result<Result<Interval, IntervalError>, EvalStop> {
        let is_optional = precision_bits > self.limits.limit_bits();
        let mut bits = match precision_bits {
            _ if is_optional || !self.problem.is_limit() => precision_bits,
            ..=PRECISION_BITS_FIRST => ROUGH_BITS,
            _ => self.limits.aimed_bits,
        };
        let earlier = self.remembered.read().unwrap_or_else(PoisonError::into_inner).clone();
        let mut wide_cause = earlier.wide_cause;
        let rectangle = match earlier.rectangle {
            Some(rectangle) if earlier.bits >= bits => rectangle,
            Some(rectangle) if wide_cause.is_some() => {
                let narrower = work.attempt(REFINEMENT_SHARES, |work| self.narrow(work, &mut wide_cause))?;
                bits = if wide_cause.is_some() { u32::MAX } else { self.limits.aimed_bits };
                narrower
                    .flatten()
                    .map_or_else(|| rectangle.clone(), |narrower| narrower.intersection(&rectangle))
            }
            Some(rectangle) if is_optional => {
                if let Some(Ok(narrower)) =
                    work.attempt(REFINEMENT_SHARES, |work| self.compute(work, bits, None, &mut None))?
                {
                    narrower.intersection(&rectangle)
                } else {
                    work.shortfalls.has_run_out = true;
                    bits = u32::MAX;
                    rectangle
                }
            }
            rough => {
                let is_rough = precision_bits <= PRECISION_BITS_FIRST;
                let share = work.remaining() / WIDE_SHARES;
                let units = if is_rough { share.min(ROUGH_WIDE_UNITS) } else { share };
                let rectangle = match self.compute(work, bits, Some(units), &mut wide_cause)? {
                    Ok(rectangle) => rectangle,
                    Err(error) => return Ok(Err(error)),
                };
                if wide_cause.is_some() {
                    bits = if is_rough { ROUGH_BITS } else { u32::MAX };
                    rough.iter().fold(rectangle, |rectangle, rough| rectangle.intersection(rough))
                } else {
                    rectangle
                }
            }
        };
        let interval = match part {
            ComplexPart::Real => rectangle.re.with_bits(precision_bits),
            ComplexPart::Imaginary => rectangle.imaginary_part().with_bits(precision_bits),
        };
        if !work.shortfalls.has_wide_value() {
            work.shortfalls.wide_cause = wide_cause.clone().map(Box::new);
        }
        if !earlier.is_frozen && bits > earlier.bits {
            *self.remembered.write().unwrap_or_else(PoisonError::into_inner) =
                RememberedRectangle { rectangle: Some(rectangle), bits, wide_cause, is_frozen: false };
        }
        Ok(Ok(interval))
    }

    /// Recomputes a value whose rough enclosure was wide, with three quarters of the remaining budget for its tails.
    fn narrow(
        &self,
        work: &mut WorkBudget<'_>,
        wide_cause: &mut Option<Message>,
    ) -> Result<Option<Complex>, EvalStop> {
        let mut cause = None;
        let mut rectangle = None;
        for bits in [ROUGH_BITS, self.limits.aimed_bits] {
            if cause.is_none() {
                rectangle = self.compute(work, bits, Some(work.remaining() / 4 * 3), &mut cause)?.ok();
            }
        }
        if rectangle.is_some() {
            *wide_cause = cause;
        }
        Ok(rectangle)
    }

    /// `wide_units` is as in [`Host::wide_units`]. Sets `wide_cause` if the result is wide.
    fn compute(
        &self,
        work: &mut WorkBudget<'_>,
        bits: u32,
        wide_units: Option<u64>,
        wide_cause: &mut Option<Message>,
    ) -> Result<Result<Complex, IntervalError>, EvalStop> {
        // A job of digits must deliver every digit, so a wide enclosure is of no use to it.
        let takes_wide = self.choices.takes_wide_enclosures && !work.methods.allows_long_values;
        let mut host = TermHost {
            term: self,
            work,
            stop: None,
            wide_units: wide_units.filter(|_| takes_wide),
            wide_cause,
        };
        let is_aim = self.problem.is_limit() && bits <= self.limits.limit_bits();
        let result = if is_aim {
            self.problem.enclose_significant(&mut host, bits)
        } else {
            self.problem.enclose(&mut host, bits)
        };
        match (host.stop, result) {
            (Some(stop), _) => Err(stop),
            (None, Ok(rectangle)) => Ok(Ok(rectangle)),
            (None, Err(Failure::Value(error))) => Ok(Err(error)),
            (None, Err(failure)) => Err(failure.into()),
        }
    }
}

struct TermHost<'h, 'c> {
    term: &'h AnalyticTerm,
    work: &'h mut WorkBudget<'c>,
    stop: Option<EvalStop>,
    wide_units: Option<u64>,
    wide_cause: &'h mut Option<Message>,
}

impl TermHost<'_, '_> {
    /// Converts a stop for the crate `analysis`. A cancellation or a refusal for work is kept in `self.stop`.
    fn forward<T>(&mut self, result: Result<T, EvalStop>) -> Result<T, Failure> {
        result.map_err(|stop| match stop {
            EvalStop::Refused(refusal) if refusal.kind != RefusalKind::Work => Failure::Refused(refusal),
            stop => {
                self.stop.get_or_insert(stop);
                Failure::Stopped
            }
        })
    }
}

impl Host for TermHost<'_, '_> {
    fn charge(&mut self, units: u64) -> Result<(), Failure> {
        let charged = self.work.charge(units);
        self.forward(charged)
    }

    fn require(&mut self, units: u64) -> Result<(), Failure> {
        if units > self.work.remaining() { self.charge(units) } else { Ok(()) }
    }

    fn charge_once(&mut self, table: Table, units: u64) -> Result<(), Failure> {
        let charged = self.work.charge_once(table, units);
        self.forward(charged)
    }

    fn input(&mut self, index: usize, bits: u32) -> Result<Interval, Failure> {
        let input = &self.term.inputs[index];
        // Rounding up the precision avoids computing an inner integral again for every small increase.
        let bits = if input.has_limit() { bits.next_power_of_two() } else { bits };
        let enclosure = run_steps(self.work, input.steps(), bits.max(PRECISION_BITS_FIRST));
        match self.forward(enclosure)? {
            EnclosureResult::Within(interval) => Ok(interval),
            EnclosureResult::Unclear(reason) => Err(IntervalError::Unclear(reason).into()),
        }
    }

    fn call(&mut self, function: Function, arguments: &[Rational]) -> Result<Rational, Failure> {
        let value = (self.term.exact_call)(self.work, function, arguments);
        self.forward(value.and_then(|value| value.ok_or_else(malformed)))
    }

    fn long_value(&mut self, function: Function, x: &Interval) -> Result<Option<Interval>, Failure> {
        if !special::takes_long_gamma(self.work, x) {
            return Ok(None);
        }
        let value = special::apply(self.work, function, x.clone());
        Ok(Some(self.forward(value)??))
    }

    fn remaining(&self) -> u64 {
        self.work.remaining()
    }

    fn wide_units(&self) -> Option<u64> {
        self.wide_units
    }

    fn note_wide(&mut self, cause: Message) {
        self.wide_cause.get_or_insert(cause);
    }

    fn is_wide(&self) -> bool {
        self.wide_cause.is_some()
    }

    fn note_stop(&mut self, place: Message) {
        if self.term.problem.is_limit() && self.term.choices.locates_denials {
            self.work.locate_denial(place);
        }
    }

    fn methods(&self) -> Methods {
        self.term.choices.methods()
    }
}
