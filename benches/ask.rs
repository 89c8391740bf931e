//! Measures the latency of a question on a running cluster: `cargo bench -p quorate-benches --bench ask`.
//!
//! A coordinator and three workers run as separate processes on loopback. The benchmark runs
//! `coordinator ask` repeatedly and times each process from start to exit. It also shows the client's own
//! measurement, which excludes process startup and the handshake. With `--busy`, every worker computes
//! 100,000,000 decimals of pi meanwhile. Other options: `--questions N` (default 200), `--json`.

use std::{env, error::Error, process::ExitCode, time::Instant};

use quorate_benches::{
    cluster::BenchCluster,
    executable::{build, run},
    timing::quantile,
};
use serde::Serialize;
use serde_json::Value;

const USAGE: &str = "usage: ask [--questions N] [--busy] [--json]";
const QUESTION: &str = "2 * 2 * 2 * 2 == 16";
/// The project's target for the median latency.
const P50_MS_MAX: f64 = 5.0;
/// The number of initial questions that are not measured.
const WARM_UP: usize = 10;

struct AskBenchArgs {
    questions: usize,
    json: bool,
    busy: bool,
}

impl AskBenchArgs {
    fn parse(mut args: impl Iterator<Item = String>) -> Result<Self, Box<dyn Error>> {
        let mut parsed = Self { questions: 200, json: false, busy: false };
        while let Some(arg) = args.next() {
            match arg.as_str() {
                "--questions" => {
                    let value = args.next().ok_or_else(|| format!("{arg} needs a value; {USAGE}"))?;
                    parsed.questions = value.parse::<usize>()?.max(1);
                }
                "--busy" => parsed.busy = true,
                "--json" => parsed.json = true,
                // Cargo passes this flag to every benchmark.
                "--bench" => {}
                _ => return Err(format!("unknown argument {arg}; {USAGE}").into()),
            }
        }
        Ok(parsed)
    }
}

fn main() -> ExitCode {
    match AskBenchArgs::parse(env::args().skip(1)).and_then(|arguments| measure(&arguments)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Latency quantiles.
#[derive(Debug, Serialize)]
#[expect(clippy::struct_field_names, reason = "the names carry the unit into the JSON")]
struct LatencyQuantiles {
    p50_ms: Option<f64>,
    p90_ms: Option<f64>,
    p99_ms: Option<f64>,
}

impl LatencyQuantiles {
    fn of(mut milliseconds: Vec<f64>) -> Self {
        milliseconds.sort_by(f64::total_cmp);
        let at = |fraction| quantile(&milliseconds, fraction);
        Self { p50_ms: at(0.5), p90_ms: at(0.9), p99_ms: at(0.99) }
    }
}

#[derive(Debug, Serialize)]
struct AskBenchReport {
    question: &'static str,
    questions: usize,
    process: LatencyQuantiles,
    inside: LatencyQuantiles,
    promised_p50_ms: f64,
}

fn measure(arguments: &AskBenchArgs) -> Result<(), Box<dyn Error>> {
    build()?;
    let dir = tempfile::tempdir()?;
    let mut cluster = BenchCluster::start(dir.path())?;
    for _ in 0..3 {
        cluster.add_worker(&[])?;
    }
    if arguments.busy {
        let job = dir.path().join("big.toml");
        std::fs::write(
            &job,
            "name = \"big\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = 100_000_000\n",
        )?;
        run(cluster.client(&["submit", "--detach"]).arg(job))?;
    }
    let mut process = Vec::new();
    let mut inside = Vec::new();
    for number in 0..WARM_UP + arguments.questions {
        let mut ask = cluster.client(&["ask"]);
        ask.arg(QUESTION).arg("--json");
        let start = Instant::now();
        // Exit code 0 means that the answer is `true`.
        let stdout = run(&mut ask)?;
        let elapsed = start.elapsed();
        if number >= WARM_UP {
            let output: Value = serde_json::from_slice(&stdout)?;
            process.push(elapsed.as_secs_f64() * 1e3);
            inside.extend(output["elapsed_ms"].as_f64());
        }
    }
    if arguments.busy {
        // Fails if the job finished before the last question.
        run(&mut cluster.client(&["abandon", "big"]))?;
    }
    let report = AskBenchReport {
        question: QUESTION,
        questions: arguments.questions,
        process: LatencyQuantiles::of(process),
        inside: LatencyQuantiles::of(inside),
        promised_p50_ms: if arguments.busy { 1000.0 } else { P50_MS_MAX },
    };
    if arguments.json {
        println!("{}", serde_json::to_string_pretty(&report)?);
    } else {
        print(&report);
    }
    Ok(())
}

fn print(report: &AskBenchReport) {
    let shown = |ms: Option<f64>| ms.map_or("-".to_owned(), |ms| format!("{ms:.2}"));
    println!(
        "coordinator ask \"{}\", {} times, 3 workers, loopback, milliseconds",
        report.question, report.questions
    );
    for (name, times) in [("whole process", &report.process), ("inside, once connected", &report.inside)] {
        let [p50, p90, p99] = [times.p50_ms, times.p90_ms, times.p99_ms].map(shown);
        println!("  {name:24} p50 {p50:>7}   p90 {p90:>7}   p99 {p99:>7}");
    }
    println!("  target: p50 of the whole process under {:.0}", report.promised_p50_ms);
}
