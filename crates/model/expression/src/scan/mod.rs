//! Describes a statement that a cluster shares: a `for`, a `find`, or an integer reducer at the top.
//!
//! A *point* is a value for each variable of the header. The leading variables whose bounds are constant span a box,
//! and a *position* is the index of a point of that box, in the order of the statement. Tasks and blocks are ranges of
//! positions. All values of the remaining variables belong to the position of the leading ones.

mod gate;
mod integral;
mod kernel;
mod sharing;
mod sieving;

use std::ops::{Range, RangeInclusive};

pub(crate) use self::sharing::PlainStatement;
pub use self::{gate::Gate, sieving::Sieving};
use crate::{
    Comparison, Expression, Header, Number, PostfixStep, RangeVariable, Values,
    folding::{ConstantBounds, Folded},
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scan {
    /// The values of the `let`s in front of the statement. They take the first slots, and the variables follow.
    pub constants: Vec<Expression>,
    pub header: Header,
    /// The values of the leading variables with constant bounds. It may be empty, but none of its ranges is.
    pub box_sides: Vec<RangeInclusive<i128>>,
    pub goal: Goal,
    /// Boolean, or an integer wherever it has a value: see [`Goal`].
    pub body: Expression,
    pub compared: Option<ComparedValue>,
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
    /// Returns the scan `for variable in values: body`.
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
        Self {
            constants: Vec::new(),
            header: Header { variables: vec![variable], filter: None, recurrence: None },
            box_sides: vec![values],
            goal: Goal::Holds,
            body,
            compared: None,
        }
    }

    /// Returns the constants, the bounds, the filter and the body.
    pub(crate) fn parts(&self) -> Vec<&Expression> {
        self.constants.iter().chain(self.header.parts()).chain([&self.body]).collect()
    }

    /// Returns the number of positions, which is at least 1, or `None` if it is 2^128 or more.
    #[must_use]
    pub fn positions(&self) -> Option<u128> {
        self.box_sides.iter().try_fold(1_u128, |product, side| {
            product.checked_mul(side.end().abs_diff(*side.start()).checked_add(1)?)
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
}

fn literal(value: i128) -> Expression {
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
