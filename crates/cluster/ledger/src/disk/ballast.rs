//! Holds space in a file without content, and gives it up when a write to the ledger finds no room.
//!
//! The system does not tell how much a quota has left, so a failed write is the first sign of it. The ballast then lets the
//! writes that are under way finish, and reports a [`RoomShortage`], so that the coordinator refuses new work. The
//! shortage lasts until the ballast is whole again. Every call that changes the file blocks on the disk.

use std::{
    fmt,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, OnceLock, PoisonError},
    thread,
    time::{Duration, Instant},
};

use system::files::{allocate, is_no_room};
use tokio::sync::watch;
use tracing::{debug, warn};

use crate::BALLAST_FILE;

/// A running coordinator leaves this much for its next start.
const KEPT_FOR_START_BYTES: u64 = 2 * Ballast::STEP_BYTES;
/// A file system may count freed space only some time later.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// The pause between two attempts once the ballast has nothing more to give.
const WAITING_PAUSE: Duration = Duration::from_millis(500);
/// How long a write waits for room, unless a coordinator [runs](Ballast::wait_while).
const WAIT_MAX: Duration = Duration::from_secs(5);

/// What the ledger has learned from writes that found no room.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RoomShortage {
    /// The error of the last such write, until the shortage is over.
    pub cause: Option<io::ErrorKind>,
    /// The number of files whose writes are not yet repeated.
    pub waiting_files: usize,
}

impl RoomShortage {
    #[must_use]
    pub fn has_grown_since(self, before: Self) -> bool {
        (self.cause.is_some() && before.cause.is_none()) || self.waiting_files > before.waiting_files
    }
}

/// The ballast of one state directory.
pub struct Ballast {
    state_dir: PathBuf,
    /// Locked while the file changes.
    resizing: Mutex<()>,
    shortage: watch::Sender<RoomShortage>,
    is_running: OnceLock<Box<dyn Fn() -> bool + Send + Sync>>,
}

impl fmt::Debug for Ballast {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Ballast").field("state_dir", &self.state_dir).finish_non_exhaustive()
    }
}

impl Ballast {
    /// The file grows and shrinks by this much. btrfs frees only whole allocations, so each step is one of its own.
    pub const STEP_BYTES: u64 = 2 << 20;
    /// What [`Ballast::refill`] leaves free, for the small files beside the ledger.
    pub const SLACK_BYTES: u64 = 2 * Self::STEP_BYTES;

    #[must_use]
    pub fn of(state_dir: &Path) -> Self {
        Self {
            state_dir: state_dir.to_owned(),
            resizing: Mutex::default(),
            shortage: watch::Sender::default(),
            is_running: OnceLock::new(),
        }
    }

    fn path(&self) -> PathBuf {
        self.state_dir.join(BALLAST_FILE)
    }

    fn resizing(&self) -> MutexGuard<'_, ()> {
        self.resizing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn held_bytes(&self) -> u64 {
        fs::metadata(self.path()).map_or(0, |file| file.len())
    }

    pub fn shortage(&self) -> watch::Receiver<RoomShortage> {
        self.shortage.subscribe()
    }

    /// Lets writes wait for room as long as `is_running` holds.
    pub fn wait_while(&self, is_running: impl Fn() -> bool + Send + Sync + 'static) {
        self.is_running.get_or_init(|| Box::new(is_running));
    }

    /// Ends the shortage, unless a write still waits.
    pub fn end_shortage(&self) {
        self.shortage
            .send_if_modified(|shortage| shortage.waiting_files == 0 && shortage.cause.take().is_some());
    }

    /// Gives up all but `kept_bytes`. At a quota btrfs may refuse to truncate a file, which is then deleted.
    pub fn cut_to(&self, kept_bytes: u64) {
        let _resizing = self.resizing();
        if self.held_bytes() <= kept_bytes {
            return;
        }
        let cut = || File::options().write(true).open(self.path())?.set_len(kept_bytes);
        if (kept_bytes == 0 || cut().is_err())
            && let Err(error) = fs::remove_file(self.path())
        {
            debug!(%error, "the ballast keeps its size");
        }
    }

    /// Gives up the slack if small files find no room, and the whole file if no other can be created. Returns whether it
    /// has given up anything.
    pub fn yield_to_small_files(&self) -> bool {
        let held_bytes = self.held_bytes();
        let kept_bytes = match tempfile::tempfile_in(&self.state_dir) {
            Err(error) if is_no_room(&error) => 0,
            Ok(trial) if grow(&trial, Self::STEP_BYTES / 8).is_err_and(|error| is_no_room(&error)) => {
                held_bytes.saturating_sub(Self::SLACK_BYTES)
            }
            _ => return false,
        };
        self.cut_to(kept_bytes);
        held_bytes > 0
    }

    /// Grows the file towards `whole_bytes`, while a temporary file holds the slack. The shortage ends if both fit, and
    /// begins otherwise. Returns the size that both have reached together.
    pub fn refill(&self, whole_bytes: u64) -> u64 {
        let _resizing = self.resizing();
        let mut slack_bytes = 0;
        let refilled = tempfile::tempfile_in(&self.state_dir).and_then(|slack| {
            let grown = grow(&slack, Self::SLACK_BYTES.min(whole_bytes));
            slack_bytes = slack.metadata()?.len();
            grown?;
            grow(&File::options().write(true).create(true).truncate(false).open(self.path())?, whole_bytes)
        });
        match refilled {
            Err(error) if is_no_room(&error) => self.note(&error),
            Err(error) => {
                debug!(%error, "the ballast keeps its size");
                self.end_shortage();
            }
            Ok(()) => self.end_shortage(),
        }
        self.held_bytes() + slack_bytes
    }

    fn note(&self, error: &io::Error) {
        let cause = Some(error.kind());
        self.shortage.send_if_modified(|shortage| std::mem::replace(&mut shortage.cause, cause) != cause);
    }

    /// Reports that a file's writes have to be repeated, until [`Ballast::end_wait`].
    pub(super) fn begin_wait(&self, error: &io::Error) -> RoomWait {
        self.shortage.send_modify(|shortage| {
            shortage.cause = Some(error.kind());
            shortage.waiting_files += 1;
        });
        RoomWait { exhausted_since: None }
    }

    pub(super) fn end_wait(&self) {
        self.shortage.send_modify(|shortage| shortage.waiting_files -= 1);
    }

    /// Gives up a step if there is one, and pauses. The caller then repeats the write that has failed with `error`.
    ///
    /// # Errors
    /// Returns `error` if the write should wait no longer.
    pub(super) fn make_room(&self, wait: &mut RoomWait, error: io::Error) -> io::Result<()> {
        let kept_bytes = if self.is_running.get().is_some() { KEPT_FOR_START_BYTES } else { 0 };
        let held_bytes = self.held_bytes();
        // No free space lets a file exceed the limit on its size.
        if held_bytes > kept_bytes && error.kind() != io::ErrorKind::FileTooLarge {
            self.cut_to(held_bytes.saturating_sub(Self::STEP_BYTES));
            if self.held_bytes() < held_bytes {
                thread::sleep(RETRY_PAUSE);
                return Ok(());
            }
        }
        let since = *wait.exhausted_since.get_or_insert_with(|| {
            warn!(%error, "a write to the ledger in {} waits for room", self.state_dir.display());
            Instant::now()
        });
        if !self.is_running.get().map_or(since.elapsed() < WAIT_MAX, |is_running| is_running()) {
            return Err(error);
        }
        thread::sleep(WAITING_PAUSE);
        Ok(())
    }
}

/// One file's wait for room.
#[derive(Debug)]
pub(super) struct RoomWait {
    exhausted_since: Option<Instant>,
}

/// Lengthens a file to `length_bytes`, or by as many steps as fit.
fn grow(file: &File, length_bytes: u64) -> io::Result<()> {
    let mut reached_bytes = file.metadata()?.len();
    while reached_bytes < length_bytes {
        let end = length_bytes.min(reached_bytes + Ballast::STEP_BYTES);
        // The length must not count what the file system has refused.
        allocate(file, reached_bytes..end).inspect_err(|_| drop(file.set_len(reached_bytes)))?;
        reached_bytes = end;
    }
    Ok(())
}
