//! What a coordinator keeps of its place in a group.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use tracing::warn;
use transport::{folder::sync_names, identity};
use wire::identity::SecretKey;

/// Name of the folder in the state directory with all that belongs to this member alone: it has no place in a copy.
pub const GROUP_FOLDER: &str = "group";
/// What is being removed of it.
pub const LEFT_FOLDER: &str = "group.left";
const FILE: &str = "member.json";

/// The place of a coordinator in its group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// Its number, which its own key begins with. Nobody had it before, and nobody will have it again: a member that lost its log
    /// comes back as another one.
    pub member: u64,
    /// Where the others reach it: `host:port`.
    pub address: String,
    /// Where the coordinators are that are still to take it in, with commas between them.
    #[serde(default)]
    pub joins: Option<String>,
    /// Whether it begins the group.
    #[serde(default)]
    pub founds: bool,
    /// Whether it asks for a vote when it is taken in.
    #[serde(default = "votes")]
    pub votes: bool,
    /// Whether it has begun to go on alone, for good.
    #[serde(default)]
    pub leaves: bool,
}

/// Whoever does not say otherwise votes.
fn votes() -> bool {
    true
}

impl Membership {
    /// A new member, with a new key of its own.
    ///
    /// # Errors
    /// When the key cannot be made or kept.
    pub fn new(state_dir: &Path, address: String) -> io::Result<Self> {
        let key = identity::load_or_create(&state_dir.join(GROUP_FOLDER)).map_err(io::Error::other)?;
        let member = key.node_id().number();
        Ok(Self { member, address, joins: None, founds: false, votes: votes(), leaves: false })
    }

    /// The key with which it signs what it has seen of the ledger. The first members that there were have none.
    #[must_use]
    pub fn key(&self, state_dir: &Path) -> Option<SecretKey> {
        let folder = state_dir.join(GROUP_FOLDER);
        let key = identity::load(&folder).inspect_err(|error| warn!(%error, "no head will be signed here"));
        key.ok().flatten().filter(|key| key.node_id().number() == self.member)
    }

    /// The place that a coordinator has; none where it is alone.
    ///
    /// # Errors
    /// When the file is there and cannot be read.
    pub fn read(state_dir: &Path) -> io::Result<Option<Self>> {
        match fs::read(file(state_dir)) {
            Ok(bytes) => serde_json::from_slice(&bytes).map(Some).map_err(io::Error::other),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Writes it down; durable when it returns.
    ///
    /// # Errors
    /// When the disk refuses.
    pub fn write(&self, state_dir: &Path) -> io::Result<()> {
        let folder = state_dir.join(GROUP_FOLDER);
        fs::create_dir_all(&folder)?;
        let unfinished = tempfile::NamedTempFile::new_in(&folder)?;
        serde_json::to_writer_pretty(&unfinished, self)?;
        unfinished.as_file().sync_all()?;
        unfinished.persist(file(state_dir)).map_err(|error| error.error)?;
        sync_names(&folder)?;
        sync_names(state_dir)
    }

    /// Leaves the group for good, with all that was kept for it.
    ///
    /// # Errors
    /// When the disk refuses.
    pub fn forget(state_dir: &Path) -> io::Result<()> {
        let (folder, left) = (state_dir.join(GROUP_FOLDER), state_dir.join(LEFT_FOLDER));
        // All at once: a part of the log would be worse than none.
        remove(&left)?;
        match fs::rename(folder, &left) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => sync_names(state_dir)?,
        }
        remove(&left)
    }

    /// Where older versions kept Raft's log.
    pub fn log_folder(state_dir: &Path) -> PathBuf {
        state_dir.join(GROUP_FOLDER).join("log")
    }
}

fn remove(folder: &Path) -> io::Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

fn file(state_dir: &Path) -> PathBuf {
    state_dir.join(GROUP_FOLDER).join(FILE)
}
