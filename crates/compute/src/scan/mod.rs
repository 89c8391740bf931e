//! Scans the points of a statement.

use std::ops::RangeInclusive;

use job::expressions::{RangeAnswer, RangeTask, ScanTask, ScannedBlock};

use crate::{
    control::{Cancelled, Control},
    routine::{PointRun, Routine, Totals},
};

/// A device that runs routines, and leaves the rest to the CPU.
pub trait Accelerator {
    type Error: From<Cancelled>;

    /// Prepares `routine` for about `points` points. Returns `None` if the CPU should compute them.
    ///
    /// # Errors
    /// Fails if the device does.
    fn batch_shape(&self, routine: &Routine, points: u128) -> Result<Option<BatchShape>, Self::Error>;

    /// Returns a report for each run. `on_cpu` returns the true report of a run, which is never `Deferred`.
    ///
    /// # Errors
    /// Fails if the device does, or if the CPU contradicts it.
    fn run(
        &self,
        routine: &Routine,
        runs: &[PointRun],
        on_cpu: &dyn Fn(&PointRun) -> Result<RunReport, Cancelled>,
    ) -> Result<Vec<RunReport>, Self::Error>;
}

/// The most that the next call of [`Accelerator::run`] takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BatchShape {
    /// At most 2^20.
    pub run_length: u32,
    pub runs: usize,
    pub points: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RunReport {
    /// Every point is settled, and none ends the scan.
    Settled(Totals),
    /// The run has a counterexample, or from the CPU also a refused or unsettled point.
    Ends,
    Deferred,
}

/// The state of a task's scan, from which it can resume.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ScanProgress {
    /// The last may be incomplete.
    pub blocks: Vec<ScannedBlock>,
    /// The number of the task's positions that the blocks cover.
    pub positions: u128,
    /// The number of points that the last block has had.
    pub block_points: u64,
}

/// Computes the blocks of a task. It calls `save` wherever it could resume, and reports its progress to `control`.
///
/// # Errors
/// Fails if the task is cancelled, or the accelerator fails.
pub fn scan_task<A: Accelerator>(
    task: &ScanTask,
    resumed: ScanProgress,
    accelerator: &A,
    save: &mut dyn FnMut(&ScanProgress),
    control: &Control,
) -> Result<Vec<ScannedBlock>, A::Error> {
    let _ = (task, resumed, accelerator, save, control);
    todo!()
}

/// Computes one block of a task on the CPU. `earlier_hits` is the number of hits in the blocks before it.
///
/// # Errors
/// Returns [`Cancelled`] if the task is cancelled.
pub fn scan_block(
    task: &ScanTask,
    positions: RangeInclusive<u128>,
    earlier_hits: u64,
    control: &Control,
) -> Result<ScannedBlock, Cancelled> {
    let _ = (task, positions, earlier_hits, control);
    todo!()
}

/// Like [`scan_block`], with exact arithmetic alone. Every other way must give the same.
///
/// # Errors
/// Returns [`Cancelled`] if the task is cancelled.
pub fn scan_block_exactly(
    task: &ScanTask,
    positions: RangeInclusive<u128>,
    earlier_hits: u64,
    control: &Control,
) -> Result<ScannedBlock, Cancelled> {
    let _ = (task, positions, earlier_hits, control);
    todo!()
}

/// Returns the routines for the points at `positions`: the one that is tried first, and a wider one if that differs.
#[must_use]
pub fn routines(task: &ScanTask, positions: RangeInclusive<u128>) -> Vec<Routine> {
    let _ = (task, positions);
    todo!()
}

/// Answers a range of the answer versions 1 to 3.
///
/// # Errors
/// Fails if the task is cancelled, or the accelerator fails.
pub fn answer_range<A: Accelerator>(
    task: &RangeTask,
    accelerator: &A,
    control: &Control,
) -> Result<RangeAnswer, A::Error> {
    let _ = (task, accelerator, control);
    todo!()
}

/// Leaves everything to the CPU.
#[derive(Debug, Clone, Copy)]
pub struct CpuOnly;

impl Accelerator for CpuOnly {
    type Error = Cancelled;

    fn batch_shape(&self, _routine: &Routine, _points: u128) -> Result<Option<BatchShape>, Cancelled> {
        Ok(None)
    }

    fn run(
        &self,
        _routine: &Routine,
        runs: &[PointRun],
        on_cpu: &dyn Fn(&PointRun) -> Result<RunReport, Cancelled>,
    ) -> Result<Vec<RunReport>, Cancelled> {
        runs.iter().map(on_cpu).collect()
    }
}
