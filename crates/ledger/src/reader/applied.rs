//! Applies each committed entry to this coordinator's [`State`], whatever its role.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard},
    time::Duration,
};

use record::{
    ledger::{Entry, Record},
    state::{JobFacts, Removal, RetiredJob, RuleViolation, State},
};
use serde::{Deserialize, Serialize};
use wire::{digest::Digest, ids::JobId, message::BlobName};

use crate::{
    JobRows, LedgerError, LedgerReader,
    tables::{
        commit::Pending,
        past::{PastChange, PastJob},
    },
};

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
    pub(crate) archiving: Mutex<()>,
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

/// Applies a run of entries, and collects what they change outside the state.
pub(crate) struct EntryRun<'a> {
    ledger: &'a LedgerReader,
    rows: JobRows,
    /// The last outcome that was found in the database. Most verdicts of a job of checks accept the same one.
    last_row: Option<(JobId, Digest)>,
    pub(crate) past: Vec<PastChange>,
    files: FileEvents,
}

impl<'a> EntryRun<'a> {
    pub(crate) fn new(ledger: &'a LedgerReader) -> Result<Self, LedgerError> {
        let rows = JobRows(ledger.snapshot_now()?);
        Ok(Self { ledger, rows, last_row: None, past: Vec::new(), files: FileEvents::default() })
    }

    /// Returns whether an outcome is in the database.
    pub(crate) fn is_row(&mut self, job: JobId, digest: Digest) -> bool {
        let is_row = self.last_row == Some((job, digest)) || self.rows.has_outcome(job, digest);
        self.last_row = is_row.then_some((job, digest));
        is_row
    }

    pub(crate) fn apply(&mut self, applied: &mut Applied, entry: &Entry) {
        if applied.stuck.is_some() {
            return;
        }
        let position = applied.state.size();
        let effects = applied.state.apply_with_effects(entry);
        if let Some(rule) = effects.violations.into_iter().find(RuleViolation::is_fatal) {
            applied.stuck = Some(format!(
                "the ledger is inconsistent at entry {position}: {rule}; run `coordinator ledger verify`"
            ));
        }
        if let Some(retired) = effects.retired {
            self.retire(applied, retired);
        }
        match &entry.record {
            Record::Submitted(submitted) => {
                self.past.extend(submitted.file.map(PastChange::FileSubmitted));
                self.files.count += u64::from(submitted.file.is_some());
            }
            Record::Decided(decided) => {
                let job = decided.job;
                if let Some(digest) = decided.verdict.accepted().filter(|digest| !self.is_row(job, *digest)) {
                    applied.external.entry(job).or_default().entry(digest).or_default().push(position);
                    self.files.count += 1;
                }
            }
            Record::Forgotten { job, by } if applied.state.job(*job).is_none() => {
                self.past.push(PastChange::ValueRemoved(*job, Removal { at_ms: entry.at_ms, by: *by }));
            }
            Record::Forgotten { job, .. } => self.release(applied, *job, entry.at_ms),
            // The outcome of a finished question is never fetched again.
            Record::Over { job, .. } if applied.state.job(*job).is_some_and(|job| job.is_question) => {
                self.release(applied, *job, entry.at_ms);
            }
            Record::Over { .. } => self.files.count += 1,
            _ => {}
        }
    }

    fn release(&mut self, applied: &mut Applied, job: JobId, at_ms: u64) {
        for digest in applied.external.remove(&job).into_iter().flat_map(BTreeMap::into_keys) {
            self.files.released.insert(BlobName::Outcome(digest), at_ms);
            self.files.count += 1;
        }
    }

    pub(crate) fn retire(&mut self, applied: &mut Applied, RetiredJob { id, facts }: RetiredJob) {
        // Damage to these rows is reported when the job's result is read.
        let short_bytes = self.rows.short_outcomes_bytes(id).unwrap_or(0);
        let short_bytes = if facts.removal.is_none() { short_bytes } else { 0 };
        applied.past_short_bytes += short_bytes;
        self.past.push(PastChange::Retired(Box::new(PastJob {
            id,
            facts,
            planned_tasks: self.ledger.task_counts().remove(&id),
            long_outcomes: applied.external.remove(&id).unwrap_or_default().into_keys().collect(),
            short_bytes,
        })));
    }

    /// Writes the collected changes to the database, and announces those of the needed files.
    pub(crate) fn flush(&mut self, applied: &mut Applied) -> Result<(), LedgerError> {
        for removed in self.ledger.write_past(std::mem::take(&mut self.past))? {
            applied.past_short_bytes = applied.past_short_bytes.saturating_sub(removed.short_bytes);
            let at_ms = removed.facts.removal.map_or(0, |removal| removal.at_ms);
            let files = removed.long_outcomes.into_iter().map(|digest| (BlobName::Outcome(digest), at_ms));
            self.files.released.extend(files);
            self.files.count += 1;
        }
        let FileEvents { count, released } = std::mem::take(&mut self.files);
        let mut events = self.ledger.file_events();
        events.count += count;
        // Most released outcomes never were files.
        let is_here = |(file, _): &(BlobName, u64)| matches!(file, BlobName::Outcome(digest) if self.ledger.long_outcomes.contains(digest));
        events.released.extend(released.into_iter().filter(is_here));
        Ok(())
    }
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

    /// Applies batches that were just written to the database.
    pub(crate) fn apply(&self, batches: &[Pending]) -> Result<(), LedgerError> {
        let mut run = EntryRun::new(self)?;
        let mut applied = self.state.applied.write().unwrap_or_else(PoisonError::into_inner);
        for Pending { batch, .. } in batches {
            for outcome in &batch.outcomes {
                applied.external.get_mut(&outcome.job).map(|external| external.remove(&outcome.digest));
            }
            for entry in &batch.entries {
                run.apply(&mut applied, entry);
            }
        }
        // The state must not be read without its retired jobs.
        run.flush(&mut applied).inspect_err(|error| applied.stuck = Some(error.to_string()))
    }
}
