//! Hands committed changes to this member's ledger. The journal has them already, so the ledger does not wait for the disk.
//!
//! The same changes lead to the same tree on every member. A member that gets another tree has a damaged disk or another program,
//! and stops.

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

/// The ledger of one member.
pub(super) struct SharedLedger {
    pub(super) disk: Disk,
    /// The last batch that it was given.
    pub(super) last: u64,
    /// How it reaches the others; the address is its own.
    pub(super) target: Target,
    pub(super) state_dir: std::path::PathBuf,
}

/// Queues the changes that fit the ledger. Returns whether each change was queued.
/// `last` is the number of the last queued batch.
pub(super) async fn take(disk: &Disk, last: &mut u64, changes: Vec<Bytes>) -> Result<Vec<bool>, Misfit> {
    // Waiting for the previous call bounds the memory of a member that is behind.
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
            // What lies before it is forgotten, and comes no more.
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
            info!(from = here.size, to = until.size, "fetching what is missing here of the ledger");
            let copying =
                Copying::new(&self.state_dir, self.disk.clone()).map_err(|error| error.to_string())?;
            copying.reach(&self.target, &others, until.size).await.map_err(|error| error.to_string())?;
            let root = self.disk.reader().root(until.size).map_err(|error| error.to_string())?;
            if root == until {
                Ok(())
            } else {
                Err("the ledger here is not a beginning of the group's".to_owned())
            }
        })
    }
}
