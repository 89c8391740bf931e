//! Builds the tasks of a `program` job and assembles its value: all outputs in order, or only the last output
//! if they are folded or chained.

use std::{io, ops::Range, sync::Arc};

use wire::{
    conclusion::{AnswerCounts, Conclusion},
    digest::{Digest, Domain},
    limits::PROGRAM_TASK_INPUT_BYTES_MAX,
    load::WorkAmount,
};

use super::{
    Inputs, NamedPieces, Program, ProgramFiles, ProgramStep, ProgramTask, Run, RunAbort,
    conclusion::RunTotals,
    description::{RunDescriber, with_difference},
    error_in,
    fault::ProgramFault,
    files::InvalidProgramFiles,
    history,
    tree::last_part,
};
use crate::{
    answers::Version,
    failure::FailedItem,
    file::{JobFileErrors, quoted},
    kinds::{
        Outcome, Task,
        traits::{Assembler, TaskList},
    },
    value::{AnswerClass, ValueWriter},
};

/// The tasks of a `program` job.
#[derive(Debug, Clone)]
pub struct ProgramTasks {
    first: ProgramTask,
    /// The program's file name.
    name: String,
    runs: RunDescriber,
    pieces: Vec<Digest>,
}

/// Returns whether the packed files match the job file.
fn fits(program: &Program, files: &ProgramFiles, version: Version) -> bool {
    let long = files.long();
    let are_named = |paths: &[String], packed: &[NamedPieces]| {
        paths.iter().map(|path| last_part(path)).eq(packed.iter().map(|named| &named.name))
    };
    let has_folder = matches!(program.inputs, Inputs::Directory(_));
    let needs_names = has_folder && !history::is_known_earlier(program, long);
    files.check().is_some() == program.check.is_some()
        && are_named(&program.data, &long.data)
        && are_named(&program.packages, long.packages())
        && long.python.is_some() == (version.has_run_setup() && program.has_script())
        && long.input_names.is_empty() != needs_names
}

impl ProgramTasks {
    pub(super) fn new(
        program: &Program,
        file: Option<Arc<str>>,
        version: Version,
    ) -> Result<Self, ProgramFault> {
        let text = file.ok_or(ProgramFault::FilesNotGiven)?;
        let digest = Digest::of(Domain::AttachedFile, text.as_bytes());
        let files = Arc::new(ProgramFiles::open(text)?);
        Self::of(
            RunDescriber { program: Arc::new(program.clone()), files, local_names: Arc::default() },
            digest,
            version,
        )
    }

    /// `digest` is that of the packed files.
    fn of(describer: RunDescriber, digest: Digest, version: Version) -> Result<Self, ProgramFault> {
        let RunDescriber { program, files, .. } = &describer;
        let long = files.long();
        if !version.has_run_setup() && !history::is_known_earlier(program, long) {
            return Err(ProgramFault::EarlierVersion { version: version.number() });
        }
        if !fits(program, files, version) {
            return Err(InvalidProgramFiles.into());
        }
        let (runs, numbers) = match program.inputs {
            Inputs::None => (1, None),
            Inputs::Numbers(numbers) => (numbers.subranges(), Some(numbers)),
            Inputs::Lines(_) | Inputs::Directory(_) => (files.inputs(), None),
        };
        if runs == 0 {
            return Err(ProgramFault::NoInputs);
        }
        let layout = program.layout(runs)?;
        let batches = (0..runs)
            .step_by(layout.batch as usize)
            .map(|start| start..runs.min(start + u64::from(layout.batch)));
        let mut sizes =
            batches.map_while(|numbers| long.input_range(numbers)).map(|(_, bytes)| bytes.end - bytes.start);
        if let Some(bytes) = sizes.find(|bytes| *bytes > PROGRAM_TASK_INPUT_BYTES_MAX) {
            return Err(ProgramFault::TaskInputs { bytes });
        }

        let setup = if version.has_run_setup() {
            program.setup(history::rules_of(version))
        } else {
            history::earlier_setup(files, layout, version)
        };
        let first = ProgramTask {
            setup: Arc::new(setup),
            files: digest,
            arguments: program.arguments.clone(),
            numbers,
            bounds: program.bounds(version, long),
            is_checked: program.check.is_some(),
            layout,
            index: 0,
            inputs: Vec::new(),
        };
        Ok(Self { first, name: quoted(&program.file), pieces: long.pieces(), runs: describer })
    }

    /// The program and its inputs.
    #[must_use]
    pub fn files(&self) -> &Arc<ProgramFiles> {
        &self.runs.files
    }

    /// The first task. The others differ only in their index and their inputs.
    #[must_use]
    pub fn first(&self) -> &ProgramTask {
        &self.first
    }

    /// Returns the name of the file that run `number` reads, counted from 0, if the plan knows it.
    #[must_use]
    pub fn input_name(&self, number: u64) -> Option<&str> {
        self.runs.input_name(number)
    }

    /// Returns why run `number`, counted from 0, has failed, or `None` if it has not. Unlike [`Run::refusal`], it
    /// names a function's exception, or the key that would accept the exit code.
    #[must_use]
    pub fn refusal(&self, number: u64, run: &Run) -> Option<String> {
        self.runs.refusal(number, run)
    }

    /// Returns the number of the first run of task `index`, or `None` if the task is a fold.
    fn first_run(&self, index: u64) -> Option<u64> {
        match self.first.layout.step(index)? {
            ProgramStep::Runs(runs) => Some(runs.start),
            ProgramStep::Fold(_) => None,
        }
    }
}

/// Returns the index within the task of the first run whose results differ.
fn first_difference(one: &[Run], other: &[Run]) -> usize {
    one.iter().zip(other).take_while(|(one, other)| one == other).count()
}

impl TaskList for ProgramTasks {
    fn count(&self) -> u64 {
        self.first.layout.tasks()
    }

    fn task(&self, index: u64) -> Option<Task> {
        self.task_on(index, Vec::new())
    }

    fn with_version(&self, answers: Version) -> Option<Result<Arc<dyn TaskList>, JobFileErrors>> {
        Some(match Self::of(self.runs.clone(), self.first.files, answers) {
            Ok(tasks) => Ok(Arc::new(tasks)),
            Err(fault) => Err(error_in(fault, &self.runs.program.file)),
        })
    }

    fn with_item_names(&self, names: Vec<String>) -> Option<Arc<dyn TaskList>> {
        let runs = RunDescriber { local_names: names.into(), ..self.runs.clone() };
        Some(Arc::new(Self { runs, ..self.clone() }))
    }

    fn inputs(&self, index: u64) -> Range<u64> {
        self.first.layout.inputs(index)
    }

    fn task_on(&self, index: u64, inputs: Vec<Option<Digest>>) -> Option<Task> {
        (index < self.count()).then(|| ProgramTask { index, inputs, ..self.first.clone() }.into())
    }

    fn prerequisites(&self, index: u64) -> u64 {
        self.first.layout.prerequisites(index)
    }

    fn pieces(&self) -> &[Digest] {
        &self.pieces
    }

    fn summary(&self, index: u64) -> Option<String> {
        let name = &self.name;
        Some(match self.first.layout.step(index)? {
            ProgramStep::Runs(_) if self.first.layout.runs == 1 => format!("a run of {name}"),
            ProgramStep::Runs(runs) if runs.end - runs.start == 1 => {
                format!("{} of {name}", self.runs.run(runs.start))
            }
            ProgramStep::Runs(runs) => format!("runs {} to {} of {name}", runs.start + 1, runs.end),
            ProgramStep::Fold(tasks) => {
                format!("{name} on the outputs of tasks {} to {}", tasks.start, tasks.end - 1)
            }
        })
    }

    fn amount(&self, index: u64) -> Option<WorkAmount> {
        let count = match self.first.layout.step(index)? {
            ProgramStep::Runs(runs) => runs.end - runs.start,
            ProgramStep::Fold(_) => 1,
        };
        Some(WorkAmount { count, unit: "runs" })
    }

    fn difference(&self, index: u64, accepted: &Outcome, other: &Outcome) -> Option<String> {
        let (Outcome::Runs(accepted), Outcome::Runs(other)) = (accepted, other) else { return None };
        let same = first_difference(accepted, other);
        if same == accepted.len().min(other.len()) {
            return Some(format!("{} runs instead of {}", other.len(), accepted.len()));
        }
        Some(match self.first.layout.step(index)? {
            ProgramStep::Runs(runs) => {
                self.runs.difference(runs.start + same as u64, &accepted[same], &other[same])
            }
            ProgramStep::Fold(_) => {
                with_difference("the folded output".to_owned(), &accepted[same], &other[same])
            }
        })
    }

    fn describe_item(&self, index: u64, position: u32) -> Option<String> {
        Some(match self.first.layout.step(index)? {
            ProgramStep::Runs(runs) => self.runs.run_with_input(runs.start + u64::from(position)),
            ProgramStep::Fold(tasks) => format!("the fold of tasks {} to {}", tasks.start, tasks.end - 1),
        })
    }

    fn failed_items(&self, index: u64, outcome: &Outcome) -> Vec<FailedItem> {
        let Outcome::Runs(runs) = outcome else { return Vec::new() };
        let first_run = self.first_run(index).unwrap_or_default();
        let refused = |(position, run): (u32, &Run)| {
            let reason = self.refusal(first_run + u64::from(position), run)?;
            let item = self.describe_item(index, position)?;
            Some(FailedItem { task_index: index, position, item, reason, stderr: None })
        };
        // A fold or a stage with a missing input never ran. Report only the failed run that caused it.
        (0..)
            .zip(runs)
            .filter(|(_, run)| !matches!(run, Run::Stopped(RunAbort::FoldInput | RunAbort::ChainInput)))
            .filter_map(refused)
            .collect()
    }

    fn assembler(&self) -> Box<dyn Assembler + Send + '_> {
        let skipped =
            if self.first.layout.prerequisites(self.count() - 1) > 0 { self.count() - 1 } else { 0 };
        Box::new(OutputAssembler { tasks: self, next: 0, skipped, totals: RunTotals::of(&self.first) })
    }
}

/// Concatenates the outputs of the runs.
#[derive(Debug)]
struct OutputAssembler<'t> {
    tasks: &'t ProgramTasks,
    /// The index of the next task.
    next: u64,
    /// The number of leading tasks whose outputs went into the last one, and are not part of the value.
    skipped: u64,
    totals: RunTotals<'t>,
}

impl Assembler for OutputAssembler<'_> {
    fn push(&mut self, outcome: Option<&Outcome>, value: &mut ValueWriter<'_>) -> io::Result<()> {
        let index = self.next;
        self.next += 1;
        let first_run = self.tasks.first_run(index);
        match outcome {
            Some(outcome @ Outcome::Runs(runs)) => {
                self.totals.add_failures(self.tasks.failed_items(index, outcome));
                self.totals.add_ends(first_run, runs);
            }
            _ => self.totals.add_missing_task(),
        }
        if index < self.skipped {
            return Ok(());
        }
        let Some(Outcome::Runs(runs)) = outcome else { return value.undecided(None) };
        for (number, run) in (first_run.unwrap_or_default()..).zip(runs) {
            self.totals.add_output(run.result());
            match self.tasks.runs.exception(number, run).or_else(|| run.refusal()) {
                None => value.bytes(AnswerClass::Value, run.result().unwrap_or_default())?,
                Some(reason) => value.refused(&reason)?,
            }
        }
        Ok(())
    }

    fn skip_missing(&mut self, absent: u64) -> u64 {
        let covered = absent.min(self.skipped.saturating_sub(self.next)).max(1);
        self.next += covered - 1;
        covered
    }

    fn conclusion(&self, _counts: &AnswerCounts) -> Conclusion {
        self.totals.conclusion(&self.tasks.name)
    }
}
