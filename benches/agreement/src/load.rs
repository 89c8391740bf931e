//! Generates the benchmark's load: many checks at once for throughput, and sequential checks for latency.

use std::time::{Duration, Instant};

use bytes::Bytes;
use hdrhistogram::Histogram;
use job::ask_job_text;
use serde::Serialize;
use wire::status::JobState;

use crate::{BenchTarget, MeasurementError};

/// The expression that the benchmark verifies.
pub const CHECK: &str = "2 * 2 * 2 * 2 == 16";

/// The throughput of one run.
#[derive(Debug, Clone, Serialize)]
pub struct Rate {
    pub checks: u32,
    /// The number of tasks, each with its own vote.
    pub tasks: u64,
    /// The time from submission to the last verdict.
    pub elapsed_s: f64,
    pub checks_per_s: f64,
    pub tasks_per_s: f64,
    /// The CPU time of this process per check, if the OS reports it. With an embedded cluster, this covers
    /// the coordinator, all workers and the client.
    pub cpu_us_per_check: Option<f64>,
}

/// A latency distribution.
#[derive(Debug, Clone, Serialize)]
pub struct Latency {
    /// The number of samples.
    pub items: u32,
    pub p50_ms: f64,
    pub p99_ms: f64,
    /// The 99.9th percentile.
    pub p999_ms: f64,
    pub max_ms: f64,
}

/// Returns a job file with `batch` checks per task.
pub(super) fn job_text(batch: u32) -> String {
    format!(
        "name = \"bench\"\nkind = \"expressions\"\n[expressions]\nfile = \"checks.txt\"\nbatch = {batch}\n\
         [policy]\ntolerate = 1\n"
    )
}

/// Submits one job with `checks` checks, `batch` per task, and waits for the last verdict.
///
/// # Errors
/// Fails if a request to the cluster fails or a check is not accepted.
pub(super) async fn rate<C: BenchTarget>(cluster: &C, checks: u32, batch: u32) -> Result<Rate, C::Error> {
    let lines = format!("{CHECK}\n").repeat(checks as usize);
    let cpu_before_s = cpu_s();
    let started = Instant::now();
    let progress = cluster.decide(&job_text(batch), lines.into()).await?;
    let elapsed_s = started.elapsed().as_secs_f64();
    let cpu_us = cpu_s().zip(cpu_before_s).map(|(after_s, before_s)| (after_s - before_s) * 1e6);
    if progress.state != JobState::Reconciled {
        let reason = format!("{} of {} tasks were not accepted", progress.unaccepted, progress.tasks);
        return Err(MeasurementError(reason).into());
    }
    // A job has far fewer than 2^32 tasks.
    let tasks = u32::try_from(progress.tasks).unwrap_or(u32::MAX);
    Ok(Rate {
        checks,
        tasks: progress.tasks,
        elapsed_s,
        checks_per_s: f64::from(checks) / elapsed_s,
        tasks_per_s: f64::from(tasks) / elapsed_s,
        cpu_us_per_check: cpu_us.map(|us| us / f64::from(checks)),
    })
}

/// Returns the run with the median rate.
pub(super) fn median(mut rates: Vec<Rate>) -> Option<Rate> {
    rates.sort_by(|one, other| one.checks_per_s.total_cmp(&other.checks_per_s));
    let middle = rates.len() / 2;
    (!rates.is_empty()).then(|| rates.swap_remove(middle))
}

/// Returns the CPU seconds of this process. Linux reports them in hundredths.
fn cpu_s() -> Option<f64> {
    let stat = std::fs::read_to_string("/proc/self/stat").ok()?;
    // The process name in parentheses may contain any character. User and system time are the 12th and 13th
    // fields after it (proc(5)).
    let mut fields = stat.rsplit_once(')')?.1.split_whitespace().skip(11);
    let mut hundredths = || fields.next()?.parse::<u32>().ok();
    Some((f64::from(hundredths()?) + f64::from(hundredths()?)) / 100.0)
}

/// Submits `items` tasks of `batch` checks one at a time, and times each until the client has its result.
///
/// # Errors
/// Fails if a request to the cluster fails or a task has no accepted outcome.
pub(super) async fn latency<C: BenchTarget>(
    cluster: &C,
    items: u32,
    batch: u32,
) -> Result<Latency, C::Error> {
    let text = job_text(batch);
    let lines = Bytes::from(format!("{CHECK}\n").repeat(batch as usize));
    let mut times =
        Histogram::<u64>::new_with_bounds(1, 60_000_000, 3).map_err(|error| MeasurementError::of(&error))?;
    let single_check = ask_job_text(CHECK);
    for _ in 0..items {
        let started = Instant::now();
        if batch == 1 {
            cluster.ask(&single_check, None).await?;
        } else {
            cluster.ask(&text, Some(lines.clone())).await?;
        }
        times.saturating_record(u64::try_from(started.elapsed().as_micros()).unwrap_or(u64::MAX));
    }
    let ms = |us: u64| Duration::from_micros(us).as_secs_f64() * 1e3;
    let at = |quantile| ms(times.value_at_quantile(quantile));
    Ok(Latency { items, p50_ms: at(0.5), p99_ms: at(0.99), p999_ms: at(0.999), max_ms: ms(times.max()) })
}
