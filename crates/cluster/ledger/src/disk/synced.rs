//! Wraps the database file to detect and repair the effects of a failed sync.
//!
//! When a sync fails, Linux marks the pages clean. Readers of the file then see the written data, but the
//! disk does not hold it and never will unless it is written again. A process started after a failed sync
//! would build on pages that the next power cut loses. So after each successful sync, the database header is
//! copied to the mark. The header holds the number and root of the last commit, so it changes with every
//! commit. If the header differs from the mark's copy when the file is opened, the whole file is rewritten
//! before use. That happens after a failed sync, after a crash during a commit, and if the mark has no header.
//!
//! The header is also the only block that every commit overwrites in place. If a power cut has corrupted it,
//! the mark's copy replaces it. This is safe because pages are written only to free space, so everything that
//! the old header refers to is intact, and later commits are in the journal.

use std::{
    io,
    ops::Bound,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

use redb::{BackendError, StorageBackend};
use tracing::{info, warn};

use super::{
    database::{OpenDatabase, read_header},
    free_lists,
    holes::FileHoles,
    mark::{BLOCK_BYTES, MarkFile},
    overlay::Overlay,
};

/// The chunk size for rewriting the file.
const CHUNK_BYTES: usize = 1024 * 1024;

#[derive(Debug)]
pub(crate) struct SyncedFile {
    file: Arc<dyn StorageBackend>,
    path: PathBuf,
    mark: MarkFile,
    /// Whether the disk is known to match the page cache. This is established on the first read, because redb
    /// locks the file before it reads.
    is_durable: AtomicBool,
    rewrite_lock: Mutex<()>,
}

impl SyncedFile {
    pub(crate) fn new(file: impl StorageBackend, path: &Path, mark: MarkFile) -> Self {
        let is_durable = AtomicBool::new(false);
        let rewrite_lock = Mutex::default();
        Self { file: Arc::new(file), path: path.to_owned(), mark, is_durable, rewrite_lock }
    }

    /// Makes sure that the disk matches the page cache. If that is in doubt, blocks while the whole file is
    /// rewritten. Then verifies the free lists, which must also happen under redb's lock and before its first write.
    fn ensure_durable(&self) -> io::Result<()> {
        if self.is_durable.load(Ordering::Acquire) {
            return Ok(());
        }
        let _lock = self.rewrite_lock.lock().unwrap_or_else(PoisonError::into_inner);
        if !self.is_durable.load(Ordering::Acquire) {
            self.rewrite_if_in_doubt()?;
            let overlay = Overlay::over(BorrowedFile(Arc::clone(&self.file)))?;
            free_lists::verify(overlay, &self.path).map_err(io::Error::other)?;
            self.is_durable.store(true, Ordering::Release);
        }
        Ok(())
    }

    fn rewrite_if_in_doubt(&self) -> io::Result<()> {
        let known = self.mark.header()?;
        let found = read_header(&*self.file)?;
        if found.is_empty() || known.as_ref() == Some(&found) {
            return Ok(());
        }
        let path = self.path.display();
        if known.is_some() {
            warn!(%path, "the disk may lack part of the ledger's database; rewriting all of it");
        } else {
            info!(%path, "the ledger's database has no record of its last sync; rewriting all of it");
        }
        if let Some(known) = known.filter(|known| is_header_corrupt(&self.file, known, &self.path)) {
            self.file.write(0, &known)?;
        }
        rewrite(&*self.file, &FileHoles::of(&self.path))?;
        self.record_header()
    }

    /// Copies the header of the synced file to the mark.
    fn record_header(&self) -> io::Result<()> {
        let header = read_header(&*self.file)?;
        if self.mark.header()?.as_ref() == Some(&header) {
            return Ok(());
        }
        self.mark.set_header(&header)
    }
}

/// Returns whether the database opens with the `known` synced header but not with its own. Does not modify
/// the file.
fn is_header_corrupt(file: &Arc<dyn StorageBackend>, known: &[u8], path: &Path) -> bool {
    let opens = |header: &[u8]| {
        let overlay = Overlay::over(BorrowedFile(Arc::clone(file)));
        let overlay = overlay.and_then(|overlay| Ok(overlay.write(0, header).map(|()| overlay)?));
        overlay.is_ok_and(|overlay| OpenDatabase::open_overlay(overlay, path).is_ok())
    };
    !opens(&[]) && opens(known)
}

/// Rewrites the whole file in place and syncs it, so that it reaches the disk even if an earlier sync failed.
/// Leaves the holes, so it also works on a full disk.
fn rewrite(file: &dyn StorageBackend, holes: &FileHoles) -> io::Result<()> {
    let length = file.len()?;
    let mut piece = vec![0; CHUNK_BYTES];
    let mut at = 0;
    while at < length {
        let chunk_bytes = usize::try_from(length - at).unwrap_or(usize::MAX).min(CHUNK_BYTES);
        file.read(at, &mut piece[..chunk_bytes])?;
        let mut unwritten = 0;
        for start in (0..chunk_bytes).step_by(BLOCK_BYTES) {
            let end = chunk_bytes.min(start + BLOCK_BYTES);
            if piece[start..end] == [0; BLOCK_BYTES] && holes.cover(at + start as u64..at + end as u64) {
                file.write(at + unwritten as u64, &piece[unwritten..start])?;
                unwritten = end;
            }
        }
        file.write(at + unwritten as u64, &piece[unwritten..chunk_bytes])?;
        at += chunk_bytes as u64;
    }
    Ok(file.sync_data()?)
}

impl StorageBackend for SyncedFile {
    fn len(&self) -> Result<u64, BackendError> {
        self.ensure_durable()?;
        self.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.ensure_durable()?;
        self.file.read(offset, out)
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        self.file.set_len(length)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.file.sync_data()?;
        Ok(self.record_header()?)
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> Result<(), BackendError> {
        self.file.write(offset, bytes)
    }

    fn close(&self) -> Result<(), BackendError> {
        self.file.close()
    }

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.try_lock_range(start, end)
    }

    fn try_lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.try_lock_shared_range(start, end)
    }

    fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.lock_range(start, end)
    }

    fn lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.lock_shared_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.unlock_range(start, end)
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.query_lock_range(start, end)
    }
}

/// A read-only view of a file that neither locks nor closes it.
#[derive(Debug)]
pub(crate) struct BorrowedFile(pub(crate) Arc<dyn StorageBackend>);

impl StorageBackend for BorrowedFile {
    fn len(&self) -> Result<u64, BackendError> {
        self.0.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.0.read(offset, out)
    }

    fn set_len(&self, _length: u64) -> Result<(), BackendError> {
        Err(io::Error::from(io::ErrorKind::ReadOnlyFilesystem).into())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(())
    }

    fn write(&self, _offset: u64, _bytes: &[u8]) -> Result<(), BackendError> {
        Err(io::Error::from(io::ErrorKind::ReadOnlyFilesystem).into())
    }
}
