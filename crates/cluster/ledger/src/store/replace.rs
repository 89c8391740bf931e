//! Replaces a ledger with another coordinator's copy, when the entries that would continue it have expired there.

use std::{
    path::Path,
    sync::{PoisonError, atomic::Ordering},
};

use wire::merkle::{Frontier, leaf_digest};

use super::{Ledger, LedgerPhase};
use crate::{
    copy::copy_tables,
    error::{LedgerError, guarded},
    reader::LedgerReader,
    startup::check::check_base,
    tables::blocks::BLOCK_ENTRIES,
};

/// A copy whose base and entries match its signed head, and that may replace the local ledger.
#[derive(Debug)]
pub struct CheckedCopy(LedgerReader);

impl CheckedCopy {
    /// Opens the database in `folder`, and reads all of it. `local` must not grow until it is replaced.
    ///
    /// # Errors
    /// If the copy is damaged, belongs to another ledger, or does not supersede `local`.
    pub fn open(folder: &Path, local: &LedgerReader) -> Result<Self, LedgerError> {
        let (mut copy, _) = LedgerReader::open(folder)?;
        copy.files = local.files.clone();
        let head = check_base(&copy, None)?.head.head;
        let own = local.head()?.head;
        if head.coordinator != own.coordinator {
            return Err(LedgerError::Foreign {
                path: copy.path().to_owned(),
                owner: head.coordinator,
                ours: own.coordinator,
            });
        }
        let snapshot = copy.snapshot()?;
        let is_superseded = snapshot
            .expired()
            .is_some_and(|expired| own.tree.size < expired.base && expired.supersedes(own.at_ms));
        if !is_superseded || snapshot.leaf(0)? != local.snapshot()?.leaf(0)? {
            return Err(LedgerError::NotSuperseded { path: local.path().to_owned() });
        }
        let mut next = 0;
        while let Some(block) = snapshot.first_kept_block(next..snapshot.base() / BLOCK_ENTRIES)? {
            snapshot.check_path_of(&block, head.tree)?;
            next = block.number + 1;
        }
        let mut frontier = Frontier::load(snapshot.base(), &snapshot)?;
        for position in snapshot.base()..head.tree.size {
            frontier.push(leaf_digest(&snapshot.leaf(position)?), |_, _| {})?;
        }
        if frontier.root() != head.tree {
            return Err(copy.tree_error());
        }
        drop(snapshot);
        guarded(copy.path(), || copy.load_state())?;
        copy.with_applied(|_| ())?;
        copy.write_snapshot()?;
        Ok(Self(copy))
    }

    /// Returns a reader of the copy, with the files of the local ledger.
    pub fn reader(&self) -> &LedgerReader {
        &self.0
    }
}

impl Ledger {
    /// Replaces all tables in one transaction, so a crash leaves either ledger whole. Blocks on the disk.
    ///
    /// # Errors
    /// If a write fails. The ledger then accepts no more batches.
    pub fn replace(&mut self, CheckedCopy(copy): &CheckedCopy) -> Result<(), LedgerError> {
        self.checkpoint()?;
        if self.phase == LedgerPhase::Stopped {
            return Err(LedgerError::Stopped { path: self.reader.path().to_owned() });
        }
        let head = copy.head()?;
        let size = head.head.tree.size;
        let frontier = copy.frontier(size)?;
        let state = copy.applied()?;
        let from = copy.database.begin_read()?;
        let reader = self.reader.clone();
        let _lock = reader.state.archiving.lock();
        self.write_or_stop(LedgerPhase::Checkpointed, |ledger| {
            let mut applied = reader.state.applied.write().unwrap_or_else(PoisonError::into_inner);
            reader.change_tables(|to| {
                for table in to.list_tables()?.collect::<Vec<_>>() {
                    to.delete_table(table)?;
                }
                copy_tables(&from, to)
            })?;
            *applied = state;
            drop(applied);
            reader.database.persist()?;
            ledger.mark.set(&head)?;
            ledger.marked = head;
            ledger.head = head;
            ledger.frontier = frontier;
            ledger.snapshot_size = size;
            Ok(())
        })?;
        reader.barrier.mark_acknowledged(size);
        reader.barrier.mark_applied();
        reader.file_events().count += 1;
        let copied_bytes = std::fs::metadata(copy.path()).map_or(0, |file| file.len());
        reader.state.written_bytes.fetch_add(copied_bytes, Ordering::Relaxed);
        Ok(())
    }
}
