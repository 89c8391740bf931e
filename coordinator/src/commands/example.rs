//! Implements `coordinator example`, which lists the ready-made jobs or prints one.

use std::process::ExitCode;

use job::JobSpec;

use crate::{
    arguments::Example,
    client::ready_made::{FILES, file, job},
    exit::{CommandError, DONE},
};

pub(super) fn run(arguments: &Example) -> Result<ExitCode, CommandError> {
    let Some(name) = &arguments.name else {
        for (file, text) in FILES {
            if let Some(name) = file.strip_suffix(".toml") {
                println!("{name:<24}{}", JobSpec::parse(text).map_or_default(|job| job.description));
            }
        }
        eprintln!("run one: coordinator submit NAME; print one, to change it: coordinator example NAME");
        return Ok(ExitCode::from(DONE));
    };
    let text = job(name).or_else(|| file(name)).ok_or_else(|| {
        CommandError::Input(format!("no ready-made job is named `{name}`; `coordinator example` lists them"))
    })?;
    print!("{text}");
    Ok(ExitCode::from(DONE))
}
