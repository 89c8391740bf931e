//! Lists the lines ahead that are neither blank nor comments, with the findings of each rule about them.

use std::{cell::OnceCell, collections::VecDeque, ops::Range};

use wire::limits::CLAIM_SPOTS_MAX;

use crate::digit_file::{
    counting::{CountFindings, CountTallies},
    layout::RadixTallies,
    lines::TextCursor,
    start::{StartFindings, WeakLineCache},
    table::{RowFindings, RowTallies},
};

/// The number of lines that are examined: enough for the largest table below a long preamble.
pub(in crate::digit_file) const LINES_MAX: usize = 4 * CLAIM_SPOTS_MAX;

pub(in crate::digit_file) struct ListedLine {
    pub(in crate::digit_file) offset: u64,
    /// The offset behind the line's ending.
    end: u64,
    text_bytes: usize,
    /// Whether the line goes on in another piece.
    pub(in crate::digit_file) continues: bool,
    number: OnceCell<u64>,
    counts: OnceCell<Box<CountFindings>>,
    starts: OnceCell<Box<StartFindings>>,
    rows: OnceCell<Box<RowFindings>>,
}

impl ListedLine {
    pub(in crate::digit_file) fn counts(&self) -> &CountFindings {
        self.counts.get_or_init(Box::default)
    }

    pub(in crate::digit_file) fn starts(&self) -> &StartFindings {
        self.starts.get_or_init(Box::default)
    }

    pub(in crate::digit_file) fn rows(&self) -> &RowFindings {
        self.rows.get_or_init(Box::default)
    }
}

/// The findings of each rule about ranges of lines.
#[derive(Default)]
pub(in crate::digit_file) struct LineTallies {
    pub(in crate::digit_file) counts: CountTallies,
    pub(in crate::digit_file) radixes: RadixTallies,
    pub(in crate::digit_file) rows: RowTallies,
    pub(in crate::digit_file) weak_lines: WeakLineCache,
}

/// A sliding window of lines. A line keeps its *index* while the window moves.
#[derive(Default)]
pub(in crate::digit_file) struct LineList {
    lines: VecDeque<ListedLine>,
    first_index: usize,
    /// The offset of the first line that the list has not seen.
    frontier: u64,
    tallies: LineTallies,
}

impl LineList {
    /// Moves the window forward to the line at offset `from`.
    pub(in crate::digit_file) fn advance(&mut self, cursor: &TextCursor<'_>, from: u64) {
        while self.lines.front().is_some_and(|line| line.offset < from) {
            self.lines.pop_front();
            self.first_index += 1;
        }
        self.frontier = self.frontier.max(from);
        while !self.overflows()
            && let Some(line) = cursor.line_at(self.frontier)
        {
            self.frontier = line.end();
            if !line.is_filler() {
                self.lines.push_back(ListedLine {
                    offset: line.offset,
                    end: line.end(),
                    text_bytes: line.text.len(),
                    continues: line.continues,
                    number: OnceCell::new(),
                    counts: OnceCell::new(),
                    starts: OnceCell::new(),
                    rows: OnceCell::new(),
                });
            }
        }
    }

    /// Whether there are more than [`LINES_MAX`] lines.
    pub(in crate::digit_file) fn overflows(&self) -> bool {
        self.lines.len() > LINES_MAX
    }

    /// The offset behind [`LINES_MAX`] lines, or `u64::MAX` if there are fewer.
    pub(in crate::digit_file) fn limit(&self) -> u64 {
        self.lines.get(LINES_MAX - 1).map_or(u64::MAX, |line| line.end)
    }

    /// Returns up to [`LINES_MAX`] lines that begin before offset `end`.
    pub(in crate::digit_file) fn section<'a>(&'a self, cursor: &'a TextCursor<'a>, end: u64) -> Section<'a> {
        let count = self.lines.partition_point(|line| line.offset < end).min(LINES_MAX);
        Section { list: self, cursor, end: self.first_index + count }
    }
}

/// The first lines of a [`LineList`].
#[derive(Clone, Copy)]
pub(in crate::digit_file) struct Section<'a> {
    list: &'a LineList,
    cursor: &'a TextCursor<'a>,
    end: usize,
}

impl<'a> Section<'a> {
    pub(in crate::digit_file) fn indices(&self) -> Range<usize> {
        self.list.first_index..self.end
    }

    /// Whether the section is the first of the text. Only then is an error in its layout reported.
    pub(in crate::digit_file) fn is_first(&self) -> bool {
        self.cursor.offset == 0
    }

    /// Leaves out the lines from `index` on.
    pub(in crate::digit_file) fn before(&self, index: usize) -> Self {
        Self { end: self.end.min(index), ..*self }
    }

    /// The index of the previous line, if the section has one.
    pub(in crate::digit_file) fn above(&self, index: usize) -> Option<usize> {
        self.before(index).indices().next_back()
    }

    pub(in crate::digit_file) fn line(&self, index: usize) -> &'a ListedLine {
        &self.list.lines[index - self.list.first_index]
    }

    pub(in crate::digit_file) fn text(&self, index: usize) -> &'a [u8] {
        let line = self.line(index);
        &self.cursor.rest()[self.cursor.bytes_to(line.offset)..][..line.text_bytes]
    }

    /// The line number that messages name.
    pub(in crate::digit_file) fn number(&self, index: usize) -> u64 {
        let line = self.line(index);
        *line.number.get_or_init(|| self.cursor.line_number_at(self.cursor.bytes_to(line.offset)))
    }

    pub(in crate::digit_file) fn tallies(&self) -> &'a LineTallies {
        &self.list.tallies
    }
}
