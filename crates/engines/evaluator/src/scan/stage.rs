//! A *stage* has the exact evaluator and the routines of a scan, or of a part such as its filter.

use std::{
    ops::RangeInclusive,
    sync::{Arc, Mutex, PoisonError},
};

use arithmetic::control::{Cancelled, Control};
use expression::Scan;
use job::expressions::Coverage;

use super::{chunk::PointCursor, tiers::RoutineTiers};
use crate::{
    budget::work::EvalStop,
    comparison::ComparedEvaluator,
    points::point::{PointValue, Untested},
    routine::{BoundForm, ChecksumKind, IntegerBounds, PointRun, PointTotals, RoutineSource},
};

/// What the stages of one task have in common.
#[derive(Debug, Clone, Copy)]
pub(super) struct StageRules<'s> {
    pub(super) uses_routines: bool,
    pub(super) point_units: u64,
    pub(super) control: &'s Control,
}

pub(super) struct Stage<'s> {
    pub(super) scan: &'s Scan,
    pub(super) evaluator: ComparedEvaluator<'s>,
    pub(super) rules: StageRules<'s>,
    prepared: Mutex<PreparedTiers>,
}

#[derive(Default)]
struct PreparedTiers {
    /// The values of each variable for which `tiers` is valid.
    sides: Vec<RangeInclusive<i128>>,
    tiers: Arc<RoutineTiers>,
}

/// The points of a chunk that are left for exact arithmetic.
#[derive(Debug, Default)]
pub(super) struct PassingPoints {
    /// Their indices, ascending, each with the conditions that are still open at it.
    pub(super) points: Vec<(u32, Untested)>,
    /// The totals of the points that routines have settled. For a filter alone, these are its checksum and its coverage
    /// at the points where it is true or false.
    pub(super) totals: PointTotals,
    /// The indices of the first hits among the settled points.
    pub(super) first_hits: Vec<u32>,
}

impl<'s> Stage<'s> {
    pub(super) fn new(scan: &'s Scan, evaluator: ComparedEvaluator<'s>, rules: StageRules<'s>) -> Self {
        Self { scan, evaluator, rules, prepared: Mutex::default() }
    }

    /// Returns the stage of another scan with the same constants.
    pub(super) fn for_part(&self, scan: &'s Scan) -> Self {
        Self::new(scan, self.evaluator.for_part(scan), self.rules)
    }

    /// Returns routines that are valid for `runs`.
    pub(super) fn tiers(&self, runs: &[PointRun]) -> Arc<RoutineTiers> {
        let mut prepared = self.prepared.lock().unwrap_or_else(PoisonError::into_inner);
        let mut sides = prepared.sides.clone();
        for run in runs.iter().filter(|_| self.rules.uses_routines) {
            let last = run.first..=run.first + i128::from(run.length - 1);
            for (index, values) in run.outer.iter().map(|value| *value..=*value).chain([last]).enumerate() {
                match sides.get_mut(index) {
                    Some(side) if side.contains(values.start()) && side.contains(values.end()) => {}
                    Some(side) => {
                        *side = rounded_outwards(
                            *side.start().min(values.start()),
                            *side.end().max(values.end()),
                        );
                    }
                    None => sides.push(rounded_outwards(*values.start(), *values.end())),
                }
            }
        }
        if sides != prepared.sides {
            let variables: Vec<_> =
                sides.iter().map(|side| IntegerBounds::new(*side.start(), *side.end())).collect();
            let source = RoutineSource {
                scan: self.scan,
                constants: &self.evaluator.closed_constants(),
                rules: self.evaluator.answer_rules(),
                sides: self.evaluator.sides(),
                variables: &variables,
                inputs: self.scan.running.as_ref().map_or(0, |running| running.sums.len()),
                checksum: ChecksumKind::Folded,
                uses_gate: true,
                headers: &self.scan.headers(),
                point_units: self.rules.point_units,
                reads: &self.evaluator.tables().reads,
                packs_entries: self.evaluator.tables().task.needs_turns,
                bound_form: BoundForm::Balls,
            };
            let tiers = RoutineTiers::of(source, self.evaluator.subject());
            *prepared = PreparedTiers { sides, tiers: Arc::new(tiers) };
        }
        Arc::clone(&prepared.tiers)
    }

    /// Evaluates a [filter alone](Scan::filter_alone).
    fn passing(&self, runs: &[PointRun]) -> Result<PassingPoints, Cancelled> {
        let settled = self.tiers(runs).settle(runs, &[], usize::MAX, &self.evaluator)?;
        let mut totals = settled.totals;
        let mut points: Vec<_> =
            settled.first_hits.into_iter().map(|index| (index, Untested::Nothing)).collect();
        let mut cursor = PointCursor::new(runs);
        for index in settled.set_aside {
            match self.evaluator.evaluate(cursor.at(index), Untested::Filter, &mut Vec::new()) {
                Err(EvalStop::Cancelled(cancelled)) => return Err(cancelled),
                Ok(result) if matches!(result.value, PointValue::Boolean(_)) => {
                    totals.checksum = totals.checksum.wrapping_add(result.checksum);
                    totals.coverage |= result.coverage;
                    points.extend(
                        (result.value == PointValue::Boolean(true)).then_some((index, Untested::Nothing)),
                    );
                }
                _ => points.push((index, Untested::Filter)),
            }
        }
        points.sort_unstable_by_key(|(index, _)| *index);
        // The events of headers are dropped, since the filter alone numbers its headers differently from the whole scan.
        let coverage = Coverage(totals.coverage.0 & Coverage::FRACTION_REMAINDER.0);
        Ok(PassingPoints {
            points,
            totals: PointTotals { checksum: totals.checksum, coverage, ..PointTotals::default() },
            first_hits: Vec::new(),
        })
    }

    /// Settles the points that read no running sum. The scan must [divide by its sums](Scan::dividing_by_sums).
    fn reading_sums(&self, runs: &[PointRun], hits_wanted: usize) -> Result<PassingPoints, Cancelled> {
        let zeros = vec![0; runs.iter().map(|run| run.length as usize).sum()];
        let inputs =
            vec![zeros.as_slice(); self.scan.running.as_ref().map_or(0, |running| running.sums.len())];
        self.unsettled(runs, &inputs, hits_wanted)
    }

    /// Runs the routines, and returns the points that they leave open. `inputs` has a column for each running sum.
    pub(super) fn unsettled(
        &self,
        runs: &[PointRun],
        inputs: &[&[i128]],
        hits_wanted: usize,
    ) -> Result<PassingPoints, Cancelled> {
        let settled = self.tiers(runs).settle(runs, inputs, hits_wanted, &self.evaluator)?;
        let points = settled.set_aside.into_iter().map(|index| (index, Untested::Filter)).collect();
        Ok(PassingPoints { points, totals: settled.totals, first_hits: settled.first_hits })
    }
}

/// A stage whose filter is evaluated apart from its body, so that routines find the few points that need exact
/// arithmetic.
pub(super) struct FilteredStage<'s> {
    pub(super) whole: Stage<'s>,
    filter: Option<Stage<'s>>,
    /// Takes the place of the filter, and settles the points that read no running sum.
    without_sums: Option<Stage<'s>>,
    hits_wanted: usize,
}

impl<'s> FilteredStage<'s> {
    /// `filter` is the filter of `whole` as a scan of its own, or `None` if it is evaluated with the body.
    pub(super) fn new(whole: Stage<'s>, filter: Option<&'s Scan>) -> Self {
        Self {
            filter: filter.map(|filter| whole.for_part(filter)),
            whole,
            without_sums: None,
            hits_wanted: 0,
        }
    }

    /// Lets routines settle the points that read no running sum, and name up to `hits_wanted` hits of each chunk. `dividing`
    /// is the scan that [divides by its sums](Scan::dividing_by_sums).
    pub(super) fn with_unread_sums(self, dividing: Option<&'s Scan>, hits_wanted: usize) -> Self {
        Self { without_sums: dividing.map(|scan| self.whole.for_part(scan)), hits_wanted, ..self }
    }

    /// Returns the most points that a chunk should have.
    pub(super) fn chunk_points_max(&self) -> u32 {
        const GATED: u32 = 1 << 22;
        const UNGATED: u32 = 1 << 16;
        let is_plain_record = self.whole.scan.seeks_real_record() && self.whole.scan.running.is_none();
        let sieved = self.filter.as_ref().or(is_plain_record.then_some(&self.whole));
        if sieved.is_some_and(|stage| stage.scan.gate().is_some()) { GATED } else { UNGATED }
    }

    /// Returns the points that need exact arithmetic. `untested` is what the walk has left open for all of `runs`.
    pub(super) fn passing(&self, runs: &[PointRun], untested: Untested) -> Result<PassingPoints, Cancelled> {
        if let Some(filter) = self.filter.as_ref().filter(|_| untested == Untested::Filter) {
            return filter.passing(runs);
        }
        if let Some(stage) = self.without_sums.as_ref().filter(|_| untested == Untested::Filter) {
            return stage.reading_sums(runs, self.hits_wanted);
        }
        let is_unconditional = untested == Untested::Filter && self.whole.scan.header.filter.is_none();
        let untested =
            if is_unconditional && self.whole.scan.has_fractions { Untested::Nothing } else { untested };
        let points = (0..runs.iter().map(|run| run.length).sum()).map(|index| (index, untested)).collect();
        Ok(PassingPoints { points, ..PassingPoints::default() })
    }
}

/// Widens a range to powers of two, so that many tasks share a routine. A positive range stays positive.
pub(super) fn rounded_outwards(first: i128, last: i128) -> RangeInclusive<i128> {
    let all_ones = |value: i128| if value > 0 { i128::MAX >> (value.leading_zeros() - 1) } else { 0 };
    let first = if first < 0 { !all_ones(!first) } else { first.min(1) };
    first..=all_ones(last)
}
