//! Reads a job's entries for its certificate: their canonical bytes, and the tree nodes that prove them.

use std::ops::Range;

use wire::{digest::Digest, head::SignedHead, ids::JobId, merkle::subtree_root};

use super::{
    LedgerReader,
    views::{JobEntries, WrittenEntry},
};
use crate::error::LedgerError;

/// Iterates in order over a job's entries as of one commit.
pub struct ProvenEntries {
    head: SignedHead,
    entries: JobEntries,
}

impl ProvenEntries {
    /// Returns the signed head of that commit.
    pub fn head(&self) -> &SignedHead {
        &self.head
    }

    /// Skips the job's first `read` entries.
    #[must_use]
    pub fn after(self, read: u64) -> Self {
        Self { entries: self.entries.after(read), ..self }
    }

    pub fn remaining(&self) -> u64 {
        self.entries.remaining()
    }

    /// Returns the root of the subtree over `leaves`.
    ///
    /// # Errors
    /// If a node cannot be read.
    pub fn root_of(&self, leaves: Range<u64>) -> Result<Digest, LedgerError> {
        subtree_root(leaves, &self.entries.snapshot)
    }
}

impl Iterator for ProvenEntries {
    type Item = Result<WrittenEntry, LedgerError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.entries.next_written()
    }
}

impl LedgerReader {
    /// Returns a job's entries and the tree as of the last signed head. The iterator is empty for an unknown
    /// job.
    ///
    /// # Errors
    /// If the head or the index cannot be read. The iterator reports errors for individual entries.
    pub fn proven_entries(&self, job: JobId) -> Result<ProvenEntries, LedgerError> {
        let snapshot = self.snapshot()?;
        let head = snapshot.heads_before(u64::MAX, 1)?.pop();
        let head = head.ok_or_else(|| LedgerError::damaged(&self.path, "it has no head"))?;
        let size = head.head.tree.size;
        snapshot.check_size(size)?;
        if snapshot.root(size)? != head.head.tree {
            return Err(self.tree_error());
        }
        Ok(ProvenEntries { head, entries: self.entries_of(job, snapshot)? })
    }
}
