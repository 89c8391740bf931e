//! Finds the first digits of a known constant where other numbers precede them or signs separate them, as in a log or a
//! typeset table.

use job::claims::Radix;

use super::{
    characters::{GROUP_DIGITS_MIN, leading_digits},
    gap::TextGap,
    groups::DigitGroup,
    likeness::{Likeness, Recognition},
};

/// How much text is examined.
const SAMPLE_BYTES: usize = 1024;
/// How many digits are gathered: those that are known of a constant, in binary too.
const GATHERED_DIGITS: usize = 48;
/// Fewer digits may be a row of a table.
const GATHERED_DIGITS_MIN: usize = 13;
/// The first line has at least this many digits.
const LINE_DIGITS_MIN: usize = 10;
/// The most numbers before the first digits.
const NUMBERS_MAX: usize = 16;
/// None of those has more digits than a time in milliseconds.
const NUMBER_DIGITS_MAX: usize = 13;
/// At most this many of those are as wide as a group of digits.
const WIDE_NUMBERS_MAX: usize = 2;

fn sample(text: &[u8], radix: Radix) -> impl Iterator<Item = DigitGroup<'_>> {
    DigitGroup::all(&text[..text.len().min(SAMPLE_BYTES)], radix)
}

/// If `text` starts with a few digits in a line of a log, returns the groups that have their place in each line.
fn column(text: &[u8], radix: Radix) -> Option<impl Iterator<Item = DigitGroup<'_>>> {
    let first = sample(text, radix).next().filter(|first| first.width() < LINE_DIGITS_MIN)?;
    let later_groups = first.onward_in_line().count() - 1;
    let lines = text[..text.len().min(SAMPLE_BYTES)].split(|byte| *byte == b'\n').skip(1);
    let below = lines.map_while(move |line| {
        let index = DigitGroup::all(line, radix).count().checked_sub(later_groups + 1)?;
        let is_in_log = first.width() >= GROUP_DIGITS_MIN || TextGap(line).has_letters();
        DigitGroup::all(line, radix).nth(index).filter(|group| is_in_log && group.width() == first.width())
    });
    Some(std::iter::once(first).chain(below))
}

/// Recognises the digits at the start of `text`: those of all groups up to a word, or else without the short numbers
/// that follow the first line, or else those of a narrow column.
pub(super) fn recognise(
    integer: Option<&[u8]>,
    text: &[u8],
    radix: Radix,
    likeness: &Likeness,
) -> Option<Recognition> {
    let recognise = |groups: &mut dyn Iterator<Item = DigitGroup<'_>>| {
        let digits: Vec<u8> =
            groups.flat_map(DigitGroup::digits).take(GATHERED_DIGITS).map(u8::to_ascii_lowercase).collect();
        (digits.len() >= GATHERED_DIGITS_MIN).then(|| likeness.recognise(integer, &digits, radix))?
    };
    let is_joined =
        |group: &DigitGroup<'_>| !group.gap_before().has_letters() && !group.gap_before().has_any(b"?.");
    recognise(&mut sample(text, radix).take_while(is_joined))
        .or_else(|| {
            let mut digits = 0;
            let mut groups = sample(text, radix)
                .map_while(|group| {
                    let is_in_first_line = digits < LINE_DIGITS_MIN;
                    digits += group.width();
                    let is_taken = is_in_first_line || group.width() >= GROUP_DIGITS_MIN;
                    (!is_in_first_line || is_joined(&group)).then_some(is_taken.then_some(group))
                })
                .flatten();
            recognise(&mut groups)
        })
        .or_else(|| recognise(&mut column(text, radix)?))
}

/// Returns the byte at which the digits of a known constant start, if only a few short numbers precede them. They start
/// before byte `end`, and not at a point.
pub(super) fn find(
    text: &[u8],
    end: usize,
    radix: Radix,
    likeness: &Likeness,
) -> Option<(usize, Recognition)> {
    let mut wide_numbers = 0;
    for group in sample(text, radix).take(NUMBERS_MAX) {
        if group.start >= end || group.gap_before().has_any(b"?") {
            break;
        }
        let is_fraction = group.gap_before().0.ends_with(b".");
        // A single digit before the decimals may be a count, and only look like a wrong integer part.
        let is_sure = |it: &Recognition| {
            !it.has_integer_part
                || group.width() > 1
                || likeness.has_integer_part(group.digits())
                    && group.next_in_line().is_none_or(|next| next.gap_before().is_plain())
        };
        if let Some(recognised) = recognise(None, &text[group.start..], radix, likeness).filter(is_sure) {
            return (!is_fraction).then_some((group.start, recognised));
        }
        wide_numbers += usize::from(group.width() >= GROUP_DIGITS_MIN);
        if group.width() > NUMBER_DIGITS_MAX && !is_fraction || wide_numbers > WIDE_NUMBERS_MAX {
            break;
        }
    }
    None
}

/// Whether the number at the start of `text` stands apart from a constant that follows it, and so is not its wrong
/// integer part. `label` precedes it in its line.
pub(super) fn is_aside(label: TextGap<'_>, text: &[u8], likeness: &Likeness) -> bool {
    let (written, rest) = text.split_at(leading_digits(&text[..text.len().min(SAMPLE_BYTES)]));
    let Some((start, recognised)) = find(text, usize::MAX, Radix::Decimal, likeness) else { return false };
    let is_right = recognise(Some(written), &text[start..], Radix::Decimal, likeness)
        .is_some_and(|it| it.has_integer_part);
    if start == 0 || written.is_empty() {
        return false;
    }
    let gap = TextGap(&text[written.len()..start]);
    let has_point = rest.starts_with(b"{")
        || matches!(rest.trim_ascii_start(), [b'.' | b',', after, ..] if !after.is_ascii_digit());
    // The next line has the next number in the same place.
    let next = sample(text, Radix::Decimal).find(|group| group.gap_before().ends_line());
    let is_separator =
        sample(&text[start..], Radix::Decimal).nth(1).is_some_and(|second| second.gap_before().0 == gap.0);
    let is_list = is_separator && leading_digits(&text[start..]) == 1;
    let is_line_number = !gap.ends_line()
        && !is_list
        && next.is_some_and(|next| {
            let value = sample(text, Radix::Decimal).next().and_then(DigitGroup::value);
            next.rest().first() == gap.0.first() && next.value() == value.and_then(|it| it.checked_add(1))
        });
    let is_adjacent = match written {
        // The first page, line or offset.
        b"0" | b"1" => {
            is_list && gap.0 != b"\t" || matches!(gap.0, b" " | b"," | b"\n" | b"\r\n") && label.0.is_empty()
        }
        [_] => gap.is_plain() && !(gap.ends_line() && label.has_letters() && !label.has_any(b"=")),
        _ => false,
    };
    recognised.has_integer_part || is_line_number || !(is_right || has_point || is_adjacent)
}
