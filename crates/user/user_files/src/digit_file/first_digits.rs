//! Finds the first digits of a known constant where other numbers precede them or signs separate them, as in a log or a
//! typeset table.

use job::claims::Radix;

use super::{
    characters::{GROUP_DIGITS_MIN, leading_digits},
    gap::TextGap,
    groups::{DigitGroup, group_from_end},
    likeness::{Likeness, PREFIX_DIGITS, Recognition, known_digits},
};

/// How much text is examined.
pub(super) const SAMPLE_BYTES: usize = 1024;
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

fn sample(text: &[u8], radix: Radix) -> impl Iterator<Item = DigitGroup<'_>> + Clone {
    DigitGroup::all(&text[..text.len().min(SAMPLE_BYTES)], radix)
}

/// Collects the first digits of a number, until they suffice or cannot be those of a known constant.
#[derive(Clone, Copy)]
struct Gathering<'a> {
    integer: Option<&'a [u8]>,
    radix: Radix,
    likeness: &'a Likeness,
    digits: [u8; GATHERED_DIGITS],
    count: usize,
}

impl Gathering<'_> {
    /// Whether the digits are decimal, and no integer part can shift them.
    fn is_bare(&self) -> bool {
        self.integer.is_none() && self.radix == Radix::Decimal
    }

    /// Appends a group. Returns whether more digits could change the result.
    fn push(&mut self, mut group: &[u8]) -> bool {
        let is_bare = self.is_bare();
        let wanted = if is_bare { known_digits(self.radix) } else { GATHERED_DIGITS };
        while let [digit, rest @ ..] = group {
            self.digits[self.count] = digit.to_ascii_lowercase();
            self.count += 1;
            let is_unknown =
                is_bare && self.count == PREFIX_DIGITS && !self.likeness.may_recognise(&self.digits);
            if is_unknown || self.count == wanted {
                return false;
            }
            group = rest;
        }
        true
    }

    fn finish(&self) -> Option<Recognition> {
        (self.count >= GATHERED_DIGITS_MIN)
            .then(|| self.likeness.recognise(self.integer, &self.digits[..self.count], self.radix))?
    }

    fn finish_with<'t>(mut self, mut groups: impl Iterator<Item = &'t [u8]>) -> Option<Recognition> {
        while groups.next().is_some_and(|group| self.push(group)) {}
        self.finish()
    }

    /// Takes all groups up to a word, or else leaves out the short numbers that follow the first line.
    fn in_rows(mut self, text: &[u8]) -> Option<Recognition> {
        let is_joined = |group: &DigitGroup<'_>| match group.gap_before() {
            TextGap([] | [b' ' | b',' | b'\n']) => true,
            gap => !gap.has_letters() && !gap.has_any(b".?"),
        };
        let mut groups = sample(text, self.radix);
        while self.count < LINE_DIGITS_MIN {
            if !self.push(groups.next().filter(is_joined)?.digits()) {
                return self.finish();
            }
        }
        if self.is_bare() && !self.likeness.may_recognise_with_more(&self.digits[..self.count]) {
            return None;
        }
        self.finish_with(groups.clone().take_while(is_joined).map(DigitGroup::digits)).or_else(|| {
            self.finish_with(groups.map(DigitGroup::digits).filter(|group| group.len() >= GROUP_DIGITS_MIN))
        })
    }

    /// If `text` starts with a few digits in a line of a log, takes the groups that have their place in each line.
    fn in_column(mut self, text: &[u8]) -> Option<Recognition> {
        let radix = self.radix;
        let first = sample(text, radix).next().filter(|first| first.width() < LINE_DIGITS_MIN)?;
        if !self.push(first.digits()) {
            return None;
        }
        let text = &text[..text.len().min(SAMPLE_BYTES)];
        let mut line_ends = memchr::memchr_iter(b'\n', text);
        let mut line_start = line_ends.next()? + 1;
        let mut later_groups = None;
        self.finish_with(line_ends.chain([text.len()]).map_while(|line_end| {
            let line = &text[line_start..line_end];
            line_start = line_end + 1;
            if first.width() < GROUP_DIGITS_MIN && !TextGap(line).has_letters() {
                return None;
            }
            let later_groups = *later_groups.get_or_insert_with(|| first.later_in_line().count());
            group_from_end(line, later_groups, radix).filter(|group| group.len() == first.width())
        }))
    }
}

/// Recognises the digits at the start of `text`, in rows or else in a narrow column.
pub(super) fn recognise(
    integer: Option<&[u8]>,
    text: &[u8],
    radix: Radix,
    likeness: &Likeness,
) -> Option<Recognition> {
    let gathering = Gathering { integer, radix, likeness, digits: [0; GATHERED_DIGITS], count: 0 };
    gathering.in_rows(text).or_else(|| gathering.in_column(text))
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
    let is_right = || {
        recognise(Some(written), &text[start..], Radix::Decimal, likeness)
            .is_some_and(|it| it.has_integer_part)
    };
    if start == 0 || written.is_empty() {
        return false;
    }
    let gap = TextGap(&text[written.len()..start]);
    let has_point = rest.starts_with(b"{")
        || matches!(rest.trim_ascii_start(), [b'.' | b',', after, ..] if !after.is_ascii_digit());
    // The decimals of 0.000… or 9.999… also look as if they began with the integer part.
    if likeness.is_form_claimed() && has_point && is_right() {
        return false;
    }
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
    recognised.has_integer_part || is_line_number || !(has_point || is_adjacent || is_right())
}
