//! Computes `dividend % divisor` where the dividend may be too long to write down. A power, a Fibonacci number or a
//! factorial is replaced with its remainder wherever only `+`, `-`, `*` and the bases of powers lie between it and `%`.

use expression::{BinaryOperator, Expression, Function, PostfixStep};
use rug::Integer;

use super::{Evaluation, pop};
use crate::{
    functions::power_modulo,
    operators::binary,
    value::Value,
    work::{Result, Work},
};

impl Evaluation<'_> {
    pub(super) fn remainder(&mut self, dividend: &Expression, divisor: &Expression) -> Result<Value> {
        let earlier_events = self.trace.events.len();
        let divisor = self.value(divisor)?;
        // The trace keeps the order of the text.
        let divisor_events = self.trace.events.split_off(earlier_events);
        let congruent = match &divisor {
            Value::Integer(modulus) if *modulus != 0 => {
                self.congruent(dividend.steps(), &modulus.as_abs())?
            }
            _ => None,
        };
        let dividend = if let Some(congruent) = congruent {
            congruent
        } else {
            self.trace.events.truncate(earlier_events);
            self.value(dividend)?
        };
        self.trace.events.extend(divisor_events);
        binary(&mut self.work, BinaryOperator::Modulo, dividend, &divisor)
    }

    /// Returns an integer that is congruent to the term. Returns `None` if a step on the way has an operand that is no
    /// integer, or a negative exponent or index.
    fn congruent(&mut self, steps: &[PostfixStep], modulus: &Integer) -> Result<Option<Value>> {
        let mut stack: Vec<Value> = Vec::new();
        for (step, is_reached) in steps.iter().zip(reached(steps)) {
            if !is_reached || reached_operands(step).is_none() {
                self.step(step, &mut stack)?;
                continue;
            }
            let first = stack.len() - step.operands();
            let Ok(operands) = stack[first..].iter().map(Value::integer).collect::<Result<Vec<_>>>() else {
                return Ok(None);
            };
            let work = &mut self.work;
            let remainder = match (step, &operands[..]) {
                (PostfixStep::Binary(BinaryOperator::Power) | PostfixStep::Call(_), [.., last])
                    if **last < 0 =>
                {
                    return Ok(None);
                }
                (PostfixStep::Binary(BinaryOperator::Power), [base, exponent]) => {
                    power_modulo(work, base, exponent, modulus)?
                }
                (PostfixStep::Call(Function::Fib), [n]) => fibonacci_modulo(work, n, modulus)?,
                (PostfixStep::Call(Function::Factorial), [n]) => factorial_modulo(work, n, modulus)?,
                _ => {
                    self.step(step, &mut stack)?;
                    continue;
                }
            };
            stack.truncate(first);
            stack.push(remainder.into());
        }
        Ok(Some(pop(&mut stack)))
    }
}

/// Returns how many operands of the step, from the left, may be replaced with their remainders. Returns `None` if the step
/// needs no special treatment.
fn reached_operands(step: &PostfixStep) -> Option<usize> {
    use BinaryOperator as B;
    match step {
        PostfixStep::Binary(B::Add | B::Subtract | B::Multiply) => Some(2),
        PostfixStep::Negate | PostfixStep::Binary(B::Power) => Some(1),
        PostfixStep::Call(Function::Fib | Function::Factorial) => Some(0),
        _ => None,
    }
}

/// Says for each step whether only its remainder matters.
fn reached(steps: &[PostfixStep]) -> Vec<bool> {
    let mut pending = vec![true];
    let mut reached = Vec::new();
    for step in steps.iter().rev() {
        let is_reached = pending.pop() == Some(true);
        let passed = reached_operands(step).filter(|_| is_reached).unwrap_or(0);
        pending.extend((0..step.operands()).map(|operand| operand < passed));
        reached.push(is_reached);
    }
    reached.reverse();
    reached
}

/// F(2k) = F(k) (2 F(k + 1) - F(k)), and F(2k + 1) = F(k)^2 + F(k + 1)^2.
fn fibonacci_modulo(work: &mut Work<'_>, n: &Integer, modulus: &Integer) -> Result<Integer> {
    let mut current = Integer::new();
    let mut next = Integer::from(1);
    for bit in (0..n.significant_bits()).rev() {
        work.products(40, modulus.significant_bits().into())?;
        let even = (next.clone() * 2 - &current) * &current % modulus;
        let odd = (current.square() + next.square()) % modulus;
        (current, next) = if n.get_bit(bit) { (odd.clone(), odd + even) } else { (even, odd) };
    }
    Ok(current)
}

fn factorial_modulo(work: &mut Work<'_>, n: &Integer, modulus: &Integer) -> Result<Integer> {
    let mut product = Integer::from(n < modulus);
    let mut factor = n.clone();
    while factor > 1 && product != 0 {
        work.products(8, modulus.significant_bits().into())?;
        product = product * &factor % modulus;
        factor -= 1;
    }
    Ok(product)
}
