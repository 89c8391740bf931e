//! Computes a batch with running sums, in three steps on the card's [columns](super::columns).
//!
//! The CPU spot-checks the card's reports, both on the terms of the sums and on the points. If the card defers a run of
//! terms, the CPU adds up those terms. The column then lacks the sums for that run, so the points of the run are deferred too.

use std::sync::Arc;

use evaluator::{
    routine::{IntegerBounds, PointRun, Routine},
    scan::{BatchShape, BatchSum, PointRunReport, SummedBatch, SummedOnCpu, SummedReports, SumsAccelerator},
};
use rug::Integer;

use super::{
    accelerator::GpuAccelerator,
    cache::ScanKernel,
    columns::{
        COLUMN_LIMBS_MAX, COLUMN_WORDS_MAX, ColumnPlaces, PrefixRun, SUMMED_RUN_POINTS_MAX, column_value,
        value_bounds,
    },
    layout::{ColumnAccess, ColumnUse, RunForm, term_bounds},
    sizing::points_of,
};
use crate::fault::GpuError;

/// The kernels of a batch.
struct SummedKernels {
    points: Arc<ScanKernel>,
    terms: Vec<Arc<ScanKernel>>,
    /// The limbs of a value in a column.
    limbs: usize,
}

/// A batch that has its place in the card's memory.
struct OpenSums<'b> {
    card: &'b GpuAccelerator<'b>,
    batch: &'b SummedBatch<'b>,
    kernels: &'b SummedKernels,
    runs: &'b [PointRun],
    places: ColumnPlaces<'b>,
    on_cpu: &'b dyn SummedOnCpu,
}

/// Returns whether every sum fits this many limbs while `points` terms of `routine` are added to `before`.
fn fits(routine: &Routine, before: i128, points: u32, limbs: usize) -> bool {
    let terms = term_bounds(routine);
    let reach = IntegerBounds::new(terms.min * points + before, terms.max * points + before);
    value_bounds(limbs).contains(&reach)
}

impl GpuAccelerator<'_> {
    fn summed_kernels(&self, batch: &SummedBatch<'_>) -> Result<SummedKernels, GpuError> {
        let hold_all = |limbs: &usize| {
            batch.sums.iter().all(|sum| fits(sum.terms, sum.before, COLUMN_WORDS_MAX, *limbs))
        };
        let limbs = (1..=COLUMN_LIMBS_MAX).find(hold_all).ok_or(GpuError::NoKernel)?;
        let kernel =
            |routine, access| self.engine.scan_kernel(routine, &RunForm::Summed(ColumnUse { access, limbs }));
        let terms =
            batch.sums.iter().map(|sum| kernel(sum.terms, ColumnAccess::Terms)).collect::<Result<_, _>>()?;
        Ok(SummedKernels { points: kernel(batch.points, ColumnAccess::Sums)?, terms, limbs })
    }
}

impl SumsAccelerator for GpuAccelerator<'_> {
    type Error = GpuError;

    fn summed_shape(&self, batch: &SummedBatch<'_>, points: u128) -> Result<BatchShape, GpuError> {
        self.control.check()?;
        let kernels = self.summed_kernels(batch)?;
        let room = u64::from(COLUMN_WORDS_MAX) / (kernels.limbs * batch.sums.len()) as u64;
        let largest = BatchShape { run_length: SUMMED_RUN_POINTS_MAX, runs: usize::MAX, points: room };
        let shapes =
            kernels.terms.iter().chain([&kernels.points]).map(|kernel| kernel.sizing().shape(points));
        Ok(shapes.fold(largest, |shape, own| BatchShape {
            run_length: shape.run_length.min(own.run_length),
            runs: shape.runs.min(own.runs),
            points: shape.points.min(own.points),
        }))
    }

    fn run_summed(
        &self,
        batch: &SummedBatch<'_>,
        runs: &[PointRun],
        on_cpu: &dyn SummedOnCpu,
    ) -> Result<SummedReports, GpuError> {
        let kernels = &self.summed_kernels(batch)?;
        let words = |columns: usize| {
            let words = points_of(runs) * (columns * kernels.limbs) as u64;
            u32::try_from(words).map_err(|_| GpuError::NoKernel)
        };
        let starts: &Vec<u32> = &(0..batch.sums.len()).map(words).collect::<Result<_, _>>()?;
        let all_words = words(batch.sums.len())?;
        if all_words > COLUMN_WORDS_MAX {
            // Wider routines repeat a batch that was shaped for narrow ones.
            return in_halves(self, batch, runs, on_cpu);
        }
        self.engine.scan_kernels.columns.with_buffer(&self.engine.device, all_words, |buffer| {
            let places = ColumnPlaces { buffer, limbs: kernels.limbs, starts, origin: runs[0].first };
            OpenSums { card: self, batch, kernels, runs, places, on_cpu }.reports()
        })
    }

    fn count_reports(&self, runs: &[PointRun], reports: &[PointRunReport]) -> Result<(), GpuError> {
        self.count(runs, reports);
        self.check_share_so_far()
    }

    fn refusal(&self) -> GpuError {
        GpuError::NoKernel
    }
}

/// Computes a batch that is too large for the columns. A single run always fits them.
fn in_halves(
    card: &GpuAccelerator<'_>,
    batch: &SummedBatch<'_>,
    runs: &[PointRun],
    on_cpu: &dyn SummedOnCpu,
) -> Result<SummedReports, GpuError> {
    let (early, late) = runs.split_at(runs.len() / 2);
    let mut reports = card.run_summed(batch, early, on_cpu)?;
    let sums = batch
        .sums
        .iter()
        .zip(&reports.sums)
        .map(|(sum, values)| BatchSum { before: values[early.len()], ..*sum });
    let later = card.run_summed(&SummedBatch { sums: sums.collect(), points: batch.points }, late, on_cpu)?;
    for (values, later) in reports.sums.iter_mut().zip(later.sums) {
        values.extend(&later[1..]);
    }
    for (terms, later) in reports.terms.iter_mut().zip(later.terms) {
        terms.extend(later);
    }
    reports.points.extend(later.points);
    Ok(reports)
}

impl OpenSums<'_> {
    fn reports(&self) -> Result<SummedReports, GpuError> {
        let mut reports = SummedReports {
            sums: Vec::new(),
            terms: Vec::new(),
            points: vec![PointRunReport::Deferred; self.runs.len()],
        };
        let mut is_filled = vec![true; self.runs.len()];
        for sum in 0..self.batch.sums.len() {
            let (terms, values) = self.fill_column(sum, &mut is_filled)?;
            reports.terms.push(terms);
            reports.sums.push(values);
        }
        let filled: Vec<usize> = (0..self.runs.len()).filter(|index| is_filled[*index]).collect();
        if filled.is_empty() {
            return Ok(reports);
        }
        self.add_up(&filled, &reports.sums)?;

        let runs: Vec<PointRun> = filled.iter().map(|index| self.runs[*index].clone()).collect();
        let on_cpu = |run: &PointRun| {
            let index = self.runs.partition_point(|earlier| earlier.first < run.first);
            let before: Vec<i128> = reports.sums.iter().map(|values| values[index]).collect();
            self.on_cpu.points(run, &before)
        };
        let points = self.card.checked_reports(&self.kernels.points, &runs, Some(self.places), &on_cpu)?;
        for (index, report) in filled.into_iter().zip(points) {
            reports.points[index] = report;
        }
        Ok(reports)
    }

    /// Writes the terms of one sum. Returns the reports on them, and the sum at the ends of the runs. Clears `is_filled` for
    /// a run whose part of the column is of no use.
    fn fill_column(
        &self,
        sum: usize,
        is_filled: &mut [bool],
    ) -> Result<(Vec<PointRunReport>, Vec<i128>), GpuError> {
        let BatchSum { terms, offset, before } = self.batch.sums[sum];
        let moved = |run: &PointRun| {
            run.last().checked_add(offset.into())?;
            Some(PointRun { first: run.first.checked_add(offset.into())?, ..run.clone() })
        };
        let runs: Vec<PointRun> =
            self.runs.iter().map(moved).collect::<Option<_>>().ok_or(GpuError::NoKernel)?;
        let places =
            ColumnPlaces { starts: &self.places.starts[sum..=sum], origin: runs[0].first, ..self.places };
        let on_cpu = |run: &PointRun| self.on_cpu.terms(sum, run);
        let reports = self.card.checked_reports(&self.kernels.terms[sum], &runs, Some(places), &on_cpu)?;

        let mut values = vec![before];
        // The limbs were chosen for terms within the routine's bounds, which those of a deferred run may exceed.
        let mut may_overflow = false;
        for (index, (run, report)) in runs.iter().zip(&reports).enumerate() {
            let total = if let PointRunReport::Settled(totals) = report {
                is_filled[index] &=
                    !may_overflow || fits(terms, values[index], run.length, self.kernels.limbs);
                totals.value.as_ref().map_or(Some(totals.hits.into()), Integer::to_i128)
            } else {
                is_filled[index] = false;
                may_overflow = true;
                self.on_cpu.total(sum, run)?
            };
            values.push(total.and_then(|total| total.checked_add(values[index])).ok_or(GpuError::NoKernel)?);
        }
        Ok((reports, values))
    }

    /// Turns the terms of the runs with these indices into sums, which must end with the values that the host has.
    fn add_up(&self, filled: &[usize], sums: &[Vec<i128>]) -> Result<(), GpuError> {
        let ColumnPlaces { buffer, limbs, .. } = self.places;
        let mut runs = Vec::new();
        let mut expected = Vec::new();
        for index in filled {
            let run = &self.runs[*index];
            for (start, values) in self.places.of(run).zip(sums) {
                runs.push(PrefixRun { start, length: run.length, before: values[*index] });
                expected.push((run, values[*index + 1]));
            }
        }
        let engine = self.card.engine;
        let ends = engine.scan_kernels.columns.add_up(&engine.device, buffer, limbs, &runs)?;
        let wrong = expected
            .iter()
            .zip(ends.chunks(limbs))
            .find(|((_, sum), end)| column_value(*sum, limbs).ne(end.iter().copied()));
        let Some(((run, sum), end)) = wrong else { return Ok(()) };
        Err(engine.blame(format!(
            "a running sum at {} is {sum} by its reports, and has the words {end:x?} by its terms",
            run.last()
        )))
    }
}
