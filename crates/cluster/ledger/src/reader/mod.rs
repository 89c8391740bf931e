//! Reads the ledger, and checks everything that it reads against the digests in the tree.
//!
//! A reader can be cloned and used from any thread while the ledger grows. Each call sees a single commit,
//! and first waits until the database contains every acknowledged batch.

pub(crate) mod applied;
pub(crate) mod barrier;
mod find_job;
pub(crate) mod listing;
pub(crate) mod needed_files;
mod past_jobs;
pub(crate) mod proven;
pub(crate) mod space;
mod stored_values;
pub(crate) mod value_paths;
pub(crate) mod views;

use std::{
    fmt,
    ops::{Bound, Range, RangeBounds},
    path::Path,
    sync::Arc,
};

use record::ledger::Entry;
use redb::{Durability, WriteTransaction};
use transport::blob::BlobStore;
use wire::{
    digest::Digest,
    expiry::ExpiredEntries,
    head::SignedHead,
    ids::JobId,
    merkle::{AuditPath, ConsistencyPath, Frontier, TreeRoot, audit_path, consistency_path},
};

use self::{
    applied::SharedState,
    barrier::ReadBarrier,
    views::{EntryIter, JobEntries, JobRows, checked_outcome},
};
use crate::{
    FILES_DIR,
    batch::ShortOutcome,
    disk::{attached_files::AttachedFiles, ballast::Ballast, database::OpenDatabase},
    error::{LedgerError, guarded},
    tables::{expired_keys::ExpiredKeys, keys::LedgerKeys, snapshot::Snapshot},
};

#[derive(Clone)]
pub struct LedgerReader {
    pub(crate) database: Arc<OpenDatabase>,
    pub(crate) path: Arc<Path>,
    pub(crate) files: AttachedFiles,
    pub(crate) long_outcomes: Arc<BlobStore>,
    pub(crate) ballast: Option<Arc<Ballast>>,
    pub(crate) barrier: Arc<ReadBarrier>,
    pub(crate) state: Arc<SharedState>,
    /// Why the free lists of a stopped ledger did not verify. Reading does not need them.
    pub(crate) free_lists_error: Option<Arc<LedgerError>>,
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
            ballast: None,
            barrier: Arc::default(),
            state: Arc::default(),
            free_lists_error: None,
        }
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

    /// Returns the ballast of a ledger that was opened for writing on a disk.
    pub fn ballast(&self) -> Option<&Arc<Ballast>> {
        self.ballast.as_ref()
    }

    /// Returns the last signed head.
    ///
    /// # Errors
    /// If the head cannot be read.
    pub fn head(&self) -> Result<SignedHead, LedgerError> {
        let last = self.snapshot()?.heads_before(u64::MAX, 1)?.pop();
        last.ok_or_else(|| LedgerError::damaged(&self.path, "it has no head"))
    }

    /// Returns the keys that the cluster has had. Reads no archive.
    ///
    /// # Errors
    /// If the first entry or the list of changes is unreadable or damaged.
    pub fn keys(&self) -> Result<LedgerKeys, LedgerError> {
        self.barrier.wait();
        LedgerKeys::read(&self.database, &self.path)
    }

    /// Returns how far the entries have expired. Does not wait for the newest commits.
    ///
    /// # Errors
    /// If the database cannot be read.
    pub fn expired(&self) -> Result<Option<ExpiredEntries>, LedgerError> {
        Ok(self.snapshot_now()?.expired())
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
        Ok(EntryIter::over(snapshot, next..end))
    }

    /// Iterates over the entries at `positions` that have not expired. They include every change of a key under `prefix`.
    ///
    /// # Errors
    /// [`LedgerError::Expired`] if such a change may have expired. Also if the ledger ends before the last position.
    pub fn entries_for_prefix(&self, prefix: &str, positions: Range<u64>) -> Result<EntryIter, LedgerError> {
        let snapshot = self.snapshot()?;
        snapshot.check_size(positions.end)?;
        if let Some(expired) = snapshot.expired().filter(|expired| positions.start < expired.base)
            && ExpiredKeys::read(&snapshot)?.may_include(prefix, positions.start)
        {
            return Err(LedgerError::Expired(expired));
        }
        Ok(EntryIter::over(snapshot, positions).without_expired())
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
        self.entries_of(job, self.snapshot()?)
    }

    fn entries_of(&self, job: JobId, snapshot: Snapshot) -> Result<JobEntries, LedgerError> {
        // A job may stay in the state after its entries have expired.
        if let Some(expired) = snapshot.expired()
            && !snapshot.has_job(job)?
            && self.applied_now()?.state.job(job).is_some_and(|job| job.position < expired.base)
        {
            return Err(LedgerError::JobExpired { job, expired });
        }
        JobEntries::of(snapshot, job)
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

    /// Runs `change` in one transaction, which is durable after the next [`OpenDatabase::persist`].
    pub(crate) fn change_tables<T>(
        &self,
        change: impl FnOnce(&WriteTransaction) -> Result<T, redb::Error>,
    ) -> Result<T, LedgerError> {
        let commit = |mut transaction: WriteTransaction| -> Result<T, redb::Error> {
            transaction.set_durability(Durability::None)?;
            let changed = change(&transaction)?;
            transaction.commit()?;
            Ok(changed)
        };
        guarded(&self.path, || {
            commit(self.database.begin_write()?).map_err(LedgerError::database("write", &self.path))
        })
    }
}
