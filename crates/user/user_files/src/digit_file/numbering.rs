//! Splits a line into its digits and the number beside them: a count, an offset or a place.

use std::ops::Range;

use super::characters::{THOUSANDS_DIGITS, leading_digits, separator_bytes, trim_end, trim_start};

/// The characters that set a number apart more clearly than a blank, a tab or a comma does.
pub(super) const MARKS: &[u8] = b":;|()[]\"";
/// A number with its separators and padding is at most this long.
pub(super) const NUMBER_BYTES_MAX: usize = 32;
const UNITS: [&str; 3] = ["digits", "decimals", "places"];

/// Where the lines of a file have their number.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct LineNumbering {
    /// Whether the number stands before the digits.
    pub(super) is_first: bool,
    /// Whether one of [`MARKS`] stands between the two.
    pub(super) is_marked: bool,
}

pub(super) struct NumberedLine {
    /// Saturates at `u64::MAX`.
    pub(super) number: u64,
    /// Whether the number is written with a leading zero.
    pub(super) is_padded: bool,
    /// The rest of the line. It has a digit next to the number, and may have anything beyond.
    pub(super) digits: Range<usize>,
}

impl LineNumbering {
    pub(super) const ALL: [Self; 4] = [
        Self { is_first: false, is_marked: true },
        Self { is_first: true, is_marked: true },
        Self { is_first: false, is_marked: false },
        Self { is_first: true, is_marked: false },
    ];

    /// The position in [`Self::ALL`].
    pub(super) fn index(self) -> usize {
        2 * usize::from(!self.is_marked) + usize::from(self.is_first)
    }

    pub(super) fn split(self, line: &[u8]) -> Option<NumberedLine> {
        let end = trim_end(line, MARKS).len();
        let start = end - trim_start(&line[..end], MARKS).len();
        // A number begins with a digit, and ends with a digit or a unit.
        let is_word = if self.is_first {
            matches!(line[start..end], [b'a'..=b'z' | b'A'..=b'Z', ..])
        } else {
            matches!(line[start..end], [.., b'a'..=b'z' | b'A'..=b'Z'])
                && !UNITS.iter().any(|unit| line[..end].ends_with(unit.as_bytes()))
        };
        if is_word {
            return None;
        }
        let split_at = |cut: usize| {
            let before = start..start + trim_end(&line[start..cut], MARKS).len();
            let after = end - trim_start(&line[cut..end], MARKS).len()..end;
            let (written, digits) =
                if self.is_first { (&line[before], after) } else { (&line[after], before) };
            let nearest =
                if self.is_first { line[digits.clone()].first() } else { line[digits.clone()].last() };
            nearest.filter(|byte| byte.is_ascii_digit() || **byte == b'.')?;
            Some(NumberedLine { number: number(written)?, is_padded: written.starts_with(b"0"), digits })
        };
        if self.is_marked {
            let bytes = line[start..end].iter();
            let cut = if self.is_first {
                start + bytes_to_mark(bytes)?
            } else {
                end - bytes_to_mark(bytes.rev())? - 1
            };
            return split_at(cut);
        }
        // The longest number wins, so that `1,000 123` has the number 1000.
        let is_gap = |at: &usize| line[at - 1].is_ascii_digit() && separator_bytes(&line[*at..]) > 0;
        if self.is_first {
            (start + 1..end.min(start + NUMBER_BYTES_MAX)).rev().filter(is_gap).find_map(split_at)
        } else {
            let last_gap =
                end - line[start..end].iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
            let earliest = trim_end(&line[..last_gap], b"").len().saturating_sub(NUMBER_BYTES_MAX);
            (earliest.max(start + 1)..end).filter(is_gap).find_map(split_at)
        }
    }
}

/// Counts the bytes before the first mark, unless their digits are too far apart for one number.
fn bytes_to_mark<'a>(bytes: impl Iterator<Item = &'a u8>) -> Option<usize> {
    bytes
        .enumerate()
        .take_while(|(at, byte)| *at < NUMBER_BYTES_MAX || !byte.is_ascii_digit())
        .position(|(_, byte)| !byte.is_ascii_alphanumeric() && *byte != b' ' && MARKS.contains(byte))
}

/// Parses a count, which may have a unit, as in `50 digits`. A range such as `51 to 100` stands for its end.
pub(super) fn number(text: &[u8]) -> Option<u64> {
    if text.len() > NUMBER_BYTES_MAX {
        return None;
    }
    plain_number(text).or_else(|| {
        if is_list(text) {
            return None;
        }
        let text = str::from_utf8(text).ok()?;
        let value = |text: &str| plain_number(text.trim().as_bytes());
        let text = UNITS.iter().find_map(|unit| text.strip_suffix(unit)).unwrap_or(text);
        // In so short a text, this is much faster than the setup of `split_once`.
        let split_at = |dash: &str| {
            let mut starts = memchr::memchr_iter(dash.as_bytes()[0], text.as_bytes());
            starts.find_map(|at| Some((&text[..at], text[at..].strip_prefix(dash)?)))
        };
        match ["to", "-", "–", ".."].into_iter().find_map(split_at) {
            Some((first, last)) => {
                value(last).filter(|last| value(first).is_some_and(|first| first <= *last))
            }
            None => value(text),
        }
    })
}

/// Whether a text has only groups of digits with single signs between them, and so neither a unit nor a dash.
const fn is_list(mut text: &[u8]) -> bool {
    loop {
        text = match text {
            [b'0'..=b'9'] => return true,
            [b'0'..=b'9', b' ' | b'\t' | b',' | b'.' | b':', rest @ ..] | [b'0'..=b'9', rest @ ..] => rest,
            _ => return false,
        };
    }
}

/// Parses `1000000`, `1,000,000` (also with blanks, points, apostrophes or underscores), `10^6` or `1e6`.
fn plain_number(text: &[u8]) -> Option<u64> {
    let value = |digits: &[u8]| {
        let digits = digits.iter().filter(|byte| byte.is_ascii_digit());
        digits.fold(0_u64, |value, digit| value.saturating_mul(10).saturating_add((digit - b'0').into()))
    };
    let (first, rest) = text.split_at(leading_digits(text));
    if first.is_empty() {
        return None;
    }
    let separator = match rest {
        [] => return Some(value(first)),
        [b'.' | b'\'' | b'_', ..] => &rest[..1],
        [b'\t', ..] => return None,
        _ => &rest[..separator_bytes(rest)],
    };
    let is_thousand = |part: &[u8]| {
        part.strip_prefix(separator).is_some_and(|group| leading_digits(group) == THOUSANDS_DIGITS)
    };
    if first.len() <= THOUSANDS_DIGITS
        && !separator.is_empty()
        && rest.chunks(separator.len() + THOUSANDS_DIGITS).all(is_thousand)
    {
        return Some(value(text));
    }
    let written =
        rest.rsplit(|byte| !byte.is_ascii_digit()).next().filter(|exponent| !exponent.is_empty())?;
    let exponent = u32::try_from(value(written)).unwrap_or(u32::MAX);
    match &rest[..rest.len() - written.len()] {
        b"^" | b"**" => Some(value(first).saturating_pow(exponent)),
        // Spreadsheets write `1.50E+06`.
        [fraction @ .., b'e' | b'E'] | [fraction @ .., b'e' | b'E', b'+'] => {
            let decimals = if fraction.is_empty() { fraction } else { fraction.strip_prefix(b".")? };
            let zeros = exponent.checked_sub(u32::try_from(decimals.len()).ok()?)?;
            (leading_digits(decimals) == decimals.len()).then(|| {
                value(&text[..first.len() + fraction.len()]).saturating_mul(10_u64.saturating_pow(zeros))
            })
        }
        _ => None,
    }
}
