//! Implements openraft's state machine: applies committed proposals to the replicated state in order, and
//! builds and installs snapshots.
//!
//! The state skips proposals that it has already applied. Its position therefore needs to be durable only
//! occasionally, to let the log be purged. After a restart, some proposals are replayed.

use std::io;

use bytes::Bytes;
use openraft::{
    AnyError, Entry, EntryPayload, LogId, OptionalSend, RaftSnapshotBuilder, Snapshot, SnapshotMeta,
    StorageError, StorageIOError, StoredMembership, storage::RaftStateMachine,
};

use crate::{
    Address, Position, State, Taken, Types, Untaken,
    standstill::Standstill,
    storage::{Kept, Storage, unwritten},
};

pub(crate) struct Machine {
    state: Box<dyn State>,
    storage: Storage,
    applied: Option<LogId<u64>>,
    membership: StoredMembership<u64, Address>,
    standstill: Standstill,
}

/// Durably records that a snapshot is being installed, before Raft purges the log up to it. After a crash,
/// the installation resumes.
pub(crate) async fn note_due(
    storage: &Storage,
    meta: &SnapshotMeta<u64, Address>,
    position: &Position,
) -> io::Result<()> {
    let (applied, membership) = (meta.last_log_id, meta.last_membership.clone());
    let due = Kept { applied, membership, position: position.clone(), due: None };
    let kept = storage.kept()?;
    if kept.applied >= due.applied {
        return Ok(());
    }
    storage.keep(Kept { due: Some(Box::new(due)), ..kept }).await
}

fn addresses(membership: &StoredMembership<u64, Address>) -> Vec<String> {
    membership.nodes().map(|(_, address)| address.0.clone()).collect()
}

impl Machine {
    /// Restores the last snapshot record. First completes an interrupted snapshot installation, without a
    /// time limit.
    pub(crate) async fn new(
        mut state: Box<dyn State>,
        storage: Storage,
        standstill: Standstill,
    ) -> Result<Self, String> {
        let mut kept = storage.kept().map_err(|error| error.to_string())?;
        if let Some(due) = kept.due.take() {
            state.catch_up(due.position.0.clone(), addresses(&due.membership)).await?;
            kept = *due;
            storage.keep(kept.clone()).await.map_err(|error| error.to_string())?;
        }
        let Kept { applied, membership, .. } = kept;
        Ok(Self { state, storage, applied, membership, standstill })
    }

    /// Applies and drains the buffered proposals, and appends the results to `taken`.
    async fn take(
        &mut self,
        changes: &mut Vec<Bytes>,
        taken: &mut Vec<Taken>,
    ) -> Result<(), StorageError<u64>> {
        if !changes.is_empty() {
            let outcome = match self.state.take(std::mem::take(changes)).await {
                Ok(outcome) => outcome,
                Err(Untaken::Newer(reason)) => return Err(stuck(self.standstill.stand(reason).await)),
                Err(Untaken::Failed(reason)) => return Err(stuck(reason)),
            };
            taken.extend(outcome.into_iter().map(Taken));
        }
        Ok(())
    }
}

fn stuck(reason: String) -> StorageError<u64> {
    StorageIOError::write_state_machine(AnyError::error(reason)).into()
}

#[expect(clippy::needless_pass_by_value, reason = "`map_err` passes the error by value")]
fn unkept(error: io::Error) -> StorageError<u64> {
    StorageIOError::write_snapshot(None, AnyError::error(&error)).into()
}

fn snapshot(kept: Kept) -> Snapshot<Types> {
    let Kept { applied, membership, position, .. } = kept;
    let snapshot_id = applied.map_or_else(String::new, |applied| applied.to_string());
    let meta = SnapshotMeta { last_log_id: applied, last_membership: membership, snapshot_id };
    Snapshot { meta, snapshot: Box::new(position) }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotBuilder = Keeper;

    async fn applied_state(
        &mut self,
    ) -> Result<(Option<LogId<u64>>, StoredMembership<u64, Address>), StorageError<u64>> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Taken>, StorageError<u64>>
    where
        I: IntoIterator<Item = Entry<Types>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry<Types>> = entries.into_iter().collect();
        if let Some(last) = entries.last() {
            self.storage.until_synced(last.log_id.index).await.map_err(unwritten)?;
        }
        let (mut changes, mut taken) = (Vec::new(), Vec::new());
        for Entry { log_id, payload } in entries {
            match payload {
                EntryPayload::Normal(change) => changes.push(Bytes::from_owner(change)),
                EntryPayload::Blank => {
                    self.take(&mut changes, &mut taken).await?;
                    taken.push(Taken::default());
                }
                EntryPayload::Membership(membership) => {
                    self.take(&mut changes, &mut taken).await?;
                    self.membership = StoredMembership::new(Some(log_id), membership);
                    taken.push(Taken::default());
                }
            }
            self.applied = Some(log_id);
        }
        self.take(&mut changes, &mut taken).await?;
        Ok(taken)
    }

    async fn get_snapshot_builder(&mut self) -> Keeper {
        let position = self.state.position().await.map(Position);
        let (applied, membership) = (self.applied, self.membership.clone());
        let kept = position.map(|position| Kept { applied, membership, position, due: None });
        Keeper { storage: self.storage.clone(), kept }
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Position>, StorageError<u64>> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta<u64, Address>,
        position: Box<Position>,
    ) -> Result<(), StorageError<u64>> {
        let members = addresses(&meta.last_membership);
        self.state.catch_up(position.0.clone(), members).await.map_err(stuck)?;
        (self.applied, self.membership) = (meta.last_log_id, meta.last_membership.clone());
        let (applied, membership) = (self.applied, self.membership.clone());
        let kept = Kept { applied, membership, position: *position, due: None };
        self.storage.keep(kept).await.map_err(unkept)
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<Types>>, StorageError<u64>> {
        let kept = self.storage.kept().map_err(unkept)?;
        Ok(kept.applied.is_some().then(|| snapshot(kept)))
    }
}

/// Stores the snapshot record that was captured when Raft requested the builder.
pub(crate) struct Keeper {
    storage: Storage,
    kept: Result<Kept, String>,
}

impl RaftSnapshotBuilder<Types> for Keeper {
    async fn build_snapshot(&mut self) -> Result<Snapshot<Types>, StorageError<u64>> {
        let kept = self.kept.clone().map_err(stuck)?;
        self.storage.keep(kept.clone()).await.map_err(unkept)?;
        Ok(snapshot(kept))
    }
}
