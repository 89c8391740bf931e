//! Defines the task that scans a range of a statement's [positions](expression::Scan), and its outcome.

use std::{
    ops::RangeInclusive,
    sync::{Arc, OnceLock},
};

use expression::{Goal, Scan, parse_scan};
use serde::{Deserialize, Serialize};
use wire::limits::{RANGE_VALUE_WORK_UNITS_MAX, TASK_BLOCKS_MAX, WORK_UNITS_MAX};

use super::Refusal;
use crate::answers::Version;

/// The positions from `first` to `last` of one statement.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanTask {
    pub agree_digits: u32,
    pub statement: ScanText,
    pub first: u128,
    /// At least `first`.
    pub last: u128,
    /// Multiplies the budgets of work.
    pub work: u32,
    /// The most hits that the blocks of a `find` list together.
    pub hits: u32,
    pub answers: Version,
}

/// A whole statement. It is parsed on first use, and all clones share the result.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct ScanText(Arc<(String, OnceLock<Option<Scan>>)>);

impl ScanText {
    #[must_use]
    pub fn text(&self) -> &str {
        &self.0.0
    }

    /// Returns `None` if the text is no scan, which only a faulty coordinator sends.
    #[must_use]
    pub fn scan(&self) -> Option<&Scan> {
        self.0.1.get_or_init(|| parse_scan(self.text()).ok().flatten()).as_ref()
    }
}

impl From<String> for ScanText {
    fn from(text: String) -> Self {
        Self(Arc::new((text, OnceLock::new())))
    }
}

impl From<ScanText> for String {
    fn from(statement: ScanText) -> Self {
        statement.text().to_owned()
    }
}

impl PartialEq for ScanText {
    fn eq(&self, other: &Self) -> bool {
        self.text() == other.text()
    }
}

impl Eq for ScanText {}

impl ScanTask {
    /// Returns the positions of each block. All but the last are equally long.
    pub fn blocks(&self) -> impl Iterator<Item = RangeInclusive<u128>> + use<> {
        let Self { first, last, .. } = *self;
        let length = last.saturating_sub(first) / u128::from(TASK_BLOCKS_MAX) + 1;
        let starts = std::iter::successors(Some(first), move |start| start.checked_add(length));
        starts
            .take_while(move |start| *start <= last)
            .map(move |start| start..=start.saturating_add(length - 1).min(last))
    }

    /// Returns the budget for one point of `scan`. The points of a small box share that of a whole expression.
    #[must_use]
    pub fn point_units(&self, scan: &Scan) -> u64 {
        let is_box = scan.box_sides.len() == scan.header.variables.len();
        let points = scan.positions().filter(|_| is_box).and_then(|points| u64::try_from(points).ok());
        let share = points.map_or(0, |points| WORK_UNITS_MAX / points);
        share.max(RANGE_VALUE_WORK_UNITS_MAX).saturating_mul(self.work.into())
    }

    /// Returns how many hits a block lists, if the earlier blocks of the task have `earlier_hits` hits.
    #[must_use]
    pub fn listed_max(&self, goal: Goal, earlier_hits: u64) -> u64 {
        match goal {
            Goal::Find => u64::from(self.hits).saturating_sub(earlier_hits),
            Goal::Count => 1,
            _ => 0,
        }
    }
}

/// A value for each variable. Where a bound is refused, only the variables before it have one.
pub type Point = Vec<i128>;

/// The outcome of a scan task: its blocks in order, up to the first that has an end.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScannedBlocks(pub Vec<ScannedBlock>);

/// The result of one block. If it has an end, the other fields cover the points before that.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScannedBlock {
    /// The sum of the points' checksums, modulo 2^64.
    pub checksum: u64,
    /// The number of points at which the body of a `find` or `count` is proven true.
    pub hits: u64,
    /// The first of them, up to [`ScanTask::listed_max`].
    pub listed: Vec<Point>,
    /// The sum, product, minimum or maximum. `None` if the block has no term.
    pub value: Option<SignedBytes>,
    pub unsettled: Option<UnsettledPoints>,
    pub end: Option<BlockEnd>,
}

/// An integer of any size.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedBytes {
    pub is_negative: bool,
    /// Little-endian, without high zero bytes.
    #[serde(with = "serde_bytes")]
    pub magnitude: Vec<u8>,
}

/// The points at which the filter or the body is neither proven nor disproven, so that the answer is not either.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnsettledPoints {
    pub count: u64,
    pub first: Point,
    /// The reason at the first.
    pub reason: Uncertainty,
}

/// The reason that a formula is neither proven nor disproven.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Uncertainty {
    /// Two sides agree to the requested number of digits.
    SidesAgree,
    /// A number is a probable prime but was not proven prime.
    ProbablePrime,
}

/// The point at which a scan stops.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum BlockEnd {
    Counterexample(Point),
    Refused(Point, Refusal),
}
