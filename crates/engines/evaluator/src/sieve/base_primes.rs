//! Keeps the primes with which windows are sieved.

use std::{
    ops::Range,
    sync::{Arc, Mutex, PoisonError},
};

use super::{primes::PrimeWindow, terms::Terms};

/// At most this many numbers are sieved at a time.
const GROWTH_MAX: u64 = 1 << 23;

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
    /// Larger primes are found anew for each use. The list then takes 16 MB.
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

    /// Cuts the numbers from the even `start` up to `limit` into stretches for [`BasePrimes::within`]. Smaller primes have
    /// more multiples, and get shorter stretches.
    pub(super) fn stretches(mut start: u64, limit: u64) -> impl Iterator<Item = Range<u64>> {
        let end = (limit + 1) & !1;
        std::iter::from_fn(move || {
            let numbers = start..end.min(start + (start / 16 * 2).clamp(1 << 16, GROWTH_MAX));
            start = numbers.end;
            (!numbers.is_empty()).then_some(numbers)
        })
    }

    /// Calls `sieve` with the odd primes of a stretch below 2^32.
    pub(super) fn within(&self, numbers: Range<u64>, sieve: impl FnOnce(&[u32])) {
        if numbers.end <= Self::MAX {
            return self.with(numbers.end, |primes| {
                sieve(&primes[primes.partition_point(|prime| u64::from(*prime) < numbers.start)..]);
            });
        }
        let mut found = Vec::new();
        append(&self.with(numbers.end.isqrt(), |primes| odd_window(numbers, primes)), &mut found);
        sieve(&found);
    }
}

impl PrimeList {
    fn extend(&mut self, end: u64) {
        let primes = Arc::make_mut(&mut self.primes);
        self.end = self.end.max(2);
        while self.end < end {
            let next_end = end.min(self.end * self.end).min(self.end + GROWTH_MAX);
            let needed = primes.partition_point(|prime| u64::from(*prime).pow(2) < next_end);
            append(&odd_window(self.end..next_end, &primes[..needed]), primes);
            self.end = next_end;
        }
    }
}

/// Both ends of `numbers` are even.
fn odd_window(numbers: Range<u64>, primes: &[u32]) -> PrimeWindow {
    let length = usize::try_from((numbers.end - numbers.start) / 2).expect("a stretch is short");
    PrimeWindow::new(Terms { first: numbers.start + 1, step: 2, length }, primes, true)
}

fn append(window: &PrimeWindow, primes: &mut Vec<u32>) {
    let first = u32::try_from(window.terms.first).expect("a sieving prime has 32 bits");
    let known = primes.len();
    window.list(0..window.terms.length, primes);
    for index in &mut primes[known..] {
        *index = first + 2 * *index;
    }
}
