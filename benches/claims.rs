//! Measures the verification of a file of pi, and the search for a wrong decimal, against computing the same
//! decimals: `cargo bench -p quorate-benches --bench claims`.
//!
//! Every run is a whole `coordinator` process with an embedded cluster of three workers and the default policy.
//! `QUORATE_BASELINE` names another `coordinator` executable, such as a released one, which takes turns with ours.
//! Options: `--items N` (the decimals, default ten million), `--rounds R` (default 5).

use std::{
    env,
    error::Error,
    fs,
    path::{Path, PathBuf},
    process::ExitCode,
    time::Instant,
};

use quorate_benches::{
    arguments::measure_with,
    executable::{build, command, command_at, run},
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
    let ours = PathBuf::from(command("coordinator")?.get_program());
    let executables: Vec<PathBuf> =
        [ours].into_iter().chain(env::var_os("QUORATE_BASELINE").map(PathBuf::from)).collect();
    // Each measurement has one column per executable.
    let mut times = Rounds::default();
    for _ in 0..rounds {
        let mut row = Vec::new();
        let mut value = Vec::new();
        for executable in &executables {
            let began = Instant::now();
            value = compute(executable, dir.path(), decimals)?;
            row.push(Some(began.elapsed().as_secs_f64()));
        }
        for (_, wrong) in cases {
            for executable in &executables {
                row.push(Some(verify(executable, dir.path(), value.clone(), wrong)?));
            }
        }
        times.push(row);
        fs::remove_dir_all(dir.path().join("results"))?;
    }
    println!("pi, {decimals} decimals, medians of {rounds} rounds: seconds, and relative to computing");
    let names = ["computing"].into_iter().chain(cases.map(|(name, _)| name));
    for (column, name) in (0..).step_by(executables.len()).zip(names) {
        let [seconds, ratio] = [times.median(column), times.ratio(column, 0)].map(Option::unwrap_or_default);
        let to_baseline = (executables.len() > 1).then(|| times.ratio(column, column + 1)).flatten();
        let to_baseline = to_baseline.map(|ratio| format!(", {ratio:.2} of the baseline's time"));
        println!("{seconds:>9.2} {ratio:>6.2}  {name}{}", to_baseline.unwrap_or_default());
    }
    Ok(())
}

fn compute(executable: &Path, dir: &Path, decimals: u32) -> Result<Vec<u8>, Box<dyn Error>> {
    let job =
        format!("name = \"pi\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = {decimals}\n");
    fs::write(dir.join("pi.toml"), job)?;
    let mut coordinator = command_at(executable);
    run(coordinator.args(["submit", "pi.toml", "--embedded", "--no-gpu", "--json"]).current_dir(dir))?;
    Ok(fs::read(dir.join("results/pi/value.txt"))?)
}

/// Changes the decimal `wrong` of `value`, and returns the seconds until the right verdict.
fn verify(
    executable: &Path,
    dir: &Path,
    mut value: Vec<u8>,
    wrong: Option<u32>,
) -> Result<f64, Box<dyn Error>> {
    if let Some(place) = wrong {
        value[place as usize + 1] ^= 1;
    }
    fs::write(dir.join("pi.txt"), value)?;
    let mut coordinator = command_at(executable);
    let began = Instant::now();
    let arguments = ["verify", "pi.txt", "--constant", "pi", "--embedded", "--no-gpu", "--json"];
    let output = coordinator.args(arguments).current_dir(dir).output()?;
    let seconds = began.elapsed().as_secs_f64();
    let claim = &serde_json::from_slice::<Value>(&output.stdout)?["claim"];
    if claim["right"] != wrong.is_none() || claim["decimal"].as_u64() != wrong.map(u64::from) {
        return Err(format!("the verdict is wrong: {claim}").into());
    }
    Ok(seconds)
}
