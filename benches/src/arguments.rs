//! Parses the arguments of benchmarks that take only `--rounds` and `--items`, and perhaps `--only`.

use std::{env, error::Error, process::ExitCode};

/// Parses `--rounds N` (default 5) and `--items N` (default `items`), and calls `measure` with both. `name`
/// appears in the usage message.
pub fn measure_with(
    name: &str,
    items: u32,
    measure: impl FnOnce(usize, u32) -> Result<(), Box<dyn Error>>,
) -> ExitCode {
    let usage = format!("usage: {name} [--rounds N] [--items N]");
    exit_code(parse(env::args().skip(1), items, &usage).and_then(|(rounds, items)| measure(rounds, items)))
}

/// Like [`measure_with`], and also gives `measure` the text of each `--only TEXT`.
pub fn measure_rows_with(
    name: &str,
    items: u32,
    measure: impl FnOnce(usize, u32, &[String]) -> Result<(), Box<dyn Error>>,
) -> ExitCode {
    let usage = format!("usage: {name} [--rounds N] [--items N] [--only TEXT]...");
    let mut args: Vec<String> = env::args().skip(1).collect();
    let mut only = Vec::new();
    while let Some(flag) = args.windows(2).position(|pair| pair[0] == "--only") {
        only.extend(args.drain(flag..flag + 2).skip(1));
    }
    exit_code(
        parse(args.into_iter(), items, &usage).and_then(|(rounds, items)| measure(rounds, items, &only)),
    )
}

fn exit_code(result: Result<(), Box<dyn Error>>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

fn parse(
    mut args: impl Iterator<Item = String>,
    mut items: u32,
    usage: &str,
) -> Result<(usize, u32), Box<dyn Error>> {
    let mut rounds = 5;
    while let Some(arg) = args.next() {
        let mut value = || args.next().ok_or_else(|| format!("{arg} needs a value; {usage}"));
        match arg.as_str() {
            "--rounds" => rounds = value()?.parse::<usize>()?.max(1),
            "--items" => items = value()?.parse::<u32>()?.max(1000),
            // Cargo passes this flag to every benchmark.
            "--bench" => {}
            _ => return Err(format!("unknown argument {arg}; {usage}").into()),
        }
    }
    Ok((rounds, items))
}
