//! The accepted outcomes: short ones in memory, those of tasks that come by the thousand as rows of the ledger's database,
//! long ones as files named by their digest.
//!
//! Whatever is read back is whole or absent: a file appears under its name only when it is complete, and a row is read once
//! the ledger has it; until then its bytes stay here. Jobs share an outcome that they have in common, and it stays until
//! the last of them has forgotten it. Of a job that was over long ago only the long ones are known here; its short ones are read
//! from its rows. Where the ledger ends with the program, nothing need outlive it: long ones stay in memory
//! as well, as far as there is room.

use std::{
    collections::{BTreeSet, HashMap},
    fs, io,
    path::Path,
    sync::{Arc, PoisonError, RwLock},
};

use bytes::Bytes;
use job::outcome::Outcome;
use tracing::warn;
use transport::{
    blob::{Blob, BlobStore},
    task,
};
use wire::{
    digest::Digest,
    limits::{INLINE_OUTCOME_BYTES_MAX, OUTCOME_BYTES_MAX, ROW_OUTCOME_BYTES_MAX},
    message::BlobName,
    names::JobId,
};

use super::colleagues::Colleagues;
use crate::ledger::{Durability, Reader, ShortOutcome};

/// How many bytes of long outcomes stay in memory together, where nothing need outlive the program.
const HELD_BYTES_MAX: usize = 128 * 1024 * 1024;

/// The accepted outcomes of one coordinator.
pub struct AcceptedOutcomes {
    long: BlobStore,
    /// Who else is to have the long ones.
    colleagues: Option<Arc<dyn Colleagues>>,
    ledger: Reader,
    /// The outcomes that are, or will be, rows of the ledger.
    kept: RwLock<HashMap<Digest, Kept>>,
}

#[derive(Debug)]
struct Kept {
    /// How often it was put and not removed.
    holders: u64,
    place: Place,
}

#[derive(Debug)]
enum Place {
    /// A short one.
    Memory(Bytes),
    /// One of middle length.
    Row {
        /// The jobs whose row the ledger has.
        rows: Vec<JobId>,
        /// The bytes, while a holder has no row.
        bytes: Option<Bytes>,
    },
}

impl Kept {
    /// What is read from the ledger need not be in memory.
    fn let_go(&mut self) {
        if let Place::Row { rows, bytes } = &mut self.place
            && rows.len() as u64 >= self.holders
        {
            *bytes = None;
        }
    }
}

impl AcceptedOutcomes {
    /// Opens the folder `outcomes` in a state directory; `ledger` has the rows, for as long as `durability` says.
    ///
    /// # Errors
    /// When it cannot be made.
    pub fn open(state_dir: &Path, ledger: Reader, durability: Durability) -> io::Result<Self> {
        let folder = state_dir.join("outcomes");
        fs::create_dir_all(&folder)?;
        let long = match durability {
            Durability::Synced => BlobStore::durable(folder),
            Durability::Memory => BlobStore::spilling(folder, HELD_BYTES_MAX),
        };
        Ok(Self { long, colleagues: None, ledger, kept: RwLock::default() })
    }

    /// The same, with others who are to have the long ones.
    #[must_use]
    pub fn shared_with(self, colleagues: Option<Arc<dyn Colleagues>>) -> Self {
        Self { colleagues, ..self }
    }

    /// Waits until a majority of the group has a long outcome or an expression file that is here, so that what is told of it outlives
    /// this coordinator. Nobody waits where it is alone.
    pub async fn copied(&self, file: BlobName) {
        if let Some(colleagues) = &self.colleagues {
            colleagues.copy(file).await;
        }
    }

    /// Keeps an outcome under its digest, which the caller has checked, for one more holder. Blocks on the disk for
    /// long ones. One that [`AcceptedOutcomes::for_the_ledger`] has is to be written to the ledger.
    ///
    /// # Errors
    /// When the disk refuses; then there is no further holder.
    pub fn put(&self, digest: Digest, bytes: Bytes) -> io::Result<()> {
        if bytes.len() > ROW_OUTCOME_BYTES_MAX {
            return self.long.put(digest, vec![bytes]);
        }
        let mut kept = self.kept.write().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = kept.get_mut(&digest) {
            known.holders += 1;
            if let Place::Row { bytes: unwritten, .. } = &mut known.place {
                *unwritten = Some(bytes);
            }
            return Ok(());
        }
        let place = if bytes.len() <= INLINE_OUTCOME_BYTES_MAX {
            Place::Memory(bytes)
        } else {
            Place::Row { rows: Vec::new(), bytes: Some(bytes) }
        };
        kept.insert(digest, Kept { holders: 1, place });
        Ok(())
    }

    /// The ledger has the row of this job, which holds the outcome.
    pub fn written(&self, job: JobId, digest: &Digest) {
        let mut kept = self.kept.write().unwrap_or_else(PoisonError::into_inner);
        let Some(known) = kept.get_mut(digest) else { return };
        if let Place::Row { rows, .. } = &mut known.place
            && !rows.contains(&job)
        {
            rows.push(job);
            known.let_go();
        }
    }

    /// Takes over, for one more holder, an outcome that the ledger has.
    pub fn restore(&self, outcome: ShortOutcome) {
        let ShortOutcome { job, digest, bytes } = outcome;
        let mut kept = self.kept.write().unwrap_or_else(PoisonError::into_inner);
        let is_short = bytes.len() <= INLINE_OUTCOME_BYTES_MAX;
        let known = kept.entry(digest).or_insert_with(|| {
            let row = Place::Row { rows: Vec::new(), bytes: None };
            Kept { holders: 0, place: if is_short { Place::Memory(bytes.into()) } else { row } }
        });
        known.holders += 1;
        if let Place::Row { rows, .. } = &mut known.place {
            rows.push(job);
        }
    }

    /// Takes over, for one more holder, a long outcome that an earlier run of the program left here; false where it is not
    /// there, or not whole. Blocks on the disk.
    pub fn adopt(&self, digest: Digest) -> bool {
        self.adopt_if(digest, || {
            self.read_long(&digest).is_some_and(|bytes| Outcome::digest_of_bytes(&bytes) == digest)
        })
    }

    /// As [`AcceptedOutcomes::adopt`], for a job that was over: its outcomes may be many and very long, and whoever fetches one
    /// compares it with its digest.
    pub fn adopt_unread(&self, digest: Digest) -> bool {
        self.adopt_if(digest, || self.long.path(&digest).is_some_and(|path| path.exists()))
    }

    fn adopt_if(&self, digest: Digest, is_usable: impl FnOnce() -> bool) -> bool {
        let is_here = self.long.is_held(&digest) || is_usable();
        if is_here {
            self.long.hold(digest, 1);
        }
        is_here
    }

    /// A follower counts no holders, so the disk is asked too.
    fn is_file(&self, digest: &Digest) -> bool {
        self.is_long(digest) || self.long.path(digest).is_some_and(|path| path.exists())
    }

    fn read_long(&self, digest: &Digest) -> Option<Bytes> {
        self.long.get(digest, OUTCOME_BYTES_MAX).ok()?
    }

    /// The long outcomes that an earlier run of the program left.
    pub fn left_behind(&self) -> BTreeSet<Digest> {
        self.long.on_disk()
    }

    /// How many bytes the long outcomes have together.
    pub fn long_bytes(&self) -> u64 {
        self.long.held_bytes()
    }

    /// Whether an outcome is here that is too long for the ledger.
    pub fn is_long(&self, digest: &Digest) -> bool {
        self.long.is_held(digest)
    }

    /// A job is known no more but for its result: its short outcomes leave memory, as the ledger has them. Returns the long ones,
    /// which it goes on holding.
    pub fn keep_long_of(&self, job: JobId, digests: BTreeSet<Digest>) -> Vec<Digest> {
        let (long, short): (Vec<Digest>, Vec<Digest>) =
            digests.into_iter().partition(|digest| self.is_long(digest));
        for digest in &short {
            self.remove(digest, Some(job));
        }
        long
    }

    /// Removes what an earlier run of the program left and nobody has taken over.
    pub fn remove_strays(&self) {
        self.long.remove_unheld();
    }

    /// Whether an accepted outcome of a job is here. Blocks on the disk where the job was over long ago.
    pub fn holds(&self, job: JobId, digest: &Digest) -> bool {
        self.find(digest).is_some() || row(&self.ledger, &[job], digest).is_some()
    }

    /// An accepted outcome of a job. Blocks on the disk for those that are not in memory.
    pub fn get(&self, job: JobId, digest: &Digest) -> Option<Bytes> {
        match self.find_of(job, digest) {
            Found::Memory(bytes) => Some(bytes),
            Found::Row(jobs) => row(&self.ledger, &jobs, digest),
            Found::Long => self.read_long(digest),
        }
    }

    /// The bytes that the ledger is to store of an outcome; none if it is long or was written already.
    pub fn for_the_ledger(&self, digest: &Digest) -> Option<Bytes> {
        match self.find(digest)? {
            Found::Memory(bytes) => Some(bytes),
            Found::Row(_) | Found::Long => None,
        }
    }

    /// The outcome with this digest as a blob, without holding a long one in memory.
    ///
    /// # Errors
    /// When the disk fails.
    pub async fn open_blob(&self, digest: &Digest) -> io::Result<Option<Blob>> {
        match self.find(digest) {
            None => Ok(None),
            Some(found) => self.open_found(found, digest).await,
        }
    }

    /// As [`AcceptedOutcomes::open_blob`], of a job, which may be over for long.
    ///
    /// # Errors
    /// When the disk fails.
    pub async fn open_blob_of(&self, job: JobId, digest: &Digest) -> io::Result<Option<Blob>> {
        self.open_found(self.find_of(job, digest), digest).await
    }

    async fn open_found(&self, found: Found, digest: &Digest) -> io::Result<Option<Blob>> {
        match found {
            Found::Memory(bytes) => Ok(Some(Blob::Memory(bytes))),
            Found::Row(jobs) => {
                let (ledger, digest) = (self.ledger.clone(), *digest);
                let read = task::spawn_blocking(move || row(&ledger, &jobs, &digest)).await;
                Ok(read.map_err(io::Error::other)?.map(Blob::Memory))
            }
            Found::Long => self.long.open(digest).await,
        }
    }

    /// What nobody holds here may be a row of its job.
    fn find_of(&self, job: JobId, digest: &Digest) -> Found {
        self.find(digest).unwrap_or_else(|| Found::Row(vec![job]))
    }

    fn find(&self, digest: &Digest) -> Option<Found> {
        let kept = self.kept.read().unwrap_or_else(PoisonError::into_inner);
        let Some(known) = kept.get(digest) else { return self.is_file(digest).then_some(Found::Long) };
        Some(match &known.place {
            Place::Memory(bytes) | Place::Row { bytes: Some(bytes), .. } => Found::Memory(bytes.clone()),
            Place::Row { rows, bytes: None } => Found::Row(rows.clone()),
        })
    }

    /// One holder needs an outcome no longer; with the last one it is gone. `job` is the holder if the ledger has, or will
    /// have, its row.
    pub fn remove(&self, digest: &Digest, job: Option<JobId>) {
        let mut kept = self.kept.write().unwrap_or_else(PoisonError::into_inner);
        let Some(known) = kept.get_mut(digest) else { return self.long.release(digest) };
        known.holders -= 1;
        if let Place::Row { rows, .. } = &mut known.place {
            rows.retain(|row| Some(*row) != job);
        }
        known.let_go();
        if known.holders == 0 {
            kept.remove(digest);
        }
    }

    /// The store of the long outcomes.
    pub fn long(&self) -> &BlobStore {
        &self.long
    }
}

/// What the ledger has for one of these jobs. Blocks on the disk.
fn row(ledger: &Reader, jobs: &[JobId], digest: &Digest) -> Option<Bytes> {
    match ledger.short_outcome(jobs, *digest) {
        Ok(bytes) => bytes.map(Bytes::from),
        Err(error) => {
            warn!(%error, "an accepted outcome cannot be read");
            None
        }
    }
}

/// Where an outcome is.
enum Found {
    Memory(Bytes),
    Row(Vec<JobId>),
    Long,
}

#[cfg(test)]
mod tests {
    use wire::identity::SecretKey;

    use super::*;
    use crate::ledger::{Batch, Durability, Ledger};

    const MIDDLE: usize = INLINE_OUTCOME_BYTES_MAX + 1;
    const JOB: JobId = JobId([1; 16]);

    fn open(state_dir: &Path) -> (AcceptedOutcomes, Ledger) {
        let ledger =
            Ledger::open(state_dir, &SecretKey::from_seed(&[7; 32]), Durability::Synced).expect("a ledger");
        let outcomes = AcceptedOutcomes::open(state_dir, ledger.reader().clone(), Durability::Synced);
        (outcomes.expect("a folder"), ledger)
    }

    fn outcome(length: usize) -> (Digest, Vec<u8>) {
        let bytes = vec![7; length];
        (Outcome::digest_of_bytes(&bytes), bytes)
    }

    /// Writes the row of a job to the ledger.
    fn write(ledger: &mut Ledger, job: JobId, (digest, bytes): (Digest, Vec<u8>)) {
        let outcomes = vec![ShortOutcome { job, digest, bytes }];
        ledger.append(&Batch { outcomes, ..Batch::default() }).expect("room");
    }

    #[test]
    fn an_outcome_that_jobs_share_stays_until_the_last_has_forgotten_it() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let (outcomes, _ledger) = open(folder.path());
        for length in [10, MIDDLE, ROW_OUTCOME_BYTES_MAX + 1] {
            let (digest, bytes) = outcome(length);
            outcomes.put(digest, bytes.clone().into()).expect("room");
            outcomes.put(digest, bytes.clone().into()).expect("room");
            outcomes.remove(&digest, None);
            assert_eq!(outcomes.get(JOB, &digest), Some(bytes.into()));
            outcomes.remove(&digest, None);
            assert_eq!(outcomes.get(JOB, &digest), None);
            outcomes.remove(&digest, None);
        }
        assert_eq!(fs::read_dir(folder.path().join("outcomes")).expect("the folder").count(), 0);
    }

    #[test]
    fn an_outcome_of_middle_length_leaves_memory_once_the_ledger_has_it_for_each_of_its_jobs() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let (outcomes, mut ledger) = open(folder.path());
        let (digest, bytes) = outcome(MIDDLE);
        let [first, second] = [JobId([1; 16]), JobId([2; 16])];
        for job in [first, second] {
            outcomes.put(digest, bytes.clone().into()).expect("room");
            assert!(outcomes.for_the_ledger(&digest).is_some(), "the row of {job} is not written");
            write(&mut ledger, job, (digest, bytes.clone()));
            outcomes.written(job, &digest);
            assert!(outcomes.for_the_ledger(&digest).is_none());
            assert_eq!(outcomes.get(JOB, &digest), Some(bytes.clone().into()));
        }
        outcomes.remove(&digest, Some(first));
        ledger.append(&Batch { forget: vec![first], ..Batch::default() }).expect("room");
        assert_eq!(outcomes.get(JOB, &digest), Some(bytes.into()));
        outcomes.remove(&digest, Some(second));
        assert_eq!(outcomes.get(JOB, &digest), None);
    }

    #[test]
    fn an_outcome_that_came_twice_for_one_job_leaves_memory_all_the_same() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let (outcomes, mut ledger) = open(folder.path());
        let (digest, bytes) = outcome(MIDDLE);
        let job = JobId([1; 16]);
        outcomes.put(digest, bytes.clone().into()).expect("room");
        write(&mut ledger, job, (digest, bytes.clone()));
        outcomes.put(digest, bytes.clone().into()).expect("room");
        outcomes.written(job, &digest);
        outcomes.remove(&digest, None);
        assert!(outcomes.for_the_ledger(&digest).is_none());
        assert_eq!(outcomes.get(JOB, &digest), Some(bytes.into()));
    }

    #[test]
    fn what_the_ledger_has_is_found_after_a_restart() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let (_, mut ledger) = open(folder.path());
        let job = JobId([1; 16]);
        for length in [10, MIDDLE] {
            write(&mut ledger, job, outcome(length));
        }
        drop(ledger);
        let (outcomes, ledger) = open(folder.path());
        for row in ledger.reader().short_outcomes(job).expect("the rows") {
            outcomes.restore(row.expect("a row"));
        }
        for length in [10, MIDDLE] {
            let (digest, bytes) = outcome(length);
            assert_eq!(outcomes.for_the_ledger(&digest).is_some(), length == 10);
            assert_eq!(outcomes.get(JOB, &digest), Some(bytes.into()));
        }
    }

    #[test]
    fn long_outcomes_stay_in_memory_as_far_as_there_is_room_where_the_ledger_ends_with_the_program() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let (_, ledger) = open(folder.path());
        let outcomes = AcceptedOutcomes::open(folder.path(), ledger.reader().clone(), Durability::Memory);
        let outcomes = outcomes.expect("a folder");
        let files = || fs::read_dir(folder.path().join("outcomes")).expect("the folder").count();
        let [held, on_disk, after] =
            [HELD_BYTES_MAX - 1, ROW_OUTCOME_BYTES_MAX + 1, ROW_OUTCOME_BYTES_MAX + 2].map(outcome);
        for (digest, bytes) in [&held, &on_disk] {
            outcomes.put(*digest, bytes.clone().into()).expect("room");
        }
        assert_eq!(files(), 1);
        assert_eq!(outcomes.get(JOB, &held.0).map(|bytes| bytes.len()), Some(held.1.len()));
        assert_eq!(outcomes.left_behind(), [on_disk.0].into());
        assert!(outcomes.for_the_ledger(&held.0).is_none(), "the ledger has only its name");
        outcomes.remove(&held.0, None);
        assert!(outcomes.get(JOB, &held.0).is_none());
        outcomes.put(after.0, after.1.clone().into()).expect("room");
        assert!(outcomes.get(JOB, &after.0).is_some() && files() == 1);
        assert_eq!(outcomes.get(JOB, &on_disk.0), Some(on_disk.1.clone().into()));
    }
}
