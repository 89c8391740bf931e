//! Reads the journal that a coordinator of layout 1 or 2 left in a crash.

use std::path::Path;

use record::ledger::Entry;
use redb::StorageBackend;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use wire::{codec, digest::Digest, head::SignedHead, merkle::leaf_digest, names::JobId};

use super::{Batch, LedgerError, ShortOutcome};

/// Where records may begin: earlier versions counted in 512 bytes.
const STEP_BYTES: usize = 512;
/// Bytes of a record before its body: the checksum of what follows, and the body's length.
const PREFIX_BYTES: usize = 32 + 4;

/// A batch as it was acknowledged.
struct Written {
    /// Its term and index; layout 1 had none.
    place: Option<(u64, u64)>,
    /// The position of its first entry.
    first: u64,
    batch: Batch,
    head: SignedHead,
}

/// The body of a record.
#[derive(Serialize, Deserialize)]
struct Body<Bytes> {
    first: u64,
    entries: Vec<Bytes>,
    outcomes: Vec<(JobId, Digest, Bytes)>,
    forget: Vec<JobId>,
    head: SignedHead,
    /// These two are missing in records of earlier versions.
    #[serde(default)]
    place: Option<(u64, u64)>,
    #[serde(default)]
    memory: Option<Bytes>,
}

/// The batches that follow the first `size` entries, in order, each with the head after it.
pub(super) fn read(
    file: &dyn StorageBackend,
    path: &Path,
    size: u64,
) -> Result<Vec<(Batch, SignedHead)>, LedgerError> {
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
            // What is left of an older record, or one that was cut short.
            None => STEP_BYTES,
        };
    }
    found.retain(|written| written.first >= size);
    found.sort_by_key(|written| (written.first, written.place));
    Ok(found.into_iter().map(|written| (written.batch, written.head)).collect())
}

/// The record that begins here, and its length; none where there is none, or a part of one.
fn read_record(bytes: &[u8]) -> Option<(Written, usize)> {
    let (checksum, rest) = bytes.split_first_chunk::<32>()?;
    let (length, body) = rest.split_first_chunk::<4>()?;
    let length = usize::try_from(u32::from_le_bytes(*length)).ok().filter(|length| *length > 0)?;
    let body = body.get(..length)?;
    if leaf_digest(&rest[..4 + length]).0 != *checksum {
        return None;
    }
    let Body { first, entries, outcomes, forget, head, place, .. } =
        codec::decode::<Body<ByteBuf>>("journal record", body, length).ok()?;
    let entries = entries.iter().map(|bytes| Entry::from_bytes(bytes).ok()).collect::<Option<Vec<_>>>()?;
    let outcomes = outcomes.into_iter().map(|(job, digest, bytes)| {
        let bytes = bytes.into_vec();
        ShortOutcome { job, digest, bytes }
    });
    let batch = Batch { entries, outcomes: outcomes.collect(), forget, ..Batch::default() };
    Some((Written { place, first, batch, head }, PREFIX_BYTES + length))
}
