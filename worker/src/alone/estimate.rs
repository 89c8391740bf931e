//! Estimates the time and memory that a job would take on one worker like this machine, by sampling it for a
//! few seconds.

use std::{
    collections::BTreeSet,
    num::NonZeroUsize,
    ops::Range,
    sync::{Arc, mpsc},
    thread,
    time::{Duration, Instant},
};

use arithmetic::control::Control;
use compute::{audit, engine};
use job::{
    outcome::Outcome,
    plan::Plan,
    policy::Policy,
    task::{RequestedWork, Task, TaskSample},
};
use wire::{domain::Axis, formula::Formula};

use super::timed_powers::TimedPowers;
use crate::{config::threads_available, machine::memory};

/// A task's samples are computed until one takes at least this long.
const SAMPLE_MIN: Duration = Duration::from_millis(250);
/// A task without samples is cancelled after this time, and its duration is
/// extrapolated from its progress.
const SAMPLE_MAX: Duration = Duration::from_secs(1);
/// It gets this much more if it shows no progress by then. The trial division of a long number takes some seconds.
const PATIENCE: Duration = Duration::from_secs(4);
/// The maximum number of sampled tasks. They are spread evenly over the job.
const SAMPLES: u8 = 64;
/// No further sample starts after this long, and none runs longer.
const SAMPLING_MAX: Duration = Duration::from_secs(3);
/// The same for the scans that a job requests, which are sampled afterwards.
const REQUESTS_SAMPLING_MAX: Duration = Duration::from_secs(2);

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

/// Returns whether this machine has the memory for a task of the job now, and `spare_bytes` beside it.
pub fn fits_memory(plan: &Plan, policy: &Policy, spare_bytes: u64) -> bool {
    let needed_bytes = memory_bytes(plan, policy).saturating_add(spare_bytes);
    memory::available_bytes(threads_available()).is_none_or(|available_bytes| needed_bytes <= available_bytes)
}

/// Returns whether GMP on this system can hold the numbers of the witnesses for the job's first task.
pub fn witness_fits_integers(plan: &Plan, policy: &Policy) -> bool {
    plan.task(0)
        .is_none_or(|task| formulas(&task, policy).all(|formula| audit::fits_integers(&task, formula)))
}

/// Returns why the audits that the policy asks for cannot succeed on any machine.
pub fn audit_obstacle(plan: &Plan, policy: &Policy) -> Option<String> {
    policy.audit_rule()?;
    let task = plan.task(0)?;
    let formulas = plan.answer_version().formulas(task.formulas());
    Some(audit::obstacle(&task, formulas)?.to_string())
}

/// Returns the maximum memory that a worker reserves for one task.
pub fn memory_bytes(plan: &Plan, policy: &Policy) -> u64 {
    // The largest task is the first or the last.
    let tasks = [0, plan.tasks() - 1].into_iter().filter_map(|index| plan.task(index));
    let threads = threads_available();
    let bytes = |task: Task| {
        let cache_bytes =
            if engine::uses_scan_cache(&task) { engine::ScanCache::bytes_max(threads) } else { 0 };
        task_memory_bytes(&task, policy, threads).saturating_add(cache_bytes)
    };
    let largest = tasks.map(bytes).max();
    largest.filter(|bytes| *bytes > 0).unwrap_or(engine::EXPRESSION_BYTES)
}

/// The time that this machine's CPU needs for one replica of a job.
#[derive(Debug, Clone, Default)]
pub struct TimeEstimate {
    pub seconds: f64,
    pub caveats: TimeCaveats,
    /// One task of each scan that the workers are known to request.
    pub requested: Vec<Task>,
    /// The reason for the first power that a sample has refused for its length. `seconds` leaves that power out.
    pub refused_power: Option<String>,
}

/// Why a job may take much less or more time than its estimate.
#[derive(Debug, Clone, Copy, Default)]
pub struct TimeCaveats {
    /// Whether the estimate covers the whole range of a search that one point may decide.
    pub may_end_early: bool,
    /// Whether the workers may request scans that the estimate does not cover.
    pub may_grow: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NoEstimate {
    #[error("a short measurement showed no progress")]
    NoProgress,
    #[error("a search has no end within reach, and runs until it is decided")]
    OpenRange,
}

/// The measured or extrapolated time of a task.
struct Timing {
    seconds: f64,
    /// The part of that time that belongs to skipped powers.
    skipped_s: f64,
    /// The outcome of the task, or of the sample that was timed. `None` if that was cancelled.
    outcome: Option<Outcome>,
}

impl Timing {
    /// Returns the outcome, unless it rests on the made-up value of a skipped power.
    fn true_outcome(&self) -> Option<&Outcome> {
        self.outcome.as_ref().filter(|_| self.skipped_s == 0.0)
    }

    fn ends_search(&self) -> bool {
        self.true_outcome().is_some_and(Outcome::ends_search)
    }

    /// The length of a power decides such a refusal, so it holds even after a skipped power.
    fn refused_power(&self) -> Option<String> {
        self.outcome.as_ref()?.refused_power()
    }
}

/// One sampled task of a job.
struct SampledTask {
    index: u64,
    seconds: f64,
    /// Whether it is part of a search that one point may decide, and its sample has not.
    may_end_early: bool,
    refused_power: Option<String>,
}

/// Samples the tasks of one job.
struct JobTrial<'j> {
    plan: &'j Plan,
    policy: &'j Policy,
    /// The tasks that the samples have shown to be superfluous.
    superfluous: Vec<Range<u64>>,
    /// The tasks whose requests are known.
    answered: BTreeSet<u64>,
    requested: Vec<RequestedWork>,
}

/// Estimates the time of all needed tasks of a job without a program, and of the scans that they request.
///
/// # Errors
/// [`NoEstimate`] says why the time is unknown.
#[expect(clippy::cast_precision_loss, reason = "an estimate")]
pub fn time(plan: &Plan, policy: &Policy) -> Result<TimeEstimate, NoEstimate> {
    let mut trial =
        JobTrial { plan, policy, superfluous: Vec::new(), answered: BTreeSet::new(), requested: Vec::new() };
    let mut samples = trial.sample_evenly()?;
    let sample_count = samples.len();
    samples.retain(|sample| !trial.is_superfluous(sample.index));
    let sampled_s: f64 = samples.iter().map(|sample| sample.seconds).sum();
    let mut estimate = TimeEstimate {
        seconds: sampled_s * plan.tasks() as f64 / sample_count as f64,
        caveats: TimeCaveats {
            may_end_early: samples.iter().any(|sample| sample.may_end_early),
            may_grow: false,
        },
        requested: Vec::new(),
        refused_power: samples.iter().find_map(|sample| sample.refused_power.clone()),
    };
    if plan.may_usually_grow() && plan.may_have_searches() {
        let deadline = Instant::now() + REQUESTS_SAMPLING_MAX;
        estimate.caveats.may_grow = !trial.learn_all_requests(&samples, deadline);
        let first_parts = trial.requested.iter().filter_map(|work| work.parts.first());
        estimate.requested = first_parts.map(|part| part.task.clone()).collect();
        // An open range changes the estimate most.
        trial.requested.sort_by_key(|work| !work.is_open);
        for (position, work) in trial.requested.iter().enumerate() {
            if position == 0 || Instant::now() < deadline {
                estimate.add_requested(work)?;
            } else if work.is_open {
                return Err(NoEstimate::OpenRange);
            } else {
                estimate.caveats.may_grow = true;
            }
        }
    }
    Ok(estimate)
}

impl JobTrial<'_> {
    fn is_superfluous(&self, index: u64) -> bool {
        self.superfluous.iter().any(|tasks| tasks.contains(&index))
    }

    /// Returns at least one sample. A task that is known to be superfluous takes no time.
    fn sample_evenly(&mut self) -> Result<Vec<SampledTask>, NoEstimate> {
        let sample_count = self.plan.tasks().min(SAMPLES.into());
        let began = Instant::now();
        let mut samples = Vec::new();
        // Bit-reversed order spreads even the first few samples over the job.
        let order = (0..SAMPLES).map(|number| u64::from(number.reverse_bits() >> (8 - SAMPLES.ilog2())));
        for position in order.filter(|position| *position < sample_count) {
            let index = position * self.plan.tasks() / sample_count;
            samples.push(if self.is_superfluous(index) {
                SampledTask { index, seconds: 0.0, may_end_early: false, refused_power: None }
            } else {
                self.sample(index).ok_or(NoEstimate::NoProgress)?
            });
            if began.elapsed() >= SAMPLING_MAX {
                break;
            }
        }
        Ok(samples)
    }

    /// Times a task by its slowest formula, and notes what its outcome says about other tasks.
    fn sample(&mut self, index: u64) -> Option<SampledTask> {
        let task = self.plan.task(index)?;
        let timings = formulas(&task, self.policy).map(|formula| time_task(&task, formula));
        let timings = timings.collect::<Option<Vec<_>>>()?;
        let slowest = timings.into_iter().max_by(|one, other| one.seconds.total_cmp(&other.seconds))?;
        if let Some(outcome) = &slowest.outcome {
            self.requested.extend(task.requested_work(outcome));
        }
        if let Some(outcome) = slowest.true_outcome() {
            self.superfluous.push(self.plan.superfluous_after(index, outcome));
            self.answered.insert(index);
        }
        let may_end_early = task.may_end_early() && !slowest.ends_search();
        Some(SampledTask {
            index,
            seconds: slowest.seconds,
            may_end_early,
            refused_power: slowest.refused_power(),
        })
    }

    /// Runs the other tasks that may request scans. Returns whether the requests of all are known by the deadline.
    fn learn_all_requests(&mut self, samples: &[SampledTask], deadline: Instant) -> bool {
        let mut index = 0;
        while index < self.plan.tasks() {
            if Instant::now() >= deadline {
                return false;
            }
            if let Some(search) = self.plan.search_tasks(index) {
                index = search.end;
                continue;
            }
            if samples.iter().all(|sample| sample.index != index) {
                self.sample(index);
            }
            if !self.answered.contains(&index) {
                return false;
            }
            index += 1;
        }
        true
    }
}

impl TimeEstimate {
    /// Adds the parts of a requested scan, up to the first whose sample decides it.
    fn add_requested(&mut self, work: &RequestedWork) -> Result<(), NoEstimate> {
        self.caveats.may_grow |= work.may_go_on;
        for part in &work.parts {
            let timing = time_task(&part.task, part.formula);
            if self.refused_power.is_none() {
                self.refused_power = timing.as_ref().and_then(Timing::refused_power);
            }
            if let Some(deciding) = timing.as_ref().filter(|timing| timing.ends_search()) {
                self.seconds += deciding.seconds;
                return Ok(());
            }
            if work.is_open {
                return Err(NoEstimate::OpenRange);
            }
            self.seconds += timing.ok_or(NoEstimate::NoProgress)?.seconds * part.time_factor;
            self.caveats.may_end_early |= part.task.may_end_early();
        }
        Ok(())
    }
}

/// Returns `None` if the task makes no progress.
fn time_task(task: &Task, formula: Formula) -> Option<Timing> {
    match task.samples(formula) {
        none if none.is_empty() => time_by_progress(task.clone(), formula, &[SAMPLE_MAX, PATIENCE]),
        smaller => time_by_samples(smaller),
    }
}

/// Extrapolates from the first sample that takes long enough, or else from the last that has a time. A sample that
/// ends its search takes as long as the whole task.
fn time_by_samples(samples: Vec<TaskSample>) -> Option<Timing> {
    let mut extrapolated = None;
    for TaskSample { task, formula, time_factor } in samples {
        // Even the smallest sample of a scan may take hours, because a position can hold a whole range.
        let Some(timing) = time_by_progress(task, formula, &[SAMPLING_MAX]) else { break };
        if timing.ends_search() {
            return Some(timing);
        }
        // A made-up power has ended this sample before its last position, so only a smaller one tells the time of each.
        let is_cut_short = timing.outcome.as_ref().is_some_and(Outcome::ends_search);
        if is_cut_short && extrapolated.is_some() {
            break;
        }
        let is_long_enough = timing.seconds - timing.skipped_s >= SAMPLE_MIN.as_secs_f64();
        extrapolated = Some(Timing { seconds: timing.seconds * time_factor, ..timing });
        if is_long_enough {
            break;
        }
    }
    extrapolated
}

/// Times a task. After the first of the `waits` at whose end it shows progress, cancels it and extrapolates.
fn time_by_progress(task: Task, formula: Formula, waits: &[Duration]) -> Option<Timing> {
    let control = Control::default();
    let powers = Arc::new(TimedPowers::default());
    control.set_power_engine(powers.clone());
    let (done, ended) = mpsc::sync_channel(1);
    let running = control.clone();
    thread::spawn(move || {
        let began = Instant::now();
        let outcome = engine::run_on_cpu(&task, formula, &running).ok();
        // The send fails only if the task was cancelled.
        let _ = done.send(outcome.map(|outcome| (outcome, began.elapsed())));
    });
    let timing = |elapsed: Duration, factor: f64, outcome: Option<Outcome>| {
        let skipped = powers.skipped();
        Timing {
            seconds: (elapsed + skipped).as_secs_f64() * factor,
            skipped_s: skipped.as_secs_f64() * factor,
            outcome,
        }
    };
    let mut waited = Duration::ZERO;
    for wait in waits {
        if let Ok(result) = ended.recv_timeout(*wait) {
            return result.map(|(outcome, elapsed)| timing(elapsed, 1.0, Some(outcome)));
        }
        waited += *wait;
        if control.permille() > 0 {
            break;
        }
    }
    let permille = control.permille();
    control.cancel();
    (permille > 0).then(|| timing(waited, 1000.0 / f64::from(permille), None))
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
