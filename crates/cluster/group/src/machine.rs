//! Implements openraft's state machine: applies committed proposals to the replicated state in order, and
//! builds and installs snapshots.
//!
//! The state skips proposals that it has already applied. Its position therefore needs to be durable only
//! occasionally, to let the log be purged. After a restart, some proposals are replayed.

use std::{fmt::Display, io};

use bytes::Bytes;
use openraft::{
    AnyError, Entry, EntryPayload, LogId, OptionalSend, RaftSnapshotBuilder, Snapshot, SnapshotMeta,
    StorageError, StorageIOError, StoredMembership, storage::RaftStateMachine,
};

use crate::{
    MemberAddress, Position, ReplicatedState, StateApplyError, StateFailure, Types, WasApplied,
    storage::{RaftLogStore, SnapshotRecord, log_write_error},
    upgrade_wait::UpgradeWait,
};

pub(crate) struct RaftMachine {
    state: Box<dyn ReplicatedState>,
    storage: RaftLogStore,
    applied: Option<LogId<u64>>,
    membership: StoredMembership<u64, MemberAddress>,
    upgrade_wait: UpgradeWait,
}

/// Durably records that a snapshot is being installed, before Raft purges the log up to it. After a crash,
/// the installation resumes.
pub(crate) async fn record_pending_snapshot(
    storage: &RaftLogStore,
    meta: &SnapshotMeta<u64, MemberAddress>,
    position: &Position,
) -> io::Result<()> {
    let applied = meta.last_log_id;
    let membership = meta.last_membership.clone();
    let pending = SnapshotRecord { applied, membership, position: position.clone(), pending: None };
    let record = storage.stored_snapshot()?;
    if record.applied >= pending.applied {
        return Ok(());
    }
    storage.store_snapshot(SnapshotRecord { pending: Some(Box::new(pending)), ..record }).await
}

fn addresses(membership: &StoredMembership<u64, MemberAddress>) -> Vec<String> {
    membership.nodes().map(|(_, address)| address.0.clone()).collect()
}

impl RaftMachine {
    /// Restores the last snapshot record. First completes an interrupted snapshot installation, without a
    /// time limit.
    pub(crate) async fn new(
        mut state: Box<dyn ReplicatedState>,
        storage: RaftLogStore,
        upgrade_wait: UpgradeWait,
    ) -> Result<Self, StateFailure> {
        let mut record = storage.stored_snapshot()?;
        if let Some(pending) = record.pending.take() {
            state.install_snapshot(pending.position.0.clone(), addresses(&pending.membership)).await?;
            record = *pending;
            storage.store_snapshot(record.clone()).await?;
        }
        let SnapshotRecord { applied, membership, .. } = record;
        Ok(Self { state, storage, applied, membership, upgrade_wait })
    }

    /// Applies and drains the buffered proposals, and appends the results to `results`.
    async fn apply_buffered(
        &mut self,
        proposals: &mut Vec<Bytes>,
        results: &mut Vec<WasApplied>,
    ) -> Result<(), StorageError<u64>> {
        if !proposals.is_empty() {
            let applied = match self.state.apply(std::mem::take(proposals)).await {
                Ok(applied) => applied,
                Err(StateApplyError::Newer(reason)) => {
                    return Err(state_error(self.upgrade_wait.pause(reason).await));
                }
                Err(StateApplyError::Failed(reason)) => return Err(state_error(reason)),
            };
            results.extend(applied.into_iter().map(WasApplied));
        }
        Ok(())
    }
}

fn state_error(reason: impl Display) -> StorageError<u64> {
    StorageIOError::write_state_machine(AnyError::error(reason)).into()
}

#[expect(clippy::needless_pass_by_value, reason = "`map_err` passes the error by value")]
fn snapshot_error(error: io::Error) -> StorageError<u64> {
    StorageIOError::write_snapshot(None, AnyError::error(&error)).into()
}

pub(crate) fn snapshot(record: SnapshotRecord) -> Snapshot<Types> {
    let SnapshotRecord { applied, membership, position, .. } = record;
    let snapshot_id = applied.map_or_else(String::new, |applied| applied.to_string());
    let meta = SnapshotMeta { last_log_id: applied, last_membership: membership, snapshot_id };
    Snapshot { meta, snapshot: Box::new(position) }
}

impl RaftStateMachine<Types> for RaftMachine {
    type SnapshotBuilder = SnapshotWriter;

    async fn applied_state(
        &mut self,
    ) -> Result<(Option<LogId<u64>>, StoredMembership<u64, MemberAddress>), StorageError<u64>> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<WasApplied>, StorageError<u64>>
    where
        I: IntoIterator<Item = Entry<Types>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry<Types>> = entries.into_iter().collect();
        if let Some(last) = entries.last() {
            self.storage.until_synced(last.log_id.index).await.map_err(log_write_error)?;
        }
        let mut proposals = Vec::new();
        let mut results = Vec::new();
        for Entry { log_id, payload } in entries {
            match payload {
                EntryPayload::Normal(proposal) => proposals.push(Bytes::from_owner(proposal)),
                EntryPayload::Blank => {
                    self.apply_buffered(&mut proposals, &mut results).await?;
                    results.push(WasApplied::default());
                }
                EntryPayload::Membership(membership) => {
                    self.apply_buffered(&mut proposals, &mut results).await?;
                    self.membership = StoredMembership::new(Some(log_id), membership);
                    results.push(WasApplied::default());
                }
            }
            self.applied = Some(log_id);
        }
        self.apply_buffered(&mut proposals, &mut results).await?;
        Ok(results)
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotWriter {
        let position = self.state.position().await.map(Position);
        let applied = self.applied;
        let membership = self.membership.clone();
        let record = position.map(|position| SnapshotRecord { applied, membership, position, pending: None });
        SnapshotWriter { storage: self.storage.clone(), record }
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Position>, StorageError<u64>> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta<u64, MemberAddress>,
        position: Box<Position>,
    ) -> Result<(), StorageError<u64>> {
        let members = addresses(&meta.last_membership);
        // Raft's shutdown does not end this task, which holds the state and may wait for ever.
        tokio::select! {
            installed = self.state.install_snapshot(position.0.clone(), members) => installed.map_err(state_error)?,
            reason = self.upgrade_wait.stopped() => return Err(state_error(reason)),
        }
        self.applied = meta.last_log_id;
        self.membership = meta.last_membership.clone();
        let applied = self.applied;
        let membership = self.membership.clone();
        let record = SnapshotRecord { applied, membership, position: *position, pending: None };
        self.storage.store_snapshot(record).await.map_err(snapshot_error)
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<Types>>, StorageError<u64>> {
        let record = self.storage.stored_snapshot().map_err(snapshot_error)?;
        Ok(record.applied.is_some().then(|| snapshot(record)))
    }
}

/// Stores the snapshot record that was captured when Raft requested the builder.
pub(crate) struct SnapshotWriter {
    storage: RaftLogStore,
    record: Result<SnapshotRecord, StateFailure>,
}

impl RaftSnapshotBuilder<Types> for SnapshotWriter {
    async fn build_snapshot(&mut self) -> Result<Snapshot<Types>, StorageError<u64>> {
        let record = self.record.as_ref().map_err(state_error)?.clone();
        self.storage.store_snapshot(record.clone()).await.map_err(snapshot_error)?;
        Ok(snapshot(record))
    }
}
