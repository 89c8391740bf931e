//! Tells digits, separators and text apart. Lines stay bytes, so a header may have any encoding.

use job::claims::Radix;

/// A run of this many digits is no date, count or other number in a sentence.
pub(super) const LONG_RUN_DIGITS: usize = 20;
/// The characters of which the marks of comments consist.
pub(super) const COMMENT_MARKS: &[u8] = b"/#*-%;!";
/// Lines of decimals are written in groups of at least this many digits.
pub(super) const GROUP_DIGITS_MIN: usize = 5;
/// The digits between two separators of thousands.
pub(super) const THOUSANDS_DIGITS: usize = 3;
/// Hexadecimal digits have a letter for at most this many digits. Fewer letters are slips.
pub(super) const DIGITS_PER_LETTER_MAX: usize = 8;
/// The longest character of UTF-8.
pub(super) const CHARACTER_BYTES_MAX: usize = 4;
/// A line of digits has at least this many for each stray character.
const DIGITS_PER_STRAY_MIN: usize = 5;
/// The comma of a list of literals follows a group within this many bytes, as in `ULL,`.
const LITERAL_SUFFIX_BYTES_MAX: usize = 4;

/// Returns the length of the blank or comma at the start of `text`, or 0.
#[inline]
pub(super) fn separator_bytes(text: &[u8]) -> usize {
    match text {
        // With form feed, the end-of-file mark of DOS, and the no-break space of Latin-1.
        [b' ' | b'\t' | b',' | 0x0c | 0x1a | 0xa0, ..] => 1,
        // With the soft hyphen, and the thin spaces of TeX.
        [0xc2, 0xa0 | 0xad, ..] | [b'\\', b',' | b';', ..] => 2,
        // The spaces and invisible marks of Unicode, and the byte order mark that joined files leave.
        [0xe2, 0x80, 0x80..=0x8f | 0xa8..=0xaf, ..]
        | [0xe2, 0x81, 0x9f..=0xa9, ..]
        | [0xe3, 0x80, 0x80, ..]
        | [0xef, 0xbb, 0xbf, ..] => 3,
        _ => 0,
    }
}

/// Faster than `contains` for a few bytes.
pub(super) const fn is_among(byte: u8, mut bytes: &[u8]) -> bool {
    while let [first, rest @ ..] = bytes {
        if *first == byte {
            return true;
        }
        bytes = rest;
    }
    false
}

/// Removes separators and the bytes in `also` from the start.
pub(super) fn trim_start<'a>(mut text: &'a [u8], also: &[u8]) -> &'a [u8] {
    while let [first, rest @ ..] = text
        && !first.is_ascii_digit()
    {
        match separator_bytes(text) {
            0 if !is_among(*first, also) => break,
            0 | 1 => text = rest,
            bytes => text = &text[bytes..],
        }
    }
    text
}

/// Removes separators and the bytes in `also` from the end.
pub(super) fn trim_end<'a>(mut text: &'a [u8], also: &[u8]) -> &'a [u8] {
    while let [rest @ .., last] = text
        && !last.is_ascii_digit()
    {
        text = match text {
            [rest @ .., first, second, _] if separator_bytes(&[*first, *second, *last]) == 3 => rest,
            [rest @ .., first, _] if separator_bytes(&[*first, *last]) == 2 => rest,
            _ if separator_bytes(&[*last]) == 1 || is_among(*last, also) => rest,
            _ => break,
        };
    }
    text
}

/// Removes the indentation, an opening quote, and the `>` or `&` with which Mathematica or Fortran continues a
/// number.
pub(super) fn unindented(line: &[u8]) -> &[u8] {
    trim_start(line, b"\">&")
}

/// Removes a comment, a backslash or `&`, a closing quote and an ellipsis from the end of a line.
pub(super) fn without_ending(line: &[u8]) -> &[u8] {
    let line = trim_end(&line[..memchr::memchr(b'#', line).unwrap_or(line.len())], b"\\\"&");
    let ellipsis = [&b"..."[..], "…".as_bytes(), b"\x85"].into_iter().find_map(|end| line.strip_suffix(end));
    ellipsis.map_or(line, |line| trim_end(line, b"."))
}

/// Like [`separator_bytes`], with the `_` and `'` by which programming languages group digits.
#[inline]
pub(super) fn group_separator_bytes(text: &[u8]) -> usize {
    if matches!(text, [b' ', ..] | [b'_' | b'\'', b'0'..=b'9', ..]) { 1 } else { separator_bytes(text) }
}

/// Appends the digits at the start of `text` to `digits`, skipping separators. Returns the rest of the text.
pub(super) fn take_digits<'a>(mut text: &'a [u8], digits: &mut Vec<u8>) -> &'a [u8] {
    loop {
        let (group, rest) = text.split_at(leading_digits(text));
        digits.extend_from_slice(group);
        text = rest;
        match group_separator_bytes(text) {
            0 => return text,
            bytes => text = &text[bytes..],
        }
    }
}

/// Like [`take_digits`], in any radix. Letters are appended in lower case.
pub(super) fn take_digits_in<'a>(radix: Radix, text: &'a [u8], digits: &mut Vec<u8>) -> &'a [u8] {
    match radix {
        Radix::Decimal => take_digits(text, digits),
        Radix::Binary => {
            let end = text.iter().position(|byte| (b'2'..=b'9').contains(byte)).unwrap_or(text.len());
            &text[end - take_digits(&text[..end], digits).len()..]
        }
        Radix::Hexadecimal => {
            let take = |group: &[u8]| {
                digits.extend(group.iter().map(u8::to_ascii_lowercase));
                true
            };
            hexadecimal_groups(text, take)
        }
    }
}

/// Shows each group of hexadecimal digits at the start of `text` to `visit`, without a prefix `0x`. A word that only
/// begins like a group is none. Stops when `visit` returns false. Returns the rest of the text.
pub(super) fn hexadecimal_groups(text: &[u8], mut visit: impl FnMut(&[u8]) -> bool) -> &[u8] {
    let mut word = trim_start(text, b"");
    loop {
        let number = if let [b'0', b'x' | b'X', number @ ..] = word { number } else { word };
        let mut rest = number;
        while let [b'0'..=b'9' | b'a'..=b'f' | b'A'..=b'F', after @ ..] = rest {
            rest = after;
        }
        let group = &number[..number.len() - rest.len()];
        let is_word = matches!(rest, [b'a'..=b'z' | b'A'..=b'Z' | b':', ..]) && count_digits(group) == 0;
        if rest.len() == number.len() || is_word {
            return word;
        }
        if !visit(group) {
            return rest;
        }
        let is_literal = || {
            number.len() < word.len() || rest.iter().take(LITERAL_SUFFIX_BYTES_MAX).any(|byte| *byte == b',')
        };
        word = match trim_start(rest, b"") {
            suffix @ [b'u' | b'U' | b'l' | b'L', ..] if is_literal() => trim_start(suffix, b"uUlL"),
            next => next,
        };
    }
}

/// Returns the line with a decimal digit for each letter of its hexadecimal groups, so that the rules for lines of
/// decimals apply to it.
pub(super) fn as_decimals(line: &[u8]) -> Vec<u8> {
    let mut masked = line.to_vec();
    for word in masked.split_mut(|byte| !byte.is_ascii_alphanumeric()) {
        if word.iter().all(u8::is_ascii_hexdigit) {
            word.iter_mut().filter(|byte| byte.is_ascii_alphabetic()).for_each(|letter| *letter = b'1');
        }
    }
    masked
}

/// Whether a text has a digit of any script.
pub(super) fn has_digit(text: &[u8]) -> bool {
    text.iter().any(u8::is_ascii_digit)
        || !text.is_ascii() && text.utf8_chunks().any(|chunk| chunk.valid().contains(char::is_numeric))
}

/// Whether a text has digits that could be a part of a constant: many in whole groups, and not in a checksum, a
/// measurement or the time in a log.
pub(super) fn has_long_number(text: &[u8]) -> bool {
    const DIGITS_MIN: usize = 10;
    let words = text.split(|byte| !byte.is_ascii_alphanumeric() && *byte != b'.');
    let whole = words.filter(|word| word.len() >= GROUP_DIGITS_MIN && leading_digits(word) == word.len());
    let is_unix_time =
        |word: &&[u8]| matches!(word, [b'1', b'4'..=b'9', ..]) && matches!(word.len(), 10 | 13);
    let has_text = text.iter().any(|byte| !byte.is_ascii_digit());
    let whole = whole.filter(|word| !(has_text && is_unix_time(word)));
    let (count, digits) = whole.fold((0, 0), |(count, digits), group| (count + 1, digits + group.len()));
    // Two short groups may be a range.
    digits >= if count == 2 { LONG_RUN_DIGITS } else { DIGITS_MIN }
        || groups(text).any(|group| group.len() >= LONG_RUN_DIGITS)
}

/// Returns the length of a group of digits that fills a *cell*: a comma or a tab follows, and then a short number,
/// which is another value.
pub(super) fn cell_bytes(text: &[u8]) -> Option<usize> {
    const CELL_DIGITS_MIN: usize = 8;
    const GAP_BYTES_MAX: usize = 256;
    let (group, rest) = text.split_at(leading_digits(text));
    let rest = &rest[..rest.len().min(GAP_BYTES_MAX)];
    let next = leading_digits(trim_start(rest, b"\r\n"));
    let is_delimited = matches!(rest.iter().find(|byte| **byte != b' '), Some(b',' | b'\t'));
    let is_short = (1..CELL_DIGITS_MIN).contains(&next);
    (group.len() >= CELL_DIGITS_MIN && is_delimited && is_short).then_some(group.len())
}

pub(super) fn leading_digits(text: &[u8]) -> usize {
    match text {
        [b'0'..=b'9', b'0'..=b'9', b'0'..=b'9', b'0'..=b'9', ..] => leading_digits_in_blocks(text),
        [b'0'..=b'9', b'0'..=b'9', b'0'..=b'9', ..] => 3,
        [b'0'..=b'9', b'0'..=b'9', ..] => 2,
        [b'0'..=b'9', ..] => 1,
        _ => 0,
    }
}

fn leading_digits_in_blocks(text: &[u8]) -> usize {
    const ONES: u128 = u128::MAX / 255;
    let (blocks, rest) = text.as_chunks::<16>();
    for (index, block) in blocks.iter().enumerate() {
        // A digit becomes 0 to 9. Any other byte has its top bit set, or sets it when 0x76 is added. A carry only
        // disturbs the bytes after such a byte.
        let values = u128::from_le_bytes(*block) ^ (ONES * 0x30);
        let others = (values | values.wrapping_add(ONES * 0x76)) & (ONES * 0x80);
        if others != 0 {
            return 16 * index + others.trailing_zeros() as usize / 8;
        }
    }
    16 * blocks.len() + rest.iter().take_while(|byte| byte.is_ascii_digit()).count()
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
    let mut rest = line;
    let mut digits = 0;
    let mut run = 0;
    let mut others = 0;
    while let [byte, after @ ..] = rest {
        let separator = if byte.is_ascii_alphanumeric() { 0 } else { separator_bytes(rest) };
        if byte.is_ascii_digit() {
            digits += 1;
            run += 1;
            if run == LONG_RUN_DIGITS {
                return true;
            }
        } else if separator == 0 && !is_continuation(*byte) {
            others += 1;
            run = 0;
        }
        rest = if separator > 1 { &rest[separator..] } else { after };
    }
    digits > 0
        && (DIGITS_PER_STRAY_MIN * others <= digits
            || others == 1 && (digits > 1 || leading_digits(line) > 0))
}

/// Whether a line has hexadecimal digits, with more letters than a few slips would explain.
pub(super) fn looks_hexadecimal(line: &[u8]) -> bool {
    const LETTERS_MIN: usize = 2;
    const DIGITS_MIN: usize = 4;
    let value = &line[memchr::memrchr(b'=', line).map_or(0, |sign| sign + 1)..];
    if !value.iter().all(|byte| byte.is_ascii_hexdigit() || b" \t.,:x\\".contains(byte)) {
        return false;
    }
    let letters = value.iter().filter(|byte| byte.is_ascii_alphabetic()).count();
    let digits = count_digits(value);
    letters >= LETTERS_MIN && digits >= DIGITS_MIN && DIGITS_PER_LETTER_MAX * letters >= digits
}

pub(super) fn count_characters(text: &[u8]) -> u64 {
    let is_plain = text.is_ascii() || std::str::from_utf8(text).is_err();
    (if is_plain { text.len() } else { text.iter().filter(|byte| !is_continuation(**byte)).count() }) as u64
}

fn is_continuation(byte: u8) -> bool {
    byte & 0xc0 == 0x80
}

/// Returns `None` unless the text starts with a character of UTF-8.
pub(super) fn first_character(text: &[u8]) -> Option<char> {
    text[..text.len().min(CHARACTER_BYTES_MAX)].utf8_chunks().next()?.valid().chars().next()
}
