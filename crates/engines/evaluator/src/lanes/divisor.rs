//! Divides by a constant word with two multiplications for each limb (Möller and Granlund, "Improved division by
//! invariant integers", 2011, algorithm 4).

use std::num::NonZeroU64;

#[derive(Debug, Clone, Copy)]
pub(super) struct WordDivisor {
    /// The divisor, shifted until its highest bit is set.
    normalized: u64,
    shift: u32,
    /// `(2^128 - 1) // normalized - 2^64`
    reciprocal: u64,
}

#[expect(clippy::cast_possible_truncation, reason = "truncation extracts the low word")]
impl WordDivisor {
    pub(super) fn new(divisor: NonZeroU64) -> Self {
        let shift = divisor.leading_zeros();
        let normalized = divisor.get() << shift;
        Self { normalized, shift, reciprocal: (u128::MAX / u128::from(normalized)) as u64 }
    }

    /// Returns the quotient, rounded down, and the remainder of a number in two's complement.
    #[inline]
    pub(super) fn divide<const LIMBS: usize>(self, dividend: [u64; LIMBS]) -> ([u64; LIMBS], u64) {
        // For a negative x, `x // d` is the complement of `!x // d`, and `x % d` is `d - 1 - !x % d`.
        let sign = (dividend[LIMBS - 1].cast_signed() >> 63).cast_unsigned();
        let mut quotient = [0; LIMBS];
        let mut remainder = 0;
        for index in (0..LIMBS).rev() {
            let shifted = u128::from(dividend[index] ^ sign) << self.shift;
            let (limb, rest) = self.divide_pair(remainder | (shifted >> 64) as u64, shifted as u64);
            quotient[index] = limb ^ sign;
            remainder = rest;
        }
        let divisor = self.normalized >> self.shift;
        (quotient, ((remainder >> self.shift) ^ sign).wrapping_add(divisor & sign))
    }

    /// `high` is less than the normalized divisor.
    #[inline]
    fn divide_pair(self, high: u64, low: u64) -> (u64, u64) {
        let pair = u128::from(high) << 64 | u128::from(low);
        let estimate = (u128::from(self.reciprocal) * u128::from(high)).wrapping_add(pair);
        let mut quotient = ((estimate >> 64) as u64).wrapping_add(1);
        let mut remainder = low.wrapping_sub(quotient.wrapping_mul(self.normalized));
        let is_too_large = remainder > estimate as u64;
        quotient = quotient.wrapping_sub(u64::from(is_too_large));
        remainder = remainder.wrapping_add(std::hint::select_unpredictable(is_too_large, self.normalized, 0));
        if remainder >= self.normalized {
            quotient += 1;
            remainder -= self.normalized;
        }
        (quotient, remainder)
    }
}
