//! Encodes a batch as an entry of the journal, and fits such an entry to a ledger.
//!
//! A change names the tree that it builds on. If the ledger has grown beyond that tree, the ledger has the change already, or a
//! deposed leader proposed it. It is skipped in both cases, so changes can be replayed after a crash.

use record::ledger::Entry;
use serde::{Deserialize, Serialize};
use serde_bytes::{ByteBuf, Bytes};
use wire::{codec, digest::Digest, head::SignedHead, merkle::TreeRoot, names::JobId};

use super::{Batch, Reader, ShortOutcome, commit::Prepared};

#[derive(Serialize, Deserialize)]
struct Change<B> {
    base: TreeRoot,
    /// The canonical bytes of each entry.
    entries: Vec<B>,
    outcomes: Vec<(JobId, Digest, B)>,
    forget: Vec<JobId>,
    then: TreeRoot,
    /// A head is signed only for committed entries, so only a single coordinator's changes have one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    head: Option<SignedHead>,
}

/// Why a change does not fit a ledger.
#[derive(Debug, thiserror::Error)]
pub enum Misfit {
    #[error(
        "a change follows entry {follows}, and the ledger here ends before entry {ends}: it has lost some"
    )]
    Gap { follows: u64, ends: u64 },
    #[error("the coordinator that leads runs a newer version; install it here as well ({0})")]
    Newer(#[from] codec::DecodeError),
    #[error(
        "the first {0} entries here are others than those of the group: this ledger has gone on alone; start with an empty --state-dir to join again"
    )]
    Diverged(u64),
    #[error(transparent)]
    Ledger(#[from] std::sync::Arc<super::LedgerError>),
}

pub(super) fn encode(
    base: TreeRoot,
    batch: &Batch,
    prepared: &Prepared,
    head: Option<SignedHead>,
) -> Vec<u8> {
    let entries: Vec<&Bytes> = prepared.leaves.iter().map(|(_, bytes)| Bytes::new(bytes)).collect();
    let outcomes = batch
        .outcomes
        .iter()
        .map(|outcome| (outcome.job, outcome.digest, Bytes::new(&outcome.bytes)))
        .collect();
    let room_bytes = 1024 + entries.iter().map(|bytes| bytes.len() + 8).sum::<usize>();
    let then = head.map_or_else(|| prepared.frontier.root(), |signed| signed.head.tree);
    codec::encode_with_room(
        &Change { base, entries, outcomes, forget: batch.forget.clone(), then, head },
        room_bytes,
    )
}

/// Decodes a change whose base is `tree`, and advances `tree`. Returns none for a change on an earlier base.
///
/// # Errors
/// If the change cannot be one of this ledger.
pub fn fit(
    ledger: &Reader,
    change: &[u8],
    tree: &mut TreeRoot,
) -> Result<Option<(Batch, Option<SignedHead>)>, Misfit> {
    let Change::<ByteBuf> { base, entries, outcomes, forget, then, head } =
        codec::decode("change", change, change.len())?;
    if base.size > tree.size {
        return Err(Misfit::Gap { follows: base.size, ends: tree.size });
    }
    if base != *tree {
        return match ledger.root(base.size) {
            Ok(past) if past != base => Err(Misfit::Diverged(base.size)),
            Ok(_) | Err(super::LedgerError::ArchiveMissing { .. }) => Ok(None),
            Err(error) => Err(Misfit::Ledger(error.into())),
        };
    }
    // The leader encoded them, and `then` vouches for these very bytes.
    let encoded: Vec<Vec<u8>> = entries.into_iter().map(ByteBuf::into_vec).collect();
    let entries = encoded
        .iter()
        .map(|bytes| codec::decode::<Entry>("ledger entry", bytes, bytes.len()))
        .collect::<Result<_, _>>()?;
    let outcomes = outcomes
        .into_iter()
        .map(|(job, digest, bytes)| ShortOutcome { job, digest, bytes: bytes.into_vec() })
        .collect();
    *tree = then;
    Ok(Some((
        Batch { entries, encoded, outcomes, forget, comes_again: true, then: Some(then), ..Batch::default() },
        head,
    )))
}
