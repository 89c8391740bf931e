//! Evaluates the *sides* of a requested scan: the ranges that span its box.
//!
//! A range whose bounds use no variable of the header is a side. A range that depends on earlier variables may get its
//! *hull* as a side, which covers its values at every position of the earlier sides. That pays for long rows in a small box.
//!
//! The terms of a carried sum before the first point are its *lead-in*. The first side is extended back over the lead-in,
//! so that the cluster shares those terms, unless one task adds them up quickly or they are too many for any cluster.
//!
//! The box of a far search may hold only the first points. Its request is then *open*: no answer covers the rest.

use std::ops::RangeInclusive;

use arithmetic::control::{Cancelled, Control};
use expression::{Goal, OPEN_SIDE_SPAN, Scan, Values};
use job::expressions::{ScanRequest, ScanSummary, ScanValue};
use wire::limits::{
    RANGE_VALUE_WORK_UNITS_MAX, REQUESTED_POSITIONS_MAX, TASK_SCAN_VALUES_MAX, WORK_UNITS_MAX,
};

use super::{beginning::Beginning, units};
use crate::{
    budget::{
        rules::AnswerRules,
        work::{EvalStop, malformed, unless_refused},
    },
    choices::RunningSums,
    interpreter::requests::PlannedScan,
    points::point::{PointEvaluator, PointSetup, SUM_TERMS_MAX, VariableValues},
};

/// A box with more positions needs no hull to be cut into enough tasks.
const HULL_POSITIONS_MAX: u128 = 256;
/// A shorter hull is not worth cutting into tasks.
const HULL_VALUES_MIN: u128 = 1 << 12;
/// A box with a hull has at most this many positions per point that the header reaches.
const HULL_WASTE_MAX: u128 = 64;
/// The first task adds up a shorter lead-in alone.
pub(super) const SHARED_LEAD_IN_MIN: u128 = 1 << 24;
/// The most positions of a box whose first side has an end.
const POSITIONS_MAX: u128 = 1 << 64;
/// A reducer that needs more work than this, times the factor of work, stays refused. That is weeks of one core.
const REDUCER_UNITS_MAX: u128 = 1 << 51;

#[derive(Default)]
struct BoxPlan {
    sides: Vec<RangeInclusive<i128>>,
    hulls: usize,
    is_open: bool,
    lead_in: u128,
    /// Whether the constants or the values of a variable are refused, for example because a value exceeds 128 bits.
    has_refusal: bool,
    /// Whether the first point of a search is known, so that the box may leave out points far beyond it.
    may_be_shortened: bool,
}

/// Returns the request for `scan`, which has no sides yet. `header` and `captured` identify the scan within its line.
pub(super) fn plan(
    scan: Scan,
    header: Option<u32>,
    captured: Vec<Option<ScanValue>>,
    beginning: Option<&Beginning>,
    rules: AnswerRules,
    control: &Control,
) -> Result<PlannedScan, EvalStop> {
    let setup =
        PointSetup { rules, point_units: rules.budget_units(WORK_UNITS_MAX), captured: &captured, control };
    let mut plan = BoxPlan { may_be_shortened: beginning.is_some(), ..BoxPlan::default() };
    match unless_refused(PointEvaluator::new(&scan, setup))? {
        Some(mut evaluator) => {
            plan.add_sides(&scan, &mut evaluator, &[], rules)?;
            if let Some(beginning) = beginning {
                plan.begin_at(beginning, &scan, &mut evaluator, rules)?;
            }
            if scan.is_far_with(plan.positions()) {
                plan.keep_first_positions();
                plan.is_open |= scan.goal == Goal::Find;
            }
        }
        None => plan.has_refusal = true,
    }
    let positions = plan.positions();
    let BoxPlan { sides, hulls, is_open, lead_in, has_refusal, .. } = plan;
    let scan = scan.with_sides(sides, hulls).ok_or_else(malformed)?;
    let position_units = scan.position_units().max(1);
    let guessed_units = positions.saturating_mul(position_units.into());
    let is_affordable = !is_open && guessed_units <= REDUCER_UNITS_MAX * u128::from(rules.work_factor());
    let mut request = ScanRequest {
        header,
        captured,
        sides: scan.box_sides.iter().map(|side| (*side.start(), *side.end())).collect(),
        hulls: u32::try_from(hulls).map_err(|_| malformed())?,
        is_open,
        lead_in,
        position_units,
        summary: ScanSummary::of(&scan),
    };
    if rules.choices.measures_scans {
        request.position_units = units::measured(&scan, &request, rules, control)?;
    }
    Ok(PlannedScan { request, is_feasible: !has_refusal && (is_affordable || scan.goal == Goal::Holds) })
}

fn length(side: &RangeInclusive<i128>) -> u128 {
    side.end().abs_diff(*side.start()).saturating_add(1)
}

impl BoxPlan {
    fn positions(&self) -> u128 {
        self.positions_from(0)
    }

    /// Multiplies the lengths of the sides from `index` on.
    fn positions_from(&self, index: usize) -> u128 {
        self.sides[index..].iter().map(length).fold(1, u128::saturating_mul)
    }

    /// Fixes the variables that a search cannot advance, and leaves out the far rows before its first point.
    fn begin_at(
        &mut self,
        beginning: &Beginning,
        scan: &Scan,
        evaluator: &mut PointEvaluator<'_>,
        rules: AnswerRules,
    ) -> Result<(), Cancelled> {
        let far_side = (1..self.sides.len())
            .rfind(|index| self.positions_from(*index) > u128::from(REQUESTED_POSITIONS_MAX));
        let long_row = beginning.long_variable.filter(|index| *index >= self.sides.len());
        let fixed = &beginning.point[..long_row.or(far_side).unwrap_or(0)];
        if !fixed.is_empty() {
            let sides = fixed.iter().map(|value| *value..=*value).collect();
            *self = Self { sides, is_open: true, may_be_shortened: true, ..Self::default() };
            self.add_sides(scan, evaluator, fixed, rules)?;
        }
        if scan.is_far_with(self.positions())
            && let [side, _, ..] = &mut self.sides[fixed.len()..]
        {
            *side = beginning.point[fixed.len()]..=*side.end();
        }
        Ok(())
    }

    /// Shortens the box to about its first [`POSITIONS_MAX`] positions. All sides before a shortened one keep one value.
    fn keep_first_positions(&mut self) {
        self.is_open |= self.positions() > POSITIONS_MAX;
        let mut room = POSITIONS_MAX;
        for side in self.sides.iter_mut().rev() {
            let kept = length(side).min(room);
            *side = *side.start()..=side.start().saturating_add_unsigned(kept - 1);
            room = room.div_ceil(kept);
        }
    }

    /// Adds the sides after those of the first variables, whose values are `fixed`.
    fn add_sides(
        &mut self,
        scan: &Scan,
        evaluator: &mut PointEvaluator<'_>,
        fixed: &[i128],
        rules: AnswerRules,
    ) -> Result<(), Cancelled> {
        let mut has_ended = false;
        for index in fixed.len()..scan.header.variables.len() {
            let is_constant = index == fixed.len() || scan.has_constant_values(index);
            let side = if is_constant {
                let mut outer = fixed.to_vec();
                outer.resize(index, 0);
                evaluator.set_point_units(rules.budget_units(WORK_UNITS_MAX));
                let values = unless_refused(evaluator.next_values(&outer))?;
                self.has_refusal |= values.is_none();
                match values {
                    Some(VariableValues::Range(side)) if !side.is_empty() => Some(side),
                    _ => None,
                }
            } else if !has_ended && matches!(scan.header.variables[index].values, Values::Range { .. }) {
                evaluator.set_point_units(rules.budget_units(RANGE_VALUE_WORK_UNITS_MAX));
                self.hull(evaluator)?
            } else {
                None
            };
            match side.filter(|_| !has_ended && index < scan.sides_max()) {
                Some(side) if index == 0 => self.add_first_side(scan, side, rules),
                Some(side)
                    if self.has_room_for(&side) || (is_constant && self.makes_room_for(scan, &side)) =>
                {
                    self.hulls += usize::from(self.hulls > 0 || !is_constant);
                    self.sides.push(side);
                }
                _ => has_ended = true,
            }
        }
        Ok(())
    }

    fn add_first_side(&mut self, scan: &Scan, side: RangeInclusive<i128>, rules: AnswerRules) {
        let (mut first, mut last) = side.into_inner();
        if let Some(running) = &scan.running
            && scan.carried_count() > 0
            && running.start() < first
            && let lead_in @ ..=SUM_TERMS_MAX = first.abs_diff(running.start())
            && (lead_in >= SHARED_LEAD_IN_MIN || rules.choices.running_sums == RunningSums::Eager)
        {
            self.lead_in = lead_in;
            self.hulls = 1;
            first = running.start();
        }
        self.is_open = !scan.has_end() || last.abs_diff(first) > u128::from(OPEN_SIDE_SPAN);
        if self.is_open {
            last = first.saturating_add(OPEN_SIDE_SPAN.into());
            self.has_refusal |= last == i128::MAX;
        }
        self.sides.push(first..=last);
    }

    fn has_room_for(&self, side: &RangeInclusive<i128>) -> bool {
        let positions_max =
            if self.is_open { POSITIONS_MAX * u128::from(TASK_SCAN_VALUES_MAX) } else { POSITIONS_MAX };
        self.positions().saturating_mul(length(side)) <= positions_max
    }

    /// Returns whether the earlier sides may be shortened to fit `side`. A `for` with a guard keeps them if one task can
    /// walk `side`, since the guard may leave few enough rows to check them all.
    fn makes_room_for(&self, scan: &Scan, side: &RangeInclusive<i128>) -> bool {
        let has_guard = scan.header.variables.iter().any(|variable| variable.guard.is_some());
        let is_walked =
            scan.goal == Goal::Holds && has_guard && length(side) <= u128::from(TASK_SCAN_VALUES_MAX);
        self.may_be_shortened && !is_walked
    }

    /// Returns the hull of the next variable, if it is worth being a side.
    fn hull(&self, evaluator: &PointEvaluator<'_>) -> Result<Option<RangeInclusive<i128>>, Cancelled> {
        if self.positions() > HULL_POSITIONS_MAX {
            return Ok(None);
        }
        let mut outers = vec![Vec::new()];
        for side in &self.sides {
            let extended = |outer: &Vec<i128>| {
                side.clone().map(|value| [&outer[..], &[value]].concat()).collect::<Vec<_>>()
            };
            outers = outers.iter().flat_map(extended).collect();
        }
        let mut hull: Option<RangeInclusive<i128>> = None;
        let mut values = 0_u128;
        for outer in &outers {
            if evaluator.settled_guard(outer)? == Some(false) {
                continue;
            }
            let row = match unless_refused(evaluator.next_values(outer))? {
                Some(VariableValues::Range(row)) if row.is_empty() => continue,
                Some(VariableValues::Range(row)) => row,
                Some(VariableValues::Listed(_)) | None => return Ok(None),
            };
            values = values.saturating_add(length(&row));
            let earlier = hull.unwrap_or_else(|| row.clone());
            hull = Some(*earlier.start().min(row.start())..=*earlier.end().max(row.end()));
        }
        let is_dense = |hull: &RangeInclusive<i128>| {
            length(hull).saturating_mul(self.positions()) / HULL_WASTE_MAX <= values
        };
        Ok(hull.filter(|hull| length(hull) >= HULL_VALUES_MIN && is_dense(hull)))
    }
}
