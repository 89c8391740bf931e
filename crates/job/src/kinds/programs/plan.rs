//! Builds the tasks of a `program` job and assembles its value: all outputs in order, or only the last output
//! if they are folded or chained.

use std::{io, ops::Range, sync::Arc};

use wire::{
    conclusion::{AnswerCounts, Conclusion},
    digest::{Digest, Domain},
    limits::PROGRAM_TASK_INPUT_BYTES_MAX,
};

use super::{
    Inputs, Program, ProgramFiles, ProgramStep, ProgramTask, Run, RunAbort, conclusion::RunTotals,
    fault::ProgramFault, files::InvalidProgramFiles, history, packing::data_name,
};
use crate::{
    answers::Version,
    failure::FailedItem,
    file::quoted,
    kinds::{
        Outcome, Task,
        traits::{Assembler, TaskList},
    },
    value::{AnswerClass, ValueWriter},
};

/// The maximum length of a quoted input or output.
const QUOTED_BYTES: usize = 40;

/// The tasks of a `program` job.
#[derive(Debug)]
pub struct ProgramTasks {
    first: ProgramTask,
    /// The program's file name.
    name: String,
    files: Arc<ProgramFiles>,
    inputs: Inputs,
    pieces: Vec<Digest>,
}

impl ProgramTasks {
    pub(super) fn new(
        program: &Program,
        file: Option<Arc<str>>,
        version: Version,
    ) -> Result<Self, ProgramFault> {
        let text = file.ok_or(ProgramFault::FilesNotGiven)?;
        let digest = Digest::of(Domain::AttachedFile, text.as_bytes());
        let files = ProgramFiles::open(text)?;
        let long = files.long();
        let data_names = program.data.iter().map(|path| data_name(path));
        if files.check().is_some() != program.check.is_some()
            || !data_names.eq(long.data.iter().map(|(name, _)| name))
        {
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

        let first = ProgramTask {
            rules: history::rules_needed(&files, layout, version),
            files: digest,
            arguments: program.arguments.clone(),
            numbers,
            bounds: program.bounds(version),
            is_checked: program.check.is_some(),
            layout,
            index: 0,
            inputs: Vec::new(),
        };
        Ok(Self {
            first,
            name: quoted(&program.file),
            pieces: long.pieces(),
            files: Arc::new(files),
            inputs: program.inputs.clone(),
        })
    }

    /// The program and its inputs.
    #[must_use]
    pub fn files(&self) -> &Arc<ProgramFiles> {
        &self.files
    }

    /// The first task. The others differ only in their index and their inputs.
    #[must_use]
    pub fn first(&self) -> &ProgramTask {
        &self.first
    }

    /// Describes a run and quotes the start of its input.
    fn describe_run_with_input(&self, number: u64) -> String {
        let run = self.describe_run(number);
        let beginning = self.files.input_prefix(number, QUOTED_BYTES).unwrap_or_default();
        let beginning = quoted(String::from_utf8_lossy(&beginning).lines().next().unwrap_or_default());
        match &self.inputs {
            Inputs::Directory(folder) if self.files.long().inputs.is_some() => {
                format!("{run} (file {} of {} by name)", number + 1, quoted(folder))
            }
            Inputs::Lines(_) if self.files.long().inputs.is_some() => run,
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

/// Names the first word in which two outputs differ, and quotes it from both.
fn differing_word(accepted: &[u8], other: &[u8]) -> String {
    let same = accepted.iter().zip(other).take_while(|(one, other)| one == other).count();
    let start = accepted[..same].iter().rposition(u8::is_ascii_whitespace).map_or(0, |blank| blank + 1);
    let lines = accepted[..start].split(|byte| *byte == b'\n');
    let words = lines.clone().next_back().unwrap_or_default().split(u8::is_ascii_whitespace);
    let line = lines.count();
    let word = words.filter(|word| !word.is_empty()).count() + 1;
    // Of a long word, only the part around the difference is quoted.
    let start = start.max(same.saturating_sub(QUOTED_BYTES / 2));
    let [accepted, other] = [accepted, other].map(|output| {
        let word = output[start..].split(u8::is_ascii_whitespace).next().unwrap_or_default();
        match &word[..word.len().min(QUOTED_BYTES)] {
            [] => "nothing".to_owned(),
            word => format!("`{}`", quoted(&String::from_utf8_lossy(word))),
        }
    });
    if accepted == other {
        return format!("line {line}, the blanks after word {word}");
    }
    format!("line {line}, word {word}: {other} instead of {accepted}")
}

impl TaskList for ProgramTasks {
    fn count(&self) -> u64 {
        self.first.layout.tasks()
    }

    fn task(&self, index: u64) -> Option<Task> {
        self.task_on(index, Vec::new())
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
        let run = match self.first.layout.step(index)? {
            ProgramStep::Runs(runs) => self.describe_run(runs.start + same as u64),
            ProgramStep::Fold(_) => "the folded output".to_owned(),
        };
        let word = accepted[same]
            .result()
            .zip(other[same].result())
            .map(|(accepted, other)| differing_word(accepted, other));
        Some([run].into_iter().chain(word).collect::<Vec<_>>().join(", "))
    }

    fn failed_items(&self, index: u64, outcome: &Outcome) -> Vec<FailedItem> {
        let (Outcome::Runs(runs), Some(step)) = (outcome, self.first.layout.step(index)) else {
            return Vec::new();
        };
        let refused = |(position, run): (u32, &Run)| {
            let reason = run.refusal()?;
            let run = match &step {
                ProgramStep::Runs(runs) => self.describe_run_with_input(runs.start + u64::from(position)),
                ProgramStep::Fold(tasks) => format!("the fold of tasks {} to {}", tasks.start, tasks.end - 1),
            };
            Some(FailedItem { task_index: index, position, item: run, reason, stderr: None })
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
        Box::new(OutputAssembler { tasks: self, next: 0, skipped, totals: RunTotals::default() })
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
    totals: RunTotals,
}

impl Assembler for OutputAssembler<'_> {
    fn push(&mut self, outcome: Option<&Outcome>, value: &mut ValueWriter<'_>) -> io::Result<()> {
        let index = self.next;
        self.next += 1;
        match outcome {
            Some(outcome @ Outcome::Runs(_)) => {
                self.totals.add_failures(self.tasks.failed_items(index, outcome));
            }
            _ => self.totals.add_missing_task(),
        }
        if index < self.skipped {
            return Ok(());
        }
        let Some(Outcome::Runs(runs)) = outcome else { return value.undecided(None) };
        for run in runs {
            self.totals.add_output(run.result());
            match run.refusal() {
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
        self.totals.conclusion(&self.tasks.name, self.tasks.first.layout)
    }
}
