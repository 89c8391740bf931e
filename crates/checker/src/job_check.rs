//! Finds out whether a job can run, and estimates its cost. If the job has a program, its first task runs twice.

use std::{fmt::Write as _, sync::Arc, time::Duration};

use cli::byte_size::ByteSize;
use client::exit::CommandError;
use job::programs::{Run, RunAbort, RunReport, Trap};
use serde_json::{Value, json};
use user_files::job_file::CheckedJob;
use wire::{
    limits::{PROGRAM_INSTRUCTIONS_MAX, PROGRAM_MEMORY_MIB_MAX},
    status::format_estimate,
    thousands::with_commas,
};
use worker::{alone::estimate, programs::LocalPrograms};

/// The maximum number of bytes shown of a program's output or errors.
const SHOWN_BYTES: usize = 400;

/// What a job is likely to cost.
pub struct JobCheck {
    name: String,
    tasks: u64,
    first_task: String,
    memory_bytes: u64,
    /// The time of one replica of every task, or the reason why it is unknown.
    time: Result<Duration, String>,
    trial: Option<TrialRun>,
}

impl JobCheck {
    /// Samples the job for a few seconds, or runs the first task of its program twice.
    ///
    /// # Errors
    /// [`CommandError::Input`] if the job cannot give a result, or if its program cannot start.
    pub fn of(job: &CheckedJob) -> Result<Self, CommandError> {
        let disagreement = || {
            Some(format!(
                "the two formulas give different numbers, from {}",
                estimate::disagreement(&job.plan)?
            ))
        };
        if let Some(flaw) = job.spec.flaw().or_else(disagreement) {
            return Err(CommandError::Input(flaw));
        }
        let mut check = Self::untimed(job, "a short measurement showed no progress");
        if let Some(programs) = programs_of(job)? {
            let trial = TrialRun::of(&programs)?;
            check.time = Ok(trial.elapsed.saturating_mul(u32::try_from(check.tasks).unwrap_or(u32::MAX)));
            check.trial = Some(trial);
        } else if let Some(seconds) = estimate::seconds(&job.plan, &job.spec.policy) {
            check.time = Duration::try_from_secs_f64(seconds).or(check.time);
        }
        Ok(check)
    }

    /// Computes nothing. `reason` says why the time is unknown.
    pub fn untimed(job: &CheckedJob, reason: &str) -> Self {
        Self {
            name: job.spec.name.clone(),
            tasks: job.plan.tasks(),
            first_task: job.plan.summary(0),
            memory_bytes: estimate::memory_bytes(&job.plan, &job.spec.policy),
            time: Err(reason.to_owned()),
            trial: None,
        }
    }

    /// Returns `false` if a run of the job's program failed.
    pub fn is_sound(&self) -> bool {
        self.trial.as_ref().is_none_or(|trial| trial.is_deterministic && trial.is_successful)
    }

    /// Returns the object that `coordinator check --json` prints.
    pub fn to_json(&self) -> Value {
        let trial = self.trial.as_ref();
        json!({
            "job": self.name,
            "tasks": self.tasks,
            "first_task": self.first_task,
            "memory_bytes": self.memory_bytes,
            "estimated_s": self.time.as_ref().ok().map(Duration::as_secs_f64),
            "runs": trial.map(|trial| trial.runs.iter().map(run_to_json).collect::<Vec<_>>()),
            "proposed": trial.and_then(TrialRun::proposal).map(
                |(instructions, memory_mib)| json!({ "instructions": instructions, "memory_mib": memory_mib })
            ),
            "same_twice": trial.map(|trial| trial.is_deterministic),
        })
    }

    pub fn to_text(&self) -> String {
        let Self { name, first_task, .. } = self;
        let tasks = with_commas(self.tasks);
        let plural = if self.tasks == 1 { "" } else { "s" };
        let trial = self.trial.as_ref().map(trial_to_text).unwrap_or_default();
        let on = if self.trial.is_some() { "one thread" } else { "the CPU" };
        let time = match self.time.as_ref().map(|time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX)) {
            Err(reason) => format!("unknown, as {reason}"),
            Ok(..1000) => format!("under a second for each replica, on {on} of this machine"),
            Ok(ms) => format!("{} for each replica, on {on} of this machine", format_estimate(ms)),
        };
        let memory = ByteSize(self.memory_bytes);
        format!(
            "{name}: {tasks} task{plural}, the first is {first_task}\n{trial}memory: up to {memory} for a task\ntime: {time}\n"
        )
    }
}

/// Returns whether the job has a program, and this machine lacks the sandbox to run it.
pub fn lacks_sandbox(job: &CheckedJob) -> bool {
    programs_of(job).is_err()
}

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
        Ok(Self { number, report: report.map_err(CommandError::Input)? })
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
struct TrialRun {
    runs: Vec<RunReport>,
    /// The time of one execution, excluding compilation.
    elapsed: Duration,
    /// Whether both executions gave the same result.
    is_deterministic: bool,
    /// Whether every run produced a valid output.
    is_successful: bool,
}

impl TrialRun {
    fn of(programs: &Arc<LocalPrograms>) -> Result<Self, CommandError> {
        let ([first, second], elapsed) = programs.trial_run().map_err(CommandError::Input)?;
        Ok(Self {
            elapsed,
            is_deterministic: first
                .iter()
                .map(|report| &report.run)
                .eq(second.iter().map(|report| &report.run)),
            is_successful: first.iter().all(|report| report.run.result().is_some()),
            runs: first,
        })
    }

    /// Returns values for `instructions` and `memory_mib` that leave room for heavier runs than the measured ones.
    /// Returns `None` if a run failed.
    fn proposal(&self) -> Option<(u64, u64)> {
        let instructions =
            self.runs.iter().map(|report| report.instructions).max().filter(|_| self.is_successful)?;
        let memory_mib = self.runs.iter().map(|report| report.memory_bytes.div_ceil(1 << 20)).max()?;
        let instructions = instructions.saturating_mul(10).clamp(1_000_000, PROGRAM_INSTRUCTIONS_MAX);
        let instructions = instructions.next_multiple_of(10_u64.pow(instructions.ilog10()));
        Some((instructions, (2 * memory_mib).next_multiple_of(16).clamp(16, PROGRAM_MEMORY_MIB_MAX.into())))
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
    if let Some((instructions, memory_mib)) = trial.proposal() {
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
