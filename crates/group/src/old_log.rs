//! Reads the folder of [`raft_log`] files in which older versions kept Raft's log.

use std::{
    fs, io,
    path::Path,
    sync::{Arc, mpsc::SyncSender},
};

use journal::{Operation, Payload};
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

/// The operations that put the same log into a journal; none if there is no such folder. The folder is not changed.
///
/// # Errors
/// If the log cannot be read, or there is no room for a temporary copy.
pub fn read_old_log(folder: &Path) -> io::Result<Vec<Operation>> {
    let files = match fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        files => files?,
    };
    // Opening a log repairs its end.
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
    let (state, mut operations) = (log.log_state(), Vec::new());
    operations.extend(state.vote().copied().map(Operation::Vote));
    operations.extend(state.committed().copied().map(Operation::Commit));
    operations.extend(state.purged().copied().map(Operation::Purge));
    operations.extend(state.user_data.clone().map(|bytes| Operation::Snapshot(bytes.into())));
    for found in log.read(0, u64::MAX) {
        let (id, bytes) = found?;
        let payload = match codec::decode::<EntryPayload<Types>>("change", &bytes, bytes.len())
            .map_err(io::Error::other)?
        {
            EntryPayload::Normal(change) => Payload::Change(change.0),
            _ => Payload::Control(Arc::new(bytes.into())),
        };
        operations.push(Operation::Append(id, payload));
    }
    Ok(operations)
}
