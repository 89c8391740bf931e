//! Finds the *gate* of a scan: an `is_prime(a*v + b)`, for the last variable v, that every point evaluates first, and
//! whose failure settles the point.
//!
//! From version 7 of answers on, a point adds nothing to the checksum if the argument of its gate is an integer below
//! 2^64 that is not prime. A sieve therefore need not visit such points. Outcomes depend on this rule, so it must never
//! change.

use super::{Goal, Scan};
use crate::{BinaryOperator, Expression, LogicFormula, PostfixStep, Slot};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Gate<'s> {
    /// It has no form.
    pub argument: &'s [PostfixStep],
    /// Whether it stands in the body. Otherwise it stands in the filter.
    pub is_in_body: bool,
}

/// How a value depends on one variable, by its form.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Dependence {
    Constant,
    Linear,
    Other,
}

impl Dependence {
    /// Returns the dependence of an operator or a function.
    pub(super) fn of_step(step: &PostfixStep, operands: &[Self]) -> Self {
        let highest = operands.iter().copied().max().unwrap_or(Self::Constant);
        match step {
            PostfixStep::Negate | PostfixStep::Binary(BinaryOperator::Add | BinaryOperator::Subtract) => {
                highest
            }
            PostfixStep::Binary(BinaryOperator::Multiply) if operands.contains(&Self::Constant) => highest,
            _ if highest == Self::Constant => Self::Constant,
            _ => Self::Other,
        }
    }
}

impl Scan {
    /// Returns the gate. If the scan has a filter, only that can hold it.
    #[must_use]
    pub fn gate(&self) -> Option<Gate<'_>> {
        let argument = match (&self.header.filter, self.goal) {
            (Some(filter), _) => first_test(filter, false),
            // A point that fails the body still steps the recurrence.
            (None, _) if self.header.recurrence.is_some() => None,
            (None, Goal::Holds) => first_test(&self.body, true),
            (None, _) => first_test(&self.body, false),
        }?;
        let last = (self.constants.len() + self.header.variables.len()).checked_sub(1)?;
        let is_linear = dependence(argument, Slot(u32::try_from(last).ok()?)) == Dependence::Linear;
        is_linear.then_some(Gate { argument, is_in_body: self.header.filter.is_none() })
    }
}

/// Returns the argument of the `is_prime` with which `expression` begins, if its failure gives it the value `settled`.
fn first_test(expression: &Expression, mut settled: bool) -> Option<&[PostfixStep]> {
    let mut formula = *expression.formulas().last()?;
    loop {
        let first = match formula {
            LogicFormula::IsPrime(term) if !settled => return Some(expression.term(term)),
            LogicFormula::And(left, _) if !settled => left,
            LogicFormula::Or(left, _) if settled => left,
            LogicFormula::Not(operand) => {
                settled = !settled;
                operand
            }
            _ => return None,
        };
        formula = *expression.formulas().get(first as usize)?;
    }
}

fn dependence(steps: &[PostfixStep], variable: Slot) -> Dependence {
    let mut stack = Vec::new();
    for step in steps {
        let operands = stack.len().saturating_sub(step.operands());
        let result = match step {
            PostfixStep::Variable(slot) if *slot == variable => Dependence::Linear,
            PostfixStep::Variable(slot) if *slot > variable => Dependence::Other,
            PostfixStep::Form(_) => Dependence::Other,
            _ => Dependence::of_step(step, &stack[operands..]),
        };
        stack.truncate(operands);
        stack.push(result);
    }
    stack.pop().unwrap_or(Dependence::Other)
}
