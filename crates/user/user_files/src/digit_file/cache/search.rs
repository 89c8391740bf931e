//! Resumes a search through the lines ahead where the previous search stopped.

use std::{collections::VecDeque, ops::Range};

use crate::digit_file::lines::{DigitLine, TextCursor};

/// Finds the next line that passes one test.
pub(in crate::digit_file) struct LineSearch<T> {
    /// The offset of the first line that has not failed the test.
    frontier: u64,
    /// The result for that line, if it has passed.
    found: Option<T>,
}

impl<T> Default for LineSearch<T> {
    fn default() -> Self {
        Self { frontier: 0, found: None }
    }
}

impl<T: Clone> LineSearch<T> {
    pub(in crate::digit_file) fn frontier(&self) -> u64 {
        self.frontier
    }

    /// Returns the offset and the result of the first line that begins within `offsets` and passes. The start of
    /// `offsets` must not decrease between calls.
    pub(in crate::digit_file) fn find(
        &mut self,
        cursor: &TextCursor<'_>,
        offsets: Range<u64>,
        test: impl Fn(&DigitLine<'_>) -> Option<T>,
    ) -> Option<(u64, T)> {
        if self.frontier < offsets.start {
            self.frontier = offsets.start;
            self.found = None;
        }
        while self.frontier < offsets.end {
            if let Some(found) = &self.found {
                return Some((self.frontier, found.clone()));
            }
            let line = cursor.line_at(self.frontier)?;
            self.found = test(&line);
            if self.found.is_none() {
                self.frontier = line.end();
            }
        }
        None
    }
}

/// The offsets at which the next lines end, including blank lines and comments.
#[derive(Default)]
pub(in crate::digit_file) struct LineEnds(VecDeque<u64>);

impl LineEnds {
    /// Returns where `count` lines from offset `from` on end, or all that the cursor sees. `count` must not change
    /// between calls.
    pub(in crate::digit_file) fn after(&mut self, cursor: &TextCursor<'_>, from: u64, count: usize) -> u64 {
        self.0.drain(..self.0.partition_point(|end| *end <= from));
        let mut end = self.0.back().copied().unwrap_or(from);
        while self.0.len() < count
            && let Some(line) = cursor.line_at(end)
        {
            end = line.end();
            self.0.push_back(end);
        }
        end
    }
}
