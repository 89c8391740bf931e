//! Rewords refusals so that they claim only what is known.
//!
//! Each operation words its refusal as the versions 1 to 8 of answers do, because their signed outcomes hold those words.
//! Later versions differ in three ways:
//!
//! - An estimate of work is not called enough.
//! - A value that may exist, such as `ln(-1)` or `elliptic_e(2)`, is not called undefined.
//! - Where a function has a usual extension, no advice changes its argument, as `floor` or `re` would.

use job::{
    answers::Version,
    expressions::{Message, Refusal, Words},
};

use super::work::EvalStop;

/// The functions of real numbers that have a usual extension to complex ones.
const EXTENDED_TO_COMPLEX: [&str; 7] =
    ["li", "agm", "elliptic_k", "elliptic_e", "carlson_rf", "carlson_rd", "carlson_rj"];

/// Returns the stop in the words of `version`.
#[cold]
pub(crate) fn worded(version: Version, stop: EvalStop) -> EvalStop {
    match stop {
        EvalStop::Refused(refusal) if version.says_only_what_is_known() => {
            EvalStop::Refused(Box::new(Refusal { kind: refusal.kind, message: reworded(refusal.message) }))
        }
        stop => stop,
    }
}

fn reworded(message: Message) -> Message {
    let Message::Words(words, arguments) = message else { return message };
    let words = replacement(words, &arguments).unwrap_or(words);
    Message::Words(words, arguments.into_iter().map(reworded).collect())
}

/// Returns the template that takes the place of `words`, with the same arguments.
fn replacement(words: Words, arguments: &[Message]) -> Option<Words> {
    use Words as W;
    Some(match (words, arguments) {
        (W::EstimatedWork, _) => W::TryEstimatedWork,
        (W::NotDefined, [Message::Words(reason, _)]) if leaves_the_reals(*reason) => W::NotComputedAsReal,
        // A pole may belong to our formula for a function.
        (
            W::NotDefined,
            [Message::Words(W::OutsideCircle | W::DivergentSeries | W::EllipticDomain | W::AtPole, _)],
        ) => W::NotComputed,
        (W::OutsideCircle, _) => W::DivergentSeries,
        // Only these two reasons prove that a body has no value.
        (W::UndefinedNear, [.., Message::Words(W::DivisionByZero | W::LowerHalfPlane, _)]) => return None,
        (W::UndefinedNear, _) => W::NotComputedNear,
        (W::NotDefinedOfNegative, [Message::Words(W::CallOf, _)]) => W::NegativeFibonacci,
        (W::LogarithmOf, [_, argument]) if !is_among(argument, &["0"]) => W::NoRealValue,
        (W::OutsideOne, _) => W::NoRealValue,
        (W::LogarithmTo, [base]) if !is_among(base, &["0", "1"]) => W::NoRealLogarithm,
        (W::NeedsReal, [name]) if is_among(name, &EXTENDED_TO_COMPLEX) => W::OnlyOfReals,
        (W::NeedsIntegers | W::NeedsExactIntegers | W::NeedsReal, [Message::Text(name), ..]) => {
            match name.as_str() {
                "factorial" => W::OnlyIntegerFactorials,
                "root" => W::OnlyIntegerDegrees,
                "fib" | "bernoulli" => W::OnlyOfIntegers,
                _ => return None,
            }
        }
        _ => return None,
    })
}

fn leaves_the_reals(reason: Words) -> bool {
    matches!(
        reason,
        Words::LogarithmNegative
            | Words::RootNegative
            | Words::SineOutsideOne
            | Words::MeanNegative
            | Words::AboveOne
    )
}

fn is_among(message: &Message, texts: &[&str]) -> bool {
    matches!(message, Message::Text(text) if texts.contains(&text.as_str()))
}
