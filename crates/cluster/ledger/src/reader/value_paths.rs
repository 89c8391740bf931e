//! Proves current agreed values without the archive.
//!
//! The state has a current value, from which its entry follows, and the database has the tree above the blocks. A
//! proof needs only the siblings inside the entry's block in addition. The database holds them for each current value
//! whose block is archived. They follow from the archive, so a copy of the ledger omits them.

use std::collections::BTreeSet;

use record::{
    ledger::{Entry, Record},
    state::State,
};
use redb::{Durability, ReadableTable, TableDefinition};
use wire::{
    agreed::AgreedValue,
    digest::Digest,
    head::ProvenEntry,
    merkle::{NodeStore, audit_path},
};

use super::LedgerReader;
use crate::{
    error::{LedgerError, guarded},
    tables::{
        blocks::BLOCK_ENTRIES,
        snapshot::{Snapshot, optional_table},
    },
};

const BLOCK_LEVELS: usize = BLOCK_ENTRIES.ilog2() as usize;

/// The siblings of an entry inside its block, from the leaf upwards.
type BlockPath = [[u8; 32]; BLOCK_LEVELS];

/// Maps the position of a value to its [`BlockPath`].
pub(crate) const VALUE_PATHS: TableDefinition<'_, u64, BlockPath> = TableDefinition::new("value paths");

/// The ledger's tree, with the stored path of one entry.
struct TreeWithPath<'s> {
    snapshot: &'s Snapshot,
    position: u64,
    path: BlockPath,
}

impl NodeStore for TreeWithPath<'_> {
    type Error = LedgerError;

    fn node(&self, number: u64) -> Result<Digest, LedgerError> {
        // A node's level is the number of its trailing ones, and the bits above them count the nodes of that level.
        let level = number.trailing_ones();
        match self.path.get(level as usize) {
            Some(digest) if number >> (level + 1) == (self.position >> level) ^ 1 => Ok(Digest(*digest)),
            _ => self.snapshot.node(number),
        }
    }
}

impl LedgerReader {
    /// Returns the entry of a current value with its inclusion proof.
    ///
    /// # Errors
    /// If the ledger is damaged, or the entry has no stored path and its archive is missing.
    pub fn prove_value(&self, value: &AgreedValue) -> Result<ProvenEntry, LedgerError> {
        let position = value.position;
        let snapshot = self.snapshot()?;
        // The client checks the signature.
        let head = snapshot.last_head_unverified()?;
        let tree = head.head.tree;
        let entry = entry_of(value).to_bytes();
        let stored = self.read_paths(|table| Ok(table.get(position)?.map(|row| row.value())))?.flatten();
        let path = match stored {
            Some(path) => {
                audit_path(position, tree.size, &TreeWithPath { snapshot: &snapshot, position, path })?
            }
            None => audit_path(position, tree.size, &snapshot)?,
        };
        tree.check_inclusion(&entry, &path).map_err(|_| self.tree_error())?;
        Ok(ProvenEntry { head, path, entry })
    }

    /// Makes the table hold the paths of exactly these entries, except for those in a missing archive.
    pub(crate) fn store_value_paths(&self, positions: &BTreeSet<u64>) -> Result<(), LedgerError> {
        let stored = self.read_paths(|table| table.iter()?.map(|row| Ok(row?.0.value())).collect())?;
        let stored: BTreeSet<u64> = stored.unwrap_or_default();
        let snapshot = self.snapshot()?;
        let tree = snapshot.root(snapshot.size()?)?;
        let mut added: Vec<(u64, BlockPath)> = Vec::new();
        for &position in positions.difference(&stored).filter(|position| **position >= snapshot.base()) {
            let entry = match snapshot.leaf(position) {
                Err(LedgerError::ArchiveMissing { .. }) => continue,
                entry => entry?,
            };
            let path = audit_path(position, tree.size, &snapshot)?;
            tree.check_inclusion(&entry, &path).map_err(|_| self.tree_error())?;
            let siblings = path.siblings.first_chunk::<BLOCK_LEVELS>().ok_or_else(|| self.tree_error())?;
            added.push((position, siblings.map(|digest| digest.0)));
        }
        drop(snapshot);
        if added.is_empty() && stored.is_subset(positions) {
            return Ok(());
        }
        let write = |mut transaction: redb::WriteTransaction| -> Result<(), redb::Error> {
            transaction.set_durability(Durability::None)?;
            let mut table = transaction.open_table(VALUE_PATHS)?;
            for position in stored.difference(positions) {
                table.remove(position)?;
            }
            for (position, path) in &added {
                table.insert(position, path)?;
            }
            drop(table);
            Ok(transaction.commit()?)
        };
        guarded(&self.path, || {
            write(self.database.begin_write()?).map_err(LedgerError::database("write", &self.path))
        })?;
        self.database.persist()
    }

    /// Returns `None` if no path was ever stored.
    fn read_paths<T>(
        &self,
        read: impl FnOnce(&redb::ReadOnlyTable<u64, BlockPath>) -> Result<T, redb::StorageError>,
    ) -> Result<Option<T>, LedgerError> {
        guarded(&self.path, || {
            let table = optional_table(self.database.begin_read()?.open_table(VALUE_PATHS));
            let table = table.map_err(LedgerError::database("read", &self.path))?;
            table.as_ref().map(read).transpose().map_err(LedgerError::database("read", &self.path))
        })
    }
}

/// Returns the entry that has written a value.
pub(crate) fn entry_of(value: &AgreedValue) -> Entry {
    Entry { at_ms: value.at_ms, record: Record::Agreed(value.clone().into()) }
}

/// Returns the positions of the current values in the blocks before `end_block`. The first block is never archived.
pub(crate) fn positions_before(state: &State, end_block: u64) -> BTreeSet<u64> {
    let archived = BLOCK_ENTRIES..end_block * BLOCK_ENTRIES;
    state.agreed().positions().filter(|position| archived.contains(position)).collect()
}
