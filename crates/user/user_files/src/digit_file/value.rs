//! Compares the value of a decimal number with a known one, however the number is spelled.

use std::{ops::RangeInclusive, str::FromStr};

use job::{claims::Radius, digits::Constant};

/// A number is judged by its value only if it has this many significant digits.
pub(super) const VALUE_DIGITS_MIN: usize = 10;
/// A mistake takes the evidence of two digits.
pub(super) const MISTAKEN_DIGITS_MIN: usize = VALUE_DIGITS_MIN + 2;
/// A double determines this many digits, also after a few operations.
pub(super) const COMPARED_DIGITS: usize = 13;
/// The shortest and the longest form in which programs print a double with its rounding error.
const DOUBLE_DIGITS: RangeInclusive<usize> = 16..=120;
/// The same for a float of 32 bits. Fewer digits are too often those of a float by chance.
const SINGLE_DIGITS: RangeInclusive<usize> = 11..=120;

/// The number `0.DIGITS` times `10^magnitude`.
#[derive(Clone)]
pub(super) struct NumberValue {
    pub(super) is_negative: bool,
    /// They do not begin with a zero.
    pub(super) digits: Vec<u8>,
    pub(super) magnitude: i64,
}

/// How well the digits of a number agree with known ones. A greater one is better.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Closeness {
    /// Only this many first digits agree.
    Shares(usize),
    /// Ten digits agree, perhaps but for one that was changed, swapped, left out or added.
    Agrees,
    /// All compared digits agree.
    Equal,
}

pub(super) fn significant(digits: &[u8]) -> &[u8] {
    &digits[digits.iter().take_while(|digit| **digit == b'0').count()..]
}

/// Converts a count of digits.
pub(super) fn signed(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

impl NumberValue {
    pub(super) fn new(is_negative: bool, integer: &[u8], fraction: &[u8], exponent: i64) -> Self {
        let digits = significant(&[integer, fraction].concat()).to_vec();
        let magnitude = exponent.saturating_add(signed(digits.len()) - signed(fraction.len()));
        Self { is_negative, digits, magnitude }
    }

    pub(super) fn of_double(value: f64) -> Self {
        Self::rounded(value, COMPARED_DIGITS + 3)
    }

    fn rounded(value: f64, digits: usize) -> Self {
        let text = format!("{:.*e}", digits - 1, value.abs());
        let (mantissa, exponent) = text.split_once('e').unwrap_or_default();
        let (integer, fraction) = mantissa.split_once('.').unwrap_or_default();
        Self::new(value < 0.0, integer.as_bytes(), fraction.as_bytes(), exponent.parse().unwrap_or(0))
    }

    /// Returns the float nearest to the magnitude, if the count of digits is among `lengths`.
    fn parsed<F: FromStr>(&self, lengths: &RangeInclusive<usize>) -> Option<F> {
        let digits = str::from_utf8(&self.digits).ok().filter(|digits| lengths.contains(&digits.len()))?;
        format!("0.{digits}e{}", self.magnitude).parse().ok()
    }

    fn is_print_of(&self, float: f64) -> bool {
        Self::rounded(float, self.digits.len()).digits == self.digits
    }

    /// Returns the magnitude, if the number is a double that was printed in full.
    fn as_double(&self) -> Option<f64> {
        self.parsed(&DOUBLE_DIGITS).filter(|double| self.is_print_of(*double))
    }

    /// If the number is a double that was printed in full, returns the error that its last bit allows.
    pub(super) fn radius_of_double(&self) -> Option<Radius> {
        /// One unit in the last place for computing, and half of one for printing.
        const RELATIVE_ERROR: f64 = 1.5 * f64::EPSILON;
        format!("{:.1e}", self.as_double()? * RELATIVE_ERROR).parse().ok()
    }

    /// Whether the number is a double whose last bits were cleared, as in the high part of a constant that a library
    /// splits in two. A mistake in a decimal does that by chance at most once in 2^16 times.
    pub(super) fn is_high_part(&self) -> bool {
        const CLEARED_BITS_MIN: u32 = 16;
        self.as_double().is_some_and(|double| double.to_bits().trailing_zeros() >= CLEARED_BITS_MIN)
    }

    /// Whether the number is a float of 32 bits that was printed with more digits than it determines.
    pub(super) fn is_single_float(&self) -> bool {
        let single: Option<f32> = self.parsed(&SINGLE_DIGITS);
        single.is_some_and(|single| self.is_print_of(single.into()))
    }

    /// Counts the equal first digits, wherever the points stand.
    pub(super) fn shared_digits(&self, known: &Self) -> usize {
        self.digits
            .iter()
            .zip(&known.digits)
            .take(COMPARED_DIGITS)
            .take_while(|(one, other)| one == other)
            .count()
    }

    /// Compares the absolute values.
    pub(super) fn closeness(&self, known: &Self) -> Closeness {
        if self.magnitude != known.magnitude {
            return Closeness::Shares(0);
        }
        match self.shared_digits(known) {
            COMPARED_DIGITS => Closeness::Equal,
            shared if shared >= VALUE_DIGITS_MIN || self.has_one_mistake(known, shared) => Closeness::Agrees,
            shared => Closeness::Shares(shared),
        }
    }

    /// Whether the number agrees with a constant but for its sign and its integer part.
    pub(super) fn has_decimals_of(&self, constant: Constant) -> bool {
        let decimals = self.digits.iter().skip(usize::try_from(self.magnitude).unwrap_or(0));
        let decimals: Vec<u8> = decimals.take(2 * COMPARED_DIGITS).copied().collect();
        let fraction = Self::new(false, b"", &decimals, self.magnitude.min(0));
        fraction.closeness(&Self::of_double(constant.approximation().fract())) >= Closeness::Agrees
    }

    /// Whether one mistake at index `at` explains all differences.
    fn has_one_mistake(&self, known: &Self, at: usize) -> bool {
        if self.digits.len() < MISTAKEN_DIGITS_MIN || known.digits.len() < COMPARED_DIGITS {
            return false;
        }
        // The last digit may be rounded.
        let found = &self.digits[at..COMPARED_DIGITS.min(self.digits.len() - 1)];
        let right = &known.digits[at..];
        let goes_on = |skipped: usize, skipped_right: usize| {
            found[skipped..].iter().zip(&right[skipped_right..]).all(|(one, other)| one == other)
        };
        // A constant plus a whole or half number, such as 1 + sqrt(2), is another constant.
        let is_offset =
            signed(at) < self.magnitude || signed(at) == self.magnitude && found[0].abs_diff(right[0]) == 5;
        let is_swapped = found[..2] == [right[1], right[0]] && goes_on(2, 2);
        // A tenth of pi is not pi - 3 with one more digit.
        let is_added = at > 0 && goes_on(1, 0);
        !is_offset && (goes_on(1, 1) || goes_on(0, 1) || is_added || is_swapped)
    }
}
