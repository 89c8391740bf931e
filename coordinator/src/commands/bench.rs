//! Implements `coordinator bench agreement`: starts an embedded cluster or connects to the given one, and
//! prints the measurements. The `agreement` crate defines the benchmark itself.

use std::{path::Path, process::ExitCode};

use agreement::{BenchTarget, MeasurementError, Rate, Stages, SweepPoint};
use bytes::Bytes;
use ledger::{Durability, Ledger, LedgerBatch, LedgerError};
use serde::Serialize;
use transport::task;
use wire::{
    history::{RETIRED_BENCH_FIELD, SEALED_WARNING},
    identity::SecretKey,
    status::{JobProgress, WorkerStatus},
};

use crate::{
    arguments::BenchAgreement,
    client::{self, Client, Target},
    embedded::{EmbeddedCluster, EmbeddedConfig},
    exit::{CommandError, DONE},
    nonce::nonce,
    server::state,
};

/// The measurements and the setup that produced them.
#[derive(Debug, Serialize)]
struct BenchReport {
    /// `None` for an existing cluster.
    workers: Option<u32>,
    /// Whether the ledger was on disk. `None` for an existing cluster.
    durable: Option<bool>,
    #[serde(flatten)]
    measured: agreement::AgreementResults,
    /// The CPU time of single checks, by stage.
    stages: Option<Stages>,
    /// The points of the plot.
    sweep: Vec<SweepPoint>,
}

/// Lets the benchmark drive a cluster through a client.
struct BenchClient<'c>(&'c Client);

#[derive(Debug, thiserror::Error)]
enum BenchError {
    #[error(transparent)]
    Command(#[from] CommandError),
    #[error(transparent)]
    Unexpected(#[from] MeasurementError),
}

impl BenchTarget for BenchClient<'_> {
    type Error = BenchError;

    async fn decide(&self, job: &str, checks: Bytes) -> Result<JobProgress, BenchError> {
        let job = self.0.submit(job, Some(checks), nonce().map_err(CommandError::Runtime)?).await?;
        Ok(self.0.watch(job, |_| {}).await?)
    }

    async fn ask(&self, job: &str, checks: Option<Bytes>) -> Result<(), BenchError> {
        let (_, _, mut result) = self.0.run(job, checks, |_| {}).await?;
        for _ in 0..result.tasks {
            let outcome = result.next_outcome(1 << 16).await?;
            outcome.ok_or_else(|| CommandError::Broken("a verdict came without its outcome".to_owned()))?;
        }
        Ok(())
    }

    async fn workers(&self) -> Result<Vec<WorkerStatus>, BenchError> {
        Ok(self.0.workers().await?)
    }
}

impl From<BenchError> for CommandError {
    fn from(error: BenchError) -> Self {
        match error {
            BenchError::Command(error) => error,
            BenchError::Unexpected(error) => Self::Broken(error.to_string()),
        }
    }
}

pub(super) async fn agreement(arguments: BenchAgreement) -> Result<ExitCode, CommandError> {
    if arguments.sealed {
        eprintln!("warning: {SEALED_WARNING}");
    }
    let report = match &arguments.coordinator {
        Some(text) => {
            let coordinator_dir = state::coordinator_dir(arguments.state.state_dir.as_deref());
            let target = Target::resolve(text, &coordinator_dir, &client::state_dir())?;
            let target = target.with_certificates(&arguments.state.certificates)?;
            let measured = measure(target, &arguments).await?;
            BenchReport { workers: None, durable: None, measured, stages: None, sweep: Vec::new() }
        }
        None => on_embedded(&arguments).await?,
    };
    if arguments.json {
        let mut object = serde_json::json!(report);
        object[RETIRED_BENCH_FIELD] = false.into();
        println!("{object}");
    } else {
        print(&report);
    }
    Ok(ExitCode::from(DONE))
}

/// Runs the benchmark in a spawned task, because awaiting it on the main thread would involve one more thread
/// in every wait.
async fn measure(
    target: Target,
    arguments: &BenchAgreement,
) -> Result<agreement::AgreementResults, CommandError> {
    let load = arguments.load.clone();
    let measured = tokio::spawn(async move {
        let client = Client::connect(&target).await?;
        let report = agreement::measure(&BenchClient(&client), &load).await?;
        client.close().await;
        Ok(report)
    });
    measured.await.map_err(|error| CommandError::Broken(error.to_string()))?
}

/// Runs the benchmark on a fresh embedded cluster, and on one more cluster for each point of the plot.
async fn on_embedded(arguments: &BenchAgreement) -> Result<BenchReport, CommandError> {
    let workers = arguments.workers.get();
    let durability = if arguments.durable { Durability::Synced } else { Durability::Memory };
    let start =
        |workers| EmbeddedCluster::start(EmbeddedConfig { durability, ..EmbeddedConfig::of(workers) });
    let cluster = start(workers).await?;
    let measured = measure(cluster.target(), arguments).await;
    let dir = cluster.dir().join("stages");
    let wire = measured.as_ref().ok().and_then(|measured| measured.wire);
    let stages = match wire {
        Some(wire) => {
            let bundle = nearest(wire.ballots_per_bundle);
            let profiled = task::spawn_blocking(move || stages(bundle, durability, &dir));
            profiled.await.ok().transpose()
        }
        None => Ok(None),
    };
    cluster.stop().await;
    let measured = measured?;
    let stages = stages.map_err(BenchError::from)?;
    let mut sweep = Vec::new();
    if let Some(path) = &arguments.plot {
        for setting in agreement::sweep() {
            let cluster = start(setting.workers).await?;
            let point = point(&cluster.target(), arguments, setting).await;
            cluster.stop().await;
            sweep.push(point?);
        }
        agreement::draw(&sweep, path)
            .map_err(|error| CommandError::Broken(format!("{} cannot be drawn: {error}", path.display())))?;
    }
    Ok(BenchReport { workers: Some(workers), durable: Some(arguments.durable), measured, stages, sweep })
}

async fn point(
    target: &Target,
    arguments: &BenchAgreement,
    setting: agreement::SweepSetting,
) -> Result<SweepPoint, CommandError> {
    let client = Client::connect(target).await?;
    let point = agreement::point(&BenchClient(&client), &arguments.load, setting).await?;
    client.close().await;
    Ok(point)
}

/// Measures the CPU time of each stage of a verdict, with a ledger in `dir`.
fn stages(bundle: u32, durability: Durability, dir: &Path) -> Result<Stages, MeasurementError> {
    let unexpected = |error: LedgerError| MeasurementError(error.to_string());
    std::fs::create_dir_all(dir).ok();
    let mut ledger = Ledger::open(dir, &SecretKey::from_seed(&[1; 32]), durability).map_err(unexpected)?;
    agreement::measure_stages(bundle, |entries| {
        let batch = LedgerBatch { entries: entries.to_vec(), ..LedgerBatch::default() };
        ledger.commit(batch).and_then(|_| ledger.catch_up()).map_err(unexpected)
    })
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a small positive number")]
fn nearest(ballots: f64) -> u32 {
    ballots.round().max(1.0) as u32
}

fn print(report: &BenchReport) {
    let cluster = match (report.workers, report.durable) {
        (Some(workers), Some(true)) => format!("{workers} workers in this process, ledger on the disk"),
        (Some(workers), _) => format!("{workers} workers in this process, ledger in memory"),
        (None, _) => "the cluster's workers".to_owned(),
    };
    println!("check `{}` on {cluster}, majority of three, signed, over QUIC", report.measured.check);
    if let Some(rate) = &report.measured.single {
        print_rate("single, each its own task", rate);
        print_cost(report, rate);
    }
    if let Some(rate) = &report.measured.batched {
        print_rate(&format!("batched, {} a task", report.measured.batch), rate);
    }
    if let Some(latency) = &report.measured.latency {
        println!(
            "  {:<26}p50 {:.2} ms   p99 {:.2} ms   p99.9 {:.2} ms   max {:.2} ms   ({} asked)",
            "one verdict, idle cluster",
            latency.p50_ms,
            latency.p99_ms,
            latency.p999_ms,
            latency.max_ms,
            latency.items
        );
    }
}

/// Prints the network and CPU cost of one unbatched verdict.
fn print_cost(report: &BenchReport, rate: &Rate) {
    if let Some(wire) = &report.measured.wire {
        println!(
            "    on the wire {:.0} bytes a verdict, {:.1} ballots a frame",
            wire.bytes_per_verdict, wire.ballots_per_bundle
        );
    }
    if let (Some(stages), Some(total_us)) = (&report.stages, rate.cpu_us_per_check) {
        let staged_us = stages.codec_us + stages.crypto_us + stages.tally_us + stages.ledger_us;
        println!(
            "    processor time a verdict: codec {:.1} us, crypto {:.1} us, tally {:.1} us, ledger {:.1} us, the rest \
             (transport, computing, scheduling, client) {:.1} us",
            stages.codec_us,
            stages.crypto_us,
            stages.tally_us,
            stages.ledger_us,
            (total_us - staged_us).max(0.0)
        );
    }
}

fn print_rate(name: &str, rate: &Rate) {
    let cpu = rate.cpu_us_per_check.map(|us| format!("   {us:.1} us of processor time a check"));
    println!(
        "  {name:<26}{:>9.0} checks/s {:>8.0} tasks/s   ({} checks in {:.2} s){}",
        rate.checks_per_s,
        rate.tasks_per_s,
        rate.checks,
        rate.elapsed_s,
        cpu.unwrap_or_default()
    );
}
