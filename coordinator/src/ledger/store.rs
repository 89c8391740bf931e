//! Appends batches to the ledger.
//!
//! A batch is durable once the journal has it. A single coordinator writes it there itself, and in a group Raft has done so already.
//! The database takes many batches in one transaction, and becomes durable at checkpoints. The mark records how far the ledger has
//! come, so that a loss shows at the next start.

use std::{
    fs::OpenOptions,
    io,
    path::Path,
    sync::Arc,
    time::{SystemTime, UNIX_EPOCH},
};

use journal::{DirectFile, Journal, Operation, Payload};
use record::ledger::{Entry, LEDGER_VERSION, Record};
use redb::{
    StorageBackend,
    backends::{FileBackend, InMemoryBackend},
};
use transport::folder::sync_names;
use wire::{
    digest::Digest,
    head::SignedHead,
    identity::SecretKey,
    merkle::{Frontier, TreeRoot},
    names::JobId,
};

use super::{
    DATABASE_FILE, FILES_FOLDER, Files, HEAD_FILE, JOURNAL_FILE, LedgerError, Reader, change,
    check::{check_acknowledged, check_base},
    commit::{self, Pending, Prepared},
    database::OpenDatabase,
    error::guarded,
    mark::{Mark, MarkFile},
    recovery,
    synced::SyncedFile,
};

/// Most batches that the database is behind.
const PENDING_MAX: usize = 256;
/// Most entries that it is behind, but for those of the last batch.
const PENDING_ENTRIES_MAX: usize = 4096;
/// About how many bytes may wait for the disk that would come again.
const UNWRITTEN_BYTES_MAX: usize = 8 * 1024 * 1024;

/// A start after a crash applies about this many entries at most.
const SNAPSHOT_EVERY: u64 = 32 * 1024;
/// A start after an orderly stop applies fewer than this many.
const SNAPSHOT_AT_STOP: u64 = 512;

/// The time for entries, in milliseconds since 1970, by this machine's clock.
pub fn unix_now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

/// Where a ledger lives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Durability {
    /// On the disk, which has it when a call returns.
    Synced,
    /// In memory: it ends with the program.
    Memory,
}

/// What goes into one commit, all or nothing.
#[derive(Debug, Clone, Default)]
pub struct Batch {
    /// What happened, in order.
    pub entries: Vec<Entry>,
    /// The canonical bytes of the first entries, if they were decoded from bytes.
    pub encoded: Vec<Vec<u8>>,
    /// Accepted outcomes that are needed after a restart.
    pub outcomes: Vec<ShortOutcome>,
    /// Jobs whose outcomes are needed no longer.
    pub forget: Vec<JobId>,
    /// Whether it is durable elsewhere, and comes again after a crash: then nobody waits for the disk.
    pub comes_again: bool,
    /// Whether the database itself must be durable before the batch counts as written.
    pub settles: bool,
    /// The ledger with it, where that is decided: one that would come out otherwise writes nothing any more.
    pub then: Option<TreeRoot>,
}

impl Batch {
    fn check_root(&self, root: TreeRoot) -> Result<(), LedgerError> {
        if self.then.is_some_and(|expected| expected != root) {
            return Err(LedgerError::Otherwise { entries: root.size });
        }
        Ok(())
    }

    /// Adds one that follows.
    pub fn extend(&mut self, next: Self) {
        let Self { entries, encoded, outcomes, forget, comes_again, settles, then } = next;
        self.settles |= settles;
        self.then = if entries.is_empty() { then.or(self.then) } else { then };
        if self.encoded.len() == self.entries.len() {
            self.encoded.extend(encoded);
        }
        self.entries.extend(entries);
        self.outcomes.extend(outcomes);
        self.forget.extend(forget);
        self.comes_again &= comes_again;
    }
}

/// An accepted outcome of at most [`ROW_OUTCOME_BYTES_MAX`](wire::limits::ROW_OUTCOME_BYTES_MAX) bytes, kept beside the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShortOutcome {
    /// The job that holds it.
    pub job: JobId,
    /// Its digest.
    pub digest: Digest,
    /// Its canonical bytes.
    pub bytes: Vec<u8>,
}

/// What a commit has made of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Appended {
    /// The position of its first entry; the size where it had none.
    pub first: u64,
    /// The head that now stands for the whole log.
    pub head: SignedHead,
}

/// What a ledger is stored on.
pub struct Storage<S, J = S> {
    /// The database.
    pub database: S,
    /// The last acknowledged head.
    pub mark: S,
    /// What the database does not hold durably yet.
    pub journal: J,
}

/// The one that appends.
#[derive(Debug)]
pub struct Ledger {
    reader: Reader,
    mark: Mark,
    journal: Journal,
    key: SecretKey,
    frontier: Frontier,
    head: SignedHead,
    /// Whether the database has everything durably.
    is_settled: bool,
    /// What is in the journal and not in the database, in order.
    pending: Vec<Pending>,
    /// About how many bytes neither the journal nor the disk has, because they would come again.
    unwritten_bytes: usize,
    /// How many entries the last snapshot covers.
    snapshot_size: u64,
    /// What the mark says.
    marked: SignedHead,
    /// A write failed: what the disk holds is known again when it is opened anew.
    stopped: bool,
}

impl Ledger {
    /// Opens the ledger in a state directory, or founds it there. Blocks: for milliseconds after a stop in order, and
    /// after a crash for as long as it takes to read the file once.
    ///
    /// # Errors
    /// [`LedgerError`]: in use, of another coordinator or version, damaged, or the disk refuses.
    pub fn open(state_dir: &Path, key: &SecretKey, durability: Durability) -> Result<Self, LedgerError> {
        let path = state_dir.join(DATABASE_FILE);
        if durability == Durability::Memory {
            let memory = InMemoryBackend::new;
            let storage = Storage { database: memory(), mark: memory(), journal: memory() };
            return Self::open_on(storage, &path, Files::in_memory(), key);
        }
        let mark_path = state_dir.join(HEAD_FILE);
        if !path.try_exists().map_err(LedgerError::io("look for", &path))? {
            if mark_path.try_exists().map_err(LedgerError::io("look for", &mark_path))? {
                return Err(LedgerError::Gone { path });
            }
            found_file(state_dir, &path, key)?;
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
        sync_names(state_dir).map_err(LedgerError::io("write", state_dir))?;
        let storage = Storage { database, mark, journal };
        Self::open_on(storage, &path, Files::in_folder(state_dir.join(FILES_FOLDER)), key)
    }

    /// As [`Ledger::open`], on storage of any kind; `path` is what messages call the database.
    ///
    /// # Errors
    /// As [`Ledger::open`].
    pub fn open_on<S: StorageBackend, J: StorageBackend>(
        storage: Storage<S, J>,
        path: &Path,
        files: Files,
        key: &SecretKey,
    ) -> Result<Self, LedgerError> {
        let Storage { database, mark, journal } = storage;
        let (mark_path, journal_path) = (path.with_file_name(HEAD_FILE), path.with_file_name(JOURNAL_FILE));
        let mark_file = MarkFile::open(mark, &mark_path)?;
        let (mut mark, marked) = Mark::open(mark_file.clone())?;
        guarded(path, || {
            let is_new = database.len().map_err(LedgerError::io("read", path))? == 0;
            if let (true, Some(marked)) = (is_new, marked) {
                let (held, acknowledged) = (0, marked.head.tree.size);
                return Err(LedgerError::Lost { path: path.to_owned(), held, acknowledged });
            }
            let database = OpenDatabase::open(SyncedFile::new(database, path, mark_file), path)?;
            if is_new {
                found(&database, path, key)?;
            }
            let reader = Reader::new(database, path, files);
            let (ours, marked) = (Some(key.node_id()), marked.as_ref());
            let mut end = check_base(&reader, ours, marked)?;
            let (is_old, stored) = (!reader.snapshot()?.has_current_layout()?, end.1);
            let recovered = recovery::replay(&reader, &mut end, &journal, &journal_path)?;
            let (frontier, head) = end;
            check_acknowledged(&reader, head.head.coordinator, marked)?;
            // The layout is durable before the journal has records that older versions cannot read.
            if is_old || head != stored || recovered.contents.payload_bytes() > 0 {
                commit::write(&reader.database, path, &[])?;
                reader.database.persist()?;
            }
            reader.update_names()?;
            // Also where it says so already: it may have been written, and never have reached the disk.
            mark.set(&head)?;
            let journal = Journal::resume(Box::new(journal), recovered)
                .map_err(LedgerError::io("write", &journal_path))?;
            checkpoint(&journal);
            let (key, pending) = (key.clone(), Vec::new());
            let (unwritten_bytes, marked, stopped) = (0, head, false);
            let snapshot_size = reader.load_state()?;
            let mut ledger = Self {
                reader,
                mark,
                journal,
                key,
                frontier,
                head,
                is_settled: true,
                pending,
                unwritten_bytes,
                snapshot_size,
                marked,
                stopped,
            };
            if ledger.snapshot_after(SNAPSHOT_EVERY)? {
                ledger.reader.database.persist()?;
            }
            Ok(ledger)
        })
    }

    /// Reads while this one appends, from any thread.
    pub fn reader(&self) -> &Reader {
        &self.reader
    }

    /// The journal, for Raft to take over.
    pub fn journal(&self) -> &Journal {
        &self.journal
    }

    /// The last signed head.
    pub fn head(&self) -> SignedHead {
        self.head
    }

    /// [`Ledger::commit`], then [`Ledger::catch_up`].
    ///
    /// # Errors
    /// As either; after the first, nothing of the batch counts as written.
    pub fn append(&mut self, batch: &Batch) -> Result<Appended, LedgerError> {
        let appended = self.commit(batch.clone())?;
        self.catch_up()?;
        Ok(appended)
    }

    /// Writes a batch in one commit. It is durable when this returns, unless it would come again. Readers wait for it until [`Ledger::catch_up`],
    /// which must follow. An entry whose time may not follow gets that of the one before. A batch that is
    /// refused for what it holds changes nothing; after the disk has refused, the ledger takes no more. Blocks on the disk.
    ///
    /// # Errors
    /// [`LedgerError`]; then nothing of the batch counts as written.
    pub fn commit(&mut self, mut batch: Batch) -> Result<Appended, LedgerError> {
        if self.stopped {
            return Err(LedgerError::Stopped { path: self.reader.path().to_owned() });
        }
        // Only Raft appends to a member's journal, and a journal must continue the durable database without a gap.
        let may_append = self.unwritten_bytes == 0 && self.journal.look(|contents| contents.member.is_none());
        let settles = batch.settles || !(batch.comes_again || may_append);
        let prepared = Prepared::new(&mut batch, &self.frontier, self.head.head.at_ms)?;
        let first = prepared.first;
        let head = if prepared.leaves.is_empty() { self.head } else { prepared.head(&self.key) };
        batch.check_root(head.head.tree)?;
        let frontier = prepared.frontier.clone();
        if batch.entries.is_empty() && batch.outcomes.is_empty() && batch.forget.is_empty() && self.is_settled
        {
            return Ok(Appended { first, head });
        }
        self.stopped = true;
        let pending = Pending { batch, prepared, head };
        if pending.batch.comes_again || settles {
            self.unwritten_bytes += pending.length_bytes();
        } else {
            self.write_ahead(&pending)?;
        }
        self.reader.behind.acknowledged(head.head.tree.size);
        self.pending.push(pending);
        (self.frontier, self.head, self.is_settled, self.stopped) = (frontier, head, false, false);
        if settles {
            self.settle()?;
        }
        Ok(Appended { first, head })
    }

    /// A single coordinator is its own majority, so it appends to the journal without Raft.
    fn write_ahead(&self, Pending { batch, prepared, head }: &Pending) -> Result<(), LedgerError> {
        let change = Payload::Change(Arc::new(
            change::encode(self.head.head.tree, batch, prepared, Some(*head)).into(),
        ));
        self.journal.stage(|contents| {
            [Operation::Append((0, contents.last().map_or(0, |(_, index)| index + 1)), change)]
        });
        self.journal
            .sync()
            .map_err(|error| LedgerError::io("write", &self.reader.path.with_file_name(JOURNAL_FILE))(error))
    }

    /// Notes in the mark how far the ledger is, so that a loss shows. Whoever appends does so before the next batch; nobody
    /// needs to wait for it.
    ///
    /// # Errors
    /// [`LedgerError`] when the disk refuses; the ledger takes no more then.
    pub fn note(&mut self) -> Result<(), LedgerError> {
        // A ledger that is shorter than the mark says has lost something.
        if self.stopped || self.marked == self.head || self.unwritten_bytes > 0 {
            return Ok(());
        }
        self.stopped = true;
        self.mark.note(&self.head)?;
        (self.marked, self.stopped) = (self.head, false);
        Ok(())
    }

    /// Whether the database lacks so much that it should follow before the next batch.
    pub fn is_far_behind(&self) -> bool {
        let entries: usize = self.pending.iter().map(|pending| pending.batch.entries.len()).sum();
        self.pending.len() >= PENDING_MAX || entries >= PENDING_ENTRIES_MAX || !self.has_room()
    }

    /// Whether more batches may come before the disk has the database.
    fn has_room(&self) -> bool {
        // In a group Raft asks for the checkpoints.
        if self.unwritten_bytes > 0 {
            self.unwritten_bytes < UNWRITTEN_BYTES_MAX
        } else {
            !self.journal.wants_checkpoint()
        }
    }

    /// Whether the database lacks something that is durable.
    pub fn is_behind(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Whether the database has everything durably by itself.
    pub fn is_settled(&self) -> bool {
        self.is_settled
    }

    /// Brings the database and the mark to where the ledger is; nobody but readers needs to wait for it. Blocks on the disk.
    ///
    /// # Errors
    /// [`LedgerError`] when the disk refuses; the ledger takes no more then.
    pub fn catch_up(&mut self) -> Result<(), LedgerError> {
        self.note()?;
        if self.stopped {
            return Ok(());
        }
        self.stopped = true;
        self.follow_up()?;
        self.stopped = false;
        if self.has_room() { Ok(()) } else { self.settle() }
    }

    /// After a failure: what the database lacks it will not get before the ledger is opened anew, so no reader waits for it.
    pub fn let_readers_go(&self) {
        self.reader.behind.given_up();
    }

    /// Writes into the database what it lacks.
    fn follow_up(&mut self) -> Result<(), LedgerError> {
        if self.pending.is_empty() {
            return Ok(());
        }
        let pending = std::mem::take(&mut self.pending);
        let (database, path) = (&self.reader.database, &self.reader.path);
        let written = guarded(path, || commit::write(database, path, &pending))
            .and_then(|()| self.reader.apply(&pending));
        self.reader.behind.followed();
        written
    }

    /// Writes a snapshot if the last one is this many entries old. Returns whether it did.
    fn snapshot_after(&mut self, entries: u64) -> Result<bool, LedgerError> {
        let tree = self.head.head.tree;
        let is_due = tree.size >= self.snapshot_size + entries;
        if is_due {
            self.reader.write_snapshot()?;
            self.snapshot_size = tree.size;
        }
        Ok(is_due)
    }

    /// Makes the database durable by itself, so that little is to be read after a crash. Blocks on the disk.
    ///
    /// # Errors
    /// [`LedgerError`] when the disk refuses; the ledger takes no more then.
    pub fn settle(&mut self) -> Result<(), LedgerError> {
        if self.stopped || self.is_settled() {
            return Ok(());
        }
        self.stopped = true;
        self.follow_up()?;
        self.snapshot_after(SNAPSHOT_EVERY)?;
        self.reader.database.persist()?;
        // The disk has everything in the database: the mark says so, and the journal begins anew.
        self.mark.set(&self.head)?;
        checkpoint(&self.journal);
        self.is_settled = true;
        (self.unwritten_bytes, self.marked, self.stopped) = (0, self.head, false);
        Ok(())
    }
}

/// At an orderly end the database has everything, and the journal nothing.
impl Drop for Ledger {
    fn drop(&mut self) {
        // What fails here is in the journal still, or comes again.
        if !self.stopped && self.settle().is_ok() && matches!(self.snapshot_after(SNAPSHOT_AT_STOP), Ok(true))
        {
            let _ = self.reader.database.persist();
        }
        self.journal.close();
        self.let_readers_go();
    }
}

impl Reader {
    /// Appends a batch to a ledger from [`Reader::open`], whose changes stay in memory.
    pub(crate) fn append_in_memory(&self, mut batch: Batch, key: &SecretKey) -> Result<(), LedgerError> {
        let last = self.head()?.head;
        let prepared = Prepared::new(&mut batch, &self.frontier(last.tree.size)?, last.at_ms)?;
        let head = prepared.head(key);
        batch.check_root(head.head.tree)?;
        guarded(&self.path, || {
            commit::write(&self.database, &self.path, &[Pending { batch, prepared, head }])
        })
    }
}

/// Drops a single coordinator's changes, which the database has durably.
fn checkpoint(journal: &Journal) {
    journal.stage(|contents| contents.member.is_none().then_some(Operation::Reset { member: None }));
}

/// Founds a ledger in a file that appears under its name when it is whole.
fn found_file(state_dir: &Path, path: &Path, key: &SecretKey) -> Result<(), LedgerError> {
    let file = tempfile::NamedTempFile::new_in(state_dir).map_err(LedgerError::io("write in", state_dir))?;
    let clone = file.reopen().map_err(LedgerError::io("open", file.path()))?;
    let backend = FileBackend::new(clone).map_err(LedgerError::database("open", path))?;
    let database = OpenDatabase::open(backend, path)?;
    found(&database, path, key)?;
    drop(database);
    file.as_file().sync_all().map_err(LedgerError::io("write", path))?;
    match file.persist_noclobber(path) {
        // Another program was first; what it founded is opened, or found to be in use.
        Err(error) if error.error.kind() == io::ErrorKind::AlreadyExists => {}
        Err(error) => return Err(LedgerError::io("write", path)(error.error)),
        Ok(_) => {}
    }
    sync_names(state_dir).map_err(LedgerError::io("write", state_dir))
}

/// Writes the first entry and its head.
fn found(database: &OpenDatabase, path: &Path, key: &SecretKey) -> Result<(), LedgerError> {
    let coordinator = key.node_id();
    let record = Record::Founded { coordinator, version: LEDGER_VERSION };
    let batch = Batch { entries: vec![Entry { at_ms: unix_now_ms(), record }], ..Batch::default() };
    let prepared = Prepared::encode(&batch.entries, Vec::new(), &Frontier::default(), 0)?;
    let head = prepared.head(key);
    commit::write(database, path, &[Pending { batch, prepared, head }])?;
    database.persist()
}
