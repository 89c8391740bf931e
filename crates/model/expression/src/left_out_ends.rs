//! Words the notes on ranges of integers that are written with `..`. Such a range leaves its end out, whereas Maple, GAP, Magma
//! and Sage include it.

use winnow::stream::Location;

use crate::{
    BinaryOperator, Dialect, PostfixStep,
    folding::{Folded, fold},
    grammar::{RangeWithoutEnd, scope::NameScope, token::shortened},
    limits::EXPRESSION_BYTES_MAX,
    running::run_without_hints,
    value_table::{leading_lets, table_or_statement},
};

/// Every such note ends with these words.
const ADVICE: &str = "; `..=` includes the end";
/// The most ranges of one question or one list that get a note.
const NOTES_MAX: usize = 4;

/// Returns a note for each of the first different ranges in a question.
#[must_use]
pub fn notes(text: &str) -> Vec<String> {
    notes_in(text, Dialect::default(), NameScope::default())
}

/// Adds a note unless it is there. Returns `false` once the list is full, and ends with a note on all further ranges.
pub fn add(notes: &mut Vec<String>, note: String) -> bool {
    if !notes.contains(&note) {
        let is_full = notes.len() == NOTES_MAX;
        notes.push(if is_full { format!("further ranges stop before their ends too{ADVICE}") } else { note });
    }
    notes.len() <= NOTES_MAX
}

/// Returns whether `remark` ends with one of these notes.
#[must_use]
pub fn is_note(remark: &str) -> bool {
    remark.ends_with(ADVICE)
}

pub(crate) fn notes_in<'t>(text: &'t str, dialect: Dialect, scope: NameScope<'t>) -> Vec<String> {
    let has_dots = text.match_indices("..").any(|(at, dots)| !text[at + dots.len()..].starts_with('='));
    if !has_dots || text.len() > EXPRESSION_BYTES_MAX {
        return Vec::new();
    }
    // A definition fails to parse as a statement, but only at its end.
    let mut lets = None;
    let (_, state) = run_without_hints(text, dialect, scope, |input| {
        lets = Some((leading_lets(input)?, input.current_token_start()));
        table_or_statement(input)
    });
    // Within a `let`, the same slots may hold the parameters of a function.
    let known = |range: &RangeWithoutEnd| match &lets {
        Some((known, end)) if range.start >= *end => &known[..],
        _ => &[],
    };
    let mut notes = Vec::new();
    for note in state.ranges_without_end.iter().map(|range| note(text, range, known(range))) {
        if !add(&mut notes, note) {
            break;
        }
    }
    notes
}

fn note(text: &str, range: &RangeWithoutEnd, known: &[Folded]) -> String {
    let end = &text[range.end_span.clone()];
    let adds_one =
        range.end.steps().ends_with(&[PostfixStep::Integer(1), PostfixStep::Binary(BinaryOperator::Add)]);
    let without_one = end.strip_suffix('1').and_then(|rest| rest.trim_end().strip_suffix('+'));
    let last = match (fold(&range.end, known).ok().and_then(|end| end.checked_sub(1)), without_one) {
        (Some(last), _) => last.to_string(),
        (None, Some(last)) if adds_one => format!("`{}`", shortened(last.trim_end())),
        (None, _) => format!("`{} - 1`", shortened(end)),
    };
    format!("the last value of `{}` is {last}{ADVICE}", shortened(&text[range.start..range.end_span.end]))
}
