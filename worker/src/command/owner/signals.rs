//! Keeps two small values in the names of empty files in the state directory.
//!
//! | name | meaning |
//! |---|---|
//! | `pause.1.off`, `pause.1.on`, `pause.1.until-MS` | the owner's pause, whose end counts from 1970 |
//! | `question.1.open-N` | a command waits for the answer number `N` |
//! | `question.1.stopped-N`, `.stopping-N`, `.unpaused-N` | the worker's answer |
//!
//! The `1` is the version. A change is a rename, which is atomic and needs no space on the disk. Nobody opens these files,
//! so root follows no link here, and a file that root has created does not hinder the worker's user.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    time::{SystemTime, UNIX_EPOCH},
};

use system::files;

const PAUSE: &str = "pause.";
const QUESTION: &str = "question.";
/// How often a change is tried while other processes rename the same file.
const ATTEMPTS_MAX: usize = 16;

/// Returns the wall-clock time, which also passes while the machine sleeps.
pub(super) fn now_ms() -> u64 {
    let elapsed = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX)
}

/// What the owner has asked for, ordered by length.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum OwnerPause {
    #[default]
    Off,
    UntilMs(u64),
    Endless,
}

impl OwnerPause {
    /// A damaged name, or one of a later version, is a pause that `worker resume` ends.
    fn parse(name: &str) -> Self {
        match name.strip_prefix("pause.1.") {
            Some("off") => Self::Off,
            value => {
                let end_ms = value.and_then(|value| value.strip_prefix("until-")?.parse().ok());
                end_ms.map_or(Self::Endless, Self::UntilMs)
            }
        }
    }

    fn name(self) -> String {
        match self {
            Self::Off => format!("{PAUSE}1.off"),
            Self::UntilMs(end_ms) => format!("{PAUSE}1.until-{end_ms}"),
            Self::Endless => format!("{PAUSE}1.on"),
        }
    }

    /// Returns `Off` for a pause that has ended.
    pub(super) fn current(self) -> Self {
        if self.end_ms().is_some_and(|end_ms| end_ms <= now_ms()) { Self::Off } else { self }
    }

    pub(super) fn end_ms(self) -> Option<u64> {
        if let Self::UntilMs(end_ms) = self { Some(end_ms) } else { None }
    }
}

/// The part of an answer that a worker can give on a full disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PauseProgress {
    Unpaused,
    /// The worker is paused, but a computation has yet to end, or a card to close.
    Stopping,
    Stopped,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Question {
    /// Each question has a higher number than the last, so an answer with at least this number was given after it.
    pub(super) number: u64,
    pub(super) answer: Option<PauseProgress>,
}

impl Question {
    fn parse(name: &str) -> Option<Self> {
        let number = name.rsplit_once('-')?.1.parse().ok().filter(|number| *number < u64::MAX)?;
        let answers = [PauseProgress::Unpaused, PauseProgress::Stopping, PauseProgress::Stopped].map(Some);
        let mut candidates = answers.into_iter().chain([None]).map(|answer| Self { number, answer });
        candidates.find(|question| question.name() == name)
    }

    fn name(self) -> String {
        let state = match self.answer {
            None => "open",
            Some(PauseProgress::Unpaused) => "unpaused",
            Some(PauseProgress::Stopping) => "stopping",
            Some(PauseProgress::Stopped) => "stopped",
        };
        format!("{QUESTION}1.{state}-{}", self.number)
    }
}

/// The files as they were at one moment. There is one of each kind, unless two processes have created it at once.
#[derive(Debug)]
pub(super) struct Signals {
    state_dir: PathBuf,
    names: Vec<String>,
}

impl Signals {
    pub(super) fn read(state_dir: &Path) -> io::Result<Self> {
        let first = Self::list(state_dir)?;
        // A listing may miss a file that is being renamed.
        if first.has(PAUSE) { Ok(first) } else { Self::list(state_dir) }
    }

    fn list(state_dir: &Path) -> io::Result<Self> {
        let mut names = Vec::new();
        for entry in fs::read_dir(state_dir)? {
            let name = entry?.file_name().into_string().ok();
            names.extend(name.filter(|name| is_signal(name)));
        }
        Ok(Self { state_dir: state_dir.to_owned(), names })
    }

    /// Forgets the files that other users have put into a state directory in which everybody may write.
    pub(super) fn without_planted(mut self) -> Self {
        self.names.retain(|name| !files::is_planted(&self.state_dir.join(name)));
        self
    }

    fn named(&self, prefix: &'static str) -> impl Iterator<Item = &str> {
        self.names.iter().map(String::as_str).filter(move |name| name.starts_with(prefix))
    }

    fn has(&self, prefix: &'static str) -> bool {
        self.named(prefix).next().is_some()
    }

    /// Returns the stored pause, which may have ended.
    pub(super) fn pause(&self) -> OwnerPause {
        self.named(PAUSE).map(OwnerPause::parse).max().unwrap_or_default()
    }

    pub(super) fn question(&self) -> Option<Question> {
        self.named(QUESTION).filter_map(Question::parse).max_by_key(|question| question.number)
    }

    /// Creates the missing files, so that the commands need only rename them.
    pub(super) fn prepare(&self) -> io::Result<()> {
        if !self.has(PAUSE) {
            self.replace(PAUSE, &OwnerPause::Off.name())?;
        }
        if !self.has(QUESTION) {
            self.replace(QUESTION, &Question { number: 0, answer: Some(PauseProgress::Unpaused) }.name())?;
        }
        Ok(())
    }

    /// Removes a pause that has ended, so that it does not return if the clock is set back. Fails if a command has
    /// changed the pause meanwhile.
    pub(super) fn clear_ended_pause(&self) -> io::Result<()> {
        let stored = self.pause();
        if stored.current() == stored { Ok(()) } else { self.rename(&stored.name(), &OwnerPause::Off.name()) }
    }

    /// Fails if a command has asked another question meanwhile.
    pub(super) fn answer(&self, question: Question, progress: PauseProgress) -> io::Result<()> {
        self.rename(&question.name(), &Question { answer: Some(progress), ..question }.name())
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        files::rename(&self.state_dir.join(from), &self.state_dir.join(to))
    }

    /// Leaves `name` as the only file of its kind.
    fn replace(&self, prefix: &'static str, name: &str) -> io::Result<()> {
        if !self.has(prefix) {
            return File::create_new(self.state_dir.join(name)).map(drop);
        }
        self.named(prefix).filter(|known| *known != name).try_for_each(|known| self.rename(known, name))
    }
}

/// A signal has a version after its prefix, unlike a user's `pause.txt`.
fn is_signal(name: &str) -> bool {
    let rest = name.strip_prefix(PAUSE).or_else(|| name.strip_prefix(QUESTION));
    rest.and_then(|rest| rest.split_once('.')).is_some_and(|(version, _)| version.parse::<u32>().is_ok())
}

/// Repeats `change` while another process gets ahead of it.
fn change<T>(state_dir: &Path, change: impl Fn(&Signals) -> io::Result<T>) -> io::Result<T> {
    let attempt = || change(&Signals::read(state_dir)?);
    for _ in 1..ATTEMPTS_MAX {
        match attempt() {
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::AlreadyExists) => {}
            result => return result,
        }
    }
    attempt()
}

/// Stores a pause, and returns the one that was in force.
pub(super) fn set_pause(state_dir: &Path, pause: OwnerPause) -> io::Result<OwnerPause> {
    let earlier = change(state_dir, |signals| {
        if pause != OwnerPause::Off || signals.has(PAUSE) {
            signals.replace(PAUSE, &pause.name())?;
        }
        Ok(signals.pause().current())
    })?;
    // Not every system can sync a folder. The change then outlasts a power failure only after some seconds.
    let _ = File::open(state_dir).and_then(|folder| folder.sync_all());
    Ok(earlier)
}

/// Asks a question whose number exceeds `last_number`, and returns that number.
pub(super) fn ask(state_dir: &Path, last_number: u64) -> io::Result<u64> {
    change(state_dir, |signals| {
        let last_number = signals.question().map_or(0, |question| question.number).max(last_number);
        let question = Question { number: last_number.saturating_add(1), answer: None };
        signals.replace(QUESTION, &question.name()).map(|()| question.number)
    })
}
