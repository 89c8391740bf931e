//! Keeps the batch of the leader's open proposal, so that the leader need not decode and hash it again.

use std::sync::{Arc, Mutex, PoisonError};

use ledger::LedgerBatch;
use wire::merkle::TreeRoot;

/// A batch, with the change that encodes it and the tree that it continues.
pub(super) struct ProposedBatch {
    pub(super) change: Vec<u8>,
    pub(super) base: TreeRoot,
    pub(super) batch: LedgerBatch,
}

/// Clones share the proposal. A leader has one at a time.
#[derive(Clone, Default)]
pub(super) struct OwnProposal(Arc<Mutex<Option<ProposedBatch>>>);

impl OwnProposal {
    pub(super) fn keep(&self, proposed: ProposedBatch) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(proposed);
    }

    /// Returns the kept batch and advances `tree`, if `change` is that batch and continues `tree`. Another leader's change
    /// may have been committed in its place.
    pub(super) fn take(&self, change: &[u8], tree: &mut TreeRoot) -> Option<LedgerBatch> {
        let kept = self.0.lock().unwrap_or_else(PoisonError::into_inner).take()?;
        if kept.base != *tree || kept.change != change {
            return None;
        }
        *tree = kept.batch.expected_root?;
        Some(kept.batch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_is_taken_only_for_its_own_change_on_its_own_tree() {
        let of_size = |size| TreeRoot { size, ..TreeRoot::empty() };
        for (change, size, is_taken) in [("own", 1, true), ("other", 1, false), ("own", 2, false)] {
            let own = OwnProposal::default();
            let batch = LedgerBatch { expected_root: Some(of_size(5)), ..LedgerBatch::default() };
            own.keep(ProposedBatch { change: "own".into(), base: of_size(1), batch });
            let mut tree = of_size(size);
            assert_eq!(own.take(change.as_bytes(), &mut tree).is_some(), is_taken);
            assert_eq!(tree.size, if is_taken { 5 } else { size });
        }
    }
}
