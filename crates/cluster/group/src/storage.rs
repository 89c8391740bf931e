//! Stores Raft's votes and log entries in the coordinator's [`Journal`]. A vote is durable before it is sent,
//! and an entry is durable before it is acknowledged.

use std::{
    fmt::Debug,
    io,
    ops::{Bound, RangeBounds},
    path::Path,
    sync::Arc,
};

use journal::{EntryId, Journal, JournalContents, JournalOp, Payload, StoredVote};
use openraft::{
    AnyError, CommittedLeaderId, Entry, EntryPayload, LogId, LogState, OptionalSend, Raft, RaftLogReader,
    StorageError, StorageIOError, StoredMembership, Vote,
    storage::{LogFlushed, RaftLogStorage},
};
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot, watch};
use transport::task;
use wire::codec;

use crate::{LogWrite, MemberAddress, Position, RaftProposal, Types, Unsynced, history, mark::AckMark};

/// The name of the [`AckMark`] in the member's directory.
const MARK_FILE: &str = "log.mark";
/// The total size of the applied entries that stay in memory for lagging members. A member that lags further
/// copies the ledger.
const RETAINED_BYTES: usize = 32 * 1024 * 1024;
/// A member stops if its entries in memory exceed this size, which happens only while it cannot apply them.
const HELD_BYTES_MAX: usize = 2 * 1024 * 1024 * 1024;
/// The maximum number of requests that share one sync.
const SYNC_QUEUE_MAX: usize = 1024;
/// The approximate size limit of one append. Its entries must arrive and be synced before the next heartbeat.
const APPEND_BYTES: usize = 64 * 1024;

/// A request that waits for the next sync.
enum SyncWaiter {
    /// Appended entries, with the id of the last one.
    Entries(LogWrite<Types>, EntryId),
    Other(oneshot::Sender<io::Result<()>>),
}

fn sync_for_waiters(
    journal: &Journal,
    mark: &AckMark,
    mut queue: mpsc::Receiver<SyncWaiter>,
    full: &watch::Sender<()>,
) {
    let mut waiters = Vec::new();
    while queue.blocking_recv_many(&mut waiters, SYNC_QUEUE_MAX) > 0 {
        let synced = journal.sync();
        for waiter in waiters.drain(..) {
            let synced =
                synced.as_ref().copied().map_err(|error| io::Error::new(error.kind(), error.to_string()));
            match waiter {
                SyncWaiter::Entries(syncing, last) => {
                    syncing.complete(synced.and_then(|()| mark.write(last)));
                }
                SyncWaiter::Other(reply) => reply.send(synced).unwrap_or_default(),
            }
        }
        if journal.wants_checkpoint() {
            full.send_replace(());
        }
    }
}

/// The stored Raft snapshot: the last applied entry, the membership and the state's position.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotRecord {
    pub(crate) applied: Option<LogId<u64>>,
    pub(crate) membership: StoredMembership<u64, MemberAddress>,
    pub(crate) position: Position,
    /// A snapshot whose installation is incomplete. It must be installed first, because the log up to it is
    /// purged.
    #[serde(rename = "due")]
    pub(crate) pending: Option<Box<SnapshotRecord>>,
}

/// The Raft log of one member.
#[derive(Clone)]
pub(crate) struct RaftLogStore {
    journal: Journal,
    waiters: mpsc::Sender<SyncWaiter>,
    /// Signals that the journal needs a checkpoint.
    checkpoint_due: watch::Receiver<()>,
    mark: Arc<AckMark>,
    unsynced: Unsynced,
}

impl RaftLogStore {
    /// Claims the journal for `member`, whose other files are in `dir`.
    pub(crate) fn open(journal: Journal, member: u64, dir: &Path, unsynced: Unsynced) -> io::Result<Self> {
        let mark = Arc::new(AckMark::open(&dir.join(MARK_FILE))?);
        if journal.with_contents(|contents| contents.member) != Some(member) {
            let inherited = history::read_log(dir)?;
            journal.stage(|_| [JournalOp::Reset { member: Some(member) }].into_iter().chain(inherited));
            let applied = journal.with_contents(read_snapshot)?.applied;
            journal.stage(|_| applied.map(|applied| JournalOp::Purge(from_log_id(&applied))));
            journal.sync()?;
        }
        history::remove_log(dir)?;
        let (waiters, queue) = mpsc::channel(SYNC_QUEUE_MAX);
        let (is_full, checkpoint_due) = watch::channel(());
        let storage =
            Self { journal: journal.clone(), waiters, checkpoint_due, mark: Arc::clone(&mark), unsynced };
        std::thread::Builder::new()
            .name("journal".to_owned())
            .spawn(move || sync_for_waiters(&journal, &mark, queue, &is_full))?;
        Ok(storage)
    }

    /// Returns the term and index of the last entry.
    pub(crate) fn last(&self) -> Option<EntryId> {
        self.journal.with_contents(JournalContents::last)
    }

    /// Returns whether the log ends before an entry that this member has acknowledged.
    pub(crate) fn has_lost_entries(&self) -> bool {
        self.mark.read() > self.last()
    }

    /// Bounds the size of the journal's file and memory, because openraft only counts entries. Runs until
    /// Raft stops.
    pub(crate) async fn compact(mut self, raft: &Raft<Types>) -> Option<()> {
        loop {
            self.checkpoint_due.changed().await.ok()?;
            if !self.journal.wants_checkpoint() {
                continue;
            }
            raft.trigger().snapshot().await.ok()?;
            let surplus = self.journal.with_contents(|contents| {
                let mut left_bytes = contents.payload_bytes();
                let surplus = contents.entries(0..u64::MAX).take_while(|(_, payload)| {
                    left_bytes -= payload.bytes().len();
                    left_bytes > RETAINED_BYTES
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

    async fn enqueue(&self, waiter: SyncWaiter) -> io::Result<()> {
        self.waiters.send(waiter).await.map_err(|_| io::Error::other("the journal's thread has ended"))
    }

    /// Waits until everything that was staged is durable.
    pub(crate) async fn sync(&self) -> io::Result<()> {
        let (reply, synced) = oneshot::channel();
        self.enqueue(SyncWaiter::Other(reply)).await?;
        synced.await.map_err(io::Error::other)?
    }

    /// Durably stores a snapshot record, unless the stored one is newer. A pending snapshot beyond the
    /// resulting record stays pending, even if it was recorded concurrently.
    pub(crate) async fn store_snapshot(&self, record: SnapshotRecord) -> io::Result<()> {
        self.journal.stage(|contents| {
            // Decoding cannot fail here, because it succeeded at startup.
            let before = read_snapshot(contents).unwrap_or_default();
            let (mut stored, mut other) =
                if before.applied > record.applied { (before, record) } else { (record, before) };
            let candidates = [other.pending.take(), stored.pending.take()].into_iter().flatten();
            stored.pending = candidates
                .filter(|pending| pending.applied > stored.applied)
                .max_by_key(|pending| pending.applied);
            let checkpoint = stored.applied.map(|applied| JournalOp::Checkpoint(from_log_id(&applied)));
            checkpoint.into_iter().chain([JournalOp::Snapshot(codec::encode(&stored).into())])
        });
        self.sync().await
    }

    /// Returns the stored snapshot record.
    pub(crate) fn stored_snapshot(&self) -> io::Result<SnapshotRecord> {
        self.journal.with_contents(read_snapshot)
    }

    fn read(&self, first: u64, end: u64, limit_bytes: usize) -> io::Result<Vec<Entry<Types>>> {
        self.journal.with_contents(|contents| {
            let mut entries = Vec::new();
            let mut length_bytes = 0;
            for (id, payload) in contents.entries(first..end) {
                length_bytes += payload.bytes().len();
                if length_bytes > limit_bytes && !entries.is_empty() {
                    break;
                }
                let payload = match payload {
                    Payload::Change(bytes) => EntryPayload::Normal(RaftProposal(Arc::clone(bytes))),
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

pub(crate) fn read_snapshot(contents: &JournalContents) -> io::Result<SnapshotRecord> {
    match &contents.snapshot {
        Some(bytes) => codec::decode("position", bytes, bytes.len()).map_err(io::Error::other),
        None => Ok(SnapshotRecord::default()),
    }
}

pub(crate) fn to_log_id(id: EntryId) -> LogId<u64> {
    let (term, index) = id;
    LogId::new(CommittedLeaderId::new(term, 0), index)
}

fn from_log_id(log_id: &LogId<u64>) -> EntryId {
    (log_id.leader_id.term, log_id.index)
}

/// Marks a vote that [`encode_vote`] has encoded.
const ORDERED: u64 = 1 << 63;

/// Encodes a vote so that a later vote compares greater. The order is by term, and within a term: no
/// candidate, a candidate, an elected leader.
pub(crate) fn encode_vote(vote: &Vote<u64>) -> StoredVote {
    let candidate = vote.leader_id.voted_for.map_or(0, |member| member + 1);
    (ORDERED | vote.leader_id.term << 1 | u64::from(vote.committed), candidate)
}

pub(crate) fn decode_vote(stored: StoredVote) -> Vote<u64> {
    let (encoded_term, candidate) = stored;
    if encoded_term & ORDERED == 0 {
        return history::decode_vote(encoded_term, candidate);
    }
    let mut vote = Vote::new((encoded_term & !ORDERED) >> 1, 0);
    vote.leader_id.voted_for = candidate.checked_sub(1);
    vote.committed = encoded_term & 1 == 1;
    vote
}

#[expect(clippy::needless_pass_by_value, reason = "`map_err` passes the error by value")]
pub(crate) fn log_write_error(error: io::Error) -> StorageError<u64> {
    StorageIOError::write_logs(AnyError::error(&error)).into()
}

#[expect(clippy::needless_pass_by_value, reason = "`map_err` passes the error by value")]
fn log_read_error(error: io::Error) -> StorageError<u64> {
    StorageIOError::read_logs(AnyError::error(&error)).into()
}

impl RaftLogReader<Types> for RaftLogStore {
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
        self.read(first, end, usize::MAX).map_err(log_read_error)
    }

    async fn limited_get_log_entries(
        &mut self,
        first: u64,
        end: u64,
    ) -> Result<Vec<Entry<Types>>, StorageError<u64>> {
        self.read(first, end, APPEND_BYTES).map_err(log_read_error)
    }
}

impl RaftLogStorage<Types> for RaftLogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, StorageError<u64>> {
        let [purged, last] = self
            .journal
            .with_contents(|contents| [contents.purged, contents.last()])
            .map(|id| id.map(to_log_id));
        Ok(LogState { last_purged_log_id: purged, last_log_id: last })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Result<(), StorageError<u64>> {
        self.journal.stage(|_| [JournalOp::Vote(encode_vote(vote))]);
        self.sync().await.map_err(log_write_error)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote<u64>>, StorageError<u64>> {
        Ok(self
            .journal
            .with_contents(|contents| contents.vote)
            .map(|vote| self.unsynced.startup_vote(decode_vote(vote))))
    }

    async fn save_committed(&mut self, committed: Option<LogId<u64>>) -> Result<(), StorageError<u64>> {
        let Some(committed) = committed else { return Ok(()) };
        // The commit index only speeds up a restart and may be stale, so it is written with the next sync.
        self.journal.stage(|_| [JournalOp::Commit(from_log_id(&committed))]);
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId<u64>>, StorageError<u64>> {
        Ok(self.journal.with_contents(|contents| contents.committed).map(to_log_id))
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
        if self.journal.with_contents(JournalContents::payload_bytes) > HELD_BYTES_MAX {
            return Err(log_write_error(io::Error::other(
                "2 GiB of log entries are waiting to be applied; upgrade to the leader's version",
            )));
        }
        let append = |entry: &Entry<Types>| {
            let payload = match &entry.payload {
                EntryPayload::Normal(proposal) => Payload::Change(Arc::clone(&proposal.0)),
                control => Payload::Control(Arc::new(codec::encode(control).into())),
            };
            JournalOp::Append(from_log_id(&entry.log_id), payload)
        };
        self.journal.stage(|_| entries.iter().map(append));
        let vote = self.journal.with_contents(|contents| contents.vote).map(decode_vote);
        let syncing = self.unsynced.begin(vote.as_ref(), &entries, flushed);
        self.enqueue(SyncWaiter::Entries(syncing, last)).await.map_err(log_write_error)
    }

    async fn truncate(&mut self, log_id: LogId<u64>) -> Result<(), StorageError<u64>> {
        // Wait for syncs in flight, which would otherwise rewrite the mark after it is cleared.
        self.sync().await.map_err(log_write_error)?;
        let mark = Arc::clone(&self.mark);
        let cleared = task::spawn_blocking(move || mark.clear()).await;
        cleared.map_err(io::Error::other).flatten().map_err(log_write_error)?;
        self.journal.stage(|_| [JournalOp::Truncate(log_id.index)]);
        Ok(())
    }

    async fn purge(&mut self, log_id: LogId<u64>) -> Result<(), StorageError<u64>> {
        self.journal.stage(|_| [JournalOp::Purge(from_log_id(&log_id))]);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NUMBERS: [u64; 6] = [0, 1, (1 << 63) - 1, 1 << 63, (1 << 63) + 1, u64::MAX - 1];

    fn open(dir: &Path) -> io::Result<RaftLogStore> {
        let file = journal::DirectFile::open(&dir.join("journal"))?;
        let recovered = journal::Recovered::read(&file)?;
        RaftLogStore::open(Journal::resume(Box::new(file), recovered)?, 7, dir, Unsynced::of(7))
    }

    fn elected(term: u64, member: u64) -> Vote<u64> {
        Vote { committed: true, ..Vote::new(term, member) }
    }

    #[tokio::test]
    async fn an_older_snapshot_does_not_replace_a_newer_one() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let storage = open(dir.path()).expect("a fresh directory");
        let at = |index| SnapshotRecord { applied: Some(to_log_id((1, index))), ..SnapshotRecord::default() };
        for (record, stored) in [(80, 80), (84, 84), (81, 84), (85, 85)] {
            storage.store_snapshot(at(record)).await.expect("a good disk");
            assert_eq!(storage.stored_snapshot().expect("readable"), at(stored));
        }
    }

    #[tokio::test]
    async fn the_loser_of_an_election_follows_the_winner_for_any_member_numbers() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let mut storage = open(dir.path()).expect("a fresh directory");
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
        let mut reopened = open(dir.path()).expect("the log reopens");
        let last = elected(term, u64::MAX - 1);
        assert_eq!(reopened.read_vote().await.expect("readable"), Some(last));
    }

    #[tokio::test]
    async fn a_legacy_vote_is_not_recast_and_yields_to_an_elected_leader() {
        for (term, member) in (1..).zip(NUMBERS) {
            let dir = tempfile::tempdir().expect("a temporary directory");
            let mut storage = open(dir.path()).expect("a fresh directory");
            // A vote for an elected leader in the legacy encoding.
            let earlier = (term, (member + 1) | 1 << 63);
            storage.journal.stage(|_| [JournalOp::Vote(earlier)]);
            let read = storage.read_vote().await.expect("readable").expect("a vote is stored");
            assert!(read.leader_id.term == term && !read.committed, "{read}");
            assert!(elected(term, member) > read, "{read}");
            storage.save_vote(&elected(term, member)).await.expect("the vote is saved");
        }
    }
}
