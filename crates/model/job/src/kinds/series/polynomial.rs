//! Parses polynomials in the index of a series and keeps them in factored form.
//!
//! The factored form, such as `-(6*k - 5) * (2*k - 1) * (6*k - 1)`, lets the summation cancel common divisors
//! of numerators and denominators by factoring small numbers like `6 k - 5` instead of their products.

use std::fmt;

use expression::{BinaryOperator, PostfixStep, parse_value};
use serde::{Deserialize, Serialize};
use wire::limits::{SERIES_COEFFICIENT_BITS_MAX, SERIES_DEGREE_MAX, SERIES_FACTORS_MAX};

use super::fault::SeriesFault;

/// The name of the variable in a polynomial.
pub const INDEX_NAME: &str = "k";

/// `constant * product of factor^power`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Polynomial {
    pub constant: i128,
    /// Each factor has degree 1 or more.
    pub factors: Vec<PolynomialFactor>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PolynomialFactor {
    /// In order of increasing degree. The last coefficient is nonzero.
    pub coefficients: Vec<i128>,
    /// The multiplicity, at least 1.
    pub power: u8,
}

impl PolynomialFactor {
    /// The degree, not counting `power`.
    #[must_use]
    pub fn degree(&self) -> u32 {
        u32::try_from(self.coefficients.len().saturating_sub(1)).unwrap_or(u32::MAX)
    }

    /// Evaluates the factor modulo 2^128. A nonzero result proves that the true value is nonzero.
    fn wrapping_at(&self, k: u64) -> i128 {
        let k = i128::from(k);
        self.coefficients
            .iter()
            .rev()
            .fold(0, |value: i128, coefficient| value.wrapping_mul(k).wrapping_add(*coefficient))
    }
}

impl fmt::Display for PolynomialFactor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.coefficients == [0, 1] {
            f.write_str(INDEX_NAME)?;
        } else {
            f.write_str("(")?;
            for (degree, coefficient) in self.coefficients.iter().enumerate() {
                match (degree, *coefficient < 0) {
                    (0, true) => write!(f, "-{}", coefficient.unsigned_abs())?,
                    (0, false) => write!(f, "{coefficient}")?,
                    (1, true) => write!(f, " - {}*{INDEX_NAME}", coefficient.unsigned_abs())?,
                    (1, false) => write!(f, " + {coefficient}*{INDEX_NAME}")?,
                    (_, true) => write!(f, " - {}*{INDEX_NAME}^{degree}", coefficient.unsigned_abs())?,
                    (_, false) => write!(f, " + {coefficient}*{INDEX_NAME}^{degree}")?,
                }
            }
            f.write_str(")")?;
        }
        if self.power > 1 { write!(f, "^{}", self.power) } else { Ok(()) }
    }
}

/// The output can be parsed again.
impl fmt::Display for Polynomial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.constant)?;
        self.factors.iter().try_for_each(|factor| write!(f, "*{factor}"))
    }
}

impl Polynomial {
    #[must_use]
    pub fn constant(constant: i128) -> Self {
        Self { constant, factors: Vec::new() }
    }

    /// Parses integers and `k`, combined with `+ - * ^` and parentheses.
    ///
    /// # Errors
    /// [`SeriesFault`] if the text is not a polynomial with integer coefficients, or exceeds a limit.
    pub fn parse(text: &str) -> Result<Self, SeriesFault> {
        let expression = parse_value(text, INDEX_NAME)
            .map_err(|error| SeriesFault::Syntax { message: error.to_string() })?;
        let mut stack: Vec<Self> = Vec::new();
        for step in expression.steps() {
            let value = match step {
                PostfixStep::Integer(value) => Self::constant(i128::from(*value)),
                PostfixStep::Number(number) => {
                    Self::constant(integer_literal(&number.digits, number.exponent)?)
                }
                PostfixStep::Variable(_) => Self {
                    constant: 1,
                    factors: vec![PolynomialFactor { coefficients: vec![0, 1], power: 1 }],
                },
                PostfixStep::Negate => {
                    let mut value = stack.pop().ok_or(SeriesFault::NotPolynomial)?;
                    value.constant = value.constant.checked_neg().ok_or(SeriesFault::Coefficient)?;
                    value
                }
                PostfixStep::Binary(operator) => {
                    let right = stack.pop().ok_or(SeriesFault::NotPolynomial)?;
                    let left = stack.pop().ok_or(SeriesFault::NotPolynomial)?;
                    left.combined(*operator, right)?
                }
                PostfixStep::Constant(_) | PostfixStep::Call(_) | PostfixStep::Form(_) => {
                    return Err(SeriesFault::NotPolynomial);
                }
            };
            stack.push(value);
        }
        let polynomial = stack.pop().ok_or(SeriesFault::NotPolynomial)?;
        polynomial.check()?;
        Ok(polynomial)
    }

    fn combined(self, operator: BinaryOperator, right: Self) -> Result<Self, SeriesFault> {
        match operator {
            BinaryOperator::Add => self.plus(&right, 1),
            BinaryOperator::Subtract => self.plus(&right, -1),
            BinaryOperator::Multiply => self.times(right),
            BinaryOperator::Power if right.factors.is_empty() => self.powered(right.constant),
            _ => Err(SeriesFault::NotPolynomial),
        }
    }

    fn plus(&self, right: &Self, sign: i128) -> Result<Self, SeriesFault> {
        let mut sum = self.expanded()?;
        let right = right.expanded()?;
        sum.resize(sum.len().max(right.len()), 0);
        for (left, right) in sum.iter_mut().zip(&right) {
            let addend = right.checked_mul(sign).ok_or(SeriesFault::Coefficient)?;
            *left = left.checked_add(addend).ok_or(SeriesFault::Coefficient)?;
        }
        while sum.len() > 1 && sum.last() == Some(&0) {
            sum.pop();
        }
        Ok(match &sum[..] {
            [] => Self::constant(0),
            [constant] => Self::constant(*constant),
            _ => Self { constant: 1, factors: vec![PolynomialFactor { coefficients: sum, power: 1 }] },
        })
    }

    fn times(mut self, right: Self) -> Result<Self, SeriesFault> {
        self.constant = self.constant.checked_mul(right.constant).ok_or(SeriesFault::Coefficient)?;
        for factor in right.factors {
            match self.factors.iter_mut().find(|known| known.coefficients == factor.coefficients) {
                Some(known) => {
                    known.power = known.power.checked_add(factor.power).ok_or(SeriesFault::Degree)?;
                }
                None => self.factors.push(factor),
            }
        }
        if self.factors.len() > SERIES_FACTORS_MAX || self.degree() > SERIES_DEGREE_MAX {
            return Err(SeriesFault::Degree);
        }
        Ok(self)
    }

    fn powered(mut self, exponent: i128) -> Result<Self, SeriesFault> {
        let exponent = u32::try_from(exponent).map_err(|_| SeriesFault::NotPolynomial)?;
        if exponent == 0 {
            return Ok(Self::constant(1));
        }
        self.constant = self.constant.checked_pow(exponent).ok_or(SeriesFault::Coefficient)?;
        for factor in &mut self.factors {
            let power = u32::from(factor.power).checked_mul(exponent).ok_or(SeriesFault::Degree)?;
            factor.power = u8::try_from(power).map_err(|_| SeriesFault::Degree)?;
        }
        if self.degree() > SERIES_DEGREE_MAX { Err(SeriesFault::Degree) } else { Ok(self) }
    }

    /// Multiplies out the factors. Returns the coefficients in order of increasing degree.
    ///
    /// # Errors
    /// [`SeriesFault::Coefficient`] if a coefficient overflows an `i128`.
    pub fn expanded(&self) -> Result<Vec<i128>, SeriesFault> {
        let mut product = vec![self.constant];
        for factor in &self.factors {
            for _ in 0..factor.power {
                let mut next = vec![0_i128; product.len() + factor.coefficients.len() - 1];
                for (degree, left) in product.iter().enumerate() {
                    for (other, right) in factor.coefficients.iter().enumerate() {
                        let term = left.checked_mul(*right).ok_or(SeriesFault::Coefficient)?;
                        let sum = next[degree + other].checked_add(term);
                        next[degree + other] = sum.ok_or(SeriesFault::Coefficient)?;
                    }
                }
                product = next;
            }
        }
        Ok(product)
    }

    /// The degree. The zero polynomial has degree 0.
    #[must_use]
    pub fn degree(&self) -> u32 {
        let degrees = self.factors.iter().map(|factor| factor.degree().saturating_mul(factor.power.into()));
        degrees.fold(0, u32::saturating_add)
    }

    #[must_use]
    pub fn is_one(&self) -> bool {
        self.constant == 1 && self.factors.is_empty()
    }

    #[must_use]
    pub fn is_zero(&self) -> bool {
        self.constant == 0
    }

    /// Returns whether the value at `k` is certainly nonzero. A factor that is 0 modulo 2^128 counts as zero.
    #[must_use]
    pub fn is_not_zero_at(&self, k: u64) -> bool {
        self.constant != 0 && self.factors.iter().all(|factor| factor.wrapping_at(k) != 0)
    }

    /// Checks all limits. A deserialized polynomial has not passed through `parse`, so it needs this check.
    ///
    /// # Errors
    /// [`SeriesFault::Degree`] and [`SeriesFault::Coefficient`].
    pub fn check(&self) -> Result<(), SeriesFault> {
        let is_small =
            |coefficient: &i128| coefficient.unsigned_abs().bit_width() <= SERIES_COEFFICIENT_BITS_MAX;
        let degree_max = SERIES_DEGREE_MAX as usize;
        if self.factors.len() > SERIES_FACTORS_MAX {
            return Err(SeriesFault::Degree);
        }
        for PolynomialFactor { coefficients, power } in &self.factors {
            if !(2..=degree_max + 1).contains(&coefficients.len()) || *power == 0 {
                return Err(SeriesFault::Degree);
            }
            if coefficients.last() == Some(&0) || !coefficients.iter().all(is_small) {
                return Err(SeriesFault::Coefficient);
            }
        }
        if self.degree() > SERIES_DEGREE_MAX {
            return Err(SeriesFault::Degree);
        }
        if is_small(&self.constant) { Ok(()) } else { Err(SeriesFault::Coefficient) }
    }
}

/// Converts a literal `digits * 10^exponent` to an integer.
pub(super) fn integer_literal(digits: &str, exponent: i64) -> Result<i128, SeriesFault> {
    let number: i128 = digits.parse().map_err(|_| SeriesFault::Coefficient)?;
    if number == 0 {
        return Ok(0);
    }
    let exponent = u32::try_from(exponent).map_err(|_| SeriesFault::NotPolynomial)?;
    10_i128.checked_pow(exponent).and_then(|power| number.checked_mul(power)).ok_or(SeriesFault::Coefficient)
}
