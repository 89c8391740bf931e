//! Batches entries and outcomes for the ledger, and runs the actions that depend on them once they are
//! committed.

use std::{collections::VecDeque, sync::Arc};

use driver::Log;
use ledger::{BatchRefused, CommitProgress, Committer, LedgerBatch, LedgerError, LedgerReader, ShortOutcome};
use record::{
    ledger::{Entry, Record},
    verdict::Verdict,
};
use tokio::sync::watch;
use tracing::warn;
use wire::{digest::Digest, ids::JobId, limits::INLINE_OUTCOME_BYTES_MAX, status::JobProgress};

use super::{Core, event::FeedStep, jobs::JobRecord};
use crate::server::{batch_size, room::RoomGate};

/// An action of the core that waits until the preceding entries are committed.
pub(super) enum DeferredAction {
    /// Releases the outcomes of a removed value.
    Removed(JobId),
    /// Sends a reply to a client.
    Reply(Box<dyn FnOnce() + Send>),
    /// Announces that an agreed value changed.
    Agreed,
    /// Tells the followers of a sharded prefix.
    Feed(String, Box<FeedStep>),
    /// Publishes a job's progress to its watchers.
    Progress(JobId, Box<JobProgress>),
}

/// Changes to the outcome rows, committed atomically with the entries.
#[derive(Default)]
pub(super) struct RowChanges {
    /// Accepted outcomes that must survive a restart.
    pub(super) outcomes: Vec<ShortOutcome>,
    /// Jobs whose outcome rows are to be deleted.
    pub(super) forget: Vec<JobId>,
}

/// Identifies outcome rows by job and digest.
type Rows = Vec<(JobId, Digest)>;

/// Adapts the ledger to the driver's `Log` trait.
pub(super) struct LedgerLog {
    writer: Box<dyn Committer>,
    room: RoomGate,
    /// The medium outcomes of each uncommitted batch, by batch number. They stay in memory until the commit.
    rows: VecDeque<(u64, Rows)>,
}

impl LedgerLog {
    pub(super) fn new(writer: Box<dyn Committer>, room: RoomGate) -> Self {
        Self { writer, room, rows: VecDeque::new() }
    }

    pub(super) fn progress(&self) -> watch::Receiver<CommitProgress> {
        self.writer.progress()
    }

    pub(super) fn reader(&self) -> &LedgerReader {
        self.writer.reader()
    }

    /// Removes and returns the rows of the first `batches` batches, which are now durable.
    fn written_rows(&mut self, batches: u64) -> Rows {
        let written = self.rows.partition_point(|(number, _)| *number <= batches);
        self.rows.drain(..written).flat_map(|(_, rows)| rows).collect()
    }
}

impl Log<RowChanges> for LedgerLog {
    fn append(
        &mut self,
        batch: driver::CommitBatch<RowChanges>,
    ) -> Result<(), driver::CommitBatch<RowChanges>> {
        let driver::CommitBatch { entries, extra: RowChanges { outcomes, forget } } = batch;
        let is_row = |outcome: &&ShortOutcome| outcome.bytes.len() > INLINE_OUTCOME_BYTES_MAX;
        let rows: Rows =
            outcomes.iter().filter(is_row).map(|outcome| (outcome.job, outcome.digest)).collect();
        let batch = LedgerBatch { entries, outcomes, forget, ..LedgerBatch::default() };
        let length_bytes = batch_size::length_bytes(&batch);
        match self.writer.try_submit(batch) {
            Ok(number) => {
                self.room.count_entries(length_bytes as u64);
                if !rows.is_empty() {
                    self.rows.push_back((number, rows));
                }
                Ok(())
            }
            // The event loop detects a stopped writer through its progress channel.
            Err(BatchRefused::Full(batch) | BatchRefused::Stopped(batch)) => {
                let LedgerBatch { entries, outcomes, forget, .. } = *batch;
                Err(driver::CommitBatch { entries, extra: RowChanges { outcomes, forget } })
            }
        }
    }
}

impl Core {
    /// Appends a record. All later replies wait for its commit.
    pub(super) fn record(&mut self, record: Record) {
        self.driver.record(record, self.clock.now_ms());
        self.run_steps();
    }

    /// Adds an entry that the vote's state machine has applied to the next commit, together with the outcome
    /// that the entry accepts.
    pub(super) fn write_entry(&mut self, entry: Entry) {
        if let Record::Decided(decided) = &entry.record {
            self.note_stderr(decided);
            match decided.verdict {
                Verdict::Accepted(accepted) => self.store_inline(decided.job, decided.index, accepted),
                Verdict::Undecided | Verdict::Failed(_) => {
                    if let Some(job) = self.jobs.get_mut(decided.job) {
                        job.inline.drop_task(decided.index);
                    }
                }
            }
        }
        if let Record::Dropped(dropped) = entry.record {
            self.release_dropped(dropped);
        }
        let ended = if let Record::Over { job, .. } = entry.record { Some(job) } else { None };
        if let Some(job) = entry.record.job() {
            self.jobs.watch(job);
        }
        self.trace_record(&entry.record, self.driver.machine().now_ms());
        self.announce_units(&entry.record);
        self.admission.apply(&entry);
        if let Some(entries) = entry.record.job().and_then(|job| self.jobs.get_mut(job)?.entries.as_mut())
            && entries.last().is_none_or(|last| !matches!(last.record, Record::Over { .. }))
        {
            entries.push(entry.clone());
        }
        self.driver.append(entry);
        // The eviction waits only for the entries that are appended already, and it must see this one.
        if let Some(job) = ended {
            self.retain_value(job);
        }
    }

    /// Submits the pending batch to the ledger if it is due.
    pub(super) fn flush_entries(&mut self) {
        let now_ms = self.clock.now_ms();
        self.driver.commit(&mut self.log, now_ms);
    }

    /// Runs the actions that waited for the newly committed batches.
    ///
    /// # Errors
    /// Returns the error that stopped the ledger.
    pub(super) fn on_committed(&mut self, progress: &CommitProgress) -> Result<(), Arc<LedgerError>> {
        if let Some(error) = &progress.failed {
            return Err(Arc::clone(error));
        }
        self.driver.mark_durable(progress.batches);
        self.outcomes_written(progress.batches);
        self.run_steps();
        Ok(())
    }

    pub(super) fn run_deferred(&mut self, action: DeferredAction) {
        match action {
            DeferredAction::Reply(reply) => reply(),
            DeferredAction::Removed(job) => self.on_removal_committed(job),
            DeferredAction::Agreed => self.on_agreed_committed(),
            DeferredAction::Feed(prefix, step) => self.participants.feed(prefix, *step),
            DeferredAction::Progress(job, progress) => {
                if let Some(record) = self.jobs.get(job) {
                    record.progress.publish(*progress);
                }
            }
        }
    }

    /// Stores the accepted outcome of a task if it arrived inline with a ballot.
    pub(super) fn store_inline(&mut self, job: JobId, index: u64, accepted: Digest) {
        let is_removed = self.is_removed(job);
        let Some(record) = self.jobs.get_mut(job) else { return };
        let bytes = record.inline.take(index, accepted);
        if is_removed {
            return;
        }
        let Some(bytes) = bytes.filter(|_| record.stored.insert(accepted)) else { return };
        match self.stores.outcomes.put(accepted, bytes.clone().into()) {
            Ok(()) => {
                self.driver.extra_data().outcomes.push(ShortOutcome { job, digest: accepted, bytes });
            }
            Err(error) => {
                warn!(%error, "an accepted outcome cannot be stored");
                record.stored.remove(&accepted);
            }
        }
    }

    /// Assigns a fetched outcome to its job. Drops the reference if the job already holds the outcome, was
    /// dropped, or had its value removed.
    pub(super) fn store_fetched(&mut self, job: JobId, digest: Digest) {
        let is_removed = self.is_removed(job);
        let is_wanted = |record: &&mut JobRecord| !record.stored.contains(&digest) && !is_removed;
        let Some(record) = self.jobs.get_mut(job).filter(is_wanted) else {
            return self.stores.outcomes.remove(&digest, None);
        };
        record.stored.insert(digest);
        if let Some(bytes) = self.stores.outcomes.ledger_bytes(&digest) {
            self.driver.extra_data().outcomes.push(ShortOutcome { job, digest, bytes: bytes.to_vec() });
        }
    }

    /// Frees the memory of the outcomes whose rows are now committed.
    fn outcomes_written(&mut self, batches: u64) {
        for (job, digest) in self.log.written_rows(batches) {
            if self.jobs.get(job).is_some_and(|record| record.stored.contains(&digest)) {
                self.stores.outcomes.mark_written(job, &digest);
            }
        }
    }
}
