//! Votes and changes on the disk, in the files of [`raft_log`].
//!
//! A vote is on the disk before anybody hears of it, and so is a change before this member says that it has it. How far the state
//! was at the last look stands there as well: what lies before it need not be kept.

use std::{
    fmt::Debug,
    fs::{self, OpenOptions},
    io::{self, Write},
    ops::{Bound, Range, RangeBounds},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use openraft::{
    AnyError, CommittedLeaderId, Entry, EntryPayload, LogId, LogState, OptionalSend, RaftLogReader,
    StorageError, StorageIOError, StoredMembership, Vote,
    storage::{LogFlushed, RaftLogStorage},
};
use raft_log::{Callback, Config, RaftLog, api::raft_log_writer::RaftLogWriter};
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;
use transport::task;
use wire::codec;

use crate::{Address, Position, Syncing, Types, Unsynced, mark::Mark};

/// Ends the name of the file that says how far the log was. It lies beside the folder of the log, and outlives that.
const MARK: &str = "mark";
/// How long a file of the log gets.
const FILE_BYTES: usize = 16 * 1024 * 1024;
/// So many files may have been written to since the last sync: one that had just been full, and the next.
const FILES_IN_DOUBT: usize = 2;
/// How many bytes of changes stay in memory, for members that are a little behind.
const HELD_BYTES: usize = 32 * 1024 * 1024;
/// The longest change, in its encoding: far more than anybody proposes.
const CHANGE_BYTES_MAX: usize = 1024 * 1024 * 1024;
/// About so many bytes of changes are given out together. They must arrive, and be written, before the next heartbeat.
const TOGETHER_BYTES: usize = 64 * 1024;

/// In what words the log is written.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Words;

impl raft_log::Types for Words {
    /// The term and the index.
    type LogId = (u64, u64);
    /// An encoded [`EntryPayload`].
    type LogPayload = Vec<u8>;
    /// As [`ballot`] writes it.
    type Vote = (u64, u64);
    type Callback = Written;
    /// An encoded [`Kept`].
    type UserData = Vec<u8>;

    fn log_index((_, index): &Self::LogId) -> u64 {
        *index
    }

    fn payload_size(payload: &Self::LogPayload) -> u64 {
        payload.len() as u64
    }
}

/// Who waits until something is on the disk.
enum Written {
    /// With the last of them.
    Changes(Syncing<Types>, (u64, u64), Arc<Mark>),
    Other(oneshot::Sender<io::Result<()>>),
}

impl Callback for Written {
    fn send(self, result: io::Result<()>) {
        match self {
            Self::Changes(syncing, last, mark) => syncing.end(result.and_then(|()| mark.note(last))),
            // Whoever waited may be gone.
            Self::Other(told) => told.send(result).unwrap_or_default(),
        }
    }
}

/// How far the state was at the last look, and who belonged to the group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Kept {
    pub(crate) applied: Option<LogId<u64>>,
    pub(crate) membership: StoredMembership<u64, Address>,
    pub(crate) position: Position,
    /// How far this member is to catch up before anything else: the changes before that are forgotten.
    pub(crate) due: Option<Box<Kept>>,
}

/// The log of one member.
#[derive(Clone)]
pub(crate) struct Storage {
    log: Arc<Mutex<RaftLog<Words>>>,
    mark: Arc<Mark>,
    unsynced: Unsynced,
}

impl Storage {
    pub(crate) fn open(folder: &Path, unsynced: Unsynced) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        write_again(folder)?;
        let mut config = Config::new(folder.display());
        config.wal.chunk_max_size = Some(FILE_BYTES);
        config.wal.read_buffer_size = Some(1024 * 1024);
        // Whoever waits for a change waits for all of them that came together.
        config.wal.flush_batch_wait = Some(Duration::ZERO);
        config.log_cache_capacity = Some(HELD_BYTES);
        let log = Arc::new(Mutex::new(RaftLog::open(Arc::new(config))?));
        Ok(Self { log, mark: Arc::new(Mark::open(&folder.with_extension(MARK))?), unsynced })
    }

    /// The term and index of the last entry.
    pub(crate) fn last(&self) -> Option<(u64, u64)> {
        self.log().log_state().last().copied()
    }

    /// Whether it ends before a change of which others heard that it is here.
    pub(crate) fn has_lost_changes(&self) -> bool {
        self.mark.read().as_ref() > self.log().log_state().last()
    }

    fn log(&self) -> MutexGuard<'_, RaftLog<Words>> {
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until the disk has all changes up to this index.
    pub(crate) async fn until_synced(&self, last: u64) -> io::Result<()> {
        self.unsynced.until_synced(last).await
    }

    /// Writes something down; durable when it returns.
    async fn write(&self, write: impl FnOnce(&mut RaftLog<Words>) -> io::Result<()>) -> io::Result<()> {
        let (told, written) = oneshot::channel();
        {
            let mut log = self.log();
            write(&mut log)?;
            log.flush(true, Some(Written::Other(told)))?;
        }
        written.await.map_err(io::Error::other)?
    }

    /// Keeps how far the state is; durable when it returns. What is due beyond that stays due, whoever noted it meanwhile, and what was
    /// seen earlier and comes later takes nothing back.
    pub(crate) async fn keep(&self, seen: Kept) -> io::Result<()> {
        self.write(|log| {
            let before = read_kept(log)?;
            let (mut kept, mut other) =
                if before.applied > seen.applied { (before, seen) } else { (seen, before) };
            let dues = [other.due.take(), kept.due.take()].into_iter().flatten();
            kept.due = dues.filter(|due| due.applied > kept.applied).max_by_key(|due| due.applied);
            log.save_user_data(Some(codec::encode(&kept))).map(drop)
        })
        .await
    }

    /// What was kept last.
    pub(crate) fn kept(&self) -> io::Result<Kept> {
        read_kept(&self.log())
    }

    /// From the first change that is kept to behind the last.
    pub(crate) fn extent(&self) -> Range<u64> {
        let log = self.log();
        let [purged, last] = [log.log_state().purged(), log.log_state().last()];
        purged.map_or(0, |(_, index)| index + 1)..last.map_or(0, |(_, index)| index + 1)
    }

    /// Some of these changes, from the first on.
    pub(crate) fn some(&self, Range { start, end }: Range<u64>) -> io::Result<Vec<Entry<Types>>> {
        self.read(start, end, TOGETHER_BYTES)
    }

    fn read(&self, first: u64, end: u64, together_bytes: usize) -> io::Result<Vec<Entry<Types>>> {
        let (mut entries, mut length_bytes) = (Vec::new(), 0);
        for found in self.log().read(first, end) {
            let (log_id, payload) = found?;
            length_bytes += payload.len();
            if length_bytes > together_bytes && !entries.is_empty() {
                break;
            }
            let payload: EntryPayload<Types> =
                codec::decode("change", &payload, CHANGE_BYTES_MAX).map_err(io::Error::other)?;
            entries.push(Entry { log_id: to_log_id(log_id), payload });
        }
        Ok(entries)
    }
}

fn read_kept(log: &RaftLog<Words>) -> io::Result<Kept> {
    match &log.log_state().user_data {
        Some(bytes) => codec::decode("position", bytes, bytes.len()).map_err(io::Error::other),
        None => Ok(Kept::default()),
    }
}

/// Writes the newest files to where they are. After a failed sync the system shows what the disk does not hold, and this member would
/// say that it has it.
fn write_again(folder: &Path) -> io::Result<()> {
    let entries = fs::read_dir(folder)?.collect::<io::Result<Vec<_>>>()?;
    let mut files: Vec<PathBuf> = entries.into_iter().map(|entry| entry.path()).collect();
    files.retain(|path| path.extension().is_some_and(|extension| extension == "wal"));
    files.sort();
    for path in files.iter().rev().take(FILES_IN_DOUBT) {
        let bytes = fs::read(path)?;
        let mut file = OpenOptions::new().write(true).open(path)?;
        file.write_all(&bytes)?;
        file.sync_data()?;
    }
    Ok(())
}

fn to_log_id((term, index): (u64, u64)) -> LogId<u64> {
    LogId::new(CommittedLeaderId::new(term, 0), index)
}

fn from_log_id(log_id: &LogId<u64>) -> (u64, u64) {
    (log_id.leader_id.term, log_id.index)
}

/// Marks votes in the order of [`ballot`]. Those without it are of an earlier form, in which the highest bit of a member's number stood
/// for an election as well.
const ORDERED: u64 = 1 << 63;

/// A vote, in the order in which one may follow another: by term, and within it for nobody, for a candidate, for one that a majority
/// has elected.
fn ballot(vote: &Vote<u64>) -> (u64, u64) {
    let candidate = vote.leader_id.voted_for.map_or(0, |member| member + 1);
    (ORDERED | vote.leader_id.term << 1 | u64::from(vote.committed), candidate)
}

fn to_vote((election, candidate): (u64, u64)) -> Vote<u64> {
    let is_ordered = election & ORDERED != 0;
    let term = if is_ordered { (election & !ORDERED) >> 1 } else { election };
    let mut vote = Vote::new(term, 0);
    vote.leader_id.voted_for = candidate.checked_sub(1);
    // One of the earlier form counts as given to a candidate that may be nobody: no other one gets it, and whoever leads is followed.
    vote.committed = is_ordered && election & 1 == 1;
    vote
}

#[expect(clippy::needless_pass_by_value, reason = "`map_err` gives it away")]
pub(crate) fn unwritten(error: io::Error) -> StorageError<u64> {
    StorageIOError::write_logs(AnyError::error(&error)).into()
}

#[expect(clippy::needless_pass_by_value, reason = "`map_err` gives it away")]
fn unread(error: io::Error) -> StorageError<u64> {
    StorageIOError::read_logs(AnyError::error(&error)).into()
}

impl RaftLogReader<Types> for Storage {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry<Types>>, StorageError<u64>> {
        let first = match range.start_bound() {
            Bound::Included(first) => *first,
            Bound::Excluded(before) => before + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(last) => last + 1,
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        self.read(first, end, usize::MAX).map_err(unread)
    }

    async fn limited_get_log_entries(
        &mut self,
        first: u64,
        end: u64,
    ) -> Result<Vec<Entry<Types>>, StorageError<u64>> {
        self.some(first..end).map_err(unread)
    }
}

impl RaftLogStorage<Types> for Storage {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, StorageError<u64>> {
        let log = self.log();
        let state = log.log_state();
        let [purged, last] = [state.purged(), state.last()].map(|log_id| log_id.copied().map(to_log_id));
        Ok(LogState { last_purged_log_id: purged, last_log_id: last })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Result<(), StorageError<u64>> {
        self.write(|log| log.save_vote(ballot(vote)).map(drop)).await.map_err(unwritten)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote<u64>>, StorageError<u64>> {
        Ok(self.log().log_state().vote().copied().map(|vote| self.unsynced.begin_with(to_vote(vote))))
    }

    async fn save_committed(&mut self, committed: Option<LogId<u64>>) -> Result<(), StorageError<u64>> {
        let Some(committed) = committed else { return Ok(()) };
        // It saves time after a start and may be a little old: it is written with the next change.
        self.log().commit(from_log_id(&committed)).map(drop).map_err(unwritten)
    }

    async fn read_committed(&mut self) -> Result<Option<LogId<u64>>, StorageError<u64>> {
        Ok(self.log().log_state().committed().copied().map(to_log_id))
    }

    async fn append<I>(&mut self, entries: I, flushed: LogFlushed<Types>) -> Result<(), StorageError<u64>>
    where
        I: IntoIterator<Item = Entry<Types>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry<Types>> = entries.into_iter().collect();
        let written = entries.iter().map(|entry| (from_log_id(&entry.log_id), codec::encode(&entry.payload)));
        let written: Vec<_> = written.collect();
        let Some(last) = written.last().map(|(log_id, _)| *log_id) else {
            flushed.log_io_completed(Ok(()));
            return Ok(());
        };
        let mut log = self.log();
        log.append(written).map_err(unwritten)?;
        let vote = log.log_state().vote().copied().map(to_vote);
        let syncing = self.unsynced.begin(vote.as_ref(), &entries, flushed);
        log.flush(true, Some(Written::Changes(syncing, last, Arc::clone(&self.mark)))).map_err(unwritten)
    }

    async fn truncate(&mut self, log_id: LogId<u64>) -> Result<(), StorageError<u64>> {
        // Until then a sync may be under way that is noted in the mark.
        self.write(|_| Ok(())).await.map_err(unwritten)?;
        let mark = Arc::clone(&self.mark);
        let forgotten = task::spawn_blocking(move || mark.forget()).await;
        forgotten.map_err(io::Error::other).flatten().map_err(unwritten)?;
        let mut log = self.log();
        log.truncate(log_id.index).and_then(|_| log.flush(false, None)).map_err(unwritten)
    }

    async fn purge(&mut self, log_id: LogId<u64>) -> Result<(), StorageError<u64>> {
        let mut log = self.log();
        log.purge(from_log_id(&log_id)).and_then(|_| log.flush(true, None)).map_err(unwritten)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NUMBERS: [u64; 6] = [0, 1, (1 << 63) - 1, 1 << 63, (1 << 63) + 1, u64::MAX - 1];

    fn elected(term: u64, member: u64) -> Vote<u64> {
        Vote { committed: true, ..Vote::new(term, member) }
    }

    #[tokio::test]
    async fn how_far_the_state_was_earlier_takes_nothing_back() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let storage = Storage::open(folder.path(), Unsynced::nobodys()).expect("a fresh folder");
        let at = |index| Kept { applied: Some(to_log_id((1, index))), ..Kept::default() };
        for (seen, kept) in [(80, 80), (84, 84), (81, 84), (85, 85)] {
            storage.keep(at(seen)).await.expect("a good disk");
            assert_eq!(storage.kept().expect("readable"), at(kept));
        }
    }

    #[tokio::test]
    async fn whoever_lost_an_election_follows_who_won_it_whatever_their_numbers() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let mut storage = Storage::open(folder.path(), Unsynced::nobodys()).expect("a fresh folder");
        let mut term = 0;
        for loser in NUMBERS {
            for winner in NUMBERS {
                term += 1;
                for vote in [Vote::new(term, loser), elected(term, winner)] {
                    storage.save_vote(&vote).await.expect("one follows the other");
                    assert_eq!(storage.read_vote().await.expect("readable"), Some(vote));
                }
            }
        }
        drop(storage);
        let mut again = Storage::open(folder.path(), Unsynced::nobodys()).expect("it was closed");
        let last = elected(term, u64::MAX - 1);
        assert_eq!(again.read_vote().await.expect("readable"), Some(last));
    }

    #[tokio::test]
    async fn a_vote_of_the_earlier_form_is_given_to_nobody_else_and_follows_whoever_leads() {
        for (term, member) in (1..).zip(NUMBERS) {
            let folder = tempfile::tempdir().expect("a temporary folder");
            let mut storage = Storage::open(folder.path(), Unsynced::nobodys()).expect("a fresh folder");
            // Elected, as it was written then.
            let earlier = (term, (member + 1) | 1 << 63);
            storage.write(|log| log.save_vote(earlier).map(drop)).await.expect("it is the first");
            let read = storage.read_vote().await.expect("readable").expect("there is one");
            assert!(read.leader_id.term == term && !read.committed, "{read}");
            assert!(elected(term, member) > read, "{read}");
            storage.save_vote(&elected(term, member)).await.expect("it follows");
        }
    }
}
