//! Reads a journal in layout 1 or 2, which an older coordinator may have left behind in a crash.

use std::path::Path;

use record::ledger::Entry;
use redb::StorageBackend;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use wire::{codec, digest::Digest, head::SignedHead, ids::JobId, merkle::leaf_digest};

use crate::{
    batch::{LedgerBatch, ShortOutcome},
    error::LedgerError,
};

/// The alignment of records. It divides every alignment that was in use.
const STEP_BYTES: usize = 512;
/// The prefix of a record: a checksum of the rest, and the length of the body.
const PREFIX_BYTES: usize = 32 + 4;

/// An acknowledged batch.
struct OldRecord {
    /// The Raft term and index. Layout 1 has none.
    log_id: Option<(u64, u64)>,
    /// The position of its first entry.
    first: u64,
    batch: LedgerBatch,
    head: SignedHead,
}

#[derive(Serialize, Deserialize)]
struct Body<Bytes> {
    first: u64,
    entries: Vec<Bytes>,
    outcomes: Vec<(JobId, Digest, Bytes)>,
    forget: Vec<JobId>,
    head: SignedHead,
    /// `place` and `memory` are missing in records of earlier versions.
    #[serde(default)]
    place: Option<(u64, u64)>,
    #[serde(default)]
    memory: Option<Bytes>,
}

/// Returns the batches after the first `size` entries, in order, each with its resulting head.
pub(crate) fn read(
    file: &dyn StorageBackend,
    path: &Path,
    size: u64,
) -> Result<Vec<(LedgerBatch, SignedHead)>, LedgerError> {
    let length = file.len().map_err(LedgerError::io("read", path))?;
    let mut bytes = vec![0; usize::try_from(length).unwrap_or(usize::MAX)];
    file.read(0, &mut bytes).map_err(LedgerError::io("read", path))?;
    let mut found = Vec::new();
    let mut at = 0;
    while let Some(rest) = bytes.get(at..).filter(|rest| !rest.is_empty()) {
        at += match read_record(rest) {
            Some((written, length)) => {
                found.push(written);
                length.next_multiple_of(STEP_BYTES)
            }
            // Skip the remains of an older record, or a torn one.
            None => STEP_BYTES,
        };
    }
    found.retain(|written| written.first >= size);
    found.sort_by_key(|written| (written.first, written.log_id));
    Ok(found.into_iter().map(|written| (written.batch, written.head)).collect())
}

/// Parses the record at the start of `bytes` and returns it with its length. Returns `None` if there is no
/// complete, valid record.
fn read_record(bytes: &[u8]) -> Option<(OldRecord, usize)> {
    let (checksum, rest) = bytes.split_first_chunk::<32>()?;
    let (length, body) = rest.split_first_chunk::<4>()?;
    let length = usize::try_from(u32::from_le_bytes(*length)).ok().filter(|length| *length > 0)?;
    let body = body.get(..length)?;
    if leaf_digest(&rest[..4 + length]).0 != *checksum {
        return None;
    }
    let Body { first, entries, outcomes, forget, head, place: log_id, .. } =
        codec::decode::<Body<ByteBuf>>("journal record", body, length).ok()?;
    let entries = entries.iter().map(|bytes| Entry::from_bytes(bytes).ok()).collect::<Option<Vec<_>>>()?;
    let outcomes = outcomes.into_iter().map(|(job, digest, bytes)| {
        let bytes = bytes.into_vec();
        ShortOutcome { job, digest, bytes }
    });
    let batch = LedgerBatch { entries, outcomes: outcomes.collect(), forget, ..LedgerBatch::default() };
    Some((OldRecord { log_id, first, batch, head }, PREFIX_BYTES + length))
}
