//! Sends the requests of participants, and those about sharded prefixes.

use record::{agreed::check_text, participation::check_application};
use transport::Stream;
use wire::{
    codec,
    identity::SecretKey,
    limits::{BATCH_BYTES_MAX, BATCH_WRITES_MAX, PREFIX_UPDATE_BYTES_MAX},
    locks::{LockPlace, LockRequest},
    message::{Request, Response},
    participant::{Application, ParticipantProof, ParticipantRequest, Place, WriteBatch, WriteReceipt},
    refusal::{Refusal, RefusalCode},
    shards::{PrefixRequest, PrefixUpdate, ShardStatus},
};

use super::{Client, RESPONSE_TIMEOUT, accepted, history, next_response, unexpected};
use crate::exit::CommandError;

/// Returns a key for one participant.
///
/// # Errors
/// If the system's random source fails.
pub fn new_key() -> Result<SecretKey, CommandError> {
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).map_err(|error| CommandError::Runtime(std::io::Error::other(error)))?;
    Ok(SecretKey::from_seed(&seed))
}

/// Returns whether a request was refused because its participant has ended.
#[must_use]
pub fn has_ended(error: &CommandError) -> bool {
    matches!(error, CommandError::Refused(Refusal { code: RefusalCode::ParticipantEnded, .. }))
}

impl Client {
    /// Joins a prefix or the queue of a lock. The first participant of a prefix shards it.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn join(
        &self,
        proof: ParticipantProof,
        application: Application,
    ) -> Result<Place, CommandError> {
        check_application(&application).map_err(|error| CommandError::Input(error.to_string()))?;
        let request = Request::Participant(ParticipantRequest::Join { proof, application });
        place_in(self.first_response(&mut self.open(request).await?).await?)
    }

    /// Sends a heartbeat, and waits until a majority has confirmed the leader that has heard it.
    ///
    /// # Errors
    /// As [`Client::request`]. See [`has_ended`].
    pub async fn heartbeat(&self, proof: ParticipantProof) -> Result<(), CommandError> {
        done_in(self.request(Request::Participant(ParticipantRequest::Heartbeat(proof))).await?)
    }

    /// Ends a participant.
    ///
    /// # Errors
    /// As [`Client::request`]. See [`has_ended`].
    pub async fn leave(&self, proof: ParticipantProof) -> Result<(), CommandError> {
        done_in(self.request(Request::Participant(ParticipantRequest::Leave(proof))).await?)
    }

    /// Waits until a participant holds its lock.
    ///
    /// # Errors
    /// As [`Client::request`]. See [`has_ended`].
    pub async fn await_lock(&self, proof: ParticipantProof) -> Result<Place, CommandError> {
        let mut stream = self.open(Request::Participant(ParticipantRequest::AwaitLock(proof))).await?;
        place_in(accepted(stream.reader.require().await?)?)
    }

    /// Sends a batch of writes, and waits for its commit.
    ///
    /// # Errors
    /// As [`Client::request`]. If the connection breaks, the same batch may be sent again.
    pub async fn write(&self, batch: &WriteBatch) -> Result<WriteReceipt, CommandError> {
        let bytes = codec::encode(batch);
        check_batch(batch, bytes.len()).map_err(CommandError::Refused)?;
        let request = Request::Participant(ParticipantRequest::Write { length_bytes: bytes.len() as u64 });
        let mut stream = self.send(request, vec![bytes.into()]).await?;
        match accepted(stream.reader.require_within(RESPONSE_TIMEOUT).await?)? {
            Response::Written(receipt) => Ok(receipt),
            other => Err(unexpected(&other)),
        }
    }

    /// Lists the participants of locks, or ends a holder.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn locks(&self, request: LockRequest) -> Result<Vec<LockPlace>, CommandError> {
        self.list(Request::Locks(request), |response| match response {
            Response::Locks(places) => Ok(places),
            other => Err(other),
        })
        .await
    }

    /// Lists the shards of one prefix, or of all.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn shards(&self, prefix: Option<String>) -> Result<Vec<ShardStatus>, CommandError> {
        self.list(Request::Prefix(PrefixRequest::List(prefix)), |response| match response {
            Response::Shards(shards) => Ok(shards),
            other => Err(other),
        })
        .await
    }

    /// Shards a prefix, unless it is sharded.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn shard(&self, prefix: String) -> Result<(), CommandError> {
        let request = Request::Prefix(PrefixRequest::Shard(prefix));
        done_in(self.first_response(&mut self.open(request).await?).await?)
    }

    /// Frees a sharded prefix.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn free(&self, prefix: String) -> Result<(), CommandError> {
        let request = Request::Prefix(PrefixRequest::Free(prefix));
        done_in(self.first_response(&mut self.open(request).await?).await?)
    }

    /// Opens a stream of the updates of a sharded prefix.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn follow_prefix(&self, prefix: String) -> Result<PrefixUpdates, CommandError> {
        self.open(Request::Prefix(PrefixRequest::Follow(prefix))).await.map(PrefixUpdates)
    }

    /// Reads the response to a request that an earlier coordinator leaves unanswered. A leader that resigns does the
    /// same, but then answers no other request either.
    async fn first_response(&self, stream: &mut Stream) -> Result<Response, CommandError> {
        if let Some(response) = next_response(stream).await? {
            return accepted(response);
        }
        let mut other = self.open(Request::Prefix(PrefixRequest::List(None))).await?;
        if next_response(&mut other).await?.is_none() && self.workers().await.is_ok() {
            return Err(history::unknown_request());
        }
        Err(CommandError::Broken("it has stopped leading".to_owned()))
    }
}

/// Checks the size of a batch, and the text of its writes.
///
/// # Errors
/// The refusal for the first fault.
pub fn check_batch(batch: &WriteBatch, encoded_bytes: usize) -> Result<(), Refusal> {
    if batch.writes.len() > BATCH_WRITES_MAX || encoded_bytes > BATCH_BYTES_MAX {
        let reason = format!("a batch has at most {BATCH_WRITES_MAX} writes and {BATCH_BYTES_MAX} bytes");
        return Err(Refusal { code: RefusalCode::OverLimit, reason });
    }
    batch.writes.iter().enumerate().try_for_each(|(index, write)| {
        check_text(&write.key, write.value.as_deref().unwrap_or_default()).map_err(|error| Refusal {
            code: RefusalCode::Invalid,
            reason: format!("write {index}: {error}"),
        })
    })
}

fn place_in(response: Response) -> Result<Place, CommandError> {
    match response {
        Response::Place(place) => Ok(place),
        other => Err(unexpected(&other)),
    }
}

fn done_in(response: Response) -> Result<(), CommandError> {
    match response {
        Response::Done => Ok(()),
        other => Err(unexpected(&other)),
    }
}

/// A stream of the updates of a sharded prefix, of which the first is whole.
pub struct PrefixUpdates(Stream);

impl PrefixUpdates {
    /// Waits for the next update.
    ///
    /// # Errors
    /// If the connection breaks, or the prefix is not sharded. The stream also breaks when the prefix is freed.
    pub async fn next(&mut self) -> Result<PrefixUpdate, CommandError> {
        let length_bytes = match accepted(self.0.reader.require().await?)? {
            Response::Update { length_bytes } => length_bytes,
            other => return Err(unexpected(&other)),
        };
        let limit_bytes = PREFIX_UPDATE_BYTES_MAX;
        let bytes = self.0.reader.exact_bytes(length_bytes, limit_bytes as u64, RESPONSE_TIMEOUT).await?;
        codec::decode("update", &bytes, limit_bytes).map_err(|error| CommandError::Broken(error.to_string()))
    }
}
