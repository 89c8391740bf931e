//! Defines parse errors and renders them for users.
//!
//! A message states what was expected and what was found. [`ParseError::render`] adds the source line with a
//! caret under the error, and shows only a window of a long line.

use std::{fmt::Write as _, ops::Range};

/// The maximum number of characters shown on each side of the error.
const WINDOW_CHARS: usize = 36;

/// The category of a [`ParseError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorKind {
    Syntax,
    /// The input is longer than the limit.
    Length,
    /// The input is nested deeper than the limit.
    Depth,
    /// A boolean where a number is required, or the reverse.
    Type,
}

/// What the parser knows about an error. It decides which hints may apply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorCause {
    /// The text may be another program's notation.
    Unexpected,
    /// The message names the token that is due, or a limit, and needs no hint.
    Explained,
    /// A header goes on wrongly. The message lists the valid tokens.
    InHeader,
    UnknownName,
    /// `gamma` has no argument, and may mean Euler's constant.
    BareGamma,
    /// A function that can take a single argument got too many.
    SurplusArgument,
}

/// Describes why a string failed to parse, and where.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}, at byte {}", .span.start + 1)]
pub struct ParseError {
    pub kind: ErrorKind,
    pub cause: ErrorCause,
    /// The byte range of the error, on character boundaries. Empty if the error is at the end of the input.
    pub span: Range<usize>,
    /// What is wrong, as a lowercase sentence without a full stop. Its length is bounded.
    pub message: String,
}

impl ParseError {
    pub(crate) fn new(kind: ErrorKind, span: Range<usize>, message: String) -> Self {
        Self { kind, cause: ErrorCause::Unexpected, span, message }
    }

    /// Returns the message followed by the source line with a caret under the error. Control characters are
    /// shown as spaces.
    ///
    /// `text` is the string that was parsed. A span beyond its end is clamped.
    #[must_use]
    pub fn render(&self, text: &str) -> String {
        let start = floor_boundary(text, self.span.start);
        let end = floor_boundary(text, self.span.end).max(start);
        let before: Vec<char> = printable(text[..start].chars().rev().take(WINDOW_CHARS + 1));
        let marked: Vec<char> = printable(text[start..end].chars().take(WINDOW_CHARS + 1));
        let after: Vec<char> = printable(text[end..].chars().take(WINDOW_CHARS + 1));

        let mut line = String::new();
        let mut caret_column = before.len().min(WINDOW_CHARS);
        if before.len() > WINDOW_CHARS {
            line.push('…');
            line.extend(before[..WINDOW_CHARS].iter().rev());
            caret_column += 1;
        } else {
            line.extend(before.iter().rev());
        }
        line.extend(marked.iter().take(WINDOW_CHARS));
        if marked.len() > WINDOW_CHARS {
            line.push('…');
        } else {
            line.extend(after.iter().take(WINDOW_CHARS));
            if after.len() > WINDOW_CHARS {
                line.push('…');
            }
        }
        let carets = marked.len().clamp(1, WINDOW_CHARS);
        let mut rendered = format!("error: {}\n  |\n", self.message);
        // Writing to a `String` cannot fail.
        let _ = write!(rendered, "  | {line}\n  | {:caret_column$}{}", "", "^".repeat(carets));
        rendered
    }
}

fn printable(characters: impl Iterator<Item = char>) -> Vec<char> {
    characters.map(|character| if character.is_control() { ' ' } else { character }).collect()
}

/// Returns the last character boundary of `text` at or before `index`.
fn floor_boundary(text: &str, index: usize) -> usize {
    let mut boundary = index.min(text.len());
    while !text.is_char_boundary(boundary) {
        boundary -= 1;
    }
    boundary
}
