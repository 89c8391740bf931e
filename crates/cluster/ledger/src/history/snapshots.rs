//! Reads the state snapshots of earlier versions, whose names for a format began with their own version number.

use redb::TableDefinition;

use crate::{
    apply::EntryRun,
    reader::applied::Applied,
    tables::{SnapshotTable, past::PastChange},
};

/// The table of a snapshot in the first format, which holds every finished job and the list of files. If a current
/// snapshot exists as well, an earlier version has run since it was written, and it is out of date.
pub(crate) const FIRST_TABLE: SnapshotTable = TableDefinition::new("memory");
pub(crate) const FIRST_FORMAT: &str = "0.2.0/state-1";

/// Returns the present name of a snapshot's format.
pub(crate) fn format_name(stored: &str) -> &str {
    if stored == "0.2.0/state-2" { "state-2" } else { stored }
}

/// Moves the finished jobs and the list of files from a state in the first format to their tables.
pub(crate) fn upgrade(applied: &mut Applied, run: &mut EntryRun<'_>) {
    let history = applied.state.upgrade();
    run.past.extend(history.files.into_iter().map(PastChange::FileSubmitted));
    for retired in history.retired {
        run.retire(applied, retired);
    }
}
