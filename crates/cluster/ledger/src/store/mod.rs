//! Appends batches to the ledger.
//!
//! A batch is durable once it is in the journal. A standalone coordinator writes it there itself; in a group,
//! Raft has already done so. The database receives many batches per transaction and becomes durable at
//! checkpoints. The mark records the ledger's size, so that the next startup detects a loss.

pub(crate) mod open;
pub(crate) mod pending_tree;
pub(crate) mod replace;
pub(crate) mod writer;

use std::{
    sync::Arc,
    time::{SystemTime, UNIX_EPOCH},
};

use journal::{Journal, JournalOp, Payload};
use wire::{head::SignedHead, identity::SecretKey, merkle::Frontier};

use crate::{
    JOURNAL_FILE,
    batch::{LedgerBatch, Pending, Prepared},
    change,
    disk::mark::HeadMark,
    error::{LedgerError, guarded},
    reader::LedgerReader,
    tables::commit,
};

/// The maximum number of committed batches that are not yet in the database.
const PENDING_MAX: usize = 256;
/// The maximum number of committed entries that are not yet in the database, excluding the last batch.
const PENDING_ENTRIES_MAX: usize = 4096;
/// The approximate maximum size of replayable batches between two checkpoints.
const BYPASSED_BYTES_MAX: usize = 8 * 1024 * 1024;

/// The number of entries between state snapshots. Startup after a crash applies about this many at most.
const SNAPSHOT_EVERY: u64 = 32 * 1024;
/// A clean shutdown writes a state snapshot if at least this many entries follow the last one.
const SNAPSHOT_AT_STOP: u64 = 512;

/// Returns the Unix time in milliseconds, for entry timestamps.
pub fn unix_now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

/// The result of a commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Appended {
    /// The position of the batch's first entry, or the ledger's size if the batch had no entries.
    pub first: u64,
    /// The ledger's new head.
    pub head: SignedHead,
}

/// Where the commits since the last checkpoint are durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LedgerPhase {
    /// There are none: the database is durable with every commit.
    Checkpointed,
    /// All are in the journal.
    Journaled,
    /// Some have bypassed the journal, with about this size. The mark and the journal wait for the next checkpoint.
    Bypassed { bytes: usize },
    /// A write has failed. The content of the disk is unknown until the ledger is reopened.
    Stopped,
}

/// The appending side of a ledger.
#[derive(Debug)]
pub struct Ledger {
    reader: LedgerReader,
    mark: HeadMark,
    journal: Journal,
    key: SecretKey,
    frontier: Frontier,
    head: SignedHead,
    phase: LedgerPhase,
    /// The committed batches that are not yet in the database, in order.
    pending: Vec<Pending>,
    /// The number of entries that the last state snapshot covers.
    snapshot_size: u64,
    /// The head in the mark.
    marked: SignedHead,
}

impl Ledger {
    /// Returns a reader that any thread can use while this ledger appends.
    pub fn reader(&self) -> &LedgerReader {
        &self.reader
    }

    /// Returns the journal, for Raft to take over.
    pub fn journal(&self) -> &Journal {
        &self.journal
    }

    pub fn head(&self) -> SignedHead {
        self.head
    }

    /// Calls [`Ledger::commit`], then [`Ledger::catch_up`].
    ///
    /// # Errors
    /// The errors of either call. If the commit fails, no part of the batch counts as written.
    pub fn append(&mut self, batch: &LedgerBatch) -> Result<Appended, LedgerError> {
        let appended = self.commit(batch.clone())?;
        self.catch_up()?;
        Ok(appended)
    }

    /// Writes a batch in one commit, which is durable on return unless the batch is a replay. The caller must
    /// then call [`Ledger::catch_up`], because readers wait for it. An entry whose timestamp fails
    /// `may_follow` gets the previous entry's timestamp. Blocks on the disk.
    ///
    /// # Errors
    /// No part of a failed batch counts as written. An invalid batch leaves the ledger unchanged. After an
    /// I/O error the ledger accepts no more batches.
    pub fn commit(&mut self, mut batch: LedgerBatch) -> Result<Appended, LedgerError> {
        let bypassed_bytes = match self.phase {
            LedgerPhase::Checkpointed | LedgerPhase::Journaled => 0,
            LedgerPhase::Bypassed { bytes } => bytes,
            LedgerPhase::Stopped => return Err(LedgerError::Stopped { path: self.reader.path().to_owned() }),
        };
        // Only Raft appends to a member's journal, and a journal must continue the durable database without a gap.
        let may_append =
            bypassed_bytes == 0 && self.journal.with_contents(|contents| contents.member.is_none());
        let needs_checkpoint = batch.needs_checkpoint || !(batch.is_replay || may_append);
        let prepared = Prepared::new(&mut batch, &self.frontier, self.head.head.at_ms)?;
        let first = prepared.first;
        let head = if prepared.leaves.is_empty() { self.head } else { prepared.head(&self.key) };
        batch.check_root(head.head.tree)?;
        let is_empty = batch.entries.is_empty() && batch.outcomes.is_empty() && batch.forget.is_empty();
        if is_empty && self.is_checkpointed() {
            return Ok(Appended { first, head });
        }
        let pending = Pending { batch, prepared, head };
        let next = if pending.batch.is_replay || needs_checkpoint {
            LedgerPhase::Bypassed { bytes: bypassed_bytes + pending.length_bytes() }
        } else {
            LedgerPhase::Journaled
        };
        self.write_or_stop(next, |ledger| {
            if next == LedgerPhase::Journaled {
                ledger.write_ahead(&pending)?;
            }
            ledger.reader.barrier.mark_acknowledged(head.head.tree.size);
            ledger.frontier = pending.prepared.frontier.clone();
            ledger.head = head;
            ledger.pending.push(pending);
            Ok(())
        })?;
        if needs_checkpoint {
            self.checkpoint()?;
        }
        Ok(Appended { first, head })
    }

    /// Runs `write`, and enters the phase `next`. If `write` fails or panics, the ledger stops instead.
    fn write_or_stop(
        &mut self,
        next: LedgerPhase,
        write: impl FnOnce(&mut Self) -> Result<(), LedgerError>,
    ) -> Result<(), LedgerError> {
        assert_ne!(self.phase, LedgerPhase::Stopped, "a stopped ledger writes nothing");
        self.phase = LedgerPhase::Stopped;
        write(self)?;
        self.assert_invariants(next);
        self.phase = next;
        Ok(())
    }

    fn assert_invariants(&self, phase: LedgerPhase) {
        let size = self.head.head.tree.size;
        assert_eq!(self.frontier.size(), size, "the head covers the tree");
        assert!(self.marked.head.tree.size <= size, "the mark is not ahead of the ledger");
        assert!(self.snapshot_size <= size, "the snapshot is not ahead of the ledger");
        assert!(
            self.pending.last().is_none_or(|last| last.head == self.head),
            "the pending batches end at the head"
        );
        if phase == LedgerPhase::Checkpointed {
            assert!(self.pending.is_empty(), "a checkpoint leaves no batch pending");
            assert!(self.marked == self.head, "a checkpoint marks the head");
        }
    }

    /// Appends a batch to the journal and syncs it. A standalone coordinator is its own majority, so it needs
    /// no Raft.
    fn write_ahead(&self, Pending { batch, prepared, head }: &Pending) -> Result<(), LedgerError> {
        let change = Payload::Change(Arc::new(
            change::encode(self.head.head.tree, batch, prepared, Some(*head)).into(),
        ));
        self.journal.stage(|contents| {
            [JournalOp::Append((0, contents.last().map_or(0, |(_, index)| index + 1)), change)]
        });
        self.journal
            .sync()
            .map_err(|error| LedgerError::io("write", &self.reader.path.with_file_name(JOURNAL_FILE))(error))
    }

    /// Records the current head in the mark, so that a loss is detected. The caller must do this before the
    /// next batch, but may acknowledge the current batch first.
    ///
    /// # Errors
    /// If the write fails. The ledger then accepts no more batches.
    pub fn update_mark(&mut self) -> Result<(), LedgerError> {
        // The mark must not run ahead of the disk, or the next startup would report lost entries.
        if self.phase != LedgerPhase::Journaled || self.marked == self.head {
            return Ok(());
        }
        self.write_or_stop(LedgerPhase::Journaled, |ledger| {
            ledger.mark.set_unsynced(&ledger.head)?;
            ledger.marked = ledger.head;
            Ok(())
        })
    }

    /// Returns whether the database lags so far that it should be updated before the next batch.
    pub fn is_far_behind(&self) -> bool {
        let entries: usize = self.pending.iter().map(|pending| pending.batch.entries.len()).sum();
        self.pending.len() >= PENDING_MAX || entries >= PENDING_ENTRIES_MAX || !self.has_capacity()
    }

    /// Returns whether more batches fit before a checkpoint is needed.
    fn has_capacity(&self) -> bool {
        match self.phase {
            // In a group, Raft requests the checkpoints.
            LedgerPhase::Bypassed { bytes } => bytes < BYPASSED_BYTES_MAX,
            _ => !self.journal.wants_checkpoint(),
        }
    }

    /// Returns whether any committed batch is not yet in the database.
    pub fn is_behind(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Returns whether every commit is durable in the database.
    pub fn is_checkpointed(&self) -> bool {
        self.phase == LedgerPhase::Checkpointed
    }

    /// Updates the database and the mark to the ledger's head. Only readers need to wait for this. Blocks on
    /// the disk.
    ///
    /// # Errors
    /// If a write fails. The ledger then accepts no more batches.
    pub fn catch_up(&mut self) -> Result<(), LedgerError> {
        self.update_mark()?;
        if self.phase == LedgerPhase::Stopped {
            return Ok(());
        }
        self.write_or_stop(self.phase, Self::write_pending)?;
        if self.has_capacity() { Ok(()) } else { self.checkpoint() }
    }

    /// Wakes waiting readers after a failure. The pending batches will not reach the database until the
    /// ledger is reopened.
    pub fn release_readers(&self) {
        self.reader.barrier.release_readers();
    }

    /// Writes the pending batches to the database and applies them to the state.
    fn write_pending(&mut self) -> Result<(), LedgerError> {
        if self.pending.is_empty() {
            return Ok(());
        }
        let pending = std::mem::take(&mut self.pending);
        let is_contiguous =
            |before: &Pending, after: &Pending| before.head.head.tree.size == after.prepared.first;
        assert!(pending.is_sorted_by(is_contiguous), "each pending batch continues the one before");
        let LedgerReader { database, path, .. } = &self.reader;
        let written = guarded(path, || commit::write(database, path, &pending))
            .and_then(|()| self.reader.apply(&pending));
        self.reader.barrier.mark_applied();
        written
    }

    /// Writes a state snapshot if the last one is at least `entries` entries old. Returns whether it did.
    fn snapshot_if_due(&mut self, entries: u64) -> Result<bool, LedgerError> {
        let tree = self.head.head.tree;
        let is_due = tree.size >= self.snapshot_size + entries;
        if is_due {
            self.reader.write_snapshot()?;
            self.snapshot_size = tree.size;
        }
        Ok(is_due)
    }

    /// Makes the database durable without the journal, so that recovery after a crash reads little. Blocks on
    /// the disk.
    ///
    /// # Errors
    /// If a write fails. The ledger then accepts no more batches.
    pub fn checkpoint(&mut self) -> Result<(), LedgerError> {
        if matches!(self.phase, LedgerPhase::Checkpointed | LedgerPhase::Stopped) {
            return Ok(());
        }
        self.write_or_stop(LedgerPhase::Checkpointed, |ledger| {
            ledger.write_pending()?;
            ledger.snapshot_if_due(SNAPSHOT_EVERY)?;
            ledger.reader.database.persist()?;
            // The database is durable, so sync the mark and reset the journal.
            ledger.mark.set(&ledger.head)?;
            ledger.marked = ledger.head;
            reset_journal(&ledger.journal);
            Ok(())
        })
    }
}

/// A clean shutdown leaves every commit in the database and none in the journal.
impl Drop for Ledger {
    fn drop(&mut self) {
        // Errors can be ignored: the batches are still in the journal, or will be replayed.
        if self.phase != LedgerPhase::Stopped
            && self.checkpoint().is_ok()
            && matches!(self.snapshot_if_due(SNAPSHOT_AT_STOP), Ok(true))
        {
            let _ = self.reader.database.persist();
        }
        self.journal.close();
        self.release_readers();
    }
}

/// Drops a standalone coordinator's changes from the journal. They must be durable in the database.
fn reset_journal(journal: &Journal) {
    journal.stage(|contents| contents.member.is_none().then_some(JournalOp::Reset { member: None }));
}
