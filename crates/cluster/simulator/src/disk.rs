//! Models the coordinator's disk as a log in which only synced entries are certain to survive a crash.
//!
//! The disk accepts and syncs one batch at a time. A crash preserves the synced entries and a possibly empty
//! prefix of the others, because the log is written in order and a torn entry is discarded.

use driver::{CommitBatch, Log};
use record::ledger::Entry;

#[derive(Debug, Default)]
pub struct SimDisk {
    entries: Vec<Entry>,
    /// The number of entries that survive any crash.
    synced: usize,
    /// The number of batches synced since the coordinator last started.
    batches: u64,
}

impl SimDisk {
    /// The timestamp of the last entry, or 0 if the log is empty.
    #[must_use]
    pub fn last_ms(&self) -> u64 {
        self.entries.last().map_or(0, |entry| entry.at_ms)
    }

    /// The number of entries that survive any crash.
    #[must_use]
    pub fn synced(&self) -> usize {
        self.synced
    }

    /// Completes the sync in progress. Returns the entries that became durable.
    pub fn end_sync(&mut self) -> &[Entry] {
        let before = self.synced;
        self.synced = self.entries.len();
        self.batches += 1;
        self.entries.get(before..self.synced).unwrap_or_default()
    }

    /// The number of batches synced since the coordinator last started.
    #[must_use]
    pub fn batches(&self) -> u64 {
        self.batches
    }

    /// Simulates a crash in which the first `surviving` unsynced entries survive. Returns the number of lost
    /// entries.
    pub fn crash(&mut self, surviving: usize) -> usize {
        let survive = self.synced.saturating_add(surviving).min(self.entries.len());
        let lost = self.entries.len() - survive;
        self.entries.truncate(survive);
        self.synced = survive;
        self.batches = 0;
        lost
    }

    /// All entries, synced or not.
    #[must_use]
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }
}

impl Log<()> for SimDisk {
    fn append(&mut self, batch: CommitBatch<()>) -> Result<(), CommitBatch<()>> {
        if self.synced < self.entries.len() {
            return Err(batch);
        }
        self.entries.extend(batch.entries);
        Ok(())
    }
}
