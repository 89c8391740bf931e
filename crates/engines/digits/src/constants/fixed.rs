//! Implements fixed-point arithmetic with error bounds. A real number is an integer multiple of one ulp,
//! `2^-bits`, and its error bound is counted in ulps.
//!
//! The few operations after a summation (quotients, roots, products) use
//! this arithmetic. Each operation adds its rounding error to the bound. If the final bound is too large for
//! the requested digits, the computation is repeated with more bits.

use arithmetic::{
    control::{Interrupted, Site},
    product::limbs::signed,
};
use rug::Integer;

use super::{
    DigitsError,
    approx_int::ApproxInt,
    checked_int::{CheckedInt, ResidueChecks},
    enclosure::Enclosure,
};

/// A real number `x` with `|x - value 2^-bits| <= error 2^-bits`, where `bits` is the precision of the
/// [`Reals`] that produced it.
#[derive(Debug, Clone)]
pub(super) struct Fixed {
    pub(super) value: CheckedInt,
    pub(super) error: u64,
}

/// The by-products of a big-integer division, which a witness needs.
pub(super) struct DivisionTrace {
    /// The number of low bits truncated from the dividend before the division.
    pub(super) dividend_cut: u64,
    /// The same for the divisor.
    pub(super) divisor_cut: u64,
    /// Has the sign of the dividend.
    pub(super) remainder: CheckedInt,
}

/// Fixed-point arithmetic with `bits` fractional bits.
pub(super) struct Reals<'r, 'c> {
    pub(super) checks: &'r ResidueChecks<'c>,
    pub(super) bits: u64,
    /// Whether a witness is needed. If so, sums stay exact, and remainders and truncated bits are retained.
    pub(super) for_witness: bool,
}

/// The initial number of guard bits.
const GUARD_BITS: u64 = 64;
/// The maximum number of guard bits. A value that is indistinguishable from zero at this precision is almost
/// certainly zero.
const GUARD_BITS_MAX: u64 = 4_096;
/// The error in ulps must be below this bound to yield an enclosure.
const ERROR_MAX: u64 = 1 << 62;
/// The tighter bound for a witness, because the auditor estimates errors from bit lengths only.
const WITNESS_ERROR_MAX: u64 = 1 << 40;

/// The guard bits that were truncated when a formula's value became an enclosure.
pub(super) struct GuardBits {
    /// The precision of the formula's [`Reals`].
    pub(super) bits: u64,
    pub(super) count: u64,
    pub(super) value: CheckedInt,
}

/// The result of [`enclose_value`].
pub(super) struct Enclosed<P> {
    pub(super) enclosure: Enclosure,
    pub(super) guards: GuardBits,
    /// The formula's additional output.
    pub(super) parts: P,
}

/// Evaluates a formula with increasing precision until its error is small enough. Returns an enclosure at
/// `bits` bits.
pub(super) fn enclose_value<P>(
    bits: u64,
    checks: &ResidueChecks<'_>,
    for_witness: bool,
    formula: impl Fn(&Reals<'_, '_>) -> Result<(Fixed, P), DigitsError>,
) -> Result<Enclosed<P>, DigitsError> {
    let mut count = GUARD_BITS;
    let error_max = if for_witness { WITNESS_ERROR_MAX } else { ERROR_MAX };
    while count <= GUARD_BITS_MAX {
        checks.control().check().map_err(Interrupted::from)?;
        let reals = Reals { checks, bits: bits + count, for_witness };
        let (Fixed { value, error }, parts) = formula(&reals)?;
        if error < error_max {
            // With error < 2^62 and 64 guard bits, x lies in (v - 1, v + 2), where v is the value truncated
            // to `bits` bits.
            let (low, below) = checks.split(Site::Arithmetic, &value, count)?;
            drop(value);
            checks.release_if_huge(bits);
            let is_exact = error == 0 && below.is_zero();
            let guards = GuardBits { bits: reals.bits, count, value: below };
            if is_exact {
                return Ok(Enclosed { enclosure: Enclosure { low, width: 0 }, guards, parts });
            }
            let low = checks.difference(Site::Arithmetic, &low, &checks.wrap(1))?;
            return Ok(Enclosed { enclosure: Enclosure { low, width: 3 }, guards, parts });
        }
        count *= 4;
    }
    Err(DigitsError::Unsettled)
}

impl Reals<'_, '_> {
    /// Returns whether independent steps run at the same time. Long numbers, and those on a card, would need too much
    /// memory for that.
    pub(super) fn is_parallel(&self) -> bool {
        !self.checks.is_long(self.bits) && !self.checks.keeps_on_card()
    }

    pub(super) fn integer(&self, value: u64) -> Result<Fixed, Interrupted> {
        let value = self.checks.shifted(Site::Arithmetic, &self.checks.wrap(value), self.bits)?;
        Ok(Fixed { value, error: 0 })
    }

    pub(super) fn sum(&self, a: &Fixed, b: &Fixed) -> Result<Fixed, Interrupted> {
        let value = self.checks.sum(Site::Arithmetic, &a.value, &b.value)?;
        Ok(Fixed { value, error: a.error.saturating_add(b.error) })
    }

    pub(super) fn difference(&self, a: &Fixed, b: &Fixed) -> Result<Fixed, Interrupted> {
        let value = self.checks.difference(Site::Arithmetic, &a.value, &b.value)?;
        Ok(Fixed { value, error: a.error.saturating_add(b.error) })
    }

    /// `a b`. With `|a| < 2^i`, `|b| < 2^j` and E the error of an operand, the error is at most
    /// `E(a) 2^j + E(b) 2^i + E(a) E(b) 2^-bits + 1` ulps, and one more if low bits are left out.
    ///
    /// Returns the product, and its truncated low bits if a witness is needed.
    pub(super) fn product_and_low_bits(
        &self,
        a: &Fixed,
        b: &Fixed,
    ) -> Result<(Fixed, Option<CheckedInt>), Interrupted> {
        let error = scaled(a.error, self.log2_at_most(b))
            .saturating_add(scaled(b.error, self.log2_at_most(a)))
            .saturating_add(2);
        if !self.for_witness && self.checks.is_huge(self.bits) {
            return Ok((Fixed { value: self.upper_product(a, b)?, error: error.saturating_add(1) }, None));
        }
        let product = self.checks.product(Site::Arithmetic, &a.value, &b.value)?;
        self.checks.release_if_huge(self.bits);
        let (value, low) = self.checks.split(Site::Arithmetic, &product, self.bits)?;
        Ok((Fixed { value, error }, self.for_witness.then_some(low)))
    }

    /// Multiplies by halves, which need half the buffers. The product of the two low halves is below one ulp, and is
    /// left out.
    fn upper_product(&self, a: &Fixed, b: &Fixed) -> Result<CheckedInt, Interrupted> {
        const SITE: Site = Site::Arithmetic;
        let checks = self.checks;
        let half = self.bits / 2;
        let (a_high, a_low) = checks.split(SITE, &a.value, half)?;
        let (b_high, b_low) = checks.split(SITE, &b.value, half)?;
        let mut total = checks.product(SITE, &a_low, &b_high)?;
        drop(a_low);
        total = checks.sum(SITE, &total, &checks.product(SITE, &a_high, &b_low)?)?;
        drop(b_low);
        let high = checks.product(SITE, &a_high, &b_high)?;
        drop((a_high, b_high));
        total = checks.shifted_sum(SITE, &high, half, &total)?;
        drop(high);
        checks.truncate(SITE, &total, self.bits - half)
    }

    /// `a` times a rational.
    pub(super) fn times(&self, a: &Fixed, numerator: i128, denominator: u64) -> Result<Fixed, Interrupted> {
        let mut value = self.checks.product(Site::Arithmetic, &a.value, &self.checks.wrap(numerator))?;
        let length = i64::from(numerator.unsigned_abs().bit_width());
        let mut error = scaled(a.error, length);
        if denominator != 1 {
            value = self.checks.quotient(Site::Arithmetic, &value, 0, &self.checks.wrap(denominator))?;
            error = error.saturating_add(1);
        }
        Ok(Fixed { value, error })
    }

    /// `a / b` for positive `b`. If `b` minus its error is at least `2^j`, the error is at most
    /// `(E(a) + |a / b| E(b)) / 2^j + 1` ulps. If `b` is not far larger than its own error, the error bound
    /// is `u64::MAX`.
    fn div_rem(&self, a: &Fixed, b: &Fixed) -> Result<(Fixed, CheckedInt), Interrupted> {
        let (value, remainder) = self.checks.div_rem(Site::Division, &a.value, self.bits, &b.value, None)?;
        let least = self.log2_at_least(b);
        let size = self.log2_at_most(a) - least + 1;
        let error = if b.error.ilog2_or_zero() + 4 < b.value.bits() {
            scaled(a.error.saturating_add(scaled(b.error, size)), 1 - least).saturating_add(2)
        } else {
            u64::MAX
        };
        Ok((Fixed { value, error }, remainder))
    }

    /// Returns `1 / a` and the remainder of the division. If `a` may be zero, the error bound is `u64::MAX`.
    pub(super) fn reciprocal(&self, a: &Fixed) -> Result<(Fixed, CheckedInt), Interrupted> {
        if a.error.ilog2_or_zero() + 4 >= a.value.bits() {
            return Ok((Fixed { value: self.checks.wrap(0), error: u64::MAX }, self.checks.wrap(0)));
        }
        let one = self.integer(1)?;
        if !a.value.is_negative() {
            return self.div_rem(&one, a);
        }
        let positive = Fixed { value: self.checks.negated(a.value.clone())?, error: a.error };
        let (Fixed { value, error }, remainder) = self.div_rem(&one, &positive)?;
        Ok((Fixed { value: self.checks.negated(value)?, error }, remainder))
    }

    /// Computes `n above / (d below)`. Truncates `n` and `d` to the precision of the quotient, divides the
    /// magnitudes, and then applies the sign. If `d` may be zero, the error bound is `u64::MAX`.
    ///
    /// If `|d| >= 2^m`, `|n / d| <= 2^s`, and the errors of `n` and `d` are `2^i` and `2^j`, then the error
    /// of the quotient is at most `(2^i + 2^(s + j)) / 2^m`.
    pub(super) fn ratio(
        &self,
        n: ApproxInt,
        above: &Integer,
        d: ApproxInt,
        below: &Integer,
    ) -> Result<(Fixed, DivisionTrace), Interrupted> {
        const SITE: Site = Site::Division;
        let checks = self.checks;
        let Some(d_least) = d.bits_at_least() else {
            let division = DivisionTrace { dividend_cut: 0, divisor_cut: 0, remainder: checks.wrap(0) };
            return Ok((Fixed { value: checks.wrap(0), error: u64::MAX }, division));
        };
        let words = i64::from(above.significant_bits()) - i64::from(below.significant_bits()) + 1;
        let precision = signed(self.bits) + signed(n.bits_at_most()) - signed(d_least) + words;
        let precision = u64::try_from(precision).unwrap_or(0) + 64;
        let magnitude = |number: ApproxInt| number.magnitude(checks)?.truncate(checks, SITE, precision);
        let is_below_zero = n.mantissa.is_negative() ^ above.is_negative();
        let is_negative = is_below_zero ^ d.mantissa.is_negative() ^ below.is_negative();
        let n_exponent = n.exponent;
        let d_exponent = d.exponent;
        let short_n = magnitude(n)?;
        let short_d = magnitude(d)?;
        let dividend_cut = short_n.exponent - n_exponent;
        let divisor_cut = short_d.exponent - d_exponent;
        let times = |number: ApproxInt, word: &Integer| {
            let word = Integer::from(word.abs_ref());
            if word == 1 { Ok(number) } else { number.times_word(&word, checks, SITE) }
        };
        let n = times(short_n, above)?;
        let d = times(short_d, below)?;
        let n_most = n.bits_at_most();
        let n_error = n.error;
        let d_least = d.bits_at_least();
        let d_error = d.error;
        let (value, remainder) = self.ratio_of_magnitudes(&n, d)?;
        let value = if is_negative { checks.negated(value)? } else { value };
        let remainder = if is_below_zero { checks.negated(remainder)? } else { remainder };
        let division = DivisionTrace { dividend_cut, divisor_cut, remainder };
        let Some(least) = d_least else { return Ok((Fixed { value, error: u64::MAX }, division)) };
        let size = signed(n_most) - signed(least);
        let units = |log2: i64| scaled(1, log2 + signed(self.bits) - signed(least) + 1);
        let of_numerator = n_error.map_or(0, |error| units(signed(error)));
        let of_denominator = d_error.map_or(0, |error| units(signed(error) + size + 1));
        let error = of_numerator.saturating_add(of_denominator).saturating_add(1);
        Ok((Fixed { value, error }, division))
    }

    fn ratio_of_magnitudes(
        &self,
        n: &ApproxInt,
        d: ApproxInt,
    ) -> Result<(CheckedInt, CheckedInt), Interrupted> {
        let up = signed(self.bits) + signed(n.exponent) - signed(d.exponent);
        let shift_bits = up.unsigned_abs();
        if up >= 0 {
            self.checks.div_rem(Site::Division, &n.mantissa, shift_bits, &d.mantissa, None)
        } else {
            let denominator = self.checks.shifted(Site::Division, &d.mantissa, shift_bits)?;
            drop(d);
            self.checks.div_rem(Site::Division, &n.mantissa, 0, &denominator, None)
        }
    }

    /// Returns a `k` with `|a| < 2^k`, allowing for the error of `a`.
    fn log2_at_most(&self, a: &Fixed) -> i64 {
        let bits = a.value.bits().max(a.error.ilog2_or_zero() + 1) + 1;
        signed(bits) - signed(self.bits)
    }

    /// Returns a `k` with `|a| >= 2^k`, provided that the error of `a` is far smaller than `a`.
    fn log2_at_least(&self, a: &Fixed) -> i64 {
        signed(a.value.bits()) - 2 - signed(self.bits)
    }
}

/// `value * 2^exponent`, rounded up and saturated.
pub(super) fn scaled(value: u64, exponent: i64) -> u64 {
    if value == 0 {
        return 0;
    }
    match u32::try_from(exponent.unsigned_abs()) {
        Ok(shift_bits) if exponent >= 0 && shift_bits < value.leading_zeros() => value << shift_bits,
        _ if exponent >= 0 => u64::MAX,
        Ok(shift_bits) if shift_bits < 64 => (value >> shift_bits) + 1,
        _ => 1,
    }
}

trait Ilog2OrZero {
    fn ilog2_or_zero(self) -> u64;
}

impl Ilog2OrZero for u64 {
    fn ilog2_or_zero(self) -> u64 {
        u64::from(self.max(1).ilog2())
    }
}
