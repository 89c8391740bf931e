//! Defines the proof that a cluster has replaced its key, and the chain of all such changes.
//!
//! The old key names its successor, and the new key its predecessor. In a group, a majority of the voters also sign with
//! their own keys. The holder of a retired key can still sign another change with voters that it has made up. So a node
//! follows a chain only forward from the newest key that it knows.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{
    codec,
    cosigned::Cosignature,
    digest::{Digest, Domain},
    identity::{NodeId, SecretKey, Signature},
    limits::{GROUP_MEMBERS_MAX, KEY_CHANGES_MAX},
};

/// What all signatures of a [`KeyChange`] cover.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeySuccession {
    pub old: NodeId,
    pub new: NodeId,
    /// The numbers ([`NodeId::number`]) of all voters. Empty for a coordinator without a group.
    pub voters: BTreeSet<u64>,
}

impl KeySuccession {
    fn digest(&self) -> Digest {
        Digest::of(Domain::KeyChange, &codec::encode(self))
    }

    /// Signs with a voter's own key.
    #[must_use]
    pub fn approve(&self, own_key: &SecretKey) -> Cosignature {
        Cosignature { signer: own_key.node_id(), signature: own_key.sign(&self.digest()) }
    }

    /// Returns whether a voter has made this signature.
    #[must_use]
    pub fn is_approved_by(&self, approval: &Cosignature) -> bool {
        self.voters.contains(&approval.signer.number())
            && approval.signer.has_signed(&self.digest(), &approval.signature)
    }
}

/// One change of the cluster's key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyChange {
    pub succession: KeySuccession,
    pub old_signature: Signature,
    pub new_signature: Signature,
    /// The signatures of the voters' own keys.
    pub approvals: BTreeSet<Cosignature>,
}

/// Why a change of the key does not count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum KeyChangeFault {
    #[error("a signature on the change of the cluster's key is wrong")]
    Signature,
    #[error("the change of the cluster's key is not signed by a majority of the voters")]
    NoMajority,
    #[error("the change of the cluster's key does not start from the current key")]
    Gap,
    #[error("the change of the cluster's key returns to an earlier key")]
    Reused,
    #[error("a cluster can change its key at most {KEY_CHANGES_MAX} times")]
    TooMany,
}

impl KeyChange {
    /// Returns a change that no voter has approved yet.
    #[must_use]
    pub fn new(old: &SecretKey, new: &SecretKey, voters: BTreeSet<u64>) -> Self {
        let succession = KeySuccession { old: old.node_id(), new: new.node_id(), voters };
        let digest = succession.digest();
        Self {
            succession,
            old_signature: old.sign(&digest),
            new_signature: new.sign(&digest),
            approvals: BTreeSet::new(),
        }
    }

    /// Checks that both keys and more than half of the voters have signed.
    ///
    /// # Errors
    /// [`KeyChangeFault::Signature`] or [`KeyChangeFault::NoMajority`].
    pub fn check(&self) -> Result<(), KeyChangeFault> {
        let KeySuccession { old, new, voters } = &self.succession;
        let digest = self.succession.digest();
        let signers: BTreeSet<u64> = self.approvals.iter().map(|one| one.signer.number()).collect();
        let is_authentic = voters.len() <= GROUP_MEMBERS_MAX
            && signers.len() == self.approvals.len()
            && old.has_signed(&digest, &self.old_signature)
            && new.has_signed(&digest, &self.new_signature)
            && self.approvals.iter().all(|one| self.succession.is_approved_by(one));
        if !is_authentic {
            return Err(KeyChangeFault::Signature);
        }
        if !voters.is_empty() && 2 * signers.len() <= voters.len() {
            return Err(KeyChangeFault::NoMajority);
        }
        Ok(())
    }
}

/// Checked changes, each of which starts from the key that the previous one has introduced.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Vec<KeyChange>", into = "Vec<KeyChange>")]
pub struct KeyChain(Vec<KeyChange>);

impl KeyChain {
    /// Appends a change.
    ///
    /// # Errors
    /// [`KeyChangeFault`]. The chain is then unchanged.
    pub fn push(&mut self, change: KeyChange) -> Result<(), KeyChangeFault> {
        let KeySuccession { old, new, .. } = change.succession;
        if self.0.len() >= KEY_CHANGES_MAX {
            return Err(KeyChangeFault::TooMany);
        }
        if self.newest().is_some_and(|newest| newest != old) {
            return Err(KeyChangeFault::Gap);
        }
        if new == old || self.has_retired(new) {
            return Err(KeyChangeFault::Reused);
        }
        change.check()?;
        self.0.push(change);
        Ok(())
    }

    /// Returns the changes, the oldest first.
    #[must_use]
    pub fn changes(&self) -> &[KeyChange] {
        &self.0
    }

    /// Returns the key that the last change has introduced.
    #[must_use]
    pub fn newest(&self) -> Option<NodeId> {
        self.0.last().map(|change| change.succession.new)
    }

    /// Returns whether one of the changes has replaced `key`.
    #[must_use]
    pub fn has_retired(&self, key: NodeId) -> bool {
        self.0.iter().any(|change| change.succession.old == key)
    }

    /// Returns the numbers of the voters that have signed the change which retires `key`.
    pub fn voters_retiring(&self, key: NodeId) -> impl Iterator<Item = u64> {
        let retiring = self.0.iter().filter(move |change| change.succession.old == key);
        retiring.flat_map(|change| &change.approvals).map(|approval| approval.signer.number())
    }

    /// Returns the newest key if the chain has retired `key`, and otherwise `key`.
    #[must_use]
    pub fn follow(&self, key: NodeId) -> NodeId {
        self.newest().filter(|_| self.has_retired(key)).unwrap_or(key)
    }
}

impl TryFrom<Vec<KeyChange>> for KeyChain {
    type Error = KeyChangeFault;

    fn try_from(changes: Vec<KeyChange>) -> Result<Self, KeyChangeFault> {
        let mut chain = Self::default();
        for change in changes {
            chain.push(change)?;
        }
        Ok(chain)
    }
}

impl From<KeyChain> for Vec<KeyChange> {
    fn from(chain: KeyChain) -> Self {
        chain.0
    }
}
