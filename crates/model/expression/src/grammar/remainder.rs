//! Turns a `%` that reaches into its dividend into a [`Form::Remainder`].
//!
//! In `2^n % a * 2^n % b` one such form holds another without a parenthesis, so the limit on nesting does not bound
//! them. A `%` stays a plain step where they would nest too deeply.

use crate::{
    BinaryOperator, Expression, Feature, Form, PostfixStep, Term, dividend::has_growth,
    grammar::ExpressionBuilder, limits::REMAINDER_DEPTH_MAX,
};

/// How deeply remainders nest in the text so far, also through calls.
#[derive(Debug, Default)]
pub(crate) struct RemainderDepths(Vec<NestedRemainders>);

#[derive(Debug)]
struct NestedRemainders {
    /// The offset in the text. The offsets ascend.
    start: usize,
    depth: usize,
}

impl RemainderDepths {
    pub(crate) fn record(&mut self, start: usize, depth: usize) {
        self.0.extend((depth > 0).then_some(NestedRemainders { start, depth }));
    }

    /// Removes the records from the offset `start` on, and returns their greatest depth.
    pub(crate) fn take_since(&mut self, start: usize) -> usize {
        let earlier = self.0.partition_point(|nested| nested.start < start);
        self.0.drain(earlier..).map(|nested| nested.depth).max().unwrap_or(0)
    }
}

/// Emits `dividend % divisor`. The divisor is the last term, and the dividend begins at the offset `start`.
pub(crate) fn emit(state: &mut ExpressionBuilder<'_>, dividend: Term, start: usize) {
    let first = dividend.first as usize;
    let end = dividend.end as usize;
    let mut step = PostfixStep::Binary(BinaryOperator::Modulo);
    if state.dialect.has_feature(Feature::REMAINDERS) && has_growth(&state.steps[first..end]) {
        let mut depth = state.remainders.take_since(start);
        if depth < REMAINDER_DEPTH_MAX {
            let divisor = Expression { steps: state.steps.split_off(end), formulas: Vec::new() };
            let dividend = Expression { steps: state.steps.split_off(first), formulas: Vec::new() };
            step = PostfixStep::Form(Box::new(Form::Remainder { dividend, divisor }));
            depth += 1;
        }
        state.remainders.record(start, depth);
    }
    state.steps.push(step);
}
