//! Runs the programs of a job that is computed on this machine alone, without a coordinator.

use std::{
    collections::BTreeMap,
    ops::Range,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use arithmetic::control::Control;
use compute::{
    engine,
    programs::{NotRun, ProgramLaunch, ProgramRunner, attach_runner},
};
use job::{
    outcome::Outcome,
    pieces::PieceSource,
    plan::Plan,
    programs::{ProgramFiles, ProgramStep, ProgramTask, ProgramTasks, RunInput, RunReport},
};
use user_files::local_pieces::LocalPieces;
use wire::digest::Digest;

use super::{NoSandbox, Sandboxes};

/// The programs of one job, with the outcomes of its finished tasks.
#[derive(Debug)]
pub struct LocalPrograms {
    sandboxes: Sandboxes,
    files: Arc<ProgramFiles>,
    pieces: Arc<dyn PieceSource>,
    /// The first task.
    first: ProgramTask,
    outcomes: Mutex<BTreeMap<u64, Outcome>>,
}

/// Why a run on this machine gave no report.
#[derive(Debug, thiserror::Error)]
pub enum LocalRunError {
    #[error(transparent)]
    NotRun(#[from] NotRun),
    #[error("the job has no runs")]
    NoRuns,
    #[error("the job has no run {number}; its runs are 1 to {runs}")]
    NoSuchRun { number: u64, runs: u64 },
    #[error("the chain stops at run {number}: {reason}")]
    ChainStops { number: u64, reason: String },
    #[error("the sandbox returned no run")]
    NoReport,
}

/// The reports of two executions of a job's first task.
#[derive(Debug)]
pub struct RepeatedTask {
    pub first: Vec<RunReport>,
    pub second: Vec<RunReport>,
    /// The duration of the second, which excludes compilation.
    pub elapsed: Duration,
}

impl LocalPrograms {
    /// Returns `None` if the job has no program.
    ///
    /// # Errors
    /// Returns [`NoSandbox`] if the sandbox binary is missing.
    pub fn of(plan: &Plan, pieces: &Arc<LocalPieces>) -> Result<Option<Arc<Self>>, NoSandbox> {
        if !plan.runs_programs() {
            return Ok(None);
        }
        Ok(Self::in_sandboxes(plan, Arc::<LocalPieces>::clone(pieces), Sandboxes::next_to_current_exe()?))
    }

    /// Returns `None` if the job has no program.
    pub fn in_sandboxes(
        plan: &Plan,
        pieces: Arc<dyn PieceSource>,
        sandboxes: Sandboxes,
    ) -> Option<Arc<Self>> {
        let tasks = plan.task_list::<ProgramTasks>()?;
        let files = Arc::clone(tasks.files());
        let first = tasks.first().clone();
        Some(Arc::new(Self { sandboxes, files, pieces, first, outcomes: Mutex::default() }))
    }

    fn reports(self: &Arc<Self>, numbers: Range<u64>) -> Result<Vec<RunReport>, LocalRunError> {
        let control = Control::default();
        attach_runner(&control, Arc::<Self>::clone(self));
        let task =
            ProgramTask { index: numbers.start / u64::from(self.first.layout.batch), ..self.first.clone() };
        Ok(engine::run_reports(&task, numbers, &control)?)
    }

    /// Runs the job's first task twice, to check that the program is usable.
    ///
    /// # Errors
    /// Returns the reason why the program cannot run.
    pub fn trial_run(self: &Arc<Self>) -> Result<RepeatedTask, LocalRunError> {
        let Some(ProgramStep::Runs(numbers)) = self.first.step() else {
            return Err(LocalRunError::NoRuns);
        };
        let first = self.reports(numbers.clone())?;
        let began = Instant::now();
        let second = self.reports(numbers)?;
        Ok(RepeatedTask { first, second, elapsed: began.elapsed() })
    }

    /// Executes run `number`, counted from 1. In a chain, the stages before it run first.
    ///
    /// # Errors
    /// Returns the reason why the run does not exist or cannot start.
    pub fn single_run(self: &Arc<Self>, number: u64) -> Result<RunReport, LocalRunError> {
        let layout = self.first.layout;
        if !(1..=layout.runs).contains(&number) {
            return Err(LocalRunError::NoSuchRun { number, runs: layout.runs });
        }
        for stage in (0..number - 1).take_while(|_| layout.is_chain) {
            let runs: Vec<_> = self.reports(stage..stage + 1)?.into_iter().map(|report| report.run).collect();
            if let Some(reason) = runs.first().and_then(job::programs::Run::refusal) {
                return Err(LocalRunError::ChainStops { number: stage + 1, reason });
            }
            self.record(stage, &runs.into());
        }
        self.reports(number - 1..number)?.pop().ok_or(LocalRunError::NoReport)
    }

    /// Records a task's outcome for later tasks that read it.
    pub fn record(&self, index: u64, outcome: &Outcome) {
        let mut outcomes = self.outcomes.lock().unwrap_or_else(PoisonError::into_inner);
        if self.first.layout.is_chain {
            outcomes.clear();
        }
        if self.first.layout.is_chain || self.first.layout.folds {
            outcomes.insert(index, outcome.clone());
        }
    }

    /// Keeps an outcome that a task will read. Unlike [`LocalPrograms::record`], it forgets no other.
    pub fn supply(&self, index: u64, outcome: &Outcome) {
        self.outcomes.lock().unwrap_or_else(PoisonError::into_inner).insert(index, outcome.clone());
    }
}

impl ProgramRunner for LocalPrograms {
    fn files(&self, _digest: Digest) -> Result<Arc<ProgramFiles>, NotRun> {
        Ok(Arc::clone(&self.files))
    }

    fn pieces(&self, _: &[Digest], _: &(dyn Fn() -> bool + Sync)) -> Result<Arc<dyn PieceSource>, NotRun> {
        Ok(Arc::clone(&self.pieces))
    }

    fn outcome(&self, index: u64, _digest: Option<Digest>) -> Result<Outcome, NotRun> {
        let outcomes = self.outcomes.lock().unwrap_or_else(PoisonError::into_inner);
        let absent = || NotRun::Failed(format!("task {index}, on which this task depends, has no outcome"));
        outcomes.get(&index).cloned().ok_or_else(absent)
    }

    fn run(
        &self,
        launch: ProgramLaunch<'_>,
        runs: Vec<RunInput>,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<Vec<RunReport>, NotRun> {
        self.sandboxes.launch(launch, runs, is_wanted)
    }
}
