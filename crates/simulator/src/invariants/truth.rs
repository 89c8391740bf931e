//! Checks that no wrong value is accepted while the number of faulty workers is within the policy's bound.

use record::verdict::Verdict;

use super::{SimTaskKey, Violation};
use crate::{scenario::Scenario, values};

/// Returns whether the verdict accepts a wrong value.
#[must_use]
pub fn is_wrong(task: SimTaskKey, verdict: &Verdict) -> bool {
    let truth = values::truth(values::task_id(task.job, task.index));
    matches!(verdict, Verdict::Accepted(digest) if *digest != truth)
}

pub(super) fn check(task: SimTaskKey, verdict: &Verdict, scenario: &Scenario) -> Result<(), Violation> {
    if !scenario.keeps_fault_bound() || !is_wrong(task, verdict) {
        return Ok(());
    }
    let (faulty, tolerate) = (scenario.faulty(), scenario.policy.tolerate);
    let detail = format!(
        "task {} is accepted with a wrong value; {faulty} workers are faulty, and the policy tolerates {tolerate}",
        task.index
    );
    Err(Violation { invariant: "no wrong value within the fault bound", detail })
}
