//! Measures the space that the database takes on its disk, and gives free pages back. Every call blocks on the disk.

use std::{
    fs::{self, File},
    path::Path,
    sync::Arc,
};

use redb::backends::FileBackend;

use super::LedgerReader;
use crate::{
    disk::{free_lists, overlay::Overlay, synced::BorrowedFile},
    error::{LedgerError, guarded},
};

/// Returns the space that a file takes, without its holes. A missing file takes none.
#[must_use]
pub fn occupied_bytes(path: &Path) -> u64 {
    fs::metadata(path).map_or(0, |file| system::files::occupied_bytes(&file))
}

impl LedgerReader {
    /// Returns the size of the database's pages that were in use at the last checkpoint, if that has recorded them.
    /// New entries can use the rest of the file. This reads only the lists of free pages.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn used_bytes(&self) -> Result<Option<u64>, LedgerError> {
        let path = &*self.path;
        let file = File::open(path).map_err(LedgerError::io("open", path))?;
        let file = FileBackend::new(file);
        let _no_commits = self.database.begin_write()?;
        let overlay = Overlay::over(BorrowedFile(Arc::new(file))).map_err(LedgerError::io("read", path))?;
        guarded(path, || Ok(free_lists::allocated_bytes(overlay)))
    }

    /// Makes [`LedgerReader::used_bytes`] current. redb frees a page only in a commit after the one that has dropped it.
    ///
    /// # Errors
    /// If the database cannot be written.
    pub fn settle_free_pages(&self) -> Result<(), LedgerError> {
        self.database.persist()?;
        self.database.persist()
    }

    /// Returns the free pages to the file system. Reads and commits wait while all other pages are read. Returns `false`
    /// if the database is busy.
    ///
    /// # Errors
    /// If the database cannot be written.
    pub fn shrink_if_idle(&self) -> Result<bool, LedgerError> {
        let has_shrunk = self.database.compact_if_idle()?;
        if has_shrunk {
            self.database.persist()?;
        }
        Ok(has_shrunk)
    }
}
