//! Encodes a batch as a change, the payload of a journal entry, and decodes such a change against a ledger.
//!
//! A change names the tree that it builds on. If the ledger has grown past that tree, either the change is
//! already applied or a deposed leader proposed it. Both kinds are skipped, so changes can be replayed after
//! a crash.

use record::ledger::Entry;
use serde::{Deserialize, Serialize};
use serde_bytes::{ByteBuf, Bytes};
use wire::{codec, digest::Digest, head::SignedHead, ids::JobId, merkle::TreeRoot};

use crate::{
    batch::{LedgerBatch, Prepared, ShortOutcome, leaf},
    reader::LedgerReader,
};

#[derive(Serialize, Deserialize)]
struct EncodedBatch<B> {
    base: TreeRoot,
    /// The canonical bytes of each entry.
    entries: Vec<B>,
    outcomes: Vec<(JobId, Digest, B)>,
    forget: Vec<JobId>,
    #[serde(rename = "then")]
    expected_root: TreeRoot,
    /// Heads are signed only for committed entries, so only a standalone coordinator's changes carry one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    head: Option<SignedHead>,
}

/// Why a change cannot be applied to a ledger.
#[derive(Debug, thiserror::Error)]
pub enum ChangeError {
    #[error(
        "a change follows entry {follows}, but the local ledger ends before entry {ends}: it has lost entries"
    )]
    Gap { follows: u64, ends: u64 },
    #[error("the leader runs a newer version; install it here as well ({0})")]
    Newer(#[from] codec::DecodeError),
    #[error(
        "the first {0} entries here differ from those of the group: this ledger has continued alone; start with an empty --state-dir to join again"
    )]
    Diverged(u64),
    #[error(transparent)]
    Ledger(#[from] std::sync::Arc<crate::LedgerError>),
}

pub(crate) fn encode(
    base: TreeRoot,
    batch: &LedgerBatch,
    prepared: &Prepared,
    head: Option<SignedHead>,
) -> Vec<u8> {
    let entries: Vec<&Bytes> = prepared.leaves.iter().map(|(_, bytes)| Bytes::new(bytes)).collect();
    let outcomes = batch
        .outcomes
        .iter()
        .map(|outcome| (outcome.job, outcome.digest, Bytes::new(&outcome.bytes)))
        .collect();
    let entry_bytes: usize = entries.iter().map(|bytes| bytes.len() + 8).sum();
    let outcome_bytes: usize = batch.outcomes.iter().map(|outcome| outcome.bytes.len() + 80).sum();
    let capacity_bytes = 1024 + entry_bytes + outcome_bytes;
    let expected_root = head.map_or_else(|| prepared.frontier.root(), |signed| signed.head.tree);
    codec::encode_with_capacity(
        &EncodedBatch { base, entries, outcomes, forget: batch.forget.clone(), expected_root, head },
        capacity_bytes,
    )
}

/// Decodes a change whose base is `tree`, and advances `tree`. Returns `None` for a change with an earlier
/// base.
///
/// # Errors
/// If the change cannot be decoded or does not belong to this ledger.
pub fn decode_next(
    ledger: &LedgerReader,
    change: &[u8],
    tree: &mut TreeRoot,
) -> Result<Option<(LedgerBatch, Option<SignedHead>)>, ChangeError> {
    let EncodedBatch::<ByteBuf> { base, entries, outcomes, forget, expected_root, head } =
        codec::decode("change", change, change.len())?;
    if base.size > tree.size {
        return Err(ChangeError::Gap { follows: base.size, ends: tree.size });
    }
    if base != *tree {
        return match ledger.root(base.size) {
            Ok(past) if past != base => Err(ChangeError::Diverged(base.size)),
            Ok(_) | Err(crate::LedgerError::ArchiveMissing { .. } | crate::LedgerError::Expired(_)) => {
                Ok(None)
            }
            Err(error) => Err(ChangeError::Ledger(error.into())),
        };
    }
    // Keep the leader's encoding, because the expected root covers exactly these bytes.
    let encoded: Vec<_> = entries.into_iter().map(ByteBuf::into_vec).map(leaf).collect();
    let entries = encoded
        .iter()
        .map(|(_, bytes)| codec::decode::<Entry>("ledger entry", bytes, bytes.len()))
        .collect::<Result<_, _>>()?;
    let outcomes = outcomes
        .into_iter()
        .map(|(job, digest, bytes)| ShortOutcome { job, digest, bytes: bytes.into_vec() })
        .collect();
    *tree = expected_root;
    Ok(Some((
        LedgerBatch {
            entries,
            encoded,
            outcomes,
            forget,
            is_replay: true,
            expected_root: Some(expected_root),
            ..LedgerBatch::default()
        },
        head,
    )))
}
