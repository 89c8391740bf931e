//! Says at which values the ranges of the answer versions 1 to 3 have no budget of work. Nothing here may change,
//! because signed outcomes depend on it.
//!
//! Those versions charge nothing for a value if the body has only short literals and the functions below, and all its
//! operations are those of [`words`]. That matters only for a body of thousands of costly calls.

use expression::{Expression, Function, PostfixStep};

use super::PointEvaluator;
use crate::{
    choices::PointBudget,
    interpreter::code::{CodeAddress, EvalCode, EvalOp},
    words,
};

/// The most operands that a side may hold at once.
const OPERANDS_MAX: usize = 32;

/// Returns whether `point` has no budget of work.
pub(super) fn is_free(evaluator: &PointEvaluator<'_>, point: &[i128]) -> bool {
    evaluator.rules.choices.point_budget == PointBudget::FreeForWords
        && has_free_steps(&evaluator.scan.body)
        && matches!(point, [value] if run_on_words(&evaluator.code, evaluator.body, *value).is_some())
}

fn has_free_steps(body: &Expression) -> bool {
    use expression::LogicFormula::{Compare, IsPrime};
    body.formulas().iter().all(|formula| match *formula {
        Compare { left, right, .. } => is_free_side(body.term(left)) && is_free_side(body.term(right)),
        IsPrime(term) => is_free_side(body.term(term)),
        _ => true,
    })
}

fn is_free_side(steps: &[PostfixStep]) -> bool {
    use Function::{Abs, Binomial, Ceil, Factorial, Fib, Floor, Gcd, Lcm, PowMod, Sqrt};
    let mut operands = 0_usize;
    steps.iter().all(|step| {
        operands = operands.saturating_sub(step.operands()) + 1;
        let is_free = matches!(
            step,
            PostfixStep::Integer(_)
                | PostfixStep::Variable(_)
                | PostfixStep::Negate
                | PostfixStep::Binary(_)
                | PostfixStep::Call(
                    Abs | Floor | Ceil | Sqrt | Gcd | Lcm | Factorial | Binomial | PowMod | Fib
                )
        );
        is_free && operands <= OPERANDS_MAX
    })
}

/// Returns `None` if an operation leaves the words. A truth is held as 0 or 1.
fn run_on_words(code: &EvalCode, start: CodeAddress, variable: i128) -> Option<()> {
    let mut stack: Vec<i128> = Vec::new();
    let mut next = start;
    loop {
        let operation = code.operations().get(next)?;
        next += 1;
        let result = match *operation {
            EvalOp::Word(word) => word,
            EvalOp::Variable(_) => variable,
            EvalOp::Negate => stack.pop()?.checked_neg()?,
            EvalOp::Binary(operator) => {
                let right = stack.pop()?;
                words::binary(operator, stack.pop()?, right)?
            }
            EvalOp::Call(Function::PowMod) if *stack.last()? > i128::from(u64::MAX) => return None,
            EvalOp::Call(function) => {
                words::call(function, &stack.split_off(stack.len().checked_sub(function.arity())?))?
            }
            EvalOp::Compare { operator, is_negated } => {
                let right = stack.pop()?;
                (operator.accepts(stack.pop()?.cmp(&right)) != is_negated).into()
            }
            EvalOp::IsPrime => words::is_prime(stack.pop()?)?.into(),
            EvalOp::Not => 1 - stack.pop()?,
            EvalOp::SkipIfFalse(target) | EvalOp::SkipIfTrue(target) => {
                if *stack.last()? == i128::from(matches!(operation, EvalOp::SkipIfTrue(_))) {
                    next = target;
                } else {
                    stack.pop();
                }
                continue;
            }
            // The right operand of a connective is its result.
            EvalOp::Side { .. } | EvalOp::And | EvalOp::Or => continue,
            EvalOp::Return => return Some(()),
            _ => return None,
        };
        stack.push(result);
    }
}
