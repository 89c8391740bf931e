//! Decides whether a cluster shares the reducer at the top of a statement. Plans depend on this rule, so it must never
//! change.
//!
//! The reducer is the whole statement after its leading `let`s, or a whole side of its only comparison. Its box has a
//! side, and none of its constant ranges is empty. Then a `count` is shared. A `sum`, `min`, `max` or `product` is
//! shared if its body is an integer by its form and its header is large enough. So is a `sum` of one position: by
//! such sums the plan asks for the floor and the ceiling of a compared value.

use std::ops::Range;

use super::{
    ComparedValue, Goal, Scan, box_sides,
    integral::{NumberSet, SlotSets},
};
use crate::{
    Comparison, Expression, Form, Header, LogicFormula, PostfixStep, Reducer,
    folding::{ConstantBounds, Folded, fold_constants},
};

/// One worker evaluates fewer points in less time than the tasks of a scan would cost.
const POINTS_MIN: u128 = 1 << 14;
/// A shorter product may still fit the limit on an exact value, but its blocks would not fit theirs.
const PRODUCT_POINTS_MIN: u128 = 1 << 22;

/// A statement that is neither a `for` nor a `find`.
#[derive(Debug)]
pub(crate) struct PlainStatement<'s> {
    pub(crate) text: &'s str,
    /// The values of the leading `let`s.
    pub(crate) constants: &'s [Expression],
    /// What follows them, and its offset in `text`.
    pub(crate) expression: &'s Expression,
    pub(crate) start: usize,
}

impl PlainStatement<'_> {
    pub(crate) fn shared(&self) -> Option<Scan> {
        let expression = self.expression;
        let [LogicFormula::Compare { operator, left, right }] = *expression.formulas() else {
            return expression.is_value().then(|| self.reducer(expression.steps()))?;
        };
        let compared = |scan: Scan, operator: Comparison, value: Range<usize>| {
            let compared = ComparedValue { operator, definitions: 0..self.start, value: self.trimmed(value) };
            Some(Scan { compared: Some(compared), ..scan })
        };
        if let Some(scan) = self.reducer(expression.term(left)) {
            return compared(scan, operator, self.comparison_sign()?.end..self.text.len());
        }
        let scan = self.reducer(expression.term(right))?;
        compared(scan, operator.mirrored(), self.start..self.comparison_sign()?.start)
    }

    /// Returns the scan for `steps` if they are one reducer that is worth sharing.
    fn reducer(&self, steps: &[PostfixStep]) -> Option<Scan> {
        let [PostfixStep::Form(form)] = steps else { return None };
        let Form::Reduce { reducer, header, body } = &**form else { return None };
        let (goal, points_min) = match reducer {
            Reducer::Count => (Goal::Count, 1),
            Reducer::Sum => (Goal::Sum, POINTS_MIN),
            Reducer::Min => (Goal::Min, POINTS_MIN),
            Reducer::Max => (Goal::Max, POINTS_MIN),
            Reducer::Product => (Goal::Product, PRODUCT_POINTS_MIN),
            Reducer::Exists | Reducer::All | Reducer::First | Reducer::Last | Reducer::CountDistinct => {
                return None;
            }
        };
        if header.recurrence.is_some()
            || header.variables.iter().any(|variable| variable.values.range().is_none())
        {
            return None;
        }
        let known = fold_constants(self.constants);
        let box_sides = box_sides(header, &known);
        let mut constant_bounds =
            header.variables.iter().filter_map(|variable| ConstantBounds::of(variable, &known));
        let is_one_term = goal == Goal::Sum
            && box_sides.len() == header.variables.len()
            && box_sides.iter().all(|side| side.start() == side.end());
        let is_shared = !box_sides.is_empty()
            && constant_bounds.all(|bounds| bounds.values().is_some())
            && (is_one_term || estimated_points(header, known.clone()) >= points_min)
            && (goal == Goal::Count
                || SlotSets::of_constants(self.constants, &known).of_body(header, body) != NumberSet::Reals);
        is_shared.then(|| Scan {
            constants: self.constants.to_vec(),
            header: header.clone(),
            box_sides,
            goal,
            body: body.clone(),
            compared: None,
        })
    }

    /// Finds the first comparison outside parentheses. There is none if they enclose the whole comparison.
    fn comparison_sign(&self) -> Option<Range<usize>> {
        let bytes = self.text.as_bytes();
        let mut depth = 0_usize;
        for offset in self.start..bytes.len() {
            match bytes[offset..] {
                [b'(', ..] => depth += 1,
                [b')', ..] => depth = depth.saturating_sub(1),
                _ if depth > 0 => {}
                // The `!` of `5!==120` is a factorial.
                [b'!', b'=', b'=', ..] => {}
                [b'=' | b'!' | b'<' | b'>', b'=', ..] => return Some(offset..offset + 2),
                [b'<' | b'>', ..] => return Some(offset..offset + 1),
                _ => {}
            }
        }
        None
    }

    fn trimmed(&self, span: Range<usize>) -> Range<usize> {
        let text = &self.text[span.clone()];
        span.end - text.trim_start().len()..span.start + text.trim_end().len()
    }
}

/// Multiplies the lengths of the ranges, with each earlier variable at the middle of its own. For a box that is the
/// number of its positions. An empty range counts as its first value alone, and one that cannot be folded as endless.
fn estimated_points(header: &Header, mut known: Vec<Folded>) -> u128 {
    let mut points = 1_u128;
    for variable in &header.variables {
        let Some(bounds) = ConstantBounds::of(variable, &known) else { return u128::MAX };
        let values = bounds.values().unwrap_or(bounds.first..=bounds.first);
        let width = values.end().abs_diff(*values.start());
        points = points.saturating_mul(width.saturating_add(1));
        known.push(Ok(values.start().saturating_add_unsigned(width / 2)));
    }
    points
}
