//! Finds the state directories of this machine's workers, for the commands that act on them.

use std::{
    ffi::OsString,
    fmt, fs, io,
    path::{Path, PathBuf},
};

use clap::{ArgMatches, Args, Command, FromArgMatches, parser::ValueSource};
use cli::{
    exit::{FILES, NEITHER, UNREACHABLE},
    paths,
    peer_state::{PEER_WORKER_DIR, PeerState},
};
use transport::identity::KEY_FILE;

use super::{presence, signals::Signals};

/// The services of the Debian package, and their state directories.
const SERVICES: [(&str, &str); 2] = [
    ("quorate-worker", "/var/lib/quorate-worker"),
    ("quorate-peer", "/var/lib/quorate/.local/state/quorate/coordinator"),
];

/// What clap's derived parser does not tell. Flatten it beside an argument `state_dir`; it declares no flag itself.
#[derive(Debug, Clone)]
pub(crate) struct SettingSources {
    is_state_dir_typed: bool,
    config: Option<OsString>,
}

impl FromArgMatches for SettingSources {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self {
            is_state_dir_typed: matches.value_source("state_dir") == Some(ValueSource::CommandLine),
            config: matches.try_get_one("config").ok().flatten().cloned(),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for SettingSources {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

// Not a doc comment, because clap would print that as the description of the command.
#[derive(Debug, Args)]
pub(crate) struct WorkerChoice {
    // This must come first, because the derived parser removes each argument that it has read.
    #[command(flatten)]
    sources: SettingSources,
    /// The state directory of the worker, or of the peer [default: those of all your workers and peers on this
    /// machine]
    #[arg(long, env = "QUORATE_WORKER_STATE_DIR", value_name = "DIR")]
    state_dir: Option<PathBuf>,
}

/// A directory in which a worker runs, or has run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct FoundWorker {
    pub(super) state_dir: PathBuf,
    /// The state directory of the peer that starts this worker.
    pub(super) peer_dir: Option<PathBuf>,
}

impl fmt::Display for FoundWorker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.peer_dir {
            Some(peer_dir) => write!(f, "the worker of the peer in {}", peer_dir.display()),
            None => write!(f, "the worker in {}", self.state_dir.display()),
        }
    }
}

impl FoundWorker {
    /// Takes the state directory of a worker or of a peer.
    fn in_directory(dir: &Path) -> io::Result<Option<Self>> {
        let dir = std::path::absolute(dir)?;
        let is_peer = |dir: &Path| PeerState::dir(dir).is_dir();
        let state_dir = if is_peer(&dir) { dir.join(PEER_WORKER_DIR) } else { dir };
        let parent =
            state_dir.parent().filter(|parent| state_dir.ends_with(PEER_WORKER_DIR) && is_peer(parent));
        let peer_dir = parent.map(Path::to_owned);
        let signals = match Signals::read(&state_dir) {
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
                return Ok(None);
            }
            signals => signals?,
        };
        let is_running = presence::is_attended(&state_dir) || presence::is_used_by(&state_dir, "worker");
        let is_of_peer = peer_dir.is_some() && state_dir.join(KEY_FILE).exists();
        let is_worker = signals.question().is_some() || is_running || is_of_peer;
        Ok(is_worker.then_some(Self { state_dir, peer_dir }))
    }

    fn is_same(&self, other: &Self) -> bool {
        let resolved =
            |worker: &Self| fs::canonicalize(&worker.state_dir).unwrap_or(worker.state_dir.clone());
        resolved(self) == resolved(other)
    }
}

/// A directory that this user cannot read.
#[derive(Debug)]
struct ClosedDir {
    path: PathBuf,
    service: Option<&'static str>,
    error: io::Error,
}

impl ClosedDir {
    /// Systemd shows every user which services run.
    fn may_be_running(&self) -> bool {
        let invocation = |service| format!("/run/systemd/units/invocation:{service}.service");
        self.service.is_none_or(|service| fs::symlink_metadata(invocation(service)).is_ok())
    }
}

impl fmt::Display for ClosedDir {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cannot read {}: {}", self.path.display(), self.error)?;
        match self.service {
            Some(service) => write!(f, "; to reach the service {service}, run this command with sudo"),
            None if self.error.kind() == io::ErrorKind::PermissionDenied => {
                write!(f, "; run this command as the worker's user, or with sudo")
            }
            None => Ok(()),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct WorkerSearch {
    pub(super) workers: Vec<FoundWorker>,
    closed: Vec<ClosedDir>,
    /// The directories without a worker.
    empty: Vec<PathBuf>,
    /// Running workers that the command leaves alone, because a setting names another one.
    passed_over: Vec<FoundWorker>,
}

impl WorkerSearch {
    /// Prints an error, and returns its exit code, if the peer's setting cannot be read.
    pub(super) fn run(choice: &WorkerChoice) -> Result<Self, u8> {
        let mut search = Self::default();
        search.look_in(&choice.state_dir.clone().unwrap_or_else(|| paths::state("worker")), None);
        if choice.sources.is_state_dir_typed {
            return Ok(search);
        }
        let peer_dir = cli::coordinator_state_dir(choice.sources.config.clone()).map_err(|error| {
            eprintln!("error: {error}");
            NEITHER
        })?;
        search.look_in(&peer_dir.clone().unwrap_or_else(|| paths::state("coordinator")), None);
        let mut others = Self::default();
        for dir in presence::pointed_dirs() {
            others.look_in(&dir, None);
        }
        for (service, dir) in SERVICES.into_iter().filter(|_| cfg!(target_os = "linux")) {
            others.look_in(Path::new(dir), Some(service));
        }
        others.workers.retain(|other| search.workers.iter().all(|known| !known.is_same(other)));
        if choice.state_dir.is_some() || peer_dir.is_some() {
            others.workers.retain(|other| presence::is_attended(&other.state_dir));
            search.passed_over = others.workers;
        } else {
            search.workers.extend(others.workers);
            search.closed.extend(others.closed);
        }
        Ok(search)
    }

    fn look_in(&mut self, dir: &Path, service: Option<&'static str>) {
        match FoundWorker::in_directory(dir) {
            Ok(Some(found)) if self.workers.iter().any(|known| known.is_same(&found)) => {}
            Ok(Some(found)) => self.workers.push(found),
            Ok(None) => self.empty.push(dir.to_owned()),
            Err(error) => self.closed.push(ClosedDir { path: dir.to_owned(), service, error }),
        }
    }

    /// Tells what the command could not reach, and returns the exit code. `codes` has one for each worker that runs.
    pub(super) fn conclude(&self, codes: &[u8]) -> u8 {
        let mut code = codes.iter().copied().max();
        for other in &self.passed_over {
            eprintln!("note: {other} runs too; to reach it, name its directory with --state-dir");
        }
        for closed in &self.closed {
            if codes.is_empty() || closed.may_be_running() {
                eprintln!("error: {closed}");
                code = Some(FILES);
            } else {
                eprintln!("note: {closed}");
            }
        }
        code.unwrap_or_else(|| {
            let dirs = self.workers.iter().map(|worker| worker.peer_dir.as_ref().unwrap_or(&worker.state_dir));
            let dirs: Vec<String> = dirs.chain(&self.empty).map(|dir| dir.display().to_string()).collect();
            eprintln!(
                "error: no worker runs in {}; if yours has another state directory, name it with --state-dir, and \
                 if it is another user's, run this command as that user",
                dirs.join(" or ")
            );
            UNREACHABLE
        })
    }
}
