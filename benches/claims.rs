//! Measures the verification of a file of pi, and the search for a wrong decimal, against computing the same
//! decimals: `cargo bench -p quorate-benches --bench claims`.
//!
//! Every run is a whole `coordinator` process with an embedded cluster of three workers and the default policy.
//! `QUORATE_BASELINE` names another `coordinator` executable for the computation, such as a released one.
//! Options: `--items N` (the decimals, default ten million), `--rounds R` (default 5).

use std::{
    env,
    error::Error,
    fs,
    path::Path,
    process::{Command, ExitCode},
    time::Instant,
};

use quorate_benches::{
    arguments::measure_with,
    program::{build, command, run},
    timing::Rounds,
};
use serde_json::Value;

fn main() -> ExitCode {
    measure_with("claims", 10_000_000, measure)
}

fn measure(rounds: usize, decimals: u32) -> Result<(), Box<dyn Error>> {
    build()?;
    let dir = tempfile::tempdir()?;
    // Within about 15 decimals of the end, the first window locates an error without a search.
    let cases = [
        ("right", None),
        ("wrong in the middle", Some(decimals / 2)),
        ("wrong near the end", Some(decimals - 100)),
    ];
    let mut times = Rounds::default();
    for _ in 0..rounds {
        let began = Instant::now();
        let value = compute(dir.path(), decimals)?;
        let mut row = vec![Some(began.elapsed().as_secs_f64())];
        for (_, wrong) in cases {
            row.push(Some(verify(dir.path(), value.clone(), wrong)?));
        }
        times.push(row);
        fs::remove_dir_all(dir.path().join("results"))?;
    }
    println!("pi, {decimals} decimals, medians of {rounds} rounds: seconds, and relative to computing");
    let names = ["computing"].into_iter().chain(cases.map(|(name, _)| name));
    for (column, name) in names.enumerate() {
        let [seconds, ratio] = [times.median(column), times.ratio(column, 0)].map(Option::unwrap_or_default);
        println!("{seconds:>9.2} {ratio:>6.2}  {name}");
    }
    Ok(())
}

fn compute(dir: &Path, decimals: u32) -> Result<Vec<u8>, Box<dyn Error>> {
    let job =
        format!("name = \"pi\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = {decimals}\n");
    fs::write(dir.join("pi.toml"), job)?;
    let mut coordinator = env::var_os("QUORATE_BASELINE")
        .map_or_else(|| command("coordinator"), |path| Ok(Command::new(path)))?;
    run(coordinator.args(["submit", "pi.toml", "--embedded", "--no-gpu", "--json"]).current_dir(dir))?;
    Ok(fs::read(dir.join("results/pi/value.txt"))?)
}

/// Changes the decimal `wrong` of `value`, and returns the seconds until the right verdict.
fn verify(dir: &Path, mut value: Vec<u8>, wrong: Option<u32>) -> Result<f64, Box<dyn Error>> {
    if let Some(place) = wrong {
        value[place as usize + 1] ^= 1;
    }
    fs::write(dir.join("pi.txt"), value)?;
    let (mut coordinator, began) = (command("coordinator")?, Instant::now());
    let arguments = ["verify", "pi.txt", "--constant", "pi", "--embedded", "--no-gpu", "--json"];
    let output = coordinator.args(arguments).current_dir(dir).output()?;
    let seconds = began.elapsed().as_secs_f64();
    let claim = &serde_json::from_slice::<Value>(&output.stdout)?["claim"];
    if claim["right"] != wrong.is_none() || claim["decimal"].as_u64() != wrong.map(u64::from) {
        return Err(format!("the verdict is wrong: {claim}").into());
    }
    Ok(seconds)
}
