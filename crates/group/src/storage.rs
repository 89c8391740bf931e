//! Stores Raft's votes and log entries in the coordinator's [`Journal`]. A vote is durable before it is sent,
//! and an entry is durable before it is acknowledged.

use std::{
    fmt::Debug,
    fs::{self},
    io::{self},
    ops::{Bound, RangeBounds},
    path::Path,
    sync::Arc,
};

use journal::{Contents, Journal, Operation, Payload};
use openraft::{
    AnyError, CommittedLeaderId, Entry, EntryPayload, LogId, LogState, OptionalSend, Raft, RaftLogReader,
    StorageError, StorageIOError, StoredMembership, Vote,
    storage::{LogFlushed, RaftLogStorage},
};
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot, watch};
use transport::task;
use wire::codec;

use crate::{Address, Change, Position, Syncing, Types, Unsynced, mark::Mark, old_log::read_old_log};

/// The file extension of the [`Mark`]. The rest of its path is that of the old log directory.
const MARK: &str = "mark";
/// The bytes of applied entries that stay in memory for lagging members. A member that lags further copies
/// the ledger.
const HELD_BYTES: usize = 32 * 1024 * 1024;
/// A member stops if its entries in memory exceed this size, which happens only while it cannot apply them.
const HELD_BYTES_MAX: usize = 2 * 1024 * 1024 * 1024;
/// The maximum number of requests that share one sync.
const SYNC_QUEUE_MAX: usize = 1024;
/// The approximate size limit of one append. Its entries must arrive and be synced before the next heartbeat.
const TOGETHER_BYTES: usize = 64 * 1024;

/// A request that waits for the next sync.
enum Waiter {
    /// Appended entries, with the id of the last one.
    Entries(Syncing<Types>, (u64, u64)),
    Other(oneshot::Sender<io::Result<()>>),
}

fn sync_for_waiters(
    journal: &Journal,
    mark: &Mark,
    mut queue: mpsc::Receiver<Waiter>,
    full: &watch::Sender<()>,
) {
    let mut waiters = Vec::new();
    while queue.blocking_recv_many(&mut waiters, SYNC_QUEUE_MAX) > 0 {
        let synced = journal.sync();
        for waiter in waiters.drain(..) {
            let synced =
                synced.as_ref().copied().map_err(|error| io::Error::new(error.kind(), error.to_string()));
            match waiter {
                Waiter::Entries(syncing, last) => syncing.end(synced.and_then(|()| mark.note(last))),
                Waiter::Other(told) => told.send(synced).unwrap_or_default(),
            }
        }
        if journal.wants_checkpoint() {
            full.send_replace(());
        }
    }
}

/// The stored Raft snapshot: the last applied entry, the membership and the state's position.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Kept {
    pub(crate) applied: Option<LogId<u64>>,
    pub(crate) membership: StoredMembership<u64, Address>,
    pub(crate) position: Position,
    /// A snapshot whose installation is incomplete. It must be installed first, because the log up to it is
    /// purged.
    pub(crate) due: Option<Box<Kept>>,
}

/// The Raft log of one member.
#[derive(Clone)]
pub(crate) struct Storage {
    journal: Journal,
    waiters: mpsc::Sender<Waiter>,
    /// Signals that the journal needs a checkpoint.
    full: watch::Receiver<()>,
    mark: Arc<Mark>,
    unsynced: Unsynced,
}

impl Storage {
    /// Claims the journal for `member`, and migrates the log in `old_folder` into it if there is one.
    pub(crate) fn open(
        journal: Journal,
        member: u64,
        old_folder: &Path,
        unsynced: Unsynced,
    ) -> io::Result<Self> {
        let mark = Arc::new(Mark::open(&old_folder.with_extension(MARK))?);
        if journal.look(|contents| contents.member) != Some(member) {
            let old = read_old_log(old_folder)?;
            journal.stage(|_| [Operation::Reset { member: Some(member) }].into_iter().chain(old));
            let applied = journal.look(read_kept)?.applied;
            journal.stage(|_| applied.map(|applied| Operation::Purge(from_log_id(&applied))));
            journal.sync()?;
        }
        if old_folder.exists() {
            fs::remove_dir_all(old_folder)?;
        }
        let ((waiters, queue), (is_full, full)) = (mpsc::channel(SYNC_QUEUE_MAX), watch::channel(()));
        let storage = Self { journal: journal.clone(), waiters, full, mark: Arc::clone(&mark), unsynced };
        std::thread::Builder::new()
            .name("journal".to_owned())
            .spawn(move || sync_for_waiters(&journal, &mark, queue, &is_full))?;
        Ok(storage)
    }

    /// Returns the term and index of the last entry.
    pub(crate) fn last(&self) -> Option<(u64, u64)> {
        self.journal.look(Contents::last)
    }

    /// Returns whether the log ends before an entry that this member has acknowledged.
    pub(crate) fn has_lost_changes(&self) -> bool {
        self.mark.read() > self.last()
    }

    /// Bounds the size of the journal's file and memory, because openraft only counts entries. Runs until
    /// Raft stops.
    pub(crate) async fn compact(mut self, raft: &Raft<Types>) -> Option<()> {
        loop {
            self.full.changed().await.ok()?;
            if !self.journal.wants_checkpoint() {
                continue;
            }
            raft.trigger().snapshot().await.ok()?;
            let surplus = self.journal.look(|contents| {
                let mut left_bytes = contents.payload_bytes();
                let surplus = contents.entries(0..u64::MAX).take_while(|(_, payload)| {
                    left_bytes -= payload.bytes().len();
                    left_bytes > HELD_BYTES
                });
                surplus.last().map(|((_, index), _)| *index)
            });
            if let Some(index) = surplus {
                // openraft purges no further than its last snapshot.
                raft.trigger().purge_log(index).await.ok()?;
            }
        }
    }

    /// Waits until all entries up to index `last` are on disk.
    pub(crate) async fn until_synced(&self, last: u64) -> io::Result<()> {
        self.unsynced.until_synced(last).await
    }

    async fn enqueue(&self, waiter: Waiter) -> io::Result<()> {
        self.waiters.send(waiter).await.map_err(|_| io::Error::other("the journal's thread has ended"))
    }

    /// Waits until everything that was staged is durable.
    pub(crate) async fn sync(&self) -> io::Result<()> {
        let (told, synced) = oneshot::channel();
        self.enqueue(Waiter::Other(told)).await?;
        synced.await.map_err(io::Error::other)?
    }

    /// Durably stores a snapshot record, unless the stored one is newer. A pending snapshot beyond the
    /// resulting record stays pending, even if it was recorded concurrently.
    pub(crate) async fn keep(&self, seen: Kept) -> io::Result<()> {
        self.journal.stage(|contents| {
            // Decoding cannot fail here, because it succeeded at startup.
            let before = read_kept(contents).unwrap_or_default();
            let (mut kept, mut other) =
                if before.applied > seen.applied { (before, seen) } else { (seen, before) };
            let dues = [other.due.take(), kept.due.take()].into_iter().flatten();
            kept.due = dues.filter(|due| due.applied > kept.applied).max_by_key(|due| due.applied);
            let checkpoint = kept.applied.map(|applied| Operation::Checkpoint(from_log_id(&applied)));
            checkpoint.into_iter().chain([Operation::Snapshot(codec::encode(&kept).into())])
        });
        self.sync().await
    }

    /// Returns the stored snapshot record.
    pub(crate) fn kept(&self) -> io::Result<Kept> {
        self.journal.look(read_kept)
    }

    fn read(&self, first: u64, end: u64, together_bytes: usize) -> io::Result<Vec<Entry<Types>>> {
        self.journal.look(|contents| {
            let (mut entries, mut length_bytes) = (Vec::new(), 0);
            for (id, payload) in contents.entries(first..end) {
                length_bytes += payload.bytes().len();
                if length_bytes > together_bytes && !entries.is_empty() {
                    break;
                }
                let payload = match payload {
                    Payload::Change(bytes) => EntryPayload::Normal(Change(Arc::clone(bytes))),
                    Payload::Control(bytes) => {
                        codec::decode("entry of Raft", bytes, bytes.len()).map_err(io::Error::other)?
                    }
                };
                entries.push(Entry { log_id: to_log_id(*id), payload });
            }
            Ok(entries)
        })
    }
}

fn read_kept(contents: &Contents) -> io::Result<Kept> {
    match &contents.snapshot {
        Some(bytes) => codec::decode("position", bytes, bytes.len()).map_err(io::Error::other),
        None => Ok(Kept::default()),
    }
}

fn to_log_id((term, index): (u64, u64)) -> LogId<u64> {
    LogId::new(CommittedLeaderId::new(term, 0), index)
}

fn from_log_id(log_id: &LogId<u64>) -> (u64, u64) {
    (log_id.leader_id.term, log_id.index)
}

/// Flags a vote in the encoding of [`ballot`]. A vote without the flag has the legacy encoding, in which the
/// highest bit of the member number also meant "elected".
const ORDERED: u64 = 1 << 63;

/// Encodes a vote so that a later vote compares greater. The order is by term, and within a term: no
/// candidate, a candidate, an elected leader.
fn ballot(vote: &Vote<u64>) -> (u64, u64) {
    let candidate = vote.leader_id.voted_for.map_or(0, |member| member + 1);
    (ORDERED | vote.leader_id.term << 1 | u64::from(vote.committed), candidate)
}

fn to_vote((election, candidate): (u64, u64)) -> Vote<u64> {
    let is_ordered = election & ORDERED != 0;
    let term = if is_ordered { (election & !ORDERED) >> 1 } else { election };
    let mut vote = Vote::new(term, 0);
    vote.leader_id.voted_for = candidate.checked_sub(1);
    // A legacy vote counts as an uncommitted vote for a candidate that may not exist. The member then votes
    // for no other candidate in that term, but follows any leader.
    vote.committed = is_ordered && election & 1 == 1;
    vote
}

#[expect(clippy::needless_pass_by_value, reason = "`map_err` passes the error by value")]
pub(crate) fn unwritten(error: io::Error) -> StorageError<u64> {
    StorageIOError::write_logs(AnyError::error(&error)).into()
}

#[expect(clippy::needless_pass_by_value, reason = "`map_err` passes the error by value")]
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
        self.read(first, end, TOGETHER_BYTES).map_err(unread)
    }
}

impl RaftLogStorage<Types> for Storage {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, StorageError<u64>> {
        let [purged, last] =
            self.journal.look(|contents| [contents.purged, contents.last()]).map(|id| id.map(to_log_id));
        Ok(LogState { last_purged_log_id: purged, last_log_id: last })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Result<(), StorageError<u64>> {
        self.journal.stage(|_| [Operation::Vote(ballot(vote))]);
        self.sync().await.map_err(unwritten)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote<u64>>, StorageError<u64>> {
        Ok(self.journal.look(|contents| contents.vote).map(|vote| self.unsynced.begin_with(to_vote(vote))))
    }

    async fn save_committed(&mut self, committed: Option<LogId<u64>>) -> Result<(), StorageError<u64>> {
        let Some(committed) = committed else { return Ok(()) };
        // The commit index only speeds up a restart and may be stale, so it is written with the next sync.
        self.journal.stage(|_| [Operation::Commit(from_log_id(&committed))]);
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId<u64>>, StorageError<u64>> {
        Ok(self.journal.look(|contents| contents.committed).map(to_log_id))
    }

    async fn append<I>(&mut self, entries: I, flushed: LogFlushed<Types>) -> Result<(), StorageError<u64>>
    where
        I: IntoIterator<Item = Entry<Types>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry<Types>> = entries.into_iter().collect();
        let Some(last) = entries.last().map(|entry| from_log_id(&entry.log_id)) else {
            flushed.log_io_completed(Ok(()));
            return Ok(());
        };
        if self.journal.look(Contents::payload_bytes) > HELD_BYTES_MAX {
            return Err(unwritten(io::Error::other(
                "2 GiB of changes wait to be applied; install the leader's version here",
            )));
        }
        let append = |entry: &Entry<Types>| {
            let payload = match &entry.payload {
                EntryPayload::Normal(change) => Payload::Change(Arc::clone(&change.0)),
                control => Payload::Control(Arc::new(codec::encode(control).into())),
            };
            Operation::Append(from_log_id(&entry.log_id), payload)
        };
        self.journal.stage(|_| entries.iter().map(append));
        let vote = self.journal.look(|contents| contents.vote).map(to_vote);
        let syncing = self.unsynced.begin(vote.as_ref(), &entries, flushed);
        self.enqueue(Waiter::Entries(syncing, last)).await.map_err(unwritten)
    }

    async fn truncate(&mut self, log_id: LogId<u64>) -> Result<(), StorageError<u64>> {
        // Wait for syncs in flight, which would otherwise rewrite the mark after it is cleared.
        self.sync().await.map_err(unwritten)?;
        let mark = Arc::clone(&self.mark);
        let forgotten = task::spawn_blocking(move || mark.forget()).await;
        forgotten.map_err(io::Error::other).flatten().map_err(unwritten)?;
        self.journal.stage(|_| [Operation::Truncate(log_id.index)]);
        Ok(())
    }

    async fn purge(&mut self, log_id: LogId<u64>) -> Result<(), StorageError<u64>> {
        self.journal.stage(|_| [Operation::Purge(from_log_id(&log_id))]);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NUMBERS: [u64; 6] = [0, 1, (1 << 63) - 1, 1 << 63, (1 << 63) + 1, u64::MAX - 1];

    fn open(folder: &Path) -> io::Result<Storage> {
        let file = journal::DirectFile::open(&folder.join("journal"))?;
        let recovered = journal::Recovered::read(&file)?;
        Storage::open(Journal::resume(Box::new(file), recovered)?, 7, &folder.join("log"), Unsynced::of(7))
    }

    fn elected(term: u64, member: u64) -> Vote<u64> {
        Vote { committed: true, ..Vote::new(term, member) }
    }

    #[tokio::test]
    async fn how_far_the_state_was_earlier_takes_nothing_back() {
        let folder = tempfile::tempdir().expect("a temporary directory");
        let storage = open(folder.path()).expect("a fresh directory");
        let at = |index| Kept { applied: Some(to_log_id((1, index))), ..Kept::default() };
        for (seen, kept) in [(80, 80), (84, 84), (81, 84), (85, 85)] {
            storage.keep(at(seen)).await.expect("a good disk");
            assert_eq!(storage.kept().expect("readable"), at(kept));
        }
    }

    #[tokio::test]
    async fn whoever_lost_an_election_follows_who_won_it_whatever_their_numbers() {
        let folder = tempfile::tempdir().expect("a temporary directory");
        let mut storage = open(folder.path()).expect("a fresh directory");
        let mut term = 0;
        for loser in NUMBERS {
            for winner in NUMBERS {
                term += 1;
                for vote in [Vote::new(term, loser), elected(term, winner)] {
                    storage.save_vote(&vote).await.expect("the vote is saved");
                    assert_eq!(storage.read_vote().await.expect("readable"), Some(vote));
                }
            }
        }
        drop(storage);
        let mut again = open(folder.path()).expect("the log reopens");
        let last = elected(term, u64::MAX - 1);
        assert_eq!(again.read_vote().await.expect("readable"), Some(last));
    }

    #[tokio::test]
    async fn a_vote_of_the_earlier_form_is_given_to_nobody_else_and_follows_whoever_leads() {
        for (term, member) in (1..).zip(NUMBERS) {
            let folder = tempfile::tempdir().expect("a temporary directory");
            let mut storage = open(folder.path()).expect("a fresh directory");
            // A vote for an elected leader in the legacy encoding.
            let earlier = (term, (member + 1) | 1 << 63);
            storage.journal.stage(|_| [Operation::Vote(earlier)]);
            let read = storage.read_vote().await.expect("readable").expect("a vote is stored");
            assert!(read.leader_id.term == term && !read.committed, "{read}");
            assert!(elected(term, member) > read, "{read}");
            storage.save_vote(&elected(term, member)).await.expect("the vote is saved");
        }
    }
}
