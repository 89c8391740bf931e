//! Defines a formula: a list of operations, each of which uses earlier ones. Equal terms share one node.
//!
//! There are few operations, because each needs a rule for points, for complex neighbourhoods and for tails. `language`
//! writes the other functions in terms of them.

mod builder;
mod closed_forms;
mod factors;
mod gamma;
mod history;
mod language;
mod library;

use expression::{Comparison, Function, NamedConstant};
use rug::Rational;

pub use self::builder::Builder;
pub(crate) use self::factors::Factor;
pub(crate) use self::library::failure_of_call;
use crate::special::Special;

/// A node of a [`Builder`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Term(pub(crate) usize);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Op {
    Exact(Rational),
    Constant(NamedConstant),
    /// A real number that the host encloses.
    Input(usize),
    /// A finished formula has at most one variable.
    Variable {
        number: usize,
        is_integer: bool,
    },
    Negate,
    Add,
    Subtract,
    Multiply,
    Divide,
    IntegerPower(i32),
    /// Takes the base and the exponent, and the logarithm of a constant base.
    Power,
    Sqrt,
    Exp,
    Ln,
    Sin,
    Cos,
    Atan,
    Erf,
    Re,
    Conj,
    /// Like the next three, takes only real operands.
    Abs,
    Floor,
    /// The builder adds the difference as a third operand, so that cancellation in it is seen.
    Min,
    /// 1 if the operand compares so with zero, and else 0.
    Step(Comparison),
    /// The second operand where the first is 1, and the third where it is 0. The other one need not be defined there.
    Select,
    Special(Special),
    /// A function of integers, which the host computes.
    OfIntegers(Function),
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Node {
    pub(crate) op: Op,
    pub(crate) operands: Vec<usize>,
    /// Whether the term is real by its form. Its roots, powers and logarithms then refuse negative numbers.
    pub(crate) is_real: bool,
    /// Whether the term is known to be an integer wherever it has a value.
    pub(crate) is_integer: bool,
    /// Whether the term depends on a variable.
    pub(crate) varies: bool,
}

/// The last node is the value, and depends on all others.
#[derive(Debug, Clone)]
pub(crate) struct Formula {
    pub(crate) nodes: Vec<Node>,
}

impl Formula {
    pub(crate) fn is_real(&self) -> bool {
        self.nodes.last().is_some_and(|node| node.is_real)
    }
}
