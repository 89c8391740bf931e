//! Runs `worker pause` and `worker resume`.

use std::{
    process::ExitCode,
    time::{Duration, Instant},
};

use cli::exit::{DONE, FILES, INCOMPLETE};

use super::{
    inquiry::{self, NoAnswer, WorkerAnswer},
    search::{FoundWorker, WorkerChoice, WorkerSearch},
    signals::{self, OwnerPause, PauseProgress, Signals},
    status::describe_pause,
};

/// How long `pause` waits for computations to end. One product of very long numbers cannot be interrupted.
const STOP_TIMEOUT: Duration = Duration::from_mins(1);
/// After this long, `pause` says that it waits.
const NOTICE_AFTER: Duration = Duration::from_secs(3);

pub(crate) fn parse_length(text: &str) -> Result<Duration, String> {
    let length = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    if (Duration::from_secs(1)..=Duration::from_hours(366 * 24)).contains(&length) {
        Ok(length)
    } else {
        Err("it must be from 1s to 1year; without --for, the pause lasts until `worker resume`".to_owned())
    }
}

pub(crate) fn pause(choice: &WorkerChoice, length: Option<Duration>) -> ExitCode {
    let length_ms = length.and_then(|length| u64::try_from(length.as_millis()).ok());
    let pause = length_ms.map_or(OwnerPause::Endless, |ms| OwnerPause::UntilMs(signals::now_ms() + ms));
    change_all(choice, pause, |worker, earlier| await_pause(worker, pause, earlier))
}

pub(crate) fn resume(choice: &WorkerChoice) -> ExitCode {
    change_all(choice, OwnerPause::Off, await_resumption)
}

/// Stores the pause for all workers before it waits for any. `confirm` also gets the earlier pause, and returns an exit
/// code unless the worker does not run.
fn change_all(
    choice: &WorkerChoice,
    pause: OwnerPause,
    confirm: impl Fn(&FoundWorker, OwnerPause) -> Result<Option<u8>, NoAnswer>,
) -> ExitCode {
    let search = match WorkerSearch::run(choice) {
        Ok(search) => search,
        Err(code) => return code.into(),
    };
    let stored: Vec<_> =
        search.workers.iter().map(|worker| signals::set_pause(&worker.state_dir, pause)).collect();
    let mut codes = Vec::new();
    for (worker, stored) in search.workers.iter().zip(stored) {
        codes.extend(match stored.map(|earlier| confirm(worker, earlier)) {
            Ok(Ok(code)) => code,
            Ok(Err(silence)) => {
                eprintln!("error: {worker} {silence}");
                eprintln!("note: the request is stored, and applies as soon as a worker reads it");
                Some(silence.exit_code())
            }
            Err(error) => {
                eprintln!("error: cannot store the request for {worker}: {error}");
                Some(FILES)
            }
        });
    }
    search.conclude(&codes).into()
}

fn await_pause(worker: &FoundWorker, pause: OwnerPause, earlier: OwnerPause) -> Result<Option<u8>, NoAnswer> {
    let began = Instant::now();
    let mut has_noticed = false;
    loop {
        let Some(answer) = inquiry::ask(worker)? else {
            eprintln!("note: {worker} does not run; if it starts, it is paused {}", describe_pause(pause));
            return Ok(None);
        };
        if answer.progress == PauseProgress::Stopped {
            let replaced = if [OwnerPause::Off, pause].contains(&earlier) {
                ""
            } else {
                " This replaces its earlier pause."
            };
            println!("Paused {worker} {}. It computes nothing.{replaced}", describe_pause(pause));
            return Ok(Some(DONE));
        }
        if Signals::read(&worker.state_dir)?.pause().current() == OwnerPause::Off {
            eprintln!("error: the pause has ended before {worker} had stopped");
            return Ok(Some(INCOMPLETE));
        }
        if began.elapsed() > STOP_TIMEOUT {
            eprintln!(
                "error: {worker} has not stopped within a minute; the pause stays, and `worker status` shows when it has"
            );
            return Ok(Some(INCOMPLETE));
        }
        if began.elapsed() > NOTICE_AFTER && !std::mem::replace(&mut has_noticed, true) {
            eprintln!("waiting for {worker} to end a step that cannot be interrupted");
        }
    }
}

fn await_resumption(worker: &FoundWorker, earlier: OwnerPause) -> Result<Option<u8>, NoAnswer> {
    let was_paused = earlier != OwnerPause::Off;
    let Some(WorkerAnswer { progress, report }) = inquiry::ask(worker)? else {
        if was_paused {
            eprintln!("note: {worker} does not run; its pause is removed");
        }
        return Ok(None);
    };
    if progress == PauseProgress::Unpaused {
        if was_paused {
            println!("Resumed {worker}.");
        } else {
            println!("Nothing to resume: {worker} is not paused.");
        }
        return Ok(Some(DONE));
    }
    if report.is_some_and(|report| report.is_paused_by_battery) {
        eprintln!(
            "error: {worker} stays paused while this machine runs on battery; plug it in, or start the worker \
             without --pause-on-battery"
        );
    } else {
        eprintln!("error: {worker} is still paused; `worker status` says why");
    }
    Ok(Some(INCOMPLETE))
}
