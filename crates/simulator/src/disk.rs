//! A plain model of the coordinator's disk: a log of which only what was synced survives a crash for certain.
//!
//! It takes a batch at a time, and syncs it. A crash keeps what was synced, and of the rest the first so many entries,
//! perhaps none: a log is written from front to back, and a torn entry is none.

use driver::{Batch, Log};
use record::ledger::Entry;

/// The log.
#[derive(Debug, Default)]
pub struct Disk {
    entries: Vec<Entry>,
    /// So many entries survive whatever happens.
    synced: usize,
    /// How many batches were synced since the coordinator began.
    batches: u64,
}

impl Disk {
    /// The time of the last entry, in milliseconds; 0 where there is none.
    #[must_use]
    pub fn last_ms(&self) -> u64 {
        self.entries.last().map_or(0, |entry| entry.at_ms)
    }

    /// How many entries survive whatever happens.
    #[must_use]
    pub fn synced(&self) -> usize {
        self.synced
    }

    /// The sync that was under way has ended: returns what is durable since.
    pub fn end_sync(&mut self) -> &[Entry] {
        let before = self.synced;
        self.synced = self.entries.len();
        self.batches += 1;
        self.entries.get(before..self.synced).unwrap_or_default()
    }

    /// How many batches were synced since the coordinator began.
    #[must_use]
    pub fn batches(&self) -> u64 {
        self.batches
    }

    /// The machine that writes dies: of what was not synced, the first `kept` entries are there afterwards. Returns how many
    /// entries are lost.
    pub fn crash(&mut self, kept: usize) -> usize {
        let survive = self.synced.saturating_add(kept).min(self.entries.len());
        let lost = self.entries.len() - survive;
        self.entries.truncate(survive);
        (self.synced, self.batches) = (survive, 0);
        lost
    }

    /// Everything that was appended and not lost.
    #[must_use]
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }
}

impl Log<()> for Disk {
    fn append(&mut self, batch: Batch<()>) -> Result<(), Batch<()>> {
        if self.synced < self.entries.len() {
            return Err(batch);
        }
        self.entries.extend(batch.entries);
        Ok(())
    }
}
