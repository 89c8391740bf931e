//! Simulates a member's disk and state machine. A crash preserves all synced entries and a random prefix of
//! the unsynced ones.

use std::{
    collections::BTreeMap,
    fmt::Debug,
    ops::RangeBounds,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use group::Unsynced;
use openraft::{
    AnyError, AsyncRuntime, Entry, EntryPayload, Instant as _, LogId, LogState, RaftLogReader,
    RaftSnapshotBuilder, Snapshot, SnapshotMeta, StorageError, StorageIOError, StoredMembership, Vote,
    storage::{LogFlushed, RaftLogStorage, RaftStateMachine},
};

use super::{
    Change, Types,
    runtime::{Moment, Seeded, among},
};

/// The maximum duration of a sync.
const SYNC_US_MAX: u64 = 10_000;

/// A snapshot of the state.
#[derive(Debug, Clone, Default)]
struct Kept {
    applied: Option<LogId<u64>>,
    membership: StoredMembership<u64, openraft::EmptyNode>,
    state: Vec<u64>,
}

impl Kept {
    fn snapshot(&self) -> Snapshot<Types> {
        let snapshot_id = self.applied.map_or_else(String::new, |applied| applied.to_string());
        let (last_log_id, last_membership) = (self.applied, self.membership.clone());
        let meta = SnapshotMeta { last_log_id, last_membership, snapshot_id };
        Snapshot { meta, snapshot: Box::new(self.state.clone()) }
    }
}

#[derive(Debug, Default)]
struct Files {
    vote: Option<Vote<u64>>,
    log: BTreeMap<u64, Entry<Types>>,
    purged: Option<LogId<u64>>,
    committed: Option<LogId<u64>>,
    kept: Option<Kept>,
    /// The index of the first entry that a crash may lose.
    unsynced: u64,
    /// When the last queued sync completes.
    busy_until: Option<Moment>,
    /// Incremented at each crash, so that writes of earlier incarnations are ignored.
    life: u64,
}

/// One incarnation's handle to the disk.
#[derive(Debug, Clone)]
pub(crate) struct Disk {
    files: Arc<Mutex<Files>>,
    life: u64,
    unsynced: Unsynced,
}

impl Disk {
    pub(crate) fn of(member: u64) -> Self {
        Self { files: Arc::default(), life: 0, unsynced: Unsynced::of(member) }
    }

    pub(crate) fn unsynced(&self) -> Unsynced {
        self.unsynced.clone()
    }

    /// Delays all syncs by `time`.
    pub(crate) fn hang(&self, time: Duration) {
        if let Some(mut files) = self.files() {
            let begins = files.busy_until.map_or_else(Moment::now, |until| until.max(Moment::now()));
            files.busy_until = Some(begins + time);
        }
    }

    /// Drops a random suffix of the unsynced entries, and returns the handle for the next incarnation.
    pub(crate) fn crash(&self, member: u64) -> Self {
        let mut files = self.files.lock().unwrap_or_else(PoisonError::into_inner);
        files.life += 1;
        let end = files.log.last_key_value().map_or(0, |(index, _)| index + 1);
        let left = among(files.unsynced.min(end)..=end);
        files.log.split_off(&left);
        files.unsynced = left;
        // The commit index is written after the entries that it covers, so it is lost with them.
        files.committed = files.committed.filter(|committed| committed.index < left);
        files.busy_until = None;
        Self { files: Arc::clone(&self.files), life: files.life, unsynced: Unsynced::of(member) }
    }

    /// Stores a snapshot before it is installed. Raft purges the log first, and a crash may come between the
    /// two steps.
    pub(crate) async fn note_due(&self, due: &Snapshot<Types>) {
        self.sync().await;
        let Some(mut files) = self.files() else { return };
        let SnapshotMeta { last_log_id: applied, last_membership: membership, .. } = due.meta.clone();
        if files.kept.as_ref().and_then(|kept| kept.applied) < applied {
            files.kept = Some(Kept { applied, membership, state: (*due.snapshot).clone() });
        }
    }

    /// Returns `None` if this incarnation has crashed.
    fn files(&self) -> Option<MutexGuard<'_, Files>> {
        let files = self.files.lock().unwrap_or_else(PoisonError::into_inner);
        (files.life == self.life).then_some(files)
    }

    /// Waits for a sync. Syncs run one at a time.
    async fn sync(&self) {
        let Some(until) = self.files().map(|mut files| {
            let begins = files.busy_until.map_or_else(Moment::now, |until| until.max(Moment::now()));
            let until = begins + Duration::from_micros(among(0..=SYNC_US_MAX));
            files.busy_until = Some(until);
            until
        }) else {
            return;
        };
        Seeded::sleep_until(until).await;
    }
}

impl RaftLogReader<Types> for Disk {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry<Types>>, StorageError<u64>> {
        let files = self.files.lock().unwrap_or_else(PoisonError::into_inner);
        Ok(files.log.range(range).map(|(_, entry)| entry.clone()).collect())
    }
}

impl RaftLogStorage<Types> for Disk {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, StorageError<u64>> {
        let files = self.files.lock().unwrap_or_else(PoisonError::into_inner);
        let last = files.log.last_key_value().map(|(_, entry)| entry.log_id);
        Ok(LogState { last_purged_log_id: files.purged, last_log_id: last.or(files.purged) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Result<(), StorageError<u64>> {
        self.sync().await;
        if let Some(mut files) = self.files() {
            files.vote = Some(*vote);
        }
        Ok(())
    }

    async fn read_vote(&mut self) -> Result<Option<Vote<u64>>, StorageError<u64>> {
        Ok(self.files().and_then(|files| files.vote).map(|vote| self.unsynced.begin_with(vote)))
    }

    async fn save_committed(&mut self, committed: Option<LogId<u64>>) -> Result<(), StorageError<u64>> {
        if let Some(mut files) = self.files() {
            files.committed = committed;
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId<u64>>, StorageError<u64>> {
        Ok(self.files().and_then(|files| files.committed))
    }

    async fn append<I>(&mut self, entries: I, flushed: LogFlushed<Types>) -> Result<(), StorageError<u64>>
    where
        I: IntoIterator<Item = Entry<Types>> + Send,
        I::IntoIter: Send,
    {
        let entries: Vec<Entry<Types>> = entries.into_iter().collect();
        let end = entries.last().map_or(0, |entry| entry.log_id.index + 1);
        let vote = self.files().and_then(|files| files.vote);
        if let Some(mut files) = self.files() {
            files.log.extend(entries.iter().map(|entry| (entry.log_id.index, entry.clone())));
        }
        let syncing = self.unsynced.begin(vote.as_ref(), &entries, flushed);
        let disk = self.clone();
        Seeded::spawn(async move {
            disk.sync().await;
            let synced = disk.files().map(|mut files| files.unsynced = files.unsynced.max(end));
            syncing.end(synced.ok_or_else(|| std::io::Error::other("it has crashed")));
        });
        Ok(())
    }

    async fn truncate(&mut self, log_id: LogId<u64>) -> Result<(), StorageError<u64>> {
        if let Some(mut files) = self.files() {
            files.log.split_off(&log_id.index);
            files.unsynced = files.unsynced.min(log_id.index);
        }
        Ok(())
    }

    async fn purge(&mut self, log_id: LogId<u64>) -> Result<(), StorageError<u64>> {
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
pub(crate) struct State {
    disk: Disk,
    now: Arc<Mutex<Kept>>,
}

impl State {
    pub(crate) fn new(disk: &Disk) -> Self {
        let kept = disk.files().and_then(|files| files.kept.clone()).unwrap_or_default();
        Self { disk: disk.clone(), now: Arc::new(Mutex::new(kept)) }
    }

    fn now(&self) -> MutexGuard<'_, Kept> {
        self.now.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn numbers(&self) -> Vec<u64> {
        self.now().state.clone()
    }

    /// Stores a snapshot, unless the stored one is newer.
    fn keep(&self, seen: Kept) {
        if let Some(mut files) = self.disk.files()
            && files.kept.as_ref().is_none_or(|kept| kept.applied <= seen.applied)
        {
            files.kept = Some(seen);
        }
    }
}

impl RaftStateMachine<Types> for State {
    type SnapshotBuilder = Self;

    async fn applied_state(
        &mut self,
    ) -> Result<(Option<LogId<u64>>, StoredMembership<u64, openraft::EmptyNode>), StorageError<u64>> {
        let now = self.now();
        Ok((now.applied, now.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<bool>, StorageError<u64>>
    where
        I: IntoIterator<Item = Entry<Types>> + Send,
        I::IntoIter: Send,
    {
        let entries: Vec<Entry<Types>> = entries.into_iter().collect();
        if let Some(last) = entries.last() {
            let synced = self.disk.unsynced.until_synced(last.log_id.index).await;
            synced.map_err(|error| StorageIOError::write_logs(AnyError::new(&error)))?;
        }
        let mut now = self.now();
        let mut taken = Vec::new();
        for Entry { log_id, payload } in entries {
            taken.push(match payload {
                EntryPayload::Normal(Change { base, number }) if base == now.state.len() => {
                    now.state.push(number);
                    true
                }
                EntryPayload::Membership(membership) => {
                    now.membership = StoredMembership::new(Some(log_id), membership);
                    false
                }
                // A blank entry, or a proposal with a different base.
                EntryPayload::Normal(_) | EntryPayload::Blank => false,
            });
            now.applied = Some(log_id);
        }
        Ok(taken)
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        let now = self.now().clone();
        Self { disk: self.disk.clone(), now: Arc::new(Mutex::new(now)) }
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Vec<u64>>, StorageError<u64>> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta<u64, openraft::EmptyNode>,
        state: Box<Vec<u64>>,
    ) -> Result<(), StorageError<u64>> {
        let kept =
            Kept { applied: meta.last_log_id, membership: meta.last_membership.clone(), state: *state };
        self.disk.sync().await;
        self.keep(kept.clone());
        *self.now() = kept;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<Types>>, StorageError<u64>> {
        Ok(self.disk.files().and_then(|files| files.kept.as_ref().map(Kept::snapshot)))
    }
}

impl RaftSnapshotBuilder<Types> for State {
    async fn build_snapshot(&mut self) -> Result<Snapshot<Types>, StorageError<u64>> {
        let kept = self.now().clone();
        self.disk.sync().await;
        self.keep(kept.clone());
        Ok(kept.snapshot())
    }
}
