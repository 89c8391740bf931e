//! Raises the budget of a costly point among cheap ones.
//!
//! A point that exceeds its budget is evaluated again with that of a whole expression, if at least half of the points in a
//! sample are cheap. One sample covers the points up to about the costly one, and a second the whole statement. Either
//! suffices. The statement fixes both samples, so a refusal depends on neither tasks nor threads.
//!
//! A point that tests a long number, or takes a power modulo one, may take a minute anyway. So it gets the raised budget
//! for building that number, even if all its neighbours are costly.

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
};

use arithmetic::control::Cancelled;
use wire::limits::{RANGE_VALUE_WORK_UNITS_MAX, WORK_UNITS_MAX};

use super::{PointEvaluator, VariableValues, trials::PointTrial};
use crate::{budget::work::unless_refused, interpreter::evidence::Evidence, ranks::RankAccount};

const SAMPLE_POINTS: u64 = 16;

/// Whether each sample so far was mostly cheap. The key says how many values of the first variable it covers.
#[derive(Debug, Default)]
pub(super) struct KnownSamples(Mutex<BTreeMap<u64, bool>>);

/// Divides `length` values into `samples` equal parts, and returns an offset within the part `number`. The offsets follow
/// no period.
pub(crate) fn sampled_offset(number: u64, samples: u64, length: u64) -> u64 {
    let within_part = (number + 1).pow(2).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
    let fraction = u128::from(number << 32 | within_part);
    u64::try_from((fraction * u128::from(length) / u128::from(samples)) >> 32).unwrap_or(0)
}

impl PointEvaluator<'_> {
    /// Returns the raised budget of a point that has exceeded its own, or `None` if it gets none.
    pub(super) fn raised_units(&self, point: &[i128]) -> Result<Option<u64>, Cancelled> {
        let units = self.rules.budget_units(WORK_UNITS_MAX);
        let Some(samples) = self.samples.as_ref().filter(|_| self.point_units < units) else {
            return Ok(None);
        };
        let is_raised = self.has_few_points()
            || self.is_among_cheap(point, samples)?
            || self.meets_long_number(point, units)?;
        Ok(is_raised.then_some(units))
    }

    /// Returns whether the point reaches a long candidate or modulus within a budget of `units`.
    fn meets_long_number(&self, point: &[i128], units: u64) -> Result<bool, Cancelled> {
        let may_meet = self.rules.choices.has_long_allowance && self.scan.has_tests_or_powers();
        Ok(may_meet && self.sample_trial(point, units)?.presumed_bits > 0)
    }

    /// Returns whether one of the two samples for this point is mostly cheap.
    fn is_among_cheap(&self, point: &[i128], samples: &KnownSamples) -> Result<bool, Cancelled> {
        let Some(values) = unless_refused(self.next_values(&[]))? else { return Ok(false) };
        let nearby = match &values {
            VariableValues::Range(range) => u64::try_from(point[0].abs_diff(*range.start()))
                .ok()
                .and_then(|offset| offset.checked_add(1)?.checked_next_power_of_two()),
            VariableValues::Listed(_) => None,
        };
        let mut known = samples.0.lock().unwrap_or_else(PoisonError::into_inner);
        for length in nearby.into_iter().chain([u64::MAX]).map(|length| length.min(values.remaining())) {
            let is_cheap = known.get(&length).copied().map_or_else(|| self.are_mostly_cheap(length), Ok)?;
            known.insert(length, is_cheap);
            if is_cheap {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns whether the scan has so few points that all may get a raised budget, without a sample.
    pub(super) fn has_few_points(&self) -> bool {
        self.point_units > self.rules.budget_units(RANGE_VALUE_WORK_UNITS_MAX)
    }

    /// Samples the points at the first `length` values of the first variable.
    fn are_mostly_cheap(&self, length: u64) -> Result<bool, Cancelled> {
        let points = SAMPLE_POINTS.min(length);
        let mut cheap = 0;
        let mut costly = 0;
        while 2 * cheap < points && 2 * costly <= points {
            if self.is_cheap(sampled_offset(cheap + costly, points, length), cheap + costly)? {
                cheap += 1;
            } else {
                costly += 1;
            }
        }
        Ok(2 * cheap >= points)
    }

    /// Tries point `number` of a sample. Its first variable has the value at `offset`.
    fn is_cheap(&self, offset: u64, number: u64) -> Result<bool, Cancelled> {
        let mut point = Vec::new();
        for depth in 0..self.variables.len() as u64 {
            let Some(values) = unless_refused(self.next_values(&point))? else { return Ok(true) };
            let shuffled = (number * (6 * depth + 1) + depth) % SAMPLE_POINTS;
            let offset =
                if depth == 0 { offset } else { sampled_offset(shuffled, SAMPLE_POINTS, values.remaining()) };
            let Some(value) = values.at(offset) else { return Ok(true) };
            point.push(value);
        }
        Ok(!self.sample_trial(&point, self.point_units)?.is_too_costly())
    }

    /// Tries a point with a budget of `units`, and only counts its long work.
    fn sample_trial(&self, point: &[i128], units: u64) -> Result<PointTrial, Cancelled> {
        let mut evaluator = self.evaluator(point, units, Evidence::Ignored);
        // A sampled point gets no free work for counting primes, since that could take seconds.
        evaluator.work().ranks = Some(RankAccount::default());
        evaluator.work().presume_long();
        // It reads the tables at the least scale, since the prefix for a far point could take hours.
        evaluator.read_tables(&self.tables, &[]);
        self.trial_of(evaluator, point, &mut Vec::new())
    }
}
