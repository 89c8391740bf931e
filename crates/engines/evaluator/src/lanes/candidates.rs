//! Finds the [next candidate](crate::routine::Operation::NextCandidate) of a loop over primes, 64 numbers at a time. It
//! lays a *mask* over a window of primes. The mask has a bit at the place of each partner `base + factor*p`.

use crate::sieve::{NEXT_PRIMES, PrimeWindow};

const WORD_BITS: u64 = u64::BITS as u64;

/// The mask for one factor. The *offset* of an odd prime p is `|factor| * p / 2`, rounded down. That is the distance of
/// its partner's bit from the bit of the odd number at or next to the base.
#[derive(Debug)]
pub(super) struct CandidateMask {
    factor: i64,
    /// A bit for each offset. If the factor is negative, the bits of each word are reversed, as the partners descend.
    words: Vec<u64>,
}

impl CandidateMask {
    pub(super) fn new(factor: i8) -> Self {
        let mut mask = Self { factor: factor.into(), words: Vec::new() };
        // The mask ends with a whole word, and has all primes up to there.
        mask.words = vec![0; index(mask.offset(NEXT_PRIMES.len() as u64) / WORD_BITS)];
        for prime in std::iter::successors(Some(3), |prime| next_prime(*prime)) {
            let offset = mask.offset(prime);
            if let Some(word) = mask.words.get_mut(index(offset / WORD_BITS)) {
                *word |= 1 << (offset % WORD_BITS);
            }
        }
        if factor < 0 {
            mask.words.iter_mut().for_each(|word| *word = word.reverse_bits());
        }
        mask
    }

    #[inline]
    fn offset(&self, odd: u64) -> u64 {
        self.factor.unsigned_abs() * odd / 2
    }

    /// Returns the least odd number with at least this offset, or the even number below it.
    #[inline]
    fn number_at(&self, offset: u64) -> u64 {
        match self.factor.unsigned_abs() {
            1 => 2 * offset + 1,
            2 => offset,
            factor => (2 * offset).div_ceil(factor),
        }
    }

    /// Returns a prime above `latest`, such that `window` shows the partners of all primes between them to be composite.
    /// Returns `None` if `latest` lies beyond the table of primes. The window is complete, and has consecutive odd numbers.
    #[inline]
    pub(super) fn next(&self, window: &PrimeWindow, latest: u64, base: u64) -> Option<u64> {
        let next = next_prime(latest)?;
        let words = &window.words()[..window.terms.length / index(WORD_BITS)];
        // Twice the index that the base would have in the window. A base far from it gives indices far from it.
        let place = base.wrapping_sub(window.terms.first).cast_signed();
        if place.unsigned_abs() >> 32 != 0 || base.abs_diff(window.terms.first) != place.unsigned_abs() {
            return Some(next);
        }
        if next == 2 && !is_composite(words, place + 2 * self.factor) {
            return Some(2);
        }
        let next = next.max(3);
        if (place + self.factor) % 2 != 0 {
            // The partners of all odd primes are even.
            return Some(next);
        }
        let is_descending = self.factor < 0;
        let origin = (place + i64::from(!is_descending)) >> 1;
        let offset = self.offset(next);
        let mut start = offset - offset % WORD_BITS;
        let mut later =
            if is_descending { u64::MAX >> (offset % WORD_BITS) } else { u64::MAX << (offset % WORD_BITS) };
        loop {
            let lowest = if is_descending {
                origin - (start + WORD_BITS - 1).cast_signed()
            } else {
                origin + start.cast_signed()
            };
            let Some((mask, bits)) = self.words.get(index(start / WORD_BITS)).zip(bits_from(words, lowest))
            else {
                let passed = self.number_at(start).saturating_sub(1);
                return Some(next_prime(passed.min(NEXT_PRIMES.len() as u64 - 1))?.max(next));
            };
            let found = mask & bits & later;
            if found != 0 {
                let skipped = if is_descending { found.leading_zeros() } else { found.trailing_zeros() };
                return Some(self.number_at(start + u64::from(skipped)));
            }
            start += WORD_BITS;
            later = u64::MAX;
        }
    }
}

#[inline]
fn index(value: u64) -> usize {
    usize::try_from(value).unwrap_or(usize::MAX)
}

#[inline]
fn next_prime(number: u64) -> Option<u64> {
    NEXT_PRIMES.get(index(number)).copied().map(u64::from)
}

/// Returns whether a window shows that the number at this distance from its first one is composite.
#[inline]
fn is_composite(words: &[u64], distance: i64) -> bool {
    bits_from(words, distance >> 1).is_some_and(|bits| distance % 2 != 0 || bits & 1 == 0)
}

/// Returns the 64 bits of a window from the index `lowest` on, unless they come close to its end.
#[inline]
fn bits_from(words: &[u64], lowest: i64) -> Option<u64> {
    let lowest = u64::try_from(lowest).ok()?;
    let [low, high] = *words.get(index(lowest / WORD_BITS)..)?.first_chunk()?;
    let shift = lowest % WORD_BITS;
    Some(low >> shift | high << 1 << (WORD_BITS - 1 - shift))
}
