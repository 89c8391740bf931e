//! Implements openraft's state machine: applies committed proposals to the replicated state in order, and
//! builds and installs snapshots.
//!
//! The state skips proposals that it has already applied. Its position therefore needs to be durable only
//! occasionally, to let the log be purged. After a restart, some proposals are replayed.

use std::io;

use bytes::Bytes;
use futures_util::{Stream, TryStreamExt};
use openraft::{
    OptionalSend, RaftSnapshotBuilder,
    storage::{ApplyResponder, EntryResponder, RaftStateMachine},
};

use crate::{
    Entry, EntryPayload, LogId, Position, ReplicatedState, Snapshot, SnapshotMeta, StateApplyError,
    StateFailure, StoredMembership, Types, WasApplied,
    storage::{RaftLogStore, SnapshotRecord},
    upgrade_wait::UpgradeWait,
};

/// A committed proposal, and its proposer if that waits on this member.
type BufferedProposal = (Bytes, Option<ApplyResponder<Types>>);

pub(crate) struct RaftMachine {
    state: Box<dyn ReplicatedState>,
    storage: RaftLogStore,
    applied: Option<LogId>,
    membership: StoredMembership,
    upgrade_wait: UpgradeWait,
}

/// Durably records that a snapshot is being installed, before the state changes. After a crash, the installation
/// resumes.
pub(crate) async fn record_pending_snapshot(
    storage: &RaftLogStore,
    meta: &SnapshotMeta,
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

fn addresses(membership: &StoredMembership) -> Vec<String> {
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

    /// Applies and drains the buffered proposals, and answers their proposers.
    async fn apply_buffered(&mut self, buffered: &mut Vec<BufferedProposal>) -> io::Result<()> {
        if buffered.is_empty() {
            return Ok(());
        }
        let (proposals, responders): (Vec<_>, Vec<_>) = buffered.drain(..).unzip();
        let applied = match self.state.apply(proposals).await {
            Ok(applied) => applied,
            Err(StateApplyError::Newer(reason)) => {
                return Err(io::Error::other(self.upgrade_wait.pause(reason).await));
            }
            Err(StateApplyError::Failed(reason)) => return Err(io::Error::other(reason)),
        };
        for (responder, was_applied) in responders.into_iter().zip(applied) {
            if let Some(responder) = responder {
                responder.send(WasApplied(was_applied));
            }
        }
        Ok(())
    }
}

pub(crate) fn snapshot(record: SnapshotRecord) -> Snapshot {
    let SnapshotRecord { applied, membership, position, .. } = record;
    Snapshot { meta: SnapshotMeta { last_log_id: applied, last_membership: membership }, snapshot: position }
}

impl RaftStateMachine<Types> for RaftMachine {
    type SnapshotData = Position;
    type SnapshotBuilder = SnapshotWriter;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + OptionalSend,
    {
        let entries: Vec<EntryResponder<Types>> = entries.try_collect().await?;
        if let Some((last, _)) = entries.last() {
            self.storage.until_synced(last.log_id.index).await?;
        }
        let mut buffered = Vec::new();
        for (Entry { log_id, payload }, responder) in entries {
            self.applied = Some(log_id);
            match payload {
                EntryPayload::Normal(proposal) => {
                    buffered.push((Bytes::from_owner(proposal), responder));
                    continue;
                }
                EntryPayload::Membership(membership) => {
                    self.membership = StoredMembership::new(Some(log_id), membership);
                }
                EntryPayload::Blank => {}
            }
            self.apply_buffered(&mut buffered).await?;
            if let Some(responder) = responder {
                responder.send(WasApplied::default());
            }
        }
        self.apply_buffered(&mut buffered).await
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotWriter {
        let position = self.state.position().await.map(Position);
        let applied = self.applied;
        let membership = self.membership.clone();
        let record = position.map(|position| SnapshotRecord { applied, membership, position, pending: None });
        SnapshotWriter { storage: self.storage.clone(), record }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, position: Position) -> io::Result<()> {
        let members = addresses(&meta.last_membership);
        // Raft's shutdown does not end this task, which holds the state and may wait for ever.
        tokio::select! {
            installed = self.state.install_snapshot(position.0.clone(), members) => installed.map_err(io::Error::other)?,
            reason = self.upgrade_wait.stopped() => return Err(io::Error::other(reason)),
        }
        self.applied = meta.last_log_id;
        self.membership = meta.last_membership.clone();
        let applied = self.applied;
        let membership = self.membership.clone();
        let record = SnapshotRecord { applied, membership, position, pending: None };
        self.storage.store_snapshot(record).await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        let record = self.storage.stored_snapshot()?;
        Ok(record.applied.is_some().then(|| snapshot(record)))
    }
}

/// Stores the snapshot record that was captured when Raft requested the builder.
pub(crate) struct SnapshotWriter {
    storage: RaftLogStore,
    record: Result<SnapshotRecord, StateFailure>,
}

impl RaftSnapshotBuilder<Types> for SnapshotWriter {
    type SnapshotData = Position;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let record = self.record.as_ref().map_err(|error| io::Error::other(error.to_string()))?.clone();
        self.storage.store_snapshot(record.clone()).await?;
        Ok(snapshot(record))
    }
}
