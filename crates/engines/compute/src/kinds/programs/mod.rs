//! Computes and audits tasks that run a job's own program. This module prepares the inputs and collects the
//! results; the runner defined in [`crate::programs`] executes the program.
//!
//! An audit runs the job's check program on every output. Runs without output and fold tasks cannot be
//! checked that way, so the audit repeats them.

mod history;
mod launch;

use std::{cell::RefCell, num::NonZeroUsize, ops::Range, sync::Arc};

use arithmetic::control::{Cancelled, Control};
use job::{
    outcome::Outcome,
    pieces::{PieceList, PieceSource},
    programs::{
        InvalidArguments, ProgramFiles, ProgramStep, ProgramTask, Run, RunAbort as Stopped, RunInput,
        RunReport, SANDBOX_RULES,
    },
};
use wire::{digest::Digest, formula::Formula, limits::PROGRAM_INPUT_BYTES_MAX};

use self::launch::{LaunchParts, ProgramRole};
use crate::{
    choices::SandboxChoices,
    kinds::{
        AuditAbort, AuditFault, Challenge, Strength,
        traits::{ComputeKind, EngineError},
    },
    programs::{NotRun, ProgramRunner, attached_runner},
};

/// The memory of the sandbox itself and of a compiled program, in addition to the memory of a run.
const SANDBOX_BYTES: u64 = 128 * 1024 * 1024;
/// What a script needs in addition: the interpreter's machine code, the standard library, and the prepared states.
const PYTHON_BYTES: u64 = 128 * 1024 * 1024;

impl From<InvalidArguments> for NotRun {
    fn from(error: InvalidArguments) -> Self {
        Self::Failed(error.to_string())
    }
}

impl From<NotRun> for EngineError {
    fn from(error: NotRun) -> Self {
        match error {
            NotRun::Cancelled => Cancelled.into(),
            NotRun::Failed(_) | NotRun::Invalid(_) => Self::Impossible(Box::new(error)),
        }
    }
}

impl From<NotRun> for AuditAbort {
    fn from(error: NotRun) -> Self {
        match error {
            NotRun::Cancelled => Cancelled.into(),
            NotRun::Failed(reason) | NotRun::Invalid(reason) => Self::Impossible(reason),
        }
    }
}

impl ComputeKind for ProgramTask {
    fn compute(&self, _formula: Formula, control: &Control) -> Result<Outcome, EngineError> {
        Ok(Outcome::Runs(ProgramExecution::open(self, control)?.run_all()?))
    }

    fn memory_bytes(&self, _formula: Formula, _with_witness: bool, _threads: NonZeroUsize) -> u64 {
        let sandbox = &self.setup.sandbox;
        let scratch_mib = if SandboxChoices::of(sandbox.rules).has_scratch { sandbox.scratch_mib } else { 0 };
        let run = (u64::from(self.bounds.memory_mib) + u64::from(scratch_mib)) * 1024 * 1024;
        let has_script = self.setup.script.is_some() || self.setup.check_script.is_some();
        let python = if has_script { PYTHON_BYTES } else { 0 };
        // The outputs are held twice: in the sandbox and in this process.
        run + 2 * job::task::Task::from(self.clone()).outcome_bytes_max() + SANDBOX_BYTES + python
    }

    fn audit_memory_bytes(&self, _formula: Formula) -> u64 {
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
        if execution.files.check().is_none() {
            return Err(AuditFault::NotAuditable.into());
        }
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
        let mut outputs = Vec::new();
        let mut checks = Vec::new();
        for (number, run) in numbers.clone().zip(&claimed) {
            let Some(input) = execution.input(number)? else {
                let is_right = *run == Run::Stopped(Stopped::ChainInput);
                return if is_right {
                    Ok(sampled(1))
                } else {
                    Err(run_fault(number, "has no input, and cannot have run"))
                };
            };
            if run.result().is_none() {
                if execution.run(Some(number), vec![input])?.first() != Some(run) {
                    return Err(run_fault(number, "gives a different result on this machine"));
                }
                continue;
            }
            if !self.setup.sandbox.allows(run)
                || self.flaw_of(run, self.calls(number, &input.input)).is_some()
            {
                return Err(run_fault(number, "has a result that no run of this job can have"));
            }
            checks.push(self.check(input, run));
            outputs.push(number);
        }
        let reports = execution.reports(ProgramRole::Check, checks)?;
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

/// Executes the runs `numbers` of a task, and returns them with their diagnostics.
///
/// # Errors
/// [`NotRun`] if the program or an input is unavailable.
pub fn run_reports(
    task: &ProgramTask,
    numbers: Range<u64>,
    control: &Control,
) -> Result<Vec<RunReport>, NotRun> {
    let execution = ProgramExecution::open(task, control)?;
    let first = numbers.start;
    let inputs = execution.inputs(numbers)?.ok_or_else(|| NotRun::Failed(Stopped::ChainInput.to_string()))?;
    execution.program_reports(Some(first), inputs)
}

/// A program task with its runner and files.
struct ProgramExecution<'d> {
    task: &'d ProgramTask,
    programs: &'d dyn ProgramRunner,
    files: Arc<ProgramFiles>,
    /// The pieces of the shared files and of this task's inputs.
    pieces: Arc<dyn PieceSource>,
    /// The piece of the inputs that was read last.
    last_piece: RefCell<Option<(Digest, Vec<u8>)>>,
    control: &'d Control,
}

impl<'d> ProgramExecution<'d> {
    fn open(task: &'d ProgramTask, control: &'d Control) -> Result<Self, NotRun> {
        let failed = |reason: &str| NotRun::Failed(reason.to_owned());
        let programs = attached_runner(control).ok_or_else(|| {
            failed("user programs are disabled; start the worker with --programs, next to quorate-sandbox")
        })?;
        if !(1..=SANDBOX_RULES).contains(&task.setup.sandbox.rules) {
            return Err(failed("the program uses the execution rules of another version of quorate"));
        }
        let files = programs.files(task.files)?;
        let mut digests: Vec<Digest> =
            files.long().shared_lists().flat_map(|list| &list.digests).copied().collect();
        if let Some(ProgramStep::Runs(numbers)) = task.step()
            && let Some((list, bytes)) = files.long().input_range(numbers)
        {
            digests.extend(list.overlapping(bytes).map(|(digest, _)| digest));
        }
        let pieces = programs.pieces(&digests, &|| control.check().is_ok())?;
        Ok(Self { task, programs, files, pieces, last_piece: RefCell::default(), control })
    }

    fn run_all(&self) -> Result<Vec<Run>, NotRun> {
        match self.task.step() {
            Some(ProgramStep::Runs(numbers)) => match self.inputs(numbers.clone())? {
                Some(inputs) => self.run(Some(numbers.start), inputs),
                None => Ok(vec![Run::Stopped(Stopped::ChainInput)]),
            },
            Some(ProgramStep::Fold(tasks)) => match self.outputs(tasks)? {
                Some(outputs) => self.run(None, vec![self.task.fold(outputs)?]),
                None => Ok(vec![Run::Stopped(Stopped::FoldInput)]),
            },
            None => Err(NotRun::Failed("the job has no task with this index".to_owned())),
        }
    }

    fn inputs(&self, numbers: Range<u64>) -> Result<Option<Vec<RunInput>>, NotRun> {
        numbers.map(|number| self.input(number)).collect()
    }

    /// Returns `None` if the run is a stage of a chain, and the stage before it has no output.
    fn input(&self, number: u64) -> Result<Option<RunInput>, NotRun> {
        let input = if self.task.layout.is_chain && number > 0 {
            self.outputs(number - 1..number)?
        } else if let Some((list, bytes)) = self.files.long().input_range(number..number + 1) {
            Some(self.read(list, bytes)?)
        } else if number < self.files.inputs() {
            let malformed = || NotRun::Failed(format!("input {} is not base64", number + 1));
            Some(self.files.input(number).ok_or_else(malformed)?)
        } else {
            Some(Vec::new())
        };
        Ok(input.map(|input| self.task.run(number, input, self.files.input_name(number))).transpose()?)
    }

    fn read(&self, list: &PieceList, bytes: Range<u64>) -> Result<Vec<u8>, NotRun> {
        let failed =
            |reason: String| NotRun::Failed(format!("a piece of the inputs cannot be read: {reason}"));
        let mut input = Vec::new();
        for (digest, overlap) in list.overlapping(bytes) {
            let piece = match self.last_piece.take().filter(|(last, _)| *last == digest) {
                Some((_, piece)) => piece,
                None => self.pieces.piece(&digest).map_err(|error| failed(error.to_string()))?,
            };
            input.extend_from_slice(piece.get(overlap).ok_or_else(|| failed("it is too short".to_owned()))?);
            self.last_piece.replace(Some((digest, piece)));
        }
        Ok(input)
    }

    fn reports(&self, role: ProgramRole, runs: Vec<RunInput>) -> Result<Vec<RunReport>, NotRun> {
        let parts = LaunchParts::of(self.task, role, &self.files, &*self.pieces)?;
        self.programs.run(parts.launch(), runs, &|| self.control.check().is_ok())
    }

    /// Runs the job's program, and refuses each result that cannot count. `first` is the number of the first run, or
    /// `None` for a fold.
    fn program_reports(&self, first: Option<u64>, runs: Vec<RunInput>) -> Result<Vec<RunReport>, NotRun> {
        let calls_of = |(position, run): (u64, &RunInput)| self.task.calls(first? + position, &run.input);
        let calls: Vec<_> = (0..).zip(&runs).map(calls_of).collect();
        let mut reports = self.reports(ProgramRole::Main, runs)?;
        for (report, calls) in reports.iter_mut().zip(calls) {
            if let Some(flaw) = self.task.flaw_of(&report.run, calls) {
                report.run = Run::Stopped(flaw);
            }
        }
        Ok(reports)
    }

    fn run(&self, first: Option<u64>, runs: Vec<RunInput>) -> Result<Vec<Run>, NotRun> {
        Ok(self.program_reports(first, runs)?.into_iter().map(|report| report.run).collect())
    }

    /// Returns the digest that the task names for the outcome of task `index`, or `None` if it names no inputs.
    fn digest_of_input(&self, index: u64) -> Result<Option<Digest>, NotRun> {
        if self.task.inputs.is_empty() {
            return Ok(None);
        }
        let mut named = self.task.layout.inputs(self.task.index).zip(&self.task.inputs);
        match named.find(|(input, _)| *input == index) {
            Some((_, Some(digest))) => Ok(Some(*digest)),
            _ => Err(NotRun::Failed(format!(
                "task {index}, on which this task depends, has no accepted outcome"
            ))),
        }
    }

    /// Concatenates the outputs of these tasks. Returns `None` if a run has no output or the result would be
    /// too long.
    fn outputs(&self, tasks: Range<u64>) -> Result<Option<Vec<u8>>, NotRun> {
        let mut outputs = Vec::new();
        for index in tasks {
            let Outcome::Runs(runs) = self.programs.outcome(index, self.digest_of_input(index)?)? else {
                return Ok(None);
            };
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
