//! Builds the tasks of a `program` job and assembles its value: all outputs in order, or only the last output
//! if they are folded.

use std::{io, sync::Arc};

use wire::digest::{Digest, Domain};

use super::{
    super::{Assembly, Outcome, Task, Tasks},
    Files, Inputs, Part, Program, ProgramPiece, RULES, RefusedRun, Run, Stop,
    fault::ProgramFault,
    files::NoFiles,
};
use crate::{
    file::quoted,
    value::{Class, Value},
};

/// The maximum length of a quoted input or output.
const QUOTED_BYTES: usize = 40;

#[derive(Debug)]
pub(super) struct ProgramTasks {
    /// The first task. The others differ only in their index.
    first: ProgramPiece,
    /// The program's file name.
    name: String,
    files: Arc<Files>,
    inputs: Inputs,
}

impl ProgramTasks {
    pub(super) fn new(asked: &Program, file: Option<Arc<str>>) -> Result<Self, ProgramFault> {
        let text = file.ok_or(ProgramFault::FilesNotGiven)?;
        let digest = Digest::of(Domain::ExpressionFile, text.as_bytes());
        let files = Files::open(text)?;
        if files.check().is_some() != asked.check.is_some() {
            return Err(NoFiles.into());
        }
        let (runs, numbers) = match asked.inputs {
            Inputs::None => (1, None),
            Inputs::Numbers(numbers) => (numbers.stretches(), Some(numbers)),
            Inputs::Lines(_) | Inputs::Folder(_) => (files.inputs(), None),
        };
        if runs == 0 {
            return Err(ProgramFault::NoInputs);
        }
        let first = ProgramPiece {
            rules: RULES,
            files: digest,
            arguments: asked.arguments.clone(),
            numbers,
            bounds: asked.bounds,
            is_checked: asked.check.is_some(),
            cut: asked.cut(runs)?,
            index: 0,
        };
        Ok(Self { first, name: quoted(&asked.file), files: Arc::new(files), inputs: asked.inputs.clone() })
    }

    /// Describes a run and quotes the start of its input.
    fn run_with_input(&self, number: u64) -> String {
        let run = self.run(number);
        let beginning = self.files.beginning(number, QUOTED_BYTES).unwrap_or_default();
        let beginning = quoted(String::from_utf8_lossy(&beginning).lines().next().unwrap_or_default());
        match &self.inputs {
            Inputs::None | Inputs::Numbers(_) => run,
            Inputs::Lines(_) => format!("{run} (`{beginning}`)"),
            Inputs::Folder(folder) => format!(
                "{run} (file {} of {} by name, which begins `{beginning}`)",
                number + 1,
                quoted(folder)
            ),
        }
    }

    /// Describes a run for display.
    fn run(&self, number: u64) -> String {
        match self.first.numbers.and_then(|numbers| numbers.stretch(number)) {
            Some([first, last]) => format!("run {} ({first} to {last})", number + 1),
            None => format!("run {}", number + 1),
        }
    }
}

/// Returns the index within the task of the first run whose results differ.
fn parting(one: &[Run], other: &[Run]) -> usize {
    one.iter().zip(other).take_while(|(one, other)| one == other).count()
}

impl Tasks for ProgramTasks {
    fn count(&self) -> u64 {
        self.first.cut.tasks()
    }

    fn task(&self, index: u64) -> Option<Task> {
        (index < self.count()).then(|| ProgramPiece { index, ..self.first.clone() }.into())
    }

    fn after(&self, index: u64) -> u64 {
        self.first.cut.after(index)
    }

    fn files(&self) -> Option<&Arc<Files>> {
        Some(&self.files)
    }

    fn summary(&self, index: u64) -> Option<String> {
        let name = &self.name;
        Some(match self.first.cut.part(index)? {
            Part::Runs(_) if self.first.cut.runs == 1 => format!("a run of {name}"),
            Part::Runs(runs) if runs.end - runs.start == 1 => format!("{} of {name}", self.run(runs.start)),
            Part::Runs(runs) => format!("runs {} to {} of {name}", runs.start + 1, runs.end),
            Part::Fold(tasks) => {
                format!("{name} on the outputs of tasks {} to {}", tasks.start, tasks.end - 1)
            }
        })
    }

    fn difference(&self, index: u64, accepted: &Outcome, other: &Outcome) -> Option<String> {
        let (Outcome::Runs(accepted), Outcome::Runs(other)) = (accepted, other) else { return None };
        let same = parting(accepted, other);
        if same == accepted.len().min(other.len()) {
            return Some(format!("{} runs instead of {}", other.len(), accepted.len()));
        }
        Some(match self.first.cut.part(index)? {
            Part::Runs(runs) => self.run(runs.start + same as u64),
            Part::Fold(_) => "the folded output".to_owned(),
        })
    }

    fn excerpts(&self, one: &Outcome, other: &Outcome) -> Option<[String; 2]> {
        let (Outcome::Runs(one), Outcome::Runs(other)) = (one, other) else { return None };
        let same = parting(one, other);
        let excerpt = |runs: &[Run]| {
            let Run::Ended { output, .. } = runs.get(same)? else { return None };
            Some(format!("`{}`", quoted(&String::from_utf8_lossy(&output[..output.len().min(QUOTED_BYTES)]))))
        };
        Some([excerpt(one)?, excerpt(other)?])
    }

    fn refused_runs(&self, index: u64, outcome: &Outcome) -> Vec<RefusedRun> {
        let (Outcome::Runs(runs), Some(part)) = (outcome, self.first.cut.part(index)) else {
            return Vec::new();
        };
        let refused = |(position, run): (u32, &Run)| {
            let reason = run.refusal()?;
            let run = match &part {
                Part::Runs(runs) => self.run_with_input(runs.start + u64::from(position)),
                Part::Fold(tasks) => format!("the fold of tasks {} to {}", tasks.start, tasks.end - 1),
            };
            Some(RefusedRun { task_index: index, position, run, reason, stderr: None })
        };
        // A fold with a missing input never ran. Report only the failed run that caused it.
        (0..)
            .zip(runs)
            .filter(|(_, run)| **run != Run::Stopped(Stop::Unfounded))
            .filter_map(refused)
            .collect()
    }

    fn assembly(&self) -> Box<dyn Assembly + Send + '_> {
        let skipped = if self.first.cut.after(self.count() - 1) > 0 { self.count() - 1 } else { 0 };
        Box::new(Outputs { skipped })
    }
}

/// Concatenates the outputs of the runs.
#[derive(Debug)]
struct Outputs {
    /// The number of leading tasks to skip because their outputs were folded into the last one.
    skipped: u64,
}

impl Assembly for Outputs {
    fn push(&mut self, outcome: Option<&Outcome>, value: &mut Value<'_>) -> io::Result<()> {
        if self.skipped > 0 {
            self.skipped -= 1;
            return Ok(());
        }
        let Some(Outcome::Runs(runs)) = outcome else { return value.undecided(None) };
        for run in runs {
            match run.refusal() {
                None => value.bytes(Class::Value, run.result().unwrap_or_default())?,
                Some(reason) => value.refused(&reason)?,
            }
        }
        Ok(())
    }

    fn pass(&mut self, absent: u64) -> u64 {
        let passed = absent.min(self.skipped).max(1);
        self.skipped = self.skipped.saturating_sub(passed - 1);
        passed
    }
}
