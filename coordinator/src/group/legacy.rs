//! A coordinator whose group is lost goes on alone, with all that it has of it.
//!
//! What somebody was told was in the logs of more than half of them. This one may have it without knowing that it was decided, so
//! everything in its log counts: nobody is left who could say otherwise.

use std::{io, path::Path};

use bytes::Bytes;
use journal::{Contents, Operation, Payload};
use tracing::warn;
use transport::identity;

use super::{membership::Membership, shared_ledger::take};
use crate::{
    ledger::{
        Reader,
        change::{Misfit, fit},
        stopped_journal,
    },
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
    let changes =
        changes(&disk.journal().look(Contents::clone), &membership, home.state_dir).map_err(failed())?;
    (Membership { leaves: true, ..membership }).write(home.state_dir).map_err(failed())?;
    let mut last = 0;
    for change in changes {
        match take(&disk, &mut last, vec![change]).await {
            Ok(_) => {}
            Err(Misfit::Gap { follows, ends }) => {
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
    let Some(membership) = Membership::read(state_dir)? else { return Ok(0) };
    let key = identity::load(state_dir)
        .map_err(io::Error::other)?
        .ok_or_else(|| io::Error::other("the coordinator's key is missing"))?;
    let mut tree = ledger.head().map_err(io::Error::other)?.head.tree;
    let size = tree.size;
    for change in changes(&stopped_journal(state_dir).map_err(io::Error::other)?, &membership, state_dir)? {
        if let Some((batch, _)) = fit(ledger, &change, &mut tree).map_err(io::Error::other)? {
            ledger.append_in_memory(batch, &key).map_err(io::Error::other)?;
        }
    }
    Ok(tree.size - size)
}

/// The changes in a member's log, committed or not.
fn changes(journal: &Contents, membership: &Membership, state_dir: &Path) -> io::Result<Vec<Bytes>> {
    if journal.member == Some(membership.member) {
        return Ok(journal.changes().map(Bytes::copy_from_slice).collect());
    }
    let change = |operation| match operation {
        Operation::Append(_, Payload::Change(bytes)) => Some(Bytes::copy_from_slice(&bytes)),
        _ => None,
    };
    Ok(group::read_old_log(&Membership::log_folder(state_dir))?.into_iter().filter_map(change).collect())
}
