//! Sends the accepted outcomes of a result in task order. Short outcomes are batched into frames. Long
//! outcomes are sent as digests, and the client fetches them as blobs. A run of tasks without an outcome is
//! sent as a count.

use std::io;

use bytes::Bytes;
use ledger::certificate::Verdicts;
use record::report::ReportContext;
use tracing::warn;
use transport::blob::{Blob, BlobSource};
use wire::{
    digest::Digest,
    ids::JobId,
    limits::{INLINE_OUTCOME_BYTES_MAX, ROW_OUTCOME_BYTES_MAX},
    message::{BlobName, NO_OUTCOME, OUTCOME_BY_NAME},
};

use super::{ClientRequestError, SEND_BUFFER_BYTES, Stream};
use crate::server::ServerContext;

pub(super) async fn send(
    stream: &mut Stream,
    context: &ReportContext,
    tasks: u64,
    verdicts: &Verdicts,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    let mut encoder = OutcomeEncoder { stream, shared, job: context.job, buffer: Vec::new(), absent: 0 };
    let mut next = 0;
    // Another job may still hold the outcomes of a removed value.
    for (index, digest) in verdicts.accepted.range(..tasks).filter(|_| context.removed.is_none()) {
        encoder.absent += index - next;
        encoder.send(*digest).await?;
        next = index + 1;
    }
    encoder.absent += tasks - next;
    encoder.encode_absent_run();
    Ok(encoder.stream.writer.feed_bytes(&encoder.buffer).await?)
}

struct OutcomeEncoder<'s> {
    stream: &'s mut Stream,
    shared: &'s ServerContext,
    job: JobId,
    buffer: Vec<u8>,
    /// The length of the current run of tasks without an outcome.
    absent: u64,
}

impl OutcomeEncoder<'_> {
    fn encode_absent_run(&mut self) {
        if self.absent > 0 {
            self.buffer.extend_from_slice(&NO_OUTCOME.to_be_bytes());
            self.buffer.extend_from_slice(&self.absent.to_be_bytes());
            self.absent = 0;
        }
    }

    async fn send(&mut self, digest: Digest) -> Result<(), ClientRequestError> {
        let blob = self.shared.outcomes.open_blob_of(self.job, &digest).await.unwrap_or_else(|error| {
            warn!(%error, "an accepted outcome cannot be read");
            None
        });
        let bytes = match blob {
            None => {
                self.absent += 1;
                return Ok(());
            }
            Some(Blob::Memory(bytes)) if bytes.len() <= ROW_OUTCOME_BYTES_MAX => bytes,
            Some(Blob::Memory(_) | Blob::Pieces(_) | Blob::File { .. }) => {
                self.encode_absent_run();
                self.buffer.extend_from_slice(&OUTCOME_BY_NAME.to_be_bytes());
                self.buffer.extend_from_slice(&digest.0);
                return Ok(());
            }
        };
        self.encode_absent_run();
        self.buffer.extend_from_slice(&(bytes.len() as u64).to_be_bytes());
        if bytes.len() > INLINE_OUTCOME_BYTES_MAX {
            self.flush().await?;
            self.stream.writer.send_bytes(bytes).await?;
        } else {
            self.buffer.extend_from_slice(&bytes);
            if self.buffer.len() >= SEND_BUFFER_BYTES {
                self.flush().await?;
            }
        }
        Ok(())
    }

    async fn flush(&mut self) -> Result<(), ClientRequestError> {
        Ok(self.stream.writer.send_bytes(Bytes::from(std::mem::take(&mut self.buffer))).await?)
    }
}

/// The blobs that a client may fetch: outcomes, attached files and the ledger's head.
pub(super) struct ClientBlobs(pub(super) ServerContext);

impl BlobSource for ClientBlobs {
    async fn open(&self, name: BlobName) -> io::Result<Option<Blob>> {
        match name {
            BlobName::Outcome(digest) => self.0.outcomes.open_blob(&digest).await,
            BlobName::AttachedFile(digest) => self.0.file(digest).await,
            BlobName::Head => Ok(Some(self.0.head())),
            _ => Ok(None),
        }
    }
}
