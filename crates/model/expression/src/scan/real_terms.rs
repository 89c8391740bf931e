//! Decides from its form whether a scan computes with real numbers. The checksums of its points depend on this.

use std::ptr;

use super::{
    Goal, RunningSums, Scan,
    integral::{NumberSet, SlotSets},
};
use crate::{BinaryOperator, Expression, Feature, Form, PostfixStep, parts::with_inner, split_last_operand};

impl Scan {
    /// Returns whether the filter or the body has real terms. It is false in the dialects whose routines have none.
    #[must_use]
    pub fn has_real_terms(&self) -> bool {
        if !self.dialect.has_feature(Feature::REAL_TERMS) || self.header.recurrence.is_some() {
            return false;
        }
        let constants = SlotSets::in_dialect(&self.constants, self.dialect).0;
        let parts = self.header.filter.iter().chain([&self.body]).collect();
        self.seeks_real_record()
            || self.has_enclosed_sums()
            || self.has_real_constant()
            || has_real_step(parts, &constants)
    }

    /// Returns whether it has a running sum that may be no integer, and routines read such sums as real terms.
    #[must_use]
    pub fn has_enclosed_sums(&self) -> bool {
        let is_enclosed = |running: &RunningSums| {
            running.is_carried
                && !running.has_integer_terms()
                && running.variable + 1 == self.header.variables.len()
        };
        self.dialect.has_feature(Feature::REAL_TERMS)
            && !self.has_fractions
            && self.goal != Goal::Product
            && self.running.as_ref().is_some_and(is_enclosed)
    }

    /// Returns whether routines read the running sum with this index as a real term.
    #[must_use]
    pub fn is_enclosed_sum(&self, index: usize) -> bool {
        self.has_enclosed_sums()
            && self.running.as_ref().is_some_and(|running| running.sums[index].terms.has_fractions)
    }

    /// Returns whether it is a `min` or a `max` of terms that may be no integers, which routines can compare.
    #[must_use]
    pub fn seeks_real_record(&self) -> bool {
        let has_columns = |running: &RunningSums| {
            running.is_carried
                && running.has_integer_terms()
                && running.variable + 1 == self.header.variables.len()
        };
        let has_routine = self.header.recurrence.is_none() && self.running.as_ref().is_none_or(has_columns);
        let is_extreme = matches!(self.goal, Goal::Min | Goal::Max);
        self.dialect.has_feature(Feature::REAL_TERMS) && self.has_fractions && is_extreme && has_routine
    }

    /// Returns whether a leading `let` may be neither an integer nor a fraction.
    pub(super) fn has_real_constant(&self) -> bool {
        let sets = SlotSets::in_dialect(&self.constants, self.dialect).0;
        let open = self.constants.iter().zip(&sets).filter(|(_, set)| **set == NumberSet::Reals);
        has_real_step(open.map(|(constant, _)| constant).collect(), &sets)
    }
}

/// `constants` has the set of each leading `let`.
pub(super) fn has_real_step(parts: Vec<&Expression>, constants: &[NumberSet]) -> bool {
    let expressions = with_inner(parts);
    let forms = expressions.iter().flat_map(|expression| expression.forms());
    let dividends: std::collections::BTreeSet<_> = forms
        .filter_map(|form| {
            if let Form::Remainder { dividend, .. } = form { Some(ptr::from_ref(dividend)) } else { None }
        })
        .collect();
    expressions.iter().any(|expression| {
        let steps = expression.steps();
        steps.iter().enumerate().any(|(index, step)| match step {
            PostfixStep::Constant(_) => true,
            PostfixStep::Call(function) => function.is_irrational(),
            PostfixStep::Binary(BinaryOperator::Power)
                if !dividends.contains(&ptr::from_ref(*expression)) =>
            {
                let (base, exponent) = split_last_operand(&steps[..index]);
                let is_literal = matches!(base.last(), Some(PostfixStep::Integer(_)));
                base.last() != Some(&PostfixStep::Negate) && is_fractional(exponent, is_literal, constants)
            }
            _ => step.is_of_analysis(),
        })
    })
}

/// Returns whether an exponent is mostly no integer. That of `2^((n - 1)/2)` is mostly meant to be one.
fn is_fractional(exponent: &[PostfixStep], has_literal_base: bool, constants: &[NumberSet]) -> bool {
    /// What is known about a part of the exponent.
    #[derive(Clone, Copy)]
    struct Part {
        varies: bool,
        is_fractional: bool,
    }
    let mut stack: Vec<Part> = Vec::new();
    for step in exponent {
        let operands = stack.split_off(stack.len().saturating_sub(step.operands()));
        let varies = match step {
            PostfixStep::Variable(slot) => slot.0 as usize >= constants.len(),
            PostfixStep::Form(_) => true,
            _ => operands.iter().any(|operand| operand.varies),
        };
        let is_fractional = match (step, &operands[..]) {
            (PostfixStep::Number(number), _) => number.exponent < 0,
            (PostfixStep::Variable(slot), _) => constants.get(slot.0 as usize) == Some(&NumberSet::Reals),
            (PostfixStep::Binary(BinaryOperator::Divide), [left, right])
                if !has_literal_base || !left.varies || right.varies =>
            {
                true
            }
            (PostfixStep::Binary(BinaryOperator::FloorDivide), _) => false,
            (PostfixStep::Call(function), _) if function.is_evidence() => false,
            _ => operands.iter().any(|operand| operand.is_fractional),
        };
        stack.push(Part { varies, is_fractional });
    }
    stack.pop().is_some_and(|part| part.is_fractional)
}
