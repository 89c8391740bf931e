//! Measures one contender in its own process. The benchmark re-executes itself with the contender's name, and
//! the child prints one line of JSON.

use std::{
    env,
    error::Error,
    process::{Command, Stdio},
    time::Instant,
};

use serde::{Deserialize, Serialize};

/// The flag that tells a child which contender to run.
pub const CONTENDER_FLAG: &str = "--contender";

/// The result that a child reports.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Measurement {
    /// The wall-clock time from the start of the computation until the digits are in memory.
    pub seconds: f64,
    /// The name and seconds of each phase, in order.
    pub phases: Vec<(String, f64)>,
    /// The peak resident memory, if the OS reports it.
    pub peak_bytes: Option<u64>,
    /// The BLAKE3 digest of the output, to check that all contenders agree.
    pub digest: String,
}

/// Runs `contender` in a child process of the current executable, with the extra `arguments`.
///
/// # Errors
/// Fails if the child cannot be started, fails, or prints no valid measurement.
pub fn run_in_child(contender: &str, arguments: &[String]) -> Result<Measurement, Box<dyn Error>> {
    let output = Command::new(env::current_exe()?)
        .arg(CONTENDER_FLAG)
        .arg(contender)
        .args(arguments)
        .stderr(Stdio::inherit())
        .output()?;
    if !output.status.success() {
        return Err(format!("the contender {contender} failed with {}", output.status).into());
    }
    Ok(serde_json::from_slice(&output.stdout)?)
}

/// Runs an external executable and returns its wall-clock seconds and its standard output.
///
/// # Errors
/// Fails if the executable cannot be started or fails.
pub fn run_peer(executable: &str, arguments: &[&str]) -> Result<(f64, String), Box<dyn Error>> {
    let start = Instant::now();
    let output = Command::new(executable).args(arguments).stderr(Stdio::inherit()).output();
    let seconds = start.elapsed().as_secs_f64();
    let output = output.map_err(|error| format!("{executable} cannot be started: {error}"))?;
    if !output.status.success() {
        return Err(format!("{executable} failed with {}", output.status).into());
    }
    Ok((seconds, String::from_utf8_lossy(&output.stdout).into_owned()))
}

/// Returns the peak resident memory of this process (`VmHWM`), or `None` on systems other than Linux.
#[must_use]
pub fn peak_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    let kibibytes: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kibibytes * 1024)
}
