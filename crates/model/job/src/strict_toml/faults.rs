//! Collects the errors of a file and reports them in file order, limited to about one screen.
//!
//! Errors are added by byte offset, in any order. Only the first few are retained, so memory stays bounded
//! for a large invalid file. Lines and columns are computed at the end, for the retained errors only.

use std::{
    collections::BTreeMap,
    fmt::{Display, Write as _},
    ops::Range,
};

use wire::limits::FILE_ERRORS_MAX;

use super::TomlFault;

/// An error with its position.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PositionedFault<F> {
    /// Starts at 1.
    pub line: usize,
    /// Counts characters, starting at 1.
    pub column: usize,
    pub fault: F,
}

/// The first [`FILE_ERRORS_MAX`] errors in file order, and the number of further errors.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FaultReport<F> {
    pub first: Vec<PositionedFault<F>>,
    pub more: usize,
}

impl<F: Display> FaultReport<F> {
    /// Renders one `line:column: message` line per error, each preceded by `prefix`.
    #[must_use]
    pub fn lines(&self, prefix: &str) -> String {
        let mut text = String::new();
        for (number, PositionedFault { line, column, fault }) in self.first.iter().enumerate() {
            if number > 0 {
                text.push('\n');
            }
            // Writing to a `String` cannot fail.
            let _ = write!(text, "{prefix}{line}:{column}: {fault}");
        }
        match self.more {
            0 => {}
            1 => text.push_str("\nand 1 more error"),
            more => {
                let _ = write!(text, "\nand {more} more errors");
            }
        }
        text
    }
}

/// Collects errors by byte offset and retains the first few.
#[derive(Debug)]
pub struct Faults<F> {
    first: Vec<(usize, F)>,
    more: usize,
    /// Maps the start offset of each line with a syntax error to its end offset.
    broken_lines: BTreeMap<usize, usize>,
}

impl<F> Default for Faults<F> {
    fn default() -> Self {
        Self { first: Vec::new(), more: 0, broken_lines: BTreeMap::new() }
    }
}

impl<F> Faults<F> {
    /// Adds an error at a byte offset. Ignores it if the line has a syntax error, because the parsed value is
    /// then only a guess.
    pub fn push(&mut self, offset: usize, fault: impl Into<F>) {
        if !self.is_on_broken_line(offset) {
            self.insert(offset, fault.into());
        }
    }

    /// Adds the TOML parser's errors and records their lines. Only the first error of a line is added, as the
    /// others follow from it. `message` builds the text from an error and its line.
    pub(super) fn push_toml<E>(
        &mut self,
        text: &str,
        errors: impl Iterator<Item = (usize, E)>,
        message: impl Fn(E, &str) -> String,
    ) where
        F: From<TomlFault>,
    {
        for (offset, error) in errors {
            let offset = text.floor_char_boundary(offset.min(text.len()));
            if !self.is_on_broken_line(offset) {
                let line = line_around(text, offset);
                self.broken_lines.insert(line.start, line.end);
                let message = message(error, &text[line]);
                self.insert(offset, TomlFault::Toml { message }.into());
            }
        }
    }

    /// Returns whether the file has a syntax error, which can make keys appear to be missing.
    #[must_use]
    pub fn has_syntax_errors(&self) -> bool {
        !self.broken_lines.is_empty()
    }

    /// Returns whether a table header has a syntax error, which makes its keys appear to belong to another
    /// table.
    #[must_use]
    pub fn has_broken_heading(&self, text: &str) -> bool {
        self.broken_lines.iter().any(|(start, end)| text[*start..*end].trim_start().starts_with('['))
    }

    fn is_on_broken_line(&self, offset: usize) -> bool {
        self.broken_lines.range(..=offset).next_back().is_some_and(|(_, end)| offset <= *end)
    }

    /// Returns whether the maximum number of errors is retained, so that later ones are only counted.
    pub(crate) fn is_full(&self) -> bool {
        self.first.len() == FILE_ERRORS_MAX
    }

    /// Counts an error that comes after the retained ones.
    pub(crate) fn count(&mut self) {
        self.more += 1;
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.first.is_empty()
    }

    /// Converts the byte offsets to lines and columns in `text`.
    #[must_use]
    pub fn into_report(self, text: &str) -> FaultReport<F> {
        let with_position = |(offset, fault)| {
            let (line, column) = position(text, offset);
            PositionedFault { line, column, fault }
        };
        FaultReport { first: self.first.into_iter().map(with_position).collect(), more: self.more }
    }

    fn insert(&mut self, offset: usize, fault: F) {
        let index = self.first.partition_point(|(other, _)| *other <= offset);
        self.first.insert(index, (offset, fault));
        if self.first.len() > FILE_ERRORS_MAX {
            self.first.pop();
            self.more += 1;
        }
    }
}

/// Returns the byte range of the line that contains `offset`, without the newline.
fn line_around(text: &str, offset: usize) -> Range<usize> {
    let bytes = text.as_bytes();
    let start = bytes[..offset].iter().rposition(|byte| *byte == b'\n').map_or(0, |newline| newline + 1);
    let end = bytes[offset..].iter().position(|byte| *byte == b'\n').map_or(text.len(), |at| offset + at);
    start..end
}

/// Returns the line and column of a byte offset, both starting at 1. Columns count characters.
#[must_use]
pub fn position(text: &str, offset: usize) -> (usize, usize) {
    let before = &text[..text.floor_char_boundary(offset)];
    let line_start = before.rfind('\n').map_or(0, |newline| newline + 1);
    let line = 1 + before.bytes().filter(|byte| *byte == b'\n').count();
    (line, 1 + before[line_start..].trim_start_matches('\u{feff}').chars().count())
}
