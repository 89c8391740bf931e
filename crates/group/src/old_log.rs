//! Reads the directory of [`raft_log`] files in which older versions stored the Raft log.

use std::{
    fs, io,
    path::Path,
    sync::{Arc, mpsc::SyncSender},
};

use journal::{JournalOp, Payload};
use openraft::EntryPayload;
use raft_log::{Config, RaftLog};
use wire::codec;

use crate::Types;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Format;

impl raft_log::Types for Format {
    type LogId = (u64, u64);
    type LogPayload = Vec<u8>;
    type Vote = (u64, u64);
    type Callback = SyncSender<io::Result<()>>;
    type UserData = Vec<u8>;

    fn log_index((_, index): &Self::LogId) -> u64 {
        *index
    }

    fn payload_size(payload: &Self::LogPayload) -> u64 {
        payload.len() as u64
    }
}

/// Returns the operations that recreate the log in a journal, or none if the directory does not exist. The
/// directory is not modified.
///
/// # Errors
/// Fails if the log cannot be read or a temporary copy cannot be written.
pub fn read_old_log(dir: &Path) -> io::Result<Vec<JournalOp>> {
    let files = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        files => files?,
    };
    // Work on a copy, because opening a log repairs its tail.
    let copy = tempfile::tempdir()?;
    for file in files {
        let file = file?;
        io::copy(
            &mut fs::File::open(file.path())?,
            &mut fs::File::create(copy.path().join(file.file_name()))?,
        )?;
    }
    let mut config = Config::new(copy.path().display());
    config.wal.read_buffer_size = Some(1024 * 1024);
    config.log_cache_capacity = Some(1024 * 1024);
    let log = RaftLog::<Format>::open(Arc::new(config))?;
    let state = log.log_state();
    let mut operations = Vec::new();
    operations.extend(state.vote().copied().map(JournalOp::Vote));
    operations.extend(state.committed().copied().map(JournalOp::Commit));
    operations.extend(state.purged().copied().map(JournalOp::Purge));
    operations.extend(state.user_data.clone().map(|bytes| JournalOp::Snapshot(bytes.into())));
    for found in log.read(0, u64::MAX) {
        let (id, bytes) = found?;
        let payload = match codec::decode::<EntryPayload<Types>>("change", &bytes, bytes.len())
            .map_err(io::Error::other)?
        {
            EntryPayload::Normal(change) => Payload::Change(change.0),
            _ => Payload::Control(Arc::new(bytes.into())),
        };
        operations.push(JournalOp::Append(id, payload));
    }
    Ok(operations)
}

#[cfg(test)]
mod tests {
    use raft_log::api::raft_log_writer::RaftLogWriter;

    use super::*;

    #[test]
    fn the_vote_and_the_entries_of_an_old_log_are_read() {
        let dir = tempfile::tempdir().unwrap();
        let mut log = RaftLog::<Format>::open(Arc::new(Config::new(dir.path().display()))).unwrap();
        let blank = b"\xa5Blank".to_vec();
        let change = b"\x81\xa6Normal\xc4\x02hi".to_vec();
        log.save_vote((5, 3)).unwrap();
        log.append([((2, 0), blank.clone()), ((2, 1), blank.clone()), ((2, 2), change)]).unwrap();
        log.purge((2, 0)).unwrap();
        let (sender, synced) = std::sync::mpsc::sync_channel(1);
        log.flush(true, Some(sender)).unwrap();
        synced.recv().unwrap().unwrap();
        let expected = [
            JournalOp::Vote((5, 3)),
            JournalOp::Purge((2, 0)),
            JournalOp::Append((2, 1), Payload::Control(Arc::new(blank.into()))),
            JournalOp::Append((2, 2), Payload::Change(Arc::new(b"hi".to_vec().into()))),
        ];
        assert_eq!(read_old_log(dir.path()).unwrap(), expected);
    }
}
