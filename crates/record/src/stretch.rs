//! A stretch of a ledger, as a standing backup gets it.

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use wire::{digest::Digest, names::JobId};

/// The longest stretch. Only its last item, or an older version's snapshot, takes it beyond a MiB.
pub const STRETCH_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// Entries that follow each other, and what has come beside the ledger.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stretch {
    /// The canonical bytes of each [`Entry`](crate::ledger::Entry).
    pub entries: Vec<ByteBuf>,
    /// Accepted outcomes, of these entries and of earlier ones.
    pub outcomes: Vec<(JobId, Digest, ByteBuf)>,
    /// The names of long ones.
    pub long: Vec<Digest>,
    /// The snapshot that older versions send. It is ignored.
    pub memory: Option<ByteBuf>,
    /// Whether nothing more was there when this was read.
    pub is_last: bool,
}
