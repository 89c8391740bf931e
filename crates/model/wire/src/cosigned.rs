//! Defines cosignatures, with which each coordinator of a group signs the shared ledger using its own key.
//!
//! All members hold the ledger's key, so any one of them could sign an arbitrary history with it. An honest
//! coordinator uses its own key only for a tree that its own copy of the ledger contains, and that copy is
//! append-only. A dishonest coordinator therefore cannot collect enough cosignatures for a second history,
//! unless other members sign both histories, which proves their fault.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{
    codec,
    digest::{Digest, Domain},
    identity::{NodeId, SecretKey, Signature},
    merkle::TreeRoot,
};

/// One coordinator's signature.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Cosignature {
    /// The coordinator's own key.
    pub signer: NodeId,
    /// Covers the ledger's key, its tree and the set of members.
    pub signature: Signature,
}

/// The cosignatures of several coordinators on one tree.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cosigned {
    /// The numbers ([`NodeId::number`]) of all members that shared the ledger, including members that did not
    /// sign.
    pub members: BTreeSet<u64>,
    /// Ordered by the signers' keys.
    pub signatures: BTreeSet<Cosignature>,
}

/// The value that each coordinator signs.
#[derive(Serialize)]
struct CosignedStatement<'s> {
    /// The key of the ledger.
    coordinator: NodeId,
    tree: TreeRoot,
    members: &'s BTreeSet<u64>,
}

impl CosignedStatement<'_> {
    fn digest(&self) -> Digest {
        Digest::of(Domain::SharedLedger, &codec::encode(self))
    }
}

impl Cosignature {
    /// Signs, with a member's `key`, that the ledger of `coordinator` has this tree and is shared by
    /// `members`.
    #[must_use]
    pub fn new(key: &SecretKey, coordinator: NodeId, tree: TreeRoot, members: &BTreeSet<u64>) -> Self {
        let digest = CosignedStatement { coordinator, tree, members }.digest();
        Self { signer: key.node_id(), signature: key.sign(&digest) }
    }

    /// Returns whether the signer is a member and signed exactly this statement.
    #[must_use]
    pub fn is_authentic(&self, coordinator: NodeId, tree: TreeRoot, members: &BTreeSet<u64>) -> bool {
        members.contains(&self.signer.number())
            && self
                .signer
                .has_signed(&CosignedStatement { coordinator, tree, members }.digest(), &self.signature)
    }
}

impl Cosigned {
    /// Returns whether there is at least one signature, and all signatures are valid for this tree and come
    /// from distinct members.
    #[must_use]
    pub fn is_authentic(&self, coordinator: NodeId, tree: TreeRoot) -> bool {
        let numbers: BTreeSet<u64> = self.signers().map(|signer| signer.number()).collect();
        !numbers.is_empty()
            && numbers.len() == self.signatures.len()
            && self.signatures.iter().all(|one| one.is_authentic(coordinator, tree, &self.members))
    }

    pub fn signers(&self) -> impl Iterator<Item = NodeId> {
        self.signatures.iter().map(|one| one.signer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(number: u8) -> SecretKey {
        SecretKey::from_seed(&[number; 32])
    }

    #[test]
    fn cosignatures_must_come_from_distinct_members_and_cover_the_tree() {
        let ledger = key(9).node_id();
        let tree = |root: u8| TreeRoot { size: 7, root: Digest([root; 32]) };
        let members: BTreeSet<u64> = (1..=3).map(|number| key(number).node_id().number()).collect();
        let signed = |by: &[u8], root: u8| Cosigned {
            members: members.clone(),
            signatures: by
                .iter()
                .map(|number| Cosignature::new(&key(*number), ledger, tree(root), &members))
                .collect(),
        };
        assert!(signed(&[1, 2, 3], 1).is_authentic(ledger, tree(1)));
        assert!(!signed(&[1, 2], 1).is_authentic(ledger, tree(2)), "wrong tree");
        assert!(!signed(&[1, 2], 1).is_authentic(key(8).node_id(), tree(1)), "wrong ledger");
        assert!(!signed(&[], 1).is_authentic(ledger, tree(1)), "no signatures");
        assert!(!signed(&[1, 4], 1).is_authentic(ledger, tree(1)), "signer is not a member");
        let mut twice = signed(&[1], 1);
        let mut again = *twice.signatures.first().expect("one");
        again.signature.0[0] ^= 1;
        twice.signatures.insert(again);
        assert!(!twice.is_authentic(ledger, tree(1)), "duplicate signer");
        let mut fewer = signed(&[1, 2], 1);
        fewer.members.pop_last();
        assert!(!fewer.is_authentic(ledger, tree(1)), "incomplete member set");
    }
}
