//! Defines the signed head of a ledger, with which a coordinator commits to all entries that it has written.

use serde::{Deserialize, Serialize};

use crate::{
    codec::{self, DecodeError},
    digest::{Digest, Domain},
    identity::{NodeId, SecretKey, Signature},
    limits::LEDGER_HEAD_BYTES_MAX,
    merkle::{AuditPath, TreeRoot},
};

/// A coordinator's statement of its ledger's size and Merkle root.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    pub coordinator: NodeId,
    pub tree: TreeRoot,
    /// Milliseconds since the Unix epoch.
    pub at_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedHead {
    pub head: Head,
    pub signature: Signature,
}

/// A ledger entry with its inclusion proof.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProvenEntry {
    pub head: SignedHead,
    pub path: AuditPath,
    /// The entry's canonical bytes.
    #[serde(with = "serde_bytes")]
    pub entry: Vec<u8>,
}

impl ProvenEntry {
    /// Returns whether `coordinator` signed the head and the path proves the entry's inclusion. The head need
    /// not be the latest one.
    #[must_use]
    pub fn is_valid(&self, coordinator: NodeId) -> bool {
        let Self { head, path, entry } = self;
        head.head.coordinator == coordinator
            && head.is_authentic()
            && head.head.tree.check_inclusion(entry, path).is_ok()
    }
}

impl Head {
    fn signing_digest(&self) -> Digest {
        Digest::of(Domain::LedgerHead, &codec::encode(self))
    }

    /// `key` must be the key of the coordinator that the head names.
    #[must_use]
    pub fn sign(self, key: &SecretKey) -> SignedHead {
        SignedHead { head: self, signature: key.sign(&self.signing_digest()) }
    }
}

impl SignedHead {
    /// Returns the bytes that a coordinator serves as [`crate::message::BlobName::Head`].
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    /// Decodes the output of [`SignedHead::to_bytes`] without verifying the signature.
    ///
    /// # Errors
    /// [`DecodeError`] if the input is malformed or longer than [`LEDGER_HEAD_BYTES_MAX`].
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        codec::decode("ledger head", bytes, LEDGER_HEAD_BYTES_MAX)
    }

    /// Returns whether the signature is that of the coordinator that the head names.
    #[must_use]
    pub fn is_authentic(&self) -> bool {
        self.head.coordinator.has_signed(&self.head.signing_digest(), &self.signature)
    }
}
