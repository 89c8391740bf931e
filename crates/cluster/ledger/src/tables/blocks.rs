//! Packs 128 consecutive entries into one compressed block.
//!
//! Neighbouring entries repeat keys, operators, devices, and the signatures and paths of bundles. LZ4 stores each repetition as a
//! reference. The tree's nodes inside a block are not stored; they are computed when a proof needs them.

use std::{ops::Range, sync::OnceLock};

use redb::{ReadableTable, StorageError, Table};
use wire::{
    digest::Digest,
    merkle::{Frontier, leaf_digest},
};

pub(crate) const BLOCK_ENTRIES: u64 = 128;
/// A block is stored in parts that fill one page each, because redb rounds a longer value up to a power of two.
const PART_BYTES: usize = 4064;
const PAGE_BYTES: usize = 4096;

pub(crate) type PartKey = (u64, u32);

pub(crate) fn positions(block: u64) -> Range<u64> {
    block * BLOCK_ENTRIES..(block + 1) * BLOCK_ENTRIES
}

pub(crate) fn parts(block: u64) -> Range<PartKey> {
    (block, 0)..(block + 1, 0)
}

/// Returns the number of a block's root in the ledger's tree.
pub(crate) fn root_node(block: u64) -> u64 {
    (2 * block + 1) * BLOCK_ENTRIES - 1
}

/// Returns the block that contains a tree node. Returns `None` for the root of a block and the nodes above
/// it.
pub(crate) fn block_of_node(node: u64) -> Option<u64> {
    (node.trailing_ones() < BLOCK_ENTRIES.ilog2()).then_some(node / (2 * BLOCK_ENTRIES))
}

/// The checksum covers the block number, so that a damaged key cannot return a different block.
fn checksum(block: u64, compressed: &[u8]) -> [u8; 32] {
    *blake3::Hasher::new().update(compressed).update(&block.to_le_bytes()).finalize().as_bytes()
}

/// Stores a block. Each entry gets a four-byte length prefix, the whole is compressed, and a checksum is
/// appended.
pub(crate) fn write(
    table: &mut Table<'_, PartKey, &'static [u8]>,
    block: u64,
    entries: &[&[u8]],
) -> Result<(), StorageError> {
    assert_eq!(entries.len() as u64, BLOCK_ENTRIES, "only full blocks are packed");
    let mut plain = Vec::with_capacity(entries.iter().map(|bytes| 4 + bytes.len()).sum());
    for bytes in entries {
        plain.extend_from_slice(&u32::try_from(bytes.len()).unwrap_or(u32::MAX).to_le_bytes());
        plain.extend_from_slice(bytes);
    }
    write_parts(table, block, &seal(block, &plain))
}

/// Returns the room that a stored block takes. Only blocks of one part share their pages.
pub(crate) fn room_bytes(stored: &[u8]) -> usize {
    if stored.len() <= PART_BYTES { stored.len() } else { stored.len().div_ceil(PART_BYTES) * PAGE_BYTES }
}

/// Compresses the content of a block, and appends the checksum.
pub(crate) fn seal(block: u64, plain: &[u8]) -> Vec<u8> {
    let mut stored = lz4_flex::block::compress_prepend_size(plain);
    stored.extend(checksum(block, &stored));
    stored
}

/// Returns `None` if the bytes are damaged.
pub(crate) fn unseal(block: u64, stored: &[u8]) -> Option<Vec<u8>> {
    let (compressed, _) =
        stored.split_last_chunk().filter(|(compressed, sum)| checksum(block, compressed) == **sum)?;
    lz4_flex::block::decompress_size_prepended(compressed).ok()
}

pub(crate) fn write_parts(
    table: &mut Table<'_, PartKey, &'static [u8]>,
    block: u64,
    stored: &[u8],
) -> Result<(), StorageError> {
    (0..)
        .zip(stored.chunks(PART_BYTES))
        .try_for_each(|(part, bytes)| table.insert((block, part), bytes).map(drop))
}

pub(crate) fn remove(table: &mut Table<'_, PartKey, &'static [u8]>, block: u64) -> Result<(), StorageError> {
    table.retain_in(parts(block), |_, _| false)
}

/// Returns the stored bytes of a block, or an empty vector if the block is not in the table.
pub(crate) fn read(
    table: &impl ReadableTable<PartKey, &'static [u8]>,
    block: u64,
) -> Result<Vec<u8>, StorageError> {
    let mut stored = Vec::new();
    for part in table.range(parts(block))? {
        stored.extend_from_slice(part?.1.value());
    }
    Ok(stored)
}

/// An unpacked block.
pub(crate) struct EntryBlock {
    pub(crate) number: u64,
    plain: Vec<u8>,
    entries: Vec<Range<usize>>,
    nodes: OnceLock<Vec<(u64, Digest)>>,
}

impl EntryBlock {
    /// Returns `None` if the bytes are damaged.
    pub(crate) fn unpack(number: u64, stored: &[u8]) -> Option<Self> {
        let plain = unseal(number, stored)?;
        let mut entries = Vec::new();
        let mut end = 0;
        for _ in 0..BLOCK_ENTRIES {
            let start = end + 4;
            end = start + u32::from_le_bytes(*plain.get(end..)?.first_chunk()?) as usize;
            entries.push(start..end);
        }
        (end == plain.len()).then(|| Self { number, plain, entries, nodes: OnceLock::new() })
    }

    pub(crate) fn entry(&self, position: u64) -> &[u8] {
        &self.plain[self.entries[(position % BLOCK_ENTRIES) as usize].clone()]
    }

    pub(crate) fn node(&self, number: u64) -> Option<Digest> {
        let nodes = self.nodes.get_or_init(|| {
            let mut frontier = Frontier::default();
            let mut nodes = Vec::new();
            for position in 0..BLOCK_ENTRIES {
                // Cannot fail: one block is far below the tree's size limit.
                let _ = frontier
                    .push(leaf_digest(self.entry(position)), |number, digest| nodes.push((number, digest)));
            }
            nodes.sort_unstable();
            nodes
        });
        nodes.get((number % (2 * BLOCK_ENTRIES)) as usize).map(|(_, digest)| *digest)
    }
}
