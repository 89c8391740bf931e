//! Gives runs to an accelerator, and has the CPU and the reference check its reports.

use arithmetic::control::Cancelled;

use super::{
    accelerator::{Accelerator, PointRunReport},
    chunk::{ChunkScanner, chunk_points_max, in_chunks},
    part::ScanPart,
    split::SplitRuns,
    wrapped::WrappedRows,
};
use crate::{
    comparison::StretchSums,
    routine::{PointRun, PointTotals},
};

/// An accelerator gets the next routine once it defers more than one in this many runs.
const DEFERRED_SHARE_MAX: usize = 8;
/// To list the first hits of an accelerator's run, the CPU tries these multiples of the length that should hold them.
const LISTING_MARGINS: [u64; 2] = [3, 32];

/// The points of one scan, which need no running sum.
#[derive(Clone, Copy)]
pub(super) struct Offload<'s> {
    pub(super) chunks: ChunkScanner<'s>,
    /// `Some` if the accelerator takes wrapped runs.
    pub(super) wrapped: Option<&'s WrappedRows>,
}

impl Offload<'_> {
    /// Returns the accelerator's reports. A random stretch of the points gets a run of its own in the same batch, and the
    /// reference must agree with the report on it. The batch may have `runs_max` runs. `tier` is the index of the routine.
    pub(super) fn compared_reports<A: Accelerator>(
        self,
        runs: &[PointRun],
        runs_max: usize,
        tier: &mut usize,
        accelerator: &A,
    ) -> Result<Vec<PointRunReport>, A::Error> {
        let Some(subject) = self.chunks.evaluator.subject() else {
            return self.reports(runs, tier, accelerator);
        };
        let stretch = subject.draw_stretch(runs, runs_max.saturating_sub(runs.len()));
        let split = stretch.as_ref().map(|stretch| SplitRuns::new(runs, stretch, self.wrapped));
        let reports = self.reports(split.as_ref().map_or(runs, |split| &split.runs), tier, accelerator);
        if let Some(run) = accelerator.contradicted_run() {
            // The fault may be the CPU's.
            subject.compare_many_of(|| self.scan(&run))?;
        }
        let reports = reports?;
        let Some((stretch, split)) = stretch.zip(split) else { return Ok(reports) };
        if let PointRunReport::Settled(totals) = &reports[split.stretch] {
            let run = &split.runs[split.stretch];
            let rows = self.rows_of(run);
            if let Some(difference) = subject.compare_totals(&stretch, &rows, totals, StretchSums::default())
            {
                // If the CPU differs from the reference too, its difference is reported instead.
                subject.compare_many_of(|| self.scan(run))?;
                return Err(subject.stop_for(difference).into());
            }
        }
        Ok(split.joined(self.chunks.goal, reports))
    }

    /// Returns the accelerator's reports. If it defers many runs, it gets the next routine for those and all later runs.
    fn reports<A: Accelerator>(
        self,
        runs: &[PointRun],
        tier: &mut usize,
        accelerator: &A,
    ) -> Result<Vec<PointRunReport>, A::Error> {
        let on_cpu = |run: &PointRun| self.scan(run).map(report_of);
        let routines = self.chunks.tiers.accelerated();
        let mut reports = accelerator.run(&routines[*tier], runs, &on_cpu)?;
        assert_eq!(reports.len(), runs.len(), "an accelerator reports on every run");
        while let Some(next) = routines.get(*tier + 1).filter(|next| !next.has_balls())
            && let Some(deferred) = too_many_deferred(&reports)
        {
            let again: Vec<PointRun> = deferred.iter().map(|index| runs[*index].clone()).collect();
            let wide_reports = accelerator.rerun(next, &again, &on_cpu)?;
            for (index, report) in deferred.into_iter().zip(wide_reports) {
                reports[index] = report;
            }
            *tier += 1;
        }
        Ok(reports)
    }

    /// Computes an accelerator's run on the CPU. The run may be longer than a chunk.
    pub(super) fn scan(self, run: &PointRun) -> Result<ScanPart, Cancelled> {
        let chunks = self.chunks;
        let mut part = ScanPart::default();
        for runs in in_chunks(self.rows_of(run), chunk_points_max(chunks.tiers).into()) {
            if part.end.is_none() {
                part.append(chunks.goal, chunks.scan(&runs)?, chunks.listed_max);
            }
        }
        Ok(part)
    }

    /// Returns the points of an accelerator's run as runs within their rows.
    fn rows_of(self, run: &PointRun) -> Vec<PointRun> {
        self.wrapped.map_or_else(|| vec![run.clone()], |wrapped| wrapped.rows(run))
    }
}

/// Returns the indices of the deferred runs before the first counterexample, if they call for a wider routine.
pub(super) fn too_many_deferred(reports: &[PointRunReport]) -> Option<Vec<usize>> {
    let end = reports.iter().position(|report| *report == PointRunReport::Ends).unwrap_or(reports.len());
    let deferred: Vec<usize> = (0..end).filter(|index| reports[*index] == PointRunReport::Deferred).collect();
    (deferred.len() * DEFERRED_SHARE_MAX > end).then_some(deferred)
}

/// Returns the part of a run that an accelerator has settled, with its first `wanted` hits. `scan` computes a run on the CPU.
pub(super) fn with_listed_hits(
    run: &PointRun,
    totals: PointTotals,
    wanted: u64,
    scan: impl Fn(&PointRun) -> Result<ScanPart, Cancelled>,
) -> Result<ScanPart, Cancelled> {
    let expected = u64::from(run.length).div_ceil(totals.hits) * wanted;
    let lengths = LISTING_MARGINS.map(|margin| u32::try_from(margin * expected).unwrap_or(u32::MAX));
    for length in lengths.into_iter().filter(|length| *length < run.length / 2) {
        let start = scan(&PointRun { length, ..run.clone() })?;
        if start.listed.len() as u64 >= wanted && is_settled(&start) {
            return Ok(ScanPart { totals, listed: start.listed, ..ScanPart::default() });
        }
    }
    scan(run)
}

/// Returns the true report on the run of which the CPU has computed `part`.
pub(super) fn report_of(part: ScanPart) -> PointRunReport {
    if is_settled(&part) { PointRunReport::Settled(part.totals) } else { PointRunReport::Ends }
}

fn is_settled(part: &ScanPart) -> bool {
    part.end.is_none() && part.unsettled.is_none()
}
