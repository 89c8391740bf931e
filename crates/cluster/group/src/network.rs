//! Sends Raft's requests to members, and serves the requests that members send.

use std::{future::Future, time::Duration};

use bytes::Bytes;
use openraft::{
    Entry, EntryPayload, LogId, RaftLogId, RaftNetwork, RaftNetworkFactory, RaftTypeConfig, Snapshot,
    SnapshotMeta, Vote,
    error::{Fatal, NetworkError, RPCError, RaftError, ReplicationClosed, StreamingError, Unreachable},
    network::{Backoff, RPCOption},
    raft::{AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, VoteRequest, VoteResponse},
};
use serde::{Deserialize, Serialize};
use tokio::{
    task::JoinHandle,
    time::{Instant, timeout},
};
use transport::{Connection, FrameError, Opening, StreamError};
use wire::{
    codec,
    group::{GroupRequest, GroupResponse},
};

use crate::{
    CandidateRank, CommitThrottle, Group, GroupError, Member, MemberAddress, Position, RecentStalls, Types,
    Unsynced, VoterStance,
    callers::{GroupCaller, SenderRole},
    learner_pace::LearnerPace,
    links::MemberConnections,
    machine::record_pending_snapshot,
};

/// The size limit of a message, which holds several proposals or a single large one.
const MESSAGE_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// An append of up to this size is expected to arrive within its timeout.
const SMALL_APPEND_BYTES: usize = 64 * 1024;
/// Room for the header of a request or of an entry, so that encoding an append copies it only once.
const HEADER_BYTES: usize = 128;
/// How long the transfer of a message may stall.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The delay before retrying an unreachable member.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// A request and its addressee.
#[derive(Serialize, Deserialize)]
struct RaftEnvelope<S> {
    /// The number of the addressed member. A different member may have taken over the address.
    to: u64,
    #[serde(rename = "what")]
    request: S,
}

#[derive(Serialize, Deserialize)]
enum RaftRequest {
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
}

#[derive(Serialize, Deserialize)]
enum RaftResponse {
    Append(AppendEntriesResponse<u64>),
    Vote(VoteResponse<u64>),
    #[serde(rename = "CatchUp")]
    InstallSnapshot(SnapshotResponse<u64>),
    PreVote(Candidacy),
    Poll(VoterStance),
}

/// The response to `PreVote`.
#[derive(Serialize, Deserialize)]
enum Candidacy {
    /// The term and index of the member's last entry, and its member number.
    Ready { last: Option<(u64, u64)>, member: u64 },
    /// The member leads, follows, or is in an election.
    #[serde(rename = "HearsLeader")]
    HasLeader,
}

#[derive(Debug, thiserror::Error)]
enum RaftCallError {
    #[error(transparent)]
    Stream(#[from] StreamError),
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error("the request failed: {0}")]
    Refused(String),
    #[error("the response does not match the request")]
    Mismatched,
    #[error("the entries that the member lacks were purged")]
    Purged,
    #[error("the member did not respond in time")]
    TimedOut,
}

/// Creates the Raft clients for members.
pub(crate) struct RaftClientFactory {
    links: MemberConnections,
    unsynced: Unsynced,
    pace: LearnerPace,
    stalls: RecentStalls,
}

impl RaftClientFactory {
    pub(crate) fn new(
        links: MemberConnections,
        unsynced: Unsynced,
        pace: LearnerPace,
        stalls: RecentStalls,
    ) -> Self {
        Self { links, unsynced, pace, stalls }
    }
}

impl RaftNetworkFactory<Types> for RaftClientFactory {
    type Network = RaftClient;

    async fn new_client(&mut self, to: u64, address: &MemberAddress) -> RaftClient {
        let route = MemberRoute { links: self.links.clone(), to, address: address.clone() };
        RaftClient {
            throttle: CommitThrottle::of(self.unsynced.clone()),
            sender: AppendSender { route, in_flight: None },
            pace: self.pace.clone(),
            stalls: self.stalls.clone(),
        }
    }
}

/// The Raft client for one member.
pub(crate) struct RaftClient {
    throttle: CommitThrottle<Types>,
    sender: AppendSender,
    pace: LearnerPace,
    stalls: RecentStalls,
}

/// Sends appends to one member.
struct AppendSender {
    route: MemberRoute,
    /// The large append in flight, if any.
    in_flight: Option<LongAppend>,
}

#[derive(Clone)]
struct MemberRoute {
    links: MemberConnections,
    to: u64,
    address: MemberAddress,
}

/// An append that may outlast its timeout. The transfer continues while Raft retries the request.
struct LongAppend {
    /// Identifies the request by its vote, its previous log id and its last log id.
    key: (Vote<u64>, [Option<LogId<u64>>; 2]),
    response: JoinHandle<Result<RaftResponse, RaftCallError>>,
}

impl Drop for LongAppend {
    fn drop(&mut self) {
        self.response.abort();
    }
}

impl AppendSender {
    async fn append(
        &mut self,
        request: AppendEntriesRequest<Types>,
    ) -> Result<AppendEntriesResponse<u64>, RaftRpcError> {
        let response = if is_long(&request) {
            self.append_long(request).await
        } else {
            self.route.call(RaftRequest::Append(request)).await
        };
        match response {
            Ok(RaftResponse::Append(response)) => Ok(response),
            Ok(_) => Err(NetworkError::new(&RaftCallError::Mismatched).into()),
            Err(error) => Err(Unreachable::new(&error).into()),
        }
    }

    /// Starts a large append, or waits for the same one if it is already in flight. Sends a heartbeat
    /// alongside it, so that the follower does not start an election.
    async fn append_long(
        &mut self,
        request: AppendEntriesRequest<Types>,
    ) -> Result<RaftResponse, RaftCallError> {
        let last = request.entries.last().map(|entry| entry.log_id);
        let key = (request.vote, [request.prev_log_id, last]);
        let heartbeat = AppendEntriesRequest { entries: Vec::new(), ..request.clone() };
        if self.in_flight.as_ref().is_none_or(|in_flight| in_flight.key != key) {
            let route = self.route.clone();
            let response = tokio::spawn(async move { route.call(RaftRequest::Append(request)).await });
            self.in_flight = Some(LongAppend { key, response });
        }
        let Some(in_flight) = &mut self.in_flight else { return Err(RaftCallError::Mismatched) };
        let response = tokio::select! {
            response = &mut in_flight.response => response,
            heartbeat_response = self.route.call(RaftRequest::Append(heartbeat)) => match heartbeat_response {
                Ok(RaftResponse::Append(AppendEntriesResponse::Success)) => (&mut in_flight.response).await,
                other => return other,
            },
        };
        self.in_flight = None;
        response.unwrap_or_else(|_| Err(RaftCallError::Refused("the append was aborted".to_owned())))
    }
}

impl MemberRoute {
    /// Returns `None` while the member is not connected.
    fn round_trip(&self) -> Option<Duration> {
        self.links.watch(self.to, &self.address.0).borrow().as_ref().map(Connection::round_trip_time)
    }

    /// Waits for a connection and sends the request. The caller must apply a timeout.
    async fn call(&self, payload: RaftRequest) -> Result<RaftResponse, RaftCallError> {
        let mut connection = self.links.watch(self.to, &self.address.0);
        let connection = connection.wait_for(Option::is_some).await;
        let connection: Option<Connection> = connection.ok().and_then(|connection| connection.clone());
        let connection =
            connection.ok_or_else(|| RaftCallError::Refused("the connection was dropped".to_owned()))?;
        Self::call_on(&connection, self.to, payload).await
    }

    async fn call_on(
        connection: &Connection,
        to: u64,
        payload: RaftRequest,
    ) -> Result<RaftResponse, RaftCallError> {
        let capacity_bytes = match &payload {
            RaftRequest::Append(request) => {
                proposal_bytes(request) + HEADER_BYTES * (1 + request.entries.len())
            }
            _ => HEADER_BYTES,
        };
        let message = codec::encode_with_capacity(&RaftEnvelope { to, request: payload }, capacity_bytes);
        let opening = Opening::Group(GroupRequest::Log { length_bytes: message.len() as u64 });
        let mut stream = connection.send_request(&opening, vec![Bytes::from(message)]).await?;
        match stream.reader.require::<GroupResponse>().await? {
            GroupResponse::Log(response) => {
                let response = codec::decode("answer", &response, response.len());
                Ok(response.map_err(FrameError::from)?)
            }
            GroupResponse::Refused(reason) => Err(RaftCallError::Refused(reason)),
            _ => Err(RaftCallError::Mismatched),
        }
    }
}

/// Requests a member's stance. Returns `None` if the member is unreachable.
pub(crate) async fn poll(links: MemberConnections, member: Member) -> Option<VoterStance> {
    let route = MemberRoute { links, to: member.number, address: MemberAddress(member.address) };
    let response = match route.call(RaftRequest::Poll).await {
        Err(RaftCallError::Refused(_)) => route.call(RaftRequest::PreVote).await,
        response => response,
    };
    match response {
        Ok(RaftResponse::Poll(stance)) => Some(stance),
        Ok(RaftResponse::PreVote(Candidacy::Ready { last, member })) => {
            Some(VoterStance::Ready(CandidateRank { may_lead: true, last, member }))
        }
        Err(RaftCallError::Stream(_) | RaftCallError::Frame(_)) => None,
        _ => Some(VoterStance::Abstains),
    }
}

/// Asks a coordinator that knows no greeting whether it is `member`. Returns `None` if it does not know the question either.
pub(crate) async fn is_addressee(connection: &Connection, member: u64) -> Option<bool> {
    match MemberRoute::call_on(connection, member, RaftRequest::PreVote).await {
        Err(RaftCallError::Refused(reason)) if reason.contains("PreVote") => None,
        answer => Some(answer.is_ok()),
    }
}

/// Returns whether the first entry directly follows `prev_log_id`. Raft may purge entries that it is about to
/// send to a member that was unresponsive. A request with such a gap must not be sent. Failing it makes Raft
/// restart from the entries that remain.
#[must_use]
pub fn is_contiguous<C: RaftTypeConfig>(request: &AppendEntriesRequest<C>) -> bool {
    let next = request.prev_log_id.as_ref().map_or(0, |before| before.index + 1);
    request.entries.first().is_none_or(|first| first.get_log_id().index == next)
}

/// Returns whether an append may take longer than its timeout to transfer.
fn is_long(request: &AppendEntriesRequest<Types>) -> bool {
    proposal_bytes(request) > SMALL_APPEND_BYTES
}

fn proposal_bytes(request: &AppendEntriesRequest<Types>) -> usize {
    let length = |entry: &Entry<Types>| match &entry.payload {
        EntryPayload::Normal(proposal) => proposal.0.len(),
        _ => 0,
    };
    request.entries.iter().map(length).sum()
}

type RaftRpcError = RPCError<u64, MemberAddress, RaftError<u64>>;

impl RaftNetwork<Types> for RaftClient {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _option: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, RaftRpcError> {
        if !is_contiguous(&request) {
            return Err(NetworkError::new(&RaftCallError::Purged).into());
        }
        let Self { throttle, sender, pace, stalls } = self;
        let sent_at = Instant::now();
        let entries = request.entries.len() as u64;
        let round_trip = sender.route.round_trip();
        let limit = stalls.with_round_trip(round_trip.unwrap_or_default()).append_timeout();
        let response =
            timeout(limit, throttle.append(request, async |request| sender.append(request).await)).await;
        let response = response.map_err(|_| NetworkError::new(&RaftCallError::TimedOut))??;
        if let Some(round_trip) = round_trip {
            stalls.record(sent_at.elapsed().saturating_sub(round_trip));
        }
        if response.is_success() {
            pace.pause(sender.route.to, entries, sent_at).await;
        }
        Ok(response)
    }

    async fn vote(
        &mut self,
        request: VoteRequest<u64>,
        _option: RPCOption,
    ) -> Result<VoteResponse<u64>, RaftRpcError> {
        match self.sender.route.call(RaftRequest::Vote(request)).await {
            Ok(RaftResponse::Vote(response)) => Ok(response),
            Ok(_) => Err(NetworkError::new(&RaftCallError::Mismatched).into()),
            Err(error) => Err(Unreachable::new(&error).into()),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote<u64>,
        snapshot: Snapshot<Types>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<u64>, StreamingError<Types, Fatal<u64>>> {
        let request =
            RaftRequest::InstallSnapshot { vote, meta: snapshot.meta, position: *snapshot.snapshot };
        let response = tokio::select! {
            response = self.sender.route.call(request) => response,
            closed = cancel => return Err(closed.into()),
        };
        match response {
            Ok(RaftResponse::InstallSnapshot(response)) => Ok(response),
            Ok(_) => Err(NetworkError::new(&RaftCallError::Mismatched).into()),
            Err(error) => Err(Unreachable::new(&error).into()),
        }
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(RETRY_DELAY))
    }
}

/// Handles an encoded request from a member and returns the encoded response.
pub(crate) async fn handle_message(
    group: &Group,
    caller: &GroupCaller,
    message: &[u8],
) -> Result<Vec<u8>, GroupError> {
    let raft = &group.raft;
    let storage = &group.storage;
    let own = group.member;
    let stopped = |error: &dyn std::fmt::Display| GroupError::Stopped(error.to_string());
    let RaftEnvelope { to, request: payload } =
        codec::decode("message", message, message.len()).map_err(|error| stopped(&error))?;
    if to != own {
        let reason = format!("the message is for member {to}, but this is member {own}");
        return Err(GroupError::Stopped(reason));
    }
    let sender = match &payload {
        RaftRequest::Append(AppendEntriesRequest { vote, .. })
        | RaftRequest::InstallSnapshot { vote, .. } => Some((vote, SenderRole::Leader)),
        RaftRequest::Vote(request) => Some((&request.vote, SenderRole::Candidate)),
        RaftRequest::PreVote | RaftRequest::Poll => None,
    };
    if let Some((vote, role)) = sender {
        group.check_sender(caller, vote.leader_id().voted_for(), role).await?;
    }
    let response = match payload {
        RaftRequest::Append(request) => {
            group.leader_contact.send_replace(Instant::now());
            RaftResponse::Append(raft.append_entries(request).await.map_err(|error| stopped(&error))?)
        }
        RaftRequest::PreVote => RaftResponse::PreVote(match group.stance().await? {
            VoterStance::Ready(CandidateRank { last, member, .. }) => Candidacy::Ready { last, member },
            VoterStance::Follows | VoterStance::Abstains => Candidacy::HasLeader,
        }),
        RaftRequest::Poll => RaftResponse::Poll(group.stance().await?),
        RaftRequest::Vote(request) => {
            RaftResponse::Vote(raft.vote(request).await.map_err(|error| stopped(&error))?)
        }
        RaftRequest::InstallSnapshot { vote, meta, position } => {
            record_pending_snapshot(storage, &meta, &position).await.map_err(|error| stopped(&error))?;
            let snapshot = Snapshot { meta, snapshot: Box::new(position) };
            let installed = raft.install_full_snapshot(vote, snapshot).await;
            RaftResponse::InstallSnapshot(installed.map_err(|error| stopped(&error))?)
        }
    };
    Ok(codec::encode(&response))
}

/// Reads the encoded Raft message that follows a member's request header.
///
/// # Errors
/// Fails if the message stalls or exceeds the size limit.
pub async fn read_message(
    reader: &mut transport::FrameReader,
    length_bytes: u64,
) -> Result<Vec<u8>, FrameError> {
    reader.exact_bytes(length_bytes, MESSAGE_BYTES_MAX, STALL_TIMEOUT).await
}
