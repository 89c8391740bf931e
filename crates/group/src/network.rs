//! Sends Raft's requests to peers, and serves the requests that peers send.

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
use tokio::{task::JoinHandle, time::Instant};
use transport::{Connection, FrameError, Opening, StreamError};
use wire::{
    codec,
    group::{GroupRequest, GroupResponse},
};

use crate::{
    Address, Group, GroupError, Heard, Member, Position, Types, Unsynced, links::Links, machine::note_due,
};

/// The size limit of a message, which holds several proposals or a single large one.
const MESSAGE_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// An append of up to this size is expected to arrive within one heartbeat.
const SHORT_BYTES: usize = 64 * 1024;
/// How long the transfer of a message may stall.
const STALL: Duration = Duration::from_secs(30);
/// The delay before retrying an unreachable member.
const PAUSE: Duration = Duration::from_millis(50);

/// A request and its addressee.
#[derive(Serialize, Deserialize)]
struct Said<S> {
    /// The number of the addressed member. A different member may have taken over the address.
    to: u64,
    what: S,
}

#[derive(Serialize, Deserialize)]
enum Question {
    Append(AppendEntriesRequest<Types>),
    Vote(VoteRequest<u64>),
    /// Installs a snapshot on a member that lacks purged entries.
    CatchUp {
        vote: Vote<u64>,
        meta: SnapshotMeta<u64, Address>,
        position: Position,
    },
    PreVote,
}

#[derive(Serialize, Deserialize)]
enum Answer {
    Append(AppendEntriesResponse<u64>),
    Vote(VoteResponse<u64>),
    CatchUp(SnapshotResponse<u64>),
    PreVote(Candidacy),
}

/// A member's response to a pre-vote. Among the members that have lost the leader, the one with the greatest
/// value starts the election.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Candidacy {
    /// The term and index of the member's last entry, and its member number.
    Ready { last: Option<(u64, u64)>, member: u64 },
    /// Greater than every `Ready`, so it prevents an early election.
    HearsLeader,
}

#[derive(Debug, thiserror::Error)]
enum Unanswered {
    #[error(transparent)]
    Stream(#[from] StreamError),
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error("the request failed: {0}")]
    Refused(String),
    #[error("the response does not match the request")]
    Other,
    #[error("the entries that the member lacks were purged")]
    Forgotten,
}

/// Creates the Raft clients for peers.
pub(crate) struct Network {
    links: Links,
    unsynced: Unsynced,
}

impl Network {
    pub(crate) fn new(links: Links, unsynced: Unsynced) -> Self {
        Self { links, unsynced }
    }
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Line;

    async fn new_client(&mut self, to: u64, address: &Address) -> Line {
        let way = Way { links: self.links.clone(), to, address: address.clone() };
        Line { heard: Heard::of(self.unsynced.clone()), sending: Sending { way, under_way: None } }
    }
}

/// The Raft client for one peer.
pub(crate) struct Line {
    heard: Heard<Types>,
    sending: Sending,
}

/// Sends appends to one peer.
struct Sending {
    way: Way,
    /// The large append in flight, if any.
    under_way: Option<LongAppend>,
}

#[derive(Clone)]
struct Way {
    links: Links,
    to: u64,
    address: Address,
}

/// An append that may outlast Raft's RPC timeout. The transfer continues while Raft retries the request.
struct LongAppend {
    /// Identifies the request by its vote, its previous log id and its last log id.
    what: (Vote<u64>, [Option<LogId<u64>>; 2]),
    answer: JoinHandle<Result<Answer, Unanswered>>,
}

impl Drop for LongAppend {
    fn drop(&mut self) {
        self.answer.abort();
    }
}

impl Sending {
    async fn append(
        &mut self,
        request: AppendEntriesRequest<Types>,
    ) -> Result<AppendEntriesResponse<u64>, Failed> {
        let answer = if is_long(&request) {
            self.append_long(request).await
        } else {
            self.way.ask(Question::Append(request)).await
        };
        match answer {
            Ok(Answer::Append(answer)) => Ok(answer),
            Ok(_) => Err(NetworkError::new(&Unanswered::Other).into()),
            Err(error) => Err(Unreachable::new(&error).into()),
        }
    }

    /// Starts a large append, or waits for the same one if it is already in flight. Sends a heartbeat
    /// alongside it, so that the follower does not start an election.
    async fn append_long(&mut self, request: AppendEntriesRequest<Types>) -> Result<Answer, Unanswered> {
        let last = request.entries.last().map(|entry| entry.log_id);
        let what = (request.vote, [request.prev_log_id, last]);
        let heartbeat = AppendEntriesRequest { entries: Vec::new(), ..request.clone() };
        if self.under_way.as_ref().is_none_or(|under_way| under_way.what != what) {
            let way = self.way.clone();
            let answer = tokio::spawn(async move { way.ask(Question::Append(request)).await });
            self.under_way = Some(LongAppend { what, answer });
        }
        let Some(under_way) = &mut self.under_way else { return Err(Unanswered::Other) };
        let answer = tokio::select! {
            answer = &mut under_way.answer => answer,
            heard = self.way.ask(Question::Append(heartbeat)) => match heard {
                Ok(Answer::Append(AppendEntriesResponse::Success)) => (&mut under_way.answer).await,
                other => return other,
            },
        };
        self.under_way = None;
        answer.unwrap_or_else(|_| Err(Unanswered::Refused("the append was aborted".to_owned())))
    }
}

impl Way {
    /// Waits for a connection and sends the request. The caller must apply a timeout.
    async fn ask(&self, what: Question) -> Result<Answer, Unanswered> {
        let mut connection = self.links.to(self.to, &self.address.0);
        let connection = connection.wait_for(Option::is_some).await;
        let connection: Option<Connection> = connection.ok().and_then(|connection| connection.clone());
        let connection = connection.ok_or_else(|| Unanswered::Refused("the connection was dropped".to_owned()))?;
        let said = codec::encode(&Said { to: self.to, what });
        let opening = Opening::Group(GroupRequest::Log { length_bytes: said.len() as u64 });
        let mut stream = connection.ask(&opening, vec![Bytes::from(said)]).await?;
        match stream.reader.require::<GroupResponse>().await? {
            GroupResponse::Log(answer) => {
                let answer = codec::decode("answer", &answer, answer.len());
                Ok(answer.map_err(FrameError::from)?)
            }
            GroupResponse::Refused(reason) => Err(Unanswered::Refused(reason)),
            _ => Err(Unanswered::Other),
        }
    }
}

/// Requests a member's candidacy. Returns `None` if the member is unreachable.
pub(crate) async fn pre_vote(links: Links, member: Member) -> Option<Candidacy> {
    match (Way { links, to: member.number, address: Address(member.address) }).ask(Question::PreVote).await {
        Ok(Answer::PreVote(candidacy)) => Some(candidacy),
        Err(Unanswered::Stream(_) | Unanswered::Frame(_)) => None,
        // An older version refuses the request.
        _ => Some(Candidacy::HearsLeader),
    }
}

/// Returns whether the first entry directly follows `prev_log_id`. Raft may purge entries that it is about to
/// send to a member that was unresponsive. A request with such a gap must not be sent. Failing it makes Raft
/// restart from the entries that remain.
#[must_use]
pub fn is_whole<C: RaftTypeConfig>(request: &AppendEntriesRequest<C>) -> bool {
    let next = request.prev_log_id.as_ref().map_or(0, |before| before.index + 1);
    request.entries.first().is_none_or(|first| first.get_log_id().index == next)
}

/// Returns whether an append may take longer than one heartbeat to transfer.
fn is_long(request: &AppendEntriesRequest<Types>) -> bool {
    let length = |entry: &Entry<Types>| match &entry.payload {
        EntryPayload::Normal(change) => change.0.len(),
        _ => 0,
    };
    request.entries.iter().map(length).sum::<usize>() > SHORT_BYTES
}

type Failed = RPCError<u64, Address, RaftError<u64>>;

impl RaftNetwork<Types> for Line {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _option: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, Failed> {
        if !is_whole(&request) {
            return Err(NetworkError::new(&Unanswered::Forgotten).into());
        }
        let Self { heard, sending } = self;
        heard.hear(request, async |request| sending.append(request).await).await
    }

    async fn vote(
        &mut self,
        request: VoteRequest<u64>,
        _option: RPCOption,
    ) -> Result<VoteResponse<u64>, Failed> {
        match self.sending.way.ask(Question::Vote(request)).await {
            Ok(Answer::Vote(answer)) => Ok(answer),
            Ok(_) => Err(NetworkError::new(&Unanswered::Other).into()),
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
        let catch_up = Question::CatchUp { vote, meta: snapshot.meta, position: *snapshot.snapshot };
        let answer = tokio::select! {
            answer = self.sending.way.ask(catch_up) => answer,
            closed = cancel => return Err(closed.into()),
        };
        match answer {
            Ok(Answer::CatchUp(answer)) => Ok(answer),
            Ok(_) => Err(NetworkError::new(&Unanswered::Other).into()),
            Err(error) => Err(Unreachable::new(&error).into()),
        }
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(PAUSE))
    }
}

/// Handles an encoded request from a peer and returns the encoded response.
pub(crate) async fn answer(group: &Group, said: &[u8]) -> Result<Vec<u8>, GroupError> {
    let (raft, storage, own) = (&group.raft, &group.storage, group.member);
    let stopped = |error: &dyn std::fmt::Display| GroupError::Stopped(error.to_string());
    let Said { to, what } = codec::decode("message", said, said.len()).map_err(|error| stopped(&error))?;
    if to != own {
        let reason = format!("the message is for member {to}, but this is member {own}");
        return Err(GroupError::Stopped(reason));
    }
    let answer = match what {
        Question::Append(request) => {
            group.leader_heard.send_replace(Instant::now());
            Answer::Append(raft.append_entries(request).await.map_err(|error| stopped(&error))?)
        }
        Question::PreVote => Answer::PreVote(group.candidacy()),
        Question::Vote(request) => Answer::Vote(raft.vote(request).await.map_err(|error| stopped(&error))?),
        Question::CatchUp { vote, meta, position } => {
            note_due(storage, &meta, &position).await.map_err(|error| stopped(&error))?;
            let snapshot = Snapshot { meta, snapshot: Box::new(position) };
            let installed = raft.install_full_snapshot(vote, snapshot).await;
            Answer::CatchUp(installed.map_err(|error| stopped(&error))?)
        }
    };
    Ok(codec::encode(&answer))
}

/// Reads the encoded Raft message that follows a peer's request header.
///
/// # Errors
/// Fails if the message stalls or exceeds the size limit.
pub async fn read(reader: &mut transport::FrameReader, length_bytes: u64) -> Result<Vec<u8>, FrameError> {
    reader.exact_bytes(length_bytes, MESSAGE_BYTES_MAX, STALL).await
}
