//! Stores the jobs that have retired from the state, and the digests of the files that were submitted.
//!
//! These tables follow from the entries, like the state. They are on the disk so that neither a start nor a
//! snapshot takes longer as the cluster ages. Rows have checksums, because a flipped bit could otherwise make a
//! needed file look unneeded.

use record::state::{JobFacts, Removal};
use redb::{Key, ReadOnlyTable, ReadTransaction, ReadableTable, TableDefinition, Value, WriteTransaction};
use serde::{Deserialize, Serialize};
use wire::{codec, digest::Digest, ids::JobId, status::JobState};

use super::{
    JOBS, PAST_JOB_ENDS, PAST_JOBS, PAST_OUTCOMES, PAST_VALUES, SNAPSHOT, SUBMITTED_FILES, checksum,
    expired::has_base, snapshot::optional_table,
};

/// A retired job, and where its value is stored.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct PastJob {
    pub id: JobId,
    pub facts: JobFacts,
    /// The number of tasks, if it was known when the job retired. Needed only for an abandoned job.
    pub planned_tasks: Option<u64>,
    /// The accepted outcomes that were not in the database. Each is a file, unless it is missing or was removed.
    pub long_outcomes: Vec<Digest>,
    /// The size of the outcomes that were in the database.
    pub short_bytes: u64,
}

impl PastJob {
    fn end_position(&self) -> u64 {
        self.facts.end.map_or(self.facts.position, |end| end.position)
    }

    fn to_row(&self) -> Vec<u8> {
        let bytes = codec::encode(self);
        [&checksum(&bytes)[..], &bytes].concat()
    }

    fn from_row(position: u64, row: &[u8]) -> Result<Self, redb::Error> {
        let checked = row.split_first_chunk::<8>().filter(|(sum, bytes)| checksum(bytes) == **sum);
        let job = checked.and_then(|(_, bytes)| codec::decode::<Self>("past job", bytes, bytes.len()).ok());
        job.filter(|job| job.end_position() == position).ok_or_else(wrong_row)
    }
}

fn wrong_row() -> redb::Error {
    redb::Error::Corrupted(
        "its index of finished jobs and their files does not match its checksums".to_owned(),
    )
}

/// What an entry changes in these tables.
#[derive(Debug)]
pub(crate) enum PastChange {
    Retired(Box<PastJob>),
    ValueRemoved(JobId, Removal),
    FileSubmitted(Digest),
}

/// An accepted outcome of a retired job that is not in the database.
pub(crate) struct PastOutcome {
    pub(crate) digest: Digest,
    /// Whether the job was complete, so that the outcome must have arrived.
    pub(crate) has_arrived: bool,
}

/// The tables as of one commit. A table that was never written counts as empty.
pub(crate) struct PastTables(pub(crate) ReadTransaction);

impl PastTables {
    fn table<K: Key + 'static, V: Value + 'static>(
        &self,
        table: TableDefinition<'_, K, V>,
    ) -> Result<Option<ReadOnlyTable<K, V>>, redb::Error> {
        Ok(optional_table(self.0.open_table(table))?)
    }

    /// Returns whether the tables were ever written.
    pub(crate) fn exist(&self) -> Result<bool, redb::Error> {
        Ok(self.table(PAST_JOBS)?.is_some())
    }

    pub(crate) fn job(&self, id: JobId) -> Result<Option<PastJob>, redb::Error> {
        match (self.table(PAST_JOB_ENDS)?, self.table(PAST_JOBS)?) {
            (Some(ends), Some(jobs)) => find(&ends, &jobs, id),
            _ => Ok(None),
        }
    }

    /// Returns the last `count` jobs, the oldest first.
    pub(crate) fn last_jobs(&self, count: usize) -> Result<Vec<PastJob>, redb::Error> {
        let Some(table) = self.table(PAST_JOBS)? else { return Ok(Vec::new()) };
        let mut jobs = Vec::new();
        for row in table.iter()?.rev().take(count) {
            let (position, row) = row?;
            jobs.push(PastJob::from_row(position.value(), row.value())?);
        }
        jobs.reverse();
        Ok(jobs)
    }

    /// Passes the first `count` jobs whose values were not removed to `describe`, the oldest first.
    pub(crate) fn values<T>(&self, count: usize, describe: fn(PastJob) -> T) -> Result<Vec<T>, redb::Error> {
        let (Some(values), Some(jobs)) = (self.table(PAST_VALUES)?, self.table(PAST_JOBS)?) else {
            return Ok(Vec::new());
        };
        values.iter()?.take(count).map(|row| read(&jobs, row?.0.value()).map(describe)).collect()
    }

    /// Returns the outcomes of the values that were not removed. One that several jobs share comes several times.
    pub(crate) fn outcomes(&self) -> Result<Vec<PastOutcome>, redb::Error> {
        let Some(table) = self.table(PAST_OUTCOMES)? else { return Ok(Vec::new()) };
        let mut outcomes = Vec::new();
        for row in table.iter()? {
            let (key, value) = row?;
            let (sum, has_arrived) = value.value();
            outcomes.push(PastOutcome { digest: checked_digest(key.value().0, sum)?, has_arrived });
        }
        Ok(outcomes)
    }

    pub(crate) fn submitted_files(&self) -> Result<Vec<Digest>, redb::Error> {
        let Some(table) = self.table(SUBMITTED_FILES)? else { return Ok(Vec::new()) };
        let mut files = Vec::new();
        for row in table.iter()? {
            let (digest, sum) = row?;
            files.push(checked_digest(digest.value(), sum.value())?);
        }
        Ok(files)
    }
}

fn checked_digest(digest: &[u8; 32], sum: [u8; 8]) -> Result<Digest, redb::Error> {
    if checksum(digest) == sum { Ok(Digest(*digest)) } else { Err(wrong_row()) }
}

fn read(jobs: &impl ReadableTable<u64, &'static [u8]>, position: u64) -> Result<PastJob, redb::Error> {
    PastJob::from_row(position, jobs.get(position)?.ok_or_else(wrong_row)?.value())
}

fn find(
    ends: &impl ReadableTable<&'static [u8; 16], u64>,
    jobs: &impl ReadableTable<u64, &'static [u8]>,
    id: JobId,
) -> Result<Option<PastJob>, redb::Error> {
    let Some(position) = ends.get(&id.0)? else { return Ok(None) };
    let job = read(jobs, position.value())?;
    if job.id == id { Ok(Some(job)) } else { Err(wrong_row()) }
}

/// Returns the jobs whose values the changes remove.
pub(crate) fn write(
    transaction: &WriteTransaction,
    changes: Vec<PastChange>,
) -> Result<Vec<PastJob>, redb::Error> {
    let mut jobs = transaction.open_table(PAST_JOBS)?;
    let mut ends = transaction.open_table(PAST_JOB_ENDS)?;
    let mut values = transaction.open_table(PAST_VALUES)?;
    let mut outcomes = transaction.open_table(PAST_OUTCOMES)?;
    let mut files = transaction.open_table(SUBMITTED_FILES)?;
    let indexed = has_base(transaction)?.then(|| transaction.open_table(JOBS)).transpose()?;
    let mut removed = Vec::new();
    for change in changes {
        match change {
            PastChange::FileSubmitted(digest) => drop(files.insert(&digest.0, checksum(&digest.0))?),
            PastChange::Retired(job) => {
                if let Some(indexed) = &indexed
                    && indexed.get(&job.id.0)?.is_none()
                {
                    // The job has expired before it retired.
                    continue;
                }
                let position = job.end_position();
                jobs.insert(position, job.to_row().as_slice())?;
                ends.insert(&job.id.0, position)?;
                if job.facts.removal.is_none() {
                    values.insert(position, ())?;
                }
                let is_complete = job.facts.end.is_some_and(|end| end.state == JobState::Reconciled);
                for digest in &job.long_outcomes {
                    outcomes.insert((&digest.0, position), (checksum(&digest.0), is_complete))?;
                }
            }
            PastChange::ValueRemoved(id, removal) => {
                let Some(mut job) = find(&ends, &jobs, id)? else { continue };
                let position = job.end_position();
                job.facts.removal = Some(removal);
                jobs.insert(position, job.to_row().as_slice())?;
                values.remove(position)?;
                for digest in &job.long_outcomes {
                    outcomes.remove((&digest.0, position))?;
                }
                removed.push(job);
            }
        }
    }
    Ok(removed)
}

/// Deletes the rows of jobs whose values were removed.
pub(crate) fn remove(
    transaction: &WriteTransaction,
    ids: impl Iterator<Item = JobId>,
) -> Result<(), redb::Error> {
    let mut jobs = transaction.open_table(PAST_JOBS)?;
    let mut ends = transaction.open_table(PAST_JOB_ENDS)?;
    for id in ids {
        if let Some(position) = ends.remove(&id.0)? {
            jobs.remove(position.value())?;
        }
    }
    Ok(())
}

/// Deletes the tables, and the snapshot that relied on them.
pub(crate) fn clear(transaction: &WriteTransaction) -> Result<(), redb::Error> {
    transaction.delete_table(SNAPSHOT)?;
    transaction.delete_table(PAST_JOBS)?;
    transaction.delete_table(PAST_JOB_ENDS)?;
    transaction.delete_table(PAST_VALUES)?;
    transaction.delete_table(PAST_OUTCOMES)?;
    transaction.delete_table(SUBMITTED_FILES)?;
    Ok(())
}
