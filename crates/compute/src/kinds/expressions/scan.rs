//! Computes a task that scans a range of a statement's points.

use job::{
    expressions::{ScanTask, ScannedBlocks},
    outcome::Outcome,
};
use wire::formula::Formula;

use crate::{
    control::Control,
    kinds::traits::{ComputeKind, EngineError},
    scan::{CpuOnly, ScanProgress, scan_task},
};

impl ComputeKind for ScanTask {
    fn compute(&self, _formula: Formula, control: &Control) -> Result<Outcome, EngineError> {
        let blocks = scan_task(self, ScanProgress::default(), &CpuOnly, &mut |_| (), control)?;
        Ok(Outcome::Scan(ScannedBlocks(blocks)))
    }
}
