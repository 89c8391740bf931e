//! Plans the eager running sums of the answer versions 7 and 8. Nothing here may change, because signed outcomes depend
//! on it.
//!
//! Those versions carry every running sum, also if no point reads it. So a `for` or a `find` keeps its plain sums if
//! all its points together are quick to evaluate with them.

use arithmetic::control::Control;
use expression::{SMALL_VALUE_MAX, Scan};
use job::expressions::{ScanRequest, ScanValue};
use wire::limits::RANGE_VALUE_WORK_UNITS_MAX;

use super::sides;
use crate::{
    budget::{
        rules::AnswerRules,
        work::{EvalStop, malformed, unless_refused},
    },
    points::point::{PointEvaluator, PointSetup},
};

/// The work for all points together. It is the least budget of one point, so no point of the scan is refused for work.
const TRIAL_UNITS: u64 = RANGE_VALUE_WORK_UNITS_MAX;
/// A point counts as at least this much work.
const POINT_UNITS_MIN: u64 = 64;

/// Returns the request for the whole statement without running sums, if that is quick. A box of small values is not
/// tried, as its running sums have few terms.
pub(super) fn plain_request(
    scan: &Scan,
    captured: &[Option<ScanValue>],
    rules: AnswerRules,
    control: &Control,
) -> Result<Option<ScanRequest>, EvalStop> {
    if scan.running.is_none() {
        return Ok(None);
    }
    let scan = scan.clone().with_plain_sums();
    let request = sides::plan(scan.clone(), None, captured.to_vec(), None, rules, control)?.request;
    let is_box = request.sides.len() == scan.header.variables.len() && request.hulls == 0;
    let is_small = |end: i128| end.unsigned_abs() <= SMALL_VALUE_MAX;
    if !is_box || request.sides.iter().all(|(first, last)| is_small(*first) && is_small(*last)) {
        return Ok(None);
    }
    let sides = request.sides.iter().map(|(first, last)| *first..=*last).collect();
    let scan = scan.with_sides(sides, 0).ok_or_else(malformed)?;
    let mut units_left = rules.budget_units(TRIAL_UNITS);
    let positions_max = u128::from(units_left / POINT_UNITS_MIN);
    let Some(positions) = scan.positions().filter(|count| *count <= positions_max) else {
        return Ok(None);
    };
    let setup = PointSetup { rules, point_units: units_left, captured, control };
    let trial = PointEvaluator::new(&scan, setup).and_then(|evaluator| {
        (0..positions).try_for_each(|position| {
            let trial = evaluator.trial_without_checksum(&scan.point_at(position), units_left)?;
            trial.value?;
            units_left = units_left.saturating_sub(trial.spent_units.max(POINT_UNITS_MIN));
            Ok(())
        })
    });
    Ok(unless_refused(trial)?.map(|()| request))
}
