//! Bounds the tail of a series, the sum of its omitted terms, from its polynomials alone.
//!
//! The product of `|p(k) / q(k)|` up to the last term is computed with 64-bit mantissas and an exponent,
//! rounding numerators up and denominators down. Small indices are evaluated individually. Larger indices are
//! grouped into segments whose length is 1/16 of their first index. There, a factor `f(k) = f_d k^d + …` is
//! written as `k^d` times `f_d + f_(d-1) / k + …`, and each summand lies between its values at the ends of
//! the segment. Since the degree of q is at least that of p, the remaining powers of k belong to the
//! denominator, and are multiplied in one at a time, on all threads.

use std::ops::Range;

use arithmetic::{
    control::{Cancelled, Control},
    parallel::join,
};
use job::series::{Convergence, Hypergeometric, Polynomial, PolynomialFactor};
use rug::Integer;

/// The number of leading bits of an integer that are kept. One more ulp still fits in 128 bits.
const WIDE_BITS: u32 = 127;

/// The first index that is part of a segment. Smaller indices are evaluated individually.
const SEGMENTS_START: u64 = 64;
/// The length of a segment is its first index divided by this.
const SEGMENT_DIVISOR: u64 = 16;
/// The number of fractional bits of `f(k) / k^d`.
const FRACTION_BITS: u32 = 64;

/// `mantissa 2^exponent`, where the mantissa is zero or has exactly 64 bits.
#[derive(Debug, Clone, Copy)]
struct Magnitude {
    mantissa: u64,
    exponent: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Toward {
    Zero,
    Infinity,
}

impl Magnitude {
    const ONE: Self = Self { mantissa: 1 << 63, exponent: -63 };

    fn of(value: &Integer, point: u32, toward: Toward) -> Self {
        let length = value.significant_bits();
        if length == 0 {
            return Self { mantissa: 0, exponent: 0 };
        }
        let magnitude = Integer::from(value.abs_ref());
        let wide = if length > WIDE_BITS {
            let top = Integer::from(&magnitude >> (length - WIDE_BITS)).to_u128_wrapping();
            // Adding one ulp covers all truncated bits.
            if toward == Toward::Infinity { top + 1 } else { top }
        } else {
            magnitude.to_u128_wrapping()
        };
        let exponent = i64::from(length.saturating_sub(127)) - i64::from(point);
        Self::rounded(wide, exponent, toward)
    }

    /// Rounds `wide 2^exponent` to a 64-bit mantissa.
    fn rounded(wide: u128, exponent: i64, toward: Toward) -> Self {
        if wide == 0 {
            return Self { mantissa: 0, exponent: 0 };
        }
        let shift = 64 - i64::from(wide.leading_zeros());
        if shift <= 0 {
            let mantissa = u64::try_from(wide).unwrap_or(u64::MAX) << shift.unsigned_abs();
            return Self { mantissa, exponent: exponent + shift };
        }
        let truncated = wide >> shift;
        let rounds_up = truncated << shift != wide && toward == Toward::Infinity;
        match u64::try_from(truncated + u128::from(rounds_up)) {
            Ok(mantissa) => Self { mantissa, exponent: exponent + shift },
            // Rounded up to 2^64.
            Err(_) => Self { mantissa: 1 << 63, exponent: exponent + shift + 1 },
        }
    }

    fn times(self, other: Self, toward: Toward) -> Self {
        let wide = u128::from(self.mantissa) * u128::from(other.mantissa);
        Self::rounded(wide, self.exponent + other.exponent, toward)
    }

    fn power(self, exponent: u64, toward: Toward) -> Self {
        let mut result = Self::ONE;
        for bit in (0..exponent.bit_width()).rev() {
            result = result.times(result, toward);
            if exponent >> bit & 1 == 1 {
                result = result.times(self, toward);
            }
        }
        result
    }
}

/// Returns an upper bound on log2 of the tail after index `last`. Returns `None` if the tail is zero because
/// a factor p(k) is zero.
///
/// `last` must be at least the first index, and `last + 1` at least `2^settled_log2` of `convergence`. One
/// thread multiplies at most `part_terms` indices at a time.
pub(super) fn tail_log2(
    series: &Hypergeometric,
    convergence: &Convergence,
    last: u64,
    part_terms: usize,
    control: &Control,
) -> Result<Option<i64>, Cancelled> {
    let mut product = RatioProduct { series, numerator: Magnitude::ONE, denominator: Magnitude::ONE };
    let mut next = series.first;
    while next <= last {
        control.check()?;
        let segment_last = if next < SEGMENTS_START { next } else { next + next / SEGMENT_DIVISOR };
        product.multiply_segment(next, segment_last.min(last));
        if product.numerator.mantissa == 0 {
            return Ok(None);
        }
        next = segment_last.min(last) + 1;
    }
    if convergence.degrees_gained > 0 {
        // Indices below `SEGMENTS_START` already include their powers of k.
        let indices = product_of_indices(series.first.max(SEGMENTS_START)..last + 1, part_terms, control)?;
        let powers = indices.power(convergence.degrees_gained.into(), Toward::Zero);
        product.denominator = product.denominator.times(powers, Toward::Zero);
    }
    let numerator = product.numerator.exponent + 64;
    let denominator = product.denominator.exponent + 63;
    Ok(Some(numerator - denominator + convergence.tail_log2(last)))
}

/// Returns a lower bound on the product of the `indices`.
fn product_of_indices(
    indices: Range<u64>,
    part_terms: usize,
    control: &Control,
) -> Result<Magnitude, Cancelled> {
    let count = indices.end.saturating_sub(indices.start);
    if count <= part_terms as u64 {
        control.check()?;
        let factors = indices.map(|k| Magnitude::rounded(k.into(), 0, Toward::Zero));
        return Ok(factors.fold(Magnitude::ONE, |product, factor| product.times(factor, Toward::Zero)));
    }
    let middle = indices.start + count / 2;
    let (low, high) = join(
        || product_of_indices(indices.start..middle, part_terms, control),
        || product_of_indices(middle..indices.end, part_terms, control),
    );
    Ok(low?.times(high?, Toward::Zero))
}

/// The running products of p and of q. For k from [`SEGMENTS_START`] on, they exclude the factor
/// `k^(deg q - deg p)`.
struct RatioProduct<'s> {
    series: &'s Hypergeometric,
    numerator: Magnitude,
    denominator: Magnitude,
}

impl RatioProduct<'_> {
    /// Multiplies in the terms `from..=to`.
    fn multiply_segment(&mut self, from: u64, to: u64) {
        if from < SEGMENTS_START {
            return (from..=to).for_each(|k| self.multiply_term(k, false));
        }
        let terms = to - from + 1;
        let p = segment_bound(&self.series.p, from, to, Toward::Infinity);
        let q = segment_bound(&self.series.q, from, to, Toward::Zero);
        match (p, q) {
            (Some(p), Some(q)) => {
                self.numerator = self.numerator.times(p.power(terms, Toward::Infinity), Toward::Infinity);
                self.denominator = self.denominator.times(q.power(terms, Toward::Zero), Toward::Zero);
            }
            // Bisect a segment on which the denominator might vanish.
            _ if terms > 1 => {
                let middle = from + terms / 2;
                self.multiply_segment(from, middle - 1);
                self.multiply_segment(middle, to);
            }
            _ => self.multiply_term(from, true),
        }
    }

    /// Multiplies in one term. If `is_divided`, cancels the factor `k^(deg q - deg p)`, which the caller
    /// multiplies in separately.
    fn multiply_term(&mut self, k: u64, is_divided: bool) {
        let p = Magnitude::of(&evaluate(&self.series.p, k), 0, Toward::Infinity);
        let q = Magnitude::of(&evaluate(&self.series.q, k), 0, Toward::Zero);
        self.numerator = self.numerator.times(p, Toward::Infinity);
        self.denominator = self.denominator.times(q, Toward::Zero);
        if is_divided {
            let degrees = self.series.q.degree().saturating_sub(self.series.p.degree());
            let index = Magnitude::rounded(k.into(), 0, Toward::Infinity);
            let power = index.power(degrees.into(), Toward::Infinity);
            self.numerator = self.numerator.times(power, Toward::Infinity);
        }
    }
}

fn evaluate(polynomial: &Polynomial, k: u64) -> Integer {
    let mut value = Integer::from(polynomial.constant);
    for PolynomialFactor { coefficients, power } in &polynomial.factors {
        let factor =
            coefficients.iter().rev().fold(Integer::new(), |value, coefficient| value * k + *coefficient);
        (0..*power).for_each(|_| value *= &factor);
    }
    value
}

/// Bounds `|f(k)| / k^d` for all k in `from..=to`. Returns `None` for a lower bound if a factor might vanish.
fn segment_bound(polynomial: &Polynomial, from: u64, to: u64, toward: Toward) -> Option<Magnitude> {
    let mut bound = Magnitude::of(&polynomial.constant.into(), 0, toward);
    for PolynomialFactor { coefficients, power } in &polynomial.factors {
        let mut least = Integer::new();
        let mut most = Integer::new();
        let mut powers = (Integer::from(1), Integer::from(1));
        for coefficient in coefficients.iter().rev() {
            let scaled = Integer::from(*coefficient) << FRACTION_BITS;
            let near = quotients(&scaled, &powers.0);
            let far = quotients(&scaled, &powers.1);
            least += near.0.min(far.0);
            most += near.1.max(far.1);
            powers.0 *= from;
            powers.1 *= to;
        }
        let reaches_zero = least <= 0 && most >= 0;
        let least = least.abs();
        let most = most.abs();
        let value = match toward {
            Toward::Infinity => least.max(most),
            Toward::Zero if reaches_zero => return None,
            Toward::Zero => least.min(most),
        };
        let factor = Magnitude::of(&value, FRACTION_BITS, toward);
        bound = bound.times(factor.power((*power).into(), toward), toward);
    }
    Some(bound)
}

/// Returns the floor and the ceiling of the quotient.
fn quotients(numerator: &Integer, denominator: &Integer) -> (Integer, Integer) {
    let (floor, remainder) = Integer::from(numerator).div_rem_floor(denominator.clone());
    let ceiling = if remainder == 0 { floor.clone() } else { Integer::from(&floor + 1) };
    (floor, ceiling)
}

#[cfg(test)]
mod tests {
    use rug::Float;

    use super::{super::tests::built_in_formulas, *};

    const PRECISION: u32 = 128;

    /// Returns log2 of the product of `|f(k)|` over `first..=last`, by MPFR's gamma function. The factors of f
    /// must be linear.
    fn product_log2(polynomial: &Polynomial, first: u64, last: u64) -> Float {
        let count = last + 1 - first;
        let ln = |number: i128| Float::with_val(PRECISION, number).abs().ln();
        let mut sum = ln(polynomial.constant) * count;
        for PolynomialFactor { coefficients, power } in &polynomial.factors {
            let [constant, slope] = coefficients[..] else { panic!("a factor is not linear") };
            let offset = Float::with_val(PRECISION, constant) / slope;
            let rising = (offset.clone() + (last + 1)).ln_abs_gamma().0 - (offset + first).ln_abs_gamma().0;
            sum += (rising + ln(slope) * count) * *power;
        }
        sum / ln(2)
    }

    /// The engine sums until its own bound on the tail is 32 bits below its last guard bit. An honest witness
    /// passes if the auditor's bound loses no more than that.
    #[test]
    fn the_bound_is_above_the_true_product_by_less_than_32_bits_at_ten_thousand_million_decimals() {
        for (name, formula) in built_in_formulas() {
            for series in formula.summands.iter().map(|summand| &summand.series) {
                let convergence = Convergence::of(series).unwrap();
                // The powers of k take linear time, and lose only their rounding.
                let bits = if convergence.degrees_gained > 0 { 3_321_929 } else { 33_219_280_949 };
                let last = series.first + series.terms(bits).unwrap() - 1;
                let tail =
                    tail_log2(series, &convergence, last, 1_000, &Control::default()).unwrap().unwrap();
                let [p, q] = [&series.p, &series.q].map(|factor| product_log2(factor, series.first, last));
                let loss = (q - p + (tail - convergence.tail_log2(last))).to_f64();
                assert!((0.0..32.0).contains(&loss), "{name}: {loss}");
            }
        }
    }

    #[test]
    fn indices_beyond_32_bits_are_multiplied_in_parts_of_any_length() {
        let indices = (1 << 32) - 50..(1 << 32) + 50;
        let exact: Integer = indices.clone().map(Integer::from).product();
        let exact = Magnitude::of(&exact, 0, Toward::Zero);
        for part_terms in [1, 7, 100] {
            let found = product_of_indices(indices.clone(), part_terms, &Control::default()).unwrap();
            assert_eq!(found.exponent, exact.exponent);
            assert!((exact.mantissa - 256..=exact.mantissa).contains(&found.mantissa), "{part_terms}");
        }
    }
}
