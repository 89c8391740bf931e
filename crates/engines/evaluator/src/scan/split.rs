//! Cuts a stretch out of an accelerator's run for the reference to check, and joins the reports afterwards.

use std::ops::Range;

use expression::Goal;

use super::{accelerator::PointRunReport, wrapped::WrappedRows};
use crate::{comparison::Stretch, routine::PointRun};

/// The runs of a batch, of which one is cut into up to three pieces.
pub(super) struct SplitRuns {
    pub(super) runs: Vec<PointRun>,
    /// The index of the stretch's own run.
    pub(super) stretch: usize,
    pieces: Range<usize>,
}

impl SplitRuns {
    pub(super) fn new(runs: &[PointRun], stretch: &Stretch, wrapped: Option<&WrappedRows>) -> Self {
        let run = &runs[stretch.run];
        let Range { start, end } = stretch.offsets;
        let piece = |offsets: Range<u32>| {
            let length = offsets.end - offsets.start;
            let within_row =
                || PointRun { first: run.first + i128::from(offsets.start), length, ..run.clone() };
            let piece =
                wrapped.map_or_else(|| Some(within_row()), |rows| rows.part(run, offsets.start, length));
            piece.expect("a run lies within its box")
        };
        let pieces =
            [0..start, start..end, end..run.length].into_iter().filter(|offsets| !offsets.is_empty());
        let mut split = runs.to_vec();
        split.splice(stretch.run..=stretch.run, pieces.map(piece));
        let pieces = stretch.run..stretch.run + 1 + split.len() - runs.len();
        Self { runs: split, stretch: stretch.run + usize::from(start > 0), pieces }
    }

    /// Returns a report for each of the original runs. The cut run gets that of its first unsettled piece, if any.
    pub(super) fn joined(&self, goal: Goal, mut reports: Vec<PointRunReport>) -> Vec<PointRunReport> {
        let joined = reports.drain(self.pieces.clone()).reduce(|earlier, later| match (earlier, later) {
            (PointRunReport::Settled(mut totals), PointRunReport::Settled(more)) => {
                totals.add(goal, more);
                PointRunReport::Settled(totals)
            }
            (PointRunReport::Settled(_), unsettled) | (unsettled, _) => unsettled,
        });
        reports.splice(self.pieces.start..self.pieces.start, joined);
        reports
    }
}
