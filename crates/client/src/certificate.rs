//! A job's certificate as it arrives at a client, piece by piece.

use std::{
    io::{Read, Seek, Write},
    time::Duration,
};

use record::certificate::SIGNATURE_BYTES;
use tempfile::SpooledTempFile;
use transport::Stream;
use wire::message::Response;

use super::{ANSWER_TIMEOUT, PIECE_BYTES_MAX, accepted, result::next_piece, unexpected};
use crate::exit::CommandError;

/// Up to so many bytes of entries that come before the rest wait in memory, and more in a nameless file.
const SPOOLED_BYTES: usize = 1024 * 1024;

/// The bytes of a certificate as they arrive.
pub struct CertificateStream {
    left_bytes: u64,
    stream: Stream,
    /// What came before the rest.
    entries: SpooledTempFile,
}

impl CertificateStream {
    /// Gathers what comes before the rest, and begins with that. The coordinator may take so long each time until it says something.
    pub(super) async fn begin(mut stream: Stream, patience: Duration) -> Result<Self, CommandError> {
        let failed = |source| CommandError::File { action: "write", path: tempfile::env::temp_dir(), source };
        let mut entries = SpooledTempFile::new(SPOOLED_BYTES);
        loop {
            match accepted(stream.reader.require_within(patience).await?)? {
                Response::Certificate { length_bytes: left_bytes } => {
                    entries.rewind().map_err(failed)?;
                    return Ok(Self { left_bytes, stream, entries });
                }
                Response::Entries { mut length_bytes } => {
                    while let Some(piece) = next_piece(&mut stream, &mut length_bytes).await? {
                        entries.write_all(&piece).map_err(failed)?;
                    }
                }
                other => return Err(unexpected(&other)),
            }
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
        Ok(self.stream.reader.exact_bytes(bytes, PIECE_BYTES_MAX, ANSWER_TIMEOUT).await?)
    }
}
