//! Enumerates the points at a range of positions, in the order of the statement.
//!
//! The walk skips the points below a false guard. In a hull, it also skips the values that lie outside the variable's
//! actual range.

use std::ops::RangeInclusive;

use arithmetic::control::{Cancelled, Control};
use expression::Scan;
use job::expressions::{BlockEnd, Message, Refusal, RefusalKind, Words};
use wire::limits::TASK_SCAN_VALUES_MAX;

use super::accelerator::BatchShape;
use crate::{
    comparison::ComparedEvaluator,
    points::point::{Untested, VariableValues},
    routine::PointRun,
};

/// The remaining values of the last variable, for one value of each other variable.
#[derive(Debug, Default)]
pub(super) struct PointRow {
    outer: Vec<i128>,
    first: i128,
    last: i128,
    /// Whether a guard above the row is unsettled or refused, so that only exact arithmetic may evaluate its points.
    pub(super) is_doubtful: bool,
}

impl PointRow {
    /// Returns the values of each variable.
    pub(super) fn sides(&self) -> impl Iterator<Item = RangeInclusive<i128>> {
        self.outer.iter().map(|value| *value..=*value).chain([self.first..=self.last])
    }

    /// Returns how many points of the row precede `point`, at most `u32::MAX`. Returns `None` if it is not in the row.
    pub(super) fn distance_to(&self, point: &[i128]) -> Option<u32> {
        let (value, outer) = point.split_last()?;
        let has_point = self.outer == outer && (self.first..=self.last).contains(value);
        has_point.then(|| u32::try_from(value.abs_diff(self.first)).unwrap_or(u32::MAX))
    }

    pub(super) fn untested(&self) -> Untested {
        if self.is_doubtful { Untested::GuardsAndFilter } else { Untested::Filter }
    }

    /// Always true if `sides` is empty.
    fn is_within(&self, sides: &[RangeInclusive<i128>]) -> bool {
        self.outer.iter().zip(sides).all(|(value, side)| side.contains(value))
            && sides.last().is_none_or(|side| *side.start() <= self.first && self.last <= *side.end())
    }
}

/// A position whose points have variables outside the box.
#[derive(Clone, Copy)]
struct EnteredPosition {
    /// Whether a guard of the box is doubtful.
    is_doubtful: bool,
}

/// A variable outside the box.
struct OpenVariable {
    later_values: VariableValues,
    /// Whether its guard or an earlier one is doubtful.
    is_doubtful: bool,
}

pub(super) struct PointWalk<'s> {
    scan: &'s Scan,
    evaluator: &'s ComparedEvaluator<'s>,
    control: &'s Control,
    /// The first position that has points left.
    position: Option<u128>,
    last_position: u128,
    /// Within a position, `row.outer` has the variables that are already fixed for the current or next row.
    row: PointRow,
    has_row: bool,
    /// `Some` while the walk is within a position.
    entered: Option<EnteredPosition>,
    /// The variables of `row.outer` that lie outside the box, and then the last variable if its values are listed.
    open: Vec<OpenVariable>,
    /// Whether the last batch ended within a position.
    has_paused_within_position: bool,
    /// The total length of the ranges that have been evaluated in this block.
    pub(super) evaluated_values: u64,
    /// The refusal of a bound. It ends the block after the points that have been taken.
    pub(super) end: Option<BlockEnd>,
}

impl<'s> PointWalk<'s> {
    pub(super) fn new(
        scan: &'s Scan,
        evaluator: &'s ComparedEvaluator<'s>,
        positions: &RangeInclusive<u128>,
        control: &'s Control,
    ) -> Self {
        Self {
            scan,
            evaluator,
            control,
            position: (!positions.is_empty()).then_some(*positions.start()),
            last_position: *positions.end(),
            row: PointRow::default(),
            has_row: false,
            entered: None,
            open: Vec::new(),
            has_paused_within_position: false,
            evaluated_values: 0,
            end: None,
        }
    }

    /// Returns whether each position is a point.
    pub(super) fn is_box(&self) -> bool {
        self.scan.is_plain_box()
    }

    /// Returns whether a position has at most one point.
    fn has_all_sides(&self) -> bool {
        self.scan.box_sides.len() == self.scan.header.variables.len()
    }

    /// Returns the first position that has points left.
    pub(super) fn position(&self) -> Option<u128> {
        self.position
    }

    pub(super) fn last_position(&self) -> u128 {
        self.last_position
    }

    /// Returns whether a new walk from [`PointWalk::position`] would go on in the same way.
    pub(super) fn is_between_positions(&self) -> bool {
        self.entered.is_none()
    }

    /// Returns the row of the next point, or `None` at the end.
    #[inline]
    pub(super) fn row(&mut self) -> Result<Option<&PointRow>, Cancelled> {
        while !self.has_row
            && self.end.is_none()
            && let Some(position) = self.position
        {
            self.control.check()?;
            if self.entered.is_some() { self.descend()? } else { self.enter(position)? }
        }
        Ok(self.has_row.then_some(&self.row))
    }

    /// Enters `position`, or moves on to a later one if the header does not reach it.
    fn enter(&mut self, position: u128) -> Result<(), Cancelled> {
        let sides = &self.scan.box_sides;
        self.row.outer = self.scan.point_at(position);
        let mut is_doubtful = false;
        let mut last = sides.last().map_or(0, |side| *side.end());
        for index in self.scan.plain_sides()..sides.len() {
            let guard = self.evaluator.settled_guard(&self.row.outer[..index])?;
            is_doubtful |= guard.is_none();
            let mut values = sides[index].clone();
            if guard != Some(false) && index + self.scan.hulls >= sides.len() {
                let Some(VariableValues::Range(range)) = self.values(index)? else {
                    self.end.get_or_insert_with(malformed_hull);
                    return Ok(());
                };
                values = *range.start().max(values.start())..=*range.end().min(values.end());
            }
            let value = self.row.outer[index];
            if guard == Some(false) || !values.contains(&value) {
                let is_ahead = guard != Some(false) && !values.is_empty() && value < *values.start();
                self.pass_over(index, if is_ahead { *values.start() - 1 } else { *sides[index].end() });
                return Ok(());
            }
            last = *values.end();
        }
        if !self.has_all_sides() {
            self.entered = Some(EnteredPosition { is_doubtful });
        } else if let Some(first) = self.row.outer.pop() {
            let last = first.saturating_add_unsigned(self.last_position - position).min(last);
            self.begin_row(first..=last, is_doubtful);
        }
        Ok(())
    }

    /// Skips ahead until side `index` is past `value`, or an earlier side changes.
    fn pass_over(&mut self, index: usize, value: i128) {
        let mut skipped = value.abs_diff(self.row.outer[index]);
        for (side, value) in self.scan.box_sides.iter().zip(&self.row.outer).skip(index + 1) {
            skipped = skipped * (side.end().abs_diff(*side.start()) + 1) + side.end().abs_diff(*value);
        }
        self.advance_position(skipped + 1);
    }

    /// Returns the values of variable `index`, or `None` if they are refused, which ends the walk.
    #[inline]
    fn values(&mut self, index: usize) -> Result<Option<VariableValues>, Cancelled> {
        let outer = &self.row.outer[..index];
        match self.evaluator.next_values(outer) {
            Ok(values) => Ok(Some(values)),
            Err(stop) => {
                self.end = Some(BlockEnd::Refused(outer.to_vec(), stop.into_refusal()?));
                Ok(None)
            }
        }
    }

    #[inline]
    fn begin_row(&mut self, values: RangeInclusive<i128>, is_doubtful: bool) {
        (self.row.first, self.row.last) = values.into_inner();
        self.row.is_doubtful = is_doubtful;
        self.has_row = true;
    }

    /// Evaluates the guard and the values of the next variable.
    #[inline]
    fn descend(&mut self) -> Result<(), Cancelled> {
        let index = self.row.outer.len();
        let guard = self.evaluator.settled_guard(&self.row.outer)?;
        if guard == Some(false) {
            self.advance_outer();
            return Ok(());
        }
        let is_position_doubtful = self.entered.is_some_and(|position| position.is_doubtful);
        let is_doubtful =
            guard.is_none() || self.open.last().map_or(is_position_doubtful, |open| open.is_doubtful);
        let Some(values) = self.values(index)? else { return Ok(()) };
        self.evaluated_values = self.evaluated_values.saturating_add(values.remaining());
        if self.evaluated_values > TASK_SCAN_VALUES_MAX {
            let message = Words::TooManyPoints.of([Message::shown(TASK_SCAN_VALUES_MAX)]);
            self.end =
                Some(BlockEnd::Refused(self.row.outer.clone(), Refusal { kind: RefusalKind::Size, message }));
            return Ok(());
        }
        match values {
            VariableValues::Range(values)
                if index + 1 == self.scan.header.variables.len() && !values.is_empty() =>
            {
                self.begin_row(values, is_doubtful);
            }
            later_values => {
                self.open.push(OpenVariable { later_values, is_doubtful });
                self.advance_outer();
            }
        }
        Ok(())
    }

    /// Steps the innermost open variable that has a value left, or else the position.
    #[inline]
    fn advance_outer(&mut self) {
        while let Some(index) = self.open.len().checked_sub(1) {
            let open = &mut self.open[index];
            let is_doubtful = open.is_doubtful;
            self.row.outer.truncate(self.scan.box_sides.len() + index);
            let Some(value) = open.later_values.next() else {
                self.open.pop();
                continue;
            };
            if self.row.outer.len() + 1 == self.scan.header.variables.len() {
                self.begin_row(value..=value, is_doubtful);
            } else {
                self.row.outer.push(value);
            }
            return;
        }
        self.entered = None;
        self.advance_position(1);
    }

    fn advance_position(&mut self, positions: u128) {
        let next = self.position.and_then(|position| position.checked_add(positions));
        self.position = next.filter(|next| *next <= self.last_position);
    }

    /// Takes the next points. Stops before a row that lies outside `sides`, or differs from the first in being doubtful.
    pub(super) fn take(
        &mut self,
        shape: BatchShape,
        sides: &[RangeInclusive<i128>],
    ) -> Result<Vec<PointRun>, Cancelled> {
        let continues_position = std::mem::take(&mut self.has_paused_within_position);
        let is_doubtful = self.row()?.is_some_and(|row| row.is_doubtful);
        let mut runs = Vec::new();
        let mut room = shape.points.max(1);
        while room > 0 && runs.len() < shape.runs.max(1) {
            let Some(row) = self.row()?.filter(|row| row.is_doubtful == is_doubtful && row.is_within(sides))
            else {
                break;
            };
            let left = u64::try_from(row.last.abs_diff(row.first)).unwrap_or(u64::MAX).saturating_add(1);
            let length = u32::try_from(left.min(room)).unwrap_or(u32::MAX).min(shape.run_length.max(1));
            runs.push(PointRun { outer: row.outer.clone(), first: row.first, length });
            room -= u64::from(length);
            self.skip(length, u64::from(length) == left);
            // A checkpoint can only be written between positions.
            let is_half_full = room < shape.points / 2 || runs.len() > shape.runs / 2;
            let may_pause = !self.has_all_sides() && self.is_between_positions();
            if may_pause && (is_half_full || continues_position) {
                break;
            }
        }
        self.has_paused_within_position = !self.is_between_positions();
        Ok(runs)
    }

    #[inline]
    fn skip(&mut self, points: u32, ends_row: bool) {
        self.has_row = !ends_row;
        self.row.first = self.row.first.saturating_add(points.into());
        if self.has_all_sides() {
            self.advance_position(points.into());
        } else if ends_row {
            self.advance_outer();
        }
    }
}

/// Only a malformed request gives a hull to a variable whose values are listed.
fn malformed_hull() -> BlockEnd {
    BlockEnd::Refused(Vec::new(), Refusal { kind: RefusalKind::Syntax, message: Words::Malformed.into() })
}
