//! Implements `coordinator check`, which reports whether a job can run and estimates its cost.

use std::{path::Path, process::ExitCode};

use checker::job_check::{JobCheck, SingleRun};

use crate::{
    arguments::Check,
    client::{
        job_file::{self, CheckedJob},
        question::{self, PosedQuestion},
    },
    exit::{CommandError, DONE, INCOMPLETE},
};

pub(super) fn run(arguments: &Check) -> Result<ExitCode, CommandError> {
    let job = match as_statement(&arguments.job) {
        Some(statement) => job_of(statement)?,
        None => job_file::read(&arguments.job)?,
    };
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

/// Returns the argument if it names no file, and has signs that statements have and the names of files seldom do.
fn as_statement(given: &Path) -> Option<&str> {
    let has_extension =
        given.extension().is_some_and(|end| end.as_encoded_bytes().iter().all(u8::is_ascii_alphabetic));
    given.to_str().filter(|text| {
        text.contains([':', '=', '<', '>', '(', '^'])
            && !has_extension
            && !given.is_absolute()
            && !given.exists()
    })
}

/// Returns the job that `ask` would submit.
fn job_of(statement: &str) -> Result<CheckedJob, CommandError> {
    let (expression, notes) = question::read(statement)?;
    for note in notes {
        eprintln!("note: {note}");
    }
    PosedQuestion::new(&expression).checked_job()
}
