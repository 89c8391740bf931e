//! Defines the interface through which tasks run user programs and fetch their inputs.

use std::{fmt::Debug, sync::Arc};

use arithmetic::control::Control;
use job::{
    outcome::Outcome,
    pieces::PieceSource,
    programs::{Bounds, Code, DataFile, ProgramFiles, RunInput, RunReport, RunSetup},
};
use wire::digest::Digest;

/// A program with everything that its runs share.
#[derive(Debug, Clone, Copy)]
pub struct ProgramLaunch<'l> {
    pub code: &'l Code,
    pub bounds: Bounds,
    pub setup: &'l RunSetup,
    pub data: &'l [DataFile],
    /// The calls of the program's `prepare` that precede the runs. Each starts in the state that the one before left.
    pub preparations: &'l [Preparation],
}

/// One call of a program's `prepare`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Preparation {
    /// Identifies the state after this call. It covers the rules, the code, the environment, the preparations up to
    /// this one and the data that they see, but no limit.
    pub key: Digest,
    pub arguments: Vec<String>,
    /// The standard input.
    pub input: Vec<u8>,
    /// How many of the launch's data files this call sees, from the first on.
    pub data_files: usize,
}

/// Runs programs for the tasks of one job.
pub trait ProgramRunner: Debug + Send + Sync {
    /// Returns the job's files, identified by `digest`.
    ///
    /// # Errors
    /// [`NotRun`] if the files are unavailable.
    fn files(&self, digest: Digest) -> Result<Arc<ProgramFiles>, NotRun>;

    /// Returns pieces of the job's long files, which stay in place while the result is held. Stops fetching
    /// once `is_wanted` returns false.
    ///
    /// # Errors
    /// [`NotRun`] if a piece is unavailable.
    fn pieces(
        &self,
        digests: &[Digest],
        is_wanted: &(dyn Fn() -> bool + Sync),
    ) -> Result<Arc<dyn PieceSource>, NotRun>;

    /// Returns the accepted outcome of another task of the same job. `digest` is `None` if the task that reads it
    /// does not name its inputs.
    ///
    /// # Errors
    /// [`NotRun`] if that task has no accepted outcome.
    fn outcome(&self, index: u64, digest: Option<Digest>) -> Result<Outcome, NotRun>;

    /// Runs the program on each input in order, while `is_wanted` returns true.
    ///
    /// # Errors
    /// [`NotRun`] if the code is not a valid program, this machine cannot run it, or the task is cancelled.
    fn run(
        &self,
        launch: ProgramLaunch<'_>,
        runs: Vec<RunInput>,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<Vec<RunReport>, NotRun>;
}

/// Lets the task of `control` run programs. Only the first call has an effect.
pub fn attach_runner(control: &Control, runner: Arc<dyn ProgramRunner>) {
    control.set_extension(runner);
}

pub(crate) fn attached_runner(control: &Control) -> Option<&dyn ProgramRunner> {
    control.extension::<Arc<dyn ProgramRunner>>().map(Arc::as_ref)
}

/// Why a program did not run.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotRun {
    #[error("it was cancelled")]
    Cancelled,
    /// The program did not run on this machine, for the given reason. That says nothing about another's result.
    #[error("{0}")]
    Failed(String),
    /// The program can run on no machine, for the given reason.
    #[error("{0}")]
    Invalid(String),
}
