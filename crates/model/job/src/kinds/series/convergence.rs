//! Proves that a series converges and bounds its rate, using only its coefficients and integer arithmetic.
//!
//! For large enough `s`, the leading term of a polynomial `f` of degree `d` dominates. For every `k >= 2^s`:
//!
//! ```text
//! L k^d <= |f(k)| <= U k^d      U = sum of |f_i| / 2^(s (d - i))      L = |f_d| - the other summands of U
//! ```
//!
//! The bounds of a product are the products of its factors' bounds. For `k >= 2^s`, the ratio `|p / q|` is
//! therefore at most `U_p / L_q * 2^(-s (deg q - deg p))`. The logarithm of this bound is computed in units
//! of `2^-16` bits and rounded conservatively.

use wire::limits::{SERIES_FIRST_MAX, SERIES_GAIN_MIN, SERIES_ZEROS_LOG2_MAX};

use super::{
    Hypergeometric,
    fault::SeriesFault,
    polynomial::{Polynomial, PolynomialFactor},
};

/// The fixed-point scale of logarithms.
pub const UNITS_PER_BIT: i64 = 1 << 16;
/// The largest `s` tried in the convergence proof.
const LOG2_MAX: u32 = 40;
/// The number of fractional bits in `U` and `L`.
const FRACTION_BITS: u32 = 24;
/// The smallest `s` tried. Earlier terms need not decrease. For `k >= 2^8`, `((k + 1) / k)^16 < 2^0.1`.
const SETTLED_LOG2_MIN: u32 = 8;

/// The proven bounds of a series. Logarithms are to base 2, scaled by [`UNITS_PER_BIT`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Convergence {
    /// The bounds hold for `k >= 2^settled_log2`.
    pub settled_log2: u32,
    /// `|p / q| <= 2^-gain`. At least [`SERIES_GAIN_MIN`].
    pub gain: i64,
    /// `|a / b| <= 2^weight * k^growth`.
    pub weight: i64,
    /// `max(deg a - deg b, 0)`.
    pub growth: u32,
    /// The limit of the gain, excluding the contribution of `degrees_gained`. Used only for estimates.
    pub gain_limit: i64,
    /// `deg q - deg p`.
    pub degrees_gained: u32,
}

impl Convergence {
    /// Proves that no denominator is zero and that the series converges.
    ///
    /// # Errors
    /// [`SeriesFault`] if the series is invalid or either proof fails.
    pub fn of(series: &Hypergeometric) -> Result<Self, SeriesFault> {
        let Hypergeometric { first, p, q, a, b, .. } = series;
        for polynomial in [p, q, a, b] {
            polynomial.check()?;
        }
        if *first > SERIES_FIRST_MAX {
            return Err(SeriesFault::First { first: *first });
        }
        for (name, polynomial) in [("q", q), ("b", b)] {
            check_no_zero(name, polynomial, *first)?;
        }
        if p.is_zero() || a.is_zero() {
            return Err(SeriesFault::AllTermsZero);
        }
        let degrees_gained = q.degree().checked_sub(p.degree()).ok_or(SeriesFault::Diverges)?;
        let settled = (SETTLED_LOG2_MIN..=LOG2_MAX).find_map(|s| {
            let (Some(q_least), Some(b_least)) = (bounds(q, s).lower, bounds(b, s).lower) else {
                return None;
            };
            let gain =
                q_least - bounds(p, s).upper + i64::from(s) * i64::from(degrees_gained) * UNITS_PER_BIT;
            (gain >= SERIES_GAIN_MIN).then(|| (s, gain, bounds(a, s).upper - b_least))
        });
        let (settled_log2, gain, weight) = settled.ok_or(SeriesFault::Diverges)?;
        Ok(Self {
            settled_log2,
            gain,
            weight,
            growth: a.degree().saturating_sub(b.degree()),
            gain_limit: leading(q) - leading(p),
            degrees_gained,
        })
    }

    /// Estimates the bits of precision gained by summing `terms` terms after the first.
    ///
    /// With `g` degrees gained, `sum of log2(q / p)` is about `terms * limit + g * log2(terms!)`.
    #[must_use]
    pub fn bits_of(&self, terms: u64) -> i128 {
        let terms_wide = i128::from(terms);
        let logarithm = i128::from(log2(u128::from(terms.max(1))).0) - 94_548;
        let growing = i128::from(self.degrees_gained) * logarithm;
        terms_wide * (i128::from(self.gain_limit) + growing) / i128::from(UNITS_PER_BIT)
    }

    /// Estimates by how many bits the terms grow before they start to shrink. This is the negated minimum of
    /// [`Self::bits_of`], reached where the ratio of successive terms crosses 1.
    #[must_use]
    pub fn hump_bits(&self) -> u64 {
        let crossover_log2 = -self.gain_limit / i64::from(self.degrees_gained.max(1)) / UNITS_PER_BIT;
        let Ok(octave @ 0..=60) = u32::try_from(crossover_log2) else { return 0 };
        let eighths = (8_u64..=16).map(|eighths| (eighths << octave) / 8);
        let lowest = eighths.map(|terms| self.bits_of(terms)).min().unwrap_or(0);
        u64::try_from(-lowest).unwrap_or(0)
    }

    /// Returns an upper bound on log2 of the tail after index `last`, relative to the product of `p / q` up
    /// to `last`. Requires `2^settled_log2 <= last < 2^62`.
    ///
    /// Relative to that product, the first term of the tail is at most `2^(weight - gain) (last + 1)^growth`.
    /// Since `((k + 1) / k)^growth < 2^0.1` and the gain is at least a quarter bit, each later term is below
    /// `2^-0.15` times the previous one. The tail is thus less than 2^4 times its first term.
    #[must_use]
    pub fn tail_log2(&self, last: u64) -> i64 {
        let index = i64::from((last + 1).ilog2()) + 1;
        (self.weight - self.gain).div_euclid(UNITS_PER_BIT) + 1 + i64::from(self.growth) * index + 4
    }
}

/// Checks that `polynomial` has no zero at any index from `first` on.
fn check_no_zero(name: &'static str, polynomial: &Polynomial, first: u64) -> Result<(), SeriesFault> {
    let dominant_log2 = (0..=SERIES_ZEROS_LOG2_MAX).find(|s| bounds(polynomial, *s).lower.is_some());
    let Some(dominant_log2) = dominant_log2 else { return Err(SeriesFault::NonzeroUnproven { name }) };
    match (first..1 << dominant_log2).find(|k| !polynomial.is_not_zero_at(*k)) {
        Some(k) => Err(SeriesFault::Zero { name, k }),
        None => Ok(()),
    }
}

struct MagnitudeBounds {
    /// log2 of L, rounded down. `None` if L is not positive.
    lower: Option<i64>,
    /// log2 of U, rounded up.
    upper: i64,
}

/// Returns the bounds for `k >= 2^s`.
fn bounds(polynomial: &Polynomial, s: u32) -> MagnitudeBounds {
    let constant = log2(polynomial.constant.unsigned_abs().max(1));
    let mut lower = (polynomial.constant != 0).then_some(constant.0);
    let mut upper = constant.1;
    for factor in &polynomial.factors {
        let MagnitudeBounds { lower: low, upper: high } = factor_bounds(factor, s);
        let power = i64::from(factor.power);
        lower = lower.zip(low).map(|(lower, low)| lower + power * low);
        upper += power * high;
    }
    MagnitudeBounds { lower, upper }
}

fn factor_bounds(factor: &PolynomialFactor, s: u32) -> MagnitudeBounds {
    let Some((leading, others)) = factor.coefficients.split_last() else {
        return MagnitudeBounds { lower: None, upper: 0 };
    };
    let leading = leading.unsigned_abs() << FRACTION_BITS;
    let others: u128 = others
        .iter()
        .rev()
        .zip(1_u32..)
        .map(|(coefficient, below)| {
            let value = coefficient.unsigned_abs() << FRACTION_BITS;
            // Rounded up.
            value.checked_shr(s * below).unwrap_or(0) + u128::from(value != 0)
        })
        .sum();
    let point = i64::from(FRACTION_BITS) * UNITS_PER_BIT;
    let lower = leading.checked_sub(others).filter(|lower| *lower > 0);
    MagnitudeBounds {
        lower: lower.map(|lower| log2(lower).0 - point),
        upper: log2(leading + others).1 - point,
    }
}

/// log2 of the leading coefficient's magnitude.
fn leading(polynomial: &Polynomial) -> i64 {
    let constant = log2(polynomial.constant.unsigned_abs().max(1)).0;
    polynomial.factors.iter().fold(constant, |sum, factor| {
        let leading = factor.coefficients.last().map_or(1, |leading| leading.unsigned_abs().max(1));
        sum + i64::from(factor.power) * log2(leading).0
    })
}

/// Returns a lower and an upper bound on log2 of a positive number, in units of `2^-16`.
///
/// Each squaring of a 62-bit mantissa yields one fractional bit. A squaring loses less than `2^-61` and
/// doubles the earlier error, so after 16 squarings the mantissa is too small by less than `2^-44`. The
/// result is thus a lower bound, and adding two units gives an upper bound.
fn log2(number: u128) -> (i64, i64) {
    let exponent = number.max(1).ilog2();
    let mut mantissa = if exponent > 62 { number >> (exponent - 62) } else { number << (62 - exponent) };
    let mut units = i64::from(exponent);
    for _ in 0..16 {
        mantissa = (mantissa * mantissa) >> 62;
        units *= 2;
        if mantissa >= 1 << 63 {
            mantissa >>= 1;
            units += 1;
        }
    }
    if number.is_power_of_two() { (units, units) } else { (units, units + 2) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logarithms_are_bounded_from_both_sides() {
        assert_eq!(log2(1), (0, 0));
        assert_eq!(log2(1 << 100), (100 << 16, 100 << 16));
        // log2(10) = 3.321928094887…
        let (low, high) = log2(10);
        assert!((low, high) == (217_705, 217_707), "{low} {high}");
        // `bits_of` subtracts log2(e) from log2(n) to approximate log2(n!) / n.
        assert_eq!(94_548, 1_442_695_u64 * 65_536 / 1_000_000);
    }
}
