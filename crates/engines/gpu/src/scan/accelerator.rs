//! Runs the batches of one task on the GPU, has the CPU check them, and counts the GPU's share of the points.

use std::{
    sync::{
        Arc, Mutex, MutexGuard, OnceLock, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use arithmetic::control::{Cancelled, Control};
use evaluator::{
    routine::{PointRun, Routine},
    scan::{Accelerator, BatchShape, PointRunReport, SumsAccelerator, WrappedRows},
};
use wire::domain::Engine;

use super::{
    cache::ScanKernel,
    columns::ColumnPlaces,
    dispatch::{dispatch, mismatch},
    layout::RunForm,
    sizing::{DispatchMeasures, points_of},
};
use crate::{GpuEngine, fault::GpuError, gentle::Stopwatch};

/// A result is the GPU's only if it has settled this many points for each that it left to the CPU.
const SETTLED_PER_DEFERRED_MIN: u64 = 3;
/// A task goes on until this many points are deferred, whatever their share. Its first points are often unusual.
const DEFERRED_POINTS_GRACE: u64 = 1 << 16;

/// The GPU as the accelerator of one task.
#[derive(Debug)]
pub struct GpuAccelerator<'a> {
    pub(super) engine: &'a GpuEngine,
    pub(super) control: &'a Control,
    settled: AtomicU64,
    deferred: AtomicU64,
    returned: AtomicU64,
    /// The form of the next runs, once it is known.
    form: Mutex<Option<RunForm>>,
    contradicted: OnceLock<PointRun>,
}

impl<'a> GpuAccelerator<'a> {
    pub fn new(engine: &'a GpuEngine, control: &'a Control) -> Self {
        Self {
            engine,
            control,
            settled: AtomicU64::new(0),
            deferred: AtomicU64::new(0),
            returned: AtomicU64::new(0),
            form: Mutex::new(None),
            contradicted: OnceLock::new(),
        }
    }

    /// Returns the number of points that the GPU has settled, up to the end of the scan.
    pub fn settled_points(&self) -> u64 {
        self.settled.load(Ordering::Relaxed)
    }

    /// Returns the number of points that the GPU has left to the CPU.
    pub fn deferred_points(&self) -> u64 {
        self.deferred.load(Ordering::Relaxed)
    }

    /// Returns how often a piece of a run was too costly for its dispatch, and went into a later one.
    pub fn returned_pieces(&self) -> u64 {
        self.returned.load(Ordering::Relaxed)
    }

    fn form(&self) -> MutexGuard<'_, Option<RunForm>> {
        self.form.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn kernel(&self, routine: &Routine) -> Result<Arc<ScanKernel>, GpuError> {
        self.engine.admit_routine(routine)?;
        let form = self.form().clone().unwrap_or_else(|| RunForm::usual(routine));
        self.engine.scan_kernel(routine, &form)
    }

    /// The next rows are probably about as long as those of `runs`.
    fn note_rows(&self, runs: &[PointRun]) {
        let mut form = self.form();
        if !matches!(*form, Some(RunForm::Wrapped(_))) {
            *form = RunForm::of_rows(runs).or(form.take());
        }
    }

    /// Returns [`GpuError::NoKernel`] if the CPU has done too much for a ballot to name the GPU.
    fn check_share(&self) -> Result<(), GpuError> {
        let is_enough =
            self.deferred_points().saturating_mul(SETTLED_PER_DEFERRED_MIN) <= self.settled_points();
        if is_enough { Ok(()) } else { Err(GpuError::NoKernel) }
    }

    /// Like [`Self::check_share`], within a task.
    pub(super) fn check_share_so_far(&self) -> Result<(), GpuError> {
        if self.deferred_points() > DEFERRED_POINTS_GRACE { self.check_share() } else { Ok(()) }
    }

    /// Dispatches a batch, and returns its reports once the CPU has checked them.
    pub(super) fn checked_reports(
        &self,
        kernel: &ScanKernel,
        runs: &[PointRun],
        columns: Option<ColumnPlaces<'_>>,
        on_cpu: &dyn Fn(&PointRun) -> Result<PointRunReport, Cancelled>,
    ) -> Result<Vec<PointRunReport>, GpuError> {
        self.control.check()?;
        let size = kernel.sizing().size(runs);
        let start = Stopwatch::start();
        let dispatched = dispatch(&self.engine.device, kernel, runs, columns, size, Some(self.control))?;
        let elapsed = start.elapsed();
        let reports = dispatched.reports;
        kernel.sizing().record(DispatchMeasures {
            points: points_of(runs),
            elapsed,
            runs: runs.len(),
            deferred_runs: reports.iter().filter(|report| **report == PointRunReport::Deferred).count(),
            hits: reports.iter().map(hits).sum(),
            costs: dispatched.costs,
        });
        self.returned.fetch_add(dispatched.costs.returned_pieces, Ordering::Relaxed);
        let repeat =
            || Ok(dispatch(&self.engine.device, kernel, runs, columns, size, Some(self.control))?.reports);
        self.check(runs, &reports, elapsed, on_cpu, &repeat)?;
        Ok(reports)
    }

    /// Has the CPU repeat the run with the first counterexample, that with the first of rare hits, and random ones.
    /// `repeat` dispatches the batch again. A card that is right only then is faulty.
    fn check(
        &self,
        runs: &[PointRun],
        reports: &[PointRunReport],
        elapsed: Duration,
        on_cpu: &dyn Fn(&PointRun) -> Result<PointRunReport, Cancelled>,
        repeat: &dyn Fn() -> Result<Vec<PointRunReport>, GpuError>,
    ) -> Result<(), GpuError> {
        let confirm = |index: usize| {
            let found = &reports[index];
            if *found == PointRunReport::Deferred {
                return Ok(());
            }
            let expected = on_cpu(&runs[index])?;
            if *found == expected {
                return Ok(());
            }
            let difference = difference(&runs[index], found, &expected);
            if repeat()?[index] == expected {
                return Err(mismatch(&self.engine.device, difference));
            }
            self.contradicted.get_or_init(|| runs[index].clone());
            Err(self.engine.blame(difference))
        };
        let are_hits_rare = reports.iter().map(hits).sum::<u64>() <= reports.len() as u64;
        let first_hit = reports.iter().position(|report| hits(report) > 0).filter(|_| are_hits_rare);
        let end = reports.iter().position(|report| *report == PointRunReport::Ends);
        first_hit.into_iter().chain(end).try_for_each(confirm)?;
        self.engine.sampler.check(elapsed, end.unwrap_or(reports.len()), confirm)
    }

    pub(super) fn count(&self, runs: &[PointRun], reports: &[PointRunReport]) {
        for (run, report) in runs.iter().zip(reports) {
            let counter = if *report == PointRunReport::Deferred { &self.deferred } else { &self.settled };
            counter.fetch_add(run.length.into(), Ordering::Relaxed);
            if *report == PointRunReport::Ends {
                break;
            }
        }
    }
}

impl Accelerator for GpuAccelerator<'_> {
    type Error = GpuError;

    fn wrap_rows(&self, routine: &Routine, rows: &WrappedRows) -> bool {
        let wrapped = RunForm::of_box(routine, rows);
        let wraps = wrapped.is_some();
        *self.form() = wrapped.or(Some(RunForm::Long));
        wraps
    }

    fn batch_shape(&self, routine: &Routine, points: u128) -> Result<Option<BatchShape>, GpuError> {
        self.control.check()?;
        self.check_share_so_far()?;
        // `None` would mix the engines in one ballot, so the worker's CPU gets the whole task instead.
        let kernel = self.kernel(routine)?;
        let shape = kernel.sizing().shape(points);
        Ok(Some(shape))
    }

    fn run(
        &self,
        routine: &Routine,
        runs: &[PointRun],
        on_cpu: &dyn Fn(&PointRun) -> Result<PointRunReport, Cancelled>,
    ) -> Result<Vec<PointRunReport>, GpuError> {
        let kernel = self.kernel(routine)?;
        let reports = self.checked_reports(&kernel, runs, None, on_cpu)?;
        self.count(runs, &reports);
        self.note_rows(runs);
        Ok(reports)
    }

    /// The wider routine is slower, so the runs go in batches of its own pace.
    fn rerun(
        &self,
        routine: &Routine,
        runs: &[PointRun],
        on_cpu: &dyn Fn(&PointRun) -> Result<PointRunReport, Cancelled>,
    ) -> Result<Vec<PointRunReport>, GpuError> {
        self.deferred.fetch_sub(points_of(runs), Ordering::Relaxed);
        let kernel = self.kernel(routine)?;
        let mut reports = Vec::with_capacity(runs.len());
        while reports.len() < runs.len() && !reports.contains(&PointRunReport::Ends) {
            let rest = &runs[reports.len()..];
            let count = kernel.sizing().runs_in_batch(rest);
            reports.extend(self.run(routine, &rest[..count], on_cpu)?);
        }
        reports.resize(runs.len(), PointRunReport::Deferred);
        Ok(reports)
    }

    /// Work is counted only here, because nothing of a failed attempt reaches the ballot.
    fn finish(&self) -> Result<(), GpuError> {
        self.check_share()?;
        self.control.count_work(Engine::Gpu, self.settled_points());
        self.control.count_work(Engine::Cpu, self.deferred_points());
        Ok(())
    }

    fn for_sums(&self) -> Option<&dyn SumsAccelerator<Error = GpuError>> {
        Some(self)
    }

    fn contradicted_run(&self) -> Option<PointRun> {
        self.contradicted.get().cloned()
    }

    fn allow_cpu(&self) -> Result<(), GpuError> {
        Err(GpuError::NoKernel)
    }
}

impl GpuEngine {
    /// Decides whether a wrong result is the card's fault, which ends its service, or that of one statement's code.
    pub(crate) fn blame(&self, difference: String) -> GpuError {
        if self.still_computes_ranges() {
            return GpuError::Differs { device: self.device_name().to_owned(), difference, place: None };
        }
        mismatch(&self.device, difference)
    }

    /// Returns the kernel's own reports on `runs`, which the CPU has not checked. For known answers and tests.
    ///
    /// # Errors
    /// Returns [`GpuError::NoKernel`] if the routine has no kernel, and another [`GpuError`] if the device fails.
    pub fn run_routine(&self, routine: &Routine, runs: &[PointRun]) -> Result<Vec<PointRunReport>, GpuError> {
        let form = RunForm::of_rows(runs).unwrap_or_else(|| RunForm::usual(routine));
        let kernel = self.scan_kernel(routine, &form)?;
        let size = kernel.sizing().size(runs);
        Ok(dispatch(&self.device, &kernel, runs, None, size, None)?.reports)
    }

    /// Like [`GpuEngine::run_routine`], with the kernel for long rows and the long pieces that it gets late in a task.
    ///
    /// # Errors
    /// Fails as [`GpuEngine::run_routine`] does.
    pub fn run_long_pieces(
        &self,
        routine: &Routine,
        runs: &[PointRun],
    ) -> Result<Vec<PointRunReport>, GpuError> {
        self.run_in_pieces(routine, runs, u32::MAX)
    }

    /// Like [`GpuEngine::run_long_pieces`], with at most `invocation_points` for each invocation of a piece.
    pub(crate) fn run_in_pieces(
        &self,
        routine: &Routine,
        runs: &[PointRun],
        invocation_points: u32,
    ) -> Result<Vec<PointRunReport>, GpuError> {
        let kernel = self.scan_kernel(routine, &RunForm::Long)?;
        let mut size = kernel.sizing().longest(runs);
        size.invocation_points = size.invocation_points.min(invocation_points);
        Ok(dispatch(&self.device, &kernel, runs, None, size, None)?.reports)
    }

    pub(super) fn scan_kernel(&self, routine: &Routine, form: &RunForm) -> Result<Arc<ScanKernel>, GpuError> {
        self.scan_kernels.kernel(&self.device, routine, form)?.ok_or(GpuError::NoKernel)
    }
}

fn hits(report: &PointRunReport) -> u64 {
    if let PointRunReport::Settled(totals) = report { totals.hits } else { 0 }
}

fn difference(run: &PointRun, found: &PointRunReport, expected: &PointRunReport) -> String {
    let PointRun { outer, first, length } = run;
    let values = if outer.is_empty() {
        format!("the values {first} to {}", first + i128::from(length - 1))
    } else {
        format!("the {length} points from {first} after {outer:?}")
    };
    match (found, expected) {
        (PointRunReport::Ends, _) => {
            format!("it gave a counterexample among {values}, and the CPU finds none there")
        }
        (_, PointRunReport::Ends) => format!("it passed {values}, among which the CPU ends the scan"),
        _ => format!("{values} gave {found:?}, and the CPU gives {expected:?}"),
    }
}
