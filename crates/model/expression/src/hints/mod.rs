//! Suggests corrections for notation from other software, spreadsheets and books. One catalogue serves
//! expressions, job files and settings.
//!
//! The grammar does not depend on the hints. After a syntax error the input is examined again, and a matching
//! hint replaces or extends the parser's message.

mod analysis;
mod names;
mod numbers;
mod precision;
mod symbols;
mod values;

use std::ops::Range;

use crate::error::ErrorCause;

pub use names::{did_you_mean, nearest};
pub use numbers::parse_foreign_integer;
pub use values::toml_line;

use super::{Dialect, ErrorKind, Feature, ParseError, grammar::token::shortened};

/// The maximum length of a remedy. Every fixed remedy in the catalogue fits, and a longer one is truncated.
const REMEDY_BYTES_MAX: usize = 200;
/// Words that are not operands.
const KEYWORDS: [&str; 9] = ["and", "or", "not", "in", "for", "find", "let", "if", "then"];

const SUM: &str = "write `sum(k in 1..=n: k^2)`, or `sum(k in 1..: 1/k^2)` for an infinite series";
const PRODUCT: &str =
    "write `product(k in 1..=n: k^2)`, or `product(k in 1..: 1 + 1/k^2)` for an infinite product";
const CALCULUS: &str =
    "there are no derivatives, and the only limits are integrals and infinite sums and products";

/// A suggested correction.
struct Hint {
    /// The byte range to correct.
    span: Range<usize>,
    /// The advice, such as "write `x`".
    remedy: String,
}

/// Returns every expression hint as a pair: a sample input that triggers the hint, and its remedy.
pub fn catalogue() -> impl Iterator<Item = (String, &'static str)> {
    symbols::catalogue().chain(names::catalogue()).chain(precision::catalogue())
}

/// Adds a remedy to `error` if the catalogue has one. `bound` has the names in scope.
pub(super) fn add_hint(text: &str, dialect: Dialect, bound: &[&str], error: ParseError) -> ParseError {
    // Only syntax errors get hints. Workers vote on the other kinds of refusal, so those messages must be
    // identical everywhere.
    if error.kind != ErrorKind::Syntax {
        return error;
    }
    if precision::is_requested(text, bound, &error) {
        return ParseError { message: format!("{}; {}", error.message, precision::REMEDY), ..error };
    }
    let has_analysis = dialect.has_feature(Feature::ANALYSIS);
    let of_analysis = analysis::name_remedy(text, bound, &error).filter(|_| has_analysis);
    if let Some(remedy) = of_analysis.or_else(|| names::name_remedy(text, bound, &error)) {
        return ParseError { message: format!("{}; {}", error.message, bounded(remedy)), ..error };
    }
    if error.cause == ErrorCause::Explained {
        return error;
    }
    let offset = error.span.start;
    let others = || {
        analysis::hint(text, bound, offset)
            .filter(|_| has_analysis)
            .or_else(|| names::hint(text, bound, offset))
            .or_else(|| symbols::hint(text, offset))
    };
    // In a header, the parser's message already lists the valid tokens.
    let is_header = is_header(text, offset) || error.cause == ErrorCause::InHeader;
    let hint = numbers::hint(text, &error).or_else(|| if is_header { None } else { others() });
    let Some(Hint { span, remedy }) = hint else { return error };
    let found = shortened(&text[span.clone()]);
    ParseError { message: format!("cannot read `{found}`: {}", bounded(remedy)), span, ..error }
}

/// A remedy may quote a long name or number from the input.
fn bounded(remedy: String) -> String {
    if remedy.len() > REMEDY_BYTES_MAX { shortened(&remedy) } else { remedy }
}

/// Returns whether `offset` is before the `:` of a `for` or a `find`.
fn is_header(text: &str, offset: usize) -> bool {
    ["for ", "find "].iter().any(|keyword| text.trim_start().starts_with(keyword))
        && !text[..offset].contains(':')
}

/// Returns whether a complete operand precedes `offset`, so that an operator is expected.
fn is_after_operand(text: &str, offset: usize) -> bool {
    let before = text[..offset].trim_end();
    let is_word = |character: char| character.is_alphanumeric() || character == '_';
    let word = &before[before.trim_end_matches(is_word).len()..];
    let ends_operand = |character: char| is_word(character) || matches!(character, ')' | ']' | '!' | '.');
    before.ends_with(ends_operand) && !before.ends_with("..") && !KEYWORDS.contains(&word)
}

/// Returns what a remedy must add if it makes a product of the operand that ends at `offset`. After `^` or `/`, a `*`
/// ends the exponent or the divisor: `e^2*pi` is not what `e^2pi` may mean.
fn grouping_advice(text: &str, offset: usize) -> &'static str {
    let is_part = |sign: char| sign.is_ascii_alphanumeric() || matches!(sign, '_' | '.');
    let before = text[..offset].trim_end().trim_end_matches(is_part).trim_end_matches([' ', '-']);
    if before.ends_with(['^', '/', '%']) {
        "; put the product in parentheses if all of it is the exponent or the divisor"
    } else {
        ""
    }
}

/// Returns the word that starts at `offset`.
fn word_at(text: &str, offset: usize) -> Option<&str> {
    let rest = &text[offset..];
    let end = rest.find(|character: char| !character.is_ascii_alphanumeric() && character != '_');
    let word = &rest[..end.unwrap_or(rest.len())];
    word.starts_with(|first: char| first.is_ascii_alphabetic()).then_some(word)
}
