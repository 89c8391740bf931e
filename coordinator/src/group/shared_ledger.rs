//! What the group has decided goes to the ledger, of every member alike.
//!
//! The log of the group has a change durably before it comes here. So the ledger need not wait for the disk, nor anybody for the ledger
//! who asked for the change: after a crash the last changes come again.
//!
//! A change says on what it builds: the size and the root of the ledger before it. One that builds on anything else was proposed by a
//! coordinator that another one had replaced, or is there already after a start: every member passes it over. The same changes lead to the same
//! ledger; a member where they do not has a damaged disk or another program, writes none of them, and stops.

use std::sync::Arc;

use bytes::Bytes;
use record::ledger::Entry;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use tracing::{debug, info};
use transport::task::BoxFuture;
use wire::{
    codec::{self, DecodeError},
    digest::Digest,
    merkle::TreeRoot,
    names::JobId,
};

use super::copying::Copying;
use crate::{
    client::Target,
    ledger::{Batch, LedgerError, Reader, ShortOutcome},
    server::disk::Disk,
};

/// One change of the ledger, as the group decides on it.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Change {
    /// The ledger on which it builds.
    pub(super) base: TreeRoot,
    /// The canonical bytes of each entry.
    pub(super) entries: Vec<ByteBuf>,
    pub(super) outcomes: Vec<(JobId, Digest, ByteBuf)>,
    pub(super) forget: Vec<JobId>,
    /// The ledger with it.
    pub(super) then: TreeRoot,
}

impl Change {
    fn into_batch(self) -> Result<Batch, Untaken> {
        let entries: Result<Vec<Entry>, _> =
            self.entries.iter().map(|bytes| Entry::from_bytes(bytes)).collect();
        let entries = entries.map_err(|error| newer(&error))?;
        let outcomes = self.outcomes.into_iter();
        let outcomes =
            outcomes.map(|(job, digest, bytes)| ShortOutcome { job, digest, bytes: bytes.into_vec() });
        Ok(Batch {
            entries,
            outcomes: outcomes.collect(),
            forget: self.forget,
            comes_again: true,
            then: Some(self.then),
        })
    }
}

/// The ledger of one member.
pub(super) struct SharedLedger {
    pub(super) disk: Disk,
    /// The last batch that it was given.
    pub(super) last: u64,
    /// How it reaches the others; the address is its own.
    pub(super) target: Target,
    pub(super) state_dir: std::path::PathBuf,
}

/// A change that is passed over builds on what was the ledger once, here as well.
fn check_past(ledger: &Reader, base: &TreeRoot) -> Result<(), String> {
    let past = ledger.root(base.size).map_err(|error| error.to_string())?;
    if past == *base {
        return Ok(());
    }
    Err(format!(
        "the first {} entries here are others than those of the group: this ledger has gone on alone; start with an empty \
         --state-dir to join again",
        base.size
    ))
}

/// Why a change was not taken.
#[derive(Debug, thiserror::Error)]
pub(super) enum Untaken {
    /// The ledger lacks what comes before it.
    #[error(
        "a change follows entry {follows}, and the ledger here ends before entry {ends}: it has lost some"
    )]
    Gap { follows: u64, ends: u64 },
    /// This version cannot read it.
    #[error("the coordinator that leads runs a newer version; install it here as well ({0})")]
    Newer(String),
    /// In words for the operator.
    #[error("{0}")]
    Other(String),
}

impl From<String> for Untaken {
    fn from(reason: String) -> Self {
        Self::Other(reason)
    }
}

fn newer(error: &DecodeError) -> Untaken {
    Untaken::Newer(error.to_string())
}

/// Takes the changes that fit the ledger, each after the one before; for each whether it did. They are written by the next time, as are
/// those before one that cannot be taken. `last` is the last batch that the disk was given here.
///
/// # Errors
/// When the ledger here cannot be that of the group.
pub(super) async fn take(disk: &Disk, last: &mut u64, changes: Vec<Bytes>) -> Result<Vec<bool>, Untaken> {
    let stopped = |error: Arc<LedgerError>| error.to_string();
    // Whoever is behind gathers no more than this in memory.
    let mut tree = disk.written(*last).await.map_err(stopped)?.head.tree;
    let mut taken = Vec::with_capacity(changes.len());
    for change in changes {
        let batch = fit(disk.reader(), &change, &mut tree)?;
        taken.push(batch.is_some());
        if let Some(batch) = batch {
            *last = disk.hand_over(batch).await.map_err(stopped)?;
        }
    }
    Ok(taken)
}

/// Decodes a change whose base is `tree`, and advances `tree`. Returns none for a change on an earlier base.
pub(super) fn fit(ledger: &Reader, change: &Bytes, tree: &mut TreeRoot) -> Result<Option<Batch>, Untaken> {
    let change: Change = codec::decode("change", change, change.len()).map_err(|error| newer(&error))?;
    if change.base.size > tree.size {
        return Err(Untaken::Gap { follows: change.base.size, ends: tree.size });
    }
    if change.base != *tree {
        check_past(ledger, &change.base)?;
        debug!(size = change.base.size, "a change was passed over: the ledger is further");
        return Ok(None);
    }
    let then = change.then;
    let batch = change.into_batch()?;
    *tree = then;
    Ok(Some(batch))
}

impl group::State for SharedLedger {
    fn take(&mut self, changes: Vec<Bytes>) -> BoxFuture<'_, Result<Vec<bool>, group::Untaken>> {
        Box::pin(async move {
            take(&self.disk, &mut self.last, changes).await.map_err(|untaken| match untaken {
                Untaken::Newer(_) => group::Untaken::Newer(untaken.to_string()),
                Untaken::Gap { .. } | Untaken::Other(_) => group::Untaken::Failed(untaken.to_string()),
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
