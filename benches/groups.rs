//! Measures the cost of replicating the coordinator: `cargo bench -p quorate-benches --bench groups`.
//!
//! It alternates between a single coordinator and a group of three. Each cluster has three workers, and all
//! nodes are separate processes on one machine. It measures the latency of one verdict on an idle cluster,
//! and the checks decided per second with one and with 1,000 checks per task. It then kills the leader during
//! a job of single checks, and measures the time until a `coordinator ask` process gets the next verdict.
//! On the idle group, one connected client also proposes and reads an agreed value, in turns.
//! Options: `--rounds N` (default 5), `--items N` (default 20000).

use std::{
    error::Error,
    process::ExitCode,
    time::{Duration, Instant},
    {fs, path::Path},
};

use client::{Client, Target};
use quorate_benches::{
    arguments::measure_with,
    cluster::{BenchCluster, LoadKind},
    executable::{build, run},
    timing::{Rounds, median},
};
use record::agreed::Proposal;

/// The numbers of coordinators to compare.
const GROUP_SIZES: [usize; 2] = [1, 3];
/// How long to wait for the next verdict after the leader is killed.
const FAILOVER_TIMEOUT: Duration = Duration::from_mins(1);
/// How often a client turns from proposing to reading, and how many requests it makes in each turn.
const VALUE_TURNS: usize = 20;
const REQUESTS_PER_TURN: usize = 20;

fn main() -> ExitCode {
    measure_with("groups", 20_000, measure)
}

fn measure(rounds: usize, items: u32) -> Result<(), Box<dyn Error>> {
    build()?;
    // The seconds per check for each measurement, with one column per group size.
    let [mut latency, mut single, mut batched] = [Rounds::default(), Rounds::default(), Rounds::default()];
    let mut failover_s = Vec::new();
    let mut values = Rounds::default();
    for _ in 0..rounds {
        let mut times = [Vec::new(), Vec::new(), Vec::new()];
        for coordinators in GROUP_SIZES {
            let dir = tempfile::tempdir()?;
            let mut cluster = BenchCluster::start(dir.path())?;
            for _ in 1..coordinators {
                cluster.add_coordinator()?;
            }
            if coordinators > 1 {
                values.push(tokio::runtime::Runtime::new()?.block_on(value_requests_s(&cluster))?);
            }
            for _ in 0..3 {
                cluster.add_worker(&[])?;
            }
            times[0].push(Some(cluster.latency_s()?));
            times[1].push(Some(1.0 / cluster.rate(LoadKind::Single, items)?));
            times[2].push(Some(1.0 / cluster.rate(LoadKind::Batched, items)?));
            if coordinators > 1 {
                failover_s.push(until_next_verdict(&mut cluster, dir.path(), items)?);
            }
        }
        let [first, second, third] = times;
        latency.push(first);
        single.push(second);
        batched.push(third);
    }
    println!("three coordinators on one machine against one, medians of {rounds}");
    let shown = |rounds: &Rounds, kind| rounds.median(kind).unwrap_or(f64::NAN);
    println!(
        "  one verdict, p50        {:.2} ms, alone {:.2} ms",
        1e3 * shown(&latency, 1),
        1e3 * shown(&latency, 0)
    );
    for (name, times) in [("a task each", &single), ("1,000 a task", &batched)] {
        println!(
            "  checks/s, {name:13} {:.0}, alone {:.0}: {:.2} of it",
            1.0 / shown(times, 1),
            1.0 / shown(times, 0),
            times.ratio(0, 1).unwrap_or(f64::NAN)
        );
    }
    for (name, column) in [("a confirmed get, p50", 1), ("the first after a write", 2)] {
        println!(
            "  {name:23} {:.2} ms, a propose {:.2} ms: {:.2} of it",
            1e3 * shown(&values, column),
            1e3 * shown(&values, 0),
            values.ratio(column, 0).unwrap_or(f64::NAN)
        );
    }
    println!(
        "  leader killed under load: next verdict after {:.2} s",
        median(failover_s).unwrap_or(f64::NAN)
    );
    Ok(())
}

/// Returns the median seconds of a `propose`, of a `get` with its proof, and of the first `get` after a `propose`.
async fn value_requests_s(cluster: &BenchCluster) -> Result<Vec<Option<f64>>, Box<dyn Error>> {
    let target = Target::resolve(cluster.address(), cluster.state_dir(), cluster.dir())?;
    let client = Client::connect(&target).await?;
    let key = || "bench/value".to_owned();
    let mut proposes_s = Vec::new();
    let mut gets_s = Vec::new();
    for _ in 0..VALUE_TURNS {
        for number in 0..REQUESTS_PER_TURN {
            let started = Instant::now();
            client
                .propose(Proposal { key: key(), value: Some(number.to_string()), if_version: None })
                .await?;
            proposes_s.push(started.elapsed().as_secs_f64());
        }
        for _ in 0..REQUESTS_PER_TURN {
            let started = Instant::now();
            client.agreed(key()).await?;
            gets_s.push(started.elapsed().as_secs_f64());
        }
    }
    let first_gets_s = gets_s.iter().step_by(REQUESTS_PER_TURN).copied().collect();
    Ok(vec![median(proposes_s), median(gets_s), median(first_gets_s)])
}

/// Kills the leader under load, and returns the seconds until the next verdict.
fn until_next_verdict(cluster: &mut BenchCluster, dir: &Path, items: u32) -> Result<f64, Box<dyn Error>> {
    let job = dir.join("load.toml");
    fs::write(dir.join("load.txt"), "1 + 1 == 2\n".repeat(10 * items as usize))?;
    fs::write(
        &job,
        "name = \"load\"\nkind = \"expressions\"\n[expressions]\nfile = \"load.txt\"\nbatch = 1\n",
    )?;
    run(cluster.client(&["submit", "--detach"]).arg(job))?;
    // This second job shares the workers with the long job, so the long job is running when the call returns.
    cluster.rate(LoadKind::Single, items)?;
    cluster.kill_coordinator();
    let started = Instant::now();
    loop {
        match run(&mut cluster.client(&["ask", "2 + 2 == 4"])) {
            Ok(_) => return Ok(started.elapsed().as_secs_f64()),
            Err(error) if started.elapsed() > FAILOVER_TIMEOUT => return Err(error),
            Err(_) => {}
        }
    }
}
