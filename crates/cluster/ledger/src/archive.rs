//! Moves old blocks of entries to archive files while the ledger keeps accepting commits.
//!
//! Each file is read back and synced before its blocks are deleted from the database. A crash in between
//! leaves an unreferenced file, which the next run replaces.

use std::{
    collections::BTreeMap,
    fs,
    ops::Range,
    path::{Path, PathBuf},
};

use record::state::State;
use redb::{Durability, ReadableTable, WriteTransaction, backends::FileBackend};
use transport::directory::sync_directory;
use wire::{ids::JobId, merkle::NodeStore, message::Archived};

use crate::{
    disk::{archive_file::ArchiveFile, database::OpenDatabase},
    error::{LedgerError, guarded},
    reader::{LedgerReader, value_paths},
    tables::{
        ARCHIVES, BLOCKS, ENTRIES, JOB_ENTRIES, JOBS,
        blocks::{self, BLOCK_ENTRIES, EntryBlock},
        commit::drop_rows,
        snapshot::{Snapshot, optional_table},
    },
};

/// The maximum number of blocks in one file. Commits wait while these blocks are deleted from the database.
const FILE_BLOCKS_MAX: u64 = 1024;

/// The positions of each question's entries, for the questions whose index rows move to the archive.
type QuestionPositions = BTreeMap<JobId, Vec<u64>>;

impl LedgerReader {
    /// Moves the entries older than `before_ms` to files in `folder`, an absolute path. The entries needed at
    /// startup stay: the first block, the last block, and everything since the oldest open job.
    ///
    /// # Errors
    /// If the ledger is damaged or the directory cannot be written. Files completed before the error stay
    /// archived.
    pub fn archive(&self, folder: &str, before_ms: u64) -> Result<Archived, LedgerError> {
        let _lock = self.state.archiving.lock();
        let state = self.applied()?.state;
        self.write_snapshot()?;
        let open = state.jobs().filter(|(_, job)| job.end.is_none()).map(|(_, job)| job.position);
        let limit = open.min().unwrap_or(state.size() - 1) / BLOCK_ENTRIES;
        let mut archived = Archived::default();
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
            let questions = guarded(path, || write_file(self, &snapshot, &state, first..end, path))?;
            drop(snapshot);
            self.store_value_paths(&value_paths::positions_before(&state, end))?;
            guarded(&self.path, || {
                remove(self.database.begin_write()?, first..end, &questions, &name)
                    .map_err(LedgerError::database("write", &self.path))
            })?;
            self.database.persist()?;
            archived.entries += (end - first) * BLOCK_ENTRIES;
            archived.files += 1;
            archived.bytes += fs::metadata(path).map_or(0, |file| file.len());
        }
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
) -> Result<QuestionPositions, LedgerError> {
    let folder = path.parent().unwrap_or(path);
    let file = fs::create_dir_all(folder)
        .and_then(|()| tempfile::NamedTempFile::new_in(folder))
        .map_err(LedgerError::io("write in", folder))?;
    let backend = FileBackend::new(file.reopen().map_err(LedgerError::io("write", path))?)
        .map_err(LedgerError::database("write", path))?;
    let mut database = OpenDatabase::open(backend, path)?;
    let transaction = database.begin_write()?;
    let mut table = transaction.open_table(BLOCKS).map_err(LedgerError::database("write", path))?;
    let mut questions = QuestionPositions::new();
    for block in range.clone() {
        let entries = blocks::positions(block)
            .map(|position| snapshot.entry_with_bytes(position))
            .collect::<Result<Vec<_>, _>>()?;
        for (position, (entry, _)) in blocks::positions(block).zip(&entries) {
            // A question that was evicted from the state gets no further entries.
            if let Some(job) = entry.record.job().filter(|job| state.job(*job).is_none()) {
                questions.entry(job).or_default().push(position);
            }
        }
        let bytes: Vec<&[u8]> = entries.iter().map(|(_, bytes)| bytes.as_slice()).collect();
        blocks::write(&mut table, block, &bytes).map_err(LedgerError::database("write", path))?;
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
    Ok(questions)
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
        let root = (2 * block + 1) * BLOCK_ENTRIES - 1;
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
    questions: &QuestionPositions,
    path: &str,
) -> Result<(), redb::Error> {
    transaction.set_durability(Durability::None)?;
    for block in range.clone() {
        if transaction.open_table(ENTRIES)?.get(block * BLOCK_ENTRIES)?.is_some() {
            drop_rows(&transaction, block)?;
        }
    }
    transaction.open_table(BLOCKS)?.retain_in((range.start, 0)..(range.end, 0), |_, _| false)?;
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
    let open = |path: &Path| {
        let file = fs::OpenOptions::new()
            .read(true)
            .write(true)
            .open(path)
            .map_err(LedgerError::io("open", path))?;
        FileBackend::new(file).map_err(LedgerError::database("open", path))
    };
    let path = state_dir.join(crate::DATABASE_FILE);
    let mark_path = state_dir.join(crate::HEAD_FILE);
    let mark = crate::disk::mark::MarkFile::open(open(&mark_path)?, &mark_path)?;
    OpenDatabase::open(crate::disk::synced::SyncedFile::new(open(&path)?, &path, mark), &path)?.compact()
}
