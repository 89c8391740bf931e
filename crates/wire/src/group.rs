//! Defines the messages between the coordinators of a group, and the leader status that each coordinator
//! reports to nodes that look for the leader.

use serde::{Deserialize, Serialize};

use crate::{cosigned::Cosignature, digest::Digest, merkle::TreeRoot, message::BlobName};

/// One coordinator's view of the leadership.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LeaderStatus {
    /// Whether this coordinator is the leader and serves workers and clients.
    pub leads: bool,
    /// The latest Raft term that this coordinator knows.
    pub term: u64,
    /// The addresses of the group's coordinators. Empty for a single coordinator.
    pub coordinators: Vec<String>,
}

/// The first frame of a stream between two coordinators.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum GroupRequest {
    /// A Raft message of `length_bytes` follows. The response is [`GroupResponse::Log`].
    Log { length_bytes: u64 },
    /// A coordinator that joins with a token requests the group's key. The response is
    /// [`GroupResponse::Key`].
    Key,
    /// Requests membership under a number that no member has used before. `ledger` is the tree of the
    /// sender's copy.
    Admit {
        member: u64,
        address: String,
        ledger: TreeRoot,
        /// Whether the sender joins as a voter or only replicates the ledger.
        #[serde(default = "votes")]
        votes: bool,
    },
    /// The response is [`GroupResponse::Generation`].
    Generation(crate::generation::GenerationRequest),
    /// Asks the receiver to fetch `file` from member `from` and store it.
    Keep { file: BlobName, from: u64 },
    /// Requests the list of long outcomes and attached files. The response is [`GroupResponse::Files`].
    Files,
    /// Sent only by members of older versions, to request a snapshot. The response is an empty
    /// [`GroupResponse::Memory`].
    Memory(Digest),
    /// Requests a signature that the ledger had this tree at some point. The response is
    /// [`GroupResponse::Cosigned`].
    Cosign(TreeRoot),
    /// Requests a [`GroupResponse::Probed`]. Names the sender and the address that it was started with.
    Probe { member: u64, address: String },
    /// Sent by the leader of `term` to transfer the leadership. The receiver starts an election.
    Campaign { term: u64 },
}

/// Members are voters by default.
fn votes() -> bool {
    true
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum GroupResponse {
    /// The response to a Raft message.
    Log(#[serde(with = "serde_bytes")] Vec<u8>),
    /// The seed of the group's shared key.
    Key([u8; 32]),
    Done,
    /// The requester should retry later.
    Wait,
    /// The request is refused for this reason.
    Refused(String),
    /// The encoded file names follow. `is_complete` is always false: a member of an earlier version deletes the
    /// files that a complete list of its leader lacks.
    Files {
        length_bytes: u64,
        #[serde(rename = "is_whole")]
        is_complete: bool,
    },
    /// Both fields are always 0, which makes an older member read the ledger instead of installing a
    /// snapshot.
    Memory {
        length_bytes: u64,
        entries: u64,
    },
    /// A signature with the member's own key.
    Cosigned(Cosignature),
    Generation(crate::generation::GenerationResponse),
    /// The responder's clock, and the requester's actual address if it differs from the recorded one.
    Probed {
        now_ms: u64,
        moved_to: Option<String>,
        /// Whether the responder can decode the entries about units.
        #[serde(default)]
        reads_units: bool,
        /// The `host:port` at which the responder also takes connections over TCP.
        #[serde(default)]
        tcp: Option<String>,
    },
}
