//! Runs the programs of a job that is computed on this machine alone, without a coordinator.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use compute::programs::{NotRun, ProgramRunner};
use job::{
    outcome::Outcome,
    plan::Plan,
    programs::{Bounds, Code, ProgramFiles, ProgramStep, RunInput, RunReport},
    task::Task,
};
use wire::digest::Digest;

use super::{NoSandbox, Sandboxes};

/// The programs of one job, with the outcomes of its finished tasks.
#[derive(Debug)]
pub struct LocalPrograms {
    sandboxes: Sandboxes,
    files: Arc<ProgramFiles>,
    /// Whether some tasks depend on the outcomes of others.
    folds: bool,
    outcomes: Mutex<BTreeMap<u64, Outcome>>,
}

impl LocalPrograms {
    /// Returns `None` if the job has no program.
    ///
    /// # Errors
    /// Returns [`NoSandbox`] if the sandbox binary is missing.
    pub fn of(plan: &Plan) -> Result<Option<Arc<Self>>, NoSandbox> {
        let Some(files) = plan.files().cloned() else { return Ok(None) };
        let folds = plan.prerequisites(plan.tasks().saturating_sub(1)) > 0;
        Ok(Some(Arc::new(Self {
            sandboxes: Sandboxes::next_to_current_exe()?,
            files,
            folds,
            outcomes: Mutex::default(),
        })))
    }

    /// Runs the job's first task twice, to check that the program is usable. Also returns the duration of the
    /// second run, which excludes compilation.
    ///
    /// # Errors
    /// Returns the reason why the program cannot run.
    pub fn trial_run(&self, plan: &Plan) -> Result<([Vec<RunReport>; 2], Duration), String> {
        let Some(Task::Program(task)) = plan.task(0) else {
            return Err("the job brings no program".to_owned());
        };
        let Some(ProgramStep::Runs(numbers)) = task.step() else {
            return Err("the job has no runs".to_owned());
        };
        let inputs =
            || numbers.clone().map(|number| task.run(number, self.files.input(number).unwrap_or_default()));
        let run = || {
            let run = self.run(self.files.program(), task.bounds, inputs().collect(), &|| true);
            run.map_err(|error| error.to_string())
        };
        let (first, began) = (run()?, Instant::now());
        Ok(([first, run()?], began.elapsed()))
    }

    /// Records a task's outcome for later tasks that fold it.
    pub fn record(&self, index: u64, outcome: &Outcome) {
        if self.folds {
            self.outcomes.lock().unwrap_or_else(PoisonError::into_inner).insert(index, outcome.clone());
        }
    }
}

impl ProgramRunner for LocalPrograms {
    fn files(&self, _digest: Digest) -> Result<Arc<ProgramFiles>, NotRun> {
        Ok(Arc::clone(&self.files))
    }

    fn outcome(&self, index: u64) -> Result<Outcome, NotRun> {
        let outcomes = self.outcomes.lock().unwrap_or_else(PoisonError::into_inner);
        let absent = || NotRun::Failed(format!("task {index}, on which this task depends, has no outcome"));
        outcomes.get(&index).cloned().ok_or_else(absent)
    }

    fn run(
        &self,
        code: &Code,
        bounds: Bounds,
        runs: Vec<RunInput>,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<Vec<RunReport>, NotRun> {
        self.sandboxes.run(code, bounds, runs, is_wanted)
    }
}
