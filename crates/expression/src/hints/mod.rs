//! What people write as other programs, spreadsheets and books do, and what to write here: one catalogue for expressions, job
//! files and settings.
//!
//! The language knows nothing of it. A text that is no expression is looked at once more, and where the catalogue knows the
//! place, its sentence takes that of the parser.

mod names;
mod numbers;
mod signs;
mod values;

use std::ops::Range;

pub use names::{did_you_mean, nearest};
pub use values::toml_line;

use super::{ErrorKind, ParseError, grammar::token::shortened};

/// No remedy of the catalogue is longer by itself.
const REMEDY_BYTES_MAX: usize = 200;
/// Words that join others, and are no operands.
const KEYWORDS: [&str; 5] = ["and", "or", "not", "in", "for"];

const SUM: &str = "there is no sum over a range; write its closed form, as `100 * 101 / 2` for 1 to 100, or for an infinite series a job of kind `series`";
const PRODUCT: &str = "there is no product over a range; write `10!` for 1 to 10, and `10! / 4!` for 5 to 10";
const CALCULUS: &str =
    "there are no limits, integrals or derivatives; expressions are numbers and comparisons";

/// What stands in the text, and what to do about it.
struct Hint {
    /// Where it stands.
    span: Range<usize>,
    /// What to do, as "write `x`".
    remedy: String,
}

/// Every entry of the catalogue for expressions: a text that earns it, and its remedy.
pub fn catalogue() -> impl Iterator<Item = (String, &'static str)> {
    signs::catalogue().chain(names::catalogue())
}

/// The error, with the remedy where the catalogue has one. `variable` is a name that may occur in the text.
pub(super) fn explained(text: &str, variable: Option<&str>, error: ParseError) -> ParseError {
    // Refusals of other kinds are voted on, and all workers say the same. And where one sign alone fits, it is named already.
    if error.kind != ErrorKind::Syntax || error.message.starts_with("expected `") {
        return error;
    }
    if let Some(remedy) = names::unknown(text, variable, &error.span) {
        return ParseError { message: format!("{}; {remedy}", error.message), ..error };
    }
    let place = error.span.start;
    let others = || names::hint(text, variable, place).or_else(|| signs::hint(text, place));
    // What fits into the head of a range is told by the parser.
    let hint = numbers::hint(text, &error).or_else(|| if is_header(text, place) { None } else { others() });
    let Some(Hint { span, remedy }) = hint else { return error };
    let found = shortened(&text[span.clone()]);
    // A remedy may repeat a number, which may be long.
    let remedy = if remedy.len() > REMEDY_BYTES_MAX { shortened(&remedy) } else { remedy };
    ParseError { message: format!("cannot read `{found}`: {remedy}"), span, ..error }
}

/// Whether a place is before the `:` of a range.
fn is_header(text: &str, place: usize) -> bool {
    text.trim_start().starts_with("for ") && !text[..place].contains(':')
}

/// Whether what stands before a place is a whole operand, so that an operator is due.
fn is_after_operand(text: &str, place: usize) -> bool {
    let before = text[..place].trim_end();
    let is_word = |character: char| character.is_alphanumeric() || character == '_';
    let word = &before[before.trim_end_matches(is_word).len()..];
    let ends_operand = |character: char| is_word(character) || matches!(character, ')' | '!' | '.');
    before.ends_with(ends_operand) && !KEYWORDS.contains(&word)
}
