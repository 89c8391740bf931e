//! Stores the [entry levels](wire::limits::ENTRY_LEVEL) that the other members have named.
//!
//! A member that is away when the group starts would otherwise count as an old one, and the leader could write no floor
//! for the numbers of locks.

use std::{collections::BTreeMap, fs, io, path::Path};

use cli::replace_file::{FileSync, replace_file};
use tokio::sync::watch;
use tracing::debug;
use transport::{directory::sync_directory, task};

use super::GROUP_DIR;

const FILE: &str = "entry-levels.json";

/// The levels by member number.
pub(super) type EntryLevels = BTreeMap<u64, u32>;

/// Returns no levels if the file is missing or damaged. The members then name them again.
pub(super) fn read(state_dir: &Path) -> EntryLevels {
    let bytes = fs::read(state_dir.join(GROUP_DIR).join(FILE)).unwrap_or_default();
    serde_json::from_slice(&bytes).unwrap_or_default()
}

/// Stores each change. A write that fails is repeated after the next round of probes.
pub(super) async fn store_changes(state_dir: &Path, mut levels: watch::Receiver<EntryLevels>) {
    let mut stored = levels.borrow_and_update().clone();
    while levels.changed().await.is_ok() {
        let current = levels.borrow_and_update().clone();
        if current == stored {
            continue;
        }
        let folder = state_dir.join(GROUP_DIR);
        match task::spawn_blocking(move || write(&folder, &current).map(|()| current)).await {
            Ok(Ok(written)) => stored = written,
            Ok(Err(error)) => debug!(%error, "the members' entry levels were not stored"),
            Err(_) => return,
        }
    }
}

fn write(folder: &Path, levels: &EntryLevels) -> io::Result<()> {
    replace_file(&folder.join(FILE), &serde_json::to_vec(levels)?, FileSync::Content)?;
    sync_directory(folder)
}
