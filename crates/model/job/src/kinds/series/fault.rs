//! Defines the errors in a `[series]` table, including failed convergence proofs.

use wire::limits::{
    SERIES_COEFFICIENT_BITS_MAX, SERIES_DEGREE_MAX, SERIES_FACTORS_MAX, SERIES_FIRST_MAX,
    SERIES_POLYNOMIAL_BYTES_MAX, SERIES_TERMS_MAX, SERIES_ZEROS_LOG2_MAX,
};

use crate::file::TableFault;

/// An error in the `[series]` table.
#[derive(Debug, thiserror::Error)]
pub(super) enum SeriesTableFault {
    #[error("`{key}`: {fault}")]
    Series { key: &'static str, fault: SeriesFault },
    /// An invalid rational coefficient.
    #[error("`{key}` is `{value}`; write a nonzero integer or fraction, such as \"3\" or \"-3/8\"")]
    Fraction { key: &'static str, value: String },
    /// The two formulas are not independent.
    #[error("both formulas sum the same series, so they are not independent; give two that share no series")]
    SharedSeries,
    /// The policy does not require both formulas.
    #[error(
        "a job of kind `series` must be verified by both formulas; write `distinct = [\"formula\"]` in [policy]"
    )]
    Policy,
}

impl TableFault for SeriesTableFault {}

/// An error in a series or a formula.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SeriesFault {
    #[error("not a polynomial: {message}")]
    Syntax {
        /// The expression parser's message.
        message: String,
    },
    #[error(
        "the text has {bytes} bytes, more than the limit of {SERIES_POLYNOMIAL_BYTES_MAX}; write a shorter one"
    )]
    TooLong { bytes: usize },
    /// A valid expression that is not a polynomial.
    #[error("not a polynomial in k; write integers and `k`, joined by `+ - * ^` and parentheses")]
    NotPolynomial,
    #[error(
        "a polynomial has a degree above {SERIES_DEGREE_MAX} or has more than {SERIES_FACTORS_MAX} factors; take common \
         factors out of p and q"
    )]
    Degree,
    #[error(
        "a coefficient has more than {SERIES_COEFFICIENT_BITS_MAX} bits; write it as a product of smaller factors \
         that depend on k, or take another series"
    )]
    Coefficient,
    #[error("`first` is {first}; it must be from 0 to {SERIES_FIRST_MAX}")]
    First { first: u64 },
    /// All terms are zero.
    #[error("`p` or `a` is 0 everywhere, so every term is 0; write nonzero polynomials")]
    AllTermsZero,
    /// A denominator has a zero.
    #[error("`{name}` is 0 at k = {k}; set `first` above that index, or remove the factor")]
    Zero {
        /// The name of the polynomial.
        name: &'static str,
        k: u64,
    },
    /// A denominator could not be proven nonzero within the search limit.
    #[error(
        "cannot prove that `{name}` has no zero: its leading term does not dominate by \
         k = 2^{SERIES_ZEROS_LOG2_MAX}; write it as a product of simpler factors"
    )]
    NonzeroUnproven {
        /// The name of the polynomial.
        name: &'static str,
    },
    /// The series diverges, or converges by less than the minimum rate.
    #[error(
        "the series is not proven to converge by a quarter of a bit per term: |p / q| must fall below 0.84 \
         and stay there; use a faster series"
    )]
    Diverges,
    /// The series needs too many terms for the requested decimals.
    #[error(
        "the requested digits need about {terms} terms of this series, more than the limit of {SERIES_TERMS_MAX}; ask for fewer, \
         or take a faster series"
    )]
    TooSlow { terms: u64 },
    /// An invalid `times` or `root`.
    #[error("`{name}` is not {expected}")]
    Number { name: &'static str, expected: &'static str },
    /// A formula with no series or with too many.
    #[error("a formula sums {count} series; write at least 1 and at most {max}")]
    Count { count: usize, max: usize },
}
