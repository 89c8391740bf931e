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
        BLOCKS, ENTRIES, HEADS, JOB_ENTRIES, JOB_NAMES, JOB_NAMES_SIZE, JOBS, KEY_CHANGES, META, NODES,
        OUTCOME_BYTES, OUTCOMES, PAST_JOB_ENDS, PAST_JOBS, PAST_OUTCOMES, PAST_VALUES, SNAPSHOT,
        SUBMITTED_FILES,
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
            let file = FileBackend::new(file).map_err(LedgerError::database("copy", path))?;
            let copy = OpenDatabase::open(file, path)?;
            let to = copy.begin_write()?;
            let copied = copy_table(&from, &to, META)
                .and_then(|()| copy_table(&from, &to, BLOCKS))
                .and_then(|()| copy_table(&from, &to, SNAPSHOT))
                .and_then(|()| copy_table(&from, &to, history::snapshots::FIRST_TABLE))
                .and_then(|()| copy_table(&from, &to, PAST_JOBS))
                .and_then(|()| copy_table(&from, &to, PAST_JOB_ENDS))
                .and_then(|()| copy_table(&from, &to, PAST_VALUES))
                .and_then(|()| copy_table(&from, &to, PAST_OUTCOMES))
                .and_then(|()| copy_table(&from, &to, SUBMITTED_FILES))
                .and_then(|()| copy_table(&from, &to, ENTRIES))
                .and_then(|()| copy_table(&from, &to, NODES))
                .and_then(|()| copy_table(&from, &to, HEADS))
                .and_then(|()| copy_table(&from, &to, KEY_CHANGES))
                .and_then(|()| copy_table(&from, &to, JOBS))
                .and_then(|()| copy_table(&from, &to, JOB_NAMES))
                .and_then(|()| copy_table(&from, &to, JOB_NAMES_SIZE))
                .and_then(|()| copy_table(&from, &to, JOB_ENTRIES))
                .and_then(|()| copy_table(&from, &to, OUTCOMES))
                .and_then(|()| copy_table(&from, &to, OUTCOME_BYTES));
            copied.map_err(LedgerError::database("copy", path))?;
            // Include the archived entries, so that the copy is self-contained.
            crate::tables::snapshot::Snapshot::new(&from, path)?.search_archives(|archive| {
                copy_table(archive, &to, BLOCKS)?;
                copy_table(archive, &to, JOBS)?;
                copy_table(archive, &to, JOB_ENTRIES).map(|()| None::<()>)
            })?;
            to.commit().map_err(LedgerError::database("copy", path))
        })
    }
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
