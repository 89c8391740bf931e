//! Makes a worker repeat a comparison before it reports a difference from the reference evaluator.

use arithmetic::control::{Cancelled, Control};
use job::expressions::{ComparedPlace, Difference};

use crate::kinds::traits::{ComputeKind, EngineError};

/// Other workers would refute such a difference, so it is not reported to them.
#[derive(Debug, thiserror::Error)]
#[error(
    "{0}; that did not happen a second time, so either this machine is faulty, or a defect of Quorate depends on timing"
)]
struct UnrepeatedDifference(Difference);

/// Returns the difference as every other worker will find it.
pub(crate) fn repeated(task: &dyn ComputeKind, difference: Difference, control: &Control) -> EngineError {
    match repeatable(task, &difference.place, control) {
        Ok(Some(repeated)) => EngineError::Differs(Box::new(repeated)),
        Ok(None) => {
            control.count_failed_check();
            EngineError::Impossible(Box::new(UnrepeatedDifference(difference)))
        }
        Err(cancelled) => cancelled.into(),
    }
}

fn repeatable(
    task: &dyn ComputeKind,
    place: &ComparedPlace,
    control: &Control,
) -> Result<Option<Difference>, Cancelled> {
    if let Some(difference) = task.compare_at(place, control)? {
        return Ok(Some(difference));
    }
    task.compare_around(place, control)?.map_or(Ok(None), |nearby| task.compare_at(&nearby.place, control))
}
