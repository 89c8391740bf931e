//! Evaluates points on trial, to learn what they cost and which running sums they read.

use arithmetic::control::Cancelled;
use expression::{Goal, RunningSum};
use job::expressions::{Coverage, RefusalKind};
use wire::limits::WORK_UNITS_MAX;

use super::{Carried, PointAttempt, PointEvaluator, PointValue, Untested, fixed_values};
use crate::{
    budget::work::{EvalStop, unless_refused},
    interpreter::{evaluator::Evaluator, evidence::Evidence},
    values::fixed::FixedValue,
};

/// The value that a trial assumes for a running sum. It avoids 0 and 1, at which many functions are undefined.
pub(crate) const GUESSED_SUM: i128 = 3;
/// If a point reads only some running sums, the others are added up too, unless a term takes more work than this.
pub(crate) const UNREAD_TERM_UNITS_MAX: u64 = 1 << 16;
/// The cost of exact arithmetic at a point, besides its counted work.
pub(crate) const EXACT_POINT_UNITS: u64 = 500;
/// The counted work of a point is divided by this if a routine evaluates it.
pub(crate) const ROUTINE_SPEEDUP: u64 = 8;

/// Which running sums a point reads, if each of them has a guessed value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SumsRead {
    All,
    /// At least one, but not all.
    Part,
    None,
    /// The point reads none, and ends the scan.
    NoneAtEnd,
}

/// The value of a point, and what it has cost.
#[derive(Debug)]
pub(crate) struct PointTrial {
    /// Never a cancellation.
    pub(crate) value: Result<PointValue, EvalStop>,
    /// Includes the free work for counting primes, so it may exceed the budget.
    pub(crate) spent_units: u64,
    /// The [long work](crate::budget::long) that is done or presumed. `spent_units` does not include it.
    pub(crate) long_units: u64,
    /// The length of the longest modulus or candidate for a prime in the presumed work.
    pub(crate) presumed_bits: u64,
    /// Whether every number was an integer of 128 bits.
    pub(crate) has_only_words: bool,
    /// Whether the scan's gate rejects the point, so that a sieve passes over it.
    pub(crate) fails_gate: bool,
    pub(crate) coverage: Coverage,
    /// The turns of the last outermost loop.
    pub(crate) turns: u64,
}

impl PointTrial {
    pub(crate) fn is_refused(&self, kind: RefusalKind) -> bool {
        self.value.as_ref().is_err_and(|stop| stop.is_refusal(kind))
    }

    pub(super) fn is_too_costly(&self) -> bool {
        self.is_refused(RefusalKind::Work) || self.is_refused(RefusalKind::Size)
    }

    /// Estimates the time of such a point, in units of work. Signed outcomes depend on this rule.
    pub(crate) fn estimated_units(&self, has_routine: bool) -> u64 {
        if has_routine && self.has_only_words {
            self.spent_units.div_ceil(ROUTINE_SPEEDUP)
        } else {
            self.spent_units.saturating_add(self.long_units).saturating_add(EXACT_POINT_UNITS)
        }
    }
}

impl PointEvaluator<'_> {
    /// Evaluates a point within `units` of work. Updates the variables of a `with` in `carried`, even if the body is then
    /// refused. Empties `carried` if their next values are unknown.
    pub(crate) fn trial(
        &self,
        point: &[i128],
        carried: &mut Vec<Carried>,
        units: u64,
    ) -> Result<PointTrial, Cancelled> {
        self.trial_with(Evidence::of_point(self.rules.choices, point, self.has_gate), point, carried, units)
    }

    /// Like [`Self::trial`], but only counts long work. If there is any, the value is a guess.
    pub(crate) fn presuming_trial(
        &self,
        point: &[i128],
        carried: &mut Vec<Carried>,
        units: u64,
    ) -> Result<PointTrial, Cancelled> {
        let mut evaluator =
            self.evaluator(point, units, Evidence::of_point(self.rules.choices, point, self.has_gate));
        evaluator.work().presume_long();
        evaluator.read_tables(&self.tables, point);
        self.trial_of(evaluator, point, carried)
    }

    /// Like [`Self::trial`] for a scan that carries nothing, without the work for the checksum.
    pub(in crate::points) fn trial_without_checksum(
        &self,
        point: &[i128],
        units: u64,
    ) -> Result<PointTrial, Cancelled> {
        self.trial_with(Evidence::Ignored, point, &mut Vec::new(), units)
    }

    /// Like [`Self::trial`] for a term of a table, which has no checksum.
    pub(crate) fn term(
        &self,
        point: &[i128],
        carried: &mut Vec<Carried>,
        units: u64,
    ) -> Result<PointTrial, Cancelled> {
        self.trial_with(Evidence::Ignored, point, carried, units)
    }

    /// Returns the first values of a `with` in a table's terms, unless they are refused. They may read the table's key.
    pub(crate) fn starts_at(&self, point: &[i128]) -> Result<Option<Vec<Carried>>, Cancelled> {
        let units = self.rules.budget_units(WORK_UNITS_MAX);
        unless_refused(fixed_values(&mut self.evaluator(point, units, Evidence::Ignored), &self.starts))
    }

    fn trial_with(
        &self,
        evidence: Evidence,
        point: &[i128],
        carried: &mut Vec<Carried>,
        units: u64,
    ) -> Result<PointTrial, Cancelled> {
        let mut evaluator = self.evaluator(point, units, evidence);
        evaluator.read_tables(&self.tables, point);
        self.trial_of(evaluator, point, carried)
    }

    pub(super) fn trial_of(
        &self,
        mut evaluator: Evaluator<'_>,
        point: &[i128],
        carried: &mut Vec<Carried>,
    ) -> Result<PointTrial, Cancelled> {
        let is_before_gate = matches!(evaluator.evidence(), Evidence::BeforeGate { .. });
        let value = self.tried_value(&mut evaluator, point, carried);
        if let Err(EvalStop::Cancelled(cancelled)) = value {
            return Err(cancelled);
        }
        let uncharged_units = evaluator.work().ranks.as_ref().map_or(0, |account| account.uncharged_units);
        Ok(PointTrial {
            value,
            spent_units: evaluator.spent_units() + uncharged_units,
            long_units: evaluator.work().spent_long(),
            presumed_bits: evaluator.work().long.as_ref().map_or(0, |account| account.presumed_bits),
            has_only_words: evaluator.has_only_words(),
            fails_gate: is_before_gate && matches!(evaluator.evidence(), Evidence::Ignored),
            coverage: evaluator.coverage(),
            turns: evaluator.last_turns(),
        })
    }

    fn tried_value(
        &self,
        evaluator: &mut Evaluator<'_>,
        point: &[i128],
        carried: &mut Vec<Carried>,
    ) -> Result<PointValue, EvalStop> {
        let first_slot = self.constants.len() + point.len();
        evaluator.carry(first_slot, carried);
        let state = if self.nexts.is_empty() { Vec::new() } else { std::mem::take(carried) };
        let untested = Untested::GuardsAndFilter;
        let attempt = PointAttempt { point, untested, carried: &[], units: 0, trusts_probable_primes: false };
        let filter = self.filter(evaluator, &attempt)?;
        if filter.is_false() {
            carried.extend(state);
            return Ok(PointValue::Filtered);
        }
        if !self.nexts.is_empty() {
            filter.settled("with")?;
            *carried = fixed_values(evaluator, &self.nexts)?;
            evaluator.carry(first_slot, carried);
        }
        self.value(evaluator, filter)
    }

    /// Returns whether the term that a running sum gains at `point` takes at most `units`. `self` evaluates the sum's
    /// terms, while `point` belongs to the scan that reads the sum.
    pub(crate) fn has_quick_term(
        &self,
        sum: &RunningSum,
        point: &[i128],
        units: u64,
    ) -> Result<bool, Cancelled> {
        let variable = sum.terms.header.variables.len() - 1;
        let term = [&point[..variable], &[point[variable].saturating_add(sum.offset.into())]].concat();
        let trial = self.presuming_trial(&term, &mut Vec::new(), units)?;
        Ok(!trial.is_too_costly() && trial.long_units <= units)
    }

    /// Returns which running sums a point reads, and the work for finding that out. Each evaluation may take `units`.
    pub(crate) fn sums_read(&self, point: &[i128], units: u64) -> Result<(SumsRead, u64), Cancelled> {
        let count = self.scan.running.as_ref().map_or(0, |running| running.sums.len());
        let mut sums: Vec<Carried> = (0..count).map(|index| Err(EvalStop::MissingSum(index))).collect();
        let mut spent_units = 0;
        for read in 0..count {
            let trial = self.presuming_trial(point, &mut sums, units)?;
            spent_units += trial.spent_units;
            let Err(EvalStop::MissingSum(index)) = trial.value else {
                let is_counterexample =
                    self.scan.goal == Goal::Holds && trial.value == Ok(PointValue::Boolean(false));
                let sums_read = match read {
                    0 if trial.long_units == 0 && (is_counterexample || trial.value.is_err()) => {
                        SumsRead::NoneAtEnd
                    }
                    0 => SumsRead::None,
                    _ => SumsRead::Part,
                };
                return Ok((sums_read, spent_units));
            };
            sums[index] = Ok(FixedValue::Word(GUESSED_SUM));
        }
        Ok((SumsRead::All, spent_units))
    }
}
