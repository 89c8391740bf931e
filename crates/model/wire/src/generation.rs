//! Defines the generations of a cluster, and what coordinators tell each other about them.
//!
//! A recovery begins a generation. A coordinator believes these messages only from the holder of its own cluster key, or of a
//! successor. A generation does not name that key, so it stays valid when the key changes.

use serde::{Deserialize, Serialize};

use crate::{
    codec,
    digest::{Digest, Domain},
    identity::{NodeId, SecretKey, Signature},
    merkle::TreeRoot,
};

/// A present or former member of the group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyHolder {
    pub member: u64,
    pub address: String,
    /// The key of the peer that runs the member, if one does.
    pub peer: Option<NodeId>,
}

/// A survivor's statement that its group has ended, and that it continues the ledger.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Generation {
    /// The first recovery of a cluster begins generation 1.
    pub number: u64,
    /// The survivor's member key. A backup has none, and signs with a random key.
    pub founder: NodeId,
    pub began_ms: u64,
    /// The survivor's ledger at that time.
    pub base: TreeRoot,
    /// The members of the group that has ended. A backup knows none.
    pub members: Vec<KeyHolder>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedGeneration {
    pub generation: Generation,
    pub signature: Signature,
}

impl Generation {
    fn signing_digest(&self) -> Digest {
        Digest::of(Domain::Generation, &codec::encode(self))
    }

    /// `key` must be the founder's.
    #[must_use]
    pub fn sign(self, key: &SecretKey) -> SignedGeneration {
        SignedGeneration { signature: key.sign(&self.signing_digest()), generation: self }
    }

    #[must_use]
    pub fn lists(&self, member: u64) -> bool {
        self.members.iter().any(|listed| listed.member == member)
    }
}

impl SignedGeneration {
    /// Returns whether one of the listed members has signed.
    #[must_use]
    pub fn is_signed_by_member(&self) -> bool {
        let Self { generation, signature } = self;
        generation.lists(generation.founder.number())
            && generation.founder.has_signed(&generation.signing_digest(), signature)
    }
}

/// A generation with its ancestors, and where it runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GenerationClaim {
    /// The last generations, oldest first. It is empty for a cluster that was never recovered.
    pub lineage: Vec<SignedGeneration>,
    /// The addresses of its coordinators.
    pub addresses: Vec<String>,
    /// The numbers of its members. A standalone coordinator has none.
    pub members: Vec<u64>,
}

/// Why a generation counts for nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum VoidReason {
    #[error("it was begun on a backup")]
    Backup,
    #[error("it was begun on a copy of a member that still runs")]
    Copy,
    #[error("a revoked member began it")]
    Revoked,
    #[error("the member that began it was removed from the group")]
    Removed,
}

/// The end of a ledger that another ledger lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptEntries {
    /// The position of the first entry.
    pub from: u64,
    pub count: u64,
    /// Whether the other ledger may have some of them, because the fork lies among expired entries.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_upper_bound: bool,
}

/// A fork of the ledger that the operator must look at.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForkNotice {
    /// Names the coordinator and the generations, so that a later fork at the same address is another notice.
    pub id: Digest,
    /// The coordinator that holds the other branch.
    pub address: String,
    /// `None` if that coordinator has not stopped deciding.
    pub kept: Option<KeptEntries>,
    pub is_acknowledged: bool,
}

/// One coordinator's account of itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GenerationReport {
    /// A random number of the process, by which it recognises itself at another address.
    pub instance: u64,
    pub address: String,
    pub member: Option<u64>,
    /// Whether a majority has just confirmed it as the leader.
    pub leads: bool,
    /// The size of its ledger.
    pub entries: u64,
    pub own: GenerationClaim,
    /// The generation for which it has stopped deciding.
    pub successor: Option<GenerationClaim>,
    pub notices: Vec<ForkNotice>,
    /// The signatures of the generations that were found to be [`VoidReason::Copy`].
    pub copies: Vec<Signature>,
    pub key_holders: Vec<KeyHolder>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum GenerationRequest {
    /// Asks for the receiver's report. A running coordinator sends its own.
    Report(Option<Box<GenerationReport>>),
    /// Asks whether the receiver holds this lineage to be void. The response is [`GenerationResponse::Objection`].
    Judge(Vec<SignedGeneration>),
    /// Asks whether the receiver's ledger begins with this tree.
    Continues(TreeRoot),
    /// Asks whether this member is revoked.
    IsRevoked(u64),
    /// Marks these notices as seen by the operator. The response says whether that was stored.
    Acknowledge(Vec<Digest>),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum GenerationResponse {
    Report(Box<GenerationReport>),
    Objection(Option<VoidReason>),
    Holds(bool),
    /// The tree that was asked about ends among the expired entries, so nothing is known about it.
    Expired(crate::expiry::ExpiredEntries),
}
