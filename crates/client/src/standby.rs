//! A coordinator's ledger as it grows, and what belongs to it, for a standing backup.

use bytes::Bytes;
use record::stretch::{STRETCH_BYTES_MAX, Stretch};
use tracing::warn;
use transport::{
    Opening, Stream,
    blob::{BlobError, PartialBlob},
};
use wire::{
    codec,
    digest::Digest,
    merkle::TreeRoot,
    message::{BlobName, BlobReply, BlobRequest, Request, Response},
    names::JobId,
};

use super::{ANSWER_TIMEOUT, Client, OLDER, accepted, unexpected};
use crate::exit::CommandError;

/// What comes, stretch by stretch.
pub struct LedgerStream {
    stream: Stream,
    is_answered: bool,
}

impl Client {
    /// Starts to follow the coordinator's ledger from where a copy ends, which awaits these outcomes.
    ///
    /// # Errors
    /// As [`Client::ask`].
    pub async fn follow_ledger(
        &self,
        copy: TreeRoot,
        awaited: &[(JobId, Digest)],
    ) -> Result<LedgerStream, CommandError> {
        let names = Bytes::from(codec::encode(&awaited));
        let request = Request::FollowLedger { copy, awaited_bytes: names.len() as u64 };
        let stream = self.send(request, vec![names]).await?;
        Ok(LedgerStream { stream, is_answered: false })
    }

    /// Fetches what is missing of a blob; none where the coordinator does not have it, or not as it was.
    ///
    /// # Errors
    /// When the connection breaks: what has come is kept for the next one.
    pub async fn blob(&self, blob: &mut PartialBlob) -> Result<Option<Bytes>, CommandError> {
        match blob.resume(&self.connection()).await {
            Ok(bytes) => Ok(Some(bytes.into())),
            Err(BlobError::Absent { .. }) => Ok(None),
            Err(error @ BlobError::WrongBytes { .. }) => {
                warn!(%error, "the coordinator has something that is damaged");
                Ok(None)
            }
            Err(error) => Err(CommandError::Broken(error.to_string())),
        }
    }

    /// Whether the coordinator has a blob.
    ///
    /// # Errors
    /// When the connection breaks.
    pub async fn has_blob(&self, name: BlobName) -> Result<bool, CommandError> {
        // Behind its end there is nothing to be sent.
        let request = BlobRequest { blob: name, offset: u64::MAX };
        let mut stream = self.connection().open_stream(&Opening::Blob(request)).await?;
        let reply = stream.reader.require_within(ANSWER_TIMEOUT).await?;
        Ok(matches!(reply, BlobReply::Found { .. }))
    }
}

impl LedgerStream {
    /// The next stretch, however long it takes until there is one. The first comes at once.
    ///
    /// # Errors
    /// When the connection breaks, or the coordinator's ledger does not continue the copy.
    pub async fn next(&mut self) -> Result<Stretch, CommandError> {
        let Self { stream, is_answered } = self;
        let response = match stream.reader.next().await? {
            Some(response) => response,
            None if *is_answered => return Err(CommandError::Broken("it says no more".to_owned())),
            None => return Err(CommandError::Refused(OLDER.to_owned())),
        };
        *is_answered = true;
        match accepted(response)? {
            Response::Stretch { length_bytes } => {
                let bytes =
                    stream.reader.exact_bytes(length_bytes, STRETCH_BYTES_MAX, ANSWER_TIMEOUT).await?;
                let stretch = codec::decode("stretch of a ledger", &bytes, bytes.len());
                stretch.map_err(|error| CommandError::Broken(error.to_string()))
            }
            other => Err(unexpected(&other)),
        }
    }
}
