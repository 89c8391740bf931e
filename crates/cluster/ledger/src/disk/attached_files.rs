//! Stores the attached files of jobs next to the ledger. They are too long for an entry, and are needed
//! again when a job resumes after a restart or a client requests its result.

use std::{path::PathBuf, sync::Arc};

use bytes::Bytes;
use record::ledger::{Record, Submitted};
use transport::blob::BlobStore;
use wire::{
    digest::{Digest, Domain},
    limits::ATTACHED_FILE_BYTES_MAX,
};

use crate::error::LedgerError;

/// The attached files of one ledger, checked against their digests.
#[derive(Debug, Clone)]
pub struct AttachedFiles(Arc<BlobStore>);

impl AttachedFiles {
    pub(crate) fn in_dir(dir: PathBuf) -> Self {
        Self(Arc::new(BlobStore::durable(dir).retaining()))
    }

    /// Keeps the files in memory up to a budget, and the others in `dir` without syncing them.
    pub(crate) fn spilling(dir: PathBuf, memory_bytes_max: usize) -> Self {
        Self(Arc::new(BlobStore::spilling(dir, memory_bytes_max).retaining()))
    }

    #[must_use]
    pub fn in_memory() -> Self {
        Self(Arc::new(BlobStore::in_memory().retaining()))
    }

    pub fn store(&self) -> &Arc<BlobStore> {
        &self.0
    }

    /// Returns 0 for a file that is not here.
    pub(crate) fn length_bytes(&self, digest: &Digest) -> u64 {
        self.0.length_bytes(digest).unwrap_or(0)
    }

    /// Returns the size of the file that a record names, or 0.
    pub(crate) fn named_bytes(&self, record: &Record) -> u64 {
        match record {
            Record::Submitted(Submitted { file: Some(digest), .. }) => self.length_bytes(digest),
            _ => 0,
        }
    }

    /// Stores a file durably and adds a reference for one job, so that an entry may name it. Blocks on the
    /// disk.
    ///
    /// # Errors
    /// If the file is too long, does not match the digest, or cannot be written.
    pub fn put(&self, digest: Digest, bytes: Bytes) -> Result<(), LedgerError> {
        if bytes.len() as u64 > ATTACHED_FILE_BYTES_MAX {
            let bytes = bytes.len() as u64;
            let limit_bytes = ATTACHED_FILE_BYTES_MAX;
            return Err(LedgerError::TooLong { what: "an expression file", bytes, limit_bytes });
        }
        if Digest::of(Domain::AttachedFile, &bytes) != digest {
            return Err(LedgerError::WrongDigest { what: "expression file" });
        }
        self.0
            .put(digest, vec![bytes])
            .map_err(LedgerError::io("write", &self.0.path(&digest).unwrap_or_default()))
    }

    /// Reads a file, or returns `None` if it is not stored. Blocks on the disk.
    ///
    /// # Errors
    /// If the file is unreadable or damaged.
    pub fn get(&self, digest: &Digest) -> Result<Option<Bytes>, LedgerError> {
        let path = self.0.path(digest).unwrap_or_default();
        let file = self.0.get(digest, ATTACHED_FILE_BYTES_MAX).map_err(LedgerError::io("read", &path))?;
        let is_from_disk = path.exists();
        if is_from_disk
            && file.as_ref().is_some_and(|bytes| Digest::of(Domain::AttachedFile, bytes) != *digest)
        {
            return Err(LedgerError::damaged(&path, "the file does not have the digest in its name"));
        }
        Ok(file)
    }
}
