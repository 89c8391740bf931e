//! Bounds the result of an operation from the bounds of its operands. The bounds hold wherever the result is defined
//! and an integer.

use expression::{BinaryOperator, Function};
use rug::{
    Integer,
    ops::{DivRounding, Pow},
};

use super::bounds::{IntegerBounds, RegisterWidth};

/// No integer below 2^128 has a larger sum of decimal digits.
const DIGIT_SUM_MAX: u32 = 9 * 39;

impl IntegerBounds {
    pub(super) fn boolean() -> Self {
        Self::new(0, 1)
    }

    /// Stands for no bounds at all, since it exceeds every width.
    pub(super) fn unbounded(may_be_negative: bool) -> Self {
        Self::up_to(Integer::from(1) << RegisterWidth::I288.bits(), may_be_negative)
    }

    fn up_to(magnitude: Integer, may_be_negative: bool) -> Self {
        let min = if may_be_negative { -magnitude.clone() } else { Integer::ZERO };
        Self { min, max: magnitude }
    }

    pub(super) fn magnitude(&self) -> Integer {
        self.min.clone().abs().max(self.max.clone().abs())
    }

    pub(super) fn hull(&self, other: &Self) -> Self {
        Self::new((&self.min).min(&other.min), (&self.max).max(&other.max))
    }

    pub(super) fn intersection(&self, other: &Self) -> Option<Self> {
        let common = Self::new((&self.min).max(&other.min), (&self.max).min(&other.max));
        (common.min <= common.max).then_some(common)
    }

    pub(super) fn negated(&self) -> Self {
        Self::new(-&self.max, -&self.min)
    }

    pub(super) fn sum(&self, other: &Self) -> Self {
        Self::new(&self.min + &other.min, &self.max + &other.max)
    }

    pub(super) fn product(&self, other: &Self) -> Self {
        self.corners(other, |left, right| Integer::from(left * right))
    }

    pub(super) fn power(&self, exponent: u32) -> Self {
        let low = Self::exactly(self.min.clone().pow(exponent));
        let ends = low.hull(&Self::exactly(self.max.clone().pow(exponent)));
        let has_zero = exponent > 0 && self.min <= 0 && self.max >= 0;
        if has_zero { ends.hull(&Self::new(0, 0)) } else { ends }
    }

    /// Bounds a function that is monotone in each argument while the other is fixed.
    fn corners(&self, other: &Self, function: impl Fn(&Integer, &Integer) -> Integer) -> Self {
        let at =
            |left| Self::exactly(function(left, &other.min)).hull(&Self::exactly(function(left, &other.max)));
        at(&self.min).hull(&at(&self.max))
    }
}

/// Returns `None` if no useful bound is known.
pub(super) fn binary(
    operator: BinaryOperator,
    left: &IntegerBounds,
    right: &IntegerBounds,
) -> Option<IntegerBounds> {
    Some(match operator {
        BinaryOperator::Add => left.sum(right),
        BinaryOperator::Subtract => left.sum(&right.negated()),
        BinaryOperator::Multiply => left.product(right),
        BinaryOperator::Divide | BinaryOperator::FloorDivide if right.min > 0 => {
            left.corners(right, |dividend, divisor| dividend.div_floor(divisor).into())
        }
        BinaryOperator::Divide | BinaryOperator::FloorDivide => {
            IntegerBounds::up_to(left.magnitude(), left.min < 0 || right.min < 0)
        }
        BinaryOperator::Modulo => {
            let min = Integer::from(&right.min + 1).min(Integer::ZERO);
            let max = Integer::from(&right.max - 1).max(Integer::ZERO);
            IntegerBounds::new(min, if left.min >= 0 { max.min(left.max.clone()) } else { max })
        }
        BinaryOperator::Power if left.bits() <= 1 => IntegerBounds::up_to(1.into(), left.min < 0),
        BinaryOperator::Power => {
            let exponent = right.max.clone().max(Integer::ZERO).to_u32()?;
            if exponent.checked_mul(left.bits() - 1)? >= RegisterWidth::I256.bits() {
                return None;
            }
            IntegerBounds::up_to(left.magnitude().pow(exponent), left.min < 0)
        }
    })
}

/// Returns `None` if no useful bound is known. The arguments fit 128 bits.
pub(super) fn call(function: Function, arguments: &[&IntegerBounds]) -> Option<IntegerBounds> {
    let natural = |max: Integer| IntegerBounds::new(0, max.max(Integer::ZERO));
    Some(match (function, arguments) {
        (Function::Abs | Function::PrimePi | Function::Totient | Function::DivisorCount, [n]) => {
            natural(n.magnitude())
        }
        (Function::Sqrt | Function::Isqrt, [n]) => natural(n.magnitude().sqrt()),
        (Function::Moebius | Function::Jacobi | Function::Kronecker, _) => IntegerBounds::new(-1, 1),
        (Function::Omega | Function::BigOmega | Function::Valuation | Function::Ilog, [n, ..]) => {
            IntegerBounds::new(0, n.bits())
        }
        (Function::PreviousPrime, [n])
        | (Function::DigitSumBase, [n, _])
        | (Function::MultiplicativeOrder, [_, n]) => natural(n.magnitude()),
        // From 6 on, the n-th prime is below n (ln n + ln ln n). Every result that the language allows is below 2^45.
        (Function::Prime, [n]) => {
            IntegerBounds::new(2, (n.magnitude() * n.bits() + 2_u32).min(Integer::from(1_u64 << 45)))
        }
        (Function::Denominator, _) => IntegerBounds::new(0, 1),
        (Function::Iroot, [n, degree]) => {
            let degree = degree.min.to_u32().unwrap_or(1).max(1);
            IntegerBounds::up_to(n.magnitude().root(degree) + u32::from(n.min < 0), n.min < 0)
        }
        (Function::DigitSum, _) => IntegerBounds::new(0, DIGIT_SUM_MAX),
        // Bertrand's postulate.
        (Function::NextPrime, [n]) => IntegerBounds::new(2, 2 * n.magnitude() + 2),
        (Function::Gcd, [a, b]) => natural(a.magnitude().max(b.magnitude())),
        (Function::Lcm, [a, b]) => natural(a.magnitude() * b.magnitude()),
        (Function::PowMod, [_, _, modulus]) => natural(Integer::from(&modulus.max - 1)),
        // The sum of the divisors is at most n (1 + 1/2 + … + 1/n).
        (Function::Sigma, [n, k]) if IntegerBounds::boolean().contains(k) => {
            natural(n.magnitude() * (n.bits() + 1))
        }
        (Function::Min, [a, b]) => a.corners(b, |a, b| a.min(b).clone()),
        (Function::Max, [a, b]) => a.corners(b, |a, b| a.max(b).clone()),
        (Function::BitAnd, [_, mask]) if mask.min >= 0 => natural(mask.max.clone()),
        (Function::BitAnd | Function::BitOr | Function::BitXor, [a, b]) => {
            let end = Integer::from(1) << a.bits().max(b.bits());
            let min = if a.min < 0 || b.min < 0 { -end.clone() } else { Integer::ZERO };
            IntegerBounds::new(min, end - 1)
        }
        _ => return None,
    })
}
