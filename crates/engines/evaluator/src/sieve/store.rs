//! Keeps the sieving primes, and the windows and layers that later chunks can use.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, atomic::AtomicU64};

use super::{base_primes::BasePrimes, factors::FactorWindow, layer::FarLayer, primes::PrimeWindow};

/// A shelf holds at most this many items for each thread, so that it is quick to search.
const ITEMS_PER_THREAD: usize = 16;

#[derive(Debug)]
pub(crate) struct SieveStore {
    pub(crate) base: BasePrimes,
    pub(crate) prime_windows: Shelf<PrimeWindow>,
    pub(crate) factor_windows: Shelf<FactorWindow>,
    pub(crate) layers: Shelf<FarLayer>,
    pub(crate) records: Shelf<CallRecord>,
}

/// Counts the points at which one sieved call was used along one row.
#[derive(Debug, Default)]
pub(crate) struct CallRecord {
    /// A hash of the call and the row. A collision affects only the speed.
    pub(crate) key: u64,
    pub(crate) passed_points: AtomicU64,
    /// The value of `passed_points` at which the sieving ahead has paid off.
    pub(crate) owed_points: AtomicU64,
}

/// Holds the items that were used last.
#[derive(Debug)]
pub(crate) struct Shelf<T> {
    pub(crate) bytes_max: usize,
    bytes_of: fn(&T) -> usize,
    /// The latest comes last.
    items: Mutex<Vec<Arc<T>>>,
}

impl SieveStore {
    /// A ninth of `bytes` is left for the base primes.
    pub(crate) fn within(bytes: usize) -> Self {
        Self {
            base: BasePrimes::default(),
            prime_windows: Shelf::new(bytes / 9, |window| size_of_val(window.words())),
            factor_windows: Shelf::new(bytes / 9 * 2, FactorWindow::bytes),
            layers: Shelf::new(bytes / 9 * 5, FarLayer::bytes),
            records: Shelf::new(0, |_| 0),
        }
    }
}

impl<T> Shelf<T> {
    fn new(bytes_max: usize, bytes_of: fn(&T) -> usize) -> Self {
        Self { bytes_max, bytes_of, items: Mutex::default() }
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Arc<T>>> {
        self.items.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn find(&self, suits: impl Fn(&T) -> bool) -> Option<Arc<T>> {
        self.find_or_add(suits, || None)
    }

    /// Other threads wait for `make`.
    pub(crate) fn find_or_add(
        &self,
        suits: impl Fn(&T) -> bool,
        make: impl FnOnce() -> Option<T>,
    ) -> Option<Arc<T>> {
        let mut items = self.lock();
        let Some(index) = items.iter().rposition(|item| suits(item)) else {
            return Some(self.push(&mut items, make()?));
        };
        items[index..].rotate_left(1);
        items.last().cloned()
    }

    pub(crate) fn add(&self, item: T) -> Arc<T> {
        self.push(&mut self.lock(), item)
    }

    fn push(&self, items: &mut Vec<Arc<T>>, item: T) -> Arc<T> {
        let item = Arc::new(item);
        items.push(Arc::clone(&item));
        let mut bytes: usize = items.iter().map(|item| (self.bytes_of)(item)).sum();
        while bytes > self.bytes_max || items.len() > ITEMS_PER_THREAD * rayon::current_num_threads() {
            bytes -= (self.bytes_of)(&items.remove(0));
        }
        item
    }
}
