//! Estimates the time and memory that a job would take on one worker like this machine, by sampling it for a
//! few seconds.

use std::{
    num::NonZeroUsize,
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

use arithmetic::control::Control;
use compute::engine;
use job::{
    outcome::Outcome,
    plan::Plan,
    policy::Policy,
    task::{Task, TaskSample},
};
use wire::{domain::Axis, formula::Formula};

use crate::config::threads_available;

/// A task's samples are computed until one takes at least this long.
const SAMPLE_MIN: Duration = Duration::from_millis(250);
/// A task without samples is cancelled after this time, and its duration is
/// extrapolated from its progress.
const SAMPLE_MAX: Duration = Duration::from_secs(1);
/// The maximum number of sampled tasks. They are spread evenly over the job.
const SAMPLES: u8 = 64;
/// No further sample starts after this long, and none runs longer.
const SAMPLING_MAX: Duration = Duration::from_secs(3);

/// Returns the formulas that workers will use for a task.
fn formulas(task: &Task, policy: &Policy) -> impl Iterator<Item = Formula> {
    let used = if policy.distinct.contains(&Axis::Formula) { policy.quorum as usize } else { 1 };
    task.formulas().iter().copied().take(used)
}

/// Returns the memory that a worker with these threads reserves for a task, by the largest formula that the vote needs.
pub fn task_memory_bytes(task: &Task, policy: &Policy, threads: NonZeroUsize) -> u64 {
    let bytes = |formula| engine::memory_bytes(task, formula, policy.audit_rule().is_some(), threads);
    formulas(task, policy).map(bytes).max().unwrap_or(0)
}

/// Returns the maximum memory that a worker reserves for one task.
pub fn memory_bytes(plan: &Plan, policy: &Policy) -> u64 {
    // The largest task is the first or the last.
    let tasks = [0, plan.tasks() - 1].into_iter().filter_map(|index| plan.task(index));
    let largest = tasks.map(|task| task_memory_bytes(&task, policy, threads_available())).max();
    largest.filter(|bytes| *bytes > 0).unwrap_or(engine::EXPRESSION_BYTES)
}

/// Estimates the seconds that this machine's CPU needs for all tasks of a job without a program. Returns
/// `None` if a sample makes no progress.
#[expect(clippy::cast_precision_loss, reason = "an estimate")]
pub fn seconds(plan: &Plan, policy: &Policy) -> Option<f64> {
    let sample_count = plan.tasks().min(SAMPLES.into());
    let began = Instant::now();
    let mut total_s = 0.0;
    let mut samples = 0_u64;
    // Bit-reversed order spreads even the first few samples over the job.
    let order = (0..SAMPLES).map(|number| u64::from(number.reverse_bits() >> (8 - SAMPLES.ilog2())));
    for position in
        order.filter(|position| *position < sample_count).take_while(|_| began.elapsed() < SAMPLING_MAX)
    {
        let task = plan.task(position * plan.tasks() / sample_count)?;
        samples += 1;
        let time = |formula| match task.samples(formula) {
            none if none.is_empty() => seconds_by_progress(task.clone(), formula, SAMPLE_MAX),
            smaller => seconds_by_samples(smaller),
        };
        total_s +=
            formulas(&task, policy).try_fold(0.0, |slowest, formula| Some(time(formula)?.max(slowest)))?;
    }
    Some(total_s * plan.tasks() as f64 / samples as f64)
}

/// Extrapolates from the first sample that takes long enough, or else from the last that has a time.
fn seconds_by_samples(samples: Vec<TaskSample>) -> Option<f64> {
    let mut seconds = None;
    for TaskSample { task, formula, time_factor } in samples {
        // Even the smallest sample of a scan may take hours, because a position can hold a whole range.
        let Some(elapsed_s) = seconds_by_progress(task, formula, SAMPLING_MAX) else { break };
        seconds = Some(elapsed_s * time_factor);
        if elapsed_s >= SAMPLE_MIN.as_secs_f64() {
            break;
        }
    }
    seconds
}

/// Times a task. If it takes longer than `deadline`, cancels it and extrapolates its progress.
fn seconds_by_progress(task: Task, formula: Formula, deadline: Duration) -> Option<f64> {
    let control = Control::default();
    let (done, ended) = mpsc::sync_channel(1);
    let running = control.clone();
    thread::spawn(move || {
        let began = Instant::now();
        done.send(engine::run_on_cpu(&task, formula, &running).ok().map(|_| began.elapsed()))
    });
    if let Ok(elapsed) = ended.recv_timeout(deadline) {
        return elapsed.as_ref().map(Duration::as_secs_f64);
    }
    let permille = control.permille();
    control.cancel();
    (permille > 0).then(|| deadline.as_secs_f64() * 1000.0 / f64::from(permille))
}

/// Describes where the first two formulas of the job's first task differ on its smallest sample. Returns `None` if they
/// agree.
pub fn disagreement(plan: &Plan) -> Option<String> {
    let task = plan.task(0)?;
    let compute = |formula| -> Option<Outcome> {
        let sample = task.samples(formula).into_iter().next()?;
        engine::run_on_cpu(&sample.task, sample.formula, &Control::default()).ok()
    };
    let [one, other] = *task.formulas().first_chunk()?;
    plan.describe_dispute(0, [&compute(one)?, &compute(other)?])
}
