//! Remembers the coordinators that have admitted this node: the address, key and latest ledger head of each.
//!
//! Workers and clients store this in their state directory. It lets them reconnect without a token, because a
//! coordinator remembers the keys it has admitted. It also lets them detect a coordinator that was restarted
//! from an old copy of its state. The roster of a cluster of peers is kept too, and leads to the cluster after all of
//! its coordinators have changed. None of it is secret.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use user_files::text_file;
use wire::{
    codec,
    head::{Head, SignedHead},
    identity::NodeId,
    key_change::KeyChain,
    limits::FRAME_BYTES_MAX,
    peer::SignedRoster,
};

use crate::replace_file::{FileSync, replace_file};

/// The file with addresses and keys, in the state directory.
const COORDINATORS_FILE: &str = "coordinators.json";
/// The file with the latest ledger heads. It changes much more often, and losing it is harmless.
const HEADS_FILE: &str = "ledger-heads.json";
/// The file that maps each retired key of a cluster to its newest key.
const RETIRED_KEYS_FILE: &str = "retired-keys.json";
/// The start of the name of a file with a signed roster. The cluster's key follows.
const ROSTER_FILE_PREFIX: &str = "roster-";
/// The maximum number of coordinators remembered. The least recently used one is evicted first.
const COORDINATORS_MAX: usize = 16;

/// A coordinator that has admitted this node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownCoordinator {
    /// The `host:port` at which it was reached.
    pub address: String,
    pub key: NodeId,
}

/// The known coordinators, stored in a state directory.
#[derive(Debug, Clone)]
pub struct KnownCoordinators {
    state_dir: PathBuf,
}

/// A coordinator sent a ledger head that cannot extend the head it sent earlier.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "the coordinator {} has a ledger of {} entries, which does not continue the one of {} entries that it had before: an old \
     copy of its state was probably started, and later results are missing; ask its operator",
    seen.coordinator.short(), received.tree.size, seen.tree.size
)]
pub struct OlderLedger {
    seen: Head,
    received: Head,
}

impl KnownCoordinators {
    #[must_use]
    pub fn in_directory(state_dir: &Path) -> Self {
        Self { state_dir: state_dir.to_owned() }
    }

    /// Returns the coordinator that admitted this node most recently.
    #[must_use]
    pub fn last(&self) -> Option<KnownCoordinator> {
        self.read::<Vec<_>>(COORDINATORS_FILE).into_iter().next()
    }

    /// Returns whether the coordinator with `key` has admitted this node.
    #[must_use]
    pub fn knows(&self, key: NodeId) -> bool {
        self.address_of(key).is_some()
    }

    /// Returns the addresses at which the coordinator with `key` last admitted this node.
    #[must_use]
    pub fn address_of(&self, key: NodeId) -> Option<String> {
        let known: Vec<KnownCoordinator> = self.read(COORDINATORS_FILE);
        let key = self.newest_key(key);
        known.into_iter().find(|known| self.newest_key(known.key) == key).map(|known| known.address)
    }

    /// Returns the newest key that this node knows of the cluster that has or had `key`.
    #[must_use]
    pub fn newest_key(&self, key: NodeId) -> NodeId {
        let retired: BTreeMap<NodeId, NodeId> = self.read(RETIRED_KEYS_FILE);
        retired.get(&key).copied().unwrap_or(key)
    }

    /// Durably records the keys that `chain` has retired.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn record_key_changes(&self, chain: &KeyChain) -> io::Result<()> {
        let Some(last) = chain.changes().last() else { return Ok(()) };
        let mut retired: BTreeMap<NodeId, NodeId> = self.read(RETIRED_KEYS_FILE);
        if retired.contains_key(&last.succession.old) {
            return Ok(());
        }
        retired.extend(chain.changes().iter().map(|change| (change.succession.old, last.succession.new)));
        self.write(RETIRED_KEYS_FILE, &retired, FileSync::Content)
    }

    /// Returns the stored roster of the cluster with `key`. The caller must check its signature.
    #[must_use]
    pub fn roster(&self, key: NodeId) -> Option<SignedRoster> {
        let bytes = text_file::read_bytes(&self.roster_path(key), FRAME_BYTES_MAX as u64).ok()?;
        codec::decode("list of peers", &bytes, FRAME_BYTES_MAX).ok()
    }

    /// Stores `roster` for the cluster with `key`, unless another command has stored a newer one.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn record_roster(&self, key: NodeId, roster: &SignedRoster) -> io::Result<()> {
        let version = |signed: &SignedRoster| signed.open(key).ok().map(|roster| roster.version);
        if self.roster(key).is_some_and(|stored| stored == *roster || version(&stored) >= version(roster)) {
            return Ok(());
        }
        replace_file(&self.roster_path(key), &codec::encode_message(roster), FileSync::Never)
    }

    fn roster_path(&self, key: NodeId) -> PathBuf {
        self.state_dir.join(format!("{ROSTER_FILE_PREFIX}{key}"))
    }

    /// Durably records that `coordinator` has admitted this node.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn record(&self, coordinator: KnownCoordinator) -> io::Result<()> {
        let before: Vec<KnownCoordinator> = self.read(COORDINATORS_FILE);
        if before.first() == Some(&coordinator) {
            return Ok(());
        }
        let key = coordinator.key;
        let mut updated = vec![coordinator];
        updated.extend(before.into_iter().filter(|known| known.key != key));
        for evicted in updated.split_off(updated.len().min(COORDINATORS_MAX)) {
            // Most clusters have no roster.
            let _ = fs::remove_file(self.roster_path(evicted.key));
        }
        self.write(COORDINATORS_FILE, &updated, FileSync::Content)
    }

    /// Compares the head `received`, sent by the coordinator with `key`, with the latest head stored for that
    /// coordinator. Stores a newer head, and returns [`OlderLedger`] for one that conflicts.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn check_head(&self, key: NodeId, received: &SignedHead) -> io::Result<Option<OlderLedger>> {
        if received.head.coordinator != key || !received.is_authentic() {
            return Ok(None);
        }
        let mut heads: Vec<SignedHead> = self.read(HEADS_FILE);
        let index = heads.iter().position(|signed| signed.head.coordinator == key);
        if let Some(seen) = index.map(|index| heads[index].head) {
            if seen.tree == received.head.tree {
                return Ok(None);
            }
            if received.head.tree.size <= seen.tree.size {
                return Ok(Some(OlderLedger { seen, received: received.head }));
            }
        }
        index.map(|index| heads.remove(index));
        heads.insert(0, *received);
        heads.truncate(COORDINATORS_MAX);
        self.write(HEADS_FILE, &heads, FileSync::Never)?;
        Ok(None)
    }

    /// Treats a missing or corrupt file as empty.
    fn read<T: DeserializeOwned + Default>(&self, name: &str) -> T {
        let bytes = fs::read(self.state_dir.join(name)).ok();
        bytes.and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default()
    }

    /// Replaces the file atomically, because several commands may write it at once.
    fn write<T: Serialize>(&self, name: &str, value: &T, sync: FileSync) -> io::Result<()> {
        replace_file(&self.state_dir.join(name), &serde_json::to_vec_pretty(value)?, sync)
    }
}

#[cfg(test)]
mod tests {
    use wire::{digest::Digest, identity::SecretKey, merkle::TreeRoot};

    use super::*;

    fn key(number: u8) -> SecretKey {
        SecretKey::from_seed(&[number; 32])
    }

    fn head(signer: &SecretKey, size: u64, root: u8) -> SignedHead {
        let tree = TreeRoot { size, root: Digest([root; 32]) };
        Head { coordinator: signer.node_id(), tree, at_ms: 1 }.sign(signer)
    }

    #[test]
    fn the_most_recent_coordinator_is_remembered() {
        let directory = tempfile::tempdir().expect("a temporary folder");
        let known = KnownCoordinators::in_directory(directory.path());
        assert_eq!(known.last(), None);
        let coordinator = |number: u8, port: u16| KnownCoordinator {
            address: format!("host:{port}"),
            key: key(number).node_id(),
        };
        for next in [coordinator(1, 1), coordinator(2, 1), coordinator(1, 1), coordinator(1, 2)] {
            known.record(next.clone()).expect("writable");
            assert!(known.knows(next.key) && !known.knows(key(3).node_id()));
            assert_eq!(known.last(), Some(next));
        }
        std::fs::write(directory.path().join(COORDINATORS_FILE), "[{").expect("writable");
        assert_eq!(known.last(), None, "a corrupt file counts as empty");
        known.record(coordinator(2, 1)).expect("and is replaced");
        assert_eq!(known.last(), Some(coordinator(2, 1)));
    }

    #[test]
    fn the_newest_roster_of_each_remembered_cluster_is_kept() {
        let directory = tempfile::tempdir().expect("a temporary folder");
        let known = KnownCoordinators::in_directory(directory.path());
        let cluster = key(0).node_id();
        let roster = |version| wire::peer::Roster { version, leader: String::new(), entries: Vec::new() };
        for (offered, kept) in [(2, 2), (1, 2), (3, 3)] {
            known.record_roster(cluster, &roster(offered).sign(&key(0))).expect("writable");
            assert_eq!(known.roster(cluster), Some(roster(kept).sign(&key(0))));
        }
        assert_eq!(known.roster(key(1).node_id()), None);
        std::fs::write(known.roster_path(cluster), "damaged").expect("writable");
        known.record_roster(cluster, &roster(1).sign(&key(0))).expect("writable");
        for number in 0..=u8::try_from(COORDINATORS_MAX).expect("a small limit") {
            assert!(known.roster(cluster).is_some());
            let coordinator = KnownCoordinator { address: "a:1".to_owned(), key: key(number).node_id() };
            known.record(coordinator).expect("writable");
        }
        assert_eq!(known.roster(cluster), None, "it goes with its coordinator");
    }

    #[test]
    fn a_shorter_or_forked_ledger_is_reported_until_it_is_longer() {
        let directory = tempfile::tempdir().expect("a temporary folder");
        let known = KnownCoordinators::in_directory(directory.path());
        let signer = key(1);
        let compare = |signed| known.check_head(signer.node_id(), &signed).expect("writable");
        assert_eq!(compare(head(&signer, 50, 1)), None);
        assert_eq!(compare(head(&signer, 50, 1)), None);
        for (size, root) in [(20, 2), (50, 2), (20, 2)] {
            let received = compare(head(&signer, size, root)).expect("it is reported each time").to_string();
            assert!(
                received.contains(&format!("of {size} entries")) && received.contains("of 50 entries"),
                "{received}"
            );
        }
        let other = key(2);
        let others = known.check_head(other.node_id(), &head(&other, 5, 1)).expect("writable");
        assert_eq!(others, None, "each coordinator has a ledger of its own");
        assert_eq!(compare(head(&signer, 51, 3)), None);
        assert!(compare(head(&signer, 50, 1)).is_some());
        let forged = SignedHead { signature: head(&other, 7, 1).signature, ..head(&signer, 7, 1) };
        assert_eq!(compare(forged), None, "a forged head is ignored");
    }
}
