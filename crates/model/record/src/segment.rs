//! Defines the segments in which the ledger is streamed to a standby backup.

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use wire::{digest::Digest, ids::JobId};

/// The maximum size of a segment. A segment is normally about 1 MiB, but its last item or an older version's
/// snapshot can make it larger.
pub const SEGMENT_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// Consecutive ledger entries, with the outcomes that are stored outside the ledger.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LedgerSegment {
    /// The canonical encoding of each [`Entry`](crate::ledger::Entry).
    pub entries: Vec<ByteBuf>,
    /// Accepted outcomes of these entries and of earlier ones.
    pub outcomes: Vec<(JobId, Digest, ByteBuf)>,
    /// The digests of long outcomes.
    #[serde(rename = "long")]
    pub long_outcomes: Vec<Digest>,
    /// The snapshot that older versions send. It is ignored.
    #[serde(rename = "memory")]
    pub snapshot: Option<ByteBuf>,
    /// Whether the segment reached the end of the ledger when it was read.
    pub is_last: bool,
}
