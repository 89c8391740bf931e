//! Finds the single runs of a program in a job's tasks and outcomes.

use std::ops::Range;

pub use job::programs::Run;
use job::{outcome::Outcome, plan::Plan, programs::ProgramTasks};
use serde::{Deserialize, Serialize};

/// How a job's runs are spread over its first tasks. Runs count from 0 here. Tasks that fold have none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunCounts {
    pub runs: u64,
    per_task: u32,
}

impl RunCounts {
    /// Returns `None` if the job has no program.
    #[must_use]
    pub fn of(plan: &Plan) -> Option<Self> {
        let layout = plan.task_list::<ProgramTasks>()?.first().layout;
        Some(Self { runs: layout.runs, per_task: layout.batch })
    }

    /// Returns the index of the task that executes `run`, or `None` past the last run.
    #[must_use]
    pub fn task_of(&self, run: u64) -> Option<u64> {
        (run < self.runs).then(|| run / u64::from(self.per_task.max(1)))
    }

    /// Returns the runs of a task. The range is empty past the last task that has any.
    #[must_use]
    pub fn runs_of(&self, task: u64) -> Range<u64> {
        let first_of = |task: u64| task.saturating_mul(self.per_task.max(1).into()).min(self.runs);
        first_of(task)..first_of(task.saturating_add(1))
    }

    /// Decodes the outcome of a task. Returns `None` unless it has as many runs as the task.
    #[must_use]
    pub fn decode(&self, task: u64, outcome: &[u8]) -> Option<Vec<Run>> {
        let Ok(Outcome::Runs(runs)) = Outcome::decode_for_display(outcome, outcome.len()) else {
            return None;
        };
        let expected = self.runs_of(task);
        (runs.len() as u64 == expected.end - expected.start).then_some(runs)
    }
}
