//! Scans the blocks of a task whose points depend on each other, or whose terms may be fractions. Only the CPU does.
//!
//! - With integer running sums of the last variable, routines give a column of each sum, and evaluate the points.
//! - Otherwise a routine evaluates the filter alone, and exact arithmetic the points that pass it: in order if the scan
//!   carries values, and else on all threads. The checksum is that of the filter at each point where it is settled,
//!   and that of the rest at each point that passes. A sum of fractions is evidence for its own terms, so these add
//!   nothing to the checksum.

use std::{
    ops::RangeInclusive,
    time::{Duration, Instant},
};

use arithmetic::{control::Cancelled, parallel::note_helpers};
use expression::{Goal, Scan};
use job::expressions::{BlockEnd, CarriedValue, Refusal, RefusalKind, ScanTask, ScanValue, Words};
use rayon::prelude::*;
use rug::Rational;

use super::{
    accelerator::BatchShape,
    chunk::{ChunkScanner, PointCursor, first_points, points_in},
    part::ScanPart,
    running::{SumLimits, SumTerms, TermColumn},
    scanner::in_chunks,
    stage::{FilteredStage, PassingPoints, Stage},
    terms::{TermRules, TermRun},
    walk::{PointRow, PointWalk},
};
use crate::{
    expression::{
        EvalStop,
        fixed::FixedValue,
        point::{Carried, Untested},
    },
    routine::{FoldedChecksum, PointRun},
};

/// A batch has this many chunks for each thread.
const CHUNKS_PER_THREAD: usize = 2;
const FIRST_CHUNK_POINTS: u32 = 64;
/// Bounds the memory of a batch whose rows are short.
const CHUNK_RUNS_MAX: usize = 1 << 10;
/// Chunks grow while a batch takes less than this.
const BATCH_TIME: Duration = Duration::from_millis(100);

/// The filters of a scan and of its running sums, as scans of their own.
pub(super) struct ScanFilters {
    own: Option<Scan>,
    of_sums: Vec<Option<Scan>>,
}

pub(super) struct OrderedScanner<'s> {
    task: &'s ScanTask,
    scan: &'s Scan,
    stage: FilteredStage<'s>,
    sums: Vec<SumTerms<'s>>,
    terms: TermRules,
}

/// The state of a block's scan.
struct OrderedState<'p> {
    part: &'p mut ScanPart,
    listed_max: usize,
    carried: Vec<Carried>,
    /// The variables before that of the running sums, when the sums were last advanced.
    outer: Vec<i128>,
    /// The value of their own variable at which they stand.
    reached: i128,
}

/// What a thread makes of a chunk with fractions.
struct FractionChunk {
    part: ScanPart,
    values: Vec<ScanValue>,
}

impl ScanFilters {
    pub(super) fn of(scan: &Scan) -> Self {
        let sums = scan.running.iter().flat_map(|running| &running.sums);
        let own = if has_columns(scan) { None } else { scan.filter_alone() };
        Self { own, of_sums: sums.map(|sum| sum.terms.filter_alone()).collect() }
    }
}

/// Returns whether routines may read the running sums from columns.
fn has_columns(scan: &Scan) -> bool {
    let is_last = |variable| variable + 1 == scan.header.variables.len();
    let has_fitting_sums =
        scan.running.as_ref().is_some_and(|running| running.has_integer_terms() && is_last(running.variable));
    has_fitting_sums && !scan.has_fractions && scan.goal != Goal::Product
}

impl<'s> OrderedScanner<'s> {
    pub(super) fn new(task: &'s ScanTask, whole: Stage<'s>, filters: &'s ScanFilters) -> Self {
        let scan = whole.scan;
        let lead_in = task.requested.as_ref().map_or(0, |part| part.request.request().lead_in);
        let points = scan.positions().unwrap_or(u128::MAX).saturating_sub(lead_in);
        let sums = scan.running.iter().flat_map(|running| &running.sums).zip(&filters.of_sums);
        let sums = sums.map(|(sum, filter)| SumTerms {
            sum,
            stage: FilteredStage::new(whole.for_part(&sum.terms), filter.as_ref()),
            limits: SumLimits::new(scan, filters.of_sums.len(), points, task.work),
        });
        let sums = sums.collect();
        let terms = TermRules::new(scan.goal, task.agree_digits, whole.evaluator.precision_bits());
        Self { task, scan, stage: FilteredStage::new(whole, filters.own.as_ref()), sums, terms }
    }

    pub(super) fn chunk_points_max(&self) -> u32 {
        self.stage.chunk_points_max()
    }

    pub(super) fn walk(&self, positions: &RangeInclusive<u128>) -> PointWalk<'_> {
        PointWalk::new(self.scan, &self.stage.whole.evaluator, positions, self.stage.whole.rules.control)
    }

    /// Adds the remaining points of `walk` to `part`, which carries the values before them. Calls `after_batch` while
    /// points are left. `chunk_points` affects only the speed.
    pub(super) fn scan(
        &self,
        walk: &mut PointWalk<'_>,
        part: &mut ScanPart,
        listed_max: usize,
        chunk_points: &mut u32,
        after_batch: &mut dyn FnMut(&PointWalk<'_>, &ScanPart),
    ) -> Result<(), Cancelled> {
        let Some(mut state) = self.begin(walk, part, listed_max)? else { return Ok(()) };
        while state.part.end.is_none() && !self.task.sums_terms() {
            let Some(untested) = walk.row()?.map(PointRow::untested) else {
                state.part.end = walk.end.take();
                break;
            };
            let began = Instant::now();
            *chunk_points = (*chunk_points).max(FIRST_CHUNK_POINTS);
            let chunks = rayon::current_num_threads() * CHUNKS_PER_THREAD;
            let points = u64::from(*chunk_points) * chunks as u64;
            let runs = walk
                .take(BatchShape { run_length: *chunk_points, runs: CHUNK_RUNS_MAX * chunks, points }, &[])?;
            let was_full = points_in(&runs) > points / 2;
            self.batch(runs, untested, *chunk_points, &mut state)?;
            if was_full && began.elapsed() < BATCH_TIME {
                *chunk_points = (*chunk_points * 4).min(self.stage.chunk_points_max());
            }
            if let Some(position) =
                walk.position().filter(|_| state.part.end.is_none() && walk.is_between_positions())
            {
                self.store(position - 1, &mut state)?;
                after_batch(walk, state.part);
            }
        }
        if state.part.end.is_none() {
            self.store(walk.last_position(), &mut state)?;
        }
        if part.enclosure.as_ref().is_some_and(|value| !value.is_well_formed()) {
            let refusal = Refusal {
                kind: RefusalKind::Size,
                message: Words::TooLarge.of([Words::ExponentHuge.into()]),
            };
            *part = ScanPart { end: Some(BlockEnd::Refused(Vec::new(), refusal)), ..ScanPart::default() };
        }
        Ok(())
    }

    /// Returns `None` if the start of a `with` is refused, which ends `part`.
    fn begin<'p>(
        &self,
        walk: &PointWalk<'_>,
        part: &'p mut ScanPart,
        listed_max: usize,
    ) -> Result<Option<OrderedState<'p>>, Cancelled> {
        let evaluator = &self.stage.whole.evaluator;
        part.totals.coverage |= evaluator.initial_coverage();
        let decoded = |value: &CarriedValue| match value {
            CarriedValue::Value(value) => Ok(FixedValue::decoded(value, evaluator.precision_bits())),
            CarriedValue::Refused(refusal) => Err(refusal.clone()),
        };
        let mut carried: Vec<Carried> = part.carried.iter().map(decoded).collect();
        if carried.is_empty() && self.sums.is_empty() {
            match evaluator.starts() {
                Ok((starts, coverage)) => {
                    carried = starts;
                    part.totals.coverage |= coverage;
                }
                Err(EvalStop::Cancelled(cancelled)) => return Err(cancelled),
                Err(EvalStop::Refused(refusal)) => {
                    part.end = Some(BlockEnd::Refused(Vec::new(), *refusal));
                    return Ok(None);
                }
            }
        }
        carried.resize(carried.len().max(self.sums.len()), Ok(FixedValue::Word(0)));
        let first = walk.position().and_then(|position| self.scan.point_at(position).first().copied());
        if let Some(first) = first.filter(|_| walk.position() == Some(0) && self.scan.carried_count() > 0) {
            for (sum, terms) in carried.iter_mut().zip(&self.sums) {
                *sum = terms.initial(first);
            }
        }
        let reached = first.map_or(i128::MIN, |first| first.saturating_sub(1));
        Ok(Some(OrderedState { part, listed_max, carried, outer: Vec::new(), reached }))
    }

    /// Lets the part carry the values after `position`.
    fn store(&self, position: u128, state: &mut OrderedState<'_>) -> Result<(), Cancelled> {
        if self.scan.carried_count() == 0 {
            return Ok(());
        }
        if let Some(value) = self.scan.point_at(position).first() {
            self.advance_sums(&[], *value, state)?;
        }
        let encoded = |value: &Carried| match value {
            Ok(value) => CarriedValue::Value(value.encoded()),
            Err(refusal) => CarriedValue::Refused(refusal.clone()),
        };
        state.part.carried = state.carried.iter().map(encoded).collect();
        Ok(())
    }

    /// Advances the running sums to `value` of their variable. They start anew where the variables before it change.
    fn advance_sums(
        &self,
        outer: &[i128],
        value: i128,
        state: &mut OrderedState<'_>,
    ) -> Result<(), Cancelled> {
        if self.sums.is_empty() {
            return Ok(());
        }
        if state.outer != outer || value < state.reached {
            state.outer = outer.to_vec();
            state.reached = i128::MIN;
            state.carried.fill(Ok(FixedValue::Word(0)));
        }
        if value > state.reached {
            for (terms, sum) in self.sums.iter().zip(&mut state.carried) {
                terms.advance(sum, outer, &(state.reached + 1..=value))?;
            }
            state.reached = value;
        }
        Ok(())
    }

    fn batch(
        &self,
        runs: Vec<PointRun>,
        untested: Untested,
        chunk_points: u32,
        state: &mut OrderedState<'_>,
    ) -> Result<(), Cancelled> {
        if has_columns(self.scan) {
            for row in runs.chunk_by(|one, next| {
                one.outer == next.outer && one.first.checked_add(one.length.into()) == Some(next.first)
            }) {
                if state.part.end.is_none()
                    && (untested != Untested::Filter || !self.add_columns(row, state)?)
                {
                    self.add_in_order(row, self.stage.passing(row, untested)?, untested, state)?;
                }
            }
            return Ok(());
        }
        let chunks = in_chunks(runs, chunk_points.into());
        if self.sums.is_empty() && self.scan.header.recurrence.is_none() {
            let computed =
                chunks.par_iter().inspect(note_helpers()).map(|runs| self.fractions(runs, untested));
            for chunk in computed.collect::<Result<Vec<_>, _>>()? {
                if state.part.end.is_none() {
                    self.terms.combine(&mut state.part.enclosure, &chunk.values);
                    state.part.append(self.scan.goal, chunk.part, 0);
                }
            }
            return Ok(());
        }
        let passing =
            chunks.par_iter().inspect(note_helpers()).map(|runs| self.stage.passing(runs, untested));
        for (runs, passing) in chunks.iter().zip(passing.collect::<Result<Vec<_>, _>>()?) {
            if state.part.end.is_none() {
                self.add_in_order(runs, passing, untested, state)?;
            }
        }
        Ok(())
    }

    /// Adds consecutive runs of one row. Returns false, and adds nothing, unless their running sums are words.
    fn add_columns(&self, row: &[PointRun], state: &mut OrderedState<'_>) -> Result<bool, Cancelled> {
        self.advance_sums(&row[0].outer, row[0].first.saturating_sub(1), state)?;
        let word = |sum: &Carried| if let Ok(FixedValue::Word(word)) = sum { Some(*word) } else { None };
        let Some(mut sums) = state.carried.iter().map(word).collect::<Option<Vec<i128>>>() else {
            return Ok(false);
        };
        let columns = |run: &PointRun| self.sums.iter().map(|terms| terms.column(run)).collect();
        let columns: Result<Option<Vec<Vec<TermColumn>>>, _> =
            row.par_iter().inspect(note_helpers()).map(columns).collect();
        let Some(columns) = columns? else { return Ok(false) };
        let mut starts = Vec::new();
        for columns in &columns {
            let next = sums.iter().zip(columns).map(|(sum, column)| sum.checked_add(column.total)).collect();
            let Some(next) = next else { return Ok(false) };
            starts.push(std::mem::replace(&mut sums, next));
        }
        let whole = &self.stage.whole;
        let tiers = whole.tiers(row);
        let listed_max = state.listed_max.saturating_sub(state.part.listed.len());
        let scan_run = |((run, columns), starts): ((&PointRun, Vec<TermColumn>), Vec<i128>)| {
            let columns = columns.into_iter().zip(starts).map(|(column, start)| column.into_sums(start));
            let Some(columns) = columns.collect::<Option<Vec<_>>>() else { return Ok(None) };
            let inputs: Vec<&[i128]> = columns.iter().map(Vec::as_slice).collect();
            let control = whole.rules.control;
            let chunks = ChunkScanner {
                goal: self.scan.goal,
                evaluator: &whole.evaluator,
                tiers: &tiers,
                inputs: &inputs,
                listed_max,
                control,
            };
            chunks.scan(std::slice::from_ref(run)).map(Some)
        };
        let parts = row.par_iter().zip(columns).zip(starts).inspect(note_helpers()).map(scan_run);
        let Some(parts) = parts.collect::<Result<Option<Vec<ScanPart>>, Cancelled>>()? else {
            return Ok(false);
        };
        for part in parts {
            state.part.append(self.scan.goal, part, state.listed_max);
        }
        state.carried = sums.into_iter().map(|sum| Ok(FixedValue::Word(sum))).collect();
        state.reached = row[0].first + i128::from(points_in(row) - 1);
        Ok(true)
    }

    /// Evaluates the points that pass the filter one after the other, with the values that the scan carries.
    fn add_in_order(
        &self,
        runs: &[PointRun],
        passing: PassingPoints,
        untested: Untested,
        state: &mut OrderedState<'_>,
    ) -> Result<(), Cancelled> {
        let goal = self.scan.goal;
        let mut totals = passing.totals;
        let mut terms = self.terms.run();
        let mut points = passing.points.into_iter().peekable();
        let mut cursor = PointCursor::new(runs);
        let mut end = 0;
        'runs: for run in runs {
            end += run.length;
            let mut gains = self.gains(run, state)?;
            while let Some((index, open)) = points.next_if(|(index, _)| *index < end) {
                let point = cursor.at(index);
                self.add_gains(&mut gains, point[point.len() - 1], state)?;
                let result = self.stage.whole.evaluator.evaluate(point, open, &mut state.carried);
                if let Some(term) = state.part.add_point(goal, point, result, state.listed_max)? {
                    terms.add(term);
                }
                if state.part.end.is_some() {
                    totals = self.stage.totals_before(runs, index, untested)?;
                    break 'runs;
                }
            }
            self.add_gains(&mut gains, i128::MAX, state)?;
        }
        state.part.add_totals(goal, totals);
        self.terms.combine(&mut state.part.enclosure, &terms.finish());
        Ok(())
    }

    /// Advances the running sums to the start of `run`. Returns for each the terms that it gains within the run, from the
    /// last to the first.
    fn gains(
        &self,
        run: &PointRun,
        state: &mut OrderedState<'_>,
    ) -> Result<Vec<Vec<(i128, Carried)>>, Cancelled> {
        let Some(running) = &self.scan.running else { return Ok(Vec::new()) };
        if let Some(value) = run.outer.get(running.variable) {
            self.advance_sums(&run.outer[..running.variable], *value, state)?;
            return Ok(Vec::new());
        }
        self.advance_sums(&run.outer, run.first.saturating_sub(1), state)?;
        state.reached = run.first + i128::from(run.length - 1);
        let gains = |(terms, sum): (&SumTerms<'_>, &Carried)| {
            let mut gains =
                if sum.is_ok() { terms.gains(&run.outer, &(run.first..=state.reached))? } else { Vec::new() };
            gains.reverse();
            Ok(gains)
        };
        self.sums.iter().zip(&state.carried).map(gains).collect()
    }

    /// Adds the gains up to `value` of the last variable.
    fn add_gains(
        &self,
        gains: &mut [Vec<(i128, Carried)>],
        value: i128,
        state: &mut OrderedState<'_>,
    ) -> Result<(), Cancelled> {
        for ((terms, gains), sum) in self.sums.iter().zip(gains).zip(&mut state.carried) {
            while let Some((_, term)) = gains.pop_if(|(at, _)| *at <= value) {
                self.stage.whole.rules.control.check()?;
                terms.add(sum, term);
            }
        }
        Ok(())
    }

    /// Computes a chunk of a scan that carries nothing.
    fn fractions(&self, runs: &[PointRun], untested: Untested) -> Result<FractionChunk, Cancelled> {
        let whole = &self.stage.whole;
        let goal = self.scan.goal;
        let mut part = ScanPart::default();
        let mut terms = self.terms.run();
        let mut passing = PassingPoints::default();
        let mut integers = None;
        if goal == Goal::Sum && untested == Untested::Filter && self.scan.header.filter.is_none() {
            // Routines settle the terms that happen to be integers.
            let settled = whole.tiers(runs).settle(runs, &[], 0, whole.rules.control)?;
            passing.points = settled.set_aside.into_iter().map(|index| (index, Untested::Nothing)).collect();
            passing.totals.coverage = settled.totals.coverage;
            integers = settled.totals.value;
        } else {
            passing = self.stage.passing(runs, untested)?;
        }
        let mut cursor = PointCursor::new(runs);
        for (index, open) in passing.points {
            self.add_fraction(cursor.at(index), open, &mut part, &mut terms)?;
            if part.end.is_some() {
                let before = self.fractions(&first_points(runs, index), untested)?;
                return Ok(FractionChunk { part: ScanPart { end: part.end, ..before.part }, ..before });
            }
        }
        if goal == Goal::Sum {
            part.totals.checksum = 0;
        }
        part.add_totals(goal, passing.totals);
        if let Some(integers) = integers {
            terms.add(Rational::from(integers).into());
        }
        Ok(FractionChunk { part, values: terms.finish() })
    }

    #[inline]
    fn add_fraction(
        &self,
        point: &[i128],
        untested: Untested,
        part: &mut ScanPart,
        terms: &mut TermRun<'_>,
    ) -> Result<(), Cancelled> {
        let evaluator = &self.stage.whole.evaluator;
        let Some(term) = (untested == Untested::Nothing).then(|| evaluator.quick_term(point)).flatten()
        else {
            let result = evaluator.evaluate(point, untested, &mut Vec::new());
            if let Some(term) = part.add_point(self.scan.goal, point, result, 0)? {
                terms.add(term);
            }
            return Ok(());
        };
        if self.scan.goal != Goal::Sum {
            let mut checksum = FoldedChecksum::default();
            for value in point {
                checksum.absorb(value.cast_unsigned());
            }
            checksum.absorb(FixedValue::checksum_word_of(term.numerator, term.denominator));
            part.totals.checksum = part.totals.checksum.wrapping_add(checksum.0.into());
        }
        part.totals.coverage |= evaluator.body_coverage();
        terms.add_words(term);
        Ok(())
    }
}
