//! Finds the terms of a loop that do not depend on its variables. An evaluator computes such a term where the loop first
//! needs it, and keeps the value for the later turns. Counted work depends on this rule.

use super::scopes::{SlotUses, form_parts};
use crate::{BinaryOperator, DividendPart, Expression, Form, PostfixStep};

/// A longer loop, with its calls written out, is not examined.
const STEPS_MAX: usize = 4096;

impl Form {
    #[must_use]
    pub fn is_loop(&self) -> bool {
        matches!(self, Self::Reduce { .. } | Self::Iterate { .. })
    }

    /// Returns the largest terms that the turns of this loop share, if they have a call, a power or a form. The loop sees
    /// `scope` variables. The terms lie outside the bodies of functions and of limits.
    #[must_use]
    pub fn invariant_terms(&self, scope: usize) -> Vec<&[PostfixStep]> {
        let mut pending = form_parts(self, scope);
        pending.retain(|(_, seen)| *seen > scope);
        let Some(((last, _), others)) = pending.split_last().filter(|_| self.is_loop()) else {
            return Vec::new();
        };
        if last.written_out(others.iter().map(|(part, _)| *part), STEPS_MAX).is_none() {
            return Vec::new();
        }
        let mut pending: Vec<_> = pending.into_iter().map(|(part, seen)| (part.steps(), seen)).collect();
        let mut uses = SlotUses::default();
        let mut found = Vec::new();
        while let Some((steps, seen)) = pending.pop() {
            let terms = largest_terms(steps, |step| {
                let varies = uses.of_step(step, seen).last().is_some_and(|slot| *slot >= scope);
                if let (true, PostfixStep::Form(form)) = (varies, step) {
                    pending.extend(evaluated_terms(form, seen));
                }
                !varies
            });
            found.extend(terms.into_iter().filter(|term| term.iter().any(is_costly)));
        }
        found
    }
}

fn is_costly(step: &PostfixStep) -> bool {
    matches!(step, PostfixStep::Call(_) | PostfixStep::Form(_) | PostfixStep::Binary(BinaryOperator::Power))
}

/// Returns the steps within a form that are evaluated in full, each with the number of variables that they see. It leaves
/// out the bodies of functions and of limits.
pub(crate) fn evaluated_terms(form: &Form, scope: usize) -> Vec<(&[PostfixStep], usize)> {
    if let Form::Remainder { dividend, divisor } = form {
        let terms = dividend.dividend_parts().into_iter().filter_map(|part| match part {
            DividendPart::Exact(steps)
            | DividendPart::Power(steps)
            | DividendPart::Fib(steps)
            | DividendPart::Factorial(steps) => Some(steps),
            DividendPart::Negate | DividendPart::Binary(_) => None,
        });
        return terms.chain([divisor.steps()]).map(|steps| (steps, scope)).collect();
    }
    let mut parts = form_parts(form, scope);
    if matches!(form, Form::Apply { .. } | Form::Limit(_)) {
        parts.pop();
    }
    parts.into_iter().map(|(part, seen)| (Expression::steps(part), seen)).collect()
}

/// Returns the largest terms within `steps` all of whose steps are accepted.
pub(crate) fn largest_terms<'e>(
    steps: &'e [PostfixStep],
    mut accepts: impl FnMut(&'e PostfixStep) -> bool,
) -> Vec<&'e [PostfixStep]> {
    let mut found = Vec::new();
    let mut stack: Vec<Option<std::ops::Range<usize>>> = Vec::new();
    for (index, step) in steps.iter().enumerate() {
        let operands = stack.split_off(stack.len() - step.operands());
        if accepts(step) && operands.iter().all(Option::is_some) {
            let first = operands.iter().flatten().next().map_or(index, |operand| operand.start);
            stack.push(Some(first..index + 1));
        } else {
            found.extend(operands);
            stack.push(None);
        }
    }
    found.into_iter().chain(stack).flatten().map(|range| &steps[range]).collect()
}
