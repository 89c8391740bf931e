//! Frozen: what a worker assumes of the state directories that earlier versions wrote.

use std::{fs, path::Path};

/// The quorum of an outcome's file that has none beside it, since earlier versions stored none. It is that of the
/// default policy.
pub(super) const UNSTORED_QUORUM: u32 = 2;

/// Gives a directory of checkpoints that names no author to the first one that opens it.
pub(super) fn adopt_checkpoints(directory: &Path, author: &str) {
    let task = directory.file_name().and_then(|name| name.to_str()?.split_once('-')).map(|(task, _)| task);
    if directory.extension().is_none() && task.is_some_and(|task| blake3::Hash::from_hex(task).is_ok()) {
        // After a failure, the task is computed from its start.
        let _ = fs::rename(directory, directory.with_extension(author));
    }
}
