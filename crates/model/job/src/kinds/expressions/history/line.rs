//! Splits a range into tasks, and describes them.

use expression::RangeStatement;
use wire::limits::{TASK_KERNEL_RANGE_VALUES_MAX, TASK_RANGE_VALUES_MAX, TASKS_MAX};

use super::{body::RangeBody, join::JoinedRange, task::RangeTask};
use crate::{
    file::quoted,
    kinds::{
        Outcome, Task,
        expressions::{
            fault::ExpressionsFault,
            shared_line::{LineJoin, PlanRules, SharedLine, WrittenLine},
        },
    },
};

/// A parsed range, with the data needed to split it.
#[derive(Debug)]
pub(in crate::kinds::expressions) struct RangeLine {
    /// The task that would check the whole range.
    whole: RangeTask,
    /// The number of tasks, at most [`TASKS_MAX`].
    subranges: u64,
    /// Whether a GPU kernel can evaluate the body.
    has_kernel: bool,
}

impl RangeLine {
    /// Splits the statement `text`, which has been parsed as `range`.
    pub(in crate::kinds::expressions) fn new(
        text: &str,
        range: RangeStatement,
        rules: PlanRules,
    ) -> Result<Self, ExpressionsFault> {
        let RangeStatement { variable, first, last, body_span, body } = range;
        // The width can be 2^128 - 1, so the number of values (width + 1) may overflow a `u128`.
        let width = last.abs_diff(first);
        let has_kernel = body.has_kernel();
        let values_max = values_max(has_kernel);
        let steps = u64::try_from(width / u128::from(values_max)).ok().filter(|steps| *steps < TASKS_MAX);
        let Some(steps) = steps else {
            return Err(ExpressionsFault::RangeTooLong {
                values: width.saturating_add(1).to_string(),
                values_max,
            });
        };
        let body = RangeBody::parsed(variable, &text[body_span], body);
        let whole = RangeTask { agree_digits: rules.agree_digits, body, first, last, answers: rules.answers };
        Ok(Self { whole, subranges: steps + 1, has_kernel })
    }

    fn subrange(&self, number: u64) -> RangeTask {
        let step = i128::from(values_max(self.has_kernel));
        let first = self.whole.first.saturating_add(i128::from(number).saturating_mul(step));
        let last = first.saturating_add(step - 1).min(self.whole.last);
        RangeTask { first, last, ..self.whole.clone() }
    }
}

/// The maximum number of values per task.
fn values_max(has_kernel: bool) -> u64 {
    if has_kernel { TASK_KERNEL_RANGE_VALUES_MAX } else { TASK_RANGE_VALUES_MAX }
}

impl SharedLine for RangeLine {
    fn tasks(&self) -> u64 {
        self.subranges
    }

    fn has_kernel(&self) -> bool {
        self.has_kernel
    }

    fn task(&self, number: u64) -> Task {
        self.subrange(number).into()
    }

    fn summary(&self, number: u64, _written: &str) -> String {
        let RangeTask { first, last, body, .. } = self.subrange(number);
        format!("{} = {first} to {last} of `{}`", quoted(body.variable()), quoted(body.text()))
    }

    fn difference(&self, _number: u64, outcomes: [&Outcome; 2], line: WrittenLine<'_>) -> Option<String> {
        let [Outcome::Range(accepted), Outcome::Range(other)] = outcomes else { return None };
        let body = quoted(self.whole.body.text());
        let values = [accepted.value(), other.value()];
        let same_variant = std::mem::discriminant(accepted) == std::mem::discriminant(other);
        Some(match values.into_iter().flatten().min() {
            Some(value) if values[0] != values[1] || !same_variant => {
                format!("{} = {value} of `{body}`", quoted(self.whole.body.variable()))
            }
            _ => format!("the values of expression {}: `{body}`", line.number),
        })
    }

    fn join(&self) -> Box<dyn LineJoin> {
        Box::new(JoinedRange::default())
    }
}
