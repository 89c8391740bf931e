//! Tests the journal on a simulated disk that loses power, fails syncs and flips bits.

use std::{
    io,
    sync::{Arc, Mutex, MutexGuard},
};

use journal::{Journal, JournalContents, JournalOp, Payload, Recovered, packing};
use redb::{BackendError, StorageBackend};

const BLOCK: usize = 4096;

#[derive(Debug, Default)]
struct Image {
    cached: Vec<u8>,
    durable: Vec<u8>,
    dirty: Vec<usize>,
    /// If set, the next sync fails and persists only the dirty blocks whose bit is set in this mask.
    fails: Option<u64>,
}

#[derive(Debug, Clone, Default)]
struct FaultyDisk(Arc<Mutex<Image>>);

impl FaultyDisk {
    fn image(&self) -> MutexGuard<'_, Image> {
        self.0.lock().expect("no test panics with the lock")
    }

    fn open(&self) -> Journal {
        Journal::resume(Box::new(self.clone()), Recovered::read(self).expect("a valid journal"))
            .expect("a good disk")
    }

    fn lose_power(&self) {
        let mut image = self.image();
        let image = &mut *image;
        image.cached.clone_from(&image.durable);
        image.dirty = Vec::new();
    }
}

fn small(number: u64) -> usize {
    usize::try_from(number).expect("a small number")
}

impl StorageBackend for FaultyDisk {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.image().cached.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        out.copy_from_slice(&self.image().cached[small(offset)..][..out.len()]);
        Ok(())
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        let mut image = self.image();
        image.cached.resize(small(length), 0);
        image.durable.resize(small(length), 0);
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let Image { cached, durable, dirty, fails } = &mut *self.image();
        for at in dirty.drain(..).filter(|at| fails.is_none_or(|saved| saved >> (at / BLOCK % 64) & 1 == 1)) {
            durable[at..at + BLOCK].copy_from_slice(&cached[at..at + BLOCK]);
        }
        fails.take().map_or(Ok(()), |_| Err(io::Error::other("the disk has failed").into()))
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> Result<(), BackendError> {
        let mut image = self.image();
        let range = small(offset)..small(offset) + bytes.len();
        image.cached[range.clone()].copy_from_slice(bytes);
        image.dirty.extend(range.step_by(BLOCK));
        Ok(())
    }
}

fn append(term: u64, index: u64, bytes: Vec<u8>) -> JournalOp {
    JournalOp::Append((term, index), Payload::Change(Arc::new(bytes.into())))
}

fn commit(journal: &Journal, operation: JournalOp) {
    journal.stage(|_| [operation]);
    journal.sync().expect("a good disk");
}

/// The data that must survive: the vote, the checkpoint, and the term and length of each later entry.
#[derive(Debug, Clone, Default, PartialEq)]
struct JournalModel {
    term: u64,
    first: u64,
    entries: Vec<(u64, usize)>,
}

impl JournalModel {
    fn of(contents: &JournalContents) -> Self {
        let entries = contents
            .entries(0..u64::MAX)
            .map(|((term, _), payload)| (*term, payload.bytes().len()))
            .collect();
        Self {
            term: contents.vote.unwrap_or_default().0,
            first: contents.purged.map_or(0, |(_, index)| index + 1),
            entries,
        }
    }

    fn step(&mut self, random: u64) -> JournalOp {
        let count = self.entries.len() as u64;
        match random % 8 {
            0 => {
                self.term += 1;
                JournalOp::Vote((self.term, 1))
            }
            1 if count > 0 => {
                self.entries.pop();
                JournalOp::Truncate(self.first + count - 1)
            }
            2 if count > 1 => {
                let (term, _) = self.entries.drain(..small(count - 1)).next_back().expect("an entry");
                self.first += count - 1;
                JournalOp::Checkpoint((term, self.first - 1))
            }
            kind => {
                let length = small(random / 8 % if kind == 3 { 600_000 } else { 9_000 });
                self.entries.push((self.term, length));
                append(self.term, self.first + count, vec![7; length])
            }
        }
    }
}

#[test]
fn failed_syncs_and_power_cuts_lose_nothing_that_was_synced_and_leave_no_half_record() {
    let mut rng = (0_u64..).map(|seed| {
        u64::from_le_bytes(*blake3::hash(&seed.to_le_bytes()).as_bytes().first_chunk().expect("32 bytes"))
    });
    let mut draw = || rng.next().expect("the sequence is infinite");
    let disk = FaultyDisk::default();
    let mut synced = JournalModel::default();
    let mut lost = 0;
    let mut journal = disk.open();
    for round in 0..150 {
        for _ in 0..draw() % 5 {
            commit(&journal, synced.step(draw()));
        }
        let mut staged = synced.clone();
        journal.stage(|_| [staged.step(draw()), staged.step(draw())]);
        disk.image().fails = Some(draw());
        assert!(journal.sync().is_err() && journal.sync().is_err());
        if draw() % 2 == 0 {
            disk.lose_power();
        }
        journal = disk.open();
        let found = journal.with_contents(JournalModel::of);
        assert!(found == synced || found == staged, "round {round}: {found:?} after {synced:?}");
        lost += u32::from(found != staged);
        synced = found;
    }
    assert!((20..130).contains(&lost), "{lost} of the failed records were lost");
}

#[test]
fn a_flipped_bit_before_the_last_record_is_reported() {
    let disk = FaultyDisk::default();
    let journal = disk.open();
    commit(&journal, append(1, 0, b"checkpointed".to_vec()));
    journal.stage(|_| [JournalOp::Checkpoint((1, 0))]);
    for (index, text) in (1..).zip(["first", "other", "final"]) {
        commit(&journal, append(1, index, text.into()));
    }
    for text in [b"first", b"other"] {
        let at = disk.image().cached.windows(5).position(|bytes| bytes == text).expect("the entry");
        disk.image().cached[at] ^= 1;
        assert_eq!(Recovered::read(&disk).expect_err("damaged").kind(), io::ErrorKind::InvalidData);
        disk.lose_power();
    }
}

#[test]
fn checkpoints_bound_the_file_and_only_a_members_journal_outlives_a_stop() {
    for member in [None, Some(7)] {
        let disk = FaultyDisk::default();
        let journal = disk.open();
        commit(&journal, JournalOp::Reset { member });
        for index in 0..100 {
            commit(&journal, append(1, index, vec![1; 200_000]));
            if journal.wants_checkpoint() || index == 99 {
                journal.stage(|_| [JournalOp::Checkpoint((1, index)), JournalOp::Purge((1, index))]);
            }
        }
        assert!(disk.image().cached.len() <= 8 * 1024 * 1024);
        journal.close();
        assert_eq!(disk.open().with_contents(JournalContents::last), member.map(|_| (1, 99)));
    }
}

#[test]
fn a_packed_change_unpacks_to_its_bytes_and_a_damaged_one_to_at_most_eight_times_its_length() {
    let mut noise = vec![0; 10_000];
    blake3::Hasher::new().finalize_xof().fill(&mut noise);
    for plain in [vec![7; 100], noise.clone()] {
        assert_eq!(packing::pack(plain.clone()), plain);
        assert_eq!(packing::unpack(&plain).expect("it is plain"), plain);
    }
    for plain in [vec![7; 10_001], noise[..2000].repeat(5)] {
        let packed = packing::pack(plain.clone());
        assert!(packed.len() < plain.len() / 4);
        assert_eq!(packing::unpack(&packed).expect("it is sound"), plain);
        assert!(packing::unpack(&packed[..packed.len() - 1]).is_err());
        for at in 0..packed.len() {
            let mut damaged = packed.clone();
            damaged[at] ^= 0x55;
            assert!(packing::unpack(&damaged).map_or(0, |plain| plain.len()) <= 8 * packed.len());
        }
    }
}
