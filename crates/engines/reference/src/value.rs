//! Defines the numbers of the reference, and their order.

use std::{cmp::Ordering, fmt};

use analysis::{Complex, Interval, IntervalSign};
use rug::{Integer, Rational};

use crate::work::{Result, Stop};

/// A longer exact number is shown by its leading digits.
const SHOWN_BITS_MAX: u64 = 256;
const SHOWN_DIGITS: usize = 30;

#[derive(Debug, Clone)]
pub enum Value {
    Integer(Integer),
    /// Never an integer.
    Fraction(Rational),
    /// A real or a complex number, of which only bounds are known.
    Enclosed(Box<Complex>),
}

impl From<Integer> for Value {
    fn from(integer: Integer) -> Self {
        Self::Integer(integer)
    }
}

impl From<Rational> for Value {
    fn from(number: Rational) -> Self {
        if number.is_integer() { Self::Integer(number.into_numer_denom().0) } else { Self::Fraction(number) }
    }
}

impl From<Interval> for Value {
    fn from(interval: Interval) -> Self {
        Self::Enclosed(Box::new(interval.into()))
    }
}

impl Value {
    pub fn of(integer: impl Into<Integer>) -> Self {
        Self::Integer(integer.into())
    }

    /// An enclosed number may be an integer, so it is unsettled.
    pub(crate) fn integer(&self) -> Result<&Integer> {
        match self {
            Self::Integer(integer) => Ok(integer),
            Self::Fraction(_) => Err(Stop::Undefined),
            Self::Enclosed(_) => Err(Stop::Unsettled),
        }
    }

    pub(crate) fn exact(&self) -> Result<Rational> {
        match self {
            Self::Integer(integer) => Ok(integer.into()),
            Self::Fraction(fraction) => Ok(fraction.clone()),
            Self::Enclosed(_) => Err(Stop::Unsettled),
        }
    }

    pub fn is_exact(&self) -> bool {
        !matches!(self, Self::Enclosed(_))
    }

    pub(crate) fn is_real(&self) -> bool {
        !matches!(self, Self::Enclosed(bounds) if bounds.im.is_some())
    }

    pub(crate) fn bits(&self) -> u64 {
        match self {
            Self::Integer(integer) => integer.significant_bits().into(),
            Self::Fraction(fraction) => {
                u64::from(fraction.numer().significant_bits())
                    + u64::from(fraction.denom().significant_bits())
            }
            Self::Enclosed(bounds) => bounds.bits().into(),
        }
    }

    /// Returns bounds on the number, with this precision if it is exact.
    pub fn bounds(&self, precision_bits: u32) -> Complex {
        match self {
            Self::Integer(integer) => Interval::of_rational(precision_bits, &integer.into()).into(),
            Self::Fraction(fraction) => Interval::of_rational(precision_bits, fraction).into(),
            Self::Enclosed(bounds) => (**bounds).clone(),
        }
    }

    /// Returns whether the two numbers are proven to differ.
    pub fn differs_from(&self, other: &Self) -> bool {
        let Some(bits) = self.precision_with(other) else { return self.order(other) != Ok(Ordering::Equal) };
        let difference = self.bounds(bits) - other.bounds(bits);
        [difference.imaginary_part(), difference.re]
            .iter()
            .any(|part| part.sign() != IntervalSign::AroundZero)
    }

    pub(crate) fn order(&self, other: &Self) -> Result<Ordering> {
        if let (Self::Integer(left), Self::Integer(right)) = (self, other) {
            return Ok(left.cmp(right));
        }
        let Some(bits) = self.precision_with(other) else { return Ok(self.exact()?.cmp(&other.exact()?)) };
        match (self.bounds(bits).re - other.bounds(bits).re).sign() {
            IntervalSign::Negative if self.is_real() && other.is_real() => Ok(Ordering::Less),
            IntervalSign::Positive if self.is_real() && other.is_real() => Ok(Ordering::Greater),
            _ => Err(Stop::Unsettled),
        }
    }

    /// Returns the higher precision of the two, or `None` if both are exact.
    fn precision_with(&self, other: &Self) -> Option<u32> {
        let precision =
            |value: &Self| if let Self::Enclosed(bounds) = value { Some(bounds.bits()) } else { None };
        precision(self).max(precision(other))
    }

    pub(crate) fn floor(&self) -> Result<Integer> {
        match self {
            Self::Integer(integer) => Ok(integer.clone()),
            Self::Fraction(fraction) => Ok(fraction.floor_ref().into()),
            Self::Enclosed(bounds) if self.is_real() && bounds.re.is_within_bits(bounds.bits()) => {
                bounds.re.floor().ok_or(Stop::Unsettled)
            }
            Self::Enclosed(_) => Err(Stop::Unsettled),
        }
    }

    pub(crate) fn negated(self) -> Self {
        match self {
            Self::Integer(integer) => Self::Integer(-integer),
            Self::Fraction(fraction) => Self::Fraction(-fraction),
            Self::Enclosed(bounds) => Self::Enclosed(Box::new(-*bounds)),
        }
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Integer(integer) if self.bits() <= SHOWN_BITS_MAX => integer.fmt(f),
            Self::Fraction(fraction) if self.bits() <= SHOWN_BITS_MAX => fraction.fmt(f),
            _ => {
                let Complex { re, im } = self.bounds(128);
                write!(f, "about {:.SHOWN_DIGITS$}", re.low)?;
                im.map_or(Ok(()), |im| write!(f, " + {:.SHOWN_DIGITS$}*i", im.low))
            }
        }
    }
}
