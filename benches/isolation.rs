//! Measures how much one bad worker slows down the cluster:
//! `cargo bench -p quorate-benches --bench isolation`.
//!
//! A coordinator with a durable ledger and three workers run as separate processes. A fourth worker is
//! absent, honest, a hundred times slower, or stopped by a signal so that it does not read its connection.
//! The benchmark measures the maximum throughput of single and batched checks. Each measurement uses a fresh
//! cluster, and the four cases alternate. Options: `--rounds N` (default 5), `--items N` (default 20000),
//! `--json`.

use std::{
    env,
    error::Error,
    process::{Command, ExitCode},
};

use quorate_benches::{
    cluster::{BenchCluster, LoadKind},
    executable::{build, run},
    timing::median,
};
use serde::Serialize;

const USAGE: &str = "usage: isolation [--rounds N] [--items N] [--json]";
/// A hundred times the quarter of a millisecond that a worker needs for a batch of 1,000 checks.
const SLOW: &str = "slow=25ms";
/// The maximum fraction of throughput that the bad worker may cost.
const LOSS_MAX: f64 = 0.05;

/// The behaviour of the fourth worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum FourthWorker {
    Absent,
    Honest,
    Slow,
    Stopped,
}

const CASES: [FourthWorker; 4] =
    [FourthWorker::Absent, FourthWorker::Honest, FourthWorker::Slow, FourthWorker::Stopped];

#[derive(Debug, Serialize)]
struct IsolationResult {
    fourth: FourthWorker,
    single_per_s: Option<f64>,
    batched_per_s: Option<f64>,
}

struct IsolationBenchArgs {
    rounds: usize,
    items: u32,
    json: bool,
}

fn parse(mut args: impl Iterator<Item = String>) -> Result<IsolationBenchArgs, Box<dyn Error>> {
    let mut parsed = IsolationBenchArgs { rounds: 5, items: 20_000, json: false };
    while let Some(arg) = args.next() {
        let mut value = || args.next().ok_or_else(|| format!("{arg} needs a value; {USAGE}"));
        match arg.as_str() {
            "--rounds" => parsed.rounds = value()?.parse::<usize>()?.max(1),
            "--items" => parsed.items = value()?.parse::<u32>()?.max(1000),
            "--json" => parsed.json = true,
            // Cargo passes this flag to every benchmark.
            "--bench" => {}
            _ => return Err(format!("unknown argument {arg}; {USAGE}").into()),
        }
    }
    Ok(parsed)
}

fn main() -> ExitCode {
    match parse(env::args().skip(1)).and_then(|arguments| measure(&arguments)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

fn measure(arguments: &IsolationBenchArgs) -> Result<(), Box<dyn Error>> {
    build()?;
    let mut rates = vec![(Vec::new(), Vec::new()); CASES.len()];
    for _ in 0..arguments.rounds {
        for (fourth, (single, batched)) in CASES.into_iter().zip(&mut rates) {
            single.push(rate(fourth, LoadKind::Single, arguments.items)?);
            batched.push(rate(fourth, LoadKind::Batched, arguments.items)?);
        }
    }
    let rows = CASES.into_iter().zip(rates).map(|(fourth, (single, batched))| IsolationResult {
        fourth,
        single_per_s: median(single),
        batched_per_s: median(batched),
    });
    let rows: Vec<IsolationResult> = rows.collect();
    if arguments.json {
        println!("{}", serde_json::to_string_pretty(&rows)?);
    } else {
        print(&rows, arguments.rounds);
    }
    Ok(())
}

/// Measures the checks per second of a fresh cluster.
fn rate(fourth: FourthWorker, kind: LoadKind, items: u32) -> Result<f64, Box<dyn Error>> {
    let dir = tempfile::tempdir()?;
    let mut cluster = BenchCluster::start(dir.path())?;
    for _ in 0..3 {
        cluster.add_worker(&[])?;
    }
    match fourth {
        FourthWorker::Absent => {}
        FourthWorker::Honest => drop(cluster.add_worker(&[])?),
        FourthWorker::Slow => drop(cluster.add_worker(&["--misbehave", SLOW])?),
        FourthWorker::Stopped => {
            let id = cluster.add_worker(&[])?;
            run(Command::new("kill").args(["-STOP", &id.to_string()]))?;
        }
    }
    cluster.rate(kind, items)
}

fn print(rows: &[IsolationResult], rounds: usize) {
    println!(
        "checks per second, durable ledger, medians of {rounds}; in brackets the ratio to three workers"
    );
    let baseline = rows.first();
    for row in rows {
        let name = match row.fourth {
            FourthWorker::Absent => "three workers",
            FourthWorker::Honest => "and an honest fourth",
            FourthWorker::Slow => "and one a hundred times slower",
            FourthWorker::Stopped => "and one that stops reading",
        };
        let shown = |of: fn(&IsolationResult) -> Option<f64>| {
            let rate = of(row).unwrap_or(0.0);
            let alone = baseline.and_then(of).unwrap_or(0.0);
            format!("{rate:>9.0} ({:.2})", rate / alone)
        };
        println!(
            "  {name:32} single {}   batched {}",
            shown(|row| row.single_per_s),
            shown(|row| row.batched_per_s)
        );
    }
    println!("  target: a ratio of at least {:.2}", 1.0 - LOSS_MAX);
}
