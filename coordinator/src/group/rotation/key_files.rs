//! Stores the keys that may become the cluster's, and puts one of them in the place of the current key.
//!
//! Each has a folder in `next-keys/`. A second attempt must not overwrite the first, which the next leader may still commit.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use transport::{
    directory::sync_directory,
    identity::{self, KEY_FILE},
    key_chain_file,
};
use wire::{
    identity::{NodeId, SecretKey},
    key_change::KeyChain,
};

use crate::server::state;

const NEXT_KEYS_DIR: &str = "next-keys";

fn folder_of(state_dir: &Path, key: NodeId) -> PathBuf {
    state_dir.join(NEXT_KEYS_DIR).join(key.to_string())
}

pub(super) fn has_next_keys(state_dir: &Path) -> bool {
    state_dir.join(NEXT_KEYS_DIR).exists()
}

pub(super) fn store_next(state_dir: &Path, key: &SecretKey) -> io::Result<()> {
    identity::load_or_store(&folder_of(state_dir, key.node_id()), key).map_err(io::Error::other)?;
    sync_directory(&state_dir.join(NEXT_KEYS_DIR))?;
    sync_directory(state_dir)
}

pub(super) fn load_next(state_dir: &Path, key: NodeId) -> Option<SecretKey> {
    identity::load(&folder_of(state_dir, key)).ok().flatten()
}

/// Makes `key`, at which `chain` ends, the key of the state directory.
pub(in crate::group) fn switch_key(state_dir: &Path, chain: &KeyChain, key: &SecretKey) -> io::Result<()> {
    store_next(state_dir, key)?;
    // Without the chain, a ledger that has not reached the change would refuse the key.
    key_chain_file::store(state_dir, chain)?;
    state::forget_grants(state_dir)?;
    fs::rename(folder_of(state_dir, key.node_id()).join(KEY_FILE), state_dir.join(KEY_FILE))?;
    sync_directory(state_dir)?;
    delete_next_keys(state_dir)
}

pub(crate) fn delete_next_keys(state_dir: &Path) -> io::Result<()> {
    match fs::remove_dir_all(state_dir.join(NEXT_KEYS_DIR)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}
