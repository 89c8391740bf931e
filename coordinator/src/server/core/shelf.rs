//! The results of jobs that are over: they stay until their owner removes them, or the oldest make room for newer ones.
//!
//! What a job was, its ballots and its short outcomes stand in the ledger, long outcomes and expression files beside it. Here is
//! only what it takes to find and to count them, a few hundred bytes for each job. A question is here as long as the machine knows
//! it. When a value is removed, that is written down; everything else about the job stays.

use std::collections::{BTreeMap, BTreeSet};

use record::ledger::Record;
use serde::{Deserialize, Serialize};
use tracing::info;
use wire::{
    digest::Digest,
    identity::NodeId,
    names::JobId,
    status::{JobProgress, JobState, JobStatus, ResultsRoom},
};

use super::{Answer, Core, notes::Notes, result::PastJob};
use crate::ledger::time;

/// Of so many jobs that are over the status tells, the newest, beside those that the machine knows.
const TOLD_MAX: usize = 10_000;

/// A job that is over.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Shelved {
    /// How many were over before it.
    number: u64,
    pub(super) submitter: NodeId,
    pub(super) name: String,
    is_question: bool,
    pub(super) progress: JobProgress,
    submitted_ms: u64,
    over_ms: u64,
    /// Once the machine has forgotten it; until then they are with the rest that is kept for the machine.
    notes: Option<Box<Notes>>,
    /// Its long outcomes.
    long: Vec<Digest>,
    /// How many bytes its short ones have.
    short_bytes: u64,
    removed: Option<Removed>,
}

/// Why a value is here no more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Removed {
    /// At that time, in milliseconds since 1970, because somebody asked for it; where nobody did, to make room.
    Forgotten { at_ms: u64, by: Option<NodeId> },
    /// Earlier versions kept only the last results, and did not write down which went.
    Earlier,
}

/// The jobs that are over.
#[derive(Debug, Default)]
pub(super) struct Shelf {
    /// From how many bytes on the oldest results make room, where the cluster has not agreed on that.
    keep_bytes: u64,
    agreed_keep_bytes: Option<u64>,
    jobs: BTreeMap<JobId, Shelved>,
    /// Those whose value may make room, in the order of their ends.
    line: BTreeMap<u64, JobId>,
    /// How many jobs were ever over.
    ended: u64,
    /// How many bytes the short outcomes of those in line have.
    short_bytes: u64,
    /// How many values are on their way out: their room is not free yet.
    leaving: u32,
    removed_for_room: u64,
}

/// What is remembered of the jobs that are over.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Remembered {
    jobs: BTreeMap<JobId, Shelved>,
    ended: u64,
    removed_for_room: u64,
}

impl Shelf {
    pub(super) fn new(keep_bytes: u64) -> Self {
        Self { keep_bytes, ..Self::default() }
    }

    /// The cluster agreed on how many bytes results may take, or on nothing.
    pub(super) fn agree_on_room(&mut self, keep_bytes: Option<u64>) {
        self.agreed_keep_bytes = keep_bytes;
    }

    fn keep_bytes(&self) -> u64 {
        self.agreed_keep_bytes.unwrap_or(self.keep_bytes)
    }

    /// What is remembered of it, where these jobs are known beside it with their long outcomes.
    pub(super) fn remember<'j>(
        &self,
        known: impl Iterator<Item = (JobId, &'j BTreeSet<Digest>)>,
    ) -> Remembered {
        let mut jobs = self.jobs.clone();
        for (job, long) in known {
            if let Some(shelved) = jobs.get_mut(&job).filter(|shelved| shelved.removed.is_none()) {
                let others: BTreeSet<Digest> = shelved.long.iter().copied().collect();
                shelved.long.extend(long.difference(&others));
            }
        }
        Remembered { jobs, ended: self.ended, removed_for_room: self.removed_for_room }
    }

    /// Puts everything back in its place.
    pub(super) fn recall(&mut self, remembered: Remembered) {
        let Remembered { jobs, ended, removed_for_room } = remembered;
        let in_line = jobs.iter().filter(|(_, shelved)| !shelved.is_question && shelved.removed.is_none());
        self.line = in_line.map(|(job, shelved)| (shelved.number, *job)).collect();
        (self.jobs, self.ended, self.removed_for_room) = (jobs, ended, removed_for_room);
    }

    pub(super) fn get(&self, job: JobId) -> Option<&Shelved> {
        self.jobs.get(&job)
    }

    /// Whether the value of a job was removed: no late ballot brings it back.
    pub(super) fn is_removed(&self, job: JobId) -> bool {
        self.get(job).is_some_and(|shelved| shelved.removed.is_some())
    }

    /// The value of a job is removed; what it held on the disk is still there.
    fn remove(&mut self, job: JobId, removed: Removed) {
        let Some(shelved) = self.jobs.get_mut(&job) else { return };
        if self.line.remove(&shelved.number).is_some() {
            self.short_bytes -= shelved.short_bytes;
        }
        shelved.removed = Some(removed);
        self.removed_for_room += u64::from(matches!(removed, Removed::Forgotten { by: None, .. }));
    }
}

impl Shelved {
    /// When and why the value went, in words; none where it is here.
    fn why_removed(&self) -> Option<String> {
        Some(match self.removed? {
            Removed::Forgotten { at_ms, by } => {
                let at = time(at_ms);
                match by {
                    None => format!("the value was removed at {at} to make room for newer results"),
                    Some(by) if by == self.submitter => {
                        format!("the value was removed at {at}, as whoever submitted the job asked for")
                    }
                    Some(_) => format!("the value was removed at {at}, as the coordinator's operator asked for"),
                }
            }
            Removed::Earlier => {
                "the value was removed by an earlier version of the coordinator, which kept only the last results".to_owned()
            }
        })
    }
}

impl Core {
    /// A job is over: from now on its result is kept.
    pub(super) fn shelve(&mut self, id: JobId) {
        let (Some(record), Some(job)) = (self.jobs.get_mut(&id), self.driver.machine().job(id)) else {
            return;
        };
        let Some(progress) = self.driver.machine().progress(id) else { return };
        let number = self.shelf.ended;
        self.shelf.ended += 1;
        if !job.is_question() {
            self.shelf.line.insert(number, id);
            self.shelf.short_bytes += record.short_bytes;
        }
        let shelved = Shelved {
            number,
            submitter: record.submitter,
            name: record.name.clone(),
            is_question: job.is_question(),
            progress,
            submitted_ms: job.submitted_ms(),
            over_ms: job.over_ms().unwrap_or_default(),
            notes: None,
            long: Vec::new(),
            short_bytes: record.short_bytes,
            removed: None,
        };
        self.shelf.jobs.insert(id, shelved);
    }

    /// Whoever followed a job that is over has its result: what the job was leaves memory.
    pub(super) fn lay_down(&mut self, id: JobId) {
        if self.shelf.get(id).is_none() {
            return;
        }
        self.give_result(id);
        if let Some(record) = self.jobs.get_mut(&id) {
            record.work = None;
        }
        self.make_room();
    }

    /// The machine keeps a bounded number of jobs that are over; what was kept for it goes too. The results stay, but for those
    /// of questions.
    pub(super) fn forget_what_the_machine_forgot(&mut self) {
        let count = self.jobs.len().saturating_sub(self.driver.machine().jobs_known());
        if count == 0 {
            return;
        }
        let is_gone = |job: &&JobId| self.driver.machine().job(**job).is_none();
        let gone: Vec<JobId> = self.jobs.keys().filter(is_gone).take(count).copied().collect();
        for job in gone {
            let Some(record) = self.jobs.remove(&job) else { continue };
            for (outcome, prover) in record.witnesses.into_values().flatten() {
                self.witnesses.remove(outcome, prover);
            }
            if let Some(shelved) = self.shelf.jobs.get_mut(&job) {
                shelved.notes = (record.notes != Notes::default()).then(|| Box::new(record.notes));
                if !shelved.is_question && shelved.removed.is_none() {
                    shelved.long.extend(self.outcomes.keep_long_of(job, record.kept));
                    continue;
                }
                if shelved.is_question {
                    self.shelf.jobs.remove(&job);
                }
            }
            for digest in &record.kept {
                self.outcomes.remove(digest, Some(job));
            }
            if !self.is_restoring {
                self.driver.beside().forget.push(job);
            }
        }
    }

    /// Removes the value of a job for its submitter, or for the operator.
    pub(super) fn forget(&mut self, job: JobId, by: NodeId, is_owner: bool) -> Result<(), String> {
        self.check_may(job, (!is_owner).then_some(by), "remove its result")?;
        let shelved = self.shelf.get(job);
        let shelved = shelved
            .ok_or_else(|| format!("job {job} is still running; `coordinator abandon {job}` stops it"))?;
        if let Some(why) = shelved.why_removed() {
            return Err(format!("job {job} has no value any more: {why}"));
        }
        self.remove_value(job, Some(by));
        Ok(())
    }

    /// Writes down that a value is removed; it goes when that is durable.
    fn remove_value(&mut self, job: JobId, by: Option<NodeId>) {
        info!(%job, for_room = by.is_none(), "a result is removed");
        self.record(Record::Forgotten { job, by });
        self.driver.beside().forget.push(job);
        self.shelf.remove(job, Removed::Forgotten { at_ms: self.now_ms(), by });
        self.shelf.leaving += 1;
        self.driver.when_durable_by_itself(Answer::Removed(job));
    }

    /// It is durable that a value is removed.
    pub(super) fn removed(&mut self, job: JobId) {
        self.shelf.leaving -= 1;
        let Some(shelved) = self.shelf.jobs.get_mut(&job) else { return };
        let kept = self.jobs.get_mut(&job).map(|record| std::mem::take(&mut record.kept)).unwrap_or_default();
        for digest in kept.into_iter().chain(std::mem::take(&mut shelved.long)) {
            self.outcomes.remove(&digest, Some(job));
        }
        self.make_room();
    }

    /// The oldest result goes where all together take more than their room, one after the other; the newest always stays.
    pub(super) fn make_room(&mut self) {
        if self.is_restoring
            || self.shelf.leaving > 0
            || self.held_bytes() <= self.shelf.keep_bytes()
            || self.shelf.line.len() < 2
        {
            return;
        }
        if let Some((_, oldest)) = self.shelf.line.first_key_value() {
            let oldest = *oldest;
            self.remove_value(oldest, None);
        }
    }

    fn held_bytes(&self) -> u64 {
        self.shelf.short_bytes + self.outcomes.long_bytes()
    }

    pub(super) fn room(&self) -> ResultsRoom {
        let removed = self.shelf.removed_for_room;
        ResultsRoom { held_bytes: self.held_bytes(), keep_bytes: self.shelf.keep_bytes(), removed }
    }

    /// The jobs that only the shelf knows, in the order of their ends.
    pub(super) fn status_of_shelved(&self, now_ms: u64) -> Vec<JobStatus> {
        let is_told = |(job, _): &(&JobId, &Shelved)| self.driver.machine().job(**job).is_none();
        let mut told: Vec<(&JobId, &Shelved)> = self.shelf.jobs.iter().filter(is_told).collect();
        told.sort_unstable_by_key(|(_, shelved)| shelved.number);
        let status = |(job, shelved): &(&JobId, &Shelved)| JobStatus {
            job: **job,
            name: shelved.name.clone(),
            progress: shelved.progress.clone(),
            age_ms: now_ms.saturating_sub(shelved.submitted_ms),
            outvoted: shelved.notes.as_deref().map(|notes| self.outvoted(notes)).unwrap_or_default(),
        };
        told[told.len().saturating_sub(TOLD_MAX)..].iter().map(status).collect()
    }

    /// What is known here of a job that is over.
    pub(super) fn past(&self, id: JobId) -> Option<PastJob> {
        let shelved = self.shelf.get(id)?;
        let notes = self.jobs.get(&id).map(|record| &record.notes).or(shelved.notes.as_deref());
        Some(PastJob {
            job: id,
            name: shelved.name.clone(),
            state: shelved.progress.state,
            submitted_ms: shelved.submitted_ms,
            over_ms: shelved.over_ms,
            known: std::sync::Arc::clone(&self.known),
            notes: notes.cloned().unwrap_or_default(),
            removed: shelved.why_removed(),
        })
    }

    /// What is known here of a job of which every task is decided, while dissenters are still corrected.
    pub(super) fn decided(&self, id: JobId) -> Option<PastJob> {
        self.driver.machine().job(id).filter(|job| job.has_result())?;
        self.open(id)
    }

    /// What is known here of a job that is not over.
    pub(super) fn open(&self, id: JobId) -> Option<PastJob> {
        let record = self.jobs.get(&id)?;
        let job = self.driver.machine().job(id)?;
        Some(PastJob {
            job: id,
            name: record.name.clone(),
            state: job.state(),
            submitted_ms: job.submitted_ms(),
            over_ms: self.now_ms(),
            known: std::sync::Arc::clone(&self.known),
            notes: record.notes.clone(),
            removed: None,
        })
    }

    /// While the ledger is read again: it says that a value was removed.
    pub(super) fn note_forgotten(&mut self, job: JobId, by: Option<NodeId>, at_ms: u64) {
        self.shelf.remove(job, Removed::Forgotten { at_ms, by });
    }

    /// While the ledger is read again: a job that is over has a long outcome, which lies here.
    pub(super) fn note_long(&mut self, job: JobId, long: BTreeSet<Digest>) {
        if let Some(shelved) = self.shelf.jobs.get_mut(&job) {
            shelved.long = long.into_iter().collect();
        }
    }

    /// The ledger was read again: holds on the disk what belongs to results that are kept.
    pub(super) fn hold_results(&mut self) -> Result<(), crate::ledger::LedgerError> {
        let reader = self.journal.writer.reader().clone();
        let line: Vec<JobId> = self.shelf.line.values().copied().collect();
        self.shelf.short_bytes = 0;
        for (id, short_bytes) in reader.short_outcomes_bytes(&line)? {
            let Some(shelved) = self.shelf.jobs.get_mut(&id) else { continue };
            shelved.long.retain(|digest| self.outcomes.adopt_unread(*digest));
            shelved.short_bytes = short_bytes;
            self.shelf.short_bytes += shelved.short_bytes;
            let is_empty = shelved.short_bytes == 0 && shelved.long.is_empty();
            if is_empty && shelved.progress.accepted > 0 && shelved.progress.state != JobState::Incomplete {
                shelved.removed = Some(Removed::Earlier);
                self.shelf.line.remove(&shelved.number);
            }
        }
        Ok(())
    }
}
