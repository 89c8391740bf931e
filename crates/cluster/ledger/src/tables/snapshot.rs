//! Gives row-level read access to the database's tables as of one commit. A `Snapshot` is a read transaction,
//! not the stored snapshot of the state that `state_snapshot.rs` writes.

mod expired;

use std::{
    cell::RefCell,
    collections::VecDeque,
    ops::RangeInclusive,
    path::{Path, PathBuf},
    sync::Arc,
};

use record::ledger::Entry;
use redb::{Range, ReadOnlyTable, ReadTransaction, ReadableTable, ReadableTableMetadata, TableError};
use wire::{
    codec,
    digest::Digest,
    head::SignedHead,
    ids::JobId,
    merkle::{Frontier, MerkleError, NodeStore, TreeRoot},
};

use super::{
    ARCHIVES, BASE, BLOCKS, ENTRIES, EXPIRED, HEADS, JOB_ENTRIES, JOBS, JobRow, KEPT, LAYOUT_KEY, META,
    NODES, OUTCOME_BYTES, OUTCOMES, PACKED_KEY,
    blocks::{self, BLOCK_ENTRIES, EntryBlock, PartKey},
    checked_bytes,
    expired::ExpiryRow,
    kept::KeptBlock,
    split_row,
};
use crate::{
    disk::archive_file::ArchiveFile,
    error::{LedgerError, guarded},
};

/// The maximum size of an encoded signed head.
const HEAD_BYTES_MAX: usize = 512;

type Key16 = &'static [u8; 16];
type OutcomeKey = (Key16, &'static [u8; 32]);
pub(crate) type OutcomeRows<'a> = Range<'a, OutcomeKey, &'static [u8]>;
/// These rows keep their transaction open.
pub(crate) type OwnedOutcomeRows = redb::OwnedRange<OutcomeKey, &'static [u8]>;

/// An entry as it is stored.
pub(crate) struct StoredEntry {
    /// `None` for a packed entry, which has no digest of its own.
    pub(crate) digest: Option<Digest>,
    pub(crate) bytes: Vec<u8>,
}

/// Consecutive entries of one job.
#[derive(Clone, Copy)]
pub(crate) struct JobRun {
    /// The number of the first entry among those of the job.
    pub(crate) number: u64,
    /// The position of the first entry in the ledger.
    pub(crate) position: u64,
}

/// The tables of one commit.
pub(crate) struct Snapshot {
    entries: ReadOnlyTable<u64, &'static [u8]>,
    nodes: ReadOnlyTable<u64, &'static [u8; 32]>,
    heads: ReadOnlyTable<u64, &'static [u8]>,
    jobs: ReadOnlyTable<Key16, &'static [u8; 17]>,
    job_entries: ReadOnlyTable<(Key16, u64), u64>,
    outcomes: ReadOnlyTable<(Key16, &'static [u8; 32]), &'static [u8]>,
    outcome_bytes: Option<ReadOnlyTable<Key16, u64>>,
    blocks: Option<ReadOnlyTable<PartKey, &'static [u8]>>,
    archives: Option<ReadOnlyTable<u64, &'static str>>,
    kept: Option<ReadOnlyTable<PartKey, &'static [u8]>>,
    base: Option<ReadOnlyTable<PartKey, &'static [u8]>>,
    expiry: Option<ExpiryRow>,
    /// The last two kept blocks that were read.
    unpacked_kept: RefCell<VecDeque<Arc<KeptBlock>>>,
    meta: ReadOnlyTable<&'static str, u32>,
    /// The last two blocks that were read. A proof also needs the block before the entry's own.
    unpacked: RefCell<VecDeque<Arc<EntryBlock>>>,
    /// The last archive that was read, with its recorded path.
    archive: RefCell<Option<(PathBuf, Arc<ArchiveFile>)>>,
    path: Arc<Path>,
}

impl Snapshot {
    /// Opens all tables in `transaction`.
    ///
    /// # Errors
    /// If a required table is missing or unreadable.
    pub(crate) fn new(transaction: &ReadTransaction, path: &Arc<Path>) -> Result<Self, LedgerError> {
        let failed = LedgerError::database("read", path);
        let expiry = optional_table(transaction.open_table(EXPIRED)).map_err(&failed)?;
        let expiry =
            expiry.as_ref().map(ExpiryRow::read).transpose().map_err(LedgerError::database("read", path))?;
        Ok(Self {
            kept: optional_table(transaction.open_table(KEPT)).map_err(&failed)?,
            base: expiry.map(|_| transaction.open_table(BASE)).transpose().map_err(&failed)?,
            expiry,
            unpacked_kept: RefCell::default(),
            outcome_bytes: optional_table(transaction.open_table(OUTCOME_BYTES)).map_err(&failed)?,
            blocks: optional_table(transaction.open_table(BLOCKS)).map_err(&failed)?,
            archives: optional_table(transaction.open_table(ARCHIVES)).map_err(&failed)?,
            meta: transaction.open_table(META).map_err(&failed)?,
            unpacked: RefCell::default(),
            archive: RefCell::default(),
            entries: transaction.open_table(ENTRIES).map_err(&failed)?,
            nodes: transaction.open_table(NODES).map_err(&failed)?,
            heads: transaction.open_table(HEADS).map_err(&failed)?,
            jobs: transaction.open_table(JOBS).map_err(&failed)?,
            job_entries: transaction.open_table(JOB_ENTRIES).map_err(&failed)?,
            outcomes: transaction.open_table(OUTCOMES).map_err(&failed)?,
            path: Arc::clone(path),
        })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    fn read<T>(&self, work: impl FnOnce() -> Result<T, redb::StorageError>) -> Result<T, LedgerError> {
        guarded(&self.path, || work().map_err(LedgerError::database("read", &self.path)))
    }

    fn damaged(&self, reason: impl Into<String>) -> LedgerError {
        LedgerError::damaged(&self.path, reason)
    }

    /// Returns the position of the last entry.
    pub(crate) fn last_position(&self) -> Result<Option<u64>, LedgerError> {
        self.read(|| Ok(self.entries.last()?.map(|(key, _)| key.value())))
    }

    /// Returns the stored digest and bytes of an entry without comparing them.
    pub(crate) fn unchecked_entry(&self, position: u64) -> Result<Option<StoredEntry>, LedgerError> {
        if let Some(row) = self.read(|| self.entries.get(position))? {
            return Ok(split_row(position, row.value())
                .map(|(digest, bytes)| StoredEntry { digest: Some(digest), bytes: bytes.to_vec() }));
        }
        Ok(self
            .block(position / BLOCK_ENTRIES)?
            .map(|block| StoredEntry { digest: None, bytes: block.entry(position).to_vec() }))
    }

    fn unpacked(&self, number: u64) -> Option<Arc<EntryBlock>> {
        self.unpacked.borrow().iter().find(|block| block.number == number).cloned()
    }

    /// Loads a packed block from the database or from its archive.
    fn block(&self, number: u64) -> Result<Option<Arc<EntryBlock>>, LedgerError> {
        if let Some(block) = self.unpacked(number) {
            return Ok(Some(block));
        }
        self.check_unexpired(number * BLOCK_ENTRIES)?;
        let archive = if number == 0 { None } else { self.archive_paths(number, 1)?.pop() };
        let archive = archive.map(|path| self.open_archive(path)).transpose()?;
        let stored = match (&archive, &self.blocks) {
            (Some(archive), _) => {
                archive.read(|tables| Ok(blocks::read(&tables.open_table(BLOCKS)?, number)?))?
            }
            (None, Some(table)) => self.read(|| blocks::read(table, number))?,
            (None, None) => Vec::new(),
        };
        if stored.is_empty() && archive.is_none() {
            return Ok(None);
        }
        let block = EntryBlock::unpack(number, &stored).map(Arc::new).ok_or_else(|| {
            let positions = blocks::positions(number);
            let reason =
                format!("entries {} to {} do not match their checksum", positions.start, positions.end - 1);
            LedgerError::damaged(archive.as_ref().map_or(&*self.path, |archive| &archive.path), reason)
        })?;
        let mut unpacked = self.unpacked.borrow_mut();
        unpacked.truncate(1);
        unpacked.push_front(Arc::clone(&block));
        Ok(Some(block))
    }

    /// Returns the paths of at most `count` archives, starting with the one that contains `block`.
    fn archive_paths(&self, block: u64, count: usize) -> Result<Vec<PathBuf>, LedgerError> {
        let Some(table) = &self.archives else { return Ok(Vec::new()) };
        self.read(|| table.range(block..)?.take(count).map(|row| Ok(row?.1.value().into())).collect())
    }

    fn open_archive(&self, recorded: PathBuf) -> Result<Arc<ArchiveFile>, LedgerError> {
        let mut last = self.archive.borrow_mut();
        if let Some((_, file)) = last.as_ref().filter(|(path, _)| *path == recorded) {
            return Ok(Arc::clone(file));
        }
        let file = Arc::new(ArchiveFile::open(&recorded, &self.path)?);
        *last = Some((recorded, Arc::clone(&file)));
        Ok(file)
    }

    /// Runs `search` on each archive until it returns `Some`. Tries the open archive first, then the others
    /// from newest to oldest.
    pub(crate) fn search_archives<T>(
        &self,
        mut search: impl FnMut(&ReadTransaction) -> Result<Option<T>, redb::Error>,
    ) -> Result<Option<T>, LedgerError> {
        let (open_path, open) = self.archive.borrow().clone().unzip();
        if let Some(found) = open.map(|file| file.read(&mut search)).transpose()?.flatten() {
            return Ok(Some(found));
        }
        let others = self
            .archive_paths(0, usize::MAX)?
            .into_iter()
            .rev()
            .filter(|path| Some(path) != open_path.as_ref());
        others.map(|path| self.open_archive(path)?.read(&mut search)).find_map(Result::transpose).transpose()
    }

    pub(crate) fn first_unarchived_block(&self) -> Result<u64, LedgerError> {
        let first = (self.base() / BLOCK_ENTRIES).max(1);
        let Some(table) = &self.archives else { return Ok(first) };
        self.read(|| Ok(table.last()?.map_or(first, |(last, _)| last.value() + 1)))
    }

    /// Returns the block after the first archive that ends at `block` or later.
    pub(crate) fn archive_end(&self, block: u64) -> Result<Option<u64>, LedgerError> {
        let Some(table) = &self.archives else { return Ok(None) };
        self.read(|| Ok(table.range(block..)?.next().transpose()?.map(|(last, _)| last.value() + 1)))
    }

    pub(crate) fn layout(&self) -> Result<Option<u32>, LedgerError> {
        self.read(|| Ok(self.meta.get(LAYOUT_KEY)?.map(|layout| layout.value())))
    }

    fn packed_blocks(&self) -> Result<u64, LedgerError> {
        self.read(|| Ok(self.meta.get(PACKED_KEY)?.map_or(0, |count| count.value().into())))
    }

    /// Returns the number of entries, after checking that no position is missing.
    pub(crate) fn size(&self) -> Result<u64, LedgerError> {
        let (last, count) =
            self.read(|| Ok((self.entries.last()?.map(|(key, _)| key.value()), self.entries.len()?)))?;
        let size = last.map_or(0, |last| last.saturating_add(1));
        let count = count.saturating_add(self.packed_blocks()? * BLOCK_ENTRIES);
        if size != count {
            return Err(self.damaged(format!("its positions imply {size} entries, but it has {count}")));
        }
        Ok(size)
    }

    /// Returns at most `count` heads that are smaller than `size`, largest first.
    pub(crate) fn heads_before(&self, size: u64, count: usize) -> Result<Vec<SignedHead>, LedgerError> {
        let rows = self.read(|| {
            let rows = self.heads.range(..size)?.rev().take(count);
            rows.map(|row| row.map(|(key, value)| (key.value(), value.value().to_vec())))
                .collect::<Result<Vec<_>, _>>()
        })?;
        let read = |(size, bytes): (u64, Vec<u8>)| {
            let head = self.decode_head(size, &bytes)?;
            if head.head.tree.size != size || !head.is_authentic() {
                return Err(self.damaged(format!("its head of {size} entries has no valid signature")));
            }
            Ok(head)
        };
        rows.into_iter().map(read).collect()
    }

    /// Returns the last head without checking its signature.
    pub(crate) fn last_head_unverified(&self) -> Result<SignedHead, LedgerError> {
        let (size, bytes) = self.read(|| self.heads.last())?.ok_or_else(|| self.damaged("it has no head"))?;
        self.decode_head(size.value(), bytes.value())
    }

    fn decode_head(&self, size: u64, bytes: &[u8]) -> Result<SignedHead, LedgerError> {
        codec::decode("ledger head", bytes, HEAD_BYTES_MAX)
            .map_err(|error| self.damaged(format!("its head of {size} entries cannot be read: {error}")))
    }

    /// Returns the entry at `position`, which must exist.
    pub(crate) fn entry(&self, position: u64) -> Result<Entry, LedgerError> {
        Ok(self.entry_with_bytes(position)?.0)
    }

    /// Like `entry`, but also returns the canonical bytes.
    pub(crate) fn entry_with_bytes(&self, position: u64) -> Result<(Entry, Vec<u8>), LedgerError> {
        let bytes = self.leaf(position)?;
        Ok((self.decode(position, &bytes)?, bytes))
    }

    pub(crate) fn decode(&self, position: u64, bytes: &[u8]) -> Result<Entry, LedgerError> {
        // These are the bytes that were written, so there is no need to re-encode the entry and compare.
        let entry = codec::decode("ledger entry", bytes, bytes.len());
        entry.map_err(|error| self.damaged(format!("entry {position} cannot be read: {error}")))
    }

    /// Returns whether the database itself has a job's index row.
    pub(crate) fn has_job(&self, job: JobId) -> Result<bool, LedgerError> {
        self.read(|| Ok(self.jobs.get(&job.0)?.is_some()))
    }

    /// Returns a job's index row, searching the archives if necessary.
    pub(crate) fn job_row(&self, job: JobId) -> Result<Option<JobRow>, LedgerError> {
        let row = match self.read(|| Ok(self.jobs.get(&job.0)?.map(|row| *row.value())))? {
            None => self.search_archives(|tables| {
                Ok(tables.open_table(JOBS)?.get(&job.0)?.map(|row| *row.value()))
            })?,
            row => row,
        };
        row.map(|row| self.checked_row(job, &row)).transpose()
    }

    /// Like [`Snapshot::job_rows`], but includes archived questions. Also returns the total number of rows
    /// that map jobs to entries.
    pub(crate) fn whole_index(&self) -> Result<(Vec<(JobId, JobRow)>, u64), LedgerError> {
        let mut rows = self.job_rows()?;
        let mut runs = self.read(|| self.job_entries.len())?;
        self.search_archives(|tables| {
            runs += tables.open_table(JOB_ENTRIES)?.len()?;
            for row in tables.open_table(JOBS)?.iter()? {
                let (job, row) = row.map(|(key, row)| (JobId(*key.value()), *row.value()))?;
                rows.push((job, JobRow::from_bytes(job, &row).unwrap_or_default()));
            }
            Ok(None::<()>)
        })?;
        rows.sort_by_key(|(job, _)| *job);
        Ok((rows, runs))
    }

    /// Returns the index rows of all jobs except archived questions.
    pub(crate) fn job_rows(&self) -> Result<Vec<(JobId, JobRow)>, LedgerError> {
        let (count, rows) = self.read(|| {
            let rows = self.jobs.iter()?.map(|row| row.map(|(key, row)| (JobId(*key.value()), *row.value())));
            Ok((self.jobs.len()?, rows.collect::<Result<Vec<_>, _>>()?))
        })?;
        if rows.len() as u64 != count {
            return Err(self.damaged(format!("its index lists {} jobs, but counts {count}", rows.len())));
        }
        rows.into_iter().map(|(job, row)| Ok((job, self.checked_row(job, &row)?))).collect()
    }

    fn checked_row(&self, job: JobId, row: &[u8; 17]) -> Result<JobRow, LedgerError> {
        JobRow::from_bytes(job, row)
            .ok_or_else(|| self.damaged(format!("its index is wrong about job {job}")))
    }

    /// Returns the ledger position of the job's entry `number`, which must exist.
    pub(crate) fn job_position(&self, job: JobId, number: u64) -> Result<u64, LedgerError> {
        self.job_run(job, number).map(|run| run.position.wrapping_add(number.wrapping_sub(run.number)))
    }

    /// Finds the run of consecutive entries that contains the job's entry `number`.
    pub(crate) fn job_run(&self, job: JobId, number: u64) -> Result<JobRun, LedgerError> {
        let find = |table: &ReadOnlyTable<(Key16, u64), u64>| {
            let row = table.range((&job.0, 0)..=(&job.0, number))?.next_back().transpose()?;
            Ok::<_, redb::StorageError>(
                row.map(|(key, position)| JobRun { number: key.value().1, position: position.value() }),
            )
        };
        let run = match self.read(|| find(&self.job_entries))? {
            None => self.search_archives(|tables| Ok(find(&tables.open_table(JOB_ENTRIES)?)?))?,
            run => run,
        };
        run.ok_or_else(|| self.damaged(format!("its index lacks entry {number} of job {job}")))
    }

    /// Returns the number of inner nodes that the entries since the base complete, whether stored or implied by packed
    /// blocks.
    pub(crate) fn nodes_count(&self) -> Result<u64, LedgerError> {
        let stored = self.read(|| self.nodes.len())?.saturating_sub(self.nodes_before_base()?);
        let packed = self.packed_blocks()?.saturating_sub(self.base() / BLOCK_ENTRIES);
        Ok(stored.saturating_add(packed * (BLOCK_ENTRIES - 2)))
    }

    pub(crate) fn outcome_rows(&self, job: JobId) -> Result<OwnedOutcomeRows, LedgerError> {
        self.read(|| self.outcomes.range_owned(rows_of(&job)))
    }

    /// Returns the total size of a job's short outcomes.
    pub(crate) fn outcome_bytes(&self, job: JobId) -> Result<u64, LedgerError> {
        self.read(|| {
            let sum = self.outcome_bytes.as_ref().map(|sums| sums.get(&job.0)).transpose()?.flatten();
            sum.map_or_else(|| outcome_bytes(self.outcomes.range(rows_of(&job))?), |sum| Ok(sum.value()))
        })
    }

    /// Returns a job's short outcome without checking its digest.
    pub(crate) fn outcome_row(&self, job: JobId, digest: Digest) -> Result<Option<Vec<u8>>, LedgerError> {
        self.read(|| Ok(self.outcomes.get((&job.0, &digest.0))?.map(|row| row.value().to_vec())))
    }

    pub(crate) fn all_outcome_rows(&self) -> Result<OutcomeRows<'_>, LedgerError> {
        self.read(|| self.outcomes.range(..))
    }

    /// Returns the root of the first `size` entries.
    pub(crate) fn root(&self, size: u64) -> Result<TreeRoot, LedgerError> {
        Ok(Frontier::load(size, self)?.root())
    }

    /// Returns the checked bytes of the entry at `position`, which must exist.
    pub(crate) fn leaf(&self, position: u64) -> Result<Vec<u8>, LedgerError> {
        if self.unpacked(position / BLOCK_ENTRIES).is_none()
            && let Some(checked) = self.read(|| {
                Ok(self
                    .entries
                    .get(position)?
                    .map(|row| checked_bytes(position, row.value()).map(<[u8]>::to_vec)))
            })?
        {
            return checked.map_err(|damage| self.damaged(damage.to_string()));
        }
        if self.unpacked(position / BLOCK_ENTRIES).is_none()
            && let Some(kept) = self.kept_block(position / BLOCK_ENTRIES)?
            && let Some(bytes) = kept.entries.get(&position)
        {
            return Ok(bytes.to_vec());
        }
        let block = self.block(position / BLOCK_ENTRIES)?;
        block
            .map(|block| block.entry(position).to_vec())
            .ok_or_else(|| self.damaged(format!("entry {position} is missing")))
    }

    /// # Errors
    /// [`MerkleError::Size`] if the ledger has fewer than `size` entries.
    pub(crate) fn check_size(&self, size: u64) -> Result<(), LedgerError> {
        let held = self.size()?;
        if size <= held { Ok(()) } else { Err(MerkleError::Size { old_size: size, size: held }.into()) }
    }
}

/// Maps a missing table to `None`, for tables that are created by their first write.
pub(crate) fn optional_table<T>(table: Result<T, TableError>) -> Result<Option<T>, TableError> {
    match table {
        Err(TableError::TableDoesNotExist(_)) => Ok(None),
        table => table.map(Some),
    }
}

impl NodeStore for Snapshot {
    type Error = LedgerError;

    fn node(&self, number: u64) -> Result<Digest, LedgerError> {
        let digest = if number.is_multiple_of(2) {
            self.read(|| {
                let row = self.entries.get(number / 2)?;
                Ok(row.and_then(|row| split_row(number / 2, row.value()).map(|(digest, _)| digest)))
            })?
        } else {
            self.read(|| Ok(self.nodes.get(number)?.map(|node| Digest(*node.value()))))?
        };
        let digest = match (digest, blocks::block_of_node(number)) {
            (None, Some(block)) => match self.kept_block(block)?.and_then(|kept| kept.node(number)) {
                None => self.block(block)?.and_then(|block| block.node(number)),
                digest => digest,
            },
            (None, None) => self.check_node_unexpired(number).map(|()| None)?,
            (digest, _) => digest,
        };
        digest.ok_or_else(|| self.damaged(format!("node {number} of its tree is missing")))
    }
}

/// Returns the key range of a job's rows in [`OUTCOMES`].
pub(crate) fn rows_of(job: &JobId) -> RangeInclusive<(&[u8; 16], &'static [u8; 32])> {
    (&job.0, &[0; 32])..=(&job.0, &[u8::MAX; 32])
}

/// Returns the total size of the outcomes in `rows`.
pub(crate) fn outcome_bytes(rows: OutcomeRows<'_>) -> Result<u64, redb::StorageError> {
    rows.map(|row| row.map(|(_, bytes)| bytes.value().len() as u64)).sum()
}
