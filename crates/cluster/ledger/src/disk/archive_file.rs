//! Reads an archive file: a database of packed blocks and the index of the questions in them. The ledger
//! keeps the root of each block, so proofs fail if an archive is modified.

use std::path::{Path, PathBuf};

use redb::ReadTransaction;

use super::{database::OpenDatabase, overlay::Overlay};
use crate::error::{LedgerError, guarded};

/// The subdirectory of the state directory that is searched if an archive file is not at its recorded path.
pub const ARCHIVE_DIR: &str = "ledger.archive";

pub(crate) struct ArchiveFile {
    transaction: ReadTransaction,
    _database: OpenDatabase,
    pub(crate) path: PathBuf,
}

impl ArchiveFile {
    /// Returns the path at which the file is now.
    pub(crate) fn find(recorded: &Path, ledger: &Path) -> Result<PathBuf, LedgerError> {
        let folder = ledger.with_file_name(ARCHIVE_DIR);
        let candidates = [recorded.to_owned(), folder.join(recorded.file_name().unwrap_or_default())];
        let path = candidates.into_iter().find(|path| path.exists());
        path.ok_or_else(|| LedgerError::ArchiveMissing { path: recorded.to_owned(), folder })
    }

    pub(crate) fn open(recorded: &Path, ledger: &Path) -> Result<Self, LedgerError> {
        let path = Self::find(recorded, ledger)?;
        let database = OpenDatabase::open_overlay(Overlay::open(&path)?, &path)?;
        Ok(Self { transaction: database.begin_read()?, _database: database, path })
    }

    pub(crate) fn read<T>(
        &self,
        work: impl FnOnce(&ReadTransaction) -> Result<T, redb::Error>,
    ) -> Result<T, LedgerError> {
        guarded(&self.path, || work(&self.transaction).map_err(LedgerError::database("read", &self.path)))
    }
}
