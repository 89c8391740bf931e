//! Applies committed proposals to this member's ledger. They are already durable in the journal, so the
//! ledger does not wait for the disk.
//!
//! The same proposals produce the same tree on every member. A different tree indicates a damaged disk or a
//! different version, and the member stops.

use bytes::Bytes;
use group::StateFailure;
use ledger::{
    LedgerError,
    change::{ChangeError, decode_next},
};
use tracing::info;
use transport::task::BoxFuture;
use wire::{codec, merkle::TreeRoot};

use super::{hints, ledger_copier::LedgerCopier, own_proposal::OwnProposal};
use crate::{client::Target, server::local_ledger::LocalLedger};

#[derive(Debug, thiserror::Error)]
#[error("the ledger here is not a prefix of the group's")]
struct DivergedLedger;

/// The ledger as the group's replicated state.
pub(super) struct SharedLedger {
    pub(super) disk: LocalLedger,
    pub(super) own: OwnProposal,
    /// The number of the last queued batch.
    pub(super) last_batch: u64,
    /// The client settings for connecting to other members. The address is this member's own.
    pub(super) target: Target,
    pub(super) state_dir: std::path::PathBuf,
}

/// Queues each proposal that continues the ledger, and returns for each one whether it was queued. `last` is
/// the number of the last queued batch.
pub(super) async fn apply_proposals(
    disk: &LocalLedger,
    own: &OwnProposal,
    last: &mut u64,
    proposals: Vec<Bytes>,
) -> Result<Vec<bool>, ChangeError> {
    // Waiting for the previous call bounds the memory of a lagging member.
    let mut tree = disk.wait_written(*last).await?.head.tree;
    let mut applied = Vec::with_capacity(proposals.len());
    for proposal in proposals {
        let batch = match own.take(&proposal, &mut tree) {
            Some(batch) => Some(batch),
            None => decode_next(disk.reader(), &proposal, &mut tree)?.map(|(batch, _)| batch),
        };
        applied.push(batch.is_some());
        if let Some(batch) = batch {
            *last = disk.enqueue(batch).await?;
        }
    }
    Ok(applied)
}

impl group::ReplicatedState for SharedLedger {
    fn apply(&mut self, proposals: Vec<Bytes>) -> BoxFuture<'_, Result<Vec<bool>, group::StateApplyError>> {
        Box::pin(async move {
            apply_proposals(&self.disk, &self.own, &mut self.last_batch, proposals).await.map_err(|error| {
                match error {
                    ChangeError::Newer(_) => group::StateApplyError::Newer(error.to_string()),
                    _ => group::StateApplyError::Failed(error.to_string()),
                }
            })
        })
    }

    fn position(&mut self) -> BoxFuture<'_, Result<Vec<u8>, StateFailure>> {
        Box::pin(async move {
            // Sync first, because Raft purges the log up to this position and cannot replay it.
            let head = self.disk.sync().await?;
            Ok(codec::encode(&head.head.tree))
        })
    }

    fn install_snapshot(
        &mut self,
        position: Vec<u8>,
        coordinators: Vec<String>,
    ) -> BoxFuture<'_, Result<(), StateFailure>> {
        Box::pin(async move {
            let until: TreeRoot = codec::decode("position", &position, position.len())?;
            let local = self.disk.wait_written(self.last_batch).await?.head.tree;
            // The members may have moved since the snapshot was taken, and may move during the copy.
            let state_dir = &self.state_dir;
            let own = &self.target.address;
            let rounds = std::iter::repeat_with(|| {
                let mut round = hints::stored(state_dir);
                round.extend(coordinators.iter().cloned());
                round.retain(|address| address != own);
                round
            });
            let sources: Box<dyn Iterator<Item = String> + Send> =
                Box::new(rounds.take_while(|round| !round.is_empty()).flatten());
            info!(from = local.size, to = until.size, "fetching the missing entries of the ledger");
            let copier = LedgerCopier::new(&self.state_dir, self.disk.clone());
            copier.copy_until(&self.target, sources, until.size).await?;
            match self.disk.reader().root(until.size) {
                // The group has moved on since this snapshot. Each later change is compared with the ledger.
                Err(LedgerError::Expired(_)) => Ok(()),
                Ok(root) if root == until => Ok(()),
                Ok(_) => Err(DivergedLedger.into()),
                Err(error) => Err(error.into()),
            }
        })
    }
}
