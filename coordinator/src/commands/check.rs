//! Implements `coordinator check`, which reports whether a job can run and estimates its cost.

use std::process::ExitCode;

use checker::job_check::{JobCheck, SingleRun};

use crate::{
    arguments::Check,
    client::job_file,
    exit::{CommandError, DONE, INCOMPLETE},
};

pub(super) fn run(arguments: &Check) -> Result<ExitCode, CommandError> {
    let job = job_file::read(&arguments.job)?;
    let (json, text, is_sound) = if let Some(number) = arguments.run {
        let run = SingleRun::of(&job, number)?;
        (run.to_json(), run.to_text(), run.is_successful())
    } else {
        let check = JobCheck::of(&job)?;
        (check.to_json(), check.to_text(), check.is_sound())
    };
    if arguments.json {
        println!("{json}");
    } else {
        print!("{text}");
    }
    Ok(ExitCode::from(if is_sound { DONE } else { INCOMPLETE }))
}
