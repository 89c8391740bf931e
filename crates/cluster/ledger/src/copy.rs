//! Makes a consistent copy of the ledger while it keeps accepting commits.

use std::fs::File;

use redb::{
    Key, ReadTransaction, ReadableTable, TableDefinition, TableError, Value, WriteTransaction,
    backends::FileBackend,
};

use crate::{
    disk::database::OpenDatabase,
    error::{LedgerError, guarded},
    history,
    reader::LedgerReader,
    tables::{
        BASE, BLOCKS, ENTRIES, EXPIRED, HEADS, JOB_ENTRIES, JOB_NAMES, JOB_NAMES_SIZE, JOBS, KEPT,
        KEY_CHANGES, META, NODES, OUTCOME_BYTES, OUTCOMES, PAST_JOB_ENDS, PAST_JOBS, PAST_OUTCOMES,
        PAST_VALUES, SNAPSHOT, SUBMITTED_FILES,
        blocks::BLOCK_ENTRIES,
        expired::ExpiryRow,
        snapshot::{Snapshot, optional_table},
    },
};

impl LedgerReader {
    /// Writes everything acknowledged so far to an empty file, in the ledger's database format. The copy is
    /// durable on return. Blocks on the disk, but does not block other readers or the writer.
    ///
    /// # Errors
    /// If the ledger cannot be read or the file cannot be written.
    pub fn copy_to(&self, file: File) -> Result<(), LedgerError> {
        self.barrier.wait();
        let path = &self.path;
        guarded(path, || {
            let from = self.database.begin_read()?;
            let file = FileBackend::new(file);
            let mut copy = OpenDatabase::open(file, path)?;
            let to = copy.begin_write()?;
            copy_tables(&from, &to).map_err(LedgerError::database("copy", path))?;
            // Include the archived entries, so that the copy is self-contained.
            let snapshot = Snapshot::new(&from, path)?;
            snapshot.search_archives(|archive| {
                copy_table(archive, &to, BLOCKS)?;
                copy_table(archive, &to, JOBS)?;
                copy_table(archive, &to, JOB_ENTRIES).map(|()| None::<()>)
            })?;
            to.commit().map_err(LedgerError::database("copy", path))?;
            // The file grows by doubling, and a bounded ledger should not travel with its free pages.
            if snapshot.expired().is_some() { copy.compact() } else { Ok(()) }
        })
    }
}

/// Copies all tables but the list of archives and the paths of archived values. A copy has no archive.
pub(crate) fn copy_tables(from: &ReadTransaction, to: &WriteTransaction) -> Result<(), redb::Error> {
    copy_table(from, to, META)?;
    copy_table(from, to, BLOCKS)?;
    copy_table(from, to, SNAPSHOT)?;
    copy_table(from, to, history::snapshots::FIRST_TABLE)?;
    copy_table(from, to, PAST_JOBS)?;
    copy_table(from, to, PAST_JOB_ENDS)?;
    copy_table(from, to, PAST_VALUES)?;
    copy_table(from, to, PAST_OUTCOMES)?;
    copy_table(from, to, SUBMITTED_FILES)?;
    copy_table(from, to, ENTRIES)?;
    copy_table(from, to, NODES)?;
    copy_table(from, to, HEADS)?;
    copy_table(from, to, KEY_CHANGES)?;
    copy_table(from, to, JOBS)?;
    copy_table(from, to, JOB_NAMES)?;
    copy_table(from, to, JOB_NAMES_SIZE)?;
    copy_table(from, to, JOB_ENTRIES)?;
    copy_table(from, to, OUTCOMES)?;
    copy_table(from, to, OUTCOME_BYTES)?;
    let Some(expired) = optional_table(from.open_table(EXPIRED))? else { return Ok(()) };
    copy_table(from, to, EXPIRED)?;
    copy_table(from, to, BASE)?;
    copy_table(from, to, KEPT)?;
    let base_block = ExpiryRow::read(&expired)?.expired.base / BLOCK_ENTRIES;
    Ok(to.open_table(KEPT)?.retain_in((base_block, 0).., |_, _| false)?)
}

fn copy_table<K: Key + 'static, V: Value + 'static>(
    from: &ReadTransaction,
    to: &WriteTransaction,
    table: TableDefinition<'_, K, V>,
) -> Result<(), redb::Error> {
    let rows = match from.open_table(table) {
        // A table is created by its first write.
        Err(TableError::TableDoesNotExist(_)) => return Ok(()),
        rows => rows?,
    };
    let mut copy = to.open_table(table)?;
    for row in rows.iter()? {
        let (key, value) = row?;
        copy.insert(key.value(), value.value())?;
    }
    Ok(())
}
