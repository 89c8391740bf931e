//! Finds a job by its name, or by a prefix of its id.

use redb::{ReadTransaction, ReadableTable};
use wire::{ids::JobId, message::JobMatch};

use super::LedgerReader;
use crate::{
    error::{LedgerError, guarded},
    tables::{
        JOBS,
        names::{NameIndex, NamedJobs, indexed_size, look_up, name_of},
        snapshot::Snapshot,
    },
};

fn match_prefix(transaction: &ReadTransaction, prefix: &str) -> Result<JobMatch, redb::Error> {
    let mut count = 0;
    let mut first = None;
    let bounds = JobId::from_hex(&format!("{prefix:0<32}")).zip(JobId::from_hex(&format!("{prefix:f<32}")));
    if let Some((low, high)) = bounds.filter(|_| !prefix.is_empty()) {
        for row in transaction.open_table(JOBS)?.range(&low.0..=&high.0)? {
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
                NameIndex::scan(&snapshot)?.get(text)
            };
            let Some(NamedJobs { count, newest: position }) = named else {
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
}
