//! Derives the cluster's durable state from the entries of the ledger.
//!
//! [`State::apply`] is the only function that changes the state. Every coordinator calls it for every
//! committed entry. The leader also has a second copy of the state, to which it applies each entry on
//! proposing it. A deposed leader discards that copy. A snapshot is the serialised state. So is the base
//! of a ledger whose first entries have expired, which nothing can rebuild: later versions must read this encoding.
//!
//! Ballots are recorded only with their verdict or after it, so the state has no open votes and no leases. A
//! new leader leases every task that has no verdict.
//!
//! The state holds the open jobs and the most recently finished ones, so its size does not grow with the
//! cluster's age. An older job *retires*: it leaves the state, and the caller may store it.

pub mod activity;
pub mod dissents;
mod eviction;
mod history;
mod job;
mod members;
mod objections;
pub mod participants;
pub mod standings;
mod task_set;
pub mod units;
mod violation;
mod voters;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use serde::{Deserialize, Serialize};
use wire::{
    identity::NodeId,
    ids::JobId,
    key_change::KeyChangeFault,
    status::JobState,
    unit::{Unit, UnitVerdict},
};

use self::{
    activity::Activities, dissents::RecentDissents, participants::Participants, standings::Standings,
    units::UnitRecords, voters::VoterRecords,
};
pub use self::{
    history::SnapshotHistory,
    job::{JobEnd, JobFacts, JobNotes, JobVotes, NOTES_MAX, RecentTask, Removal},
    members::{EnrolledClient, Members},
    objections::JobObjections,
    task_set::TaskSet,
    violation::RuleViolation,
};
use crate::{
    agreed::AgreedValues,
    ledger::{Decided, Entry, Record, Submitted, may_follow},
    setting::ClusterSetting,
    standing::Quarantined,
    units::{UnitDissented, UnitQuarantined, UnitsScreened},
};

/// Late ballots are evaluated for this many of the most recently decided tasks. Up to this many older tasks
/// are also retained while they have an uncorrected dissenter.
pub const RECENT_TASKS_MAX: usize = 16 * 1024;
/// The number of finished questions that remain in the state, and the number of other finished jobs.
pub const RECENT_JOBS_MAX: usize = 256;

/// The state after the first [`State::size`] entries of a ledger.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    size: u64,
    at_ms: u64,
    members: Arc<Members>,
    standings: Standings,
    agreed: AgreedValues,
    jobs: BTreeMap<JobId, Box<JobFacts>>,
    files: history::SnapshotFiles,
    #[serde(rename = "removed_for_room")]
    evicted_values: u64,
    /// These four queues bound the memory. The oldest item is first.
    recent_tasks: VecDeque<(JobId, u64)>,
    uncorrected_tasks: VecDeque<(JobId, u64)>,
    ended_questions: VecDeque<JobId>,
    ended_jobs: VecDeque<JobId>,
    is_unbounded: bool,
    /// A snapshot of an earlier version ends before these three fields.
    #[serde(default)]
    units: UnitRecords,
    #[serde(default)]
    dissents: RecentDissents,
    #[serde(default)]
    activities: Activities,
    /// A snapshot omits this field while it is empty.
    #[serde(default, skip_serializing_if = "Participants::is_empty")]
    participants: Participants,
    /// The key in the first entry. A snapshot omits it: see [`State::set_founder`].
    #[serde(skip)]
    founder: Option<NodeId>,
}

/// What an entry did, besides changing the state.
#[derive(Debug, Default)]
pub struct EntryEffects {
    /// The rules that the entry violates. A valid ledger violates none.
    pub violations: Vec<RuleViolation>,
    /// The finished job that left the state. A question leaves without a trace.
    pub retired: Option<RetiredJob>,
}

/// A finished job that has left the state. Only the removal of its value can still change it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetiredJob {
    pub id: JobId,
    pub facts: JobFacts,
}

impl State {
    /// Returns a state that retains every task and every job, for `ledger verify`.
    #[must_use]
    pub fn unbounded() -> Self {
        Self::default().into_unbounded()
    }

    /// Returns this state, which from now on retains every task and every job.
    #[must_use]
    pub fn into_unbounded(self) -> Self {
        Self { is_unbounded: true, ..self }
    }

    /// Applies the next entry and returns the rules that it violates. A valid ledger violates none.
    pub fn apply(&mut self, entry: &Entry) -> Vec<RuleViolation> {
        self.apply_with_effects(entry).violations
    }

    /// Like [`State::apply`], for a caller that stores retired jobs.
    pub fn apply_with_effects(&mut self, entry: &Entry) -> EntryEffects {
        let position = self.size;
        let at_ms = entry.at_ms;
        let mut violations = Vec::new();
        let mut retired = None;
        if !may_follow(self.at_ms, at_ms) {
            violations.push(RuleViolation::TimeGoesBack);
        }
        self.size = position + 1;
        self.at_ms = at_ms;
        self.participants.close_batch_before(&entry.record);

        let mut voters = VoterRecords {
            standings: &mut self.standings,
            dissents: &mut self.dissents,
            activities: &mut self.activities,
            at_ms,
        };
        match &entry.record {
            Record::Submitted(submitted) => violations.extend(self.submit(submitted, position, at_ms).err()),
            Record::Decided(decided) => {
                if let Some(job) = self.jobs.get_mut(&decided.job) {
                    job.decide(decided, position, &mut voters, &mut violations);
                    self.retire_oldest_task(decided);
                }
            }
            Record::Late(counted) => {
                let ballot = &counted.ballot.ballot;
                if let Some(job) = self.jobs.get_mut(&ballot.replica.job) {
                    violations.extend(job.count_late(ballot, position, &mut voters).err());
                }
            }
            Record::Corrected { job, index, worker, accepted } => {
                let job = self.jobs.get_mut(job);
                violations.extend(job.and_then(|job| job.correct(*index, *worker, *accepted).err()));
            }
            Record::Extended { job, tasks, .. } => {
                violations.extend(self.jobs.get_mut(job).and_then(|job| job.extend(*tasks).err()));
            }
            Record::Dropped(dropped) => {
                let job = self.jobs.get_mut(&dropped.job);
                violations.extend(job.and_then(|job| job.drop_tasks(*dropped).err()));
            }
            Record::Over { job, state } => {
                retired = self.end(*job, JobEnd { state: *state, at_ms, position }, &mut violations);
            }
            Record::Objected(_) | Record::Refuted { .. } | Record::Voided(_) => {
                violations
                    .extend(self.apply_objection(&entry.record).ok_or(RuleViolation::InvalidObjection).err());
            }
            Record::Noted { job, index, worker, topic, text } => {
                if let Some(job) = self.jobs.get_mut(job) {
                    job.notes.add(*index, *worker, *topic, text.clone());
                }
            }
            Record::Forgotten { job, by } => {
                violations.extend(self.remove_value(*job, Removal { at_ms, by: *by }).err());
            }
            Record::Quarantined(quarantined) => self.quarantine(quarantined, at_ms, &mut violations),
            Record::Readmitted { worker, engine }
                if self.standings.quarantined_engines(worker).contains(*engine) =>
            {
                self.standings.readmit(*worker, *engine);
            }
            Record::Readmitted { worker, .. } => violations.push(RuleViolation::NotQuarantined(*worker)),
            Record::Founded { coordinator, .. } if position == 0 => self.set_founder(*coordinator),
            Record::KeyChanged(changed)
                if self.key().is_some_and(|key| key != changed.change.succession.old) =>
            {
                violations.push(KeyChangeFault::Gap.into());
            }
            Record::Enrolled(_)
            | Record::KeyChanged(_)
            | Record::ClientEnrolled { .. }
            | Record::Revoked { .. }
            | Record::Removed { .. } => {
                violations.extend(Arc::make_mut(&mut self.members).apply(entry).err());
            }
            Record::Agreed(agreed) => {
                violations
                    .extend(self.participants.apply_write(&mut self.agreed, agreed, position, at_ms).err());
            }
            Record::Participation(record) => {
                violations.extend(
                    self.participants.apply(record, &self.agreed, position, at_ms).err().map(Into::into),
                );
            }
            Record::UnitsScreened(screened) => self.count_screening(screened),
            Record::UnitsVoted(voted) => self.units.count_right_ballots(voted, at_ms),
            Record::UnitDissented(dissent) => self.count_unit_dissent(dissent),
            Record::UnitQuarantined(quarantined) => {
                violations.extend(self.quarantine_unit(quarantined).err());
            }
            Record::UnitReadmitted { worker, unit } => {
                violations.extend(self.readmit_unit(*worker, *unit).err());
            }
            Record::Founded { .. } | Record::Tested(_) | Record::Located(_) | Record::SealBroken(_) => {}
        }

        if let Some(id) = entry.record.job() {
            // Only a verdict and a job's end require a known job. Other records may refer to a job that has
            // left the state.
            let needs_job = matches!(entry.record, Record::Decided(_) | Record::Over { .. });
            match self.jobs.get_mut(&id) {
                Some(job) => {
                    job.entries += 1;
                    job.last_entry_ms = at_ms;
                }
                None if needs_job || self.is_unbounded => violations.push(RuleViolation::UnknownJob(id)),
                None => {}
            }
        }
        assert!(self.ended_jobs.len().max(self.ended_questions.len()) <= RECENT_JOBS_MAX);
        assert!(self.recent_tasks.len().max(self.uncorrected_tasks.len()) <= RECENT_TASKS_MAX);
        EntryEffects { violations, retired }
    }

    fn submit(&mut self, submitted: &Submitted, position: u64, at_ms: u64) -> Result<(), RuleViolation> {
        if self.jobs.contains_key(&submitted.job) {
            return Err(RuleViolation::SubmittedAgain(submitted.job));
        }
        self.jobs.insert(submitted.job, Box::new(JobFacts::new(submitted, position, at_ms)));
        Ok(())
    }

    fn end(&mut self, id: JobId, end: JobEnd, violations: &mut Vec<RuleViolation>) -> Option<RetiredJob> {
        let job = self.jobs.get_mut(&id)?;
        if !end.state.is_over() {
            violations.push(RuleViolation::NonFinalState);
        }
        if job.end.is_some() {
            violations.push(RuleViolation::EndedAgain);
            return None;
        }
        job.end = Some(end);
        if self.is_unbounded {
            return None;
        }
        let ended = if job.is_question { &mut self.ended_questions } else { &mut self.ended_jobs };
        let oldest = push_bounded(ended, id, RECENT_JOBS_MAX)?;
        let facts = self.jobs.remove(&oldest);
        // These tasks would be skipped when their turn comes, and until then would lengthen every snapshot.
        for tasks in [&mut self.recent_tasks, &mut self.uncorrected_tasks] {
            while tasks.pop_front_if(|(job, _)| !self.jobs.contains_key(job)).is_some() {}
        }
        let facts = facts.filter(|facts| !facts.is_question)?;
        assert!(facts.end.is_some(), "only a finished job retires");
        Some(RetiredJob { id: oldest, facts: JobFacts { votes: None, ..*facts } })
    }

    /// Returns `None` if the record does not fit the objections of its job.
    fn apply_objection(&mut self, record: &Record) -> Option<()> {
        match record {
            Record::Objected(objection) => {
                let job = objection.counted.ballot.ballot.replica.job;
                self.jobs.get_mut(&job)?.objections_mut()?.add(objection)
            }
            Record::Refuted { job, worker } => self.jobs.get_mut(job)?.objections_mut()?.refute(*worker),
            Record::Voided(voided) => self.jobs.get_mut(&voided.job)?.void(voided),
            _ => None,
        }
    }

    fn retire_oldest_task(&mut self, newest: &Decided) -> Option<RecentTask> {
        if self.is_unbounded {
            return None;
        }
        let (mut job, mut index) =
            push_bounded(&mut self.recent_tasks, (newest.job, newest.index), RECENT_TASKS_MAX)?;
        if self.jobs.get(&job)?.votes.as_ref()?.recent.get(&index)?.uncorrected().next().is_some() {
            (job, index) = push_bounded(&mut self.uncorrected_tasks, (job, index), RECENT_TASKS_MAX)?;
        }
        self.jobs.get_mut(&job)?.votes.as_mut()?.recent.remove(&index)
    }

    fn remove_value(&mut self, id: JobId, removal: Removal) -> Result<(), RuleViolation> {
        match self.jobs.get_mut(&id) {
            Some(job) if job.end.is_some() && job.removal.is_none() => job.removal = Some(removal),
            // The job may have retired.
            None if !self.is_unbounded => {}
            _ => return Err(RuleViolation::NoValueToRemove(id)),
        }
        self.evicted_values += u64::from(removal.by.is_none());
        Ok(())
    }

    fn quarantine(&mut self, quarantined: &Quarantined, at_ms: u64, violations: &mut Vec<RuleViolation>) {
        let Quarantined { worker, engine, reason, job } = *quarantined;
        if self.standings.quarantined_engines(&worker).contains(engine) {
            violations.push(RuleViolation::QuarantinedAgain(worker));
        }
        self.standings.quarantine(worker, engine, reason, at_ms);
        self.dissents.forget_engine(&worker, engine);
        if let Some(job) = job.and_then(|job| self.jobs.get_mut(&job)) {
            job.notes.quarantines.entry(worker).or_insert_with(|| format!("{engine}: {reason}"));
        }
    }

    fn count_screening(&mut self, screened: &UnitsScreened) {
        for result in &screened.units {
            self.units.count_screening(screened.job, screened.worker, result, self.at_ms);
            if result.verdict == UnitVerdict::Fail {
                self.excuse_engine(screened.worker, result.unit);
            }
        }
    }

    fn count_unit_dissent(&mut self, dissent: &UnitDissented) {
        let UnitDissented { worker, unit, .. } = *dissent;
        self.units.count_dissent(dissent, self.at_ms);
        self.dissents.attribute(&worker, unit);
        // The answer was in flight when the unit's quarantine began, and says nothing about the other units.
        if self.units.is_quarantined(&worker, unit) {
            self.dissents.forget_unit(&worker, unit);
            self.standings.excuse(worker, unit.engine(), 1);
        }
    }

    fn quarantine_unit(&mut self, quarantined: &UnitQuarantined) -> Result<(), RuleViolation> {
        let UnitQuarantined { worker, unit, reason, job } = *quarantined;
        if self.units.is_quarantined(&worker, unit) {
            return Err(RuleViolation::UnitQuarantinedAgain { worker, unit });
        }
        self.units.quarantine(worker, unit, reason, self.at_ms);
        self.excuse_engine(worker, unit);
        if let Some(job) = job.and_then(|job| self.jobs.get_mut(&job)) {
            job.notes.quarantines.entry(worker).or_insert_with(|| format!("{unit}: {reason}"));
        }
        Ok(())
    }

    /// Gives an engine a fresh start without a unit that has gone into quarantine.
    fn excuse_engine(&mut self, worker: NodeId, unit: Unit) {
        self.dissents.forget_unit(&worker, unit);
        self.standings.excuse(worker, unit.engine(), u32::MAX);
    }

    fn readmit_unit(&mut self, worker: NodeId, unit: Unit) -> Result<(), RuleViolation> {
        if !self.units.is_quarantined(&worker, unit) {
            return Err(RuleViolation::UnitNotQuarantined { worker, unit });
        }
        self.units.readmit(worker, unit, self.at_ms);
        Ok(())
    }

    /// Builds the next entry. It is dated `now_ms`, unless that would make time go backwards within the
    /// ledger or within its job.
    pub fn stamp(&self, record: Record, now_ms: u64) -> Entry {
        let job = record.job().and_then(|job| self.job(job));
        let at_ms = now_ms.max(job.map_or(0, |job| job.last_entry_ms));
        Entry { at_ms: self.date_at(at_ms), record }
    }

    /// Returns the date of an entry that is written when the clock shows `clock_ms`. After a short step back, the date
    /// stands still until the clock has caught up.
    pub fn date_at(&self, clock_ms: u64) -> u64 {
        if may_follow(self.at_ms, clock_ms) { clock_ms } else { self.at_ms }
    }

    /// Completes a state that was read from a snapshot with the key in the ledger's first entry.
    pub fn set_founder(&mut self, founder: NodeId) {
        self.founder = Some(founder);
    }

    /// Returns the cluster's key according to the applied entries.
    pub fn key(&self) -> Option<NodeId> {
        self.members.keys.newest().or(self.founder)
    }

    /// The number of applied entries.
    pub fn size(&self) -> u64 {
        self.size
    }

    pub fn job(&self, id: JobId) -> Option<&JobFacts> {
        self.jobs.get(&id).map(AsRef::as_ref)
    }

    /// Returns the open and the recently finished jobs, ordered by id.
    pub fn jobs(&self) -> impl Iterator<Item = (JobId, &JobFacts)> {
        self.jobs.iter().map(|(id, job)| (*id, job.as_ref()))
    }

    /// Returns a job's final state, or `None` if the job is open or unknown.
    pub fn end_of(&self, id: JobId) -> Option<JobState> {
        Some(self.job(id)?.end?.state)
    }

    pub fn members(&self) -> &Arc<Members> {
        &self.members
    }

    pub fn standings(&self) -> &Standings {
        &self.standings
    }

    pub fn units(&self) -> &UnitRecords {
        &self.units
    }

    /// Returns a number that is 0 for a worker without faults, and that changes whenever one of its engines or units goes
    /// into quarantine. A readmission does not undo the change.
    pub fn quarantine_mark(&self, worker: &NodeId) -> u64 {
        let of_engines = self.standings().get(worker).map_or(0, standings::Standing::quarantines);
        let of_units = self.units().of_worker(worker).filter_map(|(_, record)| record.last_fault_ms());
        of_units.fold(of_engines, u64::wrapping_add)
    }

    pub fn recent_dissents(&self) -> &RecentDissents {
        &self.dissents
    }

    pub fn activities(&self) -> &Activities {
        &self.activities
    }

    pub fn agreed(&self) -> &AgreedValues {
        &self.agreed
    }

    pub fn participants(&self) -> &Participants {
        &self.participants
    }

    /// Returns the value of a setting, or an empty string if it is not set.
    pub fn setting(&self, setting: &ClusterSetting) -> &str {
        self.agreed.get(&setting.key()).map_or("", |agreed| &agreed.value)
    }

    /// Returns the number of values that were evicted to free disk space.
    pub fn evicted_values(&self) -> u64 {
        self.evicted_values
    }

    /// Returns a worker's name, or its short id if it is not enrolled.
    pub fn name_of(&self, worker: &NodeId) -> String {
        self.members.workers.get(worker).map_or_else(|| worker.short(), |enrolment| enrolment.name.clone())
    }
}

/// Appends an item, and returns the oldest if the queue is then too long.
fn push_bounded<T>(queue: &mut VecDeque<T>, item: T, length_max: usize) -> Option<T> {
    queue.push_back(item);
    if queue.len() > length_max { queue.pop_front() } else { None }
}
