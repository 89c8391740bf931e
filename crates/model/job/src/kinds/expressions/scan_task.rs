//! Defines the task that scans a range of a statement's [positions](expression::Scan).

use std::{
    ops::RangeInclusive,
    sync::{Arc, OnceLock},
};

use expression::{Dialect, Feature, Goal, Passes, Scan, parse_scan};
use serde::{Deserialize, Serialize, Serializer, ser::SerializeStruct};
use wire::{
    domain::Engine,
    formula::Formula,
    limits::{
        BLOCK_VALUE_BITS_MAX, CARRIED_BITS_MAX, HITS_LISTED_MAX, OUTCOME_OVERHEAD_BYTES_MAX,
        RANGE_VALUE_WORK_UNITS_MAX, TASK_BLOCKS_MAX, TASK_SCAN_VALUES_MAX, WORK_FACTOR_MAX, WORK_UNITS_MAX,
    },
};

use super::{
    audited_chains::{WHOLE_POSITIONS_MAX, has_chains},
    long_tests::has_long_tests,
    scan_request::{RequestedPart, ScanPass},
    scan_value::CarriedValue,
    scanned::ScannedBlock,
};
use crate::{
    answers::Version,
    capability::Need,
    kinds::traits::{Execution, TaskExtent, TaskKind, TaskSample, Weight},
    policy::AuditMethod,
    strict_toml::quoted,
};

/// A task without loops whose ends are at most this far apart takes milliseconds.
const LIGHT_SCAN_SPAN_MAX: u128 = 10_000;
/// The encoded size of one value of a point, and an upper bound on that of the header of an array.
const COORDINATE_BYTES: u64 = 18;
/// An upper bound on the encoded size of a block without its points, its value and its refusal.
const BLOCK_FRAME_BYTES: u64 = 128;
/// The most bytes of the three integers in the enclosure of a block.
pub(super) const ENCLOSURE_BYTES_MAX: usize = 3 * (BLOCK_VALUE_BITS_MAX as usize / 8);

/// The positions from `first` to `last` of one statement.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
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
    /// `None` if the text alone determines the scan.
    #[serde(default)]
    pub requested: Option<RequestedPart>,
    /// Whether the task belongs to a `for` that is refused at its first position, and looks on for a counterexample. It
    /// passes over refused points, and has one block. That ends with a counterexample, with a refusal if the task has
    /// left points out, or not at all.
    #[serde(default)]
    pub looks_on: bool,
}

/// Omits the last fields while they are empty, so that the tasks of earlier versions keep their encoding.
impl Serialize for ScanTask {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let has_requested = self.looks_on || self.requested.is_some();
        let length = 7 + usize::from(has_requested) + usize::from(self.looks_on);
        let mut fields = serializer.serialize_struct("ScanTask", length)?;
        fields.serialize_field("agree_digits", &self.agree_digits)?;
        fields.serialize_field("statement", &self.statement)?;
        fields.serialize_field("first", &self.first)?;
        fields.serialize_field("last", &self.last)?;
        fields.serialize_field("work", &self.work)?;
        fields.serialize_field("hits", &self.hits)?;
        fields.serialize_field("answers", &self.answers)?;
        if has_requested {
            fields.serialize_field("requested", &self.requested)?;
        }
        if self.looks_on {
            fields.serialize_field("looks_on", &self.looks_on)?;
        }
        fields.end()
    }
}

/// A whole statement. It is parsed on first use in a dialect, and all clones share the result.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct ScanText(Arc<ParsedText>);

#[derive(Debug)]
struct ParsedText {
    text: String,
    in_forms: OnceLock<Option<Scan>>,
    in_searches: OnceLock<Option<Scan>>,
    in_analysis: OnceLock<Option<Scan>>,
    in_ninth: OnceLock<Option<Scan>>,
    in_tenth: OnceLock<Option<Scan>>,
    has_chains: OnceLock<bool>,
}

impl ScanText {
    /// Keeps a statement with the result of parsing it.
    pub(super) fn parsed(text: &str, dialect: Dialect, scan: Scan) -> Self {
        let statement = Self::from(text.to_owned());
        statement.cached(dialect).get_or_init(|| Some(scan));
        statement
    }

    fn cached(&self, dialect: Dialect) -> &OnceLock<Option<Scan>> {
        match dialect {
            Dialect::Basic | Dialect::Forms => &self.0.in_forms,
            Dialect::Searches => &self.0.in_searches,
            Dialect::Analysis => &self.0.in_analysis,
            Dialect::Ninth => &self.0.in_ninth,
            Dialect::Tenth => &self.0.in_tenth,
        }
    }

    #[must_use]
    pub fn text(&self) -> &str {
        &self.0.text
    }

    /// Returns `None` if the text is no scan, which only a faulty coordinator sends.
    #[must_use]
    pub fn scan(&self, dialect: Dialect) -> Option<&Scan> {
        self.cached(dialect)
            .get_or_init(|| parse_scan(self.text(), dialect.with_feature(Feature::FORMS)).ok().flatten())
            .as_ref()
    }

    /// Returns whether the statement may test a long number for primality.
    pub(super) fn has_chains(&self, answers: Version) -> bool {
        answers.audits_long_tests() && *self.0.has_chains.get_or_init(|| has_chains(self.text(), answers))
    }

    /// Returns whether a position may stand for many steps. The rule reads only words, so that a verifier can follow it
    /// easily.
    pub(super) fn has_loops(&self, dialect: Dialect) -> bool {
        self.has_inner_ranges(dialect) || self.words().any(|word| word == b"iterate" || word == b"steps")
    }

    /// Returns whether the text has a range that is no side of the box.
    pub(super) fn has_inner_ranges(&self, dialect: Dialect) -> bool {
        let sides = self.scan(dialect).map_or(0, |scan| scan.box_sides.len());
        self.words().filter(|word| *word == b"in").count() > sides
    }

    pub(super) fn words(&self) -> impl Iterator<Item = &[u8]> {
        self.text().as_bytes().split(|byte| !byte.is_ascii_alphanumeric() && *byte != b'_')
    }
}

impl From<String> for ScanText {
    fn from(text: String) -> Self {
        Self(Arc::new(ParsedText {
            text,
            in_forms: OnceLock::new(),
            in_searches: OnceLock::new(),
            in_analysis: OnceLock::new(),
            in_ninth: OnceLock::new(),
            in_tenth: OnceLock::new(),
            has_chains: OnceLock::new(),
        }))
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
    /// Returns the scan of the request, or else that of the text.
    #[must_use]
    pub fn scan(&self) -> Option<&Scan> {
        match &self.requested {
            Some(part) => {
                part.request.scan(self.statement.text(), self.answers).filter(|_| self.answers.has_searches())
            }
            None => self.statement.scan(self.answers.dialect()),
        }
    }

    /// Returns whether the task only sums the terms of running sums.
    #[must_use]
    pub fn sums_terms(&self) -> bool {
        self.requested.as_ref().is_some_and(|part| part.pass == ScanPass::Terms)
    }

    /// Returns the statement, or `None` if no plan has such a task. Only a faulty coordinator sends one.
    #[must_use]
    pub fn checked_scan(&self) -> Option<&Scan> {
        let scan = self.scan()?;
        let distance = self.last.checked_sub(self.first)?;
        let has_fitting_span = if self.looks_on {
            self.may_look_on() && !self.sums_terms()
        } else {
            distance < u128::from(TASK_SCAN_VALUES_MAX) && self.has_fitting_pass(scan)
        };
        let is_planned = self.answers.has_scans()
            && has_fitting_span
            && self.last < scan.positions()?
            && (1..=WORK_FACTOR_MAX).contains(&self.work)
            && self.hits <= HITS_LISTED_MAX;
        is_planned.then_some(scan)
    }

    /// Returns whether the task belongs to a `for` with an end, which [looks on](Self::looks_on) after a refusal.
    pub(super) fn may_look_on(&self) -> bool {
        self.scan().is_some_and(|scan| may_look_on(scan, self.answers))
    }

    fn has_fitting_pass(&self, scan: &Scan) -> bool {
        match self.requested.as_ref().map(|part| &part.pass) {
            None => true,
            Some(ScanPass::Terms) => scan.passes() == Passes::RunningSums,
            Some(ScanPass::Points(carried)) => {
                carried.len() == if self.first == 0 { 0 } else { scan.carried_count() }
                    && CarriedValue::fit_together(carried)
            }
        }
    }

    /// Returns the values with which the block after `earlier` starts. The first block has no earlier one.
    #[must_use]
    pub fn carried_after<'t>(&'t self, earlier: Option<&'t ScannedBlock>) -> &'t [CarriedValue] {
        match &self.requested {
            Some(RequestedPart { pass: ScanPass::Points(carried), .. }) => {
                earlier.map_or(carried, |block| &block.extras.carried)
            }
            _ => &[],
        }
    }

    /// Bounds the probable hits and the carried values of a block.
    fn extras_bytes_max(&self, scan: &Scan, point_bytes: u64) -> u64 {
        if !self.answers.has_searches() {
            return 0;
        }
        let carried = match scan.carried_count() as u64 {
            0 => 0,
            count => CARRIED_BITS_MAX / 8 + count * OUTCOME_OVERHEAD_BYTES_MAX,
        };
        BLOCK_FRAME_BYTES + self.probable_listed_max(scan.goal) * point_bytes + carried
    }

    /// Returns how many probable hits a block lists.
    #[must_use]
    pub fn probable_listed_max(&self, goal: Goal) -> u64 {
        if goal == Goal::Find { self.hits.into() } else { 0 }
    }

    /// Returns whether an auditor evaluates all positions again, with a witness of the long tests.
    ///
    /// That depends on the whole statement. The first tasks of a search may have only short candidates, but they cost little,
    /// and the search is proven only with them.
    #[must_use]
    pub fn is_audited_whole(&self) -> bool {
        // A task that looks on has a single block, so a sample would take all of it anyway.
        (self.looks_on || self.last.abs_diff(self.first) < WHOLE_POSITIONS_MAX)
            && self.statement.has_chains(self.answers)
    }

    fn position_count(&self) -> u128 {
        self.last.saturating_sub(self.first).saturating_add(1)
    }

    /// Returns the positions of each block. All but the last are equally long.
    pub fn blocks(&self) -> impl Iterator<Item = RangeInclusive<u128>> + use<> {
        let Self { first, last, .. } = *self;
        let blocks_max = if self.looks_on { 1 } else { TASK_BLOCKS_MAX };
        let length = (last.saturating_sub(first) / u128::from(blocks_max)).saturating_add(1);
        let starts = std::iter::successors(Some(first), move |start| start.checked_add(length));
        starts
            .take_while(move |start| *start <= last)
            .map(move |start| start..=start.saturating_add(length - 1).min(last))
    }

    /// Returns the budget for one point of `scan`. The points of a small box share that of a whole expression.
    /// A point gets all of it if a single worker would have given it as much, if it may hold long values, or if it has an
    /// integral or an infinite range.
    #[must_use]
    pub fn point_units(&self, scan: &Scan) -> u64 {
        let is_reducer = scan.search.is_some() || !matches!(scan.goal, Goal::Holds | Goal::Find);
        let is_special = is_reducer || !scan.is_pointwise() || scan.box_sides.is_empty();
        if scan.search.is_some() || scan.has_limit() || (self.requested.is_some() && is_special) {
            return WORK_UNITS_MAX.saturating_mul(self.work.into());
        }
        let is_box = scan.box_sides.len() == scan.header.variables.len();
        self.shared_units(scan.positions().filter(|_| is_box))
    }

    /// Returns the budget for a point whose running sums are added up as plain sums. `scan` has those.
    #[must_use]
    pub fn plain_point_units(&self, scan: &Scan) -> u64 {
        self.shared_units(scan.constant_points())
    }

    /// Returns the budget for one point. The number of points is `None` unless they form a box.
    fn shared_units(&self, points: Option<u128>) -> u64 {
        let points = points.and_then(|points| u64::try_from(points).ok());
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

impl TaskKind for ScanTask {
    fn subject(&self) -> String {
        format!("a part of `{}`", quoted(self.statement.text()))
    }

    fn engines(&self) -> &'static [Engine] {
        let has_kernel = !self.looks_on && self.scan().is_some_and(Scan::has_kernel);
        if has_kernel { &[Engine::Cpu, Engine::Gpu] } else { &[Engine::Cpu] }
    }

    fn may_have_long_powers(&self) -> bool {
        names_powers(self.statement.text(), self.answers)
    }

    fn shares_card(&self) -> bool {
        // A kernel needs far more points than these.
        let has_few_points = || {
            self.last.abs_diff(self.first) <= LIGHT_SCAN_SPAN_MAX
                && !self.statement.has_loops(self.answers.dialect())
        };
        self.may_have_long_powers() && (has_few_points() || !self.engines().contains(&Engine::Gpu))
    }

    fn needs(&self) -> Vec<Need> {
        self.answers.max(Version::Fourth).need().into_iter().collect()
    }

    fn execution(&self) -> Execution {
        Execution { is_resumable: self.weight() == Weight::Heavy && !self.looks_on, ..Execution::default() }
    }

    fn samples(&self, formula: Formula) -> Vec<TaskSample> {
        let prefix = |length: u128| Self { last: self.first + (length - 1), ..self.clone() }.into();
        TaskSample::prefixes(self.position_count(), formula, prefix)
    }

    fn may_end_early(&self) -> bool {
        self.scan().is_some_and(|scan| scan.goal == Goal::Holds)
    }

    fn extent(&self) -> Option<TaskExtent> {
        // The time of a task that looks on does not follow from its length.
        (!self.looks_on)
            .then(|| TaskExtent { routine: self.statement.text().to_owned(), steps: self.position_count() })
    }

    fn audits(&self) -> AuditMethod {
        AuditMethod::SampledItems
    }

    fn has_audited_chains(&self) -> bool {
        self.is_audited_whole()
    }

    fn is_evaluated_by_audits(&self) -> bool {
        self.is_audited_whole()
    }

    fn outcome_bytes_max(&self) -> u64 {
        // The overhead covers a refusal.
        let overhead_bytes = 2 * OUTCOME_OVERHEAD_BYTES_MAX;
        let Some(scan) = self.checked_scan() else { return overhead_bytes };
        let point_bytes = COORDINATE_BYTES * (1 + scan.header.variables.len() as u64);
        let value_bytes = match scan.goal {
            _ if scan.has_fractions => ENCLOSURE_BYTES_MAX as u64,
            goal if is_arithmetic(goal) => u64::from(BLOCK_VALUE_BITS_MAX / 8),
            _ => 0,
        };
        // A block names its first unsettled point, and its end. That of a `count` also names its first hit.
        let block_bytes =
            BLOCK_FRAME_BYTES + 3 * point_bytes + value_bytes + self.extras_bytes_max(scan, point_bytes);
        overhead_bytes
            + self.blocks().count() as u64 * block_bytes
            + self.listed_max(scan.goal, 0) * point_bytes
    }

    fn weight(&self) -> Weight {
        let is_short = self.last.abs_diff(self.first) <= LIGHT_SCAN_SPAN_MAX;
        if is_short
            && !self.looks_on
            && self.work == 1
            && self.requested.is_none()
            && !self.statement.has_loops(self.answers.dialect())
            && !(self.answers.cuts_by_work() && has_long_tests(self.statement.text()))
        {
            Weight::Light
        } else {
            Weight::Heavy
        }
    }
}

/// Returns whether `text` has a test of primality, a `powmod`, or perhaps the remainder of a power.
#[must_use]
pub fn names_powers(text: &str, answers: Version) -> bool {
    answers >= Version::Tenth
        && (text.contains("_prime") || text.contains("powmod") || (text.contains('%') && text.contains('^')))
}

/// Returns whether the blocks of such a scan have a value.
pub(super) fn is_arithmetic(goal: Goal) -> bool {
    matches!(goal, Goal::Sum | Goal::Product | Goal::Min | Goal::Max)
}

/// Returns whether a scan looks on for a counterexample after a refusal.
pub(super) fn may_look_on(scan: &Scan, answers: Version) -> bool {
    answers.looks_beyond_refusals() && scan.goal == Goal::Holds && scan.search.is_none() && scan.has_end()
}
