//! Hands a task to the kernel of its kind. A kind without a kernel has no line here.

use compute::control::Control;
use job::{outcome::Outcome, task::Task};

use crate::{GpuEngine, GpuError, digit_extraction, range_check};

pub(crate) fn run(engine: &GpuEngine, task: &Task, control: &Control) -> Result<Outcome, GpuError> {
    match task {
        Task::HexTerms(terms) => Ok(Outcome::HexSum(digit_extraction::sum(engine, terms, control)?)),
        Task::Range(piece) => Ok(Outcome::Range(range_check::answer(engine, piece, control)?)),
        _ => Err(GpuError::NoKernel),
    }
}
