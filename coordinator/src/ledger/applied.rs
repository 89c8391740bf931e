//! Applies each committed entry to this coordinator's [`State`], whatever its role, and stores snapshots of the result.
//!
//! At startup the coordinator reads the last snapshot and the entries after it. A snapshot only saves time:
//! if it is missing, damaged, or from another version or ledger, all entries are read.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock},
};

use record::{
    ledger::{Entry, Record},
    state::{RuleViolation, State},
};
use redb::Durability;
use serde::{Deserialize, Serialize};
use tracing::{info, warn};
use wire::{
    codec,
    digest::Digest,
    ids::JobId,
    merkle::{TreeRoot, leaf_digest},
};

use super::{
    JobRows, LedgerError, LedgerReader,
    commit::Pending,
    error::guarded,
    tables::{SNAPSHOT, SNAPSHOT_KEY},
};

/// Change the suffix when the meaning of a snapshot's fields changes.
const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), "/state-1");

/// The committed state, and the locations of its accepted outcomes.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Applied {
    pub state: State,
    /// The accepted outcomes that are not stored in the database, with the positions of their verdicts. Each
    /// is either a file or missing.
    #[serde(rename = "outside")]
    external: BTreeMap<JobId, BTreeMap<Digest, Vec<u64>>>,
    /// The error that stopped the state from reaching the end of the ledger.
    #[serde(skip)]
    stuck: Option<String>,
}

/// The state that a ledger's writer shares with its readers.
#[derive(Debug, Default)]
pub(super) struct SharedState {
    applied: RwLock<Applied>,
    pub(super) archiving: Mutex<()>,
    /// The task counts of open and abandoned jobs. Entries do not record them, and planning a job may require
    /// reading 256 MiB.
    task_counts: Mutex<BTreeMap<JobId, u64>>,
}

/// The accepted outcomes of a finished job.
#[derive(Debug, Default)]
pub struct StoredValue {
    /// The outcomes that are stored as files.
    pub long: Vec<Digest>,
    /// The size of the outcomes that are stored in the database.
    pub short_bytes: u64,
}

impl Applied {
    fn apply(&mut self, entry: &Entry, mut is_row: impl FnMut(JobId, Digest) -> bool) {
        if self.stuck.is_some() {
            return;
        }
        let position = self.state.size();
        if let Some(rule) = self.state.apply(entry).into_iter().find(RuleViolation::is_fatal) {
            self.stuck = Some(format!(
                "the ledger is inconsistent at entry {position}: {rule}; run `coordinator ledger verify`"
            ));
        }
        match &entry.record {
            Record::Decided(decided) => {
                if let Some(digest) =
                    decided.verdict.accepted().filter(|digest| !is_row(decided.job, *digest))
                {
                    self.external.entry(decided.job).or_default().entry(digest).or_default().push(position);
                }
            }
            Record::Forgotten { job, .. } => drop(self.external.remove(job)),
            // The outcome of a finished question is never fetched again.
            Record::Over { job, .. } if self.state.job(*job).is_some_and(|job| job.is_question) => {
                drop(self.external.remove(job));
            }
            _ => {}
        }
    }

    /// Returns the accepted outcomes of a job that are not stored in the database, with the positions of
    /// their verdicts.
    pub fn external_outcomes(&self, job: JobId) -> impl Iterator<Item = (&Digest, &Vec<u64>)> {
        self.external.get(&job).into_iter().flatten()
    }

    /// Returns the stored parts of a finished job's value, given the digests of all `files`. Returns `None`
    /// if an old version removed the value without recording an entry.
    ///
    /// # Errors
    /// If the database cannot be read.
    pub fn stored_value(
        &self,
        id: JobId,
        rows: &JobRows,
        files: &BTreeSet<Digest>,
    ) -> Result<Option<StoredValue>, LedgerError> {
        let long =
            self.external_outcomes(id).map(|(digest, _)| *digest).filter(|digest| files.contains(digest));
        let value = StoredValue { long: long.collect(), short_bytes: rows.short_outcomes_bytes(id)? };
        let had_value = self.state.job(id).is_some_and(|job| job.accepted > 0)
            && self.state.end_of(id) != Some(wire::status::JobState::Incomplete);
        Ok((!had_value || value.short_bytes > 0 || !value.long.is_empty()).then_some(value))
    }
}

/// Returns a function that tests whether an outcome is in the database. It caches the last hit, because most
/// verdicts of a job of checks accept the same outcome.
fn row_finder(rows: &JobRows) -> impl FnMut(JobId, Digest) -> bool {
    let mut last = None;
    move |job, digest| {
        let is_row = last == Some((job, digest)) || rows.has_outcome(job, digest);
        last = is_row.then_some((job, digest));
        is_row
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
        let applied = self.state.applied.read().unwrap_or_else(PoisonError::into_inner);
        applied.stuck.clone().map_or_else(|| Ok(read(&applied)), |reason| Err(LedgerError::Stuck(reason)))
    }

    fn task_counts(&self) -> MutexGuard<'_, BTreeMap<JobId, u64>> {
        self.state.task_counts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Caches a task count, so that [`LedgerReader::task_count`] need not plan the job.
    pub fn note_task_count(&self, job: JobId, count: u64) {
        self.task_counts().insert(job, count);
    }

    /// Returns the number of tasks of a job, or the number of decided tasks if the job cannot be planned. May
    /// block on the disk.
    pub fn task_count(&self, state: &State, id: JobId) -> u64 {
        let Some(job) = state.job(id) else { return 0 };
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

    /// Applies batches that were just written to the database.
    pub(super) fn apply(&self, batches: &[Pending]) -> Result<(), LedgerError> {
        let rows = JobRows(self.snapshot_now()?);
        let mut is_row = row_finder(&rows);
        let mut applied = self.state.applied.write().unwrap_or_else(PoisonError::into_inner);
        for Pending { batch, .. } in batches {
            for outcome in &batch.outcomes {
                applied.external.get_mut(&outcome.job).map(|external| external.remove(&outcome.digest));
            }
            for entry in &batch.entries {
                applied.apply(entry, &mut is_row);
            }
        }
        Ok(())
    }

    /// Builds the state at startup. Returns the number of entries that the snapshot covered.
    pub(super) fn load_state(&self) -> Result<u64, LedgerError> {
        let (mut applied, rows) = (self.read_snapshot().unwrap_or_default(), self.job_rows()?);
        let (first, mut is_row) = (applied.state.size(), row_finder(&rows));
        // Outcomes may have been added to the database since the snapshot.
        applied.external.retain(|job, external| {
            external.retain(|digest, _| !is_row(*job, *digest));
            !external.is_empty()
        });
        info!(snapshot = first, entries = rows.0.size()?, "reading the ledger");
        for found in self.entries(first..)? {
            match found {
                Ok((_, entry)) => applied.apply(&entry, &mut is_row),
                Err(error) => applied.stuck = Some(error.to_string()),
            }
        }
        *self.state.applied.write().unwrap_or_else(PoisonError::into_inner) = applied;
        Ok(first)
    }

    fn read_snapshot(&self) -> Option<Applied> {
        let bytes = self.snapshot().ok()?.state_snapshot().ok()??;
        let (version, tree, applied, task_counts): (String, TreeRoot, Applied, _) =
            codec::decode("snapshot", &bytes, bytes.len()).ok()?;
        if version != VERSION || self.root(applied.state.size()).ok() != Some(tree) {
            warn!("the snapshot is of another version or another ledger; reading all of the ledger");
            return None;
        }
        *self.task_counts() = task_counts;
        Some(applied)
    }

    pub(super) fn write_snapshot(&self) -> Result<(), LedgerError> {
        let encode = |applied: &Applied, tree: TreeRoot| {
            self.task_counts()
                .retain(|id, _| applied.state.job(*id).is_some_and(|job| job.task_count().is_none()));
            let task_counts = self.task_counts().clone();
            codec::encode(&(VERSION, tree, applied, task_counts))
        };
        let applied = self.state.applied.read().unwrap_or_else(PoisonError::into_inner);
        if applied.stuck.is_some() {
            return Ok(());
        }
        let bytes = encode(&applied, self.snapshot_now()?.root(applied.state.size())?);
        drop(applied);
        let row = [&leaf_digest(&bytes).0, bytes.as_slice()].concat();
        let write = |mut transaction: redb::WriteTransaction| -> Result<(), redb::Error> {
            transaction.set_durability(Durability::None)?;
            transaction.open_table(SNAPSHOT)?.insert(SNAPSHOT_KEY, row.as_slice())?;
            Ok(transaction.commit()?)
        };
        guarded(&self.path, || {
            write(self.database.begin_write()?).map_err(LedgerError::database("write", &self.path))
        })
    }
}
