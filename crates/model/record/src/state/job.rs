//! Applies the entries about one job: verdicts, late ballots, corrections, dropped tasks, objections and notes.

use std::collections::{BTreeMap, BTreeSet};

use job::policy::Policy;
use serde::{Deserialize, Serialize};
use wire::{
    ballot::Ballot,
    digest::Digest,
    identity::NodeId,
    status::{JobProgress, JobState},
};

use super::{
    objections::JobObjections, standings::EngineEvidence, task_set::TaskSet, violation::RuleViolation,
    voters::VoterRecords,
};
use crate::{
    audit::AuditTally,
    ledger::{Decided, Dropped, NoteTopic, Submitted},
    objection::Voided,
};

/// Limits three lists in a job's notes: the differences of each dissenter, the failures and the outvoted
/// workers.
pub const NOTES_MAX: usize = 16;
/// No plan comes near this number of tasks, and below it no count overflows.
const JOB_TASKS_BOUND: u64 = 1 << 48;

/// The state of one job, derived from its entries.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobFacts {
    /// The position of its submission in the ledger.
    pub position: u64,
    pub submitter: NodeId,
    pub name: String,
    pub is_question: bool,
    pub submitted_ms: u64,
    /// The number of entries in its certificate.
    pub entries: u64,
    pub last_entry_ms: u64,
    pub accepted: u64,
    pub unaccepted: u64,
    pub disputes: u64,
    pub dissents: u64,
    pub corrections: u64,
    pub notes: JobNotes,
    /// `None` once the job is no longer among the recently finished ones.
    pub votes: Option<Box<JobVotes>>,
    pub end: Option<JobEnd>,
    pub removal: Option<Removal>,
    /// The number of tasks after the last stage that the job added, or 0 if it added none.
    #[serde(default)]
    pub extended_tasks: u64,
    /// Omitted if false, so that earlier versions can read the rows of other jobs.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_screening: bool,
}

/// What a ballot on an accepted task says about its engine.
#[derive(Clone, Copy)]
enum BallotWorth {
    /// It is right if it has the accepted digest.
    Answer,
    /// Audits rejected the worker's proof.
    Disqualified,
    /// Nothing: nobody else votes on a worker's report about itself.
    Report,
}

/// The data that a leader needs to resume a job and to correct its dissenters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobVotes {
    pub policy: Policy,
    /// The tasks that have a verdict or were dropped.
    pub decided: TaskSet,
    pub recent: BTreeMap<u64, RecentTask>,
    /// The tasks that count as unaccepted. `None` unless the job's version of answers lets it drop tasks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    unaccepted: Option<TaskSet>,
    /// Omitted while empty, so that earlier versions can read the rows of other jobs.
    #[serde(default, skip_serializing_if = "JobObjections::is_empty")]
    pub objections: JobObjections,
}

/// A decided task that may still get a late ballot or a correction.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecentTask {
    /// The position of its verdict.
    pub position: u64,
    pub accepted: Option<Digest>,
    /// For each ballot, its replica number and the offset of its entry from the verdict's position.
    ballots: Vec<(u32, u64)>,
    /// Each dissenter, and whether it acknowledged its correction.
    dissenters: BTreeMap<NodeId, bool>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobEnd {
    pub state: JobState,
    pub at_ms: u64,
    pub position: u64,
}

/// The removal of a job's value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removal {
    pub at_ms: u64,
    /// The node that requested the removal, or `None` for an eviction that freed space for newer values.
    pub by: Option<NodeId>,
}

/// The details for a report that cannot be derived from the ballots.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobNotes {
    /// Where a dissenter's outcome differs from the accepted one, by worker and task.
    #[serde(rename = "places")]
    pub differences: BTreeMap<(NodeId, u64), String>,
    /// The engine and the reason, for each worker that a verdict of this job put in quarantine.
    pub quarantines: BTreeMap<NodeId, String>,
    /// Why a worker could not compute a task, by task.
    pub failures: BTreeMap<u64, String>,
    /// The standard error of failed runs, by task and position.
    pub stderr: BTreeMap<(u64, u32), String>,
    pub outvoted: BTreeSet<NodeId>,
    /// The number of dropped tasks that were not accepted. Omitted if 0, so that earlier versions can read the rows
    /// of other jobs.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub superfluous: u64,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(count: &u64) -> bool {
    *count == 0
}

impl JobNotes {
    pub(super) fn add(&mut self, index: u64, worker: NodeId, topic: NoteTopic, text: String) {
        match topic {
            NoteTopic::Difference => self.differences.insert((worker, index), text),
            NoteTopic::Failure => self.failures.insert(index, text),
            NoteTopic::Stderr(run) => self.stderr.insert((index, run), text),
        };
    }
}

impl JobVotes {
    /// The needed tasks whose votes accepted nothing. `None` unless the job may have searches.
    pub fn unaccepted(&self) -> Option<&TaskSet> {
        self.unaccepted.as_ref()
    }
}

impl RecentTask {
    /// The dissenters that have not acknowledged their correction.
    pub fn uncorrected(&self) -> impl Iterator<Item = NodeId> {
        self.dissenters.iter().filter(|(_, is_corrected)| !**is_corrected).map(|(worker, _)| *worker)
    }

    /// The positions of its late ballots.
    pub fn late_positions(&self) -> impl Iterator<Item = u64> {
        self.ballots
            .iter()
            .filter(|(_, distance)| *distance > 0)
            .map(|(_, distance)| self.position + distance)
    }

    /// Counts a ballot or an audit, and returns whether it dissents.
    fn count(
        &mut self,
        ballot: &Ballot,
        position: u64,
        worth: BallotWorth,
        voters: &mut VoterRecords<'_>,
    ) -> bool {
        assert!(position >= self.position, "a ballot is recorded with its verdict or after it");
        self.ballots.push((ballot.replica.number, position - self.position));
        let agrees =
            self.accepted.filter(|_| ballot.audit.is_none()).map(|accepted| accepted == ballot.digest);
        match (agrees, worth) {
            (None, _) | (_, BallotWorth::Report) => {}
            (Some(true), BallotWorth::Answer) => voters.record_evidence(ballot, EngineEvidence::Right),
            (Some(false), BallotWorth::Answer) => voters.record_evidence(ballot, EngineEvidence::Wrong),
            (Some(_), BallotWorth::Disqualified) => {
                voters.record_evidence(ballot, EngineEvidence::Wrong);
                voters.record_evidence(ballot, EngineEvidence::FailedAudit);
            }
        }
        let is_dissent = agrees == Some(false);
        if is_dissent {
            self.dissenters.entry(ballot.worker).or_insert(false);
        }
        is_dissent
    }
}

impl JobFacts {
    pub(super) fn new(submitted: &Submitted, position: u64, at_ms: u64) -> Self {
        let votes = JobVotes {
            policy: submitted.policy.clone(),
            decided: TaskSet::default(),
            recent: BTreeMap::new(),
            unaccepted: submitted.answers.has_searches().then(TaskSet::default),
            objections: JobObjections::default(),
        };
        let heading = submitted.heading();
        let is_screening = heading.as_ref().is_some_and(|heading| heading.is_screening);
        Self {
            position,
            submitter: submitted.submitter,
            name: heading.map_or_else(|| submitted.job.to_string(), |heading| heading.name),
            is_question: submitted.is_question,
            submitted_ms: at_ms,
            entries: 0,
            last_entry_ms: at_ms,
            accepted: 0,
            unaccepted: 0,
            disputes: 0,
            dissents: 0,
            corrections: 0,
            notes: JobNotes::default(),
            votes: Some(Box::new(votes)),
            end: None,
            removal: None,
            extended_tasks: 0,
            is_screening,
        }
    }

    pub(super) fn decide(
        &mut self,
        decided: &Decided,
        position: u64,
        voters: &mut VoterRecords<'_>,
        violations: &mut Vec<RuleViolation>,
    ) {
        if self.votes.as_ref().is_some_and(|votes| votes.decided.contains(decided.index)) {
            violations.push(RuleViolation::DecidedAgain(decided.index));
        }
        if self.end.is_some() {
            violations.push(RuleViolation::DecidedAfterEnd(decided.index));
        }
        let accepted = decided.verdict.accepted();
        match accepted {
            Some(_) => self.accepted += 1,
            None => self.unaccepted += 1,
        }
        self.disputes += u64::from(decided.disputed);

        let ballots = || decided.ballots.iter().map(|counted| &counted.ballot.ballot);
        let audits = || decided.audits.iter().map(|counted| &counted.ballot.ballot);
        let rule = self.votes.as_ref().and_then(|votes| votes.policy.audit_rule());
        let audit_tally = rule.map(|rule| AuditTally::new(rule, ballots(), audits()));
        let mut task = RecentTask { position, accepted, ballots: Vec::new(), dissenters: BTreeMap::new() };
        for ballot in ballots().chain(audits()) {
            let is_disqualified =
                audit_tally.as_ref().is_some_and(|audit_tally| audit_tally.is_disqualified(&ballot.worker));
            let is_dissent = task.count(ballot, position, self.worth(is_disqualified), voters);
            self.count_ballot(ballot, is_dissent, voters);
        }
        for [first, _] in &decided.equivocations {
            voters.record_evidence(&first.ballot, EngineEvidence::Equivocated);
        }
        if let Some(votes) = &mut self.votes {
            votes.decided.insert(decided.index);
            votes.recent.insert(decided.index, task);
            if let (None, Some(unaccepted)) = (accepted, &mut votes.unaccepted) {
                unaccepted.insert(decided.index);
            }
        }
    }

    /// Returns whether the job is open, its version of answers lets it drop tasks, and the deciding task is accepted.
    pub fn may_drop(&self, dropped: Dropped) -> bool {
        let Some(JobVotes { decided, unaccepted: Some(unaccepted), .. }) = self.votes.as_deref() else {
            return false;
        };
        let is_accepted = decided.contains(dropped.index) && !unaccepted.contains(dropped.index);
        self.end.is_none() && is_accepted && !dropped.tasks().is_empty() && dropped.end <= JOB_TASKS_BOUND
    }

    /// Returns whether some task of a drop is neither accepted nor dropped already.
    pub fn gains_from(&self, dropped: Dropped) -> bool {
        let Some(JobVotes { decided, unaccepted: Some(unaccepted), .. }) = self.votes.as_deref() else {
            return false;
        };
        decided.first_gap(dropped.tasks().start) < dropped.end || unaccepted.contains_any(dropped.tasks())
    }

    /// Closes the superfluous tasks. One that has ended without a winner no longer counts against the job.
    pub(super) fn drop_tasks(&mut self, dropped: Dropped) -> Result<(), RuleViolation> {
        let may_drop = self.may_drop(dropped);
        let votes = self.votes.as_deref_mut().filter(|_| may_drop);
        let Some(JobVotes { decided, unaccepted: Some(unaccepted), .. }) = votes else {
            return Err(RuleViolation::InvalidDrop(dropped.index));
        };
        let excused = unaccepted.remove_all(dropped.tasks());
        self.unaccepted -= excused;
        self.notes.superfluous += excused + decided.insert_all(dropped.tasks());
        Ok(())
    }

    /// Returns whether an objection is open, or has left the job without an answer.
    pub fn is_contested(&self) -> bool {
        self.votes.as_ref().is_some_and(|votes| !votes.objections.is_empty())
    }

    /// Returns `None` unless the job is open and may have objections. A snapshot names fields by position, so it can
    /// hold them only after `unaccepted`.
    pub(super) fn objections_mut(&mut self) -> Option<&mut JobObjections> {
        let votes = self.votes.as_mut().filter(|votes| votes.unaccepted.is_some())?;
        (self.end.is_none() && !votes.objections.is_void()).then_some(&mut votes.objections)
    }

    /// Closes all tasks as unaccepted. Returns `None` unless the job has an open objection.
    pub(super) fn void(&mut self, &Voided { tasks, .. }: &Voided) -> Option<()> {
        if !(self.decided()..=JOB_TASKS_BOUND).contains(&tasks) {
            return None;
        }
        self.objections_mut()?.void()?;
        self.accepted = 0;
        self.unaccepted = tasks;
        self.notes.superfluous = 0;
        let votes = self.votes.as_mut()?;
        votes.decided.insert_all(0..tasks);
        // No dissenter is corrected to a void outcome.
        votes.recent.clear();
        Some(())
    }

    /// Records that the job's plan has grown to `tasks` tasks.
    pub(super) fn extend(&mut self, tasks: u64) -> Result<(), RuleViolation> {
        if self.end.is_some() || tasks <= self.decided().max(self.extended_tasks) {
            return Err(RuleViolation::InvalidExtension);
        }
        self.extended_tasks = tasks;
        Ok(())
    }

    pub(super) fn count_late(
        &mut self,
        ballot: &Ballot,
        position: u64,
        voters: &mut VoterRecords<'_>,
    ) -> Result<(), RuleViolation> {
        let index = ballot.replica.index;
        if !self.is_decided(index) {
            return Err(RuleViolation::LateBeforeVerdict(index));
        }
        let worth = self.worth(false);
        let Some(task) = self.recent_task(index) else {
            self.count_ballot(ballot, false, voters);
            return Ok(());
        };
        // A leader records no ballot twice, so a second one for a replica contradicts the first.
        if task.ballots.iter().any(|(number, _)| *number == ballot.replica.number) {
            if task.accepted.is_some() {
                voters.record_evidence(ballot, EngineEvidence::Equivocated);
            }
        } else {
            let is_dissent = task.count(ballot, position, worth, voters);
            self.count_ballot(ballot, is_dissent, voters);
        }
        Ok(())
    }

    pub(super) fn correct(
        &mut self,
        index: u64,
        worker: NodeId,
        accepted: Digest,
    ) -> Result<(), RuleViolation> {
        let no_dissent = RuleViolation::NoDissent { worker, index };
        if let Some(task) = self.recent_task(index) {
            let is_corrected = task.dissenters.get_mut(&worker).filter(|_| task.accepted == Some(accepted));
            if std::mem::replace(is_corrected.ok_or(no_dissent)?, true) {
                return Err(RuleViolation::CorrectedAgain { worker, index });
            }
        } else if !self.is_decided(index) {
            return Err(no_dissent);
        }
        self.corrections += 1;
        // The dissent may have arrived too late to be counted.
        self.dissents = self.dissents.max(self.corrections);
        Ok(())
    }

    fn worth(&self, is_disqualified: bool) -> BallotWorth {
        if self.is_screening {
            BallotWorth::Report
        } else if is_disqualified {
            BallotWorth::Disqualified
        } else {
            BallotWorth::Answer
        }
    }

    fn count_ballot(&mut self, ballot: &Ballot, is_dissent: bool, voters: &mut VoterRecords<'_>) {
        voters.count_ballot(ballot, (!self.is_question).then_some(&self.name), is_dissent);
        self.dissents += u64::from(is_dissent);
        if is_dissent && self.notes.outvoted.len() < NOTES_MAX {
            self.notes.outvoted.insert(ballot.worker);
        }
    }

    fn is_decided(&self, index: u64) -> bool {
        self.votes.as_ref().is_none_or(|votes| votes.decided.contains(index))
    }

    fn recent_task(&mut self, index: u64) -> Option<&mut RecentTask> {
        self.votes.as_mut()?.recent.get_mut(&index)
    }

    /// The number of tasks that have a verdict or were dropped.
    pub fn decided(&self) -> u64 {
        self.accepted + self.unaccepted + self.notes.superfluous
    }

    /// Returns the number of tasks if the job ended with all of them decided. Otherwise the number must be
    /// taken from the plan.
    pub fn task_count(&self) -> Option<u64> {
        self.end.filter(|end| end.state != JobState::Abandoned).map(|_| self.decided())
    }

    /// Returns the job's progress. `tasks` is the number of its tasks, with or without the stages that it added.
    pub fn progress(&self, tasks: u64) -> JobProgress {
        let tasks = tasks.max(self.extended_tasks);
        JobProgress {
            state: self.end.map_or(JobState::Running, |end| end.state),
            tasks,
            accepted: self.accepted,
            unaccepted: self.unaccepted,
            superfluous: self.notes.superfluous,
            disputes: self.disputes,
            dissenting_ballots: self.dissents,
            corrections: self.corrections,
            permille: u16::try_from(self.decided().min(tasks) * 1000 / tasks.max(1)).unwrap_or(1000),
            open_ended: self.end.is_none() && self.extended_tasks > 0,
            ..JobProgress::starting()
        }
    }
}
