//! Settles with the constant's digits what the reader of a file could only guess from its layout.
//!
//! The reader records the digits that it passed over after a number. If they continue the constant, the file is refused.
//! It also records each *seam*, where it read on although the layout changed. A number that stops being the constant at a
//! seam is not proven wrong, because the digits there may be a year, a page or a count.

use super::{Mistake, Radix};

/// This many decimals do not agree with the constant by chance, even if one of them differs.
const EVIDENCE_DECIMALS: usize = 6;
/// This many equal decimals are suspicious where only one place is compared.
const HINT_DECIMALS: usize = 4;
/// At most this many decimals are compared.
const COMPARED_DECIMALS: usize = 10;
/// A number ends at a seam only if at most this many digits follow it, or were skipped there.
const APART_DIGITS_MAX: u64 = 9;

/// What the layout of a file leaves open about a number.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LayoutDoubts {
    /// In ascending order.
    pub seams: Vec<LayoutSeam>,
    /// In the order of the file.
    pub passed: Vec<PassedGroup>,
}

impl LayoutDoubts {
    pub const SEAMS_MAX: usize = 256;
    pub const PASSED_MAX: usize = 64;

    /// Whether a seam is the last, and so far from the one before that the digits between are not right by chance.
    pub(super) fn may_end_at(&self, seam: LayoutSeam) -> bool {
        let mut seams = self.seams.iter().rev();
        seams.next() == Some(&seam)
            && seams.next().is_none_or(|before| before.place + HINT_DECIMALS as u64 <= seam.place)
    }
}

/// A place at which the layout of a number changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LayoutSeam {
    /// The count of the number's digits between the point and the seam.
    pub place: u64,
    /// The count of digits that the reader skipped there.
    pub skipped_digits: usize,
    pub line: u64,
}

/// The beginning of a group of digits that follows a number, and was not read as a part of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PassedGroup {
    pub digits: String,
    pub line: u64,
}

impl PassedGroup {
    /// A group is cut to this many digits.
    #[must_use]
    pub const fn digits_max(radix: Radix) -> usize {
        digits_worth(COMPARED_DECIMALS, radix)
    }
}

const fn digits_worth(decimals: usize, radix: Radix) -> usize {
    if matches!(radix, Radix::Binary) { decimals * 7 / 2 } else { decimals }
}

/// The digits of a number and of the constant, from their first difference on.
#[derive(Clone, Copy)]
pub(super) struct DigitDifference<'d> {
    /// The count of equal digits before them.
    pub(super) right: u64,
    pub(super) claimed: &'d [u8],
    pub(super) computed: &'d [u8],
    pub(super) radix: Radix,
}

/// What the digits behind a seam are.
pub(super) enum SeamReading {
    Constant,
    OtherNumber,
    Unclear,
}

impl DigitDifference<'_> {
    /// The index of the digit after `place`, or 0 if that digit precedes the difference.
    pub(super) fn index_after(self, place: u64) -> usize {
        usize::try_from(place.saturating_sub(self.right)).unwrap_or(usize::MAX)
    }

    /// The count of digits between `place` and the difference.
    fn equal_after(self, place: u64) -> usize {
        usize::try_from(self.right.saturating_sub(place)).unwrap_or(usize::MAX)
    }

    /// Returns the line of the first group with which the constant goes on after `place`. One digit may be wrong.
    pub(super) fn continuing_line(self, place: u64, passed: &[PassedGroup]) -> Option<u64> {
        let following = self.computed.get(self.index_after(place)..)?;
        let worth = |decimals| digits_worth(decimals, self.radix);
        let continues = |index: &usize| {
            let onward = passed[*index..].iter().flat_map(|group| group.digits.bytes());
            let pairs = onward.take(worth(COMPARED_DECIMALS)).skip(self.equal_after(place)).zip(following);
            let wrong: Vec<bool> = pairs.map(|(found, computed)| found != *computed).collect();
            // The constant's digits may end with any group.
            let mut length = 0;
            passed[*index..].iter().any(|group| {
                length = wrong.len().min(length + group.digits.len());
                let wrong = wrong[..length].iter().filter(|it| **it).count();
                let is_hint = *index == 0 && length >= worth(HINT_DECIMALS) && wrong == 0;
                length >= worth(EVIDENCE_DECIMALS)
                    && wrong <= 1
                    && (group.line == passed[*index].line || wrong == 0 || length >= worth(COMPARED_DECIMALS))
                    || is_hint
            })
        };
        (0..passed.len()).find(continues).map(|index| passed[index].line)
    }

    /// Judges the digits behind a seam, before which the number is right. `last_digits` counts them if the number ends
    /// without another seam.
    pub(super) fn behind(
        self,
        seam: LayoutSeam,
        mistake: Option<Mistake>,
        last_digits: Option<u64>,
    ) -> SeamReading {
        let equal = self.equal_after(seam.place);
        let [claimed, computed] = [self.claimed, self.computed]
            .map(|it| it.get(self.index_after(seam.place)..).unwrap_or_default());
        let count = equal.saturating_add(claimed.len());
        let evidence = digits_worth(EVIDENCE_DECIMALS, self.radix);
        let goes_on = match mistake {
            Some(Mistake::Changed | Mistake::Swapped | Mistake::Rounded) => count >= evidence,
            Some(Mistake::Missing(digits)) => digits > seam.skipped_digits,
            Some(Mistake::Extra(_)) | None => false,
        };
        if goes_on || equal >= evidence {
            return SeamReading::Constant;
        }
        let wrong = claimed.iter().zip(computed).filter(|(claimed, computed)| claimed != computed).count();
        let is_shifted = computed.get(1..).is_some_and(|later| later.starts_with(claimed))
            || claimed.get(1..).is_some_and(|later| computed.starts_with(later));
        let is_slip = count >= HINT_DECIMALS && (is_shifted || mistake == Some(Mistake::Swapped));
        let is_alike = wrong <= 1 || 2 * wrong < count || is_slip;
        let is_short =
            last_digits.is_some_and(|digits| digits.max(seam.skipped_digits as u64) <= APART_DIGITS_MAX);
        if is_short && !is_alike { SeamReading::OtherNumber } else { SeamReading::Unclear }
    }
}
