//! Wraps the redb database so that a damaged file causes an error instead of a panic.
//!
//! Closing a database also commits to it, to release free pages, so redb may panic on drop too.

use std::{
    io,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    path::{Path, PathBuf},
    sync::{Once, PoisonError, RwLock, RwLockReadGuard},
};

use redb::{
    Builder, CompactionError, CompactionMode, Database, ReadTransaction, ReadableDatabase, StorageBackend,
    WriteTransaction,
};
use tracing::{error, warn};

use super::overlay::Overlay;
use crate::error::{LedgerError, guarded};

/// The size of redb's header with its two commit slots, which changes with every commit.
const HEADER_BYTES: usize = 320;
/// The size of the database's page cache.
const CACHE_BYTES: usize = 64 * 1024 * 1024;

/// A database that closes without panicking, even if it is damaged.
pub(crate) struct OpenDatabase {
    /// `Some` until drop. Only a compaction locks it exclusively.
    database: Option<RwLock<Database>>,
    path: PathBuf,
    /// Whether writes go to memory only, so that closing need not commit.
    is_overlay: bool,
}

impl OpenDatabase {
    /// Opens a database, or creates one in an empty file.
    ///
    /// # Errors
    /// If the database is in use, damaged or unreadable.
    pub(crate) fn open(backend: impl StorageBackend, path: &Path) -> Result<Self, LedgerError> {
        Self::open_as(backend, path, false)
    }

    /// Opens a database without changing its file. Its free lists may be damaged.
    ///
    /// # Errors
    /// As [`OpenDatabase::open`].
    pub(crate) fn open_overlay(
        overlay: Overlay<impl StorageBackend>,
        path: &Path,
    ) -> Result<Self, LedgerError> {
        Self::open_as(overlay, path, true)
    }

    fn open_as(backend: impl StorageBackend, path: &Path, is_overlay: bool) -> Result<Self, LedgerError> {
        let mut builder = Builder::new();
        builder.set_cache_size(CACHE_BYTES);
        let shown = path.display().to_string();
        let warned = Once::new();
        builder.set_repair_callback(move |_| {
            warned.call_once(|| warn!("{shown} was not closed cleanly; reading all of it"));
        });
        let open = || builder.create_with_backend(backend).map_err(LedgerError::database("open", path));
        let opened =
            Self { database: Some(RwLock::new(guarded(path, open)?)), path: path.to_owned(), is_overlay };
        guarded(path, || opened.read_table_definitions())?;
        Ok(opened)
    }

    /// redb panics at a damaged name or definition of a table. In a write transaction that poisons a lock, so
    /// that every open table panics again on drop and the process aborts. Here the panic can be caught.
    fn read_table_definitions(&self) -> Result<(), LedgerError> {
        self.begin_read()?.list_tables().map(drop).map_err(LedgerError::database("read", &self.path))
    }

    /// Begins a read transaction on the last commit.
    ///
    /// # Errors
    /// If the database cannot be read.
    pub(crate) fn begin_read(&self) -> Result<ReadTransaction, LedgerError> {
        self.database()?.begin_read().map_err(LedgerError::database("read", &self.path))
    }

    /// Begins a write transaction, after waiting for any that is in progress.
    ///
    /// # Errors
    /// If the database cannot be written.
    pub(crate) fn begin_write(&self) -> Result<WriteTransaction, LedgerError> {
        self.database()?.begin_write().map_err(LedgerError::database("write", &self.path))
    }

    /// Makes all earlier commits durable. Enables quick repair, so that recovery after a crash reads little.
    ///
    /// # Errors
    /// If the database cannot be written.
    pub(crate) fn persist(&self) -> Result<(), LedgerError> {
        guarded(&self.path, || {
            let mut transaction = self.begin_write()?;
            transaction.set_quick_repair(true);
            transaction.commit().map_err(LedgerError::database("write", &self.path))
        })
    }

    /// Moves pages to the front of the file and truncates it.
    pub(crate) fn compact(&mut self) -> Result<(), LedgerError> {
        let compact = || {
            self.database
                .as_mut()
                .map(|database| {
                    database
                        .get_mut()
                        .unwrap_or_else(PoisonError::into_inner)
                        .compact(CompactionMode::Balanced)
                })
                .transpose()
                .map(drop)
                .map_err(LedgerError::database("write", &self.path))
        };
        guarded(&self.path, compact)
    }

    /// Like [`OpenDatabase::compact`], while other threads share the database. Their next transactions wait. Returns
    /// `false` if one is in progress.
    pub(crate) fn compact_if_idle(&self) -> Result<bool, LedgerError> {
        let Some(Ok(mut database)) = self.database.as_ref().map(RwLock::try_write) else { return Ok(false) };
        guarded(&self.path, || match database.compact(CompactionMode::Balanced) {
            Ok(_) => Ok(true),
            Err(CompactionError::TransactionInProgress) => Ok(false),
            Err(error) => Err(LedgerError::database("write", &self.path)(error)),
        })
    }

    fn database(&self) -> Result<RwLockReadGuard<'_, Database>, LedgerError> {
        let database =
            self.database.as_ref().ok_or_else(|| LedgerError::Stopped { path: self.path.clone() })?;
        Ok(database.read().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Drop for OpenDatabase {
    fn drop(&mut self) {
        let Some(database) = self.database.take() else { return };
        let database = database.into_inner().unwrap_or_else(PoisonError::into_inner);
        if self.is_overlay {
            return close_without_commit(database);
        }
        let closed = guarded(&self.path, move || {
            drop(database);
            Ok(())
        });
        if let Err(error) = closed {
            error!(%error, "the ledger was not closed cleanly");
        }
    }
}

pub(super) fn read_header(file: &dyn StorageBackend) -> io::Result<Vec<u8>> {
    let length = usize::try_from(file.len()?).unwrap_or(usize::MAX).min(HEADER_BYTES);
    let mut header = vec![0; length];
    file.read(0, &mut header)?;
    Ok(header)
}

/// redb omits its closing commit only while the thread unwinds. `resume_unwind` prints nothing.
pub(super) fn close_without_commit(database: Database) {
    let _ = catch_unwind(AssertUnwindSafe(move || {
        let _dropped_by_unwinding = database;
        resume_unwind(Box::new(()));
    }));
}
