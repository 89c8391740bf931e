//! Tells whether a worker runs in a state directory, and lists the unusual directories in which a user's workers run.
//!
//! A command never tries the lock of the state directory, because a worker that starts at that moment would give up.
//! It tries `status.lock`, for which a worker waits.

use std::{
    fs::{self, File, TryLockError},
    io::{self, Read as _},
    path::{Path, PathBuf},
    time::Duration,
};

use cli::{
    paths,
    replace_file::{FileSync, replace_file},
};
use system::{files, process};
use transport::state_lock::LOCK_FILE;

const PRESENCE_FILE: &str = "status.lock";
const READ_BYTES_MAX: u64 = 8192;
/// The times of files and processes are rounded, and the clock may have been corrected between them.
const CLOCK_TOLERANCE: Duration = Duration::from_mins(1);
/// `ERROR_LOCK_VIOLATION`: Windows lets nobody read a file that another process has locked.
const LOCKED_ON_WINDOWS: i32 = 33;

/// Shows that this process answers for a state directory, until it is dropped.
#[derive(Debug)]
pub(super) struct Presence {
    /// `None` if the file cannot be created or locked.
    _locked: Option<File>,
}

impl Presence {
    /// Returns `None` while another worker holds the lock, or a command tries it.
    pub(super) fn claim(state_dir: &Path) -> Option<Self> {
        let file = files::open_or_create_private(&state_dir.join(PRESENCE_FILE)).ok();
        match file.as_ref().map(File::try_lock) {
            Some(Err(TryLockError::WouldBlock)) => None,
            _ => Some(Self { _locked: file }),
        }
    }
}

/// Returns whether a worker that takes commands runs in `state_dir`.
pub(super) fn is_attended(state_dir: &Path) -> bool {
    let file = files::open_plain_file(&state_dir.join(PRESENCE_FILE), File::options().read(true));
    file.is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

/// Returns whether the last process that has locked `state_dir` is this executable, and still runs.
pub(super) fn is_used_by(state_dir: &Path, executable: &str) -> bool {
    let is_running = || -> io::Result<bool> {
        let path = state_dir.join(LOCK_FILE);
        let holder = read_text(&path)?.trim().parse().ok().and_then(process::running);
        let locked_at = fs::metadata(path)?.modified()?;
        // A process that began later has merely got the same id.
        Ok(holder.is_some_and(|holder| {
            holder.name.contains(executable) && holder.started_at <= locked_at + CLOCK_TOLERANCE
        }))
    };
    is_running().unwrap_or_else(|error| cfg!(windows) && error.raw_os_error() == Some(LOCKED_ON_WINDOWS))
}

fn read_text(path: &Path) -> io::Result<String> {
    io::read_to_string(files::open_plain_file(path, File::options().read(true))?.take(READ_BYTES_MAX))
}

/// Several machines may share a home directory, so each has its own prefix in this folder.
fn pointer_folder() -> PathBuf {
    paths::state("running")
}

fn short_hash(text: &str) -> String {
    blake3::hash(text.as_bytes()).to_hex()[..16].to_owned()
}

/// Returns each pointer of this machine, with the state directory that it names.
fn pointers() -> impl Iterator<Item = (PathBuf, PathBuf)> {
    let prefix = format!("1-{}-", short_hash(&cli::host_name()));
    let entries = fs::read_dir(pointer_folder()).into_iter().flatten().flatten();
    let own = entries.filter(move |entry| entry.file_name().to_string_lossy().starts_with(&prefix));
    own.filter_map(|entry| Some((entry.path(), read_text(&entry.path()).ok()?.into())))
}

/// Returns the state directories of the workers that have left a [`StatePointer`].
pub(super) fn pointed_dirs() -> Vec<PathBuf> {
    let mut dirs: Vec<PathBuf> = pointers().map(|(_, state_dir)| state_dir).collect();
    dirs.sort();
    dirs
}

/// A file in the user's state folder that names a worker's state directory, until it is dropped.
#[derive(Debug)]
pub(super) struct StatePointer(PathBuf);

impl StatePointer {
    /// Also deletes the pointers of workers that were killed. Returns `None` if the commands find the directory anyway, or
    /// if the file cannot be written.
    pub(super) fn leave(state_dir: &Path) -> Option<Self> {
        let folder = pointer_folder();
        let state_dir = std::path::absolute(state_dir).ok()?;
        // A user without a home has a path such as `/nonexistent`, which root must not create.
        let has_home = folder.ancestors().find(|ancestor| ancestor.exists())?.parent().is_some();
        if state_dir == paths::state("worker") || !has_home {
            return None;
        }
        for (pointer, _) in pointers().filter(|(_, pointed)| !is_attended(pointed)) {
            // Another worker may have deleted it.
            let _ = fs::remove_file(pointer);
        }
        let text = state_dir.to_str()?;
        let path = folder.join(format!("1-{}-{}", short_hash(&cli::host_name()), short_hash(text)));
        files::create_private_folder(&folder).ok()?;
        replace_file(&path, text.as_bytes(), FileSync::Never).ok()?;
        Some(Self(path))
    }
}

impl Drop for StatePointer {
    fn drop(&mut self) {
        // The next worker deletes a pointer that stays.
        let _ = fs::remove_file(&self.0);
    }
}
