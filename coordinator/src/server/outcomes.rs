//! Stores accepted outcomes by size: short ones in memory, medium ones as rows in the ledger's database, and
//! long ones as files named by their digest. Medium outcomes are not files because a job can have thousands
//! of them.
//!
//! A read never returns a partial outcome. A file gets its name only when it is complete, and the bytes of a
//! row stay in memory until the ledger has written the row. Outcomes are reference-counted, so jobs share
//! equal outcomes. The outcomes of an old finished job are not tracked here, and are read from the job's rows or
//! from their files. A reference to a long outcome only protects its file; `files/` deletes it.

use std::{
    collections::{BTreeSet, HashMap},
    fs,
    io::{self, BufRead, Cursor},
    sync::{Arc, PoisonError, RwLock},
};

use bytes::Bytes;
use ledger::{LedgerReader, ShortOutcome};
use tokio::sync::Notify;
use tracing::warn;
use transport::{
    blob::{Blob, BlobStore, LooseBlob, SpooledBlob},
    task,
};
use wire::{
    digest::{Digest, Domain},
    ids::JobId,
    limits::{BLOB_PART_BYTES, DECODED_OUTCOME_BYTES_MAX, INLINE_OUTCOME_BYTES_MAX, ROW_OUTCOME_BYTES_MAX},
    message::BlobName,
};

use super::member_group::MemberGroup;

pub struct AcceptedOutcomes {
    long: Arc<BlobStore>,
    /// The group to which long outcomes are replicated.
    group: Option<Arc<dyn MemberGroup>>,
    ledger: LedgerReader,
    /// The short and medium outcomes, which are or will be rows of the ledger.
    tracked: RwLock<HashMap<Digest, OutcomeRef>>,
    /// Notified whenever an outcome has been stored.
    stored: Notify,
}

#[derive(Debug)]
struct OutcomeRef {
    /// The reference count.
    holders: u64,
    storage: OutcomeStorage,
}

#[derive(Debug)]
enum OutcomeStorage {
    /// A short outcome.
    Memory(Bytes),
    /// A medium outcome.
    Row {
        /// The jobs for which the ledger has written the row.
        rows: Vec<JobId>,
        /// The bytes, retained while any holder has no row.
        bytes: Option<Bytes>,
    },
}

impl OutcomeRef {
    /// Frees the bytes of a medium outcome once every holder has a row in the ledger.
    fn evict_if_written(&mut self) {
        if let OutcomeStorage::Row { rows, bytes } = &mut self.storage
            && rows.len() as u64 >= self.holders
        {
            *bytes = None;
        }
    }
}

impl AcceptedOutcomes {
    /// Opens the outcomes of a ledger.
    ///
    /// # Errors
    /// Fails if the directory of long outcomes cannot be created.
    pub fn open(ledger: LedgerReader) -> io::Result<Self> {
        let long = Arc::clone(ledger.long_outcomes());
        long.directory().map_or(Ok(()), fs::create_dir_all)?;
        Ok(Self { long, group: None, ledger, tracked: RwLock::default(), stored: Notify::new() })
    }

    /// Sets the group to which long outcomes are replicated.
    #[must_use]
    pub fn with_group(self, group: Option<Arc<dyn MemberGroup>>) -> Self {
        Self { group, ..self }
    }

    /// Waits until a majority of the group has a local long outcome or attached file, so that entries that
    /// refer to it survive the loss of this coordinator. Returns immediately on a standalone coordinator.
    pub async fn replicate(&self, file: BlobName) {
        if let Some(group) = &self.group {
            group.replicate_file(file).await;
        }
    }

    /// Stores an outcome and adds a reference to it. The caller must have verified `digest`, and must write
    /// to the ledger whatever [`AcceptedOutcomes::ledger_bytes`] returns for it. Blocks on the disk for a
    /// long outcome.
    ///
    /// # Errors
    /// Fails if the disk write fails. No reference is added in that case.
    pub fn put(&self, digest: Digest, bytes: Bytes) -> io::Result<()> {
        self.store(digest, bytes).inspect(|()| self.stored.notify_waiters())
    }

    /// Prepares to fetch an outcome of at most `limit_bytes` without holding it.
    pub fn spool(&self, digest: Digest, limit_bytes: u64) -> SpooledBlob {
        self.long.spool(BlobName::Outcome(digest), limit_bytes)
    }

    /// Like [`AcceptedOutcomes::put`], for an outcome from [`AcceptedOutcomes::spool`].
    ///
    /// # Errors
    /// As [`AcceptedOutcomes::put`].
    pub fn put_fetched(&self, digest: Digest, outcome: LooseBlob) -> io::Result<()> {
        const { assert!(BLOB_PART_BYTES > ROW_OUTCOME_BYTES_MAX, "only a long outcome arrives as a file") };
        match outcome {
            LooseBlob::Memory(bytes) => self.put(digest, bytes),
            LooseBlob::File(_) => {
                self.long.put_loose(digest, outcome).inspect(|()| self.stored.notify_waiters())
            }
        }
    }

    /// Waits until an outcome of an open job is stored.
    pub async fn until_stored(&self, digest: &Digest) {
        loop {
            let stored = self.stored.notified();
            if self.find(digest).is_some() {
                return;
            }
            stored.await;
        }
    }

    fn store(&self, digest: Digest, bytes: Bytes) -> io::Result<()> {
        if bytes.len() > ROW_OUTCOME_BYTES_MAX {
            return self.long.put(digest, vec![bytes]);
        }
        let mut tracked = self.tracked.write().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = tracked.get_mut(&digest) {
            known.holders += 1;
            if let OutcomeStorage::Row { bytes: unwritten, .. } = &mut known.storage {
                *unwritten = Some(bytes);
            }
            return Ok(());
        }
        let storage = if bytes.len() <= INLINE_OUTCOME_BYTES_MAX {
            OutcomeStorage::Memory(bytes)
        } else {
            OutcomeStorage::Row { rows: Vec::new(), bytes: Some(bytes) }
        };
        tracked.insert(digest, OutcomeRef { holders: 1, storage });
        Ok(())
    }

    /// Records that the ledger has written this outcome as a row of `job`.
    pub fn mark_written(&self, job: JobId, digest: &Digest) {
        let mut tracked = self.tracked.write().unwrap_or_else(PoisonError::into_inner);
        let Some(known) = tracked.get_mut(digest) else { return };
        if let OutcomeStorage::Row { rows, .. } = &mut known.storage
            && !rows.contains(&job)
        {
            rows.push(job);
            known.evict_if_written();
        }
    }

    /// Adds a reference to an outcome that was read from the ledger.
    pub fn restore(&self, outcome: ShortOutcome) {
        let ShortOutcome { job, digest, bytes } = outcome;
        let mut tracked = self.tracked.write().unwrap_or_else(PoisonError::into_inner);
        let is_short = bytes.len() <= INLINE_OUTCOME_BYTES_MAX;
        let known = tracked.entry(digest).or_insert_with(|| {
            let row = OutcomeStorage::Row { rows: Vec::new(), bytes: None };
            OutcomeRef {
                holders: 0,
                storage: if is_short { OutcomeStorage::Memory(bytes.into()) } else { row },
            }
        });
        known.holders += 1;
        if let OutcomeStorage::Row { rows, .. } = &mut known.storage {
            rows.push(job);
        }
    }

    /// Adds a reference to a long outcome that an earlier run left on disk. Returns `false` if the file is
    /// missing or corrupt. Blocks on the disk.
    pub fn adopt(&self, digest: Digest) -> bool {
        let is_usable = self.long.hash(&digest, Domain::Outcome).is_ok_and(|found| found == Some(digest));
        if is_usable {
            self.long.hold(digest, 1);
        }
        is_usable
    }

    /// Returns whether `digest` is here as a long outcome.
    pub fn is_long(&self, digest: &Digest) -> bool {
        self.long.contains(digest)
    }

    /// Releases the short and medium outcomes of a finished job, which remain readable from the ledger.
    /// Returns the digests of the long outcomes, which the job still holds.
    pub fn retain_only_long(&self, job: JobId, digests: BTreeSet<Digest>) -> Vec<Digest> {
        let (long, short): (Vec<Digest>, Vec<Digest>) =
            digests.into_iter().partition(|digest| self.long.is_held(digest));
        for digest in &short {
            self.remove(digest, Some(job));
        }
        long
    }

    /// Returns whether an accepted outcome of `job` is stored. Blocks on the disk for an old finished job.
    pub fn holds(&self, job: JobId, digest: &Digest) -> bool {
        self.find(digest).is_some() || read_row(&self.ledger, &[job], digest).is_some()
    }

    /// Returns an accepted outcome of `job`, unless it is too long to decode. Blocks on the disk unless the outcome is in
    /// memory.
    pub fn get(&self, job: JobId, digest: &Digest) -> Option<Bytes> {
        match self.locate(job, digest) {
            OutcomeLookup::Memory(bytes) => Some(bytes),
            OutcomeLookup::Row(jobs) => read_row(&self.ledger, &jobs, digest),
            OutcomeLookup::Long => self.long.get(digest, DECODED_OUTCOME_BYTES_MAX).ok()?,
        }
    }

    /// Opens an accepted outcome of `job` of any length. Blocks on the disk, as does the reader.
    pub fn reader(&self, job: JobId, digest: &Digest) -> Option<Box<dyn BufRead>> {
        match self.locate(job, digest) {
            OutcomeLookup::Long => self.long.reader(digest).ok()?,
            OutcomeLookup::Memory(_) | OutcomeLookup::Row(_) => {
                Some(Box::new(Cursor::new(self.get(job, digest)?)))
            }
        }
    }

    /// Returns the bytes that the ledger should store for an outcome. Returns `None` if the outcome is long
    /// or is already written.
    pub fn ledger_bytes(&self, digest: &Digest) -> Option<Bytes> {
        match self.find(digest)? {
            OutcomeLookup::Memory(bytes) => Some(bytes),
            OutcomeLookup::Row(_) | OutcomeLookup::Long => None,
        }
    }

    /// Opens an outcome as a blob, without loading a long one into memory.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub async fn open_blob(&self, digest: &Digest) -> io::Result<Option<Blob>> {
        match self.find(digest) {
            None => Ok(None),
            Some(found) => self.open_found(found, digest).await,
        }
    }

    /// Like [`AcceptedOutcomes::open_blob`], but also searches the rows of `job`, which may have finished
    /// long ago.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub async fn open_blob_of(&self, job: JobId, digest: &Digest) -> io::Result<Option<Blob>> {
        self.open_found(self.locate(job, digest), digest).await
    }

    async fn open_found(&self, found: OutcomeLookup, digest: &Digest) -> io::Result<Option<Blob>> {
        match found {
            OutcomeLookup::Memory(bytes) => Ok(Some(Blob::Memory(bytes))),
            OutcomeLookup::Row(jobs) => {
                let ledger = self.ledger.clone();
                let digest = *digest;
                let read = task::spawn_blocking(move || read_row(&ledger, &jobs, &digest)).await;
                Ok(read.map_err(io::Error::other)?.map(Blob::Memory))
            }
            OutcomeLookup::Long => self.long.open(digest).await,
        }
    }

    /// Locates an outcome, falling back to the rows of `job` if it is not tracked here.
    fn locate(&self, job: JobId, digest: &Digest) -> OutcomeLookup {
        self.find(digest).unwrap_or_else(|| OutcomeLookup::Row(vec![job]))
    }

    fn find(&self, digest: &Digest) -> Option<OutcomeLookup> {
        let tracked = self.tracked.read().unwrap_or_else(PoisonError::into_inner);
        let Some(known) = tracked.get(digest) else {
            return self.is_long(digest).then_some(OutcomeLookup::Long);
        };
        Some(match &known.storage {
            OutcomeStorage::Memory(bytes) | OutcomeStorage::Row { bytes: Some(bytes), .. } => {
                OutcomeLookup::Memory(bytes.clone())
            }
            OutcomeStorage::Row { rows, bytes: None } => OutcomeLookup::Row(rows.clone()),
        })
    }

    /// Drops one reference to an outcome. Pass the holder as `job` if the ledger has or will have a row for it.
    pub fn remove(&self, digest: &Digest, job: Option<JobId>) {
        let mut tracked = self.tracked.write().unwrap_or_else(PoisonError::into_inner);
        let Some(known) = tracked.get_mut(digest) else { return self.long.release(digest) };
        known.holders -= 1;
        if let OutcomeStorage::Row { rows, .. } = &mut known.storage {
            rows.retain(|row| Some(*row) != job);
        }
        known.evict_if_written();
        if known.holders == 0 {
            tracked.remove(digest);
        }
    }
}

/// Reads an outcome from the rows of any of `jobs`. Blocks on the disk.
fn read_row(ledger: &LedgerReader, jobs: &[JobId], digest: &Digest) -> Option<Bytes> {
    match ledger.short_outcome(jobs, *digest) {
        Ok(bytes) => bytes.map(Bytes::from),
        Err(error) => {
            warn!(%error, "an accepted outcome cannot be read");
            None
        }
    }
}

/// The result of a lookup: the bytes, or where to read them.
enum OutcomeLookup {
    Memory(Bytes),
    Row(Vec<JobId>),
    Long,
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use job::outcome::Outcome;
    use ledger::{Durability, LONG_OUTCOMES_MEMORY_BYTES_MAX, Ledger, LedgerBatch};
    use wire::identity::SecretKey;

    use super::*;

    const MEDIUM: usize = INLINE_OUTCOME_BYTES_MAX + 1;
    const JOB: JobId = JobId([1; 16]);

    fn open(state_dir: &Path) -> (AcceptedOutcomes, Ledger) {
        let ledger =
            Ledger::open(state_dir, &SecretKey::from_seed(&[7; 32]), Durability::Synced).expect("a ledger");
        let outcomes = AcceptedOutcomes::open(ledger.reader().clone());
        (outcomes.expect("a directory"), ledger)
    }

    /// Deletes a long outcome unless it has a reference, as a sweep does with one that the log does not need.
    fn sweep(ledger: &Ledger, digest: &Digest) {
        ledger.reader().long_outcomes().begin_sweep();
        ledger.reader().long_outcomes().remove_unused(digest);
    }

    fn outcome(length: usize) -> (Digest, Vec<u8>) {
        let bytes = vec![7; length];
        (Outcome::digest_of_bytes(&bytes), bytes)
    }

    fn write(ledger: &mut Ledger, job: JobId, bytes: Vec<u8>) {
        let digest = Outcome::digest_of_bytes(&bytes);
        let outcomes = vec![ShortOutcome { job, digest, bytes }];
        ledger.append(&LedgerBatch { outcomes, ..LedgerBatch::default() }).expect("the write succeeds");
    }

    #[test]
    fn a_shared_outcome_is_retained_until_its_last_reference_is_dropped() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let (outcomes, ledger) = open(dir.path());
        for length in [10, MEDIUM, ROW_OUTCOME_BYTES_MAX + 1] {
            let (digest, bytes) = outcome(length);
            outcomes.put(digest, bytes.clone().into()).expect("the write succeeds");
            outcomes.put(digest, bytes.clone().into()).expect("the write succeeds");
            outcomes.remove(&digest, None);
            sweep(&ledger, &digest);
            assert_eq!(outcomes.get(JOB, &digest), Some(bytes.into()));
            outcomes.remove(&digest, None);
            sweep(&ledger, &digest);
            assert_eq!(outcomes.get(JOB, &digest), None);
            outcomes.remove(&digest, None);
        }
        assert_eq!(fs::read_dir(dir.path().join("outcomes")).expect("the directory").count(), 0);
    }

    #[test]
    fn a_medium_outcome_leaves_memory_once_every_job_has_its_row() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let (outcomes, mut ledger) = open(dir.path());
        let (digest, bytes) = outcome(MEDIUM);
        let [first, second] = [JobId([1; 16]), JobId([2; 16])];
        for job in [first, second] {
            outcomes.put(digest, bytes.clone().into()).expect("the write succeeds");
            assert!(outcomes.ledger_bytes(&digest).is_some(), "the row of {job} is not written");
            write(&mut ledger, job, bytes.clone());
            outcomes.mark_written(job, &digest);
            assert!(outcomes.ledger_bytes(&digest).is_none());
            assert_eq!(outcomes.get(JOB, &digest), Some(bytes.clone().into()));
        }
        outcomes.remove(&digest, Some(first));
        ledger
            .append(&LedgerBatch { forget: vec![first], ..LedgerBatch::default() })
            .expect("the write succeeds");
        assert_eq!(outcomes.get(JOB, &digest), Some(bytes.into()));
        outcomes.remove(&digest, Some(second));
        assert_eq!(outcomes.get(JOB, &digest), None);
    }

    #[test]
    fn an_outcome_stored_twice_for_one_job_still_leaves_memory() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let (outcomes, mut ledger) = open(dir.path());
        let (digest, bytes) = outcome(MEDIUM);
        let job = JobId([1; 16]);
        outcomes.put(digest, bytes.clone().into()).expect("the write succeeds");
        write(&mut ledger, job, bytes.clone());
        outcomes.put(digest, bytes.clone().into()).expect("the write succeeds");
        outcomes.mark_written(job, &digest);
        outcomes.remove(&digest, None);
        assert!(outcomes.ledger_bytes(&digest).is_none());
        assert_eq!(outcomes.get(JOB, &digest), Some(bytes.into()));
    }

    #[test]
    fn outcomes_in_the_ledger_are_found_after_a_restart() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let (_, mut ledger) = open(dir.path());
        let job = JobId([1; 16]);
        for length in [10, MEDIUM] {
            write(&mut ledger, job, outcome(length).1);
        }
        drop(ledger);
        let (outcomes, ledger) = open(dir.path());
        for row in ledger.reader().short_outcomes(job).expect("the rows") {
            outcomes.restore(row.expect("a row"));
        }
        for length in [10, MEDIUM] {
            let (digest, bytes) = outcome(length);
            assert_eq!(outcomes.ledger_bytes(&digest).is_some(), length == 10);
            assert_eq!(outcomes.get(JOB, &digest), Some(bytes.into()));
        }
    }

    #[test]
    fn without_durability_long_outcomes_stay_in_memory_up_to_the_budget() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let ledger = Ledger::open(dir.path(), &SecretKey::from_seed(&[7; 32]), Durability::Memory);
        let ledger = ledger.expect("a ledger");
        let outcomes = AcceptedOutcomes::open(ledger.reader().clone()).expect("a directory");
        let files = || fs::read_dir(dir.path().join("outcomes")).expect("the directory").count();
        let [held, on_disk, after] =
            [LONG_OUTCOMES_MEMORY_BYTES_MAX - 1, ROW_OUTCOME_BYTES_MAX + 1, ROW_OUTCOME_BYTES_MAX + 2]
                .map(outcome);
        for (digest, bytes) in [&held, &on_disk] {
            outcomes.put(*digest, bytes.clone().into()).expect("the write succeeds");
        }
        assert_eq!(files(), 1);
        assert_eq!(outcomes.get(JOB, &held.0).map(|bytes| bytes.len()), Some(held.1.len()));
        assert_eq!(ledger.reader().long_outcomes().on_disk(), [on_disk.0].into());
        assert!(outcomes.ledger_bytes(&held.0).is_none(), "the ledger stores only the digest");
        outcomes.remove(&held.0, None);
        sweep(&ledger, &held.0);
        assert!(outcomes.get(JOB, &held.0).is_none());
        outcomes.put(after.0, after.1.clone().into()).expect("the write succeeds");
        assert!(outcomes.get(JOB, &after.0).is_some() && files() == 1);
        assert_eq!(outcomes.get(JOB, &on_disk.0), Some(on_disk.1.clone().into()));
    }
}
