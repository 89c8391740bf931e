//! Reads and writes the folder `peer/` of a state directory, which a peer keeps in every role.
//!
//! | file | content |
//! |---|---|
//! | `node.key` | the peer's own key, which `transport::identity` loads |
//! | `state.json` | [`PeerState`], with the version of its format |
//! | `roster` | the newest roster, as the leader signed it |
//!
//! Only the peer writes here. Commands on its machine read the folder while it runs, so each file is replaced atomically.

use std::{
    io,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use user_files::text_file::{self, ReadError};
use wire::{codec, identity::NodeId, limits::FRAME_BYTES_MAX, peer::SignedRoster, token::Credential};

use crate::replace_file::{FileSync, replace_file};

/// The subdirectory of the state directory with the peer's own files.
pub const PEER_DIR: &str = "peer";
/// The subdirectory that is the state directory of the peer's worker.
pub const PEER_WORKER_DIR: &str = "worker";
const STATE_FILE: &str = "state.json";
const ROSTER_FILE: &str = "roster";
/// The version of the format of `state.json`.
const FORMAT: u32 = 1;
/// The size limit for either file. All that they hold has arrived in a few frames.
const FILE_BYTES_MAX: u64 = 4 * FRAME_BYTES_MAX as u64;

/// What a peer needs to return to its cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerState {
    /// The cluster's public key.
    pub cluster: NodeId,
    /// The comma-separated addresses at which to look for the leader: the members first, then the spares.
    pub addresses: String,
    /// Admits the key in [`PeerState::dir`] as a peer and as a client. `None` until the peer is first admitted.
    pub pass: Option<Credential>,
    /// The port on which the peer last listened.
    pub port: Option<u16>,
    /// The same for TCP.
    pub tcp_port: Option<u16>,
    /// Set while the state directory may hold parts of the cluster's key and ledger that no coordinator may run on,
    /// because the peer is fetching or deleting them.
    pub has_partial_copy: bool,
}

#[derive(Serialize)]
struct StoredPeerState<'a> {
    format: u32,
    #[serde(flatten)]
    state: &'a PeerState,
}

#[derive(Deserialize)]
struct PeerStateFormat {
    format: u32,
}

/// Why `state.json` cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum PeerStateError {
    #[error("cannot read {}: {source}", path.display())]
    Unreadable { path: PathBuf, source: io::Error },
    #[error(
        "{} is damaged ({reason}); restore it from a copy, or join again with an empty state directory",
        path.display()
    )]
    Damaged { path: PathBuf, reason: String },
    #[error("{} has the format {format}, and this version reads {FORMAT}; install a later version", path.display())]
    Format { path: PathBuf, format: u32 },
}

impl PeerState {
    /// Returns the state of a peer that knows only where its cluster is.
    #[must_use]
    pub fn new(cluster: NodeId, addresses: String) -> Self {
        Self { cluster, addresses, pass: None, port: None, tcp_port: None, has_partial_copy: false }
    }

    /// Returns the directory of the peer's own key and files.
    #[must_use]
    pub fn dir(state_dir: &Path) -> PathBuf {
        state_dir.join(PEER_DIR)
    }

    /// Reads the state. Returns `None` if no peer has run with `state_dir`.
    ///
    /// # Errors
    /// [`PeerStateError`]. A damaged file never counts as a missing one.
    pub fn read(state_dir: &Path) -> Result<Option<Self>, PeerStateError> {
        let path = Self::dir(state_dir).join(STATE_FILE);
        let damaged = |reason: String| PeerStateError::Damaged { path: path.clone(), reason };
        let bytes = match text_file::read_bytes(&path, FILE_BYTES_MAX) {
            Ok(bytes) => bytes,
            Err(ReadError::System(error))
                if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) =>
            {
                return Ok(None);
            }
            Err(ReadError::System(source)) => return Err(PeerStateError::Unreadable { path, source }),
            Err(_) => return Err(damaged("it is too long".to_owned())),
        };
        let stored: PeerStateFormat =
            serde_json::from_slice(&bytes).map_err(|error| damaged(error.to_string()))?;
        if stored.format != FORMAT {
            return Err(PeerStateError::Format { path, format: stored.format });
        }
        serde_json::from_slice(&bytes).map(Some).map_err(|error| damaged(error.to_string()))
    }

    /// Replaces the state atomically, in a file that only its owner can read. [`PeerState::dir`] must exist, and the
    /// change is durable once the caller has synced it.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write(&self, state_dir: &Path) -> io::Result<()> {
        let bytes = serde_json::to_vec(&StoredPeerState { format: FORMAT, state: self })?;
        replace(state_dir, STATE_FILE, &bytes)
    }

    /// Reads the newest roster, whose signature the caller must check. A missing or damaged one is `None`, because
    /// any peer sends it again.
    #[must_use]
    pub fn read_roster(state_dir: &Path) -> Option<SignedRoster> {
        let bytes = text_file::read_bytes(&Self::dir(state_dir).join(ROSTER_FILE), FILE_BYTES_MAX).ok()?;
        codec::decode("list of peers", &bytes, FRAME_BYTES_MAX).ok()
    }

    /// Replaces the roster atomically.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write_roster(state_dir: &Path, roster: &SignedRoster) -> io::Result<()> {
        replace(state_dir, ROSTER_FILE, &codec::encode_message(roster))
    }
}

fn replace(state_dir: &Path, name: &str, bytes: &[u8]) -> io::Result<()> {
    let dir = PeerState::dir(state_dir);
    replace_file(&dir.join(name), bytes, FileSync::Content)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use wire::{identity::SecretKey, peer::Roster};

    use super::*;

    #[test]
    fn the_state_and_the_roster_are_read_as_written_and_damage_is_reported() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let state_dir = folder.path();
        assert_eq!(PeerState::read(state_dir).expect("a missing state is no error"), None);
        fs::create_dir(PeerState::dir(state_dir)).expect("writable");
        let key = SecretKey::from_seed(&[1; 32]);
        let pass = Credential::issue_pass(&key, key.node_id(), "ada".to_owned());
        let state = PeerState { pass: Some(pass), ..PeerState::new(key.node_id(), "a:1,b:2".to_owned()) };
        state.write(state_dir).expect("writable");
        assert_eq!(PeerState::read(state_dir).expect("readable"), Some(state));
        let roster = Roster { version: 7, leader: "a:1".to_owned(), entries: Vec::new() }.sign(&key);
        PeerState::write_roster(state_dir, &roster).expect("writable");
        assert_eq!(PeerState::read_roster(state_dir), Some(roster));
        for (text, expected) in
            [("", "is damaged"), ("{\"format\":1}", "is damaged"), ("{\"format\":2}", "later")]
        {
            fs::write(PeerState::dir(state_dir).join(STATE_FILE), text).expect("writable");
            let error = PeerState::read(state_dir).expect_err(text).to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
