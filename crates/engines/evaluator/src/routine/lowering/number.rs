//! Defines the values of a translation: integers, fractions and real numbers.

use rug::{Integer, Rational};

use crate::{
    routine::{
        bounds::IntegerBounds,
        builder::{Bounded, RoutineBuilder},
        polynomial::PendingPolynomial,
    },
    values::{closed::ClosedValue, work_bounds::ExactSize},
};

#[derive(Debug, Clone)]
pub(super) enum Number {
    /// An integer, or a boolean as 0 or 1.
    Integer(Bounded),
    /// A division of two integers that has no instruction yet. It must be used exactly once, so no variable may hold it.
    Quotient(Bounded, Bounded),
    Fraction(Fraction),
    Real(Real),
}

/// What a routine assumes about values that may be fractions. Each variant settles points that the previous one defers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Expectation {
    /// A quotient that takes part in further integer arithmetic is an integer.
    Whole,
    /// Numerators and denominators fit their registers.
    Short,
    /// Long sums, products and powers need balls.
    Long,
}

/// An operand within a term.
pub(super) enum StackEntry {
    Integer(PendingPolynomial),
    Other(Number),
}

impl From<Number> for StackEntry {
    fn from(number: Number) -> Self {
        if let Number::Integer(integer) = number {
            Self::Integer(integer.into())
        } else {
            Self::Other(number)
        }
    }
}

impl StackEntry {
    pub(super) fn bounds(&self) -> Option<&IntegerBounds> {
        if let Self::Integer(integer) = self { Some(&integer.bounds) } else { None }
    }

    pub(super) fn into_polynomial(self) -> Option<PendingPolynomial> {
        if let Self::Integer(integer) = self { Some(integer) } else { None }
    }

    pub(super) fn into_number(self, builder: &mut RoutineBuilder) -> Option<Number> {
        match self {
            Self::Integer(integer) => integer.value(builder).map(Number::Integer),
            Self::Other(number) => Some(number),
        }
    }
}

impl From<Bounded> for Number {
    fn from(integer: Bounded) -> Self {
        Self::Integer(integer)
    }
}

impl Number {
    pub(super) fn is_real(&self) -> bool {
        matches!(self, Self::Real(_))
    }

    /// Returns the bit length of an integer. Returns 0 for other numbers, whose operations count their work themselves.
    pub(super) fn integer_bits(&self) -> u32 {
        if let Self::Integer(integer) = self { integer.bounds.bits() } else { 0 }
    }

    pub(super) fn as_constant(&self) -> Option<Rational> {
        match self {
            Self::Integer(integer) => integer.as_constant().map(Rational::from),
            Self::Fraction(Fraction { numerator, denominator }) => {
                Some(Rational::from((numerator.as_constant()?, denominator.as_constant()?)))
            }
            Self::Quotient(..) | Self::Real(_) => None,
        }
    }

    pub(super) fn as_closed(&self) -> Option<ClosedValue> {
        if let Self::Real(real) = self {
            real.closed.clone()
        } else {
            self.as_constant().map(ClosedValue::from)
        }
    }

    /// Returns the registers and constants that make up the number.
    pub(super) fn parts(&self) -> Vec<&Bounded> {
        match self {
            Self::Integer(part) | Self::Real(Real { ball: part, .. }) => vec![part],
            Self::Quotient(numerator, denominator) | Self::Fraction(Fraction { numerator, denominator }) => {
                vec![numerator, denominator]
            }
        }
    }

    pub(super) fn parts_mut(&mut self) -> Vec<&mut Bounded> {
        match self {
            Self::Integer(part) | Self::Real(Real { ball: part, .. }) => vec![part],
            Self::Quotient(numerator, denominator) | Self::Fraction(Fraction { numerator, denominator }) => {
                vec![numerator, denominator]
            }
        }
    }
}

/// A fraction, which need not be in lowest terms.
#[derive(Debug, Clone)]
pub(super) struct Fraction {
    pub(super) numerator: Bounded,
    /// Positive.
    pub(super) denominator: Bounded,
}

impl Fraction {
    pub(super) fn whole(numerator: Bounded) -> Self {
        Self { numerator, denominator: Bounded::constant(1) }
    }

    pub(super) fn size(&self) -> ExactSize {
        let denominator = Integer::from(&self.denominator.bounds.max - 1).significant_bits();
        ExactSize { numerator: self.numerator.bounds.bits().into(), denominator: denominator.into() }
    }
}

#[derive(Debug, Clone)]
pub(super) struct Real {
    /// Holds the [bits](crate::ball::Ball::to_bits) of a valid ball.
    pub(super) ball: Bounded,
    /// A bound on the value's size at the points where exact arithmetic keeps it exact. `None` if it is never exact.
    pub(super) exact: Option<ExactSize>,
    /// Whether the value is exact at every point.
    pub(super) is_rational: bool,
    /// The work for one enclosure of the value. The first enclosure is already counted.
    pub(super) code_units: u64,
    pub(super) closed: Option<ClosedValue>,
}

impl Real {
    /// Returns a value that is never exact.
    pub(super) fn enclosed(ball: Bounded, code_units: u64) -> Self {
        Self { ball, exact: None, is_rational: false, code_units, closed: None }
    }

    /// Returns a value that is exact at every point.
    pub(super) fn rational(ball: Bounded, size: ExactSize) -> Self {
        Self { ball, exact: Some(size), is_rational: true, code_units: 0, closed: None }
    }

    /// Describes a value that `ball` holds, and that may be either `self` or `other`.
    pub(super) fn or(&self, other: &Self, ball: Bounded) -> Self {
        Self {
            ball,
            exact: self.exact.into_iter().chain(other.exact).reduce(ExactSize::hull),
            is_rational: self.is_rational && other.is_rational,
            code_units: self.code_units.max(other.code_units),
            closed: None,
        }
    }
}
