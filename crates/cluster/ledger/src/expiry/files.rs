//! Releases the files of expired jobs. Several jobs may share a file, so the remaining submissions decide.

use std::collections::BTreeSet;

use record::ledger::Record;
use redb::{Durability, WriteTransaction};
use wire::{digest::Digest, message::BlobName};

use crate::{
    error::LedgerError,
    reader::{LedgerReader, views::EntryIter},
    tables::{SUBMITTED_FILES, expired::ExpiryRow},
};

pub(super) fn release_unnamed(ledger: &LedgerReader) -> Result<(), LedgerError> {
    let Some(row) = ledger.snapshot_now()?.expiry_row().filter(|row| row.has_stale_files) else {
        return Ok(());
    };
    let tables = ledger.past_tables()?;
    let mut unnamed = BTreeSet::from_iter(ledger.read_past(|| tables.submitted_files())?);
    drop(tables);
    let read = strike_named(ledger, 0, &mut unnamed)?;
    // No entry can arrive while the transaction is open.
    let transaction = ledger.database.begin_write()?;
    strike_named(ledger, read, &mut unnamed)?;
    let write = |mut transaction: WriteTransaction| -> Result<(), redb::Error> {
        transaction.set_durability(Durability::None)?;
        ExpiryRow { has_stale_files: false, ..row }.write(&transaction)?;
        for digest in &unnamed {
            transaction.open_table(SUBMITTED_FILES)?.remove(&digest.0)?;
        }
        Ok(transaction.commit()?)
    };
    write(transaction).map_err(LedgerError::database("write", &ledger.path))?;
    ledger.database.persist()?;
    let mut events = ledger.file_events();
    events.count += 1;
    // A file that has arrived again since then belongs to a new job.
    events
        .released
        .extend(unnamed.into_iter().map(|digest| (BlobName::AttachedFile(digest), row.expired.until_ms)));
    Ok(())
}

/// Removes the files that the entries from `first` on name. Returns the size of the ledger that was read.
fn strike_named(ledger: &LedgerReader, first: u64, files: &mut BTreeSet<Digest>) -> Result<u64, LedgerError> {
    let snapshot = ledger.snapshot_now()?;
    let size = snapshot.size()?;
    for found in EntryIter::over(snapshot, first..size).without_expired() {
        if let Record::Submitted(submitted) = found?.1.record
            && let Some(file) = submitted.file
        {
            files.remove(&file);
        }
    }
    Ok(size)
}
