//! Defines what a GPU offers to a scan.

mod summed;

use arithmetic::control::Cancelled;

pub use self::summed::{BatchSum, SummedBatch, SummedOnCpu, SummedReports, SumsAccelerator};
use super::wrapped::WrappedRows;
use crate::routine::{PointRun, PointTotals, Routine};

/// A device that runs routines, and leaves the rest to the CPU.
pub trait Accelerator {
    type Error: From<Cancelled>;

    /// Returns whether all further runs of the task shall be wrapped. Only a box of several variables asks this.
    fn wrap_rows(&self, _routine: &Routine, _rows: &WrappedRows) -> bool {
        false
    }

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
        on_cpu: &dyn Fn(&PointRun) -> Result<PointRunReport, Cancelled>,
    ) -> Result<Vec<PointRunReport>, Self::Error>;

    /// Like [`Accelerator::run`], for runs that it has just deferred, with a wider routine.
    ///
    /// # Errors
    /// Fails as [`Accelerator::run`] does.
    fn rerun(
        &self,
        routine: &Routine,
        runs: &[PointRun],
        on_cpu: &dyn Fn(&PointRun) -> Result<PointRunReport, Cancelled>,
    ) -> Result<Vec<PointRunReport>, Self::Error> {
        self.run(routine, runs, on_cpu)
    }

    /// Returns its means for running sums, if it has any.
    fn for_sums(&self) -> Option<&dyn SumsAccelerator<Error = Self::Error>> {
        None
    }

    /// Returns the run on which the CPU has contradicted the device, if that is why it has failed.
    fn contradicted_run(&self) -> Option<PointRun> {
        None
    }

    /// Is called before the CPU computes points that have no routine.
    ///
    /// # Errors
    /// Fails if the outcome must be the device's own.
    fn allow_cpu(&self) -> Result<(), Self::Error> {
        Ok(())
    }

    /// Is called once, when the outcome of a task is complete.
    ///
    /// # Errors
    /// Fails if the outcome does not count as the device's own.
    fn finish(&self) -> Result<(), Self::Error> {
        Ok(())
    }
}

/// The limits on the runs for the next call of [`Accelerator::run`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BatchShape {
    pub run_length: u32,
    pub runs: usize,
    pub points: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PointRunReport {
    /// Every point is settled, and none ends the scan.
    Settled(PointTotals),
    /// The run has a counterexample. The CPU also reports this for a refused or unsettled point.
    Ends,
    /// The device cannot settle every point, and leaves the run to the CPU.
    Deferred,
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
        on_cpu: &dyn Fn(&PointRun) -> Result<PointRunReport, Cancelled>,
    ) -> Result<Vec<PointRunReport>, Cancelled> {
        runs.iter().map(on_cpu).collect()
    }
}
