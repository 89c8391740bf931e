//! Runs a worker on Mesa's software driver behind `cards/meter.c`, which meters the thread that feeds the card.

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

/// Returns the command's report, and then the meter's if it has one.
///
/// # Errors
/// Fails if the command does, or prints something else.
pub fn reports(command: &mut Command) -> Result<Value, Box<dyn Error>> {
    let printed = run(command.arg("--json"))?;
    Ok(serde_json::Deserializer::from_slice(&printed).into_iter::<Value>().collect::<Result<_, _>>()?)
}
