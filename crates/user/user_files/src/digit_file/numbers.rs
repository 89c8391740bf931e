//! Collects the digits of each number, passes them on in large chunks, and enforces the limit on their count.

use job::claims::{
    ClaimedConstant, DigitsEnd, LayoutDoubts, LayoutSeam, LineSpan, NumberBasis, NumberForm, PassedGroup,
    Radius, Radix,
};
use wire::limits::{CLAIM_DIGITS_MAX, DECIMALS_MAX};

use super::{
    DigitFileError, DigitSink,
    characters::LONG_RUN_DIGITS,
    closing::NumberSuffix,
    identity::{Identity, PointedNumber},
    label::NumberLabel,
    likeness::{Kinship, Likeness, NumberLead, SAMPLE_DIGITS},
    literals::NumberLiteral,
    value::{NumberValue, VALUE_DIGITS_MIN, signed, significant},
};

const CHUNK_BYTES: usize = 1 << 18;
/// The point of a number is moved only if its magnitude is at most this far from 1 or from the claimed constant.
const MAGNITUDE_DISTANCE_MAX: u64 = 20;

/// A number that was read.
pub(super) struct FoundNumber {
    pub(super) form: NumberForm,
    pub(super) kinship: Kinship,
    pub(super) identity: Identity,
    pub(super) shape: NumberShape,
    /// The number of significant digits.
    pub(super) length: u64,
    /// Set if the number is a double that was printed in full.
    radius_of_double: Option<Radius>,
    /// The number of digits after the point.
    pub(super) digits: u64,
    /// Whether words stand on both sides of the number.
    pub(super) is_in_sentence: bool,
    /// The stray character at which the number breaks off.
    pub(super) error: Option<DigitFileError>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum NumberShape {
    Bare,
    Pointed,
    /// It has a point, but is no attempt at the claimed constant: it has the other sign, or was found in passed text.
    Aside,
}

impl FoundNumber {
    /// Whether only its value shows which constant it is, and not its spelling.
    pub(super) const fn is_derived(&self) -> bool {
        !matches!(self.kinship, Kinship::Other(_)) || matches!(self.shape, NumberShape::Aside)
    }

    /// Whether it has no point, and its first digits stand apart from each other, as the indices of rows do.
    pub(super) fn is_scattered(&self) -> bool {
        let in_one_piece = self.form.doubts.seams.first().map_or(self.digits, |seam| seam.place);
        self.shape == NumberShape::Bare && in_one_piece < VALUE_DIGITS_MIN as u64
    }

    /// Returns the form in which the number is compared with another constant than the job's.
    pub(super) fn form_as(&self, constant: &ClaimedConstant, basis: NumberBasis) -> NumberForm {
        let mut form = NumberForm { constant: Some(constant.clone()), basis, ..self.form.clone() };
        if self.is_derived() {
            form.is_doubled = false;
            // The next number may repeat the period of a fraction.
            form.doubts.passed.clear();
            if basis == NumberBasis::Claim && form.radius.is_none() && self.radius_of_double.is_some() {
                form.basis = NumberBasis::Double;
                form.radius = self.radius_of_double;
            }
        }
        form
    }
}

/// What the first chunk of a number has shown.
struct NumberHead {
    kinship: Kinship,
    identity: Identity,
    /// The zeros between the point and the first significant digit.
    zeros: u64,
    radius_of_double: Option<Radius>,
}

impl NumberHead {
    const UNKNOWN: Self =
        Self { kinship: Kinship::Unknown, identity: Identity::Unknown, zeros: 0, radius_of_double: None };
}

pub(super) struct NumberSink<'a, 's> {
    sink: &'a mut DigitSink<'s>,
    pub(super) likeness: &'a Likeness,
    /// The digits of a number beyond this count are dropped, and the reader stops.
    pub(super) beginning_digits: Option<u64>,
    /// The numbers that have ended.
    pub(super) found: Vec<FoundNumber>,
    /// The count of their digits.
    found_digits: u64,
    /// The lines of digits that were read, but not passed on.
    pub(super) dropped: Vec<LineSpan>,
    /// What precedes the digits of the current number, until its first chunk has shown where the point belongs.
    lead: Option<NumberLead>,
    pub(super) is_pointed: bool,
    label: NumberLabel,
    form: NumberForm,
    head: NumberHead,
    /// The digits that have not been passed on yet.
    pub(super) chunk: Vec<u8>,
    passed: u64,
}

impl<'a, 's> NumberSink<'a, 's> {
    pub(super) fn new(
        sink: &'a mut DigitSink<'s>,
        likeness: &'a Likeness,
        beginning_digits: Option<u64>,
    ) -> Self {
        Self {
            sink,
            likeness,
            beginning_digits,
            found: Vec::new(),
            found_digits: 0,
            dropped: Vec::new(),
            lead: None,
            is_pointed: false,
            form: NumberForm::default(),
            label: NumberLabel::default(),
            head: NumberHead::UNKNOWN,
            chunk: Vec::new(),
            passed: 0,
        }
    }

    pub(super) fn begin(&mut self, label: NumberLabel, lead: NumberLead, radix: Radix) {
        self.label = if self.likeness.knows_values() { label } else { NumberLabel::default() };
        self.is_pointed = matches!(lead, NumberLead::Point(_));
        self.lead = Some(lead);
        self.form = NumberForm { radix, is_negative: self.label.is_negative, ..NumberForm::default() };
    }

    pub(super) fn radix(&self) -> Radix {
        self.form.radix
    }

    /// Records that the current number has digits in this line.
    pub(super) fn reach(&mut self, line: u64) {
        self.form.lines.get_or_insert(LineSpan::of(line)).last = line;
    }

    /// Records a seam before the next digits. If there are too many, it replaces the latest.
    pub(super) fn note_seam(&mut self, skipped_digits: usize, line: u64) {
        let seam = LayoutSeam { place: self.count(), skipped_digits, line };
        self.form.doubts.seams.truncate(LayoutDoubts::SEAMS_MAX - 1);
        self.form.doubts.seams.push(seam);
    }

    pub(super) fn note_passed(&mut self, groups: Vec<PassedGroup>) {
        self.form.doubts.passed = groups;
    }

    /// The digits of the current number so far.
    pub(super) fn count(&self) -> u64 {
        self.passed + self.chunk.len() as u64
    }

    /// How the digits of the current number so far relate to the claimed constant.
    pub(super) fn kinship(&self) -> Kinship {
        let mut form = NumberForm { radix: self.radix(), ..NumberForm::default() };
        self.lead
            .clone()
            .map_or(self.head.kinship, |lead| self.likeness.align(lead, &mut self.chunk.clone(), &mut form))
    }

    /// The digits of all numbers so far.
    pub(super) fn total(&self) -> u64 {
        self.found_digits + self.count()
    }

    /// Whether the current number has more digits than are wanted, so that the reader must end it.
    pub(super) fn has_enough(&self) -> bool {
        self.form.end == DigitsEnd::Unread
    }

    pub(super) fn pass_if_full(&mut self) -> Result<(), DigitFileError> {
        if self.chunk.len() < CHUNK_BYTES { Ok(()) } else { self.pass(None) }
    }

    /// Ends the current number, and returns it unless it has no digits after the point.
    pub(super) fn end(&mut self, suffix: NumberSuffix) -> Result<Option<&mut FoundNumber>, DigitFileError> {
        self.pass(Some(suffix.exponent.unwrap_or(0)))?;
        let digits = std::mem::take(&mut self.passed);
        if digits == 0 {
            return Ok(None);
        }
        // A suffix is about the whole number, and says nothing about its beginning.
        let suffix = if self.has_enough() { NumberSuffix::default() } else { suffix };
        let mut form = std::mem::take(&mut self.form);
        form.doubts.seams.retain(|seam| (1..digits).contains(&seam.place));
        if form.end == DigitsEnd::Unread && form.exponent != 0 {
            return Err(DigitFileError::ExponentUnread);
        }
        // Digits without a point are an integer if they end before the constant's point.
        if let Some(exponent) = suffix.exponent.or((digits < form.scale).then_some(0)) {
            // Without a point, the exponent applies to an integer of all the digits.
            let places = if self.is_pointed { 0 } else { digits.cast_signed() - form.scale.cast_signed() };
            form.exponent = form.exponent.saturating_add(exponent).saturating_add(places);
        }
        let NumberHead { mut kinship, mut identity, zeros, radius_of_double } =
            std::mem::replace(&mut self.head, NumberHead::UNKNOWN);
        if form.radix == Radix::Decimal {
            form.radius = suffix.radius(&form, digits, zeros);
        }
        if suffix.is_rescaled || form.exponent != 0 && !identity.is_like_claim() {
            kinship = Kinship::Rescaled;
            identity = Identity::Unknown;
        } else if form.exponent != 0 && self.label.named.is_none() {
            identity = Identity::Attempt;
        }
        let has_other_sign =
            form.is_negative && self.likeness.claimed_value().is_some_and(|it| !it.is_negative);
        let shape = match (self.is_pointed, has_other_sign) {
            (false, _) => NumberShape::Bare,
            (true, false) => NumberShape::Pointed,
            (true, true) => NumberShape::Aside,
        };
        let integer = significant(form.integer_part.as_deref().unwrap_or_default().as_bytes());
        let length = (integer.len() as u64 + digits).saturating_sub(zeros);
        self.found_digits += digits;
        self.found.push(FoundNumber {
            form,
            kinship,
            identity,
            shape,
            length,
            radius_of_double,
            digits,
            is_in_sentence: false,
            error: None,
        });
        Ok(self.found.last_mut())
    }

    /// Adds a number from text that was passed over.
    pub(super) fn add_literal(&mut self, line: u64, literal: NumberLiteral) -> Result<(), DigitFileError> {
        self.begin(literal.label, NumberLead::Point(literal.integer), Radix::Decimal);
        self.reach(line);
        self.chunk = literal.decimals;
        if let Some(found) = self.end(literal.suffix)? {
            found.shape = NumberShape::Aside;
            found.is_in_sentence = true;
        }
        Ok(())
    }

    /// Recognises the number by its first chunk, and moves its point to where its value has it. `written_exponent` is `None`
    /// if the end of the number is still ahead.
    fn recognise(&mut self, lead: NumberLead, written_exponent: Option<i64>) -> NumberHead {
        let Self { likeness, label, form, chunk, .. } = self;
        let lacks_integer = matches!(&lead, NumberLead::Point(integer) if integer.is_empty());
        let mut kinship = likeness.align(lead, chunk, form);
        let exponent = written_exponent.map_or(0, |written| written.saturating_add(form.exponent));
        let are_decimals_alone =
            lacks_integer && form.integer_part.is_none() && kinship != Kinship::Unknown && exponent == 0;
        let has_value =
            self.is_pointed && form.radix == Radix::Decimal && form.scale == 0 && !are_decimals_alone;
        if !has_value || !likeness.knows_values() {
            let is_negated = form.is_negative && !kinship.is_like_claim();
            let identity = if is_negated { Identity::Unknown } else { Identity::of_spelling(kinship) };
            return NumberHead { kinship, identity, ..NumberHead::UNKNOWN };
        }
        let integer = form.integer_part.as_deref().unwrap_or_default().as_bytes();
        let value = NumberValue::new(form.is_negative, integer, chunk, exponent);
        let number =
            PointedNumber { value: &value, label: *label, kinship, form, is_rescaled: exponent != 0 };
        let identity = number.identity(likeness);

        let claimed_magnitude = likeness.claimed_value().map_or(0, |claimed| claimed.magnitude);
        let is_misplaced = identity.is_like_claim() && value.magnitude != claimed_magnitude;
        let is_in_range =
            [0, claimed_magnitude].iter().any(|it| value.magnitude.abs_diff(*it) <= MAGNITUDE_DISTANCE_MAX);
        let may_be_scaled =
            likeness.is_form_claimed() && !matches!(identity, Identity::Other(_) | Identity::Near { .. });
        if exponent != 0 && !is_misplaced && is_in_range && (exponent < signed(chunk.len()) || may_be_scaled)
        {
            likeness.move_point(exponent, chunk, form);
            form.exponent -= exponent;
            form.integer_part.get_or_insert_with(|| "0".to_owned());
            form.is_doubled = false;
            kinship = if identity.is_like_claim() { Kinship::Claimed } else { Kinship::Rescaled };
        } else if matches!(identity, Identity::Other(_) | Identity::Near { .. }) {
            form.integer_part.get_or_insert_with(|| "0".to_owned());
        }
        let is_fraction =
            form.integer_part.as_deref().is_none_or(|integer| significant(integer.as_bytes()).is_empty());
        let zeros = if is_fraction { (chunk.len() - significant(chunk).len()) as u64 } else { 0 };
        let radius_of_double =
            matches!(identity, Identity::Other(_)).then(|| value.radius_of_double()).flatten();
        NumberHead { kinship, identity, zeros, radius_of_double }
    }

    /// Ends a derived constant before its first short group if few digits follow. Nobody has claimed it, so a count or an index behind it
    /// must not refuse the file.
    fn drop_doubtful_end(&mut self) {
        let is_derived = matches!(self.head.identity, Identity::Other(_))
            && (self.form.is_negative || !matches!(self.head.kinship, Kinship::Other(_)));
        let seams = &self.form.doubts.seams;
        let group_ends = seams.iter().skip(1).map(|seam| seam.place).chain([self.count()]);
        let first_short =
            seams.iter().zip(group_ends).find(|(seam, end)| *end < seam.place + LONG_RUN_DIGITS as u64);
        if let Some((seam, _)) = first_short.filter(|_| is_derived)
            && let Ok(place @ VALUE_DIGITS_MIN..) = usize::try_from(seam.place)
            && self.chunk.len() < place + SAMPLE_DIGITS
        {
            self.chunk.truncate(place);
            self.dropped.extend(self.form.lines.map(|lines| LineSpan { first: seam.line, ..lines }));
        }
    }

    fn pass(&mut self, written_exponent: Option<i64>) -> Result<(), DigitFileError> {
        if let Some(lead) = self.lead.take() {
            let written = self.count();
            self.head = self.recognise(lead, written_exponent);
            let aligned = self.count();
            for seam in &mut self.form.doubts.seams {
                seam.place = (seam.place + aligned).saturating_sub(written);
            }
            if written_exponent.is_some() {
                self.drop_doubtful_end();
            }
        }
        if let Some(wanted) = self.beginning_digits.filter(|wanted| self.count() > *wanted) {
            self.chunk.truncate(usize::try_from(wanted - self.passed).unwrap_or(usize::MAX));
            self.form.end = DigitsEnd::Unread;
        }
        if self.count() > DECIMALS_MAX {
            return Err(DigitFileError::TooManyDecimals);
        }
        if self.total() > CLAIM_DIGITS_MAX {
            return Err(DigitFileError::TooManyDigits);
        }
        self.passed = self.count();
        if !self.chunk.is_empty() {
            (self.sink)(self.found.len(), self.form.radix, &self.chunk);
            self.chunk.clear();
        }
        Ok(())
    }
}
