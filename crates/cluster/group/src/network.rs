//! Sends Raft's requests to members, and serves the requests that members send.

use std::{
    borrow::Cow,
    future::Future,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use bytes::Bytes;
use journal::packing;
use openraft::{
    Entry, EntryPayload, LogId, RaftLogId, RaftNetwork, RaftNetworkFactory, RaftTypeConfig, Snapshot, Vote,
    error::{Fatal, NetworkError, RPCError, RaftError, ReplicationClosed, StreamingError, Unreachable},
    network::{Backoff, RPCOption},
    raft::{AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, VoteRequest, VoteResponse},
};
use tokio::time::{Instant, sleep, timeout};
use transport::{Connection, FrameError, Opening, Stream, StreamError, task::BoxFuture};
use wire::{
    codec,
    group::{GroupRequest, GroupResponse},
};

use crate::{
    CandidateRank, CommitThrottle, Group, GroupError, HEARTBEAT_MS, Member, MemberAddress, RaftProposal,
    RecentStalls, Types, Unsynced, VoterStance,
    callers::{GroupCaller, SenderRole},
    learner_pace::LearnerPace,
    links::MemberConnections,
    machine::record_pending_snapshot,
    messages::{Candidacy, RaftEnvelope, RaftRequest, RaftResponse},
};

/// Room for the header of a request or of an entry, so that encoding an append copies it only once.
const HEADER_BYTES: usize = 128;
/// After a member has refused packed changes, it gets plain ones for this long. It may be upgraded meanwhile.
const PLAIN_PERIOD: Duration = Duration::from_mins(1);
/// The delay before retrying an unreachable member.
const RETRY_DELAY: Duration = Duration::from_millis(50);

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
            sender: AppendSender { route, in_flight: None, packing_refused_at: None },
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
    in_flight: Option<AppendInFlight>,
    packing_refused_at: Option<Instant>,
}

#[derive(Clone)]
struct MemberRoute {
    links: MemberConnections,
    to: u64,
    address: MemberAddress,
}

type AppendResult = Result<AppendEntriesResponse<u64>, RaftCallError>;

/// An append with entries. On a thin link it outlasts any timeout, so Raft's retries wait for it and send no copy.
struct AppendInFlight {
    vote: Vote<u64>,
    previous: Option<LogId<u64>>,
    last: LogId<u64>,
    is_packed: bool,
    /// The mutex is never locked. It makes the future `Sync`, as openraft demands.
    response: Mutex<BoxFuture<'static, AppendResult>>,
}

impl AppendInFlight {
    /// Returns whether `request` begins with the same entries. A retry may have gained further ones.
    fn is_repeated_by(&self, request: &AppendEntriesRequest<Types>) -> bool {
        self.vote == request.vote
            && self.previous == request.prev_log_id
            && request.entries.iter().any(|entry| entry.log_id == self.last)
    }
}

impl AppendSender {
    /// Cancel-safe: the next call with the same entries continues their transfer.
    async fn append(&mut self, request: AppendEntriesRequest<Types>) -> AppendResult {
        let Some(last) = request.entries.last().map(|entry| entry.log_id) else {
            return self.route.append(RaftRequest::Append(request)).await;
        };
        let in_flight = match self.in_flight.take() {
            Some(in_flight) if in_flight.is_repeated_by(&request) => in_flight,
            _ => self.begin(request, last)?,
        };
        let in_flight = self.in_flight.insert(in_flight);
        let response = match in_flight.response.get_mut().unwrap_or_else(PoisonError::into_inner).await {
            Ok(AppendEntriesResponse::Success) if in_flight.last != last => {
                Ok(AppendEntriesResponse::PartialSuccess(Some(in_flight.last)))
            }
            response => response,
        };
        if in_flight.is_packed && matches!(response, Err(RaftCallError::Refused(_))) {
            self.packing_refused_at = Some(Instant::now());
        }
        self.in_flight = None;
        response
    }

    fn begin(
        &self,
        mut request: AppendEntriesRequest<Types>,
        last: LogId<u64>,
    ) -> Result<AppendInFlight, RaftCallError> {
        if self.packing_refused_at.is_some_and(|at| at.elapsed() < PLAIN_PERIOD) {
            unpack_changes(&mut request)?;
        }
        let is_packed = has_packed_change(&request);
        let AppendEntriesRequest { vote, prev_log_id, leader_commit, .. } = request;
        let heartbeat = AppendEntriesRequest { vote, prev_log_id, leader_commit, entries: Vec::new() };
        let request =
            if is_packed { RaftRequest::PackedAppend(request) } else { RaftRequest::Append(request) };
        let route = self.route.clone();
        let response = Box::pin(async move {
            tokio::select! {
                biased;
                response = route.append(request) => response,
                objection = route.beat_until_objection(heartbeat) => objection,
            }
        });
        Ok(AppendInFlight { vote, previous: prev_log_id, last, is_packed, response: Mutex::new(response) })
    }
}

/// A request's stream. Dropping it takes back a long message that is not answered yet, which QUIC would otherwise deliver.
struct SentRequest {
    stream: Stream,
    is_taken_back: bool,
}

impl Drop for SentRequest {
    fn drop(&mut self) {
        if self.is_taken_back {
            self.stream.writer.reset();
        }
    }
}

impl MemberRoute {
    /// Returns `None` while the member is not connected.
    fn round_trip(&self) -> Option<Duration> {
        self.links.watch(self.to, &self.address.0).borrow().as_ref().map(Connection::round_trip_time)
    }

    async fn append(&self, request: RaftRequest) -> AppendResult {
        match self.call(request).await? {
            RaftResponse::Append(response) => Ok(response),
            _ => Err(RaftCallError::Mismatched),
        }
    }

    /// Sends heartbeats beside an append, because Raft sends none before the response.
    async fn beat_until_objection(&self, heartbeat: AppendEntriesRequest<Types>) -> AppendResult {
        loop {
            sleep(Duration::from_millis(HEARTBEAT_MS)).await;
            let response = self.append(RaftRequest::Append(heartbeat.clone())).await?;
            if !response.is_success() {
                return Ok(response);
            }
        }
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
            RaftRequest::Append(request) | RaftRequest::PackedAppend(request) => {
                proposal_bytes(request) + HEADER_BYTES * (1 + request.entries.len())
            }
            _ => HEADER_BYTES,
        };
        let message = codec::encode_with_capacity(&RaftEnvelope { to, request: payload }, capacity_bytes);
        let opening = Opening::Group(GroupRequest::Log { length_bytes: message.len() as u64 });
        let stream = connection.send_request(&opening, vec![Bytes::from(message)]).await?;
        let mut sent = SentRequest { stream, is_taken_back: opening.is_long_raft_message() };
        let response = sent.stream.reader.require::<GroupResponse>().await?;
        sent.is_taken_back = false;
        match response {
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

fn has_packed_change(request: &AppendEntriesRequest<Types>) -> bool {
    let is_packed = |entry: &Entry<Types>| matches!(&entry.payload, EntryPayload::Normal(change) if packing::is_packed(&change.0));
    request.entries.iter().any(is_packed)
}

fn unpack_changes(request: &mut AppendEntriesRequest<Types>) -> Result<(), FrameError> {
    for entry in &mut request.entries {
        if let EntryPayload::Normal(change) = &mut entry.payload
            && let Cow::Owned(plain) = packing::unpack(&change.0)?
        {
            *change = RaftProposal(Arc::new(plain.into()));
        }
    }
    Ok(())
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
        let send =
            async |request| Ok(sender.append(request).await.map_err(|error| Unreachable::new(&error))?);
        let response = timeout(limit, throttle.append(request, send)).await;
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
        | RaftRequest::PackedAppend(AppendEntriesRequest { vote, .. })
        | RaftRequest::InstallSnapshot { vote, .. } => Some((vote, SenderRole::Leader)),
        RaftRequest::Vote(request) => Some((&request.vote, SenderRole::Candidate)),
        RaftRequest::PreVote | RaftRequest::Poll => None,
    };
    if let Some((vote, role)) = sender {
        group.check_sender(caller, vote.leader_id().voted_for(), role).await?;
    }
    let response = match payload {
        RaftRequest::Append(request) | RaftRequest::PackedAppend(request) => {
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
