//! Tells digits, separators and text apart. Lines stay bytes, so a header may have any encoding.

/// A run of this many digits is no date, count or other number in a sentence.
pub(super) const LONG_RUN_DIGITS: usize = 20;

/// Returns the length of the blank or comma at the start of `text`, or 0.
pub(super) fn separator_bytes(text: &[u8]) -> usize {
    match text {
        // With form feed, the end-of-file mark of DOS, and the no-break space of Latin-1.
        [b' ' | b'\t' | b',' | 0x0c | 0x1a | 0xa0, ..] => 1,
        [0xc2, 0xa0, ..] => 2,
        // The spaces of Unicode, and the byte order mark that joined files leave.
        [0xe2, 0x80, 0x80..=0x8b | 0xaf, ..] | [0xef, 0xbb, 0xbf, ..] => 3,
        _ => 0,
    }
}

/// Removes separators and the bytes in `also` from the start.
pub(super) fn trim_start<'a>(mut text: &'a [u8], also: &[u8]) -> &'a [u8] {
    while let Some(first) = text.first().filter(|first| !first.is_ascii_digit()) {
        match separator_bytes(text) {
            0 if also.contains(first) => text = &text[1..],
            0 => break,
            bytes => text = &text[bytes..],
        }
    }
    text
}

/// Removes separators and the bytes in `also` from the end.
pub(super) fn trim_end<'a>(mut text: &'a [u8], also: &[u8]) -> &'a [u8] {
    while let Some(last) = text.last().filter(|last| !last.is_ascii_digit()) {
        let ends_in = |bytes: &usize| separator_bytes(&text[text.len().saturating_sub(*bytes)..]) == *bytes;
        match [3, 2, 1].into_iter().find(ends_in) {
            Some(bytes) => text = &text[..text.len() - bytes],
            None if also.contains(last) => text = &text[..text.len() - 1],
            None => break,
        }
    }
    text
}

/// Removes the indentation, an opening quote, and the `>` with which Mathematica continues a number.
pub(super) fn unindented(line: &[u8]) -> &[u8] {
    trim_start(line, b"\">")
}

/// Removes a comment, a backslash, a closing quote and an ellipsis from the end of a line.
pub(super) fn without_ending(line: &[u8]) -> &[u8] {
    let line = trim_end(&line[..memchr::memchr(b'#', line).unwrap_or(line.len())], b"\\\"");
    let ellipsis = [&b"..."[..], "…".as_bytes(), b"\x85"].into_iter().find_map(|end| line.strip_suffix(end));
    ellipsis.map_or(line, |line| trim_end(line, b"."))
}

/// Appends the digits at the start of `text` to `digits`, skipping separators. Returns the rest of the text.
pub(super) fn take_digits<'a>(mut text: &'a [u8], digits: &mut Vec<u8>) -> &'a [u8] {
    const ONES: u128 = u128::MAX / 255;
    loop {
        if let Some(block) = text.first_chunk::<16>() {
            // A digit becomes 0 to 9. Any other byte has its top bit set, or sets it when 0x76 is added. A
            // carry only disturbs the bytes after such a byte.
            let values = u128::from_le_bytes(*block) ^ (ONES * 0x30);
            let others = (values | values.wrapping_add(ONES * 0x76)) & (ONES * 0x80);
            digits.extend_from_slice(block);
            if others == 0 {
                text = &text[16..];
                continue;
            }
            let run = others.trailing_zeros() as usize / 8;
            digits.truncate(digits.len() - 16 + run);
            text = &text[run..];
        } else {
            let run = leading_digits(text);
            digits.extend_from_slice(&text[..run]);
            text = &text[run..];
        }
        match if text.first() == Some(&b' ') { 1 } else { separator_bytes(text) } {
            0 => return text,
            bytes => text = &text[bytes..],
        }
    }
}

pub(super) fn leading_digits(text: &[u8]) -> usize {
    text.iter().take_while(|byte| byte.is_ascii_digit()).count()
}

pub(super) fn count_digits(text: &[u8]) -> usize {
    text.iter().filter(|byte| byte.is_ascii_digit()).count()
}

/// Iterates over the groups of digits in a text.
pub(super) fn groups(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    text.split(|byte| !byte.is_ascii_digit()).filter(|group| !group.is_empty())
}

/// Iterates over the runs of letters in a text.
pub(super) fn words(text: &[u8]) -> impl Iterator<Item = &str> {
    let parts =
        text.utf8_chunks().flat_map(|chunk| chunk.valid().split(|other: char| !other.is_alphabetic()));
    parts.filter(|word| !word.is_empty())
}

/// Whether the text has three letters in a row.
pub(super) fn has_word(text: &[u8]) -> bool {
    words(text).any(|word| word.chars().nth(2).is_some())
}

/// Whether a line is meant to be digits, even if it has stray characters. Other lines are text.
pub(super) fn looks_like_digits(line: &[u8]) -> bool {
    let line = without_ending(unindented(line));
    let (mut rest, mut digits, mut run, mut others) = (line, 0, 0, 0);
    while let Some(byte) = rest.first() {
        let separator = separator_bytes(rest);
        if byte.is_ascii_digit() {
            (digits, run) = (digits + 1, run + 1);
            if run == LONG_RUN_DIGITS {
                return true;
            }
        } else if separator == 0 && !is_continuation(*byte) {
            (others, run) = (others + 1, 0);
        }
        rest = &rest[separator.max(1)..];
    }
    digits > 0 && (5 * others <= digits || others == 1 && (digits > 1 || leading_digits(line) > 0))
}

/// Whether a line has hexadecimal digits, with more letters than a few slips would explain.
pub(super) fn looks_hexadecimal(line: &[u8]) -> bool {
    let value = line.rsplit(|byte| *byte == b'=').next().unwrap_or(line);
    let letters = value.iter().filter(|byte| byte.is_ascii_alphabetic()).count();
    let digits = count_digits(value);
    value.iter().all(|byte| byte.is_ascii_hexdigit() || b" \t.,:x\\".contains(byte))
        && letters >= 2
        && digits >= 4
        && 8 * letters >= digits
}

pub(super) fn count_characters(text: &[u8]) -> u64 {
    let is_plain = text.is_ascii() || std::str::from_utf8(text).is_err();
    (if is_plain { text.len() } else { text.iter().filter(|byte| !is_continuation(**byte)).count() }) as u64
}

fn is_continuation(byte: u8) -> bool {
    byte & 0xc0 == 0x80
}
