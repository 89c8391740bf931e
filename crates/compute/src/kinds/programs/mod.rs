//! Computes and audits tasks that run a job's own program. This module prepares the inputs and collects the
//! results; the runner defined in [`crate::programs`] executes the program.
//!
//! An audit runs the job's check program on every output. Runs without output and fold tasks cannot be
//! checked that way, so the audit repeats them.

use std::{num::NonZeroUsize, ops::Range, sync::Arc};

use job::{
    outcome::Outcome,
    programs::{ProgramFiles, ProgramStep, ProgramTask, Run, RunAbort as Stopped, RunInput, SANDBOX_RULES},
};
use wire::{formula::Formula, limits::PROGRAM_INPUT_BYTES_MAX};

use super::{AuditAbort, AuditFault, Challenge, ComputeKind, EngineError, Strength};
use crate::{
    control::{Cancelled, Control},
    programs::{NotRun, ProgramRunner},
};

/// The memory of the sandbox itself and of a compiled program, in addition to the memory of a run.
const SANDBOX_BYTES: u64 = 128 * 1024 * 1024;

impl From<NotRun> for EngineError {
    fn from(error: NotRun) -> Self {
        match error {
            NotRun::Cancelled => Cancelled.into(),
            NotRun::Failed(reason) => Self::Impossible(reason.into()),
        }
    }
}

impl From<NotRun> for AuditAbort {
    fn from(error: NotRun) -> Self {
        match error {
            NotRun::Cancelled => Cancelled.into(),
            NotRun::Failed(reason) => Self::Impossible(reason),
        }
    }
}

impl ComputeKind for ProgramTask {
    fn compute(&self, _formula: Formula, control: &Control) -> Result<Outcome, EngineError> {
        Ok(Outcome::Runs(ProgramExecution::open(self, control)?.run_all()?))
    }

    fn memory_bytes(&self, _formula: Formula, _with_witness: bool, _threads: NonZeroUsize) -> u64 {
        let run = u64::from(self.bounds.memory_mib) * 1024 * 1024;
        // The outputs are held twice: in the sandbox and in this process.
        run + 2 * job::task::Task::from(self.clone()).outcome_bytes_max() + SANDBOX_BYTES
    }

    fn audit_memory_bytes(&self) -> u64 {
        self.memory_bytes(Formula::Direct, false, NonZeroUsize::MIN)
    }

    fn is_auditable(&self, _formula: Formula) -> bool {
        self.is_checked
    }

    fn audit(&self, challenge: &Challenge<'_>) -> Result<Strength, AuditAbort> {
        let Outcome::Runs(claimed) = challenge.outcome()? else {
            return Err(AuditFault::wrong_kind().into());
        };
        let execution = ProgramExecution::open(self, challenge.control)?;
        let Some(check) = execution.files.check() else { return Err(AuditFault::NotAuditable.into()) };
        let Some(ProgramStep::Runs(numbers)) = self.step() else {
            return if execution.run_all()? == claimed {
                Ok(sampled(1))
            } else {
                Err(run_fault(0, "gives a different result on this machine"))
            };
        };
        if numbers.end - numbers.start != claimed.len() as u64 {
            return Err(run_fault(numbers.start, "starts a task whose outcome has the wrong number of runs"));
        }
        let (mut outputs, mut checks) = (Vec::new(), Vec::new());
        for (number, run) in numbers.clone().zip(&claimed) {
            let input = execution.input(number)?;
            match run.result() {
                Some(output) => {
                    checks.push(self.check(input, output));
                    outputs.push(number);
                }
                None if execution.run(vec![input])?.first() == Some(run) => {}
                None => return Err(run_fault(number, "gives a different result on this machine")),
            }
        }
        let reports = execution.programs.run(check, self.bounds, checks, &execution.is_wanted())?;
        let failed = outputs.iter().zip(&reports).find(|(_, report)| report.run.result().is_none());
        match failed {
            Some((number, _)) => Err(run_fault(*number, "does not pass the job's check")),
            None => Ok(sampled(claimed.len() as u64)),
        }
    }
}

fn run_fault(number: u64, reason: &'static str) -> AuditAbort {
    AuditFault::Run { number: number + 1, reason }.into()
}

fn sampled(members: u64) -> Strength {
    Strength::Sampled { checked: members, members: members.into() }
}

/// A program task with its runner and files.
struct ProgramExecution<'d> {
    task: &'d ProgramTask,
    programs: &'d dyn ProgramRunner,
    files: Arc<ProgramFiles>,
    control: &'d Control,
}

impl<'d> ProgramExecution<'d> {
    fn open(task: &'d ProgramTask, control: &'d Control) -> Result<Self, NotRun> {
        let failed = |reason: &str| NotRun::Failed(reason.to_owned());
        let programs = control.programs().ok_or_else(|| {
            failed("user programs are disabled; start the worker with --programs, next to quorate-sandbox")
        })?;
        if task.rules != SANDBOX_RULES {
            return Err(failed("the program uses the execution rules of another version of quorate"));
        }
        Ok(Self { task, programs, files: programs.files(task.files)?, control })
    }

    fn is_wanted(&self) -> impl Fn() -> bool + use<'d> {
        let control = self.control;
        move || control.check().is_ok()
    }

    fn run_all(&self) -> Result<Vec<Run>, NotRun> {
        match self.task.step() {
            Some(ProgramStep::Runs(numbers)) => {
                self.run(numbers.map(|number| self.input(number)).collect::<Result<_, _>>()?)
            }
            Some(ProgramStep::Fold(tasks)) => match self.outputs(tasks)? {
                Some(outputs) => self.run(vec![self.task.fold(outputs)]),
                None => Ok(vec![Run::Stopped(Stopped::FoldInput)]),
            },
            None => Err(NotRun::Failed("the job has no task with this index".to_owned())),
        }
    }

    fn input(&self, number: u64) -> Result<RunInput, NotRun> {
        let input = if number < self.files.inputs() { self.files.input(number) } else { Some(Vec::new()) };
        let input = input.ok_or_else(|| NotRun::Failed(format!("input {} is not base64", number + 1)))?;
        Ok(self.task.run(number, input))
    }

    fn run(&self, runs: Vec<RunInput>) -> Result<Vec<Run>, NotRun> {
        let report = self.programs.run(self.files.program(), self.task.bounds, runs, &self.is_wanted())?;
        Ok(report.into_iter().map(|report| report.run).collect())
    }

    /// Concatenates the outputs of these tasks. Returns `None` if a run has no output or the result would be
    /// too long.
    fn outputs(&self, tasks: Range<u64>) -> Result<Option<Vec<u8>>, NotRun> {
        let mut outputs = Vec::new();
        for index in tasks {
            let Outcome::Runs(runs) = self.programs.outcome(index)? else { return Ok(None) };
            for run in &runs {
                match run.result() {
                    Some(output) if outputs.len() + output.len() <= PROGRAM_INPUT_BYTES_MAX => {
                        outputs.extend_from_slice(output);
                    }
                    _ => return Ok(None),
                }
            }
        }
        Ok(Some(outputs))
    }
}
