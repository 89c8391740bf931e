//! Reduces modulo any long number N by Barrett's method. Both constant factors are transformed once.
//!
//! Let 2^w <= N and x < 2^t. The estimate q = floor(floor(x / 2^w) floor(2^t / N) / 2^(t - w)) is at most 2 below the
//! quotient. So x - q N lies in 0..3N, and a wraparound product of half the usual length determines it.

use rug::Integer;

use crate::{
    control::Control,
    product::{self, TransformedFactor, WrappingFactor, limbs::view},
};

/// A factor of a product may have this many bits more than the modulus.
const SPARE_BITS: usize = 24;

pub(super) struct Barrett {
    /// w / 64.
    low_words: usize,
    /// t / 64.
    words_max: usize,
    /// floor(2^t / N).
    reciprocal: TransformedFactor,
    modulus: WrappingFactor,
    /// The modulus of the wraparound product.
    wrap: Integer,
}

impl Barrett {
    /// Returns whether the method is faster than GMP's.
    pub(super) fn pays(modulus: &Integer) -> bool {
        product::reductions_pay(modulus.as_limbs().len())
    }

    pub(super) fn new(modulus: &Integer, control: &Control) -> Option<Self> {
        let bits = modulus.significant_digits::<bool>();
        let low_words = (bits - 1) / 64;
        let words_max = (2 * (bits + SPARE_BITS)).div_ceil(64);
        let high_words = words_max - low_words;
        let reciprocal = (Integer::from(1) << (64 * words_max)) / modulus;
        let reciprocal = TransformedFactor::on_host(control, reciprocal.as_limbs(), high_words)?;
        let modulus = WrappingFactor::new(control, modulus.as_limbs(), high_words)?;
        let wrap = (Integer::from(1) << modulus.length_bits()) + 1_u32;
        Some(Self { low_words, words_max, reciprocal, modulus, wrap })
    }

    /// Replaces `x`, which is not negative, by x - q N. Returns q. Returns `None`, and leaves `x` alone, if that is too
    /// long or a transform does not round reliably.
    pub(super) fn reduce(&self, x: &mut Integer) -> Option<Integer> {
        let words = x.as_limbs();
        if words.len() <= self.low_words {
            return Some(Integer::new());
        }
        if words.len() > self.words_max {
            return None;
        }
        let quotient =
            self.reciprocal.times(&words[self.low_words..])? >> (64 * (self.words_max - self.low_words));
        let mut remainder = -self.modulus.times(quotient.as_limbs())?;
        // The wraparound is longer than half of x. Modulo `2^length + 1`, the upper part of x counts negatively.
        let (low, high) = words.split_at(words.len().min(self.modulus.length_bits() / 64));
        remainder += &*view(low);
        remainder -= &*view(high);
        // Each of the three parts is shorter than the wraparound, or hardly longer.
        for _ in 0..3 {
            if remainder < 0 {
                remainder += &self.wrap;
            }
        }
        if remainder >= self.wrap {
            remainder -= &self.wrap;
        }
        *x = remainder;
        Some(quotient)
    }
}
