//! Moves old blocks of entries to archive files while the ledger keeps accepting commits.
//!
//! Each file is read back and synced before its blocks are deleted from the database. A crash in between
//! leaves an unreferenced file, which the next run replaces.

use std::{
    collections::BTreeMap,
    fs,
    ops::Range,
    path::{Path, PathBuf},
    sync::Arc,
};

use record::{ledger::Entry, state::State};
use redb::{Durability, ReadableTable, WriteTransaction, backends::FileBackend};
use transport::directory::sync_directory;
use wire::{ids::JobId, merkle::NodeStore, message::Archived};

use crate::{
    disk::{archive_file::ArchiveFile, ballast::Ballast, database::OpenDatabase, patient::PatientFile},
    error::{LedgerError, guarded},
    reader::{LedgerReader, value_paths},
    tables::{
        ARCHIVES, BLOCKS, JOB_ENTRIES, JOBS, KEPT,
        blocks::{self, BLOCK_ENTRIES, EntryBlock},
        commit::drop_blocks,
        kept::{self, KeptBlock, KeptChanges},
        snapshot::{Snapshot, optional_table},
    },
};

/// The maximum number of blocks in one file. Commits wait while these blocks are deleted from the database.
const FILE_BLOCKS_MAX: u64 = 1024;

/// The positions of each question's entries, for the questions whose index rows move to the archive.
type QuestionPositions = BTreeMap<JobId, Vec<u64>>;

/// What changes in the database for one new file, besides its blocks.
struct ArchivedRows {
    questions: QuestionPositions,
    /// The entries of open jobs. The file has them too.
    kept: KeptChanges,
    kept_entries: u64,
}

fn is_of_open_job(entry: &Entry, state: &State) -> bool {
    entry.record.job().and_then(|job| state.job(job)).is_some_and(|job| job.end.is_none())
}

impl LedgerReader {
    /// Moves the entries older than `before_ms` to files in `folder`, an absolute path. The entries needed at
    /// startup stay: the first block, the last block, and the entries of open jobs.
    ///
    /// # Errors
    /// If the ledger is damaged or the directory cannot be written. Files completed before the error stay
    /// archived.
    pub fn archive(&self, folder: &str, before_ms: u64) -> Result<Archived, LedgerError> {
        let _lock = self.state.archiving.lock();
        let state = self.applied()?.state;
        self.write_snapshot_between_checkpoints()?;
        let limit = (state.size() - 1) / BLOCK_ENTRIES;
        let mut archived = Archived { entries: self.release_ended_jobs(&state)?, ..Archived::default() };
        loop {
            let snapshot = self.snapshot()?;
            let first = snapshot.first_unarchived_block()?;
            let mut end = first;
            while end < limit.min(first + FILE_BLOCKS_MAX)
                && snapshot.entry(blocks::positions(end).end - 1)?.at_ms < before_ms
            {
                end += 1;
            }
            if end == first {
                return Ok(archived);
            }
            // The root in the name lets several ledgers share a directory.
            let size = end * BLOCK_ENTRIES;
            let root = snapshot.root(end * BLOCK_ENTRIES)?.root.short();
            let name = format!("{folder}/ledger-{:012}-{:012}-{root}.redb", first * BLOCK_ENTRIES, size - 1);
            let path = Path::new(&name);
            let rows = guarded(path, || write_file(self, &snapshot, &state, first..end, path))?;
            drop(snapshot);
            self.store_value_paths(&value_paths::positions_before(&state, end))?;
            guarded(&self.path, || {
                remove(self.database.begin_write()?, first..end, &rows, &name)
                    .map_err(LedgerError::database("write", &self.path))
            })?;
            self.database.persist()?;
            archived.entries += (end - first) * BLOCK_ENTRIES - rows.kept_entries;
            archived.files += 1;
            archived.bytes += fs::metadata(path).map_or(0, |file| file.len());
        }
    }

    /// Deletes the entries that earlier runs have left for jobs which have ended since. Returns their number.
    fn release_ended_jobs(&self, state: &State) -> Result<u64, LedgerError> {
        // While an archive is missing, these may be the only copies.
        if !self.missing_archives()?.is_empty() {
            return Ok(0);
        }
        let snapshot = self.snapshot()?;
        let mut changes = KeptChanges::new();
        let mut released = 0;
        let mut next = snapshot.base() / BLOCK_ENTRIES;
        while let Some(block) = snapshot.first_kept_block(next..u64::MAX)? {
            next = block.number + 1;
            let mut open = Vec::new();
            for (position, bytes) in &block.entries {
                open.extend(is_of_open_job(&snapshot.decode(*position, bytes)?, state).then_some(*position));
            }
            if open.len() < block.entries.len() {
                released += (block.entries.len() - open.len()) as u64;
                changes.insert(block.number, block.thinned(&open).pack());
            }
        }
        drop(snapshot);
        if released > 0 {
            self.change_tables(|transaction| Ok(kept::write(&mut transaction.open_table(KEPT)?, &changes)?))?;
            self.database.persist()?;
        }
        Ok(released)
    }

    /// Returns the recorded paths of the archive files that are not found.
    ///
    /// # Errors
    /// If the database cannot be read.
    pub fn missing_archives(&self) -> Result<Vec<PathBuf>, LedgerError> {
        let read = |transaction: redb::ReadTransaction| -> Result<Vec<PathBuf>, redb::Error> {
            let Some(table) = optional_table(transaction.open_table(ARCHIVES))? else {
                return Ok(Vec::new());
            };
            table.iter()?.map(|row| Ok(row?.1.value().into())).collect()
        };
        let mut recorded = guarded(&self.path, || {
            read(self.database.begin_read()?).map_err(LedgerError::database("read", &self.path))
        })?;
        recorded.retain(|path| ArchiveFile::find(path, &self.path).is_err());
        Ok(recorded)
    }
}

fn write_file(
    ledger: &LedgerReader,
    snapshot: &Snapshot,
    state: &State,
    range: Range<u64>,
    path: &Path,
) -> Result<ArchivedRows, LedgerError> {
    let folder = path.parent().unwrap_or(path);
    let file = fs::create_dir_all(folder)
        .and_then(|()| tempfile::NamedTempFile::new_in(folder))
        .map_err(LedgerError::io("write in", folder))?;
    let backend = FileBackend::new(file.reopen().map_err(LedgerError::io("write", path))?);
    let mut database = OpenDatabase::open(backend, path)?;
    let transaction = database.begin_write()?;
    let mut table = transaction.open_table(BLOCKS).map_err(LedgerError::database("write", path))?;
    let mut questions = QuestionPositions::new();
    let mut kept = KeptChanges::new();
    let mut kept_entries = 0;
    for block in range.clone() {
        let entries = blocks::positions(block)
            .map(|position| snapshot.entry_with_bytes(position))
            .collect::<Result<Vec<_>, _>>()?;
        let mut open = Vec::new();
        for (position, (entry, _)) in blocks::positions(block).zip(&entries) {
            open.extend(is_of_open_job(entry, state).then_some(position));
            // A question that was evicted from the state gets no further entries.
            if let Some(job) = entry.record.job().filter(|job| state.job(*job).is_none()) {
                questions.entry(job).or_default().push(position);
            }
        }
        let bytes: Vec<&[u8]> = entries.iter().map(|(_, bytes)| bytes.as_slice()).collect();
        blocks::write(&mut table, block, &bytes).map_err(LedgerError::database("write", path))?;
        if !open.is_empty() {
            let whole = KeptBlock::whole(block, entries.into_iter().map(|(_, bytes)| bytes));
            kept.insert(block, whole.thinned(&open).pack());
            kept_entries += open.len() as u64;
        }
    }
    drop(table);
    questions.retain(|job, _| ledger.is_past_job(*job).is_ok_and(|is_past| !is_past));
    questions.retain(|job, positions| snapshot.job_row(*job).is_ok_and(|row| row == Some(row_of(positions))));
    write_index(transaction, &questions).map_err(LedgerError::database("write", path))?;
    database.compact()?;
    drop(database);
    check_file(snapshot, range, file.path())?;
    let persisted = file.as_file().sync_all().and_then(|()| Ok(file.persist(path)?));
    persisted
        .and_then(|_| folder.ancestors().take(2).try_for_each(sync_directory))
        .map_err(LedgerError::io("write", path))?;
    Ok(ArchivedRows { questions, kept, kept_entries })
}

fn row_of(positions: &[u64]) -> crate::tables::JobRow {
    crate::tables::JobRow { entries: positions.len() as u64, over: true }
}

fn write_index(transaction: WriteTransaction, questions: &QuestionPositions) -> Result<(), redb::Error> {
    let mut jobs = transaction.open_table(JOBS)?;
    let mut entries = transaction.open_table(JOB_ENTRIES)?;
    for (job, positions) in questions {
        jobs.insert(&job.0, &row_of(positions).to_bytes(*job))?;
        let mut number = 0;
        for run in positions.chunk_by(|before, after| before + 1 == *after) {
            entries.insert((&job.0, number), run[0])?;
            number += run.len() as u64;
        }
    }
    drop((jobs, entries));
    Ok(transaction.commit()?)
}

/// Compares each block of a new file with its root in the ledger.
fn check_file(snapshot: &Snapshot, range: Range<u64>, path: &Path) -> Result<(), LedgerError> {
    let file = ArchiveFile::open(path, snapshot.path())?;
    for block in range {
        let stored = file.read(|tables| Ok(blocks::read(&tables.open_table(BLOCKS)?, block)?))?;
        let root = blocks::root_node(block);
        if EntryBlock::unpack(block, &stored).and_then(|block| block.node(root)) != Some(snapshot.node(root)?)
        {
            return Err(LedgerError::damaged(
                snapshot.path(),
                format!("the copy of block {block} does not match its root"),
            ));
        }
    }
    Ok(())
}

fn remove(
    mut transaction: WriteTransaction,
    range: Range<u64>,
    ArchivedRows { questions, kept, .. }: &ArchivedRows,
    path: &str,
) -> Result<(), redb::Error> {
    transaction.set_durability(Durability::None)?;
    drop_blocks(&transaction, range.clone())?;
    kept::write(&mut transaction.open_table(KEPT)?, kept)?;
    transaction.open_table(ARCHIVES)?.insert(range.end - 1, path)?;
    let mut jobs = transaction.open_table(JOBS)?;
    let mut entries = transaction.open_table(JOB_ENTRIES)?;
    for (job, positions) in questions {
        jobs.remove(&job.0)?;
        (0..positions.len() as u64).try_for_each(|number| entries.remove((&job.0, number)).map(drop))?;
    }
    drop((jobs, entries));
    Ok(transaction.commit()?)
}

/// Returns the free pages of a stopped coordinator's database to the file system.
///
/// # Errors
/// If the database is in use or cannot be written.
pub fn shrink(state_dir: &Path) -> Result<(), LedgerError> {
    let ballast = Arc::new(Ballast::of(state_dir));
    let open = |path: &Path| {
        let file = fs::OpenOptions::new()
            .read(true)
            .write(true)
            .open(path)
            .map_err(LedgerError::io("open", path))?;
        let file = FileBackend::new(file);
        Ok::<_, LedgerError>(PatientFile::new(file, &ballast))
    };
    let path = state_dir.join(crate::DATABASE_FILE);
    let mark_path = state_dir.join(crate::HEAD_FILE);
    let mark = crate::disk::mark::MarkFile::open(open(&mark_path)?, &mark_path)?;
    OpenDatabase::open(crate::disk::synced::SyncedFile::new(open(&path)?, &path, mark), &path)?.compact()
}
