//! Answers the ranges of the answer versions 1 to 3: one variable, one block, and the checksum
//! [`Mixed`](crate::choices::ChecksumKind::Mixed), which includes a counterexample. Signed outcomes depend on this.

use arithmetic::control::Control;
use expression::Scan;
use job::expressions::{BlockEnd, RangeAnswer, RangeTask, Uncertainty};
use wire::limits::RANGE_VALUE_WORK_UNITS_MAX;

use super::{
    accelerator::Accelerator,
    part::ScanPart,
    scanner::{BlockScanner, ScanTuning},
};
use crate::{
    budget::{history, rules::AnswerRules},
    checksum::history::range_checksum,
    choices::Choices,
    comparison::ComparedEvaluator,
    points::point::PointSetup,
};

/// The most terms that a task adds to an eager running sum before the first position of its scan. In the answer versions 7
/// and 8 the box includes every lead-in that a cluster can add up, so a sum with any other is refused.
pub(super) const EAGER_LEAD_IN_MAX: i128 = 0;

/// Answers with the first value at which the body is false or refused, or else the first at which it is unsettled. An
/// empty range is true.
///
/// # Errors
/// Fails if the task is cancelled, or the accelerator fails.
pub fn answer_range<A: Accelerator>(
    task: &RangeTask,
    accelerator: &A,
    control: &Control,
) -> Result<RangeAnswer, A::Error> {
    let RangeTask { agree_digits, first, last, answers, .. } = *task;
    let body = match task.body.expression() {
        Ok(body) => body.clone(),
        Err(error) => {
            return Ok(RangeAnswer::Refused {
                value: first,
                refusal: history::parse_refusal(Choices::of(answers).refusal_form, error),
            });
        }
    };
    let rules = AnswerRules { agree_digits, choices: Choices::of(answers), work: 1 };
    let mut part = ScanPart::default();
    if first <= last {
        let scan = Scan::of_range(task.body.variable(), first..=last, body);
        let positions = 0..=last.abs_diff(first);
        let setup = PointSetup { rules, point_units: RANGE_VALUE_WORK_UNITS_MAX, captured: &[], control };
        let scanner = match ComparedEvaluator::new(&scan, setup, None) {
            Ok(evaluator) => BlockScanner::new(&scan, positions.clone(), setup, evaluator),
            Err(stop) => return Ok(RangeAnswer::Refused { value: first, refusal: stop.into_refusal()? }),
        };
        let mut tuning = ScanTuning::new(true);
        scanner.scan(
            &mut scanner.walk(&positions),
            &mut part,
            0,
            &mut tuning,
            accelerator,
            &mut |_, _| {},
        )?;
    }
    accelerator.finish()?;
    control.set_permille(1000);
    Ok(range_answer(part, rules))
}

fn range_answer(part: ScanPart, rules: AnswerRules) -> RangeAnswer {
    let checksum = range_checksum(part.totals.checksum.wrapping_add(part.end_checksum));
    match (part.end, part.unsettled) {
        (Some(BlockEnd::Counterexample(point)), _) => {
            RangeAnswer::Counterexample { value: point[0], checksum }
        }
        (Some(BlockEnd::Refused(point, refusal)), _) => RangeAnswer::Refused {
            value: point[0],
            refusal: history::canonical_refusal(rules.choices.refusal_form, refusal),
        },
        (None, Some(unsettled)) => {
            let value = unsettled.first[0];
            match unsettled.reason {
                Uncertainty::SidesAgree => RangeAnswer::Unsettled { value, digits: rules.digits(), checksum },
                // Only later versions give these, and their plans have no ranges.
                Uncertainty::FewerDigits(_) | Uncertainty::WideDigits(_) | Uncertainty::NearZero(_) => {
                    RangeAnswer::Unsettled { value, digits: 0, checksum }
                }
                Uncertainty::ProbablePrime => RangeAnswer::ProbablePrime { value, checksum },
            }
        }
        (None, None) => RangeAnswer::AllTrue { checksum },
    }
}
