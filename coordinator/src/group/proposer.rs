//! What the vote writes down goes to the group first, while this coordinator leads: it counts once a majority has it.

use std::sync::Arc;

use group::{Group, GroupError};
use record::ledger::{Entry, Record};
use tokio::sync::{
    mpsc::{self, error::TrySendError},
    watch,
};
use tokio_util::task::TaskTracker;
use transport::task;
use wire::limits::INPUT_QUEUE_MAX;

use crate::{
    ledger::{Batch, Committer, LedgerError, Outline, Progress, Reader, Refused},
    server::disk::Disk,
};

/// Batches are gathered into one change up to about so many bytes: it must reach the others before the next heartbeat.
const TOGETHER_BYTES: usize = 256 * 1024;
/// A longer batch becomes several changes.
const CHANGE_BYTES: usize = 4 * 1024 * 1024;
/// About what an entry takes, but for what people wrote in it.
const ENTRY_BYTES: usize = 1024;

/// Takes what the vote writes down.
pub(super) struct Proposer {
    queue: mpsc::Sender<Batch>,
    taken: u64,
    progress: watch::Receiver<Progress>,
    reader: Reader,
}

impl Proposer {
    /// Begins where the ledger ends, which has everything that was decided before. What it took is proposed by one of `tasks`, which
    /// ends some time after this is dropped. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// When the ledger cannot be read.
    pub(super) fn start(group: Group, disk: Disk, tasks: &TaskTracker) -> Result<Self, LedgerError> {
        let outline = Outline::of(disk.reader())?;
        let (queue, batches) = mpsc::channel(INPUT_QUEUE_MAX);
        let (told, progress) = watch::channel(Progress { batches: 0, head: disk.head(), failed: None });
        let reader = disk.reader().clone();
        tasks.spawn(task::boxed(Clerk { group, disk, outline, told }.attend(batches)));
        Ok(Self { queue, taken: 0, progress, reader })
    }
}

impl Committer for Proposer {
    fn try_submit(&mut self, batch: Batch) -> Result<u64, Refused> {
        match self.queue.try_send(batch) {
            Ok(()) => {
                self.taken += 1;
                Ok(self.taken)
            }
            Err(TrySendError::Full(batch)) => Err(Refused::Full(Box::new(batch))),
            Err(TrySendError::Closed(batch)) => Err(Refused::Stopped(Box::new(batch))),
        }
    }

    fn progress(&self) -> watch::Receiver<Progress> {
        self.progress.clone()
    }

    fn reader(&self) -> &Reader {
        &self.reader
    }
}

/// Proposes one change after the other: each builds on what was decided, so that whoever passes it over knows its base.
struct Clerk {
    group: Group,
    disk: Disk,
    /// The ledger with all that was proposed.
    outline: Outline,
    told: watch::Sender<Progress>,
}

impl Clerk {
    async fn attend(mut self, mut batches: mpsc::Receiver<Batch>) {
        while let Some(first) = batches.recv().await {
            let (mut gathered, mut count) = (first, 1);
            while length_bytes(&gathered) < TOGETHER_BYTES
                && let Ok(next) = batches.try_recv()
            {
                gathered.extend(next);
                count += 1;
            }
            if let Err(error) = self.propose(gathered).await {
                // Nothing is taken any more when it is told.
                drop(batches);
                self.told.send_modify(|progress| progress.failed = Some(error));
                return;
            }
            // The ledger itself follows, and its head with it.
            let head = self.disk.head();
            self.told.send_modify(|progress| {
                progress.batches += count;
                progress.head = head;
            });
        }
    }

    async fn propose(&mut self, batch: Batch) -> Result<(), Arc<LedgerError>> {
        if !batch.entries.is_empty() || !batch.outcomes.is_empty() || !batch.forget.is_empty() {
            for piece in pieces(batch) {
                self.propose_piece(piece).await?;
            }
        }
        Ok(())
    }

    async fn propose_piece(&mut self, mut batch: Batch) -> Result<(), Arc<LedgerError>> {
        let change = self.outline.add(&mut batch)?;
        let reason = match self.group.propose(change).await {
            Ok(true) => return Ok(()),
            Ok(false) => "another coordinator has written to the ledger".to_owned(),
            Err(GroupError::NotLeading) => "another coordinator was elected".to_owned(),
            Err(error) => error.to_string(),
        };
        Err(Arc::new(LedgerError::Deposed { reason }))
    }
}

/// About how long a batch is.
fn length_bytes(batch: &Batch) -> usize {
    let outcomes: usize = batch.outcomes.iter().map(|outcome| outcome.bytes.len()).sum();
    batch.entries.iter().map(entry_bytes).sum::<usize>() + outcomes
}

/// About how long an entry is.
fn entry_bytes(entry: &Entry) -> usize {
    ENTRY_BYTES
        + match &entry.record {
            Record::Submitted(submitted) => submitted.text.len(),
            _ => 0,
        }
}

/// Cuts a long batch into pieces, each after the one before. What belongs to the entries comes with the first of them.
fn pieces(batch: Batch) -> Vec<Batch> {
    let mut pieces = vec![Batch { entries: Vec::new(), ..batch }];
    let mut room = CHANGE_BYTES;
    for entry in batch.entries {
        let length = entry_bytes(&entry);
        if length > room && pieces.last().is_some_and(|piece| !piece.entries.is_empty()) {
            pieces.push(Batch::default());
            room = CHANGE_BYTES;
        }
        room = room.saturating_sub(length);
        if let Some(piece) = pieces.last_mut() {
            piece.entries.push(entry);
        }
    }
    pieces
}
