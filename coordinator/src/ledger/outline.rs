//! How a ledger grows with batches that are not written yet: what others are told of a batch before anybody has it.

use wire::merkle::{Frontier, TreeRoot};

use super::{Batch, LedgerError, Reader, commit::Prepared};

/// A ledger that grows in thought.
#[derive(Debug, Clone)]
pub struct Outline {
    frontier: Frontier,
    /// The time of the last entry.
    at_ms: u64,
}

impl Outline {
    /// Begins where a ledger ends.
    ///
    /// # Errors
    /// When it cannot be read.
    pub fn of(ledger: &Reader) -> Result<Self, LedgerError> {
        let head = ledger.head()?.head;
        Ok(Self { frontier: ledger.frontier(head.tree.size)?, at_ms: head.at_ms })
    }

    /// How many entries it has, and their root.
    pub fn tree(&self) -> TreeRoot {
        self.frontier.root()
    }

    /// Adds a batch; returns it as a change for the journal.
    ///
    /// # Errors
    /// When the ledger would refuse it; then nothing is added.
    pub fn add(&mut self, batch: &mut Batch) -> Result<Vec<u8>, LedgerError> {
        let prepared = Prepared::new(batch, &self.frontier, self.at_ms)?;
        let change = super::change::encode(self.tree(), batch, &prepared, None);
        (self.frontier, self.at_ms) = (prepared.frontier, prepared.at_ms);
        Ok(change)
    }
}
