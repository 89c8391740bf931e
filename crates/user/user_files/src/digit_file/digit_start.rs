//! Describes a place where a number's digits may start, and how convincing it is.

use super::characters::LONG_RUN_DIGITS;

/// A start that is followed by this many digits is not a number in the header.
pub(super) const CONVINCING_DIGITS: usize = 64;
/// The same if the first decimals are those expected.
const CONVINCING_EXPECTED_DIGITS: usize = 10;
/// Fewer digits may be a date or a count in the header.
pub(super) const VALUE_DIGITS_MIN: usize = 10;
/// Fewer decimals after a point may be a version or a duration in the header.
pub(super) const VALUE_DECIMALS_MIN: usize = 5;
/// A label and this many of the expected decimals mention the constant, as a title does.
pub(super) const MENTION_DIGITS_MIN: usize = 4;
/// A number with a point replaces a small one that stands at most this many lines above it.
const SMALL_NUMBER_LINES_MAX: usize = 2;

#[expect(clippy::struct_excessive_bools, reason = "they are independent findings about one line")]
#[derive(Clone, Copy, Default)]
pub(super) struct DigitStart {
    /// The index of its line in the section.
    pub(super) index: usize,
    /// The byte of that line at which reading starts, which is after the point if there is one.
    pub(super) at: usize,
    /// The length of the integer part.
    pub(super) integer_digits: usize,
    pub(super) has_point: bool,
    /// Whether the first decimals are nearly those expected.
    pub(super) is_expected: bool,
    /// The number of digits after `at` in the first line.
    pub(super) line_digits: usize,
    pub(super) has_label: bool,
    /// Whether all the expected decimals are there.
    pub(super) starts_exactly: bool,
    /// The number of digits in the line above, if it starts with a whole group.
    pub(super) digits_above: usize,
    /// The number of digits, counted up to [`CONVINCING_DIGITS`], and the index of the line after them.
    pub(super) digits: usize,
    pub(super) end: usize,
}

impl DigitStart {
    /// A start at byte `at` of the first line, which an opening has shown.
    pub(super) fn opened(at: usize, has_point: bool, line_digits: usize) -> Self {
        Self { at, has_point, line_digits, is_expected: true, ..Self::default() }
    }

    /// Whether these digits are a number even in a text that has others.
    pub(super) fn is_convincing(&self) -> bool {
        self.digits >= if self.is_expected { CONVINCING_EXPECTED_DIGITS } else { CONVINCING_DIGITS }
    }

    /// Whether this start is more convincing than one in an earlier line.
    pub(super) fn replaces(&self, earlier: &Self) -> bool {
        if self.is_expected && !earlier.is_expected {
            // A full line of other digits is no header.
            let is_full = self.digits_above >= self.line_digits.clamp(VALUE_DIGITS_MIN, LONG_RUN_DIGITS);
            let is_below_label = earlier.has_label && self.index == earlier.index + 1;
            return self.has_point || is_below_label || !is_full || self.index >= earlier.end;
        }
        if self.index < earlier.end {
            // The earlier start would read this line as more of its decimals.
            let is_mentioned =
                earlier.has_label && earlier.line_digits >= MENTION_DIGITS_MIN && self.starts_exactly;
            let is_small =
                !earlier.is_expected && (earlier.line_digits < VALUE_DIGITS_MIN || earlier.has_label);
            return self.is_expected && (self.has_point || is_mentioned)
                || self.has_point && is_small && self.index <= earlier.index + SMALL_NUMBER_LINES_MAX;
        }
        let digits_min = if earlier.has_point { VALUE_DECIMALS_MIN } else { VALUE_DIGITS_MIN };
        let is_small = !earlier.is_expected && earlier.digits < digits_min;
        self.digits > earlier.digits && (self.is_expected || self.has_point || is_small)
    }
}
