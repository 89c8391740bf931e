//! Decides how far `%` reaches into its dividend.
//!
//! A power, a `fib` or a `!` *grows* unless literals keep it small. `%` reaches such a step through `+ - *`, unary minus
//! and the bases of powers, since the remainder of each of these follows from the remainders of those operands.

use crate::{BinaryOperator, Expression, Function, PostfixStep};

/// A power with a literal exponent up to this takes a few multiplications.
const PLAIN_EXPONENT_MAX: u64 = 8;
/// A power of two literals is an ordinary constant up to this size.
const PLAIN_POWER_BITS_MAX: u64 = 256;
/// The factorial and the Fibonacci number of a literal up to this fit 128 bits.
const PLAIN_ARGUMENT_MAX: u64 = 33;

/// A step of a dividend, on a stack of remainders.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DividendPart<'e> {
    /// Pushes a term that is evaluated in full.
    Exact(&'e [PostfixStep]),
    Negate,
    /// `+`, `-` or `*`.
    Binary(BinaryOperator),
    /// Raises the top of the stack to this term.
    Power(&'e [PostfixStep]),
    /// Pushes the Fibonacci number of this term.
    Fib(&'e [PostfixStep]),
    /// Pushes the factorial of this term.
    Factorial(&'e [PostfixStep]),
}

/// Returns whether the last of `steps` grows.
fn grows(steps: &[PostfixStep]) -> bool {
    use PostfixStep::{Binary, Call, Integer};
    match steps {
        [.., Integer(0..=PLAIN_EXPONENT_MAX), Binary(BinaryOperator::Power)]
        | [.., Integer(0..=PLAIN_ARGUMENT_MAX), Call(Function::Factorial | Function::Fib)] => false,
        [.., Integer(base), Integer(exponent), Binary(BinaryOperator::Power)] => {
            exponent.saturating_mul(base.checked_ilog2().unwrap_or(0).into()) > PLAIN_POWER_BITS_MAX
        }
        [.., Binary(BinaryOperator::Power) | Call(Function::Factorial | Function::Fib)] => true,
        _ => false,
    }
}

/// Returns how many of the operands of `step`, from the left, `%` reaches through it.
fn reached_operands(step: &PostfixStep) -> usize {
    use BinaryOperator as B;
    match step {
        PostfixStep::Binary(B::Add | B::Subtract | B::Multiply) => 2,
        PostfixStep::Negate | PostfixStep::Binary(B::Power) => 1,
        _ => 0,
    }
}

/// Returns whether `%` reaches a step of `term` that grows. The walk goes backwards and ends early, so that a chain of
/// remainders takes linear time.
pub(crate) fn has_growth(term: &[PostfixStep]) -> bool {
    // Whether each operand that is still to come is reached. The leftmost always is.
    let mut pending = vec![true];
    let mut reached = 1;
    for (index, step) in term.iter().enumerate().rev() {
        let is_reached = pending.pop() == Some(true);
        if is_reached && grows(&term[..=index]) {
            return true;
        }
        let passed = if is_reached { reached_operands(step) } else { 0 };
        pending.extend((0..step.operands()).map(|operand| operand < passed));
        reached = reached + passed - usize::from(is_reached);
        if reached == 0 {
            break;
        }
    }
    false
}

/// The term that ends with a step.
#[derive(Clone, Copy)]
struct Subterm {
    first: usize,
    has_growth: bool,
}

impl Expression {
    /// Returns the dividend of a [`Form::Remainder`](crate::Form::Remainder) in postfix order. Its terms come in the
    /// order of the text.
    #[must_use]
    pub fn dividend_parts(&self) -> Vec<DividendPart<'_>> {
        let steps = self.steps();
        let subterms = subterms(steps);
        let mut parts = Vec::new();
        let mut end = steps.len();
        while let Some(root) = end.checked_sub(1) {
            let last_operand = || &steps[subterms[root - 1].first..root];
            let (part, length) = match &steps[root] {
                _ if !subterms[root].has_growth => {
                    let term = &steps[subterms[root].first..end];
                    (DividendPart::Exact(term), term.len())
                }
                PostfixStep::Binary(BinaryOperator::Power) => {
                    (DividendPart::Power(last_operand()), last_operand().len() + 1)
                }
                PostfixStep::Call(Function::Fib) => {
                    (DividendPart::Fib(last_operand()), last_operand().len() + 1)
                }
                PostfixStep::Call(_) => (DividendPart::Factorial(last_operand()), last_operand().len() + 1),
                PostfixStep::Binary(operator) => (DividendPart::Binary(*operator), 1),
                _ => (DividendPart::Negate, 1),
            };
            parts.push(part);
            end -= length;
        }
        parts.reverse();
        parts
    }
}

fn subterms(steps: &[PostfixStep]) -> Vec<Subterm> {
    let mut subterms = Vec::with_capacity(steps.len());
    let mut stack: Vec<Subterm> = Vec::new();
    for (index, step) in steps.iter().enumerate() {
        let operands = stack.split_off(stack.len().saturating_sub(step.operands()));
        let inherits = operands.iter().take(reached_operands(step)).any(|operand| operand.has_growth);
        let subterm = Subterm {
            first: operands.first().map_or(index, |operand| operand.first),
            has_growth: inherits || grows(&steps[..=index]),
        };
        stack.push(subterm);
        subterms.push(subterm);
    }
    subterms
}
