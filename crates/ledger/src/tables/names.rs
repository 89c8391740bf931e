//! Indexes jobs by name, so that finding one takes the same time in a ledger of any length.
//!
//! Older versions append without updating the index, so the index records how many entries it covers. Readers
//! ignore an index that is behind, and the next coordinator to start rebuilds it.

use std::collections::BTreeMap;

use record::ledger::{Entry, Record};
use redb::{Durability, ReadTransaction, ReadableTable, WriteTransaction};
use wire::{ids::JobId, message::JobMatch};

use crate::{
    LedgerError, LedgerReader,
    error::guarded,
    tables::{
        JOB_NAMES, JOB_NAMES_SIZE, JOBS,
        snapshot::{Snapshot, optional_table},
    },
};

/// For each name, the number of jobs and the position of the newest submission.
#[derive(Default)]
pub(crate) struct NameIndex(BTreeMap<String, (u64, u64)>);

fn name_of(entry: &Entry) -> Option<String> {
    let Record::Submitted(submitted) = &entry.record else { return None };
    submitted.name()
}

impl NameIndex {
    pub(crate) fn add(&mut self, position: u64, entry: &Entry) {
        if let Some(name) = name_of(entry) {
            let (count, newest) = self.0.entry(name).or_default();
            *count = *count + 1;
            *newest = position.max(*newest);
        }
    }

    fn scan(snapshot: &Snapshot) -> Result<Self, LedgerError> {
        let mut names = Self::default();
        for (job, _) in snapshot.job_rows()? {
            let position = snapshot.job_position(job, 0)?;
            names.add(position, &snapshot.entry(position)?);
        }
        Ok(names)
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
        for (name, (count, newest)) in self.0 {
            let earlier = table.get(name.as_str())?.map_or(0, |row| row.value().0);
            table.insert(name.as_str(), (earlier + count, newest))?;
        }
        Ok(())
    }
}

fn indexed_size(transaction: &ReadTransaction) -> Result<u64, redb::Error> {
    let Some(table) = optional_table(transaction.open_table(JOB_NAMES_SIZE))? else { return Ok(0) };
    Ok(table.get(())?.map_or(0, |size| size.value()))
}

fn look_up(transaction: &ReadTransaction, name: &str) -> Result<Option<(u64, u64)>, redb::Error> {
    Ok(transaction.open_table(JOB_NAMES)?.get(name)?.map(|row| row.value()))
}

fn match_prefix(transaction: &ReadTransaction, prefix: &str) -> Result<JobMatch, redb::Error> {
    let mut count = 0;
    let mut first = None;
    let bounds = JobId::from_hex(&format!("{prefix:0<32}")).zip(JobId::from_hex(&format!("{prefix:f<32}")));
    if let Some((low, high)) = bounds.filter(|_| !prefix.is_empty()) {
        for row in transaction.open_table(JOBS)?.range::<&[u8; 16]>(&low.0..=&high.0)? {
            first.get_or_insert(JobId(*row?.0.value()));
            count += 1;
        }
    }
    Ok(JobMatch::IdPrefix { count, first })
}

impl LedgerReader {
    /// Finds the jobs named `text`, or else the jobs whose id starts with `text`.
    ///
    /// # Errors
    /// If the ledger cannot be read or is damaged.
    pub fn find_job(&self, text: &str) -> Result<JobMatch, LedgerError> {
        self.barrier.wait();
        guarded(&self.path, || {
            let failed = LedgerError::database("read", &self.path);
            let transaction = self.database.begin_read()?;
            let snapshot = Snapshot::new(&transaction, &self.path)?;
            let named = if indexed_size(&transaction).map_err(&failed)? == snapshot.size()? {
                look_up(&transaction, text).map_err(&failed)?
            } else {
                NameIndex::scan(&snapshot)?.0.remove(text)
            };
            let Some((count, position)) = named else {
                let is_found = |found: &JobMatch| !matches!(found, JobMatch::IdPrefix { count: 0, .. });
                let here = match_prefix(&transaction, text).map_err(failed)?;
                if is_found(&here) || !text.chars().all(|digit| digit.is_ascii_hexdigit()) {
                    return Ok(here);
                }
                return Ok(snapshot
                    .search_archives(|tables| Ok(Some(match_prefix(tables, text)?).filter(is_found)))?
                    .unwrap_or(here));
            };
            let entry = snapshot.entry(position)?;
            let newest = entry.record.job().filter(|_| name_of(&entry).as_deref() == Some(text));
            let newest = newest.ok_or_else(|| {
                LedgerError::damaged(&self.path, format!("its index is wrong about the name `{text}`"))
            })?;
            Ok(JobMatch::Name { count, newest })
        })
    }

    /// Rebuilds the name index if it is out of date. No other thread may write meanwhile.
    pub(crate) fn update_names(&self) -> Result<(), LedgerError> {
        let failed = LedgerError::database("write", &self.path);
        let snapshot = self.snapshot()?;
        let size = snapshot.size()?;
        if indexed_size(&self.database.begin_read()?).map_err(&failed)? == size {
            return Ok(());
        }
        // A damaged entry of an old job must not prevent startup. The damage is reported when that entry is
        // read.
        let Ok(names) = NameIndex::scan(&snapshot) else { return Ok(()) };
        let replace = |mut transaction: WriteTransaction| -> Result<(), redb::Error> {
            transaction.set_durability(Durability::None)?;
            transaction.delete_table(JOB_NAMES)?;
            transaction.delete_table(JOB_NAMES_SIZE)?;
            names.write(&transaction, 0, size)?;
            Ok(transaction.commit()?)
        };
        replace(self.database.begin_write()?).map_err(failed)?;
        self.database.persist()
    }
}
