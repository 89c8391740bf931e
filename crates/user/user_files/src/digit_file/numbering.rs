//! Splits a line into its digits and the number beside them: a count, an offset or a place.

use std::ops::Range;

use super::characters::{THOUSANDS_DIGITS, groups, leading_digits, separator_bytes, trim_end, trim_start};

/// The characters that set a number apart more clearly than a blank, a tab or a comma does.
pub(super) const MARKS: &[u8] = b":;|()[]\"";
/// A number with its separators and padding is at most this long.
const NUMBER_BYTES_MAX: usize = 32;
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

    pub(super) fn split(self, line: &[u8]) -> Option<NumberedLine> {
        let end = trim_end(line, MARKS).len();
        let start = end - trim_start(&line[..end], MARKS).len();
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
            let is_mark = |byte: &u8| !byte.is_ascii_digit() && *byte != b' ' && MARKS.contains(byte);
            let mut bytes = line[start..end].iter();
            return split_at(
                start + if self.is_first { bytes.position(is_mark) } else { bytes.rposition(is_mark) }?,
            );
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

/// Parses a count, which may have a unit, as in `50 digits`. A range such as `51 to 100` stands for its end.
pub(super) fn number(text: &[u8]) -> Option<u64> {
    plain_number(text).or_else(|| {
        let text = str::from_utf8(text).ok().filter(|text| text.len() <= NUMBER_BYTES_MAX)?;
        let value = |text: &str| plain_number(text.trim().as_bytes());
        let text = UNITS.iter().find_map(|unit| text.strip_suffix(unit)).unwrap_or(text);
        match ["to", "-", "–", ".."].iter().find_map(|dash| text.split_once(dash)) {
            Some((first, last)) => {
                value(last).filter(|last| value(first).is_some_and(|first| first <= *last))
            }
            None => value(text),
        }
    })
}

/// Parses `1000000`, `1,000,000` (also with blanks, points, apostrophes or underscores), `10^6` or `1e6`.
fn plain_number(text: &[u8]) -> Option<u64> {
    let value = |digits: &[u8]| {
        let digits = digits.iter().filter(|byte| byte.is_ascii_digit());
        digits.fold(0_u64, |value, digit| value.saturating_mul(10).saturating_add((digit - b'0').into()))
    };
    let (first, rest) = text.split_at(leading_digits(text));
    if first.is_empty() || text.len() > NUMBER_BYTES_MAX {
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
    let written = groups(rest).last().filter(|exponent| rest.ends_with(exponent))?;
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
