//! Lets the points of a scan share their budgets.
//!
//! A point that exceeds its own budget borrows the work that cheap points leave unspent, up to the budget of a whole expression.
//! It gets the loan if at least half of the points in a sample are cheap: a sample either of the whole statement, or of the
//! points up to about its own. The statement fixes these samples, so a refusal depends on neither tasks nor threads.

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
};

use arithmetic::control::Cancelled;
use job::expressions::RefusalKind;
use wire::limits::{RANGE_VALUE_WORK_UNITS_MAX, WORK_UNITS_MAX};

use super::{PointEvaluator, VariableValues};
use crate::{budget::work::EvalStop, interpreter::evidence::Evidence, ranks::RankAccount};

const LENDERS: u64 = 16;

/// Whether the points lend, for each number of the first variable's values that has been sampled.
#[derive(Debug, Default)]
pub(super) struct Lenders(Mutex<BTreeMap<u64, bool>>);

/// Returns the offset of the sample with this number among `length` values. Each of the `samples` comes from a share of
/// its own, and the offsets follow no period.
pub(crate) fn sampled_offset(number: u64, samples: u64, length: u64) -> u64 {
    let within_share = (number + 1).pow(2).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
    let fraction = u128::from(number << 32 | within_share);
    u64::try_from((fraction * u128::from(length) / u128::from(samples)) >> 32).unwrap_or(0)
}

impl PointEvaluator<'_> {
    /// Returns the larger budget of a point that has exceeded its own, if it gets one.
    pub(super) fn loan(&self, point: &[i128]) -> Result<Option<u64>, Cancelled> {
        let rules = self.rules.answers;
        let units = rules.budget_units(WORK_UNITS_MAX);
        let Some(lenders) = self.lenders.as_ref().filter(|_| self.rules.point_units < units) else {
            return Ok(None);
        };
        if self.has_few_points() {
            return Ok(Some(units));
        }
        let Some(values) = self.defined_values(&[])? else { return Ok(None) };
        let nearby = match &values {
            VariableValues::Range(range) => u64::try_from(point[0].abs_diff(*range.start()))
                .ok()
                .and_then(|offset| offset.checked_add(1)?.checked_next_power_of_two()),
            VariableValues::Listed(_) => None,
        };
        let mut known = lenders.0.lock().unwrap_or_else(PoisonError::into_inner);
        for length in nearby.into_iter().chain([u64::MAX]).map(|length| length.min(values.remaining())) {
            let lends = known.get(&length).copied().map_or_else(|| self.are_mostly_cheap(length), Ok)?;
            known.insert(length, lends);
            if lends {
                return Ok(Some(units));
            }
        }
        Ok(None)
    }

    /// So few points cannot take long together, even if all borrow.
    pub(super) fn has_few_points(&self) -> bool {
        self.rules.point_units > self.rules.answers.budget_units(RANGE_VALUE_WORK_UNITS_MAX)
    }

    /// Samples the points at the first `length` values of the first variable.
    fn are_mostly_cheap(&self, length: u64) -> Result<bool, Cancelled> {
        let lenders = LENDERS.min(length);
        let mut cheap = 0;
        let mut costly = 0;
        while 2 * cheap < lenders && 2 * costly <= lenders {
            if self.is_cheap(sampled_offset(cheap + costly, lenders, length), cheap + costly)? {
                cheap += 1;
            } else {
                costly += 1;
            }
        }
        Ok(2 * cheap >= lenders)
    }

    /// Tries the lender with this number, whose first variable has the value at `offset`.
    fn is_cheap(&self, offset: u64, number: u64) -> Result<bool, Cancelled> {
        let mut point = Vec::new();
        for depth in 0..self.variables.len() as u64 {
            let Some(values) = self.defined_values(&point)? else { return Ok(true) };
            let shuffled = (number * (6 * depth + 1) + depth) % LENDERS;
            let offset =
                if depth == 0 { offset } else { sampled_offset(shuffled, LENDERS, values.remaining()) };
            let Some(value) = values.at(offset) else { return Ok(true) };
            point.push(value);
        }
        let mut evaluator = self.evaluator(&point, self.rules.point_units, Evidence::Ignored);
        // With free counts of primes, each lender could take seconds.
        evaluator.work().ranks = Some(RankAccount::default());
        // With the scale of its point, a far lender could take hours for a prefix.
        evaluator.read_tables(&self.tables, &[]);
        let trial = self.trial_of(evaluator, &point, &mut Vec::new())?;
        Ok(!trial.value.is_err_and(|refusal| matches!(refusal.kind, RefusalKind::Work | RefusalKind::Size)))
    }

    fn defined_values(&self, outer: &[i128]) -> Result<Option<VariableValues>, Cancelled> {
        match self.next_values(outer) {
            Ok(values) => Ok(Some(values)),
            Err(EvalStop::Refused(_)) => Ok(None),
            Err(EvalStop::Cancelled(cancelled)) => Err(cancelled),
        }
    }
}
