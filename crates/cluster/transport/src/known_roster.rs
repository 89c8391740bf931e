//! Holds the newest roster that a node has seen, and the cluster's key, which must have signed it.

use std::sync::Arc;

use tokio::sync::watch;
use wire::{
    identity::{NodeId, SecretKey},
    key_change::KeyChain,
    limits::{GROUP_MEMBERS_MAX, PEERS_MAX},
    peer::{PeerRole, Roster, RosterError, SignedRoster},
};

use crate::address_list::udp_of;

/// A roster whose signature was checked.
#[derive(Debug, PartialEq, Eq)]
pub struct CheckedRoster {
    pub roster: Roster,
    pub signed: SignedRoster,
}

/// The cluster's key, as far as a node knows.
#[derive(Debug)]
struct KnownKey {
    current: NodeId,
    chain: Arc<KeyChain>,
    /// Set while a coordinator runs on the key. A change then counts only once that coordinator has checked it.
    is_held: bool,
}

/// The newest roster of one cluster. Clones share it.
#[derive(Debug, Clone)]
pub struct KnownRoster {
    key: watch::Sender<KnownKey>,
    newest: watch::Sender<Option<Arc<CheckedRoster>>>,
}

impl KnownRoster {
    #[must_use]
    pub fn new(cluster: NodeId) -> Self {
        let key = KnownKey { current: cluster, chain: Arc::default(), is_held: false };
        Self { key: watch::Sender::new(key), newest: watch::Sender::new(None) }
    }

    /// Returns the cluster's current key.
    #[must_use]
    pub fn cluster(&self) -> NodeId {
        self.key.borrow().current
    }

    #[must_use]
    pub fn key_chain(&self) -> Arc<KeyChain> {
        Arc::clone(&self.key.borrow().chain)
    }

    /// Waits until the cluster's key is another than `known`. Cancel-safe.
    pub async fn key_differs_from(&self, known: NodeId) {
        // This cannot fail, because `self` holds the sender.
        let _ = self.key.subscribe().wait_for(|key| key.current != known).await;
    }

    /// Moves on to the newest key of `chain`, if the chain contains the current key and no coordinator holds that.
    pub fn follow(&self, chain: KeyChain) {
        self.change_key(|key| {
            let newest = chain.follow(key.current);
            if !key.is_held && chain.newest() == Some(newest) {
                key.current = newest;
                key.chain = Arc::new(chain);
            }
        });
    }

    /// Sets the key on which a coordinator starts.
    pub fn hold_key(&self, current: NodeId, chain: KeyChain) {
        self.change_key(|key| *key = KnownKey { current, chain: Arc::new(chain), is_held: true });
    }

    pub fn release_key(&self) {
        self.change_key(|key| key.is_held = false);
    }

    /// The roster of a retired key still yields addresses. It gets the version 0, so it is not passed on, and any other wins.
    fn change_key(&self, change: impl FnOnce(&mut KnownKey)) {
        self.key.send_if_modified(|key| {
            let earlier = key.current;
            change(key);
            let has_changed = key.current != earlier;
            if let Some(newest) = self.newest().filter(|_| has_changed) {
                self.keep_retired(newest.roster.clone(), newest.signed.clone());
            }
            has_changed
        });
    }

    fn keep_retired(&self, roster: Roster, signed: SignedRoster) {
        let roster = Roster { version: 0, ..roster };
        self.newest.send_replace(Some(Arc::new(CheckedRoster { roster, signed })));
    }

    fn open_retired(&self, signed: &SignedRoster) -> Option<Roster> {
        self.key_chain().changes().iter().rev().find_map(|change| signed.open(change.succession.old).ok())
    }

    /// Takes a roster that this node has stored, perhaps before a change of the key. A damaged one counts as none, because the
    /// cluster sends it again.
    pub fn restore(&self, signed: SignedRoster) {
        if self.offer(signed.clone()).is_err()
            && self.newest().is_none()
            && let Some(roster) = self.open_retired(&signed)
        {
            self.keep_retired(roster, signed);
        }
    }

    /// Signs the roster of a retired key with the current `key`, under a version of at most `version_max`.
    pub fn sign_again(&self, key: &SecretKey, version_max: u64) {
        if let Some(roster) = self.newest().and_then(|newest| self.open_retired(&newest.signed)) {
            self.restore(Roster { version: roster.version.min(version_max), ..roster }.sign(key));
        }
    }

    #[must_use]
    pub fn newest(&self) -> Option<Arc<CheckedRoster>> {
        self.newest.borrow().clone()
    }

    #[must_use]
    pub fn subscribe(&self) -> watch::Receiver<Option<Arc<CheckedRoster>>> {
        self.newest.subscribe()
    }

    /// Returns the addresses of the members, the leader's first.
    #[must_use]
    pub fn member_addresses(&self) -> Vec<String> {
        let Some(newest) = self.newest() else { return Vec::new() };
        let Roster { leader, entries, .. } = &newest.roster;
        let members = entries.iter().filter(|entry| entry.role != PeerRole::Spare);
        let members = members.map(|entry| &entry.address).take(GROUP_MEMBERS_MAX);
        let (leading, others): (Vec<_>, Vec<_>) =
            members.partition(|address| udp_of(address) == udp_of(leader));
        // The leader's entry is preferred, because it may also name a TCP address.
        let leader = leading.first().copied().unwrap_or(leader);
        std::iter::once(leader).chain(others).filter(|address| !address.is_empty()).cloned().collect()
    }

    #[must_use]
    pub fn spare_addresses(&self) -> Vec<String> {
        let Some(newest) = self.newest() else { return Vec::new() };
        let spares = newest.roster.entries.iter().filter(|entry| entry.role == PeerRole::Spare);
        spares.map(|entry| entry.address.clone()).take(PEERS_MAX).collect()
    }

    /// Returns whether the roster has a peer with this key.
    pub(crate) fn lists(&self, peer: NodeId) -> bool {
        self.newest().is_some_and(|newest| newest.roster.entries.iter().any(|entry| entry.key == Some(peer)))
    }

    /// Keeps `signed` if its version is the highest so far, and returns whether it is.
    ///
    /// # Errors
    /// Fails if the cluster has not signed it.
    pub fn offer(&self, signed: SignedRoster) -> Result<bool, RosterError> {
        // The key cannot change until the roster is kept.
        let key = self.key.borrow();
        let roster = signed.open(key.current)?;
        Ok(self.newest.send_if_modified(|newest| {
            let is_newer = newest.as_ref().is_none_or(|known| known.roster.version < roster.version);
            if is_newer {
                *newest = Some(Arc::new(CheckedRoster { roster, signed }));
            }
            is_newer
        }))
    }
}
