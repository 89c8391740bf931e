//! Stores a coordinator's group membership in its state directory.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use cli::replace_file::{FileSync, replace_file};
use serde::{Deserialize, Serialize};
use tracing::warn;
use transport::{directory::sync_directory, identity};
use wire::identity::SecretKey;

/// The subdirectory of the state directory with the data that is specific to this member. A backup must not
/// include it.
pub const GROUP_DIR: &str = "group";
/// The name of that subdirectory while it is being deleted.
pub const LEFT_DIR: &str = "group.left";
const FILE: &str = "member.json";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// The member number, which is a prefix of the member's own key. Numbers are never reused, so a member
    /// that lost its log rejoins under a new one.
    pub member: u64,
    /// The address at which peers reach this member, as `host:port`.
    pub address: String,
    /// While admission is pending, the comma-separated addresses of the coordinators to ask.
    #[serde(default)]
    #[serde(rename = "joins")]
    pub join_addresses: Option<String>,
    /// Whether this member founds the group.
    #[serde(default)]
    #[serde(rename = "founds")]
    pub is_founder: bool,
    /// Whether this member asks to be a voter when it is admitted.
    #[serde(default = "votes")]
    pub votes: bool,
    /// Whether this member has started to leave the group permanently.
    #[serde(default)]
    #[serde(rename = "leaves")]
    pub is_leaving: bool,
}

/// Members vote by default.
fn votes() -> bool {
    true
}

impl Membership {
    /// Creates a membership with a new member key.
    ///
    /// # Errors
    /// Fails if the key cannot be created or stored.
    pub fn new(state_dir: &Path, address: String) -> io::Result<Self> {
        let key = identity::load_or_create(&state_dir.join(GROUP_DIR)).map_err(io::Error::other)?;
        let member = key.node_id().number();
        Ok(Self {
            member,
            address,
            join_addresses: None,
            is_founder: false,
            votes: votes(),
            is_leaving: false,
        })
    }

    /// Loads the key with which this member cosigns the ledger. Members created by the earliest versions have
    /// none.
    #[must_use]
    pub fn key(&self, state_dir: &Path) -> Option<SecretKey> {
        let dir = state_dir.join(GROUP_DIR);
        let key = identity::load(&dir).inspect_err(|error| warn!(%error, "no head will be signed here"));
        key.ok().flatten().filter(|key| key.node_id().number() == self.member)
    }

    /// Reads the membership. Returns `None` for a standalone coordinator.
    ///
    /// # Errors
    /// Fails if the file exists but cannot be read.
    pub fn read(state_dir: &Path) -> io::Result<Option<Self>> {
        match fs::read(file(state_dir)) {
            Ok(bytes) => serde_json::from_slice(&bytes).map(Some).map_err(io::Error::other),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Writes the membership atomically and durably.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn write(&self, state_dir: &Path) -> io::Result<()> {
        let dir = state_dir.join(GROUP_DIR);
        fs::create_dir_all(&dir)?;
        replace_file(&file(state_dir), &serde_json::to_vec_pretty(self)?, FileSync::Content)?;
        sync_directory(&dir)?;
        sync_directory(state_dir)
    }

    /// Deletes the membership and all other group data.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn delete(state_dir: &Path) -> io::Result<()> {
        let dir = state_dir.join(GROUP_DIR);
        let left = state_dir.join(LEFT_DIR);
        // Rename first to make the removal atomic, because a partial log is worse than none.
        remove(&left)?;
        match fs::rename(dir, &left) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => sync_directory(state_dir)?,
        }
        remove(&left)
    }

    /// Returns the directory of a member's files.
    pub fn dir(state_dir: &Path) -> PathBuf {
        state_dir.join(GROUP_DIR)
    }
}

fn remove(dir: &Path) -> io::Result<()> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

fn file(state_dir: &Path) -> PathBuf {
    state_dir.join(GROUP_DIR).join(FILE)
}
