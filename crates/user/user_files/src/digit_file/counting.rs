//! Decides whether the numbers beside the lines of a run count its digits.

use std::{
    cell::{OnceCell, Ref},
    ops::Range,
};

use job::claims::Radix;
use wire::limits::CLAIM_SPOT_DIGITS_MAX;

use super::{
    cache::{
        line_rest::LineRest,
        section::Section,
        tally::{PrefixSums, Tally},
    },
    characters::{GROUP_DIGITS_MIN, LONG_RUN_DIGITS, as_decimals, count_digits, looks_like_digits},
    digit_start::DigitStart,
    numbering::{LineNumbering, NumberedLine},
};

/// A count may be off by this much: by the integer part, the point, or a digit that is missing.
const COUNT_SLACK: u64 = 2;
/// This many steps between counts that agree with the digits make up for a missing first line.
const AGREEING_STEPS_MIN: u64 = 4;
/// A numbered line above the start is a row of a table if it has this many digits.
const ROW_DIGITS_MIN: usize = 6;

type PerNumbering<T> = [T; LineNumbering::ALL.len()];

/// Caches what is known about one line.
#[derive(Default)]
struct CountFindings {
    decimal_splits: PerNumbering<OnceCell<SplitLine>>,
    hexadecimal_splits: OnceCell<Box<PerNumbering<OnceCell<SplitLine>>>>,
    may_be_row: OnceCell<bool>,
}

#[derive(Default)]
struct CountTallies {
    decimal: PerNumbering<NumberingTallies>,
    hexadecimal: PerNumbering<NumberingTallies>,
}

#[derive(Default)]
struct NumberingTallies {
    numbered_lines: Tally,
    counts: Tally,
    digits: Tally,
    digit_lines: Tally,
    /// For each [`CountSide`], without and with slack.
    agreeing_steps: [[Tally; 2]; 2],
}

/// A line as one numbering reads it.
pub(super) struct SplitLine {
    number: Option<u64>,
    /// Whether the number cannot be taken for a group of digits.
    is_apart: bool,
    /// The bytes beside the number, or all bytes.
    pub(super) range: Range<usize>,
    /// The number of digits in that range.
    digits: u64,
    looks_like_digits: OnceCell<bool>,
}

impl SplitLine {
    fn new(text: &[u8], numbering: LineNumbering, numbered: Option<NumberedLine>, digits: usize) -> Self {
        let is_apart = numbered.as_ref().is_some_and(|numbered| {
            let (digits, rest) = text.split_at(numbered.digits.end);
            numbering.is_marked
                || !numbering.is_first && (rest.starts_with(b"  ") || has_long_last_group(digits))
        });
        Self {
            number: numbered.as_ref().map(|numbered| numbered.number),
            is_apart,
            range: numbered.map_or(0..text.len(), |numbered| numbered.digits),
            digits: digits as u64,
            looks_like_digits: OnceCell::new(),
        }
    }
}

fn has_long_last_group(text: &[u8]) -> bool {
    let last = text.iter().rev().skip_while(|byte| !byte.is_ascii_digit());
    last.take_while(|byte| byte.is_ascii_digit()).nth(LONG_RUN_DIGITS - 1).is_some()
}

/// The line in which a run starts.
struct FirstLine<'a> {
    text: &'a [u8],
    split: &'a SplitLine,
    continues: bool,
    /// In a table, the row of the first decimals may stand below another one.
    is_below_row: bool,
}

/// Whether a number counts the digits before its line, or those up to the line's end.
#[derive(Clone, Copy)]
enum CountSide {
    Before,
    After,
}

/// The number beside a line of digits, and the count of the run's digits before and after that line.
#[derive(Clone, Copy)]
struct Count {
    number: u64,
    before: u64,
    after: u64,
}

impl Count {
    const fn digits(self, side: CountSide) -> u64 {
        match side {
            CountSide::Before => self.before,
            CountSide::After => self.after,
        }
    }

    fn agrees_with(self, next: Self, side: CountSide, slack: u64) -> bool {
        let step = next.number.checked_sub(self.number);
        step.is_some_and(|step| step.abs_diff(next.digits(side) - self.digits(side)) <= slack)
    }
}

/// Returns the numbering of a run that opens in `line`. `continues` says that the line goes on in another piece.
pub(super) fn numbering(
    line: &LineRest,
    continues: bool,
    below: Section<'_>,
    start: &DigitStart,
    radix: Radix,
) -> Option<LineNumbering> {
    LineNumbering::ALL.into_iter().find(|&numbering| {
        let (numbered, digits) = line.split(numbering);
        let split = &SplitLine::new(line.text(), numbering, numbered, digits);
        let overlaps_start =
            split.number.is_some() && !(split.range.start..=split.range.end).contains(&start.at);
        let first = FirstLine { text: line.text(), split, continues, is_below_row: false };
        let lines = NumberedLines { lines: below, numbering, is_hexadecimal: radix == Radix::Hexadecimal };
        !overlaps_start && lines.is_one_run(&first, below.indices(), start)
    })
}

/// A section as one numbering reads it.
pub(super) struct NumberedLines<'a> {
    lines: Section<'a>,
    numbering: LineNumbering,
    is_hexadecimal: bool,
}

impl<'a> NumberedLines<'a> {
    pub(super) const fn decimal(lines: Section<'a>, numbering: LineNumbering) -> Self {
        Self { lines, numbering, is_hexadecimal: false }
    }

    pub(super) fn has_numbers(&self) -> bool {
        self.numbered_lines().sum(self.lines.indices()) > 0
    }

    /// Whether the numbers count the digits from a start within the section on.
    pub(super) fn count_from(&self, start: &DigitStart) -> bool {
        let is_row = |index: usize| {
            let text = self.lines.text(index);
            let may_be_row = || looks_like_digits(text) && count_digits(text) >= ROW_DIGITS_MIN;
            self.split(index).number.is_some()
                && *self.lines.line(index).findings::<CountFindings>().may_be_row.get_or_init(may_be_row)
        };
        let first = FirstLine {
            text: self.lines.text(start.index),
            split: self.split(start.index),
            continues: self.lines.line(start.index).continues,
            is_below_row: self.lines.above(start.index).is_some_and(is_row),
        };
        self.is_one_run(&first, start.index + 1..self.lines.indices().end, start)
    }

    fn is_one_run(&self, line: &FirstLine<'_>, below: Range<usize>, start: &DigitStart) -> bool {
        // A line that continues has no count, and no line follows it.
        if line.continues {
            return false;
        }
        let start_digits =
            line.split.digits - count_digits(&line.text[line.split.range.start..start.at]) as u64;
        let start_count = line.split.number.map(|number| Count { number, before: 0, after: start_digits });
        let next_index = self.counts().first(below.clone());
        let next_count =
            next_index.and_then(|index| self.count(index, start_digits + self.digits(below.start..index)));
        let Some(first) = start_count.or(next_count) else { return false };
        let counts = u64::from(start_count.is_some()) + self.counts().sum(below.clone());
        let steps = counts - 1;
        let digits = start_digits + self.digits(below.clone());
        let digit_lines = u64::from(start_digits > 0) + self.digit_lines(below.clone());
        let line_digits = first.after - first.before;

        // A point says that the digits start at the first decimal, whatever the counts say.
        let follows_point = start.has_point && (start_count.is_some() || start.line_digits == 0);
        if self.numbering.is_marked
            && follows_point
            && 2 * counts > digit_lines
            && first.number <= digits + line_digits
        {
            return true;
        }
        if !start.has_point && line.is_below_row {
            return false;
        }
        if steps == 0 {
            // A short line with an inexact count is a spot check, and a group of digits may look like a count.
            let is_apart = if start_count.is_some() {
                line.split.is_apart
            } else {
                self.numbered_lines().first(below.clone()).is_some_and(|index| self.split(index).is_apart)
            };
            let is_long = digits >= LONG_RUN_DIGITS as u64;
            let is_from_start =
                start.has_point || start.is_expected && is_long || digits > CLAIM_SPOT_DIGITS_MAX as u64;
            let is_offset = first.number <= 1 && (is_long || start.is_expected);
            if !is_apart || !(is_from_start || first.number == first.after || is_offset) {
                return false;
            }
        }
        let step_slack = if line_digits >= GROUP_DIGITS_MIN as u64 { COUNT_SLACK } else { 0 };
        let fits = |side: CountSide| {
            let first_step = start_count.zip(next_count);
            let agreeing =
                u64::from(first_step.is_some_and(|(count, next)| count.agrees_with(next, side, step_slack)))
                    + next_index
                        .map_or(0, |index| self.agreeing_steps(index + 1..below.end, side, step_slack));
            let slack = COUNT_SLACK + if agreeing >= AGREEING_STEPS_MIN { line_digits } else { 0 };
            first.number.abs_diff(first.digits(side)) <= slack && (steps == 0 || 2 * agreeing > steps)
        };
        self.numbering.is_first && fits(CountSide::Before) || fits(CountSide::After)
    }

    fn with_text<T>(&self, index: usize, examine: impl FnOnce(&[u8]) -> T) -> T {
        let text = self.lines.text(index);
        if self.is_hexadecimal { examine(&as_decimals(text)) } else { examine(text) }
    }

    pub(super) fn split(&self, index: usize) -> &'a SplitLine {
        let findings = self.lines.line(index).findings::<CountFindings>();
        let splits = if self.is_hexadecimal {
            findings.hexadecimal_splits.get_or_init(Box::default)
        } else {
            &findings.decimal_splits
        };
        splits[self.numbering.index()].get_or_init(|| {
            self.with_text(index, |text| {
                let numbered = self.numbering.split(text);
                let digits = count_digits(numbered.as_ref().map_or(text, |it| &text[it.digits.clone()]));
                SplitLine::new(text, self.numbering, numbered, digits)
            })
        })
    }

    /// Whether a line below the start belongs to the run.
    fn is_digit_line(&self, index: usize) -> bool {
        let split = self.split(index);
        let examine = || self.with_text(index, |text| looks_like_digits(&text[split.range.clone()]));
        !self.lines.line(index).continues && *split.looks_like_digits.get_or_init(examine)
    }

    /// Returns the count of a line that follows `before` digits.
    fn count(&self, index: usize, before: u64) -> Option<Count> {
        let split = self.split(index);
        let number = split.number.filter(|_| self.is_digit_line(index))?;
        Some(Count { number, before, after: before + split.digits })
    }

    fn tallies(&self) -> &'a NumberingTallies {
        let CountTallies { decimal, hexadecimal } = self.lines.tallies();
        let tallies = if self.is_hexadecimal { hexadecimal } else { decimal };
        &tallies[self.numbering.index()]
    }

    fn numbered_lines(&self) -> Ref<'a, PrefixSums> {
        self.tallies()
            .numbered_lines
            .over(self.lines.indices(), &|index| self.split(index).number.is_some().into())
    }

    fn counts(&self) -> Ref<'a, PrefixSums> {
        self.tallies().counts.over(self.lines.indices(), &|index| self.count(index, 0).is_some().into())
    }

    fn digits(&self, range: Range<usize>) -> u64 {
        let digits = |index| if self.is_digit_line(index) { self.split(index).digits } else { 0 };
        self.tallies().digits.over(self.lines.indices(), &digits).sum(range)
    }

    fn digit_lines(&self, range: Range<usize>) -> u64 {
        self.tallies()
            .digit_lines
            .over(self.lines.indices(), &|index| self.is_digit_line(index).into())
            .sum(range)
    }

    /// Counts the lines whose count agrees with the previous count. The section must have a count before `range`.
    fn agreeing_steps(&self, range: Range<usize>, side: CountSide, slack: u64) -> u64 {
        let agrees = |index: usize| {
            let above = self.counts().last(self.lines.before(index).indices())?;
            let count = self.count(index, self.digits(above..index))?;
            Some(self.count(above, 0)?.agrees_with(count, side, slack))
        };
        let tally = &self.tallies().agreeing_steps[side as usize][usize::from(slack > 0)];
        tally.over(self.lines.indices(), &|index| agrees(index).map_or(0, u64::from)).sum(range)
    }
}
