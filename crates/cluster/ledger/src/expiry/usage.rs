//! Measures what counts against a ledger's limit: the pages that its database uses, and the files of its jobs.

use std::collections::BTreeSet;

use record::ledger::Record;
use redb::{ReadTransaction, ReadableTableMetadata, TableHandle};
use wire::ids::JobId;

use crate::{
    error::LedgerError,
    reader::LedgerReader,
    tables::{
        BASE, SNAPSHOT,
        blocks::{self, BLOCK_ENTRIES},
    },
};

/// About the room that a short job takes in the index.
pub(super) const JOB_INDEX_BYTES: u64 = 128;
/// The most jobs whose values one round removes.
const OLDEST_JOBS_MAX: usize = 64 * 1024;

/// Reads every page of the database.
pub(super) fn used_bytes(ledger: &LedgerReader) -> Result<u64, LedgerError> {
    let tables = ledger.past_tables()?;
    let files = ledger.read_past(|| tables.submitted_files())?;
    let file_bytes: u64 = files.iter().map(|digest| ledger.files.length_bytes(digest)).sum();
    Ok(file_bytes + ledger.read_past(|| table_bytes(&tables.0, |_| true))?)
}

/// Returns the size of the snapshot and the base.
pub(super) fn state_bytes(ledger: &LedgerReader) -> Result<u64, LedgerError> {
    let tables = ledger.past_tables()?;
    ledger.read_past(|| table_bytes(&tables.0, |name| name == SNAPSHOT.name() || name == BASE.name()))
}

fn table_bytes(transaction: &ReadTransaction, is_counted: fn(&str) -> bool) -> Result<u64, redb::Error> {
    let mut bytes = 0;
    for table in transaction.list_tables()?.filter(|table| is_counted(table.name())) {
        let stats = transaction.open_untyped_table(table)?.stats()?;
        bytes += stats.stored_bytes() + stats.metadata_bytes() + stats.fragmented_bytes();
    }
    Ok(bytes)
}

/// The newest blocks, which do not expire.
pub(super) struct LedgerTail {
    /// The first of them.
    pub(super) block: u64,
    /// The size of the files that the last block names. Only further entries let that block expire, so these files must not
    /// be a reason to refuse them.
    pub(super) last_file_bytes: u64,
}

/// Returns the size of the blocks from `first` on.
pub(super) fn bytes_from(ledger: &LedgerReader, first: u64) -> Result<u64, LedgerError> {
    let snapshot = ledger.snapshot_now()?;
    (first..snapshot.size()?.div_ceil(BLOCK_ENTRIES)).map(|block| snapshot.stored_bytes(block)).sum()
}

/// Returns the last block, and as many before it as fit into `tail_bytes`.
pub(super) fn shortest_tail(ledger: &LedgerReader, tail_bytes: u64) -> Result<LedgerTail, LedgerError> {
    let snapshot = ledger.snapshot()?;
    let size = snapshot.size()?;
    let mut files = BTreeSet::new();
    let mut bytes_of = |block| -> Result<u64, LedgerError> {
        let mut bytes = snapshot.stored_bytes(block)?;
        for position in blocks::positions(block).take_while(|position| *position < size) {
            if let Record::Submitted(submitted) = snapshot.entry(position)?.record {
                let file = submitted.file.filter(|digest| files.insert(*digest));
                bytes += JOB_INDEX_BYTES + file.map_or(0, |digest| ledger.files.length_bytes(&digest));
            }
        }
        Ok(bytes)
    };
    let first_unarchived = snapshot.first_unarchived_block()?;
    let lowest = if first_unarchived > 1 { first_unarchived } else { snapshot.base() / BLOCK_ENTRIES };
    let mut block = (size - 1) / BLOCK_ENTRIES;
    let mut bytes = bytes_of(block)?;
    let last_file_bytes = bytes - snapshot.stored_bytes(block)?;
    while block > lowest {
        bytes += bytes_of(block - 1)?;
        if bytes > tail_bytes {
            break;
        }
        block -= 1;
    }
    Ok(LedgerTail { block, last_file_bytes })
}

/// Finished jobs whose values can be removed to free room.
#[derive(Debug)]
pub struct OldestJobs {
    pub jobs: Vec<JobId>,
    /// None of this many entries has removed their values.
    pub entries: u64,
}

pub(super) fn oldest_jobs(
    ledger: &LedgerReader,
    wanted_bytes: u64,
    useful_bytes_min: u64,
) -> Result<OldestJobs, LedgerError> {
    let entries = ledger.with_applied(|applied| applied.state.size())?;
    let mut jobs = Vec::new();
    let mut bytes = 0;
    let candidates = ledger.oldest_values(OLDEST_JOBS_MAX)?;
    let snapshot = ledger.snapshot_now()?;
    for job in candidates {
        if bytes >= wanted_bytes {
            break;
        }
        jobs.push(job);
        bytes += 4 * JOB_INDEX_BYTES + snapshot.outcome_bytes(job)?;
        // The uncompressed size errs on the side of removing too few.
        for number in 0..snapshot.job_row(job)?.map_or(0, |row| row.entries) {
            let (entry, encoded) = snapshot.entry_with_bytes(snapshot.job_position(job, number)?)?;
            bytes += encoded.len() as u64 + ledger.files.named_bytes(&entry.record);
            if bytes >= wanted_bytes {
                break;
            }
        }
    }
    if bytes < useful_bytes_min && jobs.len() < OLDEST_JOBS_MAX {
        jobs.clear();
    }
    Ok(OldestJobs { jobs, entries })
}
