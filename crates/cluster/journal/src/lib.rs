//! Implements a coordinator's write-ahead log. It holds the ledger changes that the database may not have
//! yet, and Raft's vote.
//!
//! A standalone coordinator appends to the journal directly, and a group member appends through Raft. A
//! commit is a single write to preallocated blocks, because appending to a growing file would need a second
//! write for the file's length.
#![forbid(unsafe_code)]

mod contents;
mod direct;
mod file;
pub mod packing;

use std::{
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use redb::StorageBackend;
use wire::codec;

use self::file::{Cursor, JournalFile};
pub use self::{
    contents::{EntryId, JournalContents, JournalOp, Payload, StoredVote},
    direct::DirectFile,
};

/// After this many bytes, the caller should make its database durable and stage a [`JournalOp::Checkpoint`].
const CHECKPOINT_BYTES: u64 = 4 * 1024 * 1024 - 256 * 1024;

/// A journal that has been read from its file but is not yet open for writing.
#[derive(Debug, Default)]
pub struct Recovered {
    pub contents: JournalContents,
    cursor: Option<Cursor>,
}

impl Recovered {
    /// Reads a file without changing it.
    ///
    /// # Errors
    /// Fails if the file cannot be read, and with [`io::ErrorKind::InvalidData`] if it is damaged before its
    /// last record.
    pub fn read(file: &dyn StorageBackend) -> io::Result<Self> {
        let mut contents = JournalContents::default();
        let cursor = file::read(file, |body| {
            let operations: Vec<JournalOp> = codec::decode("journal record", body, body.len())
                .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
            for operation in operations {
                contents.apply(operation);
            }
            Ok(())
        })?;
        Ok(Self { contents, cursor })
    }

    /// Returns whether the file has no record in this format.
    pub fn is_blank(&self) -> bool {
        self.cursor.is_none()
    }
}

/// A shared handle to the open journal.
#[derive(Debug, Clone)]
pub struct Journal(Arc<Locks>);

#[derive(Debug)]
struct Locks {
    /// Never held during disk I/O.
    staged: Mutex<Staged>,
    /// `None` after a failed write or after [`Journal::close`].
    file: Mutex<Option<JournalFile>>,
}

#[derive(Debug)]
struct Staged {
    contents: JournalContents,
    /// The operations for the next record. `None` if that record starts a new generation, and so holds the
    /// full contents.
    operations: Option<Vec<JournalOp>>,
    bytes_since_checkpoint: u64,
}

impl Staged {
    fn stage(&mut self, operation: JournalOp) {
        if matches!(operation, JournalOp::Checkpoint(_) | JournalOp::Reset { .. }) {
            self.operations = None;
            self.bytes_since_checkpoint = 0;
        }
        if let Some(operations) = &mut self.operations {
            operations.push(operation.clone());
        }
        self.contents.apply(operation);
    }
}

impl Journal {
    /// Opens for writing the journal that was read from `file`. A file without valid records is erased.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn resume(file: Box<dyn StorageBackend>, recovered: Recovered) -> io::Result<Self> {
        let file = Mutex::new(Some(JournalFile::open(file, recovered.cursor)?));
        let staged = Staged { contents: recovered.contents, operations: None, bytes_since_checkpoint: 0 };
        Ok(Self(Arc::new(Locks { staged: Mutex::new(staged), file })))
    }

    fn staged(&self) -> MutexGuard<'_, Staged> {
        self.0.staged.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Calls the closure with the contents, including staged operations.
    pub fn with_contents<T>(&self, read: impl FnOnce(&JournalContents) -> T) -> T {
        read(&self.staged().contents)
    }

    /// Applies the operations that `decide` returns. The next [`Journal::sync`] makes them durable
    /// atomically.
    pub fn stage<I: IntoIterator<Item = JournalOp>>(&self, decide: impl FnOnce(&JournalContents) -> I) {
        let mut staged = self.staged();
        for operation in decide(&staged.contents) {
            staged.stage(operation);
        }
    }

    /// Writes the staged operations and blocks until they are durable.
    ///
    /// # Errors
    /// Fails if this write or any earlier one failed, because the state of the disk is unknown after a
    /// failure.
    pub fn sync(&self) -> io::Result<()> {
        let mut guard = self.0.file.lock().unwrap_or_else(PoisonError::into_inner);
        let file = guard
            .as_mut()
            .ok_or_else(|| io::Error::other("the journal is closed, or an earlier write failed"))?;
        let (operations, is_first) = {
            let mut staged = self.staged();
            match staged.operations.replace(Vec::new()) {
                Some(operations) => (operations, false),
                None => (staged.contents.since_checkpoint(), true),
            }
        };
        if !operations.is_empty() {
            let written_bytes = file.write(&operations, is_first).inspect_err(|_| *guard = None)?;
            self.staged().bytes_since_checkpoint += written_bytes;
        }
        Ok(())
    }

    pub fn wants_checkpoint(&self) -> bool {
        self.staged().bytes_since_checkpoint >= CHECKPOINT_BYTES
    }

    /// Stops all writing, and empties the file if its contents are not needed.
    pub fn close(&self) {
        let file = self.0.file.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(file) = file.filter(|_| {
            self.with_contents(|contents| contents.member.is_none() && contents.payload_bytes() == 0)
        }) {
            // If erasing fails, the next start skips the changes that are already applied.
            let _ = file.erase();
        }
    }
}
