//! Converts a known scan to the result or the refusal that its reducer would give in the interpreter.

use expression::Reducer;
use job::expressions::{BlockEnd, KnownScan, Message, Refusal, RefusalKind, Words};

use crate::{
    budget::{
        rules::AnswerRules,
        work::{EvalStop, malformed, refuse},
    },
    interpreter::loops::LoopResult,
    reals::enclosed::PrecisionLimits,
    values::{
        fixed::FixedValue,
        truth::{Truth, unsettled_refusal},
        value::StackValue,
    },
};

pub(super) fn result(
    known: &KnownScan,
    reducer: Reducer,
    rules: AnswerRules,
) -> Result<LoopResult, EvalStop> {
    let unsettled = known.unsettled.as_ref().map(|unsettled| unsettled.reason);
    if let Some(reason) = unsettled.filter(|_| !matches!(reducer, Reducer::Exists | Reducer::All)) {
        return Err(unsettled_refusal(reducer.name(), reason));
    }
    let deciding = match &known.end {
        Some(BlockEnd::Refused(point, refusal)) => return Err(located(known, point, refusal)),
        Some(BlockEnd::Counterexample(point)) => point.first().copied(),
        None => None,
    };
    let word = |word| Ok(LoopResult::Value(StackValue::Word(word)));
    match (reducer, &known.value) {
        (Reducer::Exists | Reducer::All, _) => {
            let has_point =
                deciding.map_or(unsettled.map_or(Truth::False(None), Truth::Unknown), |_| Truth::True);
            Ok(LoopResult::Truth(if reducer == Reducer::All { has_point.not() } else { has_point }))
        }
        (Reducer::First, _) => word(deciding.ok_or_else(|| refuse(RefusalKind::Undefined, Words::NoHit))?),
        (Reducer::Count, _) => word(known.hits.into()),
        (Reducer::CountDistinct, _) => Err(malformed()),
        (Reducer::Sum, None) => word(0),
        (Reducer::Product, None) => word(1),
        (_, None) => Err(refuse(RefusalKind::Undefined, Words::NoTerms.of([reducer.name().into()]))),
        (_, Some(value)) if value.is_well_formed() => {
            let precision_bits = PrecisionLimits::for_digits(rules.digits()).fixed_bits;
            Ok(LoopResult::Value(FixedValue::decoded(value, precision_bits).to_stack()))
        }
        (_, Some(_)) => Err(refuse(RefusalKind::Size, Words::TooLarge.of([Words::ExponentHuge.into()]))),
    }
}

/// Names the point in a refusal.
fn located(known: &KnownScan, point: &[i128], refusal: &Refusal) -> EvalStop {
    if point.is_empty() {
        return EvalStop::Refused(Box::new(refusal.clone()));
    }
    let tuple = |items: Vec<String>| {
        let list = items.join(", ");
        Message::Text(if items.len() == 1 { list } else { format!("({list})") })
    };
    let names = tuple(known.request.summary.variables.iter().take(point.len()).cloned().collect());
    let values = tuple(point.iter().map(i128::to_string).collect());
    refuse(refusal.kind, Words::AtValue.of([names, values, refusal.message.clone()]))
}
