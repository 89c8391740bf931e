//! Computes a chunk of points on one thread. Each routine in turn settles what it can, and exact arithmetic the rest.

use arithmetic::control::{Cancelled, Control};
use expression::Goal;

use super::{part::ScanPart, tiers::RoutineTiers};
use crate::{
    comparison::ComparedEvaluator, points::point::Untested, routine::PointRun, values::fixed::FixedValue,
};

const CHUNK_POINTS_MAX: u32 = 1 << 18;

#[derive(Clone, Copy)]
pub(super) struct ChunkScanner<'s> {
    pub(super) goal: Goal,
    pub(super) evaluator: &'s ComparedEvaluator<'s>,
    pub(super) tiers: &'s RoutineTiers,
    /// A column for each running sum, with its value at each point.
    pub(super) inputs: &'s [&'s [i128]],
    pub(super) listed_max: usize,
    pub(super) control: &'s Control,
}

impl ChunkScanner<'_> {
    /// `runs` must not have more points in all than the routines take in one chunk.
    pub(super) fn scan(self, runs: &[PointRun]) -> Result<ScanPart, Cancelled> {
        let settled = self.tiers.settle(runs, self.inputs, self.listed_max, self.evaluator)?;
        let mut part = ScanPart::default();
        let mut hits = settled.first_hits;
        let mut points = PointCursor::new(runs);
        let mut carried = Vec::new();
        for &index in &settled.set_aside {
            self.control.check()?;
            carried.clear();
            carried.extend(self.inputs.iter().map(|column| Ok(FixedValue::Word(column[index as usize]))));
            let point = points.at(index);
            let earlier_hits = part.totals.hits;
            part.add_point(
                self.goal,
                point,
                self.evaluator.evaluate(point, Untested::Filter, &mut carried),
                0,
            )?;
            if part.totals.hits > earlier_hits && earlier_hits < self.listed_max as u64 {
                hits.push(index);
            }
            if part.end.is_none() {
                continue;
            }
            if (settled.set_aside.len() as u64) < points_in(runs) {
                // The routines have also counted points after the end.
                let inputs: Vec<_> = self.inputs.iter().map(|column| &column[..index as usize]).collect();
                let before = ChunkScanner { inputs: &inputs, ..self }.scan(&first_points(runs, index))?;
                let ScanPart { end, end_checksum, end_coverage, .. } = part;
                return Ok(ScanPart { end, end_checksum, end_coverage, ..before });
            }
            break;
        }
        part.add_totals(self.goal, settled.totals);
        hits.sort_unstable();
        let mut points = PointCursor::new(runs);
        part.listed = hits.into_iter().take(self.listed_max).map(|index| points.at(index).to_vec()).collect();
        Ok(part)
    }

    /// Adds the points to `part` in order, up to the first that ends the scan.
    pub(super) fn scan_exactly(
        self,
        runs: &[PointRun],
        untested: Untested,
        part: &mut ScanPart,
    ) -> Result<(), Cancelled> {
        let listed_end = part.listed.len().saturating_add(self.listed_max);
        let mut points = PointCursor::new(runs);
        for index in 0..runs.iter().map(|run| run.length).sum() {
            self.control.check()?;
            let point = points.at(index);
            part.add_point(
                self.goal,
                point,
                self.evaluator.evaluate(point, untested, &mut Vec::new()),
                listed_end,
            )?;
            if part.end.is_some() {
                break;
            }
        }
        Ok(())
    }
}

/// Finds the points of some runs by their indices, which must ascend.
pub(super) struct PointCursor<'r> {
    /// The remaining runs, beginning with that of the point found last.
    runs: &'r [PointRun],
    /// The index of the first point of `runs`.
    start: u32,
    /// The point found last, or empty if that is not in the first of `runs`.
    point: Vec<i128>,
}

impl<'r> PointCursor<'r> {
    pub(super) fn new(runs: &'r [PointRun]) -> Self {
        Self { runs, start: 0, point: Vec::new() }
    }

    #[inline]
    pub(super) fn at(&mut self, index: u32) -> &[i128] {
        while index - self.start >= self.runs[0].length {
            self.start += self.runs[0].length;
            self.runs = &self.runs[1..];
            self.point.clear();
        }
        let run = &self.runs[0];
        if self.point.pop().is_none() {
            self.point.extend_from_slice(&run.outer);
        }
        self.point.push(run.first + i128::from(index - self.start));
        &self.point
    }
}

pub(super) fn points_in(runs: &[PointRun]) -> u64 {
    runs.iter().map(|run| u64::from(run.length)).sum()
}

/// Returns the first `count` points.
pub(super) fn first_points(runs: &[PointRun], mut count: u32) -> Vec<PointRun> {
    let shortened = runs.iter().map_while(|run| {
        let length = run.length.min(count);
        count -= length;
        (length > 0).then(|| PointRun { length, ..run.clone() })
    });
    shortened.collect()
}

pub(super) fn chunk_points_max(tiers: &RoutineTiers) -> u32 {
    tiers.sieved_points().map_or(CHUNK_POINTS_MAX, |points| *points.end())
}

/// Regroups the points into chunks of `chunk_points`.
pub(super) fn in_chunks(runs: Vec<PointRun>, chunk_points: u64) -> Vec<Vec<PointRun>> {
    let chunk_points = u32::try_from(chunk_points).unwrap_or(CHUNK_POINTS_MAX).max(1);
    let mut chunks = Vec::new();
    let mut chunk = Vec::new();
    let mut room = chunk_points;
    for mut run in runs {
        while run.length > room {
            if room > 0 {
                chunk.push(PointRun { length: room, ..run.clone() });
                run.first += i128::from(room);
                run.length -= room;
            }
            chunks.push(std::mem::take(&mut chunk));
            room = chunk_points;
        }
        room -= run.length;
        chunk.push(run);
    }
    chunks.push(chunk);
    chunks
}
