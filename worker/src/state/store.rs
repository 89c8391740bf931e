//! Stores the outcomes that a worker voted for, until they are corrected or evicted.
//!
//! Long outcomes are files named after their task, so a correction overwrites the wrong file. Short outcomes,
//! and those of jobs with thousands of tasks, stay in memory, because writing a file would cost more than
//! computing them. Both tiers evict the oldest first, and the files count towards the [`DiskRoom`]. A worker that is not
//! persistent also holds long outcomes in memory while they fit.
//!
//! Each outcome is stored with the quorum of its lease, so that a correction needs as many ballots after a restart.

use std::{
    collections::{HashMap, VecDeque},
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, SystemTime},
};

use bytes::Bytes;
use job::{outcome::EncodedOutcome, task::Task};
use transport::blob::{Blob, BlobSource, BlobStore, LooseBlob, SpooledBlob};
use wire::{
    ballot::Ballot,
    bundle::BundleItem,
    digest::{Digest, Domain},
    ids::TaskId,
    limits::{INLINE_OUTCOME_BYTES_MAX, OUTCOME_BYTES_MAX, ROW_OUTCOME_BYTES_MAX},
    message::BlobName,
};

use super::{history, long_outcome, witnesses::WitnessStore};
use crate::room::{ANSWERS_FOLDER, DiskRoom, RoomHold, WriteNeed};

/// The maximum number of outcomes on disk, unless more are held. A worker reads them all at its start.
const FILES_MAX: usize = 256;
/// The maximum number of outcomes in memory.
const MEMORY_MAX: usize = 16 * 1024;
/// The maximum total size of the outcomes in memory.
const MEMORY_BYTES_MAX: usize = 64 * 1024 * 1024;
/// An outcome that took this long is worth a file, which its ballot needs after a restart.
const EXPENSIVE_FROM: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub struct OutcomeStore {
    /// Long outcomes, by the id of their task.
    files: BlobStore,
    /// The quorum of each of those files, as four bytes in little-endian order.
    quorums: BlobStore,
    witnesses: WitnessStore,
    room: Arc<DiskRoom>,
    /// Whether long outcomes must survive a restart.
    persistent: bool,
    index: Mutex<OutcomeIndex>,
}

/// Says which outcome is stored, and what may replace it.
#[derive(Debug, Clone, Copy)]
pub struct OutcomeLabel {
    pub task: TaskId,
    pub digest: Digest,
    /// The number of agreeing workers that a correction needs.
    pub quorum: u32,
}

/// The class of an outcome, which determines the largest size that stays in memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OutcomeClass {
    /// One of a job's many tasks, and cheap to recompute.
    OneOfMany,
    /// One of a job's many tasks that has taken long. It stays in memory only if its file cannot be written.
    SlowOfMany,
    /// A job's only task, or an expensive one.
    Standalone,
}

impl OutcomeClass {
    /// Classifies the outcome of a task whose computation took `elapsed`.
    #[must_use]
    pub fn of(task: &Task, elapsed: Duration) -> Self {
        if !task.is_cheap_to_recompute() {
            Self::Standalone
        } else if elapsed < EXPENSIVE_FROM {
            Self::OneOfMany
        } else {
            Self::SlowOfMany
        }
    }

    /// Larger outcomes are stored as files.
    fn memory_bytes_max(self) -> usize {
        match self {
            Self::OneOfMany => ROW_OUTCOME_BYTES_MAX,
            Self::SlowOfMany | Self::Standalone => INLINE_OUTCOME_BYTES_MAX,
        }
    }
}

#[derive(Debug, Default)]
struct OutcomeIndex {
    by_task: HashMap<TaskId, IndexedOutcome>,
    by_digest: HashMap<Digest, TaskId>,
    files: VecDeque<TaskId>,
    in_memory: VecDeque<TaskId>,
    /// The total size of the outcomes in memory.
    bytes: usize,
}

#[derive(Debug)]
struct IndexedOutcome {
    digest: Digest,
    quorum: u32,
    location: OutcomeLocation,
}

#[derive(Debug)]
enum OutcomeLocation {
    Memory(Bytes),
    File,
}

impl OutcomeLocation {
    /// Returns the memory that the outcome occupies.
    fn bytes(&self) -> usize {
        match self {
            Self::Memory(bytes) => bytes.len(),
            Self::File => 0,
        }
    }
}

/// An I/O error while storing or reading an outcome.
#[derive(Debug, thiserror::Error)]
#[error("cannot keep outcomes in {}: {source}; free some space or name another --state-dir", folder.display())]
pub struct StoreError {
    folder: PathBuf,
    source: io::Error,
}

fn failed_in(store: &BlobStore) -> impl FnOnce(io::Error) -> StoreError {
    |source| StoreError { folder: store.directory().map_or_default(Path::to_owned), source }
}

fn read_quorum(quorums: &BlobStore, task: &Digest) -> Option<u32> {
    let bytes = quorums.get(task, size_of::<u32>() as u64).ok()??;
    Some(u32::from_le_bytes(bytes[..].try_into().ok()?))
}

impl OutcomeStore {
    /// Opens the `outcomes` directory in the room's state directory and indexes the files from earlier runs. `persistent` says
    /// whether long outcomes must survive a restart.
    ///
    /// # Errors
    /// Returns a [`StoreError`] if the directory cannot be created or read.
    pub fn open(room: Arc<DiskRoom>, persistent: bool) -> Result<Self, StoreError> {
        let state_dir = room.state_dir();
        let folder = state_dir.join(ANSWERS_FOLDER);
        let files = BlobStore::spilling(folder.clone(), 0);
        fs::create_dir_all(&folder).map_err(failed_in(&files))?;
        files.remove_unfinished(SystemTime::now());
        let quorums = BlobStore::spilling(state_dir.join("quorums"), 0);
        room.adopt(&folder);
        let on_disk = files.on_disk();
        for orphan in quorums.on_disk().difference(&on_disk) {
            quorums.remove(orphan);
        }
        let mut oldest_first = Vec::from_iter(on_disk);
        oldest_first.sort_by_cached_key(|task| fs::metadata(files.path(task)?).ok()?.modified().ok());
        let mut index = OutcomeIndex::default();
        for task in oldest_first {
            if let Some(digest) = files.hash(&task, Domain::Outcome).map_err(failed_in(&files))? {
                let quorum = read_quorum(&quorums, &task).unwrap_or(history::UNSTORED_QUORUM);
                index.insert(OutcomeLabel { task: TaskId(task), digest, quorum }, OutcomeLocation::File);
            }
        }
        let witnesses = WitnessStore::open(Arc::clone(&room));
        Ok(Self { files, quorums, witnesses, room, persistent, index: Mutex::new(index) })
    }

    pub fn room(&self) -> &Arc<DiskRoom> {
        &self.room
    }

    fn path(&self, task: &TaskId) -> PathBuf {
        self.files.path(&task.0).unwrap_or_default()
    }

    /// Stores a task's outcome, replacing any earlier one. A long one is written on the caller's thread pool,
    /// and its file stays while the caller keeps the returned hold.
    ///
    /// # Errors
    /// Returns a [`StoreError`] if the write fails. The earlier outcome then remains.
    pub fn put(
        &self,
        label: OutcomeLabel,
        class: OutcomeClass,
        outcome: impl Into<EncodedOutcome>,
    ) -> Result<Option<RoomHold>, StoreError> {
        let outcome = outcome.into();
        let length_bytes = outcome.length_bytes();
        if length_bytes > class.memory_bytes_max() && !self.fits_in_memory(length_bytes) {
            match self.write_file(label, &outcome) {
                Err(_) if class == OutcomeClass::SlowOfMany && length_bytes <= ROW_OUTCOME_BYTES_MAX => {}
                written => return written.map(Some),
            }
        }
        // Drop the vector's spare capacity, which the memory limit does not count.
        self.index_outcome(label, OutcomeLocation::Memory(outcome.into_bytes().into_boxed_slice().into()));
        Ok(None)
    }

    fn write_file(&self, label: OutcomeLabel, outcome: &EncodedOutcome) -> Result<RoomHold, StoreError> {
        let hold = self.room.hold(self.path(&label.task));
        let write = || {
            let file = self.files.create_file()?;
            long_outcome::write(outcome, file.as_file())?;
            Ok(file)
        };
        let written = self.room.write(outcome.length_bytes() as u64, WriteNeed::Required, write);
        self.put_file(label, LooseBlob::File(written.map_err(failed_in(&self.files))?))?;
        Ok(hold)
    }

    /// Returns whether a long outcome of `count` bytes may stay in memory. It must fit in half of the limit,
    /// so that later short outcomes do not evict it.
    fn fits_in_memory(&self, count: usize) -> bool {
        let index = self.index.lock().unwrap_or_else(PoisonError::into_inner);
        !self.persistent && index.bytes.saturating_add(count) <= MEMORY_BYTES_MAX / 2
    }

    /// Prepares to fetch an accepted outcome for [`OutcomeStore::correct`], without holding it.
    pub fn spool(&self, accepted: Digest) -> SpooledBlob {
        self.files.spool(BlobName::Outcome(accepted), OUTCOME_BYTES_MAX)
    }

    /// Replaces a task's stored outcome with the accepted one.
    ///
    /// # Errors
    /// As [`OutcomeStore::put`].
    pub fn correct(&self, accepted: OutcomeLabel, outcome: LooseBlob) -> Result<(), StoreError> {
        let index = self.index.lock().unwrap_or_else(PoisonError::into_inner);
        let was_in_memory = index
            .by_task
            .get(&accepted.task)
            .is_some_and(|entry| matches!(entry.location, OutcomeLocation::Memory(_)));
        drop(index);
        let class = if was_in_memory { OutcomeClass::OneOfMany } else { OutcomeClass::Standalone };
        match outcome {
            LooseBlob::Memory(bytes) if bytes.len() <= class.memory_bytes_max() => {
                self.index_outcome(accepted, OutcomeLocation::Memory(bytes));
                Ok(())
            }
            long => self.put_file(accepted, long),
        }
    }

    fn put_file(&self, label: OutcomeLabel, outcome: LooseBlob) -> Result<(), StoreError> {
        let hold = self.room.hold(self.path(&label.task));
        let quorum = Bytes::copy_from_slice(&label.quorum.to_le_bytes());
        self.put_bytes(&self.quorums, label.task, &quorum)?;
        match outcome {
            LooseBlob::Memory(bytes) => self.put_bytes(&self.files, label.task, &bytes)?,
            file @ LooseBlob::File(_) => {
                self.files.put_loose(label.task.0, file).map_err(failed_in(&self.files))?;
            }
        }
        self.room.measure(hold.path());
        self.index_outcome(label, OutcomeLocation::File);
        self.prune_files();
        Ok(())
    }

    fn put_bytes(&self, store: &BlobStore, task: TaskId, bytes: &Bytes) -> Result<(), StoreError> {
        let put = || store.put(task.0, vec![bytes.clone()]);
        self.room.retry_while_full(bytes.len() as u64, put).map_err(failed_in(store))
    }

    /// Forgets the files that the room has deleted, and removes the oldest ones beyond [`FILES_MAX`].
    fn prune_files(&self) {
        let mut index = self.index.lock().unwrap_or_else(PoisonError::into_inner);
        let (present, mut gone): (Vec<_>, Vec<_>) =
            index.files.iter().copied().partition(|task| self.room.knows(&self.path(task)));
        let unheld = present.iter().filter(|task| !self.room.is_held(&self.path(task)));
        gone.extend(unheld.take(present.len().saturating_sub(FILES_MAX)));
        index.files.retain(|task| !gone.contains(task));
        for task in gone {
            index.evict(&task);
            self.remove_file(task);
        }
    }

    fn index_outcome(&self, label: OutcomeLabel, location: OutcomeLocation) {
        let task = label.task;
        let in_memory = matches!(location, OutcomeLocation::Memory(_));
        let mut index = self.index.lock().unwrap_or_else(PoisonError::into_inner);
        let was_file = !index.files.is_empty()
            && index.by_task.get(&task).is_some_and(|entry| matches!(entry.location, OutcomeLocation::File));
        if in_memory && was_file {
            self.remove_file(task);
        }
        index.insert(label, location);
    }

    fn remove_file(&self, task: TaskId) {
        self.files.remove(&task.0);
        self.quorums.remove(&task.0);
        self.room.measure(&self.path(&task));
    }

    /// Stores a witness under its [name](job::task::Task::witness_name). The witness is the concatenation of `pieces`,
    /// and stays while the caller keeps the returned hold.
    ///
    /// # Errors
    /// Returns a [`StoreError`] if the write fails.
    pub fn put_witness(&self, name: Digest, pieces: Vec<Bytes>) -> Result<RoomHold, StoreError> {
        let failed = |source| StoreError { folder: self.witnesses.folder().to_owned(), source };
        self.witnesses.put(name, pieces).map_err(failed)
    }

    /// Holds what a coordinator may fetch for a ballot: its outcome if that is long, and the witness if the lease asks for
    /// one. Returns `None` if one of them is gone.
    pub(crate) fn hold_for(&self, vote: &BundleItem<Ballot>, wants_witness: bool) -> Option<Vec<RoomHold>> {
        let Ballot { replica, digest, .. } = &vote.ballot;
        let mut holds = Vec::new();
        if vote.outcome.is_none() {
            let hold = self.room.hold(self.path(&replica.task));
            let index = self.index.lock().unwrap_or_else(PoisonError::into_inner);
            let stored = index.by_task.get(&replica.task).filter(|stored| stored.digest == *digest)?;
            if matches!(stored.location, OutcomeLocation::File) && !hold.path().exists() {
                return None;
            }
            holds.push(hold);
        }
        if wants_witness {
            holds.push(self.witnesses.hold(&replica.task.0).or_else(|| self.witnesses.hold(digest))?);
        }
        Some(holds)
    }

    /// Returns the digest of the task's stored outcome.
    pub fn digest_of(&self, task: &TaskId) -> Option<Digest> {
        let index = self.index.lock().unwrap_or_else(PoisonError::into_inner);
        index.by_task.get(task).map(|entry| entry.digest)
    }

    /// Returns the quorum that a correction of the task's stored outcome needs.
    pub fn quorum_of(&self, task: &TaskId) -> Option<u32> {
        let index = self.index.lock().unwrap_or_else(PoisonError::into_inner);
        index.by_task.get(task).map(|entry| entry.quorum)
    }

    /// Returns a stored outcome, unchecked.
    pub(crate) fn read(&self, digest: &Digest) -> Result<Bytes, StoreError> {
        let bytes = match self.locate(digest) {
            Some(OutcomeSource::Memory(bytes)) => Ok(bytes),
            Some(OutcomeSource::File(path)) => fs::read(path).map(Bytes::from),
            None => Err(io::ErrorKind::NotFound.into()),
        };
        bytes.map_err(failed_in(&self.files))
    }

    fn locate(&self, digest: &Digest) -> Option<OutcomeSource> {
        let index = self.index.lock().unwrap_or_else(PoisonError::into_inner);
        let task = index.by_digest.get(digest)?;
        Some(match &index.by_task.get(task)?.location {
            OutcomeLocation::Memory(bytes) => OutcomeSource::Memory(bytes.clone()),
            OutcomeLocation::File => OutcomeSource::File(self.files.path(&task.0)?),
        })
    }
}

enum OutcomeSource {
    Memory(Bytes),
    File(PathBuf),
}

/// Outcomes are served from disk unchecked, because the receiver verifies the digest.
impl BlobSource for OutcomeStore {
    async fn open(&self, name: BlobName) -> io::Result<Option<Blob>> {
        let digest = match name {
            BlobName::Outcome(digest) => digest,
            BlobName::Witness(name, _) => return self.witnesses.blob(&name).await,
            _ => {
                return Ok(None);
            }
        };
        match self.locate(&digest) {
            None => Ok(None),
            Some(OutcomeSource::Memory(bytes)) => Ok(Some(Blob::Memory(bytes))),
            Some(OutcomeSource::File(path)) => Blob::from_file(&path).await,
        }
    }
}

impl OutcomeIndex {
    /// Indexes an outcome, and evicts the oldest ones in memory beyond the limits.
    fn insert(&mut self, label: OutcomeLabel, location: OutcomeLocation) {
        let OutcomeLabel { task, digest, quorum } = label;
        let is_file = matches!(location, OutcomeLocation::File);
        self.bytes += location.bytes();
        if let Some(before) = self.by_task.insert(task, IndexedOutcome { digest, quorum, location }) {
            self.bytes -= before.location.bytes();
            self.unmap_digest(&before.digest, &task);
            let was_file = matches!(before.location, OutcomeLocation::File);
            if was_file != is_file {
                self.queue(was_file).retain(|index| *index != task);
                self.queue(is_file).push_back(task);
            }
        } else {
            self.queue(is_file).push_back(task);
        }
        self.by_digest.insert(digest, task);
        while self.in_memory.len() > MEMORY_MAX || self.bytes > MEMORY_BYTES_MAX {
            let Some(oldest) = self.in_memory.pop_front() else { break };
            self.evict(&oldest);
        }
    }

    fn queue(&mut self, is_file: bool) -> &mut VecDeque<TaskId> {
        if is_file { &mut self.files } else { &mut self.in_memory }
    }

    fn evict(&mut self, task: &TaskId) {
        if let Some(entry) = self.by_task.remove(task) {
            self.bytes -= entry.location.bytes();
            self.unmap_digest(&entry.digest, task);
        }
    }

    /// Removes the mapping from `digest` to `task`. A mapping from `digest` to another task with the same
    /// outcome is retained.
    fn unmap_digest(&mut self, digest: &Digest, task: &TaskId) {
        if self.by_digest.get(digest) == Some(task) {
            self.by_digest.remove(digest);
        }
    }
}

#[cfg(test)]
mod tests {
    use job::outcome::Outcome;

    use super::*;

    fn task(number: u8) -> TaskId {
        TaskId(Digest([number; 32]))
    }

    fn label(task: TaskId, digest: Digest) -> OutcomeLabel {
        OutcomeLabel { task, digest, quorum: 2 }
    }

    fn get(store: &OutcomeStore, digest: &Digest) -> Option<Vec<u8>> {
        match store.locate(digest)? {
            OutcomeSource::Memory(bytes) => Some(bytes.to_vec()),
            OutcomeSource::File(path) => fs::read(path).ok(),
        }
    }

    /// Returns an outcome long enough to be stored as a file.
    fn long(byte: u8) -> Vec<u8> {
        vec![byte; ROW_OUTCOME_BYTES_MAX + 1]
    }

    fn put(store: &OutcomeStore, number: u8, bytes: &[u8]) -> Digest {
        let digest = Outcome::digest_of_bytes(bytes);
        store
            .put(label(task(number), digest), OutcomeClass::OneOfMany, bytes.to_vec())
            .expect("the folder is there");
        digest
    }

    #[test]
    fn an_outcome_is_found_by_its_digest_until_it_is_replaced() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let store = OutcomeStore::open(DiskRoom::new(folder.path(), u64::MAX), true).expect("a fresh folder");
        for (wrong, right) in [(vec![1; 10], vec![2; 10]), (long(1), long(2)), (long(3), vec![4; 5])] {
            let before = put(&store, 7, &wrong);
            assert_eq!(get(&store, &before), Some(wrong));
            let after = put(&store, 7, &right);
            assert_eq!(get(&store, &before), None);
            assert_eq!(get(&store, &after), Some(right));
            assert_eq!(store.digest_of(&task(7)), Some(after));
        }
    }

    #[test]
    fn an_expensive_outcome_and_its_correction_are_stored_as_files() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let store = OutcomeStore::open(DiskRoom::new(folder.path(), u64::MAX), true).expect("a fresh folder");
        let bytes = vec![1; INLINE_OUTCOME_BYTES_MAX + 1];
        store
            .put(label(task(1), Outcome::digest_of_bytes(&bytes)), OutcomeClass::Standalone, bytes)
            .expect("room");
        let right = vec![2; INLINE_OUTCOME_BYTES_MAX + 2];
        let accepted = Outcome::digest_of_bytes(&right);
        store.correct(label(task(1), accepted), LooseBlob::Memory(right.clone().into())).expect("room");
        let again =
            OutcomeStore::open(DiskRoom::new(folder.path(), u64::MAX), true).expect("the same folder");
        assert_eq!(get(&again, &accepted), Some(right));
    }

    #[test]
    fn long_outcomes_survive_a_restart() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let digest = put(
            &OutcomeStore::open(DiskRoom::new(folder.path(), u64::MAX), true).expect("a fresh folder"),
            1,
            &long(5),
        );
        let store =
            OutcomeStore::open(DiskRoom::new(folder.path(), u64::MAX), true).expect("the same folder");
        assert_eq!(get(&store, &digest), Some(long(5)));
    }

    #[test]
    fn a_slow_outcome_of_many_is_a_file_unless_none_can_be_written() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let open = || OutcomeStore::open(DiskRoom::new(folder.path(), u64::MAX), true).expect("a folder");
        let bytes = vec![1; ROW_OUTCOME_BYTES_MAX];
        let digest = Outcome::digest_of_bytes(&bytes);
        open().put(label(task(1), digest), OutcomeClass::SlowOfMany, bytes.clone()).expect("room");
        let store = open();
        assert_eq!(get(&store, &digest).as_ref(), Some(&bytes));
        let outcomes = folder.path().join(ANSWERS_FOLDER);
        fs::remove_dir_all(&outcomes).and_then(|()| fs::write(&outcomes, "no folder")).expect("writable");
        assert!(store.put(label(task(2), digest), OutcomeClass::Standalone, bytes.clone()).is_err());
        store.put(label(task(2), digest), OutcomeClass::SlowOfMany, bytes.clone()).expect("memory");
        assert_eq!(get(&store, &digest), Some(bytes));
    }

    /// Stores `count` distinct outcomes of `length` bytes, and returns the digest of the first.
    fn fill(store: &OutcomeStore, count: usize, length: usize) -> Digest {
        let put = |number: usize| {
            let mut id = [0; 32];
            id[..8].copy_from_slice(&number.to_le_bytes());
            let bytes = [&id[..], &vec![9; length - id.len()]].concat();
            let digest = Outcome::digest_of_bytes(&bytes);
            store.put(label(TaskId(Digest(id)), digest), OutcomeClass::OneOfMany, bytes).expect("room");
            digest
        };
        let oldest = put(0);
        for number in 1..count {
            put(number);
        }
        oldest
    }

    #[test]
    fn the_oldest_long_outcome_that_nobody_holds_is_evicted() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let store = OutcomeStore::open(DiskRoom::new(folder.path(), u64::MAX), true).expect("a fresh folder");
        let held = Outcome::digest_of_bytes(&long(1));
        let _hold = store.put(label(task(255), held), OutcomeClass::Standalone, long(1)).expect("room");
        let oldest = fill(&store, FILES_MAX, ROW_OUTCOME_BYTES_MAX + 1);
        assert_eq!(get(&store, &held), Some(long(1)));
        assert_eq!(get(&store, &oldest), None);
        assert_eq!(fs::read_dir(folder.path().join("outcomes")).expect("the folder").count(), FILES_MAX);
    }

    #[test]
    fn the_memory_tier_is_bounded_in_bytes_and_writes_no_files() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let store = OutcomeStore::open(DiskRoom::new(folder.path(), u64::MAX), true).expect("a fresh folder");
        let capacity = MEMORY_BYTES_MAX / ROW_OUTCOME_BYTES_MAX;
        let oldest = fill(&store, capacity, ROW_OUTCOME_BYTES_MAX);
        assert!(get(&store, &oldest).is_some());
        put(&store, 255, &[1]);
        assert_eq!(get(&store, &oldest), None);
        assert_eq!(fs::read_dir(folder.path().join("outcomes")).expect("the folder").count(), 0);
    }

    #[test]
    fn a_transient_worker_holds_long_outcomes_in_memory_while_they_fit() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let store =
            OutcomeStore::open(DiskRoom::new(folder.path(), u64::MAX), false).expect("a fresh folder");
        let files = || fs::read_dir(folder.path().join("outcomes")).expect("the folder").count();
        let index = |number: u8, length: usize| {
            let bytes = vec![number; length];
            let digest = Outcome::digest_of_bytes(&bytes);
            store.put(label(task(number), digest), OutcomeClass::Standalone, bytes).expect("room");
            digest
        };
        let in_memory = |digest: Digest| matches!(store.locate(&digest), Some(OutcomeSource::Memory(_)));
        let long = index(1, MEMORY_BYTES_MAX / 2);
        let on_disk = index(2, ROW_OUTCOME_BYTES_MAX + 1);
        assert_eq!((files(), in_memory(long), in_memory(on_disk)), (1, true, false));
        let short = index(1, 8);
        assert_eq!((in_memory(long), in_memory(short), files()), (false, true, 1));
    }
}
