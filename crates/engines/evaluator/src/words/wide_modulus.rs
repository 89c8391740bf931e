//! Implements the Montgomery arithmetic of [`Modulus`](arithmetic::residues::Modulus) with R = 2^128.

use std::hint::select_unpredictable;

/// Any odd modulus of up to 128 bits. Operands are Montgomery forms below it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct WideModulus {
    pub(super) value: u128,
    /// The inverse of the modulus modulo R.
    pub(super) inverse: u128,
    /// The form of 1.
    pub(super) one: u128,
    r_squared: u128,
}

impl WideModulus {
    /// Returns the inverse of an odd number modulo R.
    pub(super) fn inverse_of(value: u128) -> u128 {
        // An odd number is its own inverse modulo 8, and each Newton iteration doubles the correct bits.
        let refine = |inverse: u128| inverse.wrapping_mul(2_u128.wrapping_sub(value.wrapping_mul(inverse)));
        (0..6).fold(value, |inverse, _| refine(inverse))
    }

    /// The result cannot convert a number to Montgomery form.
    pub(super) fn without_r_squared(value: u128) -> Self {
        Self { value, inverse: Self::inverse_of(value), one: value.wrapping_neg() % value, r_squared: 0 }
    }

    pub(crate) fn of_odd(value: u128) -> Self {
        let partial = Self::without_r_squared(value);
        let one = partial.one;
        // Seven squarings take the form of 2 to the form of 2^128, which is R^2.
        let r_squared = (0..7).fold(partial.sum(one, one), |power, _| partial.product(power, power));
        Self { r_squared, ..partial }
    }

    /// Returns `2^exponent`, not in Montgomery form. Doubling needs neither a product nor the form of R.
    pub(super) fn power_of_two(value: u128, exponent: u128) -> u128 {
        let partial = Self::without_r_squared(value);
        let mut power = partial.one;
        for bit in (0..exponent.bit_width()).rev() {
            power = partial.product(power, power);
            power = partial.sum(power, select_unpredictable(exponent >> bit & 1 == 1, power, 0));
        }
        partial.product(power, 1)
    }

    /// Converts any number to Montgomery form.
    pub(crate) fn montgomery_form(&self, a: u128) -> u128 {
        self.product(a, self.r_squared)
    }

    #[inline]
    pub(crate) fn product(&self, a: u128, b: u128) -> u128 {
        let (low, high) = a.carrying_mul(b, 0);
        let (_, subtrahend) = low.wrapping_mul(self.inverse).carrying_mul(self.value, 0);
        self.difference(high, subtrahend)
    }

    #[inline]
    pub(crate) fn sum(&self, a: u128, b: u128) -> u128 {
        self.difference(a, self.value - b)
    }

    #[inline]
    pub(crate) fn difference(&self, a: u128, b: u128) -> u128 {
        let (difference, is_below) = a.overflowing_sub(b);
        difference.wrapping_add(select_unpredictable(is_below, self.value, 0))
    }
}
