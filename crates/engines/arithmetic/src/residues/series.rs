//! Represents a hypergeometric series by four polynomials in the index k.
//!
//! Term k is a(k) / b(k) times a running product with the ratio p(k) / q(k). Every series that binary
//! splitting sums efficiently has this form, so one kernel covers pi, e, logarithms, zeta(3) and user-defined
//! series.

use job::series::{self, Hypergeometric};
use rug::Integer;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use wire::limits::SERIES_DEGREE_MAX;

/// The maximum number of coefficients. Zuniga's series for zeta(3) needs degree 14.
pub const COEFFICIENTS_MAX: usize = 15;
pub const COEFFICIENT_BITS_MAX: u32 = 4096;
/// The exclusive upper bound on the index of a term.
pub const INDEX_END_MAX: u64 = 1 << 48;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SeriesError {
    #[error(
        "a polynomial has {0} coefficients, more than the limit of {COEFFICIENTS_MAX}; take common factors out of the \
         series or split it"
    )]
    Coefficients(usize),
    #[error("a coefficient has {0} bits, more than the limit of {COEFFICIENT_BITS_MAX}; use a smaller one")]
    CoefficientBits(u32),
    /// The range of indices is reversed or out of bounds.
    #[error("the terms {first}..{end} are out of bounds; stay within 0 to {INDEX_END_MAX}")]
    TermRange {
        first: u64,
        /// Exclusive.
        end: u64,
    },
}

/// A polynomial with integer coefficients, constant term first. The zero polynomial has no coefficients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DensePolynomial(Vec<Integer>);

impl Serialize for DensePolynomial {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.iter().map(Integer::to_string))
    }
}

impl<'de> Deserialize<'de> for DensePolynomial {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let texts = Vec::<String>::deserialize(deserializer)?;
        let coefficients: Result<Vec<Integer>, _> = texts.iter().map(|text| text.parse()).collect();
        Self::new(coefficients.map_err(de::Error::custom)?).map_err(de::Error::custom)
    }
}

impl DensePolynomial {
    /// Creates a polynomial from its coefficients, constant term first.
    ///
    /// # Errors
    /// [`SeriesError::Coefficients`] or [`SeriesError::CoefficientBits`] if a limit is exceeded.
    pub fn new<T: Into<Integer>>(coefficients: impl IntoIterator<Item = T>) -> Result<Self, SeriesError> {
        let mut accepted: Vec<Integer> = Vec::new();
        for (number, coefficient) in coefficients.into_iter().enumerate() {
            let coefficient = coefficient.into();
            if number >= COEFFICIENTS_MAX && !coefficient.is_zero() {
                return Err(SeriesError::Coefficients(number + 1));
            }
            let bits = coefficient.significant_bits();
            if bits > COEFFICIENT_BITS_MAX {
                return Err(SeriesError::CoefficientBits(bits));
            }
            if number < COEFFICIENTS_MAX {
                accepted.push(coefficient);
            }
        }
        while accepted.pop_if(|last| last.is_zero()).is_some() {}
        Ok(Self(accepted))
    }

    /// Creates a built-in polynomial without validation.
    fn built_in<const N: usize>(coefficients: [i64; N]) -> Self {
        const { assert!(N <= COEFFICIENTS_MAX) }
        Self(coefficients.map(Integer::from).to_vec())
    }

    /// Expands a factored polynomial. For a validated series, the result is within the limits.
    fn expand(product: &series::Polynomial) -> Self {
        let mut coefficients = vec![Integer::from(product.constant)];
        for factor in &product.factors {
            for _ in 0..factor.power {
                let mut next = vec![Integer::new(); coefficients.len() + factor.coefficients.len() - 1];
                for (degree, left) in coefficients.iter().enumerate() {
                    for (other, right) in factor.coefficients.iter().enumerate() {
                        next[degree + other] += Integer::from(left * *right);
                    }
                }
                coefficients = next;
            }
        }
        coefficients.truncate(COEFFICIENTS_MAX);
        Self(coefficients)
    }

    /// The coefficients, constant term first, without trailing zeros.
    pub fn coefficients(&self) -> &[Integer] {
        &self.0
    }

    pub fn at(&self, k: u64) -> Integer {
        self.0.iter().rev().fold(Integer::new(), |value, coefficient| value * k + coefficient)
    }

    /// Returns whether this is the constant 1, so that multiplications by it can be skipped.
    pub fn is_one(&self) -> bool {
        matches!(&self.0[..], [one] if *one == 1)
    }
}

/// The series `sum over k of a(k) / b(k) * product over j <= k of p(j) / q(j)`, starting at any index.
///
/// A range `first..end` of terms is represented by P, Q and B, the products of p(k), q(k) and b(k) over the
/// range, and by T such that the sum is T / (B Q). The product over j starts at `first`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HypergeometricSeries {
    /// The ratio of the running product is p(k) / q(k).
    pub p: DensePolynomial,
    pub q: DensePolynomial,
    /// Term k has the additional factor a(k) / b(k).
    pub a: DensePolynomial,
    pub b: DensePolynomial,
}

impl HypergeometricSeries {
    /// The Chudnovsky series for pi over k = 1, 2, …, with pi = 426880 sqrt(10005) Q / (13591409 Q + T).
    ///
    /// p = -(6k-5)(2k-1)(6k-1), q = 10939058860032000 k^3, a = 13591409 + 545140134 k, b = 1.
    pub fn chudnovsky() -> Self {
        Self {
            p: DensePolynomial::built_in([5, -46, 108, -72]),
            q: DensePolynomial::built_in([0, 0, 0, 10_939_058_860_032_000]),
            a: DensePolynomial::built_in([13_591_409, 545_140_134]),
            b: DensePolynomial::built_in([1]),
        }
    }

    /// e - 1 over k = 1, 2, …: the sum of 1 / k!.
    pub fn factorials() -> Self {
        let one = DensePolynomial::built_in([1]);
        Self { p: one.clone(), q: DensePolynomial::built_in([0, 1]), a: one.clone(), b: one }
    }

    /// artanh(1 / x) / x over k = 0, 1, …: the sum of 1 / ((2k + 1) x^(2k + 2)). Formulas for ln 2 combine
    /// such series.
    pub fn artanh(x: u32) -> Self {
        let one = DensePolynomial::built_in([1]);
        let square = DensePolynomial(vec![Integer::from(x) * x]);
        Self { p: one.clone(), q: square, a: one, b: DensePolynomial::built_in([1, 2]) }
    }

    pub fn polynomials(&self) -> [&DensePolynomial; 4] {
        [&self.p, &self.q, &self.a, &self.b]
    }
}

impl From<&Hypergeometric> for HypergeometricSeries {
    /// Expands the four polynomials. Drops the first index and the constant added to the sum.
    fn from(series: &Hypergeometric) -> Self {
        let [p, q, a, b] = [&series.p, &series.q, &series.a, &series.b].map(DensePolynomial::expand);
        Self { p, q, a, b }
    }
}

const _: () = assert!(SERIES_DEGREE_MAX as usize + 1 == COEFFICIENTS_MAX);

/// Checks that `first..end` is a valid range of terms.
///
/// # Errors
/// [`SeriesError::TermRange`] if the range is reversed or out of bounds.
pub fn check_term_range(first: u64, end: u64) -> Result<(), SeriesError> {
    if first <= end && end <= INDEX_END_MAX { Ok(()) } else { Err(SeriesError::TermRange { first, end }) }
}
