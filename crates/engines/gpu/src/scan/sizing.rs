//! Sizes the batches of one kernel, its runs, and the work of an invocation, from the earlier dispatches.

use std::time::Duration;

use evaluator::{routine::PointRun, scan::BatchShape};

use super::{
    budget::{StepBudget, WORKGROUP_STEPS_MAX},
    generate::LaneSchedule,
    layout::{CUT_SHORT, RUN_POINTS_MAX},
    sieve::SEGMENT_POINTS_MAX,
};
use crate::{pace::Pace, receipt::WORK_TURNS_MAX, shader::WORKGROUP_INVOCATIONS};

/// The number of workgroups to fill before an invocation takes more points. Enough for the largest GPU.
const WORKGROUPS_TARGET: u32 = 8192;
/// The fewest points of an invocation that make the merging within its team negligible, for a kernel with loops.
const LOOPING_POINTS_MIN: u32 = 8;
/// The fewest points with which the invocations of a refilled kernel end at about the same time.
const REFILLED_POINTS_MIN: u32 = 256;
const INVOCATION_POINTS_MAX: u32 = 1024;
/// The code around the loop of a refilled kernel takes about half as long as this many turns. A slice is cheapest if its
/// turns are the geometric mean of this and the turns of a point.
const SLICE_OVERHEAD_TURNS: u32 = 4;
/// A screen that does not pay is tried again after this many batches.
const UNSCREENED_BATCHES: u32 = 16;
/// The factor by which a run and the points of an invocation may grow from one dispatch to the next.
const GROWTH_MAX: u32 = 4;
/// The same for a run and a batch of a kernel without loops, whose points cannot differ much. Each dispatch costs the host.
const STRAIGHT_GROWTH_MAX: u32 = 32;
/// The turns that an invocation should take. The rest of the bound is for costlier points, and for the turns that it
/// shares with others.
const TURNS_TARGET: u32 = WORK_TURNS_MAX / 8;
/// The same for the steps of a workgroup.
const STEPS_TARGET: u32 = WORKGROUP_STEPS_MAX / 8;
/// Budgets suffice for the costliest workgroup of the last batch, unless it took this many times the mean. Repeating
/// such rare workgroups costs less than the small dispatches that they would need.
const OUTLIER_RATIO: u64 = 32;
/// The number of runs that a batch should have. The CPU repeats a whole run for one deferred point.
const RUNS_TARGET: u64 = 128;
/// The same for a queued kernel, whose work for a piece is mostly the same whatever its length.
const QUEUED_RUNS_TARGET: u64 = 32;
const RUNS_MAX: usize = 1 << 16;
/// The length of the first runs, and of those of small batches.
const RUN_LENGTH_MIN: u32 = 64;
/// Runs get shorter while more than one in this many is deferred.
const DEFERRED_RUNS_RATIO: usize = 64;
/// They get no shorter than this, since the host has work for each.
const DEFERRING_RUN_LENGTH_MIN: u32 = 8;

/// How a dispatch divides its runs.
#[derive(Debug, Clone, Copy)]
pub(super) struct DispatchSize {
    /// The invocations that share a piece: a power of two, up to a workgroup.
    pub(super) team: u32,
    pub(super) invocation_points: u32,
    /// The least budget of a workgroup.
    pub(super) wanted_steps: u32,
    pub(super) slice_turns: u32,
    pub(super) screens: bool,
}

/// What a batch has shown.
#[derive(Debug, Clone, Copy)]
pub(super) struct DispatchMeasures {
    pub(super) points: u64,
    pub(super) elapsed: Duration,
    pub(super) runs: usize,
    pub(super) deferred_runs: usize,
    pub(super) hits: u64,
    pub(super) costs: BatchCosts,
}

/// What the kernel has counted in all dispatches of a batch.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct BatchCosts {
    pub(super) workgroups: u64,
    pub(super) steps: u64,
    /// The most steps of a workgroup.
    pub(super) workgroup_steps: u32,
    pub(super) returned_pieces: u64,
    /// The most turns of an invocation, or [`CUT_SHORT`].
    pub(super) turns: u32,
    /// The most points of an invocation.
    pub(super) invocation_points: u32,
    /// Negative if the screen has cost more than it spared.
    pub(super) screen_gain: i64,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct ScanSizing {
    /// The loops of the kernel. Mesa's software driver counts a turn for each, whether a point enters it or not.
    loops: u32,
    schedule: LaneSchedule,
    /// Whether the kernel has no loop, not even in a sieve.
    is_straight: bool,
    pace: Pace,
    pub(super) budget: StepBudget,
    /// The least budget of a workgroup, for each point of an invocation.
    wanted_point_steps: u32,
    /// False until the first dispatch, during which some drivers still compile.
    is_warm: bool,
    run_length_max: u32,
    /// Whether a run may have many pieces, which spares the host. That ends once the CPU has had to repeat runs of a
    /// large batch, for a deferred point or for rare hits.
    has_long_runs: bool,
    /// The points of an invocation that the turns of the last dispatch allow.
    invocation_points: u32,
    /// Falls whenever the driver cuts loops short, and never rises.
    invocation_points_max: u32,
    slice_turns: u32,
    /// The batches that are left before the screen is used again.
    unscreened_batches: u32,
}

impl ScanSizing {
    /// A kernel with loops starts small, since a single point may take all the turns of an invocation.
    pub(super) fn new(loops: u32, schedule: LaneSchedule) -> Self {
        let is_straight = loops == 0 && schedule == LaneSchedule::Strided;
        Self {
            loops,
            schedule,
            is_straight,
            pace: if is_straight { Pace::default() } else { Pace::slowest() },
            budget: StepBudget::default(),
            wanted_point_steps: 0,
            is_warm: false,
            run_length_max: RUN_LENGTH_MIN,
            has_long_runs: schedule == LaneSchedule::Queued,
            invocation_points: if is_straight { INVOCATION_POINTS_MAX } else { 1 },
            invocation_points_max: piece_points_max(schedule) / WORKGROUP_INVOCATIONS,
            slice_turns: SLICE_OVERHEAD_TURNS,
            unscreened_batches: 0,
        }
    }

    /// Returns the shape of the next batch, out of about `points` points.
    pub(super) fn shape(&self, points: u128) -> BatchShape {
        let paced = u64::from(self.pace.items());
        let points = u64::try_from(points).unwrap_or(u64::MAX).min(paced);
        let runs = if self.schedule == LaneSchedule::Queued { QUEUED_RUNS_TARGET } else { RUNS_TARGET };
        let length = u32::try_from(points / runs).unwrap_or(u32::MAX).next_power_of_two();
        // A few points get runs so short that one deferral is a small share of them.
        let length_min =
            u32::try_from(points / u64::from(RUN_LENGTH_MIN)).unwrap_or(u32::MAX).clamp(1, RUN_LENGTH_MIN);
        BatchShape {
            run_length: length.max(length_min).min(self.run_length_max),
            runs: RUNS_MAX,
            points: paced,
        }
    }

    /// Returns how many of `runs` the next batch takes, which is at least one.
    pub(super) fn runs_in_batch(&self, runs: &[PointRun]) -> usize {
        let mut points = 0;
        let is_in_batch = |run: &&PointRun| {
            let has_room = points < self.pace.items();
            points += run.length;
            has_room
        };
        runs.iter().take_while(is_in_batch).count()
    }

    pub(super) fn size(&self, runs: &[PointRun]) -> DispatchSize {
        let points = u32::try_from(points_of(runs)).unwrap_or(u32::MAX);
        let points_min = match self.schedule {
            LaneSchedule::Strided if !self.is_straight => LOOPING_POINTS_MIN,
            LaneSchedule::Refilled => REFILLED_POINTS_MIN,
            // A launch takes longer than a full piece without loops, and the host has work for each piece.
            LaneSchedule::Strided | LaneSchedule::Queued => self.invocation_points,
        };
        let filling = (points / (WORKGROUP_INVOCATIONS * WORKGROUPS_TARGET)).next_power_of_two();
        let invocation_points = filling.max(points_min).min(self.invocation_points);
        let mean_length = points / u32::try_from(runs.len()).unwrap_or(u32::MAX).max(1);
        let team = match self.schedule {
            LaneSchedule::Queued => WORKGROUP_INVOCATIONS,
            _ => mean_length.div_ceil(invocation_points).min(WORKGROUP_INVOCATIONS).next_power_of_two(),
        };
        let longest = runs.iter().map(|run| run.length).max().unwrap_or(1);
        let wanted_steps =
            self.wanted_point_steps.saturating_mul(invocation_points.min(longest.div_ceil(team)));
        DispatchSize {
            team,
            invocation_points,
            wanted_steps,
            slice_turns: self.slice_turns,
            screens: self.unscreened_batches == 0,
        }
    }

    /// Like [`ScanSizing::size`], as if all earlier points had been cheap.
    pub(super) fn longest(&self, runs: &[PointRun]) -> DispatchSize {
        Self { invocation_points: self.invocation_points_max, unscreened_batches: 0, ..*self }.size(runs)
    }

    pub(super) fn record(&mut self, measures: DispatchMeasures) {
        let growth = if self.is_straight { STRAIGHT_GROWTH_MAX } else { GROWTH_MAX };
        if self.is_warm {
            self.pace.record_growing(
                u32::try_from(measures.points).unwrap_or(u32::MAX),
                measures.elapsed,
                growth.into(),
            );
        }
        self.is_warm = true;
        let has_rare_hits = (1..measures.points / u64::from(SEGMENT_POINTS_MAX)).contains(&measures.hits);
        if measures.points >= u64::from(RUN_POINTS_MAX) && (has_rare_hits || measures.deferred_runs > 0) {
            self.has_long_runs = false;
        }
        let length_max = if self.has_long_runs { RUN_POINTS_MAX } else { piece_points_max(self.schedule) };
        self.run_length_max = self.run_length_max.min(length_max);
        if measures.deferred_runs * DEFERRED_RUNS_RATIO > measures.runs {
            let mean_length = measures.points / measures.runs as u64;
            self.run_length_max = u32::try_from(mean_length / 4)
                .unwrap_or(u32::MAX)
                .clamp(DEFERRING_RUN_LENGTH_MIN, length_max);
        } else if measures.deferred_runs == 0 {
            self.run_length_max = (growth * self.run_length_max).min(length_max);
        }
        let costs = measures.costs;
        if costs.turns == CUT_SHORT && costs.invocation_points > 1 {
            self.invocation_points_max = self.invocation_points_max.min(costs.invocation_points / 2);
        }
        self.unscreened_batches = if costs.screen_gain < 0 {
            UNSCREENED_BATCHES
        } else {
            self.unscreened_batches.saturating_sub(1)
        };
        // A queued kernel counts the loops itself, at the points that it evaluates.
        let idle_turns = if self.schedule == LaneSchedule::Queued { 0 } else { self.loops };
        let point_turns = costs.turns.div_ceil(costs.invocation_points).saturating_add(idle_turns);
        self.slice_turns = (SLICE_OVERHEAD_TURNS * point_turns.clamp(1, WORK_TURNS_MAX)).isqrt();
        let point_steps = costs.workgroup_steps.div_ceil(costs.invocation_points);
        let is_outlier = u64::from(costs.workgroup_steps) * costs.workgroups > OUTLIER_RATIO * costs.steps;
        self.wanted_point_steps = if is_outlier { 0 } else { point_steps.saturating_add(point_steps / 4) };
        // Loops that were cut short do not tell their turns. The bound above has already fallen for them.
        let within_turns = if costs.turns == CUT_SHORT {
            costs.invocation_points / 2
        } else {
            TURNS_TARGET / point_turns.max(1)
        };
        let allowed =
            within_turns.min(STEPS_TARGET / point_steps.max(1)).min(GROWTH_MAX * self.invocation_points);
        // A power of two divides the length of a run, so that its last piece is full.
        self.invocation_points = 1 << allowed.clamp(1, self.invocation_points_max).ilog2();
    }
}

/// Returns the most points of a piece.
fn piece_points_max(schedule: LaneSchedule) -> u32 {
    if schedule == LaneSchedule::Queued {
        SEGMENT_POINTS_MAX
    } else {
        WORKGROUP_INVOCATIONS * INVOCATION_POINTS_MAX
    }
}

pub(super) fn points_of(runs: &[PointRun]) -> u64 {
    runs.iter().map(|run| u64::from(run.length)).sum()
}
