//! Makes readers wait until the database contains every acknowledged batch.

use std::{
    sync::{Condvar, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

#[derive(Default)]
pub(crate) struct ReadBarrier {
    batches: Mutex<BatchCounts>,
    changed: Condvar,
}

#[derive(Default)]
struct BatchCounts {
    acknowledged: u64,
    applied: u64,
    /// `entries` is the ledger's current size. `expected` is the size passed to `ReadBarrier::announce`.
    entries: u64,
    expected: u64,
    /// `None` unless there is a writer thread.
    request_catch_up: Option<CatchUpRequester>,
}

/// Asks the writer thread to update the database, without blocking.
pub(crate) type CatchUpRequester = Box<dyn Fn() + Send>;

impl ReadBarrier {
    fn batches(&self) -> MutexGuard<'_, BatchCounts> {
        self.batches.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets the way in which waiting readers ask the writer thread to update the database.
    pub(crate) fn set_writer(&self, request_catch_up: Option<CatchUpRequester>) {
        self.batches().request_catch_up = request_catch_up;
    }

    /// Announces that the ledger will grow to `entries` committed entries. Readers wait until it has.
    pub(crate) fn announce(&self, entries: u64) {
        let mut batches = self.batches();
        batches.expected = batches.expected.max(entries);
    }

    /// Records a batch that is durable but not yet in the database. `entries` is the ledger's new size.
    pub(crate) fn mark_acknowledged(&self, entries: u64) {
        let mut batches = self.batches();
        assert!(entries >= batches.entries, "the ledger only grows");
        batches.acknowledged += 1;
        batches.entries = entries;
        self.changed.notify_all();
    }

    /// Wakes all readers, because no more batches will be written.
    pub(crate) fn release_readers(&self) {
        self.batches().expected = 0;
        self.mark_applied();
    }

    /// Records that the database contains every acknowledged batch, or never will.
    pub(crate) fn mark_applied(&self) {
        let mut batches = self.batches();
        batches.applied = batches.acknowledged;
        self.changed.notify_all();
    }

    /// Asks the writer thread to update the database, and waits until the database contains everything
    /// acknowledged so far.
    pub(crate) fn wait(&self) {
        self.wait_within(Duration::MAX);
    }

    /// Like `wait`, but gives up if the disk is stalled. Each of its two steps may take `timeout`.
    pub(crate) fn wait_within(&self, timeout: Duration) {
        let is_expecting = |batches: &mut BatchCounts| batches.entries < batches.expected;
        let waited = self.changed.wait_timeout_while(self.batches(), timeout, is_expecting);
        let (batches, _) = waited.unwrap_or_else(PoisonError::into_inner);
        let now = batches.acknowledged;
        if batches.applied < now
            && let Some(request_catch_up) = &batches.request_catch_up
        {
            request_catch_up();
        }
        drop(self.changed.wait_timeout_while(batches, timeout, |batches| batches.applied < now));
    }
}
