//! Checks that a task is leased and decided only after its inputs, under the id that covers their accepted digests.

use record::verdict::Verdict;
use wire::ids::TaskId;

use super::{ObservedTask, SimTaskKey, Violation, WorldHistory};
use crate::{scenario::Scenario, values};

const INVARIANT: &str = "a task's id covers its inputs";

pub(super) fn check(
    history: &WorldHistory,
    task: SimTaskKey,
    id: TaskId,
    scenario: &Scenario,
) -> Result<(), Violation> {
    let SimTaskKey { job, index } = task;
    let inputs = scenario.job(job).inputs(index);
    let verdict = |index| history.task(SimTaskKey { job, index }).and_then(ObservedTask::verdict);
    let accepted = inputs.clone().map(|input| verdict(input).and_then(Verdict::accepted));
    let detail = if let Some(open) = inputs.clone().find(|input| verdict(*input).is_none()) {
        format!("task {index} has begun before its input, task {open}, has a verdict")
    } else if id != values::task_id(job, index, accepted) {
        format!("the id of task {index} does not follow from the accepted digests of tasks {inputs:?}")
    } else {
        return Ok(());
    };
    Err(Violation { invariant: INVARIANT, detail })
}
