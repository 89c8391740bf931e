//! Decides from a state directory what a peer is, and changes the directory when its role changes.
//!
//! Three orders make every step safe against a crash:
//!
//! - A founder writes the cluster's key before `peer/`. A directory with `peer/` and without that key therefore belongs to a
//!   peer that has joined, or wanted to, and nothing founds a cluster there.
//! - A peer sets [`PeerState::has_partial_copy`] before it fetches or deletes the first file of a copy, and clears it after
//!   the last. No coordinator runs on such a directory, and the next start deletes what is there.
//! - `peer/`, with the pass and the addresses, is never deleted.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use cli::peer_state::{PEER_WORKER_DIR, PeerState};
use ledger::{DATABASE_FILE, FILES_DIR, HEAD_FILE, JOURNAL_FILE, OUTCOMES_DIR};
use transport::{
    CertificateFiles,
    directory::sync_directory,
    identity::{self, KEY_FILE},
    key_chain_file,
    state_lock::{self, StateDirLock},
};
use wire::{identity::SecretKey, token::Token};

use crate::{
    exit::CommandError,
    group::{
        Membership, launch,
        recovery::{AloneFlag, GENERATIONS_FILE, returning::set_aside_kept_entries},
        rotation,
    },
    server::{ServeError, room::ballast, state, witnesses::WITNESSES_DIR},
};

/// The number of hexadecimal digits in the name of a blob's file.
const DIGEST_DIGITS: usize = 64;
/// The names that `tempfile` gives have this prefix and length.
const TEMPORARY_PREFIX: &str = ".tmp";
const TEMPORARY_NAME_BYTES: usize = 10;

/// How the user has started a peer.
pub(crate) struct PeerStart {
    pub(crate) state_dir: PathBuf,
    /// The token of `--join`, or why it cannot be used. A peer that was admitted before needs none.
    pub(crate) token: Option<Result<Token, CommandError>>,
    pub(crate) is_alone: bool,
}

/// A peer's state directory, locked.
pub(super) struct PeerDirectory {
    pub(super) path: PathBuf,
    pub(super) own_key: SecretKey,
    pub(super) state: PeerState,
    /// Whether `state.json` exists. A founder writes it only once its ledger exists.
    is_stored: bool,
    _lock: StateDirLock,
}

/// What a peer has at its start.
pub(super) struct OpenedPeer {
    pub(super) directory: PeerDirectory,
    /// `None` for a spare.
    pub(super) cluster_key: Option<SecretKey>,
    pub(super) token: Option<Token>,
}

impl PeerStart {
    /// Locks the directory, and completes what a crash has interrupted. Creates the cluster's key for a founder.
    ///
    /// # Errors
    /// Fails if the directory cannot be used, or does not fit the flags.
    pub(super) async fn open(
        self,
        certificates: Option<&CertificateFiles>,
    ) -> Result<OpenedPeer, CommandError> {
        let Self { state_dir: path, token, is_alone } = self;
        let refused = |reason: &str| Err(CommandError::Input(format!("{} {reason}", path.display())));
        system::files::create_private_folder(&path).map_err(ServeError::state(&path))?;
        let lock = state_lock::lock_state_dir(&path).map_err(ServeError::from)?;
        ballast::drop_if_full(&path);
        let stored = PeerState::read(&path).map_err(CommandError::coordinator)?;
        let was_admitted = stored.as_ref().is_some_and(|state| state.pass.is_some());
        let token = match token {
            Some(Err(error)) if was_admitted => {
                eprintln!("--join is ignored, because this peer has joined before: {error}");
                None
            }
            token => token.transpose()?,
        };
        let is_marked_partial = stored.as_ref().is_some_and(|state| state.has_partial_copy);
        let key = if is_marked_partial { None } else { identity::load(&path)? };
        let cluster = key.as_ref().map(SecretKey::node_id).or(stored.as_ref().map(|state| state.cluster));
        let is_bound = was_admitted || key.is_some();
        if is_bound
            && let Some((token, cluster)) = token.as_ref().zip(cluster)
            && !rotation::is_of_cluster(token, cluster, &path, certificates).await
        {
            return refused(
                "holds the state of another cluster than the token's; name a new directory with --state-dir",
            );
        }
        let chain = key_chain_file::load(&path).map_err(ServeError::state(&path))?;
        let newest = cluster.map(|cluster| chain.follow(cluster));
        if stored.as_ref().is_some_and(|state| Some(chain.follow(state.cluster)) != newest) {
            return refused(
                "holds the key of another cluster than this peer's; name a new directory with --state-dir",
            );
        }
        let exists = |name: &Path| name.try_exists().map_err(ServeError::state(&path));
        let has_ledger = !is_marked_partial && exists(&path.join(DATABASE_FILE))?;
        let membership = if is_marked_partial {
            None
        } else {
            Membership::read(&path).map_err(ServeError::state(&path))?
        };
        let was_joining = !has_ledger && membership.as_ref().is_some_and(|own| own.join_addresses.is_some());
        let is_stored = stored.is_some();
        let has_state = is_stored || membership.is_some();
        // A spare may have recovered the cluster once, and still have the flag.
        let asks_to_recover = match AloneFlag::read(&path, is_alone).map_err(ServeError::state(&path))? {
            AloneFlag::Absent => false,
            AloneFlag::Added => true,
            AloneFlag::Repeated | AloneFlag::Unrecorded => !was_admitted,
        };
        let cluster_key = match key {
            None if has_ledger => {
                return refused("holds a ledger without its key; restore node.key from a copy");
            }
            _ if asks_to_recover && !has_ledger => {
                return refused(
                    "holds no ledger; give --alone to the member whose ledger has the most entries",
                );
            }
            _ if was_joining && (token.is_some() || was_admitted) => None,
            _ if was_joining => return Err(launch::interrupted_join()),
            Some(_) if !has_ledger && has_state => {
                return refused(
                    "has lost its ledger; restore it from a backup, or join with an empty --state-dir",
                );
            }
            Some(_) if token.is_some() && !has_state => {
                return refused(
                    "holds a coordinator that belongs to no group; start it without --join if it is the cluster's only \
                     one, or join with an empty --state-dir",
                );
            }
            Some(key) => Some(key),
            None if token.is_some() || was_admitted => None,
            None if has_state || exists(&PeerState::dir(&path))? => {
                return refused(
                    "belongs to a peer that was never admitted; start it again with --join TOKEN",
                );
            }
            None => Some(found_cluster(&path)?),
        };
        let state = match (stored, &token, &cluster_key) {
            (Some(stored), _, _) if is_bound => stored,
            (Some(stored), Some(token), _) => {
                PeerState { cluster: token.coordinator, addresses: token.address.clone(), ..stored }
            }
            (None, Some(token), _) => PeerState::new(token.coordinator, token.address.clone()),
            (_, None, Some(key)) => PeerState::new(key.node_id(), String::new()),
            (_, None, None) => unreachable!("a peer without a key has a token or a pass"),
        };
        let own_key = identity::load_or_create(&PeerState::dir(&path))?;
        // One key for both, so that `revoke` bans both.
        identity::load_or_store(&path.join(PEER_WORKER_DIR), &own_key)?;
        let mut directory = PeerDirectory { path, own_key, state, is_stored: false, _lock: lock };
        if cluster_key.is_none() {
            if is_marked_partial || membership.is_some() {
                directory.delete_copy()?;
            }
            directory.update(|_| ())?;
            AloneFlag::record(&directory.path, is_alone).map_err(ServeError::state(&directory.path))?;
        }
        Ok(OpenedPeer { directory, cluster_key, token })
    }
}

fn found_cluster(state_dir: &Path) -> Result<SecretKey, CommandError> {
    let key = identity::load_or_create(state_dir)?;
    println!(
        "founding a new cluster, because {} holds none; to join an existing one, start with --join TOKEN and an empty --state-dir",
        state_dir.display()
    );
    Ok(key)
}

impl PeerDirectory {
    /// Changes the state durably. If that fails, the state in memory is unchanged.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub(super) fn update(&mut self, change: impl FnOnce(&mut PeerState)) -> Result<(), CommandError> {
        let mut state = self.state.clone();
        change(&mut state);
        if self.is_stored && state == self.state {
            return Ok(());
        }
        let write = || {
            state.write(&self.path)?;
            sync_directory(&PeerState::dir(&self.path))?;
            if self.is_stored { Ok(()) } else { sync_directory(&self.path) }
        };
        write().map_err(|source| CommandError::File {
            action: "write in",
            path: self.path.clone(),
            source,
        })?;
        self.state = state;
        self.is_stored = true;
        Ok(())
    }

    /// Deletes the cluster's key and the ledger. No coordinator may be running on them.
    ///
    /// # Errors
    /// Fails on a disk error. The next start then completes the deletion.
    pub(super) fn delete_copy(&mut self) -> Result<(), CommandError> {
        if !self.state.has_partial_copy {
            set_aside_kept_entries(&self.path).map_err(ServeError::state(&self.path))?;
        }
        self.update(|state| state.has_partial_copy = true)?;
        delete_coordinator_files(&self.path).map_err(|source| CommandError::File {
            action: "delete the ledger in",
            path: self.path.clone(),
            source,
        })?;
        self.update(|state| state.has_partial_copy = false)
    }

    pub(super) fn membership(&self) -> Option<Membership> {
        Membership::read(&self.path).ok().flatten()
    }
}

/// Deletes only files with the names that a coordinator gives, because the user may keep others in the directory.
fn delete_coordinator_files(state_dir: &Path) -> io::Result<()> {
    let names = [
        KEY_FILE,
        DATABASE_FILE,
        HEAD_FILE,
        JOURNAL_FILE,
        GENERATIONS_FILE,
        state::ADDRESS_FILE,
        ledger::BALLAST_FILE,
    ];
    let unfinished_key = format!(".{KEY_FILE}.");
    delete_files(state_dir, &|name| {
        names.contains(&name)
            || name.starts_with(&unfinished_key)
            || name.strip_prefix('.') == Some(DATABASE_FILE)
    })?;
    // Only an interrupted fetch leaves this folder.
    let _ = fs::remove_dir_all(state_dir.join(ledger::FETCHED_DIR));
    let is_blob = |name: &str| {
        let is_digest = name.len() == DIGEST_DIGITS && name.bytes().all(|byte| byte.is_ascii_hexdigit());
        is_digest || name.len() == TEMPORARY_NAME_BYTES && name.starts_with(TEMPORARY_PREFIX)
    };
    for folder in [FILES_DIR, OUTCOMES_DIR, WITNESSES_DIR].map(|name| state_dir.join(name)) {
        if folder.is_dir() {
            delete_files(&folder, &is_blob)?;
            // The folder stays if it holds other files, or is a link to another disk.
            let _ = fs::remove_dir(&folder);
        }
    }
    rotation::delete_next_keys(state_dir)?;
    Membership::delete(state_dir)?;
    sync_directory(state_dir)
}

fn delete_files(folder: &Path, is_ours: &dyn Fn(&str) -> bool) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_name().to_str().is_some_and(is_ours) {
            match fs::remove_file(entry.path()) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
    }
    Ok(())
}
