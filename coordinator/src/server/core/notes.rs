//! The details of a report that its ballots do not hold. Each stands in the ledger, so it outlives a restart.

use std::collections::{BTreeMap, BTreeSet};

use record::{
    ledger::{Decided, Record, Topic},
    standing::Quarantined,
    verdict::Verdict,
};
use serde::{Deserialize, Serialize};
use wire::{
    ballot::ReplicaId, formula::Formula, identity::NodeId, limits::REFUSED_RUNS_NAMED_MAX,
    message::RunStderr, names::JobId,
};

use super::Core;

/// The most differences of one dissenter, failures, and outvoted workers that are noted for a job.
pub(super) const NOTED_MAX: usize = 16;

/// The notes on one job.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Notes {
    /// Where a dissenter's outcome differs from the accepted one, by worker and task.
    pub(super) places: BTreeMap<(NodeId, u64), String>,
    /// The engine and the reason, for each worker that a verdict of this job put in quarantine.
    pub(super) quarantines: BTreeMap<NodeId, String>,
    /// Why a worker could not compute a task, by task.
    pub(super) failures: BTreeMap<u64, String>,
    /// The standard error of failed runs, by task and position.
    #[serde(default)]
    pub(super) stderr: BTreeMap<(u64, u32), String>,
    #[serde(default)]
    pub(super) outvoted: BTreeSet<NodeId>,
}

impl Notes {
    /// Whether a failed run is among the first ones, which the report names.
    fn wants_stderr(&self, run: (u64, u32)) -> bool {
        self.stderr.range(..run).nth(REFUSED_RUNS_NAMED_MAX - 1).is_none()
    }
}

impl Core {
    /// Updates the notes from a record, when it is written and when the ledger is replayed.
    pub(super) fn note_in_job(&mut self, record: &Record) {
        match record {
            Record::Quarantined(Quarantined { worker, engine, reason, job: Some(job) }) => {
                let Some(job) = self.jobs.get_mut(job) else { return };
                job.notes.quarantines.entry(*worker).or_insert_with(|| format!("{engine}: {reason}"));
            }
            Record::Noted { job, index, worker, topic, text } => {
                let Some(notes) = self.jobs.get_mut(job).map(|job| &mut job.notes) else { return };
                match topic {
                    Topic::Difference => notes.places.insert((*worker, *index), text.clone()),
                    Topic::Failure => notes.failures.insert(*index, text.clone()),
                    Topic::Stderr(run) => notes.stderr.insert((*index, *run), text.clone()),
                };
            }
            Record::Decided(Decided { job, verdict: Verdict::Accepted(accepted), ballots, .. }) => {
                for ballot in ballots.iter().map(|counted| &counted.ballot.ballot) {
                    if ballot.digest != *accepted {
                        self.note_outvoted(*job, ballot.worker);
                    }
                }
            }
            Record::Late(counted) => {
                let ballot = &counted.ballot.ballot;
                let ReplicaId { job, index, .. } = ballot.replica;
                let decision = self.driver.machine().job(job).and_then(|job| job.tally(index)?.decision());
                if ballot.audit.is_none()
                    && decision.is_some_and(|decision| decision.accepted != ballot.digest)
                {
                    self.note_outvoted(job, ballot.worker);
                }
            }
            _ => {}
        }
    }

    fn note_outvoted(&mut self, job: JobId, worker: NodeId) {
        if let Some(job) = self.jobs.get_mut(&job).filter(|job| job.notes.outvoted.len() < NOTED_MAX) {
            job.notes.outvoted.insert(worker);
        }
    }

    /// The names of the workers that were outvoted.
    pub(super) fn outvoted(&self, notes: &Notes) -> Vec<String> {
        let name = |worker: &NodeId| {
            self.known.get(worker).map_or_else(|| worker.short(), |known| known.name.clone())
        };
        notes.outvoted.iter().map(name).collect()
    }

    /// The formula of a replica, if this worker holds its lease.
    fn leased_formula(&self, worker: NodeId, replica: &ReplicaId) -> Option<Formula> {
        let mut leases = self.driver.machine().job(replica.job)?.tally(replica.index)?.outstanding();
        leases.find_map(|(number, issued)| {
            ((number, issued.worker) == (replica.number, worker)).then_some(issued.formula)
        })
    }

    /// Records why a worker could not compute a task. If others can, the verdict does not show it.
    pub(super) fn note_failure(&mut self, worker: NodeId, replica: &ReplicaId, reason: &str) {
        let ReplicaId { job, index, .. } = *replica;
        let (Some(formula), Some(record)) = (self.leased_formula(worker, replica), self.jobs.get(&job))
        else {
            return;
        };
        if record.notes.failures.len() < NOTED_MAX && !record.notes.failures.contains_key(&index) {
            let name = self.known.get(&worker).map_or("", |known| known.name.as_str());
            let text = format!("{name} failed by {formula}: {reason}");
            self.record(Record::Noted { job, index, worker, topic: Topic::Failure, text });
        }
    }

    /// Holds the standard error of a run until the verdict shows whether its worker is in the majority.
    pub(super) fn hold_stderr(&mut self, worker: NodeId, RunStderr { replica, run, text }: RunStderr) {
        let tally = self.driver.machine().job(replica.job).and_then(|job| job.tally(replica.index));
        if tally.is_some_and(|tally| tally.decision().is_none() && tally.terms().rules > 0)
            && self.leased_formula(worker, &replica).is_some()
            && let Some(job) = self.jobs.get_mut(&replica.job)
            && job.notes.wants_stderr((replica.index, run))
        {
            let held = job.stderr.entry(replica.index).or_default().entry(worker).or_default();
            if held.len() < REFUSED_RUNS_NAMED_MAX {
                held.insert(run, text);
            }
        }
    }

    /// Records the standard error that a worker of the majority sent for a decided task.
    pub(super) fn note_stderr(&mut self, decided: &Decided) {
        let Decided { job, index, .. } = *decided;
        let Some(mut held) = self.jobs.get_mut(&job).and_then(|job| job.stderr.remove(&index)) else {
            return;
        };
        let ballots = decided.ballots.iter().map(|counted| &counted.ballot.ballot);
        let mut winners = ballots.filter(|ballot| decided.verdict == Verdict::Accepted(ballot.digest));
        let Some((worker, runs)) = winners.find_map(|ballot| held.remove_entry(&ballot.worker)) else {
            return;
        };
        for (run, text) in runs {
            self.record(Record::Noted { job, index, worker, topic: Topic::Stderr(run), text });
        }
    }
}
