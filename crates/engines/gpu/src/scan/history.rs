//! Runs the ranges that the answer versions 1 to 3 have in place of scans.

use arithmetic::control::Control;
use evaluator::scan;
use job::expressions::{RangeAnswer, RangeTask};

use super::accelerator::GpuAccelerator;
use crate::{GpuEngine, fault::GpuError};

pub(crate) fn answer_range(
    engine: &GpuEngine,
    task: &RangeTask,
    control: &Control,
) -> Result<RangeAnswer, GpuError> {
    let accelerator = GpuAccelerator::new(engine, control);
    scan::answer_range(task, &accelerator, control)
}
