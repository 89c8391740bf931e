//! Records the details of a report that ballots do not contain: why replicas failed, and the standard error
//! of failed runs. They are ledger entries, so they survive a restart.

use job::capability::{Need, SANDBOX};
use record::{
    ledger::{Decided, NoteTopic, Record},
    state::NOTES_MAX,
    verdict::Verdict,
};
use wire::{
    ballot::ReplicaId, formula::Formula, identity::NodeId, ids::JobId, limits::REFUSED_RUNS_NAMED_MAX,
    message::RunStderr,
};

use super::Core;

impl Core {
    /// Returns the formula of a replica, or `None` if `worker` does not hold its lease.
    pub(super) fn leased_formula(&self, worker: NodeId, replica: &ReplicaId) -> Option<Formula> {
        let mut leases = self.driver.machine().job(replica.job)?.tally(replica.index)?.outstanding();
        leases.find_map(|(number, issued)| {
            ((number, issued.worker) == (replica.number, worker)).then_some(issued.formula)
        })
    }

    /// Records why a worker could not compute a task. The verdict does not show this if other workers
    /// succeed.
    pub(super) fn note_failure(&mut self, worker: NodeId, replica: &ReplicaId, reason: &str) {
        let ReplicaId { job, index, .. } = *replica;
        let (Some(formula), Some(record)) = (self.leased_formula(worker, replica), self.state().job(job))
        else {
            return;
        };
        if record.notes.failures.len() < NOTES_MAX && !record.notes.failures.contains_key(&index) {
            let name = self.state().name_of(&worker);
            let text = format!("{name} failed by {formula}: {reason}");
            self.record(Record::Noted { job, index, worker, topic: NoteTopic::Failure, text });
        }
    }

    /// Returns whether this failed run is early enough to be listed in the report.
    fn is_among_first_failures(&self, job: JobId, index: u64, run: u32) -> bool {
        self.state().job(job).is_some_and(|job| {
            job.notes.stderr.range(..(index, run)).nth(REFUSED_RUNS_NAMED_MAX - 1).is_none()
        })
    }

    /// Holds the standard error of a run until the verdict shows whether its worker is in the majority.
    pub(super) fn hold_stderr(&mut self, worker: NodeId, RunStderr { replica, run, text }: RunStderr) {
        let tally = self.driver.machine().job(replica.job).and_then(|job| job.tally(replica.index));
        let runs_programs = |need: &Need| need.is_behind(&SANDBOX);
        if tally
            .is_some_and(|tally| tally.decision().is_none() && tally.terms().needs.iter().any(runs_programs))
            && self.leased_formula(worker, &replica).is_some()
            && self.is_among_first_failures(replica.job, replica.index, run)
            && let Some(job) = self.jobs.get_mut(replica.job)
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
        let Some(mut held) = self.jobs.get_mut(job).and_then(|job| job.stderr.remove(&index)) else {
            return;
        };
        let ballots = decided.ballots.iter().map(|counted| &counted.ballot.ballot);
        let mut winners = ballots.filter(|ballot| decided.verdict == Verdict::Accepted(ballot.digest));
        let Some((worker, runs)) = winners.find_map(|ballot| held.remove_entry(&ballot.worker)) else {
            return;
        };
        for (run, text) in runs {
            // Only queue the note, because the verdict must reach the log first.
            self.driver.record(
                Record::Noted { job, index, worker, topic: NoteTopic::Stderr(run), text },
                self.clock.now_ms(),
            );
        }
    }
}
