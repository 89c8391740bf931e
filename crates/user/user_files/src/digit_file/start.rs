//! Finds where the digits start after a header, and their integer part.
//!
//! Each line may offer a start. A later one replaces an earlier one only if it is more convincing, and the
//! search ends once a start is followed by many digits. A damaged line of digits offers a start as well, so
//! that it is reported and not skipped as part of the header.

use std::{
    cell::{Cell, OnceCell, RefCell},
    collections::BTreeMap,
    ops::Range,
};

use super::{
    cache::section::Section,
    characters::{
        GROUP_DIGITS_MIN, LONG_RUN_DIGITS, THOUSANDS_DIGITS, count_digits, leading_digits, looks_like_digits,
        take_digits, trim_end, unindented, words,
    },
    counting::NumberedLines,
    digit_start::{CONVINCING_DIGITS, DigitStart, MENTION_DIGITS_MIN, VALUE_DECIMALS_MIN, VALUE_DIGITS_MIN},
    likeness::{Likeness, agreement},
    numbering::LineNumbering,
};

/// The number of lines in which the start is sought, not counting blank lines and comments.
const HEADER_LINES_MAX: usize = 1000;
/// The longest text before the digits in their first line.
const LABEL_BYTES_MAX: usize = 200;
/// How much of a line is examined.
const LINE_BYTES_MAX: usize = 512;
/// A point after more digits than this, and than the expected integer part has, is a stray one.
const INTEGER_DIGITS_MAX: usize = 3;

/// A value for each numbering, and one for lines without numbers.
type PerSearch<T> = [T; LineNumbering::ALL.len() + 1];

fn search_index(numbering: Option<LineNumbering>) -> usize {
    numbering.map_or(LineNumbering::ALL.len(), LineNumbering::index)
}

/// Caches what is known about one line.
#[derive(Default)]
struct StartFindings {
    samples: PerSearch<OnceCell<LineSample>>,
    offers: PerSearch<Cell<Option<Offer>>>,
    /// For a section that ends with this line.
    outcomes: PerSearch<Cell<Option<Outcome>>>,
}

/// The result of a search that resumed at a [`Checkpoint`]. It does not depend on the lines above that.
#[derive(Clone, Copy)]
struct Outcome {
    checkpoint_index: usize,
    best: DigitStart,
}

/// The beginning of a line after its number and indentation.
struct LineSample {
    bytes: Range<usize>,
    looks_like_digits: bool,
}

/// The start that a line offers. It depends on the lines below, and so on where the section ends.
#[derive(Clone, Copy)]
struct Offer {
    start: Option<DigitStart>,
    /// The index behind the last line whose digits were examined.
    reach: usize,
    /// Whether the section ended there.
    is_cut: bool,
}

/// All that [`DigitStart::replaces`] asks about an earlier start, in the lines below its digits.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Strength {
    is_expected: bool,
    has_point: bool,
    digits: usize,
}

/// Lines whose offers neither replace a start nor end the search, and their farthest reach.
#[derive(Clone, Default)]
struct WeakLines {
    indices: Range<usize>,
    reach: usize,
}

/// The latest weak lines for each strength of the best start, and for a search that has no start yet.
#[derive(Default)]
struct WeakLineCache(PerSearch<RefCell<BTreeMap<Option<Strength>, WeakLines>>>);

/// A start that was the best so far, and the farthest reach of the offers up to its line.
struct Checkpoint {
    best: DigitStart,
    reach: usize,
}

/// Finds the start in a section, and then in ever shorter beginnings of that section.
pub(super) struct StartFinder<'a> {
    likeness: &'a Likeness,
    checkpoints: PerSearch<Vec<Checkpoint>>,
}

impl<'a> StartFinder<'a> {
    pub(super) fn new(likeness: &'a Likeness) -> Self {
        Self { likeness, checkpoints: PerSearch::default() }
    }

    pub(super) fn find(
        &mut self,
        lines: Section<'_>,
        numbering: Option<LineNumbering>,
    ) -> Option<DigitStart> {
        let (integer, decimals) = self.likeness.beginning();
        let lines = lines.before(lines.indices().start + HEADER_LINES_MAX);
        let end = lines.indices().end;
        let search = StartSearch { lines, numbering, integer, decimals };
        let checkpoints = &mut self.checkpoints[search_index(numbering)];
        while checkpoints.pop_if(|it| it.reach > end).is_some() {}
        let Some(checkpoint_index) = checkpoints.last().map(|it| it.best.index) else {
            return search.resume(checkpoints);
        };
        let cached = &lines.line(end - 1).findings::<StartFindings>().outcomes[search_index(numbering)];
        if let Some(outcome) = cached.get().filter(|it| it.checkpoint_index == checkpoint_index) {
            return Some(outcome.best);
        }
        let best = search.resume(checkpoints)?;
        cached.set(Some(Outcome { checkpoint_index, best }));
        Some(best)
    }
}

struct StartSearch<'a> {
    lines: Section<'a>,
    numbering: Option<LineNumbering>,
    /// The expected integer part and first decimals.
    integer: &'a [u8],
    decimals: &'a [u8],
}

impl StartSearch<'_> {
    /// Searches the lines below the last checkpoint, or all lines.
    fn resume(&self, checkpoints: &mut Vec<Checkpoint>) -> Option<DigitStart> {
        let Range { start: first, end } = self.lines.indices();
        let mut reach = checkpoints.last().map_or(first, |it| it.reach);
        let mut index = checkpoints.last().map_or(first, |it| it.best.index + 1);
        while index < end {
            let best = checkpoints.last().map(|it| &it.best);
            let is_below_best = best.is_none_or(|best| index >= best.end);
            if index == best.map_or(first, |best| best.end) {
                if best.is_some_and(|best| best.digits >= CONVINCING_DIGITS) {
                    break;
                }
                let weak = self.weak_lines(index, best);
                index = weak.indices.end;
                reach = reach.max(weak.reach);
            }
            let offer = self.offer(index);
            reach = reach.max(offer.reach);
            match offer.start {
                Some(found) if best.is_none_or(|best| found.replaces(best)) => {
                    checkpoints.push(Checkpoint { best: found, reach });
                }
                Some(found) if found.digits >= CONVINCING_DIGITS && is_below_best => break,
                _ => {}
            }
            index += 1;
        }
        checkpoints.last().map(|it| it.best)
    }

    /// Finds lines from `index` on that the search can skip. The last line of the section is never among them.
    fn weak_lines(&self, index: usize, best: Option<&DigitStart>) -> WeakLines {
        let end = self.lines.indices().end;
        let strength = best.map(|&DigitStart { is_expected, has_point, digits, .. }| Strength {
            is_expected,
            has_point,
            digits,
        });
        let mut cache = self.lines.tallies::<WeakLineCache>().0[search_index(self.numbering)].borrow_mut();
        let weak = cache.entry(strength).or_default();
        let none = WeakLines { indices: index..index, reach: index };
        if weak.reach >= end {
            return none;
        }
        if !(weak.indices.start..=weak.indices.end).contains(&index) {
            *weak = none;
        }
        let is_weak = |found: DigitStart| {
            found.digits < CONVINCING_DIGITS && best.is_some_and(|best| !found.replaces(best))
        };
        loop {
            let offer = self.offer(weak.indices.end);
            if offer.reach >= end || !offer.start.is_none_or(is_weak) {
                return weak.clone();
            }
            weak.indices.end += 1;
            weak.reach = weak.reach.max(offer.reach);
        }
    }

    fn sample(&self, index: usize) -> &LineSample {
        self.lines.line(index).findings::<StartFindings>().samples[search_index(self.numbering)].get_or_init(
            || {
                let line = self.lines.text(index);
                let beside_number =
                    |numbering| NumberedLines::decimal(self.lines, numbering).split(index).range.clone();
                let range = self.numbering.map_or(0..line.len(), beside_number);
                let start = range.end - unindented(&line[range.clone()]).len();
                let bytes = start..range.end.min(start + LINE_BYTES_MAX);
                LineSample { looks_like_digits: looks_like_digits(&line[bytes.clone()]), bytes }
            },
        )
    }

    fn text(&self, index: usize) -> &[u8] {
        &self.lines.text(index)[self.sample(index).bytes.clone()]
    }

    fn offer(&self, index: usize) -> Offer {
        let end = self.lines.indices().end;
        let cached = &self.lines.line(index).findings::<StartFindings>().offers[search_index(self.numbering)];
        match cached.get() {
            Some(offer) if offer.reach == end || offer.reach < end && !offer.is_cut => offer,
            Some(offer) if offer.reach > end => self.in_line(index),
            _ => {
                let offer = self.in_line(index);
                cached.set(Some(offer));
                offer
            }
        }
    }

    fn in_line(&self, index: usize) -> Offer {
        let sample = self.sample(index);
        let text = self.text(index);
        let offset = sample.bytes.start;
        let mut reach = index + 1;
        let starts_number = |&at: &usize| {
            !matches!(text[at - 1], b'0'..=b'9' | b'A'..=b'Z' | b'a'..=b'z' | b'.' | b',' | b'-')
                && matches!(text[at..], [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..])
        };
        let after_label = |at: usize| {
            let (label, rest) = text.split_at(at);
            let label = trim_end(label, b"\"");
            let is_equation = label.ends_with(b"=") || label.ends_with("≈".as_bytes());
            let is_named = is_equation || label.ends_with(b":");
            if words(label).next().is_none() || !is_named && looks_like_digits(label) {
                return None;
            }
            let start = self.start(index, rest, offset + at, true);
            reach = reach.max(start.end);
            let is_value = start.is_expected && (is_named || start.line_digits >= MENTION_DIGITS_MIN)
                || start.has_point && (is_equation || start.line_digits >= VALUE_DIGITS_MIN)
                || start.has_point
                    && is_named
                    && (start.line_digits == 0 || start.line_digits >= VALUE_DECIMALS_MIN)
                || is_named && start.line_digits >= LONG_RUN_DIGITS;
            is_value.then_some(start)
        };
        let labelled = (1..text.len().min(LABEL_BYTES_MAX)).filter(starts_number).filter_map(after_label);
        let start = labelled
            .reduce(|first, other| if other.digits > first.digits { other } else { first })
            .or_else(|| sample.looks_like_digits.then(|| self.start(index, text, offset, false)));
        let reach = start.map_or(reach, |start| start.end.max(reach));
        Offer { start, reach, is_cut: reach == self.lines.indices().end }
    }

    fn start(&self, index: usize, text: &[u8], offset: usize, has_label: bool) -> DigitStart {
        let (integer, rest) = text.split_at(leading_digits(text));
        let after_point = match rest.trim_ascii_start() {
            [b'.', after @ ..] if !after.starts_with(b".") => Some(after),
            // A comma may also separate groups, as in `14159,26535`, `3,1,4` and `2,000,000`.
            [b',', after @ ..] if integer.len() == self.integer.len() => {
                let is_thousands = leading_digits(after) == THOUSANDS_DIGITS
                    && after[THOUSANDS_DIGITS..].starts_with(b",")
                    && !self.decimals.starts_with(&after[..THOUSANDS_DIGITS]);
                Some(after)
                    .filter(|after| leading_digits(after) > 1 && !is_thousands || count_digits(after) == 0)
            }
            _ => None,
        }
        .filter(|_| integer.len() <= self.integer.len().max(INTEGER_DIGITS_MAX));
        let rest = after_point.unwrap_or(text);

        let mut digits = Vec::with_capacity(2 * CONVINCING_DIGITS);
        let is_open = looks_like_digits(text);
        if is_open {
            digits.extend(rest.iter().filter(|byte| byte.is_ascii_digit()));
        } else {
            take_digits(rest, &mut digits);
        }
        let line_digits = digits.len();
        let mut end = index + 1;
        while is_open && end < self.lines.indices().end && digits.len() < CONVINCING_DIGITS {
            if !self.sample(end).looks_like_digits {
                break;
            }
            digits.extend(self.text(end).iter().filter(|byte| byte.is_ascii_digit()));
            end += 1;
        }

        let as_decimals = agreement(&digits, self.decimals);
        let (integer, is_expected) = if after_point.is_some() {
            (integer, as_decimals.is_some())
        } else if agreement(&digits, &[self.integer, self.decimals].concat()) > as_decimals {
            (&digits[..self.integer.len().min(digits.len())], true)
        } else {
            (&[][..], as_decimals.is_some())
        };
        let above = self.lines.above(index).map(|above| self.text(above));
        DigitStart {
            index,
            at: offset + text.len() - rest.len(),
            integer_digits: integer.len(),
            has_point: after_point.is_some(),
            is_expected,
            line_digits,
            has_label,
            starts_exactly: digits[if after_point.is_some() { 0 } else { integer.len() }..]
                .starts_with(self.decimals),
            digits_above: above
                .filter(|above| leading_digits(above) >= GROUP_DIGITS_MIN)
                .map_or(0, count_digits),
            digits: digits.len().min(CONVINCING_DIGITS),
            end,
        }
    }
}
