//! Keeps a worker's [`ScanCache`] between its tasks, together with the reservation of its memory.
//!
//! The cache takes only spare memory, so no scan waits or is refused for it. It gives way to a task that waits for memory.

use std::{
    num::NonZeroUsize,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use arithmetic::control::Control;
use compute::engine::{self, ScanCache};
use job::task::Task;

use super::memory::{self, Reservation};

/// A cache that no task has used for this long is dropped.
const IDLE_TIME_MAX: Duration = Duration::from_secs(30);

/// The owner of one cache at a time.
#[derive(Debug)]
pub struct ScanMemory {
    threads: NonZeroUsize,
    kept: Mutex<Option<KeptCache>>,
}

#[derive(Debug)]
struct KeptCache {
    cache: Arc<ScanCache>,
    /// The running tasks share it.
    reservation: Arc<Reservation>,
    used_at: Instant,
}

impl Default for ScanMemory {
    fn default() -> Self {
        Self::new(std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN))
    }
}

impl ScanMemory {
    /// Reserves nothing before the first scan.
    #[must_use]
    pub fn new(threads: NonZeroUsize) -> Self {
        Self { threads, kept: Mutex::default() }
    }

    fn lock(&self) -> MutexGuard<'_, Option<KeptCache>> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Like [`ScanMemory::attach`], if the task gains from it.
    pub(crate) fn attach_for(&self, task: &Task, control: &Control) -> Option<Arc<Reservation>> {
        engine::uses_scan_cache(task).then(|| self.attach(control))
    }

    /// Gives the cache to a computation. The caller holds the reservation until that ends.
    pub(crate) fn attach(&self, control: &Control) -> Arc<Reservation> {
        let mut kept = self.lock();
        let kept = kept.get_or_insert_with(|| {
            let reservation = Arc::new(self.reserve());
            let cache = Arc::new(ScanCache::within(reservation.bytes()));
            KeptCache { cache, reservation, used_at: Instant::now() }
        });
        kept.used_at = Instant::now();
        kept.cache.attach(control);
        Arc::clone(&kept.reservation)
    }

    fn reserve(&self) -> Reservation {
        memory::reserve_spare(ScanCache::bytes_max(self.threads), self.threads)
    }

    /// Makes later tasks begin with an empty cache.
    pub(crate) fn clear(&self) {
        *self.lock() = None;
    }

    /// Drops the cache if it is idle, if a task or the owner needs its memory, or if a far larger one would fit now.
    pub(crate) fn review(&self, now: Instant) {
        self.lock().take_if(|kept| {
            if Arc::strong_count(&kept.reservation) > 1 {
                kept.used_at = now;
            }
            let bytes = kept.reservation.bytes();
            now.saturating_duration_since(kept.used_at) > IDLE_TIME_MAX
                || (bytes > 0 && memory::is_wanted())
                || (2 * bytes < ScanCache::bytes_max(self.threads) && 2 * bytes < self.reserve().bytes())
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cache_of(memory: &ScanMemory) -> Arc<ScanCache> {
        let control = Control::default();
        memory.attach(&control);
        ScanCache::of(&control)
    }

    #[test]
    fn a_cache_serves_one_owner_until_it_is_idle_or_cleared() {
        let memory = ScanMemory::new(NonZeroUsize::MIN);
        let first = cache_of(&memory);
        assert!(!Arc::ptr_eq(&first, &cache_of(&ScanMemory::new(NonZeroUsize::MIN))));

        let running = memory.attach(&Control::default());
        memory.review(Instant::now() + 2 * IDLE_TIME_MAX);
        assert!(Arc::ptr_eq(&first, &cache_of(&memory)));

        drop(running);
        memory.review(Instant::now() + 2 * IDLE_TIME_MAX);
        let second = cache_of(&memory);
        assert!(!Arc::ptr_eq(&first, &second));

        memory.clear();
        assert!(!Arc::ptr_eq(&second, &cache_of(&memory)));
    }
}
