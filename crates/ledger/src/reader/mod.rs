//! Reads the ledger, and checks everything that it reads against the digests in the tree.
//!
//! A reader can be cloned and used from any thread while the ledger grows. Each call sees a single commit,
//! and first waits until the database contains every acknowledged batch.

pub(crate) mod applied;
pub(crate) mod listing;
pub(crate) mod needed_files;
pub(crate) mod proven;
pub(crate) mod stored_values;
pub(crate) mod value_paths;

use std::{
    fmt,
    ops::{Bound, RangeBounds},
    path::Path,
    sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, mpsc::SyncSender},
    time::Duration,
};

use job::outcome::Outcome;
use record::ledger::Entry;
use redb::StorageBackend;
use transport::blob::BlobStore;
use wire::{
    digest::Digest,
    head::SignedHead,
    ids::JobId,
    merkle::{AuditPath, ConsistencyPath, Frontier, TreeRoot, audit_path, consistency_path},
};

use crate::{
    AttachedFiles, DATABASE_FILE, FILES_DIR, HEAD_FILE, JOURNAL_FILE, LedgerError, ShortOutcome,
    disk::{
        database::OpenDatabase,
        mark::{HeadMark, MarkFile},
        overlay::Overlay,
    },
    error::guarded,
    reader::applied::SharedState,
    startup::{
        check::{check, check_base},
        recovery,
    },
    store::writer::WriterRequest,
    tables::snapshot::Snapshot,
};

#[derive(Clone)]
pub struct LedgerReader {
    pub(crate) database: Arc<OpenDatabase>,
    pub(crate) path: Arc<Path>,
    pub(crate) files: AttachedFiles,
    pub(crate) long_outcomes: Arc<BlobStore>,
    pub(crate) barrier: Arc<ReadBarrier>,
    pub(crate) state: Arc<SharedState>,
}

/// Makes readers wait until the database contains every acknowledged batch.
#[derive(Debug, Default)]
pub(crate) struct ReadBarrier {
    batches: Mutex<BatchCounts>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct BatchCounts {
    acknowledged: u64,
    applied: u64,
    /// `entries` is the ledger's current size. `expected` is the size passed to `ReadBarrier::announce`.
    entries: u64,
    expected: u64,
    /// The channel for asking the writer thread to update the database, if there is such a thread.
    requests: Option<SyncSender<WriterRequest>>,
}

impl ReadBarrier {
    fn batches(&self) -> MutexGuard<'_, BatchCounts> {
        self.batches.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets the channel on which waiting readers ask the writer thread to update the database.
    pub(crate) fn set_writer(&self, requests: Option<SyncSender<WriterRequest>>) {
        self.batches().requests = requests;
    }

    /// Announces that the ledger will grow to `entries` committed entries. Readers wait until it has.
    pub(crate) fn announce(&self, entries: u64) {
        let mut batches = self.batches();
        batches.expected = batches.expected.max(entries);
    }

    /// Records a batch that is durable but not yet in the database. `entries` is the ledger's new size.
    pub(crate) fn mark_acknowledged(&self, entries: u64) {
        let mut batches = self.batches();
        batches.acknowledged += 1;
        batches.entries = entries;
        self.changed.notify_all();
    }

    /// Wakes all readers, because no more batches will be written.
    pub(crate) fn release_readers(&self) {
        self.batches().expected = 0;
        self.mark_applied();
    }

    /// Records that the database contains every acknowledged batch, or never will.
    pub(crate) fn mark_applied(&self) {
        let mut batches = self.batches();
        batches.applied = batches.acknowledged;
        self.changed.notify_all();
    }

    /// Asks the writer thread to update the database, and waits until the database contains everything
    /// acknowledged so far.
    pub(crate) fn wait(&self) {
        self.wait_within(Duration::MAX);
    }

    /// Like `wait`, but gives up if the disk is stalled. Each of its two steps may take `timeout`.
    pub(crate) fn wait_within(&self, timeout: Duration) {
        let is_expecting = |batches: &mut BatchCounts| batches.entries < batches.expected;
        let waited = self.changed.wait_timeout_while(self.batches(), timeout, is_expecting);
        let (batches, _) = waited.unwrap_or_else(PoisonError::into_inner);
        let now = batches.acknowledged;
        if batches.applied < now
            && let Some(requests) = &batches.requests
        {
            // If the channel is full, the writer still updates the database within 100 ms.
            let _ = requests.try_send(WriterRequest::CatchUp);
        }
        drop(self.changed.wait_timeout_while(batches, timeout, |batches| batches.applied < now));
    }
}

impl fmt::Debug for LedgerReader {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Reader").field("path", &self.path).finish_non_exhaustive()
    }
}

impl LedgerReader {
    pub(crate) fn new(database: OpenDatabase, path: &Path, files: AttachedFiles) -> Self {
        Self {
            database: Arc::new(database),
            path: path.into(),
            files,
            long_outcomes: Arc::new(BlobStore::in_memory().retaining()),
            barrier: Arc::default(),
            state: Arc::default(),
        }
    }

    /// Opens the ledger of a stopped coordinator without modifying the state directory. Also returns the last
    /// acknowledged head from the head file. Blocks like [`crate::Ledger::open`].
    ///
    /// # Errors
    /// If the ledger is missing, unreadable or in use by a coordinator. Its integrity is not checked.
    pub fn open(state_dir: &Path) -> Result<(Self, Option<SignedHead>), LedgerError> {
        let path = state_dir.join(DATABASE_FILE);
        let database = open_read_only(&path, &state_dir.join(HEAD_FILE))?;
        let acknowledged = acknowledged_head(state_dir)?;
        let files = AttachedFiles::in_dir(state_dir.join(FILES_DIR));
        let reader = Self::new(database, &path, files);
        let journal_path = state_dir.join(JOURNAL_FILE);
        let journal = match Overlay::open(&journal_path) {
            Err(LedgerError::Absent { .. }) => return Ok((reader, acknowledged)),
            journal => journal?,
        };
        // The journal is not replayed on a damaged database. `LedgerReader::check` and `verify` report the damage.
        if let Ok(mut end) = check_base(&reader, None, acknowledged.as_ref()) {
            recovery::replay(&reader, &mut end, &journal, &journal_path)?;
        }
        Ok((reader, acknowledged))
    }

    /// Like [`LedgerReader::open`], but fails if a coordinator would refuse the ledger.
    ///
    /// # Errors
    /// As [`LedgerReader::open`], or if the ledger is damaged, has lost entries or has another version.
    pub fn open_checked(state_dir: &Path) -> Result<Self, LedgerError> {
        let (reader, acknowledged) = Self::open(state_dir)?;
        reader.check(acknowledged.as_ref())?;
        Ok(reader)
    }

    /// Runs a coordinator's startup checks, given the last acknowledged head.
    ///
    /// # Errors
    /// If the ledger is damaged, has lost entries or has another version.
    pub fn check(&self, acknowledged: Option<&SignedHead>) -> Result<(), LedgerError> {
        check(self, None, acknowledged).map(drop)
    }

    /// Uses the attached files of another state directory, as needed for a copy of that directory's ledger.
    #[must_use]
    pub fn with_files_of(self, state_dir: &Path) -> Self {
        Self { files: AttachedFiles::in_dir(state_dir.join(FILES_DIR)), ..self }
    }

    /// Returns the path of the database, for messages.
    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn files(&self) -> &AttachedFiles {
        &self.files
    }

    /// Returns the store of the accepted outcomes that are too long for the database. It is empty unless the
    /// ledger was opened for writing.
    pub fn long_outcomes(&self) -> &Arc<BlobStore> {
        &self.long_outcomes
    }

    /// Returns the last signed head.
    ///
    /// # Errors
    /// If the head cannot be read.
    pub fn head(&self) -> Result<SignedHead, LedgerError> {
        let last = self.snapshot()?.heads_before(u64::MAX, 1)?.pop();
        last.ok_or_else(|| LedgerError::damaged(&self.path, "it has no head"))
    }

    /// Returns the stored heads in ascending order: one for each recent commit, and a sample of older ones.
    ///
    /// # Errors
    /// If the heads cannot be read.
    pub fn heads(&self) -> Result<Vec<SignedHead>, LedgerError> {
        let mut heads = self.snapshot()?.heads_before(u64::MAX, usize::MAX)?;
        heads.reverse();
        Ok(heads)
    }

    /// Iterates over the entries at these positions, checking each against its digest.
    ///
    /// # Errors
    /// If the database cannot be read. The iterator reports errors for individual entries.
    pub fn entries(&self, range: impl RangeBounds<u64>) -> Result<EntryIter, LedgerError> {
        let end = match range.end_bound() {
            Bound::Included(last) => last.saturating_add(1),
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        let next = match range.start_bound() {
            Bound::Included(first) => *first,
            Bound::Excluded(before) => before.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let snapshot = self.snapshot()?;
        let end = end.min(snapshot.size()?);
        Ok(EntryIter { snapshot, next, end })
    }

    /// Returns the entry at `position`, or `None` if the ledger is shorter.
    ///
    /// # Errors
    /// If the entry is unreadable or damaged.
    pub fn entry(&self, position: u64) -> Result<Option<Entry>, LedgerError> {
        self.entries(position..=position)?.next().transpose().map(|found| found.map(|(_, entry)| entry))
    }

    /// Iterates over a job's entries in order. The iterator is empty for an unknown job.
    ///
    /// # Errors
    /// If the index cannot be read. The iterator reports errors for individual entries.
    pub fn job_entries(&self, job: JobId) -> Result<JobEntries, LedgerError> {
        JobEntries::of(self.snapshot()?, job)
    }

    /// Returns the positions of a job's entries, in order. Reads each entry to confirm that it belongs to the
    /// job.
    ///
    /// # Errors
    /// If the index is unreadable or damaged.
    pub fn positions_of(&self, job: JobId) -> Result<Vec<u64>, LedgerError> {
        self.job_entries(job)?.map(|found| found.map(|(position, _)| position)).collect()
    }

    /// Returns a view of the last commit for looking up individual jobs.
    ///
    /// # Errors
    /// If the database cannot be read.
    pub fn job_rows(&self) -> Result<JobRows, LedgerError> {
        Ok(JobRows(self.snapshot()?))
    }

    /// Returns the jobs that were submitted and are not finished, ordered by id.
    ///
    /// # Errors
    /// If the index is unreadable or damaged.
    pub fn unfinished_jobs(&self) -> Result<Vec<JobId>, LedgerError> {
        let rows = self.snapshot()?.job_rows()?;
        Ok(rows.into_iter().filter(|(_, row)| !row.over).map(|(job, _)| job).collect())
    }

    /// Returns the jobs in the index, ordered by id.
    ///
    /// # Errors
    /// If the index is unreadable or damaged.
    pub fn jobs(&self) -> Result<Vec<JobId>, LedgerError> {
        Ok(self.snapshot()?.job_rows()?.into_iter().map(|(job, _)| job).collect())
    }

    /// Iterates over a job's short accepted outcomes, checking each against its digest.
    ///
    /// # Errors
    /// If an outcome is unreadable or damaged.
    pub fn short_outcomes(
        &self,
        job: JobId,
    ) -> Result<impl Iterator<Item = Result<ShortOutcome, LedgerError>> + use<>, LedgerError> {
        let path = Arc::clone(&self.path);
        let mut rows = self.snapshot()?.outcome_rows(job)?;
        let mut next = move || {
            let Some(row) = rows.next() else { return Ok(None) };
            let (key, value) = row.map_err(LedgerError::database("read", &path))?;
            let digest = Digest(*key.value().1);
            let bytes = checked_outcome(&path, job, digest, value.value().to_vec())?;
            Ok(Some(ShortOutcome { job, digest, bytes }))
        };
        let path = Arc::clone(&self.path);
        Ok(std::iter::from_fn(move || guarded(&path, &mut next).transpose()))
    }

    /// Returns the short accepted outcome with this digest, after checking it. Returns `None` if none of
    /// `jobs` has it.
    ///
    /// # Errors
    /// If the outcome is unreadable or damaged.
    pub fn short_outcome(&self, jobs: &[JobId], digest: Digest) -> Result<Option<Vec<u8>>, LedgerError> {
        let snapshot = self.snapshot()?;
        for job in jobs {
            if let Some(bytes) = snapshot.outcome_row(*job, digest)? {
                return checked_outcome(&self.path, *job, digest, bytes).map(Some);
            }
        }
        Ok(None)
    }

    /// Returns a checked inclusion proof for an entry in the tree of the first `size` entries.
    ///
    /// # Errors
    /// If the ledger has fewer than `size` entries or is damaged.
    pub fn audit_path(&self, position: u64, size: u64) -> Result<AuditPath, LedgerError> {
        let snapshot = self.snapshot()?;
        snapshot.check_size(size)?;
        let path = audit_path(position, size, &snapshot)?;
        let leaf = snapshot.leaf(position)?;
        let root = snapshot.root(size)?;
        root.check_inclusion(&leaf, &path).map_err(|_| self.tree_error())?;
        Ok(path)
    }

    /// Returns a checked proof that the tree of `size` entries extends the tree of `old_size` entries.
    ///
    /// # Errors
    /// If the ledger has fewer than `size` entries or is damaged.
    pub fn consistency(&self, old_size: u64, size: u64) -> Result<ConsistencyPath, LedgerError> {
        let snapshot = self.snapshot()?;
        snapshot.check_size(size)?;
        let path = consistency_path(old_size, size, &snapshot)?;
        let old = snapshot.root(old_size)?;
        let new = snapshot.root(size)?;
        new.check_consistency(&old, &path).map_err(|_| self.tree_error())?;
        Ok(path)
    }

    /// Returns the error for a tree whose nodes are inconsistent.
    pub(crate) fn tree_error(&self) -> LedgerError {
        LedgerError::damaged(&self.path, "the nodes of its tree are inconsistent")
    }

    /// Computes the root of the first `size` entries from the stored nodes.
    ///
    /// # Errors
    /// If the ledger has fewer than `size` entries or is damaged.
    pub fn root(&self, size: u64) -> Result<TreeRoot, LedgerError> {
        Ok(self.frontier(size)?.root())
    }

    pub(crate) fn frontier(&self, size: u64) -> Result<Frontier, LedgerError> {
        let snapshot = self.snapshot()?;
        snapshot.check_size(size)?;
        Frontier::load(size, &snapshot)
    }

    pub(crate) fn snapshot(&self) -> Result<Snapshot, LedgerError> {
        // Every acknowledged batch must be visible to the reader.
        self.barrier.wait();
        self.snapshot_now()
    }

    /// Returns the current tables without waiting for pending batches.
    pub(crate) fn snapshot_now(&self) -> Result<Snapshot, LedgerError> {
        guarded(&self.path, || {
            let transaction = self.database.begin_read()?;
            Snapshot::new(&transaction, &self.path)
        })
    }
}

fn checked_outcome(path: &Path, job: JobId, digest: Digest, bytes: Vec<u8>) -> Result<Vec<u8>, LedgerError> {
    if Outcome::digest_of_bytes(&bytes) == digest {
        return Ok(bytes);
    }
    let reason = format!("the outcome {} of job {job} does not match its digest", digest.short());
    Err(LedgerError::damaged(path, reason))
}

/// A view of jobs and their entries as of one commit.
pub struct JobRows(pub(super) Snapshot);

impl JobRows {
    /// Returns the entry at `position`, which must exist.
    ///
    /// # Errors
    /// If the entry is missing, unreadable or damaged.
    pub fn entry(&self, position: u64) -> Result<Entry, LedgerError> {
        self.0.entry(position)
    }

    /// Returns the total size of a job's short accepted outcomes.
    ///
    /// # Errors
    /// If the database cannot be read.
    pub fn short_outcomes_bytes(&self, job: JobId) -> Result<u64, LedgerError> {
        self.0.outcome_bytes(job)
    }

    /// Returns a job's short accepted outcome after checking its digest, or `None` if it is not stored.
    ///
    /// # Errors
    /// If the outcome is unreadable or damaged.
    pub fn short_outcome(&self, job: JobId, digest: Digest) -> Result<Option<Vec<u8>>, LedgerError> {
        let row = self.0.outcome_row(job, digest)?;
        row.map(|bytes| checked_outcome(self.0.path(), job, digest, bytes)).transpose()
    }

    /// Returns whether a job's short accepted outcome is stored. An unreadable outcome counts as missing.
    #[must_use]
    pub fn has_outcome(&self, job: JobId, digest: Digest) -> bool {
        self.0.outcome_row(job, digest).is_ok_and(|row| row.is_some())
    }
}

/// Opens a database without modifying it. If a power cut has corrupted its header, uses the copy in the mark.
fn open_read_only(path: &Path, mark_path: &Path) -> Result<OpenDatabase, LedgerError> {
    let opened = OpenDatabase::open(Overlay::open(path)?, path);
    let with_marked_header = || {
        let mark = MarkFile::open(Overlay::open(mark_path).ok()?, mark_path).ok()?;
        let overlay = Overlay::open(path).ok()?;
        overlay.write(0, &mark.header().ok()??).ok()?;
        OpenDatabase::open(overlay, path).ok()
    };
    opened.or_else(|error| {
        if matches!(error, LedgerError::Damaged { .. }) {
            with_marked_header().ok_or(error)
        } else {
            Err(error)
        }
    })
}

/// Reads the last acknowledged head from the head file, even while a coordinator runs. Returns `None` if the
/// file is missing or damaged. The signature is not checked.
///
/// # Errors
/// If the file cannot be read.
pub fn acknowledged_head(state_dir: &Path) -> Result<Option<SignedHead>, LedgerError> {
    let path = state_dir.join(HEAD_FILE);
    match Overlay::open(&path) {
        Ok(mark) => Ok(HeadMark::open(MarkFile::open(mark, &path)?)?.1),
        Err(LedgerError::Absent { .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Reads the journal of a stopped coordinator.
///
/// # Errors
/// If the journal is unreadable or damaged.
pub fn stopped_journal(state_dir: &Path) -> Result<journal::JournalContents, LedgerError> {
    let path = state_dir.join(JOURNAL_FILE);
    match Overlay::open(&path) {
        Err(LedgerError::Absent { .. }) => Ok(journal::JournalContents::default()),
        file => Ok(recovery::read_journal(&file?, &path)?.contents),
    }
}

/// Iterates over a range of entries in order.
pub struct EntryIter {
    snapshot: Snapshot,
    next: u64,
    end: u64,
}

impl Iterator for EntryIter {
    type Item = Result<(u64, Entry), LedgerError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.next >= self.end {
            return None;
        }
        let found = self.snapshot.entry(self.next).map(|entry| (self.next, entry));
        // Stop at the first error, because later entries cannot be trusted either.
        self.next = if found.is_ok() { self.next + 1 } else { self.end };
        Some(found)
    }
}

/// Iterates over a job's entries in order.
pub struct JobEntries {
    pub(crate) snapshot: Snapshot,
    job: JobId,
    /// The index of the next entry among the job's entries.
    next: u64,
    /// The smallest position that the next entry can have.
    min_position: u64,
    end: u64,
}

impl JobEntries {
    pub(crate) fn of(snapshot: Snapshot, job: JobId) -> Result<Self, LedgerError> {
        let end = snapshot.job_row(job)?.map_or(0, |row| row.entries);
        Ok(Self { snapshot, job, next: 0, min_position: 0, end })
    }

    /// Skips the job's first `read` entries.
    #[must_use]
    pub fn after(mut self, read: u64) -> Self {
        self.next = read.min(self.end);
        self
    }

    pub fn remaining(&self) -> u64 {
        self.end - self.next
    }

    /// Returns the next entry with its canonical bytes.
    pub(crate) fn next_written(&mut self) -> Option<Result<WrittenEntry, LedgerError>> {
        if self.next >= self.end {
            return None;
        }
        let found = self.snapshot.job_position(self.job, self.next).and_then(|position| {
            let (entry, bytes) = self.snapshot.entry_with_bytes(position)?;
            // Positions must increase and each entry must belong to this job. If every counted entry passes
            // both checks, the index has returned exactly the job's entries.
            if position >= self.min_position && entry.record.job() == Some(self.job) {
                self.min_position = position + 1;
                return Ok(WrittenEntry { position, entry, bytes });
            }
            let reason = format!("its index is wrong about job {}, at entry {position}", self.job);
            Err(LedgerError::damaged(self.snapshot.path(), reason))
        });
        self.next = if found.is_ok() { self.next + 1 } else { self.end };
        Some(found)
    }
}

impl Iterator for JobEntries {
    type Item = Result<(u64, Entry), LedgerError>;

    fn next(&mut self) -> Option<Self::Item> {
        Some(self.next_written()?.map(|written| (written.position, written.entry)))
    }
}

/// An entry with its position and encoding.
#[derive(Debug)]
pub struct WrittenEntry {
    /// Counted from 0.
    pub position: u64,
    pub entry: Entry,
    /// The canonical encoding.
    pub bytes: Vec<u8>,
}
