//! Streams: one conversation each, and the opening frame that says which.
//!
//! Small things go ahead of bulk: the control stream has the highest priority, then the requests of clients, then
//! blobs.

use std::time::Duration;

use quinn::{RecvStream, SendStream};
use serde::{Deserialize, Serialize};
use wire::{
    group::GroupRequest,
    message::{BlobRequest, Hello, Request},
};

use crate::frame::{FrameError, FrameReader, FrameWriter};

/// The first frame of every stream: what it is for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Opening {
    /// The connection's first stream. A `Welcome` answers; then the messages of a worker and of the coordinator.
    Control(Hello),
    /// One request of a client and its `Response`s.
    Request(Request),
    /// One blob, from either side; see [`crate::blob`].
    Blob(BlobRequest),
    /// One question between coordinators that share a ledger.
    Group(GroupRequest),
}

impl Opening {
    fn priority(&self) -> i32 {
        match self {
            Self::Control(_) => 2,
            Self::Group(GroupRequest::Log { .. }) => 3,
            Self::Request(_) | Self::Group(_) => 1,
            Self::Blob(_) => 0,
        }
    }
}

/// A bidirectional stream. Its halves may be moved to different tasks.
#[derive(Debug)]
pub struct Stream {
    /// What this side sends.
    pub writer: FrameWriter,
    /// What the peer sends.
    pub reader: FrameReader,
    opening_timeout: Duration,
}

impl Stream {
    pub(crate) fn new(sender: SendStream, receiver: RecvStream, opening_timeout: Duration) -> Self {
        Self { writer: FrameWriter::new(sender), reader: FrameReader::new(receiver), opening_timeout }
    }

    /// Reads, on a stream that the peer opened, what it is for; to be called once and first. The answers get the
    /// priority that belongs to it.
    ///
    /// # Errors
    /// [`FrameError`]; also when the peer takes longer than the connection's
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
