//! Measures what decimals on a card leave to the host, which bounds the gain of any card:
//! `cargo bench -p quorate-benches --bench cards`. It needs Linux, `cc` and Mesa's software driver, and no card.
//!
//! `worker compute` runs on one thread, with and without `--gpu`, and `cards/meter.c` meters that thread and those
//! of the card's process. Opening the card and compiling happen on other threads. `QUORATE_BASELINE` names another version's
//! `coordinator`, with its `worker` beside it, which then takes turns with ours. One value exceeds the card, whose bindings the
//! meter makes small for it.
//!
//! Options: `--items N` (the decimals of the long value, default 10^7, which runs once), `--rounds R` (default 5).

use std::{
    env,
    error::Error,
    fs,
    path::{Path, PathBuf},
    process::ExitCode,
};

use quorate_benches::{
    arguments::measure_with,
    executable::{build, command, run},
    meter::{install_meter, metered_report, on_software_driver, report},
    timing::Rounds,
};
use serde_json::Value;

/// The fewest decimals that a card computes.
const SHORT_DECIMALS: u32 = 1_000_000;
/// With bindings of this size, a card holds values of up to 2.5 million decimals.
const SMALL_BINDING_BYTES: u32 = 1 << 24;
/// 3.2 times as many.
const OVERSIZED_DECIMALS: u32 = 8_000_000;
const PRODUCT_FACTOR_BITS: u32 = 1 << 23;
/// The runs without a card are short, so each round has several.
const CPU_RUNS: usize = 7;

type ReportResult = Result<Value, Box<dyn Error>>;

struct CardRow {
    constant: &'static str,
    formula: &'static str,
    decimals: u32,
    rounds: usize,
    /// Replaces the driver's limit.
    binding_bytes: Option<u32>,
}

fn main() -> ExitCode {
    measure_with("cards", 10_000_000, measure)
}

fn measure(rounds: usize, long: u32) -> Result<(), Box<dyn Error>> {
    if !cfg!(target_os = "linux") {
        println!("cards: skipped: the meter needs Linux");
        return Ok(());
    }
    build()?;
    let ours = PathBuf::from(command("worker")?.get_program());
    let baseline = env::var_os("QUORATE_BASELINE").map(|path| Path::new(&path).with_file_name("worker"));
    let workers: Vec<PathBuf> = [ours].into_iter().chain(baseline).collect();
    let dir = tempfile::tempdir()?;
    let dir = dir.path();
    install_meter(dir)?;
    let adapters = run(on_software_driver(&workers[0], dir).arg("gpus")).unwrap_or_default();
    if !String::from_utf8_lossy(&adapters).contains("llvmpipe") {
        println!("cards: skipped: Mesa's software driver is missing; install mesa-vulkan-drivers");
        return Ok(());
    }
    println!("{:>9}{:>9}", "ours", "baseline");
    let formulas =
        [("pi", "chudnovsky"), ("pi", "ramanujan"), ("pi", "gauss-legendre"), ("catalan", "pilehrood")];
    for (constant, formula) in formulas {
        let row = CardRow { constant, formula, decimals: SHORT_DECIMALS, rounds, binding_bytes: None };
        measure_row(&row, &workers, dir)?;
    }
    for (decimals, binding_bytes) in
        [(long.max(SHORT_DECIMALS), None), (OVERSIZED_DECIMALS, Some(SMALL_BINDING_BYTES))]
    {
        let row = CardRow { constant: "pi", formula: "chudnovsky", decimals, rounds: 1, binding_bytes };
        measure_row(&row, &workers, dir)?;
    }
    measure_product(&workers, dir)
}

fn measure_row(row: &CardRow, workers: &[PathBuf], dir: &Path) -> Result<(), Box<dyn Error>> {
    let CardRow { constant, formula, decimals, rounds, binding_bytes } = *row;
    let table = format!("[digits]\nconstant = \"{constant}\"\ndecimals = {decimals}\n");
    fs::write(dir.join("job.toml"), format!("name = \"job\"\nkind = \"digits\"\n{table}"))?;
    let compute = |worker: &PathBuf| {
        let mut command = on_software_driver(worker, dir);
        command.args(["compute", "job.toml", "--threads", "1", "--formula", formula]);
        command.envs(binding_bytes.map(|bytes| ("METER_BINDING_BYTES", bytes.to_string())));
        command
    };
    let mut alone = Rounds::default();
    let mut hosts = Rounds::default();
    let mut idle = Rounds::default();
    let mut bytes = Rounds::default();
    for _ in 0..rounds {
        let mut digests = Vec::new();
        let mut in_turns = |run: &dyn Fn(&PathBuf) -> ReportResult| {
            let runs = workers.iter().map(run).collect::<Result<Vec<_>, _>>()?;
            digests.extend(runs.iter().map(|run| run["digests"].clone()));
            Ok::<_, Box<dyn Error>>(runs)
        };
        for _ in 0..CPU_RUNS {
            let runs = in_turns(&|worker| report(&mut compute(worker)))?;
            alone.push(runs.iter().map(|run| run["elapsed_s"].as_f64()).collect());
        }
        let runs = in_turns(&|worker| metered_report(compute(worker).arg("--gpu"), dir))?;
        if digests.iter().any(|digest| *digest != digests[0]) {
            return Err(format!("{constant} by {formula}: the outcomes differ").into());
        }
        hosts.push(runs.iter().map(|run| run["host_s"].as_f64()).collect());
        idle.push(runs.iter().map(|run| run["idle_s"].as_f64()).collect());
        bytes.push(runs.iter().map(|run| run["copied_bytes"].as_f64()).collect());
    }
    let bindings = binding_bytes.map_or_default(|bytes| format!(", with bindings of {} MiB", bytes >> 20));
    println!("{decimals} decimals of {constant} by {formula}{bindings} (medians; rounds: {rounds})");
    print_figures("seconds of one core without a card", |version| alone.median(version));
    if workers.len() > 1 {
        print_figures("of the baseline's", |version| alone.ratio(version, 1));
    }
    print_figures("of that time stay on the host of a card", |version| {
        Some(hosts.median(version)? / alone.median(version)?)
    });
    print_figures("of that time stay on the host while the card has nothing to do", |version| {
        Some(idle.median(version)? / alone.median(version)?)
    });
    print_figures("bytes are copied for each decimal", |version| {
        Some(bytes.median(version)? / f64::from(decimals))
    });
    Ok(())
}

/// Takes the time of the faster variant from `worker bench`.
fn measure_product(workers: &[PathBuf], dir: &Path) -> Result<(), Box<dyn Error>> {
    let mut seconds = Vec::new();
    for worker in workers {
        let report = report(on_software_driver(worker, dir).arg("bench"))?;
        let rows = report["long_products"].as_array().into_iter().flatten();
        let is_wanted = |row: &&Value| {
            row["factor_bits"] == PRODUCT_FACTOR_BITS && row["share_of_integer_peak"].is_number()
        };
        seconds.push(rows.filter(is_wanted).filter_map(|row| row["seconds"].as_f64()).reduce(f64::min));
    }
    println!("one product of two factors of {PRODUCT_FACTOR_BITS} bits");
    print_figures("seconds of the software driver", |version| *seconds.get(version)?);
    Ok(())
}

fn print_figures(label: &str, of_version: impl Fn(usize) -> Option<f64>) {
    let [ours, baseline] =
        [0, 1].map(|version| of_version(version).map_or("-".to_owned(), |figure| format!("{figure:.3}")));
    println!("{ours:>9}{baseline:>9}  {label}");
}
