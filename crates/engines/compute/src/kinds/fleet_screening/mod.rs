//! Refuses to compute a screening as an ordinary task. A worker runs it on threads of its own.

use arithmetic::control::Control;
use job::{outcome::Outcome, screening::ScreeningTask};
use wire::formula::Formula;

use crate::kinds::traits::{ComputeKind, EngineError};

#[derive(Debug, thiserror::Error)]
#[error("a screening cannot be repeated on another machine; `worker screen` tests this one")]
struct NotRepeatable;

impl ComputeKind for ScreeningTask {
    fn compute(&self, _formula: Formula, _control: &Control) -> Result<Outcome, EngineError> {
        Err(EngineError::Impossible(Box::new(NotRepeatable)))
    }
}
