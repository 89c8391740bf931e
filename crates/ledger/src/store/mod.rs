//! Appends batches to the ledger.
//!
//! A batch is durable once it is in the journal. A standalone coordinator writes it there itself; in a group,
//! Raft has already done so. The database receives many batches per transaction and becomes durable at
//! checkpoints. The mark records the ledger's size, so that the next startup detects a loss.

pub(crate) mod pending_tree;
pub(crate) mod writer;

use std::{
    fs::OpenOptions,
    io,
    path::Path,
    sync::Arc,
    time::{SystemTime, UNIX_EPOCH},
};

use journal::{DirectFile, Journal, JournalOp, Payload};
use record::ledger::{Entry, LEDGER_VERSION, Record};
use redb::{
    StorageBackend,
    backends::{FileBackend, InMemoryBackend},
};
use transport::{blob::BlobStore, directory::sync_directory};
use wire::{
    digest::Digest,
    head::SignedHead,
    identity::SecretKey,
    ids::JobId,
    merkle::{Frontier, TreeRoot},
};

use crate::{
    AttachedFiles, DATABASE_FILE, FILES_DIR, HEAD_FILE, JOURNAL_FILE, LedgerError, LedgerReader,
    OUTCOMES_DIR, change,
    disk::{
        database::OpenDatabase,
        mark::{HeadMark, MarkFile},
        synced::SyncedFile,
    },
    error::guarded,
    startup::{
        check::{check_acknowledged, check_base},
        recovery,
    },
    tables::commit::{self, Pending, Prepared},
};

/// The maximum number of committed batches that are not yet in the database.
const PENDING_MAX: usize = 256;
/// The maximum number of committed entries that are not yet in the database, excluding the last batch.
const PENDING_ENTRIES_MAX: usize = 4096;
/// The approximate maximum size of replayable batches between two checkpoints.
const UNWRITTEN_BYTES_MAX: usize = 8 * 1024 * 1024;

/// The memory budget for long outcomes if the ledger is not durable.
pub const LONG_OUTCOMES_MEMORY_BYTES_MAX: usize = 128 * 1024 * 1024;

/// The number of entries between state snapshots. Startup after a crash applies about this many at most.
const SNAPSHOT_EVERY: u64 = 32 * 1024;
/// A clean shutdown writes a state snapshot if at least this many entries follow the last one.
const SNAPSHOT_AT_STOP: u64 = 512;

/// Returns the Unix time in milliseconds, for entry timestamps.
pub fn unix_now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

/// Where a ledger is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Durability {
    /// On disk. Data is durable when a call returns.
    Synced,
    /// In memory. Data is lost when the process exits.
    Memory,
}

/// The content of one atomic commit.
#[derive(Debug, Clone, Default)]
pub struct LedgerBatch {
    pub entries: Vec<Entry>,
    /// The canonical bytes of a prefix of `entries`, if they were decoded from bytes.
    pub encoded: Vec<Vec<u8>>,
    /// Accepted outcomes that are needed after a restart.
    pub outcomes: Vec<ShortOutcome>,
    /// Jobs whose stored outcomes are to be deleted.
    pub forget: Vec<JobId>,
    /// Whether the batch is durable elsewhere and will be replayed after a crash. If so, the commit does not
    /// wait for the disk.
    pub is_replay: bool,
    /// Whether the database itself must be durable before the batch counts as written.
    pub needs_checkpoint: bool,
    /// The root that the ledger must have after this batch, if Raft has committed one. On a mismatch the
    /// ledger stops accepting writes.
    pub expected_root: Option<TreeRoot>,
}

impl LedgerBatch {
    fn check_root(&self, root: TreeRoot) -> Result<(), LedgerError> {
        if self.expected_root.is_some_and(|expected| expected != root) {
            return Err(LedgerError::RootMismatch { entries: root.size });
        }
        Ok(())
    }

    /// Appends the batch that follows this one.
    pub fn extend(&mut self, next: Self) {
        let Self { entries, encoded, outcomes, forget, is_replay, needs_checkpoint, expected_root } = next;
        self.needs_checkpoint |= needs_checkpoint;
        self.expected_root =
            if entries.is_empty() { expected_root.or(self.expected_root) } else { expected_root };
        if self.encoded.len() == self.entries.len() {
            self.encoded.extend(encoded);
        }
        self.entries.extend(entries);
        self.outcomes.extend(outcomes);
        self.forget.extend(forget);
        self.is_replay &= is_replay;
    }
}

/// An accepted outcome of at most [`ROW_OUTCOME_BYTES_MAX`](wire::limits::ROW_OUTCOME_BYTES_MAX) bytes,
/// stored in the database next to the entries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShortOutcome {
    pub job: JobId,
    pub digest: Digest,
    /// The canonical encoding.
    pub bytes: Vec<u8>,
}

/// The result of a commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Appended {
    /// The position of the batch's first entry, or the ledger's size if the batch had no entries.
    pub first: u64,
    /// The ledger's new head.
    pub head: SignedHead,
}

/// The storage backends of a ledger.
pub struct LedgerStorage<S, J = S> {
    pub database: S,
    /// Holds the last acknowledged head.
    pub mark: S,
    /// Holds the commits that are not yet durable in the database.
    pub journal: J,
}

/// The appending side of a ledger.
#[derive(Debug)]
pub struct Ledger {
    reader: LedgerReader,
    mark: HeadMark,
    journal: Journal,
    key: SecretKey,
    frontier: Frontier,
    head: SignedHead,
    /// Whether every commit is durable in the database.
    is_checkpointed: bool,
    /// The committed batches that are not yet in the database, in order.
    pending: Vec<Pending>,
    /// The approximate size of the batches that bypassed the journal and are not yet durable in the database.
    unwritten_bytes: usize,
    /// The number of entries that the last state snapshot covers.
    snapshot_size: u64,
    /// The head in the mark.
    marked: SignedHead,
    /// Set after a failed write. The content of the disk is unknown until the ledger is reopened.
    stopped: bool,
}

impl Ledger {
    /// Opens the ledger in a state directory, or creates it. Blocks for milliseconds after a clean shutdown,
    /// and for one full read of the file after a crash.
    ///
    /// # Errors
    /// If the ledger is in use, is damaged, belongs to another coordinator or version, or I/O fails.
    pub fn open(state_dir: &Path, key: &SecretKey, durability: Durability) -> Result<Self, LedgerError> {
        let mut ledger = Self::open_entries(state_dir, key, durability)?;
        let directory = state_dir.join(OUTCOMES_DIR);
        let long_outcomes = match durability {
            Durability::Synced => BlobStore::durable(directory),
            Durability::Memory => BlobStore::spilling(directory, LONG_OUTCOMES_MEMORY_BYTES_MAX),
        };
        ledger.reader.long_outcomes = Arc::new(long_outcomes.retaining());
        Ok(ledger)
    }

    fn open_entries(state_dir: &Path, key: &SecretKey, durability: Durability) -> Result<Self, LedgerError> {
        let path = state_dir.join(DATABASE_FILE);
        if durability == Durability::Memory {
            let memory = InMemoryBackend::new;
            let storage = LedgerStorage { database: memory(), mark: memory(), journal: memory() };
            return Self::open_on(storage, &path, AttachedFiles::in_memory(), key);
        }
        let mark_path = state_dir.join(HEAD_FILE);
        if !path.try_exists().map_err(LedgerError::io("look for", &path))? {
            if mark_path.try_exists().map_err(LedgerError::io("look for", &mark_path))? {
                return Err(LedgerError::Gone { path });
            }
            create_ledger_file(state_dir, &path, key)?;
        }
        let open = |path: &Path, create| {
            let file = OpenOptions::new().read(true).write(true).create(create).open(path);
            let file = file.map_err(LedgerError::io("open", path))?;
            FileBackend::new(file).map_err(LedgerError::database("open", path))
        };
        let database = open(&path, false)?;
        let mark = open(&mark_path, true)?;
        let journal_path = state_dir.join(JOURNAL_FILE);
        let journal = DirectFile::open(&journal_path).map_err(LedgerError::io("open", &journal_path))?;
        sync_directory(state_dir).map_err(LedgerError::io("write", state_dir))?;
        let storage = LedgerStorage { database, mark, journal };
        Self::open_on(storage, &path, AttachedFiles::in_dir(state_dir.join(FILES_DIR)), key)
    }

    /// Like [`Ledger::open`], on any storage backend. `path` names the database in messages.
    ///
    /// # Errors
    /// As [`Ledger::open`].
    pub fn open_on<S: StorageBackend, J: StorageBackend>(
        storage: LedgerStorage<S, J>,
        path: &Path,
        files: AttachedFiles,
        key: &SecretKey,
    ) -> Result<Self, LedgerError> {
        let LedgerStorage { database, mark, journal } = storage;
        let mark_path = path.with_file_name(HEAD_FILE);
        let journal_path = path.with_file_name(JOURNAL_FILE);
        let mark_file = MarkFile::open(mark, &mark_path)?;
        let (mut mark, marked) = HeadMark::open(mark_file.clone())?;
        guarded(path, || {
            let is_new = database.len().map_err(LedgerError::io("read", path))? == 0;
            if let (true, Some(marked)) = (is_new, marked) {
                let held = 0;
                let acknowledged = marked.head.tree.size;
                return Err(LedgerError::Lost { path: path.to_owned(), held, acknowledged });
            }
            let database = OpenDatabase::open(SyncedFile::new(database, path, mark_file), path)?;
            if is_new {
                write_founding(&database, path, key)?;
            }
            let reader = LedgerReader::new(database, path, files);
            let ours = Some(key.node_id());
            let marked = marked.as_ref();
            let mut end = check_base(&reader, ours, marked)?;
            let is_old = !reader.snapshot()?.has_current_layout()?;
            let stored = end.1;
            let recovered = recovery::replay(&reader, &mut end, &journal, &journal_path)?;
            let (frontier, head) = end;
            check_acknowledged(&reader, head.head.coordinator, marked)?;
            // The new layout must be durable before the journal gets records that older versions cannot read.
            if is_old || head != stored || recovered.contents.payload_bytes() > 0 {
                commit::write(&reader.database, path, &[])?;
                reader.database.persist()?;
            }
            reader.update_names()?;
            // Write the mark even if it already has this head, because that write may not have reached the
            // disk.
            mark.set(&head)?;
            let journal = Journal::resume(Box::new(journal), recovered)
                .map_err(LedgerError::io("write", &journal_path))?;
            reset_journal(&journal);
            let key = key.clone();
            let pending = Vec::new();
            let unwritten_bytes = 0;
            let marked = head;
            let stopped = false;
            let snapshot_size = reader.load_state()?;
            let mut ledger = Self {
                reader,
                mark,
                journal,
                key,
                frontier,
                head,
                is_checkpointed: true,
                pending,
                unwritten_bytes,
                snapshot_size,
                marked,
                stopped,
            };
            // The next start must not need the archives.
            let has_archives = ledger.reader.snapshot()?.first_unarchived_block()? > 1;
            let entries = if snapshot_size == 0 && has_archives { 1 } else { SNAPSHOT_EVERY };
            if ledger.snapshot_if_due(entries)? {
                ledger.reader.database.persist()?;
            }
            Ok(ledger)
        })
    }

    /// Returns a reader that any thread can use while this ledger appends.
    pub fn reader(&self) -> &LedgerReader {
        &self.reader
    }

    /// Returns the journal, for Raft to take over.
    pub fn journal(&self) -> &Journal {
        &self.journal
    }

    pub fn head(&self) -> SignedHead {
        self.head
    }

    /// Calls [`Ledger::commit`], then [`Ledger::catch_up`].
    ///
    /// # Errors
    /// The errors of either call. If the commit fails, no part of the batch counts as written.
    pub fn append(&mut self, batch: &LedgerBatch) -> Result<Appended, LedgerError> {
        let appended = self.commit(batch.clone())?;
        self.catch_up()?;
        Ok(appended)
    }

    /// Writes a batch in one commit, which is durable on return unless the batch is a replay. The caller must
    /// then call [`Ledger::catch_up`], because readers wait for it. An entry whose timestamp fails
    /// `may_follow` gets the previous entry's timestamp. Blocks on the disk.
    ///
    /// # Errors
    /// No part of a failed batch counts as written. An invalid batch leaves the ledger unchanged. After an
    /// I/O error the ledger accepts no more batches.
    pub fn commit(&mut self, mut batch: LedgerBatch) -> Result<Appended, LedgerError> {
        if self.stopped {
            return Err(LedgerError::Stopped { path: self.reader.path().to_owned() });
        }
        // Only Raft appends to a member's journal, and a journal must continue the durable database without a gap.
        let may_append =
            self.unwritten_bytes == 0 && self.journal.with_contents(|contents| contents.member.is_none());
        let needs_checkpoint = batch.needs_checkpoint || !(batch.is_replay || may_append);
        let prepared = Prepared::new(&mut batch, &self.frontier, self.head.head.at_ms)?;
        let first = prepared.first;
        let head = if prepared.leaves.is_empty() { self.head } else { prepared.head(&self.key) };
        batch.check_root(head.head.tree)?;
        let frontier = prepared.frontier.clone();
        if batch.entries.is_empty()
            && batch.outcomes.is_empty()
            && batch.forget.is_empty()
            && self.is_checkpointed
        {
            return Ok(Appended { first, head });
        }
        self.stopped = true;
        let pending = Pending { batch, prepared, head };
        if pending.batch.is_replay || needs_checkpoint {
            self.unwritten_bytes += pending.length_bytes();
        } else {
            self.write_ahead(&pending)?;
        }
        self.reader.barrier.mark_acknowledged(head.head.tree.size);
        self.pending.push(pending);
        self.frontier = frontier;
        self.head = head;
        self.is_checkpointed = false;
        self.stopped = false;
        if needs_checkpoint {
            self.checkpoint()?;
        }
        Ok(Appended { first, head })
    }

    /// Appends a batch to the journal and syncs it. A standalone coordinator is its own majority, so it needs
    /// no Raft.
    fn write_ahead(&self, Pending { batch, prepared, head }: &Pending) -> Result<(), LedgerError> {
        let change = Payload::Change(Arc::new(
            change::encode(self.head.head.tree, batch, prepared, Some(*head)).into(),
        ));
        self.journal.stage(|contents| {
            [JournalOp::Append((0, contents.last().map_or(0, |(_, index)| index + 1)), change)]
        });
        self.journal
            .sync()
            .map_err(|error| LedgerError::io("write", &self.reader.path.with_file_name(JOURNAL_FILE))(error))
    }

    /// Records the current head in the mark, so that a loss is detected. The caller must do this before the
    /// next batch, but may acknowledge the current batch first.
    ///
    /// # Errors
    /// If the write fails. The ledger then accepts no more batches.
    pub fn update_mark(&mut self) -> Result<(), LedgerError> {
        // The mark must not run ahead of the disk, or the next startup would report lost entries.
        if self.stopped || self.marked == self.head || self.unwritten_bytes > 0 {
            return Ok(());
        }
        self.stopped = true;
        self.mark.set_unsynced(&self.head)?;
        self.marked = self.head;
        self.stopped = false;
        Ok(())
    }

    /// Returns whether the database lags so far that it should be updated before the next batch.
    pub fn is_far_behind(&self) -> bool {
        let entries: usize = self.pending.iter().map(|pending| pending.batch.entries.len()).sum();
        self.pending.len() >= PENDING_MAX || entries >= PENDING_ENTRIES_MAX || !self.has_capacity()
    }

    /// Returns whether more batches fit before a checkpoint is needed.
    fn has_capacity(&self) -> bool {
        // In a group, Raft requests the checkpoints.
        if self.unwritten_bytes > 0 {
            self.unwritten_bytes < UNWRITTEN_BYTES_MAX
        } else {
            !self.journal.wants_checkpoint()
        }
    }

    /// Returns whether any committed batch is not yet in the database.
    pub fn is_behind(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Returns whether every commit is durable in the database.
    pub fn is_checkpointed(&self) -> bool {
        self.is_checkpointed
    }

    /// Updates the database and the mark to the ledger's head. Only readers need to wait for this. Blocks on
    /// the disk.
    ///
    /// # Errors
    /// If a write fails. The ledger then accepts no more batches.
    pub fn catch_up(&mut self) -> Result<(), LedgerError> {
        self.update_mark()?;
        if self.stopped {
            return Ok(());
        }
        self.stopped = true;
        self.write_pending()?;
        self.stopped = false;
        if self.has_capacity() { Ok(()) } else { self.checkpoint() }
    }

    /// Wakes waiting readers after a failure. The pending batches will not reach the database until the
    /// ledger is reopened.
    pub fn release_readers(&self) {
        self.reader.barrier.release_readers();
    }

    /// Writes the pending batches to the database and applies them to the state.
    fn write_pending(&mut self) -> Result<(), LedgerError> {
        if self.pending.is_empty() {
            return Ok(());
        }
        let pending = std::mem::take(&mut self.pending);
        let database = &self.reader.database;
        let path = &self.reader.path;
        let written = guarded(path, || commit::write(database, path, &pending))
            .and_then(|()| self.reader.apply(&pending));
        self.reader.barrier.mark_applied();
        written
    }

    /// Writes a state snapshot if the last one is at least `entries` entries old. Returns whether it did.
    fn snapshot_if_due(&mut self, entries: u64) -> Result<bool, LedgerError> {
        let tree = self.head.head.tree;
        let is_due = tree.size >= self.snapshot_size + entries;
        if is_due {
            self.reader.write_snapshot()?;
            self.snapshot_size = tree.size;
        }
        Ok(is_due)
    }

    /// Makes the database durable without the journal, so that recovery after a crash reads little. Blocks on
    /// the disk.
    ///
    /// # Errors
    /// If a write fails. The ledger then accepts no more batches.
    pub fn checkpoint(&mut self) -> Result<(), LedgerError> {
        if self.stopped || self.is_checkpointed() {
            return Ok(());
        }
        self.stopped = true;
        self.write_pending()?;
        self.snapshot_if_due(SNAPSHOT_EVERY)?;
        self.reader.database.persist()?;
        // The database is durable, so sync the mark and reset the journal.
        self.mark.set(&self.head)?;
        reset_journal(&self.journal);
        self.is_checkpointed = true;
        self.unwritten_bytes = 0;
        self.marked = self.head;
        self.stopped = false;
        Ok(())
    }
}

/// A clean shutdown leaves every commit in the database and none in the journal.
impl Drop for Ledger {
    fn drop(&mut self) {
        // Errors can be ignored: the batches are still in the journal, or will be replayed.
        if !self.stopped
            && self.checkpoint().is_ok()
            && matches!(self.snapshot_if_due(SNAPSHOT_AT_STOP), Ok(true))
        {
            let _ = self.reader.database.persist();
        }
        self.journal.close();
        self.release_readers();
    }
}

impl LedgerReader {
    /// Appends a batch to a ledger opened by [`LedgerReader::open`]. The change stays in memory.
    ///
    /// # Errors
    /// [`LedgerError`] if the batch does not continue the ledger, or the ledger cannot be read.
    pub fn append_in_memory(&self, mut batch: LedgerBatch, key: &SecretKey) -> Result<(), LedgerError> {
        let last = self.head()?.head;
        let prepared = Prepared::new(&mut batch, &self.frontier(last.tree.size)?, last.at_ms)?;
        let head = prepared.head(key);
        batch.check_root(head.head.tree)?;
        guarded(&self.path, || {
            commit::write(&self.database, &self.path, &[Pending { batch, prepared, head }])
        })
    }
}

/// Drops a standalone coordinator's changes from the journal. They must be durable in the database.
fn reset_journal(journal: &Journal) {
    journal.stage(|contents| contents.member.is_none().then_some(JournalOp::Reset { member: None }));
}

/// Creates a ledger in a temporary file, and renames the file when it is complete.
fn create_ledger_file(state_dir: &Path, path: &Path, key: &SecretKey) -> Result<(), LedgerError> {
    let file = tempfile::NamedTempFile::new_in(state_dir).map_err(LedgerError::io("write in", state_dir))?;
    let clone = file.reopen().map_err(LedgerError::io("open", file.path()))?;
    let backend = FileBackend::new(clone).map_err(LedgerError::database("open", path))?;
    let database = OpenDatabase::open(backend, path)?;
    write_founding(&database, path, key)?;
    drop(database);
    file.as_file().sync_all().map_err(LedgerError::io("write", path))?;
    match file.persist_noclobber(path) {
        // Another process created the ledger first. The caller opens that ledger or finds it in use.
        Err(error) if error.error.kind() == io::ErrorKind::AlreadyExists => {}
        Err(error) => return Err(LedgerError::io("write", path)(error.error)),
        Ok(_) => {}
    }
    sync_directory(state_dir).map_err(LedgerError::io("write", state_dir))
}

/// Writes the first entry and its head.
fn write_founding(database: &OpenDatabase, path: &Path, key: &SecretKey) -> Result<(), LedgerError> {
    let coordinator = key.node_id();
    let record = Record::Founded { coordinator, version: LEDGER_VERSION };
    let batch =
        LedgerBatch { entries: vec![Entry { at_ms: unix_now_ms(), record }], ..LedgerBatch::default() };
    let prepared = Prepared::encode(&batch.entries, Vec::new(), &Frontier::default(), 0)?;
    let head = prepared.head(key);
    commit::write(database, path, &[Pending { batch, prepared, head }])?;
    database.persist()
}
