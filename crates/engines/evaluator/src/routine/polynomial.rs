//! Holds back sums, products and constant powers until their use is known. If only their remainder is needed, it is
//! computed from the remainders of their operands: `n^5 % 30` then takes 32 bits, however large n is.

use expression::BinaryOperator;

use super::{
    bounds::IntegerBounds,
    builder::{Bounded, RoutineBuilder},
    inference,
};
use crate::words::WIDE_BITS_MAX;

/// A polynomial whose leaves are computed, but whose own instructions are not appended yet. It is defined at every point.
#[derive(Debug)]
pub(super) struct PendingPolynomial {
    /// In postfix order.
    steps: Vec<PolynomialStep>,
    /// The value has at most [`WIDE_BITS_MAX`] bits, which also bounds the work of exact arithmetic.
    pub(super) bounds: IntegerBounds,
    /// Whether it multiplies two factors that both vary.
    is_nonlinear: bool,
}

#[derive(Debug)]
enum PolynomialStep {
    Leaf(Bounded),
    Negate,
    /// Addition, subtraction or multiplication.
    Binary(BinaryOperator),
    Power(u32),
}

impl From<Bounded> for PendingPolynomial {
    fn from(leaf: Bounded) -> Self {
        Self { bounds: leaf.bounds.clone(), steps: vec![PolynomialStep::Leaf(leaf)], is_nonlinear: false }
    }
}

impl PendingPolynomial {
    fn is_constant(&self) -> bool {
        self.bounds.min == self.bounds.max
    }

    /// Appends a step whose result has these bounds.
    fn then(mut self, step: PolynomialStep, bounds: IntegerBounds) -> Self {
        self.steps.push(step);
        self.bounds = bounds;
        if self.is_constant() { Bounded::constant(self.bounds.min).into() } else { self }
    }

    pub(super) fn negated(self) -> Self {
        let bounds = self.bounds.negated();
        self.then(PolynomialStep::Negate, bounds)
    }

    /// Returns the exponent if it is constant, and the power has at most [`WIDE_BITS_MAX`] bits.
    fn plain_exponent(&self, exponent: &IntegerBounds) -> Option<u32> {
        let constant = exponent.min.to_u32().filter(|_| exponent.min == exponent.max)?;
        (constant.saturating_mul(self.bounds.bits()) <= WIDE_BITS_MAX).then_some(constant)
    }

    /// Returns whether this is -1, and the exponent is a word.
    fn is_sign_to(&self, exponent: &IntegerBounds) -> bool {
        self.is_constant() && self.bounds.min == -1 && exponent.bits() <= u64::BITS
    }

    /// Returns whether the power takes only a few multiplications.
    pub(super) fn has_cheap_power(&self, exponent: &IntegerBounds) -> bool {
        self.is_sign_to(exponent) || self.plain_exponent(exponent).is_some()
    }

    /// Returns `None` if the routine cannot express the operation.
    pub(super) fn combine(
        mut self,
        operator: BinaryOperator,
        right: Self,
        builder: &mut RoutineBuilder,
    ) -> Option<Self> {
        match operator {
            BinaryOperator::Add | BinaryOperator::Subtract | BinaryOperator::Multiply => {
                let bounds = inference::binary(operator, &self.bounds, &right.bounds)?;
                if bounds.bits() <= WIDE_BITS_MAX {
                    let both_vary = !self.is_constant() && !right.is_constant();
                    self.is_nonlinear |=
                        right.is_nonlinear || (operator == BinaryOperator::Multiply && both_vary);
                    self.steps.extend(right.steps);
                    return Some(self.then(PolynomialStep::Binary(operator), bounds));
                }
            }
            BinaryOperator::Power => {
                if self.is_sign_to(&right.bounds) {
                    let parity = right.remainder(&Bounded::constant(2), builder)?;
                    let twice = builder.binary(BinaryOperator::Add, &parity, &parity)?;
                    return builder
                        .binary(BinaryOperator::Subtract, &Bounded::constant(1), &twice)
                        .map(Self::from);
                }
                if let Some(exponent) = self.plain_exponent(&right.bounds) {
                    let bounds = self.bounds.power(exponent);
                    self.is_nonlinear |= exponent > 1;
                    return Some(self.then(PolynomialStep::Power(exponent), bounds));
                }
            }
            BinaryOperator::Modulo => {
                let modulus = right.value(builder)?;
                return self.remainder(&modulus, builder).map(Self::from);
            }
            BinaryOperator::Divide | BinaryOperator::FloorDivide => {}
        }
        let left = self.value(builder)?;
        let right = right.value(builder)?;
        let result = builder.binary(operator, &left, &right)?;
        (result.bounds.bits() <= WIDE_BITS_MAX).then(|| result.into())
    }

    /// Appends the instructions that compute the value.
    pub(super) fn value(self, builder: &mut RoutineBuilder) -> Option<Bounded> {
        PolynomialWriter { builder, reduction: None }.write(self.steps)
    }

    pub(super) fn remainder(self, modulus: &Bounded, builder: &mut RoutineBuilder) -> Option<Bounded> {
        let width = modulus.bounds.power(2).width().min(builder.width_max);
        let is_narrower = self.is_nonlinear && width < self.bounds.width().min(builder.width_max);
        let must_reduce = !builder.width_max.bounds().contains(&self.bounds);
        let can_reduce = modulus.bounds.min > 0 && !modulus.is_guessed;
        let bits_max = width.bounds().max.significant_bits();
        let reduction =
            (can_reduce && (is_narrower || must_reduce)).then_some(LazyReduction { modulus, bits_max });
        let congruent = PolynomialWriter { builder, reduction }.write(self.steps)?;
        builder.binary(BinaryOperator::Modulo, &congruent, modulus)
    }
}

/// Reduces each leaf modulo `modulus`, and any other operand only if the operation on it would exceed `bits_max`.
#[derive(Clone, Copy)]
struct LazyReduction<'m> {
    modulus: &'m Bounded,
    bits_max: u32,
}

/// Appends the instructions for a polynomial, or for a number that is congruent to it.
struct PolynomialWriter<'b> {
    builder: &'b mut RoutineBuilder,
    reduction: Option<LazyReduction<'b>>,
}

impl PolynomialWriter<'_> {
    fn write(mut self, steps: Vec<PolynomialStep>) -> Option<Bounded> {
        let mut stack = Vec::new();
        for step in steps {
            let value = match step {
                PolynomialStep::Leaf(leaf) => self.reduced(leaf)?,
                PolynomialStep::Negate => self.builder.negate(&stack.pop()?)?,
                PolynomialStep::Binary(operator) => {
                    let right = stack.pop()?;
                    self.binary(operator, stack.pop()?, right)?
                }
                PolynomialStep::Power(exponent) => self.power(&stack.pop()?, exponent)?,
            };
            stack.push(value);
        }
        stack.pop()
    }

    fn reduced(&mut self, value: Bounded) -> Option<Bounded> {
        match self.reduction {
            Some(LazyReduction { modulus, .. }) if value.bounds.magnitude() > modulus.bounds.max => {
                self.builder.binary(BinaryOperator::Modulo, &value, modulus)
            }
            _ => Some(value),
        }
    }

    fn binary(&mut self, operator: BinaryOperator, mut left: Bounded, mut right: Bounded) -> Option<Bounded> {
        if let Some(LazyReduction { bits_max, .. }) = self.reduction {
            let fits = |left: &Bounded, right: &Bounded| {
                inference::binary(operator, &left.bounds, &right.bounds)
                    .is_some_and(|result| result.bits() <= bits_max)
            };
            if !fits(&left, &right) && left.bounds.bits() >= right.bounds.bits() {
                left = self.reduced(left)?;
            }
            if !fits(&left, &right) {
                right = self.reduced(right)?;
            }
            if !fits(&left, &right) {
                left = self.reduced(left)?;
            }
        }
        self.builder.binary(operator, &left, &right)
    }

    /// Squares and multiplies.
    fn power(&mut self, base: &Bounded, exponent: u32) -> Option<Bounded> {
        let Some(top_bit) = exponent.checked_ilog2() else { return Some(Bounded::constant(1)) };
        let mut power = base.clone();
        for bit in (0..top_bit).rev() {
            power = self.binary(BinaryOperator::Multiply, power.clone(), power)?;
            if exponent >> bit & 1 == 1 {
                power = self.binary(BinaryOperator::Multiply, power, base.clone())?;
            }
        }
        Some(power)
    }
}
