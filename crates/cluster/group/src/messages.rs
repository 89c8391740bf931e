//! Defines Raft's messages between members. Released versions read them, so their bytes are frozen.

use openraft::{
    SnapshotMeta, Vote,
    raft::{AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, VoteRequest, VoteResponse},
};
use serde::{Deserialize, Serialize};

use crate::{MemberAddress, Position, Types, VoterStance};

/// A request and its addressee.
#[derive(Serialize, Deserialize)]
pub(crate) struct RaftEnvelope<S> {
    /// The number of the addressed member. A different member may have taken over the address.
    pub(crate) to: u64,
    #[serde(rename = "what")]
    pub(crate) request: S,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum RaftRequest {
    Append(AppendEntriesRequest<Types>),
    Vote(VoteRequest<u64>),
    /// Installs a snapshot on a member that lacks purged entries.
    #[serde(rename = "CatchUp")]
    InstallSnapshot {
        vote: Vote<u64>,
        meta: SnapshotMeta<u64, MemberAddress>,
        position: Position,
    },
    /// The poll of versions up to `fec40a2`.
    PreVote,
    Poll,
    /// An append with [packed](packing) changes. Versions up to `7cd7bf7` refuse it, and then get plain ones.
    PackedAppend(AppendEntriesRequest<Types>),
}

#[derive(Serialize, Deserialize)]
pub(crate) enum RaftResponse {
    Append(AppendEntriesResponse<u64>),
    Vote(VoteResponse<u64>),
    #[serde(rename = "CatchUp")]
    InstallSnapshot(SnapshotResponse<u64>),
    PreVote(Candidacy),
    Poll(VoterStance),
}

/// The response to `PreVote`.
#[derive(Serialize, Deserialize)]
pub(crate) enum Candidacy {
    /// The term and index of the member's last entry, and its member number.
    Ready { last: Option<(u64, u64)>, member: u64 },
    /// The member leads, follows, or is in an election.
    #[serde(rename = "HearsLeader")]
    HasLeader,
}
