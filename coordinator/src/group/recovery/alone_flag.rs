//! Lets `--alone` act once: the state directory records whether the last start had the flag.

use std::{fs, io, path::Path};

use super::stored::replace_durably;

/// The file stays when a peer deletes its ledger, because the flag stays too.
pub(crate) const LAST_START_FILE: &str = "last-start";

/// What `--alone` means at one start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AloneFlag {
    Absent,
    /// The last start was without the flag.
    Added,
    /// The last start had the flag too.
    Repeated,
    /// The directory is a backup, or a version that records no starts has run on it.
    Unrecorded,
}

impl AloneFlag {
    pub(crate) fn read(state_dir: &Path, is_given: bool) -> io::Result<Self> {
        if !is_given {
            return Ok(Self::Absent);
        }
        match fs::read(state_dir.join(LAST_START_FILE)) {
            Ok(last) if last == word(false) => Ok(Self::Added),
            Ok(_) => Ok(Self::Repeated),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Self::Unrecorded),
            Err(error) => Err(error),
        }
    }

    pub(crate) fn record(state_dir: &Path, is_given: bool) -> io::Result<()> {
        if fs::read(state_dir.join(LAST_START_FILE)).is_ok_and(|last| last == word(is_given)) {
            return Ok(());
        }
        replace_durably(state_dir, LAST_START_FILE, word(is_given))
    }
}

fn word(is_given: bool) -> &'static [u8] {
    if is_given { b"alone\n" } else { b"usual\n" }
}
