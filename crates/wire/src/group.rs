//! What coordinators that share a ledger say to each other, and what each tells whoever looks for the one that leads.

use serde::{Deserialize, Serialize};

use crate::{cosigned::Cosignature, digest::Digest, merkle::TreeRoot, message::BlobName};

/// Who leads, as one coordinator sees it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Standing {
    /// Whether it leads, and serves workers and clients.
    pub leads: bool,
    /// The number of the last election that it knows of.
    pub term: u64,
    /// Where the coordinators of its group are reached; none where it is alone.
    pub coordinators: Vec<String>,
}

/// The first frame of a stream between two coordinators.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum GroupRequest {
    /// A word about the log that they share; so many bytes follow. The answer is a [`GroupResponse::Log`].
    Log { length_bytes: u64 },
    /// Of one that comes with a token: the key of the group, a [`GroupResponse::Key`].
    Key,
    /// Of one that wants to be the member with this number, which nobody else had, and has the ledger as far as this.
    Admit {
        member: u64,
        address: String,
        ledger: TreeRoot,
        /// Whether it is to vote, or only to have everything.
        #[serde(default = "votes")]
        votes: bool,
    },
    /// Fetch this from the member with this number, and keep it.
    Keep { file: BlobName, from: u64 },
    /// What long outcomes and expression files are there: a [`GroupResponse::Files`].
    Files,
    /// What the ledger led to, as the one that leads remembers it, unless its digest is this: a [`GroupResponse::Memory`].
    Memory(Digest),
    /// Sign that the ledger has had this tree: a [`GroupResponse::Cosigned`].
    Cosign(TreeRoot),
    /// Asks for a [`GroupResponse::Probed`], and names the sender and the address that it was started with.
    Probe { member: u64, address: String },
    /// The leader of this term hands over: the receiver starts an election.
    Campaign { term: u64 },
}

/// Whoever does not say otherwise votes.
fn votes() -> bool {
    true
}

/// The answer to a [`GroupRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum GroupResponse {
    /// The answer to a word about the log.
    Log(#[serde(with = "serde_bytes")] Vec<u8>),
    /// The seed of the key that all of them have.
    Key([u8; 32]),
    /// Done.
    Done,
    /// Not yet: ask again.
    Wait,
    /// No, and why.
    Refused(String),
    /// The encoded names follow, so many bytes. Whether those are all that the group has: who was just elected may lack some.
    Files { length_bytes: u64, is_whole: bool },
    /// So many bytes follow, none where there is nothing new. Whoever takes them over must have so many entries.
    Memory { length_bytes: u64, entries: u64 },
    /// With the member's own key.
    Cosigned(Cosignature),
    /// The receiver's clock, and where it finds the sender if that differs from the recorded address.
    Probed { now_ms: u64, moved_to: Option<String> },
}
