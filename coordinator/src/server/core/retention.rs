//! Retains the values of finished jobs until their submitter or the operator removes them, or until the
//! storage limit evicts the oldest. A removal is a ledger entry, and the bytes are deleted after its commit.
//! The job's ballots remain.

use std::{
    collections::{BTreeMap, HashSet, VecDeque},
    sync::Arc,
};

use ledger::OldestJobs;
use record::{ledger::Record, state::JobFacts};
use tokio::sync::Notify;
use tracing::info;
use wire::{identity::NodeId, ids::JobId, status::JobState};

use super::{Core, DeferredAction};
use crate::server::{queries, refusal::RequestRefusal};

/// The number of retired jobs that a leader remembers. The ledger's database lags by far fewer.
const RETIRED_IDS_MAX: usize = 64 * 1024;

/// What the leader has done to finished jobs, and the ledger's database may not show yet.
#[derive(Debug)]
pub(super) struct Retention {
    /// The jobs that retired last, the oldest first.
    retired_order: VecDeque<JobId>,
    retired: HashSet<JobId>,
    /// The number of entries up to the last removal of a value.
    removals_end: u64,
    /// The total task counts of abandoned jobs. The ledger's state knows only how many tasks were decided.
    abandoned_task_counts: BTreeMap<JobId, u64>,
    /// Wakes the eviction.
    values_changed: Arc<Notify>,
}

impl Retention {
    pub(super) fn new(values_changed: Arc<Notify>) -> Self {
        Self {
            retired_order: VecDeque::new(),
            retired: HashSet::new(),
            removals_end: 0,
            abandoned_task_counts: BTreeMap::new(),
            values_changed,
        }
    }

    /// Returns whether an entry after the first `entries` has removed a value.
    pub(super) fn has_removed_after(&self, entries: u64) -> bool {
        entries < self.removals_end
    }

    pub(super) fn note_abandoned(&mut self, job: JobId, task_count: u64) {
        self.abandoned_task_counts.insert(job, task_count);
    }

    pub(super) fn abandoned_task_count(&self, job: JobId) -> Option<u64> {
        self.abandoned_task_counts.get(&job).copied()
    }

    pub(super) fn has_just_retired(&self, job: JobId) -> bool {
        self.retired.contains(&job)
    }

    fn note_retired(&mut self, job: JobId) {
        self.retired.insert(job);
        self.retired_order.push_back(job);
        if self.retired_order.len() > RETIRED_IDS_MAX
            && let Some(oldest) = self.retired_order.pop_front()
        {
            self.retired.remove(&oldest);
        }
    }
}

/// Checks that a job has a value to remove.
pub(super) fn check_removable(id: JobId, job: &JobFacts) -> Result<(), RequestRefusal> {
    if job.end.is_none() {
        return Err(RequestRefusal::NoValueYet(id));
    }
    queries::removal_reason(job).map_or(Ok(()), |why| Err(RequestRefusal::ValueRemoved { job: id, why }))
}

impl Core {
    /// Returns whether a job's value was removed. A late ballot must not store it again.
    pub(super) fn is_removed(&self, id: JobId) -> bool {
        self.state().job(id).is_some_and(|job| job.removal.is_some())
    }

    /// Notes the end of a job, whose value may take the room of older ones.
    pub(super) fn retain_value(&mut self, id: JobId) {
        if let Some(file) = self.jobs.get_mut(id).and_then(|record| record.held_file.take()) {
            // From the commit on, the ledger alone protects the file, until the job expires.
            let files = self.log.reader().files().clone();
            self.driver
                .when_durable_lazily(DeferredAction::Reply(Box::new(move || files.store().release(&file))));
        }
        let Some(job) = self.driver.machine().job(id) else { return };
        if job.state() == JobState::Abandoned {
            self.retention.note_abandoned(id, job.task_count());
            if !job.is_question() {
                self.log.reader().note_task_count(id, job.task_count());
            }
        }
        if !job.is_question() {
            self.evict_if_full();
        }
    }

    /// Wakes the eviction once the entries so far are committed.
    pub(super) fn evict_if_full(&mut self) {
        let values_changed = Arc::clone(&self.retention.values_changed);
        self.driver.when_durable_lazily(DeferredAction::Reply(Box::new(move || values_changed.notify_one())));
    }

    /// Frees the memory of finished jobs that the vote's state machine has dropped. Also deletes the value of
    /// a question from the disk.
    pub(super) fn drop_old_jobs(&mut self) {
        let count = self.jobs.ids().len().saturating_sub(self.driver.machine().jobs_known());
        let is_gone = |job: &JobId| self.driver.machine().job(*job).is_none();
        for id in self.jobs.ids().filter(is_gone).take(count).collect::<Vec<_>>() {
            let Some(record) = self.jobs.remove(id) else { continue };
            for (name, prover) in record.witnesses.into_values().flatten() {
                self.stores.witnesses.remove(name, prover);
            }
            if self.state().job(id).is_none() {
                self.retention.abandoned_task_counts.remove(&id);
            }
            if record.is_question {
                self.driver.extra_data().forget.push(id);
            } else {
                self.retention.note_retired(id);
            }
            let long = self.stores.outcomes.retain_only_long(id, record.stored);
            if !long.is_empty() {
                // Until its verdict is committed, only the reference protects a file.
                let outcomes = Arc::clone(&self.stores.outcomes);
                let release = move || long.iter().for_each(|digest| outcomes.remove(digest, None));
                self.driver.when_durable_lazily(DeferredAction::Reply(Box::new(release)));
            }
        }
    }

    /// Removes the value of a job. `by` is `None` for an eviction.
    pub(super) fn remove_value(&mut self, job: JobId, by: Option<NodeId>) {
        info!(%job, for_room = by.is_none(), "a result is removed");
        self.driver.extra_data().forget.push(job);
        self.record(Record::Forgotten { job, by });
        self.retention.removals_end = self.state().size();
        self.driver.when_durable_lazily(DeferredAction::Removed(job));
    }

    /// Does nothing if a value was removed since these jobs were read. That removal starts the next round.
    pub(super) fn remove_oldest_values(&mut self, oldest: OldestJobs) {
        if !self.retention.has_removed_after(oldest.entries) {
            for job in oldest.jobs {
                self.remove_value(job, None);
            }
        }
    }

    /// Releases a job's outcomes after their removal is committed.
    pub(super) fn on_removal_committed(&mut self, job: JobId) {
        let digests = self.jobs.get_mut(job).map(|record| std::mem::take(&mut record.stored));
        for digest in digests.unwrap_or_default() {
            self.stores.outcomes.remove(&digest, Some(job));
        }
    }
}
