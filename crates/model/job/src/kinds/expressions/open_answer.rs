//! Says what an answer that is neither proof nor disproof means for its statement. Workers give `pi == 4*atan(1)` and
//! `pi != 4*atan(1)` the same answer, `agrees to 100 digits`, but only the first counts as true.

use expression::AssertedParts;
use wire::conclusion::UNDECIDED_LEAD;

use super::shared_line::PlanRules;
use crate::value::OpenAnswer;

// Saved values have these words, so they never change.
const AGREES: &str = "agrees to ";
const NEAR_ZERO: &str = "both sides are within ";
const PROBABLY_PRIME: &str = "probably prime";
const PROBABLY: &str = "probably ";
/// Begins the point of a shared range at which the answer has stayed open.
const AT_POINT: &str = " (at ";

/// Interprets the text of an answer. `statement` has the definitions that it uses. Returns `None` for a proof, a
/// disproof, a proven value and a refusal.
pub(super) fn interpret(answer: &str, statement: &str, rules: PlanRules) -> Option<OpenAnswer> {
    // Outside a `for` and an `all`, such a point belongs to the condition of a count.
    let asserted = || {
        let parts = AssertedParts::of(statement, rules.answers.dialect());
        parts.filter(|parts| parts.has_range || !answer.contains(AT_POINT)).unwrap_or_default()
    };
    let as_it_stands =
        |is_presumed| OpenAnswer { lead: answer.to_owned(), finding: answer.to_owned(), is_presumed };
    let undecided = |finding| OpenAnswer { lead: UNDECIDED_LEAD.to_owned(), finding, is_presumed: false };
    let open = if let Some(digits) = answer.strip_prefix(AGREES) {
        if asserted().has_equation() {
            as_it_stands(digits.starts_with(&format!("{} ", rules.agree_digits)))
        } else {
            undecided(format!("the sides cannot be told apart in {digits}"))
        }
    } else if answer.starts_with(NEAR_ZERO) {
        if asserted().has_equation() { as_it_stands(false) } else { undecided(answer.to_owned()) }
    } else if let Some(rest) = answer.strip_prefix(PROBABLY_PRIME) {
        if asserted().has_prime {
            as_it_stands(true)
        } else {
            undecided(format!("a number is only probably prime{rest}"))
        }
    } else if answer.starts_with(PROBABLY) || answer.contains("; probably also ") {
        as_it_stands(false)
    } else {
        return None;
    };
    Some(open)
}
