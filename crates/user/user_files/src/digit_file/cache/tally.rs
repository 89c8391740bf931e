//! Sums a value over any range of lines in constant time, by prefix sums.

use std::{
    cell::{Ref, RefCell},
    ops::Range,
};

/// Caches the prefix sums of one value.
#[derive(Default)]
pub(in crate::digit_file) struct Tally(RefCell<PrefixSums>);

impl Tally {
    /// Extends the sums to cover `lines`, whose start must not decrease between calls. Calls `value` once for each line.
    pub(in crate::digit_file) fn over(
        &self,
        lines: Range<usize>,
        value: &dyn Fn(usize) -> u64,
    ) -> Ref<'_, PrefixSums> {
        if self.0.borrow().end() <= lines.end {
            self.0.borrow_mut().extend(lines, value);
        }
        self.0.borrow()
    }
}

#[derive(Default)]
pub(in crate::digit_file) struct PrefixSums {
    first_line: usize,
    /// The sum before each line from `first_line` on.
    sums: Vec<u64>,
}

impl PrefixSums {
    fn end(&self) -> usize {
        self.first_line + self.sums.len()
    }

    fn extend(&mut self, lines: Range<usize>, value: &dyn Fn(usize) -> u64) {
        let passed = (lines.start - self.first_line).min(self.sums.len());
        if 2 * passed >= self.sums.len() {
            self.sums.drain(..passed);
            self.first_line = lines.start;
        }
        if self.sums.is_empty() {
            self.sums.push(0);
        }
        for line in self.end() - 1..lines.end {
            self.sums.push(self.before(line) + value(line));
        }
    }

    fn before(&self, line: usize) -> u64 {
        self.sums[line - self.first_line]
    }

    pub(in crate::digit_file) fn sum(&self, lines: Range<usize>) -> u64 {
        self.before(lines.end) - self.before(lines.start)
    }

    /// Finds the first line whose value is not 0.
    pub(in crate::digit_file) fn first(&self, lines: Range<usize>) -> Option<usize> {
        let before = self.before(lines.start);
        (self.sum(lines) > 0).then(|| self.line_reaching(before + 1))
    }

    /// Finds the last line whose value is not 0.
    pub(in crate::digit_file) fn last(&self, lines: Range<usize>) -> Option<usize> {
        let after = self.before(lines.end);
        (self.sum(lines) > 0).then(|| self.line_reaching(after))
    }

    fn line_reaching(&self, sum: u64) -> usize {
        self.first_line + self.sums.partition_point(|before| *before < sum) - 1
    }
}
