//! Gives the work of tasks in the units of a job of expressions.

use wire::load::WorkAmount;

use crate::kinds::Task;

pub(super) fn expressions_amount(count: u32) -> WorkAmount {
    WorkAmount { count: count.into(), unit: "expressions" }
}

/// `task` is a part of a range.
pub(super) fn values_amount(task: &Task) -> Option<WorkAmount> {
    Some(WorkAmount { count: task.kind().extent()?.steps.try_into().ok()?, unit: "values" })
}
