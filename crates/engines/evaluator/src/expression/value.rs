//! Defines the values that an evaluation holds.

use std::borrow::Cow;

use rug::{Integer, Rational};

use super::{
    enclosed::EnclosedTerm,
    work::{bits, linear_units},
};
use crate::words::WIDE_BITS_MAX;

#[derive(Debug, Clone)]
pub(super) enum TermValue {
    Exact(Rational),
    Enclosed(EnclosedTerm),
}

impl TermValue {
    pub(super) fn exact(&self) -> Option<&Rational> {
        match self {
            Self::Exact(value) => Some(value),
            Self::Enclosed(_) => None,
        }
    }

    /// Returns whether the value is enclosed, and has passed through a variable or a loop.
    pub(super) fn is_shared(&self) -> bool {
        matches!(self, Self::Enclosed(term) if term.depth() > 0)
    }
}

/// An operand or the value of a variable.
#[derive(Debug, Clone)]
pub(super) enum StackValue {
    /// Every exact integer that fits is held this way, without an allocation.
    Word(i128),
    General(TermValue),
}

impl StackValue {
    /// Returns whether the value is exact, and no integer.
    pub(super) fn is_fraction(&self) -> bool {
        matches!(self, Self::General(TermValue::Exact(value)) if !value.is_integer())
    }

    pub(super) fn into_term(self) -> TermValue {
        match self {
            Self::Word(word) => TermValue::Exact(word.into()),
            Self::General(value) => value,
        }
    }

    /// Returns `None` for a fraction and for an enclosed value.
    pub(super) fn integer(&self) -> Option<Cow<'_, Integer>> {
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
    pub(super) fn is_wide(&self) -> bool {
        match self {
            Self::Word(_) => true,
            Self::General(TermValue::Exact(value)) => {
                value.is_integer() && value.numer().significant_bits() <= WIDE_BITS_MAX
            }
            Self::General(TermValue::Enclosed(_)) => false,
        }
    }

    /// Returns the size of the memory that the value owns.
    pub(super) fn held_bits(&self) -> u64 {
        match self {
            Self::Word(_) => 0,
            Self::General(TermValue::Exact(value)) => bits(value),
            Self::General(TermValue::Enclosed(term)) => term.held_bits(),
        }
    }

    /// Returns the cost of a copy, beyond that of a step.
    pub(super) fn copy_units(&self) -> u64 {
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

impl From<TermValue> for StackValue {
    fn from(value: TermValue) -> Self {
        match value {
            TermValue::Exact(value) => value.into(),
            TermValue::Enclosed(term) => term.into(),
        }
    }
}

/// Returns the bit length of the magnitude.
pub(super) fn word_bits(word: i128) -> u32 {
    i128::BITS - word.unsigned_abs().leading_zeros()
}
