//! Joins the integer part of a claimed closed form where a file has it in groups or on several lines, as `bc` prints it.
//!
//! Only the first look-ahead is examined. The text keeps its length, and each point keeps its line.

use super::label::without_minus;

const MINUS_SIGNS: [&str; 4] = ["-", "−", "–", "&minus;"];
const SEPARATORS: [&str; 11] = [" ", "\t", ",", "_", "'", "\\", "\r", "\n", "\u{a0}", "\u{2009}", "\u{202f}"];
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

/// Returns the offset of the first digit, if `text` ends with the integer.
fn start_of(mut text: &[u8], integer: &[u8]) -> Option<usize> {
    let mut mistakes = 0;
    for right in integer.iter().rev() {
        while let Some(before) = without_any(text, &SEPARATORS) {
            text = before;
        }
        let (found, before) = text.split_last().filter(|(found, _)| found.is_ascii_digit())?;
        mistakes += usize::from(found != right);
        text = before;
    }
    let is_in_word = text.last().is_some_and(|byte| byte.is_ascii_alphanumeric() || *byte == b'.');
    let has_more_groups = matches!(text, [.., b'0'..=b'9', b',' | b'_' | b'\'' | b' ']);
    (!is_in_word && !has_more_groups && mistakes <= integer.len() / DIGITS_PER_MISTAKE).then_some(text.len())
}

/// Moves the digits from `start` on, and their sign, to the end of `text`. Line ends and blanks take their place.
fn gather(text: &mut [u8], start: usize) {
    let sign_start = without_any(&text[..start], &MINUS_SIGNS).map(<[u8]>::len);
    let is_hyphen = text[..start].ends_with(b"-") && without_minus(&text[..start]).len() == start;
    let sign_start = sign_start.filter(|_| !is_hyphen);
    let number = &mut text[sign_start.unwrap_or(start)..];
    let mut joined: Vec<u8> = number.iter().copied().filter(|byte| b"\r\n".contains(byte)).collect();
    joined.extend(sign_start.map(|_| b'-'));
    joined.extend(number.iter().filter(|byte| byte.is_ascii_digit()));
    let (blanks, rest) = number.split_at_mut(number.len() - joined.len());
    blanks.fill(b' ');
    rest.copy_from_slice(&joined);
}
