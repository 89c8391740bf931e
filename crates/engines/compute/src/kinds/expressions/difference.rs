//! Makes a worker repeat a comparison before it reports a difference from the reference evaluator.

use arithmetic::control::Control;
use job::expressions::Difference;

use crate::kinds::traits::{ComputeKind, EngineError};

/// Other workers would refute such a difference, so it is not reported to them.
#[derive(Debug, thiserror::Error)]
#[error("{0}; that did not happen a second time, so this machine's processor or memory may be faulty")]
struct UnrepeatedDifference(Difference);

/// Returns the difference as every other worker will find it.
pub(crate) fn repeated(task: &dyn ComputeKind, difference: Difference, control: &Control) -> EngineError {
    match task.compare_at(&difference.place, control) {
        Ok(Some(repeated)) => EngineError::Differs(Box::new(repeated)),
        Ok(None) => {
            control.count_failed_check();
            EngineError::Impossible(Box::new(UnrepeatedDifference(difference)))
        }
        Err(cancelled) => cancelled.into(),
    }
}
