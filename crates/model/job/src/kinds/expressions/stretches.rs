//! Divides a requested scan into *stretches*, which follow each other in stages, and cuts each into tasks. Plans
//! depend on this rule, so it must never change.
//!
//! Most scans are one stretch. The stretches of a search that may end early grow geometrically, so that the work
//! beyond its end stays in proportion. So do those of a scan in order, each of which is one task.

use expression::{OPEN_SIDE_SPAN, Scan};
use wire::limits::{REQUESTED_POSITIONS_MAX, TASK_SCAN_VALUES_MAX};

use super::{
    line_stage::ScanSpan,
    scan_request::{ScanPasses, ScanRequest, SharedRequest},
    shared_line::{LONG_SCAN_TASKS, PlanRules},
};

/// The work of a task, unless its stretch has [`LONG_SCAN_TASKS`] tasks. A request counts the cost of exact
/// arithmetic, so this is between a second and, with a sieve, some milliseconds.
const TASK_UNITS: u128 = 1 << 30;
/// The work of the first stretch of an independent search. It is less, because later points often cost far more.
const FIRST_SEARCH_UNITS: u128 = 1 << 24;
/// For the same reason, a stretch of such a search has at least this many tasks.
const SEARCH_TASKS_MIN: u128 = 8;
/// No task of an open `find` ends at its last hit, so its first stretch has only this many positions.
const FIRST_FIND_POSITIONS: u128 = 64;
/// The greatest length of a stretch. It covers any scan that cannot end early.
const WHOLE: u128 = REQUESTED_POSITIONS_MAX as u128;

/// The rule for one scan.
#[derive(Debug, Clone)]
pub(super) struct Stretches {
    request: SharedRequest,
    /// The number of positions that a plan scans at most.
    pub(super) positions: u128,
    /// The number of positions that the refusal of an unfinished search names.
    pub(super) limit: u128,
    first_length: u128,
    /// A later stretch has this many times the positions of all before it, without the lead-in.
    growth: u128,
    tasks_min: u128,
    /// The job's key `tasks`.
    tasks: Option<u32>,
}

impl ScanRequest {
    /// Returns whether the scan ends at a counterexample, at its first hit, or once it has enough hits.
    pub(super) fn may_end_early(&self) -> bool {
        match self.summary.form.as_str() {
            "for" | "first" | "exists" | "all" => true,
            "find" => self.is_open,
            _ => false,
        }
    }
}

impl Stretches {
    /// `positions` is the number of the positions of `scan`.
    pub(super) fn new(shared: SharedRequest, scan: &Scan, positions: u128, rules: PlanRules) -> Self {
        let request = shared.request();
        let lasting = |units: u128| units.div_ceil(request.position_units.max(1).into());
        let is_endless = request.is_open || scan.is_far() || positions > WHOLE;
        let (first_length, growth, tasks_min) = match (request.summary.passes, request.may_end_early()) {
            (_, true) if request.summary.form == "find" => (FIRST_FIND_POSITIONS, 1, 1),
            (ScanPasses::Independent, true) if is_endless => {
                (lasting(FIRST_SEARCH_UNITS), 3, SEARCH_TASKS_MIN)
            }
            // Even the first stretch then has a first pass, which no early counterexample cuts short.
            (ScanPasses::RunningSums, true) if rules.answers.has_lazy_sums() && rules.tasks > Some(1) => {
                (lasting(FIRST_SEARCH_UNITS), 1, 1)
            }
            (ScanPasses::RunningSums, true) | (ScanPasses::InOrder, _) => (lasting(TASK_UNITS), 1, 1),
            (ScanPasses::Independent | ScanPasses::RunningSums, _) => (WHOLE, 1, 1),
        };
        let limit = if scan.may_be_far() { positions.min(u128::from(OPEN_SIDE_SPAN) + 1) } else { WHOLE };
        let positions = positions.min(limit);
        Self { request: shared, positions, limit, first_length, growth, tasks_min, tasks: rules.tasks }
    }

    /// Returns the stretch that begins at `first`, which is below `self.positions`.
    pub(super) fn starting_at(&self, first: u128) -> ScanSpan {
        let request = self.request.request();
        let lead_in = request.lead_in.min(self.positions);
        let counted = first.saturating_sub(lead_in);
        let end = lead_in + counted + self.first_length.max(self.growth * counted);
        let mut length = (end.min(self.positions) - first).min(WHOLE);
        let task_positions_max = u128::from(TASK_SCAN_VALUES_MAX);
        let wanted = if request.summary.passes == ScanPasses::InOrder {
            length = length.min(task_positions_max);
            1
        } else {
            let task_positions = TASK_UNITS.div_ceil(request.position_units.max(1).into());
            let by_work = length.div_ceil(task_positions).clamp(self.tasks_min, LONG_SCAN_TASKS);
            self.tasks.map_or(by_work, u128::from)
        };
        let task_positions = u64::try_from(length.div_ceil(wanted).min(task_positions_max)).unwrap_or(1);
        ScanSpan { request: self.request.clone(), first, last: first + length - 1, task_positions }
    }
}
