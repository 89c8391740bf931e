//! What Raft says to the other members, and what they answer.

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

/// The longest message: some changes, or a single long one.
const MESSAGE_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// Changes of so many bytes together arrive within a moment.
const SHORT_BYTES: usize = 64 * 1024;
/// How long a member may pause within one.
const STALL: Duration = Duration::from_secs(30);
/// How soon a member that was not reached is tried again.
const PAUSE: Duration = Duration::from_millis(50);

/// What is said to a member.
#[derive(Serialize, Deserialize)]
struct Said<S> {
    /// The member that is meant: at its address there may be another one by now.
    to: u64,
    what: S,
}

#[derive(Serialize, Deserialize)]
enum Question {
    Append(AppendEntriesRequest<Types>),
    Vote(VoteRequest<u64>),
    /// That member has missed changes that nobody has kept.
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

/// A member's answer to a pre-vote. Of the members that hear no leader, the greatest starts the election.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Candidacy {
    /// The term and index of its last entry, and its number.
    Ready { last: Option<(u64, u64)>, member: u64 },
    /// Greater than every `Ready`, so it prevents an early election.
    HearsLeader,
}

/// Why there is no answer.
#[derive(Debug, thiserror::Error)]
enum Unanswered {
    #[error(transparent)]
    Stream(#[from] StreamError),
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error("it says: {0}")]
    Refused(String),
    #[error("its answer is none to this question")]
    Other,
    #[error("what it lacks was forgotten meanwhile")]
    Forgotten,
}

/// Finds the way to the other members.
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

/// The way to one member.
pub(crate) struct Line {
    heard: Heard<Types>,
    sending: Sending,
}

/// What is sent to it.
struct Sending {
    way: Way,
    /// Long changes on their way.
    under_way: Option<LongAppend>,
}

#[derive(Clone)]
struct Way {
    links: Links,
    to: u64,
    address: Address,
}

/// Changes that may need longer than Raft waits for an answer. They travel on while it asks again.
struct LongAppend {
    /// The election, and the changes before the first one and with the last.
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

    /// Sends long changes, or waits for those that are under way. Meanwhile the member hears that somebody leads.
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
        answer.unwrap_or_else(|_| Err(Unanswered::Refused("it was broken off".to_owned())))
    }
}

impl Way {
    /// Asks as soon as there is a connection; whoever asks gives up in time.
    async fn ask(&self, what: Question) -> Result<Answer, Unanswered> {
        let mut connection = self.links.to(self.to, &self.address.0);
        let connection = connection.wait_for(Option::is_some).await;
        let connection: Option<Connection> = connection.ok().and_then(|connection| connection.clone());
        let connection = connection.ok_or_else(|| Unanswered::Refused("it is gone".to_owned()))?;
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

/// Asks a member for its candidacy; none if it cannot be reached.
pub(crate) async fn pre_vote(links: Links, member: Member) -> Option<Candidacy> {
    match (Way { links, to: member.number, address: Address(member.address) }).ask(Question::PreVote).await {
        Ok(Answer::PreVote(candidacy)) => Some(candidacy),
        Err(Unanswered::Stream(_) | Unanswered::Frame(_)) => None,
        // An older version refuses the question.
        _ => Some(Candidacy::HearsLeader),
    }
}

/// Whether the first entry follows the one that is named before it. Raft may forget entries that are about to be sent to a member that
/// did not answer for a while. Without the first ones nothing may be sent: after an error Raft begins again with what it has.
#[must_use]
pub fn is_whole<C: RaftTypeConfig>(request: &AppendEntriesRequest<C>) -> bool {
    let next = request.prev_log_id.as_ref().map_or(0, |before| before.index + 1);
    request.entries.first().is_none_or(|first| first.get_log_id().index == next)
}

/// Whether changes are longer than what surely travels between two heartbeats.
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

/// Answers another member.
pub(crate) async fn answer(group: &Group, said: &[u8]) -> Result<Vec<u8>, GroupError> {
    let (raft, storage, own) = (&group.raft, &group.storage, group.member);
    let stopped = |error: &dyn std::fmt::Display| GroupError::Stopped(error.to_string());
    let Said { to, what } = codec::decode("message", said, said.len()).map_err(|error| stopped(&error))?;
    if to != own {
        let reason = format!("it was for member {to}, and here is {own}");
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

/// Reads what another member said, which follows its request.
///
/// # Errors
/// When it does not come, or is too long.
pub async fn read(reader: &mut transport::FrameReader, length_bytes: u64) -> Result<Vec<u8>, FrameError> {
    reader.exact_bytes(length_bytes, MESSAGE_BYTES_MAX, STALL).await
}
