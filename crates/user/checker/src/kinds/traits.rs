//! Defines what a kind of job can add to `coordinator check` and `coordinator verify`. Every method is optional.

use std::{
    borrow::Cow,
    fmt,
    fs::File,
    io,
    num::NonZeroUsize,
    ops::{Range, RangeInclusive},
    path::Path,
    time::Duration,
};

use client::exit::CommandError;
use job::{plan::Plan, policy::Policy, task::Task};
use serde::Serialize;
use serde_json::Value;
use user_files::{job_file::CheckedJob, local_pieces::LocalPieces};
use wire::digest::Digest;

use crate::comparison::Compared;

/// How large a job gets if no search ends early.
#[derive(Debug, Clone, Copy)]
pub(crate) struct JobSize {
    /// The total number of tasks, including those that later stages add while the job runs.
    pub(crate) tasks: u64,
    pub(crate) certificate_bytes: u64,
}

/// Implemented by the work of a job. `plan` is always the plan of that work.
pub(crate) trait LocalChecks {
    /// Returns whether [`LocalChecks::refusal`] has anything to compute.
    fn may_be_refused(&self) -> bool {
        false
    }

    /// Says why no worker can compute the job. A submission waits for it, so it takes some seconds at most.
    fn refusal(&self) -> Option<String> {
        None
    }

    /// Tries the job out on this machine. Without a trial, its tasks are sampled for their time.
    fn trial(&self, _job: &CheckedJob) -> Result<Option<Box<dyn Trial>>, CommandError> {
        Ok(None)
    }

    /// Says how the workers will compute the job. It computes nothing.
    fn forecast(&self, _plan: &Plan) -> Option<JobForecast> {
        None
    }

    /// Says how large the job gets. `requested` has one task of each scan that the workers are known to request.
    fn size(&self, _plan: &Plan, _policy: &Policy, _requested: &[Task]) -> Option<JobSize> {
        None
    }

    /// Returns what the job's files show to be amiss. It must be quick, because a submission waits for it.
    fn warnings(&self, _plan: &Plan) -> Vec<JobWarning> {
        Vec::new()
    }

    /// Returns the warnings for which this machine must compute a little. Only `coordinator check` waits for them.
    fn computed_warnings(&self, _plan: &Plan) -> Vec<JobWarning> {
        Vec::new()
    }

    /// Returns the statements that the reference evaluator can answer, if the job's value has a line for each.
    fn statements<'p>(&self, _plan: &'p Plan) -> Option<Statements<'p>> {
        None
    }

    /// Returns whether a job can ask for only the beginning of its file. Only then is it asked for a
    /// [`LocalChecks::memory_shortage`].
    fn can_be_shortened(&self) -> bool {
        false
    }

    /// Returns `None` if the job may fit the largest worker.
    fn memory_shortage(&self, _job: &CheckedJob, _room: &WorkerRoom) -> Option<MemoryShortage> {
        None
    }

    /// Names the content of the files that a certificate holds only by digests, such as "digits". Returns `None` if
    /// the job has no such file.
    fn data_noun(&self, _plan: &Plan) -> Option<&'static str> {
        None
    }

    /// The paths of those files, as the job file names them.
    fn data_paths(&self, _plan: &Plan) -> Vec<&str> {
        Vec::new()
    }

    /// Returns whether `path` is one of those files, and adds its pieces to `pieces`. It must compare digests:
    /// the user is told that the certificate is about this file.
    fn check_data(
        &self,
        _path: &Path,
        _plan: &Plan,
        _pieces: &mut LocalPieces,
    ) -> Result<bool, CommandError> {
        Ok(false)
    }

    /// Adds the pieces that this machine has without `--data`, such as those of Python's runtime, for a recheck.
    ///
    /// # Errors
    /// If the recheck needs them, and this machine lacks them or has others.
    fn add_installed(&self, _plan: &Plan, _pieces: &mut LocalPieces) -> Result<(), CommandError> {
        Ok(())
    }

    /// Returns sentences on those files for the list of what is proven. `given` has the pieces of the checked ones.
    fn describe_data(&self, _plan: &Plan, _given: &LocalPieces) -> Vec<String> {
        Vec::new()
    }

    /// Returns the files that a certificate holds, by their paths from the job file, or `None` if the kind has no program.
    fn packed_files<'p>(&'p self, _plan: &'p Plan) -> Option<PackedFiles<'p>> {
        None
    }

    /// Returns the inputs of each task, if tasks can read the outcomes of earlier ones.
    fn inputs(&self, _plan: &Plan) -> Option<TaskInputs> {
        None
    }

    /// Names the part of a job with an assessment that a task belongs to.
    fn part_of(&self, plan: &Plan, index: u64) -> JobPart {
        JobPart { name: plan.summary(index), formula: None }
    }

    /// Compares a file with a value that the certificate does not hold, after their digests have turned out to
    /// differ. Returns `None` if it can say no more than that.
    fn compare_loosely(&self, _file: &mut File, _accepted: Digest) -> io::Result<Option<Compared>> {
        Ok(None)
    }
}

/// How the workers will compute a job.
pub(crate) struct JobForecast {
    /// Whole lines.
    pub(crate) text: String,
    /// The field of the check's JSON object that holds `json`.
    pub(crate) json_key: &'static str,
    pub(crate) json: Value,
}

/// Something that leaves a job valid, but may give it a value that its user does not expect.
#[derive(Debug, Clone, Serialize)]
pub struct JobWarning {
    /// Names the cause for scripts.
    pub kind: &'static str,
    /// A sentence with the remedy.
    pub message: String,
}

impl JobWarning {
    /// The kind of a warning that only says that this machine could not look for others.
    pub const NOT_INSPECTED: &'static str = "not_inspected";

    pub(crate) fn lines(warnings: &[Self]) -> String {
        warnings.iter().map(|warning| warning.to_string() + "\n").collect()
    }
}

impl fmt::Display for JobWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "warning: {}", self.message)
    }
}

/// The memory that the workers of a cluster have for tasks.
pub(crate) struct WorkerRoom {
    pub(crate) largest_bytes: u64,
    /// A quorum of the workers has at least this much each.
    pub(crate) quorum_bytes: u64,
    /// The number of threads that a worker may have. A task needs more memory on more threads.
    pub(crate) threads: RangeInclusive<NonZeroUsize>,
}

/// Says that a job fits no worker.
pub(crate) struct MemoryShortage {
    /// Names the memory that the job needs, and what fits in its place.
    pub(crate) sentence: String,
    /// Whether earlier releases accept the job.
    pub(crate) is_within_earlier_limit: bool,
}

/// Each statement of a job, with the definitions that it uses.
pub(crate) type Statements<'p> = Box<dyn Iterator<Item = Cow<'p, str>> + 'p>;

/// The relative path and the bytes of each file.
pub(crate) type PackedFiles<'p> = Box<dyn Iterator<Item = (String, Vec<u8>)> + 'p>;

/// Maps the index of a task to the tasks whose outcomes it reads.
pub(crate) type TaskInputs = Box<dyn Fn(u64) -> Range<u64>>;

/// Consecutive tasks that an explanation names together.
pub(crate) struct JobPart {
    pub(crate) name: String,
    /// The formula, if the tasks fix it. Their ballots then name none.
    pub(crate) formula: Option<&'static str>,
}

/// The result of computing a job's first task on one thread of this machine.
pub(crate) trait Trial: Send {
    /// The time of that task.
    fn elapsed(&self) -> Duration;

    /// Returns whether the job is likely to give a value.
    fn is_sound(&self) -> bool;

    /// Returns what the trial has shown to be amiss, although it may be sound.
    fn warnings(&self) -> Vec<JobWarning>;

    /// Returns whole lines for the output of `coordinator check`.
    fn to_text(&self) -> String;

    /// Sets fields of the object that `coordinator check --json` prints.
    fn add_to_json(&self, object: &mut Value);
}
