//! Encloses real numbers in *balls* of two doubles, so that a [routine](crate::routine) can compare and round them.
//!
//! A [valid](Ball::is_valid) ball says this about the value that exact arithmetic has at the same place:
//!
//! - If its radius is 0, that value is exact, and is the integer `middle`.
//! - Otherwise that value is defined, and the ball holds its enclosure of 128 bits. So whatever the ball decides, exact
//!   arithmetic decides at its first precision.
//!
//! # Proof
//!
//! Only operations that IEEE 754 rounds correctly are used. Each changes its result x by at most u |x|, where u is 2^-53.
//! An operation bounds how far its true result can lie from its unrounded middle, for all numbers in its operands.
//! `Ball::around` adds u times the middle, and multiplies by 1 + 32 u. Half of that factor covers the roundings in the
//! bound itself, which has fewer than 16. The other half is at least 2^-102 of every number in the ball, and covers the
//! roundings of exact arithmetic. A least radius covers underflow.
//!
//! Exact arithmetic refuses a number with a huge negative exponent. Only a ball around zero can hide one, so two such balls
//! are never multiplied.
//!
//! The operations have no branches, so the compiler turns a loop over them into vector instructions.
#![expect(
    clippy::inline_always,
    reason = "an operation gets vector instructions only inside a function that enables them"
)]
#![expect(clippy::float_cmp, reason = "these comparisons are exact on purpose")]
#![expect(clippy::needless_bitwise_bool, reason = "a branch would prevent vector instructions")]

mod elementary;
mod precise;

use std::hint::select_unpredictable;

pub use self::{elementary::LI_LOGARITHM_MAX, precise::size_word};

/// The u of the proofs.
const ROUNDOFF: f64 = power_of_two(-53);
const SLACK: f64 = 1.0 + 32.0 * ROUNDOFF;
/// The square of this radius is not subnormal. Subnormal numbers are slow.
const RADIUS_MIN: f64 = power_of_two(-500);
/// A middle is 0 or has a magnitude between these, so no product or quotient of two middles underflows.
const MAGNITUDE_MIN: f64 = power_of_two(-400);
const MAGNITUDE_MAX: f64 = power_of_two(600);
/// An exact ball, and one that is rounded to an integer, has a magnitude below 2 to this power.
pub const INTEGER_BITS: u32 = 51;
const INTEGER_END: f64 = power_of_two(INTEGER_BITS as i64);
/// Adding this to a number below [`INTEGER_END`] rounds it to an integer, which stands in the low bits.
const ROUNDING: f64 = 3.0 * INTEGER_END;

/// The constants of [`size_word`]. The factor keeps the steps of the word away from round numbers.
const SIZE_FACTOR: f64 = 0.912_873_465_019_283_7;
const SIZE_MIN: f64 = power_of_two(-300);
const SIZE_FRACTION_BITS: u32 = 10;

/// The numbers within `radius` of `middle`. The operations take valid balls, and give an invalid one where they fail.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Ball {
    pub middle: f64,
    pub radius: f64,
}

/// An integer that balls may decide.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Decision {
    pub value: i64,
    pub is_settled: bool,
}

/// `exponent` is that of a normal double.
#[inline(always)]
const fn power_of_two(exponent: i64) -> f64 {
    f64::from_bits(exponent.wrapping_add(1023).cast_unsigned() << 52)
}

/// Returns the nearest integer, as a double and as a word. `x` is below [`INTEGER_END`].
#[inline(always)]
fn nearest(x: f64) -> (f64, i64) {
    let shifted = x + ROUNDING;
    (shifted - ROUNDING, shifted.to_bits().wrapping_sub(ROUNDING.to_bits()).cast_signed())
}

#[inline(always)]
fn smaller(one: f64, other: f64) -> f64 {
    select_unpredictable(one < other, one, other)
}

#[inline(always)]
fn larger(one: f64, other: f64) -> f64 {
    select_unpredictable(one > other, one, other)
}

#[expect(clippy::return_self_not_must_use, reason = "all methods are pure")]
impl Ball {
    /// `middle` is the rounding of a number within `error` of the result.
    #[inline(always)]
    fn around(middle: f64, error: f64) -> Self {
        Self { middle, radius: (error + middle.abs() * ROUNDOFF) * SLACK + RADIUS_MIN }
    }

    #[inline(always)]
    fn exact_if(self, is_exact: bool) -> Self {
        let is_exact = is_exact & (self.middle.abs() < INTEGER_END);
        Self { radius: select_unpredictable(is_exact, 0.0, self.radius), ..self }
    }

    #[inline(always)]
    fn valid_if(self, is_valid: bool) -> Self {
        Self { radius: select_unpredictable(is_valid, self.radius, f64::NAN), ..self }
    }

    #[inline(always)]
    fn select(condition: bool, then: Self, otherwise: Self) -> Self {
        Self {
            middle: select_unpredictable(condition, then.middle, otherwise.middle),
            radius: select_unpredictable(condition, then.radius, otherwise.radius),
        }
    }

    #[inline(always)]
    pub fn is_valid(self) -> bool {
        let magnitude = self.middle.abs();
        (magnitude + self.radius < MAGNITUDE_MAX) & ((magnitude >= MAGNITUDE_MIN) | (magnitude == 0.0))
    }

    #[inline(always)]
    pub fn is_exact(self) -> bool {
        self.radius == 0.0
    }

    /// Returns whether all its numbers are above half of a positive middle.
    #[inline(always)]
    fn is_positive(self) -> bool {
        self.middle > 2.0 * self.radius
    }

    #[inline(always)]
    fn is_zero(self) -> bool {
        self.is_exact() & (self.middle == 0.0)
    }

    /// Returns the value of a register that holds the ball. The middle is in the low half.
    pub fn to_bits(self) -> i128 {
        i128::from(self.radius.to_bits().cast_signed()) << 64 | i128::from(self.middle.to_bits())
    }

    #[expect(clippy::cast_possible_truncation, reason = "truncation extracts the limbs")]
    pub fn from_bits(bits: i128) -> Self {
        Self::from_limbs(bits as i64, (bits >> 64) as i64)
    }

    /// Reads the two limbs of such a register.
    #[inline(always)]
    pub fn from_limbs(low: i64, high: i64) -> Self {
        Self { middle: f64::from_bits(low.cast_unsigned()), radius: f64::from_bits(high.cast_unsigned()) }
    }

    #[inline(always)]
    #[expect(clippy::cast_precision_loss, reason = "the radius covers it")]
    pub fn of_word(word: i64) -> Self {
        Self::around(word as f64, 0.0).exact_if(true)
    }

    /// Takes an integer in two's complement, from its lowest limb. All summands have one sign, and each is rounded at most
    /// five times.
    #[inline(always)]
    #[expect(clippy::cast_precision_loss, reason = "the radius covers it")]
    pub fn of_wide_integer(limbs: [i64; 4]) -> Self {
        const BASE: f64 = power_of_two(64);
        let sign = limbs[3] >> 63;
        let limb = |index: usize| (limbs[index] ^ sign).cast_unsigned() as f64;
        let natural = ((limb(3) * BASE + limb(2)) * BASE + limb(1)) * BASE + limb(0);
        let middle = select_unpredictable(sign < 0, -1.0 - natural, natural);
        Self::around(middle, 5.0 * ROUNDOFF * middle.abs()).exact_if(true)
    }

    /// Returns a ball that holds both, and all numbers between them.
    pub fn spanning(self, other: Self) -> Self {
        let error = 0.5 * (self.middle - other.middle).abs() + larger(self.radius, other.radius);
        Self::around(0.5 * (self.middle + other.middle), error).exact_if(error == 0.0)
    }

    /// Gives up the claim that the value is exact.
    #[inline(always)]
    pub fn blurred(self) -> Self {
        Self::around(self.middle, self.radius)
    }

    #[inline(always)]
    pub fn negated(self) -> Self {
        Self { middle: -self.middle, ..self }
    }

    #[inline(always)]
    pub fn abs(self) -> Self {
        Self { middle: self.middle.abs(), ..self }
    }

    #[inline(always)]
    pub fn plus(self, other: Self) -> Self {
        let error = self.radius + other.radius;
        Self::around(self.middle + other.middle, error).exact_if(error == 0.0)
    }

    #[inline(always)]
    pub fn minus(self, other: Self) -> Self {
        self.plus(other.negated())
    }

    #[inline(always)]
    pub fn times(self, other: Self) -> Self {
        let error = self.middle.abs() * other.radius + (other.middle.abs() + other.radius) * self.radius;
        let hides_nothing = |factor: Self| factor.middle.abs() >= 2.0 * factor.radius;
        Self::around(self.middle * other.middle, error)
            .exact_if(self.is_exact() & other.is_exact())
            .valid_if(hides_nothing(self) | hides_nothing(other))
    }

    /// (a + d) / (b + e) - a / b is (d - e a / b) / (b + e).
    #[inline(always)]
    pub fn over(self, other: Self) -> Self {
        let middle = self.middle / other.middle;
        let error = (self.radius + middle.abs() * other.radius) / (other.middle.abs() - other.radius);
        let divides = nearest(middle).0 * other.middle == self.middle;
        Self::around(middle, error)
            .exact_if(self.is_exact() & other.is_exact() & divides)
            .valid_if(other.abs().is_positive())
    }

    /// The roots of x and m differ by |x - m| over their sum, which exceeds 5/3 of the root of m.
    #[inline(always)]
    pub fn sqrt(self) -> Self {
        let middle = self.middle.sqrt();
        let root = nearest(middle).0;
        Self::around(middle, 0.6 * self.radius / middle)
            .valid_if(self.is_positive())
            .exact_if(self.is_exact() & (root * root == self.middle))
    }

    /// As in exact arithmetic, an exact operand stays exact if it evidently wins.
    #[inline(always)]
    pub fn max(self, other: Self) -> Self {
        let winner = Self::select(self.middle > other.middle, self, other);
        let open = Self { radius: larger(self.radius, other.radius), ..winner };
        Self::select(self.order(other).is_settled, winner, open)
    }

    #[inline(always)]
    pub fn min(self, other: Self) -> Self {
        self.negated().max(other.negated()).negated()
    }

    /// Decides the sign of `self - other`.
    #[inline(always)]
    pub fn order(self, other: Self) -> Decision {
        let difference = self.middle - other.middle;
        Decision {
            value: i64::from(difference > 0.0) | -i64::from(difference < 0.0),
            is_settled: difference.abs() >= (self.radius + other.radius) * SLACK,
        }
    }

    /// The distance to the nearest integer is computed exactly.
    #[inline(always)]
    pub fn floor(self) -> Decision {
        let (rounded, word) = nearest(self.middle);
        let distance = self.middle - rounded;
        Decision {
            value: word.wrapping_sub(i64::from(distance < 0.0)),
            is_settled: (distance.abs() >= self.radius * SLACK) & (self.middle.abs() < INTEGER_END),
        }
    }

    /// The result is settled only if the value is an exact integer.
    #[inline(always)]
    pub fn integer(self) -> Decision {
        Decision { value: nearest(self.middle).1, is_settled: self.is_exact() }
    }

    /// Decides the [`size_word`] of two sides. Each end of the size has four roundings.
    #[inline(always)]
    pub fn size_word(self, other: Self) -> Decision {
        let size = (self.middle.abs() + other.middle.abs() + SIZE_MIN) * SIZE_FACTOR;
        let error = self.radius + other.radius + 8.0 * ROUNDOFF * size;
        let word = |end: f64| (end.to_bits() >> (52 - SIZE_FRACTION_BITS)).cast_signed();
        let value = word(size + error);
        Decision { value, is_settled: value == word(size - error) }
    }
}
