//! Gives access to a job's expressions in place, so that a job with a million lines stores its text only
//! once.
//!
//! A cursor is the position at which the search for the next expression starts: an index in a list, or a byte
//! offset in a file.

use std::sync::Arc;

use wire::limits::{ATTACHED_FILE_BYTES_MAX, JOB_FILE_BYTES_MAX};

/// The lines of a job, in order: its expressions and its definitions.
#[derive(Debug, Clone)]
pub(super) enum ExpressionStore {
    /// In the job file.
    Inline(Arc<[String]>),
    /// One expression per line. Blank lines and lines that start with `#` are ignored.
    File(Arc<str>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SourceExpression<'s> {
    /// The text without surrounding whitespace.
    pub(super) text: &'s str,
    /// The byte offset of the text in the file, or 0 for an inline list.
    pub(super) offset: usize,
    /// The cursor that finds this expression.
    pub(super) cursor: u32,
    /// The cursor that finds the next expression.
    pub(super) next: u32,
}

const _: () = assert!(ATTACHED_FILE_BYTES_MAX < u32::MAX as u64, "a cursor is a byte offset in 32 bits");

impl ExpressionStore {
    /// The maximum size of the file that holds the lines.
    pub(super) fn bytes_max(&self) -> u64 {
        match self {
            Self::Inline(_) => JOB_FILE_BYTES_MAX as u64,
            Self::File(_) => ATTACHED_FILE_BYTES_MAX,
        }
    }

    /// Returns the first expression at or after `cursor`.
    pub(super) fn find(&self, cursor: u32) -> Option<SourceExpression<'_>> {
        match self {
            Self::Inline(texts) => {
                let text = texts.get(cursor as usize)?;
                Some(SourceExpression { text, offset: 0, cursor, next: cursor + 1 })
            }
            Self::File(text) => find_line(text, cursor),
        }
    }

    pub(super) fn iter_from(&self, cursor: u32) -> impl Iterator<Item = SourceExpression<'_>> {
        let mut cursor = cursor;
        std::iter::from_fn(move || {
            let found = self.find(cursor)?;
            cursor = found.next;
            Some(found)
        })
    }
}

/// Returns the line with leading whitespace trimmed, and the line with both ends trimmed.
fn trim(line: &str) -> (&str, &str) {
    let is_bare = |byte: Option<&u8>| byte.is_some_and(u8::is_ascii_graphic);
    if is_bare(line.as_bytes().first()) && is_bare(line.as_bytes().last()) {
        return (line, line);
    }
    let trimmed = line.trim_start_matches('\u{feff}').trim_start();
    (trimmed, trimmed.trim_end())
}

fn find_line(text: &str, cursor: u32) -> Option<SourceExpression<'_>> {
    let mut start = cursor as usize;
    loop {
        let rest = text.get(start..).filter(|rest| !rest.is_empty())?;
        let (line, next) = match memchr::memchr(b'\n', rest.as_bytes()) {
            Some(newline) => (&rest[..newline], start + newline + 1),
            None => (rest, text.len()),
        };
        let (trimmed, expression) = trim(line);
        if !expression.is_empty() && !expression.starts_with('#') {
            let lead = line.len() - trimmed.len();
            let narrow = |offset| u32::try_from(offset).unwrap_or(u32::MAX);
            return Some(SourceExpression {
                text: expression,
                offset: start + lead,
                cursor: narrow(start),
                next: narrow(next),
            });
        }
        start = next;
    }
}
