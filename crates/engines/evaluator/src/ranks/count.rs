//! Counts the primes up to x in about x^(3/4) / ln(x)^2 steps, and 8 sqrt(x) bytes.
//!
//! Let S(v) count the odd numbers from 3 to v that a sieve of Eratosthenes has left so far. Sieving with the odd prime p
//! removes, for v >= p^2, the multiples p * m where m is at least p and still left:
//!
//! ```text
//! S(v) -= S(v / p) - (the number of odd primes below p)
//! ```
//!
//! After all primes up to sqrt(x), S(x) counts the odd primes. The recurrence needs S only at v <= sqrt(x), and at
//! v = x / k for k <= sqrt(x). After the prime p, it needs only those k that have no prime factor up to p.

use arithmetic::control::{Cancelled, Control};

use crate::words;

/// Returns the cost of counting the primes up to `x`.
pub(crate) fn count_units(x: u64) -> u64 {
    let root = x.isqrt();
    200 + 60 * root + root * root.isqrt() / 4
}

/// Returns the position of the largest odd number up to `v` among the odd numbers. That is also S(v) at the start.
fn position(v: u64) -> usize {
    ((v - 1) / 2) as usize
}

/// `x` must be at least 3.
#[expect(clippy::cast_possible_truncation, reason = "the root fits 32 bits")]
pub(super) fn count_primes(x: u64, control: &Control) -> Result<u64, Cancelled> {
    let root = x.isqrt();
    let odd_numbers = || (1..=root as u32).step_by(2);
    // S(v) and S(x / k), at the positions of v and k.
    let mut small: Vec<u32> = odd_numbers().map(|v| v / 2).collect();
    let mut large: Vec<u64> = odd_numbers().map(|k| (x / u64::from(k) - 1) / 2).collect();
    // The k above 1 that are still needed are those from `first` on.
    let mut divisors: Vec<u32> = odd_numbers().skip(1).collect();
    let mut first = 0;
    for (smaller_primes, prime) in (0_u32..).zip(words::primes().skip(1).take_while(|prime| *prime <= root)) {
        control.check()?;
        if prime * prime <= root {
            divisors.retain(|k| k % prime as u32 != 0);
        } else {
            // Only primes are left.
            first += 1;
        }
        let quotient = x / prime;
        let divisor_max = quotient / prime;
        let needed = [1].iter().chain(&divisors[first..]).map(|k| u64::from(*k));
        for k in needed.take_while(|k| *k <= divisor_max) {
            let left = if k * prime <= root {
                large[position(k * prime)]
            } else {
                small[position(quotient / k)].into()
            };
            large[position(k)] -= left - u64::from(smaller_primes);
        }
        // For odd m, the v from p * m to below p * (m + 2) share S(v / p). Descending order reads it before it changes.
        for index in (position(prime)..=position(root / prime)).rev() {
            let removed = small[index] - smaller_primes;
            for count in small[position(prime * (2 * index as u64 + 1))..].iter_mut().take(prime as usize) {
                *count -= removed;
            }
        }
    }
    Ok(large[0] + 1)
}
