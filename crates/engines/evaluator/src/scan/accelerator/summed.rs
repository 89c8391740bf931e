//! Defines a batch whose points read running sums, which an [accelerator](super::Accelerator) adds up itself.

use arithmetic::control::Cancelled;

use super::{BatchShape, PointRunReport};
use crate::routine::{PointRun, Routine};

/// The part of an accelerator that adds up running sums.
pub trait SumsAccelerator {
    type Error;

    /// Prepares the routines of `batch` for about `points` points.
    ///
    /// # Errors
    /// Fails if the device does, or if it cannot run them.
    fn summed_shape(&self, batch: &SummedBatch<'_>, points: u128) -> Result<BatchShape, Self::Error>;

    /// Computes consecutive runs. They do not count as its work yet, since wider routines may repeat them.
    ///
    /// # Errors
    /// Fails if the device does, if the CPU contradicts it, or if a sum is refused or exceeds 128 bits.
    fn run_summed(
        &self,
        batch: &SummedBatch<'_>,
        runs: &[PointRun],
        on_cpu: &dyn SummedOnCpu,
    ) -> Result<SummedReports, Self::Error>;

    /// Counts the final reports on runs of points.
    ///
    /// # Errors
    /// Fails if it has left so much to the CPU that the outcome will not count as its own.
    fn count_reports(&self, runs: &[PointRun], reports: &[PointRunReport]) -> Result<(), Self::Error>;

    /// Returns the error that leaves the whole task to the CPU.
    fn refusal(&self) -> Self::Error;
}

/// The routines for consecutive runs of a scan with one variable. Each sum gains a term at each of their points.
#[derive(Debug, Clone)]
pub struct SummedBatch<'b> {
    /// It has an input for each sum.
    pub points: &'b Routine,
    pub sums: Vec<BatchSum<'b>>,
}

#[derive(Debug, Clone, Copy)]
pub struct BatchSum<'b> {
    /// A `sum` or a `count`.
    pub terms: &'b Routine,
    /// At the point n, the sum gains its term for `n + offset`.
    pub offset: i64,
    /// The sum before the first point of the batch.
    pub before: i128,
}

/// What an accelerator has found for the runs of a batch.
#[derive(Debug, Clone)]
pub struct SummedReports {
    /// For each sum, its value before each run, and then after the last.
    pub sums: Vec<Vec<i128>>,
    /// For each sum, the report on its terms in each run.
    pub terms: Vec<Vec<PointRunReport>>,
    pub points: Vec<PointRunReport>,
}

/// Computes parts of a batch on the CPU. A report is the true one, and never `Deferred`.
///
/// Each method fails only if the task is cancelled.
#[expect(clippy::missing_errors_doc, reason = "the trait says it once")]
pub trait SummedOnCpu {
    /// Returns the report on a run of terms of the sum with this index.
    fn terms(&self, sum: usize, run: &PointRun) -> Result<PointRunReport, Cancelled>;

    /// Returns the total of such a run, or `None` if that is refused or exceeds 128 bits.
    fn total(&self, sum: usize, run: &PointRun) -> Result<Option<i128>, Cancelled>;

    /// Returns the report on a run of points, before which the sums have these values.
    fn points(&self, run: &PointRun, before: &[i128]) -> Result<PointRunReport, Cancelled>;
}
