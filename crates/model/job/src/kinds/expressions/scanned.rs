//! Defines the outcome of a task that scans a statement: a result for each of its blocks.

use serde::{Deserialize, Serialize, Serializer, ser::SerializeStruct};

use super::{
    Refusal,
    coverage::Coverage,
    scan_value::{CarriedValue, ScanValue, SignedBytes},
    uncertainty::Uncertainty,
};
use crate::kinds::{Outcome, traits::OutcomeKind};

/// A value for each variable. Where a bound is refused, only the variables before it have one.
pub type Point = Vec<i128>;

/// The outcome of a scan task: its blocks in order, up to the first that has an end.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScannedBlocks(pub Vec<ScannedBlock>);

/// The result of one block. If it has an end, the other fields cover the points before that.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct ScannedBlock {
    /// The sum of the points' checksums, modulo 2^64.
    pub checksum: u64,
    /// The number of points at which the body of a `find` or `count` is proven true.
    pub hits: u64,
    /// The first of them, up to [`ScanTask::listed_max`](super::ScanTask::listed_max).
    pub listed: Vec<Point>,
    /// The sum, product, minimum or maximum. `None` if the block has no term.
    pub value: Option<SignedBytes>,
    pub unsettled: Option<UnsettledPoints>,
    pub end: Option<BlockEnd>,
    /// What the constants and the points have met, a counterexample included.
    #[serde(default)]
    pub coverage: Coverage,
    #[serde(default)]
    pub extras: BlockExtras,
}

/// The fields of a block that version 7 has added.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockExtras {
    pub probable: ProbableHits,
    /// Replaces `value` unless the scan has [integer terms](expression::Scan::has_integer_terms).
    pub enclosure: Option<ScanValue>,
    /// See [`ScanPass`](super::ScanPass).
    pub carried: Vec<CarriedValue>,
}

/// The unsettled points of a `find` or a `count` that are hits if every probable prime is prime.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbableHits {
    pub count: u64,
    /// The first of them, up to the task's `hits` in each block.
    pub listed: Vec<Point>,
}

/// Omits the last fields while they are empty, so that the blocks of earlier versions keep their encoding.
impl Serialize for ScannedBlock {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let has_extras = self.extras != BlockExtras::default();
        let has_coverage = has_extras || !self.coverage.is_empty();
        let length = 6 + usize::from(has_coverage) + usize::from(has_extras);
        let mut fields = serializer.serialize_struct("ScannedBlock", length)?;
        fields.serialize_field("checksum", &self.checksum)?;
        fields.serialize_field("hits", &self.hits)?;
        fields.serialize_field("listed", &self.listed)?;
        fields.serialize_field("value", &self.value)?;
        fields.serialize_field("unsettled", &self.unsettled)?;
        fields.serialize_field("end", &self.end)?;
        if has_coverage {
            fields.serialize_field("coverage", &self.coverage)?;
        }
        if has_extras {
            fields.serialize_field("extras", &self.extras)?;
        }
        fields.end()
    }
}

/// The points at which the filter or the body is neither proven nor disproven, so that the answer is not either.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnsettledPoints {
    pub count: u64,
    /// The first of those with the weakest reason.
    pub first: Point,
    /// The reason at that point.
    pub reason: Uncertainty,
}

impl UnsettledPoints {
    /// Adds these points to the `earlier` ones.
    pub fn append_to(self, earlier: &mut Option<Self>) {
        let Some(earlier) = earlier else {
            *earlier = Some(self);
            return;
        };
        earlier.count = earlier.count.saturating_add(self.count);
        if self.reason.is_weaker_than(earlier.reason) {
            earlier.first = self.first;
            earlier.reason = self.reason;
        }
    }
}

/// The point at which a scan stops.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum BlockEnd {
    /// Also the first hit of a `first` or an `exists`, whose scan has the negated body.
    Counterexample(Point),
    Refused(Point, Refusal),
}

impl BlockEnd {
    #[must_use]
    pub fn point(&self) -> &Point {
        match self {
            Self::Counterexample(point) | Self::Refused(point, _) => point,
        }
    }
}

impl OutcomeKind for ScannedBlocks {
    fn mismatch_message(&self) -> &'static str {
        "the blocks of a scan where none were asked for"
    }

    fn ends_search(&self) -> bool {
        self.0.last().is_some_and(|block| block.end.is_some())
    }

    fn refused_power(&self) -> Option<String> {
        match self.0.last()?.end.as_ref()? {
            BlockEnd::Refused(_, refusal) => refusal.of_long_power(),
            BlockEnd::Counterexample(_) => None,
        }
    }

    /// Hides an end, or else denies a listed hit. Otherwise changes the value or the checksum of the first block.
    fn falsified(&self) -> Outcome {
        let mut blocks = self.0.clone();
        if blocks.last_mut().and_then(|block| block.end.take()).is_some() {
            return Outcome::Scan(Self(blocks));
        }
        let has_unlisted_hits = |block: &ScannedBlock| block.hits > block.listed.len() as u64;
        let is_cut = blocks.iter().any(has_unlisted_hits);
        let denies = |block: &ScannedBlock| !block.listed.is_empty() && has_unlisted_hits(block) == is_cut;
        let index = blocks.iter().position(denies);
        match (index, blocks.get_mut(index.unwrap_or(0))) {
            (Some(_), Some(block)) => block.deny_last_listed_hit(),
            (None, Some(block)) => block.falsify_totals(),
            (_, None) => blocks.push(ScannedBlock::default()),
        }
        Outcome::Scan(Self(blocks))
    }
}

impl ScannedBlock {
    /// Counts one hit less. If the list must keep its length, the next point takes the place of the hit.
    fn deny_last_listed_hit(&mut self) {
        self.hits = self.hits.saturating_sub(1);
        if self.hits < self.listed.len() as u64 {
            self.listed.pop();
        } else if let Some(value) = self.listed.last_mut().and_then(|point| point.last_mut()) {
            *value = value.wrapping_add(1);
        }
    }

    fn falsify_totals(&mut self) {
        self.checksum ^= 1;
        if let Some(value) = &mut self.value {
            match value.magnitude.first_mut() {
                Some(low) => *low = low.checked_add(1).unwrap_or(1),
                None => value.magnitude.push(1),
            }
        }
    }
}
