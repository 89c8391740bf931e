//! Stores the entries that stay in the database when the rest of their block expires or is archived.
//!
//! The roots of subtrees stand for the other entries, so each kept entry still has its path to the block's root.

use std::{collections::BTreeMap, ops::Range};

use redb::{ReadableTable, StorageError, Table};
use serde_bytes::ByteBuf;
use wire::{
    codec,
    digest::Digest,
    merkle::{leaf_digest, node_digest},
};

use super::blocks::{self, PartKey};

/// Some entries of one block.
#[derive(Clone)]
pub(crate) struct KeptBlock {
    pub(crate) number: u64,
    /// The canonical bytes, by position.
    pub(crate) entries: BTreeMap<u64, ByteBuf>,
    /// The root of each largest subtree without a kept entry, by its number in the ledger's tree.
    gaps: BTreeMap<u64, Digest>,
}

/// Returns the positions of the entries below a node of the tree.
pub(crate) fn leaves_of(node: u64) -> Range<u64> {
    let count = 1 << node.trailing_ones();
    let first = (node + 1 - count) / 2;
    first..first + count
}

/// Returns `None` for a leaf.
pub(crate) fn children_of(node: u64) -> Option<[u64; 2]> {
    let distance = 1 << node.trailing_ones().checked_sub(1)?;
    Some([node - distance, node + distance])
}

pub(crate) fn parent_of(node: u64) -> u64 {
    let level = node.trailing_ones();
    (node | 1 << level) & !(2 << level)
}

impl KeptBlock {
    /// Begins with all entries of a block, in order.
    pub(crate) fn whole(number: u64, entries: impl IntoIterator<Item = Vec<u8>>) -> Self {
        let entries = blocks::positions(number).zip(entries.into_iter().map(ByteBuf::from)).collect();
        Self { number, entries, gaps: BTreeMap::new() }
    }

    /// Returns the block with only the entries at `positions`.
    pub(crate) fn thinned(&self, positions: &[u64]) -> Self {
        let entry = |position: &u64| Some((*position, self.entries.get(position)?.clone()));
        let entries: BTreeMap<u64, ByteBuf> = positions.iter().filter_map(entry).collect();
        let mut gaps = BTreeMap::new();
        // An empty block is not stored, so it needs no hashes.
        let mut unvisited =
            if entries.is_empty() { Vec::new() } else { vec![blocks::root_node(self.number)] };
        while let Some(node) = unvisited.pop() {
            if entries.range(leaves_of(node)).next().is_some() {
                unvisited.extend(children_of(node).into_iter().flatten());
            } else {
                gaps.extend(self.node(node).map(|digest| (node, digest)));
            }
        }
        Self { number: self.number, entries, gaps }
    }

    /// Returns `None` for a node inside a gap.
    pub(crate) fn node(&self, number: u64) -> Option<Digest> {
        if let Some(digest) = self.gaps.get(&number) {
            return Some(*digest);
        }
        match children_of(number) {
            Some([left, right]) => Some(node_digest(&self.node(left)?, &self.node(right)?)),
            None => self.entries.get(&(number / 2)).map(|bytes| leaf_digest(bytes)),
        }
    }

    /// Returns the bytes to store, and none for a block without entries.
    pub(crate) fn pack(&self) -> Vec<u8> {
        if self.entries.is_empty() {
            return Vec::new();
        }
        blocks::seal(self.number, &codec::encode(&(&self.entries, &self.gaps)))
    }

    /// Returns `None` if the bytes are damaged, or the block's root would not cover every entry.
    pub(crate) fn unpack(number: u64, stored: &[u8]) -> Option<Self> {
        let plain = blocks::unseal(number, stored)?;
        let (entries, gaps) = codec::decode("kept entries", &plain, plain.len()).ok()?;
        let block = Self { number, entries, gaps };
        let is_gap = |node: &u64| {
            blocks::block_of_node(*node) == Some(number)
                && block.entries.range(leaves_of(*node)).next().is_none()
        };
        let is_inside = |position| blocks::positions(number).contains(position);
        (block.gaps.keys().all(is_gap) && block.entries.keys().all(is_inside)).then_some(block)
    }
}

/// New contents of blocks, each as [`KeptBlock::pack`] returns it.
pub(crate) type KeptChanges = BTreeMap<u64, Vec<u8>>;

pub(crate) fn write(
    table: &mut Table<'_, PartKey, &'static [u8]>,
    changes: &KeptChanges,
) -> Result<(), StorageError> {
    for (block, stored) in changes {
        blocks::remove(table, *block)?;
        blocks::write_parts(table, *block, stored)?;
    }
    Ok(())
}

/// Returns the first of these blocks that has kept entries.
pub(crate) fn first_in(
    table: &impl ReadableTable<PartKey, &'static [u8]>,
    blocks: Range<u64>,
) -> Result<Option<u64>, StorageError> {
    if blocks.is_empty() {
        return Ok(None);
    }
    let first = table.range((blocks.start, 0)..(blocks.end, 0))?.next().transpose()?;
    Ok(first.map(|(key, _)| key.value().0))
}
