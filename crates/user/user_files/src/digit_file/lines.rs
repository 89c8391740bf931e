//! Cuts a text into lines that end in LF, CRLF or CR. A line that is longer than the look-ahead comes in pieces.
//!
//! A row of markup is a line too. It has the number of the file's line in which it stands.

use std::{cell::Cell, ops::Range};

use super::{
    DigitFileError,
    characters::{CHARACTER_BYTES_MAX, count_characters, unindented},
    markup::ROW_END,
    source::DigitSource,
};

/// The last piece of a long line has at least this many bytes, so that a count or a joint at its end stays whole.
const LAST_PIECE_BYTES_MIN: usize = 2048;
/// The cursor sees at least this many bytes, unless the text ends before.
const AHEAD_BYTES_MIN: usize = 5 << 18;
/// A file may have this many bytes, and [`BYTES_PER_DIGIT_MAX`] more for each digit so far. This ends a
/// small gzip file that unpacks to endless blanks.
const FILLER_BYTES_MAX: u64 = 4 << 20;
const BYTES_PER_DIGIT_MAX: u64 = 32;

/// A line without its ending, or a piece of one.
#[derive(Clone, Copy)]
pub(super) struct DigitLine<'a> {
    pub(super) text: &'a [u8],
    /// The text and all that the cursor sees after it.
    pub(super) onward: &'a [u8],
    /// The length with the ending.
    pub(super) bytes: usize,
    /// The number that messages name. Starts at 1.
    pub(super) number: u64,
    /// The number of bytes of the text before the line.
    pub(super) offset: u64,
    /// The number of characters in earlier rows with this number.
    pub(super) characters_of_rows: u64,
    /// The number of characters in earlier pieces of the line.
    pub(super) characters_before: u64,
    /// Whether the line goes on in another piece.
    pub(super) continues: bool,
    /// Whether the line ends where a gzip stream was cut.
    pub(super) is_cut: bool,
}

impl DigitLine<'_> {
    /// The offset behind the line's ending.
    pub(super) const fn end(&self) -> u64 {
        self.offset + self.bytes as u64
    }

    /// Whether the line is blank or a comment.
    pub(super) fn is_filler(&self) -> bool {
        self.characters_before == 0 && matches!(unindented(self.text), [] | [b'#', ..])
    }

    /// Returns the error for the character at byte `at`.
    pub(super) fn stray(&self, at: usize) -> DigitFileError {
        let (before, rest) = self.onward.split_at(at);
        let rest = &rest[..rest.len().min(CHARACTER_BYTES_MAX)];
        let found = match rest.utf8_chunks().next().and_then(|chunk| chunk.valid().chars().next()) {
            Some(character) => character.escape_debug().to_string(),
            None => rest[..rest.len().min(1)].escape_ascii().to_string(),
        };
        let character = self.characters_of_rows + self.characters_before + count_characters(before) + 1;
        DigitFileError::Stray { line: self.number, character, found }
    }
}

/// Where a line, or the rest of one, begins. The fields are those of [`DigitLine`].
#[derive(Clone, Copy, Default)]
pub(super) struct LinePosition {
    pub(super) number: u64,
    characters_of_rows: u64,
    characters_before: u64,
}

struct LineLength {
    /// The length without the ending.
    end: usize,
    /// The length with it.
    bytes: usize,
}

/// A position in a text.
pub(super) struct TextCursor<'a> {
    pub(super) source: DigitSource<'a>,
    position: LinePosition,
    /// The number of bytes before the position.
    pub(super) offset: u64,
    /// How often the look-ahead has grown.
    pub(super) refills: u64,
    /// No line ends between the position and this offset.
    unbroken_until: Cell<u64>,
}

impl<'a> TextCursor<'a> {
    pub(super) fn new(source: DigitSource<'a>) -> Self {
        let position = LinePosition { number: 1, characters_of_rows: 0, characters_before: 0 };
        Self {
            source: source.without_markup(),
            position,
            offset: 0,
            refills: 0,
            unbroken_until: Cell::new(0),
        }
    }

    /// Reads on if little is left to see. `digits` is the number of digits that the text has yielded.
    pub(super) fn look_ahead(&mut self, digits: u64) -> Result<(), DigitFileError> {
        if self.offset > FILLER_BYTES_MAX + BYTES_PER_DIGIT_MAX * digits {
            let line = self.line_number();
            return Err(if digits == 0 {
                DigitFileError::NoDecimals
            } else {
                DigitFileError::MostlyFiller { line }
            });
        }
        if self.rest().len() < AHEAD_BYTES_MIN && !self.source.has_ended() {
            self.source.refill()?;
            self.refills += 1;
        }
        Ok(())
    }

    pub(super) fn rest(&self) -> &[u8] {
        self.source.unread()
    }

    pub(super) fn line_number(&self) -> u64 {
        self.position.number
    }

    /// The number of the line that is `bytes` ahead.
    pub(super) fn line_number_at(&self, bytes: usize) -> u64 {
        self.position.number + self.count_line_ends(0..bytes)
    }

    /// Counts the line ends among some bytes ahead, without those of rows of markup.
    pub(super) fn count_line_ends(&self, bytes: Range<usize>) -> u64 {
        let mut text = &self.rest()[bytes];
        if self.source.eraser.is_none() && memchr::memchr(b'\r', text).is_none() {
            return memchr::memchr_iter(b'\n', text).count() as u64;
        }
        let mut count = 0;
        while let Some(LineLength { bytes, .. }) = self.line_length(text, 0) {
            count += u64::from(!self.ends_in_row_end(&text[..bytes]));
            text = &text[bytes..];
        }
        count
    }

    /// The distance to an offset that the cursor sees.
    pub(super) fn bytes_to(&self, offset: u64) -> usize {
        usize::try_from(offset - self.offset).unwrap_or(usize::MAX)
    }

    /// All that the cursor sees before the next CR or LF.
    pub(super) fn unbroken(&self) -> &[u8] {
        let rest = self.rest();
        let known = self.bytes_to(self.unbroken_until.get().max(self.offset));
        let bytes = memchr::memchr2(b'\n', b'\r', &rest[known..]).map_or(rest.len(), |more| known + more);
        self.unbroken_until.set(self.offset + bytes as u64);
        &rest[..bytes]
    }

    /// The rest of the current line, or `None` at the end of the text.
    pub(super) fn line(&self) -> Option<DigitLine<'_>> {
        self.line_in(self.offset, self.unbroken().len(), self.position)
    }

    /// The line that begins at an offset, if the cursor sees it. Only the current line has its number.
    pub(super) fn line_at(&self, offset: u64) -> Option<DigitLine<'_>> {
        if offset == self.offset { self.line() } else { self.line_in(offset, 0, LinePosition::default()) }
    }

    /// Iterates over the lines that the cursor sees, without moving it.
    pub(super) fn lines(&self) -> impl Iterator<Item = DigitLine<'_>> {
        let mut offset = self.offset;
        std::iter::from_fn(move || self.line_at(offset).inspect(|line| offset = line.end()))
    }

    fn ends_in_row_end(&self, line: &[u8]) -> bool {
        self.source.eraser.is_some() && line.ends_with(ROW_END)
    }

    /// Measures the first line, unless the text ends before it does. It is known to have `bytes_min` bytes.
    fn line_length(&self, text: &[u8], bytes_min: usize) -> Option<LineLength> {
        let end = bytes_min + memchr::memchr2(b'\n', b'\r', &text[bytes_min..])?;
        let bytes = end + if matches!(text[end..], [b'\r', b'\n', ..]) { 2 } else { 1 };
        let end = if self.ends_in_row_end(&text[..bytes]) { bytes - ROW_END.len() } else { end };
        Some(LineLength { end, bytes })
    }

    /// Returns the position of the next line. `line` reaches from `start` through its ending.
    fn position_after(&self, start: LinePosition, line: &[u8]) -> LinePosition {
        let next = LinePosition { characters_before: 0, ..start };
        if self.ends_in_row_end(line) {
            let characters = start.characters_before + count_characters(line);
            LinePosition { characters_of_rows: start.characters_of_rows + characters, ..next }
        } else {
            LinePosition { number: start.number + 1, characters_of_rows: 0, ..next }
        }
    }

    /// The bytes behind a piece are too few for another piece, so no line follows one that continues.
    fn line_in(&self, offset: u64, bytes_min: usize, position: LinePosition) -> Option<DigitLine<'_>> {
        let onward = &self.rest()[self.bytes_to(offset)..];
        let has_ended = self.source.has_ended();
        let (end, bytes, continues) = match self.line_length(onward, bytes_min) {
            // A CR at the end of the look-ahead may be half of a CRLF.
            Some(LineLength { end, bytes }) if bytes < onward.len() || has_ended => (end, bytes, false),
            _ if onward.is_empty() => return None,
            _ if has_ended => (onward.len(), onward.len(), false),
            _ => {
                let latest = onward
                    .len()
                    .checked_sub(LAST_PIECE_BYTES_MIN)
                    .filter(|latest| *latest >= CHARACTER_BYTES_MAX)?;
                let starts_character = |at: &usize| onward[*at] & 0xc0 != 0x80;
                let end = (latest + 1 - CHARACTER_BYTES_MAX..=latest)
                    .rev()
                    .find(starts_character)
                    .unwrap_or(latest);
                (end, end, true)
            }
        };
        let is_cut = self.source.is_cut_short() && end == bytes;
        let LinePosition { number, characters_of_rows, characters_before } = position;
        let text = &onward[..end];
        Some(DigitLine {
            text,
            onward,
            bytes,
            number,
            offset,
            characters_of_rows,
            characters_before,
            continues,
            is_cut,
        })
    }

    /// Moves on within the current line.
    pub(super) fn skip(&mut self, bytes: usize) {
        self.offset += bytes as u64;
        self.position.characters_before += count_characters(self.source.take(bytes));
    }

    /// Moves behind the current line or piece, which has `bytes` bytes.
    pub(super) fn skip_line(&mut self, bytes: usize) {
        if matches!(self.rest()[..bytes].last(), Some(b'\r' | b'\n')) {
            self.offset += bytes as u64;
            self.position = self.position_after(self.position, &self.rest()[..bytes]);
            self.source.take(bytes);
        } else {
            self.skip(bytes);
        }
    }

    /// Moves on over any number of lines, and shows each to `visit` with its position.
    pub(super) fn pass(&mut self, mut bytes: usize, mut visit: impl FnMut(LinePosition, &[u8])) {
        while bytes > 0 {
            let text = &self.rest()[..bytes];
            let line = self.line_length(text, 0).unwrap_or(LineLength { end: bytes, bytes });
            visit(self.position, &text[..line.end]);
            self.skip_line(line.bytes);
            bytes -= line.bytes;
        }
    }
}
