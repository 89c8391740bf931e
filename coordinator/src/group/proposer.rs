//! Proposes the vote's batches to the group while this coordinator leads. A batch is committed once a
//! majority has it.

use std::sync::Arc;

use group::{Group, GroupError};
use ledger::{BatchRefused, CommitProgress, Committer, LedgerBatch, LedgerError, LedgerReader, PendingTree};
use tokio::sync::{
    mpsc::{self, error::TrySendError},
    watch,
};
use tokio_util::task::TaskTracker;
use transport::task;
use wire::limits::INPUT_QUEUE_MAX;

use super::own_proposal::{OwnProposal, ProposedBatch};
use crate::server::{
    batch_size::{entry_bytes, length_bytes},
    local_ledger::LocalLedger,
};

/// Batches are merged into one proposal up to about this size. A proposal must reach the followers before the
/// next heartbeat.
const MERGE_BYTES: usize = 256 * 1024;
/// A larger batch is split into several proposals.
const PROPOSAL_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The `Committer` of a group's leader. It queues batches for the proposal task.
pub(super) struct Proposer {
    queue: mpsc::Sender<LedgerBatch>,
    submitted: u64,
    progress: watch::Receiver<CommitProgress>,
    reader: LedgerReader,
}

impl Proposer {
    /// Starts proposing at the end of the ledger, which must contain all committed entries. The proposal task
    /// is spawned on `tasks`, and ends after the proposer is dropped and the queue is drained. Must be called
    /// within a tokio runtime.
    ///
    /// # Errors
    /// Fails if the ledger cannot be read.
    pub(super) fn start(
        group: Group,
        disk: LocalLedger,
        own: OwnProposal,
        tasks: &TaskTracker,
    ) -> Result<Self, LedgerError> {
        let pending = PendingTree::of(disk.reader())?;
        let (queue, batches) = mpsc::channel(INPUT_QUEUE_MAX);
        let (progress_sender, progress) =
            watch::channel(CommitProgress { batches: 0, head: disk.head(), failed: None });
        let reader = disk.reader().clone();
        tasks.spawn(task::boxed(
            ProposalTask { group, disk, pending, own, progress: progress_sender }.run(batches),
        ));
        Ok(Self { queue, submitted: 0, progress, reader })
    }
}

impl Committer for Proposer {
    fn try_submit(&mut self, batch: LedgerBatch) -> Result<u64, BatchRefused> {
        match self.queue.try_send(batch) {
            Ok(()) => {
                self.submitted += 1;
                Ok(self.submitted)
            }
            Err(TrySendError::Full(batch)) => Err(BatchRefused::Full(Box::new(batch))),
            Err(TrySendError::Closed(batch)) => Err(BatchRefused::Stopped(Box::new(batch))),
        }
    }

    fn progress(&self) -> watch::Receiver<CommitProgress> {
        self.progress.clone()
    }

    fn reader(&self) -> &LedgerReader {
        &self.reader
    }
}

/// Proposes one batch at a time and waits for its commit. Each proposal therefore builds only on committed
/// entries, and every member can check whether it continues the ledger.
struct ProposalTask {
    group: Group,
    disk: LocalLedger,
    /// The ledger's tree including all proposed entries.
    pending: PendingTree,
    own: OwnProposal,
    progress: watch::Sender<CommitProgress>,
}

impl ProposalTask {
    async fn run(mut self, mut batches: mpsc::Receiver<LedgerBatch>) {
        while let Some(first) = batches.recv().await {
            let mut merged = first;
            let mut count = 1;
            while length_bytes(&merged) < MERGE_BYTES
                && let Ok(next) = batches.try_recv()
            {
                merged.extend(next);
                count += 1;
            }
            if let Err(error) = self.propose(merged).await {
                // Close the queue first, so that no batch is accepted after the failure is published.
                drop(batches);
                self.progress.send_modify(|progress| progress.failed = Some(error));
                return;
            }
            // The local ledger is written asynchronously, so this head may lag.
            let head = self.disk.head();
            self.progress.send_modify(|progress| {
                progress.batches += count;
                progress.head = head;
            });
        }
    }

    async fn propose(&mut self, batch: LedgerBatch) -> Result<(), Arc<LedgerError>> {
        if !batch.entries.is_empty() || !batch.outcomes.is_empty() || !batch.forget.is_empty() {
            for piece in split_batch(batch) {
                self.propose_piece(piece).await?;
            }
        }
        Ok(())
    }

    async fn propose_piece(&mut self, mut batch: LedgerBatch) -> Result<(), Arc<LedgerError>> {
        let base = self.pending.tree();
        let proposal = self.pending.add(&mut batch)?;
        self.own.keep(ProposedBatch { change: proposal.clone(), base, batch });
        let reason = match self.group.propose(proposal).await {
            Ok(true) => return Ok(()),
            Ok(false) => "another coordinator has written to the ledger".to_owned(),
            Err(GroupError::NotLeader) => "another coordinator was elected".to_owned(),
            Err(error) => error.to_string(),
        };
        Err(Arc::new(LedgerError::Deposed { reason }))
    }
}

/// Splits a large batch into consecutive pieces. The first piece carries everything except the later entries.
fn split_batch(batch: LedgerBatch) -> Vec<LedgerBatch> {
    if length_bytes(&batch) <= PROPOSAL_BYTES_MAX {
        return vec![batch];
    }
    let mut pieces = vec![LedgerBatch { entries: Vec::new(), ..batch }];
    let mut free_bytes = PROPOSAL_BYTES_MAX;
    for entry in batch.entries {
        let length = entry_bytes(&entry);
        if length > free_bytes && pieces.last().is_some_and(|piece| !piece.entries.is_empty()) {
            pieces.push(LedgerBatch::default());
            free_bytes = PROPOSAL_BYTES_MAX;
        }
        free_bytes = free_bytes.saturating_sub(length);
        if let Some(piece) = pieces.last_mut() {
            piece.entries.push(entry);
        }
    }
    pieces
}
