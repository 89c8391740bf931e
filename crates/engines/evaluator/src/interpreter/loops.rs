//! Keeps the state of the reducers and iterations that are running.

use expression::{IterationResult, Reducer, Slot};
use job::expressions::{Message, Refusal, RefusalKind, Words};
use rug::Integer;

use super::{
    accumulator::{Accumulator, Combination},
    code::RangeShape,
    distinct::DistinctValues,
    lists::ValueList,
    variables::Variables,
};
use crate::{
    budget::{
        advice::RangeProgress,
        work::{EvalStop, WorkBudget, malformed, refuse, shown},
    },
    values::{
        term::Arithmetic,
        truth::{Truth, unsettled_first},
        value::{StackValue, TermValue},
    },
    words::{STEP_UNITS, TURN_UNITS},
};

/// A reducer that cannot finish within the budget still runs for this much work, to measure the cost of its turns.
const SAMPLE_UNITS: u64 = 5_000_000;

#[derive(Debug, Clone)]
pub(crate) enum LoopResult {
    Value(StackValue),
    Truth(Truth),
}

#[derive(Debug)]
pub(crate) struct EndedLoop {
    pub(crate) result: LoopResult,
    pub(crate) turns: u64,
}

#[derive(Debug)]
enum Reduced {
    Terms(Accumulator),
    Count(u64),
    Exists(Truth),
    All(Truth),
    /// Whether the current point is a hit.
    First(bool),
    Last(Option<StackValue>),
    Distinct(DistinctValues),
}

#[derive(Debug)]
struct OpenReducer {
    reducer: Reducer,
    reduced: Reduced,
    /// The filter at the current point, which is not false.
    filter: Truth,
    turns: u64,
    /// The number of ranges that belong to the reducers around it.
    outer_ranges: usize,
}

#[derive(Debug)]
struct OpenRange {
    slot: Slot,
    is_last: bool,
    progress: RangeProgress,
    /// `None` if the variable counts up.
    list: Option<ValueList>,
    /// The guard after the variable, at its current value. It is true if there is none, and never false.
    guard: Result<Truth, Box<Refusal>>,
}

/// The progress of a reducer. `points` is an estimate that takes the length of each range at the current point.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReducerProgress {
    pub(crate) points: u64,
    /// The points up to the current one.
    pub(crate) passed: u64,
    pub(crate) turns: u64,
}

/// How many loops of each kind are running.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LoopDepths {
    reducers: usize,
    ranges: usize,
    iterations: usize,
}

#[derive(Debug)]
struct OpenIteration {
    result: IterationResult,
    turns: u64,
    spent_before: u64,
}

/// Each list ends with its innermost element.
#[derive(Debug, Default)]
pub(crate) struct OpenLoops {
    reducers: Vec<OpenReducer>,
    ranges: Vec<OpenRange>,
    iterations: Vec<OpenIteration>,
    /// The spent work at which a reducer that cannot finish is refused.
    sample_end: Option<u64>,
}

impl OpenLoops {
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.reducers.is_empty() && self.iterations.is_empty()
    }

    pub(super) fn begin_reducer(&mut self, reducer: Reducer, arithmetic: &Arithmetic<'_>) {
        let terms = |combination| Reduced::Terms(Accumulator::new(combination, arithmetic));
        let initial = match reducer {
            Reducer::Sum => terms(Combination::Sum),
            Reducer::Product => terms(Combination::Product),
            Reducer::Min => terms(Combination::Min),
            Reducer::Max => terms(Combination::Max),
            Reducer::Count => Reduced::Count(0),
            Reducer::Exists => Reduced::Exists(Truth::False(None)),
            Reducer::All => Reduced::All(Truth::True),
            Reducer::First => Reduced::First(false),
            Reducer::Last => Reduced::Last(None),
            Reducer::CountDistinct => Reduced::Distinct(DistinctValues::default()),
        };
        let outer_ranges = self.ranges.len();
        self.reducers.push(OpenReducer {
            reducer,
            reduced: initial,
            filter: Truth::True,
            turns: 0,
            outer_ranges,
        });
    }

    /// Begins the loop over a range. The caller must bind the variable: to its first value, unless it has a `list`.
    pub(super) fn begin_range(
        &mut self,
        shape: RangeShape,
        values: u64,
        list: Option<ValueList>,
        work: &WorkBudget<'_>,
    ) -> Result<(), EvalStop> {
        let open = self.reducers.last().ok_or_else(malformed)?;
        let may_stop_early = open.reducer.stops_early();
        let mut units = values.saturating_mul(value_units(shape.is_last));
        if shape.is_last && shape.is_box && open.turns == 0 && values > 0 {
            for outer in &self.ranges[open.outer_ranges..] {
                units = units.saturating_mul(outer.progress.remaining() + 1);
            }
        }
        if !may_stop_early && units > work.remaining() {
            self.sample_end.get_or_insert(work.spent().saturating_add(SAMPLE_UNITS));
        }
        let progress = RangeProgress::new(values, may_stop_early, work.spent());
        self.ranges.push(OpenRange {
            slot: shape.slot,
            is_last: shape.is_last,
            progress,
            list,
            guard: Ok(Truth::True),
        });
        Ok(())
    }

    /// Gives the innermost variable its next value. If there is none, ends its range and returns false.
    #[inline]
    pub(super) fn next_value(
        &mut self,
        variables: &mut Variables<'_>,
        work: &mut WorkBudget<'_>,
    ) -> Result<bool, EvalStop> {
        let range = self.ranges.last_mut().ok_or_else(malformed)?;
        if range.progress.remaining() == 0 {
            self.ranges.pop();
            variables.unbind();
            return Ok(false);
        }
        let has_begun = range.progress.begun() > 0;
        if has_begun && self.sample_end.is_some_and(|end| work.spent() > end) {
            return Err(work.deny(0));
        }
        let variable = variables.get_mut(range.slot).ok_or_else(malformed)?;
        match &mut range.list {
            Some(list) => *variable = list.next().ok_or_else(malformed)?,
            None if has_begun => increment(variable),
            None => {}
        }
        range.progress.begin_value(work.spent());
        work.charge(value_units(range.is_last))?;
        self.reducers.last_mut().ok_or_else(malformed)?.turns += u64::from(range.is_last);
        Ok(true)
    }

    /// Stores the result of the guard after the innermost variable, for the points of the ranges after it.
    pub(super) fn set_guard(&mut self, guard: Result<Truth, Box<Refusal>>) -> Result<(), EvalStop> {
        self.ranges.last_mut().ok_or_else(malformed)?.guard = guard;
        Ok(())
    }

    /// Returns the conjunction of the guards of the innermost reducer.
    pub(super) fn guards(&self) -> Result<Truth, EvalStop> {
        let open = self.reducers.last().ok_or_else(malformed)?;
        self.ranges[open.outer_ranges..].iter().try_fold(Truth::True, |passed, range| {
            Ok(passed.and(range.guard.clone().map_err(EvalStop::Refused)?))
        })
    }

    pub(super) fn depths(&self) -> LoopDepths {
        LoopDepths {
            reducers: self.reducers.len(),
            ranges: self.ranges.len(),
            iterations: self.iterations.len(),
        }
    }

    /// Abandons the loops that began after `depths`. The caller must end their bindings.
    pub(super) fn return_to(&mut self, depths: LoopDepths) {
        self.reducers.truncate(depths.reducers);
        self.ranges.truncate(depths.ranges);
        self.iterations.truncate(depths.iterations);
    }

    /// Abandons the innermost reducer, which has begun no range.
    pub(super) fn abandon_reducer(&mut self) {
        self.reducers.pop();
    }

    /// Refuses the filter at the current point if it is unknown.
    pub(super) fn settle_filter(&self) -> Result<(), EvalStop> {
        self.reducers.last().ok_or_else(malformed)?.filter.settled("with").map(drop)
    }

    /// Returns whether the body must be evaluated. A boolean body may make an unknown filter irrelevant.
    #[inline]
    pub(crate) fn filter(&mut self, filter: Truth) -> Result<bool, EvalStop> {
        let open = self.reducers.last_mut().ok_or_else(malformed)?;
        if !open.reducer.has_boolean_body() {
            return filter.settled(open.reducer.name());
        }
        open.filter = filter;
        Ok(!filter.is_false())
    }

    /// Pops the body from one of the stacks. Returns whether that decides the reducer. Adds the memory that a
    /// `count_distinct` gains to `grown_bits`.
    #[inline]
    pub(crate) fn accumulate(
        &mut self,
        arithmetic: &mut Arithmetic<'_>,
        values: &mut Vec<StackValue>,
        truths: &mut Vec<Truth>,
        variables: &Variables<'_>,
        grown_bits: &mut u64,
    ) -> Result<bool, EvalStop> {
        let open = self.reducers.last_mut().ok_or_else(malformed)?;
        let mut body = || truths.pop().ok_or_else(malformed);
        match &mut open.reduced {
            Reduced::Terms(accumulator) => {
                accumulator.add(arithmetic, values.pop().ok_or_else(malformed)?)?;
            }
            Reduced::Count(count) => {
                *count += u64::from(open.filter.and(body()?).settled(open.reducer.name())?);
            }
            Reduced::Exists(truth) => {
                *truth = truth.or(open.filter.and(body()?));
                return Ok(*truth == Truth::True);
            }
            Reduced::All(truth) => {
                *truth = truth.and(open.filter.not().or(body()?));
                return Ok(truth.is_false());
            }
            Reduced::First(is_hit) => {
                let condition = open.filter.and(body()?);
                if let Truth::Unknown(uncertainty) = condition {
                    let range = self.ranges.get(open.outer_ranges).ok_or_else(malformed)?;
                    let value = variables.get(range.slot).ok_or_else(malformed)?;
                    return Err(unsettled_first(shown_value(value), uncertainty));
                }
                *is_hit = condition == Truth::True;
                return Ok(*is_hit);
            }
            Reduced::Last(last) => *last = values.pop(),
            Reduced::Distinct(distinct) => {
                *grown_bits += distinct.add(&mut arithmetic.work, values.pop().ok_or_else(malformed)?)?;
            }
        }
        Ok(false)
    }

    pub(super) fn end_reducer(
        &mut self,
        arithmetic: &mut Arithmetic<'_>,
        variables: &mut Variables<'_>,
    ) -> Result<EndedLoop, EvalStop> {
        let open = self.reducers.pop().ok_or_else(malformed)?;
        let mut first_variable = None;
        for _ in self.ranges.drain(open.outer_ranges..) {
            first_variable = variables.unbind();
        }
        let no_terms = || refuse(RefusalKind::Undefined, Words::NoTerms.of([open.reducer.name().into()]));
        let result = match open.reduced {
            Reduced::Terms(accumulator) => {
                LoopResult::Value(accumulator.finish(arithmetic)?.ok_or_else(no_terms)?)
            }
            Reduced::First(true) => LoopResult::Value(first_variable.ok_or_else(malformed)?),
            Reduced::First(false) => return Err(refuse(RefusalKind::Undefined, Words::NoHit)),
            Reduced::Last(last) => LoopResult::Value(last.ok_or_else(no_terms)?),
            Reduced::Distinct(distinct) => LoopResult::Value(StackValue::Word(distinct.count().into())),
            Reduced::Count(count) => LoopResult::Value(StackValue::Word(count.into())),
            Reduced::Exists(truth) | Reduced::All(truth) => LoopResult::Truth(truth),
        };
        Ok(EndedLoop { result, turns: open.turns })
    }

    pub(super) fn begin_iteration(&mut self, result: IterationResult, work: &WorkBudget<'_>) {
        self.iterations.push(OpenIteration { result, turns: 0, spent_before: work.spent() });
    }

    /// Returns whether the innermost iteration takes another turn.
    #[inline]
    pub(super) fn test_iteration(
        &mut self,
        condition: Truth,
        work: &mut WorkBudget<'_>,
    ) -> Result<bool, EvalStop> {
        let open = self.iterations.last_mut().ok_or_else(malformed)?;
        let continues = condition.settled(open.result.name())?;
        if continues {
            work.charge(TURN_UNITS)?;
            open.turns += 1;
        }
        Ok(continues)
    }

    pub(super) fn end_iteration(&mut self, variables: &mut Variables<'_>) -> Result<EndedLoop, EvalStop> {
        let open = self.iterations.pop().ok_or_else(malformed)?;
        let last = variables.unbind().ok_or_else(malformed)?;
        let value = match open.result {
            IterationResult::Last => last,
            IterationResult::Steps => StackValue::Word(open.turns.into()),
        };
        Ok(EndedLoop { result: LoopResult::Value(value), turns: open.turns })
    }

    pub(super) fn reducer_count(&self) -> usize {
        self.reducers.len()
    }

    pub(super) fn has_iteration(&self) -> bool {
        !self.iterations.is_empty()
    }

    /// Returns whether the length of a range shows that it exceeds the budget.
    pub(super) fn cannot_finish(&self) -> bool {
        self.sample_end.is_some()
    }

    /// Returns the progress of each reducer, from the outermost.
    pub(super) fn reducer_progress(&self) -> Vec<ReducerProgress> {
        let ends = self.reducers.iter().skip(1).map(|inner| inner.outer_ranges).chain([self.ranges.len()]);
        let progress = |(open, end): (&OpenReducer, usize)| {
            let mut points = 1_u64;
            let mut earlier = 0_u64;
            for OpenRange { progress, .. } in &self.ranges[open.outer_ranges..end] {
                let values = progress.begun() + progress.remaining();
                points = points.saturating_mul(values.max(1));
                earlier =
                    earlier.saturating_mul(values.max(1)).saturating_add(progress.begun().saturating_sub(1));
            }
            ReducerProgress { points, passed: earlier.saturating_add(1), turns: open.turns }
        };
        self.reducers.iter().zip(ends).map(progress).collect()
    }

    pub(crate) fn progress(&self) -> Vec<&RangeProgress> {
        self.ranges.iter().map(|range| &range.progress).collect()
    }

    /// Returns the work that was spent before the outermost iteration, unless a reducer in it cannot finish.
    pub(crate) fn spent_before_iteration(&self) -> Option<u64> {
        self.iterations.first().filter(|_| self.sample_end.is_none()).map(|iteration| iteration.spent_before)
    }

    pub(crate) fn held_bits(&self) -> u64 {
        let held_bits = |open: &OpenReducer| match &open.reduced {
            Reduced::Terms(accumulator) => accumulator.held_bits(),
            Reduced::Last(Some(last)) => last.held_bits(),
            Reduced::Distinct(distinct) => distinct.held_bits(),
            _ => 0,
        };
        let lists = self.ranges.iter().filter_map(|range| range.list.as_ref()).map(ValueList::held_bits);
        self.reducers.iter().map(held_bits).chain(lists).sum()
    }
}

/// Returns the cost of giving a variable one of its values.
fn value_units(is_last: bool) -> u64 {
    if is_last { TURN_UNITS } else { STEP_UNITS }
}

#[inline]
fn increment(variable: &mut StackValue) {
    match variable {
        StackValue::Word(word) if *word < i128::MAX => *word += 1,
        _ => increment_large(variable),
    }
}

/// Works in place, so the time does not grow with the size.
fn increment_large(variable: &mut StackValue) {
    if let TermValue::Exact(mut value) = std::mem::replace(variable, StackValue::Word(0)).into_term() {
        value += 1;
        *variable = value.into();
    }
}

/// Returns the number of values of a range, or `u64::MAX` if it has more. Refuses a bound that is not an integer.
pub(super) fn count_values(
    first: &StackValue,
    end: &StackValue,
    includes_end: bool,
) -> Result<u64, EvalStop> {
    if let (StackValue::Word(first), StackValue::Word(end)) = (first, end) {
        let distance = u64::try_from(end.abs_diff(*first)).unwrap_or(u64::MAX);
        return Ok(if end < first { 0 } else { distance.saturating_add(includes_end.into()) });
    }
    let first = bound(first)?;
    let count = bound(end)? - first + u32::from(includes_end);
    Ok(if count < 0 { 0 } else { count.to_u64().unwrap_or(u64::MAX) })
}

/// Refuses a bound of a range unless it is an exact integer.
pub(crate) fn bound(value: &StackValue) -> Result<Integer, EvalStop> {
    let refusal = || refuse(RefusalKind::Type, Words::BoundOfRange.of([shown_value(value)]));
    value.integer().map(std::borrow::Cow::into_owned).ok_or_else(refusal)
}

fn shown_value(value: &StackValue) -> Message {
    match value {
        StackValue::Word(word) => Message::shown(word),
        StackValue::General(TermValue::Exact(exact)) => shown(exact),
        StackValue::General(TermValue::Enclosed(_)) => Words::InexactValue.into(),
        StackValue::General(TermValue::Complex(_)) => Words::ComplexValue.into(),
    }
}
