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
    /// A boolean is one too.
    Integer(Bounded),
    /// One integer over another. No instruction has been appended, so it must be used once, and stands in no variable.
    Quotient(Bounded, Bounded),
    Fraction(Fraction),
    Real(Real),
}

/// What a routine expects of the values that may be fractions. Each kind serves points that the one before it defers.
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

    /// Returns the size of an integer, and 0 for a number that counts its own work.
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

    /// Returns the registers and constants of which it consists.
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

/// It need not be in lowest terms.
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
    /// Its size wherever exact arithmetic keeps it exact. `None` if that is nowhere.
    pub(super) exact: Option<ExactSize>,
    /// Whether that is everywhere.
    pub(super) is_rational: bool,
    /// The work for enclosing it. That has been counted once.
    pub(super) code_units: u64,
    pub(super) closed: Option<ClosedValue>,
}

impl Real {
    /// A value that is exact nowhere.
    pub(super) fn enclosed(ball: Bounded, code_units: u64) -> Self {
        Self { ball, exact: None, is_rational: false, code_units, closed: None }
    }

    /// A value that is exact everywhere.
    pub(super) fn rational(ball: Bounded, size: ExactSize) -> Self {
        Self { ball, exact: Some(size), is_rational: true, code_units: 0, closed: None }
    }

    /// Returns a value in `ball` that is one of these two.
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
