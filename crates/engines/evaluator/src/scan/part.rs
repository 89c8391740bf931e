//! Adds up the results of consecutive points.

use expression::Goal;
use job::expressions::{BlockEnd, Coverage, Point, ScannedBlock, SignedBytes, UnsettledPoints};
use rug::{Integer, integer::Order};

use crate::routine::PointTotals;

/// The result of consecutive points, up to the first that ends the scan.
#[derive(Debug, Clone, Default)]
pub(super) struct ScanPart {
    pub(super) totals: PointTotals,
    /// The first hits, ascending.
    pub(super) listed: Vec<Point>,
    pub(super) unsettled: Option<UnsettledPoints>,
    pub(super) end: Option<BlockEnd>,
    /// The checksum of the counterexample, which `totals` leaves out.
    pub(super) end_checksum: u128,
    /// Its coverage, likewise.
    pub(super) end_coverage: Coverage,
}

impl ScanPart {
    pub(super) fn add_totals(&mut self, goal: Goal, other: PointTotals) {
        self.totals.add(goal, other);
    }

    pub(super) fn add_term(&mut self, goal: Goal, term: Integer) {
        self.totals.add_term(goal, term);
    }

    /// Adds the points that follow, unless the scan has ended.
    pub(super) fn append(&mut self, goal: Goal, next: Self, listed_max: usize) {
        if self.end.is_some() {
            return;
        }
        self.add_totals(goal, next.totals);
        self.listed.extend(next.listed);
        self.listed.truncate(listed_max);
        if let Some(unsettled) = next.unsettled {
            unsettled.append_to(&mut self.unsettled);
        }
        self.end = next.end;
        self.end_checksum = next.end_checksum;
        self.end_coverage = next.end_coverage;
    }

    pub(super) fn to_block(&self) -> ScannedBlock {
        let to_bytes =
            |value: &Integer| SignedBytes { is_negative: *value < 0, magnitude: value.to_digits(Order::Lsf) };
        let mut coverage = self.totals.coverage;
        coverage |= self.end_coverage;
        ScannedBlock {
            #[expect(clippy::cast_possible_truncation, reason = "a block's checksum is taken modulo 2^64")]
            checksum: self.totals.checksum as u64,
            hits: self.totals.hits,
            listed: self.listed.clone(),
            value: self.totals.value.as_ref().map(to_bytes),
            unsettled: self.unsettled.clone(),
            end: self.end.clone(),
            coverage,
            ..ScannedBlock::default()
        }
    }
}

impl From<ScannedBlock> for ScanPart {
    fn from(block: ScannedBlock) -> Self {
        let value = block.value.map(|value| {
            let magnitude = Integer::from_digits(&value.magnitude, Order::Lsf);
            if value.is_negative { -magnitude } else { magnitude }
        });
        Self {
            totals: PointTotals {
                checksum: block.checksum.into(),
                hits: block.hits,
                value,
                coverage: block.coverage,
            },
            listed: block.listed,
            unsettled: block.unsettled,
            end: block.end,
            end_checksum: 0,
            end_coverage: Coverage::default(),
        }
    }
}
