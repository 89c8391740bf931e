//! Measures the throughput, latency and cost of majority verdicts.
//!
//! *Single* runs a job with one check per task, so each verdict has its own leases, ballots and tally.
//! *Batched* puts many checks in each task. The two alternate, and the median run of each is reported.
//! *Latency* times one check at a time on an idle cluster, from submission until the client has the result.
//! The single rate comes with the bytes on the wire and the CPU time of each stage.
//!
//! This crate implements `coordinator bench agreement`, so it cannot depend on the coordinator. It reaches a
//! cluster through the [`BenchTarget`] trait, and the caller supplies the function that writes to the ledger.
#![forbid(unsafe_code)]

mod load;
mod plot;
mod stages;

use std::num::NonZeroU32;

use bytes::Bytes;
use clap::{Args, ValueEnum};
use serde::Serialize;
use wire::status::{JobProgress, WorkerStatus};

pub use load::{CHECK, Latency, Rate};
pub use plot::{SweepPoint, draw, draw_costs};
pub use stages::{Stages, measure_stages};

/// The batched measurement sends this many times more checks, because each costs far less.
const BATCHED_FACTOR: u32 = 20;
/// The batch sizes in a plot.
const SWEEP_BATCHES: [u32; 6] = [1, 4, 16, 64, 256, 1024];
/// The worker counts in a plot.
const SWEEP_WORKERS: [u32; 4] = [3, 10, 30, 100];
/// Each point of a plot divides the number of checks by this factor.
const SWEEP_DIVISOR: u32 = 4;

/// The client operations that the benchmark needs from a cluster.
pub trait BenchTarget: Sync {
    type Error: From<MeasurementError>;

    /// Submits a job and waits for its last verdict.
    fn decide(
        &self,
        job: &str,
        checks: Bytes,
    ) -> impl Future<Output = Result<JobProgress, Self::Error>> + Send;

    /// Submits a job and waits until the client has every outcome.
    fn ask(&self, job: &str, checks: Option<Bytes>) -> impl Future<Output = Result<(), Self::Error>> + Send;

    /// Returns the status of the workers, including their traffic counters.
    fn workers(&self) -> impl Future<Output = Result<Vec<WorkerStatus>, Self::Error>> + Send;
}

/// Why a measurement failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct MeasurementError(pub String);

impl MeasurementError {
    fn of(error: &impl ToString) -> Self {
        Self(error.to_string())
    }
}

// The size of the measurement. Not a doc comment, because clap would print that as the command's description.
#[derive(Debug, Clone, Args)]
pub struct Load {
    /// How many checks measure the single rate, which has one check in each task. The batched rate uses 20
    /// times as many
    #[arg(long, default_value = "20000")]
    pub items: NonZeroU32,
    /// How many checks each task of the batched rate has
    #[arg(long, default_value = "1000")]
    pub batch: NonZeroU32,
    /// How many checks measure the latency, one after the other
    #[arg(long, default_value = "500")]
    pub singles: NonZeroU32,
    /// How often each rate is measured. The median is reported
    #[arg(long, default_value = "3")]
    pub rounds: NonZeroU32,
    /// Run only this measurement
    #[arg(long, value_enum)]
    pub only: Option<AgreementMetric>,
}

/// A measurement that can be run by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum AgreementMetric {
    /// Verdicts per second, with one check per task
    Single,
    /// Checks per second, with many checks per task
    Batched,
    /// Latency of one verdict on an idle cluster
    Latency,
}

/// The results of the benchmark.
#[derive(Debug, Serialize)]
pub struct AgreementResults {
    pub check: &'static str,
    /// The number of checks per task in the batched measurement.
    pub batch: u32,
    /// The rate with one check per task.
    pub single: Option<Rate>,
    /// The network traffic of the single measurement.
    pub wire: Option<WireTraffic>,
    /// The rate with `batch` checks per task.
    pub batched: Option<Rate>,
    pub latency: Option<Latency>,
}

/// The traffic between the coordinator and its workers for single checks.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct WireTraffic {
    /// UDP payload bytes per verdict, in both directions and over all workers.
    pub bytes_per_verdict: f64,
    pub ballots_per_bundle: f64,
}

/// Runs the measurements that `load` selects.
///
/// # Errors
/// Fails if a request to the cluster fails or a verdict is not the expected one.
pub async fn measure<C: BenchTarget>(cluster: &C, load: &Load) -> Result<AgreementResults, C::Error> {
    let items = load.items.get();
    let batch = load.batch.get();
    let wants = |metric| load.only.is_none_or(|only| only == metric);
    // Warm up threads, caches and congestion windows.
    load::rate(cluster, items.min(1000), 1).await?;
    let mut single = Vec::new();
    let mut batched = Vec::new();
    let mut wires = Vec::new();
    for _ in 0..load.rounds.get() {
        if wants(AgreementMetric::Single) {
            let before = cluster.workers().await?;
            single.push(load::rate(cluster, items, 1).await?);
            wires.push(wire(&before, &cluster.workers().await?, items));
        }
        if wants(AgreementMetric::Batched) {
            let checks = items.saturating_mul(BATCHED_FACTOR).max(batch);
            batched.push(load::rate(cluster, checks, batch).await?);
        }
    }
    let latency = if wants(AgreementMetric::Latency) {
        Some(load::latency(cluster, load.singles.get(), 1).await?)
    } else {
        None
    };
    let single = load::median(single);
    let batched = load::median(batched);
    Ok(AgreementResults { check: CHECK, batch, single, wire: wires.pop(), batched, latency })
}

#[expect(clippy::cast_precision_loss, reason = "counts of one run are far below 2^53")]
fn wire(before: &[WorkerStatus], after: &[WorkerStatus], verdicts: u32) -> WireTraffic {
    let sum = |of: fn(&WorkerStatus) -> u64| {
        let total = |workers: &[WorkerStatus]| workers.iter().map(of).sum::<u64>();
        total(after).saturating_sub(total(before)) as f64
    };
    let bytes = sum(|worker| worker.sent_bytes) + sum(|worker| worker.received_bytes);
    WireTraffic {
        bytes_per_verdict: bytes / f64::from(verdicts),
        ballots_per_bundle: sum(|worker| worker.ballots) / sum(|worker| worker.bundles).max(1.0),
    }
}

/// What one point of a plot is measured with.
#[derive(Debug, Clone, Copy)]
pub struct SweepSetting {
    pub batch: u32,
    pub workers: u32,
}

/// Returns the points of a plot. Each point needs its own cluster.
pub fn sweep() -> impl Iterator<Item = SweepSetting> {
    let of_batches = SWEEP_BATCHES.map(|batch| SweepSetting { batch, workers: SWEEP_WORKERS[0] });
    let of_workers = SWEEP_WORKERS.map(|workers| SweepSetting { batch: 1, workers });
    of_batches.into_iter().chain(of_workers.into_iter().skip(1))
}

/// Measures one point of a plot.
///
/// # Errors
/// Fails if a request to the cluster fails or a verdict is not the expected one.
pub async fn point<C: BenchTarget>(
    cluster: &C,
    load: &Load,
    SweepSetting { batch, workers }: SweepSetting,
) -> Result<SweepPoint, C::Error> {
    let checks = (load.items.get() / SWEEP_DIVISOR).max(1).saturating_mul(batch.min(BATCHED_FACTOR));
    load::rate(cluster, (checks / 10).max(1), batch).await?;
    let rate = load::rate(cluster, checks, batch).await?;
    let latency = load::latency(cluster, (load.singles.get() / SWEEP_DIVISOR).max(1), batch).await?;
    Ok(SweepPoint { batch, workers, rate, latency })
}
