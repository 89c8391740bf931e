//! Reads one run of digits line by line, and decides what the text between and after its lines means.
//!
//! A run ends before the next opening or table, and at text that follows a short last line. Other text after the
//! last digits is a footer. Text between digits is a page heading if it occurs again or says "page", and an error
//! otherwise. A run that opens in a comment goes on in the lines of that comment.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use job::claims::{Radix, SkipReason};

use crate::digit_file::{
    DigitFileError,
    characters::{
        COMMENT_MARKS, as_decimals, has_word, looks_like_digits, take_digits_in, trim_end, trim_start,
        unindented, without_ending, words,
    },
    lines::DigitLine,
    numbering::{self, LineNumbering, MARKS},
    numbers::NumberSink,
    opening::{self, BareDigits},
    skips::SkipLog,
    table,
};

/// The number of different lines of text that are remembered as possible page headings.
const HEADINGS_MAX: usize = 16;
/// Bounds the memory for known headings, which include the lines of the header.
const KNOWN_HEADINGS_MAX: usize = 8192;
const HEADING_LETTERS_MAX: usize = 100;
/// After this many lines of text, a short number on a line of its own belongs to the footer.
const FOOTER_LINES_MIN: usize = 2;
/// Fewer digits before text are a label, a date or a count.
const LINE_DIGITS_MIN: usize = 10;
/// No page has lines of more digits.
const PAGE_LINE_DIGITS_MAX: usize = 256;
/// No other number ends a run of fewer digits.
const ENDED_RUN_DIGITS_MIN: u64 = 4;
/// The number beside a line may be off by the digits of this many lines.
const NUMBER_SLACK_LINES: u64 = 4;
/// A count or a character within which a gzip stream was cut has fewer bytes.
const CUT_REST_BYTES_END: usize = 32;

/// What a line means for the run.
pub(super) enum LineStep {
    Continues,
    /// The line is no part of the run.
    EndsBefore,
    /// The run's last digits precede this byte, and what follows must close the number.
    EndsAt(usize),
}

/// What has come since the latest digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum RunGap {
    None,
    Blank,
    Text,
}

/// How the lines of a run begin.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RunFrame {
    Plain,
    /// Other text precedes the first digits.
    Labelled,
    /// The run opens in a comment, and each line has a mark.
    LineComment,
    BlockComment,
}

pub(in crate::digit_file) struct LineRun {
    numbering: Option<LineNumbering>,
    frame: RunFrame,
    /// The byte of the first line at which the digits start, until that line is read.
    first_byte: Option<usize>,
    /// The number of lines with digits so far.
    lines: u64,
    /// The number of digits in the longest line so far.
    line_digits: usize,
    /// The number of digits in the latest line.
    latest_digits: usize,
    /// The number of digits in the shortest line before it. The first line counts only while there is no other.
    shortest_digits: usize,
    /// Whether the latest line looks like the last: it is short, or the only one and set apart.
    is_latest_last: bool,
    gap: RunGap,
    /// Whether a comment goes on in the next piece of its line.
    is_in_comment: bool,
    /// The latest number beside a line, and the count of digits before that line.
    latest_number: Option<(u64, u64)>,
    /// The letters of each line of text that is known to be a heading.
    headings: BTreeSet<String>,
    /// Lines of text that have occurred once: the error, and the count of digits before the line.
    unexplained: BTreeMap<String, (DigitFileError, u64)>,
    /// The error to report if any more digits follow.
    end: Option<DigitFileError>,
    /// The number of lines of new text since the latest digits.
    text_lines: usize,
}

impl LineRun {
    /// `label` precedes the number in its first line, and its digits start at `first_byte`.
    pub(super) fn new(
        header: &[&[u8]],
        label: &[u8],
        first_byte: usize,
        numbering: Option<LineNumbering>,
    ) -> Self {
        let label = trim_start(label, b"");
        let (mark, after_mark) =
            label.split_at(label.iter().take_while(|byte| COMMENT_MARKS.contains(byte)).count());
        let frame = match mark {
            _ if label.is_empty()
                || numbering.is_some_and(|numbering| numbering.is_first) && !has_word(label) =>
            {
                RunFrame::Plain
            }
            [b'/', b'*', ..] => RunFrame::BlockComment,
            // A dash begins an item of a list, and `#define` is no comment.
            [] | [b'-'] => RunFrame::Labelled,
            [b'#'] if after_mark.first().is_some_and(u8::is_ascii_lowercase) => RunFrame::Labelled,
            _ => RunFrame::LineComment,
        };
        Self {
            numbering,
            frame,
            first_byte: Some(first_byte),
            lines: 0,
            line_digits: 0,
            latest_digits: 0,
            shortest_digits: 0,
            is_latest_last: false,
            gap: RunGap::None,
            is_in_comment: false,
            latest_number: None,
            headings: header.iter().map(|line| letters(line)).collect(),
            unexplained: BTreeMap::new(),
            end: None,
            text_lines: 0,
        }
    }

    pub(super) fn read(
        &mut self,
        line: DigitLine<'_>,
        sink: &mut NumberSink<'_, '_>,
        skips: &mut SkipLog,
    ) -> Result<LineStep, DigitFileError> {
        if self.is_in_comment {
            return Ok(self.pass_comment(line, skips));
        }
        let first_byte = self.first_byte.take();
        let is_new = first_byte.is_none() && line.characters_before == 0;
        let mut start = first_byte.unwrap_or(0);
        if is_new {
            let unmarked = self.without_frame(line.text);
            if unindented(line.text).is_empty() {
                self.gap = self.gap.max(RunGap::Blank);
                return Ok(LineStep::Continues);
            }
            let Some(unmarked) = unmarked.filter(|_| !self.is_followed_by(&line, sink)) else {
                return Ok(LineStep::EndsBefore);
            };
            if unmarked.starts_with(b"#") {
                if opening::find(&line, 0, sink.likeness, BareDigits::Distinct).is_some() {
                    return Ok(LineStep::EndsBefore);
                }
                return Ok(self.pass_comment(line, skips));
            }
            start = line.text.len() - unmarked.len();
        }
        let masked =
            (sink.radix() == Radix::Hexadecimal && self.numbering.is_some()).then(|| as_decimals(line.text));
        let masked = DigitLine { text: masked.as_deref().unwrap_or(line.text), ..line };
        let Some(range) = self.without_number(masked, first_byte.is_some(), sink.count()) else {
            if !line.is_cut {
                return Ok(LineStep::EndsBefore);
            }
            skips.note(SkipReason::Text, line.number, line.text);
            return Ok(LineStep::Continues);
        };
        let start = start.max(range.start).min(range.end);
        let text = &line.text[start..range.end];
        let text = if is_new || first_byte.is_some() { unindented(text) } else { text };
        let start = range.end - text.len();

        let before = sink.chunk.len();
        let rest = take_digits_in(sink.radix(), text, &mut sink.chunk);
        let mut at = range.end - rest.len();
        let mut is_clean = rest.is_empty() || !line.continues && self.is_ending(rest, line, sink.count());
        let next = if is_clean { None } else { self.next_opening(&line, start, is_new, sink) };
        if let Some(begins) = next.filter(|begins| *begins < at) {
            sink.chunk.truncate(before);
            take_digits_in(sink.radix(), &line.text[start..begins.max(start)], &mut sink.chunk);
            at = begins.max(start);
        }
        let digits = sink.chunk.len() - before;
        if is_new {
            let is_suffix = digits == 0
                && self.gap == RunGap::None
                && (rest.starts_with(b"`") || rest.starts_with(b"+/-"));
            if is_suffix && !rest.starts_with(b"```") {
                return Ok(LineStep::EndsAt(at));
            }
            let is_text = if is_clean {
                (self.text_lines >= FOOTER_LINES_MIN
                    || self.frame == RunFrame::LineComment && self.lines == 1)
                    && digits < self.line_digits.min(LINE_DIGITS_MIN)
            } else {
                !(looks_like_digits(&masked.text[start..range.end])
                    || digits >= LINE_DIGITS_MIN && digits == self.line_digits)
                    && !(digits > 0
                        && self.gap == RunGap::None
                        && self.lines > 0
                        && is_last_line(&line.text[..at], rest))
            };
            let is_apart = self.gap > RunGap::None || self.is_latest_last;
            let is_other = next.is_some() && digits < LINE_DIGITS_MIN
                || !is_clean && is_apart && table::is_marked_row(line.text)
                || !is_clean
                    && self.is_latest_last
                    && digits < LINE_DIGITS_MIN
                    && has_word(rest)
                    && !self.is_heading(line.text)
                || self.end.is_some() && self.text_lines > FOOTER_LINES_MIN;
            if is_text || is_other {
                sink.chunk.truncate(before);
                if is_other || self.is_latest_last && !self.is_heading(line.text) {
                    return Ok(LineStep::EndsBefore);
                }
                self.note_text(line, if is_clean { start } else { at }, sink.count());
                skips.note(SkipReason::Text, line.number, line.text);
                return Ok(LineStep::Continues);
            }
        }

        if digits > 0 {
            if let Some(error) = self.end.take() {
                return Err(error);
            }
            self.note_digits(digits, is_new || first_byte.is_some(), &line.text[..at]);
            sink.reach(line.number);
            skips.read(line.number);
        }
        if is_new {
            skips.note(SkipReason::Beside, line.number, &line.text[..start]);
        }
        // Digits after an ellipsis are from another place.
        is_clean &= !rest.starts_with(b".") && !rest.starts_with("…".as_bytes());
        if !is_clean {
            return Ok(LineStep::EndsAt(at));
        }
        skips.note(SkipReason::Beside, line.number, &line.text[at..]);
        sink.pass_if_full()?;
        Ok(LineStep::Continues)
    }

    /// Fails if text stands between the run's `digits` digits and is no heading.
    pub(super) fn finish(self, digits: u64) -> Result<(), DigitFileError> {
        let between = self.unexplained.into_values().filter(|(_, before)| *before < digits);
        between.min_by_key(|(_, before)| *before).map_or(Ok(()), |(error, _)| Err(error))
    }

    fn pass_comment(&mut self, line: DigitLine<'_>, skips: &mut SkipLog) -> LineStep {
        self.is_in_comment = line.continues;
        skips.note(SkipReason::Text, line.number, line.text);
        LineStep::Continues
    }

    /// Removes the indentation and the mark of a comment. Returns `None` if the comment has ended.
    fn without_frame<'t>(&self, line: &'t [u8]) -> Option<&'t [u8]> {
        let text = unindented(line);
        match self.frame {
            RunFrame::Plain | RunFrame::Labelled => Some(text),
            RunFrame::LineComment if !COMMENT_MARKS.contains(text.first()?) => None,
            RunFrame::BlockComment if text.starts_with(b"*/") => None,
            RunFrame::LineComment | RunFrame::BlockComment => Some(trim_start(text, COMMENT_MARKS)),
        }
    }

    /// Whether a line that could be more digits begins another number instead.
    fn is_followed_by(&self, line: &DigitLine<'_>, sink: &NumberSink<'_, '_>) -> bool {
        let is_apart =
            self.gap == RunGap::Text || self.is_latest_last || self.lines == 1 && self.gap == RunGap::Blank;
        if !is_apart && self.lines != 1 || sink.count() < ENDED_RUN_DIGITS_MIN {
            return false;
        }
        let indentation = line.text.len() - unindented(line.text).len();
        let first = DigitLine { text: &line.text[..line.text.len().min(indentation + 1)], ..*line };
        let recognised =
            opening::find(&first, 0, sink.likeness, BareDigits::All).and_then(|it| it.recognised);
        recognised.is_some_and(|it| is_apart || it.has_integer_part)
    }

    /// Returns the byte at which another number begins. In the midst of the run, a point is rather a stray one.
    fn next_opening(
        &self,
        line: &DigitLine<'_>,
        start: usize,
        is_new: bool,
        sink: &NumberSink<'_, '_>,
    ) -> Option<usize> {
        let from = if is_new { 0 } else { (start + 1).min(line.text.len()) };
        let next = opening::find(line, from, sink.likeness, BareDigits::Distinct)?;
        let is_apart = self.gap > RunGap::None || self.is_latest_last || self.lines <= 1;
        let has_label = words(&line.text[start.min(next.begins)..next.begins]).next().is_some();
        let has_point = next.at > next.begins;
        (next.is_known || has_point && (is_apart || has_label)).then_some(next.begins)
    }

    fn note_digits(&mut self, digits: usize, begins_line: bool, text: &[u8]) {
        if begins_line {
            let previous = std::mem::take(&mut self.latest_digits);
            self.shortest_digits =
                if self.lines <= 2 { previous } else { self.shortest_digits.min(previous) };
        }
        self.lines += u64::from(begins_line);
        self.latest_digits += digits;
        let ends_block = || text.iter().rev().find(|byte| **byte != b' ') == Some(&b'\t');
        let is_set_apart =
            || self.frame != RunFrame::Plain || self.latest_digits > PAGE_LINE_DIGITS_MAX || ends_block();
        self.is_latest_last =
            if self.lines == 1 { is_set_apart() } else { self.latest_digits < self.shortest_digits };
        self.line_digits = self.line_digits.max(digits);
        self.text_lines = 0;
        self.gap = RunGap::None;
    }

    /// Returns the part of a line beside its number. Returns `None` if a cut line may end within the number, or if
    /// the number jumps ahead after a gap, as in a table.
    fn without_number(&mut self, line: DigitLine<'_>, is_first: bool, count: u64) -> Option<Range<usize>> {
        let whole = 0..line.text.len();
        let has_edge = |at: &LineNumbering| {
            if at.is_first { line.characters_before == 0 || is_first } else { !line.continues }
        };
        let Some(numbering) = self.numbering.filter(has_edge) else { return Some(whole) };
        let expected = self.latest_number.map(|(latest, before)| latest.saturating_add(count - before));
        let slack = NUMBER_SLACK_LINES * self.line_digits.max(line.text.len()) as u64;
        // Without a mark, only its value tells a number from a group of digits.
        let fits = |number: u64| {
            self.latest_number.is_none_or(|(latest, _)| number > latest)
                && expected.is_none_or(|expected| number.abs_diff(expected) <= slack)
        };
        match numbering.split(line.text).filter(|numbered| numbering.is_marked || fits(numbered.number)) {
            Some(numbered) => {
                let ahead = expected.map_or(0, |expected| numbered.number.saturating_sub(expected));
                if self.gap > RunGap::None && !numbering.is_first && ahead > slack {
                    return None;
                }
                self.latest_number = Some((numbered.number, count));
                Some(numbered.digits)
            }
            None if line.is_cut && (numbering.is_first || !numbering.is_marked) => None,
            None => Some(whole),
        }
    }

    /// Whether `rest` may end a line of digits.
    fn is_ending(&self, rest: &[u8], line: DigitLine<'_>, decimals: u64) -> bool {
        // A comment is set apart, and a cut may fall within a count or a character.
        let is_apart = !line.text[..line.text.len() - rest.len()].last().is_some_and(u8::is_ascii_digit);
        if rest.starts_with(b"#") {
            return is_apart && !looks_like_digits(&rest[1..]) || is_count(&rest[1..], decimals);
        }
        let is_marked = MARKS.contains(&rest[0]);
        matches!(without_ending(rest), [] | [b'.'])
            || line.is_cut && rest.len() < CUT_REST_BYTES_END && (is_marked || !rest.is_ascii())
            || is_marked
                && (self.numbering.is_some() && trim_start(rest, MARKS).is_empty()
                    || is_count(rest, decimals))
    }

    fn is_heading(&self, text: &[u8]) -> bool {
        let letters = letters(text);
        // A rule, or a page number as in `- 2 -`.
        let is_rule = letters.is_empty() && matches!(unindented(text), [b'-' | b'=' | b'*' | b'_', ..]);
        let is_known = letters.starts_with("page") || self.headings.contains(&letters);
        is_rule || is_known && has_word(text)
    }

    fn note_text(&mut self, line: DigitLine<'_>, at: usize, count: u64) {
        self.gap = RunGap::Text;
        if self.end.is_some() {
            self.text_lines += 1;
            return;
        }
        if self.is_heading(line.text) {
            return;
        }
        let letters = letters(line.text);
        self.text_lines += usize::from(!self.unexplained.contains_key(&letters));
        if !has_word(line.text)
            || self.unexplained.len() == HEADINGS_MAX
            || self.headings.len() > KNOWN_HEADINGS_MAX
        {
            self.end = Some(line.stray(at));
        } else if self.unexplained.remove(&letters).is_some() {
            self.headings.insert(letters);
        } else {
            self.unexplained.insert(letters, (line.stray(at), count));
        }
    }
}

/// Whether a suffix or a delimiter touches a few digits, as in the last line of Mathematica's or Arb's output.
fn is_last_line(digits: &[u8], rest: &[u8]) -> bool {
    let is_glued = digits.last().is_some_and(u8::is_ascii_hexdigit);
    rest.starts_with(b"+/-")
        || rest.starts_with(b"*/")
        || is_glued
            && matches!(
                rest,
                [b'`' | b'"' | b'\'' | b';' | b']' | b'}' | b'_', ..]
                    | [b'e' | b'E' | b'@', b'+' | b'-' | b'0' | b'1', ..]
            )
}

/// Whether `text` is about the number of digits so far.
fn is_count(text: &[u8], digits: u64) -> bool {
    const SLACK_DIGITS: u64 = 2;
    const DIGITS_PER_FURTHER_SLACK: u64 = 100;
    let count = numbering::number(trim_end(trim_start(text, MARKS), MARKS));
    count.is_some_and(|count| count.abs_diff(digits) <= SLACK_DIGITS + digits / DIGITS_PER_FURTHER_SLACK)
}

/// Returns what stays the same in a heading from page to page.
fn letters(line: &[u8]) -> String {
    words(line).flat_map(str::chars).take(HEADING_LETTERS_MAX).flat_map(char::to_lowercase).collect()
}
