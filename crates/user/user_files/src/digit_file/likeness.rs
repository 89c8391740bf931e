//! Recognises a constant by the first digits of a number, in any base and wherever its point stands.
//!
//! The digits that are known here choose what a number is compared with, and never verify it.

use std::{ops::Range, sync::LazyLock};

use job::{
    claims::{NumberForm, Radix, WantedDigits},
    digits::Constant,
};

use super::{
    closing::UNSIGNED_EXPONENT_END,
    simple_forms::named_constants,
    value::{NumberValue, signed, significant},
};

/// Digits *agree* if the equal ones are worth this many hundredths of a bit, less the cost of the others. That allows
/// one wrong digit among the known ones.
const EVIDENCE_MIN: usize = 3000;
const MISMATCH_COST: usize = 700;
/// The number of first decimals that show whether a number is *near* a constant.
const NEAR_DECIMALS: usize = 8;
/// Decimals are near a constant by their [`agreement`] only if there are this many.
const NEAR_DECIMALS_MIN: usize = 4;
/// A number with this many decimals is near a constant if its first [`NEAR_LEADING_DIGITS`] digits are equal.
const LONG_DECIMALS_MIN: usize = 10;
pub(super) const NEAR_LEADING_DIGITS: usize = 3;
/// How many digits of a number are examined.
pub(super) const SAMPLE_DIGITS: usize = 64;
/// This many first decimal digits show for most numbers that they are no known constant.
pub(super) const PREFIX_DIGITS: usize = 6;

/// Decimals 41 to 50, with which published tables of spot checks begin.
const FIRST_SPOTS: [(Constant, &[u8]); 11] = [
    (Constant::Pi, b"6939937510"),
    (Constant::E, b"4709369995"),
    (Constant::GoldenRatio, b"0917980576"),
    (Constant::Sqrt(2), b"7187537694"),
    (Constant::Ln2, b"0013436025"),
    (Constant::Ln(10), b"0148862877"),
    (Constant::Zeta3, b"8629234049"),
    (Constant::Catalan, b"4937428167"),
    (Constant::EulerGamma, b"5933593992"),
    (Constant::GammaThird, b"8937795730"),
    (Constant::GammaQuarter, b"6768288006"),
];

static KNOWN: LazyLock<Vec<KnownValue>> =
    LazyLock::new(|| named_constants().flat_map(KnownValue::all_of).collect());

/// A bit for each [`prefix_value`] that differs from that of a known value in at most one digit, as [`agree`] allows.
static KNOWN_PREFIXES: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let mut bits = vec![0; prefix_value(&[b'9'; PREFIX_DIGITS]) / 8 + 1];
    for known in KNOWN.iter().flat_map(KnownValue::decimal_beginnings) {
        for at in 0..PREFIX_DIGITS {
            let mut prefix = known.to_vec();
            for digit in b'0'..=b'9' {
                prefix[at] = digit;
                let value = prefix_value(&prefix);
                bits[value / 8] |= 1 << (value % 8);
            }
        }
    }
    bits
});

fn prefix_value(decimals: &[u8]) -> usize {
    decimals[..PREFIX_DIGITS].iter().fold(0, |value, digit| 10 * value + usize::from(digit - b'0'))
}

/// The length of the longest decimal integer part in [`KNOWN`].
static KNOWN_INTEGER_DIGITS_MAX: LazyLock<usize> =
    LazyLock::new(|| KNOWN.iter().map(|value| value.spelling(Radix::Decimal).point).max().unwrap_or(0));

static KNOWN_INDEX: LazyLock<KnownIndex> = LazyLock::new(KnownIndex::new);

/// A hash table from blocks of first digits to positions in [`KNOWN`].
///
/// The first digits form more blocks than [`agree`] allows mismatches, so digits that agree have an equal block.
struct KnownIndex(Vec<Vec<usize>>);

impl KnownIndex {
    const BUCKETS: usize = 8191;

    fn new() -> Self {
        let mut buckets = vec![Vec::new(); Self::BUCKETS];
        for (position, value) in KNOWN.iter().enumerate() {
            for radix in Radix::ALL {
                let known = value.spelling(radix);
                for digits in [&known.digits, known.fraction(), significant(&known.digits)] {
                    Self::buckets(digits, radix).for_each(|bucket| buckets[bucket].push(position));
                }
            }
        }
        buckets.iter_mut().for_each(Vec::dedup);
        Self(buckets)
    }

    fn buckets(digits: &[u8], radix: Radix) -> impl Iterator<Item = usize> {
        let blocks = mismatches_max(known_digits(radix), radix).unwrap_or(0) + 1;
        let block_digits = EVIDENCE_MIN.div_ceil(worth(radix)) / blocks;
        digits.chunks(block_digits).take(blocks).enumerate().map(|(index, block)| {
            block.iter().fold(index, |hash, digit| hash.wrapping_mul(31).wrapping_add((*digit).into()))
                % Self::BUCKETS
        })
    }

    /// Returns the first result of `test` in the order of [`KNOWN`]. Skips values with which the digits cannot agree.
    fn find<T>(&self, digits: &[u8], radix: Radix, test: impl Fn(&KnownValue) -> Option<T>) -> Option<T> {
        let first_in =
            |bucket: usize| self.0[bucket].iter().find(|position| test(&KNOWN[**position]).is_some());
        test(&KNOWN[*Self::buckets(digits, radix).filter_map(first_in).min()?])
    }
}

/// A version whose rules for reading a file are in `history/`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EarlierManifest {
    Version1,
    Version2,
    Version3,
}

/// What precedes the digits of a number.
#[derive(Clone)]
pub(super) enum NumberLead {
    /// An integer part, which may be empty, and a point.
    Point(String),
    /// Nothing. The first digits may be the integer part.
    Bare,
    /// Nothing, and this many digits are the integer part.
    Integer(usize),
}

/// How the digits of a number, as they are spelled, relate to the claimed constant.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kinship {
    Claimed,
    /// Only the first few digits are those of the claimed constant.
    Near,
    Other(Constant),
    Unknown,
    /// An exponent makes it another number than its digits show.
    Rescaled,
}

impl Kinship {
    pub(super) const fn is_like_claim(self) -> bool {
        matches!(self, Self::Claimed | Self::Near)
    }
}

/// A constant or its double, with its first digits in each of [`Radix::ALL`].
struct KnownValue {
    /// `None` for a claimed closed form.
    constant: Option<Constant>,
    is_doubled: bool,
    spellings: [KnownDigits; 3],
}

struct KnownDigits {
    /// The integer part, which may be `0`, and the first digits after the point.
    digits: Vec<u8>,
    point: usize,
    /// The first significant digits, in this base.
    value: NumberValue,
}

/// Where the point of a recognised number belongs.
#[derive(Clone, Copy)]
enum PointPlace {
    AsWritten,
    /// After so many digits, counted from the first of the integer part as written. Zeros make up for a negative count.
    After(i64),
}

/// A known value whose digits agree with those of a number.
#[derive(Clone, Copy)]
pub(super) struct Recognition {
    /// `None` for a claimed closed form.
    pub(super) constant: Option<Constant>,
    pub(super) is_doubled: bool,
    point: PointPlace,
    /// Whether the number has the value's integer part.
    pub(super) has_integer_part: bool,
}

/// Knows the claimed constant, and the others.
pub(super) struct Likeness {
    claimed: Vec<KnownValue>,
    /// Whether the claimed constant is missing from [`KNOWN`].
    is_claim_rare: bool,
    /// Whether only the first digits of the file suggest that constant.
    pub(super) is_guessed: bool,
    /// Set if the file is read for an earlier manifest.
    version: Option<EarlierManifest>,
}

impl KnownValue {
    fn all_of(constant: Constant) -> impl Iterator<Item = Self> {
        let variants = [false, true]
            .into_iter()
            .filter(move |is_doubled| !is_doubled || constant.is_also_written_doubled());
        variants.map(move |is_doubled| {
            let value = constant.approximation() * if is_doubled { 2.0 } else { 1.0 };
            Self {
                constant: Some(constant),
                is_doubled,
                spellings: Radix::ALL.map(|radix| KnownDigits::of(value, radix)),
            }
        })
    }

    /// `text` has the sign, the integer part and the first decimals of a closed form.
    fn of_form(text: &str) -> Self {
        let unsigned = text.trim_start_matches('-');
        let (integer, decimals) = unsigned.split_once('.').unwrap_or_default();
        // In another base, a short fraction looks like a wrong decimal one.
        let is_short = decimals.trim_end_matches('0').len() < decimals.len() / 2;
        let double =
            unsigned.parse().ok().filter(|double| !is_short && KnownDigits::DOUBLES.contains(double));
        let spelling = |radix| match (radix, double) {
            (Radix::Decimal, _) => {
                KnownDigits::new(text.starts_with('-'), integer.as_bytes(), decimals.as_bytes(), radix)
            }
            (_, Some(double)) => KnownDigits::of(double, radix),
            (_, None) => KnownDigits::new(false, b"", b"", radix),
        };
        Self { constant: None, is_doubled: false, spellings: Radix::ALL.map(spelling) }
    }

    /// The first digits with and without the integer part.
    fn decimal_beginnings(&self) -> [&[u8]; 2] {
        let known = self.spelling(Radix::Decimal);
        [&known.digits, known.fraction()]
    }

    fn may_begin_with(&self, decimals: &[u8]) -> bool {
        self.decimal_beginnings().iter().any(|known| differ_at_most(decimals, known, 1))
            || self.constant.is_none()
                && differ_at_most(decimals, &self.spelling(Radix::Decimal).value.digits, 1)
    }

    fn spelling(&self, radix: Radix) -> &KnownDigits {
        &self.spellings[Radix::ALL.iter().position(|other| *other == radix).unwrap_or(0)]
    }
}

impl KnownDigits {
    /// The values that [`Self::of`] takes.
    const DOUBLES: Range<f64> = 0.001..131_072.0;

    fn new(is_negative: bool, integer: &[u8], fraction: &[u8], radix: Radix) -> Self {
        let mut value = NumberValue::new(is_negative, integer, fraction, 0);
        value.digits.truncate(known_digits(radix));
        let digits = [integer, &fraction[..fraction.len().min(known_digits(radix))]].concat();
        Self { digits, point: integer.len(), value }
    }

    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "every value is from 0 to 2^17"
    )]
    fn of(value: f64, radix: Radix) -> Self {
        const FRACTION_BITS: i32 = 56;
        let mut digits = radix.write(value as u64).into_bytes();
        let point = digits.len();
        let mut fraction = (value.fract() * 2_f64.powi(FRACTION_BITS)) as u64;
        while digits.len() < known_digits(radix) {
            fraction *= u64::from(radix.base());
            digits.extend(radix.write(fraction >> FRACTION_BITS).bytes());
            fraction %= 1 << FRACTION_BITS;
        }
        Self::new(false, &digits[..point], &digits[point..], radix)
    }

    fn integer(&self) -> &[u8] {
        &self.digits[..self.point]
    }

    fn fraction(&self) -> &[u8] {
        &self.digits[self.point..]
    }
}

impl Likeness {
    pub(super) fn to(wanted: &WantedDigits) -> Self {
        let named = wanted.constant.named();
        let claimed = match named {
            Some(constant) => KnownValue::all_of(constant).collect(),
            None => wanted.first_digits.as_deref().map(KnownValue::of_form).into_iter().collect(),
        };
        let is_claim_rare = KNOWN.iter().all(|value| value.constant != named);
        Self { claimed, is_claim_rare, is_guessed: wanted.is_guessed, version: None }
    }

    pub(super) fn of_version(version: EarlierManifest, wanted: &WantedDigits) -> Self {
        Self { version: Some(version), is_guessed: false, ..Self::to(wanted) }
    }

    /// Treats all known constants alike.
    pub(super) const fn unclaimed() -> Self {
        Self { claimed: Vec::new(), is_claim_rare: false, is_guessed: false, version: None }
    }

    /// Whether nothing is recognised.
    pub(super) fn is_blind(&self) -> bool {
        self.version == Some(EarlierManifest::Version1)
    }

    pub(super) const fn is_before_version_3(&self) -> bool {
        matches!(self.version, Some(EarlierManifest::Version1 | EarlierManifest::Version2))
    }

    /// Whether signs, values and closed forms count, as they do from version 4 on.
    pub(super) const fn knows_values(&self) -> bool {
        self.version.is_none()
    }

    pub(super) fn is_form_claimed(&self) -> bool {
        self.is_claimed(None)
    }

    /// Returns `None` if no significant digit of the claimed constant is known.
    pub(super) fn claimed_value(&self) -> Option<&NumberValue> {
        Some(&self.claimed.first()?.spelling(Radix::Decimal).value).filter(|value| !value.digits.is_empty())
    }

    /// An exponent without a sign is below this.
    pub(super) fn exponent_end(&self) -> i64 {
        UNSIGNED_EXPONENT_END.max(self.claimed_value().map_or(0, |value| 2 * value.magnitude.abs()))
    }

    /// Raises a limit on the length of an integer part, so that a failed attempt at a large closed form is within it.
    pub(super) fn integer_digits_max(&self, usual: usize) -> usize {
        if self.is_form_claimed() { usual.max(2 * self.beginning().0.len()) } else { usual }
    }

    pub(super) const fn has_claim(&self) -> bool {
        !self.claimed.is_empty()
    }

    pub(super) fn is_claimed(&self, constant: Option<Constant>) -> bool {
        self.claimed.first().is_some_and(|claimed| claimed.constant == constant)
    }

    /// The integer part and the first decimals of the claimed constant.
    pub(super) fn beginning(&self) -> (&[u8], &[u8]) {
        let known = self.claimed.first().map(|claimed| claimed.spelling(Radix::Decimal));
        known.map_or((&[], &[]), |known| {
            (known.integer(), known.fraction().get(..NEAR_DECIMALS).unwrap_or_default())
        })
    }

    /// Whether decimals without a point could be recognised, judging by their first [`PREFIX_DIGITS`].
    pub(super) fn may_recognise(&self, decimals: &[u8]) -> bool {
        let value = prefix_value(decimals);
        KNOWN_PREFIXES[value / 8] & (1 << (value % 8)) != 0
            || self.is_claim_rare
                && self.claimed.iter().any(|value| value.may_begin_with(&decimals[..PREFIX_DIGITS]))
    }

    /// Whether ten or more decimals without a point could be recognised if more followed.
    pub(super) fn may_recognise_with_more(&self, decimals: &[u8]) -> bool {
        let test = |value: &KnownValue| value.may_begin_with(decimals).then_some(());
        self.claimed
            .iter()
            .find_map(test)
            .or_else(|| KNOWN_INDEX.find(decimals, Radix::Decimal, test))
            .is_some()
    }

    /// Whether a known value could have this decimal integer part.
    pub(super) fn may_recognise_integer(&self, integer: &[u8]) -> bool {
        let digits = significant(integer).len();
        digits <= *KNOWN_INTEGER_DIGITS_MAX
            || self.claimed.iter().any(|value| digits == value.spelling(Radix::Decimal).point)
    }

    /// Finds the known value with which a number starts. `integer` is `None` if it has no point.
    pub(super) fn recognise(
        &self,
        integer: Option<&[u8]>,
        digits: &[u8],
        radix: Radix,
    ) -> Option<Recognition> {
        let is_bare = integer.is_none() && radix == Radix::Decimal;
        if self.is_blind() || is_bare && (digits.len() < PREFIX_DIGITS || !self.may_recognise(digits)) {
            return None;
        }
        let recognition = |value: &KnownValue, point, has_integer_part| Recognition {
            constant: value.constant,
            is_doubled: value.is_doubled,
            point,
            has_integer_part,
        };
        let in_place = |value: &KnownValue| {
            let known = value.spelling(radix);
            if integer.is_none() && agree(digits, &known.digits, radix) {
                return Some(recognition(value, PointPlace::After(signed(known.point)), true));
            }
            let is_equal =
                integer.is_some_and(|integer| significant(integer) == significant(known.integer()));
            // A wrong integer part is an error in the claimed constant, and rules out any other.
            let may_differ = integer.is_none_or(<[u8]>::is_empty) || self.is_claimed(value.constant);
            ((is_equal || may_differ) && agree(digits, known.fraction(), radix))
                .then(|| recognition(value, PointPlace::AsWritten, is_equal))
        };
        let whole = integer.map(|integer| [integer, &digits[..digits.len().min(SAMPLE_DIGITS)]].concat());
        let shifted_in = |whole: &[u8], value: &KnownValue| {
            let known = &value.spelling(radix).value;
            let point = signed(whole.len() - significant(whole).len()) + known.magnitude;
            agree(significant(whole), &known.digits, radix)
                .then(|| recognition(value, PointPlace::After(point), false))
        };
        let shifted = |value: &KnownValue| shifted_in(whole.as_deref()?, value);
        // The decimals of a closed form may be periodic, or those of a named constant, so its significant digits come first.
        if let Some(form) = self.claimed.first().filter(|value| value.constant.is_none()) {
            let has_other_lead = match integer {
                Some(_) => !in_place(form).is_some_and(|it| it.has_integer_part),
                None => form.spelling(radix).value.magnitude <= 0 && !digits.starts_with(b"0"),
            };
            if has_other_lead && let Some(found) = shifted_in(whole.as_deref().unwrap_or(digits), form) {
                return Some(found);
            }
        }
        let claimed = self.claimed.iter().find_map(in_place);
        claimed.or_else(|| KNOWN_INDEX.find(digits, radix, in_place)).or_else(|| {
            if self.has_claim() {
                self.claimed.iter().find_map(shifted)
            } else {
                KNOWN_INDEX.find(significant(whole.as_deref()?), radix, shifted)
            }
        })
    }

    /// Recognises only twice the claimed constant, in decimals without a point.
    pub(super) fn recognise_doubled(&self, decimals: &[u8]) -> Option<Recognition> {
        self.claimed.last().filter(|value| value.is_doubled)?;
        self.recognise(None, decimals, Radix::Decimal).filter(|it| it.is_doubled)
    }

    /// Whether decimals are an attempt at the claimed constant: it has their integer part, and most of their first
    /// decimals, or the first three digits of a long number.
    pub(super) fn is_near(&self, integer: &[u8], decimals: &[u8]) -> bool {
        let (known_integer, known) = self.beginning();
        let shared = NEAR_LEADING_DIGITS.saturating_sub(significant(known_integer).len());
        let is_close = decimals.len() >= NEAR_DECIMALS_MIN && agreement(decimals, known).is_some()
            || decimals.len() >= LONG_DECIMALS_MIN && known.get(..shared) == Some(&decimals[..shared]);
        is_close && (integer.is_empty() || self.has_integer_part(integer))
    }

    pub(super) fn has_integer_part(&self, integer: &[u8]) -> bool {
        significant(integer) == significant(self.beginning().0)
    }

    /// Whether the claimed constant has this integer part, but for at most one changed digit.
    pub(super) fn has_near_integer_part(&self, integer: &[u8]) -> bool {
        let known = self.beginning().0;
        integer.len() == known.len() && differ_at_most(integer, known, 1)
    }

    /// Moves the point to where the recognised value has it, so that `digits` starts after it. Records the integer
    /// part, the factor and the exponent that makes up for the move.
    pub(super) fn align(&self, lead: NumberLead, digits: &mut Vec<u8>, form: &mut NumberForm) -> Kinship {
        let is_form =
            |digits: &[u8]| self.recognise(None, digits, form.radix).is_some_and(|it| it.constant.is_none());
        let lead = match lead {
            NumberLead::Integer(_) if self.is_form_claimed() && is_form(digits) => NumberLead::Bare,
            // Only for a named constant is it common to print the point without the integer part.
            NumberLead::Point(integer) if integer.is_empty() && self.is_form_claimed() => {
                NumberLead::Point("0".to_owned())
            }
            lead => lead,
        };
        let is_fixed = matches!(lead, NumberLead::Integer(_));
        let written: Option<Vec<u8>> = match lead {
            NumberLead::Point(integer) => Some(integer.into_bytes()),
            NumberLead::Bare => None,
            NumberLead::Integer(count) => Some(digits.drain(..count.min(digits.len())).collect()),
        };
        let recognised = self.recognise(written.as_deref(), digits, form.radix);
        let recognised = recognised.filter(|it| !is_fixed || matches!(it.point, PointPlace::AsWritten));
        let is_pointed = written.is_some();
        let integer = written.unwrap_or_default();
        form.integer_part = (!integer.is_empty()).then(|| String::from_utf8_lossy(&integer).into_owned());
        if let Some(Recognition { point: PointPlace::After(point), .. }) = recognised {
            let places = point - signed(integer.len());
            if is_pointed {
                form.exponent = -places;
            }
            self.move_point(places, digits, form);
        }
        form.is_doubled = recognised.is_some_and(|it| it.is_doubled);
        match recognised {
            Some(it) if self.is_claimed(it.constant) => Kinship::Claimed,
            Some(it) => it.constant.map_or(Kinship::Unknown, Kinship::Other),
            None if form.radix == Radix::Decimal && self.is_near(&integer, digits) => Kinship::Near,
            None => Kinship::Unknown,
        }
    }

    /// Moves the point to the right. A closed form that would have no digit after its point is scaled instead.
    pub(super) fn move_point(&self, places: i64, digits: &mut Vec<u8>, form: &mut NumberForm) {
        let integer = form.integer_part.take().unwrap_or_default();
        let mut point = signed(integer.len()) + places;
        let zeros = usize::try_from(-point).unwrap_or(0);
        digits.splice(..0, std::iter::repeat_n(b'0', zeros).chain(integer.bytes()));
        if point >= signed(digits.len()) && self.is_form_claimed() && form.radix == Radix::Decimal {
            let after_first = signed(digits.len() - significant(digits).len()) + 1;
            form.scale = u64::try_from(point - after_first).unwrap_or(0);
            point = after_first;
        }
        let moved: Vec<u8> = digits.drain(..usize::try_from(point).unwrap_or(0).min(digits.len())).collect();
        form.integer_part = match significant(&moved) {
            // Released manifests leave out the zero of a named constant that was written with an exponent.
            [] if moved.is_empty() && (integer.is_empty() || !self.is_form_claimed()) => None,
            [] => Some("0".to_owned()),
            significant => Some(String::from_utf8_lossy(significant).into_owned()),
        };
    }
}

/// Names the constant that has these digits at this place.
pub(super) fn constant_of_spot(place: &[u8], digits: &[u8]) -> Option<Constant> {
    FIRST_SPOTS
        .into_iter()
        .find(|(_, known)| place == b"50" && *known == digits)
        .map(|(constant, _)| constant)
}

/// A double determines this many digits.
pub(super) const fn known_digits(radix: Radix) -> usize {
    match radix {
        Radix::Binary => 48,
        Radix::Decimal => 14,
        Radix::Hexadecimal => 12,
    }
}

/// The evidence of one equal digit, in hundredths of a bit.
const fn worth(radix: Radix) -> usize {
    match radix {
        Radix::Binary => 100,
        Radix::Decimal => 332,
        Radix::Hexadecimal => 400,
    }
}

/// Returns how many of `count` digits may differ, or `None` if they are too few to agree.
fn mismatches_max(count: usize, radix: Radix) -> Option<usize> {
    Some((count * worth(radix)).checked_sub(EVIDENCE_MIN)? / (worth(radix) + MISMATCH_COST))
}

fn agree(found: &[u8], known: &[u8], radix: Radix) -> bool {
    mismatches_max(found.len().min(known.len()), radix)
        .is_some_and(|allowed| differ_at_most(found, known, allowed))
}

/// Compares as many digits as both have.
fn differ_at_most(mut found: &[u8], mut known: &[u8], allowed: usize) -> bool {
    let mut mismatches = 0;
    while let [one, found_rest @ ..] = found
        && let [other, known_rest @ ..] = known
        && mismatches <= allowed
    {
        mismatches += usize::from(*one != *other);
        found = found_rest;
        known = known_rest;
    }
    mismatches <= allowed
}

/// Returns how many decimals are as expected, unless so few could be chance. A missing digit spoils all those
/// after it, so a few right ones at the start are enough.
pub(super) fn agreement(digits: &[u8], expected: &[u8]) -> Option<usize> {
    const SAME_MIN: usize = 2;
    const SAME_PERCENT_MIN: usize = 75;
    const SAME_AT_START_MIN: usize = 4;
    let pairs = || digits.iter().zip(expected).map(|(found, expected)| found == expected);
    let same = pairs().filter(|is_same| *is_same).count();
    let is_close = same >= SAME_MIN && 100 * same >= SAME_PERCENT_MIN * pairs().count();
    (is_close || pairs().take_while(|is_same| *is_same).count() >= SAME_AT_START_MIN).then_some(same)
}
