//! Answers a `for` over one range as a single line of a batch. A plan puts only long ones there, which
//! [are requested](super::long_scan) instead, but the outcome of any other is defined too.

use arithmetic::control::Control;
use expression::{RangeStatement, Scan};
use job::expressions::{Answer, Message, RefusalKind, Words};
use wire::limits::{RANGE_VALUE_WORK_UNITS_MAX, TASK_RANGE_VALUES_MAX};

use crate::{
    budget::{
        rules::AnswerRules,
        work::{EvalStop, refuse},
    },
    checksum::history::range_checksum,
    points::point::{PointEvaluator, PointSetup, PointValue, Untested},
};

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
    let setup = PointSetup {
        rules,
        point_units: rules.budget_units(RANGE_VALUE_WORK_UNITS_MAX),
        captured: &[],
        control,
    };
    let evaluator = PointEvaluator::new(&scan, setup)?;
    let mut sum = 0_u128;
    let mut weakest = None;
    let mut coverage = evaluator.initial_coverage();
    for value in first..=last {
        let result =
            evaluator.evaluate(&[value], Untested::Filter, &mut Vec::new()).map_err(|stop| match stop {
                EvalStop::Refused(refusal) => refuse(
                    refusal.kind,
                    Words::AtValue.of([variable.as_str().into(), Message::shown(value), refusal.message]),
                ),
                stop => stop,
            })?;
        sum = sum.wrapping_add(result.checksum);
        coverage |= result.coverage;
        match result.value {
            PointValue::Boolean(false) => {
                let answer = Answer::False { equal_digits: None, checksum: range_checksum(sum) };
                return Ok(answer.with_notes(coverage.notes(&scan.headers())));
            }
            PointValue::Unsettled(reason) if weakest.is_none_or(|earlier| reason.is_weaker_than(earlier)) => {
                weakest = Some(reason);
            }
            _ => {}
        }
    }
    let checksum = range_checksum(sum);
    let answer = weakest.map_or(Answer::True { checksum }, |reason| reason.answer(rules.digits(), checksum));
    Ok(answer.with_notes(coverage.notes(&scan.headers())))
}
