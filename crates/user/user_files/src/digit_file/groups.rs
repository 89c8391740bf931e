//! Finds the groups of digits in a text, and describes each with its neighbours.

use job::claims::Radix;

use super::{
    characters::{count_digits, first_character, leading_digits, trim_start},
    gap::TextGap,
};

/// How much of a line after a group is examined.
const LINE_BYTES_MAX: usize = 2048;

/// Digits with nothing between them.
#[derive(Clone, Copy)]
pub(super) struct DigitGroup<'t> {
    text: &'t [u8],
    radix: Radix,
    /// The end of the group before this one, or 0.
    previous_end: usize,
    pub(super) start: usize,
    pub(super) end: usize,
}

/// Counts the digits at the start of `text`. In binary these are all decimal ones, so that a count stays whole.
pub(super) fn width_at(text: &[u8], radix: Radix) -> usize {
    if radix == Radix::Hexadecimal {
        return text.iter().take_while(|byte| byte.is_ascii_hexdigit()).count();
    }
    leading_digits(text)
}

impl<'t> DigitGroup<'t> {
    pub(super) fn all(text: &'t [u8], radix: Radix) -> impl Iterator<Item = Self> {
        let mut from = 0;
        std::iter::from_fn(move || Self::find(text, from, radix).inspect(|group| from = group.end))
    }

    fn find(text: &'t [u8], previous_end: usize, radix: Radix) -> Option<Self> {
        let is_hexadecimal = radix == Radix::Hexadecimal;
        let is_digit = |byte: &u8| byte.is_ascii_digit() || is_hexadecimal && byte.is_ascii_hexdigit();
        let mut end = previous_end;
        loop {
            let start = end + text[end..].iter().position(is_digit)?;
            end = start + width_at(&text[start..], radix);
            let group = Self { text, radix, previous_end, start, end };
            let is_entity = matches!(text[..start], [.., b'&', b'#'] | [.., b'&', b'#', b'x']);
            let is_word = || {
                let is_followed = group
                    .rest()
                    .first()
                    .is_some_and(|next| next.is_ascii_alphabetic() && !b"UL".contains(next));
                start > 0 && (group.follows_letter() || is_followed) && count_digits(group.digits()) == 0
            };
            if !(is_entity
                || is_hexadecimal && (matches!(text[start..], [b'0', b'x' | b'X', ..]) || is_word()))
            {
                return Some(group);
            }
        }
    }

    pub(super) fn digits(self) -> &'t [u8] {
        &self.text[self.start..self.end]
    }

    pub(super) const fn width(self) -> usize {
        self.end - self.start
    }

    pub(super) fn value(self) -> Option<u64> {
        str::from_utf8(self.digits()).ok()?.parse().ok()
    }

    /// All text before the group, with any other groups.
    pub(super) fn gap(self) -> TextGap<'t> {
        TextGap(&self.text[..self.start])
    }

    /// The text between the previous group and this one.
    pub(super) fn gap_before(self) -> TextGap<'t> {
        TextGap(&self.text[self.previous_end..self.start])
    }

    pub(super) const fn is_first(self) -> bool {
        self.previous_end == 0
    }

    /// The text after the group.
    pub(super) fn rest(self) -> &'t [u8] {
        &self.text[self.end..]
    }

    pub(super) fn rest_of_line(self) -> TextGap<'t> {
        TextGap(&self.rest()[..self.rest().len().min(LINE_BYTES_MAX)]).first_line()
    }

    /// This group and the next ones in its line.
    pub(super) fn onward_in_line(self) -> impl Iterator<Item = Self> {
        let line = &self.text[..self.end + self.rest_of_line().0.len()];
        std::iter::successors(Some(self), move |group| {
            Self::find(line, group.end, self.radix).map(|next| Self { text: self.text, ..next })
        })
    }

    pub(super) fn next_in_line(self) -> Option<Self> {
        self.onward_in_line().nth(1)
    }

    /// Whether only blanks and digits follow in the line.
    pub(super) fn has_bare_line(self) -> bool {
        self.rest_of_line().0.iter().all(|byte| *byte == b' ' || byte.is_ascii_digit())
    }

    pub(super) fn is_alone_in_line(self) -> bool {
        self.gap_before().ends_line() && self.next_in_line().is_none()
    }

    /// Whether the group's line ends like the one in which the text starts.
    pub(super) fn ends_like_line_above(self) -> bool {
        let ending = self.gap().first_line().shape();
        self.onward_in_line().any(|group| group.rest_of_line().shape() == ending)
    }

    /// Counts the digits of the *row* that starts here: groups of this width in one line, and a shorter last one.
    pub(super) fn row_digits(self) -> usize {
        let mut digits = self.width();
        let mut separator = None;
        for group in self.onward_in_line().skip(1) {
            let shape = group.gap_before().shape();
            if group.width() != self.width() {
                let is_last = group.width() < self.width() && separator == Some(shape);
                return digits + if is_last { group.width() } else { 0 };
            }
            separator = Some(shape);
            digits += group.width();
        }
        digits
    }

    /// Whether the group ends a name or is part of a checksum.
    pub(super) fn follows_letter(self) -> bool {
        let before = self.gap().0;
        let letters = before.iter().rev().take_while(|byte| byte.is_ascii_alphabetic()).take(16).count();
        let is_prefix = self.radix == Radix::Hexadecimal && matches!(before, [.., b'0', b'x' | b'X']);
        letters > 0 && !is_prefix && !before[..before.len() - letters].ends_with(b"\\")
    }

    /// Whether a word follows, as in `5 seconds` or `1. Thanks`.
    pub(super) fn precedes_word(self) -> bool {
        let line = self.rest_of_line().0;
        let rest = trim_start(line, b".):");
        let is_group =
            self.next_in_line().is_some_and(|next| next.start == self.end + line.len() - rest.len());
        let is_suffix = rest.len() == line.len() && TextGap(rest).slip_bytes().is_some() && rest[0] != b's';
        first_character(rest).is_some_and(char::is_alphabetic) && !is_group && !is_suffix
    }
}
