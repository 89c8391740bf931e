//! Runs a job's program on this machine, for `coordinator check`: its first task twice, or one chosen run.

use std::{fmt::Write as _, sync::Arc, time::Duration};

use cli::byte_size::ByteSize;
use client::exit::CommandError;
use job::programs::{Run, RunAbort, RunReport, Trap};
use serde::Serialize;
use serde_json::{Value, json};
use user_files::job_file::CheckedJob;
use wire::{
    limits::{PROGRAM_INSTRUCTIONS_MAX, PROGRAM_MEMORY_MIB_MAX},
    thousands::with_commas,
};
use worker::programs::{LocalPrograms, RepeatedTask};

use crate::kinds::traits::Trial;

/// The maximum number of bytes shown of a program's output or errors.
const SHOWN_BYTES: usize = 400;

const PROPOSED_INSTRUCTIONS_MIN: u64 = 1_000_000;
/// The proposed memory is a multiple of this.
const PROPOSED_MEMORY_STEP_MIB: u64 = 16;

fn programs_of(job: &CheckedJob) -> Result<Option<Arc<LocalPrograms>>, CommandError> {
    LocalPrograms::of(&job.plan, &job.pieces).map_err(|error| CommandError::Input(error.to_string()))
}

/// One run of a job's program.
pub struct SingleRun {
    number: u64,
    report: RunReport,
}

impl SingleRun {
    /// Executes run `number`, counted from 1.
    ///
    /// # Errors
    /// [`CommandError::Input`] if there is no such run, or if it cannot start.
    pub fn of(job: &CheckedJob, number: u64) -> Result<Self, CommandError> {
        let no_program = || CommandError::Input("--run is for a job with a program".to_owned());
        let report = programs_of(job)?.ok_or_else(no_program)?.single_run(number);
        Ok(Self { number, report: report.map_err(|error| CommandError::Input(error.to_string()))? })
    }

    pub fn is_successful(&self) -> bool {
        self.report.run.result().is_some()
    }

    pub fn to_json(&self) -> Value {
        json!({ "run": self.number, "runs": [run_to_json(&self.report)] })
    }

    pub fn to_text(&self) -> String {
        let Self { number, report } = self;
        let instructions = with_commas(report.instructions);
        let memory = ByteSize(report.memory_bytes);
        let end = report.run.refusal().unwrap_or_else(|| "it ended with the code 0".to_owned());
        let mut text =
            format!("run {number} took {instructions} instructions and {memory} of memory: {end}\n");
        if let Run::Ended { output, .. } = &report.run {
            show(&mut text, "output", output, SHOWN_BYTES);
        }
        text.push_str(hint(&report.run));
        show(&mut text, "errors", &report.stderr, report.stderr.len());
        text
    }
}

/// The result of running the first task twice.
pub(super) struct TrialRun {
    runs: Vec<RunReport>,
    /// The time of one execution, excluding compilation.
    elapsed: Duration,
    /// Whether both executions gave the same result.
    is_deterministic: bool,
    /// Whether every run produced a valid output.
    is_successful: bool,
}

/// Values for two keys of the job file.
#[derive(Serialize)]
struct ProposedBounds {
    instructions: u64,
    memory_mib: u64,
}

impl TrialRun {
    /// Returns `None` if the job has no program.
    pub(super) fn of(job: &CheckedJob) -> Result<Option<Self>, CommandError> {
        let Some(programs) = programs_of(job)? else { return Ok(None) };
        let RepeatedTask { first, second, elapsed } =
            programs.trial_run().map_err(|error| CommandError::Input(error.to_string()))?;
        Ok(Some(Self {
            elapsed,
            is_deterministic: first
                .iter()
                .map(|report| &report.run)
                .eq(second.iter().map(|report| &report.run)),
            is_successful: first.iter().all(|report| report.run.result().is_some()),
            runs: first,
        }))
    }

    /// Returns values for `instructions` and `memory_mib` that leave room for heavier runs than the measured ones.
    /// Returns `None` if a run failed.
    fn proposal(&self) -> Option<ProposedBounds> {
        let instructions =
            self.runs.iter().map(|report| report.instructions).max().filter(|_| self.is_successful)?;
        let memory_mib = self.runs.iter().map(|report| report.memory_bytes.div_ceil(1 << 20)).max()?;
        let instructions =
            instructions.saturating_mul(10).clamp(PROPOSED_INSTRUCTIONS_MIN, PROGRAM_INSTRUCTIONS_MAX);
        let instructions = instructions.next_multiple_of(10_u64.pow(instructions.ilog10()));
        let memory_mib = (2 * memory_mib).next_multiple_of(PROPOSED_MEMORY_STEP_MIB);
        let memory_mib = memory_mib.clamp(PROPOSED_MEMORY_STEP_MIB, PROGRAM_MEMORY_MIB_MAX.into());
        Some(ProposedBounds { instructions, memory_mib })
    }
}

impl Trial for TrialRun {
    fn elapsed(&self) -> Duration {
        self.elapsed
    }

    fn is_sound(&self) -> bool {
        self.is_deterministic && self.is_successful
    }

    fn to_text(&self) -> String {
        trial_to_text(self)
    }

    fn add_to_json(&self, object: &mut Value) {
        object["runs"] = self.runs.iter().map(run_to_json).collect();
        object["proposed"] = json!(self.proposal());
        object["same_twice"] = json!(self.is_deterministic);
    }
}

fn run_to_json(execution: &RunReport) -> Value {
    let RunReport { run, instructions, memory_bytes, stderr } = execution;
    let (code, output) = match run {
        Run::Ended { code, output } => (Some(*code), Some(String::from_utf8_lossy(output))),
        Run::Stopped(_) => (None, None),
    };
    json!({
        "exit_code": code,
        "output": output,
        "stopped": if let Run::Stopped(stop) = run { Some(stop) } else { None },
        "instructions": instructions,
        "memory_bytes": memory_bytes,
        "errors": String::from_utf8_lossy(stderr),
    })
}

fn trial_to_text(trial: &TrialRun) -> String {
    let mut text = String::new();
    let instructions_max = trial.runs.iter().map(|execution| execution.instructions).max().unwrap_or(0);
    let longest =
        trial.runs.iter().filter_map(|execution| execution.run.result()).map(<[u8]>::len).max().unwrap_or(0);
    // Writing to a string cannot fail.
    let _ = writeln!(
        text,
        "ran it twice, in {:.2} s each: at most {} instructions and {} bytes of output a run",
        trial.elapsed.as_secs_f64(),
        with_commas(instructions_max),
        with_commas(longest as u64)
    );
    if !trial.is_deterministic {
        let _ = writeln!(text, "the two executions differ, which no program can cause; please report this");
    }
    let bad = trial.runs.iter().position(|execution| execution.run.result().is_none());
    let shown = &trial.runs[bad.unwrap_or(0)];
    match &shown.run {
        Run::Ended { code: 0, output } => show(&mut text, "output", output, SHOWN_BYTES),
        Run::Ended { code, output } => {
            let _ = writeln!(
                text,
                "run {} ended with the code {code}, so its output does not count",
                bad.unwrap_or(0) + 1
            );
            show(&mut text, "output", output, SHOWN_BYTES);
        }
        Run::Stopped(stop) => {
            let _ = writeln!(text, "run {} was stopped: {stop}", bad.unwrap_or(0) + 1);
        }
    }
    text.push_str(hint(&shown.run));
    show(&mut text, "errors", &shown.stderr[shown.stderr.len().saturating_sub(SHOWN_BYTES)..], SHOWN_BYTES);
    if let Some(ProposedBounds { instructions, memory_mib }) = trial.proposal() {
        let instructions = with_commas(instructions).replace(',', "_");
        let _ = writeln!(
            text,
            "for runs with up to ten times the work and twice the memory: instructions = {instructions}, memory_mib = {memory_mib}"
        );
    }
    text
}

/// Returns a line with the usual cause of a run's failure, or nothing.
fn hint(run: &Run) -> &'static str {
    if *run == Run::Stopped(RunAbort::Trap(Trap::OutOfBounds)) {
        return "  in C and C++ the stack has 64 KB; for more, link with -Wl,-z,stack-size=8388608,--stack-first\n";
    }
    ""
}

/// Appends the beginning of a program's output to `text`, line by line.
fn show(text: &mut String, name: &str, bytes: &[u8], shown_bytes: usize) {
    let written = String::from_utf8_lossy(&bytes[..bytes.len().min(shown_bytes)]);
    for line in written.lines() {
        let plain: String = line.chars().filter(|character| !character.is_control()).collect();
        let _ = writeln!(text, "  {name}: {plain}");
    }
    if bytes.len() > shown_bytes {
        let _ = writeln!(text, "  {name}: … {} bytes more", bytes.len() - shown_bytes);
    }
}
