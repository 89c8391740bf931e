//! Reads what earlier versions stored for a member. These formats are frozen.
//!
//! | stored | upgrade |
//! |---|---|
//! | the Raft log, as chunk files in the directory `log` (`chunks.rs`, `replay.rs`) | the member's first start moves it into the journal, and deletes the directory |
//! | a vote without the flag for its order | it is read as it is, and the next vote replaces it |

mod chunks;
mod replay;

use std::{fs, io, path::Path, sync::Arc};

use bytes::Bytes;
use journal::{JournalOp, Payload};
use wire::codec;

use self::replay::ReplayedLog;
use crate::{
    EntryPayload,
    raft_types::{NOBODY, Vote},
};

/// The subdirectory of a member's directory that holds the chunk files.
const LOG_DIR: &str = "log";

/// Returns the operations that recreate a member's chunked log in a journal, or none if it has no such log. Nothing
/// in `member_dir` is modified.
///
/// # Errors
/// Fails if the log cannot be read, and with [`io::ErrorKind::InvalidData`] if it is damaged.
pub fn read_log(member_dir: &Path) -> io::Result<Vec<JournalOp>> {
    let ReplayedLog { state, entries } = ReplayedLog::read(&member_dir.join(LOG_DIR))?;
    let mut operations = Vec::new();
    operations.extend(state.vote.map(JournalOp::Vote));
    operations.extend(state.committed.map(JournalOp::Commit));
    operations.extend(state.purged.map(JournalOp::Purge));
    operations.extend(state.snapshot.map(|bytes| JournalOp::Snapshot(bytes.into())));
    for (id, bytes) in entries.into_values() {
        let decoded = codec::decode::<EntryPayload>("change", &bytes, bytes.len());
        let payload = match decoded.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))? {
            EntryPayload::Normal(change) => Payload::Change(change.0),
            _ => Payload::Control(Arc::new(bytes.into())),
        };
        operations.push(JournalOp::Append(id, payload));
    }
    Ok(operations)
}

/// Returns the proposals in a member's chunked log, whether or not they are committed.
///
/// # Errors
/// As [`read_log`].
pub fn read_proposals(member_dir: &Path) -> io::Result<Vec<Bytes>> {
    let proposal = |operation| match operation {
        JournalOp::Append(_, Payload::Change(bytes)) => Some(Bytes::copy_from_slice(&bytes)),
        _ => None,
    };
    Ok(read_log(member_dir)?.into_iter().filter_map(proposal).collect())
}

/// Deletes a member's chunked log, if it has one. The journal must hold it durably.
pub(crate) fn remove_log(member_dir: &Path) -> io::Result<()> {
    let dir = member_dir.join(LOG_DIR);
    if dir.exists() { fs::remove_dir_all(dir) } else { Ok(()) }
}

/// Decodes a vote in which the highest bit of the member number also meant "elected".
///
/// It counts as an uncommitted vote for a candidate that may not exist. The member then votes for no other candidate
/// in that term, but follows any leader.
pub(crate) fn decode_vote(term: u64, candidate: u64) -> Vote {
    Vote::new(term, candidate.checked_sub(1).unwrap_or(NOBODY))
}
