//! Evaluates a scan at single points with exact arithmetic, which defines what it means.

use std::ops::RangeInclusive;

use expression::Scan;
use job::expressions::Uncertainty;
use rug::Integer;

use super::{AnswerRules, work::EvalStop};
use crate::control::Control;

#[derive(Debug)]
pub(crate) struct PointEvaluator<'s> {
    scan: &'s Scan,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PointResult {
    pub(crate) value: PointValue,
    /// See [`ChecksumKind`](crate::routine::ChecksumKind).
    pub(crate) checksum: u128,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PointValue {
    /// The filter is false. Or it is unsettled, and the body makes that irrelevant: it is true in a `for`, or false in
    /// a `find` or a `count`.
    Filtered,
    Boolean(bool),
    Term(Integer),
    Unsettled(Uncertainty),
}

impl<'s> PointEvaluator<'s> {
    /// Evaluates the constants of `scan`, with the budget of a whole expression. Each point gets `point_units`.
    pub(crate) fn new(
        scan: &'s Scan,
        rules: AnswerRules,
        point_units: u64,
        control: &'s Control,
    ) -> Result<Self, EvalStop> {
        todo!("{scan:?} {rules:?} {point_units} {control:?}")
    }

    /// Returns the value of each constant that is an exact integer.
    pub(crate) fn integer_constants(&self) -> Vec<Option<Integer>> {
        todo!("{:?}", self.scan)
    }

    /// Returns the values of the variable that follows those in `outer`. The range may be empty.
    pub(crate) fn next_values(&self, outer: &[i128]) -> Result<RangeInclusive<i128>, EvalStop> {
        todo!("{outer:?}")
    }

    pub(crate) fn evaluate(&self, point: &[i128]) -> Result<PointResult, EvalStop> {
        todo!("{point:?}")
    }
}
