//! Locks a state directory for one process. Two processes with the same key would displace each other at the
//! coordinator endlessly.
//!
//! The operating system releases the lock however the process exits, so no cleanup is needed.

use std::{
    fs::{File, OpenOptions, TryLockError},
    io::{self, Read, Write},
    path::{Path, PathBuf},
    process,
};

use tracing::warn;

/// The name of the lock file in the state directory. It holds the id of the last process that locked it.
pub const LOCK_FILE: &str = "in-use";
/// How much of the lock file is read for the id of its holder.
const HOLDER_BYTES_MAX: u64 = 32;

/// An exclusive lock on a state directory, released on drop.
#[derive(Debug)]
pub struct StateDirLock {
    /// `None` if the file system does not support locks.
    _locked: Option<File>,
}

/// The error for a state directory that another process has locked.
#[derive(Debug, thiserror::Error)]
#[error(
    "the state directory {} is in use by {holder}; stop that one first, or give this one a directory of its own with \
     --state-dir",
    state_dir.display()
)]
pub struct InUse {
    state_dir: PathBuf,
    /// A description of that process.
    holder: String,
}

/// Locks an existing state directory. If the file system cannot lock it, this logs a warning and succeeds.
///
/// # Errors
/// [`InUse`] if another process holds the lock.
pub fn lock_state_dir(state_dir: &Path) -> Result<StateDirLock, InUse> {
    let path = state_dir.join(LOCK_FILE);
    let locked = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(&path).and_then(
        |mut file| match file.try_lock() {
            Ok(()) => {
                // The process id only improves the error message, so a failed write is ignored.
                let _ = file.set_len(0).and_then(|()| writeln!(file, "{}", process::id()));
                Ok(Ok(file))
            }
            Err(TryLockError::WouldBlock) => Ok(Err(holder(&mut file))),
            Err(TryLockError::Error(error)) => Err(error),
        },
    );
    match locked {
        Ok(Ok(file)) => Ok(StateDirLock { _locked: Some(file) }),
        Ok(Err(holder)) => Err(InUse { state_dir: state_dir.to_owned(), holder }),
        Err(error) => {
            warn!(path = %path.display(), %error, "cannot lock the state directory: make sure that no other process uses it");
            Ok(StateDirLock { _locked: None })
        }
    }
}

fn holder(file: &mut File) -> String {
    let mut text = String::new();
    let read: io::Result<usize> = file.take(HOLDER_BYTES_MAX).read_to_string(&mut text);
    match (read, text.trim().parse::<u32>()) {
        (Ok(_), Ok(id)) => format!("the process {id}"),
        _ => "another process".to_owned(),
    }
}
