//! Keeps tables of small primes: the divisors for trial division, and a sieve of Eratosthenes.
//!
//! A segment of the sieve is computed at its first use, in a fifth of a millisecond. All segments take 1.5 MiB, and
//! 4 MiB more where `prime(n)` has listed their primes.

use std::sync::{
    OnceLock,
    atomic::{AtomicU32, AtomicU64, Ordering::Relaxed},
};

pub(super) const SIEVE_BITS: u32 = 24;
/// The sieve has the numbers below this.
pub const SIEVE_END: u64 = 1 << SIEVE_BITS;
/// The number of primes below [`SIEVE_END`].
pub(crate) const SIEVE_PRIMES: u32 = 1_077_871;
/// Every composite number of the sieve has a prime factor below this.
pub(super) const TRIAL_END: u64 = SIEVE_END.isqrt();
const SEGMENT_NUMBERS: usize = 1 << 18;
const SEGMENTS: usize = (1 << SIEVE_BITS) / SEGMENT_NUMBERS;
/// The numbers that one word covers. It has a bit for each odd number.
const WORD_NUMBERS: usize = 128;
const SEGMENT_WORDS: usize = SEGMENT_NUMBERS / WORD_NUMBERS;

/// An odd prime p, prepared for a test of divisibility that needs no division. Multiplication by 1/p modulo 2^64 permutes the words, and takes the
/// multiples of p to their quotients, so it takes all other words to larger values.
#[derive(Debug, Clone, Copy)]
pub(super) struct TrialDivisor {
    pub(super) prime: u64,
    inverse: u64,
    quotient_max: u64,
}

impl TrialDivisor {
    const fn new(prime: u64) -> Self {
        // An odd number is its own inverse modulo 8, and each Newton iteration doubles the correct bits.
        let mut inverse = prime;
        while prime.wrapping_mul(inverse) != 1 {
            inverse = inverse.wrapping_mul(2_u64.wrapping_sub(prime.wrapping_mul(inverse)));
        }
        Self { prime, inverse, quotient_max: u64::MAX / prime }
    }

    /// Returns `None` unless the prime divides `n`.
    #[inline]
    pub(super) fn quotient(&self, n: u64) -> Option<u64> {
        let quotient = n.wrapping_mul(self.inverse);
        (quotient <= self.quotient_max).then_some(quotient)
    }
}

/// The odd primes below [`TRIAL_END`], ascending.
pub(super) static TRIAL_DIVISORS: [TrialDivisor; 563] = {
    let mut divisors = [TrialDivisor::new(3); 563];
    let mut count = 1;
    let mut candidate = 5;
    while candidate < TRIAL_END {
        let mut index = 0;
        while divisors[index].prime.pow(2) < candidate && candidate % divisors[index].prime != 0 {
            index += 1;
        }
        if candidate % divisors[index].prime != 0 {
            divisors[count] = TrialDivisor::new(candidate);
            count += 1;
        }
        candidate += 2;
    }
    assert!(count == divisors.len());
    divisors
};

// The entries are atomic only for `sieve_again`. A relaxed load is an ordinary one.
static SIEVED: [OnceLock<Box<[AtomicU64; SEGMENT_WORDS]>>; SEGMENTS] = [const { OnceLock::new() }; SEGMENTS];
static COUNTED: [OnceLock<Vec<AtomicU32>>; SEGMENTS] = [const { OnceLock::new() }; SEGMENTS];
static LISTED: [OnceLock<Vec<AtomicU32>>; SEGMENTS] = [const { OnceLock::new() }; SEGMENTS];

/// Computes the segments in use again, in case that a faulty core has computed them.
pub fn sieve_again() {
    for index in 0..SEGMENTS {
        if let Some(words) = SIEVED[index].get() {
            words.iter().zip(*sieve_segment(index)).for_each(|(kept, word)| kept.store(word, Relaxed));
        }
        if let Some(counts) = COUNTED[index].get() {
            counts.iter().zip(count_segment(index)).for_each(|(kept, count)| kept.store(count, Relaxed));
        }
        if let Some(primes) = LISTED[index].get() {
            primes.iter().zip(list_segment(index)).for_each(|(kept, prime)| kept.store(prime, Relaxed));
        }
    }
}

/// Returns a bit for each odd number of a segment, which is set if the number is prime.
#[inline]
fn segment(index: usize) -> &'static [AtomicU64; SEGMENT_WORDS] {
    SIEVED[index].get_or_init(|| Box::new(sieve_segment(index).map(AtomicU64::new)))
}

#[expect(clippy::cast_possible_truncation, reason = "a trial divisor has 12 bits")]
fn sieve_segment(index: usize) -> Box<[u64; SEGMENT_WORDS]> {
    let start = index * SEGMENT_NUMBERS;
    let mut words = Box::new([u64::MAX; SEGMENT_WORDS]);
    if index == 0 {
        // The number 1.
        words[0] ^= 1;
    }
    for divisor in &TRIAL_DIVISORS {
        let prime = divisor.prime as usize;
        let first_multiple = prime * (start.div_ceil(prime) | 1).max(prime);
        for bit in ((first_multiple - start) / 2..SEGMENT_NUMBERS / 2).step_by(prime) {
            words[bit / 64] &= !(1 << (bit % 64));
        }
    }
    words
}

/// Returns `None` from [`SIEVE_END`] on.
#[inline]
pub(super) fn lookup(n: u64) -> Option<bool> {
    let n = position(n)?;
    let word = segment(n / SEGMENT_NUMBERS)[n % SEGMENT_NUMBERS / WORD_NUMBERS].load(Relaxed);
    Some(n == 2 || word >> (n % WORD_NUMBERS / 2) & n as u64 & 1 == 1)
}

/// Returns the number of primes up to `n`, or `None` from [`SIEVE_END`] on.
pub(super) fn prime_count(n: u64) -> Option<u32> {
    let n = position(n)?;
    if n < 2 {
        return Some(0);
    }
    let word_index = n % SEGMENT_NUMBERS / WORD_NUMBERS;
    let odd_numbers = (n % WORD_NUMBERS).div_ceil(2);
    let word = u128::from(segment(n / SEGMENT_NUMBERS)[word_index].load(Relaxed)) & ((1 << odd_numbers) - 1);
    Some(counts(n / SEGMENT_NUMBERS)[word_index].load(Relaxed) + word.count_ones())
}

/// Returns the n-th prime, or `None` if it lies beyond the sieve. The first is 2.
pub(super) fn nth_prime(n: u32) -> Option<u32> {
    if !(2..=SIEVE_PRIMES).contains(&n) {
        return (n == 1).then_some(2);
    }
    // By Rosser's theorem the prime exceeds n ln n, and ln 2 exceeds 11/16.
    let lowest = (n * n.ilog2() / 16 * 11) as usize / SEGMENT_NUMBERS;
    let index = (lowest..SEGMENTS).find(|index| counts(*index)[SEGMENT_WORDS].load(Relaxed) >= n)?;
    let primes = LISTED[index].get_or_init(|| list_segment(index).map(AtomicU32::new).collect());
    let rank = n.checked_sub(counts(index)[0].load(Relaxed) + 1)?;
    Some(primes.get(rank as usize)?.load(Relaxed))
}

/// Returns the odd primes of a segment.
#[expect(clippy::cast_possible_truncation, reason = "the numbers of the sieve have 24 bits")]
fn list_segment(index: usize) -> impl Iterator<Item = u32> {
    let odd_numbers = (index * SEGMENT_NUMBERS + 1..(index + 1) * SEGMENT_NUMBERS).step_by(2);
    odd_numbers.filter(|n| lookup(*n as u64) == Some(true)).map(|prime| prime as u32)
}

#[inline]
fn position(n: u64) -> Option<usize> {
    usize::try_from(n).ok().filter(|_| n < SIEVE_END)
}

/// Returns the number of primes before each word of a segment, and before its end. The prime 2 counts from the start.
fn counts(index: usize) -> &'static [AtomicU32] {
    COUNTED[index].get_or_init(|| count_segment(index).into_iter().map(AtomicU32::new).collect())
}

fn count_segment(index: usize) -> Vec<u32> {
    let mut count = index.checked_sub(1).map_or(1, |previous| counts(previous)[SEGMENT_WORDS].load(Relaxed));
    let mut counts = Vec::with_capacity(SEGMENT_WORDS + 1);
    counts.push(count);
    for word in segment(index) {
        count += word.load(Relaxed).count_ones();
        counts.push(count);
    }
    counts
}
