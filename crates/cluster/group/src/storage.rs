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
    LogIdOptionExt, LogState, OptionalSend, RaftLogReader,
    storage::{IOFlushed, RaftLogStorage},
    vote::leader_id_std::CommittedLeaderId,
};
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot, watch};
use transport::task;
use wire::codec;

use crate::{
    Entry, EntryPayload, LogId, LogWrite, Position, Raft, RaftProposal, StoredMembership, Types, Unsynced,
    history,
    mark::AckMark,
    raft_types::{NOBODY, Vote},
};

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
    Entries(LogWrite, EntryId),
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
    pub(crate) applied: Option<LogId>,
    pub(crate) membership: StoredMembership,
    pub(crate) position: Position,
    /// A snapshot whose installation is incomplete. It must be installed first, because the state may hold a part of it,
    /// and released versions have purged the log up to it.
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
    pub(crate) async fn compact(mut self, raft: &Raft) -> Option<()> {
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

    /// Drops all entries if they contradict the stored snapshot, as after a crash during its installation. openraft would refuse
    /// such a log. Each of its committed entries is in the snapshot.
    pub(crate) async fn drop_contradicted_entries(&mut self) -> io::Result<()> {
        let Some(applied) = self.stored_snapshot()?.applied else { return Ok(()) };
        let is_contradicted = self.journal.with_contents(|contents| {
            contents.entries(0..u64::MAX).any(|(id, _)| contradicts_snapshot(*id, from_log_id(&applied)))
        });
        if is_contradicted {
            self.truncate_after(None).await?;
            self.purge(applied).await?;
        }
        Ok(())
    }

    /// Returns the stored snapshot record.
    pub(crate) fn stored_snapshot(&self) -> io::Result<SnapshotRecord> {
        self.journal.with_contents(read_snapshot)
    }

    fn read(&self, first: u64, end: u64, limit_bytes: usize) -> io::Result<Vec<Entry>> {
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

pub(crate) fn to_log_id(id: EntryId) -> LogId {
    let (term, index) = id;
    LogId::new(CommittedLeaderId::new(term), index)
}

fn from_log_id(log_id: &LogId) -> EntryId {
    (log_id.leader_id.term, log_id.index)
}

/// Marks a vote that [`encode_vote`] has encoded.
const ORDERED: u64 = 1 << 63;

/// Encodes a vote so that a later vote compares greater. The order is by term, and within a term: no
/// candidate, a candidate, an elected leader.
pub(crate) fn encode_vote(vote: &Vote) -> StoredVote {
    let candidate = vote.leader_id.voted_for.checked_add(1).unwrap_or(0);
    (ORDERED | vote.leader_id.term << 1 | u64::from(vote.committed), candidate)
}

pub(crate) fn decode_vote(stored: StoredVote) -> Vote {
    let (encoded_term, candidate) = stored;
    if encoded_term & ORDERED == 0 {
        return history::decode_vote(encoded_term, candidate);
    }
    let vote = Vote::new((encoded_term & !ORDERED) >> 1, candidate.checked_sub(1).unwrap_or(NOBODY));
    Vote { committed: encoded_term & 1 == 1, ..vote }
}

/// Returns whether a log with this `entry` belongs to another history than a snapshot up to `applied`.
#[must_use]
pub fn contradicts_snapshot(entry: EntryId, applied: EntryId) -> bool {
    let (term, index) = entry;
    let (applied_term, applied_index) = applied;
    (index <= applied_index && term > applied_term) || (index >= applied_index && term < applied_term)
}

impl RaftLogReader<Types> for RaftLogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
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
        self.read(first, end, usize::MAX)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self
            .journal
            .with_contents(|contents| contents.vote)
            .map(|vote| self.unsynced.startup_vote(decode_vote(vote))))
    }

    async fn limited_get_log_entries(&mut self, first: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.read(first, end, APPEND_BYTES)
    }
}

impl RaftLogStorage<Types> for RaftLogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let [purged, last] = self
            .journal
            .with_contents(|contents| [contents.purged, contents.last()])
            .map(|id| id.map(to_log_id));
        Ok(LogState { last_purged_log_id: purged, last_log_id: last })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.journal.stage(|_| [JournalOp::Vote(encode_vote(vote))]);
        self.sync().await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        let Some(committed) = committed else { return Ok(()) };
        // The commit index only speeds up a restart and may be stale, so it is written with the next sync.
        self.journal.stage(|_| [JournalOp::Commit(from_log_id(&committed))]);
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.journal.with_contents(|contents| contents.committed).map(to_log_id))
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        let Some(last) = entries.last().map(|entry| from_log_id(&entry.log_id)) else {
            flushed.io_completed(Ok(()));
            return Ok(());
        };
        if self.journal.with_contents(JournalContents::payload_bytes) > HELD_BYTES_MAX {
            return Err(io::Error::other(
                "2 GiB of log entries are waiting to be applied; upgrade to the leader's version",
            ));
        }
        let append = |entry: &Entry| {
            let payload = match &entry.payload {
                EntryPayload::Normal(proposal) => Payload::Change(Arc::clone(&proposal.0)),
                control => Payload::Control(Arc::new(codec::encode(control).into())),
            };
            JournalOp::Append(from_log_id(&entry.log_id), payload)
        };
        self.journal.stage(|_| entries.iter().map(append));
        let vote = self.journal.with_contents(|contents| contents.vote).map(decode_vote);
        let start = |write| self.enqueue(SyncWaiter::Entries(write, last));
        self.unsynced.write(vote, entries, flushed, start).await
    }

    async fn truncate_after(&mut self, last_kept: Option<LogId>) -> io::Result<()> {
        // Wait for syncs in flight, which would otherwise rewrite the mark after it is cleared.
        self.sync().await?;
        let mark = Arc::clone(&self.mark);
        let cleared = task::spawn_blocking(move || mark.clear()).await;
        cleared.map_err(io::Error::other).flatten()?;
        self.journal.stage(|_| [JournalOp::Truncate(last_kept.next_index())]);
        Ok(())
    }

    async fn purge(&mut self, log_id: LogId) -> io::Result<()> {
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

    fn elected(term: u64, member: u64) -> Vote {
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
    async fn only_a_log_that_contradicts_the_snapshot_is_dropped() {
        for (terms, last) in [
            (&[1, 1][..], (1, 1)),
            (&[1, 1, 2], (2, 2)),
            (&[1, 2, 2, 3], (3, 3)),
            (&[1, 1, 1], (2, 2)),
            (&[1, 1, 1, 1], (2, 2)),
            (&[1, 3], (2, 2)),
            (&[1, 1, 3, 3], (2, 2)),
        ] {
            let dir = tempfile::tempdir().expect("a temporary directory");
            let mut storage = open(dir.path()).expect("a fresh directory");
            let blank = |(index, term): (u64, &u64)| Entry {
                log_id: to_log_id((*term, index)),
                payload: EntryPayload::Blank,
            };
            storage.append((0..).zip(terms).map(blank), IOFlushed::noop()).await.expect("a good disk");
            let record = SnapshotRecord { applied: Some(to_log_id((2, 2))), ..SnapshotRecord::default() };
            storage.store_snapshot(record).await.expect("a good disk");
            storage.drop_contradicted_entries().await.expect("a good disk");
            assert_eq!(storage.last(), Some(last), "{terms:?}");
            assert!(!storage.has_lost_entries(), "{terms:?}");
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
