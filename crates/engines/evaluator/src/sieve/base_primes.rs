//! Keeps the primes with which the windows of a task are sieved.

use std::sync::{Arc, Mutex, PoisonError};

use super::{primes::PrimeWindow, terms::Terms};

/// The list grows by at most this many numbers at a time.
const GROWTH_MAX: u64 = 1 << 21;

/// The odd primes, as far as any window has needed them. Threads share them.
#[derive(Debug, Default)]
pub(crate) struct BasePrimes(Mutex<PrimeList>);

#[derive(Debug, Default)]
struct PrimeList {
    primes: Arc<Vec<u32>>,
    /// The list is complete below this even number.
    end: u64,
}

impl BasePrimes {
    /// No window is sieved with a larger prime. The list then takes 16 MB.
    pub(crate) const MAX: u64 = 1 << 26;

    /// Calls `sieve` with the odd primes up to `limit`, which is at most [`BasePrimes::MAX`].
    pub(crate) fn with<T>(&self, limit: u64, sieve: impl FnOnce(&[u32]) -> T) -> T {
        let mut list = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if list.end <= limit {
            // The next windows will need a few more.
            list.extend((limit + limit / 16 + 64) & !1);
        }
        let primes = Arc::clone(&list.primes);
        drop(list);
        sieve(&primes[..primes.partition_point(|prime| u64::from(*prime) <= limit)])
    }
}

impl PrimeList {
    #[expect(clippy::cast_possible_truncation, reason = "the primes have at most 27 bits")]
    fn extend(&mut self, end: u64) {
        let primes = Arc::make_mut(&mut self.primes);
        self.end = self.end.max(2);
        while self.end < end {
            let next_end = end.min(self.end * self.end).min(self.end + GROWTH_MAX);
            let terms = Terms { first: self.end + 1, step: 2, length: ((next_end - self.end) / 2) as usize };
            let needed = primes.partition_point(|prime| u64::from(*prime).pow(2) < next_end);
            let window = PrimeWindow::new(terms, &primes[..needed], true);
            primes.extend(window.ascending(0..terms.length).map(|index| terms.at(index) as u32));
            self.end = next_end;
        }
    }
}
