//! Combines the blocks of a requested reducer into the result with which its line is evaluated again.

use expression::Goal;
use serde::{Deserialize, Serialize};
use wire::limits::KNOWN_PRODUCT_BITS_MAX;

use super::{
    coverage::Coverage,
    refusal::{Message, Refusal, RefusalKind, Words},
    scan_request::ScanRequest,
    scan_value::{ScanValue, SignedBytes, ValueTotal},
    scanned::{BlockEnd, ScannedBlock, UnsettledPoints},
    total::{RunningTotal, TotalFault},
};

/// A requested scan, and the total of its blocks up to the first that has an end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownScan {
    pub request: ScanRequest,
    /// The sum of the blocks' checksums, modulo 2^64.
    pub checksum: u64,
    /// The sum of their hits, modulo 2^64.
    pub hits: u64,
    /// The total of their values, as [`ScanValue::of_integer`] gives it, or of their enclosures, as [`ValueTotal`] does.
    /// `None` if no block has either, and if the scan has an end.
    pub value: Option<ScanValue>,
    pub unsettled: Option<UnsettledPoints>,
    /// The end of the last block. Without one, a product of integers that has more than [`KNOWN_PRODUCT_BITS_MAX`] bits is
    /// refused at the empty point.
    pub end: Option<BlockEnd>,
    /// The union of the blocks' coverage.
    pub coverage: Coverage,
}

/// Builds a [`KnownScan`] from the blocks of [`ScanPass::Points`](super::ScanPass::Points), in order.
#[derive(Debug)]
pub struct KnownScanJoin {
    known: KnownScan,
    goal: Goal,
    integers: Option<RunningTotal>,
    enclosures: ValueTotal,
}

impl KnownScanJoin {
    /// `goal` is that of the requested scan.
    #[must_use]
    pub fn new(request: ScanRequest, goal: Goal, agree_digits: u32) -> Self {
        let coverage = Coverage::default();
        let known =
            KnownScan { request, checksum: 0, hits: 0, value: None, unsettled: None, end: None, coverage };
        Self { known, goal, integers: None, enclosures: ValueTotal::new(goal, agree_digits) }
    }

    /// Returns whether a block has ended the scan, so that later ones are ignored.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        self.known.end.is_some()
    }

    /// Adds a block of an outcome whose shape is checked.
    pub fn add(&mut self, block: &ScannedBlock) {
        if self.has_ended() {
            return;
        }
        let known = &mut self.known;
        known.checksum = known.checksum.wrapping_add(block.checksum);
        known.hits = known.hits.wrapping_add(block.hits);
        known.coverage |= block.coverage;
        known.end.clone_from(&block.end);
        if let Some(unsettled) = &block.unsettled {
            unsettled.clone().append_to(&mut known.unsettled);
        }
        if let Some(value) = &block.value {
            self.integers.get_or_insert_with(|| RunningTotal::new(self.goal)).add(value.integer());
        }
        if let Some(enclosure) = &block.extras.enclosure {
            self.enclosures.add(enclosure);
        }
    }

    #[must_use]
    pub fn finish(self) -> KnownScan {
        if self.has_ended() {
            return self.known;
        }
        let Some(integers) = self.integers else {
            return KnownScan { value: self.enclosures.value(), ..self.known };
        };
        match integers.value() {
            Ok(value) if value.bits() <= KNOWN_PRODUCT_BITS_MAX => {
                KnownScan { value: Some(ScanValue::of_integer(SignedBytes::of(&value))), ..self.known }
            }
            Ok(_) | Err(TotalFault::TooLarge) => {
                let message = Words::TooLargeProduct.of([Message::shown(KNOWN_PRODUCT_BITS_MAX)]);
                let refusal = Refusal { kind: RefusalKind::Size, message };
                KnownScan { end: Some(BlockEnd::Refused(Vec::new(), refusal)), ..self.known }
            }
            Err(TotalFault::Empty(_)) => self.known,
        }
    }
}
