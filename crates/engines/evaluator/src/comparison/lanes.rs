//! Watches random points while a routine runs on the CPU, and compares what it has found for them.

use std::sync::atomic::Ordering;

use arithmetic::control::Cancelled;
use job::expressions::ComparedRun;
use reference::Value;

use super::{
    allowance::{Allowance, POINT_NS, POINT_UNITS_MAX},
    running::SumsAt,
    subject::{Contribution, FastPoint, Subject},
    task::{ChunkBudget, Sample},
};
use crate::{
    ball::Ball,
    interpreter::tables::ScanTables,
    lanes::{LaneCode, LaneRequest, LaneResult, SeenPoint},
    routine::PointRun,
};

/// A short sum is a single chunk, so this limit decides how rare a fault in its terms can be and still be found.
const WATCHED_POINTS_MAX: u64 = 512;
/// One in this many draws gives the first point of the chunk, and another gives the last.
const END_RARITY: u64 = 8;
/// Replaces [`WATCHED_POINTS_MAX`] for [`Sample::Many`].
const MANY_POINTS: u32 = 1 << 17;

impl Subject {
    /// Runs `code`, and compares some of the points that it settles.
    pub(crate) fn run_lanes(
        &self,
        code: &LaneCode,
        runs: &[PointRun],
        request: LaneRequest<'_>,
        tables: &ScanTables<'_>,
    ) -> Result<LaneResult, Cancelled> {
        let allowance = &self.comparison.allowance;
        let allowance = &if self.has_terms() { allowance.for_terms() } else { allowance.clone() };
        let points: u32 = runs.iter().map(|run| run.length).sum();
        let mut budget = None;
        let sample = self.comparison.sample();
        let watched = match sample {
            Sample::Random(_) => {
                budget = self.comparison.chunk_budget(allowance, self.has_terms()).filter(|_| points > 0);
                let count =
                    |budget: ChunkBudget| (1 + budget.spendable_ns / POINT_NS).min(WATCHED_POINTS_MAX);
                let count_max = points.div_ceil(self.comparison.draw_spacing);
                draw(allowance, points, budget.map_or(0, count).min(count_max.into()))
            }
            Sample::Many if !self.comparison.has_time() => Vec::new(),
            Sample::Many if points > MANY_POINTS => draw(allowance, points, MANY_POINTS.into()),
            Sample::Every | Sample::Many => (0..points).collect(),
            Sample::At(_) => {
                self.repeated_point().and_then(|point| index_of(runs, point)).into_iter().collect()
            }
        };
        let LaneRequest { inputs, hits_wanted, terms, .. } = request;
        let request = LaneRequest { inputs, hits_wanted, terms, watched: &watched };
        let mut result = code.run_reading(runs, request, tables, &self.comparison.control)?;
        if watched.is_empty() {
            return Ok(result);
        }
        let mut seen = std::mem::take(&mut result.seen);
        let has_lane = |index: &u32| {
            seen.binary_search_by_key(index, |point| point.index).is_ok()
                || result.set_aside.binary_search(index).is_ok()
        };
        // A sieve has rejected these.
        let rejected: Vec<u32> = watched.iter().copied().filter(|index| !has_lane(index)).collect();
        seen.extend(rejected.into_iter().map(|index| SeenPoint { index, ..SeenPoint::default() }));
        if matches!(sample, Sample::At(_)) {
            seen.retain(|point| point.index == watched[0]);
        }
        while !seen.is_empty() {
            let point = seen.swap_remove(allowance.random_index(seen.len()));
            let units = budget.map_or(POINT_UNITS_MAX, |budget| budget.point_units);
            allowance.paying(1, || self.compare_seen(runs, inputs, point, units))?;
            let is_over = matches!(sample, Sample::Many) && !self.comparison.has_time();
            if is_over || budget.is_some_and(|budget| allowance.balance_ns() <= budget.kept_ns) {
                break;
            }
        }
        Ok(result)
    }

    /// Compares as many of the points that `scan` evaluates as a short time allows.
    pub(crate) fn compare_many_of<T>(&self, scan: impl FnOnce() -> T) -> T {
        self.comparison.is_thorough.store(true, Ordering::Relaxed);
        let result = scan();
        self.comparison.is_thorough.store(false, Ordering::Relaxed);
        result
    }

    /// Returns the value that a routine has read for the running sum with this index.
    fn input(&self, sum: usize, input: i128) -> Value {
        if !self.scan.is_enclosed_sum(sum) {
            return Value::of(input);
        }
        let ball = Ball::from_bits(input);
        let interval = ball.to_interval();
        interval.low.to_rational().filter(|_| ball.is_exact()).map_or_else(|| interval.into(), Value::from)
    }

    fn compare_seen(
        &self,
        runs: &[PointRun],
        inputs: &[&[i128]],
        seen: SeenPoint,
        units: u64,
    ) -> Result<(), Cancelled> {
        let (run, offset) = locate(runs, seen.index);
        let sums_at = |back: u32| SumsAt {
            point: [run.outer.as_slice(), &[run.first + i128::from(offset - back)]].concat(),
            sums: (0..)
                .zip(inputs)
                .map(|(sum, column)| Ok(self.input(sum, column[(seen.index - back) as usize])))
                .collect(),
        };
        let at = sums_at(0);
        let earlier = (offset > 0 && !inputs.is_empty()).then(|| sums_at(1));
        let contribution = match seen.term {
            Some(bits) if seen.is_ball => {
                Contribution::Term(Ball::from_bits(bits.to_i128_wrapping()).to_interval().into())
            }
            Some(term) => Contribution::Term(term.into()),
            None if seen.is_hit => Contribution::Hit,
            None => Contribution::Nothing,
        };
        let fast = FastPoint {
            point: &at.point,
            contribution,
            // A ball is too wide for the reference to find the checksum.
            checksum: (!self.scan.has_enclosed_sums()).then_some(seen.checksum),
            covers_filter: true,
            is_evident: true,
            carried: at.sums.clone(),
            nexts: Vec::new(),
        };
        let contrast = self.comparison.evaluate(units, |mut evaluation| {
            let of_point = self.contrast(&mut evaluation, &fast);
            of_point.or_else(|| self.contrast_sums(&mut evaluation, &at, earlier.as_ref()))
        });
        self.report(&at.point, Some(ComparedRun { first: run.first, length: run.length }), contrast)
    }
}

/// Draws ascending indices of points to watch.
fn draw(allowance: &Allowance, points: u32, count: u64) -> Vec<u32> {
    let index = |_| match allowance.random_below(END_RARITY) {
        0 => 0,
        1 => points - 1,
        _ => allowance.random_index(points),
    };
    let mut watched: Vec<u32> = (0..count.min(points.into())).map(index).collect();
    watched.sort_unstable();
    watched.dedup();
    watched
}

/// Returns the run of the point with this index, and the point's offset in it.
fn locate(runs: &[PointRun], mut index: u32) -> (&PointRun, u32) {
    for run in runs {
        if index < run.length {
            return (run, index);
        }
        index -= run.length;
    }
    unreachable!("a routine shows only its own points")
}

fn index_of(runs: &[PointRun], point: &[i128]) -> Option<u32> {
    let (value, outer) = point.split_last()?;
    let mut start = 0;
    for run in runs {
        let offset = value.checked_sub(run.first).and_then(|offset| u32::try_from(offset).ok());
        if let Some(offset) = offset.filter(|offset| *offset < run.length && run.outer == outer) {
            return Some(start + offset);
        }
        start += run.length;
    }
    None
}
