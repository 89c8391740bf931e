//! Receives a job's certificate from the coordinator in chunks.

use std::io::{Read, Seek};

use record::certificate::SIGNATURE_BYTES;
use tempfile::SpooledTempFile;
use transport::Stream;
use wire::message::Response;

use super::{CHUNK_BYTES_MAX, RESPONSE_TIMEOUT, accepted, unexpected};
use crate::exit::CommandError;

/// Entries that arrive early are buffered in memory up to this size, and in an anonymous temporary file
/// beyond it.
pub(super) const SPOOLED_BYTES: usize = 1024 * 1024;

/// A certificate that is being received.
pub struct CertificateStream {
    left_bytes: u64,
    /// `None` if the remaining bytes are already in `arrived`.
    stream: Option<Stream>,
    arrived: Vec<u8>,
    /// The entries that arrived before the rest of the certificate.
    entries: SpooledTempFile,
}

impl CertificateStream {
    pub(super) fn arrived(entries: SpooledTempFile, rest: Vec<u8>) -> Self {
        Self { left_bytes: rest.len() as u64, stream: None, arrived: rest, entries }
    }

    pub(super) async fn begin(mut stream: Stream) -> Result<Self, CommandError> {
        match accepted(stream.reader.require_within(crate::PREPARATION_TIMEOUT).await?)? {
            Response::Certificate { length_bytes: left_bytes } => Ok(Self {
                left_bytes,
                stream: Some(stream),
                arrived: Vec::new(),
                entries: SpooledTempFile::new(0),
            }),
            other => Err(unexpected(&other)),
        }
    }

    /// Returns the entries that arrived early. In the certificate they belong after the attached file.
    pub fn entries(&mut self) -> &mut (impl Read + Seek) {
        &mut self.entries
    }

    /// Returns the next chunk, or `None` when only the signature remains.
    ///
    /// # Errors
    /// If the connection breaks.
    pub async fn next_chunk(&mut self) -> Result<Option<Vec<u8>>, CommandError> {
        match self.left_bytes.saturating_sub(SIGNATURE_BYTES).min(CHUNK_BYTES_MAX) {
            0 => Ok(None),
            bytes => self.take(bytes).await.map(Some),
        }
    }

    /// Reads exactly `bytes` bytes, which must not exceed `CHUNK_BYTES_MAX`.
    ///
    /// # Errors
    /// If fewer bytes remain, or the connection breaks.
    pub async fn take(&mut self, bytes: u64) -> Result<Vec<u8>, CommandError> {
        let left = self.left_bytes.checked_sub(bytes);
        self.left_bytes =
            left.ok_or_else(|| CommandError::Broken("the certificate is cut off".to_owned()))?;
        Ok(match &mut self.stream {
            Some(stream) => stream.reader.exact_bytes(bytes, CHUNK_BYTES_MAX, RESPONSE_TIMEOUT).await?,
            None => self.arrived.drain(..usize::try_from(bytes).unwrap_or(0)).collect(),
        })
    }
}
