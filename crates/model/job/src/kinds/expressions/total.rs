//! Combines the values of a reducer's blocks into one integer, and formats it as other values are.
//!
//! The work is bounded by the length of the outcomes: a block's value has at most 2^20 bits, and a product is given
//! up as soon as it must exceed [`EXACT_BITS_MAX`].

use expression::Goal;
use num_bigint::{BigInt, BigUint, Sign};
use wire::limits::{EXACT_BITS_MAX, VALUE_DIGITS_MAX};

use super::scan_value::SignedBytes;

/// Why a reducer has no value, although all its terms have one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum TotalFault {
    #[error("`{0}` of an empty range is not defined")]
    Empty(&'static str),
    #[error("the product has more than the limit of {EXACT_BITS_MAX} bits; make the numbers smaller")]
    TooLarge,
}

/// The value of a reducer over the blocks so far.
#[derive(Debug)]
pub(super) enum RunningTotal {
    Sum(BigInt),
    Product(RunningProduct),
    Min(Option<BigInt>),
    Max(Option<BigInt>),
}

impl RunningTotal {
    /// Returns the total of no terms. Hits are summed.
    pub(super) fn new(goal: Goal) -> Self {
        match goal {
            Goal::Product => Self::Product(RunningProduct::default()),
            Goal::Min => Self::Min(None),
            Goal::Max => Self::Max(None),
            Goal::Holds | Goal::Find | Goal::Count | Goal::Sum | Goal::Last => Self::Sum(BigInt::ZERO),
        }
    }

    pub(super) fn add(&mut self, value: BigInt) {
        match self {
            Self::Sum(sum) => *sum += value,
            Self::Product(product) => product.multiply(value),
            Self::Min(least) => *least = least.take().into_iter().chain([value]).min(),
            Self::Max(greatest) => *greatest = greatest.take().into_iter().chain([value]).max(),
        }
    }

    pub(super) fn value(self) -> Result<BigInt, TotalFault> {
        match self {
            Self::Sum(sum) => Ok(sum),
            Self::Product(product) => product.value(),
            Self::Min(least) => least.ok_or(TotalFault::Empty("min")),
            Self::Max(greatest) => greatest.ok_or(TotalFault::Empty("max")),
        }
    }
}

/// Multiplies factors of similar length with each other, so that thousands of them do not take quadratic time.
#[derive(Debug, Default)]
pub(super) struct RunningProduct {
    /// Each is more than twice as long as the next.
    factors: Vec<BigInt>,
    /// A lower bound on log2 of the product's magnitude.
    log2_min: u64,
    has_zero: bool,
}

impl RunningProduct {
    fn multiply(&mut self, mut factor: BigInt) {
        self.has_zero |= factor.sign() == Sign::NoSign;
        self.log2_min = self.log2_min.saturating_add(factor.bits().saturating_sub(1));
        if self.has_zero || self.log2_min >= EXACT_BITS_MAX {
            self.factors.clear();
            return;
        }
        while let Some(earlier) = self.factors.pop_if(|earlier| earlier.bits() <= 2 * factor.bits()) {
            factor *= earlier;
        }
        self.factors.push(factor);
    }

    fn value(self) -> Result<BigInt, TotalFault> {
        if self.has_zero {
            return Ok(BigInt::ZERO);
        }
        let product: BigInt = self.factors.into_iter().rev().product();
        let is_too_large = self.log2_min >= EXACT_BITS_MAX || product.bits() > EXACT_BITS_MAX;
        if is_too_large { Err(TotalFault::TooLarge) } else { Ok(product) }
    }
}

pub(super) fn integer(value: &SignedBytes) -> BigInt {
    value.integer()
}

/// Formats an integer in full if it has at most [`VALUE_DIGITS_MAX`] digits. Otherwise formats its first
/// `leading_digits` digits, as in `1.23…e1500`.
pub(super) fn integer_text(value: &BigInt, leading_digits: u32) -> String {
    /// log10(2), rounded down, in units of 10^-9.
    const DIGITS_PER_GIGABIT: u64 = 301_029_995;
    let sign = if value.sign() == Sign::Minus { "-" } else { "" };
    let digits_min = value.bits().saturating_sub(1) * DIGITS_PER_GIGABIT / 1_000_000_000 + 1;
    // The quotient keeps more digits than any answer shows.
    let dropped = digits_min.saturating_sub(u64::from(VALUE_DIGITS_MAX) + 1);
    let power_of_five = BigUint::from(5_u8).pow(u32::try_from(dropped).unwrap_or(u32::MAX));
    let digits = ((value.magnitude() >> dropped) / power_of_five).to_string();
    if digits.len() <= VALUE_DIGITS_MAX as usize {
        return format!("{sign}{digits}");
    }
    let exponent = dropped + digits.len() as u64 - 1;
    let (whole, fraction) = digits[..leading_digits.clamp(1, VALUE_DIGITS_MAX) as usize].split_at(1);
    format!("{sign}{whole}.{fraction}…e{exponent}")
}

/// Names the value of a reducer.
pub(super) fn noun(goal: Goal) -> &'static str {
    match goal {
        Goal::Sum => "sum",
        Goal::Product => "product",
        Goal::Min => "minimum",
        Goal::Max => "maximum",
        Goal::Last => "last value",
        Goal::Holds | Goal::Find | Goal::Count => "count",
    }
}
