//! Implements the numbers used in binary splitting: integers with a binary exponent and an error bound.
//!
//! Near the root of the tree, exact numbers would be many times longer than the requested precision. They are
//! truncated to the working precision, and the loss is recorded as an error bound: a number represents every
//! `x` with `|x - mantissa 2^exponent| < 2^error`. Below the top few levels all numbers are exact.

use arithmetic::{
    control::{Interrupted, Site},
    product::limbs::keep_bits,
};
use rug::Integer;

use super::checked_int::{CheckedInt, ResidueChecks};

/// A value `x` with `|x - mantissa 2^exponent| < 2^error`.
#[derive(Debug, Clone)]
pub(super) struct ApproxInt {
    pub(super) mantissa: CheckedInt,
    pub(super) exponent: u64,
    /// `None` if the number is exact.
    pub(super) error: Option<u64>,
}

impl ApproxInt {
    pub(super) fn exact(mantissa: CheckedInt, exponent: u64) -> Self {
        Self { mantissa, exponent, error: None }
    }

    pub(super) fn mantissa(&mut self) -> &mut CheckedInt {
        &mut self.mantissa
    }

    pub(super) fn is_exact(&self) -> bool {
        self.error.is_none()
    }

    /// The binary exponent, or 0 if the number is zero.
    pub(super) fn twos(&self) -> u64 {
        if self.mantissa.is_zero() { 0 } else { self.exponent }
    }

    /// The `count` lowest bits of the mantissa's magnitude, with the sign of the number.
    pub(super) fn into_low_bits(self, count: u64) -> Integer {
        let mut low = self.mantissa.into_value();
        keep_bits(&mut low, count);
        // Free the unused capacity immediately.
        low.shrink_to_fit();
        low
    }

    /// Returns a `k` with `|x| < 2^k`, allowing for the error.
    pub(super) fn bits_at_most(&self) -> u64 {
        let bits = self.mantissa.bits() + self.exponent;
        match self.error {
            None => bits,
            Some(error) => bits.max(error) + 1,
        }
    }

    /// Returns a `k` with `|x| >= 2^k`, or `None` if `x` may be zero.
    pub(super) fn bits_at_least(&self) -> Option<u64> {
        let log2_min = (self.mantissa.bits() + self.exponent).checked_sub(1)?;
        match self.error {
            None => (self.mantissa.bits() > 0).then_some(log2_min),
            // If the error is at most half the value, at least half remains.
            Some(error) => (error < log2_min && log2_min > 0).then(|| log2_min - 1),
        }
    }

    /// Truncates the mantissa to `precision` bits if it has more than `precision + 64`.
    pub(super) fn truncate(
        self,
        checks: &ResidueChecks<'_>,
        site: Site,
        precision: u64,
    ) -> Result<Self, Interrupted> {
        if self.mantissa.bits() <= precision + 64 {
            Ok(self)
        } else {
            self.truncated(checks, site, precision)
        }
    }

    /// Like [`ApproxInt::truncate`], but leaves `self` intact.
    pub(super) fn truncated(
        &self,
        checks: &ResidueChecks<'_>,
        site: Site,
        precision: u64,
    ) -> Result<Self, Interrupted> {
        let bits = self.mantissa.bits();
        if bits <= precision + 64 {
            return Ok(self.clone());
        }
        let cut = bits - precision;
        let mantissa = checks.truncate(site, &self.mantissa, cut)?;
        let exponent = self.exponent + cut;
        // Truncation loses less than one ulp of the result.
        let error = self.error.map_or(exponent, |error| error.max(exponent) + 1);
        Ok(Self { mantissa, exponent, error: Some(error) })
    }

    pub(super) fn negated(self, checks: &ResidueChecks<'_>) -> Result<Self, Interrupted> {
        Ok(Self { mantissa: checks.negated(self.mantissa)?, ..self })
    }

    pub(super) fn magnitude(self, checks: &ResidueChecks<'_>) -> Result<Self, Interrupted> {
        if self.mantissa.is_negative() { self.negated(checks) } else { Ok(self) }
    }

    /// Returns the number in the host's memory.
    pub(super) fn on_host(&self, checks: &ResidueChecks<'_>) -> Result<Self, Interrupted> {
        Ok(Self { mantissa: checks.on_host(&self.mantissa)?, ..*self })
    }

    /// Widens the error bound so that it also covers the number times any `1 + e` with `|e| < 2^-accurate_bits`.
    pub(super) fn allow_relative_error(&mut self, accurate_bits: u64) {
        self.error = add_errors(self.error, Some(self.bits_at_most().saturating_sub(accurate_bits)));
    }

    /// The product, truncated to about `precision` bits.
    ///
    /// The error is `|x y - m n| <= |x| E(y) + |y| E(x)`, where m and n are the approximations, and `|x|` and
    /// `|y|` include their errors. The sum is at most twice its larger term.
    pub(super) fn times(
        &self,
        other: &Self,
        checks: &ResidueChecks<'_>,
        site: Site,
        precision: u64,
    ) -> Result<Self, Interrupted> {
        let mantissa = checks.product(site, &self.mantissa, &other.mantissa)?;
        self.product_with(other, mantissa).truncate(checks, site, precision)
    }

    /// The products with two other numbers, each truncated to about `precision` bits.
    ///
    /// A shared transform doubles the buffers. So huge products share one only up to the `value_bits` of the whole
    /// computation, where they need no more memory than one product of two such values.
    pub(super) fn times_both(
        &self,
        others: [&Self; 2],
        checks: &ResidueChecks<'_>,
        site: Site,
        precision: u64,
        value_bits: u64,
    ) -> Result<[Self; 2], Interrupted> {
        let [first, second] = others;
        let product_bits = self.mantissa.bits() + first.mantissa.bits().max(second.mantissa.bits());
        let products = if product_bits <= value_bits || !checks.is_huge(product_bits) {
            checks.products(site, &self.mantissa, [&first.mantissa, &second.mantissa])?
        } else {
            None
        };
        let Some([one, other]) = products else {
            // Truncate the first product before computing the second.
            return Ok([
                self.times(first, checks, site, precision)?,
                self.times(second, checks, site, precision)?,
            ]);
        };
        Ok([
            self.product_with(first, one).truncate(checks, site, precision)?,
            self.product_with(second, other).truncate(checks, site, precision)?,
        ])
    }

    /// Builds the product with `other` from the already multiplied mantissas.
    fn product_with(&self, other: &Self, mantissa: CheckedInt) -> Self {
        let first_error = self.error.map(|error| error + other.bits_at_most());
        let second_error = other.error.map(|error| error + self.bits_at_most());
        Self {
            mantissa,
            exponent: self.exponent + other.exponent,
            error: add_errors(first_error, second_error),
        }
    }

    /// The sum, truncated to about `precision` bits.
    pub(super) fn plus(
        &self,
        other: &Self,
        checks: &ResidueChecks<'_>,
        site: Site,
        precision: u64,
    ) -> Result<Self, Interrupted> {
        let (high, low) = if self.exponent >= other.exponent { (self, other) } else { (other, self) };
        let shift_bits = high.exponent - low.exponent;
        let mantissa = checks.shifted_sum(site, &high.mantissa, shift_bits, &low.mantissa)?;
        let sum = Self { mantissa, exponent: low.exponent, error: add_errors(self.error, other.error) };
        sum.truncate(checks, site, precision)
    }

    /// Multiplies by a small integer.
    pub(super) fn times_word(
        &self,
        word: &Integer,
        checks: &ResidueChecks<'_>,
        site: Site,
    ) -> Result<Self, Interrupted> {
        let mantissa = checks.product(site, &self.mantissa, &checks.wrap(word.clone()))?;
        let length = u64::from(word.significant_bits());
        let error = self.error.map(|error| error + length);
        Ok(Self { mantissa, exponent: self.exponent, error })
    }
}

/// Bounds the sum of two errors, each given as a base-2 logarithm.
pub(super) fn add_errors(first_error: Option<u64>, second_error: Option<u64>) -> Option<u64> {
    match (first_error, second_error) {
        (Some(first_error), Some(second_error)) => Some(first_error.max(second_error) + 1),
        (one, None) | (None, one) => one,
    }
}
