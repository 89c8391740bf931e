//! Divides a requested scan into *stretches*, which follow each other in stages, and cuts each into tasks. Plans
//! depend on this rule, so it must never change.
//!
//! Most scans are one stretch. The stretches of a search that may end early grow geometrically, so that the work
//! beyond its end stays in proportion. So do those of a scan in order, each of which is one task.
//!
//! A stretch has about as many tasks as each of them takes milliseconds. So the time for which workers wait at its end
//! shrinks against its work, and units that are a hundred times too many give only ten times the tasks.

use expression::{OPEN_SIDE_SPAN, Scan};
use wire::limits::{REQUESTED_POSITIONS_MAX, STAGE_TASKS_MAX, TASK_SCAN_VALUES_MAX};

use super::{
    line_stage::ScanSpan,
    scan_request::{ScanPasses, ScanRequest, SharedRequest},
    shared_line::{LONG_SCAN_TASKS, PlanRules},
};

/// The least work of a task with carried values. Up to version 9 it is the work of any task, unless its stretch has
/// [`LONG_SCAN_TASKS`] tasks.
const TASK_UNITS: u128 = 1 << 30;
/// The least work of a task without carried values: about a tenth of a second.
const INDEPENDENT_TASK_UNITS_MIN: u128 = 1 << 27;
/// The most work of a task: about five minutes. That leaves room for units that are too few.
const TASK_UNITS_MAX: u128 = 1 << 38;
/// The number of a stretch's tasks is the square root of its work divided by this. An hour gives about 1,850 tasks.
const SQUARE_UNITS: u128 = 1 << 20;
/// So many tasks keep thousands of threads busy. A stretch gets more only for [`TASK_UNITS_MAX`].
const SPREAD_TASKS_MAX: u128 = 1 << 14;
/// A task of a scan in order may always have the positions before it divided by this, so that the job's stages suffice.
const ORDERED_SHARES: u128 = 256;
/// The work of the first stretch of an independent search. It is less, because later points often cost far more.
const FIRST_SEARCH_UNITS: u128 = 1 << 24;
/// For the same reason, a stretch of such a search has at least this many tasks.
const SEARCH_TASKS_MIN: u128 = 8;
/// No task of an open `find` ends at its last hit, so its first stretch has only this many positions. From version 10 on,
/// that of an independent search has at least as many, since its units are those of later points.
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
    is_cut_by_work: bool,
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

    fn units_of(&self, positions: u128) -> u128 {
        positions.saturating_mul(self.position_units.max(1).into())
    }

    /// Returns the number of positions that take this much work.
    fn positions_of(&self, units: u128) -> u128 {
        units.div_ceil(self.units_of(1))
    }

    /// Returns the number of tasks for a stretch of this length.
    fn tasks_by_work(&self, length: u128) -> u128 {
        let units = self.units_of(length);
        let task_units_min = match self.summary.passes {
            ScanPasses::Independent => INDEPENDENT_TASK_UNITS_MIN,
            ScanPasses::RunningSums | ScanPasses::InOrder => TASK_UNITS,
        };
        let spread = (units / SQUARE_UNITS).isqrt().min(SPREAD_TASKS_MAX);
        let spread = spread.min(length.div_ceil(self.positions_of(task_units_min)));
        spread.max(units.div_ceil(TASK_UNITS_MAX)).min(STAGE_TASKS_MAX.into())
    }
}

impl Stretches {
    /// `positions` is the number of the positions of `scan`.
    pub(super) fn new(shared: SharedRequest, scan: &Scan, positions: u128, rules: PlanRules) -> Self {
        let request = shared.request();
        let lasting = |units| request.positions_of(units);
        let is_cut_by_work = rules.answers.cuts_by_work();
        // An early end would drop a flood of tasks.
        let is_vast = is_cut_by_work
            && rules.tasks.is_none()
            && request.units_of(positions) > SPREAD_TASKS_MAX * TASK_UNITS_MAX;
        let is_endless = request.is_open || scan.is_far() || positions > WHOLE || is_vast;
        let (first_length, growth, tasks_min) = match (request.summary.passes, request.may_end_early()) {
            (_, true) if request.summary.form == "find" => (FIRST_FIND_POSITIONS, 1, 1),
            (ScanPasses::Independent, true) if is_endless => {
                let least = if is_cut_by_work { FIRST_FIND_POSITIONS } else { 1 };
                (lasting(FIRST_SEARCH_UNITS).max(least), 3, SEARCH_TASKS_MIN)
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
        let tasks = rules.tasks;
        Self { request: shared, positions, limit, first_length, growth, tasks_min, tasks, is_cut_by_work }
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
            if self.is_cut_by_work {
                length = length.min(request.positions_of(TASK_UNITS_MAX).max(first / ORDERED_SHARES));
            }
            1
        } else if let Some(tasks) = self.tasks {
            tasks.into()
        } else if self.is_cut_by_work {
            request.tasks_by_work(length).max(self.tasks_min)
        } else {
            length.div_ceil(request.positions_of(TASK_UNITS)).clamp(self.tasks_min, LONG_SCAN_TASKS)
        };
        let task_positions = u64::try_from(length.div_ceil(wanted).min(task_positions_max)).unwrap_or(1);
        ScanSpan { request: self.request.clone(), first, last: first + length - 1, task_positions }
    }
}
