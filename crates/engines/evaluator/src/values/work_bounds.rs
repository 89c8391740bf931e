//! Bounds the work that the interpreter charges for operations on fractions and enclosed values, from the sizes of their
//! operands. A routine settles a point only if these bounds fit the point's budget.

use expression::{BinaryOperator, Function};
use rug::Integer;

use crate::{
    ball::LI_LOGARITHM_MAX,
    budget::{
        rules::AnswerRules,
        work::{gcd_units, linear_units, product_units},
    },
    reals::{
        enclosed::{IntervalOp, PRECISION_BITS_FIRST, PrecisionLimits, function_units, integer_power_units},
        special,
    },
    words::WIDE_STEP_UNITS,
};

/// Bounds an exact value: its numerator has at most `numerator` bits, and its denominator is at most `2^denominator`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ExactSize {
    pub(crate) numerator: u64,
    pub(crate) denominator: u64,
}

impl ExactSize {
    pub(crate) fn of_integer(bits: impl Into<u64>) -> Self {
        Self { numerator: bits.into(), denominator: 0 }
    }

    pub(crate) fn bits(self) -> u64 {
        self.numerator + self.denominator + 1
    }

    pub(crate) fn is_integer(self) -> bool {
        self.denominator == 0
    }

    pub(crate) fn hull(self, other: Self) -> Self {
        Self {
            numerator: self.numerator.max(other.numerator),
            denominator: self.denominator.max(other.denominator),
        }
    }

    pub(crate) fn inverse(self) -> Self {
        Self { numerator: self.denominator + 1, denominator: self.numerator }
    }

    pub(crate) fn power(self, exponent: u64) -> Self {
        Self { numerator: (self.numerator * exponent).max(1), denominator: self.denominator * exponent }
    }

    /// Returns the size of a sum, a difference, a product or a quotient.
    pub(crate) fn combined(self, operator: BinaryOperator, other: Self) -> Self {
        let numerator = match operator {
            BinaryOperator::Add | BinaryOperator::Subtract => {
                (self.numerator + other.denominator).max(other.numerator + self.denominator) + 1
            }
            BinaryOperator::Multiply => self.numerator + other.numerator,
            _ => return self.combined(BinaryOperator::Multiply, other.inverse()),
        };
        Self { numerator, denominator: self.denominator + other.denominator }
    }

    /// Bounds the work of any operator but `^` and `%`.
    pub(crate) fn operator_units(self, operator: BinaryOperator, other: Self) -> u64 {
        let both = self.bits() + other.bits();
        let units = match operator {
            BinaryOperator::Add | BinaryOperator::Subtract => {
                let sum = self.combined(operator, other);
                4 * product_units(sum.bits() + 2) + 2 * gcd_units(sum.denominator + 2)
            }
            BinaryOperator::FloorDivide => 4 * product_units(both),
            _ => product_units(both) + 2 * gcd_units(self.bits().max(other.bits())),
        };
        units.max(WIDE_STEP_UNITS)
    }

    /// Bounds the work of `%`, which subtracts a multiple of the divisor.
    pub(crate) fn remainder_units(self, divisor: Self) -> u64 {
        let quotient = Self::of_integer(self.numerator + divisor.denominator + 1);
        let multiple = divisor.combined(BinaryOperator::Multiply, quotient);
        self.operator_units(BinaryOperator::FloorDivide, divisor)
            + divisor.operator_units(BinaryOperator::Multiply, quotient)
            + self.operator_units(BinaryOperator::Subtract, multiple)
    }

    /// Bounds the work of copying or enclosing the value.
    pub(crate) fn copy_units(self) -> u64 {
        40 + linear_units(self.bits())
    }

    /// Bounds the work of `abs`, of a rounding, or of adding the value to the checksum.
    pub(crate) fn rounding_units(self) -> u64 {
        (self.copy_units() + 2 * product_units(self.bits() + 16)).max(WIDE_STEP_UNITS)
    }

    /// Bounds the work of a comparison, `min` or `max`.
    pub(crate) fn order_units(self, other: Self) -> u64 {
        (self.copy_units() + other.copy_units() + 2 * product_units(self.bits() + other.bits()))
            .max(WIDE_STEP_UNITS)
    }

    /// Bounds the work of a power whose result has this size.
    pub(crate) fn power_units(self) -> u64 {
        (3 * product_units(2 * self.bits())).max(WIDE_STEP_UNITS)
    }

    /// Bounds the work of searching for an exact root or logarithm of operands of this size.
    pub(crate) fn search_units(self) -> u64 {
        3 * self.copy_units() + 8 * product_units(6 * self.bits()) + gcd_units(self.bits())
    }

    /// Bounds the work that one term of this size adds to a sum or a product of up to `total_bits`. The partial results
    /// at least halve in size from one to the next. The term takes part in one operation at each of these sizes, and that
    /// operation is at most three times as large as the partial result that holds the term.
    pub(crate) fn accumulation_units(self, total_bits: u64) -> u64 {
        let of_level = |bits: u64| 4 * product_units(bits) + 2 * gcd_units(bits / 2);
        let levels =
            std::iter::successors(Some(total_bits.max(1)), |bits| (*bits > self.bits()).then_some(bits / 2));
        let shares = levels.map(|bits| (6 * self.bits() * of_level(bits)).div_ceil(bits));
        shares.sum::<u64>() + 2 * self.operator_units(BinaryOperator::Add, self)
    }
}

/// Bounds the work for a step of an enclosed term. A step runs once at the first precision. In a long sum, and in the term
/// of a scan, it may run once more at the fixed precision.
#[derive(Debug, Clone, Copy)]
pub(crate) struct EnclosureCosts {
    fixed_bits: u32,
}

impl EnclosureCosts {
    pub(crate) fn new(rules: AnswerRules) -> Self {
        Self { fixed_bits: PrecisionLimits::for_digits(rules.digits()).fixed_bits }
    }

    fn at_each(self, units: impl Fn(u32) -> u64) -> u64 {
        /// Covers copying the step at each of 128 levels of nesting, and its share of the memory checks.
        const STEP_UNITS: u64 = 200;
        STEP_UNITS + units(PRECISION_BITS_FIRST) + units(self.fixed_bits)
    }

    pub(crate) fn operator(self, operator: BinaryOperator) -> u64 {
        self.at_each(|bits| IntervalOp::of(operator).units(bits))
    }

    pub(crate) fn integer_power(self, exponent: &Integer) -> u64 {
        self.at_each(|bits| integer_power_units(exponent, bits))
    }

    pub(crate) fn function(self, function: Function) -> u64 {
        self.at_each(|bits| match function {
            Function::LogBase => IntervalOp::Logarithm.units(bits),
            Function::Li => special::li_units(bits, LI_LOGARITHM_MAX),
            _ => function_units(function, bits),
        })
    }

    /// Bounds the allocations for binding, copying, fixing or comparing a value, and the step that refers to it.
    pub(crate) fn handling(self) -> u64 {
        400 + self.operator(BinaryOperator::Add)
    }
}
