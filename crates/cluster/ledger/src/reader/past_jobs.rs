//! Reads and updates the tables of retired jobs.

use wire::ids::JobId;

use super::LedgerReader;
use crate::{
    error::{LedgerError, guarded},
    tables::past::{self, PastChange, PastJob, PastTables},
};

impl LedgerReader {
    /// Opens the tables without waiting for pending batches.
    pub(crate) fn past_tables(&self) -> Result<PastTables, LedgerError> {
        guarded(&self.path, || Ok(PastTables(self.database.begin_read()?)))
    }

    /// Runs a read of the tables, and turns its failure into a [`LedgerError`].
    pub(crate) fn read_past<T>(
        &self,
        read: impl FnOnce() -> Result<T, redb::Error>,
    ) -> Result<T, LedgerError> {
        guarded(&self.path, || read().map_err(LedgerError::database("read", &self.path)))
    }

    /// Returns a job if it has retired. Blocks until every committed entry is applied.
    ///
    /// # Errors
    /// If the job's row is unreadable or damaged.
    pub fn past_job(&self, id: JobId) -> Result<Option<PastJob>, LedgerError> {
        self.with_applied(|_| ())?;
        let tables = self.past_tables()?;
        self.read_past(|| tables.job(id))
    }

    /// Returns whether a job has retired. Does not wait for the newest commits.
    ///
    /// # Errors
    /// As [`LedgerReader::past_job`].
    pub fn is_past_job(&self, id: JobId) -> Result<bool, LedgerError> {
        let tables = self.past_tables()?;
        Ok(self.read_past(|| tables.job(id))?.is_some())
    }

    /// Returns the jobs whose values the changes remove.
    pub(crate) fn write_past(&self, changes: Vec<PastChange>) -> Result<Vec<PastJob>, LedgerError> {
        if changes.is_empty() {
            return Ok(Vec::new());
        }
        self.change_tables(|transaction| past::write(transaction, changes))
    }

    /// Empties the tables before they are rebuilt, and deletes the snapshot that relied on them.
    pub(crate) fn clear_past(&self) -> Result<(), LedgerError> {
        let tables = self.past_tables()?;
        if !self.read_past(|| tables.exist())? {
            return Ok(());
        }
        drop(tables);
        self.change_tables(past::clear)
    }
}
