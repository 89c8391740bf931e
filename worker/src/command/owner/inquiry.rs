//! Asks a worker what it does, and waits for an answer that was given after the question.

use std::{
    io, thread,
    time::{Duration, Instant},
};

use cli::exit::{FILES, UNREACHABLE};

use super::{
    presence,
    report::{self, WorkerReport},
    search::FoundWorker,
    signals::{self, PauseProgress, Signals},
};

const POLL_INTERVAL: Duration = Duration::from_millis(25);
/// A worker of low priority may be slow on a busy machine.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// The wait for a worker that shows no sign of taking commands.
const DOUBTFUL_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub(super) struct WorkerAnswer {
    pub(super) progress: PauseProgress,
    /// `None` if the worker cannot write to its disk.
    pub(super) report: Option<WorkerReport>,
}

/// Why a worker that may be running has not answered. The message follows the worker's name.
#[derive(Debug, thiserror::Error)]
pub(super) enum NoAnswer {
    #[error("runs, but has not answered within {} seconds; it may be suspended or hung", ANSWER_TIMEOUT.as_secs())]
    Silent,
    #[error(
        "runs, but takes no commands, so it is probably of an earlier version; stop it, and start this version"
    )]
    EarlierVersion,
    #[error("has not started, although the peer runs; the peer's log says why")]
    PeerAlone,
    #[error("cannot be reached through its state directory: {0}")]
    File(#[from] io::Error),
}

impl NoAnswer {
    pub(super) fn exit_code(&self) -> u8 {
        if matches!(self, Self::File(_)) { FILES } else { UNREACHABLE }
    }
}

/// Returns what a lack of an answer would mean, or `None` if nothing runs that could answer.
fn meaning_of_silence(worker: &FoundWorker) -> Option<NoAnswer> {
    if presence::is_attended(&worker.state_dir) {
        Some(NoAnswer::Silent)
    } else if presence::is_used_by(&worker.state_dir, "worker") {
        Some(NoAnswer::EarlierVersion)
    } else {
        let peer_dir = worker.peer_dir.as_ref()?;
        presence::is_used_by(peer_dir, "coordinator").then_some(NoAnswer::PeerAlone)
    }
}

/// Returns `None` if the worker does not run.
pub(super) fn ask(worker: &FoundWorker) -> Result<Option<WorkerAnswer>, NoAnswer> {
    let state_dir = &worker.state_dir;
    if meaning_of_silence(worker).is_none() {
        return Ok(None);
    }
    let began = Instant::now();
    let number = signals::ask(state_dir, report::read(state_dir).map_or(0, |stored| stored.question))?;
    loop {
        thread::sleep(POLL_INTERVAL);
        let question = Signals::read(state_dir)?.question().filter(|question| question.number >= number);
        if let Some(progress) = question.and_then(|question| question.answer) {
            // The worker may be writing its answer to another command.
            let read = || report::read(state_dir).filter(|stored| stored.question >= number);
            let stored = read().or_else(|| {
                thread::sleep(POLL_INTERVAL);
                read()
            });
            return Ok(Some(WorkerAnswer { progress, report: stored.map(|stored| stored.report) }));
        }
        let Some(silence) = meaning_of_silence(worker) else { return Ok(None) };
        let timeout =
            if matches!(silence, NoAnswer::EarlierVersion) { DOUBTFUL_TIMEOUT } else { ANSWER_TIMEOUT };
        if began.elapsed() > timeout {
            return Err(silence);
        }
    }
}
