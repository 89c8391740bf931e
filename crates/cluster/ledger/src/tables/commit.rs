//! Writes batches to the database in one transaction: the entries, the tree nodes that they complete, the
//! index and the new head.
//!
//! The database keeps the last 64 heads. Of the older heads it keeps the first in each range of 1024 entries.
//! These show an auditor how the log grew, without a row for every commit.

use std::{
    collections::{BTreeMap, BTreeSet, btree_map},
    ops::Range,
    path::Path,
};

use record::ledger::{Entry, Record};
use redb::{Durability, ReadableTable, Table, WriteTransaction};
use wire::{codec, head::SignedHead, ids::JobId};

use super::{
    BLOCKS, ENTRIES, HEADS, JOB_ENTRIES, JOBS, JobRow, LAYOUT, LAYOUT_KEY, META, NODES, OUTCOME_BYTES,
    OUTCOMES, PACKED_KEY,
    blocks::{self, BLOCK_ENTRIES},
    checked_bytes,
    expired::has_base,
    keys::LedgerKeys,
    names::NameIndex,
    row_prefix,
    snapshot::{outcome_bytes, rows_of},
};
use crate::{
    batch::{Pending, ShortOutcome},
    disk::database::OpenDatabase,
    error::LedgerError,
};

/// The number of most recent heads that are all kept.
const HEADS_RECENT: usize = 64;
/// Of older heads, only the first in each range of this many entries is kept.
const HEADS_STRIDE: u64 = 1024;
/// The maximum size of a packed block. Larger blocks stay unpacked, so that reading one entry stays fast.
const BLOCK_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Writes batches in order, in one transaction. They are durable after the next [`OpenDatabase::persist`].
///
/// # Errors
/// If the database write fails.
pub(crate) fn write(database: &OpenDatabase, path: &Path, batches: &[Pending]) -> Result<(), LedgerError> {
    let commit = Commit::begin(database, path)?;
    let mut names = NameIndex::default();
    for Pending { batch, prepared, .. } in batches {
        for (position, entry) in (prepared.first..).zip(&batch.entries) {
            names.add(position, entry);
        }
    }
    let has_base = has_base(&commit.transaction).map_err(commit.failed())?;
    if !has_base {
        let mut meta = commit.transaction.open_table(META).map_err(commit.failed())?;
        meta.insert(LAYOUT_KEY, LAYOUT).map_err(commit.failed())?;
    }
    if let Some(Pending { head, .. }) = batches.last() {
        commit.write_outcomes(batches)?;
        commit.write_tree(batches).map_err(commit.failed())?;
        commit.write_index(
            batches[0].prepared.first,
            batches.iter().flat_map(|pending| &pending.batch.entries),
            has_base,
        )?;
        names
            .write(&commit.transaction, batches[0].prepared.first, head.head.tree.size)
            .map_err(commit.failed())?;
        commit.write_key_changes(database, batches)?;
        commit.write_head(head)?;
    }
    commit.transaction.commit().map_err(LedgerError::database("write", path))
}

/// Stores the ledger's keys and replaces its last head, in one transaction. It is durable as with [`write()`].
///
/// # Errors
/// If the database write fails.
pub(crate) fn write_signer(
    database: &OpenDatabase,
    path: &Path,
    keys: &LedgerKeys,
    head: &SignedHead,
) -> Result<(), LedgerError> {
    let commit = Commit::begin(database, path)?;
    keys.write(&commit.transaction).map_err(commit.failed())?;
    commit.write_head(head)?;
    commit.transaction.commit().map_err(LedgerError::database("write", path))
}

struct Commit<'a> {
    transaction: WriteTransaction,
    path: &'a Path,
}

impl Commit<'_> {
    fn begin<'a>(database: &OpenDatabase, path: &'a Path) -> Result<Commit<'a>, LedgerError> {
        let mut transaction = database.begin_write()?;
        transaction.set_durability(Durability::None).map_err(LedgerError::database("write", path))?;
        Ok(Commit { transaction, path })
    }

    fn failed<E: Into<redb::Error>>(&self) -> impl Fn(E) -> LedgerError + use<'_, E> {
        LedgerError::database("write", self.path)
    }

    fn write_tree(&self, batches: &[Pending]) -> Result<(), redb::Error> {
        let first = batches[0].prepared.first;
        let leaves: Vec<_> =
            (first..).zip(batches.iter().flat_map(|pending| &pending.prepared.leaves)).collect();
        let mut packed = BTreeSet::new();
        for block in
            first.saturating_sub(1) / BLOCK_ENTRIES..leaves.last().map_or(0, |(last, _)| last / BLOCK_ENTRIES)
        {
            let [from, to] = [block, block + 1]
                .map(|block| leaves.partition_point(|(position, _)| position / BLOCK_ENTRIES < block));
            if self.pack(block, leaves[from..to].iter().map(|(_, (_, bytes))| bytes.as_slice()))? {
                packed.insert(block);
            }
        }
        let mut entries = self.transaction.open_table(ENTRIES)?;
        let mut nodes = self.transaction.open_table(NODES)?;
        for (position, (digest, bytes)) in
            leaves.into_iter().filter(|(position, _)| !packed.contains(&(position / BLOCK_ENTRIES)))
        {
            entries.insert(position, [&row_prefix(position, digest)[..], bytes].concat().as_slice())?;
        }
        for (number, digest) in batches.iter().flat_map(|pending| &pending.prepared.complete) {
            if blocks::block_of_node(*number).is_none_or(|block| !packed.contains(&block)) {
                nodes.insert(*number, &digest.0)?;
            }
        }
        Ok(())
    }

    /// Packs a block from its stored rows and its `new` entries. Returns `false` if the block is too long or
    /// a row is damaged.
    fn pack<'e>(&self, block: u64, new: impl Iterator<Item = &'e [u8]>) -> Result<bool, redb::Error> {
        let mut old = Vec::new();
        for row in self.transaction.open_table(ENTRIES)?.range(blocks::positions(block))? {
            let (position, row) = row?;
            old.extend(checked_bytes(position.value(), row.value()).ok().map(<[u8]>::to_vec));
        }
        let mut entries: Vec<&[u8]> = new.collect();
        entries.splice(..0, old.iter().map(Vec::as_slice));
        if entries.len() as u64 != BLOCK_ENTRIES
            || entries.iter().map(|bytes| bytes.len()).sum::<usize>() > BLOCK_BYTES_MAX
        {
            return Ok(false);
        }
        blocks::write(&mut self.transaction.open_table(BLOCKS)?, block, &entries)?;
        drop_rows(&self.transaction, block)?;
        Ok(true)
    }

    fn write_index<'e>(
        &self,
        first: u64,
        entries: impl Iterator<Item = &'e Entry>,
        has_base: bool,
    ) -> Result<(), LedgerError> {
        let mut jobs = self.transaction.open_table(JOBS).map_err(self.failed())?;
        let mut job_entries = self.transaction.open_table(JOB_ENTRIES).map_err(self.failed())?;
        let mut rows: BTreeMap<JobId, JobRow> = BTreeMap::new();
        let mut previous = None;
        for (position, entry) in (first..).zip(entries) {
            let Some(job) = entry.record.job() else { continue };
            let row = match rows.entry(job) {
                btree_map::Entry::Occupied(row) => row.into_mut(),
                btree_map::Entry::Vacant(slot) => {
                    let row = jobs.get(&job.0).map_err(self.failed())?.map(|row| *row.value());
                    if has_base && row.is_none() && !matches!(entry.record, Record::Submitted(_)) {
                        // A late ballot or a correction may follow the expiry of its job.
                        continue;
                    }
                    let row = row.map(|row| {
                        let damaged =
                            || LedgerError::damaged(self.path, format!("its index is wrong about job {job}"));
                        JobRow::from_bytes(job, &row).ok_or_else(damaged)
                    });
                    slot.insert(row.transpose()?.unwrap_or_default())
                }
            };
            if previous.replace((job, position + 1)) != Some((job, position)) {
                job_entries.insert((&job.0, row.entries), position).map_err(self.failed())?;
            }
            row.entries += 1;
            row.over |= matches!(entry.record, Record::Over { .. });
        }
        for (job, row) in rows {
            jobs.insert(&job.0, &row.to_bytes(job)).map_err(self.failed())?;
        }
        Ok(())
    }

    fn write_outcomes(&self, batches: &[Pending]) -> Result<(), LedgerError> {
        let mut outcomes = self.transaction.open_table(OUTCOMES).map_err(self.failed())?;
        let mut sums = self.transaction.open_table(OUTCOME_BYTES).map_err(self.failed())?;
        let mut counted: BTreeMap<JobId, u64> = BTreeMap::new();
        for ShortOutcome { job, digest, bytes } in batches.iter().flat_map(|pending| &pending.batch.outcomes)
        {
            let sum = match counted.entry(*job) {
                btree_map::Entry::Occupied(sum) => sum.into_mut(),
                btree_map::Entry::Vacant(slot) => {
                    let known = sums.get(&job.0).map_err(self.failed())?.map(|sum| sum.value());
                    let computed = || outcome_bytes(outcomes.range(rows_of(job))?);
                    slot.insert(known.map_or_else(computed, Ok).map_err(self.failed())?)
                }
            };
            let before = outcomes.insert((&job.0, &digest.0), bytes.as_slice()).map_err(self.failed())?;
            *sum += if before.is_none() { bytes.len() as u64 } else { 0 };
        }
        for (job, sum) in counted {
            sums.insert(&job.0, sum).map_err(self.failed())?;
        }
        for job in batches.iter().flat_map(|pending| &pending.batch.forget) {
            outcomes.retain_in(rows_of(job), |_, _| false).map_err(self.failed())?;
            sums.remove(&job.0).map_err(self.failed())?;
        }
        Ok(())
    }

    fn write_key_changes(&self, database: &OpenDatabase, batches: &[Pending]) -> Result<(), LedgerError> {
        let entries = batches.iter().flat_map(|pending| &pending.batch.entries);
        let changes: Vec<_> = entries
            .filter_map(|entry| match &entry.record {
                Record::KeyChanged(changed) => Some(&changed.change),
                _ => None,
            })
            .collect();
        if changes.is_empty() {
            return Ok(());
        }
        let mut keys = LedgerKeys::read(database, self.path)?;
        keys.extend(changes);
        keys.write(&self.transaction).map_err(self.failed())
    }

    fn write_head(&self, head: &SignedHead) -> Result<(), LedgerError> {
        let mut heads = self.transaction.open_table(HEADS).map_err(self.failed())?;
        heads.insert(head.head.tree.size, codec::encode(head).as_slice()).map_err(self.failed())?;
        if let Some(size) = dispensable_head(&heads).map_err(self.failed())? {
            heads.remove(size).map_err(self.failed())?;
        }
        Ok(())
    }
}

/// Returns the size of the head that has just left the recent window, unless it is the first head in its
/// `HEADS_STRIDE` range.
fn dispensable_head(heads: &Table<'_, u64, &'static [u8]>) -> Result<Option<u64>, redb::StorageError> {
    let Some(old) = heads.iter()?.rev().nth(HEADS_RECENT).transpose()? else { return Ok(None) };
    let size = old.0.value();
    let before = heads.range(..size)?.next_back().transpose()?.map(|(key, _)| key.value());
    Ok(before.filter(|before| before / HEADS_STRIDE == size / HEADS_STRIDE).map(|_| size))
}

/// Removes whole blocks, packed or not. Their roots stay.
pub(crate) fn drop_blocks(transaction: &WriteTransaction, blocks: Range<u64>) -> Result<(), redb::Error> {
    for block in blocks.clone() {
        if transaction.open_table(ENTRIES)?.get(block * BLOCK_ENTRIES)?.is_some() {
            drop_rows(transaction, block)?;
        }
    }
    Ok(transaction.open_table(BLOCKS)?.retain_in((blocks.start, 0)..(blocks.end, 0), |_, _| false)?)
}

/// Removes the rows and inner nodes of a block that has been packed.
fn drop_rows(transaction: &WriteTransaction, block: u64) -> Result<(), redb::Error> {
    let positions = blocks::positions(block);
    transaction
        .open_table(NODES)?
        .retain_in(2 * positions.start..2 * positions.end, |node, _| blocks::block_of_node(node).is_none())?;
    transaction.open_table(ENTRIES)?.retain_in(positions, |_, _| false)?;
    let mut meta = transaction.open_table(META)?;
    let packed = meta.get(PACKED_KEY)?.map_or(0, |count| count.value());
    meta.insert(PACKED_KEY, packed + 1)?;
    Ok(())
}
