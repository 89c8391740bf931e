//! Sends Raft's requests to members, and serves the requests that members send.

use std::{
    borrow::Cow,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use bytes::Bytes;
use futures_util::stream::BoxStream;
use journal::packing;
use openraft::{
    LogIdOptionExt, RaftNetworkFactory, RaftNetworkV2, RaftTypeConfig,
    entry::RaftEntry,
    errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable},
    network::{Backoff, RPCOption, stream_append_sequential},
    raft::{AppendEntriesRequest, AppendResult, SnapshotResponse, VoteRequest, VoteResponse},
};
use tokio::time::{Instant, timeout};
use transport::{Connection, FrameError, Opening, Stream, StreamError, task::BoxFuture};
use wire::{
    codec,
    group::{GroupRequest, GroupResponse},
};

use crate::{
    CandidateRank, Entry, EntryPayload, Group, GroupError, LogId, Member, MemberAddress, Position,
    RaftProposal, RecentStalls, Snapshot, Types, Unsynced, VoterStance, answer_vote,
    callers::{GroupCaller, SenderRole},
    learner_pace::LearnerPace,
    links::MemberConnections,
    machine::record_pending_snapshot,
    messages::{AppendResponse, Candidacy, RaftEnvelope, RaftRequest, RaftResponse, SentSnapshotResponse},
    raft_types::Vote,
    throttle_commits,
};

/// Room for the header of a request or of an entry, so that encoding an append copies it only once.
const HEADER_BYTES: usize = 128;
/// After a member has refused packed changes, it gets plain ones for this long. It may be upgraded meanwhile.
const PLAIN_PERIOD: Duration = Duration::from_mins(1);
/// The delay before retrying an unreachable member.
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// The longest wait for the response to a request for a vote. openraft ends no request itself.
const VOTE_TIMEOUT: Duration = Duration::from_secs(15);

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
            unsynced: self.unsynced.clone(),
            sender: AppendSender { route, in_flight: None, packing_refused_at: None },
            pace: self.pace.clone(),
            stalls: self.stalls.clone(),
        }
    }
}

/// A Raft client for one member. Appends, heartbeats and snapshots each have their own.
pub(crate) struct RaftClient {
    unsynced: Unsynced,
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

type AppendOutcome = Result<AppendResult<Types>, RaftCallError>;

/// An append with entries. On a thin link it outlasts any timeout, so Raft's retries wait for it and send no copy.
struct AppendInFlight {
    vote: Vote,
    previous: Option<LogId>,
    last: LogId,
    is_packed: bool,
    /// The mutex is never locked. It makes the future `Sync`, as openraft demands.
    transfer: Mutex<BoxFuture<'static, AppendOutcome>>,
    /// The result, once the transfer has ended.
    result: Option<AppendResult<Types>>,
}

impl AppendInFlight {
    /// Returns whether `request` begins with the same entries. A retry may have gained further ones.
    fn is_repeated_by(&self, request: &AppendEntriesRequest<Types>) -> bool {
        self.vote == request.vote
            && self.previous == request.prev_log_id
            && request.entries.iter().any(|entry| entry.log_id == self.last)
    }

    async fn finish(&mut self) -> AppendOutcome {
        if let Some(result) = &self.result {
            return Ok(result.clone());
        }
        let result = self.transfer.get_mut().unwrap_or_else(PoisonError::into_inner).await?;
        Ok(self.result.insert(result).clone())
    }

    /// Raft takes a response as proof that the member followed this leader after the retry began, and confirms reads with it.
    /// The transfer's response may be older, so the member must also answer an empty append.
    async fn finish_for_retry(&mut self, route: &MemberRoute) -> AppendOutcome {
        let result = self.finish().await?;
        let empty = AppendEntriesRequest {
            vote: self.vote,
            prev_log_id: None,
            entries: Vec::new(),
            leader_commit: None,
        };
        Ok(route.append(empty).await?.and(result))
    }
}

impl AppendSender {
    /// Cancel-safe: the next call with the same entries continues their transfer.
    async fn append(&mut self, request: AppendEntriesRequest<Types>) -> AppendOutcome {
        let Some(last) = request.entries.last().map(|entry| entry.log_id) else {
            return self.route.append(request).await;
        };
        self.in_flight.take_if(|in_flight| !in_flight.is_repeated_by(&request));
        let outcome = if let Some(in_flight) = &mut self.in_flight {
            in_flight.finish_for_retry(&self.route).await
        } else {
            let in_flight = self.begin(request, last)?;
            self.in_flight.insert(in_flight).finish().await
        };
        let was_packed = self.in_flight.take().is_some_and(|in_flight| in_flight.is_packed);
        if was_packed && matches!(outcome, Err(RaftCallError::Refused(_))) {
            self.packing_refused_at = Some(Instant::now());
        }
        outcome
    }

    fn begin(
        &self,
        mut request: AppendEntriesRequest<Types>,
        last: LogId,
    ) -> Result<AppendInFlight, RaftCallError> {
        if self.packing_refused_at.is_some_and(|at| at.elapsed() < PLAIN_PERIOD) {
            unpack_changes(&mut request)?;
        }
        let route = self.route.clone();
        Ok(AppendInFlight {
            vote: request.vote,
            previous: request.prev_log_id,
            last,
            is_packed: has_packed_change(&request),
            transfer: Mutex::new(Box::pin(async move { route.append(request).await })),
            result: None,
        })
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

    async fn append(&self, request: AppendEntriesRequest<Types>) -> AppendOutcome {
        let previous = request.prev_log_id;
        let last = request.last_log_id();
        let request = if has_packed_change(&request) {
            RaftRequest::PackedAppend(request)
        } else {
            RaftRequest::Append(request)
        };
        match self.call(request).await? {
            RaftResponse::Append(response) => {
                response.into_result(previous, last).ok_or(RaftCallError::Mismatched)
            }
            _ => Err(RaftCallError::Mismatched),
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

/// Returns whether the first entry directly follows `prev_log_id`. A request with a gap would damage the member's log.
/// openraft purges no entries that it is about to send, but checks the request only in debug builds.
#[must_use]
pub fn is_contiguous<C: RaftTypeConfig>(request: &AppendEntriesRequest<C>) -> bool {
    let next = request.prev_log_id.next_index();
    request.entries.first().is_none_or(|first| first.index() == next)
}

fn has_packed_change(request: &AppendEntriesRequest<Types>) -> bool {
    let is_packed = |entry: &Entry| matches!(&entry.payload, EntryPayload::Normal(change) if packing::is_packed(&change.0));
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
    let length = |entry: &Entry| match &entry.payload {
        EntryPayload::Normal(proposal) => proposal.0.len(),
        _ => 0,
    };
    request.entries.iter().map(length).sum()
}

type RpcResult<T> = Result<T, RPCError<Types>>;

/// Released versions know neither openraft's pre-vote nor its transfer of the leadership. The default methods send nothing.
impl RaftNetworkV2<Types> for RaftClient {
    type SnapshotData = Position;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _option: RPCOption,
    ) -> RpcResult<AppendResult<Types>> {
        if !is_contiguous(&request) {
            return Err(NetworkError::new(&RaftCallError::Purged).into());
        }
        let Self { unsynced, sender, pace, stalls } = self;
        let sent_at = Instant::now();
        let entries = request.entries.len() as u64;
        let round_trip = sender.route.round_trip();
        let limit = stalls.with_round_trip(round_trip.unwrap_or_default()).append_timeout();
        let send = async {
            unsynced.until_sendable(&request).await?;
            sender.append(request).await.map_err(|error| Unreachable::new(&error))
        };
        let result =
            timeout(limit, send).await.map_err(|_| NetworkError::new(&RaftCallError::TimedOut))??;
        if let Some(round_trip) = round_trip {
            stalls.record(sent_at.elapsed().saturating_sub(round_trip));
        }
        if result.is_ok() {
            pace.pause(sender.route.to, entries, sent_at).await;
        }
        Ok(result)
    }

    fn stream_append<S>(
        &mut self,
        requests: S,
        option: RPCOption,
    ) -> BoxFuture<'_, RpcResult<BoxStream<'_, RpcResult<AppendResult<Types>>>>>
    where
        S: futures_util::Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
    {
        stream_append_sequential(self, throttle_commits(requests), option)
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _option: RPCOption,
    ) -> RpcResult<VoteResponse<Types>> {
        let response = timeout(VOTE_TIMEOUT, self.sender.route.call(RaftRequest::Vote(request.into()))).await;
        match response.unwrap_or(Err(RaftCallError::TimedOut)) {
            Ok(RaftResponse::Vote(response)) => Ok(response.into()),
            Ok(_) => Err(NetworkError::new(&RaftCallError::Mismatched).into()),
            Err(error) => Err(Unreachable::new(&error).into()),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let request =
            RaftRequest::InstallSnapshot { vote, meta: snapshot.meta.into(), position: snapshot.snapshot };
        let response = tokio::select! {
            response = self.sender.route.call(request) => response,
            closed = cancel => return Err(closed.into()),
        };
        match response {
            Ok(RaftResponse::InstallSnapshot(response)) => Ok(SnapshotResponse::new(response.vote)),
            Ok(_) => Err(NetworkError::new(&RaftCallError::Mismatched).into()),
            Err(error) => Err(Unreachable::new(&error).into()),
        }
    }

    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(RETRY_DELAY)))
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
        group.check_sender(caller, vote.leader_id.voted_for, role).await?;
    }
    let response = match payload {
        RaftRequest::Append(request) | RaftRequest::PackedAppend(request) => {
            group.leader_contact.send_replace(Instant::now());
            let result = raft.append_entries(request).await.map_err(|error| stopped(&error))?;
            RaftResponse::Append(AppendResponse::from(result))
        }
        RaftRequest::PreVote => RaftResponse::PreVote(match group.stance().await? {
            VoterStance::Ready(CandidateRank { last, member, .. }) => Candidacy::Ready { last, member },
            VoterStance::Follows | VoterStance::Abstains => Candidacy::HasLeader,
        }),
        RaftRequest::Poll => RaftResponse::Poll(group.stance().await?),
        RaftRequest::Vote(request) => {
            let response = answer_vote(raft, request.into()).await.map_err(|error| stopped(&error))?;
            RaftResponse::Vote(response.into())
        }
        RaftRequest::InstallSnapshot { vote, meta, position } => {
            let meta = meta.into();
            record_pending_snapshot(storage, &meta, &position).await.map_err(|error| stopped(&error))?;
            let snapshot = Snapshot { meta, snapshot: position };
            let installed = raft.install_full_snapshot(vote, snapshot).await;
            let vote = installed.map_err(|error| stopped(&error))?.vote;
            RaftResponse::InstallSnapshot(SentSnapshotResponse { vote })
        }
    };
    Ok(codec::encode(&response))
}
