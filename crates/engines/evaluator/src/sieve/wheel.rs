//! Clears the multiples of primes among the odd terms that neither 3 nor 5 divides.
//!
//! A byte stands for one *period* of consecutive terms, and its bits for the eight *spokes* among them that are left. The
//! multiples of a prime p then repeat after p bytes, a *turn*, in which they meet each of the eight bits once.
//!
//! The smallest primes clear their multiples with patterns, which run on vectors. The next ones go through segments that fit
//! the first-level cache, and larger ones through all bytes at once. The largest have no whole turn.
#![expect(clippy::cast_possible_truncation, reason = "an index is below a prime, or within a window")]

use super::{
    instructions::with_newer_instructions,
    terms::{Multiples, Terms},
};

/// The primes below this have a pattern, if there are enough bytes.
const PATTERN_END: usize = 170;
const PATTERN_BYTES_MIN: usize = 1 << 9;
const PATTERN_BYTES_MAX: usize = 1 << 15;
const SEGMENT_BYTES: usize = 24 << 10;
const SEGMENTED_END: usize = 10 << 10;
/// The primes that have few multiples are taken in groups of this size.
const GROUP_PRIMES: usize = 256;
const SPARE_BYTES: usize = 8;
const PERIOD_MAX: usize = 15;

/// Lays out a stretch of a progression in bytes. Two stretches agree on where a byte begins.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Wheel {
    /// The terms from the beginning of the first byte to the end of the stretch.
    pub(super) terms: Terms,
    /// The number of those terms that precede the stretch.
    skipped: usize,
    period: usize,
    spokes: [usize; 8],
    /// The bit for each term of a period, or 0.
    bits: [u8; PERIOD_MAX],
}

/// The multiples of a prime.
struct Turn {
    /// The first byte of the next turn.
    start: usize,
    prime: usize,
    /// For each bit, its byte within a turn.
    offsets: [u32; 8],
}

/// A table by two remainders modulo the period: that of a prime, and that of its first multiple. An entry has two numbers
/// for each spoke: the steps from the first multiple to that spoke, and the whole periods that the remainders add up to.
type SpokeSteps<const PERIOD: usize> = [[[[u8; 8]; 2]; PERIOD]; PERIOD];

/// Calls a method with the wheel's period as a constant, which is quick to divide by.
macro_rules! with_period {
    ($wheel:ident.$method:ident($($argument:expr),*)) => {
        match $wheel.period {
            8 => with_newer_instructions(#[inline(always)] || $wheel.$method::<8>($($argument),*)),
            10 => with_newer_instructions(#[inline(always)] || $wheel.$method::<10>($($argument),*)),
            12 => with_newer_instructions(#[inline(always)] || $wheel.$method::<12>($($argument),*)),
            _ => with_newer_instructions(#[inline(always)] || $wheel.$method::<PERIOD_MAX>($($argument),*)),
        }
    };
}

impl Wheel {
    /// Returns the number of terms for each byte.
    pub(crate) fn period(step: u64) -> usize {
        match (step % 3, step % 5) {
            (0, 0) => 8,
            (0, _) => 10,
            (_, 0) => 12,
            _ => PERIOD_MAX,
        }
    }

    /// The step is even. Returns `None` if all terms have a common divisor.
    pub(super) fn of(stretch: Terms) -> Option<Self> {
        let step = stretch.step;
        let mut remainders = [stretch.first, step];
        while remainders[1] > 0 {
            remainders = [remainders[1], remainders[0] % remainders[1]];
        }
        if remainders[0] > 1 {
            return None;
        }
        let period = Self::period(step);
        let skipped = (stretch.first / step % period as u64) as usize;
        let first = stretch.first - skipped as u64 * step;
        let is_spoke = |index: &usize| {
            let residue = first % 15 + step % 15 * *index as u64;
            !residue.is_multiple_of(3) && !residue.is_multiple_of(5)
        };
        let mut spokes = [0; 8];
        let mut bits = [0; PERIOD_MAX];
        for (bit, spoke) in (0..period).filter(is_spoke).enumerate() {
            spokes[bit] = spoke;
            bits[spoke] = 1 << bit;
        }
        Some(Self {
            terms: Terms { first, step, length: skipped + stretch.length },
            skipped,
            period,
            spokes,
            bits,
        })
    }

    pub(super) fn bytes(&self) -> usize {
        self.terms.length.div_ceil(self.period)
    }

    /// Returns an empty list that [`Wheel::sieve`] need not move.
    pub(super) fn new_bytes(&self) -> Vec<u8> {
        Vec::with_capacity(self.bytes() + 128)
    }

    /// Returns the byte at which a stretch of these terms begins.
    pub(super) fn byte_of(&self, inner: &Self) -> usize {
        ((inner.terms.first - self.terms.first) / self.terms.step) as usize / self.period
    }

    /// Clears all multiples of the ascending `primes`, also the primes themselves. Returns a bit for each term of the stretch.
    /// `bytes` is empty, or other primes have sieved it.
    pub(super) fn sieve(&self, mut bytes: Vec<u8>, primes: &[u32]) -> Vec<u64> {
        bytes.resize(self.bytes() + SPARE_BYTES, u8::MAX);
        with_period!(self.clear(&mut bytes, split(primes, 7).1));
        with_period!(self.spread(bytes))
    }

    #[inline(always)]
    fn clear<const PERIOD: usize>(&self, bytes: &mut [u8], primes: &[u32]) {
        let length = bytes.len() - SPARE_BYTES;
        let (turning, largest) = split(primes, 3 * length);
        let (small, medium) = split(turning, SEGMENTED_END);
        let (smallest, small) = split(small, PATTERN_END.min(length / 64));
        let mut steps = [[[[0; 8]; 2]; PERIOD]; PERIOD];
        for (remainder, steps) in steps.iter_mut().enumerate() {
            for count in 0..PERIOD {
                let distance = count * remainder % PERIOD;
                for (bit, spoke) in self.spokes.into_iter().enumerate() {
                    let carry = usize::from(spoke < distance);
                    let [counts, carries] = &mut steps[spoke + carry * PERIOD - distance];
                    counts[bit] = count as u8;
                    carries[bit] = (count * remainder / PERIOD + carry) as u8;
                }
            }
        }
        let turn = |prime: &u32| Some(Turn::new(self.terms.multiples(*prime)?, &steps));

        let patterns = patterns(smallest.iter().filter_map(turn), PATTERN_BYTES_MAX.min(length / 8));
        let mut turns: Vec<Turn> = small.iter().filter_map(turn).collect();
        for start in (0..length).step_by(SEGMENT_BYTES) {
            let bytes = &mut bytes[..length.min(start + SEGMENT_BYTES)];
            for pattern in &patterns {
                apply(pattern, start % pattern.len(), &mut bytes[start..]);
            }
            for turn in &mut turns {
                turn.clear_whole(bytes);
            }
        }
        for turn in &turns {
            turn.clear_rest(bytes);
        }
        let mut pending = Vec::new();
        // The divisions of a group overlap, since no mispredicted branch stands between them.
        for group in medium.chunks(GROUP_PRIMES) {
            self.terms.list_multiples(group, &mut pending);
            for multiples in &pending {
                let mut turn = Turn::new(*multiples, &steps);
                turn.clear_whole(&mut bytes[..length]);
                turn.clear_rest(bytes);
            }
        }
        self.visit::<PERIOD>(largest, |hits| {
            for hit in hits {
                bytes[(hit >> 8) as usize] &= !(*hit as u8);
            }
        });
    }

    /// Reports the multiples of primes above 5, in groups. A multiple is encoded as 256 times its byte plus its bit mask.
    pub(super) fn for_each_multiple(&self, primes: &[u32], found: impl FnMut(&[u64])) {
        with_period!(self.visit(primes, found));
    }

    /// Each pass takes one multiple of each prime of a group, so that no branch depends on a single prime.
    #[inline(always)]
    fn visit<const PERIOD: usize>(&self, primes: &[u32], mut found: impl FnMut(&[u64])) {
        let terms = self.terms;
        let mut pending = [Multiples { first: 0, stride: 0 }; GROUP_PRIMES];
        let mut firsts = Vec::new();
        let mut hits = [0; GROUP_PRIMES];
        for group in primes.chunks(GROUP_PRIMES) {
            let mut count = 0;
            terms.list_multiples(group, &mut firsts);
            for multiples in &firsts {
                pending[count % GROUP_PRIMES] = *multiples;
                count += usize::from(multiples.first < terms.length);
            }
            while count > 0 {
                let mut hit_count = 0;
                for position in 0..std::mem::take(&mut count).min(GROUP_PRIMES) {
                    let Multiples { first, stride } = pending[position];
                    let bit = self.bits[first % PERIOD];
                    hits[hit_count % GROUP_PRIMES] = ((first / PERIOD) as u64) << 8 | u64::from(bit);
                    hit_count += usize::from(bit != 0);
                    pending[count % GROUP_PRIMES] = Multiples { first: first + stride, stride };
                    count += usize::from(first + stride < terms.length);
                }
                found(&hits[..hit_count]);
            }
        }
    }

    #[inline(always)]
    fn spread<const PERIOD: usize>(&self, mut bytes: Vec<u8>) -> Vec<u64> {
        let mut periods = [0_u16; 256];
        for byte in 1..periods.len() {
            periods[byte] = periods[byte & (byte - 1)] | 1 << self.spokes[byte.trailing_zeros() as usize];
        }
        let length = (self.terms.length - self.skipped).div_ceil(64);
        // 64 bytes expand to `PERIOD` words.
        let mut words = vec![0_u64; (length + 1).next_multiple_of(PERIOD)];
        bytes.resize(words.len() / PERIOD * 64, 0);
        for (bytes, words) in bytes.as_chunks::<64>().0.iter().zip(words.as_chunks_mut::<PERIOD>().0) {
            // Eight bytes expand to `PERIOD` bytes and some zeros, which the next group overwrites.
            let mut spread = [0; 7 * PERIOD_MAX + size_of::<u128>()];
            for (number, eight) in bytes.as_chunks::<8>().0.iter().enumerate() {
                let half = |four: &[u8]| {
                    four.iter()
                        .rev()
                        .fold(0, |bits, byte| bits << PERIOD | u64::from(periods[usize::from(*byte)]))
                };
                let bits = u128::from(half(&eight[..4])) | u128::from(half(&eight[4..])) << (4 * PERIOD);
                spread[number * PERIOD..][..size_of::<u128>()].copy_from_slice(&bits.to_le_bytes());
            }
            for (word, bytes) in words.iter_mut().zip(spread.as_chunks::<8>().0) {
                *word = u64::from_le_bytes(*bytes);
            }
        }
        for index in 0..length {
            words[index] = words[index] >> self.skipped | words[index + 1] << 1 << (63 - self.skipped);
        }
        words.truncate(length);
        words
    }
}

impl Turn {
    #[inline(always)]
    fn new<const PERIOD: usize>(multiples: Multiples, steps: &SpokeSteps<PERIOD>) -> Self {
        let first = multiples.first as u32;
        let prime = multiples.stride as u32;
        let period = PERIOD as u32;
        let mut offsets = [0; 8];
        let [counts, carries] = &steps[(prime % period) as usize][(first % period) as usize];
        for (bit, offset) in offsets.iter_mut().enumerate() {
            *offset = first / period + u32::from(counts[bit]) * (prime / period) + u32::from(carries[bit]);
        }
        Self { start: 0, prime: multiples.stride, offsets }
    }

    /// Clears the further turns that end within `bytes`.
    #[inline(always)]
    fn clear_whole(&mut self, bytes: &mut [u8]) {
        let length = bytes.len();
        let offsets = self.offsets;
        let mut rest = &mut bytes[self.start..];
        while rest.len() >= self.prime {
            let turn;
            (turn, rest) = rest.split_at_mut(self.prime);
            for (bit, offset) in offsets.into_iter().enumerate() {
                // SAFETY: the first multiple is below the prime, and fewer steps than a period lead from it to this one. So
                // its byte is below the prime too, which is the length of `turn`.
                *unsafe { turn.get_unchecked_mut(offset as usize) } &= !(1 << bit);
            }
        }
        self.start = length - rest.len();
    }

    /// Clears the last turn, which is incomplete. The multiples beyond the end go to the spare bytes, without a branch.
    #[inline(always)]
    fn clear_rest(&self, bytes: &mut [u8]) {
        let rest = &mut bytes[self.start..];
        let end = rest.len().checked_sub(SPARE_BYTES).expect("no whole turn reaches the spare bytes");
        for (bit, offset) in self.offsets.into_iter().enumerate() {
            let offset = offset as usize;
            rest[std::hint::select_unpredictable(offset < end, offset, end + bit)] &= !(1 << bit);
        }
    }
}

/// Returns the primes below `end`, and the others.
fn split(primes: &[u32], end: usize) -> (&[u32], &[u32]) {
    primes.split_at(primes.partition_point(|prime| (*prime as usize) < end))
}

/// Returns patterns that hold whole turns of several primes each.
fn patterns(turns: impl Iterator<Item = Turn>, bytes_max: usize) -> Vec<Vec<u8>> {
    let mut patterns: Vec<Vec<u8>> = Vec::new();
    for mut turn in turns {
        let shared = patterns.pop_if(|pattern| pattern.len() * turn.prime <= bytes_max);
        let mut pattern = shared.as_deref().unwrap_or(&[u8::MAX]).repeat(turn.prime);
        turn.clear_whole(&mut pattern);
        patterns.push(pattern);
    }
    for pattern in patterns.iter_mut().filter(|pattern| pattern.len() < PATTERN_BYTES_MIN) {
        *pattern = pattern.repeat(PATTERN_BYTES_MIN.div_ceil(pattern.len()));
    }
    patterns
}

/// Intersects `bytes` with the repetitions of `pattern`, from its byte `phase` on.
#[inline(always)]
fn apply(pattern: &[u8], phase: usize, bytes: &mut [u8]) {
    let intersect =
        |bytes: &mut [u8], masks: &[u8]| bytes.iter_mut().zip(masks).for_each(|(byte, mask)| *byte &= mask);
    let (head, rest) = bytes.split_at_mut((pattern.len() - phase).min(bytes.len()));
    intersect(head, &pattern[phase..]);
    for period in rest.chunks_mut(pattern.len()) {
        intersect(period, pattern);
    }
}
