//! Finds where the digits of a string literal go on.
//!
//! A *joint* leads from the digits of one literal to those of the next: quotes with blanks, comments and operators
//! between them. Within a literal, a line end or its escape is a joint too. A *loose* joint has a comma or names in
//! it, as in an array or in `s += "…"`. It may also lead to another value, so it needs a long literal behind it.

use job::claims::Radix;

use super::characters::{take_digits_in, trim_start};

pub(super) const QUOTES: &[u8] = b"\"'";
/// The longest joint, and how much of the literal behind it is examined.
pub(super) const JOINT_BYTES_MAX: usize = 512;
/// What a joint between two literals may hold, besides blanks and comments.
const OPERATORS: &[u8] = b"+.&_\\<|~";
/// A joint with names must hold one of these.
const APPENDERS: [&str; 8] = ["+", ".=", "&", "<<", "append", "cat", "push", "add"];
/// The first loose joint needs a literal of this many digits, or of as many as the one before.
pub(super) const LOOSE_DIGITS_MIN: u64 = 10;

/// Returns the length of the joint at the start of `text`.
pub(super) fn joint(text: &[u8], radix: Radix, loose_digits_min: u64) -> Option<usize> {
    let mut rest = without_line_ends(text);
    let mut digits_min = 1;
    if let Some(quote) = rest.first().filter(|first| QUOTES.contains(first)) {
        let (gap, after) = gap(&rest[1..], *quote)?;
        if !gap.iter().all(|byte| byte.is_ascii_whitespace() || OPERATORS.contains(byte)) {
            let gap = String::from_utf8_lossy(&gap).to_lowercase();
            let is_list = gap.trim() == ",";
            if !is_list && !APPENDERS.iter().any(|appender| gap.contains(appender)) {
                return None;
            }
            digits_min = loose_digits_min.max(1);
        }
        rest = without_line_ends(after);
    }
    let mut digits = Vec::new();
    let after = take_digits_in(radix, rest, &mut digits);
    // A stray character after many digits is reported later. After a few, they are another value.
    let is_whole =
        matches!(after, [] | [b'\r' | b'\n' | b'\\' | b'"' | b'\'' | b'`', ..] | [b'.', b'.' | b'"', ..]);
    let is_digits = digits.len() as u64 >= if is_whole { digits_min } else { LOOSE_DIGITS_MIN };
    let is_exponent = radix != Radix::Hexadecimal
        && !digits.is_empty()
        && matches!(after, [b'e' | b'E', b'+' | b'-' | b'0'..=b'9', ..]);
    ((is_digits || is_exponent) && rest.len() < text.len()).then_some(text.len() - rest.len())
}

/// Removes blanks, line ends and their escapes from the start.
fn without_line_ends(mut text: &[u8]) -> &[u8] {
    loop {
        text = trim_start(text, b"\r\n");
        match text {
            [b'\\', b'n' | b'r' | b't' | b'\r' | b'\n', rest @ ..] => text = rest,
            _ => return text,
        }
    }
}

/// Returns the code before the next `quote` without its comments, and the text after that quote.
fn gap(text: &[u8], quote: u8) -> Option<(Vec<u8>, &[u8])> {
    let mut code = Vec::new();
    let mut rest = text;
    while text.len() - rest.len() < JOINT_BYTES_MAX {
        rest = match rest {
            [first, after @ ..] if *first == quote => return Some((code, after)),
            [b'/', b'*', after @ ..] => &after[memchr::memmem::find(after, b"*/")? + 2..],
            [b'/', b'/', ..] | [b'-', b'-', ..] | [b'#', ..] => &rest[memchr::memchr2(b'\n', b'\r', rest)?..],
            [b'0'..=b'9', ..] | [] => return None,
            [first, after @ ..] => {
                code.push(*first);
                after
            }
        };
    }
    None
}
