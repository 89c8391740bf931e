//! Runs a job's program on this machine, for `coordinator check`: its first task twice, or one chosen run.

use std::{fmt::Write as _, sync::Arc, time::Duration};

use cli::byte_size::ByteSize;
use client::{exit::CommandError, summary::printable};
use job::{
    Work,
    programs::{ProgramTasks, Run, RunAbort, RunReport, Trap},
    strict_toml::quoted,
};
use serde::Serialize;
use serde_json::{Value, json};
use user_files::job_file::CheckedJob;
use wire::{
    limits::{PROGRAM_INSTRUCTIONS_MAX, PROGRAM_MEMORY_MIB_MAX},
    thousands::{counted, with_commas},
};
use worker::programs::{LocalPrograms, RepeatedTask};

use super::warnings::{self, STACK_FLAGS};
use crate::kinds::traits::{JobWarning, Trial};

/// The maximum number of bytes shown of a program's output, and of the errors of a run that succeeded.
const SHOWN_BYTES: usize = 400;
/// The maximum number of a run's output files that are named.
const SHOWN_FILES_MAX: usize = 8;

const PROPOSED_INSTRUCTIONS_MIN: u64 = 1_000_000;
/// The proposed memory is a multiple of this.
const PROPOSED_MEMORY_STEP_MIB: u64 = 16;

fn programs_of(job: &CheckedJob) -> Result<Option<Arc<LocalPrograms>>, CommandError> {
    LocalPrograms::of(&job.plan, &job.pieces).map_err(|error| CommandError::Input(error.to_string()))
}

/// A run on this machine.
struct LocalRun {
    /// Counted from 1.
    number: u64,
    report: RunReport,
    /// Why the run gave no answer.
    refusal: Option<String>,
    /// Whether the program is a Python script.
    is_script: bool,
    /// Whether the job has `outputs`.
    has_outputs: bool,
}

impl LocalRun {
    fn of(tasks: &ProgramTasks, number: u64, report: RunReport) -> Self {
        let setup = &tasks.first().setup;
        Self {
            number,
            refusal: tasks.refusal(number - 1, &report.run),
            report,
            is_script: setup.script.is_some(),
            has_outputs: !setup.sandbox.outputs.is_empty(),
        }
    }

    fn to_json(&self) -> Value {
        let RunReport { run, instructions, memory_bytes, stderr, .. } = &self.report;
        let files = run.files().iter().map(|file| json!({ "path": file.path, "bytes": file.bytes.len() }));
        json!({
            "exit_code": run.exit().map(|(code, _)| code),
            "output": run.exit().map(|(_, output)| String::from_utf8_lossy(output)),
            "files": files.collect::<Vec<_>>(),
            "refused": self.refusal,
            "stopped": if let Run::Stopped(stop) = run { Some(stop) } else { None },
            "instructions": instructions,
            "memory_bytes": memory_bytes,
            "errors": String::from_utf8_lossy(stderr),
        })
    }

    /// Appends what the run wrote, with the last `errors_bytes` of its standard error.
    fn write_details(&self, text: &mut String, errors_bytes: usize) {
        let RunReport { run, stderr, .. } = &self.report;
        if let Some((_, output)) = run.exit() {
            write_lines(text, "output", &output[..output.len().min(SHOWN_BYTES)]);
            if output.len() > SHOWN_BYTES {
                let _ = writeln!(text, "  output: … {} bytes more", output.len() - SHOWN_BYTES);
            }
        }
        self.write_files(text);
        if *run == Run::Stopped(RunAbort::Trap(Trap::OutOfBounds)) && !self.is_script {
            let _ = writeln!(
                text,
                "  a stack that overflows ends so, and so does a bad pointer; for 8 MiB of stack, link C and C++ \
                 with {STACK_FLAGS}"
            );
        }
        let skipped_bytes = stderr.len().saturating_sub(errors_bytes);
        if skipped_bytes > 0 {
            let _ = writeln!(text, "  errors: … `--run {}` shows more", self.number);
        }
        write_lines(text, "errors", &stderr[skipped_bytes..]);
    }

    fn write_files(&self, text: &mut String) {
        let files = self.report.run.files();
        for file in files.iter().take(SHOWN_FILES_MAX) {
            let _ = writeln!(
                text,
                "  file: {}, {}",
                quoted(&file.path),
                counted(file.bytes.len() as u64, "byte")
            );
        }
        if files.len() > SHOWN_FILES_MAX {
            let _ = writeln!(text, "  file: … {} more", files.len() - SHOWN_FILES_MAX);
        }
        if files.is_empty() && self.has_outputs && self.refusal.is_none() {
            text.push_str("  file: none; the run left no file that `outputs` names\n");
        }
    }
}

/// One run of a job's program.
pub struct SingleRun {
    run: LocalRun,
    warnings: Vec<JobWarning>,
}

impl SingleRun {
    /// Executes run `number`, counted from 1.
    ///
    /// # Errors
    /// [`CommandError::Input`] if there is no such run, or if it cannot start.
    pub fn of(job: &CheckedJob, number: u64) -> Result<Self, CommandError> {
        let (Some(programs), Some(tasks)) = (programs_of(job)?, job.plan.task_list::<ProgramTasks>()) else {
            return Err(CommandError::Input("--run is for a job with a program".to_owned()));
        };
        let report = programs.single_run(number).map_err(|error| CommandError::Input(error.to_string()))?;
        let mut warnings = match &job.spec.work {
            Work::Program(program) => warnings::of_modules(program, tasks),
            _ => Vec::new(),
        };
        warnings.extend(warnings::of_runs(tasks.first(), std::slice::from_ref(&report)));
        Ok(Self { run: LocalRun::of(tasks, number, report), warnings })
    }

    pub fn is_successful(&self) -> bool {
        self.run.refusal.is_none()
    }

    pub fn to_json(&self) -> Value {
        json!({ "run": self.run.number, "runs": [self.run.to_json()], "warnings": self.warnings })
    }

    pub fn to_text(&self) -> String {
        let LocalRun { number, report, refusal, .. } = &self.run;
        let instructions = with_commas(report.instructions);
        let memory = ByteSize(report.memory_bytes);
        let code = report.run.exit().map_or(0, |(code, _)| code);
        let end = refusal.clone().unwrap_or_else(|| format!("it ended with the code {code}"));
        let mut text =
            format!("run {number} took {instructions} instructions and {memory} of memory: {end}\n");
        self.run.write_details(&mut text, usize::MAX);
        text + &JobWarning::lines(&self.warnings)
    }
}

/// The result of running the first task twice.
pub(super) struct TrialRun {
    runs: Vec<LocalRun>,
    warnings: Vec<JobWarning>,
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
        let (Some(programs), Some(tasks)) = (programs_of(job)?, job.plan.task_list::<ProgramTasks>()) else {
            return Ok(None);
        };
        let RepeatedTask { first, second, elapsed } =
            programs.trial_run().map_err(|error| CommandError::Input(error.to_string()))?;
        Ok(Some(Self {
            elapsed,
            is_deterministic: first
                .iter()
                .map(|report| &report.run)
                .eq(second.iter().map(|report| &report.run)),
            is_successful: first.iter().all(|report| report.run.result().is_some()),
            warnings: warnings::of_runs(tasks.first(), &first),
            runs: (1..).zip(first).map(|(number, report)| LocalRun::of(tasks, number, report)).collect(),
        }))
    }

    /// Returns values for `instructions` and `memory_mib` that leave room for heavier runs than the measured ones.
    /// Returns `None` if a run failed.
    fn proposal(&self) -> Option<ProposedBounds> {
        let instructions =
            self.runs.iter().map(|run| run.report.instructions).max().filter(|_| self.is_successful)?;
        let memory_mib = self.runs.iter().map(|run| run.report.memory_bytes.div_ceil(1 << 20)).max()?;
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

    fn warnings(&self) -> Vec<JobWarning> {
        self.warnings.clone()
    }

    fn to_text(&self) -> String {
        trial_to_text(self)
    }

    fn add_to_json(&self, object: &mut Value) {
        object["runs"] = self.runs.iter().map(LocalRun::to_json).collect();
        object["proposed"] = json!(self.proposal());
        object["same_twice"] = json!(self.is_deterministic);
    }
}

fn trial_to_text(trial: &TrialRun) -> String {
    let mut text = String::new();
    let instructions_max = trial.runs.iter().map(|run| run.report.instructions).max().unwrap_or(0);
    let longest =
        trial.runs.iter().filter_map(|run| run.report.run.result()).map(<[u8]>::len).max().unwrap_or(0);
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
    if let Some((run, reason)) = trial.runs.iter().find_map(|run| Some((run, run.refusal.as_ref()?))) {
        let _ = match &run.report.run {
            Run::Stopped(_) => writeln!(text, "run {} was stopped: {reason}", run.number),
            _ => writeln!(text, "run {} does not count: {reason}", run.number),
        };
        // All of it, so that a traceback is whole.
        run.write_details(&mut text, usize::MAX);
    } else if let Some(run) = trial.runs.first() {
        run.write_details(&mut text, SHOWN_BYTES);
    }
    if let Some(ProposedBounds { instructions, memory_mib }) = trial.proposal() {
        let instructions = with_commas(instructions).replace(',', "_");
        let _ = writeln!(
            text,
            "for runs with up to ten times the work and twice the memory: instructions = {instructions}, memory_mib = {memory_mib}"
        );
    }
    text
}

/// Appends what a program wrote to `text`, line by line.
fn write_lines(text: &mut String, name: &str, bytes: &[u8]) {
    for line in String::from_utf8_lossy(bytes).lines() {
        let _ = writeln!(text, "  {name}: {}", printable(line));
    }
}
