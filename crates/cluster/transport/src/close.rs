//! Defines the codes and errors that explain why a connection or a stream ended.
//!
//! A close code lets the peer decide whether to reconnect, and the accompanying text explains the cause to
//! the user. Text from a peer is truncated and stripped of control characters, because it is printed on
//! terminals.

use quinn::VarInt;
use quinn::{ReadError, WriteError};
use wire::limits::TEXT_BYTES_MAX;

/// The reason with which quinn ends the connections of an endpoint that has lost its socket.
const ENDPOINT_LOST: &str = "endpoint driver future was dropped";

/// The application error code with which a connection is closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum CloseCode {
    /// The connection was dropped without an explicit close.
    Dropped,
    /// A normal close.
    Finished,
    /// The node was not admitted, or its admission was withdrawn.
    Refused,
    /// The node violated the protocol.
    BadInput,
    /// The peer is at capacity. A later retry can succeed.
    Full,
    /// The peer is shutting down. A retry can succeed.
    ShuttingDown,
    /// A code that this version does not know.
    Unknown(u32),
}

impl CloseCode {
    pub(crate) fn to_quinn(self) -> VarInt {
        VarInt::from_u32(match self {
            Self::Dropped => 0,
            Self::Finished => 1,
            Self::Refused => 2,
            Self::BadInput => 3,
            Self::Full => 4,
            Self::ShuttingDown => 5,
            Self::Unknown(code) => code,
        })
    }

    fn from_quinn(code: VarInt) -> Self {
        match code.into_inner() {
            0 => Self::Dropped,
            1 => Self::Finished,
            2 => Self::Refused,
            3 => Self::BadInput,
            4 => Self::Full,
            5 => Self::ShuttingDown,
            other => Self::Unknown(u32::try_from(other).unwrap_or(u32::MAX)),
        }
    }
}

/// Why a connection ended.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConnectionLost {
    #[error("the peer closed the connection: {}", if reason.is_empty() { "it gave no reason" } else { reason })]
    ClosedByPeer {
        code: CloseCode,
        /// May be empty.
        reason: String,
    },
    #[error("the connection was closed on this side")]
    ClosedHere,
    /// The idle timeout expired.
    #[error("the connection timed out: the peer sent nothing for too long")]
    TimedOut,
    /// The peer sent a stateless reset.
    #[error("the peer no longer knows this connection; it was probably restarted")]
    Restarted,
    /// A QUIC or TLS error.
    #[error("the connection broke: {0}")]
    Broken(String),
}

impl ConnectionLost {
    /// The end of a connection whose TCP stream has ended, or whose UDP socket has failed.
    pub(crate) fn socket_closed() -> Self {
        Self::Broken("its socket was closed".to_owned())
    }

    /// Returns whether reconnecting can succeed without any change in configuration.
    #[must_use]
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::ClosedByPeer { code, .. } => {
                matches!(code, CloseCode::Dropped | CloseCode::Full | CloseCode::ShuttingDown)
            }
            Self::TimedOut | Self::Restarted | Self::Broken(_) => true,
            Self::ClosedHere => false,
        }
    }
}

impl From<quinn::ConnectionError> for ConnectionLost {
    fn from(error: quinn::ConnectionError) -> Self {
        match error {
            quinn::ConnectionError::ApplicationClosed(close) => Self::ClosedByPeer {
                code: CloseCode::from_quinn(close.error_code),
                reason: printable(&close.reason),
            },
            quinn::ConnectionError::LocallyClosed => Self::ClosedHere,
            quinn::ConnectionError::TimedOut => Self::TimedOut,
            quinn::ConnectionError::Reset => Self::Restarted,
            quinn::ConnectionError::TransportError(error) if error.reason == ENDPOINT_LOST => {
                Self::socket_closed()
            }
            other => Self::Broken(printable(other.to_string().as_bytes())),
        }
    }
}

/// Truncates `text` to at most [`TEXT_BYTES_MAX`] bytes at a character boundary.
pub(crate) fn truncated(text: &str) -> &str {
    &text[..text.floor_char_boundary(TEXT_BYTES_MAX)]
}

/// Converts a peer's bytes to a string that is safe for a terminal or a log.
pub(crate) fn printable(bytes: &[u8]) -> String {
    let bytes = &bytes[..bytes.len().min(TEXT_BYTES_MAX)];
    String::from_utf8_lossy(bytes).chars().map(|c| if c.is_control() { ' ' } else { c }).collect()
}

/// Why a stream can no longer be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StreamError {
    #[error(transparent)]
    Connection(#[from] ConnectionLost),
    #[error("the peer reset the stream (code {0})")]
    ResetByPeer(u64),
    #[error("the peer stopped reading the stream (code {0})")]
    StoppedByPeer(u64),
    /// This side has already finished or reset the stream.
    #[error("the stream was already finished on this side")]
    Finished,
    /// This side tried to send a frame above the size limit.
    #[error(
        "a frame of {length_bytes} bytes cannot be sent, the limit is {} bytes; send it as a blob",
        wire::limits::FRAME_BYTES_MAX
    )]
    OwnFrameTooLong { length_bytes: usize },
}

impl From<WriteError> for StreamError {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::Stopped(code) => Self::StoppedByPeer(code.into_inner()),
            WriteError::ConnectionLost(lost) => Self::Connection(lost.into()),
            WriteError::ClosedStream | WriteError::ZeroRttRejected => Self::Finished,
        }
    }
}

impl From<ReadError> for StreamError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Reset(code) => Self::ResetByPeer(code.into_inner()),
            ReadError::ConnectionLost(lost) => Self::Connection(lost.into()),
            ReadError::ClosedStream | ReadError::IllegalOrderedRead | ReadError::ZeroRttRejected => {
                Self::Finished
            }
        }
    }
}
