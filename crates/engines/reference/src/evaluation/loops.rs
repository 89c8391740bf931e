//! Visits the points of a header one by one, and evaluates the reducers and the iterations.

use std::{collections::BTreeSet, ops::ControlFlow};

use expression::{BinaryOperator, Expression, Header, IterationResult, Reducer, Values};
use rug::Integer;

use super::Evaluation;
use crate::{
    functions::{digits, extremum},
    operators::binary,
    primes,
    value::Value,
    work::{Result, Stop},
};

/// A sum or a product of fractions is enclosed once it has this many times the precision.
const EXACT_TOTAL_RATIO: u64 = 64;
const DISTINCT_TERMS_MAX: usize = 1 << 24;
/// An estimate visits this many first values of a range, and as many of the others.
const ESTIMATED_VALUES: u32 = 8;
/// It visits this many first values of an inner search, which mostly ends early.
const ESTIMATED_SEARCH_VALUES: u32 = 1024;

/// The values of a variable.
#[derive(Debug, Clone)]
pub enum VariableValues {
    /// Without `last`, the range has no end.
    Range {
        first: Integer,
        last: Option<Integer>,
    },
    Listed(Vec<Value>),
}

/// The state of an evaluation that skips most values of long ranges, to estimate its work.
#[derive(Debug, Default)]
pub(super) struct Estimate {
    /// The work that the skipped values would have taken.
    pub(super) skipped_units: f64,
}

/// A visit gets the evaluation at a point that has passed the filter, or else why the filter has no value.
type Visit<'v, 'c> = dyn FnMut(&mut Evaluation<'c>, Result<()>) -> Result<ControlFlow<()>> + 'v;

struct Walk<'w, 'c> {
    header: &'w Header,
    may_stop_early: bool,
    /// The variables of a `with`.
    carried: Vec<Value>,
    turns: &'w mut u64,
    visit: &'w mut Visit<'w, 'c>,
}

/// The first point at which a condition has the wanted value.
pub(super) struct Found {
    pub(super) point: Vec<Value>,
    /// Why the condition has no value at some earlier point.
    pub(super) gap: Option<Stop>,
}

impl<'c> Evaluation<'c> {
    /// Evaluates the values of the next variable.
    ///
    /// # Errors
    /// As for [`Evaluation::value`].
    pub fn variable_values(&mut self, values: &Values) -> Result<VariableValues> {
        let mut integer = |expression| self.value(expression)?.integer().cloned();
        let listed =
            |integers: Vec<Integer>| VariableValues::Listed(integers.into_iter().map(Value::from).collect());
        Ok(match values {
            Values::Range { first, end, includes_end } => VariableValues::Range {
                first: integer(first)?,
                last: Some(integer(end)? - u32::from(!includes_end)),
            },
            Values::Open { first } => VariableValues::Range { first: integer(first)?, last: None },
            Values::Divisors(n) => {
                let n = integer(n)?;
                listed(primes::divisors(&mut self.work, &n)?)
            }
            Values::PrimeFactors(n) => {
                let n = integer(n)?;
                listed(primes::factors(&mut self.work, &n)?.into_keys().collect())
            }
            Values::Digits { number, base } => {
                let number = integer(number)?;
                let base = integer(base)?;
                listed(digits(&mut self.work, &number, &base)?)
            }
            Values::List(items) => VariableValues::Listed(self.values(items)?),
        })
    }

    pub(super) fn walk<'w>(
        &mut self,
        header: &'w Header,
        may_stop_early: bool,
        turns: &'w mut u64,
        visit: &'w mut Visit<'w, 'c>,
    ) -> Result<()> {
        let carried = self.values(header.recurrence.iter().flat_map(|recurrence| &recurrence.starts))?;
        self.walk_from(0, &mut Walk { header, may_stop_early, carried, turns, visit }).map(drop)
    }

    /// Visits the points at which the variables before `index` have their current values.
    fn walk_from(&mut self, index: usize, walk: &mut Walk<'_, 'c>) -> Result<ControlFlow<()>> {
        let Some(variable) = walk.header.variables.get(index) else { return self.visit_point(walk) };
        // A guard without a value counts only if it has points below it.
        let unsettled = |stop| if stop == Stop::Undefined { Stop::Unsettled } else { stop };
        if !variable.guard.as_ref().map_or(Ok(true), |guard| self.truth(guard).map_err(unsettled))? {
            return Ok(ControlFlow::Continue(()));
        }
        let is_inner_search = walk.may_stop_early && self.loops > 1;
        let mut descend = |evaluation: &mut Self, value: Value| {
            evaluation.work.step(value.bits())?;
            evaluation.with(vec![value], |evaluation| evaluation.walk_from(index + 1, walk))
        };
        match self.variable_values(&variable.values)? {
            VariableValues::Listed(values) => {
                for value in values {
                    if descend(self, value)?.is_break() {
                        return Ok(ControlFlow::Break(()));
                    }
                }
            }
            VariableValues::Range { first, last } => {
                let mut value = first.clone();
                while last.as_ref().is_none_or(|last| value <= *last) {
                    let stride = self.stride(&first, &value, last.as_ref(), is_inner_search);
                    if self.for_values(stride.as_ref(), |all| descend(all, Value::of(&value)))?.is_break() {
                        return Ok(ControlFlow::Break(()));
                    }
                    value += stride.as_ref().unwrap_or(Integer::ONE);
                }
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    fn visit_point(&mut self, walk: &mut Walk<'_, 'c>) -> Result<ControlFlow<()>> {
        *walk.turns += 1;
        let Header { filter, recurrence, .. } = walk.header;
        let passed = match filter.as_ref().map_or(Ok(true), |filter| self.truth(filter)) {
            Ok(false) => return Ok(ControlFlow::Continue(())),
            passed => passed.map(drop),
        };
        if let Some(recurrence) = recurrence {
            passed?;
            walk.carried =
                self.with(std::mem::take(&mut walk.carried), |all| all.values(&recurrence.nexts))?;
        }
        self.with(walk.carried.clone(), |evaluation| (walk.visit)(evaluation, passed))
    }

    /// Returns for how many values `value` stands in an estimate. Returns `None` if it stands only for itself.
    fn stride(
        &self,
        first: &Integer,
        value: &Integer,
        last: Option<&Integer>,
        is_search: bool,
    ) -> Option<Integer> {
        self.estimate.as_ref()?;
        let head = if is_search { ESTIMATED_SEARCH_VALUES } else { ESTIMATED_VALUES };
        let last = last.filter(|_| Integer::from(value - first) >= head)?;
        // An odd stride meets even and odd values.
        let stride = (Integer::from(last - first) / ESTIMATED_VALUES) | Integer::ONE;
        Some(stride.min(Integer::from(last - value) + 1))
    }

    /// Runs `body` once, and in an estimate counts its work `stride` times.
    fn for_values<T>(&mut self, stride: Option<&Integer>, body: impl FnOnce(&mut Self) -> T) -> T {
        let Some(stride) = stride else { return body(self) };
        let before = self.estimated_units();
        let result = body(self);
        let units = self.estimated_units() - before;
        self.estimate.get_or_insert_default().skipped_units += units * (stride.to_f64() - 1.0);
        result
    }

    #[expect(clippy::cast_precision_loss, reason = "it is an estimate")]
    pub(super) fn estimated_units(&self) -> f64 {
        self.work.spent_units as f64 + self.estimate.as_ref().map_or(0.0, |estimate| estimate.skipped_units)
    }

    /// Returns the values of the header's variables, during a visit.
    pub(super) fn point(&self, header: &Header, scope: usize) -> Result<Vec<Value>> {
        self.variables[scope..scope + header.variables.len()].iter().cloned().collect()
    }

    /// Finds the first point at which `body` is `wanted`. It looks on after a point without a value, and fails for that
    /// point only if it finds none.
    pub(super) fn search(
        &mut self,
        header: &Header,
        body: &Expression,
        wanted: bool,
        turns: &mut u64,
    ) -> Result<Option<Found>> {
        let scope = self.variables.len();
        // The skipped values make the truths of an estimate arbitrary.
        let stops = self.estimate.is_none() || self.loops > 1;
        let mut gap = None;
        let mut found = None;
        self.walk(header, true, turns, &mut |evaluation, passed| {
            match passed.and_then(|()| evaluation.truth(body)) {
                Ok(truth) if truth == wanted && stops => {
                    found = Some(Found { point: evaluation.point(header, scope)?, gap });
                    return Ok(ControlFlow::Break(()));
                }
                Ok(_) => {}
                Err(stop @ (Stop::TooCostly | Stop::Cancelled | Stop::Limit)) => return Err(stop),
                Err(stop) => {
                    // A point that is only unsettled may be the one that decides.
                    gap = gap.filter(|earlier| *earlier != Stop::Undefined).or(Some(stop));
                    evaluation.trace.is_approximate = true;
                }
            }
            Ok(ControlFlow::Continue(()))
        })?;
        if found.is_none() { gap.map_or(Ok(None), Err) } else { Ok(found) }
    }

    pub(super) fn reduce(
        &mut self,
        reducer: Reducer,
        header: &Header,
        body: &Expression,
        turns: &mut u64,
    ) -> Result<Value> {
        match reducer {
            Reducer::Exists => Ok(Value::of(self.search(header, body, true, turns)?.is_some())),
            Reducer::All => Ok(Value::of(self.search(header, body, false, turns)?.is_none())),
            Reducer::First => {
                let mut found = self.search(header, body, true, turns)?.ok_or(Stop::Undefined)?;
                found.gap.map_or_else(|| Ok(found.point.swap_remove(0)), Err)
            }
            Reducer::CountDistinct => {
                let mut terms = BTreeSet::new();
                self.walk(header, false, turns, &mut |evaluation, passed| {
                    let term = passed.and_then(|()| evaluation.value(body))?;
                    evaluation.work.products(40, term.bits())?;
                    terms.insert(term.exact()?);
                    if terms.len() > DISTINCT_TERMS_MAX {
                        Err(Stop::TooLarge)
                    } else {
                        Ok(ControlFlow::Continue(()))
                    }
                })?;
                Ok(Value::of(terms.len()))
            }
            _ => {
                let mut total = match reducer {
                    Reducer::Sum | Reducer::Count => Some(Value::of(0)),
                    Reducer::Product => Some(Value::of(1)),
                    _ => None,
                };
                self.walk(header, false, turns, &mut |evaluation, passed| {
                    let term = passed.and_then(|()| evaluation.value(body))?;
                    total = Some(match total.take() {
                        Some(total) => evaluation.combine(reducer, total, term)?,
                        None => term,
                    });
                    Ok(ControlFlow::Continue(()))
                })?;
                total.ok_or(Stop::Undefined)
            }
        }
    }

    fn combine(&mut self, reducer: Reducer, total: Value, term: Value) -> Result<Value> {
        let work = &mut self.work;
        let total = match reducer {
            Reducer::Sum | Reducer::Count => binary(work, BinaryOperator::Add, total, &term)?,
            Reducer::Product => binary(work, BinaryOperator::Multiply, total, &term)?,
            Reducer::Min | Reducer::Max => return extremum(work, &total, &term, reducer == Reducer::Max),
            _ => return Ok(term),
        };
        let bits = work.limits.precision_bits;
        let is_long =
            matches!(total, Value::Fraction(_)) && total.bits() > EXACT_TOTAL_RATIO * u64::from(bits);
        self.trace.is_approximate |= is_long;
        Ok(if is_long { total.bounds(bits).re.into() } else { total })
    }

    pub(super) fn iterate(
        &mut self,
        result: IterationResult,
        [start, condition, next]: [&Expression; 3],
        turns: &mut u64,
    ) -> Result<Value> {
        let mut x = self.value(start)?;
        loop {
            let step = |evaluation: &mut Self| {
                evaluation.truth(condition)?.then(|| evaluation.value(next)).transpose()
            };
            let Some(following) = self.with(vec![x.clone()], step)? else { break };
            x = following;
            *turns += 1;
        }
        Ok(if result == IterationResult::Steps { Value::of(*turns) } else { x })
    }
}
