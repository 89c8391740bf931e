//! Shares the coordinator's local ledger among all tasks that write to it.

use std::{
    path::Path,
    sync::{Arc, Mutex, PoisonError},
};

use journal::{Journal, JournalOp};
use ledger::{
    BatchRefused, CheckedCopy, CommitProgress, Committer, Durability, Ledger, LedgerBatch, LedgerError,
    LedgerReader, LedgerWriter,
};
use tokio::sync::watch;
use wire::{head::SignedHead, identity::SecretKey};

use crate::server::{ServeError, core::RestoreError};

/// The largest batch after which the caller yields the CPU. A larger batch indicates load, and then the vote
/// should keep running.
const YIELD_ENTRIES_MAX: usize = 16;

/// A coordinator's identity and the location of its state.
#[derive(Debug, Clone, Copy)]
pub struct StateLocation<'h> {
    pub key: &'h SecretKey,
    pub state_dir: &'h Path,
    /// Whether the state survives the process.
    pub durability: Durability,
}

/// A cloneable handle to the local ledger and its writer thread.
#[derive(Clone)]
pub struct LocalLedger {
    /// `None` after `close`.
    writer: Arc<Mutex<Option<LedgerWriter>>>,
    progress: watch::Receiver<CommitProgress>,
    reader: LedgerReader,
    journal: Journal,
}

impl LocalLedger {
    /// Opens the ledger and starts its writer thread.
    ///
    /// # Errors
    /// Fails if the ledger cannot be opened or the thread cannot be started.
    pub fn open(location: StateLocation<'_>) -> Result<Self, ServeError> {
        let ledger = Ledger::open(location.state_dir, location.key, location.durability)?;
        let journal = ledger.journal().clone();
        let writer = LedgerWriter::start(ledger).map_err(RestoreError::Thread)?;
        let progress = writer.progress();
        let reader = writer.reader().clone();
        Ok(Self { writer: Arc::new(Mutex::new(Some(writer))), progress, reader, journal })
    }

    pub fn journal(&self) -> &Journal {
        &self.journal
    }

    /// Clears the group's data from the journal after this coordinator has left the group.
    pub fn leave_group(&self) {
        self.journal.stage(|contents| contents.member.map(|_| JournalOp::Reset { member: None }));
    }

    /// Queues a batch without waiting, like [`LedgerWriter::try_submit`].
    ///
    /// # Errors
    /// Returns the batch if the queue is full or the writer has stopped.
    pub fn submit(&self, batch: LedgerBatch) -> Result<u64, BatchRefused> {
        match &mut *self.writer.lock().unwrap_or_else(PoisonError::into_inner) {
            Some(writer) => writer.try_submit(batch),
            None => Err(BatchRefused::Stopped(Box::new(batch))),
        }
    }

    /// Like [`LocalLedger::submit`], but waits for space in the queue.
    ///
    /// # Errors
    /// Returns the error that stopped the ledger.
    pub async fn enqueue(&self, mut batch: LedgerBatch) -> Result<u64, Arc<LedgerError>> {
        let mut progress = self.progress.clone();
        loop {
            match self.submit(batch) {
                Ok(number) => return Ok(number),
                Err(BatchRefused::Full(refused)) => {
                    batch = *refused;
                    progress.changed().await.map_err(|_| self.stop_error())?;
                }
                Err(BatchRefused::Stopped(_)) => return Err(self.stop_error()),
            }
        }
    }

    /// Waits until the batch with this number is written, and returns the head at that time. The batch is
    /// then durable, unless it is marked as replayable.
    ///
    /// # Errors
    /// Returns the error that stopped the ledger.
    pub async fn wait_written(&self, batch: u64) -> Result<SignedHead, Arc<LedgerError>> {
        let mut progress = self.progress.clone();
        let written = progress.wait_for(|progress| progress.failed.is_some() || progress.batches >= batch);
        let written = written.await.map_err(|_| self.stop_error())?;
        written.failed.clone().map_or(Ok(written.head), Err)
    }

    /// Queues a batch and waits until it is written.
    ///
    /// # Errors
    /// Returns the error that stopped the ledger.
    pub async fn write(&self, batch: LedgerBatch) -> Result<SignedHead, Arc<LedgerError>> {
        self.wait_written(self.enqueue(batch).await?).await
    }

    /// Replaces the ledger with a copy. No batch may be waiting.
    ///
    /// # Errors
    /// Returns the error that stopped the ledger.
    pub async fn replace(&self, copy: CheckedCopy) -> Result<SignedHead, Arc<LedgerError>> {
        let queued = self
            .writer
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .as_mut()
            .and_then(|writer| writer.try_replace(copy).ok());
        self.wait_written(queued.ok_or_else(|| self.stop_error())?).await
    }

    /// Waits until all written batches are durable, and returns the head.
    ///
    /// # Errors
    /// Returns the error that stopped the ledger.
    pub async fn sync(&self) -> Result<SignedHead, Arc<LedgerError>> {
        self.write(LedgerBatch { needs_checkpoint: true, ..LedgerBatch::default() }).await
    }

    /// Returns the error that stopped the writer.
    fn stop_error(&self) -> Arc<LedgerError> {
        let failed = self.progress.borrow().failed.clone();
        failed.unwrap_or_else(|| Arc::new(LedgerError::Stopped { path: self.reader.path().to_owned() }))
    }

    pub fn head(&self) -> SignedHead {
        self.progress.borrow().head
    }

    pub fn progress(&self) -> watch::Receiver<CommitProgress> {
        self.progress.clone()
    }

    /// Returns a reader of the durable entries.
    pub fn reader(&self) -> &LedgerReader {
        &self.reader
    }

    /// Writes all queued batches and closes the ledger cleanly. Blocks on the disk.
    pub fn close(&self) {
        let writer = self.writer.lock().unwrap_or_else(PoisonError::into_inner).take();
        drop(writer);
    }
}

/// A standalone coordinator commits a batch by writing it locally. The vote is then the only writer, so the
/// writer's batch numbers match the vote's.
impl Committer for LocalLedger {
    fn try_submit(&mut self, batch: LedgerBatch) -> Result<u64, BatchRefused> {
        let is_short = batch.entries.len() <= YIELD_ENTRIES_MAX;
        let number = self.submit(batch)?;
        if is_short {
            // The ledger's thread may have been woken on this CPU, where it would wait behind this thread.
            std::thread::yield_now();
        }
        Ok(number)
    }

    fn progress(&self) -> watch::Receiver<CommitProgress> {
        self.progress.clone()
    }

    fn reader(&self) -> &LedgerReader {
        &self.reader
    }
}
