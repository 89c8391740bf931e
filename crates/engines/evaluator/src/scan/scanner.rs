//! Takes the points of a block in batches, and spreads each over the threads or hands it to an accelerator. Parts are
//! merged in order, so neither the size of a batch nor the number of threads changes the result.

use std::{
    collections::VecDeque,
    ops::RangeInclusive,
    sync::atomic::{AtomicUsize, Ordering},
    time::{Duration, Instant},
};

use arithmetic::{
    control::{Cancelled, Control},
    parallel::note_helpers,
};
use expression::{Goal, NamedHeader, Scan};
use rayon::prelude::*;
use rug::Integer;

use super::{
    accelerator::{Accelerator, BatchShape, PointRunReport},
    chunk::{ChunkScanner, chunk_points_max, in_chunks, points_in},
    offload::{Offload, with_listed_hits},
    part::ScanPart,
    stage::rounded_outwards,
    tiers::RoutineTiers,
    walk::{PointRow, PointWalk},
    wrapped::WrappedRows,
};
use crate::{
    comparison::ComparedEvaluator,
    points::point::{PointSetup, Untested},
    routine::{BoundForm, IntegerBounds, PointRun, PointTotals, RoutineSource},
};

/// A batch on the CPU has this many chunks for each thread, so that the threads end together.
const CHUNKS_PER_THREAD: u32 = 4;
/// The first chunks are short, so a statement that fails at once is answered at once.
const FIRST_CHUNK_POINTS: u32 = 8;
/// A routine is hardly faster for fewer points than this.
const LANE_CHUNK_POINTS_MIN: u32 = 128;
/// A short batch is not split into smaller chunks than this, since a loop ends each chunk with mostly idle lanes.
const SPLIT_POINTS_MIN: u32 = 1 << 12;
/// Bounds the memory of a batch whose rows are short.
const CHUNK_RUNS_MAX: usize = 1 << 10;
/// Chunks grow while a batch takes less than this.
const BATCH_TIME: Duration = Duration::from_millis(100);

/// The batch for points below an unsettled or refused guard, which only exact arithmetic evaluates.
const DOUBTFUL_BATCH: BatchShape = BatchShape { run_length: 1 << 10, runs: 1 << 10, points: 1 << 10 };

/// Scans the blocks of one task.
pub(super) struct BlockScanner<'s> {
    scan: &'s Scan,
    evaluator: ComparedEvaluator<'s>,
    /// The headers whose coverage is recorded.
    headers: Vec<NamedHeader<'s>>,
    point_units: u64,
    positions: RangeInclusive<u128>,
    control: &'s Control,
}

/// What a scanner has learned about its task. It affects only the speed.
#[derive(Debug)]
pub(super) struct ScanTuning {
    uses_routines: bool,
    /// The values of each variable for which `tiers` is valid. Empty before the first batch.
    sides: Vec<RangeInclusive<i128>>,
    tiers: RoutineTiers,
    /// The index of the routine that the accelerator gets.
    accelerated: usize,
    chunk_points: u32,
    /// The positions of the task's blocks after the current one.
    pub(super) later_blocks: Vec<RangeInclusive<u128>>,
    /// The next blocks, if an accelerator has run them together with an earlier one.
    ahead: VecDeque<AcceleratedBatch>,
    /// `Some` once the accelerator takes wrapped runs.
    wrapped: Option<WrappedRows>,
}

/// The runs that a walk gives for `shape`, and an accelerator's reports on them.
#[derive(Debug)]
struct AcceleratedBatch {
    shape: BatchShape,
    runs: Vec<PointRun>,
    reports: Vec<PointRunReport>,
}

impl ScanTuning {
    pub(super) fn new(uses_routines: bool) -> Self {
        Self {
            uses_routines,
            sides: Vec::new(),
            tiers: RoutineTiers::default(),
            accelerated: 0,
            chunk_points: FIRST_CHUNK_POINTS,
            later_blocks: Vec::new(),
            ahead: VecDeque::new(),
            wrapped: None,
        }
    }

    /// Offers wrapped runs to the accelerator, unless it has already run later blocks.
    fn offer_rows(&mut self, scan: &Scan, accelerator: &impl Accelerator) {
        if self.wrapped.is_none()
            && self.ahead.is_empty()
            && let Some(routine) = self.tiers.accelerated().get(self.accelerated)
        {
            self.wrapped = WrappedRows::of(scan).filter(|rows| accelerator.wrap_rows(routine, rows));
        }
    }

    /// Sizes the chunks of the next batch by the time of the last.
    fn pace(&mut self, elapsed: Duration, was_full: bool) {
        let least = if self.tiers.routines.is_empty() { FIRST_CHUNK_POINTS } else { LANE_CHUNK_POINTS_MIN };
        if was_full && (elapsed < BATCH_TIME || self.chunk_points < least) {
            let sieved = self.tiers.sieved_points();
            // Each chunk pays for the start of its sieve, so few of them should be short.
            let growth = if sieved.is_some() && 32 * elapsed < BATCH_TIME { 32 } else { 4 };
            self.chunk_points = (self.chunk_points * growth).min(chunk_points_max(&self.tiers));
        } else if elapsed > 4 * BATCH_TIME && self.chunk_points >= 2 * least {
            self.chunk_points /= 2;
        }
    }
}

/// A part of a batch, which one thread finishes.
enum BatchPiece<'r> {
    Settled(PointTotals),
    Open(&'r [PointRun]),
    /// A run that an accelerator has left to the CPU. It may be wrapped.
    Returned(&'r PointRun),
    /// A run that an accelerator has settled. The CPU must still find its first `wanted` hits.
    Unlisted {
        run: &'r PointRun,
        totals: PointTotals,
        wanted: u64,
    },
}

impl<'s> BlockScanner<'s> {
    /// `positions` are those of the whole task.
    pub(super) fn new(
        scan: &'s Scan,
        positions: RangeInclusive<u128>,
        setup: PointSetup<'s>,
        evaluator: ComparedEvaluator<'s>,
    ) -> Self {
        let PointSetup { rules, point_units, control, .. } = setup;
        let headers = if rules.choices.has_notes { scan.headers() } else { Vec::new() };
        Self { scan, evaluator, headers, point_units, positions, control }
    }

    pub(super) fn walk(&self, positions: &RangeInclusive<u128>) -> PointWalk<'_> {
        PointWalk::new(self.scan, &self.evaluator, positions, self.control)
    }

    /// Adds the remaining points of `walk` to `part`. Calls `after_batch` while points are left.
    pub(super) fn scan<'w, A: Accelerator>(
        &'w self,
        walk: &mut PointWalk<'w>,
        part: &mut ScanPart,
        listed_max: usize,
        tuning: &mut ScanTuning,
        accelerator: &A,
        after_batch: &mut dyn FnMut(&PointWalk<'_>, &ScanPart),
    ) -> Result<(), A::Error> {
        part.totals.coverage |= self.evaluator.initial_coverage();
        while part.end.is_none() {
            let Some(row) = walk.row()? else {
                part.end = walk.end.take();
                break;
            };
            if row.is_doubtful {
                accelerator.allow_cpu()?;
                let runs = walk.take(DOUBTFUL_BATCH, &[])?;
                let chunks = self.chunk_scanner(tuning, listed_max.saturating_sub(part.listed.len()));
                chunks.scan_exactly(&runs, Untested::GuardsAndFilter, part)?;
                continue;
            }
            self.prepare(row, tuning);
            tuning.offer_rows(self.scan, accelerator);
            let shape = match tuning.tiers.accelerated().get(tuning.accelerated) {
                Some(routine) => accelerator.batch_shape(routine, self.estimated_points(&tuning.sides))?,
                None => accelerator.allow_cpu().map(|()| None)?,
            };
            // If the accelerator has run this block in advance, its reports are used even if it takes no further batch.
            match shape.or(tuning.ahead.front().map(|batch| batch.shape)) {
                Some(shape) => {
                    let batch = self.next_accelerated(walk, shape, tuning, accelerator)?;
                    self.add_reports(&batch.runs, batch.reports, part, listed_max, tuning)?;
                }
                None => self.batch_on_cpu(walk, part, listed_max, tuning)?,
            }
            if part.end.is_none()
                && let Some(position) = walk.position()
            {
                report_progress(&self.positions, position, self.control);
                after_batch(walk, part);
            }
        }
        Ok(())
    }

    /// Estimates the points of the task, as if every row were as long as the longest.
    fn estimated_points(&self, sides: &[RangeInclusive<i128>]) -> u128 {
        let positions = (self.positions.end() - self.positions.start()).saturating_add(1);
        let lengths =
            sides[self.scan.box_sides.len()..].iter().map(|side| side.end().abs_diff(*side.start()).max(1));
        lengths.fold(positions, u128::saturating_mul)
    }

    /// Makes sure that the routines of `tuning` are valid for `row`.
    fn prepare(&self, row: &PointRow, tuning: &mut ScanTuning) {
        let sides = self.sides_with(row, &tuning.sides);
        if sides != tuning.sides {
            tuning.tiers = if tuning.uses_routines { self.tiers(&sides) } else { RoutineTiers::default() };
            tuning.tiers.allow_forks();
            tuning.accelerated = tuning.accelerated.min(tuning.tiers.accelerated().len().saturating_sub(1));
            tuning.sides = sides;
        }
    }

    /// Returns sides that hold `row`, the `earlier` sides, and the task's part of the box.
    pub(super) fn sides_with(
        &self,
        row: &PointRow,
        earlier: &[RangeInclusive<i128>],
    ) -> Vec<RangeInclusive<i128>> {
        let mut known = earlier.to_vec();
        if known.is_empty() {
            known.clone_from(&self.scan.box_sides);
            if let Some(leading) = known.first_mut() {
                *leading = self.scan.point_at(*self.positions.start())[0]
                    ..=self.scan.point_at(*self.positions.end())[0];
            }
        }
        let widened = row.sides().enumerate().map(|(index, side)| {
            let other = known.get(index).unwrap_or(&side);
            rounded_outwards(*side.start().min(other.start()), *side.end().max(other.end()))
        });
        widened.collect()
    }

    pub(super) fn tiers(&self, sides: &[RangeInclusive<i128>]) -> RoutineTiers {
        let variables: Vec<IntegerBounds> =
            sides.iter().map(|side| IntegerBounds::new(*side.start(), *side.end())).collect();
        let rules = self.evaluator.answer_rules();
        let source = RoutineSource {
            scan: self.scan,
            constants: &self.evaluator.closed_constants(),
            rules,
            sides: self.evaluator.sides(),
            variables: &variables,
            inputs: 0,
            checksum: rules.choices.checksum,
            uses_gate: rules.choices.uses_gate,
            headers: &self.headers,
            point_units: self.point_units,
            reads: &self.evaluator.tables().reads,
            packs_entries: false,
            bound_form: BoundForm::Balls,
        };
        RoutineTiers::of(source, self.evaluator.subject())
    }

    fn chunk_scanner<'t>(&'t self, tuning: &'t ScanTuning, listed_max: usize) -> ChunkScanner<'t> {
        ChunkScanner {
            goal: self.scan.goal,
            evaluator: &self.evaluator,
            tiers: &tuning.tiers,
            inputs: &[],
            listed_max,
            control: self.control,
        }
    }

    fn offload<'t>(&'t self, tuning: &'t ScanTuning, listed_max: usize) -> Offload<'t> {
        Offload { chunks: self.chunk_scanner(tuning, listed_max), wrapped: tuning.wrapped.as_ref() }
    }

    fn batch_on_cpu(
        &self,
        walk: &mut PointWalk<'_>,
        part: &mut ScanPart,
        listed_max: usize,
        tuning: &mut ScanTuning,
    ) -> Result<(), Cancelled> {
        let began = Instant::now();
        let chunks = rayon::current_num_threads() * CHUNKS_PER_THREAD as usize;
        let points = u64::from(tuning.chunk_points) * chunks as u64;
        let shape = BatchShape { run_length: tuning.chunk_points, runs: CHUNK_RUNS_MAX * chunks, points };
        let runs = walk.take(shape, &tuning.sides)?;
        let taken = points_in(&runs);
        if self.scan.goal == Goal::Product {
            // Where a product grows too large depends on all earlier terms.
            self.chunk_scanner(tuning, 0).scan_exactly(&runs, Untested::Filter, part)?;
        } else {
            let split_min = tuning.tiers.sieved_points().map_or(SPLIT_POINTS_MIN, |points| *points.start());
            let unsplit = tuning.chunk_points.min(split_min);
            let chunks = in_chunks(runs, taken.div_ceil(chunks as u64).max(unsplit.into()));
            let pieces = chunks.iter().map(|runs| BatchPiece::Open(runs)).collect();
            self.add_pieces(pieces, part, listed_max, tuning)?;
        }
        tuning.pace(began.elapsed(), taken > points / 2);
        Ok(())
    }

    /// Takes the next runs of `walk` for an accelerator.
    fn take_runs<'w>(
        &'w self,
        walk: &mut PointWalk<'w>,
        shape: BatchShape,
        tuning: &ScanTuning,
    ) -> Result<Vec<PointRun>, Cancelled> {
        let Some(mut position) = walk.position().filter(|_| tuning.wrapped.is_some()) else {
            let runs = walk.take(shape, &tuning.sides)?;
            return Ok(match tuning.tiers.accelerated().first() {
                Some(routine) => routine.in_stretches(runs),
                None => runs,
            });
        };
        let last = walk.last_position().min(position.saturating_add(shape.points.saturating_sub(1).into()));
        let mut runs = Vec::new();
        while position <= last && runs.len() < shape.runs.max(1) {
            let left = u32::try_from(last - position + 1).unwrap_or(u32::MAX);
            let length = left.min(shape.run_length.max(1));
            let mut outer = self.scan.point_at(position);
            let first = outer.pop().expect("a box with rows has sides");
            runs.push(PointRun { outer, first, length });
            // A box has fewer than 2^128 positions.
            position += u128::from(length);
        }
        *walk = self.walk(&(position..=walk.last_position()));
        Ok(runs)
    }

    /// Takes the next batch of `walk`. A call of an accelerator has a fixed cost, so it also gets the later blocks of a
    /// box that fit `shape`.
    fn next_accelerated<'w, A: Accelerator>(
        &'w self,
        walk: &mut PointWalk<'w>,
        shape: BatchShape,
        tuning: &mut ScanTuning,
        accelerator: &A,
    ) -> Result<AcceleratedBatch, A::Error> {
        if let Some(batch) = tuning.ahead.pop_front() {
            assert_eq!(
                self.take_runs(walk, batch.shape, tuning)?,
                batch.runs,
                "a block has the same runs in each walk"
            );
            return Ok(batch);
        }
        let mut runs = self.take_runs(walk, shape, tuning)?;
        let own_runs = runs.len();
        let mut ahead = VecDeque::new();
        let may_look_ahead = walk.position().is_none() && walk.is_box();
        for positions in tuning.later_blocks.iter().filter(|_| may_look_ahead) {
            let points = shape.points.saturating_sub(points_in(&runs));
            let shape = BatchShape { points, runs: shape.runs.saturating_sub(runs.len()), ..shape };
            if shape.runs == 0 || positions.end() - positions.start() >= u128::from(points) {
                break;
            }
            let mut later = self.walk(positions);
            let later_runs = self.take_runs(&mut later, shape, tuning)?;
            if later.position().is_some() {
                break;
            }
            runs.extend_from_slice(&later_runs);
            ahead.push_back(AcceleratedBatch { shape, runs: later_runs, reports: Vec::new() });
        }
        let mut tier = tuning.accelerated;
        let mut reports =
            self.offload(tuning, 0).compared_reports(&runs, shape.runs, &mut tier, accelerator)?;
        tuning.accelerated = tier;
        for batch in ahead.iter_mut().rev() {
            batch.reports = reports.split_off(reports.len() - batch.runs.len());
        }
        tuning.ahead = ahead;
        runs.truncate(own_runs);
        Ok(AcceleratedBatch { shape, runs, reports })
    }

    /// Runs the routines again on the part of `run` that belongs to the task, to compare them with the reference.
    pub(super) fn repeat(&self, run: &PointRun) -> Result<(), Cancelled> {
        let start = [run.outer.as_slice(), &[run.first]].concat();
        let position = self.scan.position_of(&start).filter(|position| self.positions.contains(position));
        let Some(position) = position else { return Ok(()) };
        let mut walk = self.walk(&(position..=*self.positions.end()));
        while let Some(row) = walk.row()? {
            let distance = row.distance_to(&start).filter(|_| !row.is_doubtful);
            let tiers = (distance == Some(0)).then(|| self.tiers(&self.sides_with(row, &[])));
            if walk.position() != Some(position) {
                break;
            }
            let run_length = match &tiers {
                Some(tiers) => run.length.min(chunk_points_max(tiers)),
                None => distance.unwrap_or(u32::MAX),
            };
            let taken = walk.take(BatchShape { run_length, runs: 1, points: run_length.into() }, &[])?;
            if let (Some(tiers), [run]) = (tiers, &taken[..]) {
                return tiers.run_each(run, &self.evaluator);
            }
        }
        Ok(())
    }

    /// Adds what an accelerator has settled. The CPU computes the other runs, and finds the hits that must be listed.
    fn add_reports(
        &self,
        runs: &[PointRun],
        reports: Vec<PointRunReport>,
        part: &mut ScanPart,
        listed_max: usize,
        tuning: &ScanTuning,
    ) -> Result<(), Cancelled> {
        let mut hits_wanted = listed_max.saturating_sub(part.listed.len()) as u64;
        let pieces = runs.iter().zip(reports).map(|(run, report)| match report {
            PointRunReport::Settled(totals) if totals.hits == 0 || hits_wanted == 0 => {
                BatchPiece::Settled(totals)
            }
            PointRunReport::Settled(totals) => {
                let wanted = hits_wanted.min(totals.hits);
                hits_wanted -= wanted;
                BatchPiece::Unlisted { run, totals, wanted }
            }
            PointRunReport::Ends | PointRunReport::Deferred => BatchPiece::Returned(run),
        });
        self.add_pieces(pieces.collect(), part, listed_max, tuning)
    }

    fn add_pieces(
        &self,
        pieces: Vec<BatchPiece<'_>>,
        part: &mut ScanPart,
        listed_max: usize,
        tuning: &ScanTuning,
    ) -> Result<(), Cancelled> {
        let offload = self.offload(tuning, listed_max.saturating_sub(part.listed.len()));
        let first_end = AtomicUsize::new(usize::MAX);
        let noted = |index, scanned: Result<ScanPart, Cancelled>| {
            scanned.inspect(|computed| {
                if computed.end.is_some() {
                    first_end.fetch_min(index, Ordering::Relaxed);
                }
            })
        };
        let compute = |(index, piece)| match piece {
            BatchPiece::Settled(totals) => Ok(ScanPart { totals, ..ScanPart::default() }),
            // An earlier piece has ended the scan.
            _ if index > first_end.load(Ordering::Relaxed) => Ok(ScanPart::default()),
            BatchPiece::Open(runs) => noted(index, offload.chunks.scan(runs)),
            BatchPiece::Returned(run) => noted(index, offload.scan(run)),
            BatchPiece::Unlisted { run, totals, wanted } => {
                noted(index, with_listed_hits(run, totals, wanted, |run| offload.scan(run)))
            }
        };
        // An accelerator usually leaves too little to wake other threads for.
        let is_shared =
            pieces.iter().filter(|piece| !matches!(piece, BatchPiece::Settled(_))).nth(1).is_some();
        let computed: Vec<Result<ScanPart, Cancelled>> = if is_shared {
            pieces.into_par_iter().inspect(note_helpers()).enumerate().map(compute).collect()
        } else {
            pieces.into_iter().enumerate().map(compute).collect()
        };
        for next in computed {
            part.append(self.scan.goal, next?, listed_max);
        }
        Ok(())
    }
}

/// Reports that a task of `positions` has reached `position`.
pub(super) fn report_progress(positions: &RangeInclusive<u128>, position: u128, control: &Control) {
    let done = Integer::from(position - positions.start());
    let all = Integer::from(positions.end() - positions.start()) + 1_u32;
    control.set_permille((done * 1000_u32 / all).to_u16().unwrap_or(1000));
}
