//! Lists the lines ahead that are neither blank nor comments, with the findings of each rule about them.

use std::{any::Any, cell::OnceCell, collections::VecDeque, ops::Range};

use wire::limits::CLAIM_SPOTS_MAX;

use crate::digit_file::lines::TextCursor;

/// The number of lines that are examined: enough for the largest table below a long preamble.
pub(in crate::digit_file) const LINES_MAX: usize = 4 * CLAIM_SPOTS_MAX;
/// The rules with caches are those of counts, radixes, rows and starts.
const RULES: usize = 4;

pub(in crate::digit_file) struct ListedLine {
    pub(in crate::digit_file) offset: u64,
    /// The offset behind the line's ending.
    end: u64,
    text_bytes: usize,
    /// Whether the line goes on in another piece.
    pub(in crate::digit_file) continues: bool,
    number: OnceCell<u64>,
    findings: RuleCaches,
}

impl ListedLine {
    /// Returns the findings of one rule about this line.
    pub(in crate::digit_file) fn findings<T: Any + Default>(&self) -> &T {
        self.findings.get()
    }
}

/// Holds a cache for each rule, and finds it by its type. The rules use this module, so it cannot name their types.
#[derive(Default)]
struct RuleCaches([OnceCell<Box<dyn Any>>; RULES]);

impl RuleCaches {
    fn get<T: Any + Default>(&self) -> &T {
        let found = self.0.iter().find_map(|slot| slot.get_or_init(|| Box::<T>::default()).downcast_ref());
        found.expect("each rule has a slot")
    }
}

/// A sliding window of lines. A line keeps its *index* while the window moves.
#[derive(Default)]
pub(in crate::digit_file) struct LineList {
    lines: VecDeque<ListedLine>,
    first_index: usize,
    /// The offset of the first line that the list has not seen.
    frontier: u64,
    tallies: RuleCaches,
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
                    findings: RuleCaches::default(),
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

    /// Returns the findings of one rule about ranges of lines.
    pub(in crate::digit_file) fn tallies<T: Any + Default>(&self) -> &'a T {
        self.list.tallies.get()
    }
}
