//! Computes the ledger's tree ahead of storage. The leader uses this to propose a batch with its resulting
//! root before any member has written it.

use wire::merkle::{Frontier, TreeRoot};

use crate::{
    batch::{LedgerBatch, Prepared},
    error::LedgerError,
    reader::LedgerReader,
};

/// The ledger's tree, including batches that are proposed but not yet written.
#[derive(Debug, Clone)]
pub struct PendingTree {
    frontier: Frontier,
    /// The time of the last entry.
    at_ms: u64,
}

impl PendingTree {
    /// Starts at the current end of `ledger`.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn of(ledger: &LedgerReader) -> Result<Self, LedgerError> {
        let head = ledger.head()?.head;
        Ok(Self { frontier: ledger.frontier(head.tree.size)?, at_ms: head.at_ms })
    }

    pub fn tree(&self) -> TreeRoot {
        self.frontier.root()
    }

    /// Adds a batch and returns it encoded as a change for the journal. The batch becomes what decoding that change
    /// yields.
    ///
    /// # Errors
    /// If the ledger would reject the batch. The tree is then unchanged.
    pub fn add(&mut self, batch: &mut LedgerBatch) -> Result<Vec<u8>, LedgerError> {
        let prepared = Prepared::new(batch, &self.frontier, self.at_ms)?;
        let change = crate::change::encode(self.tree(), batch, &prepared, None);
        self.frontier = prepared.frontier;
        self.at_ms = prepared.at_ms;
        batch.encoded = prepared.leaves;
        batch.is_replay = true;
        batch.needs_checkpoint = false;
        batch.expected_root = Some(self.tree());
        Ok(change)
    }
}
