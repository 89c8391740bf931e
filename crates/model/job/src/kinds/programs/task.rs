//! Defines the task of a `program` job. A task names the job's files by digest and carries everything else
//! that its runs depend on.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use wire::{
    digest::{Digest, Domain},
    limits::OUTCOME_OVERHEAD_BYTES_MAX,
};

use super::{
    Bounds, IntegerRange, OutputFile, Run, RunAbort, TaskSetup, history,
    layout::{ProgramStep, RunLayout},
    placeholders::{ArgumentTemplate, InvalidArguments, Placeholder},
    protocol::RunInput,
    python::count_lines,
};
use crate::{answers::Version, capability::Need, kinds::traits::TaskKind, policy::AuditMethod};

/// A batch of runs of the job's program, or one run that folds the outputs of other tasks. It names their outcomes by
/// digest, so a fold is also a pure function of its bytes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProgramTask {
    #[serde(
        rename = "rules",
        serialize_with = "history::serialize_setup",
        deserialize_with = "history::deserialize_setup"
    )]
    pub setup: Arc<TaskSetup>,
    /// The digest of the job's [`ProgramFiles`](super::ProgramFiles).
    pub files: Digest,
    /// The arguments passed to every run.
    pub arguments: Vec<String>,
    /// If set, each run gets the bounds of its subrange as its last two arguments, unless placeholders take them.
    pub numbers: Option<IntegerRange>,
    pub bounds: Bounds,
    /// Whether the job has a check program.
    pub is_checked: bool,
    #[serde(rename = "cut")]
    pub layout: RunLayout,
    /// The index of the task in the job.
    pub index: u64,
    /// For each task that this one reads ([`RunLayout::inputs`]), its accepted digest, or `None` if it has none.
    /// Empty unless the plan [names inputs](crate::plan::Plan::names_inputs).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inputs: Vec<Option<Digest>>,
}

/// The last argument of a fold run.
const FOLD: &str = "fold";
/// The argument of a check run that follows those of the checked run.
const CHECK: &str = "check";
/// The name of an input's file in `/input`, if it has none of its own.
const UNNAMED_INPUT: &str = "input";

/// What the placeholders of one run stand for.
pub(super) struct RunFacts<'r> {
    /// Counted from 0.
    pub(super) number: u64,
    pub(super) numbers: Option<[i64; 2]>,
    pub(super) input: &'r [u8],
    pub(super) name: Option<&'r str>,
}

impl RunFacts<'_> {
    pub(super) fn value_of(&self, placeholder: Placeholder) -> String {
        match placeholder {
            Placeholder::Run => self.number.saturating_add(1).to_string(),
            Placeholder::First => self.numbers.map_or_default(|[first, _]| first.to_string()),
            Placeholder::Last => self.numbers.map_or_default(|[_, last]| last.to_string()),
            Placeholder::Line => {
                String::from_utf8_lossy(self.input.strip_suffix(b"\n").unwrap_or(self.input)).into_owned()
            }
            Placeholder::File => input_path(self.name),
            Placeholder::Name => self.name.unwrap_or(UNNAMED_INPUT).to_owned(),
        }
    }
}

fn input_path(name: Option<&str>) -> String {
    format!("/input/{}", name.unwrap_or(UNNAMED_INPUT))
}

impl ProgramTask {
    /// Returns the task's work, or `None` if `index` is past the last task.
    #[must_use]
    pub fn step(&self) -> Option<ProgramStep> {
        self.layout.step(self.index)
    }

    /// Builds the input of run `number`. `input` and its file `name` come from the job's files.
    ///
    /// # Errors
    /// [`InvalidArguments`] if the placeholders cannot be filled in.
    pub fn run(&self, number: u64, input: Vec<u8>, name: Option<&str>) -> Result<RunInput, InvalidArguments> {
        let template = ArgumentTemplate::parse(&self.arguments, self.setup.has_placeholders)?;
        let numbers = self.numbers.and_then(|numbers| numbers.subrange(number));
        let facts = RunFacts { number, numbers, input: &input, name };
        let mut arguments = template.fill(|placeholder| facts.value_of(placeholder))?;
        if !template.uses_any(&[Placeholder::First, Placeholder::Last]) {
            arguments.extend(numbers.iter().flatten().map(i64::to_string));
        }
        let input_path = template.uses_any(&[Placeholder::File, Placeholder::Name]).then(|| input_path(name));
        Ok(RunInput { arguments, input, input_path, files: Vec::new(), seed: self.seed(number) })
    }

    /// Builds the input of the run that folds `outputs`. `{file}` is a file with them. Any other placeholder is empty,
    /// so that each argument keeps its position.
    ///
    /// # Errors
    /// As [`ProgramTask::run`].
    pub fn fold(&self, outputs: Vec<u8>) -> Result<RunInput, InvalidArguments> {
        let template = ArgumentTemplate::parse(&self.arguments, self.setup.has_placeholders)?;
        let value_of =
            |placeholder| if placeholder == Placeholder::File { input_path(None) } else { String::new() };
        let mut arguments = template.fill(value_of)?;
        arguments.push(FOLD.to_owned());
        let input_path = template.uses_any(&[Placeholder::File]).then(|| input_path(None));
        let seed = self.seed(u64::MAX - self.index);
        Ok(RunInput { arguments, input: outputs, input_path, files: Vec::new(), seed })
    }

    /// Builds the input of the run that checks the result `claimed` of `run`. Its standard input is that run's input
    /// followed by its output. It finds that run's input file and output files at their paths.
    #[must_use]
    pub fn check(&self, run: RunInput, claimed: &Run) -> RunInput {
        let RunInput { mut arguments, mut input, input_path, seed, .. } = run;
        let (code, output) = claimed.exit().unwrap_or_default();
        arguments.extend([CHECK.to_owned(), input.len().to_string()]);
        if self.setup.sandbox.has_own_exit_codes() {
            arguments.push(code.to_string());
        }
        let mut files = claimed.files().to_vec();
        if let Some(path) = input_path {
            files.push(OutputFile { path: path.trim_start_matches('/').to_owned(), bytes: input.clone() });
        }
        input.extend_from_slice(output);
        RunInput { arguments, input, input_path: None, files, seed }
    }

    /// Returns how often run `number` calls the job's function on `input`, or `None` if the job names no function.
    #[must_use]
    pub fn calls(&self, number: u64, input: &[u8]) -> Option<u64> {
        self.setup.function.as_ref()?;
        Some(match self.numbers.and_then(|numbers| numbers.subrange(number)) {
            Some([first, last]) => last.abs_diff(first).saturating_add(1),
            None => count_lines(input),
        })
    }

    /// Returns why a run that has exited cannot count as it is. `calls` comes from [`ProgramTask::calls`].
    #[must_use]
    pub fn flaw_of(&self, run: &Run, calls: Option<u64>) -> Option<RunAbort> {
        let (_, output) = run.exit()?;
        let bytes = output.len() as u64 + run.files().iter().map(OutputFile::counted_bytes).sum::<u64>();
        if bytes > u64::from(self.bounds.output_kib) * 1024 {
            return Some(RunAbort::Output);
        }
        let has_all_results = |calls| count_lines(output) == calls && output.ends_with(b"\n");
        (run.result().is_some() && !calls.is_none_or(has_all_results)).then_some(RunAbort::Results)
    }

    fn seed(&self, number: u64) -> [u8; 32] {
        Digest::of(Domain::Randomness, &[&self.files.0[..], &number.to_be_bytes()].concat()).0
    }
}

impl TaskKind for ProgramTask {
    fn subject(&self) -> String {
        "runs of a user's program".to_owned()
    }

    fn audits(&self) -> AuditMethod {
        // The check program does not apply to a fold, so the auditor repeats the fold instead.
        if self.is_checked { AuditMethod::SampledItems } else { AuditMethod::Nothing }
    }

    fn needs(&self) -> Vec<Need> {
        let answers = if self.inputs.is_empty() { Version::First } else { Version::Third };
        answers
            .need()
            .into_iter()
            .chain([super::protocol::CAPABILITY.at_least(self.setup.sandbox.rules)])
            .collect()
    }

    fn outcome_bytes_max(&self) -> u64 {
        let runs = match self.step() {
            Some(ProgramStep::Runs(runs)) => runs.end - runs.start,
            _ => 1,
        };
        let run = u64::from(self.bounds.output_kib) * 1024 + 64;
        runs.saturating_mul(run).saturating_add(OUTCOME_OVERHEAD_BYTES_MAX)
    }
}
