//! Compares random calls of exact arithmetic, and every counterexample.

use std::{
    ops::Deref,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

use arithmetic::control::Cancelled;
use expression::{Goal, Scan};
use job::expressions::Coverage;
use reference::{Evaluation, Stop, Value};
use rug::Rational;

use super::{
    allowance::{INDEBTED_POINT_UNITS_MAX, POINT_UNITS_MAX},
    running::SumsAt,
    subject::{Contrast, Contribution, FastPoint, Subject},
    task::{Comparison, Sample},
    written::value_of,
};
use crate::{
    budget::work::EvalStop,
    interpreter::tables::TaskTables,
    points::point::{Carried, PointEvaluator, PointResult, PointSetup, PointValue, Untested, VariableValues},
    values::quick::WordFraction,
};

/// A [`PointEvaluator`] that compares some of its results with the reference. It dereferences to the evaluator for the methods that
/// evaluate nothing.
#[derive(Debug)]
pub(crate) struct ComparedEvaluator<'s> {
    exact: PointEvaluator<'s>,
    subject: Option<Arc<Subject>>,
    /// Whether the next point is compared in any case. That holds for the first point, and with running sums for the
    /// point after a compared one, whose sums must differ by one term.
    owes_point: AtomicBool,
    /// The running sums at the last point that was compared.
    earlier: Mutex<Option<SumsAt>>,
}

impl<'s> Deref for ComparedEvaluator<'s> {
    type Target = PointEvaluator<'s>;

    fn deref(&self) -> &PointEvaluator<'s> {
        &self.exact
    }
}

impl<'s> ComparedEvaluator<'s> {
    pub(crate) fn new(
        scan: &'s Scan,
        rules: PointSetup<'s>,
        comparison: Option<&Arc<Comparison>>,
    ) -> Result<Self, EvalStop> {
        let exact = PointEvaluator::new(scan, rules)?;
        let subject = comparison.map(|comparison| Subject::new(comparison, scan, exact.integer_constants()));
        Ok(Self::of(exact, subject))
    }

    pub(crate) fn for_part(&self, scan: &'s Scan) -> Self {
        Self::of(self.exact.for_part(scan), self.subject.as_ref().map(|subject| subject.for_part(scan)))
    }

    /// See [`PointEvaluator::for_table`]. It compares nothing, since the entries of the table are compared.
    pub(crate) fn for_table(&self, scan: &'s Scan, tables: TaskTables<'s>) -> Self {
        Self::of(self.exact.for_table(scan, tables), None)
    }

    /// See [`PointEvaluator::share`].
    pub(crate) fn share(&mut self, tables: TaskTables<'s>) {
        self.exact.share(tables);
    }

    fn of(exact: PointEvaluator<'s>, subject: Option<Subject>) -> Self {
        Self {
            exact,
            subject: subject.map(Arc::new),
            owes_point: AtomicBool::new(true),
            earlier: Mutex::default(),
        }
    }

    pub(crate) fn set_point_units(&mut self, point_units: u64) {
        self.exact.set_point_units(point_units);
    }

    pub(crate) fn subject(&self) -> Option<Arc<Subject>> {
        self.subject.clone()
    }

    /// Returns the subject if a call for `point` is to be compared.
    #[inline]
    fn drawn(&self, point: &[i128]) -> Option<&Subject> {
        self.subject.as_deref().filter(|subject| match subject.comparison.sample() {
            Sample::Random(allowance) => allowance.is_call_drawn(),
            Sample::Every => true,
            Sample::Many => subject.comparison.has_time(),
            Sample::At(_) => subject.repeated_point() == Some(point),
        })
    }

    /// Like [`Self::drawn`] for a whole point, with the budget for it.
    #[inline]
    fn drawn_point(&self, point: &[i128]) -> Option<(&Subject, u64)> {
        if let Some(subject) = self.drawn(point) {
            self.owes_point.store(subject.running_sums().is_some(), Ordering::Relaxed);
            return Some((subject, POINT_UNITS_MAX));
        }
        let subject = self.subject.as_deref().filter(|_| self.owes_point.load(Ordering::Relaxed))?;
        self.owes_point.store(false, Ordering::Relaxed);
        let units = if subject.comparison.allowance.balance_ns() > 0 {
            POINT_UNITS_MAX
        } else {
            INDEBTED_POINT_UNITS_MAX
        };
        (!subject.comparison.is_repeated()).then_some((subject, units))
    }

    /// See [`PointEvaluator::evaluate`].
    #[inline]
    pub(crate) fn evaluate(
        &self,
        point: &[i128],
        untested: Untested,
        carried: &mut Vec<Carried>,
    ) -> Result<PointResult, EvalStop> {
        let Some(subject) = self.subject.as_deref().filter(|_| untested != Untested::GuardsAndFilter) else {
            return self.exact.evaluate(point, untested, carried);
        };
        let mut drawn = self.drawn_point(point).map(|(_, units)| (units, values_of(carried)));
        let result = self.exact.evaluate(point, untested, carried);
        if result.is_err() && drawn.is_some() {
            // A point that lacks a lazy sum is evaluated again with it.
            self.owes_point.store(true, Ordering::Relaxed);
        }
        let result = result?;
        let is_repeated = subject.comparison.is_repeated();
        let is_end = subject.scan.goal == Goal::Holds && result.value == PointValue::Boolean(false);
        // The variables of a `with` have changed by now.
        if is_end && drawn.is_none() && !is_repeated && subject.scan.header.recurrence.is_none() {
            drawn = Some((POINT_UNITS_MAX, values_of(carried)));
        }
        let mut earlier = None;
        if subject.running_sums().is_some() && (drawn.is_some() || is_repeated) {
            let at = SumsAt { point: point.to_vec(), sums: values_of(carried) };
            earlier = self.earlier.lock().unwrap_or_else(PoisonError::into_inner).replace(at);
        }
        let Some((units, before)) = drawn else { return Ok(result) };
        let contribution = match &result.value {
            PointValue::Boolean(_) if is_end => Contribution::End,
            PointValue::Boolean(true) if subject.scan.goal != Goal::Holds => Contribution::Hit,
            PointValue::Boolean(_) | PointValue::Filtered => Contribution::Nothing,
            PointValue::Term(term) => Contribution::Term(Value::of(term)),
            PointValue::Number(term) => Contribution::Term(value_of(&term.encoded())),
            PointValue::Unsettled(_) | PointValue::ProbableHit => return Ok(result),
        };
        let at = SumsAt { point: point.to_vec(), sums: before.clone() };
        let fast = FastPoint {
            point,
            contribution,
            checksum: Some(result.checksum),
            covers_filter: untested == Untested::Filter,
            is_evident: false,
            carried: before,
            nexts: if subject.scan.header.recurrence.is_some() { values_of(carried) } else { Vec::new() },
        };
        compare(subject, point, units, |evaluation| {
            subject
                .contrast(evaluation, &fast)
                .or_else(|| subject.contrast_sums(evaluation, &at, earlier.as_ref()))
                .or_else(|| is_end.then(|| subject.contrast_counterexample(point))?)
        })?;
        Ok(result)
    }

    /// See [`PointEvaluator::quick_term`]. The point has passed the filter. After a difference this returns `None`, and
    /// the task reports the difference at its end.
    #[inline]
    pub(crate) fn quick_term(&self, point: &[i128]) -> Option<WordFraction> {
        let term = self.exact.quick_term(point)?;
        let Some((subject, units)) = self.drawn_point(point) else { return Some(term) };
        let fast = FastPoint {
            point,
            contribution: Contribution::Term(Rational::from((term.numerator, term.denominator)).into()),
            checksum: None,
            covers_filter: false,
            is_evident: false,
            carried: Vec::new(),
            nexts: Vec::new(),
        };
        compare(subject, point, units, |evaluation| subject.contrast(evaluation, &fast)).ok().map(|()| term)
    }

    /// See [`PointEvaluator::starts`].
    pub(crate) fn starts(&self) -> Result<(Vec<Carried>, Coverage), EvalStop> {
        let (starts, coverage) = self.exact.starts()?;
        if let Some(subject) = self.subject.as_deref()
            && let Some(recurrence) = &subject.own_loop().header.recurrence
        {
            compare(subject, &[], POINT_UNITS_MAX, |evaluation| {
                let plain: Result<Vec<_>, _> =
                    recurrence.starts.iter().map(|start| evaluation.value(start)).collect();
                Contrast::of_values("the first value", &values_of(&starts), &plain.ok()?)
            })?;
        }
        Ok((starts, coverage))
    }

    /// See [`PointEvaluator::settled_guard`].
    #[inline]
    pub(crate) fn settled_guard(&self, outer: &[i128]) -> Result<Option<bool>, Cancelled> {
        let settled = self.exact.settled_guard(outer)?;
        let variable =
            self.subject.as_deref().and_then(|subject| subject.own_loop().header.variables.get(outer.len()));
        if let Some((fast, guard)) = settled.zip(variable.and_then(|variable| variable.guard.as_ref()))
            && let Some(subject) = self.drawn(outer)
        {
            let described = format_args!("the filter {fast}");
            compare(subject, outer, POINT_UNITS_MAX, |evaluation| match evaluation.truth(guard) {
                Ok(plain) => (plain != fast).then(|| Contrast::new(described, plain)),
                Err(stop) => Contrast::of_stop(described, stop),
            })?;
        }
        Ok(settled)
    }

    /// See [`PointEvaluator::next_values`].
    #[inline]
    pub(crate) fn next_values(&self, outer: &[i128]) -> Result<VariableValues, EvalStop> {
        let fast = self.exact.next_values(outer)?;
        if let Some(subject) = self.drawn(outer) {
            let values = &subject.own_loop().header.variables[outer.len()].values;
            compare(subject, outer, POINT_UNITS_MAX, |evaluation| {
                match evaluation.variable_values(values) {
                    Ok(plain) => {
                        let contrast = Contrast::new(fast_values(&fast), plain_values(&plain));
                        (contrast.fast != contrast.reference).then_some(contrast)
                    }
                    Err(stop) => Contrast::of_stop(fast_values(&fast), stop),
                }
            })?;
        }
        Ok(fast)
    }
}

/// Runs `contrast` with an evaluation that has the constants and the variables of `point`.
#[cold]
fn compare(
    subject: &Subject,
    point: &[i128],
    units: u64,
    contrast: impl FnOnce(&mut Evaluation<'_>) -> Option<Contrast>,
) -> Result<(), Cancelled> {
    let contrast = subject.comparison.allowance.paying(1, || {
        subject.comparison.evaluate(units, |mut evaluation| {
            let variables = point.iter().map(|value| Ok(Value::of(*value)));
            evaluation.restart(subject.constants().iter().cloned().chain(variables));
            contrast(&mut evaluation)
        })
    });
    subject.report(point, None, contrast)
}

pub(super) fn values_of(carried: &[Carried]) -> Vec<reference::Result<Value>> {
    let value =
        |value: &Carried| value.as_ref().map(|value| value_of(&value.encoded())).map_err(|_| Stop::Unsettled);
    carried.iter().map(value).collect()
}

fn fast_values(values: &VariableValues) -> String {
    match values {
        VariableValues::Range(range) if range.is_empty() => "no inner values".to_owned(),
        VariableValues::Range(range) => format!("the inner values {range:?}"),
        VariableValues::Listed(values) => format!("the inner values {:?}", values.as_slice()),
    }
}

/// Writes equal values as [`fast_values`] does.
fn plain_values(values: &reference::VariableValues) -> String {
    match values {
        reference::VariableValues::Range { first, last } => {
            match last
                .clone()
                .filter(|last| *last < i128::MAX || last < first)
                .unwrap_or_else(|| i128::MAX.into())
            {
                last if last < *first => "no inner values".to_owned(),
                last => format!("the inner values {first}..={last}"),
            }
        }
        reference::VariableValues::Listed(values) => {
            format!(
                "the inner values [{}]",
                values.iter().map(Value::to_string).collect::<Vec<_>>().join(", ")
            )
        }
    }
}
