//! Answers questions about finished jobs and their values, whether the jobs are in the state or have retired.

use std::collections::BTreeSet;

use record::state::{JobFacts, State};
use wire::{digest::Digest, ids::JobId, status::JobState};

use super::{LedgerReader, applied::Applied, views::JobRows};
use crate::{error::LedgerError, tables::past::PastJob};

/// Lists the jobs in the state whose values count against the limit for results.
fn recent_values(state: &State) -> impl Iterator<Item = (JobId, &JobFacts)> {
    state.jobs().filter(|(_, job)| !job.is_question && job.removal.is_none())
}

/// Describes a job in the state as it would be if it retired now, without the size of its short outcomes.
fn as_past(applied: &Applied, id: JobId, facts: &JobFacts) -> PastJob {
    PastJob {
        id,
        facts: JobFacts { name: facts.name.clone(), notes: facts.notes.clone(), votes: None, ..*facts },
        planned_tasks: None,
        long_outcomes: applied.external_outcomes(id).map(|(digest, _)| *digest).collect(),
        short_bytes: 0,
    }
}

impl LedgerReader {
    /// Returns a job and the parts of its value, whether or not it has retired.
    pub(crate) fn job_value(&self, id: JobId) -> Result<Option<PastJob>, LedgerError> {
        let recent = self.with_applied(|applied| Some(as_past(applied, id, applied.state.job(id)?)))?;
        let Some(job) = recent else { return self.past_job(id) };
        Ok(Some(PastJob { short_bytes: self.job_rows()?.short_outcomes_bytes(id)?, ..job }))
    }

    /// Lists the finished jobs, without questions, that are not among `recent`: the last `count`, the oldest
    /// first. Does not wait for a stalled disk.
    ///
    /// # Errors
    /// If the jobs are unreadable or damaged.
    pub fn older_jobs(&self, recent: &BTreeSet<JobId>, count: usize) -> Result<Vec<PastJob>, LedgerError> {
        let applied = self.applied_for_status()?;
        let tables = self.past_tables()?;
        // A leader's state runs ahead, so some jobs have retired there and not here.
        let retiring = applied.state.jobs().filter(|(id, job)| !job.is_question && !recent.contains(id));
        let retiring = retiring.filter(|(_, job)| job.end.is_some());
        let mut retiring: Vec<PastJob> = retiring.map(|(id, job)| as_past(&applied, id, job)).collect();
        drop(applied);
        retiring.sort_by_key(|job| job.facts.end.map(|end| end.position));
        let mut jobs = self.read_past(|| tables.last_jobs(count))?;
        jobs.retain(|job| !recent.contains(&job.id));
        jobs.extend(retiring);
        Ok(jobs.split_off(jobs.len().saturating_sub(count)))
    }

    /// Returns the size of the values of all jobs except questions. Does not wait for a stalled disk.
    ///
    /// # Errors
    /// If the database cannot be read.
    pub fn values_bytes(&self) -> Result<u64, LedgerError> {
        let applied = self.applied_for_status()?;
        let tables = self.past_tables()?;
        let rows = JobRows(self.snapshot_now()?);
        let recent: Vec<JobId> = recent_values(&applied.state).map(|(id, _)| id).collect();
        let external = recent.iter().flat_map(|id| applied.external_outcomes(*id));
        let mut long: BTreeSet<Digest> = external.map(|(digest, _)| *digest).collect();
        let mut bytes = applied.past_short_bytes;
        drop(applied);
        for id in recent {
            bytes += rows.short_outcomes_bytes(id)?;
        }
        long.extend(self.read_past(|| tables.outcomes())?.into_iter().map(|outcome| outcome.digest));
        Ok(bytes + self.long_bytes(&long))
    }

    fn long_bytes<'d>(&self, digests: impl IntoIterator<Item = &'d Digest>) -> u64 {
        digests.into_iter().filter_map(|digest| self.long_outcomes.length_bytes(digest)).sum()
    }

    /// Returns the finished job whose value is evicted next, and the size of that value. Returns `None` if only
    /// one value is left, because the newest is never evicted.
    ///
    /// # Errors
    /// If the database cannot be read.
    pub fn oldest_value(&self) -> Result<Option<(JobId, u64)>, LedgerError> {
        let Some(id) = self.oldest_values(1)?.pop() else { return Ok(None) };
        Ok(self.job_value(id)?.map(|job| (id, job.short_bytes + self.long_bytes(&job.long_outcomes))))
    }

    /// Returns the first `count` finished jobs that have a value, but never the last.
    pub(crate) fn oldest_values(&self, count: usize) -> Result<Vec<JobId>, LedgerError> {
        self.barrier.wait();
        let applied = self.applied_now()?;
        let tables = self.past_tables()?;
        let finished = recent_values(&applied.state).filter_map(|(id, job)| Some((job.end?.position, id)));
        let recent: BTreeSet<(u64, JobId)> = finished.collect();
        drop(applied);
        let mut jobs = self.read_past(|| tables.values(count + 1, |job| job.id))?;
        jobs.extend(recent.into_iter().map(|(_, id)| id));
        jobs.pop();
        jobs.truncate(count);
        Ok(jobs)
    }

    /// Returns whether a finished job had a value, and all of it is gone although no entry records a removal.
    ///
    /// # Errors
    /// If the database cannot be read.
    pub fn is_value_lost(&self, id: JobId) -> Result<bool, LedgerError> {
        let Some(PastJob { facts, long_outcomes, short_bytes, .. }) = self.job_value(id)? else {
            return Ok(false);
        };
        let had_value = facts.accepted > 0 && facts.end.is_some_and(|end| end.state != JobState::Incomplete);
        let is_here =
            short_bytes > 0 || long_outcomes.iter().any(|digest| self.long_outcomes.contains(digest));
        Ok(had_value && !is_here && !facts.is_question && facts.removal.is_none())
    }
}
