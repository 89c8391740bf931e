//! Measures what a screening finds, and what it costs: `cargo bench -p quorate-benches --bench screening`.
//!
//! | row | what it measures |
//! |---|---|
//! | `faults` | planted faults that `worker screen` locates to their unit, and that gpu-burn's rule sees |
//! | `clean` | alarms in clean rounds |
//! | `rate` | checked multiply-adds a second, against the unchecked peak of the same core |
//! | `idle` | the rate of an ordinary job while `coordinator screen --idle` is on |
//!
//! It takes about five minutes, and needs Linux, two cores, a C compiler and lavapipe. Options: `--only ROW`,
//! `--faults N` (default 100; the first 13 have every kind), `--clean-rounds N` (default a million), `--rounds N` for the
//! rates (default 5), and `--executables DIR` to take `worker` and `coordinator` from there and build nothing.

mod clean;
mod faults;
mod idle;
mod locating;
mod machine;
mod own_first_result;
mod rate;

use std::{env, error::Error, path::PathBuf, process::ExitCode};

use quorate_benches::executable::{build, command};

use self::machine::ScreenedMachine;

const USAGE: &str = "usage: screening [--only faults|clean|rate|idle] [--faults N] [--clean-rounds N] [--rounds N] \
                     [--executables DIR]";
const ROWS: [&str; 4] = ["faults", "clean", "rate", "idle"];

struct ScreeningBenchArgs {
    only: Option<String>,
    faults: usize,
    clean_rounds: u64,
    rounds: usize,
    executables: Option<PathBuf>,
}

fn parse(mut args: impl Iterator<Item = String>) -> Result<ScreeningBenchArgs, Box<dyn Error>> {
    let mut parsed =
        ScreeningBenchArgs { only: None, faults: 100, clean_rounds: 1_000_000, rounds: 5, executables: None };
    while let Some(arg) = args.next() {
        let mut value = || args.next().ok_or_else(|| format!("{arg} needs a value; {USAGE}"));
        match arg.as_str() {
            "--only" => {
                parsed.only = Some(Some(value()?).filter(|row| ROWS.contains(&row.as_str())).ok_or(USAGE)?);
            }
            "--faults" => parsed.faults = value()?.parse()?,
            "--clean-rounds" => parsed.clean_rounds = value()?.parse()?,
            "--rounds" => parsed.rounds = value()?.parse::<usize>()?.max(1),
            "--executables" => parsed.executables = Some(value()?.into()),
            // Cargo passes this flag to every benchmark.
            "--bench" => {}
            _ => return Err(format!("unknown argument {arg}; {USAGE}").into()),
        }
    }
    Ok(parsed)
}

fn main() -> ExitCode {
    let result = match env::var(own_first_result::TRIAL_VARIABLE) {
        Ok(trial) => own_first_result::answer(&trial),
        Err(_) => parse(env::args().skip(1)).and_then(|arguments| measure(&arguments)),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

fn measure(arguments: &ScreeningBenchArgs) -> Result<(), Box<dyn Error>> {
    let cores = screening::machine::cores::allowed_cores();
    if cores.len() < 2 {
        println!("SKIPPED: the screening's benchmark needs two cores to which threads can be pinned");
        return Ok(());
    }
    let worker = if let Some(dir) = &arguments.executables {
        dir.join("worker")
    } else {
        build()?;
        command("worker")?.get_program().into()
    };
    let machine = ScreenedMachine::new(worker, cores)?;
    let is_wanted = |row: &str| arguments.only.as_ref().is_none_or(|only| only == row);
    if is_wanted("faults") {
        locating::measure(&machine, arguments.faults)?;
    }
    if is_wanted("clean") {
        clean::measure(&machine, arguments.clean_rounds)?;
    }
    if is_wanted("rate") {
        rate::measure(&machine, arguments.rounds)?;
    }
    if is_wanted("idle") {
        idle::measure(&machine, arguments.rounds)?;
    }
    Ok(())
}
