//! Collects the digits of each number, passes them on in large chunks, and enforces the limit on their count.

use job::claims::{DigitsEnd, LayoutDoubts, LayoutSeam, LineSpan, NumberForm, PassedGroup, Radix};
use wire::limits::{CLAIM_DIGITS_MAX, DECIMALS_MAX};

use super::{
    DigitFileError, DigitSink,
    closing::NumberSuffix,
    likeness::{Kinship, Likeness, NumberLead},
};

const CHUNK_BYTES: usize = 1 << 18;

/// A number that was read.
pub(super) struct FoundNumber {
    pub(super) form: NumberForm,
    pub(super) kinship: Kinship,
    /// The number of digits after the point.
    pub(super) digits: u64,
    /// Whether words stand on both sides of the number.
    pub(super) is_in_sentence: bool,
    /// The stray character at which the number breaks off.
    pub(super) error: Option<DigitFileError>,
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
    /// What precedes the digits of the current number, until its first chunk has shown where the point belongs.
    lead: Option<NumberLead>,
    is_pointed: bool,
    form: NumberForm,
    kinship: Kinship,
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
            lead: None,
            is_pointed: false,
            form: NumberForm::default(),
            kinship: Kinship::Unknown,
            chunk: Vec::new(),
            passed: 0,
        }
    }

    pub(super) fn begin(&mut self, lead: NumberLead, radix: Radix) {
        self.is_pointed = matches!(lead, NumberLead::Point(_));
        self.lead = Some(lead);
        self.form = NumberForm { radix, ..NumberForm::default() };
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
            .map_or(self.kinship, |lead| self.likeness.align(lead, &mut self.chunk.clone(), &mut form))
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
        if self.chunk.len() < CHUNK_BYTES { Ok(()) } else { self.pass() }
    }

    /// Ends the current number, and returns it unless it has no digits after the point.
    pub(super) fn end(&mut self, suffix: NumberSuffix) -> Result<Option<&mut FoundNumber>, DigitFileError> {
        self.pass()?;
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
        if let Some(exponent) = suffix.exponent {
            // Without a point, the exponent applies to an integer of all the digits.
            let places = if self.is_pointed { 0 } else { digits };
            form.exponent = form.exponent.saturating_add(exponent).saturating_add_unsigned(places);
        }
        if form.radix == Radix::Decimal {
            form.radius = suffix.radius(form.integer_part.as_deref(), digits);
        }
        let kinship = match self.kinship {
            _ if suffix.is_rescaled => Kinship::Rescaled,
            Kinship::Other(_) | Kinship::Unknown if form.exponent != 0 => Kinship::Rescaled,
            kinship => kinship,
        };
        self.found_digits += digits;
        self.found.push(FoundNumber { form, kinship, digits, is_in_sentence: false, error: None });
        Ok(self.found.last_mut())
    }

    fn pass(&mut self) -> Result<(), DigitFileError> {
        if let Some(lead) = self.lead.take() {
            let written = self.count();
            self.kinship = self.likeness.align(lead, &mut self.chunk, &mut self.form);
            let aligned = self.count();
            for seam in &mut self.form.doubts.seams {
                seam.place = (seam.place + aligned).saturating_sub(written);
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
