//! Looks for a counterexample to a `for` beyond the point at which it is refused, within a budget of work.
//!
//! The search divides the points into *pieces*, and skips every point that is refused. Compiled routines do not count their
//! work. So exact arithmetic first evaluates a fixed sample of each piece, and the piece's work is estimated from that.
//! No clock is involved, and all workers stop at the same point. Running sums are added up anew at each point, so that the
//! work for their terms is counted too.
//!
//! After many refused points in a row, the search leaps ahead. So it also finds a counterexample behind a long stretch
//! of undefined values, and ends soon after a typo that leaves no value defined.

use std::{ops::RangeInclusive, sync::Arc};

use arithmetic::{
    control::{Cancelled, Control},
    parallel::note_helpers,
};
use expression::Scan;
use job::expressions::{BlockEnd, Point, Refusal, RefusalKind, ScanTask, ScannedBlock, Words};
use rayon::prelude::*;
use wire::limits::LOOK_ON_UNITS_MAX;

use super::{
    accelerator::BatchShape,
    chunk::{PointCursor, in_chunks, points_in},
    stage::{Stage, StageRules},
    walk::{PointRow, PointWalk},
};
use crate::{
    budget::work::{EvalStop, unless_refused},
    comparison::{ComparedEvaluator, Comparison},
    points::point::{EXACT_POINT_UNITS, PointSetup, PointValue, Untested},
    routine::PointRun,
};

/// A piece of several points is halved if it would cost more than this.
const PIECE_UNITS_MAX: u64 = 1 << 27;
const FIRST_PIECE_POINTS: u64 = 16;
const PIECE_POINTS_MAX: u64 = 1 << 22;
const PIECE_RUNS_MAX: usize = 1 << 14;
/// One in this many points of a piece is sampled, up to a limit.
const SAMPLED_SHARE: u64 = 8;
const SAMPLE_POINTS_MAX: u64 = 64;
/// The number of chunks into which a piece is divided for the threads, unless they would be too long.
const PIECE_CHUNKS: u64 = 16;
const CHUNK_POINTS_MAX: u32 = 1 << 16;
/// The cost of a refused point, and of the bounds of a row, besides their counted work.
const REFUSED_POINT_UNITS: u64 = 1 << 14;
const ROW_UNITS: u64 = 1 << 10;
/// A leap skips the number of positions divided by this.
const LEAP_SHARE: u128 = 256;
/// The search leaps once consecutive refused points have cost this much.
const LEAP_UNITS: u64 = 1 << 26;
/// The search takes no shorter leap: with so few positions, its budget suffices to try every refused point.
const LEAP_POSITIONS_MIN: u128 = 1 << 14;

/// Returns the one block of the task at `positions` of `scan`. Refuses it if a constant is refused.
pub(super) fn scan(
    task: &ScanTask,
    scan: &Scan,
    positions: &RangeInclusive<u128>,
    mut setup: PointSetup<'_>,
    uses_routines: bool,
    comparison: Option<&Arc<Comparison>>,
) -> Result<ScannedBlock, EvalStop> {
    let plain = scan.clone().with_plain_sums();
    if scan.running.is_some() {
        setup.point_units = task.plain_point_units(&plain);
    }
    let control = setup.control;
    let stage_rules = StageRules { uses_routines, point_units: setup.point_units, control };
    let stage = Stage::new(&plain, ComparedEvaluator::new(&plain, setup, comparison)?, stage_rules);
    let budget_units = LOOK_ON_UNITS_MAX.saturating_mul(task.work.into());
    let mut search = Search {
        stage: &stage,
        has_kernel: plain.has_kernel(),
        control,
        budget_units,
        spent_units: 0,
        refused_units: 0,
        has_left_out: false,
        checksum: 0,
    };
    let end = if plain.header.recurrence.is_some() {
        search.in_order(positions)?
    } else {
        search.in_pieces(positions)?
    };
    control.set_permille(1000);
    #[expect(clippy::cast_possible_truncation, reason = "a block's checksum is taken modulo 2^64")]
    Ok(ScannedBlock { checksum: search.checksum as u64, end, ..ScannedBlock::default() })
}

struct Search<'a, 's> {
    stage: &'a Stage<'s>,
    has_kernel: bool,
    control: &'s Control,
    budget_units: u64,
    spent_units: u64,
    /// The work since the last leap or the last sampled point that was not refused, whichever came later.
    refused_units: u64,
    has_left_out: bool,
    /// Covers the points that are not refused, in all pieces before the one with the counterexample. In a scan with a
    /// `with`, it is the counted work of the points instead.
    checksum: u128,
}

/// The cost of a piece as estimated from its sample, and whether every sampled point was refused.
struct PieceCost {
    units: u64,
    is_refused: bool,
}

enum ChunkResult {
    Checksum(u128),
    Counterexample(Point),
}

fn left_out(reason: Words) -> BlockEnd {
    BlockEnd::Refused(Vec::new(), Refusal { kind: RefusalKind::Work, message: reason.into() })
}

impl<'a> Search<'a, '_> {
    fn walk(&self, positions: &RangeInclusive<u128>) -> PointWalk<'a> {
        PointWalk::new(self.stage.scan, &self.stage.evaluator, positions, self.control)
    }

    fn charge(&mut self, units: u64) {
        self.spent_units = self.spent_units.saturating_add(units);
        let permille = u128::from(self.spent_units) * 1000 / u128::from(self.budget_units);
        self.control.set_permille(u16::try_from(permille.min(1000)).unwrap_or(1000));
    }

    fn is_spent(&self) -> bool {
        self.spent_units >= self.budget_units
    }

    /// Searches `positions` piece by piece, and returns the end of the block.
    fn in_pieces(&mut self, positions: &RangeInclusive<u128>) -> Result<Option<BlockEnd>, Cancelled> {
        let last = *positions.end();
        let leap = (last - positions.start()) / LEAP_SHARE;
        let is_box = self.stage.scan.is_plain_box();
        let mut piece_points = FIRST_PIECE_POINTS;
        let mut next = Some(*positions.start());
        while let Some(first) = next.filter(|first| *first <= last) {
            // A walk counts no work for positions without points, so a short window must bound that work.
            let length = if is_box { piece_points } else { piece_points.min(PIECE_UNITS_MAX / ROW_UNITS) };
            let window_last = last.min(first.saturating_add((length - 1).into()));
            let mut walk = self.walk(&(first..=window_last));
            next = window_last.checked_add(1);
            let mut points = 0;
            while let Some(untested) = walk.row()?.map(PointRow::untested) {
                let shape =
                    BatchShape { run_length: CHUNK_POINTS_MAX, runs: PIECE_RUNS_MAX, points: piece_points };
                let runs = walk.take(shape, &[])?;
                points += points_in(&runs);
                let spent_before = self.spent_units;
                if let Some(end) = self.piece(runs, untested)? {
                    return Ok(Some(end));
                }
                let is_cheap = self.spent_units - spent_before < PIECE_UNITS_MAX / 2;
                piece_points = if is_cheap { (2 * piece_points).min(PIECE_POINTS_MAX) } else { piece_points };
                if self.refused_units >= LEAP_UNITS && leap >= LEAP_POSITIONS_MIN {
                    break;
                }
            }
            if !is_box {
                let position = walk.position().unwrap_or(window_last);
                let passed = u64::try_from(position - first + 1).unwrap_or(length);
                self.charge(ROW_UNITS * passed.saturating_sub(points));
                piece_points = piece_points.max(2 * length).min(PIECE_POINTS_MAX);
            }
            // The walk has stopped at a bound that is refused, or for a leap.
            if let Some(position) = walk.position() {
                next = position.checked_add(1);
                self.has_left_out |= !matches!(&walk.end, Some(BlockEnd::Refused(_, refusal)) if refusal.kind == RefusalKind::Undefined);
                self.charge(REFUSED_POINT_UNITS);
                self.refused_units += REFUSED_POINT_UNITS;
            }
            if self.refused_units >= LEAP_UNITS && leap >= LEAP_POSITIONS_MIN {
                next = next.and_then(|next| next.checked_add(leap));
                piece_points = FIRST_PIECE_POINTS;
                self.refused_units = 0;
                self.has_left_out = true;
            }
            if self.is_spent() && next.is_some_and(|next| next <= last) {
                return Ok(Some(left_out(Words::LookedOnInPart)));
            }
        }
        Ok(self.has_left_out.then(|| left_out(Words::LookedOnInPart)))
    }

    /// Searches some points. Returns the end of the block, if one of them is a counterexample or the work is spent.
    fn piece(&mut self, runs: Vec<PointRun>, untested: Untested) -> Result<Option<BlockEnd>, Cancelled> {
        if self.is_spent() {
            return Ok(Some(left_out(Words::LookedOnInPart)));
        }
        let points = points_in(&runs);
        let Some(cost) = self.cost(&runs, points)? else {
            for half in in_chunks(runs, points.div_ceil(2)) {
                if let Some(end) = self.piece(half, untested)? {
                    return Ok(Some(end));
                }
            }
            return Ok(None);
        };
        self.charge(cost.units);
        self.refused_units = if cost.is_refused { self.refused_units.saturating_add(cost.units) } else { 0 };
        let chunks = in_chunks(runs, points.div_ceil(PIECE_CHUNKS).min(CHUNK_POINTS_MAX.into()));
        let results = chunks.par_iter().inspect(note_helpers()).map(|runs| self.chunk(runs, untested));
        let mut checksum = self.checksum;
        for result in results.collect::<Result<Vec<_>, _>>()? {
            match result {
                ChunkResult::Checksum(more) => checksum = checksum.wrapping_add(more),
                ChunkResult::Counterexample(point) => return Ok(Some(BlockEnd::Counterexample(point))),
            }
        }
        self.checksum = checksum;
        Ok(None)
    }

    /// Evaluates and charges a sample of a piece. Returns `None` if the piece must be halved.
    fn cost(&mut self, runs: &[PointRun], points: u64) -> Result<Option<PieceCost>, Cancelled> {
        let samples = points.div_ceil(SAMPLED_SHARE).min(SAMPLE_POINTS_MAX);
        let mut cursor = PointCursor::new(runs);
        let mut cost = PieceCost { units: ROW_UNITS * runs.len() as u64, is_refused: true };
        for number in 0..samples {
            let first = number * points / samples;
            let length = (number + 1) * points / samples - first;
            // The offsets follow no period. The last point is always sampled, since costs mostly grow.
            let offset = ((samples - 1 - number).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) % length;
            let point = cursor.at(u32::try_from(first + length - 1 - offset).unwrap_or(u32::MAX));
            let trial = self.stage.evaluator.trial(point, &mut Vec::new(), self.stage.rules.point_units)?;
            let exact_units = trial.estimated_units(false);
            let point_units = match trial.value {
                Err(_) => exact_units.saturating_add(REFUSED_POINT_UNITS),
                Ok(_) => trial.estimated_units(self.has_kernel),
            };
            self.charge(exact_units);
            cost.is_refused &= trial.value.is_err();
            cost.units = cost.units.saturating_add(point_units.saturating_mul(length));
            if cost.units > PIECE_UNITS_MAX && points > 1 {
                return Ok(None);
            }
        }
        Ok(Some(cost))
    }

    fn chunk(&self, runs: &[PointRun], untested: Untested) -> Result<ChunkResult, Cancelled> {
        let mut checksum = 0;
        let open = if untested == Untested::Filter {
            let settled = self.stage.tiers(runs).settle(runs, &[], 0, &self.stage.evaluator)?;
            checksum = settled.totals.checksum;
            settled.set_aside
        } else {
            (0..runs.iter().map(|run| run.length).sum()).collect()
        };
        let mut cursor = PointCursor::new(runs);
        for index in open {
            let point = cursor.at(index);
            match unless_refused(self.stage.evaluator.evaluate(point, untested, &mut Vec::new()))? {
                Some(result) if result.value == PointValue::Boolean(false) => {
                    return Ok(ChunkResult::Counterexample(point.to_vec()));
                }
                Some(result) => checksum = checksum.wrapping_add(result.checksum),
                None => {}
            }
        }
        Ok(ChunkResult::Checksum(checksum))
    }

    /// Like [`Self::in_pieces`], for a scan with a `with`. Its variables need all points from the first position on.
    fn in_order(&mut self, positions: &RangeInclusive<u128>) -> Result<Option<BlockEnd>, EvalStop> {
        let stage = self.stage;
        let (mut carried, _) = stage.evaluator.starts()?;
        let shape = BatchShape { run_length: CHUNK_POINTS_MAX, runs: 1, points: CHUNK_POINTS_MAX.into() };
        let window = u128::from(CHUNK_POINTS_MAX);
        let mut first = 0;
        while first <= *positions.end() {
            let mut walk = self.walk(&(first..=first.saturating_add(window - 1).min(*positions.end())));
            while walk.row()?.is_some() {
                let runs = walk.take(shape, &[])?;
                let mut cursor = PointCursor::new(&runs);
                for index in 0..runs.iter().map(|run| run.length).sum() {
                    let point = cursor.at(index);
                    let trial = stage.evaluator.trial(point, &mut carried, stage.rules.point_units)?;
                    let extra_units =
                        if trial.value.is_err() { REFUSED_POINT_UNITS } else { EXACT_POINT_UNITS };
                    self.charge(
                        trial.spent_units.saturating_add(trial.long_units).saturating_add(extra_units),
                    );
                    self.checksum = self.checksum.wrapping_add(trial.spent_units.into());
                    if trial.value == Ok(PointValue::Boolean(false)) {
                        return Ok(Some(BlockEnd::Counterexample(point.to_vec())));
                    } else if carried.is_empty() {
                        return Ok(Some(left_out(Words::LookedOnToState)));
                    } else if self.is_spent() {
                        return Ok(Some(left_out(Words::LookedOnInPart)));
                    }
                }
            }
            if walk.end.is_some() {
                return Ok(Some(left_out(Words::LookedOnToState)));
            }
            if !stage.scan.is_plain_box() {
                self.charge(ROW_UNITS * u64::from(CHUNK_POINTS_MAX));
            }
            first = first.saturating_add(window);
            if self.is_spent() && first <= *positions.end() {
                return Ok(Some(left_out(Words::LookedOnInPart)));
            }
        }
        Ok(None)
    }
}
