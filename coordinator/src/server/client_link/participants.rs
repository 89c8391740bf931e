//! Serves the requests of participants, and those about sharded prefixes. Signatures are checked here, outside the core.

use std::{
    pin::pin,
    sync::atomic::{AtomicU32, Ordering},
    time::Duration,
};

use record::participation::ParticipationError;
use tokio::{
    sync::{Semaphore, oneshot},
    time::sleep,
};
use transport::{Connection, Stream};
use wire::{
    codec,
    identity::NodeId,
    limits::{BATCH_BYTES_MAX, LONG_STREAMS_MAX},
    locks::LockRequest,
    message::Response,
    participant::{ParticipantProof, ParticipantRequest, WriteBatch},
    refusal::{Refusal, RefusalCode},
    shards::{PrefixRequest, PrefixUpdate},
};

use super::{
    ClientRequestError, CoreRequest, REQUESTS_MAX, ServerContext, call_core, check_same_term,
    confirm_current, finish, receive_file, send_list,
};
use crate::server::{
    core::{FollowedPrefix, ParticipationRequest, Requester},
    refusal::RequestRefusal,
};

/// The number of whole states that one connection receives at once. Each may be as large as all agreed values.
const WHOLE_UPDATES_MAX: usize = 2;
/// Each update costs every participant of the prefix a message, however few values it has.
const UPDATE_PAUSE: Duration = Duration::from_millis(10);

type Reply<T> = oneshot::Sender<Result<T, RequestRefusal>>;

/// Counts the streams of one connection that stay open, so that they take none of its places for requests.
pub(super) struct LongStreams {
    connection: Connection,
    count: AtomicU32,
    whole_updates: Semaphore,
}

/// Keeps a stream in the count until it is dropped.
struct LongStream<'s>(&'s LongStreams);

impl LongStreams {
    pub(super) fn new(connection: Connection) -> Self {
        Self { connection, count: AtomicU32::new(0), whole_updates: Semaphore::new(WHOLE_UPDATES_MAX) }
    }

    fn add(&self) -> Result<LongStream<'_>, RequestRefusal> {
        let count = self.count.fetch_add(1, Ordering::Relaxed) + 1;
        let counted = LongStream(self);
        if count > LONG_STREAMS_MAX {
            return Err(RequestRefusal::TooManyLongStreams);
        }
        self.allow(count);
        Ok(counted)
    }

    /// quinn tells the client of a higher limit only once it has grown by an eighth, so each stream counts twice.
    fn allow(&self, count: u32) {
        self.connection.allow_streams(REQUESTS_MAX + 2 * count);
    }
}

impl Drop for LongStream<'_> {
    fn drop(&mut self) {
        self.0.allow(self.0.count.fetch_sub(1, Ordering::Relaxed) - 1);
    }
}

pub(super) async fn serve_participant(
    stream: &mut Stream,
    request: ParticipantRequest,
    client: NodeId,
    long_streams: &LongStreams,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    let response = match request {
        ParticipantRequest::Join { proof, application } => {
            let participant = verified(proof)?;
            shared.followers.await_first_answers().await;
            let join = |reply| ParticipationRequest::Join { participant, application, client, reply };
            Response::Place(call_and_confirm(shared, join).await?)
        }
        ParticipantRequest::Heartbeat(proof) => {
            let participant = verified(proof)?;
            call_and_confirm(shared, |reply| ParticipationRequest::Heartbeat { participant, reply }).await?;
            Response::Done
        }
        ParticipantRequest::Leave(proof) => {
            let participant = verified(proof)?;
            call_and_confirm_refusal(shared, |reply| ParticipationRequest::Leave { participant, reply })
                .await?;
            Response::Done
        }
        ParticipantRequest::AwaitLock(proof) => {
            let participant = verified(proof)?;
            let _counted = long_streams.add()?;
            tokio::select! {
                place = call_and_confirm_refusal(shared, |reply| ParticipationRequest::AwaitLock { participant, reply }) => {
                    Response::Place(place?)
                }
                () = stream.writer.stopped() => return Err(ClientRequestError::Gone),
            }
        }
        ParticipantRequest::Write { length_bytes } => {
            let batch = receive_batch(stream, length_bytes).await?;
            let signed = batch.signed_writes();
            if !signed.is_authentic() {
                return Err(RequestRefusal::from(ParticipationError::Signature(batch.participant)).into());
            }
            shared.room.pace(length_bytes).await;
            let write = |reply| ParticipationRequest::Write { signed, writes: batch.writes, reply };
            Response::Written(call_and_confirm_refusal(shared, write).await?)
        }
    };
    finish(stream, &response).await
}

fn verified(proof: ParticipantProof) -> Result<NodeId, RequestRefusal> {
    proof.verified_key().ok_or(RequestRefusal::NoParticipantProof)
}

async fn receive_batch(stream: &mut Stream, length_bytes: u64) -> Result<WriteBatch, ClientRequestError> {
    let bytes = receive_file(stream, "batch of writes", length_bytes, BATCH_BYTES_MAX as u64).await?;
    let batch = codec::decode("batch of writes", &bytes, BATCH_BYTES_MAX)
        .map_err(|error| Refusal { code: RefusalCode::Invalid, reason: error.to_string() })
        .and_then(|batch| client::participants::check_batch(&batch, bytes.len()).map(|()| batch));
    Ok(batch.map_err(RequestRefusal::Batch)?)
}

pub(super) async fn serve_locks(
    stream: &mut Stream,
    request: LockRequest,
    by: Requester,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    let places = match request {
        LockRequest::List(lock) => {
            call_and_confirm(shared, |reply| ParticipationRequest::Locks { lock, reply }).await?
        }
        LockRequest::End(_) if !by.is_owner => return Err(RequestRefusal::NotOperator.into()),
        LockRequest::End(order) => {
            let end = |reply| ParticipationRequest::EndHolder { order, by: by.key, reply };
            vec![call_and_confirm_refusal(shared, end).await?]
        }
    };
    send_list(stream, places, Response::Locks).await
}

pub(super) async fn serve_prefix(
    stream: &mut Stream,
    request: PrefixRequest,
    by: Requester,
    long_streams: &LongStreams,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    match request {
        PrefixRequest::List(prefix) => {
            let shards =
                call_and_confirm(shared, |reply| ParticipationRequest::Shards { prefix, reply }).await?;
            return send_list(stream, shards, Response::Shards).await;
        }
        PrefixRequest::Follow(prefix) => return follow(stream, prefix, long_streams, shared).await,
        PrefixRequest::Shard(prefix) => {
            call_and_confirm(shared, |reply| ParticipationRequest::Shard { prefix, by, reply }).await?;
        }
        PrefixRequest::Free(prefix) => {
            call_and_confirm_refusal(shared, |reply| ParticipationRequest::Free { prefix, by, reply })
                .await?;
        }
    }
    finish(stream, &Response::Done).await
}

async fn follow(
    stream: &mut Stream,
    prefix: String,
    long_streams: &LongStreams,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    let _counted = long_streams.add()?;
    let mut feed = {
        let _turn = long_streams.whole_updates.acquire().await;
        let FollowedPrefix { whole, feed } =
            call_and_confirm(shared, |reply| ParticipationRequest::Follow { prefix, reply }).await?;
        send_update(stream, &whole).await?;
        feed
    };
    let mut left = pin!(stream.writer.stopped());
    loop {
        tokio::select! {
            update = feed.next() => match update {
                Some(update) => send_update(stream, &update).await?,
                None => return Ok(stream.writer.finish().await?),
            },
            () = &mut left => return Err(ClientRequestError::Gone),
        }
        // Meanwhile a busy prefix collects its writes. A backlog is sent without a pause.
        if feed.is_empty() {
            sleep(UPDATE_PAUSE).await;
        }
    }
}

async fn send_update(stream: &mut Stream, update: &PrefixUpdate) -> Result<(), ClientRequestError> {
    let bytes = codec::encode(update);
    stream.writer.feed(&Response::Update { length_bytes: bytes.len() as u64 }).await?;
    stream.writer.feed_owned(bytes.into()).await?;
    Ok(stream.writer.flush().await?)
}

async fn call<T>(
    shared: &ServerContext,
    request: impl FnOnce(Reply<T>) -> ParticipationRequest,
) -> Result<Result<T, RequestRefusal>, ClientRequestError> {
    call_core(shared, |reply| CoreRequest::Participation(Box::new(request(reply)))).await
}

/// Returns the core's answer once a majority has confirmed that this leader still led after it. So any later leader
/// begins after the client has sent its request.
async fn call_and_confirm<T>(
    shared: &ServerContext,
    request: impl FnOnce(Reply<T>) -> ParticipationRequest,
) -> Result<T, ClientRequestError> {
    let answer = call(shared, request).await?;
    confirm_current(shared).await?;
    check_same_term(shared)?;
    Ok(answer?)
}

/// For a request whose success reports only committed entries, which stay true under any leader. A deposed leader may
/// refuse for lack of newer entries, so a refusal needs a confirmation.
async fn call_and_confirm_refusal<T>(
    shared: &ServerContext,
    request: impl FnOnce(Reply<T>) -> ParticipationRequest,
) -> Result<T, ClientRequestError> {
    let answer = call(shared, request).await?;
    if answer.is_err() {
        confirm_current(shared).await?;
        check_same_term(shared)?;
    }
    Ok(answer?)
}
