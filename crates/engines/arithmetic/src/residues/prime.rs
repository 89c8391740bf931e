//! Tests 64-bit integers for primality deterministically, and derives random primes from a seed.

use std::collections::BTreeSet;

use wire::digest::{Domain, Hasher};

use super::{miller_rabin::passes_miller_rabin, modulus::Modulus};

/// The bit length of the primes that [`random_primes`] returns.
pub const RANDOM_PRIME_BITS: u32 = 61;
/// The maximum number of primes per call of [`random_primes`].
pub const RANDOM_PRIMES_MAX: usize = 1 << 20;

/// Returns whether `n` is prime, by a Miller-Rabin test that is deterministic for all 64-bit integers.
pub fn is_prime(n: u64) -> bool {
    const SMALL: [u64; 12] = [2, 3, 5, 7, 11, 13, 17, 19, 23, 29, 31, 37];
    for prime in SMALL {
        if n.is_multiple_of(prime) {
            return n == prime;
        }
    }
    if n < 41 * 41 {
        return n > 1;
    }
    passes_miller_rabin(n)
}

/// Derives `count` distinct primes between 2^60 and 2^61 from `bytes`, at most [`RANDOM_PRIMES_MAX`]. The
/// same bytes give the same primes on every machine. If the bytes are random, the primes are practically
/// uniform and independent.
///
/// The candidates are the little-endian 64-bit words, in order, of the digests of `bytes` and a counter (hash
/// domain `Primes`). Each is truncated to 61 bits, with the highest and lowest bit set, and is accepted if it
/// is prime and not yet in the list. All randomness comes from the caller.
pub fn random_primes(bytes: &[u8], count: usize) -> Vec<Modulus> {
    let count = count.min(RANDOM_PRIMES_MAX);
    let mut hasher = Hasher::new(Domain::Primes);
    hasher.update(&(bytes.len() as u64).to_le_bytes());
    hasher.update(bytes);
    let mut seen = BTreeSet::new();
    let mut primes = Vec::with_capacity(count);
    let mut counter = 0_u64;
    while primes.len() < count {
        let mut block = hasher.clone();
        block.update(&counter.to_le_bytes());
        counter += 1;
        let digest = block.finish();
        let (words, _) = digest.0.as_chunks::<8>();
        for word in words {
            let top = 1 << (RANDOM_PRIME_BITS - 1);
            let candidate = (u64::from_le_bytes(*word) % top) | top | 1;
            if primes.len() < count && is_prime(candidate) && seen.insert(candidate) {
                primes.push(Modulus::of_odd(candidate));
            }
        }
    }
    primes
}
