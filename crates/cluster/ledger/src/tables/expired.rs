//! Stores how far the ledger has expired, and says which nodes of the tree stay.

use redb::{ReadableTable, StorageError, WriteTransaction};
use serde::{Deserialize, Serialize};
use wire::{codec, expiry::ExpiredEntries};

use super::{
    EXPIRED, LAYOUT_KEY, LAYOUT_WITH_BASE, META,
    blocks::{BLOCK_ENTRIES, PartKey},
    checksum,
    kept::{self, leaves_of},
};

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct ExpiryRow {
    pub(crate) expired: ExpiredEntries,
    /// Whether the list of submitted files may have some that only expired jobs name.
    pub(crate) has_stale_files: bool,
}

impl ExpiryRow {
    pub(crate) fn read(table: &impl ReadableTable<(), &'static [u8]>) -> Result<Self, StorageError> {
        let decode = |row: &[u8]| {
            let (_, bytes) = row.split_first_chunk::<8>().filter(|(sum, bytes)| checksum(bytes) == **sum)?;
            codec::decode("expiry", bytes, bytes.len()).ok()
        };
        let damaged = || {
            StorageError::Corrupted("its record of expired entries does not match its checksum".to_owned())
        };
        table.get(())?.and_then(|row| decode(row.value())).ok_or_else(damaged)
    }

    pub(crate) fn write(&self, transaction: &WriteTransaction) -> Result<(), redb::Error> {
        let bytes = codec::encode(self);
        transaction.open_table(EXPIRED)?.insert((), [&checksum(&bytes)[..], &bytes].concat().as_slice())?;
        Ok(())
    }
}

pub(crate) fn has_base(transaction: &WriteTransaction) -> Result<bool, redb::Error> {
    Ok(transaction
        .open_table(META)?
        .get(LAYOUT_KEY)?
        .is_some_and(|layout| layout.value() == LAYOUT_WITH_BASE))
}

/// Returns whether no entry is left below a node of the tree above the blocks. No proof then needs its children.
pub(crate) fn is_bare(
    node: u64,
    base: u64,
    kept: &impl ReadableTable<PartKey, &'static [u8]>,
) -> Result<bool, StorageError> {
    let leaves = leaves_of(node);
    let blocks = leaves.start / BLOCK_ENTRIES..leaves.end / BLOCK_ENTRIES;
    Ok(leaves.end <= base && kept::first_in(kept, blocks)?.is_none())
}
