//! Replaces the tags and spaces of HTML and XML with blanks. Lines and characters keep their positions.
//!
//! A tag that ends a block or a cell leaves a tab. A tag that may hold a number stays as it is.
//!
//! Where the tags between two texts of one line end a row, a paragraph or a line, their last blanks become a
//! [`ROW_END`]. So a minified file is read like one with a row on each line.

use std::ops::Range;

use job::claims::LineSpan;

use super::characters::groups;

/// Ends a line for every rule, but is not counted in the line numbers of messages. Its first byte is a separator.
pub(super) const ROW_END: &[u8] = b"\x1a\n";

const TAG_BYTES_MAX: usize = 1000;
/// A tag with a group of this many digits may hold a number.
const NUMBER_DIGITS_MIN: usize = 10;
/// The spans of lines that are remembered. Later lines widen the last one.
const SPANS_MAX: usize = 200;
const BLOCKS: [&str; 9] = ["/p", "/td", "/th", "/div", "/pre", "/li", "/h1", "/h2", "/title"];
const ROW_TAGS: [&str; 2] = ["tr", "row"];
const CELL_TAGS: [&str; 2] = ["td", "th"];
/// A `div` may as well be a cell, so it is not among these.
const LINE_TAGS: [&str; 9] = ["br", "p", "li", "pre", "h1", "h2", "h3", "title", "caption"];
const SPACES: [&str; 13] = [
    "&nbsp;", "&thinsp;", "&ensp;", "&emsp;", "&shy;", "&zwnj;", "&quot;", "&#160;", "&#xa0;", "&#8201;",
    "&#8203;", "&#8239;", "&#10;",
];

/// Whether a text has a closing tag, or a tag that needs none.
pub(super) fn is_markup(text: &[u8]) -> bool {
    memchr::memchr_iter(b'<', text).any(|at| match tag(&text[at..]) {
        Some([_, b'/', name @ .., _]) => !name.is_empty() && name.iter().all(u8::is_ascii_alphanumeric),
        Some(
            [_, b'b' | b'B', b'r' | b'R', b'>' | b'/' | b' ', ..]
            | [_, b'p' | b'P', b'>']
            | [_, b't' | b'T', b'r' | b'R', b'>' | b' ', ..]
            | b"<pre>"
            | b"<PRE>",
        ) => true,
        _ => false,
    })
}

/// Returns the tag at the start of `text`, which starts with `<`.
fn tag(text: &[u8]) -> Option<&[u8]> {
    let text = &text[..text.len().min(TAG_BYTES_MAX)];
    text.get(1).filter(|first| first.is_ascii_alphabetic() || b"/!?".contains(first))?;
    let end = 1 + memchr::memchr2(b'<', b'>', &text[1..])?;
    (text[end] == b'>').then(|| &text[..=end])
}

fn is_line_end(byte: u8) -> bool {
    matches!(byte, b'\r' | b'\n')
}

/// What the line at the eraser's position ends with.
#[derive(Default, Clone, Copy, PartialEq, Eq)]
enum LineEnding {
    /// The line is blank so far.
    #[default]
    Nothing,
    Text,
    /// Text, and then the border of a cell. Line breaks next to that border do not end the row.
    Cell,
    /// Text, and then a tag that breaks the line.
    Break,
    /// Text, and then the border of a row.
    Row,
}

impl LineEnding {
    fn after(self, tag: &[u8]) -> Self {
        let name = tag[1..].strip_prefix(b"/").unwrap_or(&tag[1..]);
        let name = &name[..name.iter().take_while(|byte| byte.is_ascii_alphanumeric()).count()];
        let is_among = |names: &[&str]| names.iter().any(|it| name.eq_ignore_ascii_case(it.as_bytes()));
        match self {
            Self::Nothing | Self::Row => self,
            _ if is_among(&ROW_TAGS) => Self::Row,
            _ if is_among(&CELL_TAGS) => Self::Cell,
            Self::Text if is_among(&LINE_TAGS) => Self::Break,
            _ => self,
        }
    }

    fn ends_row(self) -> bool {
        matches!(self, Self::Break | Self::Row)
    }
}

#[derive(Default)]
pub(super) struct MarkupEraser {
    ending: LineEnding,
    /// The number of line ends so far.
    line_ends: u64,
    is_after_return: bool,
    /// The lines in which digits were erased.
    pub(super) lines: Vec<LineSpan>,
}

impl MarkupEraser {
    /// Erases the markup in the next part of a text. Returns how much is done: the rest may be an incomplete tag.
    pub(super) fn erase(&mut self, text: &mut [u8], is_last: bool) -> usize {
        let mut at = 0;
        while let Some(found) = memchr::memchr2(b'<', b'&', &text[at..]) {
            self.pass_text(text, at..at + found);
            at += found;
            let rest = &mut text[at..];
            if !is_last && rest.len() < TAG_BYTES_MAX {
                return at - self.reserved_bytes();
            }
            let starts_with = |name: &str| {
                rest.get(..name.len()).is_some_and(|it| it.eq_ignore_ascii_case(name.as_bytes()))
            };
            let space = SPACES.into_iter().find(|name| starts_with(name)).map(str::len);
            let tag = tag(rest)
                .filter(|tag| tag[0] == b'<' && groups(tag).all(|group| group.len() < NUMBER_DIGITS_MIN));
            let ends_block = tag.is_some_and(|tag| {
                BLOCKS.iter().any(|name| tag[1..tag.len() - 1].eq_ignore_ascii_case(name.as_bytes()))
            });
            let Some(bytes) = tag.map(<[u8]>::len).or(space) else {
                self.pass_text(text, at..at + 1);
                at += 1;
                continue;
            };
            self.ending = tag.map_or(self.ending, |tag| self.ending.after(tag));
            self.blank(&mut rest[..bytes]);
            if ends_block {
                rest[0] = b'\t';
            }
            at += bytes;
        }
        self.pass_text(text, at..text.len());
        text.len() - if is_last { 0 } else { self.reserved_bytes() }
    }

    /// The number of blanks that the next part must begin with, because they may become a [`ROW_END`].
    fn reserved_bytes(&self) -> usize {
        if self.ending.ends_row() { ROW_END.len() } else { 0 }
    }

    /// Passes over a range without markup, and ends the row before it if that is due.
    fn pass_text(&mut self, text: &mut [u8], range: Range<usize>) {
        self.count_lines(&text[range.clone()]);
        let mut visible = range.filter(|at| !matches!(text[*at], b' ' | b'\t'));
        let Some(first) = visible.next() else { return };
        let last = visible.next_back().unwrap_or(first);
        if self.ending.ends_row() && !is_line_end(text[first]) {
            text[first - ROW_END.len()..first].copy_from_slice(ROW_END);
        }
        self.ending = if is_line_end(text[last]) { LineEnding::Nothing } else { LineEnding::Text };
    }

    fn blank(&mut self, markup: &mut [u8]) {
        for byte in markup {
            self.count_lines(&[*byte]);
            if byte.is_ascii_digit() {
                let line = self.line_ends + 1;
                let is_full = self.lines.len() == SPANS_MAX;
                match self.lines.last_mut() {
                    Some(span) if is_full || span.last + 1 >= line => span.last = line,
                    _ => self.lines.push(LineSpan::of(line)),
                }
            }
            if is_line_end(*byte) {
                self.ending = LineEnding::Nothing;
            } else {
                *byte = b' ';
            }
        }
    }

    fn count_lines(&mut self, text: &[u8]) {
        for at in memchr::memchr2_iter(b'\r', b'\n', text) {
            let is_after_return = if at == 0 { self.is_after_return } else { text[at - 1] == b'\r' };
            self.line_ends += u64::from(text[at] == b'\r' || !is_after_return);
        }
        self.is_after_return = text.last().map_or(self.is_after_return, |last| *last == b'\r');
    }
}
