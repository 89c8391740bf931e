//! Relates balls to precise numbers.

use analysis::Interval;
use rug::{Float, Rational, float::Round};

use super::{Ball, MAGNITUDE_MIN, SIZE_FACTOR, SIZE_FRACTION_BITS, SIZE_MIN};

const PRECISION_BITS: u32 = 128;

impl Ball {
    /// Returns `None` if no valid ball holds the interval.
    pub fn of_interval(interval: &Interval) -> Option<Self> {
        let Interval { low, high } = interval;
        let middle = low.to_f64();
        let distance = |end: &Float| {
            Float::with_val_round(f64::MANTISSA_DIGITS, end - middle, Round::AwayZero).0.to_f64().abs()
        };
        let is_tiny = |end: &Float| !end.is_zero() && *end.as_abs() < MAGNITUDE_MIN;
        let ball = Self::around(middle, distance(low).max(distance(high)));
        (ball.is_valid() && !is_tiny(low) && !is_tiny(high)).then_some(ball)
    }

    /// Like [`Ball::of_interval`], for a value that exact arithmetic holds exactly.
    pub fn of_exact(value: &Rational) -> Option<Self> {
        Self::of_interval(&Interval::of_rational(PRECISION_BITS, value))
            .map(|ball| ball.exact_if(value.is_integer()))
    }

    pub fn to_interval(self) -> Interval {
        let middle = Float::with_val(PRECISION_BITS, self.middle);
        Interval {
            low: Float::with_val_round(PRECISION_BITS, &middle - self.radius, Round::Down).0,
            high: Float::with_val_round(PRECISION_BITS, &middle + self.radius, Round::Up).0,
        }
    }
}

/// Returns the word that a checksum absorbs for two sides. Their *size* is `|left| + |right| + 2^-300`, times the double
/// nearest to 0.9128734650192837. If that is 2^e (1 + f) with f from 0 to below 1, the word is `1024 (e + 1023 + f)`,
/// rounded down.
pub fn size_word(left: &Float, right: &Float) -> i64 {
    let size = (Float::with_val(PRECISION_BITS, &*left.as_abs() + &*right.as_abs()) + SIZE_MIN) * SIZE_FACTOR;
    let (mantissa, exponent) = size.to_f64_exp_round(Round::Down);
    let word = (mantissa.to_bits() >> (52 - SIZE_FRACTION_BITS)).cast_signed();
    word + (i64::from(exponent) << SIZE_FRACTION_BITS)
}
