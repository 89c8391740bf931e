//! Agreement throughput: how many majority verdicts a second, how long one takes, and what it costs.
//!
//! *Single*: a job whose every check is a task of its own, so that each verdict costs its own leases, ballots and tally.
//! *Batched*: many checks in a task. The two take turns, and the median run of each counts. *Latency*: one check after the
//! other on an idle cluster, from submission to the result in the client's hands. Beside the single rate stand the bytes
//! on the wire and the processor time of each stage.
//!
//! `coordinator bench agreement` is the command, so the coordinator uses this package, and this one cannot use the
//! coordinator: it sees a cluster as a client does, through [`Cluster`], and is handed what writes to the ledger.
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
pub use plot::{Point, draw, draw_costs};
pub use stages::{Stages, take_apart};

/// So many times more checks are sent in batches, where each costs far less.
const BATCHED_MORE: u32 = 20;
/// The batches of a plot.
const SWEEP_BATCHES: [u32; 6] = [1, 4, 16, 64, 256, 1024];
/// The numbers of workers of a plot.
const SWEEP_WORKERS: [u32; 4] = [3, 10, 30, 100];
/// Of the checks of an ordinary measurement, so many less are sent for one point of a plot.
const SWEEP_LESS: u32 = 4;

/// A cluster, as its client sees it.
pub trait Cluster: Sync {
    type Error: From<Unexpected>;

    /// Submits a job, and waits for its last verdict.
    fn decide(
        &self,
        job: &str,
        checks: Bytes,
    ) -> impl Future<Output = Result<JobProgress, Self::Error>> + Send;

    /// Submits a job, and waits until every outcome is in the client's hands.
    fn ask(&self, job: &str, checks: Option<Bytes>) -> impl Future<Output = Result<(), Self::Error>> + Send;

    /// Its workers, with what went to and from each so far.
    fn workers(&self) -> impl Future<Output = Result<Vec<WorkerStatus>, Self::Error>> + Send;
}

/// What cannot be measured, and why.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Unexpected(pub String);

impl Unexpected {
    fn of(error: &impl ToString) -> Self {
        Self(error.to_string())
    }
}

// How much is measured. (As documentation, this would be printed as what the command is for.)
#[derive(Debug, Clone, Args)]
pub struct Load {
    /// How many checks for the rate of checks that are each a task of their own; 20 times as many are sent in batches
    #[arg(long, default_value = "20000")]
    pub items: NonZeroU32,
    /// How many checks in one task, where they are batched
    #[arg(long, default_value = "1000")]
    pub batch: NonZeroU32,
    /// How many checks, one after the other, for the latency
    #[arg(long, default_value = "500")]
    pub singles: NonZeroU32,
    /// How often each rate is measured; the median run counts
    #[arg(long, default_value = "3")]
    pub rounds: NonZeroU32,
    /// Measure only this
    #[arg(long, value_enum)]
    pub only: Option<Part>,
}

/// What can be measured alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Part {
    /// Verdicts a second, each check its own task
    Single,
    /// Checks a second, many in a task
    Batched,
    /// The time of one verdict on an idle cluster
    Latency,
}

/// What was measured on a cluster.
#[derive(Debug, Serialize)]
pub struct Figures {
    /// The check.
    pub check: &'static str,
    /// How many checks in one task, where they are batched.
    pub batch: u32,
    /// Each check its own task.
    pub single: Option<Rate>,
    /// What went over the wire for it.
    pub wire: Option<Wire>,
    /// Many checks a task.
    pub batched: Option<Rate>,
    /// One check at a time.
    pub latency: Option<Latency>,
}

/// What the coordinator and its workers said to each other for single checks.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Wire {
    /// Bytes of UDP's payload for one verdict, both ways, all workers together.
    pub bytes_per_verdict: f64,
    /// Ballots in one frame.
    pub ballots_per_bundle: f64,
}

/// Measures agreement.
///
/// # Errors
/// When the cluster cannot be asked, or a verdict is not the expected one.
pub async fn measure<C: Cluster>(cluster: &C, load: &Load) -> Result<Figures, C::Error> {
    let (items, batch) = (load.items.get(), load.batch.get());
    let wants = |part| load.only.is_none_or(|only| only == part);
    // A first run finds threads, caches and congestion windows cold.
    load::rate(cluster, items.min(1000), 1).await?;
    let (mut single, mut batched, mut wires) = (Vec::new(), Vec::new(), Vec::new());
    for _ in 0..load.rounds.get() {
        if wants(Part::Single) {
            let before = cluster.workers().await?;
            single.push(load::rate(cluster, items, 1).await?);
            wires.push(wire(&before, &cluster.workers().await?, items));
        }
        if wants(Part::Batched) {
            let checks = items.saturating_mul(BATCHED_MORE).max(batch);
            batched.push(load::rate(cluster, checks, batch).await?);
        }
    }
    let latency =
        if wants(Part::Latency) { Some(load::latency(cluster, load.singles.get(), 1).await?) } else { None };
    let (single, batched) = (load::median(single), load::median(batched));
    Ok(Figures { check: CHECK, batch, single, wire: wires.pop(), batched, latency })
}

#[expect(clippy::cast_precision_loss, reason = "counts of one run are far below 2^53")]
fn wire(before: &[WorkerStatus], after: &[WorkerStatus], verdicts: u32) -> Wire {
    let sum = |of: fn(&WorkerStatus) -> u64| {
        let total = |workers: &[WorkerStatus]| workers.iter().map(of).sum::<u64>();
        total(after).saturating_sub(total(before)) as f64
    };
    let bytes = sum(|worker| worker.sent_bytes) + sum(|worker| worker.received_bytes);
    Wire {
        bytes_per_verdict: bytes / f64::from(verdicts),
        ballots_per_bundle: sum(|worker| worker.ballots) / sum(|worker| worker.bundles).max(1.0),
    }
}

/// The points of a plot, each for a cluster of its own: how many checks in a task, and how many workers.
pub fn sweep() -> impl Iterator<Item = (u32, u32)> {
    let of_batches = SWEEP_BATCHES.map(|batch| (batch, SWEEP_WORKERS[0]));
    let of_workers = SWEEP_WORKERS.map(|workers| (1, workers));
    of_batches.into_iter().chain(of_workers.into_iter().skip(1))
}

/// Measures one point of a plot.
///
/// # Errors
/// As [`measure`].
pub async fn point<C: Cluster>(
    cluster: &C,
    load: &Load,
    (batch, workers): (u32, u32),
) -> Result<Point, C::Error> {
    let checks = (load.items.get() / SWEEP_LESS).max(1).saturating_mul(batch.min(BATCHED_MORE));
    load::rate(cluster, (checks / 10).max(1), batch).await?;
    let rate = load::rate(cluster, checks, batch).await?;
    let latency = load::latency(cluster, (load.singles.get() / SWEEP_LESS).max(1), batch).await?;
    Ok(Point { batch, workers, rate, latency })
}
