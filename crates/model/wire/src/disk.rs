//! Defines what a coordinator measures of its disk, and the room for new work that follows from it.

use serde::{Deserialize, Serialize};

/// What an owner can do about a full disk.
pub const DISK_REMEDY: &str = "free some space, move old entries to another disk with `coordinator ledger archive DIR`, \
                               let them expire with --keep-ledger SIZE, or delete values with `coordinator forget JOB`";

const AMPLE_BYTES_MIN: u64 = 1_000_000_000;
/// A disk is also nearly full if its ledger cannot grow by one part in this many.
const AMPLE_GROWTH_DIVISOR: u64 = 10;

/// The disk that holds one coordinator's state directory.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiskFigures {
    /// The space that the ledger's database and journal occupy, with `reusable_bytes`.
    pub ledger_bytes: u64,
    /// The free pages in the database. Only entries can use them.
    pub reusable_bytes: u64,
    /// The free space of the file system, or what a tighter `limit` is known to leave.
    pub free_bytes: u64,
    /// The space that new work must leave.
    pub reserve_bytes: u64,
    /// What `free_bytes` is left of.
    #[serde(skip_serializing_if = "RoomLimit::is_disk")]
    pub limit: RoomLimit,
}

/// What limits the room of a coordinator.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RoomLimit {
    /// A quota on bytes or files.
    Quota,
    /// The limit of `ulimit -f` on the length of the database.
    FileSize,
    /// The size of the disk, or a limit that only a later release knows.
    #[default]
    #[serde(other)]
    Disk,
}

impl RoomLimit {
    #[must_use]
    pub fn is_disk(&self) -> bool {
        *self == Self::Disk
    }

    /// Returns the words that follow a statement about the disk or its room.
    #[must_use]
    pub fn qualifier(self) -> &'static str {
        match self {
            Self::Quota => " under its quota",
            Self::FileSize => " under its limit on the size of a file (`ulimit -f`)",
            Self::Disk => "",
        }
    }
}

impl DiskFigures {
    /// Returns the space that new work may still take.
    #[must_use]
    pub fn room_bytes(&self) -> u64 {
        // The journal cannot use free pages, so they stand in for at most half of the reserve.
        if self.free_bytes < self.reserve_bytes / 2 {
            return 0;
        }
        self.free_bytes.saturating_add(self.reusable_bytes).saturating_sub(self.reserve_bytes)
    }

    /// Returns the details of a warning, if the disk is nearly full.
    #[must_use]
    pub fn warning(&self) -> Option<String> {
        let ample_bytes = AMPLE_BYTES_MIN.max(self.ledger_bytes / AMPLE_GROWTH_DIVISOR);
        let room_mb = self.room_bytes() / 1_000_000;
        (self.room_bytes() < ample_bytes)
            .then(|| format!("{room_mb} MB are left for new work{}; {DISK_REMEDY}", self.limit.qualifier()))
    }
}
