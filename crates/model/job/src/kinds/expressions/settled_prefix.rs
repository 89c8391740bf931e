//! Finds the *bound* of a search: the last position up to which every point is settled.
//!
//! The bound advances by whole blocks. It stops for good before a task without an outcome, and before a block with a
//! refusal, a counterexample or an unsettled point. `docs/internals/certificate.md` specifies this rule.

use expression::{Goal, Scan, SearchPlace, SearchRest};

use super::{
    coverage::{Coverage, note_column},
    point_names,
    scan_task::ScanTask,
    scan_value::CarriedValue,
    scanned::{BlockEnd, Point, ScannedBlock},
    search_view::request_of,
};

/// The settled blocks at the beginning of a scan.
#[derive(Debug, Clone, Default)]
pub(super) struct SettledPrefix {
    /// The scan's first task with points.
    task: Option<ScanTask>,
    /// The position after the last settled block.
    next: u128,
    hits: u64,
    /// The first hits of a `find`.
    listed: Vec<Point>,
    /// The values after the last settled block.
    carried: Vec<CarriedValue>,
    coverage: Coverage,
    /// Whether a task before the scan's end has no outcome.
    lacks_task: bool,
    /// A point after the prefix that is neither proven nor disproven.
    unsettled: Option<Point>,
    /// The first end after the prefix.
    end: Option<BlockEnd>,
}

/// What a search has settled.
#[derive(Debug)]
pub(super) struct SettledSearch {
    pub(super) form: &'static str,
    /// See [`wire::conclusion::SearchBound::part`].
    pub(super) part: Option<u32>,
    pub(super) from: String,
    pub(super) up_to: String,
    pub(super) count: u64,
    pub(super) hits: Vec<String>,
    /// What is known of later points, and which ranges have had no value.
    pub(super) note: Option<String>,
    /// `None` if the search can only begin again.
    pub(super) continuation: Option<String>,
}

impl SettledPrefix {
    /// Adds the next task that scans points. The shape of its blocks is checked.
    pub(super) fn add(&mut self, task: &ScanTask, blocks: &[ScannedBlock]) {
        if self.task.is_none() && task.first <= lead_in(task) {
            self.task = Some(task.clone());
            self.next = task.first;
        }
        for (block, positions) in blocks.iter().zip(task.blocks()) {
            if self.end.is_none() {
                self.end.clone_from(&block.end);
            }
            if self.unsettled.is_none() {
                self.unsettled = block.unsettled.as_ref().map(|unsettled| unsettled.first.clone());
            }
            let is_stopped = self.lacks_task || self.end.is_some() || self.unsettled.is_some();
            if is_stopped || *positions.start() != self.next {
                continue;
            }
            self.next = positions.end() + 1;
            self.hits = self.hits.saturating_add(block.hits);
            let room = (task.hits as usize).saturating_sub(self.listed.len());
            self.listed.extend(block.listed.iter().take(room).cloned());
            self.carried.clone_from(&block.extras.carried);
            self.coverage |= block.coverage;
        }
    }

    /// Notes that the next task has no outcome.
    pub(super) fn add_missing(&mut self) {
        self.lacks_task |= self.end.is_none();
    }

    pub(super) fn lacks_task(&self) -> bool {
        self.lacks_task
    }

    /// Returns `None` if the scan is no search, or if no point is settled. Its line has finished `earlier_scans`.
    pub(super) fn search(&self, earlier_scans: usize) -> Option<SettledSearch> {
        let task = self.task.as_ref().filter(|task| self.next > lead_in(task))?;
        let scan = task.scan().filter(|scan| !scan.box_sides.is_empty())?;
        if !matches!(scan.goal, Goal::Holds | Goal::Find | Goal::Count) {
            return None;
        }
        let text = task.statement.text();
        let number = request_of(task).and_then(|request| request.header).map(|number| number as usize);
        let place = SearchPlace::of(text, scan, number);
        let name = |position| point_names::named(scan, &scan.point_at(position));
        // Without hits, the rest begins with a whole row.
        let has_gained =
            self.hits > 0 || scan.point_at(self.next).first() != scan.point_at(lead_in(task)).first();
        Some(SettledSearch {
            form: scan.form(),
            part: u32::try_from(earlier_scans + 1).ok().filter(|_| !place.is_whole()),
            from: name(lead_in(task)),
            up_to: name(self.next - 1),
            count: self.hits,
            hits: self.listed.iter().map(|point| point_names::bare(point)).collect(),
            note: note_column(self.later_point(scan), &self.coverage.notes(&scan.headers())),
            continuation: self.rest(scan, place).filter(|_| has_gained).and_then(|rest| rest.statement(text)),
        })
    }

    /// Returns `None` if a `with` carries a value that is not exact. Running sums need no start.
    fn rest<'s>(&self, scan: &'s Scan, place: SearchPlace) -> Option<SearchRest<'s>> {
        let carried = if scan.header.recurrence.is_some() { &self.carried[..] } else { &[] };
        let carried = carried.iter().map(exact_text).collect::<Option<_>>()?;
        Some(SearchRest { scan, place, position: self.next, hits: self.hits, carried })
    }

    fn later_point(&self, scan: &Scan) -> Option<String> {
        let (point, finding) = match &self.end {
            Some(BlockEnd::Counterexample(point)) => (point, format!("a {}", sought(scan.form()))),
            Some(BlockEnd::Refused(point, _)) => (point, "refused".to_owned()),
            None => (self.unsettled.as_ref()?, "neither proven nor disproven".to_owned()),
        };
        (!point.is_empty())
            .then(|| format!("beyond the bound, {} is {finding}", point_names::named(scan, point)))
    }
}

/// Returns the noun for the points that a search of this form looks for.
pub(super) fn sought(form: &str) -> &'static str {
    if matches!(form, "for" | "all") { "counterexample" } else { "hit" }
}

fn lead_in(task: &ScanTask) -> u128 {
    request_of(task).map_or(0, |request| request.lead_in)
}

fn exact_text(carried: &CarriedValue) -> Option<String> {
    let CarriedValue::Value(value) = carried else { return None };
    if let Some(integer) = value.as_integer() {
        return Some(integer.integer().to_string());
    }
    let power = if value.exponent == 0 { String::new() } else { format!(" * 2^{}", value.exponent) };
    value.is_exact().then(|| format!("{}/{}{power}", value.low.integer(), value.denominator.integer()))
}
