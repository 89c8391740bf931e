//! Measures long values of pi by whole commands, in turns with another version:
//! `cargo bench -p quorate-benches --bench long_digits`.
//!
//! `QUORATE_BASELINE` names the other version's `coordinator`, with its `worker` beside it. `worker compute` runs on two
//! threads. Options: `--items N` (the longer value's decimals, default 10^8; the shorter has a tenth), `--rounds R`
//! (default 5; the shorter value gets three times as many).

use std::{
    env,
    error::Error,
    fs,
    path::{Path, PathBuf},
    process::{Command, ExitCode},
    time::Instant,
};

use nix::sys::resource::{UsageWho, getrusage};
use quorate_benches::{
    arguments::measure_with,
    contender::CONTENDER_FLAG,
    executable::{build, command, command_at, run},
    timing::Rounds,
};
use serde_json::{Value, json};

/// The unit in which `getrusage` counts resident memory.
const RESIDENT_UNIT_BYTES: i64 = if cfg!(target_os = "macos") { 1 } else { 1024 };

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    match &arguments[..] {
        [flag, program, arguments @ ..] if flag == CONTENDER_FLAG => match observe(program, arguments) {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => {
                eprintln!("error: {error}");
                ExitCode::FAILURE
            }
        },
        _ => measure_with("long_digits", 100_000_000, measure),
    }
}

/// Runs a command as the only child of this process, so that the peak of all children is its own.
fn observe(program: &str, arguments: &[String]) -> Result<(), Box<dyn Error>> {
    let started = Instant::now();
    let output = run(command_at(Path::new(program)).args(arguments))?;
    let seconds = started.elapsed().as_secs_f64();
    let peak_bytes = getrusage(UsageWho::RUSAGE_CHILDREN)?.max_rss() * RESIDENT_UNIT_BYTES;
    let report: Value = serde_json::from_slice(&output)?;
    println!("{}", json!({ "seconds": seconds, "peak_bytes": peak_bytes, "report": report }));
    Ok(())
}

struct DigitsRow {
    name: &'static str,
    program: &'static str,
    arguments: &'static [&'static str],
    decimals: u32,
    rounds: usize,
}

fn measure(rounds: usize, long: u32) -> Result<(), Box<dyn Error>> {
    const COMPUTE: &[&str] = &["compute", "pi.toml", "--threads", "2", "--out", "pi.txt"];
    const CONVERT: &[&str] = &["compute", "claim.toml", "--threads", "2"];
    const SUBMIT: &[&str] = &["submit", "pi.toml", "--embedded", "--no-gpu"];
    build()?;
    let ours = PathBuf::from(command("coordinator")?.get_program());
    let versions: Vec<PathBuf> =
        [ours].into_iter().chain(env::var_os("QUORATE_BASELINE").map(PathBuf::from)).collect();
    let dir = tempfile::tempdir()?;
    let short = long / 10;
    // The claim reads the file that the row before it has left.
    for row in [
        DigitsRow {
            name: "computing",
            program: "worker",
            arguments: COMPUTE,
            decimals: short,
            rounds: 3 * rounds,
        },
        DigitsRow { name: "computing", program: "worker", arguments: COMPUTE, decimals: long, rounds },
        DigitsRow { name: "a claim", program: "worker", arguments: CONVERT, decimals: long, rounds: 1 },
        DigitsRow {
            name: "two formulas",
            program: "coordinator",
            arguments: SUBMIT,
            decimals: short,
            rounds,
        },
    ] {
        measure_row(&row, &versions, dir.path())?;
    }
    Ok(())
}

fn measure_row(row: &DigitsRow, versions: &[PathBuf], dir: &Path) -> Result<(), Box<dyn Error>> {
    let DigitsRow { name, program, arguments, decimals, rounds } = *row;
    let digits = format!("kind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = {decimals}\n");
    fs::write(dir.join("pi.toml"), format!("name = \"pi\"\n{digits}[policy]\ndistinct = [\"formula\"]\n"))?;
    fs::write(
        dir.join("claim.toml"),
        "name = \"claim\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\nclaim = \"pi.txt\"\n",
    )?;
    let mut times = Rounds::default();
    let mut peaks = Rounds::default();
    let mut serial_shares = Rounds::default();
    let mut gains = Rounds::default();
    for _ in 0..rounds {
        let mut runs: Vec<Value> = Vec::new();
        for version in versions {
            if arguments.contains(&"--out") && dir.join("pi.txt").exists() {
                fs::remove_file(dir.join("pi.txt"))?;
            }
            let mut observer = Command::new(env::current_exe()?);
            observer.arg(CONTENDER_FLAG).arg(version.with_file_name(program)).args(arguments).arg("--json");
            runs.push(serde_json::from_slice(&run(observer.current_dir(dir))?)?);
        }
        if runs.iter().any(|run| run["report"]["digests"] != runs[0]["report"]["digests"]) {
            return Err(format!("{name}: the versions have different outcomes").into());
        }
        times.push(runs.iter().map(|run| run["seconds"].as_f64()).collect());
        peaks.push(runs.iter().map(|run| Some(run["peak_bytes"].as_f64()? / f64::from(decimals))).collect());
        let share = |part: &str, whole: &str| {
            let measured = &runs[0]["report"]["parallelism"];
            vec![measured[part].as_f64().zip(measured[whole].as_f64()).map(|(part, whole)| part / whole)]
        };
        serial_shares.push(share("serial_s", "elapsed_s"));
        gains.push(share("work_s", "longest_path_s"));
    }
    println!("{name}, {decimals} decimals, medians of {rounds} rounds");
    let figures = [
        ("seconds", times.median(0)),
        ("of the baseline's time", (versions.len() > 1).then(|| times.ratio(0, 1)).flatten()),
        ("peak bytes a digit", peaks.median(0)),
        ("those of the baseline", peaks.median(1)),
        (
            "% of the time in which only one thread can run",
            serial_shares.median(0).map(|share| 100.0 * share),
        ),
        ("work over longest path", gains.median(0)),
    ];
    for (label, figure) in figures.into_iter().filter_map(|(label, figure)| Some((label, figure?))) {
        println!("{figure:>9.2}  {label}");
    }
    Ok(())
}
