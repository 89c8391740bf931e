//! Finds the primes among odd terms, by the sieve of Eratosthenes with a bit for each.
//!
//! The smallest primes clear their multiples a word at a time, with a pattern that repeats. The next ones go through
//! the window in segments that fit the first-level cache, and skip the multiples of 3 and 5. The largest have few multiples, and go through it at once.

use std::ops::Range;

use super::terms::{Multiples, Terms};

const WORD_BITS: usize = u64::BITS as usize;
/// The primes below this have a pattern.
const PATTERN_END: u32 = 128;
/// A pattern is repeated to at least this many words, so that its loop runs on vectors.
const PATTERN_WORDS_MIN: usize = 64;
const SEGMENT_WORDS: usize = 3 << 10;
/// The primes below this go through a long window segment by segment, with the wheel.
const WHEELED_END: u32 = 1 << 14;
/// The wheel skips the multiples of 3 and 5. Only the remainders in [`SPOKES`] are prime to this number.
const WHEEL: usize = 3 * 5;
const SPOKES: [usize; 8] = [1, 2, 4, 7, 8, 11, 13, 14];
/// The primes that have few multiples are taken in groups of this size.
const GROUP_PRIMES: usize = 384;

/// A bit for each term, which is set unless a sieving prime is a proper divisor of it.
#[derive(Debug)]
pub(crate) struct PrimeWindow {
    /// They are odd and above 1.
    pub(crate) terms: Terms,
    /// Whether each term whose bit is set is prime.
    pub(crate) is_complete: bool,
    words: Vec<u64>,
}

impl PrimeWindow {
    /// Sieves with the first odd `primes`. They are complete if they reach the square root of the last term.
    pub(crate) fn new(terms: Terms, primes: &[u32], is_complete: bool) -> Self {
        let length = terms.length.div_ceil(WORD_BITS);
        let wheel = Wheel::of(terms);
        let wheeled_end =
            wheel.map_or(0, |_| WHEELED_END.min(u32::try_from(terms.length / 64).unwrap_or(u32::MAX)));
        let (smallest, others) = primes.split_at(primes.partition_point(|prime| *prime < PATTERN_END));
        let (wheeled, largest) = others.split_at(others.partition_point(|prime| *prime < wheeled_end));
        // A turn of the wheel may begin before the window, and end behind it.
        let padding = wheeled.last().map_or(0, |prime| (WHEEL * *prime as usize).div_ceil(WORD_BITS));
        let mut words = vec![u64::MAX; length + 2 * padding];

        let patterns: Vec<_> =
            smallest.iter().filter_map(|prime| terms.multiples(*prime)).map(pattern).collect();
        let mut turns = Vec::with_capacity(wheeled.len());
        for multiples in wheeled.iter().filter_map(|prime| terms.multiples(*prime)) {
            match wheel.filter(|_| multiples.stride > 1) {
                Some(wheel) => turns.push(wheel.first_turn(multiples, padding * WORD_BITS)),
                // The prime divides all terms.
                None => words.fill(0),
            }
        }
        for start in (0..length).step_by(SEGMENT_WORDS) {
            let end = padding + length.min(start + SEGMENT_WORDS);
            for pattern in &patterns {
                apply(pattern, start % pattern.len(), &mut words[padding + start..end]);
            }
            for turn in &mut turns {
                turn.first = clear_turns(&mut words, *turn, end * WORD_BITS);
            }
        }
        words.truncate(padding + length);
        words.drain(..padding);
        let mut pending = Vec::new();
        // The divisions of a group overlap, since no mispredicted branch stands between them.
        for group in largest.chunks(GROUP_PRIMES) {
            pending.clear();
            pending.extend(group.iter().filter_map(|prime| terms.multiples(*prime)));
            for multiples in &pending {
                clear(&mut words, *multiples);
            }
        }
        for prime in &primes[primes.partition_point(|prime| u64::from(*prime) < terms.first)..] {
            if let Some(index) = terms.index_of((*prime).into()) {
                words[index / WORD_BITS] |= 1 << (index % WORD_BITS);
            }
        }
        Self { terms, is_complete, words }
    }

    #[inline]
    pub(crate) fn has(&self, index: usize) -> bool {
        self.words[index / WORD_BITS] >> (index % WORD_BITS) & 1 == 1
    }

    /// Returns those of `indices` whose bits are set.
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
    #[expect(clippy::cast_possible_truncation, reason = "a window has far fewer than 2^32 terms")]
    pub(crate) fn list(&self, indices: Range<usize>, listed: &mut Vec<u32>) {
        const AT_ONCE: usize = 8;
        let words = indices.start / WORD_BITS..indices.end.div_ceil(WORD_BITS);
        let mut length = listed.len();
        for (word, mut bits) in words.clone().zip(self.words[words].iter().copied()) {
            let start = word * WORD_BITS;
            bits &= u64::MAX << indices.start.saturating_sub(start);
            bits &= u64::MAX >> (start + WORD_BITS).saturating_sub(indices.end);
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
        listed.truncate(length);
    }
}

/// The index of a term that 3 and 5 divide.
#[derive(Clone, Copy)]
struct Wheel(usize);

impl Wheel {
    /// Returns `None` if the step is not prime to [`WHEEL`].
    fn of(terms: Terms) -> Option<Self> {
        let [three, five] = [terms.multiples(3)?, terms.multiples(5)?];
        let is_common = |index: &usize| index % 3 == three.first && index % 5 == five.first;
        (0..WHEEL).find(is_common).filter(|_| three.stride * five.stride == WHEEL).map(Self)
    }

    /// Steps back to a multiple that 3 and 5 divide too. Its index counts the `padding` bits before the window.
    fn first_turn(self, multiples: Multiples, padding: usize) -> Multiples {
        let Multiples { first, stride } = multiples;
        // The cube of a unit modulo 15 is its inverse.
        let steps = (first + WHEEL - self.0) * (stride % WHEEL).pow(3) % WHEEL;
        Multiples { first: padding + first - steps * stride, stride }
    }
}

/// Clears the spokes of all turns that begin before `end`, and returns the beginning of the next.
#[inline]
fn clear_turns(words: &mut [u64], multiples: Multiples, end: usize) -> usize {
    let mut start = multiples.first;
    while start < end {
        for spoke in SPOKES {
            let index = start + spoke * multiples.stride;
            words[index / WORD_BITS] &= !(1 << (index % WORD_BITS));
        }
        start += WHEEL * multiples.stride;
    }
    start
}

#[inline]
fn clear(words: &mut [u64], multiples: Multiples) {
    let mut index = multiples.first;
    while let Some(word) = words.get_mut(index / WORD_BITS) {
        *word &= !(1 << (index % WORD_BITS));
        index += multiples.stride;
    }
}

/// Returns whole periods of the words that lack `multiples`.
fn pattern(multiples: Multiples) -> Vec<u64> {
    let mut period = vec![u64::MAX; multiples.stride];
    clear(&mut period, multiples);
    period.repeat(PATTERN_WORDS_MIN.div_ceil(multiples.stride))
}

/// Intersects `words` with the repetitions of `pattern`, from its word `phase` on.
fn apply(pattern: &[u64], phase: usize, words: &mut [u64]) {
    let intersect =
        |words: &mut [u64], masks: &[u64]| words.iter_mut().zip(masks).for_each(|(word, mask)| *word &= mask);
    let (head, rest) = words.split_at_mut((pattern.len() - phase).min(words.len()));
    intersect(head, &pattern[phase..]);
    for period in rest.chunks_mut(pattern.len()) {
        intersect(period, pattern);
    }
}
