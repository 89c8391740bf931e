//! Applies each committed entry to this coordinator's state, whatever its role.

use std::{
    collections::BTreeMap,
    sync::{PoisonError, atomic::Ordering},
};

use record::{
    agreed::Agreed,
    ledger::{Decided, Entry, Record},
    state::{Removal, RetiredJob, RuleViolation},
};
use wire::{digest::Digest, ids::JobId, message::BlobName};

use crate::{
    batch::Pending,
    error::LedgerError,
    reader::{
        LedgerReader,
        applied::{Applied, FileEvents},
        views::JobRows,
    },
    tables::past::{PastChange, PastJob},
};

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
            applied.stuck = Some(LedgerError::inconsistent(position, &rule).to_string());
        }
        if let Some(retired) = effects.retired {
            self.retire(applied, retired);
        }
        match &entry.record {
            Record::Submitted(submitted) => {
                self.past.extend(submitted.file.map(PastChange::FileSubmitted));
                self.files.count += u64::from(submitted.file.is_some());
            }
            Record::Decided(decided) => self.locate_outcome(applied, position, decided),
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

    /// Notes the accepted outcome of the verdict at `position`, unless the database has it.
    pub(crate) fn locate_outcome(&mut self, applied: &mut Applied, position: u64, decided: &Decided) {
        let job = decided.job;
        if let Some(digest) = decided.verdict.accepted().filter(|digest| !self.is_row(job, *digest)) {
            applied.external.entry(job).or_default().entry(digest).or_default().push(position);
            self.files.count += 1;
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

impl LedgerReader {
    /// Applies batches that were just written to the database.
    pub(crate) fn apply(&self, batches: &[Pending]) -> Result<(), LedgerError> {
        let mut run = EntryRun::new(self)?;
        let mut applied = self.state.applied.write().unwrap_or_else(PoisonError::into_inner);
        for Pending { batch, prepared, .. } in batches {
            assert!(
                applied.stuck.is_some() || applied.state.size() == prepared.first,
                "each entry is applied once, in order"
            );
            for outcome in &batch.outcomes {
                applied.external.get_mut(&outcome.job).map(|external| external.remove(&outcome.digest));
            }
            for entry in &batch.entries {
                run.apply(&mut applied, entry);
            }
        }
        self.count_growth(batches);
        // The state must not be read without its retired jobs.
        run.flush(&mut applied).inspect_err(|error| applied.stuck = Some(error.to_string()))
    }

    /// Tells the expiry when to measure the ledger again.
    fn count_growth(&self, batches: &[Pending]) {
        let records = || batches.iter().flat_map(|pending| &pending.batch.entries).map(|entry| &entry.record);
        let file_bytes: u64 = records().map(|record| self.files.named_bytes(record)).sum();
        let row_bytes: usize = batches.iter().map(Pending::length_bytes).sum();
        // The database may leave half of each page empty.
        self.state.written_bytes.fetch_add(2 * row_bytes as u64 + file_bytes, Ordering::Relaxed);
        let is_removal = |record: &&Record| {
            matches!(record, Record::Forgotten { .. } | Record::Agreed(Agreed { value: None, .. }))
        };
        self.state.removals.fetch_add(records().filter(is_removal).count() as u64, Ordering::Relaxed);
    }
}
