//! Finds where a number begins within any text: prose, code, markup or the output of other software.
//!
//! A number with a point opens if it is recognised, or long and near the claimed constant, or very long, or short and
//! near it but alone on its line. Digits without a point open only if they are recognised, or binary.

use job::claims::Radix;

use super::{
    characters::{
        COMMENT_MARKS, DIGITS_PER_LETTER_MAX, GROUP_DIGITS_MIN, LONG_RUN_DIGITS, THOUSANDS_DIGITS,
        cell_bytes, count_digits, groups, has_word, leading_digits, looks_like_digits, trim_end, trim_start,
        unindented, words,
    },
    closing::NumberSuffix,
    first_digits,
    gap::TextGap,
    groups::DigitGroup,
    joint::joint,
    label::without_minus,
    likeness::{Likeness, NumberLead, Recognition, SAMPLE_DIGITS},
    lines::DigitLine,
    sample::DigitSample,
};

/// A shorter number opens only if it is alone on its line.
const SENTENCE_DECIMALS_MIN: usize = 10;
/// The longest integer part of a named constant: that of the largest root in binary.
const INTEGER_DIGITS_MAX: usize = 17;
/// How much text after a point is examined.
const SAMPLE_BYTES: usize = 1024;
/// How much text before a number is examined.
pub(super) const LABEL_BYTES: usize = 200;
/// No text beyond this distance decides whether a number opens: a sample may start at the end of another sample.
pub(super) const REACH_BYTES: usize = SAMPLE_BYTES + 2 * first_digits::SAMPLE_BYTES;
/// The longest integer part of a number that opens without being recognised.
const UNKNOWN_INTEGER_DIGITS_MAX: usize = 8;
/// Fewer digits show no radix.
const RADIX_DIGITS_MIN: usize = 8;
/// Digits that are not recognised are binary if they have this many zeros and as many ones.
const EACH_BIT_MIN: usize = 12;
/// Digits that are not recognised are hexadecimal only if they have this many letters.
const HEXADECIMAL_LETTERS_MIN: usize = 4;

#[derive(Clone)]
pub(super) struct NumberOpening {
    /// The byte of the line at which the number begins.
    pub(super) begins: usize,
    /// The byte at which reading starts, which is after the point if there is one.
    pub(super) at: usize,
    pub(super) lead: NumberLead,
    pub(super) radix: Radix,
    pub(super) recognised: Option<Recognition>,
    /// Whether it is recognised, or near the claimed constant.
    pub(super) is_known: bool,
    /// The number of digits, counted up to [`SAMPLE_DIGITS`].
    pub(super) digits: usize,
}

impl NumberOpening {
    const fn known(begins: usize, at: usize, lead: NumberLead, recognised: Recognition) -> Self {
        Self {
            begins,
            at,
            lead,
            radix: Radix::Decimal,
            recognised: Some(recognised),
            is_known: true,
            digits: LONG_RUN_DIGITS,
        }
    }
}

/// Which digits without a point may open a number.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum BareDigits {
    None,
    /// All but plain decimals without a label. Those may be a row, or follow a damaged line, so `start.rs` decides.
    Distinct,
    All,
}

/// Finds the first opening in a line, from byte `from` on.
pub(super) fn find(
    line: &DigitLine<'_>,
    from: usize,
    likeness: &Likeness,
    bare: BareDigits,
) -> Option<NumberOpening> {
    if likeness.is_blind() {
        return None;
    }
    let text = line.text;
    if bare == BareDigits::None && memchr::memchr2(b'.', b',', &text[from..]).is_none() {
        return None;
    }
    let next = |from| next_word(text, from, likeness.knows_values());
    let mut starts = std::iter::successors(next(from), |begins| next(begins + 1));
    starts.find_map(|begins| {
        let label = &text[begins.saturating_sub(LABEL_BYTES)..begins];
        // Before the bare digits of a named constant, a minus is a dash.
        let is_dashed = label.ends_with(b"-") && !label.ends_with(b"--") && !likeness.is_form_claimed();
        let bare = if is_dashed { BareDigits::None } else { bare };
        let label = if likeness.is_form_claimed() { without_minus(label) } else { label };
        OpeningSearch { text: line.onward, label, begins, likeness }.opening(bare)
    })
}

/// Returns the number that opens at the start of `text`, whatever precedes it.
pub(super) fn at_start(text: &[u8], likeness: &Likeness, bare: BareDigits) -> Option<NumberOpening> {
    OpeningSearch { text, label: b"", begins: 0, likeness }.opening(bare)
}

/// What ends a header of short numbers.
#[derive(Clone)]
pub(super) enum HeaderEnd {
    Constant(NumberOpening),
    OtherDigits,
}

/// Finds the claimed constant without a point where numbers precede it, such as the time in a log. Returns `None` if the
/// search goes on in the next line.
pub(super) fn behind_numbers(line: &DigitLine<'_>, likeness: &Likeness) -> Option<HeaderEnd> {
    // A line of other digits is no header.
    const OTHER_DIGITS_MAX: usize = 24;
    let sample = &line.text[..line.text.len().min(SAMPLE_BYTES)];
    if !sample.iter().any(u8::is_ascii_digit) {
        return None;
    }
    if let Some((start, recognised)) =
        first_digits::find(line.onward, line.text.len(), Radix::Decimal, likeness)
    {
        let search = OpeningSearch { text: line.onward, label: &line.text[..start], begins: start, likeness };
        let opening = NumberOpening::known(start, start, NumberLead::Bare, recognised);
        return Some(if search.is_place() { HeaderEnd::OtherDigits } else { HeaderEnd::Constant(opening) });
    }
    (count_digits(sample) > OTHER_DIGITS_MAX && looks_like_digits(sample)).then_some(HeaderEnd::OtherDigits)
}

/// Returns the next byte at which a number could begin: not within a word or another number, and after a minus only
/// if it may have a sign.
fn next_word(text: &[u8], mut at: usize, may_have_sign: bool) -> Option<usize> {
    while at < text.len() {
        if matches!(text[at], b'0'..=b'9' | b'a'..=b'f' | b'A'..=b'F' | b'.') {
            let is_within = at > 0
                && matches!(text[at - 1], b'0'..=b'9' | b'a'..=b'z' | b'A'..=b'Z' | b'.' | b'-' | b'_');
            // An escape and the mark of a comment are no part of a word.
            if !is_within
                || may_have_sign && text[at - 1] == b'-' && without_minus(&text[..at]).len() < at
                || at > 1 && matches!([text[at - 2], text[at - 1]], [b'\\', b'n' | b't'] | [b'-', b'-'])
            {
                return Some(at);
            }
        }
        at += 1;
    }
    None
}

struct OpeningSearch<'a> {
    /// The line and what follows it.
    text: &'a [u8],
    label: &'a [u8],
    begins: usize,
    likeness: &'a Likeness,
}

impl OpeningSearch<'_> {
    fn opening(&self, bare: BareDigits) -> Option<NumberOpening> {
        if self.likeness.is_before_version_3() {
            return self.with_point().or_else(|| self.without_point(bare));
        }
        let pointed = self.with_point().or_else(|| self.with_distant_digits());
        let opening = pointed.or_else(|| self.without_point(bare))?;
        // The lines below a short unknown number, such as a duration, do not make it a long one.
        let line =
            TextGap(&self.text[opening.at..self.text.len().min(opening.at + SAMPLE_BYTES)]).first_line();
        let is_short =
            !opening.is_known && opening.radix == Radix::Decimal && count_digits(line.0) < LONG_RUN_DIGITS;
        let is_aside =
            || first_digits::is_aside(TextGap(self.label), &self.text[self.begins..], self.likeness);
        (!is_short && !self.is_place() && !is_aside()).then_some(opening)
    }

    /// Whether the number is written in thousands beside a longer group, as the place of a spot check is.
    fn is_place(&self) -> bool {
        // The length of a record often spells its constant, so a place may still name the constant.
        if !self.likeness.has_claim() {
            return false;
        }
        let text = &self.text[self.begins..self.text.len().min(self.begins + LABEL_BYTES)];
        let is_part = |byte: &&u8| byte.is_ascii_digit() || b",.".contains(byte);
        let (number, rest) = text.split_at(text.iter().take_while(is_part).count());
        let is_in_thousands = groups(number).all(|group| group.len() <= THOUSANDS_DIGITS)
            && number.iter().rev().nth(THOUSANDS_DIGITS).is_some_and(|mark| !mark.is_ascii_digit())
            && (number.contains(&b',') != number.contains(&b'.'))
            && (number.contains(&b',') || groups(number).count() > 2);
        let before =
            trim_end(self.label, b":;|\"").iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
        is_in_thousands && before.max(leading_digits(trim_start(rest, b":;|\""))) >= SENTENCE_DECIMALS_MIN
    }

    /// Opens at a point from which signs, or the number of a line, separate the decimals of a known constant.
    fn with_distant_digits(&self) -> Option<NumberOpening> {
        let rest = &self.text[self.begins..];
        let (integer, rest) = rest.split_at(leading_digits(&rest[..rest.len().min(INTEGER_DIGITS_MAX)]));
        let ([b'.', after @ ..] | [b'{', b'.' | b',', b'}', after @ ..]) = rest else { return None };
        if integer.is_empty() || !self.likeness.may_recognise_integer(integer) {
            return None;
        }
        let first = DigitGroup::all(&after[..after.len().min(SAMPLE_BYTES)], Radix::Decimal).next()?;
        if first.gap_before().first_line().has_letters() {
            return None;
        }
        let start = match first_digits::find(
            after,
            if first.start == 0 { 1 } else { usize::MAX },
            Radix::Decimal,
            self.likeness,
        )? {
            (start, decimals) if !decimals.has_integer_part => start,
            _ => return None,
        };
        let recognised =
            first_digits::recognise(Some(integer), &after[start..], Radix::Decimal, self.likeness)?;
        // A point may also end a sentence.
        let gap = TextGap(&after[..start]);
        let label = TextGap(self.label);
        let is_point = recognised.has_integer_part
            || integer.len() == 1
                && (!gap.ends_line()
                    || !label.has_letters()
                    || label.has_any(b"=:")
                    || label.shape() == gap.last_line().shape());
        let lead = NumberLead::Point(String::from_utf8_lossy(integer).into_owned());
        is_point.then(|| NumberOpening::known(self.begins, self.text.len() - after.len(), lead, recognised))
    }

    /// The byte after a prefix `0x` or `0b`.
    fn first_digit(&self) -> usize {
        let has_prefix = matches!(
            self.text[self.begins..],
            [b'0', b'x' | b'X', ..] | [b'0', b'b', b'1', b'0' | b'1' | b'.', ..]
        );
        self.begins + if has_prefix { 2 } else { 0 }
    }

    /// Returns the first radix in which the digits are recognised.
    fn recognise(&self, integer: Option<&[u8]>, samples: &DigitSamples) -> Option<(Radix, Recognition)> {
        let mut radixes = Radix::ALL.into_iter().filter(|radix| samples.may_be(*radix, integer));
        radixes.find_map(|radix| {
            Some((radix, self.likeness.recognise(integer, samples.in_radix(radix), radix)?))
        })
    }

    fn with_point(&self) -> Option<NumberOpening> {
        let first = self.first_digit();
        let rest = &self.text[first..];
        let digits_max = self.likeness.integer_digits_max(INTEGER_DIGITS_MAX);
        let (integer, rest) = rest.split_at(leading_digits(&rest[..rest.len().min(digits_max)]));
        // Markup leaves blanks before a point.
        let blanks = rest.iter().take(LABEL_BYTES).take_while(|byte| **byte == b' ').count();
        let (point @ (b'.' | b','), after) = rest[blanks..].split_first()? else { return None };
        let first_group =
            after.iter().take(SAMPLE_DIGITS).take_while(|byte| byte.is_ascii_hexdigit()).count();
        if *point == b','
            && (first_group == 1 || integer.len() > 1 && !self.likeness.has_integer_part(integer))
        {
            return None;
        }
        let samples = DigitSamples::of(after);
        let recognised = self.recognise(Some(integer), &samples);
        // The rules for digits without an opening know no sign, exponent or long integer part. So a short closed form opens here.
        let suffix = || {
            NumberSuffix::at(&after[leading_digits(after)..], Radix::Decimal, self.likeness.exponent_end())
        };
        let is_negative = without_minus(&self.text[..self.begins]).len() < self.begins;
        let is_large = integer.len() > THOUSANDS_DIGITS && self.likeness.has_near_integer_part(integer);
        let is_short_form = self.likeness.is_form_claimed()
            && first_group > 0
            && (self.label.trim_ascii().is_empty() && (is_negative || is_large || suffix().is_some())
                || is_large && self.likeness.has_integer_part(integer));
        let is_near = is_short_form || self.likeness.is_near(integer, &samples.decimal);
        let has_integer_part =
            recognised.map_or(is_near, |(_, it)| it.has_integer_part) && !integer.is_empty();
        let label = trim_end(self.label, b"\"'[");
        let is_named = label.is_empty()
            || label.ends_with(b":")
            || label.ends_with(b"=")
            || label.ends_with("≈".as_bytes());
        let is_point = match (point, first_group) {
            // A comma may also separate groups or columns, as in `3,1,4` and `10,1415926535`.
            (b',', _) => {
                has_integer_part
                    && (first_group > 1 || matches!(after, [b'\r' | b'\n', ..]) && samples.is_grouped)
            }
            // A point may also end a sentence.
            (_, 0) => recognised.is_some() && !integer.is_empty() && (has_integer_part || is_named),
            _ => true,
        };
        let radix = recognised.map_or_else(|| samples.apparent_radix(integer), |(radix, _)| radix);
        let digits = samples.in_radix(radix).len();
        let opens = recognised.is_some()
            || is_short_form
            || is_near && (digits >= SENTENCE_DECIMALS_MIN || is_named && samples.ends_line)
            || digits >= LONG_RUN_DIGITS
                && first_group >= GROUP_DIGITS_MIN
                && integer.len() <= self.likeness.integer_digits_max(UNKNOWN_INTEGER_DIGITS_MAX);
        (is_point && opens).then(|| NumberOpening {
            begins: self.begins,
            at: self.text.len() - after.len(),
            lead: NumberLead::Point(String::from_utf8_lossy(integer).into_owned()),
            radix,
            recognised: recognised.map(|(_, it)| it),
            is_known: recognised.is_some() || is_near,
            digits: (integer.len() + digits).min(SAMPLE_DIGITS),
        })
    }

    fn without_point(&self, bare: BareDigits) -> Option<NumberOpening> {
        let follows_digits = || trim_end(self.label, b"").last().is_some_and(u8::is_ascii_digit);
        if bare == BareDigits::None || follows_digits() || self.text[self.begins] == b'.' {
            return None;
        }
        let at = self.first_digit();
        let samples = DigitSamples::of(&self.text[at..]);
        let digits = samples.decimal.len();
        if digits.max(samples.in_radix(Radix::Hexadecimal).len()) < RADIX_DIGITS_MIN {
            return None;
        }
        let is_wrapped =
            matches!(self.label.last(), Some(b'"' | b'\'' | b'[' | b'{' | b'(')) && digits >= LONG_RUN_DIGITS;
        let is_distinct = bare == BareDigits::All || is_wrapped || words(self.label).next().is_some();
        let opening = |radix, recognised: Option<Recognition>| NumberOpening {
            begins: self.begins,
            at,
            lead: NumberLead::Bare,
            radix,
            recognised,
            is_known: recognised.is_some(),
            digits: samples.in_radix(radix).len(),
        };
        if !is_distinct
            && samples.in_radix(Radix::Hexadecimal).len() == digits
            && samples.apparent_radix(b"") == Radix::Decimal
        {
            let doubled = self.likeness.recognise_doubled(&samples.decimal)?;
            return Some(opening(Radix::Decimal, Some(doubled)));
        }
        match self.recognise(None, &samples) {
            Some((Radix::Decimal, it)) if !is_distinct && !it.is_doubled => None,
            Some((radix, it)) => Some(opening(radix, Some(it))),
            None => {
                let is_binary = samples.apparent_radix(b"") == Radix::Binary && !has_word(self.label);
                (is_binary && bare == BareDigits::Distinct).then(|| opening(Radix::Binary, None))
            }
        }
    }
}

/// The first digits of a text, gathered across line ends and the joints of literals.
struct DigitSamples {
    decimal: DigitSample,
    /// `None` if no letter follows the decimals.
    hexadecimal: Option<DigitSample>,
    /// Whether no word or number follows the decimals in their last line. Meaningless if the sample is full.
    ends_line: bool,
    /// Whether the first group has several digits.
    is_grouped: bool,
}

impl DigitSamples {
    fn of(text: &[u8]) -> Self {
        let text = &text[..text.len().min(SAMPLE_BYTES)];
        let (decimal, rest) = match cell_bytes(text) {
            Some(bytes) => (DigitSample::of(&text[..bytes]), &text[bytes..]),
            None => Self::gather(text, Radix::Decimal),
        };
        let may_be_hexadecimal =
            decimal.len() < SAMPLE_DIGITS && rest.first().is_some_and(u8::is_ascii_alphabetic);
        let hexadecimal = may_be_hexadecimal.then(|| Self::gather(text, Radix::Hexadecimal).0);
        let mut line = rest.iter().take_while(|byte| !matches!(byte, b'\r' | b'\n'));
        let is_grouped = leading_digits(unindented(text.trim_ascii_start())) != 1;
        Self { decimal, hexadecimal, ends_line: !line.any(u8::is_ascii_alphanumeric), is_grouped }
    }

    /// Returns the digits, and the text after the last one.
    fn gather(mut text: &[u8], radix: Radix) -> (DigitSample, &[u8]) {
        let mut digits = DigitSample::of(b"");
        let mut after_digits = text;
        while digits.count < SAMPLE_DIGITS {
            let before = digits.count;
            let rest = digits.take(text, radix);
            if matches!(rest, [b'.', b'0'..=b'9', ..]) {
                // The last group is the integer part of another number.
                let taken = &text[..text.len() - rest.len()];
                let group = taken.iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
                digits.count -= group;
                after_digits = if digits.count > before { rest } else { after_digits };
                break;
            }
            if digits.count > before || digits.count == 0 {
                after_digits = rest;
            }
            text = match rest {
                _ if digits.count >= SAMPLE_DIGITS => break,
                [b'\r', b'\n', below @ ..] | [b'\r' | b'\n', below @ ..]
                    if matches!(below, [b'0'..=b'9' | b'a'..=b'f', ..]) =>
                {
                    text = below;
                    continue;
                }
                [b'"' | b'\'', ..] => match joint(rest, radix, SENTENCE_DECIMALS_MIN as u64) {
                    Some(bytes) => &rest[bytes..],
                    None => break,
                },
                [b'\\', b'n', rest @ ..] | [b'\r' | b'\n' | b'\\' | b'>' | b'&', rest @ ..] => rest,
                _ => break,
            };
            if matches!(rest, [b'\r' | b'\n', ..]) {
                // Several blank lines have the effect of one.
                while let [b'\r' | b'\n', below @ ..] = text
                    && matches!(below, [b'\r' | b'\n', ..])
                {
                    text = below;
                }
                text = trim_start(text, COMMENT_MARKS);
            }
        }
        (digits, after_digits)
    }

    fn in_radix(&self, radix: Radix) -> &[u8] {
        self.hexadecimal.as_ref().filter(|_| radix == Radix::Hexadecimal).unwrap_or(&self.decimal)
    }

    fn may_be(&self, radix: Radix, integer: Option<&[u8]>) -> bool {
        let are_bits = |digits: &[u8]| digits.iter().all(|digit| *digit <= b'1');
        self.in_radix(radix).len() >= RADIX_DIGITS_MIN
            && match radix {
                Radix::Decimal => true,
                Radix::Hexadecimal => self.in_radix(Radix::Hexadecimal).len() > self.decimal.len(),
                // One other digit is a slip.
                Radix::Binary => integer.is_none_or(are_bits) && self.decimal.has_bits_but_one(),
            }
    }

    /// The radix that the digits show if they are not recognised.
    fn apparent_radix(&self, integer: &[u8]) -> Radix {
        let count = |digit: u8| memchr::memchr_iter(digit, &self.decimal).count();
        let letters = self
            .hexadecimal
            .as_deref()
            .unwrap_or_default()
            .iter()
            .filter(|digit| digit.is_ascii_alphabetic())
            .count();
        if self.may_be(Radix::Binary, Some(integer)) && count(b'0').min(count(b'1')) >= EACH_BIT_MIN {
            Radix::Binary
        } else if self.decimal.len() < LONG_RUN_DIGITS
            && letters >= HEXADECIMAL_LETTERS_MIN
            && DIGITS_PER_LETTER_MAX * letters >= self.in_radix(Radix::Hexadecimal).len()
        {
            Radix::Hexadecimal
        } else {
            Radix::Decimal
        }
    }
}
