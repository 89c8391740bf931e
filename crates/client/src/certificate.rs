//! A job's certificate as it arrives at a client, piece by piece.

use std::io::{Read, Seek};

use record::certificate::SIGNATURE_BYTES;
use tempfile::SpooledTempFile;
use transport::Stream;
use wire::message::Response;

use super::{ANSWER_TIMEOUT, PIECE_BYTES_MAX, accepted, unexpected};
use crate::exit::CommandError;

/// Up to so many bytes of entries that come before the rest wait in memory, and more in a nameless file.
pub(super) const SPOOLED_BYTES: usize = 1024 * 1024;

/// The bytes of a certificate as they arrive.
pub struct CertificateStream {
    left_bytes: u64,
    /// None if the rest has `arrived`.
    stream: Option<Stream>,
    arrived: Vec<u8>,
    /// What came before the rest.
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

    /// The entries that came before the rest; their place is behind the expression file.
    pub fn entries(&mut self) -> &mut (impl Read + Seek) {
        &mut self.entries
    }

    /// The next piece before the signature; none after the last.
    ///
    /// # Errors
    /// [`CommandError`] when the connection breaks.
    pub async fn next_piece(&mut self) -> Result<Option<Vec<u8>>, CommandError> {
        match self.left_bytes.saturating_sub(SIGNATURE_BYTES).min(PIECE_BYTES_MAX) {
            0 => Ok(None),
            bytes => self.take(bytes).await.map(Some),
        }
    }

    /// The next so many bytes: some hundred at most, but for pieces.
    ///
    /// # Errors
    /// [`CommandError`] when there are fewer, or the connection breaks.
    pub async fn take(&mut self, bytes: u64) -> Result<Vec<u8>, CommandError> {
        let left = self.left_bytes.checked_sub(bytes);
        self.left_bytes =
            left.ok_or_else(|| CommandError::Broken("the certificate is cut off".to_owned()))?;
        Ok(match &mut self.stream {
            Some(stream) => stream.reader.exact_bytes(bytes, PIECE_BYTES_MAX, ANSWER_TIMEOUT).await?,
            None => self.arrived.drain(..usize::try_from(bytes).unwrap_or(0)).collect(),
        })
    }
}
