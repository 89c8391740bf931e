//! Joins the integer part of a claimed closed form where a file has it in groups or on several lines, as `bc` prints it.
//!
//! Only the first look-ahead is examined. The text keeps its length, and each point keeps its line.

use super::{characters::THOUSANDS_DIGITS, label::is_joined};

const MINUS_SIGNS: [&str; 4] = ["-", "−", "–", "&minus;"];
const SEPARATORS: [&str; 12] =
    [" ", "\t", ",", "_", "'", "\"", "\\", "\r", "\n", "\u{a0}", "\u{2009}", "\u{202f}"];
/// One in so many digits may differ from the constant's. The verdict then names the mistake.
const DIGITS_PER_MISTAKE: usize = 10;
/// So many decimals must be the constant's, as far as the first group has them.
const DECIMALS: usize = 3;

/// Rewrites each number that has this integer part and these first decimals.
pub(super) fn join(text: &mut [u8], integer: &[u8], decimals: &[u8]) {
    let points: Vec<usize> = memchr::memchr_iter(b'.', text).collect();
    for point in points {
        let written = text[point + 1..].iter().take(DECIMALS).take_while(|byte| byte.is_ascii_digit());
        let has_decimals = written.zip(decimals).all(|(found, right)| found == right);
        if (has_decimals || integer.len() >= DIGITS_PER_MISTAKE)
            && let Some(start) = start_of(&text[..point], integer)
        {
            gather(&mut text[..point], start);
        }
    }
}

fn without_any<'t>(text: &'t [u8], ends: &[&str]) -> Option<&'t [u8]> {
    ends.iter().find_map(|end| text.strip_suffix(end.as_bytes()))
}

/// Splits off the separators at the end of a text.
fn split_gap(text: &[u8]) -> (&[u8], &[u8]) {
    let mut before = text;
    while let Some(shorter) = without_any(before, &SEPARATORS) {
        before = shorter;
    }
    text.split_at(before.len())
}

fn ends_line(gap: &[u8]) -> bool {
    memchr::memchr2(b'\r', b'\n', gap).is_some()
}

/// Returns the offset of the first digit, if `text` ends with the integer.
fn start_of(mut text: &[u8], integer: &[u8]) -> Option<usize> {
    let mut mistakes = 0;
    let mut first_gap: &[u8] = b"";
    let mut first_group_digits = integer.len();
    for (behind, right) in integer.iter().rev().enumerate() {
        let (before, gap) = split_gap(text);
        if !gap.is_empty() {
            first_gap = gap;
            first_group_digits = integer.len() - behind;
            // A few digits before a gap may be an index or a count that fits by chance.
            let marks_thousands = behind.is_multiple_of(THOUSANDS_DIGITS) && !ends_line(gap);
            if behind > 0 && first_group_digits <= THOUSANDS_DIGITS && !marks_thousands {
                return None;
            }
        }
        let (found, before) = before.split_last().filter(|(found, _)| found.is_ascii_digit())?;
        mistakes += usize::from(found != right);
        text = before;
    }
    let is_in_word = text.last().is_some_and(|byte| byte.is_ascii_alphanumeric() || *byte == b'.');
    let (before, gap) = split_gap(text);
    let earlier_digits = before.iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
    let has_more_groups =
        gap == first_gap && earlier_digits >= if ends_line(gap) { first_group_digits } else { 1 };
    (!is_in_word && !has_more_groups && mistakes <= integer.len() / DIGITS_PER_MISTAKE).then_some(text.len())
}

/// Moves the digits from `start` on, and their sign, to the end of `text`. Line ends and blanks take their place.
fn gather(text: &mut [u8], start: usize) {
    let sign_start =
        without_any(&text[..start], &MINUS_SIGNS).filter(|before| !is_joined(before)).map(<[u8]>::len);
    let number = &mut text[sign_start.unwrap_or(start)..];
    let mut joined: Vec<u8> = number.iter().copied().filter(|byte| b"\r\n".contains(byte)).collect();
    joined.extend(sign_start.map(|_| b'-'));
    joined.extend(number.iter().filter(|byte| byte.is_ascii_digit()));
    let (blanks, rest) = number.split_at_mut(number.len() - joined.len());
    blanks.fill(b' ');
    rest.copy_from_slice(&joined);
}
