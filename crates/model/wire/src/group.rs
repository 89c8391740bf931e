//! Defines the messages between the coordinators of a group, and the leader status that each coordinator
//! reports to nodes that look for the leader.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    cosigned::Cosignature,
    digest::Digest,
    disk::DiskFigures,
    identity::{NodeId, Signature},
    merkle::TreeRoot,
    message::BlobName,
};

/// One coordinator's view of the leadership.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LeaderStatus {
    /// Whether this coordinator is the leader and serves workers and clients.
    pub leads: bool,
    /// The latest Raft term that this coordinator knows.
    pub term: u64,
    /// The addresses of the group's coordinators. Empty for a single coordinator.
    pub coordinators: Vec<String>,
    /// Whether a later generation has replaced this coordinator's group, which therefore elects no leader.
    #[serde(default)]
    pub is_superseded: bool,
    /// Whether the coordinator had so many connections when it accepted this one that it asks for rare keep-alives.
    #[serde(default)]
    pub is_crowded: bool,
}

/// A member's signature on a secret of the TLS session.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberProof {
    /// The member's own key, which begins with its number.
    pub key: NodeId,
    pub signature: Signature,
}

/// Says who is at one end of a connection between members, and what it knows of addresses.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct MemberGreeting {
    pub member: u64,
    /// A random number for each start, which tells a member from a copy of it.
    pub run: u64,
    /// How long ago that start was.
    #[serde(default)]
    pub run_age_ms: u64,
    /// Only in the first greeting on a connection, and only if the member has its own key.
    pub proof: Option<MemberProof>,
    /// Where the sender wants to be called. A wildcard IP stands for the source of the connection.
    pub address: String,
    /// Where the sender's own calls reach the receiver, if they do.
    pub calls_at: Option<String>,
    /// The members that the sender does not reach.
    pub sought: Vec<u64>,
    /// In a response: where the sender reaches the members that the request seeks.
    pub found: BTreeMap<u64, String>,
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
    /// Begins a connection between members, and is repeated on it. The response is [`GroupResponse::Greeted`].
    Greet(Box<MemberGreeting>),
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
    Greeted {
        greeting: Box<MemberGreeting>,
        /// The index of the last entry in the responder's log.
        last_index: Option<u64>,
        /// Set if the requester is a copy of a member: the address of its original.
        original: Option<String>,
    },
    Generation(crate::generation::GenerationResponse),
    /// The responder's clock, and the requester's actual address if it differs from the recorded one.
    Probed {
        now_ms: u64,
        moved_to: Option<String>,
        #[serde(default)]
        disk: Option<DiskFigures>,
        /// Whether the responder can decode the entries about units.
        #[serde(default)]
        reads_units: bool,
        /// Whether the responder can decode the entries about participants.
        #[serde(default)]
        reads_participants: bool,
        /// The responder's [`ENTRY_LEVEL`](crate::limits::ENTRY_LEVEL).
        #[serde(default)]
        entry_level: u32,
        /// The `host:port` at which the responder also takes connections over TCP.
        #[serde(default)]
        tcp: Option<String>,
    },
}
