//! What a machine knows of its past, in few numbers: so that it can be made again without reading every entry of its ledger.
//!
//! A [`Summary`] has counters, standings, and which tasks are settled: some hundred bytes for each worker and each job. A vote that
//! was over and not settled is made again from the entries about it: they go to [`Machine::replay`] between [`Machine::recall`] and
//! [`Machine::recalled`]. A vote that was open begins anew, as after every crash.

use job::policy::Policy;
use serde::{Deserialize, Serialize};
use wire::{digest::Digest, names::JobId};

use super::{Machine, ReplayError};
use crate::{
    input::{TaskKey, Tasks},
    jobs::JobsSummary,
    roster::RosterSummary,
};

/// What a machine knows of its past.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Summary {
    roster: RosterSummary,
    jobs: JobsSummary,
}

impl Summary {
    /// The jobs that are known, in the order of their submission, and whether each is over.
    pub fn jobs(&self) -> impl Iterator<Item = (JobId, bool)> {
        self.jobs.known()
    }
}

impl Machine {
    /// Sums up what follows from the records that were given out so far. There must be no output that was not polled.
    pub fn summary(&self) -> Summary {
        Summary { roster: self.roster.summary(self.jobs.open_tallies()), jobs: self.jobs.summary() }
    }

    /// Whether something of a task's vote is still to come: then the entries about it are needed with a summary.
    pub fn is_unsettled(&self, task: TaskKey) -> bool {
        self.jobs.tally(task).is_some()
    }

    /// The accepted outcomes that dissenters have not acknowledged yet: they may come and fetch them.
    pub fn outcomes_owed(&self) -> impl Iterator<Item = (JobId, Digest)> {
        self.jobs.outcomes_owed()
    }

    /// Begins a new machine where another one was summed up. `tasks` plans a job that is known.
    ///
    /// # Errors
    /// [`ReplayError`] where one cannot be planned any more.
    pub fn recall(
        &mut self,
        summary: &Summary,
        mut tasks: impl FnMut(JobId) -> Option<(Policy, Box<dyn Tasks>)>,
    ) -> Result<(), ReplayError> {
        self.roster.recall(&summary.roster);
        for (job, known) in summary.jobs.iter() {
            let (policy, tasks) = tasks(job).ok_or(ReplayError::Unplannable(job))?;
            self.jobs.add(job, policy, tasks, self.config.hears_everybody, known.submitted_ms());
            self.schedule.add(job, &self.jobs);
            self.jobs.recall_settled(job, known);
        }
        Ok(())
    }

    /// The entries about what was not settled were read: everything is as it was summed up.
    pub fn recalled(&mut self, summary: Summary) {
        self.jobs.end_recall(summary.jobs);
        self.roster.end_recall(summary.roster);
    }
}
