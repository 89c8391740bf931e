//! Describes the terms of one series component that are summed by modular exponentiation. All CPU paths work
//! from this description.

use job::hex_digits::{HexTerms, SeriesComponent};

/// The smallest odd part of a denominator for which `head_bits` returns 6. From here on, 2^63 is safely below
/// 2^51 times the odd part.
#[cfg(target_arch = "x86_64")]
const SIX_BITS_FROM: u64 = 1 << 14;

/// One component of a task whose [`HexTerms::check`] has passed.
#[derive(Debug, Clone, Copy)]
pub(super) struct ComponentTerms {
    /// The exponent at k = 0: F + 4N + d, in the notation of [`HexTerms`].
    first_exponent: u64,
    bits_per_term: u64,
    pub(super) step: u64,
    pub(super) start: u64,
    pub(super) is_squared: bool,
    /// The number of 64-bit limbs in the fraction.
    pub(super) limbs: usize,
}

impl ComponentTerms {
    /// Returns the terms and the exclusive bound on k for modular exponentiation. Below that bound, the
    /// exponent minus the factors of two of any denominator below 2^63 is at least the width of the fraction.
    pub(super) fn new(task: &HexTerms, component: &SeriesComponent) -> (Self, u64) {
        let terms = Self {
            first_exponent: u64::try_from(task.exponent(component, 0)).unwrap_or(0),
            bits_per_term: u64::from(task.series.bits_per_term),
            step: u64::from(component.step),
            start: u64::from(component.start),
            is_squared: component.power == 2,
            limbs: task.limbs(),
        };
        let spare = terms.first_exponent.saturating_sub(u64::from(task.fraction_bits) + 64);
        let end = spare / terms.bits_per_term;
        (terms, end.clamp(task.first_term, task.end_term))
    }

    /// The exponent of term k: F + 4N + d - c*k, in the notation of [`HexTerms`].
    #[inline]
    pub(super) fn exponent(&self, k: u64) -> u64 {
        self.first_exponent - self.bits_per_term * k
    }

    /// The denominator of term k: (n*k + m)^p, in the notation of [`HexTerms`].
    #[inline]
    pub(super) fn denominator(&self, k: u64) -> u64 {
        let base = self.step * k + self.start;
        if self.is_squared { base * base } else { base }
    }

    /// The bit length of the denominator at k, which bounds all earlier denominators too.
    pub(super) fn denominator_bits(&self, k: u64) -> u32 {
        64 - self.denominator(k).leading_zeros()
    }

    /// The number of leading exponent bits that one reduction in doubles can handle, for terms from `first`
    /// on. With h the value of these bits, `2^h` must be below 2^51 times the odd part of the denominator.
    #[cfg(target_arch = "x86_64")]
    pub(super) fn head_bits(&self, first: u64) -> u32 {
        // If `start` has fewer factors of two than `step`, all denominators have equally many.
        let has_constant_twos = self.start.trailing_zeros() < self.step.trailing_zeros();
        let denominator = self.denominator(first);
        let is_large = has_constant_twos && denominator >> denominator.trailing_zeros() >= SIX_BITS_FROM;
        if is_large { 6 } else { 5 }
    }
}
