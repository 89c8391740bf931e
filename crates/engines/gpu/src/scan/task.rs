//! Computes a scan task on the card, and leaves a statement to the cores once it has failed a comparison there.

use std::{
    collections::VecDeque,
    sync::{Mutex, MutexGuard, PoisonError},
};

use arithmetic::control::Control;
use evaluator::scan::{ScanError, ScanProgress};
use job::expressions::{ScanTask, ScannedBlocks};
use tracing::warn;

use super::accelerator::GpuAccelerator;
use crate::{GpuEngine, fault::GpuError};

/// The earliest statement makes room for a further one.
const STATEMENTS_MAX: usize = 256;
/// The bit that the bit-flip drill flips in the checksum of each block, after all checks.
const DRILL_ERROR: u64 = 1 << 20;

/// The statements that one card leaves to the cores.
#[derive(Debug, Default)]
pub(crate) struct DifferingStatements(Mutex<VecDeque<String>>);

impl DifferingStatements {
    fn texts(&self) -> MutexGuard<'_, VecDeque<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(&self, statement: &str) {
        let mut texts = self.texts();
        texts.push_front(statement.to_owned());
        texts.truncate(STATEMENTS_MAX);
    }
}

pub(crate) fn resume_scan(
    engine: &GpuEngine,
    task: &ScanTask,
    resumed: ScanProgress,
    save: &mut dyn FnMut(&ScanProgress),
    control: &Control,
) -> Result<ScannedBlocks, GpuError> {
    let statement = task.statement.text();
    if engine.differing.texts().iter().any(|text| text == statement) {
        return Err(GpuError::NoKernel);
    }
    let accelerator = GpuAccelerator::new(engine, control);
    let error = match compute::engine::resume_scan(task, resumed, &accelerator, save, control) {
        Ok(mut blocks) => {
            blocks.0.iter_mut().filter(|_| engine.bit_flip).for_each(|block| block.checksum ^= DRILL_ERROR);
            return Ok(blocks);
        }
        Err(ScanError::Stopped(error)) => error,
        // Only a difference of the card alone has no point to repeat.
        Err(ScanError::Differs(difference)) if difference.place.point.is_empty() => {
            engine.blame(difference.to_string())
        }
        Err(ScanError::Differs(difference)) => GpuError::Differs {
            device: engine.device_name().to_owned(),
            difference: difference.to_string(),
            place: Some(Box::new(difference.place)),
        },
    };
    if matches!(error, GpuError::Differs { .. }) {
        warn!(statement = %format!("{statement:.200}").escape_debug(), "{error}; please report this");
        engine.differing.add(statement);
    }
    Err(error)
}
