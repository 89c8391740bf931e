//! Compares consecutive points of a card. A card reports only the totals of a run, so these points get a run of their own.

use std::ops::Range;

use arithmetic::control::Cancelled;
use job::expressions::{Difference, point_names};
use reference::Value;

use super::{
    allowance::POINT_NS,
    running::SumsAt,
    subject::{Contrast, Contribution, Subject},
    task::ChunkBudget,
};
use crate::routine::{PointRun, PointTotals};

/// A stretch is compared whole or not at all.
const STRETCH_POINTS_MAX: u64 = 256;
/// One in this many draws puts the stretch at the start of its run, and another puts it at the end.
const END_RARITY: u64 = 4;

/// Consecutive points of one run of a batch.
#[derive(Debug)]
pub(crate) struct Stretch {
    /// The index of the run.
    pub(crate) run: usize,
    pub(crate) offsets: Range<u32>,
    budget: ChunkBudget,
}

/// The running sums that a card has before a stretch, and at its last point. Both are empty in a scan without any.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct StretchSums<'s> {
    pub(crate) before: &'s [i128],
    pub(crate) after: &'s [i128],
}

impl Subject {
    /// Returns the points to compare, if any. The batch has room for `spare_runs` further runs.
    pub(crate) fn draw_stretch(&self, runs: &[PointRun], spare_runs: usize) -> Option<Stretch> {
        let allowance = &self.comparison.allowance;
        let budget =
            self.comparison.chunk_budget(allowance, self.has_terms()).filter(|_| !runs.is_empty())?;
        let run = allowance.random_index(runs.len());
        let points = runs[run].length;
        // Lengths of every magnitude occur, so that costly points are compared too.
        let affordable = (budget.spendable_ns / POINT_NS).clamp(1, STRETCH_POINTS_MAX);
        let length = affordable >> allowance.random_below(u64::from(affordable.ilog2()) + 1);
        let length = u32::try_from(length).map_or(points, |length| length.min(points));
        let start = match allowance.random_below(END_RARITY) {
            0 => 0,
            1 => points - length,
            _ => allowance.random_index(points - length + 1),
        };
        let offsets = if spare_runs >= 2 { start..start + length } else { 0..points };
        (offsets.len() as u64 <= STRETCH_POINTS_MAX).then_some(Stretch { run, offsets, budget })
    }

    /// Compares a card's totals for the stretch, whose points are `rows`.
    pub(crate) fn compare_totals(
        &self,
        stretch: &Stretch,
        rows: &[PointRun],
        totals: &PointTotals,
        sums: StretchSums<'_>,
    ) -> Option<Difference> {
        let point =
            |row: &PointRun, offset| [row.outer.as_slice(), &[row.first + i128::from(offset)]].concat();
        let points: Vec<_> =
            rows.iter().flat_map(|row| (0..row.length).map(|offset| point(row, offset))).collect();
        let contrast = self
            .comparison
            .allowance
            .paying(1, || self.contrast_totals(&points, totals, sums, stretch.budget.point_units))?;
        let [first, last] =
            [points.first()?, points.last()?].map(|point| point_names::named(&self.scan, point));
        let point = if points.len() == 1 { first } else { format!("{first} to {last}") };
        Some(Difference {
            point,
            fast: contrast.fast,
            reference: contrast.reference,
            ..Difference::default()
        })
    }

    /// Returns the error that stops the scan.
    pub(crate) fn stop_for(&self, difference: Difference) -> Cancelled {
        self.comparison.report(difference)
    }

    fn contrast_totals(
        &self,
        points: &[Vec<i128>],
        fast: &PointTotals,
        sums: StretchSums<'_>,
        units: u64,
    ) -> Option<Contrast> {
        let own = self.own_loop();
        let mut plain = PointTotals::default();
        // With real terms, the checksum depends on which definitions are inlined.
        let mut checksum = (!self.sides.has_reals()).then_some(0);
        self.comparison.evaluate(units, |mut evaluation| {
            let mut carried = values_of(sums.before);
            for point in points {
                carried = self.sums_with_terms_at(&mut evaluation, point, carried);
                let found = match own.evaluate(&mut evaluation, self.constants(), point, &carried) {
                    Ok(found) => found,
                    Err(stop) => return Contrast::of_stop(described(fast), stop),
                };
                checksum = checksum.and_then(|sum| {
                    Some(sum + self.checksum(&mut evaluation, (point, &carried), &found, true)?)
                });
                match found.contribution {
                    Contribution::Nothing => {}
                    Contribution::Hit => plain.hits += 1,
                    Contribution::Term(Value::Integer(term)) => plain.add_term(self.scan.goal, term),
                    Contribution::Term(_) => return None,
                    Contribution::End => {
                        return Some(Contrast::new(described(fast), found.contribution.describe(own.role)));
                    }
                }
            }
            plain.checksum = checksum.unwrap_or(fast.checksum);
            plain.coverage = fast.coverage;
            if plain != *fast {
                return Some(Contrast::new(described(fast), described(&plain)));
            }
            let at = SumsAt { point: points.last()?.clone(), sums: values_of(sums.after) };
            let carried: Vec<Value> = carried.into_iter().collect::<Result<_, _>>().ok()?;
            Contrast::of_values("the running sum", &at.sums, &carried)
                .or_else(|| self.contrast_sums(&mut evaluation, &at, None))
        })
    }
}

fn values_of(sums: &[i128]) -> Vec<reference::Result<Value>> {
    sums.iter().map(|sum| Ok(Value::of(*sum))).collect()
}

fn described(totals: &PointTotals) -> String {
    let PointTotals { checksum, hits, value, .. } = totals;
    let result = value.as_ref().map_or_else(|| format!("{hits} hits"), |value| format!("the total {value}"));
    format!("{result} with the checksum {checksum:x}")
}
