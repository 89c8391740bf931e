//! Defines the task of a `program` job. A task names the job's files by digest and carries everything else
//! that its runs depend on.

use serde::{Deserialize, Serialize};
use wire::{
    digest::{Digest, Domain},
    limits::OUTCOME_OVERHEAD_BYTES_MAX,
};

use super::{
    Bounds, IntegerRange,
    layout::{ProgramStep, RunLayout},
    protocol::RunInput,
};
use crate::{answers::Version, capability::Need, kinds::traits::TaskKind, policy::AuditMethod};

/// A batch of runs of the job's program, or one run that folds the outputs of other tasks. It names their outcomes by
/// digest, so a fold is also a pure function of its bytes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProgramTask {
    /// The version of the sandbox rules.
    pub rules: u32,
    /// The digest of the job's [`ProgramFiles`](super::ProgramFiles).
    pub files: Digest,
    /// The arguments passed to every run.
    pub arguments: Vec<String>,
    /// If set, each run gets the bounds of its subrange as its last two arguments.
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
/// The second to last argument of a check run.
const CHECK: &str = "check";

impl ProgramTask {
    /// Returns the task's work, or `None` if `index` is past the last task.
    #[must_use]
    pub fn step(&self) -> Option<ProgramStep> {
        self.layout.step(self.index)
    }

    /// Builds the input of run `number`. `input` comes from the job's files.
    #[must_use]
    pub fn run(&self, number: u64, input: Vec<u8>) -> RunInput {
        let mut arguments = self.arguments.clone();
        if let Some([first, last]) = self.numbers.and_then(|numbers| numbers.subrange(number)) {
            arguments.extend([first.to_string(), last.to_string()]);
        }
        RunInput { arguments, input, seed: self.seed(number) }
    }

    /// Builds the input of the run that folds `outputs`.
    #[must_use]
    pub fn fold(&self, outputs: Vec<u8>) -> RunInput {
        let mut arguments = self.arguments.clone();
        arguments.push(FOLD.to_owned());
        RunInput { arguments, input: outputs, seed: self.seed(u64::MAX - self.index) }
    }

    /// Builds the input of the run that checks `output`. Its standard input is the checked run's input
    /// followed by `output`.
    #[must_use]
    pub fn check(&self, run: RunInput, output: &[u8]) -> RunInput {
        let RunInput { mut arguments, mut input, seed } = run;
        arguments.extend([CHECK.to_owned(), input.len().to_string()]);
        input.extend_from_slice(output);
        RunInput { arguments, input, seed }
    }

    fn seed(&self, number: u64) -> [u8; 32] {
        Digest::of(Domain::Randomness, &[&self.files.0[..], &number.to_be_bytes()].concat()).0
    }
}

impl TaskKind for ProgramTask {
    fn audits(&self) -> AuditMethod {
        // The check program does not apply to a fold, so the auditor repeats the fold instead.
        if self.is_checked { AuditMethod::SampledItems } else { AuditMethod::Nothing }
    }

    fn needs(&self) -> Vec<Need> {
        let answers = if self.inputs.is_empty() { Version::First } else { Version::Third };
        answers.need().into_iter().chain([super::protocol::CAPABILITY.at_least(self.rules)]).collect()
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
