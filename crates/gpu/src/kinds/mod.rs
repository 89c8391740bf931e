//! Hands a task to the kernel of its kind. A kind without a kernel has no line here.

use compute::control::Control;
use job::{outcome::Outcome, task::Task};

use crate::{GpuEngine, GpuError, ShaderWait, digit_extraction, scan};

pub(crate) fn run(
    engine: &GpuEngine,
    task: &Task,
    compilation: ShaderWait,
    control: &Control,
) -> Result<Outcome, GpuError> {
    match task {
        Task::HexTerms(terms) => Ok(Outcome::HexSum(digit_extraction::sum(engine, terms, control)?)),
        Task::Range(range) => Ok(Outcome::Range(scan::answer_range(engine, range, compilation, control)?)),
        Task::Scan(scan) => Ok(Outcome::Scan(scan::scan_blocks(engine, scan, compilation, control)?)),
        _ => Err(GpuError::NoKernel),
    }
}
