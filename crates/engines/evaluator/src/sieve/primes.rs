//! Finds the primes among odd terms, by the sieve of Eratosthenes with a bit for each.

use std::ops::Range;

use super::{instructions::with_newer_instructions, terms::Terms, wheel::Wheel};
use crate::words;

const WORD_BITS: usize = u64::BITS as usize;

/// A bit for each term, which is set unless a sieving prime is a proper divisor of it.
#[derive(Debug)]
pub(crate) struct PrimeWindow {
    /// The terms are odd and above 1.
    pub(crate) terms: Terms,
    /// Whether each term whose bit is set is prime.
    pub(crate) is_complete: bool,
    words: Vec<u64>,
}

impl PrimeWindow {
    /// Sieves with the first odd `primes`. They are complete if they reach the square root of the last term.
    pub(crate) fn new(terms: Terms, primes: &[u32], is_complete: bool) -> Self {
        Self::from_bytes(terms, Wheel::new_bytes, primes, is_complete)
    }

    /// Like [`PrimeWindow::new`], but begins with `bytes` that other primes have sieved. None of those is a term.
    pub(super) fn from_bytes(
        terms: Terms,
        bytes: impl FnOnce(&Wheel) -> Vec<u8>,
        primes: &[u32],
        is_complete: bool,
    ) -> Self {
        let Some(wheel) = Wheel::of(terms) else {
            // Only the first term can be the common divisor itself.
            let mut words = vec![0; terms.length.div_ceil(WORD_BITS)];
            words[0] = words::is_prime_u64(terms.first).into();
            return Self { terms, is_complete: true, words };
        };
        let mut words = wheel.sieve(bytes(&wheel), primes);
        for prime in
            [3, 5].iter().chain(&primes[primes.partition_point(|prime| u64::from(*prime) < terms.first)..])
        {
            if let Some(index) = terms.index_of((*prime).into()) {
                words[index / WORD_BITS] |= 1 << (index % WORD_BITS);
            }
        }
        Self { terms, is_complete, words }
    }

    /// Tests the terms whose bits are set, and clears the bits of the composite ones.
    pub(crate) fn completed(mut self) -> Self {
        let indices: Vec<usize> = self.ascending(0..self.terms.length).collect();
        let values: Vec<u64> = indices.iter().map(|index| self.terms.at(*index)).collect();
        let mut are_prime = vec![false; values.len()];
        words::is_prime_each(&values, &mut are_prime);
        for (index, is_prime) in indices.into_iter().zip(are_prime) {
            self.words[index / WORD_BITS] &= !(u64::from(!is_prime) << (index % WORD_BITS));
        }
        Self { is_complete: true, ..self }
    }

    /// Returns the bits. Those beyond the last term mean nothing.
    pub(crate) fn words(&self) -> &[u64] {
        &self.words
    }

    /// Returns the `indices` whose bits are set.
    #[inline]
    pub(crate) fn ascending(&self, indices: Range<usize>) -> impl Iterator<Item = usize> {
        let mut word = indices.start / WORD_BITS;
        let mut bits = self.words.get(word).map_or(0, |bits| bits & u64::MAX << (indices.start % WORD_BITS));
        std::iter::from_fn(move || {
            while bits == 0 {
                word += 1;
                bits = *self.words.get(word)?;
            }
            let index = word * WORD_BITS + bits.trailing_zeros() as usize;
            bits &= bits - 1;
            (index < indices.end).then_some(index)
        })
    }

    /// Like [`PrimeWindow::ascending`], from the end.
    #[inline]
    pub(crate) fn descending(&self, indices: Range<usize>) -> impl Iterator<Item = usize> {
        let mut word = indices.end / WORD_BITS;
        let mut bits = self.words.get(word).map_or(0, |bits| bits & !(u64::MAX << (indices.end % WORD_BITS)));
        std::iter::from_fn(move || {
            while bits == 0 {
                word = word.checked_sub(1)?;
                bits = self.words[word];
            }
            let bit = bits.ilog2() as usize;
            bits ^= 1 << bit;
            Some(word * WORD_BITS + bit).filter(|index| *index >= indices.start)
        })
    }

    /// Appends what [`PrimeWindow::ascending`] returns. It takes several bits of a word without a branch, since no
    /// processor can predict their number.
    pub(crate) fn list(&self, indices: Range<usize>, listed: &mut Vec<u32>) {
        with_newer_instructions(
            #[inline(always)]
            || self.list_bits(indices, listed),
        );
    }

    #[inline(always)]
    #[expect(clippy::cast_possible_truncation, reason = "a window has far fewer than 2^32 terms")]
    fn list_bits(&self, indices: Range<usize>, listed: &mut Vec<u32>) {
        const AT_ONCE: usize = 8;
        let words = indices.start / WORD_BITS..indices.end.div_ceil(WORD_BITS);
        let known = listed.len();
        let mut length = known;
        let mut mask = u64::MAX << (indices.start % WORD_BITS);
        for (word, mut bits) in words.clone().zip(self.words[words].iter().copied()) {
            let start = word * WORD_BITS;
            bits &= std::mem::replace(&mut mask, u64::MAX);
            if listed.len() < length + WORD_BITS {
                listed.resize(length + 16 * WORD_BITS, 0);
            }
            let count = bits.count_ones() as usize;
            for group in listed[length..length + WORD_BITS].as_chunks_mut::<AT_ONCE>().0 {
                for index in group {
                    *index = start as u32 + bits.trailing_zeros();
                    bits &= bits.wrapping_sub(1);
                }
                if bits == 0 {
                    break;
                }
            }
            length += count;
        }
        let beyond = listed[known..length].iter().rev().take_while(|index| **index as usize >= indices.end);
        listed.truncate(length - beyond.count());
    }
}
