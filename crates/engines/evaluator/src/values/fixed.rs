//! Defines the values that outlive the evaluation of one point: terms, running sums, and the variables of a `with`.
//!
//! Such a value is exact, or an enclosure that no longer narrows. Encoding it as a [`ScanValue`] loses nothing, so a scan
//! gets the same results when it resumes from a checkpoint, a block or a task.

use std::borrow::Cow;

use analysis::Interval;
use job::expressions::{RefusalKind, ScanValue, SignedBytes, Words};
use rug::{Float, Integer, Rational, float::Round, integer::Order, ops::DivRounding};

use super::{
    quick::WordFraction,
    term::Arithmetic,
    value::{StackValue, TermValue},
};
use crate::{
    ball::Ball,
    budget::work::{EvalStop, bits, malformed, refuse},
    reals::enclosed::{EnclosedStep, EnclosedTerm, PRECISION_BITS_FIRST},
};

/// A value with a larger binary exponent stays an enclosure, because its exact form would be too long.
const EXACT_EXPONENT_MAX: u32 = 1 << 20;
/// The checksum of a term has this many bits after the point.
const CHECKSUM_FRACTION_BITS: u32 = 32;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum FixedValue {
    /// Every exact integer that fits is held this way.
    Word(i128),
    Exact(Rational),
    Between(Ends),
}

/// The interval from `low * 2^exponent` to `high * 2^exponent`. `low` is less than `high`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Ends {
    low: Integer,
    high: Integer,
    exponent: i32,
}

pub(crate) fn to_bytes(value: &Integer) -> SignedBytes {
    SignedBytes { is_negative: *value < 0, magnitude: value.to_digits(Order::Lsf) }
}

pub(crate) fn from_bytes(value: &SignedBytes) -> Integer {
    let magnitude = Integer::from_digits(&value.magnitude, Order::Lsf);
    if value.is_negative { -magnitude } else { magnitude }
}

/// Returns the interval from `low / denominator` to `high / denominator`.
pub(crate) fn fraction_between(low: &Integer, high: &Integer, denominator: &Integer) -> ScanValue {
    let width = Integer::from(high - low);
    ScanValue { low: to_bytes(low), width: to_bytes(&width), denominator: to_bytes(denominator), exponent: 0 }
}

impl From<Rational> for FixedValue {
    fn from(value: Rational) -> Self {
        value.numer().to_i128().filter(|_| value.is_integer()).map_or(Self::Exact(value), Self::Word)
    }
}

impl FixedValue {
    /// Keeps an exact value, and encloses any other with 28 digits more than are compared.
    pub(crate) fn of(arithmetic: &mut Arithmetic<'_>, value: StackValue) -> Result<Self, EvalStop> {
        match value {
            StackValue::Word(word) => Ok(Self::Word(word)),
            StackValue::General(TermValue::Exact(value)) => Ok(value.into()),
            StackValue::General(TermValue::Complex(_)) => {
                Err(refuse(RefusalKind::Type, Words::ComplexShared))
            }
            StackValue::General(TermValue::Enclosed(term)) => {
                match arithmetic.sharing.fix(&mut arithmetic.work, &term)?.steps() {
                    [EnclosedStep::Fixed(interval)] => Ok(Self::of_interval(interval)),
                    _ => Err(malformed()),
                }
            }
        }
    }

    /// Rounds both ends outwards to the last place of the larger one.
    fn of_interval(interval: &Interval) -> Self {
        let largest = interval.low.get_exp().max(interval.high.get_exp()).unwrap_or(0);
        let exponent = largest.saturating_sub_unsigned(interval.bits());
        let rounded = |end: &Float, direction| {
            let (mantissa, own) =
                end.to_integer_exp().filter(|_| !end.is_zero()).unwrap_or((Integer::new(), exponent));
            shifted(mantissa, i64::from(own) - i64::from(exponent), direction)
        };
        Self::between(rounded(&interval.low, Round::Down), rounded(&interval.high, Round::Up), exponent)
    }

    fn between(low: Integer, high: Integer, exponent: i32) -> Self {
        if low != high {
            Self::Between(Ends { low, high, exponent })
        } else if exponent.unsigned_abs() <= EXACT_EXPONENT_MAX {
            (Rational::from(low) << exponent).into()
        } else {
            Self::Between(Ends { low, high: high + 1_u32, exponent })
        }
    }

    /// `value` must be well formed. An interval of fractions is rounded outwards to `precision_bits`.
    pub(crate) fn decoded(value: &ScanValue, precision_bits: u32) -> Self {
        let low = from_bytes(&value.low);
        let high = from_bytes(&value.width) + &low;
        let denominator = from_bytes(&value.denominator).max(Integer::from(1));
        let exponent = i32::try_from(value.exponent).unwrap_or(0);
        if denominator == 1 {
            return Self::between(low, high, exponent);
        }
        if value.is_exact() && exponent == 0 {
            return Rational::from((low, denominator)).into();
        }
        let extra = precision_bits + denominator.significant_bits();
        let low = (low << extra).div_floor(&denominator);
        let high = (high << extra).div_ceil(&denominator);
        Self::between(low, high, exponent.saturating_sub_unsigned(extra))
    }

    pub(crate) fn encoded(&self) -> ScanValue {
        match self {
            Self::Word(word) => ScanValue::of_integer(to_bytes(&(*word).into())),
            Self::Exact(value) => fraction_between(value.numer(), value.numer(), value.denom()),
            Self::Between(Ends { low, high, exponent }) => {
                ScanValue { exponent: (*exponent).into(), ..fraction_between(low, high, &Integer::from(1)) }
            }
        }
    }

    pub(crate) fn to_stack(&self) -> StackValue {
        match self {
            Self::Word(word) => StackValue::Word(*word),
            Self::Exact(value) => value.clone().into(),
            Self::Between(ends) => {
                let precision_bits = ends.low.significant_bits().max(ends.high.significant_bits()).max(2);
                EnclosedTerm::new(EnclosedStep::Fixed(Box::new(self.interval(precision_bits)))).into()
            }
        }
    }

    pub(crate) fn interval(&self, precision_bits: u32) -> Interval {
        match self {
            Self::Word(word) => Interval::of_rational(precision_bits, &(*word).into()),
            Self::Exact(value) => Interval::of_rational(precision_bits, value),
            Self::Between(Ends { low, high, exponent }) => {
                let end = |end: &Integer, direction| {
                    Float::with_val_round(precision_bits, end, direction).0 << *exponent
                };
                Interval { low: end(low, Round::Down), high: end(high, Round::Up) }
            }
        }
    }

    pub(crate) fn words(&self) -> Option<WordFraction> {
        match self {
            Self::Word(word) => Some(WordFraction { numerator: *word, denominator: 1 }),
            Self::Exact(value) => Some(WordFraction {
                numerator: value.numer().to_i128()?,
                denominator: value.denom().to_i128()?,
            }),
            Self::Between(_) => None,
        }
    }

    pub(crate) fn ball(&self) -> Option<Ball> {
        match self {
            Self::Word(word) => Ball::of_exact(&(*word).into()),
            _ => Ball::of_interval(&self.interval(PRECISION_BITS_FIRST)),
        }
    }

    /// Returns an enclosure of the value, or the exact value if `precision_bits` hold it.
    pub(crate) fn rounded(&self, precision_bits: u32) -> Self {
        Self::of_interval(&self.interval(precision_bits))
    }

    /// Widens an enclosure, so that it contains any other enclosure of the same value at about this precision.
    pub(crate) fn widened(self) -> Self {
        const MARGIN_BITS: u32 = 4;
        let Self::Between(Ends { low, high, exponent }) = self else { return self };
        let margin = Integer::from(&high - &low) << MARGIN_BITS;
        Self::Between(Ends { low: low - &margin, high: high + margin, exponent })
    }

    /// Returns whether `other` is the same exact value, or an enclosure within this one.
    pub(crate) fn contains(&self, other: &Self) -> bool {
        let (Self::Between(_), Self::Between(_)) = (self, other) else { return self == other };
        let precision_bits = u32::try_from(self.bits().max(other.bits())).unwrap_or(u32::MAX).max(2);
        let outer = self.interval(precision_bits);
        let inner = other.interval(precision_bits);
        outer.low <= inner.low && inner.high <= outer.high
    }

    pub(crate) fn is_exact(&self) -> bool {
        !matches!(self, Self::Between(_))
    }

    pub(crate) fn is_fraction(&self) -> bool {
        matches!(self, Self::Exact(value) if !value.is_integer())
    }

    #[inline]
    pub(crate) fn word(&self) -> Option<i128> {
        if let Self::Word(word) = self { Some(*word) } else { None }
    }

    fn exact(&self) -> Option<Cow<'_, Rational>> {
        match self {
            Self::Word(word) => Some(Cow::Owned((*word).into())),
            Self::Exact(value) => Some(Cow::Borrowed(value)),
            Self::Between(_) => None,
        }
    }

    /// Estimates the size of its allocations.
    pub(crate) fn owned_bytes(&self) -> usize {
        const OVERHEAD_BYTES: u64 = 64;
        if self.word().is_some() {
            0
        } else {
            usize::try_from(self.bits() / 8 + OVERHEAD_BYTES).unwrap_or(usize::MAX)
        }
    }

    /// Estimates the size of its encoding.
    pub(crate) fn bits(&self) -> u64 {
        match self {
            Self::Word(_) => i128::BITS.into(),
            Self::Exact(value) => bits(value),
            Self::Between(ends) => {
                u64::from(ends.low.significant_bits()) + u64::from(ends.high.significant_bits())
            }
        }
    }

    /// Returns a bound on the bits before the point.
    pub(crate) fn magnitude_bits(&self) -> u64 {
        match self {
            Self::Between(ends) => self.bits().saturating_add_signed(ends.exponent.into()),
            _ => self.bits(),
        }
    }

    /// Adds `other`. The sum is exact if both are, and otherwise has `precision_bits`.
    pub(crate) fn add(&mut self, other: &Self, precision_bits: u32) {
        if let (Self::Word(sum), Self::Word(word)) = (&mut *self, other)
            && let Some(total) = sum.checked_add(*word)
        {
            *sum = total;
            return;
        }
        *self = match (std::mem::replace(self, Self::Word(0)), other) {
            (Self::Word(sum), Self::Word(word)) => (Rational::from(sum) + word).into(),
            (Self::Word(sum), Self::Exact(value)) => Rational::from(value + sum).into(),
            (Self::Exact(sum), Self::Word(word)) => (sum + word).into(),
            (Self::Exact(sum), Self::Exact(value)) => (sum + value).into(),
            (sum, _) => Self::of_interval(&sum.interval(precision_bits).sum(&other.interval(precision_bits))),
        };
    }

    /// Multiplies like [`Self::add`]. Returns false, and changes nothing, if the product overflows or underflows.
    pub(crate) fn multiply(&mut self, other: &Self, precision_bits: u32) -> bool {
        if let (Some(left), Some(right)) = (self.exact(), other.exact()) {
            *self = Rational::from(&*left * &*right).into();
            return true;
        }
        let product = self.interval(precision_bits).product(&other.interval(precision_bits)).checked();
        product.map(|product| *self = Self::of_interval(&product)).is_ok()
    }

    /// Replaces the value by the maximum of it and `other` if `wants_greater`, and otherwise by their minimum.
    pub(crate) fn choose(&mut self, other: Self, wants_greater: bool, precision_bits: u32) {
        let is_less = if let (Some(own), Some(other)) = (self.word(), other.word()) {
            own < other
        } else if let (Some(own), Some(other)) = (self.exact(), other.exact()) {
            own < other
        } else {
            let own = self.interval(precision_bits);
            let other = other.interval(precision_bits);
            if own.low <= other.high && other.low <= own.high {
                *self =
                    Self::of_interval(&if wants_greater { own.maximum(&other) } else { own.minimum(&other) });
                return;
            }
            own.high < other.low
        };
        if is_less == wants_greater {
            *self = other;
        }
    }

    /// Multiplies both ends by `scale`, and rounds them outwards to integers.
    pub(crate) fn scaled(&self, scale: &Integer) -> (Integer, Integer) {
        match self {
            Self::Word(word) => (Integer::from(scale * word), Integer::from(scale * word)),
            Self::Exact(value) => {
                let (floor, remainder) =
                    Integer::from(scale * value.numer()).div_rem_floor(value.denom().clone());
                let ceiling = Integer::from(&floor + u32::from(remainder != 0));
                (floor, ceiling)
            }
            Self::Between(Ends { low, high, exponent }) => {
                let end = |end: &Integer, direction| {
                    shifted(Integer::from(end * scale), (*exponent).into(), direction)
                };
                (end(low, Round::Down), end(high, Round::Up))
            }
        }
    }

    /// Returns the word that a checksum absorbs for a term: its lower end times 2^32, rounded down, modulo 2^128.
    pub(crate) fn checksum_word(&self) -> u128 {
        match self {
            Self::Word(word) => word.cast_unsigned() << CHECKSUM_FRACTION_BITS,
            Self::Between(ends) if ends.exponent >= i128::BITS.cast_signed() => 0,
            _ => self.scaled(&(Integer::from(1) << CHECKSUM_FRACTION_BITS)).0.to_u128_wrapping(),
        }
    }

    /// Like [`FixedValue::checksum_word`], for a fraction with a positive denominator.
    pub(crate) fn checksum_word_of(numerator: i128, denominator: i128) -> u128 {
        numerator.checked_mul(1 << CHECKSUM_FRACTION_BITS).map_or_else(
            || Self::from(Rational::from((numerator, denominator))).checksum_word(),
            |scaled| scaled.div_euclid(denominator).cast_unsigned(),
        )
    }
}

/// Returns `value * 2^exponent`, rounded up or down.
fn shifted(value: Integer, exponent: i64, direction: Round) -> Integer {
    let places = u32::try_from(exponent.unsigned_abs()).unwrap_or(u32::MAX);
    match direction {
        _ if exponent >= 0 => value << places,
        Round::Up => -(-value >> places),
        _ => value >> places,
    }
}
