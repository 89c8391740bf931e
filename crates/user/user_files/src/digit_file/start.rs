//! Finds where the digits start after a header, and their integer part.
//!
//! Each line may offer a start. A later one replaces an earlier one only if it is more convincing, and the
//! search ends once a start is followed by many digits. A damaged line of digits offers a start as well, so
//! that it is reported and not skipped as part of the header.

use super::{
    characters::{
        GROUP_DIGITS_MIN, LONG_RUN_DIGITS, THOUSANDS_DIGITS, count_digits, leading_digits, looks_like_digits,
        take_digits, trim_end, unindented, words,
    },
    likeness::{Likeness, agreement},
    lines::DigitLine,
    numbering::LineNumbering,
};

/// A start that is followed by this many digits is not a number in the header.
const CONVINCING_DIGITS: usize = 64;
/// The same if the first decimals are those expected.
const CONVINCING_EXPECTED_DIGITS: usize = 10;
/// The number of lines in which the start is sought, not counting blank lines and comments.
const HEADER_LINES_MAX: usize = 1000;
/// The longest text before the digits in their first line.
const LABEL_BYTES_MAX: usize = 200;
/// How much of a line is examined.
const LINE_BYTES_MAX: usize = 512;
/// Fewer digits may be a date or a count in the header.
const VALUE_DIGITS_MIN: usize = 10;
/// Fewer decimals after a point may be a version or a duration in the header.
const VALUE_DECIMALS_MIN: usize = 5;
/// A label and this many of the expected decimals mention the constant, as a title does.
const MENTION_DIGITS_MIN: usize = 4;
/// A number with a point replaces a small one that stands at most this many lines above it.
const SMALL_NUMBER_LINES_MAX: usize = 2;
/// A point after more digits than this, and than the expected integer part has, is a stray one.
const INTEGER_DIGITS_MAX: usize = 3;

#[expect(clippy::struct_excessive_bools, reason = "they are independent findings about one line")]
#[derive(Default)]
pub(super) struct DigitStart {
    /// The index among the lines that were searched.
    pub(super) index: usize,
    /// The byte of that line at which reading starts, which is after the point if there is one.
    pub(super) at: usize,
    pub(super) integer_part: Option<String>,
    pub(super) has_point: bool,
    /// Whether the first decimals are nearly those expected.
    pub(super) is_expected: bool,
    /// The number of digits after `at` in the first line.
    pub(super) line_digits: usize,
    has_label: bool,
    /// Whether all the expected decimals are there.
    starts_exactly: bool,
    /// The number of digits in the line above, if it starts with a whole group.
    digits_above: usize,
    /// The number of digits, counted up to [`CONVINCING_DIGITS`], and the index of the line after them.
    digits: usize,
    end: usize,
}

impl DigitStart {
    /// A start at byte `at` of the first line, which an opening has shown.
    pub(super) fn opened(at: usize, has_point: bool, line_digits: usize) -> Self {
        Self { at, has_point, line_digits, is_expected: true, ..Self::default() }
    }

    /// Whether these digits are a number even in a text that has others.
    pub(super) fn is_convincing(&self) -> bool {
        self.digits >= if self.is_expected { CONVINCING_EXPECTED_DIGITS } else { CONVINCING_DIGITS }
    }

    /// Whether this start is more convincing than one in an earlier line.
    fn replaces(&self, earlier: &Self) -> bool {
        if self.is_expected && !earlier.is_expected {
            // A full line of other digits is no header.
            let is_full = self.digits_above >= self.line_digits.clamp(VALUE_DIGITS_MIN, LONG_RUN_DIGITS);
            let is_below_label = earlier.has_label && self.index == earlier.index + 1;
            return self.has_point || is_below_label || !is_full || self.index >= earlier.end;
        }
        if self.index < earlier.end {
            // The earlier start would read this line as more of its decimals.
            let is_mentioned =
                earlier.has_label && earlier.line_digits >= MENTION_DIGITS_MIN && self.starts_exactly;
            let is_small =
                !earlier.is_expected && (earlier.line_digits < VALUE_DIGITS_MIN || earlier.has_label);
            return self.is_expected && (self.has_point || is_mentioned)
                || self.has_point && is_small && self.index <= earlier.index + SMALL_NUMBER_LINES_MAX;
        }
        let digits_min = if earlier.has_point { VALUE_DECIMALS_MIN } else { VALUE_DIGITS_MIN };
        let is_small = !earlier.is_expected && earlier.digits < digits_min;
        self.digits > earlier.digits && (self.is_expected || self.has_point || is_small)
    }
}

pub(super) fn find(
    lines: &[DigitLine<'_>],
    numbering: Option<LineNumbering>,
    likeness: &Likeness,
) -> Option<DigitStart> {
    let (integer, decimals) = likeness.beginning();
    let lines = &lines[..lines.len().min(HEADER_LINES_MAX)];
    let texts = lines.iter().map(|line| text_of(line.text, numbering)).collect();
    let search = StartSearch { texts, integer, decimals };
    let mut best: Option<DigitStart> = None;
    for index in 0..lines.len() {
        if best.as_ref().is_some_and(|best| best.digits >= CONVINCING_DIGITS && index >= best.end) {
            break;
        }
        let Some(found) = search.in_line(index) else { continue };
        match &best {
            Some(earlier) if !found.replaces(earlier) => {
                if found.digits >= CONVINCING_DIGITS && index >= earlier.end {
                    break;
                }
            }
            _ => best = Some(found),
        }
    }
    best
}

/// Returns the start of a line after its number and indentation, and the offset of that text.
fn text_of(line: &[u8], numbering: Option<LineNumbering>) -> (&[u8], usize) {
    let numbered = numbering.and_then(|numbering| numbering.split(line));
    let range = numbered.map_or(0..line.len(), |numbered| numbered.digits);
    let text = unindented(&line[range.clone()]);
    (&text[..text.len().min(LINE_BYTES_MAX)], range.end - text.len())
}

struct StartSearch<'a> {
    texts: Vec<(&'a [u8], usize)>,
    /// The expected integer part and first decimals.
    integer: &'a [u8],
    decimals: &'a [u8],
}

impl StartSearch<'_> {
    fn in_line(&self, index: usize) -> Option<DigitStart> {
        let (text, offset) = self.texts[index];
        let after_label = |at: usize| {
            let (label, rest) = text.split_at(at);
            let starts_number = leading_digits(rest.strip_prefix(b".").unwrap_or(rest)) > 0
                && !matches!(text[at - 1], b'0'..=b'9' | b'A'..=b'Z' | b'a'..=b'z' | b'.' | b',' | b'-');
            let label = Some(label).filter(|_| starts_number).map(|label| trim_end(label, b"\""))?;
            let is_equation = label.ends_with(b"=") || label.ends_with("≈".as_bytes());
            let is_named = is_equation || label.ends_with(b":");
            if words(label).next().is_none() || !is_named && looks_like_digits(label) {
                return None;
            }
            let start = self.start(index, rest, offset + at, true);
            let is_value = start.is_expected && (is_named || start.line_digits >= MENTION_DIGITS_MIN)
                || start.has_point && (is_equation || start.line_digits >= VALUE_DIGITS_MIN)
                || start.has_point
                    && is_named
                    && (start.line_digits == 0 || start.line_digits >= VALUE_DECIMALS_MIN)
                || is_named && start.line_digits >= LONG_RUN_DIGITS;
            is_value.then_some(start)
        };
        let labelled = (1..text.len().min(LABEL_BYTES_MAX)).filter_map(after_label);
        labelled
            .reduce(|first, other| if other.digits > first.digits { other } else { first })
            .or_else(|| looks_like_digits(text).then(|| self.start(index, text, offset, false)))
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

        let mut digits = Vec::new();
        let is_open = looks_like_digits(text);
        if is_open {
            digits.extend(rest.iter().filter(|byte| byte.is_ascii_digit()));
        } else {
            take_digits(rest, &mut digits);
        }
        let line_digits = digits.len();
        let mut end = index + 1;
        while is_open && end < self.texts.len() && digits.len() < CONVINCING_DIGITS {
            let (text, _) = self.texts[end];
            if !looks_like_digits(text) {
                break;
            }
            digits.extend(text.iter().filter(|byte| byte.is_ascii_digit()));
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
        let above = index.checked_sub(1).map(|above| self.texts[above].0);
        DigitStart {
            index,
            at: offset + text.len() - rest.len(),
            integer_part: (!integer.is_empty()).then(|| String::from_utf8_lossy(integer).into_owned()),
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
