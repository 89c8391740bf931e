//! Builds the tasks of a `program` job and assembles its value: all outputs in order, or only the last output
//! if they are folded.

use std::{io, sync::Arc};

use wire::digest::{Digest, Domain};

use super::{
    super::{Assembler, Outcome, Task, TaskList},
    Inputs, Program, ProgramFiles, ProgramStep, ProgramTask, RefusedRun, Run, RunAbort, SANDBOX_RULES,
    fault::ProgramFault,
    files::InvalidProgramFiles,
};
use crate::{
    file::quoted,
    value::{AnswerClass, ValueWriter},
};

/// The maximum length of a quoted input or output.
const QUOTED_BYTES: usize = 40;

#[derive(Debug)]
pub(super) struct ProgramTasks {
    /// The first task. The others differ only in their index.
    first: ProgramTask,
    /// The program's file name.
    name: String,
    files: Arc<ProgramFiles>,
    inputs: Inputs,
}

impl ProgramTasks {
    pub(super) fn new(program: &Program, file: Option<Arc<str>>) -> Result<Self, ProgramFault> {
        let text = file.ok_or(ProgramFault::FilesNotGiven)?;
        let digest = Digest::of(Domain::ExpressionFile, text.as_bytes());
        let files = ProgramFiles::open(text)?;
        if files.check().is_some() != program.check.is_some() {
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
        let first = ProgramTask {
            rules: SANDBOX_RULES,
            files: digest,
            arguments: program.arguments.clone(),
            numbers,
            bounds: program.bounds,
            is_checked: program.check.is_some(),
            layout: program.layout(runs)?,
            index: 0,
        };
        Ok(Self {
            first,
            name: quoted(&program.file),
            files: Arc::new(files),
            inputs: program.inputs.clone(),
        })
    }

    /// Describes a run and quotes the start of its input.
    fn describe_run_with_input(&self, number: u64) -> String {
        let run = self.describe_run(number);
        let beginning = self.files.input_prefix(number, QUOTED_BYTES).unwrap_or_default();
        let beginning = quoted(String::from_utf8_lossy(&beginning).lines().next().unwrap_or_default());
        match &self.inputs {
            Inputs::None | Inputs::Numbers(_) => run,
            Inputs::Lines(_) => format!("{run} (`{beginning}`)"),
            Inputs::Directory(folder) => format!(
                "{run} (file {} of {} by name, which begins `{beginning}`)",
                number + 1,
                quoted(folder)
            ),
        }
    }

    /// Describes a run for display.
    fn describe_run(&self, number: u64) -> String {
        match self.first.numbers.and_then(|numbers| numbers.subrange(number)) {
            Some([first, last]) => format!("run {} ({first} to {last})", number + 1),
            None => format!("run {}", number + 1),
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
        (index < self.count()).then(|| ProgramTask { index, ..self.first.clone() }.into())
    }

    fn prerequisites(&self, index: u64) -> u64 {
        self.first.layout.prerequisites(index)
    }

    fn files(&self) -> Option<&Arc<ProgramFiles>> {
        Some(&self.files)
    }

    fn summary(&self, index: u64) -> Option<String> {
        let name = &self.name;
        Some(match self.first.layout.step(index)? {
            ProgramStep::Runs(_) if self.first.layout.runs == 1 => format!("a run of {name}"),
            ProgramStep::Runs(runs) if runs.end - runs.start == 1 => {
                format!("{} of {name}", self.describe_run(runs.start))
            }
            ProgramStep::Runs(runs) => format!("runs {} to {} of {name}", runs.start + 1, runs.end),
            ProgramStep::Fold(tasks) => {
                format!("{name} on the outputs of tasks {} to {}", tasks.start, tasks.end - 1)
            }
        })
    }

    fn difference(&self, index: u64, accepted: &Outcome, other: &Outcome) -> Option<String> {
        let (Outcome::Runs(accepted), Outcome::Runs(other)) = (accepted, other) else { return None };
        let same = first_difference(accepted, other);
        if same == accepted.len().min(other.len()) {
            return Some(format!("{} runs instead of {}", other.len(), accepted.len()));
        }
        Some(match self.first.layout.step(index)? {
            ProgramStep::Runs(runs) => self.describe_run(runs.start + same as u64),
            ProgramStep::Fold(_) => "the folded output".to_owned(),
        })
    }

    fn excerpts(&self, one: &Outcome, other: &Outcome) -> Option<[String; 2]> {
        let (Outcome::Runs(one), Outcome::Runs(other)) = (one, other) else { return None };
        let same = first_difference(one, other);
        let excerpt = |runs: &[Run]| {
            let Run::Ended { output, .. } = runs.get(same)? else { return None };
            Some(format!("`{}`", quoted(&String::from_utf8_lossy(&output[..output.len().min(QUOTED_BYTES)]))))
        };
        Some([excerpt(one)?, excerpt(other)?])
    }

    fn refused_runs(&self, index: u64, outcome: &Outcome) -> Vec<RefusedRun> {
        let (Outcome::Runs(runs), Some(step)) = (outcome, self.first.layout.step(index)) else {
            return Vec::new();
        };
        let refused = |(position, run): (u32, &Run)| {
            let reason = run.refusal()?;
            let run = match &step {
                ProgramStep::Runs(runs) => self.describe_run_with_input(runs.start + u64::from(position)),
                ProgramStep::Fold(tasks) => format!("the fold of tasks {} to {}", tasks.start, tasks.end - 1),
            };
            Some(RefusedRun { task_index: index, position, run, reason, stderr: None })
        };
        // A fold with a missing input never ran. Report only the failed run that caused it.
        (0..)
            .zip(runs)
            .filter(|(_, run)| **run != Run::Stopped(RunAbort::FoldInput))
            .filter_map(refused)
            .collect()
    }

    fn assembler(&self) -> Box<dyn Assembler + Send + '_> {
        let skipped =
            if self.first.layout.prerequisites(self.count() - 1) > 0 { self.count() - 1 } else { 0 };
        Box::new(OutputAssembler { skipped })
    }
}

/// Concatenates the outputs of the runs.
#[derive(Debug)]
struct OutputAssembler {
    /// The number of leading tasks to skip because their outputs were folded into the last one.
    skipped: u64,
}

impl Assembler for OutputAssembler {
    fn push(&mut self, outcome: Option<&Outcome>, value: &mut ValueWriter<'_>) -> io::Result<()> {
        if self.skipped > 0 {
            self.skipped -= 1;
            return Ok(());
        }
        let Some(Outcome::Runs(runs)) = outcome else { return value.undecided(None) };
        for run in runs {
            match run.refusal() {
                None => value.bytes(AnswerClass::Value, run.result().unwrap_or_default())?,
                Some(reason) => value.refused(&reason)?,
            }
        }
        Ok(())
    }

    fn skip_missing(&mut self, absent: u64) -> u64 {
        let covered = absent.min(self.skipped).max(1);
        self.skipped = self.skipped.saturating_sub(covered - 1);
        covered
    }
}
