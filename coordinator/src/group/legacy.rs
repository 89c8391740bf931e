//! Turns a member into a standalone coordinator after its group is lost.
//!
//! Every entry that was reported to a client is in the logs of a majority. This member may hold such an entry
//! without knowing that it was committed, so it applies its whole log. No other member remains to contradict
//! it.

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

/// Applies the member's whole Raft log to the ledger and leaves the group permanently. If interrupted, it
/// must be run again, because the group may commit different entries.
///
/// # Errors
/// Fails if the state cannot be used. The directory then still belongs to the group.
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

/// Applies in memory the entries that [`go_alone`] would add to the ledger of a stopped member. Returns the
/// number of added entries.
///
/// # Errors
/// Fails if the log or the key cannot be read, or if the log does not continue the ledger.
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

/// Returns the proposals in a member's log, whether or not they are committed.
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
