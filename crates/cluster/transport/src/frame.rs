//! Reads and writes frames. A frame is a 4-byte big-endian length followed by that many bytes of MessagePack.
//!
//! [`FrameBuffer`] decodes frames without I/O. It checks each length against the limit, and grows only with
//! the bytes that arrive, never with the declared length. [`FrameReader`] fills such a buffer from a QUIC
//! stream, so that thousands of small frames need only one read. [`FrameWriter`] batches frames into few
//! writes. A stream may also carry raw bytes between frames, if a frame has announced their number.

mod buffer;
mod reader;
mod writer;

use std::time::Duration;

use wire::{codec::DecodeError, limits::FRAME_BYTES_MAX};

pub use self::{buffer::FrameBuffer, reader::FrameReader, writer::FrameWriter};
use crate::close::StreamError;

/// The size of a frame's length prefix.
pub const LENGTH_BYTES: usize = 4;

/// Why a frame or announced raw bytes could not be read. `what` names the expected value.
#[derive(Debug, thiserror::Error)]
pub enum FrameError {
    #[error(
        "a frame of {claimed_bytes} bytes exceeds the limit of {FRAME_BYTES_MAX} bytes; longer values travel as blobs"
    )]
    TooLong { claimed_bytes: u64 },
    /// The stream ended within a frame or within announced raw bytes.
    #[error("the stream ended early: {received_bytes} of {expected_bytes} bytes arrived; try again")]
    Truncated { received_bytes: u64, expected_bytes: u64 },
    /// The stream ended cleanly, but another value was required.
    #[error("the stream ended before the expected {what}; the peer may have stopped or run another version")]
    Ended { what: &'static str },
    #[error("cannot decode a frame: {0}")]
    Undecodable(#[from] DecodeError),
    /// The peer announced more raw bytes than the reader allows.
    #[error("the peer announced {claimed_bytes} bytes, over the limit of {limit_bytes} bytes")]
    OverLimit { claimed_bytes: u64, limit_bytes: u64 },
    #[error("the peer sent nothing for {waited_ms} ms while a {what} was expected")]
    TimedOut { what: &'static str, waited_ms: u64 },
    #[error(transparent)]
    Stream(#[from] StreamError),
}

impl FrameError {
    pub(crate) fn timed_out(what: &'static str, waited: Duration) -> Self {
        Self::TimedOut { what, waited_ms: u64::try_from(waited.as_millis()).unwrap_or(u64::MAX) }
    }

    /// Returns whether the peer violated the protocol. The caller should then close the connection with
    /// [`CloseCode::BadInput`](crate::CloseCode::BadInput) and this error as the reason.
    #[must_use]
    pub fn is_bad_input(&self) -> bool {
        match self {
            Self::TooLong { .. } | Self::Truncated { .. } | Self::Undecodable(_) | Self::OverLimit { .. } => {
                true
            }
            Self::Ended { .. } | Self::TimedOut { .. } | Self::Stream(_) => false,
        }
    }
}

/// Returns the last segment of a type's path for messages, such as `Hello` for `wire::message::Hello`.
pub(crate) fn name_of<T>() -> &'static str {
    let path = std::any::type_name::<T>();
    let path = path.split('<').next().unwrap_or(path);
    path.rsplit("::").next().unwrap_or(path)
}

/// The ratio of reserved capacity to received bytes. It is large because untouched capacity uses only address
/// space, while each reallocation copies the data.
const GROWTH_FACTOR: usize = 8;

/// Appends a chunk to a buffer that will hold at most `total_bytes`. The capacity grows with the received
/// bytes and is capped at the total, so a false length allocates nothing and a complete blob wastes nothing.
pub(crate) fn append_within(bytes: &mut Vec<u8>, piece: &[u8], total_bytes: u64) {
    let needed = bytes.len() + piece.len();
    if needed > bytes.capacity() {
        let total = usize::try_from(total_bytes).unwrap_or(usize::MAX);
        let capacity = needed.saturating_mul(GROWTH_FACTOR).min(total).max(needed);
        bytes.reserve_exact(capacity - bytes.len());
    }
    bytes.extend_from_slice(piece);
}
