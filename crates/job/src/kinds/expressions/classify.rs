//! Classifies an expression at planning time: checks its syntax and finds out whether it is a range that must
//! be split.
//!
//! A syntax error is an error in the job file. An expression that exceeds the length or depth limit, or has a
//! type error, is sent to the workers like any other. They all refuse it identically, and the refusal is
//! voted on.

use expression::{ErrorKind, ParseError, Statement, is_integer_expression, parse};
use wire::limits::{
    QUICK_EXPRESSION_BYTES_MAX, TASK_BYTES_MAX, TASK_KERNEL_RANGE_VALUES_MAX, TASK_RANGE_VALUES_MAX,
    TASKS_MAX,
};

use super::{RangeBody, fault::ExpressionsFault};

/// An upper bound on the encoding overhead of a task with one expression.
const TASK_FRAME_BYTES: usize = 1024;

/// How an expression is assigned to tasks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ExpressionClass {
    /// It shares a batch with adjacent expressions.
    Batched,
    /// It is a range, split into tasks of its own.
    Ranged(ParsedRange),
}

impl ExpressionClass {
    /// The number of tasks that a range splits into, or 0 for a batched expression.
    pub(super) fn subranges(&self) -> u64 {
        match self {
            Self::Batched => 0,
            Self::Ranged(range) => range.subranges,
        }
    }
}

/// A parsed range, with the data needed to split it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ParsedRange {
    pub(super) body: RangeBody,
    pub(super) first: i128,
    pub(super) last: i128,
    /// The number of tasks, at most [`TASKS_MAX`].
    pub(super) subranges: u64,
    /// Whether a GPU kernel can evaluate the body.
    pub(super) has_kernel: bool,
}

impl ParsedRange {
    /// Returns the first and last value of subrange `number`.
    pub(super) fn subrange(&self, number: u64) -> (i128, i128) {
        let step = i128::from(values_max(self.has_kernel));
        let first = self.first.saturating_add(i128::from(number).saturating_mul(step));
        (first, first.saturating_add(step - 1).min(self.last))
    }
}

/// The maximum number of values per task.
fn values_max(has_kernel: bool) -> u64 {
    if has_kernel { TASK_KERNEL_RANGE_VALUES_MAX } else { TASK_RANGE_VALUES_MAX }
}

/// Returns whether evaluating `text` takes no longer than parsing it. Such an expression is short and has
/// only numbers, operators and parentheses, without powers, factorials or names. Its values are no longer
/// than its text.
pub(super) fn is_quick(text: &str) -> bool {
    // The range from `(` to `>` covers parentheses, digits, `* + - . / < = >`, and symbols that are valid
    // only together with a name.
    let is_plain = |byte: &u8| matches!(byte, b' ' | b'%' | b'('..=b'>');
    text.len() <= QUICK_EXPRESSION_BYTES_MAX && text.as_bytes().iter().all(is_plain)
}

/// Renders the expression with the error marked, for display under the message.
pub(super) fn excerpt(error: &ParseError, text: &str) -> String {
    // Skip the first line, which repeats the message, and the second, which is the empty top of the frame.
    error.render(text).lines().skip(2).collect::<Vec<_>>().join("\n")
}

/// Parses and classifies one expression.
///
/// # Errors
/// The byte offset in `text` and the error.
pub(super) fn classify(text: &str) -> Result<ExpressionClass, (usize, ExpressionsFault)> {
    if text.len() > TASK_BYTES_MAX - TASK_FRAME_BYTES {
        return Err((0, ExpressionsFault::ExpressionTooLong { bytes: text.len() }));
    }
    if is_integer_expression(text) {
        return Ok(ExpressionClass::Batched);
    }
    let range = match parse(text) {
        Ok(Statement::Range(range)) => range,
        Err(error) if error.kind == ErrorKind::Syntax => {
            let excerpt = excerpt(&error, text);
            return Err((error.span.start, ExpressionsFault::Syntax { message: error.message, excerpt }));
        }
        Ok(Statement::Plain(_) | Statement::Scan(_)) | Err(_) => return Ok(ExpressionClass::Batched),
    };
    // The width can be 2^128 - 1, so the number of values (width + 1) may overflow a `u128`.
    let width = range.last.abs_diff(range.first);
    let has_kernel = range.body.has_kernel();
    match u64::try_from(width / u128::from(values_max(has_kernel))) {
        Ok(steps) if steps < TASKS_MAX => Ok(ExpressionClass::Ranged(ParsedRange {
            body: RangeBody::parsed(range.variable, &text[range.body_span], range.body),
            first: range.first,
            last: range.last,
            subranges: steps + 1,
            has_kernel,
        })),
        _ => {
            let values = width.saturating_add(1).to_string();
            Err((0, ExpressionsFault::RangeTooLong { values, values_max: values_max(has_kernel) }))
        }
    }
}
