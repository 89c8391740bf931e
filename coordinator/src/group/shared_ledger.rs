//! Applies committed proposals to this member's ledger. They are already durable in the journal, so the
//! ledger does not wait for the disk.
//!
//! The same proposals produce the same tree on every member. A different tree indicates a damaged disk or a
//! different program, and the member stops.

use bytes::Bytes;
use tracing::info;
use transport::task::BoxFuture;
use wire::{
    codec::{self},
    merkle::TreeRoot,
};

use super::copying::Copying;
use crate::{
    client::Target,
    ledger::change::{Misfit, fit},
    server::disk::Disk,
};

/// The ledger as the group's replicated state.
pub(super) struct SharedLedger {
    pub(super) disk: Disk,
    /// The number of the last queued batch.
    pub(super) last: u64,
    /// The client settings for connecting to peers. The address is this member's own.
    pub(super) target: Target,
    pub(super) state_dir: std::path::PathBuf,
}

/// Queues each proposal that continues the ledger, and returns for each one whether it was queued. `last` is
/// the number of the last queued batch.
pub(super) async fn take(disk: &Disk, last: &mut u64, changes: Vec<Bytes>) -> Result<Vec<bool>, Misfit> {
    // Waiting for the previous call bounds the memory of a lagging member.
    let mut tree = disk.written(*last).await?.head.tree;
    let mut taken = Vec::with_capacity(changes.len());
    for change in changes {
        let batch = fit(disk.reader(), &change, &mut tree)?;
        taken.push(batch.is_some());
        if let Some((batch, _)) = batch {
            *last = disk.hand_over(batch).await?;
        }
    }
    Ok(taken)
}

impl group::State for SharedLedger {
    fn take(&mut self, changes: Vec<Bytes>) -> BoxFuture<'_, Result<Vec<bool>, group::Untaken>> {
        Box::pin(async move {
            take(&self.disk, &mut self.last, changes).await.map_err(|untaken| match untaken {
                Misfit::Newer(_) => group::Untaken::Newer(untaken.to_string()),
                _ => group::Untaken::Failed(untaken.to_string()),
            })
        })
    }

    fn position(&mut self) -> BoxFuture<'_, Result<Vec<u8>, String>> {
        Box::pin(async move {
            // Sync first, because Raft purges the log up to this position and cannot replay it.
            let head = self.disk.settle().await.map_err(|error| error.to_string())?;
            Ok(codec::encode(&head.head.tree))
        })
    }

    fn catch_up(
        &mut self,
        position: Vec<u8>,
        coordinators: Vec<String>,
    ) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let until: TreeRoot =
                codec::decode("position", &position, position.len()).map_err(|error| error.to_string())?;
            let here = self.disk.written(self.last).await.map_err(|error| error.to_string())?.head.tree;
            let others: Vec<String> =
                coordinators.into_iter().filter(|address| *address != self.target.address).collect();
            info!(from = here.size, to = until.size, "fetching the missing entries of the ledger");
            let copying =
                Copying::new(&self.state_dir, self.disk.clone()).map_err(|error| error.to_string())?;
            copying.reach(&self.target, &others, until.size).await.map_err(|error| error.to_string())?;
            let root = self.disk.reader().root(until.size).map_err(|error| error.to_string())?;
            if root == until {
                Ok(())
            } else {
                Err("the ledger here is not a prefix of the group's".to_owned())
            }
        })
    }
}
