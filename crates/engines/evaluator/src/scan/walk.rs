//! Enumerates the points at a range of positions, in the order of the statement.

use std::ops::RangeInclusive;

use arithmetic::control::{Cancelled, Control};
use expression::Scan;
use job::expressions::{BlockEnd, Message, Refusal, RefusalKind, Words};
use wire::limits::TASK_SCAN_VALUES_MAX;

use super::accelerator::BatchShape;
use crate::{
    expression::{EvalStop, point::PointEvaluator},
    routine::PointRun,
};

/// The remaining values of the last variable, for one value of each other variable.
#[derive(Debug)]
pub(super) struct PointRow {
    outer: Vec<i128>,
    first: i128,
    last: i128,
}

impl PointRow {
    /// Returns the values of each variable.
    pub(super) fn sides(&self) -> impl Iterator<Item = RangeInclusive<i128>> {
        self.outer.iter().map(|value| *value..=*value).chain([self.first..=self.last])
    }

    fn is_within(&self, sides: &[RangeInclusive<i128>]) -> bool {
        self.sides().zip(sides).all(|(own, side)| side.contains(own.start()) && side.contains(own.end()))
    }
}

pub(super) struct PointWalk<'s> {
    scan: &'s Scan,
    evaluator: &'s PointEvaluator<'s>,
    control: &'s Control,
    /// The first position that has points left.
    position: Option<u128>,
    last_position: u128,
    row: Option<PointRow>,
    /// Within a position, the values of the variables that are fixed for the current or next row.
    outer: Option<Vec<i128>>,
    /// The last values of those of them that lie outside the box.
    lasts: Vec<i128>,
    /// Whether the last batch ended within a position.
    has_paused_within_position: bool,
    /// The total length of the ranges that have been evaluated in this block.
    pub(super) evaluated_values: u64,
    /// The refusal of a bound, which follows the points that have been taken.
    pub(super) end: Option<BlockEnd>,
}

impl<'s> PointWalk<'s> {
    pub(super) fn new(
        scan: &'s Scan,
        evaluator: &'s PointEvaluator<'s>,
        positions: &RangeInclusive<u128>,
        control: &'s Control,
    ) -> Self {
        Self {
            scan,
            evaluator,
            control,
            position: (!positions.is_empty()).then_some(*positions.start()),
            last_position: *positions.end(),
            row: None,
            outer: None,
            lasts: Vec::new(),
            has_paused_within_position: false,
            evaluated_values: 0,
            end: None,
        }
    }

    pub(super) fn is_box(&self) -> bool {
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
        self.outer.is_none()
    }

    /// Returns the row of the next point, or `None` at the end.
    pub(super) fn row(&mut self) -> Result<Option<&PointRow>, Cancelled> {
        while self.row.is_none()
            && self.end.is_none()
            && let Some(position) = self.position
        {
            self.control.check()?;
            if self.is_box() {
                self.row = self.box_row(position);
            } else {
                self.descend(position)?;
            }
        }
        Ok(self.row.as_ref())
    }

    fn box_row(&self, position: u128) -> Option<PointRow> {
        let mut outer = self.scan.point_at(position);
        let first = outer.pop()?;
        let last = first
            .saturating_add_unsigned(self.last_position - position)
            .min(*self.scan.box_sides.last()?.end());
        Some(PointRow { outer, first, last })
    }

    /// Evaluates the range of the next variable.
    fn descend(&mut self, position: u128) -> Result<(), Cancelled> {
        let outer = self.outer.get_or_insert_with(|| self.scan.point_at(position));
        let values = match self.evaluator.next_values(outer) {
            Ok(values) => values,
            Err(EvalStop::Cancelled(cancelled)) => return Err(cancelled),
            Err(EvalStop::Refused(refusal)) => {
                self.end = Some(BlockEnd::Refused(outer.clone(), *refusal));
                return Ok(());
            }
        };
        if values.is_empty() {
            self.advance_outer();
            return Ok(());
        }
        let (first, last) = values.into_inner();
        let length = u64::try_from(last.abs_diff(first)).unwrap_or(u64::MAX).saturating_add(1);
        self.evaluated_values = self.evaluated_values.saturating_add(length);
        if self.evaluated_values > TASK_SCAN_VALUES_MAX {
            let message = Words::TooManyPoints.of([Message::shown(TASK_SCAN_VALUES_MAX)]);
            self.end = Some(BlockEnd::Refused(outer.clone(), Refusal { kind: RefusalKind::Size, message }));
        } else if outer.len() + 1 == self.scan.header.variables.len() {
            self.row = Some(PointRow { outer: outer.clone(), first, last });
        } else {
            outer.push(first);
            self.lasts.push(last);
        }
        Ok(())
    }

    /// Steps the innermost fixed variable that has a value left, or else the position.
    fn advance_outer(&mut self) {
        while let Some(outer) = &mut self.outer
            && let Some(last) = self.lasts.last()
            && let Some(value) = outer.pop()
        {
            if value < *last {
                outer.push(value + 1);
                return;
            }
            self.lasts.pop();
        }
        self.outer = None;
        self.advance_position(1);
    }

    fn advance_position(&mut self, positions: u32) {
        let next = self.position.and_then(|position| position.checked_add(positions.into()));
        self.position = next.filter(|next| *next <= self.last_position);
    }

    /// Takes the next points, as far as their rows lie within `sides`.
    pub(super) fn take(
        &mut self,
        shape: BatchShape,
        sides: &[RangeInclusive<i128>],
    ) -> Result<Vec<PointRun>, Cancelled> {
        let continues_position = std::mem::take(&mut self.has_paused_within_position);
        let mut runs = Vec::new();
        let mut room = shape.points.max(1);
        while room > 0 && runs.len() < shape.runs.max(1) {
            let Some(row) = self.row()?.filter(|row| row.is_within(sides)) else { break };
            let left = u64::try_from(row.last.abs_diff(row.first)).unwrap_or(u64::MAX).saturating_add(1);
            let length = u32::try_from(left.min(room)).unwrap_or(u32::MAX).min(shape.run_length.max(1));
            runs.push(PointRun { outer: row.outer.clone(), first: row.first, length });
            room -= u64::from(length);
            self.skip(length);
            // A checkpoint can only be written between positions.
            let is_half_full = room < shape.points / 2 || runs.len() > shape.runs / 2;
            let may_pause = !self.is_box() && self.is_between_positions();
            if may_pause && (is_half_full || continues_position) {
                break;
            }
        }
        self.has_paused_within_position = !self.is_between_positions();
        Ok(runs)
    }

    fn skip(&mut self, points: u32) {
        self.row = self.row.take().and_then(|row| {
            let first = row.first.checked_add(points.into()).filter(|first| *first <= row.last)?;
            Some(PointRow { first, ..row })
        });
        if self.is_box() {
            self.advance_position(points);
        } else if self.row.is_none() {
            self.advance_outer();
        }
    }
}
