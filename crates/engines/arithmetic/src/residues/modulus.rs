//! Implements Montgomery arithmetic modulo an odd word, which multiplies without division.
//!
//! With R = 2^64, the Montgomery form of a residue x is `x R mod m`; names in this crate abbreviate it to
//! *form*. The product of two forms, divided by R, is the form of the product. With `i = 1/m mod R` and
//! `t = h R + l < m R`,
//!
//! ```text
//! t / R mod m = h - floor((l i mod R) m / R), plus m if that is negative
//! ```
//!
//! The low word of `(l i mod R) m` is l, so its difference from t is a multiple of R, and the quotient lies
//! in `(-m, m)`. Because the reduction subtracts instead of adding, no intermediate value exceeds 128 bits
//! for any odd m. The result is canonical. `shaders/shared/montgomery.wgsl` implements the same steps.

use rug::{Integer, integer::Order};

/// The largest modulus for which the sum of two residues fits in a word.
pub const MODULUS_MAX: u64 = (1 << 63) - 1;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ModulusError {
    /// The value is even or 1.
    #[error("{0} is not a valid modulus; use an odd number from 3 to {MODULUS_MAX}, ideally a prime")]
    NotOdd(u64),
    #[error("the modulus {0} is above the limit of {MODULUS_MAX}; use a smaller odd number, ideally a prime")]
    TooLarge(u64),
}

/// An odd modulus from 3 to [`MODULUS_MAX`], with its Montgomery constants.
///
/// The arithmetic works for any odd modulus, but most proofs by residues need a prime.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Modulus {
    value: u64,
    inverse: u64,
    one: u64,
    r_squared: u64,
}

impl Modulus {
    /// Validates a modulus and precomputes its constants.
    ///
    /// # Errors
    /// [`ModulusError`] if `value` is even, 1, or above [`MODULUS_MAX`].
    #[inline]
    pub fn new(value: u64) -> Result<Self, ModulusError> {
        if value > MODULUS_MAX {
            return Err(ModulusError::TooLarge(value));
        }
        if value < 3 || value.is_multiple_of(2) {
            return Err(ModulusError::NotOdd(value));
        }
        Ok(Self::of_odd(value))
    }

    /// Accepts any odd number above 1 without validation. Above [`MODULUS_MAX`], only products are correct,
    /// not sums.
    #[inline]
    pub fn of_odd(value: u64) -> Self {
        // Each Newton iteration doubles the correct bits: 5, 10, 20, 40, 80.
        let mut inverse = value.wrapping_mul(3) ^ 2;
        for _ in 0..4 {
            inverse = inverse.wrapping_mul(2_u64.wrapping_sub(value.wrapping_mul(inverse)));
        }
        // 2^64 mod m is (2^64 - 1) mod m plus one, which is below m because m is odd.
        let one = (u64::MAX % value) + 1;
        let r_squared = low(u128::from(one) * u128::from(one) % u128::from(value));
        Self { value, inverse, one, r_squared }
    }

    #[inline]
    pub fn value(&self) -> u64 {
        self.value
    }

    /// The inverse of the modulus modulo R = 2^64.
    #[inline]
    pub fn inverse(&self) -> u64 {
        self.inverse
    }

    /// R mod m, the Montgomery form of 1.
    #[inline]
    pub fn one(&self) -> u64 {
        self.one
    }

    /// R^2 mod m, the factor that converts a number to Montgomery form.
    #[inline]
    pub fn r_squared(&self) -> u64 {
        self.r_squared
    }

    /// a b mod m, for residues a and b that are not in Montgomery form.
    #[inline]
    pub fn multiply(&self, a: u64, b: u64) -> u64 {
        self.product(self.product(a, b), self.r_squared)
    }

    /// a + b mod m, for residues a and b.
    #[inline]
    pub fn add(&self, a: u64, b: u64) -> u64 {
        sum(a, b, self.value)
    }

    /// a - b mod m, for residues a and b.
    #[inline]
    pub fn subtract(&self, a: u64, b: u64) -> u64 {
        sum(a, self.value - b, self.value)
    }

    /// Reduces any integer, in time linear in its length.
    pub fn residue(&self, integer: &Integer) -> u64 {
        self.plain_residue(self.form_of(integer))
    }

    /// Reduces any integer and returns the residue in Montgomery form.
    pub fn form_of(&self, integer: &Integer) -> u64 {
        let mut form = 0;
        for limb in integer.to_digits::<u64>(Order::Msf) {
            form = self.add(self.product(form, self.r_squared), self.montgomery_form(limb));
        }
        if *integer < 0 { self.subtract(0, form) } else { form }
    }

    /// The Montgomery product a b / R mod m, for any a and for b below m.
    #[inline]
    pub fn product(&self, a: u64, b: u64) -> u64 {
        product(a, b, self.value, self.inverse)
    }

    /// Converts any word to Montgomery form.
    #[inline]
    pub fn montgomery_form(&self, a: u64) -> u64 {
        self.product(a, self.r_squared)
    }

    /// Converts from Montgomery form to a plain residue.
    #[inline]
    pub fn plain_residue(&self, form: u64) -> u64 {
        self.product(form, 1)
    }

    /// Raises `base` to a power. Both `base` and the result are in Montgomery form.
    #[inline]
    pub fn power(&self, base: u64, exponent: u64) -> u64 {
        let mut result = self.one;
        for bit in (0..exponent.bit_width()).rev() {
            result = self.product(result, result);
            if exponent >> bit & 1 == 1 {
                result = self.product(result, base);
            }
        }
        result
    }
}

/// The Montgomery product a b / R mod m, for any a and for b below m. `inverse` is 1 / m mod R.
#[inline]
pub(super) fn product(a: u64, b: u64, modulus: u64, inverse: u64) -> u64 {
    let wide = u128::from(a) * u128::from(b);
    let factor = low(wide).wrapping_mul(inverse);
    let subtrahend = low((u128::from(factor) * u128::from(modulus)) >> 64);
    let (difference, is_below) = low(wide >> 64).overflowing_sub(subtrahend);
    if is_below { difference.wrapping_add(modulus) } else { difference }
}

/// a + b mod m, for a below m, b up to m and m up to [`MODULUS_MAX`].
#[inline]
pub(super) fn sum(a: u64, b: u64, modulus: u64) -> u64 {
    let sum = a + b;
    // For a sum below the modulus, the difference wraps and exceeds the sum.
    sum.min(sum.wrapping_sub(modulus))
}

#[expect(clippy::cast_possible_truncation, reason = "truncation is intended")]
#[inline]
fn low(value: u128) -> u64 {
    value as u64
}
