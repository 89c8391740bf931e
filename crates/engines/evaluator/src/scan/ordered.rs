//! Scans a task that has running sums, a `with`, or terms that may be fractions. An accelerator takes only some running sums
//! (`accelerated`). The rest of this page is about the CPU.
//!
//! Each batch takes two steps. First, routines settle as many points as they can. Then exact arithmetic evaluates the
//! rest: in order if a point needs the sums or the `with` of earlier points, and otherwise on all threads.
//!
//! A routine can read a running sum of the last variable from a *column*, which holds the sum at each point of a run.
//! Routines fill the columns of integer sums, and exact arithmetic those of [enclosed sums](Scan::has_enclosed_sums). For
//! a [real record](Scan::seeks_real_record), routines enclose every term and settle those that cannot be the record.
//!
//! Without columns, routines settle the points that read no running sum, or they evaluate only the filter.
//! [`ScanFilters::of`] chooses.
//!
//! A separate filter has a checksum at each point where it is settled, and the body adds another at each point that
//! passes. The terms of a sum of fractions add none, since the sum itself is evidence for them.

mod accelerated;

use std::{
    ops::RangeInclusive,
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

use arithmetic::{control::Cancelled, parallel::note_helpers};
use expression::{Goal, Scan};
use job::expressions::{BlockEnd, CarriedValue, Refusal, RefusalKind, ScanTask, ScanValue, Words};
use rayon::prelude::*;
use rug::Rational;

use self::accelerated::SumsAhead;
use super::{
    accelerator::{Accelerator, BatchShape},
    chunk::{ChunkScanner, PointCursor, first_points, in_chunks, points_in},
    enclosed_sums::{RowSums, SumStretch},
    history,
    lazy_sums::{LazySums, SumSources, too_many_terms},
    part::ScanPart,
    plain_sums::PlainSums,
    running::{SumLimits, SumTerms, TermColumn},
    stage::{FilteredStage, PassingPoints, Stage},
    terms::{TermRules, TermRun},
    walk::{PointRow, PointWalk},
};
use crate::{
    budget::work::EvalStop,
    choices::RunningSums,
    points::point::{Carried, PointResult, SUM_TERMS_MAX, SumsRead, UNREAD_TERM_UNITS_MAX, Untested},
    routine::{FoldedChecksum, PointRun},
    values::fixed::FixedValue,
};

/// A batch has this many chunks for each thread.
const CHUNKS_PER_THREAD: usize = 2;
/// The first chunks are short, so that few terms are computed beyond an early counterexample.
const FIRST_CHUNK_POINTS: u32 = 4;
/// To see whether a row reads its running sums, its last points are tried: one in this many, up to a limit.
const TRIED_SHARE: u64 = 8;
const TRIED_POINTS_MAX: u64 = 256;
const TRIED_POINT_UNITS: u64 = 1 << 20;
/// A row gets columns only if its sums lag behind it by at most this many terms per point of the row.
const LAG_PER_POINT_MAX: i128 = 64;
/// Bounds the memory of a batch whose rows are short.
const CHUNK_RUNS_MAX: usize = 1 << 10;
/// Chunks grow while a batch takes less than this.
const BATCH_TIME: Duration = Duration::from_millis(100);

/// The scans that are derived from a scan: its filter alone, the filters of its sums, and two rewritten forms.
pub(super) struct ScanFilters {
    own: Option<Scan>,
    of_sums: Vec<Option<Scan>>,
    dividing_by_sums: Option<Scan>,
    with_plain_sums: Option<Scan>,
}

pub(super) struct OrderedScanner<'s> {
    task: &'s ScanTask,
    scan: &'s Scan,
    stage: FilteredStage<'s>,
    sums: Vec<SumTerms<'s>>,
    plain: Option<PlainSums<'s>>,
    /// The uncarried sums at the end of the previous block. Keeping them affects only the speed.
    kept_sums: Mutex<LazySums>,
    terms: TermRules,
}

/// What a scanner has learned about its task, or computed in advance. It affects only the speed.
pub(super) struct OrderedTuning {
    pub(super) chunk_points: u32,
    /// `Some` if an accelerator takes the task.
    pub(super) ahead: Option<SumsAhead>,
}

/// The state of a block's scan.
struct OrderedState<'p> {
    part: &'p mut ScanPart,
    listed_max: usize,
    /// The variables of a `with`.
    carried: Vec<Carried>,
    sums: LazySums,
    /// See [`PlainSums::improve`].
    are_plain_sums_refused: bool,
}

/// The result of a chunk, and the values that its terms add to the enclosure of the block.
struct ComputedChunk {
    part: ScanPart,
    values: Vec<ScanValue>,
}

impl ScanFilters {
    /// Returns the derived scans that may read other tables than the original.
    pub(super) fn variants(&self) -> impl Iterator<Item = &Scan> {
        self.own.iter().chain(&self.dividing_by_sums)
    }

    pub(super) fn of(scan: &Scan) -> Self {
        let sums = scan.running.iter().flat_map(|running| &running.sums);
        let has_totals = !scan.has_fractions && scan.goal != Goal::Product;
        let is_uncarried = scan.running.as_ref().is_some_and(|running| !running.is_carried);
        let keeps_filter = has_columns(scan) || (is_uncarried && has_totals) || scan.seeks_real_record();
        let own = if keeps_filter { None } else { scan.filter_alone() };
        Self {
            dividing_by_sums: scan.dividing_by_sums().filter(|_| has_totals && own.is_none()),
            own,
            of_sums: sums.map(|sum| sum.terms.filter_alone()).collect(),
            with_plain_sums: scan.running.is_some().then(|| scan.clone().with_plain_sums()),
        }
    }
}

/// Returns whether routines may read the running sums from columns.
fn has_columns(scan: &Scan) -> bool {
    let is_last = |variable| variable + 1 == scan.header.variables.len();
    let has_fitting_sums =
        scan.running.as_ref().is_some_and(|running| running.has_integer_terms() && is_last(running.variable));
    let has_routine = (!scan.has_fractions || scan.seeks_real_record()) && scan.goal != Goal::Product;
    (has_fitting_sums && has_routine) || scan.has_enclosed_sums()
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
        let choices = whole.evaluator.answer_rules().choices;
        let plain =
            filters.with_plain_sums.as_ref().filter(|_| choices.retries_with_plain_sums).map(|plain| {
                let mut evaluator = whole.evaluator.for_part(plain);
                evaluator.set_point_units(task.plain_point_units(plain));
                PlainSums::new(scan, evaluator)
            });
        let hits_wanted = usize::try_from(task.listed_max(scan.goal, 0)).unwrap_or(usize::MAX);
        let stage = FilteredStage::new(whole, filters.own.as_ref())
            .with_unread_sums(filters.dividing_by_sums.as_ref(), hits_wanted);
        Self { task, scan, stage, sums, plain, kept_sums: Mutex::default(), terms }
    }

    fn sources(&self) -> SumSources<'_, 's> {
        let variable = self.scan.running.as_ref().map_or(0, |running| running.variable);
        let is_carried = self.scan.running.as_ref().is_some_and(|running| running.is_carried);
        SumSources { terms: &self.sums, evaluator: &self.stage.whole.evaluator, variable, is_carried }
    }

    pub(super) fn chunk_points_max(&self) -> u32 {
        self.stage.chunk_points_max()
    }

    pub(super) fn walk(&self, positions: &RangeInclusive<u128>) -> PointWalk<'_> {
        PointWalk::new(self.scan, &self.stage.whole.evaluator, positions, self.stage.whole.rules.control)
    }

    /// Adds the remaining points of `walk` to `part`, which carries the values before them. Calls `after_batch` while
    /// points are left.
    pub(super) fn scan<'w, A: Accelerator>(
        &'w self,
        walk: &mut PointWalk<'w>,
        part: &mut ScanPart,
        listed_max: usize,
        tuning: &mut OrderedTuning,
        accelerator: &A,
        after_batch: &mut dyn FnMut(&PointWalk<'_>, &ScanPart),
    ) -> Result<(), A::Error> {
        let Some(mut state) = self.begin(walk, part, listed_max)? else { return Ok(()) };
        while state.part.end.is_none() && !self.task.sums_terms() {
            let Some(untested) = walk.row()?.map(PointRow::untested) else {
                state.part.end = walk.end.take();
                break;
            };
            match &mut tuning.ahead {
                Some(ahead) => self.add_points_on(walk, ahead, accelerator, &mut state)?,
                None => self.add_points(walk, untested, &mut tuning.chunk_points, &mut state)?,
            }
            // A checkpoint cannot record that plain sums were refused, so none is written after that.
            let can_resume = walk.is_between_positions() && !state.are_plain_sums_refused;
            if let Some(position) = walk.position().filter(|_| state.part.end.is_none() && can_resume) {
                self.store(position - 1, &mut state)?;
                after_batch(walk, state.part);
            }
        }
        if state.part.end.is_none() {
            if let Some(ahead) = &mut tuning.ahead {
                self.add_terms_on(walk.last_position(), ahead, accelerator, &mut state)?;
            }
            self.store(walk.last_position(), &mut state)?;
        }
        *self.kept_sums.lock().unwrap_or_else(PoisonError::into_inner) = state.sums;
        if part.enclosure.as_ref().is_some_and(|value| !value.is_well_formed()) {
            let refusal = Refusal {
                kind: RefusalKind::Size,
                message: Words::TooLarge.of([Words::ExponentHuge.into()]),
            };
            *part = ScanPart { end: Some(BlockEnd::Refused(Vec::new(), refusal)), ..ScanPart::default() };
        }
        Ok(())
    }

    /// Adds a batch of the next points of `walk` on the CPU.
    fn add_points(
        &self,
        walk: &mut PointWalk<'_>,
        untested: Untested,
        chunk_points: &mut u32,
        state: &mut OrderedState<'_>,
    ) -> Result<(), Cancelled> {
        let began = Instant::now();
        *chunk_points = (*chunk_points).max(FIRST_CHUNK_POINTS);
        let chunks = rayon::current_num_threads() * CHUNKS_PER_THREAD;
        let points = u64::from(*chunk_points) * chunks as u64;
        let runs =
            walk.take(BatchShape { run_length: *chunk_points, runs: CHUNK_RUNS_MAX * chunks, points }, &[])?;
        let was_full = points_in(&runs) > points / 2;
        self.batch(runs, untested, *chunk_points, state)?;
        if was_full && began.elapsed() < BATCH_TIME {
            *chunk_points = (*chunk_points * 4).min(self.stage.chunk_points_max());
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
            CarriedValue::Refused(refusal) => Err(EvalStop::Refused(Box::new(refusal.clone()))),
        };
        let mut carried: Vec<Carried> = part.carried.iter().map(decoded).collect();
        if carried.is_empty() && self.sums.is_empty() {
            match evaluator.starts() {
                Ok((starts, coverage)) => {
                    carried = starts;
                    part.totals.coverage |= coverage;
                }
                Err(stop) => {
                    part.end = Some(BlockEnd::Refused(Vec::new(), stop.into_refusal()?));
                    return Ok(None);
                }
            }
        }
        let sums = self
            .first_sums(walk, if self.sums.is_empty() { Vec::new() } else { std::mem::take(&mut carried) });
        Ok(Some(OrderedState { part, listed_max, carried, sums, are_plain_sums_refused: false }))
    }

    /// Returns the running sums before the next position of `walk`. `carried` is empty if they start at 0 there.
    fn first_sums(&self, walk: &PointWalk<'_>, mut carried: Vec<Carried>) -> LazySums {
        let position = walk.position().filter(|_| !self.sums.is_empty() && self.scan.carried_count() > 0);
        let Some(first) = position.and_then(|position| self.scan.point_at(position).first().copied()) else {
            return std::mem::take(&mut self.kept_sums.lock().unwrap_or_else(PoisonError::into_inner));
        };
        if position == Some(0) {
            let lead_in_max = match self.stage.whole.evaluator.answer_rules().choices.running_sums {
                RunningSums::Lazy => SUM_TERMS_MAX.cast_signed(),
                RunningSums::Eager => history::EAGER_LEAD_IN_MAX,
            };
            let initial = |terms: &SumTerms<'_>| {
                if first.saturating_sub(terms.start()) > lead_in_max {
                    too_many_terms()
                } else {
                    Ok(FixedValue::Word(0))
                }
            };
            return LazySums::at(&[], self.sums.iter().map(initial), i128::MIN);
        }
        carried.resize(self.sums.len(), Ok(FixedValue::Word(0)));
        LazySums::at(&[], carried, first.saturating_sub(1))
    }

    /// Stores in the part the running sums, or the variables of a `with`, as they are after `position`.
    fn store(&self, position: u128, state: &mut OrderedState<'_>) -> Result<(), Cancelled> {
        if self.scan.carried_count() == 0 {
            return Ok(());
        }
        let sums = match self.scan.point_at(position).first() {
            _ if self.sums.is_empty() => Vec::new(),
            Some(value) => state.sums.values_at(self.sources(), &[], *value)?,
            None => vec![Ok(FixedValue::Word(0)); self.sums.len()],
        };
        let encoded = |value: &Carried| match value {
            Ok(value) => Ok(CarriedValue::Value(value.encoded())),
            Err(stop) => stop.clone().into_refusal().map(CarriedValue::Refused),
        };
        state.part.carried = state.carried.iter().chain(&sums).map(encoded).collect::<Result<_, _>>()?;
        Ok(())
    }

    fn batch(
        &self,
        runs: Vec<PointRun>,
        untested: Untested,
        chunk_points: u32,
        state: &mut OrderedState<'_>,
    ) -> Result<(), Cancelled> {
        if self.sums.is_empty() && self.scan.header.recurrence.is_none() {
            let chunks = in_chunks(runs, chunk_points.into());
            let computed =
                chunks.par_iter().inspect(note_helpers()).map(|runs| self.fractions(runs, untested));
            for chunk in computed.collect::<Result<Vec<_>, _>>()? {
                self.append(chunk, state);
            }
            return Ok(());
        }
        if !has_columns(self.scan) || untested != Untested::Filter {
            return self.add_chunks(runs, untested, chunk_points, state);
        }
        let is_one_row = |one: &PointRun, next: &PointRun| {
            one.outer == next.outer && one.first.checked_add(one.length.into()) == Some(next.first)
        };
        let mut without_columns = Vec::new();
        for row in runs.chunk_by(is_one_row) {
            let is_worth_columns = self.is_worth_columns(row, state)?;
            if is_worth_columns {
                self.add_chunks(std::mem::take(&mut without_columns), untested, chunk_points, state)?;
            }
            if state.part.end.is_some() {
                return Ok(());
            }
            if !is_worth_columns || !self.add_columns(row, state)? {
                without_columns.extend_from_slice(row);
            }
        }
        self.add_chunks(without_columns, untested, chunk_points, state)
    }

    /// Adds points without columns.
    fn add_chunks(
        &self,
        runs: Vec<PointRun>,
        untested: Untested,
        chunk_points: u32,
        state: &mut OrderedState<'_>,
    ) -> Result<(), Cancelled> {
        if runs.is_empty() {
            return Ok(());
        }
        let chunks = in_chunks(runs, chunk_points.into());
        let passing =
            chunks.par_iter().inspect(note_helpers()).map(|runs| self.stage.passing(runs, untested));
        for (runs, passing) in chunks.iter().zip(passing.collect::<Result<Vec<_>, _>>()?) {
            if state.part.end.is_none() {
                self.add_in_order(runs, passing, untested, None, state)?;
            }
        }
        Ok(())
    }

    /// Returns whether consecutive runs of one row should get columns: the sums lag little, and are needed at their end.
    fn is_worth_columns(&self, row: &[PointRun], state: &OrderedState<'_>) -> Result<bool, Cancelled> {
        let PointRun { outer, first, .. } = &row[0];
        let points = points_in(row);
        if state.sums.lag(self.sources(), outer, first.saturating_sub(1))
            > LAG_PER_POINT_MAX * i128::from(points)
        {
            return Ok(false);
        }
        if self.scan.carried_count() > 0 {
            return Ok(true);
        }
        for index in (0..points)
            .rev()
            .take(usize::try_from(points.div_ceil(TRIED_SHARE).min(TRIED_POINTS_MAX)).unwrap_or(1))
        {
            let point = [&outer[..], &[first + i128::from(index)]].concat();
            match self.stage.whole.evaluator.sums_read(&point, TRIED_POINT_UNITS)?.0 {
                SumsRead::All => return Ok(true),
                SumsRead::Part => return self.has_quick_terms(&point),
                SumsRead::None | SumsRead::NoneAtEnd => {}
            }
        }
        Ok(false)
    }

    fn has_quick_terms(&self, point: &[i128]) -> Result<bool, Cancelled> {
        for terms in &self.sums {
            if !terms.stage.whole.evaluator.has_quick_term(terms.sum, point, UNREAD_TERM_UNITS_MAX)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Adds consecutive runs of one row with columns. Returns false and adds nothing if the running sums are neither
    /// words nor enclosed, or if a point is refused that plain sums might answer.
    fn add_columns(&self, row: &[PointRun], state: &mut OrderedState<'_>) -> Result<bool, Cancelled> {
        let before = state.sums.values_at(self.sources(), &row[0].outer, row[0].first.saturating_sub(1))?;
        if self.scan.has_enclosed_sums() {
            return self.add_enclosed_columns(row, before, state).map(|()| true);
        }
        let word = |sum: &Carried| if let Ok(FixedValue::Word(word)) = sum { Some(*word) } else { None };
        let Some(mut sums) = before.iter().map(word).collect::<Option<Vec<i128>>>() else {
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
            if self.scan.seeks_real_record() {
                return self.record(std::slice::from_ref(run), &inputs).map(Some);
            }
            let control = whole.rules.control;
            let chunks = ChunkScanner {
                goal: self.scan.goal,
                evaluator: &whole.evaluator,
                tiers: &tiers,
                inputs: &inputs,
                listed_max,
                control,
            };
            chunks
                .scan(std::slice::from_ref(run))
                .map(|part| Some(ComputedChunk { part, values: Vec::new() }))
        };
        let parts = row.par_iter().zip(columns).zip(starts).inspect(note_helpers()).map(scan_run);
        let Some(parts) = parts.collect::<Result<Option<Vec<ComputedChunk>>, Cancelled>>()? else {
            return Ok(false);
        };
        if self.plain.is_some()
            && parts.iter().any(|chunk| matches!(chunk.part.end, Some(BlockEnd::Refused(..))))
        {
            return Ok(false);
        }
        for chunk in parts {
            self.append(chunk, state);
        }
        let last = row[0].first + i128::from(points_in(row) - 1);
        state.sums = LazySums::at(&row[0].outer, sums.into_iter().map(|sum| Ok(FixedValue::Word(sum))), last);
        Ok(true)
    }

    /// Adds a row with enclosed sums. `before` has the sums before the row.
    fn add_enclosed_columns(
        &self,
        row: &[PointRun],
        before: Vec<Carried>,
        state: &mut OrderedState<'_>,
    ) -> Result<(), Cancelled> {
        let PointRun { outer, first, .. } = &row[0];
        let mut sums =
            RowSums::new(&self.sums, before, outer, *first..=first + i128::from(points_in(row) - 1))?;
        while state.part.end.is_none()
            && let Some(stretch) = sums.next_stretch()
        {
            self.stage.whole.rules.control.check()?;
            let runs = std::slice::from_ref(&stretch.run);
            let passing = self.passing(runs, Untested::Filter, Some(&stretch), state)?;
            self.add_in_order(runs, passing, Untested::Filter, Some(&stretch), state)?;
            state.sums = stretch.sums_at(stretch.run.length - 1);
        }
        Ok(())
    }

    /// Returns the points that are left for exact arithmetic. `runs` are the first points of `stretch`, if there is one.
    fn passing(
        &self,
        runs: &[PointRun],
        untested: Untested,
        stretch: Option<&SumStretch>,
        state: &OrderedState<'_>,
    ) -> Result<PassingPoints, Cancelled> {
        let Some(columns) = stretch.and_then(|stretch| stretch.columns.as_ref()) else {
            return self.stage.passing(runs, untested);
        };
        let inputs: Vec<_> = columns.iter().map(Vec::as_slice).collect();
        self.stage.whole.unsettled(runs, &inputs, state.listed_max.saturating_sub(state.part.listed.len()))
    }

    /// Evaluates the points that pass the filter one after the other, with the values that the scan carries.
    fn add_in_order(
        &self,
        runs: &[PointRun],
        passing: PassingPoints,
        untested: Untested,
        stretch: Option<&SumStretch>,
        state: &mut OrderedState<'_>,
    ) -> Result<(), Cancelled> {
        let goal = self.scan.goal;
        let mut totals = passing.totals;
        let mut terms = self.terms.run();
        let mut points = passing.points.into_iter().peekable();
        let mut settled_hits = passing.first_hits.into_iter().peekable();
        let mut cursor = PointCursor::new(runs);
        let mut list_hits_before = |end: u32, cursor: &mut PointCursor<'_>, state: &mut OrderedState<'_>| {
            while let Some(hit) =
                settled_hits.next_if(|hit| *hit < end && state.part.listed.len() < state.listed_max)
            {
                state.part.listed.push(cursor.at(hit).to_vec());
            }
        };
        let mut end = 0;
        'runs: for run in runs {
            end += run.length;
            while let Some((index, open)) = points.next_if(|(index, _)| *index < end) {
                list_hits_before(index, &mut cursor, state);
                let point = cursor.at(index);
                if let Some(stretch) = stretch {
                    state.sums = stretch.sums_at(index);
                }
                let result = self.evaluate(point, open, run, state);
                if let Some(term) = state.part.add_point(goal, point, result, state.listed_max)? {
                    terms.add(term);
                }
                if state.part.end.is_some() {
                    totals = self.passing(&first_points(runs, index), untested, stretch, state)?.totals;
                    break 'runs;
                }
            }
            list_hits_before(end, &mut cursor, state);
        }
        state.part.add_totals(goal, totals);
        self.terms.combine(&mut state.part.enclosure, &terms.finish());
        Ok(())
    }

    /// Evaluates a point of `run` with exact arithmetic.
    fn evaluate(
        &self,
        point: &[i128],
        untested: Untested,
        run: &PointRun,
        state: &mut OrderedState<'_>,
    ) -> Result<PointResult, EvalStop> {
        let Some(running) = &self.scan.running else {
            return self.stage.whole.evaluator.evaluate(point, untested, &mut state.carried);
        };
        let horizon =
            run.outer.get(running.variable).copied().unwrap_or(run.first + i128::from(run.length - 1));
        let result = state.sums.evaluate(self.sources(), point, untested, horizon);
        match &self.plain {
            Some(plain) => plain.improve(point, untested, result, &mut state.are_plain_sums_refused),
            None => result,
        }
    }

    /// Computes a chunk of a real record. `inputs` has a column for each running sum.
    fn record(&self, runs: &[PointRun], inputs: &[&[i128]]) -> Result<ComputedChunk, Cancelled> {
        let whole = &self.stage.whole;
        let settled = whole.tiers(runs).settle(runs, inputs, 0, &whole.evaluator)?;
        let mut open = [settled.contenders.as_slice(), &settled.set_aside].concat();
        open.sort_unstable();
        let mut part = ScanPart { totals: settled.totals, ..ScanPart::default() };
        let mut terms = self.terms.run();
        let mut cursor = PointCursor::new(runs);
        for index in open {
            let point = cursor.at(index);
            let mut sums = inputs.iter().map(|column| Ok(FixedValue::Word(column[index as usize]))).collect();
            let mut result = whole.evaluator.evaluate(point, Untested::Filter, &mut sums);
            if let Ok(result) = &mut result
                && settled.set_aside.binary_search(&index).is_err()
            {
                // A routine has counted this point.
                result.checksum = 0;
            }
            if let Some(term) = part.add_point(self.scan.goal, point, result, 0)? {
                terms.add(term);
            }
            if part.end.is_some() {
                let inputs: Vec<_> = inputs.iter().map(|column| &column[..index as usize]).collect();
                let before = self.record(&first_points(runs, index), &inputs)?;
                return Ok(ComputedChunk { part: ScanPart { end: part.end, ..before.part }, ..before });
            }
        }
        Ok(ComputedChunk { part, values: terms.finish() })
    }

    fn append(&self, chunk: ComputedChunk, state: &mut OrderedState<'_>) {
        if state.part.end.is_none() {
            self.terms.combine(&mut state.part.enclosure, &chunk.values);
            state.part.append(self.scan.goal, chunk.part, state.listed_max);
        }
    }

    /// Computes a chunk of a scan that carries nothing.
    fn fractions(&self, runs: &[PointRun], untested: Untested) -> Result<ComputedChunk, Cancelled> {
        if self.scan.seeks_real_record() && untested == Untested::Filter {
            return self.record(runs, &[]);
        }
        let whole = &self.stage.whole;
        let goal = self.scan.goal;
        let mut part = ScanPart::default();
        let mut terms = self.terms.run();
        let mut passing = PassingPoints::default();
        let mut integers = None;
        if goal == Goal::Sum && untested == Untested::Filter && self.scan.header.filter.is_none() {
            // Routines settle the terms that happen to be integers.
            let settled = whole.tiers(runs).settle(runs, &[], 0, &whole.evaluator)?;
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
                return Ok(ComputedChunk { part: ScanPart { end: part.end, ..before.part }, ..before });
            }
        }
        if goal == Goal::Sum {
            part.totals.checksum = 0;
        }
        part.add_totals(goal, passing.totals);
        if let Some(integers) = integers {
            terms.add(Rational::from(integers).into());
        }
        Ok(ComputedChunk { part, values: terms.finish() })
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
