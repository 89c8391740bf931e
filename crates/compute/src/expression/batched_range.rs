//! Answers a range of one variable that stands in a batch. No plan puts it there, but every version answers it.

use expression::{RangeStatement, Scan};
use job::expressions::{Answer, Message, RefusalKind, Uncertainty, Words};
use wire::limits::{RANGE_VALUE_WORK_UNITS_MAX, TASK_RANGE_VALUES_MAX};

use super::{
    evidence::range_checksum,
    point::{PointEvaluator, PointValue},
    rules::AnswerRules,
    work::{EvalStop, refuse},
};
use crate::control::Control;

pub(super) fn answer(
    statement: RangeStatement,
    rules: AnswerRules,
    control: &Control,
) -> Result<Answer, EvalStop> {
    let RangeStatement { first, last, body, variable, .. } = statement;
    if last.abs_diff(first) >= u128::from(TASK_RANGE_VALUES_MAX) {
        let limit = Message::shown(TASK_RANGE_VALUES_MAX);
        let message = Words::TooLongRange.of([Message::shown(first), Message::shown(last), limit]);
        return Err(refuse(RefusalKind::Work, message));
    }
    let scan = Scan::of_range(&variable, first..=last, body);
    let evaluator =
        PointEvaluator::new(&scan, rules, rules.budget_units(RANGE_VALUE_WORK_UNITS_MAX), control)?;
    let mut sum = 0_u128;
    let mut first_unsettled = None;
    for value in first..=last {
        let result = evaluator.evaluate(&[value]).map_err(|stop| match stop {
            EvalStop::Refused(refusal) => refuse(
                refusal.kind,
                Words::AtValue.of([variable.as_str().into(), Message::shown(value), refusal.message]),
            ),
            cancelled @ EvalStop::Cancelled(_) => cancelled,
        })?;
        sum = sum.wrapping_add(result.checksum);
        match result.value {
            PointValue::Boolean(false) => {
                return Ok(Answer::False { equal_digits: None, checksum: range_checksum(sum) });
            }
            PointValue::Unsettled(reason) => first_unsettled = first_unsettled.or(Some(reason)),
            _ => {}
        }
    }
    let checksum = range_checksum(sum);
    Ok(match first_unsettled {
        None => Answer::True { checksum },
        Some(Uncertainty::SidesAgree) => Answer::Agrees { digits: rules.digits(), checksum },
        Some(Uncertainty::ProbablePrime) => Answer::ProbablePrime { checksum },
    })
}
