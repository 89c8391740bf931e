//! Gives a refusal the form and the words that it has in earlier versions of answers. Signed outcomes hold it byte for
//! byte.
//!
//! The versions 1 to 8 claim more than is known:
//!
//! - They call an estimate of work enough.
//! - They call a value undefined that may exist, such as `ln(-1)` or `elliptic_e(2)`.
//! - They advise `floor` or `re`, which change the argument, even where a function has a usual extension.

use expression::ParseError;
use job::expressions::{Message, Refusal, Words};

use crate::choices::{RefusalForm, Wording};

/// Returns a refusal in the form that workers vote on.
pub(crate) fn canonical_refusal(form: RefusalForm, refusal: Refusal) -> Refusal {
    match form {
        RefusalForm::Template => refusal,
        RefusalForm::Text => refusal.rendered(),
    }
}

/// Returns the refusal for a text that does not parse.
pub(crate) fn parse_refusal(form: RefusalForm, error: &ParseError) -> Refusal {
    Refusal::from_parse_error(error, form == RefusalForm::Text)
}

/// Translates today's words into `wording`. A message may pass here again, as part of another: that changes nothing.
pub(crate) fn translate(wording: Wording, message: &mut Message) {
    if let (Wording::Assertive, Message::Words(words, arguments)) = (wording, message) {
        *words = assertive_words(*words, arguments);
        for argument in arguments {
            translate(wording, argument);
        }
    }
}

/// Returns the template that the versions 1 to 8 have in the place of `words`, with the same arguments.
///
/// The refusal of a complex argument never arrives here in today's words. `factorial(i)` and `factorial(pi)` have the
/// same message today but different ones in version 8, so [`analysis::Methods`] chooses the words for the former.
fn assertive_words(words: Words, arguments: &[Message]) -> Words {
    use Words as W;
    match (words, arguments) {
        (W::TryEstimatedWork, _) => W::EstimatedWork,
        (W::NotComputed | W::NotComputedAsReal, _) => W::NotDefined,
        (W::NotComputedNear, _) => W::UndefinedNear,
        // These versions lack the sum at z = 1, which is the only other source of this reason.
        (W::DivergentSeries, _) => W::OutsideCircle,
        (W::NegativeFibonacci, _) => W::NotDefinedOfNegative,
        (W::NoRealValue, [Message::Text(name), _]) if name == "asin" || name == "acos" => W::OutsideOne,
        (W::NoRealValue, _) => W::LogarithmOf,
        (W::NoRealLogarithm, _) => W::LogarithmTo,
        (W::OnlyIntegerFactorials | W::OnlyIntegerDegrees | W::OnlyOfIntegers, [_]) => W::NeedsExactIntegers,
        (W::OnlyIntegerFactorials | W::OnlyIntegerDegrees | W::OnlyOfIntegers, _) => W::NeedsIntegers,
        _ => words,
    }
}
