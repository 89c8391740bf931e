//! Fetches a blob, verifies it, and resumes the transfer after a broken connection.

use std::{mem, time::Duration};

use bytes::Bytes;
use tokio::sync::SemaphorePermit;
use wire::{
    digest::{Digest, Domain, Hasher},
    message::{BlobName, BlobReply, BlobRequest},
};

use super::{STALL_TIMEOUT, describe};
use crate::{
    connection::Connection,
    frame::{FrameError, FrameReader, append_within},
    stream::{Opening, Stream},
};

/// Why a blob could not be fetched.
#[derive(Debug, thiserror::Error)]
pub enum BlobError {
    #[error("the peer does not have the {}; try another peer", describe(name))]
    Absent { name: BlobName },
    #[error(
        "the peer claims that the {} has {claimed_bytes} bytes, over the limit of {limit_bytes} bytes; \
         nothing was read",
        describe(name)
    )]
    OverLimit { name: BlobName, claimed_bytes: u64, limit_bytes: u64 },
    /// The peer finished the stream before it had sent the claimed length.
    #[error("the peer claimed {claimed_bytes} bytes for the {} and sent {received_bytes}", describe(name))]
    Short {
        name: BlobName,
        claimed_bytes: u64,
        /// Includes the bytes from earlier attempts.
        received_bytes: u64,
    },
    #[error("the peer claimed {claimed_bytes} bytes for the {} and sent more", describe(name))]
    Long { name: BlobName, claimed_bytes: u64 },
    /// The claimed length differs from the one claimed in an earlier attempt.
    #[error(
        "the peer claims {claimed_bytes} bytes for the {}, but the earlier claim was {known_bytes} bytes; \
         the {held_bytes} bytes received so far were discarded; try again",
        describe(name)
    )]
    Contradiction {
        name: BlobName,
        claimed_bytes: u64,
        /// The number of bytes received in earlier attempts.
        held_bytes: u64,
        /// The length claimed earlier.
        known_bytes: u64,
    },
    /// The bytes do not match the digest in the blob's name.
    #[error("the bytes sent as the {} have the digest {}; they were dropped", describe(name), found.short())]
    WrongBytes { name: BlobName, found: Digest },
    /// The response was malformed.
    #[error("the response to a request for the {} is malformed: {reason}", describe(name))]
    BadReply { name: BlobName, reason: FrameError },
    /// The stream or the connection broke, or the peer stalled. The received bytes are retained, so the
    /// transfer can resume on another connection.
    #[error("the {} was interrupted after {held_bytes} bytes: {reason}", describe(name))]
    Interrupted { name: BlobName, held_bytes: u64, reason: FrameError },
}

impl BlobError {
    /// Returns whether [`PartialBlob::resume`] can continue the transfer on a new connection.
    #[must_use]
    pub fn is_resumable(&self) -> bool {
        matches!(self, Self::Interrupted { .. })
    }

    /// Returns whether the peer violated the protocol.
    #[must_use]
    pub fn is_bad_input(&self) -> bool {
        match self {
            Self::Absent { .. } | Self::Interrupted { .. } | Self::Contradiction { .. } => false,
            Self::OverLimit { .. }
            | Self::Short { .. }
            | Self::Long { .. }
            | Self::WrongBytes { .. }
            | Self::BadReply { .. } => true,
        }
    }
}

/// Fetches a blob of at most `length_max_bytes` over one connection. A task, an outcome or an attached file
/// is verified against its digest. The caller must verify other blobs. Use [`PartialBlob`] to resume after a
/// broken connection.
///
/// # Errors
/// [`BlobError`].
pub async fn fetch(
    connection: &Connection,
    name: BlobName,
    length_max_bytes: u64,
) -> Result<Bytes, BlobError> {
    Ok(PartialBlob::new(name, length_max_bytes).resume(connection).await?.into())
}

/// Returns whether the peer has a blob. The caller must bound the time.
///
/// # Errors
/// If the stream or the connection breaks.
pub async fn exists(connection: &Connection, name: BlobName) -> Result<bool, FrameError> {
    // Request an offset past the end, so that no data is sent.
    let request = BlobRequest { blob: name, offset: u64::MAX };
    let mut stream = connection.send_request(&Opening::Blob(request), Vec::new()).await?;
    Ok(matches!(stream.reader.require().await?, BlobReply::Found { .. }))
}

/// The minimum number of bytes that are hashed at once. On shorter input BLAKE3 processes blocks serially, at
/// a fifth of the speed.
const HASH_BATCH_BYTES: usize = 64 * 1024;

/// A blob in transfer, with the bytes received so far and their hash state.
#[derive(Debug)]
pub struct PartialBlob {
    name: BlobName,
    length_max_bytes: u64,
    stall_timeout: Duration,
    /// The total length, once a peer has stated it.
    length_bytes: Option<u64>,
    /// The number of bytes that [`BlobTransfer::next_part`] has handed out.
    passed_bytes: u64,
    /// The bytes that have been received since.
    bytes: Vec<u8>,
    /// `None` if the blob's name is not its digest.
    hasher: Option<Hasher>,
    /// How many of `bytes` have been hashed.
    hashed: usize,
}

/// The open stream of a blob, from which the caller takes the bytes in parts.
#[derive(Debug)]
pub struct BlobTransfer<'t> {
    blob: &'t mut PartialBlob,
    stream: Stream,
    length_bytes: u64,
    _permit: Option<SemaphorePermit<'t>>,
}

/// The next bytes of a blob.
#[derive(Debug)]
pub struct BlobPart {
    pub bytes: Vec<u8>,
    /// The last part is handed out only once the whole blob is verified. Until then no part may be trusted.
    pub is_last: bool,
}

impl BlobTransfer<'_> {
    /// The length of the whole blob, as the peer states it.
    #[must_use]
    pub fn length_bytes(&self) -> u64 {
        self.length_bytes
    }

    /// Receives at least `part_bytes` bytes, or the rest of the blob. Call it until it returns the last part or an error.
    ///
    /// # Errors
    /// [`BlobError`]. After an error that [is not resumable](BlobError::is_resumable), the blob restarts from its
    /// beginning.
    pub async fn next_part(&mut self, part_bytes: usize) -> Result<BlobPart, BlobError> {
        let part = self.blob.receive_part(&mut self.stream.reader, self.length_bytes, part_bytes).await;
        part.inspect_err(|error| self.blob.reset_unless_resumable(error))
    }
}

impl PartialBlob {
    #[must_use]
    pub fn new(name: BlobName, length_max_bytes: u64) -> Self {
        Self {
            name,
            length_max_bytes,
            stall_timeout: STALL_TIMEOUT,
            length_bytes: None,
            passed_bytes: 0,
            bytes: Vec::new(),
            hasher: hasher_for(&name),
            hashed: 0,
        }
    }

    /// Replaces [`STALL_TIMEOUT`] as the timeout for each chunk.
    #[must_use]
    pub fn with_stall_timeout(mut self, stall_timeout: Duration) -> Self {
        self.stall_timeout = stall_timeout;
        self
    }

    #[must_use]
    pub fn name(&self) -> BlobName {
        self.name
    }

    /// Returns the number of bytes received so far.
    #[must_use]
    pub fn held_bytes(&self) -> u64 {
        self.passed_bytes + self.bytes.len() as u64
    }

    /// Returns whether the name determines the bytes, so that they may come from several attempts.
    pub(super) fn can_resume(&self) -> bool {
        self.hasher.is_some()
    }

    pub(super) fn passed_bytes(&self) -> u64 {
        self.passed_bytes
    }

    /// Fetches the missing bytes and returns the whole blob. The future may be dropped and the call repeated,
    /// on any connection, without losing received bytes. At most
    /// [`FETCHES_MAX`](crate::connection::FETCHES_MAX) fetches run on a connection at once, and further ones
    /// wait. A blob whose name does not determine its bytes, such as a certificate, always restarts from the
    /// beginning.
    ///
    /// # Errors
    /// [`BlobError`]. An error that [is not resumable](BlobError::is_resumable) discards the received bytes.
    pub async fn resume(&mut self, connection: &Connection) -> Result<Vec<u8>, BlobError> {
        assert_eq!(self.passed_bytes, 0, "a blob is taken either whole or in parts");
        Ok(self.begin(connection).await?.next_part(usize::MAX).await?.bytes)
    }

    /// Requests the missing bytes. Unlike with [`PartialBlob::resume`], the caller need not hold the whole blob.
    ///
    /// # Errors
    /// As [`PartialBlob::resume`].
    pub async fn begin<'t>(&'t mut self, connection: &'t Connection) -> Result<BlobTransfer<'t>, BlobError> {
        if !self.can_resume() {
            self.reset();
        }
        let permit = connection.fetch_permit().await;
        let opened = self.open(connection).await;
        let (stream, length_bytes) = opened.inspect_err(|error| self.reset_unless_resumable(error))?;
        self.length_bytes = Some(length_bytes);
        Ok(BlobTransfer { blob: self, stream, length_bytes, _permit: permit })
    }

    /// Returns the stream at its first missing byte, and the length of the whole blob.
    async fn open(&self, connection: &Connection) -> Result<(Stream, u64), BlobError> {
        let mut stream = self.request(connection).await.map_err(|reason| self.classify(reason))?;
        let reply = stream.reader.require_within(self.stall_timeout).await;
        match reply.map_err(|reason| self.classify(reason))? {
            BlobReply::Found { length_bytes } => Ok((stream, self.checked_length(length_bytes)?)),
            BlobReply::Absent => Err(BlobError::Absent { name: self.name }),
        }
    }

    async fn receive_part(
        &mut self,
        reader: &mut FrameReader,
        length_bytes: u64,
        part_bytes: usize,
    ) -> Result<BlobPart, BlobError> {
        while self.held_bytes() < length_bytes {
            if self.bytes.len() >= part_bytes.max(1) {
                return Ok(BlobPart { bytes: self.pass_on(), is_last: false });
            }
            if !self.receive_piece(reader, length_bytes, part_bytes).await? {
                let received_bytes = self.held_bytes();
                return Err(BlobError::Short {
                    name: self.name,
                    claimed_bytes: length_bytes,
                    received_bytes,
                });
            }
        }
        let after = tokio::time::timeout(self.stall_timeout, reader.next_bytes(1)).await;
        // All bytes have arrived, so an unclean end of the stream is harmless. Only extra bytes are an error.
        if let Ok(Ok(Some(_))) = after {
            return Err(BlobError::Long { name: self.name, claimed_bytes: length_bytes });
        }
        Ok(BlobPart { bytes: self.verified()?, is_last: true })
    }

    fn pass_on(&mut self) -> Vec<u8> {
        self.hash();
        self.hashed = 0;
        self.passed_bytes = self.held_bytes();
        mem::take(&mut self.bytes)
    }

    async fn request(&self, connection: &Connection) -> Result<Stream, FrameError> {
        let request = BlobRequest { blob: self.name, offset: self.held_bytes() };
        Ok(connection.send_request(&Opening::Blob(request), Vec::new()).await?)
    }

    fn checked_length(&self, claimed_bytes: u64) -> Result<u64, BlobError> {
        let name = self.name;
        if claimed_bytes > self.length_max_bytes {
            return Err(BlobError::OverLimit { name, claimed_bytes, limit_bytes: self.length_max_bytes });
        }
        match self.length_bytes {
            Some(known_bytes) if known_bytes != claimed_bytes => {
                let held_bytes = self.held_bytes();
                Err(BlobError::Contradiction { name, claimed_bytes, held_bytes, known_bytes })
            }
            _ => Ok(claimed_bytes),
        }
    }

    /// Receives the next chunk. Returns `false` if the peer has finished the stream.
    async fn receive_piece(
        &mut self,
        reader: &mut FrameReader,
        length_bytes: u64,
        part_bytes: usize,
    ) -> Result<bool, BlobError> {
        let missing = length_bytes - self.held_bytes();
        let waited = tokio::time::timeout(self.stall_timeout, reader.next_bytes(missing)).await;
        let waited =
            waited.unwrap_or_else(|_| Err(FrameError::timed_out("piece of the blob", self.stall_timeout)));
        let Some(piece) = waited.map_err(|reason| self.classify(reason))? else { return Ok(false) };
        let capacity_bytes =
            (length_bytes - self.passed_bytes).min(part_bytes.saturating_add(piece.len()) as u64);
        append_within(&mut self.bytes, &piece, capacity_bytes);
        if self.bytes.len() - self.hashed >= HASH_BATCH_BYTES {
            self.hash();
        }
        Ok(true)
    }

    fn hash(&mut self) {
        if let Some(hasher) = &mut self.hasher {
            hasher.update(&self.bytes[self.hashed..]);
        }
        self.hashed = self.bytes.len();
    }

    fn verified(&mut self) -> Result<Vec<u8>, BlobError> {
        self.hash();
        if let Some(found) = self.hasher.as_ref().and_then(|hasher| mismatched_digest(hasher, &self.name)) {
            return Err(BlobError::WrongBytes { name: self.name, found });
        }
        let bytes = mem::take(&mut self.bytes);
        self.reset();
        Ok(bytes)
    }

    fn reset_unless_resumable(&mut self, error: &BlobError) {
        if !error.is_resumable() {
            self.reset();
        }
    }

    pub(super) fn reset(&mut self) {
        self.passed_bytes = 0;
        self.bytes = Vec::new();
        self.hashed = 0;
        self.length_bytes = None;
        self.hasher = hasher_for(&self.name);
    }

    fn classify(&self, reason: FrameError) -> BlobError {
        let name = self.name;
        if reason.is_bad_input() {
            BlobError::BadReply { name, reason }
        } else {
            BlobError::Interrupted { name, held_bytes: self.held_bytes(), reason }
        }
    }
}

/// Returns the computed digest if it differs from the one in the name.
fn mismatched_digest(hasher: &Hasher, name: &BlobName) -> Option<Digest> {
    let (BlobName::Task(digest) | BlobName::Outcome(digest) | BlobName::AttachedFile(digest)) = name else {
        return None;
    };
    Some(hasher.finish()).filter(|found| found != digest)
}

fn hasher_for(name: &BlobName) -> Option<Hasher> {
    match name {
        BlobName::Task(_) => Some(Hasher::new(Domain::Task)),
        BlobName::Outcome(_) => Some(Hasher::new(Domain::Outcome)),
        BlobName::AttachedFile(_) => Some(Hasher::new(Domain::AttachedFile)),
        BlobName::Certificate(..)
        | BlobName::Witness(..)
        | BlobName::Head
        | BlobName::Holders { .. }
        | BlobName::Worker(_) => None,
    }
}
