//! Holds the [`State`] that follows from the committed entries, and shares it with readers.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, atomic::AtomicU64},
    time::Duration,
};

use record::{
    ledger::Record,
    setting::ClusterSetting,
    state::{JobFacts, State},
};
use serde::{Deserialize, Serialize};
use wire::{digest::Digest, ids::JobId, message::BlobName};

use super::LedgerReader;
use crate::error::LedgerError;

/// How long a read for `status` waits for the newest commits. It must get an answer while the disk is stalled.
const STATUS_WAIT_MAX: Duration = Duration::from_millis(250);

/// The committed state, and the locations of its accepted outcomes.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Applied {
    pub state: State,
    /// The accepted outcomes that are not stored in the database, with the positions of their verdicts. Each
    /// is either a file or missing.
    #[serde(rename = "outside")]
    pub(crate) external: BTreeMap<JobId, BTreeMap<Digest, Vec<u64>>>,
    /// The size of the outcomes that the database stores for retired jobs.
    #[serde(default)]
    pub(crate) past_short_bytes: u64,
    /// The error that stopped the state from reaching the end of the ledger.
    #[serde(skip)]
    pub(crate) stuck: Option<String>,
}

/// The state that a ledger's writer shares with its readers.
#[derive(Debug, Default)]
pub(crate) struct SharedState {
    /// The tables of retired jobs change only under the write lock, so a reader sees each job exactly once.
    pub(crate) applied: RwLock<Applied>,
    /// Held while entries are archived, expire or are replaced.
    pub(crate) archiving: Mutex<()>,
    /// An upper estimate of the room that the entries, outcomes and files since the start have taken.
    pub(crate) written_bytes: AtomicU64,
    /// Counts the entries that have removed the value of a job or of a key.
    pub(crate) removals: AtomicU64,
    /// The task counts of open and abandoned jobs. Entries do not record them, and planning a job may require
    /// reading 256 MiB.
    task_counts: Mutex<BTreeMap<JobId, u64>>,
    file_events: Mutex<FileEvents>,
}

/// How entries have changed the set of needed files.
#[derive(Debug, Default)]
pub(crate) struct FileEvents {
    /// Grows whenever the set may have changed.
    pub(crate) count: u64,
    /// The files that a job has stopped needing, each with the time of that entry.
    pub(crate) released: BTreeMap<BlobName, u64>,
}

impl Applied {
    /// Returns the accepted outcomes of a job that are not stored in the database, with the positions of
    /// their verdicts.
    pub fn external_outcomes(&self, job: JobId) -> impl Iterator<Item = (&Digest, &Vec<u64>)> {
        self.external.get(&job).into_iter().flatten()
    }
}

impl LedgerReader {
    /// Returns a copy of the committed state. Blocks until every committed entry is applied.
    ///
    /// # Errors
    /// If an entry is damaged or contradicts earlier entries.
    pub fn applied(&self) -> Result<Applied, LedgerError> {
        self.with_applied(Applied::clone)
    }

    /// Like [`LedgerReader::applied`], without the copy. Commits block while `read` runs, so `read` must not
    /// access the ledger.
    ///
    /// # Errors
    /// As [`LedgerReader::applied`].
    pub fn with_applied<T>(&self, read: impl FnOnce(&Applied) -> T) -> Result<T, LedgerError> {
        self.barrier.wait();
        Ok(read(&*self.applied_now()?))
    }

    /// Like [`LedgerReader::with_applied`], but does not wait for a stalled disk.
    ///
    /// # Errors
    /// As [`LedgerReader::applied`].
    pub fn with_state_for_status<T>(&self, read: impl FnOnce(&State) -> T) -> Result<T, LedgerError> {
        Ok(read(&self.applied_for_status()?.state))
    }

    /// Returns the value of a setting, without waiting for the newest commits.
    ///
    /// # Errors
    /// As [`LedgerReader::applied`].
    pub fn setting(&self, setting: &ClusterSetting) -> Result<String, LedgerError> {
        Ok(self.applied_now()?.state.setting(setting).to_owned())
    }

    /// Locks the state, which may lack the newest commits if the disk is stalled.
    pub(crate) fn applied_for_status(&self) -> Result<RwLockReadGuard<'_, Applied>, LedgerError> {
        self.barrier.wait_within(STATUS_WAIT_MAX);
        self.applied_now()
    }

    /// Locks the state without waiting for pending batches.
    pub(crate) fn applied_now(&self) -> Result<RwLockReadGuard<'_, Applied>, LedgerError> {
        let applied = self.state.applied.read().unwrap_or_else(PoisonError::into_inner);
        match &applied.stuck {
            Some(reason) => Err(LedgerError::Stuck(reason.clone())),
            None => Ok(applied),
        }
    }

    pub(crate) fn task_counts(&self) -> MutexGuard<'_, BTreeMap<JobId, u64>> {
        self.state.task_counts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn file_events(&self) -> MutexGuard<'_, FileEvents> {
        self.state.file_events.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Caches a task count, so that [`LedgerReader::task_count`] need not plan the job.
    pub fn note_task_count(&self, job: JobId, count: u64) {
        self.task_counts().insert(job, count);
    }

    /// Returns the number of tasks of a job, or the number of decided tasks if the job cannot be planned. May
    /// block on the disk.
    pub fn task_count(&self, id: JobId, job: &JobFacts) -> u64 {
        if let Some(count) = job.task_count().or_else(|| self.task_counts().get(&id).copied()) {
            return count;
        }
        let plan = || {
            let Record::Submitted(submitted) = self.entry(job.position).ok()??.record else { return None };
            let file = submitted.file.and_then(|digest| self.files.get(&digest).ok()?);
            let file = file.and_then(|bytes| str::from_utf8(&bytes).ok().map(Arc::from));
            Some(submitted.plan(file).ok()?.1.tasks())
        };
        plan().inspect(|count| self.note_task_count(id, *count)).unwrap_or_else(|| job.decided())
    }
}
