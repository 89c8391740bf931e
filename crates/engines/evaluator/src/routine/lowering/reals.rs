//! Translates real terms to operations on [balls](crate::ball), which only the CPU runs.
//!
//! Exact arithmetic keeps some values of a real term exact, such as `sqrt(9/4)`, and charges for those by their size. So each
//! step counts the work both for the exact result and for the enclosure.

use expression::{BinaryOperator, Comparison, Function};
use rug::Rational;
use wire::limits::{EXACT_BITS_MAX, ROOT_DEGREE_MAX};

use super::{
    Lowering,
    number::{Fraction, Number, Real},
};
use crate::{
    ball::Ball,
    routine::{
        bounds::{IntegerBounds, RegisterWidth},
        builder::Bounded,
        code::{BallOperation as B, INPUT_BITS_MAX},
    },
    values::work_bounds::ExactSize,
    words,
};

/// Exact arithmetic never refuses an operation for its size if both operands have at most this many bits.
const EXACT_SIZE_BITS_MAX: u64 = EXACT_BITS_MAX / 8;
/// A point's budget, divided by this, limits the bits of an exact value. About ten operations on it then fit the budget.
const UNITS_PER_EXACT_BIT: u64 = 1 << 10;

/// What exact arithmetic does in a step.
#[derive(Clone, Copy)]
pub(super) struct RealStep {
    /// See [`Real::exact`].
    pub(super) exact: Option<ExactSize>,
    /// Whether exact operands always give an exact result.
    pub(super) is_rational: bool,
    /// The work of the step within an enclosure.
    pub(super) units: u64,
}

pub(super) fn exact_ball(word: i64) -> Bounded {
    Bounded::constant(Ball::of_word(word).to_bits())
}

impl Lowering<'_> {
    /// Returns the maximum size of an exact power, sum or product at a point that the routine settles.
    pub(super) fn exact_bits_max(&self) -> u64 {
        (self.point_units / UNITS_PER_EXACT_BIT).min(EXACT_SIZE_BITS_MAX / 8)
    }

    /// Returns a running sum that arrives as a ball. The routine does not know whether the sum is exact.
    pub(super) fn enclosed_sum(&mut self, ball: Bounded) -> Option<Number> {
        let real = Real::rational(ball, ExactSize { numerator: INPUT_BITS_MAX, denominator: INPUT_BITS_MAX });
        self.bound(Number::Real(Real { is_rational: false, ..real }))
    }

    pub(super) fn real(&mut self, number: Number) -> Option<Real> {
        if let Number::Real(real) = number {
            return Some(real);
        }
        let constant = number.as_constant();
        let fraction = self.fraction(number)?;
        let ball = match constant {
            Some(constant) => Bounded::constant(Ball::of_exact(&constant)?.to_bits()),
            None if fraction.size().is_integer() => self.ball_of(&fraction.numerator)?,
            None => {
                let numerator = self.ball_of(&fraction.numerator)?;
                let denominator = self.ball_of(&fraction.denominator)?;
                self.builder.ball(B::Divide, &[&numerator, &denominator])?
            }
        };
        Some(Real::rational(ball, fraction.size()))
    }

    pub(super) fn ball_of(&mut self, integer: &Bounded) -> Option<Bounded> {
        if let Some(constant) = integer.as_constant() {
            return Ball::of_exact(&constant.into()).map(|ball| Bounded::constant(ball.to_bits()));
        }
        let is_word = integer.bounds.width() <= RegisterWidth::I64;
        let integer = self.builder.narrow(integer, RegisterWidth::I256)?;
        self.builder.ball(if is_word { B::OfWord } else { B::OfWideInteger }, &[&integer])
    }

    /// Returns the result of a step, and counts the work for enclosing it.
    pub(super) fn result(&mut self, ball: Bounded, operands: &[&Real], step: RealStep) -> Option<Real> {
        if step.exact.is_some_and(|size| size.bits() > EXACT_SIZE_BITS_MAX) {
            return None;
        }
        if step.is_rational && operands.iter().all(|operand| operand.is_rational) {
            return Some(Real::rational(ball, step.exact?));
        }
        let exact_operands = operands.iter().filter_map(|operand| operand.exact);
        let units = step.units + 3 * exact_operands.map(ExactSize::copy_units).sum::<u64>();
        self.count_units(units);
        let code_units = operands.iter().fold(units, |sum, operand| sum.saturating_add(operand.code_units));
        Some(Real { exact: step.exact, ..Real::enclosed(ball, code_units) })
    }

    pub(super) fn real_negated(&mut self, real: &Real) -> Option<Real> {
        let ball = self.builder.ball(B::Negate, &[&real.ball])?;
        let units = self.costs.operator(BinaryOperator::Subtract);
        self.result(ball, &[real], RealStep { exact: real.exact, is_rational: true, units })
    }

    /// Applies `+`, `-`, `*` or `/`.
    pub(super) fn field_operator(
        &mut self,
        operator: BinaryOperator,
        left: &Real,
        right: &Real,
    ) -> Option<Real> {
        let operation = match operator {
            BinaryOperator::Add => B::Add,
            BinaryOperator::Subtract => B::Subtract,
            BinaryOperator::Multiply => B::Multiply,
            _ => B::Divide,
        };
        let ball = self.builder.ball(operation, &[&left.ball, &right.ball])?;
        let sizes = left.exact.zip(right.exact);
        self.count_units(sizes.map_or(0, |(left, right)| left.operator_units(operator, right)));
        let exact = sizes.map(|(left, right)| left.combined(operator, right));
        self.result(
            ball,
            &[left, right],
            RealStep { exact, is_rational: true, units: self.costs.operator(operator) },
        )
    }

    pub(super) fn real_operator(
        &mut self,
        operator: BinaryOperator,
        left: &Real,
        right: &Real,
    ) -> Option<Number> {
        if !matches!(operator, BinaryOperator::FloorDivide | BinaryOperator::Modulo) {
            return self.field_operator(operator, left, right).map(Number::Real);
        }
        let quotient = self.field_operator(BinaryOperator::Divide, left, right)?;
        self.count_units(quotient.exact.map_or(0, ExactSize::power_units));
        let floor = Number::Integer(self.real_floor(&quotient)?);
        if operator == BinaryOperator::FloorDivide {
            return Some(floor);
        }
        // The remainder encloses both operands again.
        self.count_units(quotient.code_units);
        let floor = self.real(floor)?;
        let multiple = self.field_operator(BinaryOperator::Multiply, right, &floor)?;
        self.field_operator(BinaryOperator::Subtract, left, &multiple).map(Number::Real)
    }

    fn real_floor(&mut self, real: &Real) -> Option<Bounded> {
        self.count_units(real.exact.map_or(0, ExactSize::rounding_units));
        self.builder.ball(B::Floor, &[&real.ball])
    }

    pub(super) fn count_order(&mut self, left: &Real, right: &Real) {
        let [left, right] = [left, right].map(|side| side.exact.unwrap_or(ExactSize::of_integer(0_u32)));
        self.count_units(self.costs.handling() + left.order_units(right));
    }

    pub(super) fn compare_reals(
        &mut self,
        operator: Comparison,
        left: &Real,
        right: &Real,
    ) -> Option<Bounded> {
        self.count_order(left, right);
        let sign = self.builder.ball(B::Order, &[&left.ball, &right.ball])?;
        self.builder.compare(operator, &sign, &Bounded::constant(0))
    }

    pub(super) fn real_function(&mut self, function: Function, arguments: Vec<Number>) -> Option<Number> {
        let mut arguments = arguments.into_iter();
        let x = self.real(arguments.next()?)?;
        match function {
            Function::Floor => self.real_floor(&x).map(Number::Integer),
            Function::Ceil => {
                let negated = self.real_negated(&x)?;
                let floor = self.real_floor(&negated)?;
                self.builder.negate(&floor).map(Number::Integer)
            }
            Function::Round => {
                let half = Fraction { numerator: Bounded::constant(1), denominator: Bounded::constant(2) };
                let half = self.real(Number::Fraction(half))?;
                let shifted = self.field_operator(BinaryOperator::Add, &x, &half)?;
                self.real_floor(&shifted).map(Number::Integer)
            }
            Function::Min | Function::Max => {
                let other = self.real(arguments.next()?)?;
                self.real_extreme(function, &x, &other).map(Number::Real)
            }
            _ => self.enclosing_function(function, &x, arguments.next()).map(Number::Real),
        }
    }

    fn real_extreme(&mut self, function: Function, left: &Real, right: &Real) -> Option<Real> {
        let operation = if function == Function::Min { B::Min } else { B::Max };
        let ball = self.builder.ball(operation, &[&left.ball, &right.ball])?;
        // Exact arithmetic encloses the operands to see whether an exact one wins.
        self.count_units(left.code_units.saturating_add(right.code_units));
        self.count_order(left, right);
        let Real { ball, exact, .. } = left.or(right, ball);
        let units = self.costs.operator(BinaryOperator::Add);
        self.result(ball, &[left, right], RealStep { exact, is_rational: true, units })
    }

    /// Applies a function that is one step of an enclosure.
    fn enclosing_function(&mut self, function: Function, x: &Real, second: Option<Number>) -> Option<Real> {
        let mut step = RealStep { exact: x.exact, is_rational: false, units: self.costs.function(function) };
        let ball = match function {
            Function::Abs => {
                step.is_rational = true;
                self.count_units(x.exact.map_or(0, ExactSize::rounding_units));
                self.builder.ball(B::Abs, &[&x.ball])?
            }
            Function::Sqrt | Function::Root => {
                let degree = second.map_or(Some(Bounded::constant(2)), |degree| self.integer(degree))?;
                let degree = self.builder.restricted(&degree, &IntegerBounds::new(1, ROOT_DEGREE_MAX))?;
                self.count_units(x.exact.map_or(0, ExactSize::search_units) + words::WIDE_STEP_UNITS);
                self.ball_root(&x.ball, &degree)?
            }
            Function::Log10 | Function::LogBase => {
                let base = self.real(second.unwrap_or(Bounded::constant(10).into()))?;
                let size = x.exact.zip(base.exact).map(|(x, base)| x.hull(base));
                self.count_units(size.map_or(0, ExactSize::search_units));
                step.exact = size.map(|size| ExactSize::of_integer(size.bits().ilog2() + 1));
                let ball = self.builder.ball(B::Logarithm, &[&x.ball, &base.ball])?;
                return self.result(ball, &[x, &base], step);
            }
            _ => {
                // These are exact only where they are 0 or 1.
                step.exact = x.exact.map(|_| ExactSize::of_integer(1_u32));
                self.transcendental(function, &x.ball)?
            }
        };
        self.result(ball, &[x], step)
    }

    pub(super) fn ball_root(&mut self, radicand: &Bounded, degree: &Bounded) -> Option<Bounded> {
        match degree.as_constant().and_then(rug::Integer::to_u8) {
            Some(1) => Some(radicand.clone()),
            Some(2) => self.builder.ball(B::Sqrt, &[radicand]),
            _ => {
                let degree = self.ball_of(degree)?;
                self.builder.ball(B::Root, &[radicand, &degree])
            }
        }
    }

    /// Composes a function from ball operations. The result encloses its values on all of `x`, and so contains the
    /// enclosure of exact arithmetic. The constants are marked as inexact, so the result never claims to be exact.
    fn transcendental(&mut self, function: Function, x: &Bounded) -> Option<Bounded> {
        let constant =
            |value: i32| Some(Bounded::constant(Ball::of_exact(&Rational::from(value))?.blurred().to_bits()));
        let one = constant(1)?;
        let two = constant(2)?;
        let mut apply = |operation, operands: &[&Bounded]| self.builder.ball(operation, operands);
        match function {
            Function::Exp => apply(B::Exp, &[x]),
            Function::Ln => apply(B::Ln, &[x]),
            Function::Sin => apply(B::Sin, &[x]),
            Function::Cos => apply(B::Cos, &[x]),
            Function::Atan => apply(B::Atan, &[x]),
            Function::Li => apply(B::Li, &[x]),
            Function::Tan => {
                let sine = apply(B::Sin, &[x])?;
                let cosine = apply(B::Cos, &[x])?;
                apply(B::Divide, &[&sine, &cosine])
            }
            Function::Sinh | Function::Cosh => {
                let rising = apply(B::Exp, &[x])?;
                let falling = apply(B::Divide, &[&one, &rising])?;
                let twice = apply(
                    if function == Function::Sinh { B::Subtract } else { B::Add },
                    &[&rising, &falling],
                )?;
                apply(B::Divide, &[&twice, &two])
            }
            Function::Tanh => {
                let exponent = apply(B::Multiply, &[x, &constant(-2)?])?;
                let falling = apply(B::Exp, &[&exponent])?;
                let numerator = apply(B::Subtract, &[&one, &falling])?;
                let denominator = apply(B::Add, &[&one, &falling])?;
                apply(B::Divide, &[&numerator, &denominator])
            }
            Function::Asinh => {
                let square = apply(B::Multiply, &[x, x])?;
                let radicand = apply(B::Add, &[&square, &one])?;
                let root = apply(B::Sqrt, &[&radicand])?;
                let sum = apply(B::Add, &[x, &root])?;
                apply(B::Ln, &[&sum])
            }
            Function::Asin | Function::Acos => {
                let below = apply(B::Subtract, &[&one, x])?;
                let above = apply(B::Add, &[&one, x])?;
                let radicand = apply(B::Multiply, &[&below, &above])?;
                let root = apply(B::Sqrt, &[&radicand])?;
                let is_sine = function == Function::Asin;
                let tangent = apply(B::Divide, &if is_sine { [x, &root] } else { [&root, &above] })?;
                let angle = apply(B::Atan, &[&tangent])?;
                if is_sine { Some(angle) } else { apply(B::Multiply, &[&angle, &two]) }
            }
            _ => None,
        }
    }
}
