//! Runs a worker on Mesa's software driver behind `cards/meter.c`, which meters the threads that feed the card.

use std::{error::Error, fs, path::Path, process::Command};

use serde_json::{Value, json};

use crate::executable::{command_at, run};

/// Builds `meter.so` and its manifest in `dir`.
///
/// # Errors
/// Fails if `cc` does.
pub fn install_meter(dir: &Path) -> Result<(), Box<dyn Error>> {
    fs::write(dir.join("meter.c"), include_str!("../cards/meter.c"))?;
    let flags =
        ["-O2", "-shared", "-fPIC", "-pthread", "-o", "meter.so", "meter.c", "-ldl", "-Wl,-z,nodelete"];
    run(Command::new("cc").args(flags).current_dir(dir))?;
    let driver = json!({ "library_path": dir.join("meter.so"), "api_version": "1.3.0" });
    Ok(fs::write(
        dir.join("meter.json"),
        json!({ "file_format_version": "1.0.0", "ICD": driver }).to_string(),
    )?)
}

/// Returns a command that finds the driver through the meter in `dir`.
#[must_use]
pub fn on_software_driver(worker: &Path, dir: &Path) -> Command {
    let mut command = command_at(worker);
    command.current_dir(dir).env("VK_DRIVER_FILES", dir.join("meter.json"));
    command
}

/// Returns the command's report.
///
/// # Errors
/// Fails if the command does, or prints something else.
pub fn report(command: &mut Command) -> Result<Value, Box<dyn Error>> {
    Ok(serde_json::from_slice(&run(command.arg("--json"))?)?)
}

/// Like [`report`], with the readings of the meter in `dir`, summed over the command's processes: `host_s`, `idle_s` for
/// the part of it in which the card had nothing to do, and `copied_bytes`.
///
/// # Errors
/// Fails as [`report`] does, or if the card has got no work.
#[expect(clippy::cast_precision_loss, reason = "a measurement")]
pub fn metered_report(command: &mut Command, dir: &Path) -> Result<Value, Box<dyn Error>> {
    take_readings(dir)?;
    let mut report = report(command.env("LD_PRELOAD", dir.join("meter.so")))?;
    let [host_ns, overlapped_ns, copied_bytes] = take_readings(dir)?;
    if copied_bytes == 0 {
        return Err("the card has got no work".into());
    }
    report["host_s"] = json!(host_ns as f64 / 1e9);
    report["idle_s"] = json!((host_ns - overlapped_ns) as f64 / 1e9);
    report["copied_bytes"] = json!(copied_bytes);
    Ok(report)
}

/// Sums the fields of the meter's files, and removes these.
fn take_readings(dir: &Path) -> Result<[i64; 3], Box<dyn Error>> {
    let mut sums = [0; 3];
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with("reading-") {
            for (sum, field) in sums.iter_mut().zip(fs::read(entry.path())?.as_chunks().0) {
                *sum += i64::from_ne_bytes(*field);
            }
            fs::remove_file(entry.path())?;
        }
    }
    Ok(sums)
}
