//! Hands a task to the kernel of its kind. A kind without a kernel has no line here.

use arithmetic::control::Control;
use job::{outcome::Outcome, task::Task};

use crate::{GpuEngine, GpuError, digit_extraction, scan};

pub(crate) fn run(engine: &GpuEngine, task: &Task, control: &Control) -> Result<Outcome, GpuError> {
    match task {
        Task::HexTerms(terms) => Ok(Outcome::HexSum(digit_extraction::sum(engine, terms, control)?)),
        Task::Range(range) => Ok(Outcome::Range(scan::answer_range(engine, range, control)?)),
        Task::Scan(scan) => Ok(Outcome::Scan(scan::scan_blocks(engine, scan, control)?)),
        _ => Err(GpuError::NoKernel),
    }
}
