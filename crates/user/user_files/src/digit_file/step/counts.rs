//! Finds the numbers that count digits, lines or pages.

use std::ops::Range;

use job::claims::Radix;

use super::{ROW_DIGITS_MIN, SLACK_DIGITS, StepSearch};
use crate::digit_file::{
    cache::line_rest::LineRestCache,
    characters::{THOUSANDS_DIGITS, as_decimals, count_digits},
    gap::TextGap,
    groups::DigitGroup,
    numbering::{LineNumbering, NumberedLine},
};

/// The number beside a line may be off by the digits of this many lines.
const SLACK_LINES: u64 = 4;

/// What the number beside a line says.
pub(super) enum LineCount {
    None,
    /// These bytes of the line are its digits.
    Fits(Range<usize>),
    /// The digits are from a later place.
    Jumps(Range<usize>),
}

impl<'t> StepSearch<'t> {
    /// Finds the number beside the line in which the digits start.
    pub(in crate::digit_file) fn first_number_offset(&self, cache: &mut LineRestCache) -> Option<u64> {
        let numbering = self.pattern.numbering.filter(|numbering| !numbering.is_first)?;
        let line = cache.get(self.cursor.unbroken(), self.offset, self.radix);
        let (numbered, digits) = line.split(numbering);
        match self.judge_number(line.text(), numbering, numbered?, digits) {
            LineCount::Fits(digits) | LineCount::Jumps(digits) => Some(self.offset + digits.end as u64),
            LineCount::None => None,
        }
    }

    /// Returns the bytes of a line that are neither its margin nor its count. Returns `None` if the count jumps ahead
    /// after a gap, as in a table.
    pub(super) fn digits_of_line(&self, first: DigitGroup<'t>) -> Option<Range<usize>> {
        let start = first.start - first.gap_before().last_line().0.len();
        let margin_end = self.pattern.margin_end(first);
        match self.line_count(start) {
            // What follows the usual margin is no count.
            LineCount::Fits(digits) | LineCount::Jumps(digits)
                if self.pattern.is_margin_repeated && margin_end >= Some(start + digits.end) =>
            {
                margin_end.map(|end| end..usize::MAX)
            }
            LineCount::Jumps(_) if first.gap().skips_lines() => None,
            LineCount::Fits(digits) | LineCount::Jumps(digits) => {
                let margin_end = margin_end.filter(|end| *end < start + digits.end);
                Some(margin_end.unwrap_or(0).max(start + digits.start)..start + digits.end)
            }
            LineCount::None => Some(margin_end.unwrap_or(0)..usize::MAX),
        }
    }

    pub(super) fn line_count(&self, start: usize) -> LineCount {
        let Some(numbering) = self.pattern.numbering else { return LineCount::None };
        let line = TextGap(&self.text[start..]).first_line().0;
        let masked = (self.radix == Radix::Hexadecimal).then(|| as_decimals(line));
        let line = masked.as_deref().unwrap_or(line);
        let Some(numbered) = numbering.split(line) else { return LineCount::None };
        let digits = count_digits(&line[numbered.digits.clone()]);
        self.judge_number(line, numbering, numbered, digits)
    }

    /// The line has `digits` digits beside its number.
    fn judge_number(
        &self,
        line: &[u8],
        numbering: LineNumbering,
        numbered: NumberedLine,
        digits: usize,
    ) -> LineCount {
        let slack = SLACK_LINES * line.len() as u64;
        let is_near = numbered.number.abs_diff(self.count) <= slack;
        // Without a mark of its own, only the value tells a count from a group.
        let (before, after) =
            line.split_at(if numbering.is_first { numbered.digits.start } else { numbered.digits.end });
        let is_mark = |byte: &&u8| !byte.is_ascii_digit();
        let mark = if numbering.is_first {
            &before[before.len() - before.iter().rev().take_while(is_mark).count()..]
        } else {
            &after[..after.iter().take_while(is_mark).count()]
        };
        let is_marked = || {
            numbering.is_marked
                && !self.pattern.separates(TextGap(mark))
                && memchr::memmem::find(&line[numbered.digits.clone()], mark).is_none()
        };
        let is_whole = self.count == 0 || digits.abs_diff(self.pattern.line_digits) <= SLACK_DIGITS;
        // The numbers in a margin may make a short line look whole.
        let may_be_group = !numbering.is_first
            && self.pattern.has_numbers_in_margin()
            && self.pattern.separates(TextGap(mark));
        if self.counts(numbered.number, digits as u64) || is_near && is_whole && !may_be_group {
            LineCount::Fits(numbered.digits)
        } else if !is_marked() || !is_whole && numbered.number.saturating_add(slack) < self.count {
            LineCount::None
        } else if numbered.number > self.count + slack {
            LineCount::Jumps(numbered.digits)
        } else {
            LineCount::Fits(numbered.digits)
        }
    }

    /// Whether a number counts the digits so far, with or without the next `digits`.
    pub(super) fn counts(&self, number: u64, digits: u64) -> bool {
        [self.count, self.count + digits].iter().any(|count| number.abs_diff(*count) <= SLACK_DIGITS as u64)
    }

    pub(super) fn is_count(&self, group: DigitGroup<'t>) -> bool {
        let Some(value) =
            group.value().filter(|_| group.width() < ROW_DIGITS_MIN && self.count >= ROW_DIGITS_MIN as u64)
        else {
            return false;
        };
        let is_next_page = self.pattern.latest_aside.is_some_and(|page| value.checked_sub(1) == Some(page));
        if !is_next_page && !self.counts(value, 0) {
            return false;
        }
        let gap = group.gap();
        let begins_table_row = group.is_first()
            && gap.skips_lines()
            && group.rest().starts_with(b"\t")
            && group.is_alone_in_line();
        if is_next_page && (self.sets_apart(gap) || begins_table_row) && !self.separates(gap) {
            return true;
        }
        // Where digits could stand, a small count is more likely chance.
        let could_be_digits =
            group.width() == self.pattern.width || self.is_in_layout(gap) || self.pattern.aligns(gap);
        if could_be_digits && !self.sets_apart(gap) {
            let is_telling = group.width() >= THOUSANDS_DIGITS && group.width() != self.pattern.width;
            let follows_line = self.pattern.line_digits == self.pattern.digits_above && !gap.ends_line();
            let is_next_cell = gap.first_line().has_any(b"\t") && !self.separates(gap);
            let is_apart = (gap.skips_lines() || gap.ends_line() && (group.precedes_word() || is_next_cell))
                && !self.is_row(group);
            return value == self.count && (is_telling && follows_line || is_apart);
        }
        let is_in_row = gap.is_plain() && !gap.ends_line() && !self.sets_apart(gap);
        value == self.count || !could_be_digits && !is_in_row && self.counts(value, 0)
    }

    /// Whether a count stands where the next line of digits would. `is_only` says that no other digits follow the number.
    pub(super) fn may_be_no_count(&self, group: DigitGroup<'t>, is_only: bool) -> bool {
        let pattern = self.pattern;
        let gap = group.gap();
        let is_cell_of_counts = self.sets_apart(gap) && gap.first_line().has_any(b"\t");
        let is_next_line = is_only && !gap.skips_lines() && !self.sets_apart(gap);
        pattern.aligns(gap)
            && pattern.is_line_whole()
            && !is_cell_of_counts
            && (self.separates(gap) || !gap.last_line().is_plain() || is_next_line)
    }

    /// Whether a count in its line confirms that a row, however short, has the next digits.
    pub(super) fn is_counted(&self, group: DigitGroup<'t>) -> bool {
        let counts = |number: DigitGroup<'_>| {
            number.width() != group.width() && number.value() == Some(self.count + group.row_digits() as u64)
        };
        self.pattern.numbering.is_some()
            && self.count >= ROW_DIGITS_MIN as u64
            && group.gap_before().ends_line()
            && group.gap_before().last_line().is_plain()
            && group.onward_in_line().last().is_some_and(counts)
            && !group.precedes_word()
    }
}
