//! The entries about one job as a certificate holds them: as they are written, and with the tree that they stand in.

use std::ops::Range;

use wire::{digest::Digest, head::SignedHead, merkle::subtree_root, names::JobId};

use super::{
    LedgerError,
    reader::{JobEntries, Reader, WrittenEntry},
};

/// The entries about one job, of one commit, in order.
pub struct ProvenEntries {
    head: SignedHead,
    entries: JobEntries,
}

impl ProvenEntries {
    /// The head of the ledger in which they stand.
    pub fn head(&self) -> &SignedHead {
        &self.head
    }

    /// Those behind the first so many, which were read before.
    #[must_use]
    pub fn behind(self, read: u64) -> Self {
        Self { entries: self.entries.behind(read), ..self }
    }

    /// How many entries come.
    pub fn count_left(&self) -> u64 {
        self.entries.count_left()
    }

    /// The root over the leaves below one node of the ledger's tree.
    ///
    /// # Errors
    /// When it cannot be read.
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

impl Reader {
    /// The entries about one job with the tree below the last signed head, all of one commit, in order; none of a job that the
    /// ledger does not know.
    ///
    /// # Errors
    /// When the head or the index cannot be read; the iterator says so for each entry.
    pub fn proven_entries(&self, job: JobId) -> Result<ProvenEntries, LedgerError> {
        let snapshot = self.snapshot()?;
        let head = snapshot.heads_before(u64::MAX, 1)?.pop();
        let head = head.ok_or_else(|| LedgerError::damaged(&self.path, "it has no head"))?;
        let size = head.head.tree.size;
        snapshot.check_size(size)?;
        if snapshot.root(size)? != head.head.tree {
            return Err(self.astray());
        }
        Ok(ProvenEntries { head, entries: JobEntries::of(snapshot, job)? })
    }
}
