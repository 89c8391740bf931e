//! Streams a coordinator's ledger, to keep a standby's copy up to date.

use bytes::Bytes;
use record::segment::{LedgerSegment, SEGMENT_BYTES_MAX};
use transport::Stream;
use wire::{
    codec,
    digest::Digest,
    ids::JobId,
    merkle::TreeRoot,
    message::{Request, Response},
};

use super::{Client, RESPONSE_TIMEOUT, accepted, history, unexpected};
use crate::exit::CommandError;

/// A stream of ledger segments.
pub struct LedgerStream {
    stream: Stream,
    is_answered: bool,
}

impl Client {
    /// Subscribes to the coordinator's ledger from the end of a local `copy`. `awaited` lists the outcomes
    /// that the copy still lacks.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn follow_ledger(
        &self,
        copy: TreeRoot,
        awaited: &[(JobId, Digest)],
    ) -> Result<LedgerStream, CommandError> {
        let names = Bytes::from(codec::encode(&awaited));
        let request = Request::FollowLedger {
            copy,
            awaited_bytes: names.len() as u64,
            reads_units: true,
            reads_participants: true,
            entry_level: wire::limits::ENTRY_LEVEL,
        };
        let stream = self.send(request, vec![names]).await?;
        Ok(LedgerStream { stream, is_answered: false })
    }
}

impl LedgerStream {
    /// Waits for the next segment, without a timeout. The first segment is sent immediately.
    ///
    /// # Errors
    /// If the connection breaks, or the coordinator's ledger does not extend the copy.
    pub async fn next(&mut self) -> Result<LedgerSegment, CommandError> {
        let Self { stream, is_answered } = self;
        let response = match stream.reader.next().await? {
            Some(response) => response,
            None if *is_answered => return Err(CommandError::Broken("the stream ended".to_owned())),
            None => return Err(history::unknown_request()),
        };
        *is_answered = true;
        match accepted(response)? {
            Response::Stretch { length_bytes } => {
                let bytes =
                    stream.reader.exact_bytes(length_bytes, SEGMENT_BYTES_MAX, RESPONSE_TIMEOUT).await?;
                let segment = codec::decode("ledger segment", &bytes, bytes.len());
                segment.map_err(|error| CommandError::Broken(error.to_string()))
            }
            other => Err(unexpected(&other)),
        }
    }
}
