//! Holds what one worker keeps between its scan tasks. It affects only the speed: no outcome and no counted work depends
//! on what it holds, or on its size.

use std::{num::NonZeroUsize, sync::Arc};

use arithmetic::control::Control;

use crate::{memo::Memo, ranks::PrimeRanks, sieve::SieveStore};

/// A cache may always take this much. It is part of the memory that a worker leaves free for expressions.
const BYTES_MIN: u64 = 16 << 20;
const SHARED_BYTES: u64 = 224 << 20;
/// Each thread may run a task of its own, which sieves elsewhere.
const THREAD_BYTES: u64 = 32 << 20;
const MEMO_BYTES_MAX: u64 = 64 << 20;

/// Two replicas must never share one, since a fault in it would make both wrong.
#[derive(Debug)]
pub struct ScanCache {
    bytes: u64,
    pub(crate) memo: Memo,
    pub(crate) sieves: SieveStore,
    pub(crate) ranks: PrimeRanks,
}

impl Default for ScanCache {
    fn default() -> Self {
        Self::within(Self::bytes_max(NonZeroUsize::MIN))
    }
}

impl ScanCache {
    /// Returns the size beyond which a cache for `threads` threads gains little.
    #[must_use]
    pub fn bytes_max(threads: NonZeroUsize) -> u64 {
        SHARED_BYTES + THREAD_BYTES * threads.get() as u64
    }

    /// Returns an empty cache that grows to about `bytes`. Even the smallest has room for the base primes, and for the
    /// counts of primes of one evaluation.
    #[must_use]
    pub fn within(bytes: u64) -> Self {
        let bytes = bytes.max(BYTES_MIN);
        let memo_bytes = (bytes / 4).min(MEMO_BYTES_MAX);
        let rest = usize::try_from(bytes - memo_bytes).unwrap_or(usize::MAX);
        Self {
            bytes,
            memo: Memo::within(memo_bytes),
            sieves: SieveStore::within(rest / 4 * 3),
            ranks: PrimeRanks::within(rest / 4),
        }
    }

    /// Lets the computation of `control` use this cache. It must not have begun.
    pub fn attach(self: &Arc<Self>, control: &Control) {
        control.set_extension(Arc::clone(self));
    }

    /// Returns the cache of `control`. If it has none, it gets a fresh one.
    #[must_use]
    pub fn of(control: &Control) -> Arc<Self> {
        Self::with(control, Arc::clone)
    }

    /// Like [`ScanCache::of`], but threads do not contend for the count of references.
    pub(crate) fn with<T>(control: &Control, read: impl FnOnce(&Arc<Self>) -> T) -> T {
        if let Some(cache) = control.extension() {
            return read(cache);
        }
        let fresh = Arc::<Self>::default();
        fresh.attach(control);
        read(control.extension().unwrap_or(&fresh))
    }

    /// Returns a control for repeating a computation of `control`, with an empty cache of the same size.
    pub(crate) fn fresh_control(control: &Control) -> Control {
        let fresh = control.aside();
        if control.has_slip() {
            fresh.plant_slip();
        }
        Arc::new(Self::within(Self::of(control).bytes)).attach(&fresh);
        fresh
    }
}
