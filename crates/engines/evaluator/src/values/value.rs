//! Defines the values that an evaluation holds.

use std::borrow::Cow;

use expression::NamedConstant;
use rug::{Integer, Rational};

use crate::{
    budget::work::{EvalStop, bits, linear_units},
    reals::enclosed::{EnclosedStep, EnclosedTerm},
    words::WIDE_BITS_MAX,
};

#[derive(Debug, Clone)]
pub(crate) enum TermValue {
    Exact(Rational),
    Enclosed(EnclosedTerm),
    /// The expression decides whether a value is complex. Its imaginary part may be zero.
    Complex(Box<ComplexValue>),
}

/// Neither part is complex.
#[derive(Debug, Clone)]
pub(crate) struct ComplexValue {
    pub(crate) re: TermValue,
    pub(crate) im: TermValue,
}

impl TermValue {
    /// Returns the value if it is exact and real.
    pub(crate) fn exact(&self) -> Option<&Rational> {
        match self {
            Self::Exact(value) => Some(value),
            Self::Enclosed(_) | Self::Complex(_) => None,
        }
    }

    /// Returns the real part, and then the imaginary part of a complex value.
    pub(crate) fn parts(&self) -> impl Iterator<Item = &Self> {
        let parts = if let Self::Complex(parts) = self {
            [Some(&parts.re), Some(&parts.im)]
        } else {
            [Some(self), None]
        };
        parts.into_iter().flatten()
    }

    pub(crate) fn into_parts(self) -> ComplexValue {
        match self {
            Self::Complex(parts) => *parts,
            re => ComplexValue { re, im: Self::Exact(Rational::new()) },
        }
    }

    pub(crate) fn is_complex(&self) -> bool {
        matches!(self, Self::Complex(_))
    }

    pub(crate) fn is_exact(&self) -> bool {
        self.parts().all(|part| part.exact().is_some())
    }

    /// Returns whether the value is exact, and zero.
    pub(crate) fn is_zero(&self) -> bool {
        self.parts().all(|part| part.exact().is_some_and(Rational::is_zero))
    }

    pub(crate) fn has_limit(&self) -> bool {
        self.parts().any(|part| matches!(part, Self::Enclosed(term) if term.has_limit()))
    }

    pub(crate) fn negated(self) -> Self {
        match self {
            Self::Exact(value) => Self::Exact(-value),
            Self::Enclosed(term) => Self::Enclosed(term.then(EnclosedStep::Negate)),
            Self::Complex(parts) => {
                Self::Complex(Box::new(ComplexValue { re: parts.re.negated(), im: parts.im.negated() }))
            }
        }
    }

    pub(super) fn conjugate(self) -> Self {
        let Self::Complex(parts) = self else { return self };
        Self::Complex(Box::new(ComplexValue { re: parts.re, im: parts.im.negated() }))
    }

    /// Replaces the code of each enclosed part.
    pub(crate) fn map_enclosed(
        self,
        map: &mut dyn FnMut(EnclosedTerm) -> Result<EnclosedTerm, EvalStop>,
    ) -> Result<Self, EvalStop> {
        Ok(match self {
            Self::Exact(_) => self,
            Self::Enclosed(term) => Self::Enclosed(map(term)?),
            Self::Complex(parts) => Self::Complex(Box::new(ComplexValue {
                re: parts.re.map_enclosed(map)?,
                im: parts.im.map_enclosed(map)?,
            })),
        })
    }

    fn held_bits(&self) -> u64 {
        match self {
            Self::Exact(value) => bits(value),
            Self::Enclosed(term) => term.held_bits(),
            Self::Complex(parts) => parts.re.held_bits() + parts.im.held_bits(),
        }
    }

    /// Returns whether the value is enclosed, and has passed through a variable or a loop.
    pub(crate) fn is_shared(&self) -> bool {
        matches!(self, Self::Enclosed(term) if term.depth() > 0)
    }
}

/// An operand or the value of a variable.
#[derive(Debug, Clone)]
pub(crate) enum StackValue {
    /// Every exact integer that fits is held this way, without an allocation.
    Word(i128),
    General(TermValue),
}

impl StackValue {
    /// Returns whether the value is exact, real and not an integer.
    pub(crate) fn is_fraction(&self) -> bool {
        matches!(self, Self::General(TermValue::Exact(value)) if !value.is_integer())
    }

    pub(crate) fn is_complex(&self) -> bool {
        matches!(self, Self::General(TermValue::Complex(_)))
    }

    pub(crate) fn into_term(self) -> TermValue {
        match self {
            Self::Word(word) => TermValue::Exact(word.into()),
            Self::General(value) => value,
        }
    }

    /// Returns `None` for a fraction and for an enclosed value.
    pub(crate) fn integer(&self) -> Option<Cow<'_, Integer>> {
        match self {
            Self::Word(word) => Some(Cow::Owned((*word).into())),
            Self::General(TermValue::Exact(value)) if value.is_integer() => {
                Some(Cow::Borrowed(value.numer()))
            }
            Self::General(_) => None,
        }
    }

    /// Like [`Self::integer`], without a copy.
    pub(super) fn into_integer(self) -> Option<Integer> {
        match self.into_term() {
            TermValue::Exact(value) if value.is_integer() => Some(value.into_numer_denom().0),
            _ => None,
        }
    }

    /// Returns whether this is an integer of at most [`WIDE_BITS_MAX`] bits.
    pub(crate) fn is_wide(&self) -> bool {
        match self {
            Self::Word(_) => true,
            Self::General(TermValue::Exact(value)) => {
                value.is_integer() && value.numer().significant_bits() <= WIDE_BITS_MAX
            }
            Self::General(_) => false,
        }
    }

    /// Returns the size of the memory that the value owns.
    pub(crate) fn held_bits(&self) -> u64 {
        match self {
            Self::Word(_) => 0,
            Self::General(value) => value.held_bits(),
        }
    }

    /// Returns the cost of a copy, beyond that of a step.
    pub(crate) fn copy_units(&self) -> u64 {
        /// Covers the allocations.
        const COPY_UNITS: u64 = 40;
        if matches!(self, Self::Word(_)) { 0 } else { COPY_UNITS + linear_units(self.held_bits()) }
    }
}

impl From<Rational> for StackValue {
    fn from(value: Rational) -> Self {
        match value.numer().to_i128() {
            Some(word) if value.is_integer() => Self::Word(word),
            _ => Self::General(TermValue::Exact(value)),
        }
    }
}

impl From<Integer> for StackValue {
    fn from(value: Integer) -> Self {
        value.to_i128().map_or_else(|| Self::General(TermValue::Exact(value.into())), Self::Word)
    }
}

impl From<EnclosedTerm> for StackValue {
    fn from(term: EnclosedTerm) -> Self {
        Self::General(TermValue::Enclosed(term))
    }
}

impl From<ComplexValue> for StackValue {
    fn from(parts: ComplexValue) -> Self {
        Self::General(TermValue::Complex(Box::new(parts)))
    }
}

impl From<NamedConstant> for StackValue {
    fn from(constant: NamedConstant) -> Self {
        if constant == NamedConstant::ImaginaryUnit {
            return ComplexValue { re: TermValue::Exact(0.into()), im: TermValue::Exact(1.into()) }.into();
        }
        EnclosedTerm::new(EnclosedStep::Constant(constant)).into()
    }
}

impl From<TermValue> for StackValue {
    fn from(value: TermValue) -> Self {
        match value {
            TermValue::Exact(value) => value.into(),
            value => Self::General(value),
        }
    }
}

/// Returns the bit length of the magnitude.
pub(crate) fn word_bits(word: i128) -> u32 {
    word.unsigned_abs().bit_width()
}
