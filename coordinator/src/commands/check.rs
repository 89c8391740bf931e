//! Implements `coordinator check`: reports whether a job can run and estimates its cost. If the job has a
//! program, its first task runs twice.

use std::{fmt::Write as _, process::ExitCode, time::Duration};

use job::programs::{Run, RunAbort, RunReport, Trap};
use serde_json::json;
use wire::{
    limits::{PROGRAM_INSTRUCTIONS_MAX, PROGRAM_MEMORY_MIB_MAX},
    status::format_estimate,
    thousands::with_commas,
};

use crate::{
    arguments::Check,
    byte_size::ByteSize,
    client::job_file::{self, CheckedJob},
    embedded::recheck::{estimate, single_run, trial_run},
    exit::{CommandError, DONE, INCOMPLETE},
};

/// The maximum number of bytes shown of a program's output or errors.
const SHOWN_BYTES: usize = 400;

pub(super) fn run(arguments: &Check) -> Result<ExitCode, CommandError> {
    let job = job_file::read(&arguments.job)?;
    if let Some(number) = arguments.run {
        let report = single_run(&job, number).map_err(CommandError::Input)?;
        print_run(arguments, number, &report);
        return Ok(ExitCode::from(if report.run.result().is_some() { DONE } else { INCOMPLETE }));
    }
    let disagreement = || {
        Some(format!("the two formulas give different numbers, from {}", estimate::disagreement(&job.plan)?))
    };
    if let Some(flaw) = job.spec.flaw().or_else(disagreement) {
        return Err(CommandError::Input(flaw));
    }
    let tried = trial_run(&job).map_err(CommandError::Input)?;
    let Some(([first, second], elapsed)) = tried else {
        print_report(arguments, &job, None);
        return Ok(ExitCode::from(DONE));
    };
    let trial = TrialRun {
        elapsed,
        is_deterministic: first
            .iter()
            .map(|execution| &execution.run)
            .eq(second.iter().map(|execution| &execution.run)),
        is_successful: first.iter().all(|execution| execution.run.result().is_some()),
        runs: first,
    };
    print_report(arguments, &job, Some(&trial));
    Ok(ExitCode::from(if trial.is_deterministic && trial.is_successful { DONE } else { INCOMPLETE }))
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

fn print_run(arguments: &Check, number: u64, report: &RunReport) {
    if arguments.json {
        return println!("{}", json!({ "run": number, "runs": [to_json(report)] }));
    }
    let (instructions, memory) = (with_commas(report.instructions), ByteSize(report.memory_bytes));
    let end = report.run.refusal().unwrap_or_else(|| "it ended with the code 0".to_owned());
    let mut text = format!("run {number} took {instructions} instructions and {memory} of memory: {end}\n");
    if let Run::Ended { output, .. } = &report.run {
        show(&mut text, "output", output, SHOWN_BYTES);
    }
    text.push_str(hint(&report.run));
    show(&mut text, "errors", &report.stderr, report.stderr.len());
    print!("{text}");
}

fn print_report(arguments: &Check, job: &CheckedJob, trial: Option<&TrialRun>) {
    let (name, tasks) = (&job.spec.name, job.plan.tasks());
    let memory_bytes = estimate::memory_bytes(&job.plan, &job.spec.policy);
    let time = match trial {
        Some(trial) => Some(trial.elapsed.saturating_mul(u32::try_from(tasks).unwrap_or(u32::MAX))),
        None => estimate::seconds(&job.plan, &job.spec.policy)
            .and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()),
    };
    if arguments.json {
        let runs = trial.map(|trial| trial.runs.iter().map(to_json).collect::<Vec<_>>());
        println!(
            "{}",
            json!({
                "job": name,
                "tasks": tasks,
                "first_task": job.plan.summary(0),
                "memory_bytes": memory_bytes,
                "estimated_s": time.map(|time| time.as_secs_f64()),
                "runs": runs,
                "proposed": trial.and_then(TrialRun::proposal).map(
                    |(instructions, memory_mib)| json!({ "instructions": instructions, "memory_mib": memory_mib })
                ),
                "same_twice": trial.map(|trial| trial.is_deterministic),
            })
        );
        return;
    }
    let plural = if tasks == 1 { "" } else { "s" };
    println!("{name}: {} task{plural}, the first is {}", with_commas(tasks), job.plan.summary(0));
    if let Some(trial) = trial {
        print!("{}", to_text(trial));
    }
    println!("memory: up to {} for a task", ByteSize(memory_bytes));
    let on = if trial.is_some() { "one thread" } else { "the CPU" };
    match time.map(|time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX)) {
        None => println!("time: unknown, as a short measurement showed no progress"),
        Some(..1000) => println!("time: under a second for each replica, on {on} of this machine"),
        Some(ms) => println!("time: {} for each replica, on {on} of this machine", format_estimate(ms)),
    }
}

fn to_json(execution: &RunReport) -> serde_json::Value {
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

fn to_text(trial: &TrialRun) -> String {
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
