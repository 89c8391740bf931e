//! Defines the tables of the ledger's database and the formats of their rows.

pub(crate) mod base;
pub(crate) mod blocks;
pub(crate) mod commit;
pub(crate) mod expired;
pub(crate) mod expired_keys;
pub(crate) mod kept;
pub(crate) mod keys;
pub(crate) mod names;
pub(crate) mod past;
pub(crate) mod snapshot;

use redb::TableDefinition;
use wire::{digest::Digest, ids::JobId, merkle::leaf_digest};

/// The layout version that is written, stored under [`LAYOUT_KEY`].
pub(crate) const LAYOUT: u32 = 3;
/// The layout version from the first expiry on. Versions that know no expiry refuse it.
pub(crate) const LAYOUT_WITH_BASE: u32 = 4;
/// The row of [`META`] that counts the packed blocks, archived and expired ones included.
pub(crate) const PACKED_KEY: &str = "packed blocks";
/// The row of [`META`] that holds the layout version.
pub(crate) const LAYOUT_KEY: &str = "layout";
/// Metadata about the database itself.
pub(crate) const META: TableDefinition<'_, &str, u32> = TableDefinition::new("meta");
/// Maps a block number and a part number to the part's bytes (`blocks.rs`). Each entry is either here or in
/// [`ENTRIES`], which always has the last entry.
pub(crate) const BLOCKS: TableDefinition<'_, (u64, u32), &[u8]> = TableDefinition::new("blocks");
/// Maps the last block of each archive file to the file's path. The first archive starts at block 1 or at the
/// base, and each later one starts where the previous one ends.
pub(crate) const ARCHIVES: TableDefinition<'_, u64, &str> = TableDefinition::new("archives");
/// Like [`BLOCKS`], for the entries that stay when their block expires or is archived (`kept.rs`).
pub(crate) const KEPT: TableDefinition<'_, (u64, u32), &[u8]> = TableDefinition::new("kept entries");
/// Holds the parts of the signed base (`base.rs`) and of the expired keys (`expired_keys.rs`).
/// The first expiry creates this table and the next.
pub(crate) const BASE: TableDefinition<'_, (u64, u32), &[u8]> = TableDefinition::new("base");
/// Holds a checksum (8 bytes), and how far the ledger has expired (`expired.rs`).
pub(crate) const EXPIRED: TableDefinition<'_, (), &[u8]> = TableDefinition::new("expired");
/// Holds the last snapshot of the state in the single row [`SNAPSHOT_KEY`]: a 32-byte checksum, then the
/// encoded state.
pub(crate) const SNAPSHOT: SnapshotTable = TableDefinition::new("state");
pub(crate) const SNAPSHOT_KEY: &str = "last";
/// Maps a position to a row: the position again (8 bytes, little-endian), the leaf's digest (32 bytes) and
/// the entry's canonical bytes. The digests are the even-numbered nodes of the tree. The repeated position
/// detects damage that redirects a lookup to another entry's row.
pub(crate) const ENTRIES: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("entries");
/// Maps the number of each inner (odd-numbered) node of the tree to its digest. For a packed block only the
/// root is stored.
pub(crate) const NODES: TableDefinition<'_, u64, &[u8; 32]> = TableDefinition::new("nodes");
/// Maps a ledger size to the signed head of that size. `commit.rs` explains which heads are kept.
pub(crate) const HEADS: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("heads");
/// Holds the encoded changes of the cluster's key (`keys.rs`). The first change creates the table.
pub(crate) const KEY_CHANGES: TableDefinition<'_, (), &[u8]> = TableDefinition::new("key changes");
/// Maps a job to its [`JobRow`].
pub(crate) const JOBS: TableDefinition<'_, &[u8; 16], &[u8; JOB_ROW_BYTES]> = TableDefinition::new("jobs");
/// Maps a job and the zero-based number of one of its entries to that entry's position. An entry without a
/// row directly follows the job's previous entry.
pub(crate) const JOB_ENTRIES: TableDefinition<'_, (&[u8; 16], u64), u64> =
    TableDefinition::new("job entries");
/// Maps a name to the number of jobs that have it and the position of the newest submission.
pub(crate) const JOB_NAMES: TableDefinition<'_, &str, (u64, u64)> = TableDefinition::new("job names");
/// The number of entries that [`JOB_NAMES`] covers.
pub(crate) const JOB_NAMES_SIZE: TableDefinition<'_, (), u64> = TableDefinition::new("job names size");
/// Maps a job and a digest to the bytes of a short accepted outcome.
pub(crate) const OUTCOMES: TableDefinition<'_, (&[u8; 16], &[u8; 32]), &[u8]> =
    TableDefinition::new("outcomes");

/// Maps a job to the total size of its rows in [`OUTCOMES`]. Without a row here, the size is computed from those rows.
pub(crate) const OUTCOME_BYTES: TableDefinition<'_, &[u8; 16], u64> = TableDefinition::new("outcome bytes");

/// Maps the position of a retired job's end to a checksum (8 bytes) and the encoded job (`past.rs`). This table
/// and the next four complete the snapshot, and are rebuilt with it unless entries have expired.
pub(crate) const PAST_JOBS: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("past jobs");
/// Maps a retired job to its key in [`PAST_JOBS`].
pub(crate) const PAST_JOB_ENDS: TableDefinition<'_, &[u8; 16], u64> = TableDefinition::new("past job ends");
/// The keys of [`PAST_JOBS`] whose value was not removed.
pub(crate) const PAST_VALUES: TableDefinition<'_, u64, ()> = TableDefinition::new("past values");
/// Maps the digest of a long outcome and a key of [`PAST_VALUES`] to a checksum of the digest, and to whether
/// the job was complete.
pub(crate) const PAST_OUTCOMES: TableDefinition<'_, (&[u8; 32], u64), PastOutcomeRow> =
    TableDefinition::new("past outcomes");
/// Maps the digest of each file that was submitted with a job to a checksum of the digest.
pub(crate) const SUBMITTED_FILES: TableDefinition<'_, &[u8; 32], [u8; 8]> =
    TableDefinition::new("submitted files");

pub(crate) type SnapshotTable = TableDefinition<'static, &'static str, &'static [u8]>;
type PastOutcomeRow = ([u8; 8], bool);

const JOB_ROW_BYTES: usize = 17;

/// A job's row in the index. It has a checksum, because a job hidden by a flipped bit would never be resumed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct JobRow {
    /// The number of the job's entries.
    pub(crate) entries: u64,
    /// Whether the job has an `Over` entry.
    pub(crate) over: bool,
}

impl JobRow {
    pub(crate) fn to_bytes(self, job: JobId) -> [u8; JOB_ROW_BYTES] {
        let mut bytes = [0; JOB_ROW_BYTES];
        bytes[..8].copy_from_slice(&self.entries.to_le_bytes());
        bytes[8] = u8::from(self.over);
        let checksum = row_checksum(job, &bytes[..9]);
        bytes[9..].copy_from_slice(&checksum);
        bytes
    }

    /// Returns `None` if the checksum does not match this row and job.
    pub(crate) fn from_bytes(job: JobId, bytes: &[u8; JOB_ROW_BYTES]) -> Option<Self> {
        let (entries, _) = bytes.split_first_chunk::<8>()?;
        let row = Self { entries: u64::from_le_bytes(*entries), over: bytes[8] == 1 };
        (row.to_bytes(job) == *bytes).then_some(row)
    }
}

fn row_checksum(job: JobId, row: &[u8]) -> [u8; 8] {
    checksum(&[&job.0[..], row].concat())
}

pub(crate) fn checksum(bytes: &[u8]) -> [u8; 8] {
    let digest = leaf_digest(bytes);
    let mut checksum = [0; 8];
    checksum.copy_from_slice(&digest.0[..8]);
    checksum
}

/// The size of the position and digest that precede the entry in a row of [`ENTRIES`].
pub(crate) const ENTRY_PREFIX_BYTES: usize = 8 + 32;

pub(crate) fn row_prefix(position: u64, digest: &Digest) -> [u8; ENTRY_PREFIX_BYTES] {
    let mut prefix = [0; ENTRY_PREFIX_BYTES];
    prefix[..8].copy_from_slice(&position.to_le_bytes());
    prefix[8..].copy_from_slice(&digest.0);
    prefix
}

/// Splits a row of [`ENTRIES`] into the leaf's digest and the entry's bytes. Returns `None` if the row
/// belongs to another position.
pub(crate) fn split_row(position: u64, row: &[u8]) -> Option<(Digest, &[u8])> {
    let (written_for, rest) = row.split_first_chunk::<8>()?;
    let (digest, bytes) = rest.split_first_chunk::<32>()?;
    (*written_for == position.to_le_bytes()).then_some((Digest(*digest), bytes))
}

/// How the row of the entry at a position is damaged.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RowDamage {
    #[error("the row of entry {0} belongs to another position")]
    Misplaced(u64),
    #[error("entry {0} does not match its digest")]
    WrongDigest(u64),
}

/// Returns the entry's bytes from a row of [`ENTRIES`].
pub(crate) fn checked_bytes(position: u64, row: &[u8]) -> Result<&[u8], RowDamage> {
    let (digest, bytes) = split_row(position, row).ok_or(RowDamage::Misplaced(position))?;
    if leaf_digest(bytes) != digest {
        return Err(RowDamage::WrongDigest(position));
    }
    Ok(bytes)
}
