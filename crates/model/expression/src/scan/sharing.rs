//! Decides which statements a plan cuts into tasks from their text alone. Plans depend on this rule, so it must never
//! change.
//!
//! A reducer must be the whole statement after its leading `let`s, or a whole side of its only comparison. Its box has a
//! side, and none of its constant ranges is empty. Then a `count` is shared. A `sum`, `min`, `max` or `product` is
//! shared if its body is an integer by its form and its header is large enough. So is a `sum` of one position: by
//! such sums the plan asks for the floor and the ceiling of a compared value.
//!
//! [`Dialect::Searches`] adds a `first`, `exists` or `all` that is the whole statement and large enough. It leaves every
//! statement to the workers' requests, also a `for` or a `find`, unless all of this holds:
//!
//! 1. Each variable has a closed range, and the header has no `with`.
//! 2. The box has all variables. Or it has a side, and the estimated points are at most 2^20 for each position.
//! 3. The values of the leading `let`s and the compared value reach no reducer.
//! 4. The header and the body reach no `sum` or `count`. Or the box has all variables, and lies within -4096 to 4096.
//!
//! In [`Dialect::Analysis`], a limit and the reducers in its body do not count as reducers. A comparison is also left to
//! the workers if its compared value or a leading `let` reaches a construct of that dialect, because a complex value has no
//! floor.

use std::ops::Range;

use super::{ComparedValue, Goal, Scan, box_sides};
use crate::{
    Comparison, Dialect, Expression, Feature, Form, Header, LogicFormula, PostfixStep, Reducer,
    folding::{ConstantBounds, Folded, fold_constants},
    parts::{forms_outside_limits, with_inner},
};

/// One worker evaluates fewer points in less time than the tasks of a scan would cost.
pub(crate) const POINTS_MIN: u128 = 1 << 14;
/// A shorter product may still fit the limit on an exact value, but its blocks would not fit theirs.
const PRODUCT_POINTS_MIN: u128 = 1 << 22;
/// A position with more points is worth cutting, which takes the hulls of a request.
const POSITION_POINTS_MAX: u128 = 1 << 20;
/// Up to this bound, a sum that depends on a variable is quick enough without being a running sum.
pub const SMALL_VALUE_MAX: u128 = 1 << 12;

/// A statement that is neither a `for` nor a `find`.
#[derive(Debug)]
pub(crate) struct PlainStatement<'s> {
    pub(crate) text: &'s str,
    pub(crate) dialect: Dialect,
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
            let is_whole = matches!(expression.formulas(), [] | [LogicFormula::Form(_)]);
            return is_whole.then(|| self.reducer(expression.steps()))?;
        };
        let side = |own, other| {
            let other = Expression { steps: expression.term(other).to_vec(), formulas: Vec::new() };
            let is_simple =
                !self.dialect.has_feature(Feature::REQUESTED_SCANS) || !has_reducer(vec![&other], |_| true);
            let has_floor = || !has_analysis(self.constants.iter().chain([&other]).collect());
            self.reducer(expression.term(own))
                .filter(|scan| is_simple && scan.search.is_none() && has_floor())
        };
        let compared = |scan: Scan, operator: Comparison, value: Range<usize>| {
            let compared = ComparedValue { operator, definitions: 0..self.start, value: self.trimmed(value) };
            Some(Scan { compared: Some(compared), ..scan })
        };
        if let Some(scan) = side(left, right) {
            return compared(scan, operator, self.comparison_sign()?.end..self.text.len());
        }
        let scan = side(right, left)?;
        compared(scan, operator.mirrored(), self.start..self.comparison_sign()?.start)
    }

    /// Returns the side of the only comparison that is a long reducer of integers, 0 for the left, and its goal.
    pub(crate) fn compared_reducer(&self) -> Option<(usize, Goal)> {
        let [LogicFormula::Compare { left, right, .. }] = *self.expression.formulas() else { return None };
        [left, right].into_iter().enumerate().find_map(|(index, side)| {
            let scan = self.long_reducer(self.expression.term(side)).filter(|scan| scan.search.is_none())?;
            Some((index, scan.goal))
        })
    }

    /// Returns the scan for `steps` if they are one reducer that a plan cuts from its text.
    fn reducer(&self, steps: &[PostfixStep]) -> Option<Scan> {
        self.long_reducer(steps)
            .filter(|scan| !self.dialect.has_feature(Feature::REQUESTED_SCANS) || scan.is_static())
    }

    /// Returns the scan for `steps` if they are one reducer that is worth sharing.
    fn long_reducer(&self, steps: &[PostfixStep]) -> Option<Scan> {
        let [PostfixStep::Form(form)] = steps else { return None };
        let Form::Reduce { reducer, header, body } = &**form else { return None };
        let points_min = match reducer {
            Reducer::Count => 1,
            Reducer::Sum | Reducer::Min | Reducer::Max => POINTS_MIN,
            Reducer::Product => PRODUCT_POINTS_MIN,
            Reducer::Exists | Reducer::All | Reducer::First
                if self.dialect.has_feature(Feature::SHARED_SEARCHES) =>
            {
                POINTS_MIN
            }
            _ => return None,
        };
        let known = fold_constants(self.constants);
        let box_sides = box_sides(header, &known);
        let mut constant_bounds =
            header.variables.iter().filter_map(|variable| ConstantBounds::of(variable, &known));
        let is_one_term = *reducer == Reducer::Sum
            && box_sides.len() == header.variables.len()
            && box_sides.iter().all(|side| side.start() == side.end());
        let is_shared = !box_sides.is_empty()
            && constant_bounds.all(|bounds| bounds.values().is_some())
            && (is_one_term || estimated_points(header, known.clone()) >= points_min);
        let scan = is_shared
            .then(|| Scan::of_reducer(self.constants.to_vec(), *reducer, header, body, self.dialect))??;
        Some(Scan { box_sides, ..scan }).filter(|scan| !scan.has_fractions)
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

impl Scan {
    /// Returns whether the scan meets the four conditions of [`Dialect::Searches`], apart from its compared value.
    pub(crate) fn is_static(&self) -> bool {
        let header = &self.header;
        let is_closed = header.recurrence.is_none()
            && header.variables.iter().all(|variable| variable.values.range().is_some());
        let is_complete = self.box_sides.len() == header.variables.len();
        let is_fine = || {
            let points_max = self.positions().unwrap_or(u128::MAX).saturating_mul(POSITION_POINTS_MAX);
            !self.box_sides.is_empty()
                && estimated_points(header, fold_constants(&self.constants)) <= points_max
        };
        let mut ends = self.box_sides.iter().flat_map(|side| [side.start(), side.end()]);
        let is_small = is_complete && ends.all(|end| end.unsigned_abs() <= SMALL_VALUE_MAX);
        let is_sum = |reducer| matches!(reducer, Reducer::Sum | Reducer::Count);
        is_closed
            && (is_complete || is_fine())
            && !has_reducer(self.constants.iter().collect(), |_| true)
            && (is_small || !has_reducer(header.parts().chain([&self.body]).collect(), is_sum))
    }
}

/// Multiplies the lengths of the ranges, with each earlier variable at the middle of its own. For a box that is the
/// number of its positions. An empty range counts as its first value alone, and one that cannot be folded as endless.
pub(crate) fn estimated_points(header: &Header, mut known: Vec<Folded>) -> u128 {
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

/// Returns whether `parts` reach a reducer that is `wanted`, outside the body of any limit.
pub(crate) fn has_reducer(parts: Vec<&Expression>, wanted: fn(Reducer) -> bool) -> bool {
    forms_outside_limits(parts).any(|form| matches!(form, Form::Reduce { reducer, .. } if wanted(*reducer)))
}

fn has_analysis(parts: Vec<&Expression>) -> bool {
    with_inner(parts).into_iter().flat_map(Expression::steps).any(PostfixStep::is_of_analysis)
}
