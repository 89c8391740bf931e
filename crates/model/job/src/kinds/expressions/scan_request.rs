//! Defines how workers plan a scan that the text alone does not determine.
//!
//! A worker answers such a line with a [`ScanRequest`], and the plan grows by the tasks of that scan. If the request is
//! for the whole statement, their blocks are joined into its answer. Otherwise the line is evaluated again with the
//! scan's result, and gives its answer or the next request.

use std::sync::{Arc, OnceLock};

use expression::{Captured, Passes, Scan, ScanSource};
use serde::{Deserialize, Serialize};

use super::{
    coverage::{AnswerNote, HeaderCoverage},
    scan_value::{CarriedValue, ScanValue},
};
use crate::{answers::Version, file::quoted};

/// A scan that a line needs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanRequest {
    /// The number of the reducer among the statement's headers. `None` stands for the whole statement, which is then a
    /// `for`, a `find` or a `count`, or from version 10 on any reducer of integers or truths.
    pub header: Option<u32>,
    /// A value for each variable that the header sees. `None` is a leading `let` that each task evaluates itself.
    pub captured: Vec<Option<ScanValue>>,
    /// The first and the last value of each side of the box. Their product, the number of positions, is below 2^127.
    /// Without a side there is one position.
    pub sides: Vec<(i128, i128)>,
    /// The number of final sides that are wider than the ranges of their variables.
    pub hulls: u32,
    /// Whether the search has no end that a cluster could reach. The box then has only its first points.
    pub is_open: bool,
    /// The number of first positions that have no point, and only add terms to running sums. [`ScanPass::Points`] may
    /// leave them out, if the sums come from [`ScanPass::Terms`].
    pub lead_in: u128,
    /// A rough cost of a position, in units of work. At least 1. From version 10 on, it is measured at a sample of points.
    pub position_units: u64,
    pub summary: ScanSummary,
}

/// What a plan must know of a requested scan. It follows from the text and the other fields of the request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanSummary {
    /// The word with which the statement or the reducer begins, such as `for`, `sum` or `first`.
    pub form: String,
    /// The names of the header's variables, shortened as answers quote them.
    pub variables: Vec<String>,
    pub passes: ScanPasses,
    /// The number of running sums, or of variables of a `with`, that pass from one position to the next.
    pub carried: u32,
    /// Whether the blocks have a `value`. Those of another `sum`, `product`, `min`, `max` or `last` have an `enclosure`.
    pub has_integer_terms: bool,
    /// For each header that has bits of coverage, the note that it gets if it is reached and never evaluated.
    pub notes: Vec<AnswerNote>,
}

/// The encoded form of [`Passes`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ScanPasses {
    /// Each task has the pass [`ScanPass::Points`], and carries nothing.
    Independent,
    /// Tasks of [`ScanPass::Terms`] give the sums with which the tasks of [`ScanPass::Points`] start.
    RunningSums,
    /// Each task has the pass [`ScanPass::Points`], and starts with what the last block of the task before it carries.
    InOrder,
}

/// What a task of a requested scan computes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ScanPass {
    /// Only the terms of the running sums. Each block carries the sums of the terms at its own positions.
    Terms,
    /// The points, from these values before the task's first position. They are empty at position 0, and if the scan
    /// carries nothing. Each block without an end carries the values after its last position.
    Points(Vec<CarriedValue>),
}

/// The part of a task that only a requested scan has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestedPart {
    pub request: SharedRequest,
    pub pass: ScanPass,
}

/// A request for one statement. Its scan is built on first use, and all clones share the result.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(from = "ScanRequest", into = "ScanRequest")]
pub struct SharedRequest(Arc<(ScanRequest, OnceLock<Option<Scan>>)>);

impl ScanRequest {
    /// Returns the scan of the statement `text` that this requests, or `None` if the statement has no such scan.
    #[must_use]
    pub fn scan(&self, text: &str, answers: Version) -> Option<Scan> {
        let source = ScanSource::parse_in(text, answers.dialect()).ok()?;
        let is_sound = self.captured.iter().flatten().all(ScanValue::is_well_formed);
        let fitted = |scan: Scan| {
            let sides = self.sides.iter().map(|(first, last)| *first..=*last).collect();
            scan.with_sides(sides, self.hulls as usize)
                .filter(|scan| is_sound && ScanSummary::of(scan) == self.summary)
        };
        // The passes and the number of sides show whether the request carries its running sums.
        let carried = Self::scan_without_sides(&source, self.header, &self.captured)?;
        if answers.has_lazy_sums() {
            fitted(carried.clone().with_uncarried_sums()).or_else(|| fitted(carried))
        } else {
            fitted(carried.clone()).or_else(|| fitted(carried.with_plain_sums()))
        }
    }

    /// Returns the scan for the fields `header` and `captured` of a request.
    #[must_use]
    pub fn scan_without_sides(
        source: &ScanSource,
        header: Option<u32>,
        captured: &[Option<ScanValue>],
    ) -> Option<Scan> {
        source.scan(header.map(|header| header as usize), &captured_kinds(captured))
    }
}

fn captured_kinds(captured: &[Option<ScanValue>]) -> Vec<Captured> {
    let kind = |value: &Option<ScanValue>| match value {
        None => Captured::Leading,
        Some(value) => small_integer(value).map_or(Captured::Other, Captured::Integer),
    };
    captured.iter().map(kind).collect()
}

fn small_integer(value: &ScanValue) -> Option<i128> {
    value.as_integer().and_then(|value| i128::try_from(value.integer()).ok())
}

impl ScanSummary {
    #[must_use]
    pub fn of(scan: &Scan) -> Self {
        let headers = scan.headers();
        Self {
            form: scan.form().to_owned(),
            variables: scan.header.variables.iter().map(|variable| quoted(&variable.name)).collect(),
            passes: match scan.passes() {
                Passes::Independent => ScanPasses::Independent,
                Passes::RunningSums => ScanPasses::RunningSums,
                Passes::InOrder => ScanPasses::InOrder,
            },
            carried: u32::try_from(scan.carried_count()).unwrap_or(u32::MAX),
            has_integer_terms: scan.has_integer_terms(),
            notes: headers
                .iter()
                .zip(HeaderCoverage::all())
                .map(|(named, _)| AnswerNote::of_empty(named))
                .collect(),
        }
    }
}

impl SharedRequest {
    #[must_use]
    pub fn request(&self) -> &ScanRequest {
        &self.0.0
    }

    /// The arguments must be the same in all calls.
    pub(super) fn scan(&self, text: &str, answers: Version) -> Option<&Scan> {
        self.0.1.get_or_init(|| self.request().scan(text, answers)).as_ref()
    }
}

impl From<ScanRequest> for SharedRequest {
    fn from(request: ScanRequest) -> Self {
        Self(Arc::new((request, OnceLock::new())))
    }
}

impl From<SharedRequest> for ScanRequest {
    fn from(shared: SharedRequest) -> Self {
        shared.request().clone()
    }
}

impl PartialEq for SharedRequest {
    fn eq(&self, other: &Self) -> bool {
        self.request() == other.request()
    }
}

impl Eq for SharedRequest {}
