//! Defines a batch of entries on its way into the ledger: as it is submitted, encoded, and committed.

use job::outcome::Outcome;
use record::ledger::{Entry, Record, may_follow};
use wire::{
    digest::Digest,
    head::{Head, SignedHead},
    identity::SecretKey,
    ids::JobId,
    limits::{LEDGER_ENTRY_BYTES_MAX, ROW_OUTCOME_BYTES_MAX},
    merkle::{Frontier, TreeRoot, leaf_digest},
};

use crate::error::LedgerError;

/// The content of one atomic commit.
#[derive(Debug, Clone, Default)]
pub struct LedgerBatch {
    pub entries: Vec<Entry>,
    /// The leaf digests and the canonical bytes of a prefix of `entries`, as far as they are known.
    pub encoded: Vec<(Digest, Vec<u8>)>,
    /// Accepted outcomes that are needed after a restart.
    pub outcomes: Vec<ShortOutcome>,
    /// Jobs whose stored outcomes are to be deleted.
    pub forget: Vec<JobId>,
    /// Whether the batch is durable elsewhere and will be replayed after a crash. If so, the commit does not
    /// wait for the disk.
    pub is_replay: bool,
    /// Whether the database itself must be durable before the batch counts as written.
    pub needs_checkpoint: bool,
    /// The root that the ledger must have after this batch, if Raft has committed one. On a mismatch the
    /// ledger stops accepting writes.
    pub expected_root: Option<TreeRoot>,
}

impl LedgerBatch {
    pub(crate) fn check_root(&self, root: TreeRoot) -> Result<(), LedgerError> {
        if self.expected_root.is_some_and(|expected| expected != root) {
            return Err(LedgerError::RootMismatch { entries: root.size });
        }
        Ok(())
    }

    /// Appends the batch that follows this one.
    pub fn extend(&mut self, next: Self) {
        let Self { entries, encoded, outcomes, forget, is_replay, needs_checkpoint, expected_root } = next;
        self.needs_checkpoint |= needs_checkpoint;
        self.expected_root =
            if entries.is_empty() { expected_root.or(self.expected_root) } else { expected_root };
        if self.encoded.len() == self.entries.len() {
            self.encoded.extend(encoded);
        }
        self.entries.extend(entries);
        self.outcomes.extend(outcomes);
        self.forget.extend(forget);
        self.is_replay &= is_replay;
    }
}

/// An accepted outcome of at most [`ROW_OUTCOME_BYTES_MAX`] bytes,
/// stored in the database next to the entries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShortOutcome {
    pub job: JobId,
    pub digest: Digest,
    /// The canonical encoding.
    pub bytes: Vec<u8>,
}

/// The checked and encoded entries of a batch, and the tree that results from appending them.
pub(crate) struct Prepared {
    /// The position of the first entry.
    pub(crate) first: u64,
    pub(crate) leaves: Vec<(Digest, Vec<u8>)>,
    /// The inner nodes that these leaves complete.
    pub(crate) complete: Vec<(u64, Digest)>,
    /// The tree after the batch.
    pub(crate) frontier: Frontier,
    /// The time of the last entry.
    pub(crate) at_ms: u64,
}

impl Prepared {
    /// Prepares a batch for a ledger whose tree is `frontier` and whose last timestamp is `last_ms`. An entry
    /// whose timestamp fails `may_follow` gets the previous entry's timestamp.
    ///
    /// # Errors
    /// If an entry or outcome is too long, an outcome does not match its digest, or the batch contains a
    /// founding entry.
    pub(crate) fn new(
        batch: &mut LedgerBatch,
        frontier: &Frontier,
        last_ms: u64,
    ) -> Result<Self, LedgerError> {
        for ShortOutcome { digest, bytes, .. } in &batch.outcomes {
            if bytes.len() > ROW_OUTCOME_BYTES_MAX {
                return Err(too_long("a short outcome", bytes.len(), ROW_OUTCOME_BYTES_MAX));
            }
            if Outcome::digest_of_bytes(bytes) != *digest {
                return Err(LedgerError::WrongDigest { what: "outcome" });
            }
        }
        if batch.entries.iter().any(|entry| matches!(entry.record, Record::Founded { .. })) {
            return Err(LedgerError::FoundedAgain);
        }
        Self::encode(&mut batch.entries, std::mem::take(&mut batch.encoded), frontier, last_ms)
    }

    /// Like [`Prepared::new`], but also accepts the founding entry.
    ///
    /// # Errors
    /// If an entry is too long.
    pub(crate) fn encode(
        entries: &mut [Entry],
        encoded: Vec<(Digest, Vec<u8>)>,
        frontier: &Frontier,
        last_ms: u64,
    ) -> Result<Self, LedgerError> {
        let mut frontier = frontier.clone();
        let mut at_ms = last_ms;
        let first = frontier.size();
        let mut leaves = Vec::with_capacity(entries.len());
        let mut complete = Vec::with_capacity(entries.len());
        let mut encoded = encoded.into_iter();
        for entry in entries {
            let mut known = encoded.next();
            if !may_follow(at_ms, entry.at_ms) {
                entry.at_ms = at_ms;
                known = None;
            }
            at_ms = entry.at_ms;
            let (digest, bytes) = known.unwrap_or_else(|| leaf(entry.to_bytes()));
            if bytes.len() > LEDGER_ENTRY_BYTES_MAX {
                return Err(too_long("an entry", bytes.len(), LEDGER_ENTRY_BYTES_MAX));
            }
            frontier.push(digest, |number, digest| {
                if number % 2 == 1 {
                    complete.push((number, digest));
                }
            })?;
            leaves.push((digest, bytes));
        }
        Ok(Self { first, leaves, complete, frontier, at_ms })
    }

    /// Signs the head of the ledger after this batch.
    pub(crate) fn head(&self, key: &SecretKey) -> SignedHead {
        Head { coordinator: key.node_id(), tree: self.frontier.root(), at_ms: self.at_ms }.sign(key)
    }
}

/// A committed batch that is not yet in the database.
pub(crate) struct Pending {
    pub(crate) batch: LedgerBatch,
    pub(crate) prepared: Prepared,
    /// The ledger's head after this batch.
    pub(crate) head: SignedHead,
}

impl Pending {
    /// Returns the approximate size, which is at least 1.
    pub(crate) fn length_bytes(&self) -> usize {
        let entries = self.prepared.leaves.iter().map(|(_, bytes)| bytes.len());
        let outcomes = self.batch.outcomes.iter().map(|outcome| outcome.bytes.len());
        1 + entries.chain(outcomes).sum::<usize>()
    }
}

impl std::fmt::Debug for Pending {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Pending").field("first", &self.prepared.first).finish_non_exhaustive()
    }
}

/// Returns the bytes of an entry with their leaf digest.
pub(crate) fn leaf(bytes: Vec<u8>) -> (Digest, Vec<u8>) {
    (leaf_digest(&bytes), bytes)
}

fn too_long(what: &'static str, bytes: usize, limit_bytes: usize) -> LedgerError {
    LedgerError::TooLong { what, bytes: bytes as u64, limit_bytes: limit_bytes as u64 }
}
