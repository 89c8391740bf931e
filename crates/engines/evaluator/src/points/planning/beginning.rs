//! Finds the first point of a search with several variables, so that the box of a far search can begin there.
//!
//! No cluster can finish a far range of an inner variable. So the outer variables never advance beyond their values at
//! the first point, whatever their guards, lists and bounds are.

use std::ops::ControlFlow;

use arithmetic::control::{Cancelled, Control};
use expression::Scan;
use job::expressions::ScanValue;
use wire::limits::TASK_SCAN_VALUES_MAX;

use crate::{
    budget::{
        rules::AnswerRules,
        work::{EvalStop, unless_refused},
    },
    points::point::{PointEvaluator, PointSetup},
};

/// The most values that the planner tries, for all variables together.
const TRIED_VALUES_MAX: u32 = 1 << 14;
/// The budget for a guard, or for the bounds of a range.
const VALUE_UNITS: u64 = 1 << 20;

/// The first point that no guard is known to exclude.
#[derive(Default)]
pub(super) struct Beginning {
    pub(super) point: Vec<i128>,
    /// The last inner variable that has more values at this point than a task may walk through.
    pub(super) long_variable: Option<usize>,
    tried_values: u32,
}

impl Beginning {
    /// Returns `None` unless `scan` is a search with several variables, and its first point is found quickly.
    pub(super) fn of(
        scan: &Scan,
        captured: &[Option<ScanValue>],
        rules: AnswerRules,
        control: &Control,
    ) -> Result<Option<Self>, Cancelled> {
        let variables = scan.header.variables.len();
        if !scan.may_be_far() || variables == 1 {
            return Ok(None);
        }
        let point_units = rules.budget_units(VALUE_UNITS);
        let setup = PointSetup { rules, point_units, captured, control };
        let mut beginning = Self::default();
        let descent =
            PointEvaluator::new(scan, setup).and_then(|evaluator| beginning.descend(&evaluator, variables));
        Ok((unless_refused(descent)?.is_some() && beginning.point.len() == variables).then_some(beginning))
    }

    /// Tries the points that begin with `self.point`. Breaks at the first complete point, or after too many values.
    fn descend(
        &mut self,
        evaluator: &PointEvaluator<'_>,
        variables: usize,
    ) -> Result<ControlFlow<()>, EvalStop> {
        let index = self.point.len();
        if index == variables || self.tried_values >= TRIED_VALUES_MAX {
            return Ok(ControlFlow::Break(()));
        }
        if evaluator.settled_guard(&self.point)? == Some(false) {
            return Ok(ControlFlow::Continue(()));
        }
        let values = evaluator.next_values(&self.point)?;
        let is_long = index > 0 && values.remaining() > TASK_SCAN_VALUES_MAX;
        for value in values {
            self.tried_values += 1;
            self.point.push(value);
            if self.descend(evaluator, variables)?.is_break() {
                self.long_variable = self.long_variable.or(is_long.then_some(index));
                return Ok(ControlFlow::Break(()));
            }
            self.point.pop();
        }
        Ok(ControlFlow::Continue(()))
    }
}
