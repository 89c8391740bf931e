//! Compares the pages of a table as they are computed.
//!
//! A drawn point of the scan evaluates its loops as they are written, which tests how it reads a table. That is too costly
//! for a long prefix. So entries are also compared directly. The reference computes the entry of a function in full, and
//! a prefix from the preceding prefix and one term.

use std::sync::Arc;

use arithmetic::control::Cancelled;
use expression::{BinaryOperator, Expression, Function, PostfixStep, Reducer, Slot, Table, TableKind};
use job::expressions::{ComparedPlace, Difference};
use reference::{Evaluation, Stop, Value};

use super::{
    allowance::POINT_UNITS_MAX,
    exact::values_of,
    subject::{Contrast, Contribution, Subject},
    task::Sample,
    written::{Loop, value_of},
};
use crate::{interpreter::tables::Page, points::point::Carried, values::fixed::FixedValue};

/// The number of the first table among the parts of a [`ComparedPlace`].
const FIRST_TABLE_PART: usize = 100;
/// The number of random entries of a page that are compared, if the allowance pays for them.
const DRAWS: usize = 4;
/// The first entry that differs from a drawn one is compared too, if it lies within this distance.
const CHANGE_DISTANCE_MAX: usize = 256;

pub(crate) struct TableSubject<'s> {
    /// The subject of the whole scan.
    subject: Arc<Subject>,
    table: &'s Table,
    terms: Loop,
    part: u32,
}

/// The state of a reducer before a page.
#[derive(Clone, Copy)]
pub(crate) struct PrefixStart<'p> {
    pub(crate) value: Option<&'p FixedValue>,
    pub(crate) carried: &'p [Carried],
}

impl<'s> TableSubject<'s> {
    pub(crate) fn new(subject: Arc<Subject>, table: &'s Table, number: usize) -> Self {
        let part = u32::try_from(FIRST_TABLE_PART + number).unwrap_or(u32::MAX);
        Self { subject, table, terms: Loop::of_scan(&table.terms), part }
    }

    /// Stops the scan if an entry differs.
    pub(crate) fn compare_page(
        &self,
        key: &[i128],
        page: &Page,
        start: Option<PrefixStart<'_>>,
    ) -> Result<(), Cancelled> {
        let comparison = &self.subject.comparison;
        let mut indices = page.indices.clone();
        if start.is_some_and(|start| !start.carried.is_empty()) {
            // The variables of a `with` are known only before the first entry.
            indices.end = indices.start + 1;
        }
        let compare = |index| self.compare(key, page, index, start);
        match comparison.sample() {
            Sample::Every => indices.try_for_each(compare),
            Sample::Many => indices.take_while(|_| comparison.has_time()).try_for_each(compare),
            Sample::At(place) => {
                let index = place.point.strip_prefix(key).and_then(|rest| u64::try_from(*rest.first()?).ok());
                index
                    .filter(|index| place.part == self.part && indices.contains(index))
                    .map_or(Ok(()), compare)
            }
            Sample::Random(allowance) => {
                let allowance = allowance.for_terms();
                let drawn = (indices.clone().skip(1).take(DRAWS))
                    .map(|_| indices.start + allowance.random_below(indices.end - indices.start));
                // Most terms leave a maximum or a count as it is.
                let with_change = |index: u64| {
                    let value = page.value(index);
                    let differs =
                        |later: &u64| page.with_value(*later, |later| Some(later) != value.as_ref());
                    let mut later = (index + 1..indices.end).take(CHANGE_DISTANCE_MAX);
                    [index].into_iter().chain(later.find(|later| differs(later) == Some(true)))
                };
                (drawn.flat_map(with_change).chain([indices.start]))
                    .take_while(|_| allowance.balance_ns() > 0)
                    .try_for_each(|index| allowance.paying(1, || compare(index)))
            }
        }
    }

    fn compare(
        &self,
        key: &[i128],
        page: &Page,
        index: u64,
        start: Option<PrefixStart<'_>>,
    ) -> Result<(), Cancelled> {
        let Some((fast, point)) = page.value(index).zip(self.table.point(key, index)) else { return Ok(()) };
        let fast = value_of(&fast.encoded());
        let before = start.and_then(|start| {
            if index == page.indices.start { start.value.cloned() } else { page.value(index - 1) }
        });
        let before = before.map(|value| value_of(&value.encoded()));
        let carried = values_of(start.map_or(&[], |start| start.carried));
        let constants = &self.subject.constants()[..self.table.terms.constants.len()];
        let variable = point[point.len() - 1];
        let plain = self.subject.comparison.evaluate(POINT_UNITS_MAX, |mut evaluation| {
            let term = self.terms.evaluate(&mut evaluation, constants, &point, &carried)?.contribution;
            entry(&mut evaluation, self.table.kind, before, term, variable)
        });
        let described = format!("the value {fast}");
        let contrast = match plain {
            Ok(plain) => plain.differs_from(&fast).then(|| Contrast::new(described, plain)),
            Err(stop) => Contrast::of_stop(described, stop),
        };
        let Some(Contrast { fast, reference, .. }) = contrast else { return Ok(()) };
        let point = match self.table.kind {
            TableKind::Constant => "a constant term".to_owned(),
            TableKind::Function => format!("the argument {variable} of an inner loop"),
            TableKind::Prefixes(reducer) => format!("the end {variable} of an inner `{}`", reducer.name()),
        };
        let place = ComparedPlace { part: self.part, point: [key, &[index.into()]].concat(), run: None };
        Err(self.subject.comparison.report(Difference { place, point, fast, reference }))
    }
}

/// Returns the entry that follows from the term at `variable`, and from the prefix before it.
fn entry(
    evaluation: &mut Evaluation<'_>,
    kind: TableKind,
    before: Option<Value>,
    term: Contribution,
    variable: i128,
) -> reference::Result<Value> {
    let term = match term {
        Contribution::Term(term) => Some(term),
        Contribution::Hit => Some(Value::of(1)),
        Contribution::Nothing | Contribution::End => None,
    };
    let TableKind::Prefixes(reducer) = kind else { return Ok(term.unwrap_or_else(|| Value::of(0))) };
    let Some(term) = term else { return before.ok_or(Stop::Undefined) };
    let step = match reducer {
        Reducer::Sum | Reducer::Count => PostfixStep::Binary(BinaryOperator::Add),
        Reducer::Product => PostfixStep::Binary(BinaryOperator::Multiply),
        Reducer::Min => PostfixStep::Call(Function::Min),
        Reducer::Max => PostfixStep::Call(Function::Max),
        Reducer::Exists | Reducer::Last => return Ok(term),
        Reducer::All => return Ok(Value::of(0)),
        Reducer::First => return Ok(Value::of(variable)),
        Reducer::CountDistinct => return Err(Stop::Unsettled),
    };
    let Some(before) = before else { return Ok(term) };
    evaluation.restart([Ok(before), Ok(term)]);
    evaluation.value(&Expression::of_term(vec![
        PostfixStep::Variable(Slot(0)),
        PostfixStep::Variable(Slot(1)),
        step,
    ]))
}
