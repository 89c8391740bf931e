//! Reads and applies the whole log of a member whose group is lost.
//!
//! Every entry that was reported to a client is in the logs of a majority. This member may hold such an entry
//! without knowing that it was committed, so it applies its whole log. No other member remains to contradict
//! it.

use std::{io, path::Path};

use bytes::Bytes;
use journal::JournalContents;
use ledger::{
    LedgerReader,
    change::{ChangeError, decode_next},
    stopped_journal,
};
use tracing::warn;
use transport::identity;
use wire::merkle::TreeRoot;

use super::{membership::Membership, own_proposal::OwnProposal, shared_ledger::apply_proposals};
use crate::server::{
    ServeError,
    local_ledger::{LocalLedger, StateLocation},
};

/// Applies the member's whole Raft log to the ledger, and returns the ledger's tree. The member cannot return to the group
/// afterwards, which may commit different entries. A backup has no membership and no log.
pub(super) async fn apply_whole_log(
    location: StateLocation<'_>,
    membership: Option<&Membership>,
) -> Result<TreeRoot, ServeError> {
    let failed = || ServeError::state(location.state_dir);
    let disk = LocalLedger::open(location)?;
    let mut log_proposals = Vec::new();
    if let Some(membership) = membership {
        let journal = disk.journal().with_contents(JournalContents::clone);
        log_proposals = proposals(&journal, membership, location.state_dir).map_err(failed())?;
        (Membership { is_leaving: true, ..membership.clone() }).write(location.state_dir).map_err(failed())?;
    }
    let mut last = 0;
    for proposal in log_proposals {
        match apply_proposals(&disk, &OwnProposal::default(), &mut last, vec![proposal]).await {
            Ok(_) => {}
            Err(ChangeError::Gap { follows, ends }) => {
                warn!(
                    follows,
                    ends, "this coordinator was catching up: the last changes of the group are lost"
                );
                break;
            }
            Err(misfit) => return Err(failed()(io::Error::other(misfit.to_string()))),
        }
    }
    let synced = disk.sync().await;
    let head = synced.map_err(|error| failed()(io::Error::other(error.to_string())))?;
    disk.close();
    Ok(head.head.tree)
}

/// Returns the tree after each proposal that the log holds beyond the ledger. Blocks on the disk.
pub(super) fn trees_in_log(disk: &LocalLedger) -> Vec<TreeRoot> {
    let mut tree = disk.head().head.tree;
    let mut trees = Vec::new();
    for proposal in disk.journal().with_contents(JournalContents::clone).changes() {
        match decode_next(disk.reader(), proposal, &mut tree) {
            Ok(batch) => trees.extend(batch.map(|_| tree)),
            Err(error) => {
                warn!(%error, "the end of this member's log is not compared with the leader's ledger");
                break;
            }
        }
    }
    trees
}

/// Applies in memory the entries that a recovery would add to the ledger of a stopped member.
/// Returns the number of added entries.
///
/// # Errors
/// Fails if the log or the key cannot be read, or if the log does not continue the ledger.
pub fn overlay_log(state_dir: &Path, ledger: &LedgerReader) -> io::Result<u64> {
    let Some(membership) = Membership::read(state_dir)? else { return Ok(0) };
    let key = identity::load(state_dir)
        .map_err(io::Error::other)?
        .ok_or_else(|| io::Error::other("the coordinator's key is missing"))?;
    let mut tree = ledger.head().map_err(io::Error::other)?.head.tree;
    let size = tree.size;
    for proposal in proposals(&stopped_journal(state_dir).map_err(io::Error::other)?, &membership, state_dir)?
    {
        if let Some((batch, _)) = decode_next(ledger, &proposal, &mut tree).map_err(io::Error::other)? {
            ledger.append_in_memory(batch, &key).map_err(io::Error::other)?;
        }
    }
    Ok(tree.size - size)
}

/// Returns the proposals in a member's log, whether or not they are committed.
fn proposals(journal: &JournalContents, membership: &Membership, state_dir: &Path) -> io::Result<Vec<Bytes>> {
    if journal.member == Some(membership.member) {
        return Ok(journal.changes().map(Bytes::copy_from_slice).collect());
    }
    group::history::read_proposals(&Membership::dir(state_dir))
}
