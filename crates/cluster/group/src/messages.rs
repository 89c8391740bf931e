//! Defines Raft's messages between members. Released versions read them, so their bytes are frozen.
//!
//! A type of openraft appears here only if its encoding is the frozen one.

use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult, VoteRequest, VoteResponse};
use serde::{Deserialize, Serialize};

use crate::{
    LogId, Position, SnapshotMeta, StoredMembership, Types, VoterStance,
    raft_types::{NOBODY, Vote},
};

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
    Vote(SentVoteRequest),
    /// Installs a snapshot on a member that lacks purged entries.
    #[serde(rename = "CatchUp")]
    InstallSnapshot {
        vote: Vote,
        meta: SentSnapshotMeta,
        position: Position,
    },
    /// The poll of versions up to `fec40a2`.
    PreVote,
    Poll,
    /// An append with [packed](journal::packing) changes. Versions up to `7cd7bf7` refuse it, and then get plain ones.
    PackedAppend(AppendEntriesRequest<Types>),
}

#[derive(Serialize, Deserialize)]
pub(crate) enum RaftResponse {
    Append(AppendResponse),
    Vote(SentVoteResponse),
    #[serde(rename = "CatchUp")]
    InstallSnapshot(SentSnapshotResponse),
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

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) enum AppendResponse {
    Success,
    /// The member has the entries up to this one. No version sends it.
    PartialSuccess(Option<LogId>),
    /// The member lacks the entry before the sent ones.
    Conflict,
    HigherVote(Vote),
}

impl From<AppendResult<Types>> for AppendResponse {
    /// A member takes all entries of an append or none.
    fn from(result: AppendResult<Types>) -> Self {
        match result {
            Ok(_) => Self::Success,
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }
}

impl AppendResponse {
    /// Returns the result of an append of the entries after `previous` up to `last`, or `None` if this response does not fit it.
    pub(crate) fn into_result(
        self,
        previous: Option<LogId>,
        last: Option<LogId>,
    ) -> Option<AppendResult<Types>> {
        match self {
            Self::Success => Some(Ok(last)),
            Self::PartialSuccess(matched) => (previous..=last).contains(&matched).then_some(Ok(matched)),
            Self::Conflict => previous.map(|log_id| Err(AppendError::Conflict { log_id, hint: None })),
            Self::HigherVote(vote) => Some(Err(AppendError::HigherVote(vote))),
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct SentVoteRequest {
    pub(crate) vote: Vote,
    last_log_id: Option<LogId>,
}

impl From<VoteRequest<Types>> for SentVoteRequest {
    fn from(request: VoteRequest<Types>) -> Self {
        Self { vote: request.vote, last_log_id: request.last_log_id }
    }
}

impl From<SentVoteRequest> for VoteRequest<Types> {
    fn from(sent: SentVoteRequest) -> Self {
        Self::new(sent.vote, sent.last_log_id)
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct SentVoteResponse {
    vote: SentVote,
    vote_granted: bool,
    last_log_id: Option<LogId>,
}

/// The vote of a member that may not have voted yet.
#[derive(Serialize, Deserialize)]
struct SentVote {
    leader_id: SentLeaderId,
    committed: bool,
}

#[derive(Serialize, Deserialize)]
struct SentLeaderId {
    term: u64,
    voted_for: Option<u64>,
}

impl From<VoteResponse<Types>> for SentVoteResponse {
    fn from(response: VoteResponse<Types>) -> Self {
        let VoteResponse { vote: Vote { leader_id, committed }, vote_granted, last_log_id } = response;
        let voted_for = (leader_id.voted_for != NOBODY).then_some(leader_id.voted_for);
        let leader_id = SentLeaderId { term: leader_id.term, voted_for };
        Self { vote: SentVote { leader_id, committed }, vote_granted, last_log_id }
    }
}

impl From<SentVoteResponse> for VoteResponse<Types> {
    fn from(sent: SentVoteResponse) -> Self {
        let SentVote { leader_id: SentLeaderId { term, voted_for }, committed } = sent.vote;
        let vote = Vote { committed, ..Vote::new(term, voted_for.unwrap_or(NOBODY)) };
        Self::new(vote, sent.last_log_id, sent.vote_granted)
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct SentSnapshotMeta {
    last_log_id: Option<LogId>,
    last_membership: StoredMembership,
    /// The term and the index of the last entry, as text.
    snapshot_id: String,
}

impl From<SnapshotMeta> for SentSnapshotMeta {
    fn from(meta: SnapshotMeta) -> Self {
        let SnapshotMeta { last_log_id, last_membership } = meta;
        let snapshot_id =
            last_log_id.map_or_default(|last| format!("{}-{}", last.leader_id.term, last.index));
        Self { last_log_id, last_membership, snapshot_id }
    }
}

impl From<SentSnapshotMeta> for SnapshotMeta {
    fn from(sent: SentSnapshotMeta) -> Self {
        Self { last_log_id: sent.last_log_id, last_membership: sent.last_membership }
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct SentSnapshotResponse {
    pub(crate) vote: Vote,
}
