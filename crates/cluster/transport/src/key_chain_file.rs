//! Stores the changes of the cluster's key beside a coordinator's key file.
//!
//! The ledger records them too. But a member may hold the new key before its ledger has reached that entry.

use std::{
    fs::File,
    io::{self, Read as _, Write as _},
    path::Path,
};

use wire::{codec, key_change::KeyChain, limits::KEY_CHAIN_BYTES_MAX};

use crate::directory::sync_directory;

/// The name of the file in the state directory. The number is the version of its format.
pub const KEY_CHAIN_FILE: &str = "key-changes.1";

/// Reads the chain, which is empty if there is no file.
///
/// # Errors
/// Fails if the file is unreadable or damaged.
pub fn load(state_dir: &Path) -> io::Result<KeyChain> {
    let path = state_dir.join(KEY_CHAIN_FILE);
    let file = match File::open(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(KeyChain::default()),
        opened => opened?,
    };
    let mut bytes = Vec::new();
    file.take(KEY_CHAIN_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
    codec::decode("list of key changes", &bytes, KEY_CHAIN_BYTES_MAX).map_err(|error| {
        let path = path.display();
        let message = format!("{path} is damaged ({error}); copy it from another member or from a backup");
        io::Error::new(io::ErrorKind::InvalidData, message)
    })
}

/// Replaces the chain atomically and durably.
///
/// # Errors
/// Any I/O error.
pub fn store(state_dir: &Path, chain: &KeyChain) -> io::Result<()> {
    let mut file = tempfile::NamedTempFile::new_in(state_dir)?;
    file.write_all(&codec::encode(chain))?;
    file.as_file().sync_all()?;
    system::files::persist(file, &state_dir.join(KEY_CHAIN_FILE))?;
    sync_directory(state_dir)
}
