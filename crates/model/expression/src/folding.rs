//! Evaluates constant integers in checked 128-bit arithmetic, because the planner must split a range into tasks
//! without running an engine.
//!
//! A constant is made of integers, variables with a known value, `+ - * ^ // % !`, a `/` that leaves no remainder,
//! `isqrt`, `min` and `max`. Wherever it has a value here, exact arithmetic gives the same. Plans depend on this rule,
//! so it must never change.

use crate::{BinaryOperator, Expression, Form, Function, PostfixStep, RangeVariable, Slot};

/// Why an expression has no constant value. Of several reasons, the greatest counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FoldFault {
    /// The value, or a step on the way to it, does not fit in 128 bits.
    Overflow,
    /// It has another operation, or a step is undefined or no integer.
    NotConstant,
}

pub(crate) type Folded = Result<i128, FoldFault>;

/// Evaluates `expression`. `known` has the values of the first slots.
pub(crate) fn fold(expression: &Expression, known: &[Folded]) -> Folded {
    let mut stack: Vec<Folded> = Vec::new();
    for step in expression.steps() {
        let operands = stack.len().saturating_sub(step.operands());
        let value = match (step, &stack[operands..]) {
            (PostfixStep::Integer(value), []) => Ok(i128::from(*value)),
            (PostfixStep::Number(number), []) if number.exponent >= 0 => checked(number.to_integer()),
            (PostfixStep::Variable(Slot(slot)), []) => {
                known.get(*slot as usize).copied().unwrap_or(Err(FoldFault::NotConstant))
            }
            (PostfixStep::Negate, [value]) => value.and_then(|value| checked(value.checked_neg())),
            (PostfixStep::Call(Function::Factorial), [value]) => value.and_then(factorial),
            (PostfixStep::Call(Function::Isqrt), [value]) => {
                value.and_then(|value| value.checked_isqrt().ok_or(FoldFault::NotConstant))
            }
            (PostfixStep::Call(Function::Min), [left, right]) => both(*left, *right, |a, b| Ok(a.min(b))),
            (PostfixStep::Call(Function::Max), [left, right]) => both(*left, *right, |a, b| Ok(a.max(b))),
            (PostfixStep::Binary(operator), [left, right]) => {
                both(*left, *right, |left, right| binary(*operator, left, right))
            }
            (PostfixStep::Form(form), []) => match &**form {
                Form::Remainder { dividend, divisor } => {
                    both(fold(dividend, known), fold(divisor, known), |left, right| {
                        binary(BinaryOperator::Modulo, left, right)
                    })
                }
                _ => Err(FoldFault::NotConstant),
            },
            _ => Err(FoldFault::NotConstant),
        };
        stack.truncate(operands);
        stack.push(value);
    }
    stack.pop().unwrap_or(Err(FoldFault::NotConstant))
}

/// Evaluates the leading `let`s of a statement, each of which sees the earlier ones.
pub(crate) fn fold_constants(constants: &[Expression]) -> Vec<Folded> {
    let mut known = Vec::new();
    for constant in constants {
        known.push(fold(constant, &known));
    }
    known
}

/// The bounds of a variable, where both are constant.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ConstantBounds {
    pub(crate) first: i128,
    pub(crate) end: i128,
    includes_end: bool,
}

impl ConstantBounds {
    pub(crate) fn of(variable: &RangeVariable, known: &[Folded]) -> Option<Self> {
        let (first, end, includes_end) = variable.values.range()?;
        let first = fold(first, known).ok()?;
        let end = fold(end, known).ok()?;
        Some(Self { first, end, includes_end })
    }

    /// Returns `None` if the range is empty.
    pub(crate) fn values(self) -> Option<std::ops::RangeInclusive<i128>> {
        let last = if self.includes_end { self.end } else { self.end.checked_sub(1)? };
        (self.first <= last).then_some(self.first..=last)
    }
}

fn checked(value: Option<i128>) -> Folded {
    value.ok_or(FoldFault::Overflow)
}

fn both(left: Folded, right: Folded, operation: impl FnOnce(i128, i128) -> Folded) -> Folded {
    match (left, right) {
        (Ok(left), Ok(right)) => operation(left, right),
        (Err(left), Err(right)) => Err(left.max(right)),
        (Err(fault), Ok(_)) | (Ok(_), Err(fault)) => Err(fault),
    }
}

fn factorial(value: i128) -> Folded {
    if value < 0 {
        return Err(FoldFault::NotConstant);
    }
    checked((1..=value).try_fold(1, i128::checked_mul))
}

fn binary(operator: BinaryOperator, left: i128, right: i128) -> Folded {
    match operator {
        BinaryOperator::Add => checked(left.checked_add(right)),
        BinaryOperator::Subtract => checked(left.checked_sub(right)),
        BinaryOperator::Multiply => checked(left.checked_mul(right)),
        BinaryOperator::Power if right < 0 => Err(FoldFault::NotConstant),
        BinaryOperator::Power => checked(u32::try_from(right).ok().and_then(|right| left.checked_pow(right))),
        BinaryOperator::FloorDivide => floor_division(left, right).map(|(quotient, _)| quotient),
        BinaryOperator::Modulo => floor_division(left, right).map(|(_, remainder)| remainder),
        BinaryOperator::Divide => match floor_division(left, right)? {
            (quotient, 0) => Ok(quotient),
            _ => Err(FoldFault::NotConstant),
        },
    }
}

/// Returns the quotient rounded down, and the remainder with the sign of `divisor`.
fn floor_division(dividend: i128, divisor: i128) -> Result<(i128, i128), FoldFault> {
    if divisor == 0 {
        return Err(FoldFault::NotConstant);
    }
    let quotient = checked(dividend.checked_div(divisor))?;
    let remainder = dividend % divisor;
    let was_rounded_up = remainder != 0 && (remainder < 0) != (divisor < 0);
    Ok(if was_rounded_up { (quotient - 1, remainder + divisor) } else { (quotient, remainder) })
}
