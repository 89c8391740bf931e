//! Reads what remains of blocks that have expired or are archived.

use std::{ops::Range, sync::Arc};

use redb::ReadableTable;
use wire::{
    expiry::ExpiredEntries,
    merkle::{NodeStore, TreeRoot, audit_path},
};

use super::Snapshot;
use crate::{
    error::LedgerError,
    tables::{
        blocks::{self, BLOCK_ENTRIES},
        expired::{ExpiryRow, is_bare},
        kept::{self, KeptBlock, leaves_of, parent_of},
    },
};

impl Snapshot {
    pub(crate) fn expiry_row(&self) -> Option<ExpiryRow> {
        self.expiry
    }

    pub(crate) fn expired(&self) -> Option<ExpiredEntries> {
        self.expiry.map(|row| row.expired)
    }

    /// Returns the position from which on no entry has expired. It is the first of a block.
    pub(crate) fn base(&self) -> u64 {
        self.expired().map_or(0, |expired| expired.base)
    }

    pub(crate) fn stored_base(&self, block: u64) -> Result<Vec<u8>, LedgerError> {
        self.read(|| self.base.as_ref().map_or(Ok(Vec::new()), |table| blocks::read(table, block)))
    }

    pub(super) fn check_unexpired(&self, position: u64) -> Result<(), LedgerError> {
        match self.expired() {
            Some(expired) if position < expired.base => Err(LedgerError::Expired(expired)),
            _ => Ok(()),
        }
    }

    /// Fails if this node above the blocks was dropped on purpose.
    pub(super) fn check_node_unexpired(&self, node: u64) -> Result<(), LedgerError> {
        match (self.expired(), &self.kept) {
            (Some(expired), Some(kept)) if self.read(|| is_bare(parent_of(node), expired.base, kept))? => {
                Err(LedgerError::Expired(expired))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn nodes_before_base(&self) -> Result<u64, LedgerError> {
        let is_before = |node: u64| leaves_of(node).end <= self.base();
        self.read(|| {
            self.nodes.range(..2 * self.base())?.map(|row| Ok(u64::from(is_before(row?.0.value())))).sum()
        })
    }

    pub(super) fn kept_block(&self, number: u64) -> Result<Option<Arc<KeptBlock>>, LedgerError> {
        let Some(table) = &self.kept else { return Ok(None) };
        let mut unpacked = self.unpacked_kept.borrow_mut();
        if let Some(block) = unpacked.iter().find(|block| block.number == number) {
            return Ok(Some(Arc::clone(block)));
        }
        let stored = self.read(|| blocks::read(table, number))?;
        if stored.is_empty() {
            return Ok(None);
        }
        let block =
            Arc::new(KeptBlock::unpack(number, &stored).ok_or_else(|| self.mismatch(number, "checksum"))?);
        unpacked.truncate(1);
        unpacked.push_front(Arc::clone(&block));
        Ok(Some(block))
    }

    /// Returns the first of these blocks that has kept entries.
    pub(crate) fn first_kept_block(&self, blocks: Range<u64>) -> Result<Option<Arc<KeptBlock>>, LedgerError> {
        let Some(table) = &self.kept else { return Ok(None) };
        let Some(number) = self.read(|| kept::first_in(table, blocks.clone()))? else { return Ok(None) };
        let block = self.kept_block(number)?.filter(|_| blocks.contains(&number));
        block.map(Some).ok_or_else(|| self.mismatch(number, "place"))
    }

    /// Returns the first position from `position` on whose entry has not expired.
    pub(crate) fn first_unexpired(&self, position: u64) -> Result<u64, LedgerError> {
        let mut next = position / BLOCK_ENTRIES;
        while let Some(block) = self.first_kept_block(next..self.base() / BLOCK_ENTRIES)? {
            if let Some((kept, _)) = block.entries.range(position..).next() {
                return Ok(*kept);
            }
            next = block.number + 1;
        }
        Ok(position.max(self.base()))
    }

    /// Returns about the room that a block's entries take in the database.
    pub(crate) fn stored_bytes(&self, block: u64) -> Result<u64, LedgerError> {
        self.read(|| {
            let mut bytes = 0;
            for table in [&self.blocks, &self.kept].into_iter().flatten() {
                bytes += blocks::room_bytes(&blocks::read(table, block)?);
            }
            for row in self.entries.range(blocks::positions(block))? {
                // A row may leave half of its pages empty.
                bytes += 2 * row?.1.value().len();
            }
            Ok(bytes as u64)
        })
    }

    /// Compares a block with its stored root.
    pub(crate) fn check_root_of(&self, block: &KeptBlock) -> Result<(), LedgerError> {
        let root = blocks::root_node(block.number);
        if block.node(root) == Some(self.node(root)?) {
            Ok(())
        } else {
            Err(self.mismatch(block.number, "root"))
        }
    }

    /// Checks that the entries of a stored kept block belong to `tree`. The path of one entry covers the others.
    pub(crate) fn check_path_of(&self, block: &KeptBlock, tree: TreeRoot) -> Result<(), LedgerError> {
        self.check_root_of(block)?;
        let (position, bytes) =
            block.entries.first_key_value().ok_or_else(|| self.mismatch(block.number, "root"))?;
        let path = audit_path(*position, tree.size, self)?;
        tree.check_inclusion(bytes, &path).map_err(|_| self.mismatch(block.number, "signed head"))
    }

    fn mismatch(&self, block: u64, what: &str) -> LedgerError {
        self.damaged(format!("the entries of block {block} do not match their {what}"))
    }
}
