//! Computes a chunk of points on one thread. Each routine in turn settles what it can, and exact arithmetic the rest.

use std::sync::atomic::{AtomicUsize, Ordering};

use arithmetic::control::{Cancelled, Control};
use expression::Goal;
use job::expressions::{BlockEnd, Message, Point, Refusal, RefusalKind, UnsettledPoints, Words};
use wire::limits::BLOCK_VALUE_BITS_MAX;

use super::part::ScanPart;
use crate::{
    expression::{
        EvalStop,
        point::{PointEvaluator, PointValue},
    },
    lanes::LaneCode,
    routine::{PointRun, Routine},
};

/// A sum of fewer than 2^64 terms of this size fits a block.
const TERM_BITS_MAX: u32 = BLOCK_VALUE_BITS_MAX - 64;
/// The narrow routine is dropped once the wide one settles more than one in this many points of a chunk.
const WIDE_SHARE_MAX: u64 = 4;

/// The routines for some bounds of the variables, the narrow one first.
#[derive(Debug, Default)]
pub(super) struct RoutineTiers {
    pub(super) routines: Vec<Routine>,
    lanes: Vec<LaneCode>,
    /// The index of the routine that the CPU tries first.
    first: AtomicUsize,
}

impl RoutineTiers {
    pub(super) fn new(routines: Vec<Routine>) -> Self {
        Self { lanes: routines.iter().map(LaneCode::new).collect(), routines, first: AtomicUsize::new(0) }
    }
}

#[derive(Clone, Copy)]
pub(super) struct ChunkScanner<'s> {
    pub(super) goal: Goal,
    pub(super) evaluator: &'s PointEvaluator<'s>,
    pub(super) tiers: &'s RoutineTiers,
    pub(super) listed_max: usize,
    pub(super) control: &'s Control,
}

impl ChunkScanner<'_> {
    /// The runs have at most 2^20 points together.
    pub(super) fn scan(self, runs: &[PointRun]) -> Result<ScanPart, Cancelled> {
        let mut part = ScanPart::default();
        let set_aside = self.run_routines(runs, &mut part)?;
        let set_aside = set_aside.as_deref().unwrap_or(runs);
        self.scan_exactly(set_aside, &mut part)?;
        if points_in(set_aside) < points_in(runs)
            && let Some(BlockEnd::Counterexample(point) | BlockEnd::Refused(point, _)) = &part.end
        {
            // The routines have also counted points after the end.
            let before = self.scan(&runs_before(runs, point))?;
            return Ok(ScanPart {
                end: part.end,
                end_checksum: part.end_checksum,
                end_coverage: part.end_coverage,
                ..before
            });
        }
        part.listed.sort_unstable();
        part.listed.truncate(self.listed_max);
        Ok(part)
    }

    /// Returns the points that no routine settles, or `None` if there is no routine.
    fn run_routines(
        self,
        runs: &[PointRun],
        part: &mut ScanPart,
    ) -> Result<Option<Vec<PointRun>>, Cancelled> {
        let mut set_aside: Option<Vec<PointRun>> = None;
        for (tier, code) in self.tiers.lanes.iter().enumerate().skip(self.tiers.first.load(Ordering::Relaxed))
        {
            let open = set_aside.as_deref().unwrap_or(runs);
            if open.is_empty() {
                break;
            }
            let result = code.run(open, self.listed_max, self.control)?;
            let settled = points_in(open) - result.set_aside.len() as u64;
            if tier > 0 && settled * WIDE_SHARE_MAX > points_in(runs) {
                self.tiers.first.store(tier, Ordering::Relaxed);
            }
            part.add_totals(self.goal, result.totals);
            part.listed.extend(selected(open, &result.first_hits).iter().flat_map(points));
            set_aside = Some(selected(open, &result.set_aside));
        }
        Ok(set_aside)
    }

    /// Adds the points to `part`, up to the first that ends the scan.
    pub(super) fn scan_exactly(self, runs: &[PointRun], part: &mut ScanPart) -> Result<(), Cancelled> {
        let listed_end = part.listed.len().saturating_add(self.listed_max);
        for point in runs.iter().flat_map(points) {
            self.control.check()?;
            let result = match self.evaluator.evaluate(&point) {
                Ok(result) => result,
                Err(EvalStop::Cancelled(cancelled)) => return Err(cancelled),
                Err(EvalStop::Refused(refusal)) => {
                    part.end = Some(BlockEnd::Refused(point, *refusal));
                    break;
                }
            };
            match result.value {
                PointValue::Boolean(false) if self.goal == Goal::Holds => {
                    part.end = Some(BlockEnd::Counterexample(point));
                    part.end_checksum = result.checksum;
                    part.end_coverage = result.coverage;
                    break;
                }
                PointValue::Boolean(true) if self.goal != Goal::Holds => {
                    part.totals.hits += 1;
                    if part.listed.len() < listed_end {
                        part.listed.push(point);
                    }
                }
                PointValue::Boolean(_) | PointValue::Filtered => {}
                PointValue::Unsettled(reason) => {
                    UnsettledPoints { count: 1, first: point, reason }.append_to(&mut part.unsettled);
                }
                PointValue::Term(term) => {
                    let factor = part.totals.value.as_ref().filter(|_| self.goal == Goal::Product);
                    if term.significant_bits() + factor.map_or(0, rug::Integer::significant_bits)
                        > TERM_BITS_MAX
                    {
                        part.end = Some(BlockEnd::Refused(point, too_large()));
                        break;
                    }
                    part.add_term(self.goal, term);
                }
            }
            part.totals.checksum = part.totals.checksum.wrapping_add(result.checksum);
            part.totals.coverage |= result.coverage;
        }
        Ok(())
    }
}

fn too_large() -> Refusal {
    Refusal { kind: RefusalKind::Size, message: Words::TooLargeTotal.of([Message::shown(TERM_BITS_MAX)]) }
}

pub(super) fn points_in(runs: &[PointRun]) -> u64 {
    runs.iter().map(|run| u64::from(run.length)).sum()
}

fn points(run: &PointRun) -> impl Iterator<Item = Point> {
    (0..run.length).map(|offset| [run.outer.as_slice(), &[run.first + i128::from(offset)]].concat())
}

/// Returns the points with these ascending indices.
fn selected(runs: &[PointRun], indices: &[u32]) -> Vec<PointRun> {
    let mut selected = Vec::new();
    let mut indices = indices.iter().peekable();
    let mut start = 0;
    for run in runs {
        let end = start + run.length;
        while let Some(index) = indices.next_if(|index| **index < end) {
            let mut length = 1;
            while indices.next_if(|next| **next == index + length && **next < end).is_some() {
                length += 1;
            }
            selected.push(PointRun {
                outer: run.outer.clone(),
                first: run.first + i128::from(index - start),
                length,
            });
        }
        start = end;
    }
    selected
}

/// Returns the points before `end`, which is one of them.
fn runs_before(runs: &[PointRun], end: &[i128]) -> Vec<PointRun> {
    let Some((last, outer)) = end.split_last() else { return Vec::new() };
    let mut before = Vec::new();
    for run in runs {
        let offset = last.checked_sub(run.first).and_then(|offset| u32::try_from(offset).ok());
        if let Some(length) = offset.filter(|offset| run.outer == outer && *offset < run.length) {
            before.extend((length > 0).then(|| PointRun { length, ..run.clone() }));
            break;
        }
        before.push(run.clone());
    }
    before
}
