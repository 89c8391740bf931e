//! Evaluates a point with plain sums, if its running sums leave it unsettled or refused.
//!
//! A running sum has a fixed precision and size, and no complex terms. A plain sum has none of these limits, but each
//! point adds up all its terms. So it gets only the budget that a point has in a scan without running sums.

use expression::Scan;
use job::expressions::{Coverage, HeaderCoverage};

use crate::{
    budget::work::{EvalStop, unless_refused},
    comparison::ComparedEvaluator,
    points::point::{PointResult, PointValue, Untested},
};

pub(super) struct PlainSums<'s> {
    evaluator: ComparedEvaluator<'s>,
    /// Whether a running sum may be an enclosure.
    has_fractions: bool,
    /// The coverage events that have the same bits with running sums and with plain ones.
    common_events: Coverage,
    /// The event "evaluated" of each inner header of the scan with running sums. A point with plain sums reports them
    /// all, so that the answer does not wrongly note a header without values.
    inner_events: Coverage,
}

impl<'s> PlainSums<'s> {
    /// `evaluator` is that of `scan` with plain sums.
    pub(super) fn new(scan: &Scan, evaluator: ComparedEvaluator<'s>) -> Self {
        let mut common_events = Coverage::FRACTION_REMAINDER;
        common_events |= evaluator.body_coverage();
        let mut inner_events = Coverage::default();
        for events in HeaderCoverage::all().take(scan.headers().len()).skip(1) {
            inner_events |= events.evaluated;
        }
        let has_fractions = scan.running.as_ref().is_some_and(|running| !running.has_integer_terms());
        Self { evaluator, has_fractions, common_events, inner_events }
    }

    /// Returns `result`, or the result with plain sums if that is more certain.
    ///
    /// Once plain sums are refused at an unsettled point, `are_refused` is set, and later unsettled points of the block stay
    /// as they are. Otherwise an identity of long sums would spend the whole budget at every point.
    pub(super) fn improve(
        &self,
        point: &[i128],
        untested: Untested,
        result: Result<PointResult, EvalStop>,
        are_refused: &mut bool,
    ) -> Result<PointResult, EvalStop> {
        let uncertainty = match &result {
            Err(EvalStop::Refused(_)) => None,
            Ok(PointResult { value: PointValue::Unsettled(uncertainty), .. })
                if self.has_fractions && !*are_refused =>
            {
                Some(*uncertainty)
            }
            _ => return result,
        };
        let Some(plain) = unless_refused(self.evaluator.evaluate(point, untested, &mut Vec::new()))? else {
            *are_refused = true;
            return result;
        };
        if let (Some(running), PointValue::Unsettled(other)) = (uncertainty, &plain.value)
            && !running.is_weaker_than(*other)
        {
            return result;
        }
        let mut coverage = Coverage(plain.coverage.0 & self.common_events.0);
        coverage |= self.inner_events;
        Ok(PointResult { coverage, ..plain })
    }
}
