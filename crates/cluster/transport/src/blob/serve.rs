//! Responds to a request for a blob, from memory or from a file.

use std::{future::Future, io, path::Path, time::Duration};

use bytes::{Bytes, BytesMut};
use tokio::{
    fs::File,
    io::{AsyncReadExt, AsyncSeekExt},
};
use wire::message::{BlobName, BlobReply, BlobRequest};

use super::{STALL_TIMEOUT, describe};
use crate::{close::StreamError, stream::Stream};

/// The chunk size for reading and sending.
const PIECE_BYTES: usize = 256 * 1024;

/// Looks up blobs by name.
pub trait BlobSource: Send + Sync {
    /// Returns `None` if there is no such blob.
    ///
    /// # Errors
    /// A storage error. The peer sees a reset stream and may retry.
    fn open(&self, name: BlobName) -> impl Future<Output = io::Result<Option<Blob>>> + Send;
}

/// A blob that is ready to be sent.
#[derive(Debug)]
pub enum Blob {
    Memory(Bytes),
    /// In memory, as the concatenation of several pieces.
    Pieces(Vec<Bytes>),
    /// The start of a file, which is streamed and never loaded as a whole.
    File {
        file: File,
        /// The blob's length. The file must be at least this long.
        length_bytes: u64,
    },
}

impl Blob {
    /// Opens the file at `path` as a blob. Returns `None` if it does not exist.
    ///
    /// # Errors
    /// Any other I/O error.
    pub async fn from_file(path: &Path) -> io::Result<Option<Self>> {
        let file = match File::open(path).await {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        let length_bytes = file.metadata().await?.len();
        Ok(Some(Self::File { file, length_bytes }))
    }

    #[must_use]
    pub fn length_bytes(&self) -> u64 {
        match self {
            Self::Memory(bytes) => bytes.len() as u64,
            Self::Pieces(pieces) => pieces.iter().map(|piece| piece.len() as u64).sum(),
            Self::File { length_bytes, .. } => *length_bytes,
        }
    }
}

/// Why a blob could not be sent completely.
#[derive(Debug, thiserror::Error)]
pub enum ServeBlobError {
    #[error("the {} cannot be read: {source}", describe(name))]
    Source { name: BlobName, source: io::Error },
    #[error(
        "the peer has not read a piece of the {} for {waited_ms} ms; the transfer was aborted",
        describe(name)
    )]
    Stalled { name: BlobName, waited_ms: u64 },
    #[error(transparent)]
    Stream(#[from] StreamError),
}

/// Responds to `request`, which was read from `stream`, and returns the number of blob bytes sent. Fails if
/// the peer reads nothing for [`STALL_TIMEOUT`].
///
/// # Errors
/// [`ServeBlobError`]. The stream is then reset, so the peer cannot mistake it for a short blob.
pub async fn serve(
    mut stream: Stream,
    request: BlobRequest,
    source: &impl BlobSource,
) -> Result<u64, ServeBlobError> {
    let served = respond(&mut stream, request, source).await;
    if served.is_err() {
        stream.writer.reset();
    }
    served
}

async fn respond(
    stream: &mut Stream,
    request: BlobRequest,
    source: &impl BlobSource,
) -> Result<u64, ServeBlobError> {
    let name = request.blob;
    let storage = |source| ServeBlobError::Source { name, source };
    let Some(blob) = source.open(name).await.map_err(storage)? else {
        stream.writer.send(&BlobReply::Absent).await?;
        stream.writer.finish().await?;
        return Ok(0);
    };
    let length_bytes = blob.length_bytes();
    stream.writer.feed(&BlobReply::Found { length_bytes }).await?;
    // An offset past the end gets no bytes. The requester can detect its mistake from the length.
    let offset = request.offset.min(length_bytes);
    let in_memory = match blob {
        Blob::Memory(bytes) => vec![bytes],
        Blob::Pieces(pieces) => pieces,
        Blob::File { mut file, .. } => {
            file.seek(io::SeekFrom::Start(offset)).await.map_err(storage)?;
            let mut rest = file.take(length_bytes - offset);
            while rest.limit() > 0 {
                let mut piece = BytesMut::with_capacity(
                    PIECE_BYTES.min(usize::try_from(rest.limit()).unwrap_or(PIECE_BYTES)),
                );
                if rest.read_buf(&mut piece).await.map_err(storage)? == 0 {
                    return Err(storage(io::Error::new(
                        io::ErrorKind::UnexpectedEof,
                        "the file became shorter",
                    )));
                }
                send_piece(stream, name, piece.freeze()).await?;
            }
            Vec::new()
        }
    };
    for mut bytes in skip_bytes(offset, in_memory) {
        while !bytes.is_empty() {
            let piece = bytes.split_to(bytes.len().min(PIECE_BYTES));
            send_piece(stream, name, piece).await?;
        }
    }
    finish(stream, name).await?;
    Ok(length_bytes - offset)
}

/// Skips the first `offset` bytes of the pieces.
fn skip_bytes(offset: u64, pieces: Vec<Bytes>) -> impl Iterator<Item = Bytes> + Send {
    let mut to_skip = usize::try_from(offset).unwrap_or(usize::MAX);
    pieces.into_iter().map(move |bytes| {
        let skipped = to_skip.min(bytes.len());
        to_skip -= skipped;
        bytes.slice(skipped..)
    })
}

async fn send_piece(stream: &mut Stream, name: BlobName, piece: Bytes) -> Result<(), ServeBlobError> {
    let sent = tokio::time::timeout(STALL_TIMEOUT, stream.writer.send_bytes(piece)).await;
    Ok(sent.map_err(|_| stalled(name, STALL_TIMEOUT))??)
}

async fn finish(stream: &mut Stream, name: BlobName) -> Result<(), ServeBlobError> {
    let finished = tokio::time::timeout(STALL_TIMEOUT, stream.writer.finish()).await;
    Ok(finished.map_err(|_| stalled(name, STALL_TIMEOUT))??)
}

fn stalled(name: BlobName, waited: Duration) -> ServeBlobError {
    ServeBlobError::Stalled { name, waited_ms: u64::try_from(waited.as_millis()).unwrap_or(u64::MAX) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skipping_any_offset_leaves_the_remaining_bytes() {
        let whole: Vec<u8> = (0..20).collect();
        let pieces = [&whole[..3], &[], &whole[3..4], &whole[4..]].map(Bytes::copy_from_slice).to_vec();
        for offset in (0..25).chain([u64::MAX]) {
            let left: Vec<Bytes> = skip_bytes(offset, pieces.clone()).collect();
            let start = usize::try_from(offset).unwrap_or(usize::MAX).min(whole.len());
            assert_eq!(left.concat(), whole[start..], "{offset}");
        }
    }
}
