//! Derives from the committed entries which files a coordinator needs.
//!
//! | file | needed from | until |
//! |---|---|---|
//! | the file of a job | its submission | the job's expiry |
//! | a piece | the submission of a job that reads it | the end of the last such job |
//! | a long outcome | a verdict that accepts it | the removal of the last value that has it; for a question, its end |

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use job::JobSpec;
use record::ledger::{Record, Submitted};
use wire::{digest::Digest, ids::JobId, message::BlobName, status::JobState};

use super::LedgerReader;
use crate::error::LedgerError;

/// The files that some jobs need.
#[derive(Debug, Default)]
pub struct NeededFiles {
    /// The files that a majority of the coordinators has stored.
    pub stored: BTreeSet<BlobName>,
    /// The accepted outcomes of jobs that are open or ended early. No worker may have delivered them.
    pub awaited: BTreeSet<BlobName>,
}

impl NeededFiles {
    fn add_outcome(&mut self, digest: Digest, has_arrived: bool) {
        let files = if has_arrived { &mut self.stored } else { &mut self.awaited };
        files.insert(BlobName::Outcome(digest));
    }

    pub fn iter(&self) -> impl Iterator<Item = BlobName> {
        self.stored.union(&self.awaited).copied()
    }
}

impl LedgerReader {
    /// Returns the files that the committed entries need, except pieces.
    ///
    /// # Errors
    /// If the state or the index is unreadable or damaged.
    pub fn needed_files(&self) -> Result<NeededFiles, LedgerError> {
        self.barrier.wait();
        let applied = self.applied_now()?;
        let tables = self.past_tables()?;
        let mut needed = NeededFiles::default();
        for (job, outcomes) in &applied.external {
            let is_complete = applied.state.end_of(*job) == Some(JobState::Reconciled);
            for digest in outcomes.keys() {
                needed.add_outcome(*digest, is_complete);
            }
        }
        drop(applied);
        for outcome in self.read_past(|| tables.outcomes())? {
            needed.add_outcome(outcome.digest, outcome.has_arrived);
        }
        let submitted = self.read_past(|| tables.submitted_files())?;
        needed.stored.extend(submitted.into_iter().map(BlobName::AttachedFile));
        Ok(needed)
    }

    /// Returns the files that the result of a job needs: its own file and its long outcomes.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn files_of(&self, job: JobId) -> Result<BTreeSet<BlobName>, LedgerError> {
        let Some(value) = self.job_value(job)? else { return Ok(BTreeSet::new()) };
        let file = match self.submission_at(value.facts.position) {
            Err(LedgerError::Expired(_)) => None,
            submitted => submitted?.file.map(BlobName::AttachedFile),
        };
        let outcomes = value.long_outcomes.into_iter().filter(|_| value.facts.removal.is_none());
        Ok(outcomes.map(BlobName::Outcome).chain(file).collect())
    }

    /// Returns the position of the submission of each open job.
    ///
    /// # Errors
    /// As [`LedgerReader::applied`].
    pub fn open_jobs(&self) -> Result<BTreeMap<JobId, u64>, LedgerError> {
        self.with_applied(|applied| {
            let open = applied.state.jobs().filter(|(_, job)| job.end.is_none());
            open.map(|(id, job)| (id, job.position)).collect()
        })
    }

    /// Returns the accepted outcomes of open jobs that are neither in the database nor a file.
    ///
    /// # Errors
    /// As [`LedgerReader::applied`].
    pub fn awaited_outcomes(&self) -> Result<Vec<(JobId, Digest)>, LedgerError> {
        let mut outcomes: Vec<(JobId, Digest)> = self.with_applied(|applied| {
            let open = applied.external.iter().filter(|(job, _)| applied.state.end_of(**job).is_none());
            open.flat_map(|(job, outcomes)| outcomes.keys().map(|digest| (*job, *digest))).collect()
        })?;
        outcomes.retain(|(_, digest)| !self.long_outcomes.contains(digest));
        Ok(outcomes)
    }

    /// # Errors
    /// If the entry at `position` is unreadable or no submission.
    pub fn submission_at(&self, position: u64) -> Result<Submitted, LedgerError> {
        match self.job_rows()?.entry(position)?.record {
            Record::Submitted(submitted) => Ok(submitted),
            _ => Err(LedgerError::damaged(&self.path, format!("entry {position} should be a submission"))),
        }
    }

    /// Returns the pieces that a job reads, or `None` if its file, which names them, is missing or damaged.
    pub fn pieces_of(&self, submitted: &Submitted) -> Option<Vec<Digest>> {
        let may_read_pieces =
            || JobSpec::parse_recorded(&submitted.text).is_ok_and(|spec| spec.may_read_pieces());
        let Some(digest) = submitted.file.filter(|_| may_read_pieces()) else { return Some(Vec::new()) };
        let text = Arc::from(str::from_utf8(&self.files.get(&digest).ok()??).ok()?);
        Some(submitted.plan(Some(text)).ok()?.1.pieces().to_vec())
    }

    /// Returns a number that grows whenever an entry may have changed the needed files.
    pub fn file_changes(&self) -> u64 {
        self.file_events().count
    }

    /// Returns the outcomes that a job has stopped needing since the last call, each with the time of that entry.
    /// Another job may still need them.
    pub fn take_released_files(&self) -> BTreeMap<BlobName, u64> {
        std::mem::take(&mut self.file_events().released)
    }
}
