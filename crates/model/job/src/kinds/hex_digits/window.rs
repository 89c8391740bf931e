//! Plans a window of hexadecimal digits: chooses the fraction width, splits the terms into tasks and decides
//! whether the sum proves the digits.
//!
//! Let W be the sum of the coefficients' magnitudes, and K the number of k whose power of two is at least 1.
//! Counting each term by its coefficient, there are `K W` terms, and truncation lowers each by less than one
//! unit in the last place. The omitted terms shrink by at least one bit per k, so their total is below `2 W`
//! units. The true fraction is therefore within `(K + 2) W` units of the sum, modulo 1. Digits are returned
//! only if both ends of that interval have the same digits. If the bits after the window behave randomly,
//! this fails with probability at most `2^(1 - guard_bits)`.

use wire::limits::{HEX_TASK_EVALUATIONS_MAX, HEX_TASK_EVALUATIONS_MIN, HEX_TASKS_TARGET, TASKS_MAX};

use super::{DigitSeries, Fraction, HexTerms};

/// The requested digits, with the parameters derived for computing them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HexWindow {
    series: DigitSeries,
    after: u64,
    digits: u32,
    guard_bits: u32,
    fraction_bits: u32,
    terms: u64,
    task_terms: u64,
}

/// The sum is too close to a carry to determine its digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the bits behind the last digit are so near to a carry that {guard_bits} guard bits do not prove it; submit the \
     job again with another number of `digits`, or with more `guard_bits`"
)]
pub struct Unsettled {
    pub guard_bits: u32,
}

impl HexWindow {
    /// Plans `digits` digits after the first `after`, with at least `guard_bits` bits beyond the truncation
    /// error. All three must be within [`wire::limits`].
    #[must_use]
    pub fn new(series: DigitSeries, after: u64, digits: u32, guard_bits: u32) -> Self {
        // Bound the error with the widest fraction, which has the most terms. A slight overestimate is
        // harmless.
        let widest = HexTerms::FRACTION_BITS_MAX;
        let error_bits = error_units(&series, series.terms(after, widest)).bit_width();
        let fraction_bits =
            (4 * digits + error_bits + guard_bits).div_ceil(64).saturating_mul(64).min(widest);
        let terms = series.terms(after, fraction_bits);
        let components = series.components.len().max(1) as u64;
        let evaluations = terms.saturating_mul(components);
        let task_evaluations =
            (evaluations / HEX_TASKS_TARGET).clamp(HEX_TASK_EVALUATIONS_MIN, HEX_TASK_EVALUATIONS_MAX);
        let task_terms = task_evaluations.div_ceil(components).max(terms.div_ceil(TASKS_MAX));
        Self { series, after, digits, guard_bits, fraction_bits, terms, task_terms }
    }

    #[must_use]
    pub fn tasks(&self) -> u64 {
        self.terms.div_ceil(self.task_terms)
    }

    /// Returns `None` if `index` is past the last task.
    #[must_use]
    pub fn task(&self, index: u64) -> Option<HexTerms> {
        let first_term = index.checked_mul(self.task_terms).filter(|first| *first < self.terms)?;
        let end_term = self.terms.min(first_term.saturating_add(self.task_terms));
        let series = self.series.clone();
        Some(HexTerms { series, after: self.after, first_term, end_term, fraction_bits: self.fraction_bits })
    }

    #[must_use]
    pub fn fraction_bits(&self) -> u32 {
        self.fraction_bits
    }

    /// The number of digits that are skipped before the window.
    #[must_use]
    pub fn after(&self) -> u64 {
        self.after
    }

    /// The maximum absolute error of the sum of all tasks, in units in the last place.
    #[must_use]
    pub fn error_units(&self) -> u64 {
        error_units(&self.series, self.terms)
    }

    /// Returns the digits in uppercase, given the sum of all tasks.
    ///
    /// # Errors
    /// [`Unsettled`] if an error of [`HexWindow::error_units`] could change the digits, or if `sum` has the
    /// wrong width.
    pub fn digits(&self, sum: &Fraction) -> Result<String, Unsettled> {
        let error = self.error_units();
        let text = |step| {
            let mut text = Fraction::from_limbs(&ripple(&sum.limbs(), error, step)).to_string();
            text.truncate(self.digits as usize);
            text
        };
        let low = text(u64::overflowing_sub);
        let high = text(u64::overflowing_add);
        let has_right_width = sum.bits() == self.fraction_bits as usize;
        if has_right_width && low == high { Ok(low) } else { Err(Unsettled { guard_bits: self.guard_bits }) }
    }
}

/// Each truncated term is off by less than its coefficient, and the omitted terms total less than twice the
/// weight.
fn error_units(series: &DigitSeries, terms: u64) -> u64 {
    terms.saturating_add(2).saturating_mul(series.weight())
}

/// Adds or subtracts `by` at the lowest limb and propagates the carry, modulo 1.
fn ripple(limbs: &[u64], by: u64, step: fn(u64, u64) -> (u64, bool)) -> Vec<u64> {
    let mut carry = by;
    let apply = |limb: &u64| {
        let (result, over) = step(*limb, carry);
        carry = u64::from(over);
        result
    };
    limbs.iter().map(apply).collect()
}
