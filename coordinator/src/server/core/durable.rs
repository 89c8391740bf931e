//! Writing down before telling: records gather for the ledger, and what rests on them is done once they are durable.

use std::{collections::VecDeque, sync::Arc};

use driver::Log;
use record::{
    ledger::{Entry, Record},
    verdict::Verdict,
};
use tracing::warn;
use wire::{digest::Digest, limits::INLINE_OUTCOME_BYTES_MAX, names::JobId, status::JobProgress};

use super::{Core, submission::JobRecord};
use crate::ledger::{Batch, Committer, LedgerError, Progress, Refused, ShortOutcome};

/// What is told once it is durable, beside what the machine orders.
pub(super) enum Answer {
    /// The value of a job is removed: it leaves the disk.
    Removed(JobId),
    /// An answer to a client.
    Reply(Box<dyn FnOnce() + Send>),
    /// Another value was agreed on.
    Agreed,
    /// The state of a job, for those who watch it.
    Progress(JobId, Box<JobProgress>),
}

/// What is kept beside the log, in one commit with the entries.
#[derive(Default)]
pub(super) struct Beside {
    /// Accepted outcomes that are needed after a restart.
    pub(super) outcomes: Vec<ShortOutcome>,
    /// Jobs whose outcomes are needed no longer.
    pub(super) forget: Vec<JobId>,
}

/// Outcomes that are rows of the ledger, and whose.
type Rows = Vec<(JobId, Digest)>;

/// The ledger, as the driver writes to it.
pub(super) struct Journal {
    pub(super) writer: Box<dyn Committer>,
    /// The outcomes in batches that are not durable yet, that are in memory only until then.
    rows: VecDeque<(u64, Rows)>,
}

impl Journal {
    pub(super) fn new(writer: Box<dyn Committer>) -> Self {
        Self { writer, rows: VecDeque::new() }
    }

    /// The outcomes that have become durable since it was asked last.
    fn written_rows(&mut self, batches: u64) -> Rows {
        let written = self.rows.partition_point(|(number, _)| *number <= batches);
        self.rows.drain(..written).flat_map(|(_, rows)| rows).collect()
    }
}

impl Log<Beside> for Journal {
    fn append(&mut self, batch: driver::Batch<Beside>) -> Result<(), driver::Batch<Beside>> {
        let driver::Batch { entries, beside: Beside { outcomes, forget } } = batch;
        let is_row = |outcome: &&ShortOutcome| outcome.bytes.len() > INLINE_OUTCOME_BYTES_MAX;
        let rows: Rows =
            outcomes.iter().filter(is_row).map(|outcome| (outcome.job, outcome.digest)).collect();
        match self.writer.try_submit(Batch { entries, outcomes, forget, ..Batch::default() }) {
            Ok(number) => {
                if !rows.is_empty() {
                    self.rows.push_back((number, rows));
                }
                Ok(())
            }
            // That it has stopped is seen where its progress is watched.
            Err(Refused::Full(batch) | Refused::Stopped(batch)) => {
                let Batch { entries, outcomes, forget, .. } = *batch;
                Err(driver::Batch { entries, beside: Beside { outcomes, forget } })
            }
        }
    }
}

impl Core {
    /// Writes something down; what is told from now on waits for it.
    pub(super) fn record(&mut self, record: Record) {
        self.driver.record(record, self.now_ms());
        self.obey();
    }

    /// Adds an entry that the machine has applied to the next commit, with the outcome that it accepts.
    pub(super) fn write_entry(&mut self, entry: Entry) {
        if let Record::Decided(decided) = &entry.record {
            self.note_stderr(decided);
            match decided.verdict {
                Verdict::Accepted(accepted) => self.keep_inline(decided.job, decided.index, accepted),
                Verdict::Undecided | Verdict::Failed(_) => {
                    if let Some(job) = self.jobs.get_mut(&decided.job) {
                        job.inline.remove(&decided.index);
                    }
                }
            }
        }
        if let Record::Over { job, .. } = entry.record {
            self.retain_value(job);
        }
        self.watched.extend(entry.record.job());
        self.admission.note(&entry);
        if let Some(past) = entry.record.job().and_then(|job| self.jobs.get_mut(&job)?.past.as_mut())
            && past.last().is_none_or(|last| !matches!(last.record, Record::Over { .. }))
        {
            past.push(entry.clone());
        }
        self.driver.write_down(entry);
    }

    /// Hands what gathered to the ledger, if it is time.
    pub(super) fn write_down(&mut self) {
        let now_ms = self.now_ms();
        self.driver.commit(&mut self.journal, now_ms);
    }

    /// The disk has come further: what waited for it is done.
    ///
    /// # Errors
    /// What stopped the ledger.
    pub(super) fn committed(&mut self, progress: &Progress) -> Result<(), Arc<LedgerError>> {
        if let Some(error) = &progress.failed {
            return Err(Arc::clone(error));
        }
        self.driver.durable(progress.batches);
        self.outcomes_written(progress.batches);
        self.obey();
        Ok(())
    }

    pub(super) fn answer(&mut self, answer: Answer) {
        match answer {
            Answer::Reply(reply) => reply(),
            Answer::Removed(job) => self.removed(job),
            Answer::Agreed => self.heed_agreed(),
            Answer::Progress(job, progress) => {
                if let Some(record) = self.jobs.get(&job) {
                    record.progress.send_replace(*progress);
                }
            }
        }
    }

    /// Keeps the accepted outcome of a task, where it came along with a ballot.
    pub(super) fn keep_inline(&mut self, job: JobId, index: u64, accepted: Digest) {
        let is_removed = self.is_removed(job);
        let Some(record) = self.jobs.get_mut(&job) else { return };
        let Some(held) = record.inline.get_mut(&index) else { return };
        let bytes = held.remove(&accepted);
        if held.is_empty() {
            record.inline.remove(&index);
        }
        if is_removed {
            return;
        }
        let Some(bytes) = bytes.filter(|_| record.kept.insert(accepted)) else { return };
        match self.outcomes.put(accepted, bytes.clone().into()) {
            Ok(()) => {
                record.short_bytes += bytes.len() as u64;
                self.driver.beside().outcomes.push(ShortOutcome { job, digest: accepted, bytes });
            }
            Err(error) => {
                warn!(%error, "an accepted outcome cannot be kept");
                record.kept.remove(&accepted);
            }
        }
    }

    /// An errand has kept an outcome for a job, which may have had it already, or be gone.
    pub(super) fn keep_fetched(&mut self, job: JobId, digest: Digest) {
        let is_removed = self.is_removed(job);
        let is_wanted = |record: &&mut JobRecord| !record.kept.contains(&digest) && !is_removed;
        let Some(record) = self.jobs.get_mut(&job).filter(is_wanted) else {
            return self.outcomes.remove(&digest, None);
        };
        record.kept.insert(digest);
        if let Some(bytes) = self.outcomes.for_the_ledger(&digest) {
            record.short_bytes += bytes.len() as u64;
            self.driver.beside().outcomes.push(ShortOutcome { job, digest, bytes: bytes.to_vec() });
        }
    }

    /// Outcomes that are rows of the ledger now need no memory.
    fn outcomes_written(&mut self, batches: u64) {
        for (job, digest) in self.journal.written_rows(batches) {
            if self.jobs.get(&job).is_some_and(|record| record.kept.contains(&digest)) {
                self.outcomes.written(job, &digest);
            }
        }
    }
}
