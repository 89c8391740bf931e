//! Names a call of `prime_pi` or `prime` that lies beyond the table of small primes, and within the limits.

use expression::Function;
use wire::limits::{PRIME_INDEX_DIGITS_MAX, PRIME_PI_DIGITS_MAX};

use super::count::count_units;
use crate::words::{SIEVE_END, SIEVE_PRIMES};

const COUNTED_MAX: u64 = 10_u64.pow(PRIME_PI_DIGITS_MAX);
const RANK_MAX: u64 = 10_u64.pow(PRIME_INDEX_DIGITS_MAX);

#[derive(Debug, Clone, Copy)]
pub(crate) enum RankQuestion {
    CountUpTo(u64),
    Nth(u64),
}

impl RankQuestion {
    #[inline]
    pub(crate) fn of(function: Function, argument: i128) -> Option<Self> {
        match (function, u64::try_from(argument).ok()?) {
            (Function::PrimePi, x @ SIEVE_END..=COUNTED_MAX) => Some(Self::CountUpTo(x)),
            (Function::Prime, n @ ..=RANK_MAX) if n > u64::from(SIEVE_PRIMES) => Some(Self::Nth(n)),
            _ => None,
        }
    }

    /// Returns x, or an estimate of the n-th prime.
    #[inline]
    pub(super) fn size(self) -> u64 {
        match self {
            Self::CountUpTo(x) => x,
            Self::Nth(n) => n * u64::from(n.ilog2() + 5) * 7 / 10,
        }
    }

    /// Returns its cost if nothing is known nearby.
    pub(crate) fn units_alone(self) -> u64 {
        match self {
            Self::CountUpTo(x) => count_units(x),
            // An estimate misses the prime by a fraction of its square root.
            Self::Nth(_) => count_units(self.size()) + 50 * self.size().isqrt(),
        }
    }
}
