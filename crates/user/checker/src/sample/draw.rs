//! Draws the units of a spot check while a certificate's outcomes are read.
//!
//! N units are drawn uniformly from the whole job. Besides, each range is owed its share of N by the positions that its
//! outcomes claim, rounded down. Both draws use the same lots, so a job of one range yields N units, and no job more
//! than 2 N. A share only falls as more ranges are read, so the memory stays in proportion to N.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Read,
};

use job::{outcome::Outcome, plan::Plan};
use record::certificate::CertificateReader;
use wire::digest::{Digest, Domain, Hasher};
use worker::alone::spot_check::{self, AuditFault, RangeSpots, Spot};

use super::reservoir::{Lot, Reservoir};
use crate::kinds;

/// Something that the certificate claims about a task.
#[derive(Clone)]
pub(super) struct TaskClaim {
    pub(super) index: u64,
    /// The number of the range that the task belongs to.
    pub(super) range: Option<u64>,
    pub(super) extent: ClaimExtent,
}

#[derive(Clone)]
pub(super) enum ClaimExtent {
    /// The whole outcome has this digest.
    Whole(Digest),
    Part(Spot),
}

/// The draw from one statement's range.
pub(super) struct RangeDraw {
    pub(super) number: u64,
    pub(super) statement: String,
    /// The [`RangeSpots::start`] of its latest task.
    start: u128,
    positions: u128,
    /// The number of further points that its answer can name.
    named_left: u64,
    pub(super) units: Reservoir<TaskClaim>,
}

pub(crate) struct Draw {
    pub(super) size: u32,
    pub(super) seed: u64,
    /// The units of all earlier tasks have been offered.
    next_task: u64,
    pub(super) units: Reservoir<TaskClaim>,
    /// The number of units that are blocks.
    pub(super) blocks: u64,
    /// The hits, counterexamples and compared values that the answers name.
    pub(super) named: Reservoir<TaskClaim>,
    /// The number of ranges so far.
    pub(super) ranges: u64,
    current_range: Option<RangeDraw>,
    /// The finished ranges that are owed a unit.
    pub(super) long_ranges: Vec<RangeDraw>,
    /// The positions of all finished ranges.
    positions: u128,
    /// The tasks whose outcomes a drawn task reads.
    wanted_inputs: BTreeSet<u64>,
    pub(super) inputs: BTreeMap<u64, Outcome>,
    /// The first task whose outcome has an impossible shape.
    pub(super) malformed: Option<(u64, AuditFault)>,
}

impl Draw {
    /// Begins a draw of `size` units, before the first outcome is read.
    pub(crate) fn new<R: Read>(size: u32, seed: u64, reader: &CertificateReader<R>) -> Self {
        let mut draw = Self {
            size,
            seed,
            next_task: 0,
            units: Reservoir::new(size),
            blocks: 0,
            named: Reservoir::new(size),
            ranges: 0,
            current_range: None,
            long_ranges: Vec::new(),
            positions: 0,
            wanted_inputs: BTreeSet::new(),
            inputs: BTreeMap::new(),
            malformed: None,
        };
        // A task's inputs come before it, so tasks that read any must be drawn now.
        if let Some(inputs_of) = kinds::of(&reader.spec().work).inputs(reader.plan()) {
            draw.offer_tasks_before(reader.plan().tasks(), reader);
            draw.wanted_inputs = draw.units.items.values().flat_map(|unit| inputs_of(unit.index)).collect();
        }
        draw
    }

    /// Takes the next outcome that the certificate holds.
    pub(crate) fn observe<R: Read>(&mut self, index: u64, outcome: &Outcome, reader: &CertificateReader<R>) {
        if self.wanted_inputs.contains(&index) {
            self.inputs.insert(index, outcome.clone());
        }
        if index < self.next_task {
            return;
        }
        let spots = self.spots(reader.plan(), index, outcome);
        if let (Some(spots), Some(accepted)) = (spots, reader.accepted(index)) {
            self.offer_tasks_before(index, reader);
            if spots.is_single_point {
                self.offer_single_point(index, spots.blocks);
            } else {
                self.offer_range_task(index, accepted, spots);
            }
            self.next_task = index + 1;
        }
    }

    /// Completes the draw after the last outcome.
    pub(crate) fn finish<R: Read>(&mut self, reader: &CertificateReader<R>) {
        self.offer_tasks_before(reader.plan().tasks(), reader);
        self.finish_range();
    }

    fn spots(&mut self, plan: &Plan, index: u64, outcome: &Outcome) -> Option<RangeSpots> {
        spot_check::spots(&plan.task(index)?, outcome).unwrap_or_else(|fault| {
            self.malformed.get_or_insert((index, fault));
            None
        })
    }

    /// Offers the remaining accepted tasks before `end` whole.
    fn offer_tasks_before<R: Read>(&mut self, end: u64, reader: &CertificateReader<R>) {
        for index in self.next_task..end {
            if let Some(accepted) = reader.accepted(index) {
                let unit = TaskClaim { index, range: None, extent: ClaimExtent::Whole(accepted) };
                self.units.offer(lot(self.seed, UNIT_LOTS, index, 0), &unit);
            }
        }
        self.next_task = self.next_task.max(end);
    }

    /// Offers a block of one point as a unit, and also as a named point, because a whole answer rests on it.
    fn offer_single_point(&mut self, index: u64, blocks: Vec<Spot>) {
        for (number, block) in (0..).zip(blocks) {
            let claim = TaskClaim { index, range: None, extent: ClaimExtent::Part(block) };
            self.blocks += 1;
            self.units.offer(lot(self.seed, UNIT_LOTS, index, number), &claim);
            self.named.offer(lot(self.seed, NAMED_LOTS, index, number), &claim);
        }
    }

    fn offer_range_task(&mut self, index: u64, accepted: Digest, spots: RangeSpots) {
        let RangeSpots { statement, start, is_second_pass, positions, blocks, named, named_max, .. } = spots;
        let continued = self
            .current_range
            .take_if(|range| range.statement == statement && (range.start < start || is_second_pass));
        let mut range = continued.unwrap_or_else(|| {
            self.finish_range();
            self.ranges += 1;
            let units = Reservoir::new(self.size);
            RangeDraw { number: self.ranges, statement, start, positions: 0, named_left: named_max, units }
        });
        if start <= range.start {
            // The task may also belong to another line with the same text, whose answer names points of its own.
            range.named_left = named_max;
        }
        range.start = start;
        range.positions = range.positions.saturating_add(positions);
        let range_number = range.number;
        let claim = |extent| TaskClaim { index, range: Some(range_number), extent };
        self.blocks += blocks.len() as u64;
        let whole = blocks.is_empty().then_some(ClaimExtent::Whole(accepted));
        for (number, unit) in (0..).zip(blocks.into_iter().map(ClaimExtent::Part).chain(whole).map(claim)) {
            let lot = lot(self.seed, UNIT_LOTS, index, number);
            self.units.offer(lot, &unit);
            range.units.offer(lot, &unit);
        }
        for (number, spot) in (0..range.named_left).zip(named) {
            self.named.offer(lot(self.seed, NAMED_LOTS, index, number), &claim(ClaimExtent::Part(spot)));
            range.named_left -= 1;
        }
        self.current_range = Some(range);
    }

    /// Adds the current range to the finished ones, and cuts each down to its share.
    fn finish_range(&mut self) {
        let Some(range) = self.current_range.take() else { return };
        self.positions = self.positions.saturating_add(range.positions);
        self.long_ranges.push(range);
        for range in &mut self.long_ranges {
            let share = range.positions.saturating_mul(self.size.into()).checked_div(self.positions);
            range.units.shrink_to(share.and_then(|share| u32::try_from(share).ok()).unwrap_or(0));
        }
        self.long_ranges.retain(|range| !range.units.items.is_empty());
    }

    /// Returns each drawn unit once, in random order.
    pub(super) fn drawn_units(&self) -> Vec<&TaskClaim> {
        let of_ranges = self.long_ranges.iter().flat_map(|range| &range.units.items);
        let by_lot: BTreeMap<&Lot, &TaskClaim> = self.units.items.iter().chain(of_ranges).collect();
        by_lot.into_values().collect()
    }
}

const UNIT_LOTS: &[u8] = b"units of a spot check";
const NAMED_LOTS: &[u8] = b"points of a spot check";

/// Returns the lot of item `number` of task `index`.
fn lot(seed: u64, purpose: &[u8], index: u64, number: u64) -> Lot {
    let mut hasher = Hasher::new(Domain::Values);
    hasher.update(purpose);
    for word in [seed, index, number] {
        hasher.update(&word.to_le_bytes());
    }
    hasher.finish().0
}
