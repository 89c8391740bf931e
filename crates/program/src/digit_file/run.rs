//! Reads one run of decimals line by line, and decides what the text between and after its lines means.
//!
//! Text after the last digits is a footer. Text between digits is a page heading if it occurs again or says
//! "page", and an error otherwise.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use super::{
    DigitFileError,
    characters::{
        has_word, looks_like_digits, take_digits, trim_end, trim_start, unindented, without_ending, words,
    },
    decimals::DecimalSink,
    lines::DigitLine,
    numbering::{self, LineNumbering, MARKS},
    start::DigitStart,
};

/// A file may have this many bytes, and [`BYTES_PER_DECIMAL_MAX`] more for each decimal so far. This ends a
/// small gzip file that unpacks to endless blanks.
const FILLER_BYTES_MAX: u64 = 4 << 20;
const BYTES_PER_DECIMAL_MAX: u64 = 32;
/// The number of different lines of text that are remembered as possible page headings.
const HEADINGS_MAX: usize = 16;
/// Bounds the memory for known headings, which include the lines of the header.
const KNOWN_HEADINGS_MAX: usize = 8192;
const HEADING_LETTERS_MAX: usize = 100;
/// After this many lines of text, a short number on a line of its own belongs to the footer.
const FOOTER_LINES_MIN: usize = 2;

pub(super) struct DecimalRun<'a> {
    sink: DecimalSink<'a>,
    numbering: Option<LineNumbering>,
    /// The line and the byte at which the digits start.
    first_line: u64,
    first_byte: usize,
    /// The digits of an integer part without a point that are still to be skipped.
    integer_digits: usize,
    bytes: u64,
    /// The number of digits in the longest line so far.
    line_digits: usize,
    /// The latest number beside a line, and the count of decimals before that line.
    latest_number: Option<(u64, u64)>,
    /// The letters of each line of text that is known to be a heading.
    headings: BTreeSet<String>,
    /// Lines of text that have occurred once: the error, and the count of decimals before the line.
    unexplained: BTreeMap<String, (DigitFileError, u64)>,
    /// The error to report if any more digits follow.
    end: Option<DigitFileError>,
    /// The number of lines of new text since the latest digits.
    text_lines: usize,
}

impl<'a> DecimalRun<'a> {
    pub(super) fn new(
        lines: &[DigitLine<'_>],
        start: &DigitStart,
        numbering: Option<LineNumbering>,
        sink: DecimalSink<'a>,
    ) -> Self {
        let integer_part = start.integer_part.as_ref().filter(|_| !start.has_point);
        Self {
            sink,
            numbering,
            first_line: lines[start.index].number,
            first_byte: start.at,
            integer_digits: integer_part.map_or(0, String::len),
            bytes: 0,
            line_digits: 0,
            latest_number: None,
            headings: lines[..start.index].iter().map(|line| letters(line.text)).collect(),
            unexplained: BTreeMap::new(),
            end: None,
            text_lines: 0,
        }
    }

    pub(super) fn read(&mut self, line: DigitLine<'_>) -> Result<(), DigitFileError> {
        if self.bytes > FILLER_BYTES_MAX + BYTES_PER_DECIMAL_MAX * self.sink.count() {
            return Err(DigitFileError::MostlyFiller { line: line.number });
        }
        self.bytes += line.text.len() as u64 + 1;
        if line.number < self.first_line || line.is_filler() {
            return Ok(());
        }
        let Some(range) = self.without_number(line) else { return Ok(()) };
        let is_first = line.number == self.first_line && line.characters_before == 0;
        let text = &line.text[if is_first { self.first_byte.min(range.end) } else { range.start }..range.end];
        let text = if line.characters_before == 0 { unindented(text) } else { text };

        let before = self.sink.chunk.len();
        let rest = take_digits(text, &mut self.sink.chunk);
        let digits = self.sink.chunk.len() - before;
        let at = range.end - rest.len();
        let is_clean = rest.is_empty() || !line.continues && self.is_ending(rest, line);
        let must_be_digits = is_first || line.characters_before > 0 || line.continues;
        let is_text = if is_clean {
            self.text_lines >= FOOTER_LINES_MIN && digits < self.line_digits.min(10)
        } else {
            !(must_be_digits || looks_like_digits(text) || digits >= 10 && digits == self.line_digits)
        };
        if is_text {
            self.sink.chunk.truncate(before);
            self.note_text(line, if is_clean { range.end - text.len() } else { at });
            return Ok(());
        }

        if digits > 0 {
            if let Some(error) = self.end.take() {
                return Err(error);
            }
            (self.line_digits, self.text_lines) = (self.line_digits.max(digits), 0);
        }
        if !is_clean {
            // A remark may follow the last digits, as in `…1989 (1000 digits)`.
            let is_apart =
                !line.text[..at].last().is_some_and(u8::is_ascii_digit) || rest.starts_with(b"...");
            if line.continues || !is_apart || !has_word(rest) || looks_like_digits(rest) {
                return Err(line.stray(at));
            }
            self.end = Some(line.stray(at));
        } else if rest.starts_with(b".") || rest.starts_with("…".as_bytes()) {
            // Digits after an ellipsis are from another place.
            self.end = Some(line.stray(at));
        }
        if self.integer_digits > 0 {
            let skipped = self.integer_digits.min(self.sink.chunk.len());
            self.sink.chunk.drain(..skipped);
            self.integer_digits -= skipped;
        }
        self.sink.pass_if_full()
    }

    pub(super) fn finish(self) -> Result<(), DigitFileError> {
        let decimals = self.sink.count();
        let between = self.unexplained.into_values().filter(|(_, before)| *before < decimals);
        between.min_by_key(|(_, before)| *before).map_or_else(|| self.sink.finish(), |(error, _)| Err(error))
    }

    /// Returns the part of a line beside its number, or `None` if a cut line may end within the number.
    fn without_number(&mut self, line: DigitLine<'_>) -> Option<Range<usize>> {
        let whole = 0..line.text.len();
        let has_edge =
            |at: &LineNumbering| if at.is_first { line.characters_before == 0 } else { !line.continues };
        let Some(numbering) = self.numbering.filter(has_edge) else { return Some(whole) };
        // Without a mark, only its value tells a number from a group of digits.
        let fits = |number: u64| {
            self.latest_number.is_none_or(|(latest, decimals)| {
                let expected = latest.saturating_add(self.sink.count() - decimals);
                number > latest
                    && number.abs_diff(expected) <= 4 * self.line_digits.max(line.text.len()) as u64
            })
        };
        match numbering.split(line.text).filter(|numbered| numbering.is_marked || fits(numbered.number)) {
            Some(numbered) => {
                self.latest_number = Some((numbered.number, self.sink.count()));
                Some(numbered.digits)
            }
            None if line.is_cut && (numbering.is_first || !numbering.is_marked) => None,
            None => Some(whole),
        }
    }

    /// Whether `rest` may end a line of digits.
    fn is_ending(&self, rest: &[u8], line: DigitLine<'_>) -> bool {
        // A comment is set apart, and a cut may fall within a count or a character.
        let is_apart = !line.text[..line.text.len() - rest.len()].last().is_some_and(u8::is_ascii_digit);
        if rest.starts_with(b"#") {
            return is_apart && !looks_like_digits(&rest[1..]) || self.is_count(&rest[1..]);
        }
        let is_marked = MARKS.contains(&rest[0]);
        matches!(without_ending(rest), [] | [b'.'])
            || line.is_cut && rest.len() < 32 && (is_marked || !rest.is_ascii())
            || is_marked
                && (self.numbering.is_some() && trim_start(rest, MARKS).is_empty() || self.is_count(rest))
    }

    /// Whether `text` is about the number of decimals so far.
    fn is_count(&self, text: &[u8]) -> bool {
        let decimals = self.sink.count();
        let count = numbering::number(trim_end(trim_start(text, MARKS), MARKS));
        count.is_some_and(|count| count.abs_diff(decimals) <= 2 + decimals / 100)
    }

    fn note_text(&mut self, line: DigitLine<'_>, at: usize) {
        if self.end.is_some() {
            self.text_lines += 1;
            return;
        }
        let letters = letters(line.text);
        // A rule, or a page number as in `- 2 -`.
        let is_rule = letters.is_empty() && matches!(unindented(line.text), [b'-' | b'=' | b'*' | b'_', ..]);
        let is_known = letters.starts_with("page") || self.headings.contains(&letters);
        if is_rule || is_known && has_word(line.text) {
            return;
        }
        self.text_lines += usize::from(!self.unexplained.contains_key(&letters));
        if !has_word(line.text)
            || self.unexplained.len() == HEADINGS_MAX
            || self.headings.len() > KNOWN_HEADINGS_MAX
        {
            self.end = Some(line.stray(at));
        } else if self.unexplained.remove(&letters).is_some() {
            self.headings.insert(letters);
        } else {
            self.unexplained.insert(letters, (line.stray(at), self.sink.count()));
        }
    }
}

/// Returns what stays the same in a heading from page to page.
fn letters(line: &[u8]) -> String {
    words(line).flat_map(str::chars).take(HEADING_LETTERS_MAX).flat_map(char::to_lowercase).collect()
}
