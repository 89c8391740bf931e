//! Wraps the redb database so that a damaged file causes an error instead of a panic.
//!
//! Closing a database also writes to it, to release free pages. If a flipped bit has damaged the free list,
//! redb panics on drop. That panic must not crash the coordinator either.

use std::{
    path::{Path, PathBuf},
    sync::Once,
};

use redb::{Builder, Database, ReadTransaction, ReadableDatabase, StorageBackend, WriteTransaction};
use tracing::{error, warn};

use crate::error::{LedgerError, guarded};

/// The size of the database's page cache.
const CACHE_BYTES: usize = 64 * 1024 * 1024;

/// A database that closes without panicking, even if it is damaged.
pub(crate) struct OpenDatabase {
    /// `Some` until drop.
    database: Option<Database>,
    path: PathBuf,
}

impl OpenDatabase {
    /// Opens a database, or creates one in an empty file.
    ///
    /// # Errors
    /// If the database is in use, damaged or unreadable.
    pub(crate) fn open(backend: impl StorageBackend, path: &Path) -> Result<Self, LedgerError> {
        let mut builder = Builder::new();
        builder.set_cache_size(CACHE_BYTES);
        let shown = path.display().to_string();
        let warned = Once::new();
        builder.set_repair_callback(move |_| {
            warned.call_once(|| warn!("{shown} was not closed cleanly; reading all of it"));
        });
        let open = || builder.create_with_backend(backend).map_err(LedgerError::database("open", path));
        Ok(Self { database: Some(guarded(path, open)?), path: path.to_owned() })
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
                .map(Database::compact)
                .transpose()
                .map(drop)
                .map_err(LedgerError::database("write", &self.path))
        };
        guarded(&self.path, compact)
    }

    fn database(&self) -> Result<&Database, LedgerError> {
        self.database.as_ref().ok_or_else(|| LedgerError::Stopped { path: self.path.clone() })
    }
}

impl Drop for OpenDatabase {
    fn drop(&mut self) {
        let database = self.database.take();
        let closed = guarded(&self.path, move || {
            drop(database);
            Ok(())
        });
        if let Err(error) = closed {
            error!(%error, "the ledger was not closed cleanly");
        }
    }
}
