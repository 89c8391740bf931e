//! Defines bidirectional streams and the opening frame that states each stream's purpose.
//!
//! Small messages take priority over bulk data: the short messages between members first, then long appends, then the
//! control stream, then other requests, then blobs.

use std::time::Duration;

use quinn::{RecvStream, SendStream};
use serde::{Deserialize, Serialize};
use wire::{
    group::GroupRequest,
    message::{BlobRequest, Hello, Request},
};

use crate::frame::{FrameError, FrameReader, FrameWriter};

/// A longer Raft message has entries, and needs several packets.
const SHORT_RAFT_BYTES_MAX: u64 = 1024;

/// The first frame of every stream.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Opening {
    /// The connection's first stream. The response is a `Welcome`, after which a worker and the coordinator
    /// exchange messages. A leader watch receives `LeaderStatus` updates instead.
    Control(Hello),
    /// One request of a client and its `Response`s.
    Request(Request),
    /// One blob, requested by either side. See [`crate::blob`].
    Blob(BlobRequest),
    /// One request between the coordinators of a group.
    Group(GroupRequest),
}

impl Opening {
    #[must_use]
    pub fn is_long_raft_message(&self) -> bool {
        matches!(self, Self::Group(GroupRequest::Log { length_bytes }) if *length_bytes > SHORT_RAFT_BYTES_MAX)
    }

    fn priority(&self) -> i32 {
        match self {
            Self::Blob(_) => 0,
            Self::Request(_) | Self::Group(GroupRequest::Files) => 1,
            Self::Control(_) => 2,
            Self::Group(_) if self.is_long_raft_message() => 3,
            Self::Group(_) => 4,
        }
    }
}

/// A bidirectional stream. Its halves may be moved to different tasks.
#[derive(Debug)]
pub struct Stream {
    pub writer: FrameWriter,
    pub reader: FrameReader,
    opening_timeout: Duration,
}

impl Stream {
    pub(crate) fn new(sender: SendStream, receiver: RecvStream, opening_timeout: Duration) -> Self {
        Self { writer: FrameWriter::new(sender), reader: FrameReader::new(receiver), opening_timeout }
    }

    /// Reads the opening frame of a stream that the peer opened, and sets the matching priority for the
    /// response. Call this once, before any other read.
    ///
    /// # Errors
    /// [`FrameError`], including when the peer exceeds the connection's
    /// [`opening_timeout`](crate::ConnectionConfig::opening_timeout).
    pub async fn opening(&mut self) -> Result<Opening, FrameError> {
        let opening = self.reader.require_within(self.opening_timeout).await?;
        self.prioritise(&opening);
        Ok(opening)
    }

    pub(crate) fn prioritise(&mut self, opening: &Opening) {
        self.writer.set_priority(opening.priority());
    }
}
