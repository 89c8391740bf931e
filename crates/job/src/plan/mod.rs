//! From a job to its tasks, and from their outcomes back to the job's result.
//!
//! The plan is deterministic: the same job file (and expression file) gives the same tasks with the same ids on every
//! machine. It is lazy: it holds the text and where each batch begins in it, and makes a task when one is asked for.

mod result;

use std::sync::Arc;

use crate::{
    answers::Version,
    file::JobFileErrors,
    kinds::{Assembly, Tasks},
    outcome::Outcome,
    programs::{Files, RefusedRun},
    spec::JobSpec,
    task::Task,
};

pub use crate::value::AnswerCounts;
pub use result::ResultAssembler;

/// The tasks of one job, numbered from 0. Cheap to clone: the text is shared.
#[derive(Debug, Clone)]
pub struct Plan {
    tasks: Arc<dyn Tasks>,
    value_is_outcome: bool,
    answers: Version,
}

impl Plan {
    /// Plans a job that is submitted today. `expression_file` is the text of the file that the job names, if it names one; otherwise it is
    /// ignored.
    ///
    /// # Errors
    /// [`JobFileErrors`] with everything that is wrong in the expression file, by line, or when the file is missing,
    /// too large or makes too many tasks. A job from [`JobSpec::parse`] without a file always has a plan.
    pub fn new(spec: &JobSpec, expression_file: Option<Arc<str>>) -> Result<Self, JobFileErrors> {
        Self::of_version(spec, expression_file, spec.work.kind().answers())
    }

    /// Plans a job whose tasks are answered by this version, as when it was submitted.
    ///
    /// # Errors
    /// As [`Plan::new`].
    pub fn of_version(
        spec: &JobSpec,
        expression_file: Option<Arc<str>>,
        answers: Version,
    ) -> Result<Self, JobFileErrors> {
        let tasks = spec.work.kind().plan(expression_file, answers)?;
        Ok(Self { tasks, value_is_outcome: spec.value_is_outcome(), answers })
    }

    /// By which version its tasks are answered.
    #[must_use]
    pub fn answers(&self) -> Version {
        self.answers
    }

    /// How many tasks there are; at least one.
    #[must_use]
    pub fn tasks(&self) -> u64 {
        self.tasks.count()
    }

    /// How many expressions the job has; none where it asks for digits.
    #[must_use]
    pub fn expressions(&self) -> Option<u64> {
        self.tasks.expressions()
    }

    /// As [`JobSpec::value_is_outcome`].
    #[must_use]
    pub fn value_is_outcome(&self) -> bool {
        self.value_is_outcome
    }

    /// The task with this number; none beyond the last.
    #[must_use]
    pub fn task(&self, index: u64) -> Option<Task> {
        self.tasks.task(index)
    }

    /// The canonical bytes of the task with this number; none beyond the last.
    #[must_use]
    pub fn task_bytes(&self, index: u64) -> Option<Vec<u8>> {
        self.tasks.task_bytes(index)
    }

    /// The most bytes that a correct outcome of the task with this number can have; none beyond the last.
    #[must_use]
    pub fn outcome_bytes_max(&self, index: u64) -> u64 {
        self.tasks.outcome_bytes_max(index)
    }

    /// So many tasks, from the first on, are decided before this one begins: it rests on them.
    #[must_use]
    pub fn after(&self, index: u64) -> u64 {
        self.tasks.after(index)
    }

    /// The program that its tasks run, and the inputs of that, where the job brings them.
    #[must_use]
    pub fn files(&self) -> Option<&Arc<Files>> {
        self.tasks.files()
    }

    /// The runs of a program that failed in the outcome of task `index`.
    #[must_use]
    pub fn refused_runs(&self, index: u64, outcome: &Outcome) -> Vec<RefusedRun> {
        self.tasks.refused_runs(index, outcome)
    }

    /// Whether a GPU kernel computes some of the tasks.
    #[must_use]
    pub fn has_kernel(&self) -> bool {
        self.tasks.has_kernel()
    }

    /// What the task with this number is, for people; empty beyond the last.
    #[must_use]
    pub fn summary(&self, index: u64) -> String {
        self.tasks.summary(index).unwrap_or_default()
    }

    /// Where `other` parts from `accepted` on the task with this number: "decimal 317", "expression 4: `…`" with the
    /// number that the expression has in the whole job, "n = 341 of `…`". None where they are equal, or where there
    /// is no such task.
    #[must_use]
    pub fn describe_difference(&self, index: u64, accepted: &Outcome, other: &Outcome) -> Option<String> {
        if accepted == other || index >= self.tasks() {
            return None;
        }
        let place = self.tasks.difference(index, accepted, other);
        Some(place.unwrap_or_else(|| other.kind().misplaced().to_owned()))
    }

    /// Where two answers to the task with this number part, neither of them accepted, and what each says there: "decimal 3:
    /// 1.414… and 1.415…". None where they are equal, or where there is no such task.
    #[must_use]
    pub fn describe_parting(&self, index: u64, answers: [&Outcome; 2]) -> Option<String> {
        let [one, other] = answers;
        let place = self.describe_difference(index, one, other)?;
        Some(match self.tasks.excerpts(one, other) {
            Some([one, other]) => format!("{place}: {one} and {other}"),
            None => place,
        })
    }

    pub(crate) fn assembly(&self) -> Box<dyn Assembly + Send + '_> {
        self.tasks.assembly()
    }
}
