//! Keeps the running sums of a task, and adds their terms only when a point reads them.
//!
//! A point is first evaluated with the sums that are at hand. If it reads another, that sum catches up, and the point is
//! evaluated again. So a sum that a filter, a guard or a short circuit skips costs nothing, just like a plain sum.

use std::collections::VecDeque;

use arithmetic::control::Cancelled;
use job::expressions::{RefusalKind, Words};

use super::running::SumTerms;
use crate::{
    budget::work::{EvalStop, refuse},
    comparison::ComparedEvaluator,
    points::point::{Carried, PointResult, SUM_TERMS_MAX, Untested, VariableValues},
    values::fixed::FixedValue,
};

/// The most terms that a sum adds before the first point of a row, if it starts anew in each row.
const ROW_LEAD_IN_MAX: i128 = 1 << 32;
/// A sum of n terms that has caught up prefetches up to `n / PREFETCHED_SHARE` further terms, on all threads.
const PREFETCHED_SHARE: i128 = 4;
/// A sum of integers prefetches only if it lagged by at most this many terms. Routines add up longer gaps faster.
const PREFETCHING_GAP_MAX: i128 = 16;

/// The running sums of a scan, for fixed values `outer` of the variables before the one that they run over.
#[derive(Debug, Default)]
pub(super) struct LazySums {
    outer: Vec<i128>,
    sums: Vec<LazySum>,
}

#[derive(Debug)]
struct LazySum {
    value: Carried,
    /// The value of the sums' variable up to which `value` is added up. It is `i128::MIN` before the first term.
    reached: i128,
    /// The prefetched terms after `reached` up to `fetched`, each paired with its value of the variable.
    ahead: VecDeque<(i128, Carried)>,
    fetched: i128,
}

/// What the sums of a scan are computed from.
#[derive(Clone, Copy)]
pub(super) struct SumSources<'a, 's> {
    pub(super) terms: &'a [SumTerms<'s>],
    pub(super) evaluator: &'a ComparedEvaluator<'s>,
    /// The index of the sums' variable.
    pub(super) variable: usize,
    /// Whether outcomes carry the sums. The planner has then already limited their terms before the first point.
    pub(super) is_carried: bool,
}

pub(super) fn too_many_terms() -> Carried {
    Err(refuse(RefusalKind::Work, Words::TooLongLeadIn))
}

impl LazySum {
    fn at(value: Carried, reached: i128) -> Self {
        Self { value, reached, ahead: VecDeque::new(), fetched: reached }
    }

    /// Adds the fetched terms up to `value` of the variable.
    fn add_fetched(&mut self, terms: &SumTerms<'_>, value: i128) -> Result<(), Cancelled> {
        while self.ahead.front().is_some_and(|(at, _)| *at <= value)
            && let Some((_, term)) = self.ahead.pop_front()
        {
            terms.stage.whole.rules.control.check()?;
            terms.add(&mut self.value, term);
        }
        self.reached = value.min(self.fetched);
        Ok(())
    }

    fn catch_up(&mut self, terms: &SumTerms<'_>, outer: &[i128], value: i128) -> Result<(), Cancelled> {
        self.add_fetched(terms, value)?;
        if self.reached < value {
            terms.advance(&mut self.value, outer, &(self.reached + 1..=value))?;
            self.reached = value;
            self.fetched = value;
        }
        Ok(())
    }
}

impl LazySums {
    /// Returns sums that have `values` where their variable is `reached` and the earlier variables are `outer`.
    pub(super) fn at(outer: &[i128], values: impl IntoIterator<Item = Carried>, reached: i128) -> Self {
        Self {
            outer: outer.to_vec(),
            sums: values.into_iter().map(|value| LazySum::at(value, reached)).collect(),
        }
    }

    /// Returns whether the sums can go on to `value` of their variable, and need not start anew.
    fn precede(&self, outer: &[i128], value: i128) -> bool {
        !self.sums.is_empty() && self.outer == outer && self.sums.iter().all(|sum| sum.reached <= value)
    }

    /// Returns how many terms the sum that lags most must still compute to reach `value` of the variable.
    pub(super) fn lag(&self, sources: SumSources<'_, '_>, outer: &[i128], value: i128) -> i128 {
        let precede = self.precede(outer, value);
        let lag = |(index, terms): (usize, &SumTerms<'_>)| {
            let fetched = if precede { self.sums[index].fetched } else { i128::MIN };
            value.saturating_sub(fetched.max(terms.start() - 1))
        };
        sources.terms.iter().enumerate().map(lag).max().unwrap_or(0)
    }

    fn enter(&mut self, sources: SumSources<'_, '_>, outer: &[i128], value: i128) {
        if !self.precede(outer, value) {
            *self = Self::at(outer, sources.terms.iter().map(|_| Ok(FixedValue::Word(0))), i128::MIN);
        }
    }

    fn catch_up(&mut self, sources: SumSources<'_, '_>, index: usize, value: i128) -> Result<(), Cancelled> {
        let terms = &sources.terms[index];
        let sum = &mut self.sums[index];
        let is_too_long = |count: i128| value.saturating_sub(terms.start()) > count;
        let has_far_row = sum.reached == i128::MIN
            && !self.outer.is_empty()
            && is_too_long(ROW_LEAD_IN_MAX)
            && matches!(
                sources.evaluator.next_values(&self.outer),
                Ok(VariableValues::Range(row)) if row.start().saturating_sub(terms.start() + 1) > ROW_LEAD_IN_MAX
            );
        terms.stage.whole.rules.control.check()?;
        if has_far_row || (!sources.is_carried && is_too_long(SUM_TERMS_MAX.cast_signed())) {
            *sum = LazySum::at(too_many_terms(), value);
        }
        sum.catch_up(terms, &self.outer, value)
    }

    /// Lets `advance` take each sum to `value` of the variable. It gets the index of the sum, and the value that the sum has
    /// reached.
    pub(super) fn advance_with<E>(
        &mut self,
        value: i128,
        mut advance: impl FnMut(usize, &mut Carried, i128) -> Result<(), E>,
    ) -> Result<(), E> {
        for (index, sum) in self.sums.iter_mut().enumerate().filter(|(_, sum)| sum.reached < value) {
            advance(index, &mut sum.value, sum.reached)?;
            *sum = LazySum::at(sum.value.clone(), value);
        }
        Ok(())
    }

    /// Returns all sums at `value` of their variable. `outer` has the variables before that.
    pub(super) fn values_at(
        &mut self,
        sources: SumSources<'_, '_>,
        outer: &[i128],
        value: i128,
    ) -> Result<Vec<Carried>, Cancelled> {
        self.enter(sources, outer, value);
        for index in 0..self.sums.len() {
            self.catch_up(sources, index, value)?;
        }
        Ok(self.sums.iter().map(|sum| sum.value.clone()).collect())
    }

    /// Evaluates a point with the sums that it reads. No term beyond `horizon` of their variable is computed.
    pub(super) fn evaluate(
        &mut self,
        sources: SumSources<'_, '_>,
        point: &[i128],
        untested: Untested,
        horizon: i128,
    ) -> Result<PointResult, EvalStop> {
        let value = point[sources.variable];
        self.enter(sources, &point[..sources.variable], value);
        let mut carried = Vec::with_capacity(self.sums.len());
        for (index, (sum, terms)) in self.sums.iter_mut().zip(sources.terms).enumerate() {
            sum.add_fetched(terms, value)?;
            carried.push(if sum.reached == value {
                sum.value.clone()
            } else {
                Err(EvalStop::MissingSum(index))
            });
        }
        loop {
            let result = sources.evaluator.evaluate(point, untested, &mut carried);
            let Err(EvalStop::MissingSum(index)) = result else { return result };
            let gap = value.saturating_sub(self.sums[index].reached);
            self.catch_up(sources, index, value)?;
            carried[index].clone_from(&self.sums[index].value);
            if gap <= PREFETCHING_GAP_MAX || sources.terms[index].sum.terms.has_fractions {
                self.prefetch(&sources.terms[index], index, horizon)?;
            }
        }
    }

    fn prefetch(&mut self, terms: &SumTerms<'_>, index: usize, horizon: i128) -> Result<(), Cancelled> {
        let sum = &mut self.sums[index];
        let wanted = sum.reached.saturating_sub(terms.start()) / PREFETCHED_SHARE;
        let last = horizon.min(sum.reached.saturating_add(wanted));
        if sum.value.is_ok() && last > sum.fetched {
            sum.ahead.extend(terms.gains(&self.outer, &(sum.fetched + 1..=last))?);
            sum.fetched = last;
        }
        Ok(())
    }
}
