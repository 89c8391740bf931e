//! Evaluates a term that has no exact value. The term is compiled to stack code that yields an enclosing
//! interval at any precision.
//!
//! [`super::term`] has already folded the exact subterms. Callers rerun the code at twice the precision
//! until their question is decided or the precision limit is reached. The limit depends only on the requested
//! digits, so every machine stops at the same precision.

use expression::{BinaryOperator, Function, NamedConstant};
use job::expressions::{Message, RefusalKind, Words};
use rug::Rational;

use super::{
    interval::{Interval, IntervalError},
    interval_function,
    work::{EvalStop, WorkBudget, bits, elementary_units, linear_units, product_units, refuse},
};

const PRECISION_BITS_FIRST: u32 = 128;

/// Returns the maximum precision for comparing sides to `digits` significant digits: four times the bits of
/// those digits, plus room for 1,200 digits of cancellation.
pub(super) fn precision_bits_max(digits: u32) -> u32 {
    4096 + 4 * (digits.saturating_mul(10) / 3 + 1)
}

/// A step of the code, which operates on a stack of intervals.
#[derive(Debug)]
pub(super) enum EnclosedStep {
    /// Pushes an exact value.
    Exact(Rational),
    /// Pushes a constant.
    Constant(NamedConstant),
    /// Pushes zeta(n).
    Zeta(u32),
    Negate,
    /// A unary function. The `u32` is the degree if the function is a root.
    Function(Function, u32),
    /// An operator applied to the top two values.
    Binary(IntervalOp),
    /// An operator with an exact left operand.
    ExactLeft(IntervalOp, Rational),
    /// An operator with an exact right operand.
    ExactRight(IntervalOp, Rational),
}

/// A binary operation on intervals.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum IntervalOp {
    Add,
    Subtract,
    Multiply,
    Divide,
    Power,
    /// The logarithm of the left operand, with the right operand as the base.
    Logarithm,
}

impl IntervalOp {
    /// Maps `//` and `%` to `Divide`. The caller composes them from other operations.
    pub(super) fn of(operator: BinaryOperator) -> Self {
        match operator {
            BinaryOperator::Add => Self::Add,
            BinaryOperator::Subtract => Self::Subtract,
            BinaryOperator::Multiply => Self::Multiply,
            BinaryOperator::Divide | BinaryOperator::FloorDivide | BinaryOperator::Modulo => Self::Divide,
            BinaryOperator::Power => Self::Power,
        }
    }

    fn units(self, precision_bits: u32) -> u64 {
        match self {
            Self::Add | Self::Subtract => 100 + linear_units(u64::from(precision_bits)),
            Self::Multiply | Self::Divide => 400 + 8 * product_units(u64::from(precision_bits)),
            Self::Logarithm => 2 * function_units(Function::Ln, precision_bits),
            Self::Power => 12 * elementary_units(u64::from(precision_bits)),
        }
    }

    fn apply(self, left: Interval, right: Interval) -> Result<Interval, IntervalError> {
        match self {
            Self::Add => Ok(left.sum(&right)),
            Self::Subtract => Ok(left.difference(&right)),
            Self::Multiply => Ok(left.product(&right)),
            Self::Divide => left.quotient(&right),
            Self::Power => interval_function::power(left, &right),
            Self::Logarithm => interval_function::logarithm(left, right),
        }
    }
}

/// The result of evaluating a value at one precision.
pub(super) enum EnclosureResult {
    /// An interval that contains the value.
    Within(Interval),
    /// The precision is too low to show that the value is defined. Holds the reason.
    Unclear(Words),
}

/// Runs the code at one precision.
pub(super) fn enclose(
    work: &mut WorkBudget<'_>,
    steps: &[EnclosedStep],
    precision_bits: u32,
) -> Result<EnclosureResult, EvalStop> {
    let mut stack: Vec<Interval> = Vec::new();
    for step in steps {
        let outcome = run_step(work, &mut stack, step, precision_bits)?;
        match outcome.and_then(Interval::checked) {
            Ok(interval) => stack.push(interval),
            Err(IntervalError::Unclear(reason)) => return Ok(EnclosureResult::Unclear(reason)),
            Err(IntervalError::Undefined(reason)) => {
                return Err(refuse(RefusalKind::Undefined, Words::NotDefined.of([reason.into()])));
            }
            Err(IntervalError::OutOfRange(reason)) => {
                return Err(refuse(RefusalKind::Size, Words::TooLarge.of([reason.into()])));
            }
        }
    }
    Ok(stack.pop().map_or(EnclosureResult::Unclear(Words::EmptyTerm), EnclosureResult::Within))
}

/// Returns the cost of evaluating a function at both ends of an interval. The factors were measured with MPFR
/// at 10^2 to 10^5 bits.
fn function_units(function: Function, precision_bits: u32) -> u64 {
    let factor = match function {
        Function::Tan => 18,
        Function::Asin | Function::Acos => 13,
        Function::Log10 => 10,
        Function::Sin | Function::Cos => 9,
        Function::Atan => 8,
        _ => 3,
    };
    factor * elementary_units(u64::from(precision_bits))
}

fn run_step(
    work: &mut WorkBudget<'_>,
    stack: &mut Vec<Interval>,
    step: &EnclosedStep,
    precision_bits: u32,
) -> Result<Result<Interval, IntervalError>, EvalStop> {
    let elementary = elementary_units(u64::from(precision_bits));
    let mut pop = || stack.pop().unwrap_or_else(|| Interval::of_rational(precision_bits, &Rational::new()));
    Ok(match step {
        EnclosedStep::Exact(value) => {
            work.charge(linear_units(bits(value)))?;
            Ok(Interval::of_rational(precision_bits, value))
        }
        EnclosedStep::Constant(constant) => {
            work.charge(elementary)?;
            Ok(Interval::of_constant(precision_bits, *constant))
        }
        EnclosedStep::Zeta(argument) => {
            // The sum has about 0.39 terms per bit, and each term takes a few passes over the number.
            let terms = u64::from(precision_bits) * 2 / 5;
            work.charge(elementary + 5 * terms * (40 + u64::from(precision_bits) / 8))?;
            Ok(Interval::of_zeta(precision_bits, *argument))
        }
        EnclosedStep::Negate => {
            work.charge(linear_units(u64::from(precision_bits)))?;
            Ok(pop().negated())
        }
        EnclosedStep::Function(function, degree) => {
            work.charge(function_units(*function, precision_bits))?;
            interval_function::apply(*function, *degree, pop())
        }
        EnclosedStep::Binary(operation) => {
            work.charge(operation.units(precision_bits))?;
            let right = pop();
            operation.apply(pop(), right)
        }
        EnclosedStep::ExactLeft(operation, left) => {
            work.charge(operation.units(precision_bits) + linear_units(bits(left)))?;
            operation.apply(Interval::of_rational(precision_bits, left), pop())
        }
        EnclosedStep::ExactRight(IntervalOp::Power, exponent) if *exponent.denom() == 1 => {
            work.charge(IntervalOp::Power.units(precision_bits))?;
            pop().integer_power(exponent.numer())
        }
        EnclosedStep::ExactRight(operation, right) => {
            work.charge(operation.units(precision_bits) + linear_units(bits(right)))?;
            operation.apply(pop(), Interval::of_rational(precision_bits, right))
        }
    })
}

/// Returns the precisions to try in order, each with a flag that marks the last one.
pub(super) fn precisions(last_bits: u32) -> impl Iterator<Item = (u32, bool)> {
    let mut next = Some(PRECISION_BITS_FIRST.min(last_bits));
    std::iter::from_fn(move || {
        let bits = next?;
        next = (bits < last_bits).then(|| bits.saturating_mul(2).min(last_bits));
        Some((bits, bits == last_bits))
    })
}

/// Returns the refusal for a question that the maximum precision does not decide.
pub(super) fn unsettled(reason: impl Into<Message>, precision_bits: u32) -> EvalStop {
    refuse(RefusalKind::Undefined, Words::Unsettled.of([reason.into(), Message::shown(precision_bits)]))
}
