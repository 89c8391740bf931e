//! Simulates a member's disk and state machine. A crash preserves all synced entries and a random prefix of
//! the unsynced ones.

use std::{
    collections::BTreeMap,
    fmt::Debug,
    io,
    ops::RangeBounds,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use futures_util::{Stream, TryStreamExt};
use group::Unsynced;
use openraft::{
    AsyncRuntime, EntryPayload, Instant as _, LogIdOptionExt, LogState, RaftLogReader, RaftSnapshotBuilder,
    storage::{EntryResponder, IOFlushed, RaftLogStorage, RaftStateMachine},
};

use super::{
    AppendNumber, Entry, LogId, Snapshot, SnapshotMeta, StoredMembership, Types, Vote,
    runtime::{SeededRuntime, VirtualInstant, random_in},
};

/// The maximum duration of a sync.
const SYNC_US_MAX: u64 = 10_000;

/// A snapshot of the state.
#[derive(Debug, Clone, Default)]
struct SimSnapshot {
    applied: Option<LogId>,
    membership: StoredMembership,
    state: Vec<u64>,
}

impl SimSnapshot {
    fn snapshot(&self) -> Snapshot {
        let last_log_id = self.applied;
        let last_membership = self.membership.clone();
        let meta = SnapshotMeta { last_log_id, last_membership };
        Snapshot { meta, snapshot: self.state.clone() }
    }
}

#[derive(Debug, Default)]
struct DiskImage {
    vote: Option<Vote>,
    log: BTreeMap<u64, Entry>,
    purged: Option<LogId>,
    committed: Option<LogId>,
    snapshot: Option<SimSnapshot>,
    /// The index of the first entry that a crash may lose.
    unsynced: u64,
    /// When the last queued sync completes.
    busy_until: Option<VirtualInstant>,
    /// Incremented at each crash, so that writes of earlier incarnations are ignored.
    incarnation: u64,
}

impl DiskImage {
    fn drop_contradicted_entries(&mut self) {
        let Some(applied) = self.snapshot.as_ref().and_then(|snapshot| snapshot.applied) else { return };
        let id = |log_id: LogId| (log_id.leader_id.term, log_id.index);
        if self.log.values().any(|entry| group::contradicts_snapshot(id(entry.log_id), id(applied))) {
            self.log.clear();
            self.purged = Some(applied);
            self.unsynced = applied.index + 1;
        }
    }
}

/// One incarnation's handle to the disk.
#[derive(Debug, Clone)]
pub(crate) struct SimRaftDisk {
    files: Arc<Mutex<DiskImage>>,
    incarnation: u64,
    unsynced: Unsynced,
}

impl SimRaftDisk {
    pub(crate) fn of(member: u64) -> Self {
        Self { files: Arc::default(), incarnation: 0, unsynced: Unsynced::of(member) }
    }

    pub(crate) fn unsynced(&self) -> Unsynced {
        self.unsynced.clone()
    }

    /// Delays all syncs by `time`.
    pub(crate) fn hang(&self, time: Duration) {
        if let Some(mut files) = self.files() {
            let begins =
                files.busy_until.map_or_else(VirtualInstant::now, |until| until.max(VirtualInstant::now()));
            files.busy_until = Some(begins + time);
        }
    }

    /// Drops a random suffix of the unsynced entries, and returns the handle for the next incarnation.
    pub(crate) fn crash(&self, member: u64) -> Self {
        let mut files = self.files.lock().unwrap_or_else(PoisonError::into_inner);
        files.incarnation += 1;
        let end = files.log.last_key_value().map_or(0, |(index, _)| index + 1);
        let first_lost = random_in(files.unsynced.min(end)..=end);
        files.log.split_off(&first_lost);
        files.unsynced = first_lost;
        // The commit index is written after the entries that it covers, so it is lost with them.
        files.committed = files.committed.filter(|committed| committed.index < first_lost);
        files.busy_until = None;
        files.drop_contradicted_entries();
        Self {
            files: Arc::clone(&self.files),
            incarnation: files.incarnation,
            unsynced: Unsynced::of(member),
        }
    }

    /// Stores a snapshot before it is installed. After a crash, the member starts from that snapshot.
    pub(crate) async fn record_pending_snapshot(&self, pending: &Snapshot) {
        self.sync().await;
        let Some(mut files) = self.files() else { return };
        let SnapshotMeta { last_log_id: applied, last_membership: membership, .. } = pending.meta.clone();
        if files.snapshot.as_ref().and_then(|stored| stored.applied) < applied {
            files.snapshot = Some(SimSnapshot { applied, membership, state: pending.snapshot.clone() });
        }
    }

    /// Returns `None` if this incarnation has crashed.
    fn files(&self) -> Option<MutexGuard<'_, DiskImage>> {
        let files = self.files.lock().unwrap_or_else(PoisonError::into_inner);
        (files.incarnation == self.incarnation).then_some(files)
    }

    /// Waits for a sync. Syncs run one at a time.
    async fn sync(&self) {
        let Some(until) = self.files().map(|mut files| {
            let begins =
                files.busy_until.map_or_else(VirtualInstant::now, |until| until.max(VirtualInstant::now()));
            let until = begins + Duration::from_micros(random_in(0..=SYNC_US_MAX));
            files.busy_until = Some(until);
            until
        }) else {
            return;
        };
        SeededRuntime::sleep_until(until).await;
    }
}

impl RaftLogReader<Types> for SimRaftDisk {
    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.files().and_then(|files| files.vote).map(|vote| self.unsynced.startup_vote(vote)))
    }

    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
        let files = self.files.lock().unwrap_or_else(PoisonError::into_inner);
        Ok(files.log.range(range).map(|(_, entry)| entry.clone()).collect())
    }
}

impl RaftLogStorage<Types> for SimRaftDisk {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let files = self.files.lock().unwrap_or_else(PoisonError::into_inner);
        let last = files.log.last_key_value().map(|(_, entry)| entry.log_id);
        Ok(LogState { last_purged_log_id: files.purged, last_log_id: last.or(files.purged) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.sync().await;
        if let Some(mut files) = self.files() {
            files.vote = Some(*vote);
        }
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        if let Some(mut files) = self.files() {
            files.committed = committed;
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.files().and_then(|files| files.committed))
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + Send,
        I::IntoIter: Send,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        let end = entries.last().map_or(0, |entry| entry.log_id.index + 1);
        let vote = self.files().and_then(|files| files.vote);
        if let Some(mut files) = self.files() {
            files.log.extend(entries.iter().map(|entry| (entry.log_id.index, entry.clone())));
        }
        let disk = self.clone();
        let start = |write: group::LogWrite| {
            SeededRuntime::spawn(async move {
                disk.sync().await;
                let synced = disk.files().map(|mut files| files.unsynced = files.unsynced.max(end));
                write.complete(synced.ok_or_else(|| io::Error::other("it has crashed")));
            });
            std::future::ready(Ok(()))
        };
        self.unsynced.write(vote, entries, flushed, start).await
    }

    async fn truncate_after(&mut self, last_kept: Option<LogId>) -> io::Result<()> {
        if let Some(mut files) = self.files() {
            files.log.split_off(&last_kept.next_index());
            files.unsynced = files.unsynced.min(last_kept.next_index());
        }
        Ok(())
    }

    async fn purge(&mut self, log_id: LogId) -> io::Result<()> {
        if let Some(mut files) = self.files() {
            files.log = files.log.split_off(&(log_id.index + 1));
            files.purged = Some(log_id);
            files.unsynced = files.unsynced.max(log_id.index + 1);
        }
        Ok(())
    }
}

/// A member's state machine, which holds a list of numbers in memory. A crash resets it to the last stored
/// snapshot.
#[derive(Debug, Clone)]
pub(crate) struct NumberList {
    disk: SimRaftDisk,
    now: Arc<Mutex<SimSnapshot>>,
}

impl NumberList {
    pub(crate) fn new(disk: &SimRaftDisk) -> Self {
        let stored = disk.files().and_then(|files| files.snapshot.clone()).unwrap_or_default();
        Self { disk: disk.clone(), now: Arc::new(Mutex::new(stored)) }
    }

    fn now(&self) -> MutexGuard<'_, SimSnapshot> {
        self.now.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn numbers(&self) -> Vec<u64> {
        self.now().state.clone()
    }

    /// Stores a snapshot, unless the stored one is newer.
    fn store_snapshot(&self, snapshot: SimSnapshot) {
        if let Some(mut files) = self.disk.files()
            && files.snapshot.as_ref().is_none_or(|stored| stored.applied <= snapshot.applied)
        {
            files.snapshot = Some(snapshot);
        }
    }
}

impl RaftStateMachine<Types> for NumberList {
    type SnapshotData = Vec<u64>;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let now = self.now();
        Ok((now.applied, now.membership.clone()))
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        let entries: Vec<EntryResponder<Types>> = entries.try_collect().await?;
        if let Some((last, _)) = entries.last() {
            self.disk.unsynced.until_synced(last.log_id.index).await?;
        }
        let mut now = self.now();
        for (Entry { log_id, payload }, responder) in entries {
            let was_applied = match payload {
                EntryPayload::Normal(AppendNumber { base, number }) if base == now.state.len() => {
                    now.state.push(number);
                    true
                }
                EntryPayload::Membership(membership) => {
                    now.membership = StoredMembership::new(Some(log_id), membership);
                    false
                }
                // A blank entry, or a proposal with a different base.
                EntryPayload::Normal(_) | EntryPayload::Blank => false,
            };
            now.applied = Some(log_id);
            if let Some(responder) = responder {
                responder.send(was_applied);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        let now = self.now().clone();
        Self { disk: self.disk.clone(), now: Arc::new(Mutex::new(now)) }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, state: Vec<u64>) -> io::Result<()> {
        let stored =
            SimSnapshot { applied: meta.last_log_id, membership: meta.last_membership.clone(), state };
        self.disk.sync().await;
        self.store_snapshot(stored.clone());
        *self.now() = stored;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(self.disk.files().and_then(|files| files.snapshot.as_ref().map(SimSnapshot::snapshot)))
    }
}

impl RaftSnapshotBuilder<Types> for NumberList {
    type SnapshotData = Vec<u64>;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let stored = self.now().clone();
        self.disk.sync().await;
        self.store_snapshot(stored.clone());
        Ok(stored.snapshot())
    }
}
