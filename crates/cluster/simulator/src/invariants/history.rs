//! Maintains the invariants' own history of a world: for each task, the ballots in order, the verdict, which
//! parts are durable, and what was announced.

use std::collections::{BTreeMap, BTreeSet};

use record::{
    ledger::{Decided, Entry, Record},
    verdict::Verdict,
};
use wire::{ballot::Ballot, digest::Digest, ids::JobId, status::JobState};

use super::SimTaskKey;
use crate::values::worker_number;

#[derive(Debug, Default)]
pub struct WorldHistory {
    tasks: BTreeMap<SimTaskKey, ObservedTask>,
    /// The jobs whose submission is synced.
    pub(super) submitted: BTreeSet<JobId>,
    /// The jobs whose end is synced.
    pub(super) finished: BTreeMap<JobId, JobState>,
}

/// The result of one audit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ObservedAudit {
    pub(super) auditor: u32,
    /// The replica number of the audit.
    pub(super) number: u32,
    pub(super) prover: u32,
    pub(super) outcome: Digest,
    pub(super) passes: bool,
}

impl ObservedAudit {
    fn of(ballot: &Ballot) -> Option<Self> {
        let audited = ballot.audit?;
        Some(Self {
            auditor: worker_number(&ballot.worker),
            number: ballot.replica.number,
            prover: worker_number(&audited.prover),
            outcome: audited.outcome,
            passes: ballot.digest == audited.outcome,
        })
    }
}

/// The history of one task.
#[derive(Debug, Default)]
pub struct ObservedTask {
    /// Each worker's first ballot, as worker, replica number and digest.
    ballots: Vec<(u32, u32, Digest)>,
    /// At most one per audit replica.
    findings: Vec<ObservedAudit>,
    /// Workers that cast two different ballots for one replica before the verdict.
    equivocators: Vec<u32>,
    verdict: Option<Verdict>,
    /// Whether the coordinator has the accepted outcome.
    pub(crate) held: bool,
    /// The dissenters that have acknowledged their correction.
    pub(super) acknowledged: Vec<u32>,
    /// The verdict that is synced.
    pub(super) durable: Option<Verdict>,
    /// The workers whose ballots are synced.
    pub(super) durable_voters: Vec<u32>,
    /// The verdict that was announced.
    pub(super) announced: Option<Verdict>,
}

impl WorldHistory {
    pub(super) fn task_mut(&mut self, task: SimTaskKey) -> &mut ObservedTask {
        self.tasks.entry(task).or_default()
    }

    pub(super) fn task(&self, task: SimTaskKey) -> Option<&ObservedTask> {
        self.tasks.get(&task)
    }

    pub fn tasks(&self) -> impl Iterator<Item = (SimTaskKey, &ObservedTask)> {
        self.tasks.iter().map(|(task, record)| (*task, record))
    }

    /// Rebuilds the history from the log that survived a crash. Ballots and verdicts that are not in the log
    /// are dropped, but announcements are remembered.
    pub(super) fn rebuild(&mut self, entries: &[Entry], survived: impl Fn(&Digest) -> bool) {
        for seen in self.tasks.values_mut() {
            let ObservedTask { durable, durable_voters, announced, .. } = std::mem::take(seen);
            *seen = ObservedTask { durable, durable_voters, announced, ..ObservedTask::default() };
        }
        for entry in entries {
            match &entry.record {
                Record::Decided(decided) => {
                    let seen = self.task_mut(SimTaskKey { job: decided.job, index: decided.index });
                    seen.restore(decided);
                    seen.held = matches!(&decided.verdict, Verdict::Accepted(digest) if survived(digest));
                }
                Record::Late(counted) => {
                    let ballot = &counted.ballot.ballot;
                    let voter = worker_number(&ballot.worker);
                    let number = ballot.replica.number;
                    // An audit that arrives after the verdict changes nothing.
                    if ballot.audit.is_none() {
                        self.task_mut(SimTaskKey::of(&ballot.replica)).add_ballot(
                            voter,
                            number,
                            ballot.digest,
                        );
                    }
                }
                Record::Corrected { job, index, worker, .. } => {
                    let seen = self.task_mut(SimTaskKey { job: *job, index: *index });
                    seen.acknowledged.push(worker_number(worker));
                }
                _ => {}
            }
        }
    }
}

impl ObservedTask {
    /// The counted ballots, as worker and digest.
    pub fn ballots(&self) -> impl Iterator<Item = (u32, Digest)> {
        self.ballots.iter().map(|(worker, _, digest)| (*worker, *digest))
    }

    pub fn verdict(&self) -> Option<&Verdict> {
        self.verdict.as_ref()
    }

    /// Adds a ballot. Only a worker's first ballot counts, and none counts if the worker equivocates before
    /// the verdict.
    pub(super) fn add_ballot(&mut self, worker: u32, replica_number: u32, digest: Digest) {
        if self.equivocators.contains(&worker) {
            return;
        }
        let Some(at) = self.ballots.iter().position(|(voter, ..)| *voter == worker) else {
            return self.ballots.push((worker, replica_number, digest));
        };
        let (_, number, before) = self.ballots[at];
        if number == replica_number && before != digest && self.verdict.is_none() {
            self.strike(worker);
        }
    }

    /// Adds an audit. If the auditor equivocates before the verdict, all its ballots and audits on the task
    /// are removed.
    pub(super) fn add_finding(&mut self, finding: ObservedAudit) {
        if self.verdict.is_some() || self.equivocators.contains(&finding.auditor) {
            return;
        }
        let is_same =
            |known: &&ObservedAudit| (known.auditor, known.number) == (finding.auditor, finding.number);
        match self.findings.iter().find(is_same) {
            None => self.findings.push(finding),
            Some(known) if known.passes != finding.passes => self.strike(finding.auditor),
            Some(_) => {}
        }
    }

    fn strike(&mut self, worker: u32) {
        self.ballots.retain(|(voter, ..)| *voter != worker);
        self.findings.retain(|finding| finding.auditor != worker && finding.prover != worker);
        self.equivocators.push(worker);
    }

    /// The audits that arrived before the verdict.
    pub(super) fn findings(&self) -> &[ObservedAudit] {
        &self.findings
    }

    pub(super) fn decide(&mut self, verdict: Verdict) {
        self.verdict = Some(verdict);
    }

    /// Returns whether this worker has a counted ballot against the accepted digest.
    pub(super) fn is_dissenter(&self, worker: u32) -> bool {
        let Some(Verdict::Accepted(accepted)) = &self.verdict else { return false };
        self.ballots().any(|(voter, digest)| voter == worker && digest != *accepted)
    }

    fn restore(&mut self, decided: &Decided) {
        self.ballots = decided
            .ballots
            .iter()
            .map(|counted| &counted.ballot.ballot)
            .map(|ballot| (worker_number(&ballot.worker), ballot.replica.number, ballot.digest))
            .collect();
        self.findings =
            decided.audits.iter().filter_map(|counted| ObservedAudit::of(&counted.ballot.ballot)).collect();
        self.equivocators =
            decided.equivocations.iter().map(|[first, _]| worker_number(&first.ballot.worker)).collect();
        self.verdict = Some(decided.verdict.clone());
    }
}
