//! Recomputes tasks on this machine to compare them with the accepted outcomes. The coordinator has no
//! compute code, so this module calls the worker's.

use std::{sync::Arc, time::Duration};

use job::{outcome::Outcome, plan::Plan, programs::RunReport, task::Task};
use program::{job_file::CheckedJob, local_pieces::LocalPieces};
pub use worker::estimate;
use worker::programs::LocalPrograms;

/// The run reports of two executions of a task, and the duration of the second execution.
pub type TrialRuns = ([Vec<RunReport>; 2], Duration);

/// Recomputes the tasks of one job.
pub struct Recheck {
    programs: Option<Arc<LocalPrograms>>,
    pieces: Arc<LocalPieces>,
}

impl Recheck {
    /// Prepares to recompute the tasks of `plan`, which read `pieces`.
    ///
    /// # Errors
    /// Returns the reason why this machine cannot compute the job.
    pub fn of(plan: &Plan, pieces: Arc<LocalPieces>) -> Result<Self, String> {
        Ok(Self { programs: LocalPrograms::of(plan, &pieces).map_err(|error| error.to_string())?, pieces })
    }

    /// Computes a task and returns the canonical bytes of its outcome. Blocks and uses all CPUs. The caller
    /// must first compute any earlier tasks that this one depends on.
    ///
    /// # Errors
    /// Returns the reason why this machine cannot compute the task.
    pub fn compute(&self, index: u64, task: &Task) -> Result<Vec<u8>, String> {
        let bytes = worker::alone::outcome_of(task, self.programs.as_ref(), &self.pieces)
            .map_err(|error| error.to_string())?;
        if let Some(programs) = &self.programs
            && let Ok(outcome) = Outcome::from_bytes(&bytes, bytes.len())
        {
            programs.record(index, &outcome);
        }
        Ok(bytes)
    }
}

/// Runs the first task of a job's program twice. Returns `None` if the job has no program.
///
/// # Errors
/// Returns the reason why the program cannot be used.
pub fn trial_run(job: &CheckedJob) -> Result<Option<TrialRuns>, String> {
    let programs = LocalPrograms::of(&job.plan, &job.pieces).map_err(|error| error.to_string())?;
    programs.map(|programs| programs.trial_run()).transpose()
}

/// Executes one run of a job's program. Runs count from 1.
///
/// # Errors
/// Returns the reason why there is no such run, or why it cannot start.
pub fn single_run(job: &CheckedJob, number: u64) -> Result<RunReport, String> {
    let programs = LocalPrograms::of(&job.plan, &job.pieces).map_err(|error| error.to_string())?;
    programs.ok_or("--run is for a job with a program")?.single_run(number)
}

/// Computes the integer part and the first `decimals` decimals of a task's value. Returns `None` if the task
/// does not ask for decimals or cannot be computed here.
pub fn first_decimals(task: &Task, decimals: u64) -> Option<String> {
    let bytes = worker::alone::outcome_of(&task.prefix(decimals)?, None, &Arc::default()).ok()?;
    Outcome::digits_in(&bytes).map(str::to_owned)
}
