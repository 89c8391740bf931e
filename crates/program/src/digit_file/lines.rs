//! Cuts a text into lines that end in LF, CRLF or CR. A line that is longer than the window comes in pieces.

use super::{
    DigitFileError,
    characters::{count_characters, unindented},
    source::DigitSource,
};

/// The last piece of a long line has at least this many bytes, so that a count at its end stays whole.
const LAST_PIECE_BYTES_MIN: usize = 256;

/// A line without its ending, or a piece of one.
#[derive(Clone, Copy)]
pub(super) struct DigitLine<'a> {
    pub(super) text: &'a [u8],
    /// Starts at 1.
    pub(super) number: u64,
    /// The number of characters in earlier pieces of the line.
    pub(super) characters_before: u64,
    /// Whether the line goes on in another piece.
    pub(super) continues: bool,
    /// Whether the line ends where a gzip stream was cut.
    pub(super) is_cut: bool,
}

impl DigitLine<'_> {
    /// Whether the line is blank or a comment.
    pub(super) fn is_filler(&self) -> bool {
        self.characters_before == 0 && matches!(unindented(self.text), [] | [b'#', ..])
    }

    /// Returns the error for the character at byte `at`.
    pub(super) fn stray(&self, at: usize) -> DigitFileError {
        let (before, rest) = self.text.split_at(at);
        let found = match rest.utf8_chunks().next().and_then(|chunk| chunk.valid().chars().next()) {
            Some(character) => character.escape_debug().to_string(),
            None => rest[..rest.len().min(1)].escape_ascii().to_string(),
        };
        let character = self.characters_before + count_characters(before) + 1;
        DigitFileError::Stray { line: self.number, character, found }
    }
}

/// Returns the length of the first line, without and with its ending.
fn line_bytes(text: &[u8]) -> Option<(usize, usize)> {
    let end = memchr::memchr2(b'\n', b'\r', text)?;
    Some((end, end + if text[end..].starts_with(b"\r\n") { 2 } else { 1 }))
}

/// Iterates over the lines in the window that are not filler, without taking them.
pub(super) fn look_ahead<'a>(source: &'a DigitSource<'_>) -> impl Iterator<Item = DigitLine<'a>> {
    let mut rest = source.unread();
    let lines = (1..).map_while(move |number| {
        let (end, next) = line_bytes(rest).or((!rest.is_empty()).then_some((rest.len(), rest.len())))?;
        let text = &rest[..end];
        rest = &rest[next..];
        let (continues, is_cut) = (end == next && !source.has_ended, end == next && source.is_cut_short);
        Some(DigitLine { text, number, characters_before: 0, continues, is_cut })
    });
    lines.filter(|line| !line.is_filler())
}

/// Calls `visit` for each line, or piece of a line, up to the end of the file.
pub(super) fn for_each(
    source: &mut DigitSource<'_>,
    mut visit: impl FnMut(DigitLine<'_>) -> Result<(), DigitFileError>,
) -> Result<(), DigitFileError> {
    let (mut number, mut characters_before, mut is_full) = (1, 0, true);
    loop {
        let unread = source.unread();
        let (end, next, continues) = match line_bytes(unread) {
            // A CR at the end of the window may be half of a CRLF.
            Some((end, next)) if next < unread.len() || source.has_ended => (end, next, false),
            _ if source.has_ended && unread.is_empty() => return Ok(()),
            _ if source.has_ended => (unread.len(), unread.len(), false),
            _ if is_full => {
                let latest = unread.len() - LAST_PIECE_BYTES_MIN;
                let starts_character = |at: &usize| unread[*at] & 0xc0 != 0x80;
                let end = (latest - 3..=latest).rev().find(starts_character).unwrap_or(latest);
                (end, end, true)
            }
            _ => {
                source.refill()?;
                is_full = true;
                continue;
            }
        };
        is_full = false;
        let is_cut = source.is_cut_short && end == next;
        let text = &source.take(next)[..end];
        visit(DigitLine { text, number, characters_before, continues, is_cut })?;
        characters_before = if continues { characters_before + count_characters(text) } else { 0 };
        number += u64::from(!continues);
    }
}
