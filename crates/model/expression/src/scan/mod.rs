//! Describes a statement that a cluster shares: a `for`, a `find`, or a reducer.
//!
//! A *point* is a value for each variable of the header. The leading variables whose bounds are constant span a box,
//! and a *position* is the index of a point of that box, in the order of the statement. Tasks and blocks are ranges of
//! positions. All values of the remaining variables belong to the position of the leading ones.

mod far;
mod gate;
mod integral;
mod invariants;
mod kernel;
mod real_bounds;
mod real_terms;
mod running_sums;
pub(crate) mod scopes;
pub(crate) mod sharing;
mod sieving;
mod tables;

use std::ops::{Range, RangeInclusive};

use self::integral::{NumberSet, SlotSets};
pub(crate) use self::sharing::PlainStatement;
pub use self::{
    gate::Gate,
    kernel::KernelObstacle,
    running_sums::{RunningSum, RunningSums},
    sharing::SMALL_VALUE_MAX,
    sieving::Sieving,
    tables::{Table, TableKind, TableRead},
};
use crate::{
    Comparison, Dialect, Expression, Form, Function, Header, LogicFormula, Number, PostfixStep,
    RangeVariable, Reducer, Values,
    folding::{ConstantBounds, Folded, fold_constants},
    parts::with_inner,
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scan {
    /// The dialect in which its text was parsed.
    pub dialect: Dialect,
    /// The values of the `let`s in front of the statement. They take the first slots, and the variables follow.
    pub constants: Vec<Expression>,
    pub header: Header,
    /// The values of the leading variables with constant bounds. It may be empty, but none of its ranges is.
    pub box_sides: Vec<RangeInclusive<i128>>,
    /// The number of final sides that are wider than the ranges of their variables. Only a requested scan has any.
    pub hulls: usize,
    pub goal: Goal,
    /// The reducer that the goal [`Goal::Holds`] stands for, unless that is a `for`.
    pub search: Option<Search>,
    /// Boolean, or a term: see [`Goal`].
    pub body: Expression,
    /// Whether a term may be something other than an integer.
    pub has_fractions: bool,
    pub running: Option<RunningSums>,
    pub compared: Option<ComparedValue>,
}

/// A reducer that one point decides. Its scan has the goal [`Goal::Holds`], and that point is its counterexample.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Search {
    /// The scan has the negated body.
    First,
    /// The scan has the negated body.
    Exists,
    All,
}

/// How the tasks of a scan depend on each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Passes {
    Independent,
    /// A first pass sums the integer terms of the running sums, so that each task of the second knows where they start.
    RunningSums,
    /// Each task needs the state in which the one before it ends: that of a `with`, or running sums of fractions.
    InOrder,
}

/// What a scan makes of the values of its body.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Goal {
    /// `for`: the first point at which the body is false.
    Holds,
    /// `find`: the points at which the body is true.
    Find,
    /// Their number.
    Count,
    Sum,
    Product,
    Min,
    Max,
    /// The term at the last point.
    Last,
}

impl Goal {
    /// Returns the word with which the statement or its reducer begins.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Holds => "for",
            Self::Find => "find",
            Self::Count => "count",
            Self::Sum => "sum",
            Self::Product => "product",
            Self::Min => "min",
            Self::Max => "max",
            Self::Last => "last",
        }
    }
}

/// The other side, where the statement is `REDUCER operator VALUE` or its mirror image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ComparedValue {
    /// With the reducer on the left.
    pub operator: Comparison,
    /// The bytes of the statement that hold the leading `let`s, with the last `:`.
    pub definitions: Range<usize>,
    /// The bytes that hold the value.
    pub value: Range<usize>,
}

impl Scan {
    /// Returns the scan `for variable in values: body`, in the basic dialect.
    #[must_use]
    pub fn of_range(variable: &str, values: RangeInclusive<i128>, body: Expression) -> Self {
        let variable = RangeVariable {
            name: variable.to_owned(),
            values: Values::Range {
                first: literal(*values.start()),
                end: literal(*values.end()),
                includes_end: true,
            },
            guard: None,
        };
        let header = Header { variables: vec![variable], filter: None, recurrence: None };
        Self::new(Dialect::Basic, Vec::new(), header, vec![values], Goal::Holds, body)
    }

    pub(crate) fn new(
        dialect: Dialect,
        constants: Vec<Expression>,
        header: Header,
        box_sides: Vec<RangeInclusive<i128>>,
        goal: Goal,
        body: Expression,
    ) -> Self {
        Self {
            dialect,
            constants,
            header,
            box_sides,
            hulls: 0,
            goal,
            search: None,
            body,
            has_fractions: false,
            running: None,
            compared: None,
        }
    }

    /// Returns the scan of a reducer without sides, or `None` if no scan has such a goal.
    pub(crate) fn of_reducer(
        constants: Vec<Expression>,
        reducer: Reducer,
        header: &Header,
        body: &Expression,
        dialect: Dialect,
    ) -> Option<Self> {
        let (goal, search) = match reducer {
            Reducer::Count => (Goal::Count, None),
            Reducer::Sum => (Goal::Sum, None),
            Reducer::Product => (Goal::Product, None),
            Reducer::Min => (Goal::Min, None),
            Reducer::Max => (Goal::Max, None),
            Reducer::Last => (Goal::Last, None),
            Reducer::First => (Goal::Holds, Some(Search::First)),
            Reducer::Exists => (Goal::Holds, Some(Search::Exists)),
            Reducer::All => (Goal::Holds, Some(Search::All)),
            Reducer::CountDistinct => return None,
        };
        let has_fractions = body.is_value()
            && (goal == Goal::Last
                || SlotSets::in_dialect(&constants, dialect).of_body(header, body) == NumberSet::Reals);
        let mut body = body.clone();
        if let Some(Search::First | Search::Exists) = search {
            body.formulas.push(LogicFormula::Not(u32::try_from(body.formulas.len()).ok()?.checked_sub(1)?));
        }
        Some(Self {
            search,
            has_fractions,
            ..Self::new(dialect, constants, header.clone(), Vec::new(), goal, body)
        })
    }

    /// Returns the scan that finds the points that pass the filter. The filter must read no running sum.
    #[must_use]
    pub fn filter_alone(&self) -> Option<Self> {
        let filter = self.header.filter.as_ref()?;
        let scope = self.constants.len() + self.header.variables.len();
        let filter = self.without_running_sums(filter, scope)?;
        let header = Header { variables: self.header.variables.clone(), filter: None, recurrence: None };
        Some(Self::new(
            self.dialect,
            self.constants.clone(),
            header,
            self.box_sides.clone(),
            Goal::Find,
            filter,
        ))
    }

    /// Returns the word with which the statement or its reducer begins.
    #[must_use]
    pub fn form(&self) -> &'static str {
        match self.search {
            None => self.goal.name(),
            Some(Search::First) => Reducer::First.name(),
            Some(Search::Exists) => Reducer::Exists.name(),
            Some(Search::All) => Reducer::All.name(),
        }
    }

    #[must_use]
    pub fn passes(&self) -> Passes {
        match &self.running {
            _ if self.carried_count() == 0 => Passes::Independent,
            Some(running) if running.has_integer_terms() => Passes::RunningSums,
            _ => Passes::InOrder,
        }
    }

    /// Returns the number of values that pass from one position to the next. Running sums of a later variable than the
    /// first start anew at each position.
    #[must_use]
    pub fn carried_count(&self) -> usize {
        match (&self.header.recurrence, &self.running) {
            (Some(recurrence), _) => recurrence.starts.len(),
            (None, Some(running)) if running.variable == 0 && running.is_carried => running.sums.len(),
            (None, _) => 0,
        }
    }

    /// Returns whether the body is a term that is an integer wherever it has a value.
    #[must_use]
    pub fn has_integer_terms(&self) -> bool {
        self.body.is_value() && !self.has_fractions
    }

    /// Returns whether the points come in ascending order, each once. Digits and lists need not.
    #[must_use]
    pub fn is_ascending(&self) -> bool {
        let is_unordered = |values: &Values| matches!(values, Values::Digits { .. } | Values::List(_));
        !self.header.variables.iter().any(|variable| is_unordered(&variable.values))
    }

    /// Returns whether points depend on earlier ones, or terms must be combined in order.
    #[must_use]
    pub fn is_ordered(&self) -> bool {
        self.header.recurrence.is_some() || self.running.is_some() || self.has_fractions
    }

    /// Returns whether the points may be evaluated in any order, and their results combined in any order.
    #[must_use]
    pub fn is_pointwise(&self) -> bool {
        !self.is_ordered() && self.is_ascending()
    }

    /// Returns whether each position is a point that the header reaches.
    #[must_use]
    pub fn is_plain_box(&self) -> bool {
        self.plain_sides() == self.header.variables.len()
    }

    /// Returns the number of first sides all of whose values the header reaches. They are no hulls, and have no guard.
    #[must_use]
    pub fn plain_sides(&self) -> usize {
        let variables = self.header.variables.iter().take(self.box_sides.len().saturating_sub(self.hulls));
        variables.take_while(|variable| variable.guard.is_none()).count()
    }

    /// Returns the constants, the bounds, the filter and the body.
    pub(crate) fn parts(&self) -> Vec<&Expression> {
        self.constants.iter().chain(self.header.parts()).chain([&self.body]).collect()
    }

    /// Returns all expressions in the scan, at any depth, but not the terms of its running sums.
    #[must_use]
    pub fn expressions(&self) -> Vec<&Expression> {
        with_inner(self.parts())
    }

    /// Returns whether the scan tests a number for primality, or may take a modular power.
    #[must_use]
    pub fn has_tests_or_powers(&self) -> bool {
        let is_test = |formula: &LogicFormula| matches!(formula, LogicFormula::IsPrime(_));
        let is_test_or_power = |step: &PostfixStep| match step {
            PostfixStep::Call(Function::NextPrime | Function::PreviousPrime | Function::PowMod) => true,
            PostfixStep::Form(form) => matches!(**form, Form::Remainder { .. }),
            _ => false,
        };
        self.expressions().into_iter().any(|expression| {
            expression.formulas().iter().any(is_test) || expression.steps().iter().any(is_test_or_power)
        })
    }

    /// Returns the number of positions, which is at least 1, or `None` if it is 2^128 or more.
    #[must_use]
    pub fn positions(&self) -> Option<u128> {
        self.box_sides.iter().try_fold(1_u128, |product, side| {
            product.checked_mul(side.end().abs_diff(*side.start()).checked_add(1)?)
        })
    }

    /// Returns the number of points if the text gives constant bounds to all variables.
    #[must_use]
    pub fn constant_points(&self) -> Option<u128> {
        let box_sides = box_sides(&self.header, &fold_constants(&self.constants));
        let is_complete = box_sides.len() == self.header.variables.len();
        Self { box_sides, ..self.clone() }.positions().filter(|_| is_complete)
    }

    /// Returns the first position whose points may begin with `values`, or `None` if those lie outside the box.
    #[must_use]
    pub fn first_position_with(&self, values: &[i128]) -> Option<u128> {
        self.box_sides.iter().enumerate().try_fold(0_u128, |position, (index, side)| {
            let value = values.get(index).unwrap_or(side.start());
            let length = side.end().abs_diff(*side.start()).checked_add(1)?;
            let offset = side.contains(value).then(|| value.abs_diff(*side.start()))?;
            position.checked_mul(length)?.checked_add(offset)
        })
    }

    /// Returns the values of the leading variables at `position`.
    #[must_use]
    pub fn point_at(&self, mut position: u128) -> Vec<i128> {
        let mut point = vec![0; self.box_sides.len()];
        for (value, side) in point.iter_mut().zip(&self.box_sides).rev() {
            let length = side.end().abs_diff(*side.start()).saturating_add(1);
            *value = side.start().wrapping_add_unsigned(position % length);
            position /= length;
        }
        point
    }

    /// The inverse of [`Scan::point_at`]. Returns `None` if the point is not in the box.
    #[must_use]
    pub fn position_of(&self, point: &[i128]) -> Option<u128> {
        self.first_position_with(point.get(..self.box_sides.len())?)
    }
}

pub(crate) fn literal(value: i128) -> Expression {
    let number = Number { digits: value.unsigned_abs().to_string(), exponent: 0 };
    let mut steps = vec![PostfixStep::Number(Box::new(number))];
    steps.extend((value < 0).then_some(PostfixStep::Negate));
    Expression { steps, formulas: Vec::new() }
}

/// Returns the values of the leading variables whose ranges are constant and not empty. `known` has the values of the
/// leading `let`s.
pub(crate) fn box_sides(header: &Header, known: &[Folded]) -> Vec<RangeInclusive<i128>> {
    header.variables.iter().map_while(|variable| ConstantBounds::of(variable, known)?.values()).collect()
}
