//! Checks that the blocks of an outcome fit their task, as far as that shows without computing. A correct outcome
//! always passes.

use std::ops::RangeInclusive;

use expression::{Goal, Passes, Scan};
use wire::limits::{BLOCK_VALUE_BITS_MAX, TASK_SCAN_VALUES_MAX};

use super::{
    scan_task::{ENCLOSURE_BYTES_MAX, ScanTask, is_arithmetic},
    scan_value::{CarriedValue, SignedBytes, ValueTotal},
    scanned::{BlockEnd, BlockExtras, Point, ScannedBlock, ScannedBlocks},
};

/// Why an outcome cannot be that of its task. Blocks are numbered from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ShapeFault {
    #[error("no plan has such a task")]
    Unplanned,
    #[error("the outcome has {found} blocks, and the task has {expected}")]
    BlockCount { found: usize, expected: usize },
    #[error("block {0} ends the scan, but is not the last")]
    EarlyEnd(usize),
    #[error("block {0} has a field that its statement does not produce")]
    ForeignField(usize),
    #[error("block {0} counts more points than it has, or none where it names one")]
    PointCount(usize),
    #[error("block {0} lists more or fewer hits than its count demands")]
    ListLength(usize),
    #[error("block {0} names a point that is outside of it, or out of order")]
    StrayPoint(usize),
    #[error("the value of block {0} is too long, or not in its shortest form")]
    Value(usize),
}

impl ScanTask {
    /// Checks the number of blocks, and that the fields of each fit its positions and the goal of the statement.
    ///
    /// # Errors
    /// Returns the first fault.
    pub fn check_shape(&self, outcome: &ScannedBlocks) -> Result<(), ShapeFault> {
        let scan = self.checked_scan().ok_or(ShapeFault::Unplanned)?;
        let found = outcome.0.len();
        let expected = self.blocks().count();
        let has_end = outcome.0.last().is_some_and(|block| block.end.is_some());
        if found > expected || (found < expected && !has_end) {
            return Err(ShapeFault::BlockCount { found, expected });
        }
        let mut earlier_hits = 0_u64;
        for ((block, positions), number) in outcome.0.iter().zip(self.blocks()).zip(1..) {
            if block.end.is_some() && number < found {
                return Err(ShapeFault::EarlyEnd(number));
            }
            if (!self.answers.has_coverage() && !block.coverage.is_empty())
                || (!self.answers.has_searches() && block.extras != BlockExtras::default())
            {
                return Err(ShapeFault::ForeignField(number));
            }
            let listed_max = self.listed_max(scan.goal, earlier_hits);
            BlockShape { task: self, scan, positions, listed_max, number }.check(block)?;
            earlier_hits += block.hits;
        }
        Ok(())
    }
}

/// What the task determines of one block.
struct BlockShape<'s> {
    task: &'s ScanTask,
    scan: &'s Scan,
    positions: RangeInclusive<u128>,
    listed_max: u64,
    number: usize,
}

impl BlockShape<'_> {
    fn check(&self, block: &ScannedBlock) -> Result<(), ShapeFault> {
        let require =
            |holds: bool, fault: fn(usize) -> ShapeFault| holds.then_some(()).ok_or(fault(self.number));
        require(self.fits_goal(block), ShapeFault::ForeignField)?;
        require(self.has_possible_counts(block), ShapeFault::PointCount)?;
        require(block.listed.len() as u64 == block.hits.min(self.listed_max), ShapeFault::ListLength)?;
        let probable = &block.extras.probable;
        let probable_listed = probable.count.min(self.task.probable_listed_max(self.scan.goal));
        require(probable.listed.len() as u64 == probable_listed, ShapeFault::ListLength)?;
        require(self.has_sound_values(block), ShapeFault::Value)?;
        require(self.has_ordered_points(block), ShapeFault::StrayPoint)?;
        require(block.value.as_ref().is_none_or(is_canonical), ShapeFault::Value)
    }

    fn fits_goal(&self, block: &ScannedBlock) -> bool {
        let goal = self.scan.goal;
        let extras = &block.extras;
        if self.task.sums_terms() {
            let is_constant_refused =
                matches!(&block.end, Some(BlockEnd::Refused(point, _)) if point.is_empty());
            let has_points = block.hits > 0
                || block.value.is_some()
                || block.unsettled.is_some()
                || extras.enclosure.is_some();
            if has_points || (block.end.is_some() && !is_constant_refused) {
                return false;
            }
        }
        ((block.hits == 0 && extras.probable.count == 0) || matches!(goal, Goal::Find | Goal::Count))
            && (block.value.is_none() || (is_arithmetic(goal) && !self.scan.has_fractions))
            && (extras.enclosure.is_none() || self.scan.has_fractions)
            && extras.carried.len()
                == if block.end.is_some() || self.task.looks_on { 0 } else { self.scan.carried_count() }
            && (goal == Goal::Holds || !matches!(block.end, Some(BlockEnd::Counterexample(_))))
    }

    fn has_sound_values(&self, block: &ScannedBlock) -> bool {
        let BlockExtras { enclosure, carried, .. } = &block.extras;
        let is_enclosure_sound = enclosure.as_ref().is_none_or(|value| {
            value.is_well_formed()
                && value.bytes() <= ENCLOSURE_BYTES_MAX
                && ValueTotal::new(self.scan.goal, self.task.agree_digits).accepts(value)
        });
        let is_carried_sound = |value: &CarriedValue| match value {
            CarriedValue::Value(value) => {
                self.scan.passes() == Passes::InOrder || value.as_integer().is_some()
            }
            CarriedValue::Refused(_) => self.scan.running.is_some(),
        };
        is_enclosure_sound && carried.iter().all(is_carried_sound) && CarriedValue::fit_together(carried)
    }

    fn has_possible_counts(&self, block: &ScannedBlock) -> bool {
        let is_box = self.scan.box_sides.len() == self.scan.header.variables.len();
        let positions = self.positions.end() - self.positions.start() + 1;
        let points_max = if is_box { positions } else { TASK_SCAN_VALUES_MAX.into() };
        let unsettled = block.unsettled.as_ref().map(|unsettled| unsettled.count);
        unsettled != Some(0)
            && block.extras.probable.count <= unsettled.unwrap_or(0)
            && u128::from(block.hits) + u128::from(unsettled.unwrap_or(0)) <= points_max
    }

    fn has_ordered_points(&self, block: &ScannedBlock) -> bool {
        let variables = self.scan.header.variables.len();
        let corners = self.scan.point_at(*self.positions.start())..=self.scan.point_at(*self.positions.end());
        let end = block.end.as_ref().map(BlockEnd::point);
        let is_end_inside = match &block.end {
            None => true,
            Some(BlockEnd::Counterexample(point)) => {
                point.len() == variables && self.contains(&corners, point)
            }
            Some(BlockEnd::Refused(point, _)) => point.len() <= variables && self.contains(&corners, point),
        };
        let is_ascending = self.scan.is_ascending();
        let is_sorted = |points: &[Point]| !is_ascending || points.is_sorted_by(|one, next| one < next);
        // A refused bound has fewer values than a point. The points that begin with them are not reached.
        let precedes_end = |point: &Point| !is_ascending || end.is_none_or(|end| point < end);
        let unsettled = block.unsettled.as_ref().map(|unsettled| &unsettled.first);
        let mut named = block.listed.iter().chain(&block.extras.probable.listed).chain(unsettled);
        is_end_inside
            && is_sorted(&block.listed)
            && is_sorted(&block.extras.probable.listed)
            && named.all(|point| {
                point.len() == variables && self.contains(&corners, point) && precedes_end(point)
            })
    }

    /// Returns whether some point of the block begins with `values`. `corners` are its first and last position.
    fn contains(&self, corners: &RangeInclusive<Point>, values: &[i128]) -> bool {
        let length = values.len().min(self.scan.box_sides.len());
        self.scan.box_sides.iter().zip(values).all(|(side, value)| side.contains(value))
            && (&corners.start()[..length]..=&corners.end()[..length]).contains(&&values[..length])
    }
}

fn is_canonical(value: &SignedBytes) -> bool {
    let is_short = value.magnitude.len() <= BLOCK_VALUE_BITS_MAX as usize / 8;
    is_short && value.is_canonical()
}
