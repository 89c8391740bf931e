//! Retains the values of finished jobs until their submitter or the operator removes them, or until the
//! storage limit evicts the oldest. A removal is a ledger entry, and the bytes are deleted after its commit.
//! The job's ballots remain.

use std::collections::{BTreeMap, BTreeSet};

use record::ledger::Record;
use tracing::info;
use wire::{identity::NodeId, ids::JobId, status::ResultsUsage};

use super::{Core, DeferredAction};
use crate::{
    ledger::{Applied, JobRows, LedgerError, StoredValue},
    server::{outcomes::AcceptedOutcomes, queries},
};

/// Tracks the job values that are stored on the leader's disk.
#[derive(Debug, Default)]
pub(super) struct Retention {
    /// The storage limit from this coordinator's settings.
    keep_bytes: u64,
    /// Keyed by the ledger position of the job's end, so the oldest comes first.
    values: BTreeMap<u64, (JobId, StoredValue)>,
    short_bytes: u64,
    /// Values whose removal is not committed yet.
    pending_removal: BTreeMap<JobId, StoredValue>,
    /// Jobs whose value an old version removed without an entry.
    pub(super) missing: BTreeSet<JobId>,
}

impl Retention {
    pub(super) fn new(keep_bytes: u64) -> Self {
        Self { keep_bytes, ..Self::default() }
    }

    /// Finds the stored values on disk and adds references to their files.
    pub(super) fn restore(
        &mut self,
        applied: &Applied,
        rows: &JobRows,
        outcomes: &AcceptedOutcomes,
    ) -> Result<(), LedgerError> {
        let files = outcomes.on_disk();
        for (position, id) in queries::stored_results(&applied.state) {
            if let Some(mut value) = applied.stored_value(id, rows, &files)? {
                value.long.retain(|digest| outcomes.adopt_unread(*digest));
                self.add(position, id, value);
            } else {
                self.missing.insert(id);
            }
        }
        Ok(())
    }

    fn add(&mut self, position: u64, id: JobId, value: StoredValue) {
        self.short_bytes += value.short_bytes;
        self.values.insert(position, (id, value));
    }
}

impl Core {
    fn end_position(&self, id: JobId) -> Option<u64> {
        Some(self.state().job(id)?.end?.position)
    }

    /// Returns whether a job's value was removed. A late ballot must not store it again.
    pub(super) fn is_removed(&self, id: JobId) -> bool {
        self.state().job(id).is_some_and(|job| job.removal.is_some())
    }

    /// Starts tracking the value of a job that has just finished.
    pub(super) fn retain_value(&mut self, id: JobId) {
        let machine = self.driver.machine();
        let (Some(record), Some(job), Some(position)) =
            (self.jobs.get(&id), machine.job(id), self.end_position(id))
        else {
            return;
        };
        if job.state() == wire::status::JobState::Abandoned {
            self.abandoned_task_counts.insert(id, job.task_count());
            self.log.writer.reader().note_task_count(id, job.task_count());
        }
        if !job.is_question() {
            self.retention.add(
                position,
                id,
                StoredValue { long: Vec::new(), short_bytes: record.short_bytes },
            );
        }
    }

    /// Frees the memory of finished jobs that the vote's state machine has dropped. Also deletes the value of
    /// a question from the disk.
    pub(super) fn drop_old_jobs(&mut self) {
        let count = self.jobs.len().saturating_sub(self.driver.machine().jobs_known());
        let is_gone = |job: &&JobId| self.driver.machine().job(**job).is_none();
        for id in self.jobs.keys().filter(is_gone).take(count).copied().collect::<Vec<_>>() {
            let Some(record) = self.jobs.remove(&id) else { continue };
            for (outcome, prover) in record.witnesses.into_values().flatten() {
                self.witnesses.remove(outcome, prover);
            }
            let position = self.end_position(id);
            if let Some((_, value)) = position.and_then(|position| self.retention.values.get_mut(&position)) {
                value.long.extend(self.outcomes.retain_only_long(id, record.stored));
                continue;
            }
            if position.is_none() {
                self.abandoned_task_counts.remove(&id);
            }
            for digest in &record.stored {
                self.outcomes.remove(digest, Some(id));
            }
            self.driver.extra_data().forget.push(id);
        }
    }

    /// Removes the value of a job at the request of its submitter or the operator.
    pub(super) fn forget(&mut self, id: JobId, by: NodeId, is_owner: bool) -> Result<(), String> {
        self.check_permission(id, (!is_owner).then_some(by), "remove its result")?;
        let job = self.state().job(id).filter(|job| job.end.is_some());
        let job =
            job.ok_or_else(|| format!("job {id} is still running; `coordinator abandon {id}` stops it"))?;
        if let Some(why) = queries::removal_reason(job, self.retention.missing.contains(&id)) {
            return Err(format!("job {id} has no value any more: {why}"));
        }
        self.remove_value(id, Some(by));
        Ok(())
    }

    fn remove_value(&mut self, job: JobId, by: Option<NodeId>) {
        info!(%job, for_room = by.is_none(), "a result is removed");
        let value = self.end_position(job).and_then(|position| self.retention.values.remove(&position));
        let value = value.map(|(_, value)| value).unwrap_or_default();
        self.retention.short_bytes -= value.short_bytes;
        self.retention.pending_removal.insert(job, value);
        self.driver.extra_data().forget.push(job);
        self.record(Record::Forgotten { job, by });
        self.driver.when_durable_lazily(DeferredAction::Removed(job));
    }

    /// Deletes a job's outcomes after their removal is committed.
    pub(super) fn on_removal_committed(&mut self, job: JobId) {
        let digests =
            self.jobs.get_mut(&job).map(|record| std::mem::take(&mut record.stored)).unwrap_or_default();
        for digest in
            digests.into_iter().chain(self.retention.pending_removal.remove(&job).unwrap_or_default().long)
        {
            self.outcomes.remove(&digest, Some(job));
        }
        self.evict_if_full();
    }

    /// Evicts the oldest value if the total exceeds the storage limit. The newest value is never evicted.
    pub(super) fn evict_if_full(&mut self) {
        if self.retention.pending_removal.is_empty()
            && self.retention.values.len() > 1
            && let ResultsUsage { held_bytes, keep_bytes, .. } = self.storage_usage()
            && held_bytes > keep_bytes
            && let Some((oldest, _)) = self.retention.values.values().next()
        {
            self.remove_value(*oldest, None);
        }
    }

    pub(super) fn storage_usage(&self) -> ResultsUsage {
        queries::storage_usage(
            self.state(),
            self.retention.short_bytes + self.outcomes.long_bytes(),
            self.retention.keep_bytes,
        )
    }
}
