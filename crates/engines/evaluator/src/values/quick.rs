//! Evaluates short terms on fractions of two words, without allocating. Scans use it for the bounds of short rows and for
//! the terms of long sums. If it gives a value, the interpreter gives the same one, well within the budget of a point.

use expression::{BinaryOperator, Expression, Function, PostfixStep};

use super::value::StackValue;
use crate::words;

const STEPS_MAX: usize = 48;
const STACK_MAX: usize = 8;

/// A fraction that need not be in lowest terms.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WordFraction {
    pub(crate) numerator: i128,
    /// Positive.
    pub(crate) denominator: i128,
}

#[derive(Debug, Clone, Copy)]
enum QuickStep {
    Constant(WordFraction),
    /// The variable of the point with this index.
    Variable(usize),
    Negate,
    Binary(BinaryOperator),
    Call(Function),
}

#[derive(Debug)]
pub(crate) struct QuickTerm(Vec<QuickStep>);

impl QuickTerm {
    /// Returns `None` if the term is long, or has a form, a costly call, or a constant that is not a word.
    pub(crate) fn new(term: &Expression, constants: &[StackValue]) -> Option<Self> {
        let constant = |value| Some(QuickStep::Constant(WordFraction::whole(value)));
        let mut steps = Vec::new();
        let mut depth = 0;
        for step in term.steps() {
            depth = (depth + 1_usize).checked_sub(step.operands()).filter(|depth| *depth <= STACK_MAX)?;
            steps.push(match step {
                PostfixStep::Integer(value) => constant((*value).into())?,
                PostfixStep::Number(number) => constant(number.to_integer()?)?,
                PostfixStep::Variable(slot) => match constants.get(slot.0 as usize) {
                    Some(StackValue::Word(word)) => constant(*word)?,
                    Some(StackValue::General(_)) => return None,
                    None => QuickStep::Variable(slot.0 as usize - constants.len()),
                },
                PostfixStep::Negate => QuickStep::Negate,
                PostfixStep::Binary(operator) => QuickStep::Binary(*operator),
                PostfixStep::Call(function) if is_cheap(*function) => QuickStep::Call(*function),
                _ => return None,
            });
        }
        (term.is_value() && steps.len() <= STEPS_MAX).then_some(Self(steps))
    }

    /// Returns `None` if the interpreter must evaluate the term.
    #[inline]
    pub(crate) fn value(&self, point: &[i128]) -> Option<WordFraction> {
        let operand = |step: &QuickStep| match step {
            QuickStep::Constant(value) => Some(*value),
            QuickStep::Variable(index) => point.get(*index).copied().map(WordFraction::whole),
            _ => None,
        };
        if let [step] = &self.0[..] {
            return operand(step);
        }
        let mut stack = [WordFraction::whole(0); STACK_MAX];
        let mut depth = 0;
        for step in &self.0 {
            let (operands, value) = match (step, &stack[..depth]) {
                (QuickStep::Negate, [.., value]) => {
                    (1, WordFraction { numerator: value.numerator.checked_neg()?, ..*value })
                }
                (QuickStep::Binary(operator), [.., left, right]) => (2, left.apply(*operator, *right)?),
                (QuickStep::Call(function), values) => (function.arity(), call(*function, values)?),
                _ => (0, operand(step)?),
            };
            depth = depth - operands + 1;
            stack[depth - 1] = value;
        }
        Some(stack[0])
    }
}

/// Returns whether a call on words costs so little that [`STEPS_MAX`] of them fit the budget of any point.
fn is_cheap(function: Function) -> bool {
    const CALL_UNITS_MAX: u64 = wire::limits::RANGE_VALUE_WORK_UNITS_MAX / (2 * STEPS_MAX as u64);
    words::call_units(function, CALL_BITS_MAX) <= CALL_UNITS_MAX
}

/// The maximum size of an argument of a call.
const CALL_BITS_MAX: u32 = 40;

/// Applies `function` to the last of `values`.
fn call(function: Function, values: &[WordFraction]) -> Option<WordFraction> {
    let mut arguments = [0; 3];
    let arguments = arguments.get_mut(..function.arity())?;
    for (argument, value) in arguments.iter_mut().rev().zip(values.iter().rev()) {
        *argument = value.integer().filter(|integer| integer.unsigned_abs() >> CALL_BITS_MAX == 0)?;
    }
    words::call(function, arguments).map(WordFraction::whole)
}

impl WordFraction {
    const fn whole(numerator: i128) -> Self {
        Self { numerator, denominator: 1 }
    }

    #[inline]
    pub(crate) fn integer(self) -> Option<i128> {
        if self.denominator == 1 {
            return Some(self.numerator);
        }
        words::binary(BinaryOperator::Divide, self.numerator, self.denominator)
    }

    #[inline]
    fn inverse(self) -> Option<Self> {
        let numerator = self.denominator * self.numerator.signum();
        (numerator != 0).then_some(Self { numerator, denominator: self.numerator.checked_abs()? })
    }

    #[inline]
    fn apply(self, operator: BinaryOperator, other: Self) -> Option<Self> {
        use BinaryOperator as B;
        let times = |left, right| words::binary(B::Multiply, left, right);
        let product = |other: Self| {
            let numerator = times(self.numerator, other.numerator)?;
            Some(Self { numerator, denominator: times(self.denominator, other.denominator)? })
        };
        match operator {
            B::Add | B::Subtract if self.denominator == other.denominator => {
                Some(Self { numerator: words::binary(operator, self.numerator, other.numerator)?, ..self })
            }
            B::Add | B::Subtract => {
                let left = times(self.numerator, other.denominator)?;
                let numerator = words::binary(operator, left, times(other.numerator, self.denominator)?)?;
                Some(Self { numerator, denominator: times(self.denominator, other.denominator)? })
            }
            B::Multiply => product(other),
            B::Divide => product(other.inverse()?),
            B::FloorDivide | B::Modulo => {
                words::binary(operator, self.integer()?, other.integer()?).map(Self::whole)
            }
            B::Power => self.power(other.integer()?),
        }
    }

    fn power(self, exponent: i128) -> Option<Self> {
        if self == Self::whole(-1) {
            return Some(Self::whole(1 - 2 * (exponent & 1)));
        }
        let base = if exponent < 0 { self.inverse()? } else { self };
        let exponent = u32::try_from(exponent.unsigned_abs()).ok()?;
        Some(Self {
            numerator: base.numerator.checked_pow(exponent)?,
            denominator: base.denominator.checked_pow(exponent)?,
        })
    }
}
