//! A coordinator whose group is lost goes on alone, with all that it has of it.
//!
//! What somebody was told was in the logs of more than half of them. This one may have it without knowing that it was decided, so
//! everything in its log counts: nobody is left who could say otherwise.

use std::{
    io,
    {fs, path::Path},
};

use group::Legacy;
use tracing::warn;
use transport::identity;

use super::{
    membership::Membership,
    shared_ledger::{Untaken, fit, take},
};
use crate::{
    ledger::Reader,
    server::{
        ServeError,
        disk::{Disk, Home},
    },
};

/// Takes what is in the log of the group into the ledger, and leaves the group for good. Where that is interrupted it must be done again:
/// the group may decide otherwise.
///
/// # Errors
/// [`ServeError`] when the state cannot be used; then it still belongs to the group.
pub async fn go_alone(home: Home<'_>) -> Result<(), ServeError> {
    let failed = || ServeError::state(home.state_dir);
    let Some(membership) = Membership::read(home.state_dir).map_err(failed())? else { return Ok(()) };
    let disk = Disk::open(home)?;
    let mut legacy = Legacy::open(&Membership::log_folder(home.state_dir)).map_err(failed())?;
    (Membership { leaves: true, ..membership }).write(home.state_dir).map_err(failed())?;
    let mut last = 0;
    loop {
        let changes = legacy.some_more().map_err(failed())?;
        if changes.is_empty() {
            break;
        }
        match take(&disk, &mut last, changes).await {
            Ok(_) => {}
            Err(Untaken::Gap { follows, ends }) => {
                warn!(
                    follows,
                    ends, "this coordinator was catching up: the last changes of the group are lost"
                );
                break;
            }
            Err(untaken) => return Err(failed()(io::Error::other(untaken.to_string()))),
        }
    }
    let settled = disk.settle().await;
    settled.map_err(|error| failed()(io::Error::other(error.to_string())))?;
    disk.close();
    Membership::forget(home.state_dir).map_err(failed())
}

/// Adds to the ledger of a stopped member, in memory, what [`go_alone`] would add. Returns the number of added entries.
///
/// # Errors
/// If the log or the key cannot be read, or the log does not continue the ledger.
pub fn overlay_log(state_dir: &Path, ledger: &Reader) -> io::Result<u64> {
    let files = match fs::read_dir(Membership::log_folder(state_dir)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(0),
        files => files?,
    };
    // Opening a log repairs its end and writes a mark beside it, so a copy is opened.
    let scratch = tempfile::tempdir()?;
    let copy = scratch.path().join("log");
    fs::create_dir(&copy)?;
    for file in files {
        let file = file?;
        io::copy(&mut fs::File::open(file.path())?, &mut fs::File::create(copy.join(file.file_name()))?)?;
    }
    let key = identity::load(state_dir)
        .map_err(io::Error::other)?
        .ok_or_else(|| io::Error::other("the coordinator's key is missing"))?;
    let mut tree = ledger.head().map_err(io::Error::other)?.head.tree;
    let (mut log, size) = (Legacy::open(&copy)?, tree.size);
    loop {
        let changes = log.some_more()?;
        if changes.is_empty() {
            return Ok(tree.size - size);
        }
        for change in changes {
            if let Some(batch) = fit(ledger, &change, &mut tree).map_err(io::Error::other)? {
                ledger.append_in_memory(batch, &key).map_err(io::Error::other)?;
            }
        }
    }
}
