//! Defines the interface through which tasks run user programs and fetch their inputs.

use std::{fmt::Debug, sync::Arc};

use job::{
    outcome::Outcome,
    programs::{Bounds, Code, ProgramFiles, RunInput, RunReport},
};
use wire::digest::Digest;

/// Runs programs for the tasks of one job.
pub trait ProgramRunner: Debug + Send + Sync {
    /// Returns the job's files, identified by `digest`.
    ///
    /// # Errors
    /// [`NotRun`] if the files are unavailable.
    fn files(&self, digest: Digest) -> Result<Arc<ProgramFiles>, NotRun>;

    /// Returns the accepted outcome of another task of the same job.
    ///
    /// # Errors
    /// [`NotRun`] if that task has no accepted outcome.
    fn outcome(&self, index: u64) -> Result<Outcome, NotRun>;

    /// Runs the program on each input in order, while `is_wanted` returns true.
    ///
    /// # Errors
    /// [`NotRun`] if the code is not a valid program, this machine cannot run it, or the task is cancelled.
    fn run(
        &self,
        code: &Code,
        bounds: Bounds,
        runs: Vec<RunInput>,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<Vec<RunReport>, NotRun>;
}

/// Why a program did not run.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotRun {
    #[error("it was cancelled")]
    Cancelled,
    /// The program cannot run on this machine, for the given reason.
    #[error("{0}")]
    Failed(String),
}
