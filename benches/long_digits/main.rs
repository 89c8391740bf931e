//! Measures long values of pi: `cargo bench -p quorate-benches --bench long_digits`.
//!
//! `scaling` finds what bounds the gain of many cores, and `commands` times whole commands in turns with another version.
//! `QUORATE_BASELINE` names that version's `coordinator`, with its `worker` beside it.
//!
//! Options: `--items N` (the longest value's decimals, default 10^8), `--rounds R` (default 5; shorter values get more),
//! and `--only TEXT` for the rows whose name has that text.

mod commands;
mod scaling;

use std::{env, error::Error, process::ExitCode};

use quorate_benches::{arguments::measure_rows_with, contender::CONTENDER_FLAG};

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    match &arguments[..] {
        [flag, program, arguments @ ..] if flag == CONTENDER_FLAG => {
            match commands::observe(program, arguments) {
                Ok(()) => ExitCode::SUCCESS,
                Err(error) => {
                    eprintln!("error: {error}");
                    ExitCode::FAILURE
                }
            }
        }
        _ => measure_rows_with("long_digits", 100_000_000, measure),
    }
}

fn measure(rounds: usize, long: u32, only: &[String]) -> Result<(), Box<dyn Error>> {
    let is_wanted = |name: &str| only.is_empty() || only.iter().any(|text| name.contains(text));
    if is_wanted(scaling::NAME) {
        scaling::measure(long / 10, rounds)?;
        scaling::measure(long, 1)?;
    }
    commands::measure(rounds, long, &is_wanted)
}

/// Prints the figures that are known.
fn print_figures<const COUNT: usize>(figures: [(&str, Option<f64>); COUNT]) {
    for (label, figure) in figures {
        if let Some(figure) = figure {
            println!("{figure:>9.2}  {label}");
        }
    }
}
