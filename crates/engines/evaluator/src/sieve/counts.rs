//! Counts the prime factors of consecutive integers, with two bytes for each and without a division.
//!
//! Each power of a sieving prime p adds to the count in the low byte of its multiples, and floor(4 log2 p) to the high
//! byte. The sieving primes reach the square root of n, so n has at most one other prime factor. If it has one, the high
//! byte is below 2 log2 n. Otherwise it is at least 3 log2 n. The threshold 3 floor(log2 n) tells the two apart.
#![expect(
    clippy::cast_possible_truncation,
    reason = "an index is within a window, and a logarithm is below 256"
)]

use super::terms::{Terms, lack};

/// The prime powers that divide this are sieved for one period, which is then copied.
const PERIOD: usize = 16 * 9 * 5 * 7;
/// The square of a prime adds this to the count of `Moebius`. Every term has fewer distinct prime factors, and fewer squares.
const SQUARE_COUNT: u16 = 16;
/// The powers below [`SEGMENTED_END`] go through the window in segments of this length, which fit the first-level cache.
const SEGMENT_TERMS: usize = 12 << 10;
const SEGMENTED_END: usize = 1 << 9;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FactorCount {
    Omega,
    BigOmega,
    Moebius,
}

/// The amount that a prime power adds to the state of each of its multiples.
#[derive(Clone, Copy)]
struct Increment {
    index: usize,
    stride: usize,
    amount: u16,
}

impl Increment {
    /// Adds the amount to the multiples in `states`, and makes `index` relative to the next segment.
    #[inline]
    fn add_to(&mut self, states: &mut [u16]) {
        let mut index = self.index;
        while let Some(state) = states.get_mut(index) {
            *state += self.amount;
            index += self.stride;
        }
        self.index = index - states.len();
    }
}

/// Returns the function's value for each term. The step is 1, and the odd `primes` reach the square root of the last
/// term, which has at most 53 bits.
pub(crate) fn count_factors(function: FactorCount, terms: Terms, primes: &[u32]) -> Vec<i8> {
    let increments = increments(function, terms, primes);
    let mut small = increments.small;
    let mut large = increments.large;
    let mut states = vec![0_u16; PERIOD.min(terms.length)];
    for mut increment in small.extract_if(.., |increment| PERIOD.is_multiple_of(increment.stride)) {
        increment.add_to(&mut states);
    }
    states.reserve(terms.length - states.len());
    while states.len() < terms.length {
        states.extend_from_within(..PERIOD.min(terms.length - states.len()));
    }
    for segment in states.chunks_mut(SEGMENT_TERMS) {
        for increment in &mut small {
            increment.add_to(segment);
        }
    }
    for increment in &mut large {
        increment.add_to(&mut states);
    }

    let mut values = Vec::with_capacity(terms.length);
    while values.len() < terms.length {
        let first = terms.at(values.len());
        let same_logarithm = ((2 << first.ilog2()) - first).min((terms.length - values.len()) as u64);
        let threshold = (3 * first.ilog2() as u16) << 8;
        let counts = states[values.len()..][..same_logarithm as usize]
            .iter()
            .map(|state| (state & 0xff) + u16::from(*state < threshold));
        if function == FactorCount::Moebius {
            values
                .extend(counts.map(|count| if count < SQUARE_COUNT { 1 - 2 * (count & 1) as i8 } else { 0 }));
        } else {
            values.extend(counts.map(|count| count as i8));
        }
    }
    values
}

/// The prime powers that have a multiple among the terms.
struct Increments {
    /// The powers below [`SEGMENTED_END`].
    small: Vec<Increment>,
    large: Vec<Increment>,
}

fn increments(function: FactorCount, terms: Terms, primes: &[u32]) -> Increments {
    let mut increments = Increments { small: Vec::new(), large: Vec::with_capacity(primes.len()) };
    for prime in std::iter::once(&2).chain(primes).map(|prime| u64::from(*prime)) {
        let logarithm = (u128::from(prime * prime).pow(2).ilog2() as u16) << 8;
        let mut power = prime;
        for exponent in 1.. {
            let index = lack(terms.first, power);
            if index >= terms.length as u64 {
                break;
            }
            let count = match (function, exponent) {
                (FactorCount::BigOmega, _) | (_, 1) => 1,
                (FactorCount::Moebius, 2) => SQUARE_COUNT,
                _ => 0,
            };
            // A power beyond the window has one multiple in it.
            let stride = power.min(terms.length.max(2 * PERIOD) as u64) as usize;
            let list = if stride < SEGMENTED_END { &mut increments.small } else { &mut increments.large };
            list.push(Increment { index: index as usize, stride, amount: logarithm + count });
            let Some(next) = power.checked_mul(prime) else { break };
            power = next;
        }
    }
    increments
}
