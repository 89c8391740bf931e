//! Bounds the size of an honest witness, using only the series and the number of decimals.

use job::series::{Hypergeometric, Polynomial, SeriesFormula};

/// The maximum size of a witness for `decimals` decimals.
pub(crate) fn witness_bytes_max(formula: &SeriesFormula, decimals: u64) -> u64 {
    let of_sums = formula.summands.iter().map(|summand| {
        let Ok(terms) = summand.series.terms(usual_bits(decimals)) else { return 0 };
        // The numerator and denominator, and a quotient with its remainder.
        let of_sum = sum_bits(&summand.series, terms + terms / 8 + 1024);
        of_sum.saturating_mul(2).saturating_add(2 * usual_bits(decimals))
    });
    let of_sums = of_sums.fold(0, u64::saturating_add);
    // The reciprocal, root, product and radix conversion add up to seven numbers as long as the result.
    of_sums.saturating_add(usual_bits(decimals).saturating_mul(8)) / 8 + 4096
}

/// The maximum number of fractional bits, including the most guard bits that any engine uses.
pub(super) fn bits_max(decimals: u64) -> u64 {
    decimals.saturating_mul(14).saturating_add(1 << 16)
}

/// An upper bound on the fractional bits of a computation that needs no retry at higher precision.
pub(super) fn usual_bits(decimals: u64) -> u64 {
    decimals.saturating_mul(7).div_ceil(2).saturating_add(1 << 14)
}

/// Bounds the bit length of `B Q` and `T + plus B Q` for `terms` terms. Each term multiplies them by at most
/// the larger of p and q, and by b. T has one summand per term, each with one factor `a`.
pub(super) fn sum_bits(series: &Hypergeometric, terms: u64) -> u64 {
    let Hypergeometric { first, p, q, a, b, .. } = series;
    let [p, q, a, b] =
        [p, q, a, b].map(|polynomial| polynomial_bits(polynomial, first.saturating_add(terms)));
    terms.saturating_mul(p.max(q) + b).saturating_add(a + 256)
}

/// Returns an `n` with `|f(k)| < 2^n` for all k up to `end`.
fn polynomial_bits(polynomial: &Polynomial, end: u64) -> u64 {
    let length = |value: i128| u64::from(value.unsigned_abs().bit_width());
    let index = u64::from(end.bit_width());
    polynomial.factors.iter().fold(length(polynomial.constant), |bits, factor| {
        let longest =
            factor.coefficients.iter().zip(0..).map(|(value, power)| length(*value) + power * index);
        // A factor has at most 15 monomials, so their sum adds at most 4 bits.
        bits + u64::from(factor.power) * (longest.max().unwrap_or(0) + 4)
    })
}
