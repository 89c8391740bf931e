//! Measures whether a cluster gets slower with age: `cargo bench -p quorate-benches --bench age`.
//!
//! Two clusters run 2,000 jobs and 200,000 jobs of one check each. The benchmark then alternates between their
//! ledgers, and times a snapshot, a start, and the requests of `coordinator status` on a follower.
//! Options: `--rounds N` (default 5), `--items N` (the jobs of the old cluster, default 200000), and
//! `--only jobs` or `--only locks` for one measurement.

#[path = "age/locks.rs"]
mod locks;

use std::{
    error::Error,
    path::{Path, PathBuf},
    process::ExitCode,
    time::Instant,
};

use client::{Client, Target};
use futures_util::{StreamExt, TryStreamExt, stream};
use ledger::{Durability, Ledger, LedgerBatch};
use quorate_benches::{
    arguments::measure_rows_with,
    cluster::BenchCluster,
    executable::{BackgroundProcess, build, command},
    timing::{Rounds, median},
};
use record::ledger::{Entry, Record};
use tokio::runtime::Runtime;
use transport::identity;

const YOUNG_JOBS: u32 = 2_000;
const CONCURRENT_JOBS: usize = 32;
const JOB: &str = "name = \"one\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"1 + 1 == 2\"]\n";
/// A ledger writes a snapshot when it is closed after this many new entries.
const SNAPSHOT_ENTRIES: usize = 512;
/// Each round takes the median of this many requests.
const STATUS_REQUESTS: usize = 21;

fn main() -> ExitCode {
    measure_rows_with("age", 200_000, |rounds, old_jobs, only| {
        let is_chosen = |name: &str| only.is_empty() || only.iter().any(|chosen| chosen == name);
        build()?;
        if is_chosen("jobs") {
            measure(rounds, old_jobs)?;
        }
        if is_chosen("locks") {
            locks::measure()?;
        }
        Ok(())
    })
}

fn measure(rounds: usize, old_jobs: u32) -> Result<(), Box<dyn Error>> {
    let runtime = Runtime::new()?;
    let dirs = [tempfile::tempdir()?, tempfile::tempdir()?];
    for (dir, jobs) in dirs.iter().zip([YOUNG_JOBS, old_jobs]) {
        run_jobs(&runtime, dir.path(), jobs)?;
    }
    let mut snapshots = Rounds::default();
    let mut starts = Rounds::default();
    for _ in 0..rounds {
        snapshots.push(dirs.iter().map(|dir| snapshot_s(dir.path()).map(Some)).collect::<Result<_, _>>()?);
        starts.push(dirs.iter().map(|dir| start_s(dir.path()).map(Some)).collect::<Result<_, _>>()?);
    }
    let mut groups = Vec::new();
    for dir in &dirs {
        let mut cluster = BenchCluster::start(dir.path())?;
        cluster.add_coordinator()?;
        let follower = cluster.addresses().rsplit(',').next().unwrap_or_default();
        let follower = runtime.block_on(Client::connect_to_any(&owner(dir.path(), follower)?));
        groups.push((follower.ok_or("the follower does not answer")?, cluster));
    }
    let mut statuses = Rounds::default();
    for _ in 0..rounds {
        let times = groups.iter().map(|(follower, _)| runtime.block_on(status_s(follower)));
        statuses.push(times.collect::<Result<_, _>>()?);
    }
    println!("after {old_jobs} finished jobs against {YOUNG_JOBS}, medians of {rounds}");
    for (name, times) in [("status on a follower", statuses), ("a snapshot", snapshots), ("a start", starts)]
    {
        let [young_ms, old_ms] = [0, 1].map(|column| 1e3 * times.median(column).unwrap_or(f64::NAN));
        let ratio = times.ratio(1, 0).unwrap_or(f64::NAN);
        println!("  {name:21} {old_ms:.1} ms, young {young_ms:.1} ms: {ratio:.2} times as long");
    }
    Ok(())
}

fn state_dir(dir: &Path) -> PathBuf {
    dir.join("coordinator")
}

fn owner(dir: &Path, address: &str) -> Result<Target, Box<dyn Error>> {
    Ok(Target::of_owner(address.to_owned(), &identity::load_or_create(&state_dir(dir))?, None))
}

/// Runs jobs on a new cluster, and stops it.
fn run_jobs(runtime: &Runtime, dir: &Path, jobs: u32) -> Result<(), Box<dyn Error>> {
    let mut cluster = BenchCluster::start(dir)?;
    for _ in 0..3 {
        cluster.add_worker(&[])?;
    }
    let target = owner(dir, cluster.addresses())?;
    runtime.block_on(async {
        let client = Client::connect(&target).await?;
        let runs = stream::iter(0..jobs).map(Ok);
        runs.try_for_each_concurrent(CONCURRENT_JOBS, |_| async {
            client.run(JOB, None, |_| {}).await.map(drop)
        })
        .await
    })?;
    Ok(())
}

/// Returns the time to write a snapshot, make it durable and close the ledger.
fn snapshot_s(dir: &Path) -> Result<f64, Box<dyn Error>> {
    let key = identity::load_or_create(&state_dir(dir))?;
    let mut ledger = Ledger::open(&state_dir(dir), &key, Durability::Synced)?;
    let record = Record::ClientEnrolled { client: key.node_id(), operator: "bench".to_owned() };
    let entries = vec![Entry { at_ms: ledger.head().head.at_ms, record }; SNAPSHOT_ENTRIES];
    ledger.append(&LedgerBatch { entries, needs_checkpoint: true, ..LedgerBatch::default() })?;
    let started = Instant::now();
    drop(ledger);
    Ok(started.elapsed().as_secs_f64())
}

/// Returns the time from the start of the process until it leads and listens.
fn start_s(dir: &Path) -> Result<f64, Box<dyn Error>> {
    let mut serve = command("coordinator")?;
    serve.args(["serve", "--listen", "127.0.0.1:0", "--state-dir"]).arg(state_dir(dir));
    let started = Instant::now();
    let _coordinator = BackgroundProcess::start(&mut serve, "listening on ")?;
    Ok(started.elapsed().as_secs_f64())
}

async fn status_s(follower: &Client) -> Result<Option<f64>, Box<dyn Error>> {
    let mut times = Vec::new();
    for _ in 0..STATUS_REQUESTS {
        let started = Instant::now();
        follower.recent_jobs().await?;
        follower.disk_usage().await?;
        follower.members().await?;
        follower.health().await?;
        times.push(started.elapsed().as_secs_f64());
    }
    Ok(median(times))
}
