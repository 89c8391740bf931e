//! Times whole commands in turns, with their peak memory.

use std::{
    env,
    error::Error,
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Instant,
};

use nix::sys::resource::{UsageWho, getrusage};
use quorate_benches::{
    contender::CONTENDER_FLAG,
    executable::{build, command, command_at, run},
    timing::Rounds,
};
use serde_json::{Value, json};

use crate::print_figures;

/// The unit in which `getrusage` counts resident memory.
const RESIDENT_UNIT_BYTES: i64 = if cfg!(target_os = "macos") { 1 } else { 1024 };
const BASELINE: &str = "the baseline";

/// Runs a command as the only child of this process, so that the peak of all children is its own.
pub(crate) fn observe(program: &str, arguments: &[String]) -> Result<(), Box<dyn Error>> {
    let started = Instant::now();
    let output = run(command_at(Path::new(program)).args(arguments))?;
    let seconds = started.elapsed().as_secs_f64();
    let peak_bytes = getrusage(UsageWho::RUSAGE_CHILDREN)?.max_rss() * RESIDENT_UNIT_BYTES;
    let report: Value = serde_json::from_slice(&output)?;
    println!("{}", json!({ "seconds": seconds, "peak_bytes": peak_bytes, "digests": report["digests"] }));
    Ok(())
}

struct DigitsRow {
    name: &'static str,
    /// The program and its arguments, separated by spaces.
    line: String,
    /// The name and the line of the command that it takes turns with. Without one, that is the baseline's same command.
    rival: Option<(&'static str, &'static str)>,
    decimals: u32,
    rounds: usize,
}

fn rows(rounds: usize, long: u32) -> Vec<DigitsRow> {
    let row = |name, line: &str, decimals, rounds| DigitsRow {
        name,
        line: line.to_owned(),
        rival: None,
        decimals,
        rounds,
    };
    let one_thread =
        |decimals, rounds| row("one thread", "worker compute pi.toml --threads 1", decimals, rounds);
    let verdict = |decimals| DigitsRow {
        rival: Some(("one run of Chudnovsky's series", "worker compute pi.toml")),
        ..row("a verdict", &format!("coordinator digits pi {decimals} --embedded --no-gpu"), decimals, rounds)
    };
    let euler = "worker compute euler.toml --threads 1 --formula bessel-quotient";
    vec![
        one_thread(long / 100, 9 * rounds),
        one_thread(long / 10, 3 * rounds),
        one_thread(long, rounds),
        row("two threads", "worker compute pi.toml --threads 2 --out pi.txt", long, rounds),
        // It reads the file that the row before it has left.
        row("two threads, a claim", "worker compute claim.toml --threads 2", long, 1),
        row("two formulas", "coordinator submit pi.toml --embedded --no-gpu", long / 10, rounds),
        verdict(long / 10),
        verdict(long),
        DigitsRow {
            rival: Some(("its first formula", "worker compute euler.toml --threads 1")),
            ..row("Euler's constant by its second formula", euler, long / 100, rounds)
        },
    ]
}

pub(crate) fn measure(
    rounds: usize,
    long: u32,
    is_wanted: &dyn Fn(&str) -> bool,
) -> Result<(), Box<dyn Error>> {
    build()?;
    let ours = PathBuf::from(command("coordinator")?.get_program());
    let baseline = env::var_os("QUORATE_BASELINE").map(PathBuf::from);
    let dir = tempfile::tempdir()?;
    for row in rows(rounds, long).iter().filter(|row| is_wanted(row.name)) {
        write_jobs(row.decimals, dir.path())?;
        let rival = match row.rival {
            Some((_, line)) => Some((ours.as_path(), line)),
            None => baseline.as_deref().map(|baseline| (baseline, row.line.as_str())),
        };
        let contenders: Vec<_> = [(ours.as_path(), row.line.as_str())].into_iter().chain(rival).collect();
        measure_row(row, &contenders, dir.path())?;
    }
    Ok(())
}

fn write_jobs(decimals: u32, dir: &Path) -> Result<(), Box<dyn Error>> {
    for (name, table) in [
        ("pi", format!("constant = 'pi'\ndecimals = {decimals}\n[policy]\ndistinct = ['formula']")),
        ("euler", format!("constant = 'euler-gamma'\ndecimals = {decimals}")),
        ("claim", "constant = 'pi'\nclaim = 'pi.txt'".to_owned()),
    ] {
        fs::write(
            dir.join(format!("{name}.toml")),
            format!("name = '{name}'\nkind = 'digits'\n[digits]\n{table}\n"),
        )?;
    }
    Ok(())
}

/// Each contender is the `coordinator` of a version, and a line for that version.
fn measure_row(row: &DigitsRow, contenders: &[(&Path, &str)], dir: &Path) -> Result<(), Box<dyn Error>> {
    let DigitsRow { name, decimals, rounds, .. } = *row;
    let mut times = Rounds::default();
    let mut peaks = Rounds::default();
    for _ in 0..rounds {
        let mut runs: Vec<Value> = Vec::new();
        for (version, line) in contenders {
            if line.contains("--out") && dir.join("pi.txt").exists() {
                fs::remove_file(dir.join("pi.txt"))?;
            }
            let (program, arguments) = line.split_once(' ').ok_or("a line has arguments")?;
            let mut observer = Command::new(env::current_exe()?);
            observer
                .arg(CONTENDER_FLAG)
                .arg(version.with_file_name(program))
                .args(arguments.split(' '))
                .arg("--json");
            runs.push(serde_json::from_slice(&run(observer.current_dir(dir))?)?);
        }
        let digests: Vec<_> =
            runs.iter().map(|run| &run["digests"]).filter(|digests| !digests.is_null()).collect();
        if digests.iter().any(|own| *own != digests[0]) {
            return Err(format!("{name}: the outcomes differ").into());
        }
        times.push(runs.iter().map(|run| run["seconds"].as_f64()).collect());
        peaks.push(runs.iter().map(|run| Some(run["peak_bytes"].as_f64()? / f64::from(decimals))).collect());
    }
    let rival = row.rival.map_or(BASELINE, |(name, _)| name);
    println!("{name}, {decimals} decimals, medians of {rounds} rounds");
    print_figures([
        ("seconds", times.median(0)),
        (&format!("of the time of {rival}"), (contenders.len() > 1).then(|| times.ratio(0, 1)).flatten()),
        ("peak bytes a digit", peaks.median(0)),
        (&format!("those of {rival}"), peaks.median(1)),
    ]);
    Ok(())
}
