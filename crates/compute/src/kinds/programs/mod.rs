//! Computes and audits tasks that run a job's own program. This module prepares the inputs and collects the
//! results; the runner defined in [`crate::programs`] executes the program.
//!
//! An audit runs the job's check program on every output. Runs without output and fold tasks cannot be
//! checked that way, so the audit repeats them.

use std::{cell::RefCell, num::NonZeroUsize, ops::Range, sync::Arc};

use job::{
    outcome::Outcome,
    pieces::{PieceList, PieceSource},
    programs::{
        Code, DataFile, FileExtent, ProgramFiles, ProgramStep, ProgramTask, Run, RunAbort as Stopped,
        RunInput, RunReport, SANDBOX_RULES,
    },
};
use wire::{
    codec,
    digest::{Digest, Domain},
    formula::Formula,
    limits::PROGRAM_INPUT_BYTES_MAX,
};

use crate::{
    control::{Cancelled, Control},
    kinds::{
        AuditAbort, AuditFault, Challenge, Strength,
        traits::{ComputeKind, EngineError},
    },
    programs::{NotRun, ProgramLaunch, ProgramRunner},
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
            match run.result() {
                Some(output) => {
                    checks.push(self.check(input, output));
                    outputs.push(number);
                }
                None if execution.run(vec![input])?.first() == Some(run) => {}
                None => return Err(run_fault(number, "gives a different result on this machine")),
            }
        }
        let reports = execution.reports(check, checks)?;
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
    let inputs = execution.inputs(numbers)?.ok_or_else(|| NotRun::Failed(Stopped::ChainInput.to_string()))?;
    execution.reports(execution.files.program(), inputs)
}

/// A program task with its runner and files.
struct ProgramExecution<'d> {
    task: &'d ProgramTask,
    programs: &'d dyn ProgramRunner,
    files: Arc<ProgramFiles>,
    /// The pieces of the data files and of this task's inputs.
    pieces: Arc<dyn PieceSource>,
    data: Vec<DataFile>,
    /// The piece of the inputs that was read last.
    last_piece: RefCell<Option<(Digest, Vec<u8>)>>,
    control: &'d Control,
}

impl<'d> ProgramExecution<'d> {
    fn open(task: &'d ProgramTask, control: &'d Control) -> Result<Self, NotRun> {
        let failed = |reason: &str| NotRun::Failed(reason.to_owned());
        let programs = control.programs().ok_or_else(|| {
            failed("user programs are disabled; start the worker with --programs, next to quorate-sandbox")
        })?;
        if !(1..=SANDBOX_RULES).contains(&task.rules) {
            return Err(failed("the program uses the execution rules of another version of quorate"));
        }
        let files = programs.files(task.files)?;
        let mut digests: Vec<Digest> =
            files.long().data.iter().flat_map(|(_, list)| &list.digests).copied().collect();
        if let Some(ProgramStep::Runs(numbers)) = task.step()
            && let Some((list, bytes)) = files.long().input_range(numbers)
        {
            digests.extend(list.overlapping(bytes).map(|(digest, _)| digest));
        }
        let pieces = programs.pieces(&digests, &|| control.check().is_ok())?;
        let locate = |(name, list): &(String, PieceList)| {
            let extent = |(digest, bytes): (Digest, Range<usize>)| {
                pieces.location(&digest).map(|(path, offset)| FileExtent {
                    path,
                    offset,
                    length_bytes: bytes.len(),
                })
            };
            let extents = list.overlapping(0..list.length_bytes).map(extent).collect::<Option<_>>()?;
            Some(DataFile { name: name.clone(), extents })
        };
        let data = files.long().data.iter().map(locate).collect::<Option<_>>();
        let data = data.ok_or_else(|| failed("a data file of the job is not on this machine"))?;
        Ok(Self { task, programs, files, pieces, data, last_piece: RefCell::default(), control })
    }

    fn run_all(&self) -> Result<Vec<Run>, NotRun> {
        match self.task.step() {
            Some(ProgramStep::Runs(numbers)) => match self.inputs(numbers)? {
                Some(inputs) => self.run(inputs),
                None => Ok(vec![Run::Stopped(Stopped::ChainInput)]),
            },
            Some(ProgramStep::Fold(tasks)) => match self.outputs(tasks)? {
                Some(outputs) => self.run(vec![self.task.fold(outputs)]),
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
        Ok(input.map(|input| self.task.run(number, input)))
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

    fn reports(&self, code: &Code, runs: Vec<RunInput>) -> Result<Vec<RunReport>, NotRun> {
        let bounds = self.task.bounds;
        let prepared = (self.task.rules >= 2 && code.may_prepare()).then(|| {
            let data: Vec<_> =
                self.files.long().data.iter().map(|(name, list)| (name, &list.digests)).collect();
            Digest::of(Domain::Checkpoint, &codec::encode(&(code.digest, data, bounds)))
        });
        let launch = ProgramLaunch { code, bounds, data: &self.data, prepared };
        self.programs.run(launch, runs, &|| self.control.check().is_ok())
    }

    fn run(&self, runs: Vec<RunInput>) -> Result<Vec<Run>, NotRun> {
        Ok(self.reports(self.files.program(), runs)?.into_iter().map(|report| report.run).collect())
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
