//! Gives checked access to entries and outcomes as of one commit.

use std::{ops::Range, path::Path};

use job::outcome::Outcome;
use record::ledger::Entry;
use wire::{digest::Digest, ids::JobId};

use crate::{error::LedgerError, tables::snapshot::Snapshot};

pub(super) fn checked_outcome(
    path: &Path,
    job: JobId,
    digest: Digest,
    bytes: Vec<u8>,
) -> Result<Vec<u8>, LedgerError> {
    if Outcome::digest_of_bytes(&bytes) == digest {
        return Ok(bytes);
    }
    let reason = format!("the outcome {} of job {job} does not match its digest", digest.short());
    Err(LedgerError::damaged(path, reason))
}

/// A view of jobs and their entries as of one commit.
pub struct JobRows(pub(crate) Snapshot);

impl JobRows {
    /// Returns the entry at `position`, which must exist.
    ///
    /// # Errors
    /// If the entry is missing, unreadable or damaged.
    pub fn entry(&self, position: u64) -> Result<Entry, LedgerError> {
        self.0.entry(position)
    }

    /// Returns the total size of a job's short accepted outcomes.
    ///
    /// # Errors
    /// If the database cannot be read.
    pub fn short_outcomes_bytes(&self, job: JobId) -> Result<u64, LedgerError> {
        self.0.outcome_bytes(job)
    }

    /// Returns a job's short accepted outcome after checking its digest, or `None` if it is not stored.
    ///
    /// # Errors
    /// If the outcome is unreadable or damaged.
    pub fn short_outcome(&self, job: JobId, digest: Digest) -> Result<Option<Vec<u8>>, LedgerError> {
        let row = self.0.outcome_row(job, digest)?;
        row.map(|bytes| checked_outcome(self.0.path(), job, digest, bytes)).transpose()
    }

    /// Returns whether a job's short accepted outcome is stored. An unreadable outcome counts as missing.
    #[must_use]
    pub fn has_outcome(&self, job: JobId, digest: Digest) -> bool {
        self.0.outcome_row(job, digest).is_ok_and(|row| row.is_some())
    }
}

/// Iterates over a range of entries in order.
pub struct EntryIter {
    snapshot: Snapshot,
    next: u64,
    end: u64,
    skips_expired: bool,
}

impl EntryIter {
    pub(crate) fn over(snapshot: Snapshot, positions: Range<u64>) -> Self {
        Self { snapshot, next: positions.start, end: positions.end, skips_expired: false }
    }

    /// Skips the entries that have expired. Otherwise the first of them ends the iteration with an error.
    #[must_use]
    pub fn without_expired(self) -> Self {
        Self { skips_expired: true, ..self }
    }

    fn read(&mut self) -> Result<Option<(u64, Entry)>, LedgerError> {
        if self.skips_expired && self.next < self.end {
            self.next = self.snapshot.first_unexpired(self.next)?;
        }
        (self.next < self.end).then(|| Ok((self.next, self.snapshot.entry(self.next)?))).transpose()
    }
}

impl Iterator for EntryIter {
    type Item = Result<(u64, Entry), LedgerError>;

    fn next(&mut self) -> Option<Self::Item> {
        let found = self.read().transpose()?;
        // Stop at the first error, because later entries cannot be trusted either.
        self.next = if found.is_ok() { self.next + 1 } else { self.end };
        Some(found)
    }
}

/// Iterates over a job's entries in order.
pub struct JobEntries {
    pub(crate) snapshot: Snapshot,
    job: JobId,
    /// The index of the next entry among the job's entries.
    next: u64,
    /// The smallest position that the next entry can have.
    min_position: u64,
    end: u64,
}

impl JobEntries {
    pub(crate) fn of(snapshot: Snapshot, job: JobId) -> Result<Self, LedgerError> {
        let end = snapshot.job_row(job)?.map_or(0, |row| row.entries);
        Ok(Self { snapshot, job, next: 0, min_position: 0, end })
    }

    /// Skips the job's first `read` entries.
    #[must_use]
    pub fn after(mut self, read: u64) -> Self {
        self.next = read.min(self.end);
        self
    }

    pub fn remaining(&self) -> u64 {
        self.end - self.next
    }

    /// Returns the next entry with its canonical bytes.
    pub(crate) fn next_written(&mut self) -> Option<Result<WrittenEntry, LedgerError>> {
        if self.next >= self.end {
            return None;
        }
        let found = self.snapshot.job_position(self.job, self.next).and_then(|position| {
            let wrong_index = || {
                let reason = format!("its index is wrong about job {}, at entry {position}", self.job);
                LedgerError::damaged(self.snapshot.path(), reason)
            };
            let (entry, bytes) = match self.snapshot.entry_with_bytes(position) {
                // A job leaves the index before any of its entries expires.
                Err(LedgerError::Expired(_)) => return Err(wrong_index()),
                found => found?,
            };
            // Positions must increase and each entry must belong to this job. If every counted entry passes
            // both checks, the index has returned exactly the job's entries.
            if position >= self.min_position && entry.record.job() == Some(self.job) {
                self.min_position = position + 1;
                return Ok(WrittenEntry { position, entry, bytes });
            }
            Err(wrong_index())
        });
        self.next = if found.is_ok() { self.next + 1 } else { self.end };
        Some(found)
    }
}

impl Iterator for JobEntries {
    type Item = Result<(u64, Entry), LedgerError>;

    fn next(&mut self) -> Option<Self::Item> {
        Some(self.next_written()?.map(|written| (written.position, written.entry)))
    }
}

/// An entry with its position and encoding.
#[derive(Debug)]
pub struct WrittenEntry {
    /// Counted from 0.
    pub position: u64,
    pub entry: Entry,
    /// The canonical encoding.
    pub bytes: Vec<u8>,
}
