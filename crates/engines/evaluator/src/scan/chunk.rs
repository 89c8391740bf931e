//! Computes a chunk of points on one thread. Each routine in turn settles what it can, and exact arithmetic the rest.

use arithmetic::control::{Cancelled, Control};
use expression::Goal;
use job::expressions::{BlockEnd, Message, Point, Refusal, RefusalKind, UnsettledPoints, Words};
use wire::limits::BLOCK_VALUE_BITS_MAX;

use super::{
    part::ScanPart,
    tiers::{RoutineTiers, selected},
};
use crate::{
    expression::{
        EvalStop,
        point::{PointEvaluator, PointValue},
    },
    routine::PointRun,
};

/// A sum of fewer than 2^64 terms of this size fits a block.
const TERM_BITS_MAX: u32 = BLOCK_VALUE_BITS_MAX - 64;

#[derive(Clone, Copy)]
pub(super) struct ChunkScanner<'s> {
    pub(super) goal: Goal,
    pub(super) evaluator: &'s PointEvaluator<'s>,
    pub(super) tiers: &'s RoutineTiers,
    pub(super) listed_max: usize,
    pub(super) control: &'s Control,
}

impl ChunkScanner<'_> {
    /// The runs have at most 2^24 points together.
    pub(super) fn scan(self, runs: &[PointRun]) -> Result<ScanPart, Cancelled> {
        let mut part = ScanPart::default();
        let set_aside = &self.run_routines(runs, &mut part)?;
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

    /// Returns the points that no routine settles.
    fn run_routines(self, runs: &[PointRun], part: &mut ScanPart) -> Result<Vec<PointRun>, Cancelled> {
        let result = self.tiers.settle(runs, &[], self.listed_max, self.control)?;
        part.add_totals(self.goal, result.totals);
        part.listed.extend(selected(runs, &result.first_hits).iter().flat_map(points));
        Ok(selected(runs, &result.set_aside))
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
