//! Indexes jobs by name, so that finding one takes the same time in a ledger of any length.
//!
//! The index records how many entries it covers. Readers ignore an index that is behind.

use std::collections::BTreeMap;

use record::ledger::{Entry, Record};
use redb::{ReadTransaction, ReadableTable, WriteTransaction};

use super::{
    JOB_NAMES, JOB_NAMES_SIZE,
    snapshot::{Snapshot, optional_table},
};
use crate::error::LedgerError;

/// The jobs that have one name.
#[derive(Clone, Copy, Default)]
pub(crate) struct NamedJobs {
    pub(crate) count: u64,
    /// The position of the newest submission.
    pub(crate) newest: u64,
}

#[derive(Default)]
pub(crate) struct NameIndex(BTreeMap<String, NamedJobs>);

pub(crate) fn name_of(entry: &Entry) -> Option<String> {
    let Record::Submitted(submitted) = &entry.record else { return None };
    submitted.name()
}

impl NameIndex {
    pub(crate) fn add(&mut self, position: u64, entry: &Entry) {
        if let Some(name) = name_of(entry) {
            let NamedJobs { count, newest } = self.0.entry(name).or_default();
            *count += 1;
            *newest = position.max(*newest);
        }
    }

    pub(crate) fn scan(snapshot: &Snapshot) -> Result<Self, LedgerError> {
        let mut names = Self::default();
        for (job, _) in snapshot.job_rows()? {
            let position = snapshot.job_position(job, 0)?;
            names.add(position, &snapshot.entry(position)?);
        }
        Ok(names)
    }

    pub(crate) fn get(&self, name: &str) -> Option<NamedJobs> {
        self.0.get(name).copied()
    }

    /// Adds these names, which come from the entries `first..end`, to the index. Does nothing unless the
    /// index covers exactly `first` entries.
    pub(crate) fn write(
        self,
        transaction: &WriteTransaction,
        first: u64,
        end: u64,
    ) -> Result<(), redb::Error> {
        let mut size = transaction.open_table(JOB_NAMES_SIZE)?;
        if size.get(())?.map_or(0, |size| size.value()) != first {
            return Ok(());
        }
        size.insert((), end)?;
        let mut table = transaction.open_table(JOB_NAMES)?;
        for (name, NamedJobs { count, newest }) in self.0 {
            let earlier = table.get(name.as_str())?.map_or(0, |row| row.value().0);
            table.insert(name.as_str(), (earlier + count, newest))?;
        }
        Ok(())
    }
}

/// Removes the job that was submitted at `position`. `namesake` is the position of the last earlier job of that name.
pub(crate) fn remove(
    transaction: &WriteTransaction,
    name: &str,
    position: u64,
    namesake: Option<u64>,
) -> Result<(), redb::Error> {
    let mut table = transaction.open_table(JOB_NAMES)?;
    let Some((count, newest)) = table.remove(name)?.map(|row| row.value()) else { return Ok(()) };
    let newest = if newest == position { namesake } else { Some(newest) };
    if let Some(newest) = newest {
        // A rebuilt index has not counted the archived questions.
        table.insert(name, (count.saturating_sub(1).max(1), newest))?;
    }
    Ok(())
}

pub(crate) fn indexed_size(transaction: &ReadTransaction) -> Result<u64, redb::Error> {
    let Some(table) = optional_table(transaction.open_table(JOB_NAMES_SIZE))? else { return Ok(0) };
    Ok(table.get(())?.map_or(0, |size| size.value()))
}

pub(crate) fn look_up(transaction: &ReadTransaction, name: &str) -> Result<Option<NamedJobs>, redb::Error> {
    let row = transaction.open_table(JOB_NAMES)?.get(name)?.map(|row| row.value());
    Ok(row.map(|(count, newest)| NamedJobs { count, newest }))
}
