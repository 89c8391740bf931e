//! Translates fractions to pairs of integers. Every engine can run these instructions.

use expression::{BinaryOperator, Comparison, Function};
use job::expressions::Coverage;
use rug::Integer;

use super::{
    Lowering,
    number::{Fraction, Number},
};
use crate::{
    routine::{
        bounds::{IntegerBounds, RegisterWidth},
        builder::Bounded,
    },
    values::work_bounds::ExactSize,
};

impl Lowering<'_> {
    /// Returns `None` for a real number.
    pub(super) fn fraction(&mut self, number: Number) -> Option<Fraction> {
        match number {
            Number::Integer(integer) => Some(Fraction::whole(integer)),
            Number::Quotient(dividend, divisor) => {
                let [left, right] =
                    [&dividend, &divisor].map(|part| ExactSize::of_integer(part.bounds.bits()));
                self.count_units(left.operator_units(BinaryOperator::Divide, right));
                self.over(dividend, divisor)
            }
            Number::Fraction(fraction) => Some(fraction),
            Number::Real(_) => None,
        }
    }

    /// Makes a fraction with a positive denominator. Defers the points at which the denominator is 0.
    pub(super) fn over(&mut self, mut numerator: Bounded, mut denominator: Bounded) -> Option<Fraction> {
        if denominator.bounds.min < 0 {
            let is_negative = self.builder.compare(Comparison::Less, &denominator, &Bounded::constant(0))?;
            let twice = self.builder.binary(BinaryOperator::Add, &is_negative, &is_negative)?;
            let sign = self.builder.binary(BinaryOperator::Subtract, &Bounded::constant(1), &twice)?;
            numerator = self.times(&numerator, &sign)?;
            denominator = self.times(&denominator, &sign)?;
        }
        let positive = IntegerBounds::new(1, &denominator.bounds.max);
        Some(Fraction { numerator, denominator: self.builder.restricted(&denominator, &positive)? })
    }

    pub(super) fn times(&mut self, left: &Bounded, right: &Bounded) -> Option<Bounded> {
        match (left.as_constant(), right.as_constant()) {
            (Some(one), _) if *one == 1 => Some(right.clone()),
            (_, Some(one)) if *one == 1 => Some(left.clone()),
            _ => self.builder.binary(BinaryOperator::Multiply, left, right),
        }
    }

    /// Returns the factors that give two fractions a common denominator.
    fn cofactors(left: &Fraction, right: &Fraction) -> [Bounded; 2] {
        match (left.denominator.as_constant(), right.denominator.as_constant()) {
            _ if left.denominator.operand == right.denominator.operand => [1, 1].map(Bounded::constant),
            (Some(left), Some(right)) => {
                [right, left].map(|other| Bounded::constant(other / Integer::from(left.gcd_ref(right))))
            }
            _ => [right.denominator.clone(), left.denominator.clone()],
        }
    }

    /// Returns the numerators of two fractions over their common denominator.
    fn numerators(&mut self, left: &Fraction, right: &Fraction) -> Option<[Bounded; 2]> {
        let [of_left, of_right] = Self::cofactors(left, right);
        Some([self.times(&left.numerator, &of_left)?, self.times(&right.numerator, &of_right)?])
    }

    pub(super) fn fraction_operator(
        &mut self,
        operator: BinaryOperator,
        left: &Fraction,
        right: &Fraction,
    ) -> Option<Number> {
        self.count_units(left.size().operator_units(operator, right.size()));
        if operator == BinaryOperator::Multiply {
            return Some(Number::Fraction(Fraction {
                numerator: self.times(&left.numerator, &right.numerator)?,
                denominator: self.times(&left.denominator, &right.denominator)?,
            }));
        }
        let [first, second] = self.numerators(left, right)?;
        match operator {
            BinaryOperator::Add | BinaryOperator::Subtract => Some(Number::Fraction(Fraction {
                numerator: self.builder.binary(operator, &first, &second)?,
                denominator: self.times(&left.denominator, &Self::cofactors(left, right)[0])?,
            })),
            BinaryOperator::Divide => self.over(first, second).map(Number::Fraction),
            BinaryOperator::FloorDivide => {
                self.builder.binary(operator, &first, &second).map(Number::Integer)
            }
            _ => None,
        }
    }

    pub(super) fn fraction_remainder(&mut self, left: &Fraction, right: &Fraction) -> Option<Fraction> {
        self.count_units(left.size().remainder_units(right.size()));
        for Fraction { numerator, denominator } in
            [left, right].into_iter().filter(|operand| !operand.size().is_integer())
        {
            let rest = self.builder.binary(BinaryOperator::Modulo, numerator, denominator)?;
            let is_fraction = self.builder.compare(Comparison::NotEqual, &rest, &Bounded::constant(0))?;
            self.only_if(&is_fraction, &mut |lowering| lowering.set_flag(Coverage::FRACTION_REMAINDER))?;
        }
        let [first, second] = self.numerators(left, right)?;
        Some(Fraction {
            numerator: self.builder.binary(BinaryOperator::Modulo, &first, &second)?,
            denominator: self.times(&left.denominator, &Self::cofactors(left, right)[0])?,
        })
    }

    pub(super) fn compare_fractions(
        &mut self,
        operator: Comparison,
        left: &Fraction,
        right: &Fraction,
    ) -> Option<Bounded> {
        self.count_units(left.size().order_units(right.size()));
        let [left, right] = self.numerators(left, right)?;
        self.builder.compare(operator, &left, &right)
    }

    pub(super) fn fraction_function(&mut self, function: Function, fraction: Fraction) -> Option<Number> {
        self.count_units(fraction.size().rounding_units());
        let Fraction { numerator, denominator } = fraction;
        let builder = &mut self.builder;
        let (dividend, divisor) = match function {
            Function::Floor => (numerator, denominator),
            Function::Ceil | Function::Round => {
                let shift = if function == Function::Ceil {
                    builder.binary(BinaryOperator::Subtract, &denominator, &Bounded::constant(1))?
                } else {
                    builder.binary(BinaryOperator::FloorDivide, &denominator, &Bounded::constant(2))?
                };
                (builder.binary(BinaryOperator::Add, &numerator, &shift)?, denominator)
            }
            Function::Numerator | Function::Denominator => {
                let common = self.common_divisor(&numerator, &denominator)?;
                (if function == Function::Numerator { numerator } else { denominator }, common)
            }
            Function::Abs => {
                let numerator = builder.narrow(&numerator, RegisterWidth::I128)?;
                let numerator = builder.call(function, &[numerator])?;
                return Some(Number::Fraction(Fraction { numerator, denominator }));
            }
            _ => return None,
        };
        self.builder.binary(BinaryOperator::FloorDivide, &dividend, &divisor).map(Number::Integer)
    }

    pub(super) fn common_divisor(&mut self, number: &Bounded, denominator: &Bounded) -> Option<Bounded> {
        let number = self.builder.narrow(number, RegisterWidth::I128)?;
        let denominator = self.builder.narrow(denominator, RegisterWidth::I128)?;
        let divisors = IntegerBounds::new(1, &denominator.bounds.max);
        self.builder.call(Function::Gcd, &[number, denominator])?.within(&divisors)
    }
}
