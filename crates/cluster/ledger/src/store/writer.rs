//! Runs the ledger of a live coordinator on its own thread, with group commit: batches that arrive during one
//! commit go into the next.
//!
//! A batch is accepted or refused immediately, and a watch channel reports which batches are durable. Batches
//! become durable in the order of submission. After the first failure no more are accepted. The database,
//! which serves readers, is updated 100 ms later, or as soon as a reader asks. The delay collects more
//! batches per transaction and keeps that work off the latency of a verdict.

use std::{
    io,
    sync::{
        Arc,
        mpsc::{Receiver, RecvTimeoutError, SyncSender, TrySendError, sync_channel},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use tokio::sync::watch;
use wire::{head::SignedHead, limits::INPUT_QUEUE_MAX};

use super::{Ledger, replace::CheckedCopy};
use crate::{batch::LedgerBatch, error::LedgerError, reader::LedgerReader};

/// A commit stops gathering batches once it has this many entries.
const COMMIT_ENTRIES_MAX: usize = 16 * 1024;

/// The delay between a batch becoming durable and the database update, unless a reader asks sooner.
const CATCH_UP_DELAY: Duration = Duration::from_millis(100);
/// The idle time after which the database is checkpointed.
const CHECKPOINT_DELAY: Duration = Duration::from_millis(200);

/// Reports which submitted batches are durable.
#[derive(Debug, Clone)]
pub struct CommitProgress {
    /// The first `batches` submitted batches are durable.
    pub batches: u64,
    /// The head after those batches.
    pub head: SignedHead,
    /// The error that stopped the writer.
    pub failed: Option<Arc<LedgerError>>,
}

/// Why a batch was refused. Each variant returns the batch to the caller.
#[derive(Debug, thiserror::Error)]
pub enum BatchRefused {
    /// Too many batches are waiting for the disk.
    #[error(
        "{INPUT_QUEUE_MAX} batches wait to be written to the ledger; submit again when the disk has caught up"
    )]
    Full(Box<LedgerBatch>),
    /// A write failed. The watch channel has the error.
    #[error(
        "the ledger accepts no more entries because a write failed; fix the cause and restart the coordinator"
    )]
    Stopped(Box<LedgerBatch>),
}

/// A message to the writer thread.
#[derive(Debug)]
enum WriterRequest {
    Write(Box<LedgerBatch>),
    /// Counts as a batch.
    Replace(Box<CheckedCopy>),
    /// A reader is waiting for the database.
    CatchUp,
}

impl WriterRequest {
    fn into_batch(self) -> LedgerBatch {
        match self {
            Self::Write(batch) => *batch,
            Self::Replace(_) | Self::CatchUp => LedgerBatch::default(),
        }
    }
}

/// Makes a coordinator's batches durable, in order.
pub trait Committer: Send {
    /// Queues a batch without blocking and returns its number, counted from 1. The batch is durable once
    /// [`CommitProgress::batches`] reaches that number.
    ///
    /// # Errors
    /// Returns the batch in [`BatchRefused`] if the queue is full or a write has failed.
    fn try_submit(&mut self, batch: LedgerBatch) -> Result<u64, BatchRefused>;

    /// Subscribes to the progress of the submitted batches.
    fn progress(&self) -> watch::Receiver<CommitProgress>;

    /// Returns a reader of the durable entries, usable from any thread.
    fn reader(&self) -> &LedgerReader;
}

/// The handle of the writer thread. Dropping it blocks until all accepted batches are written.
#[derive(Debug)]
pub struct LedgerWriter {
    queue: Option<SyncSender<WriterRequest>>,
    thread: Option<JoinHandle<Ledger>>,
    submitted: u64,
    progress: watch::Receiver<CommitProgress>,
    reader: LedgerReader,
}

impl LedgerWriter {
    /// Starts the writer thread.
    ///
    /// # Errors
    /// If the thread cannot be spawned.
    pub fn start(ledger: Ledger) -> io::Result<Self> {
        let (queue, requests) = sync_channel(INPUT_QUEUE_MAX);
        let reader = ledger.reader().clone();
        let catch_ups = queue.clone();
        // If the channel is full, the writer still updates the database within `CATCH_UP_DELAY`.
        reader.barrier.set_writer(Some(Box::new(move || drop(catch_ups.try_send(WriterRequest::CatchUp)))));
        let (progress_sender, progress) =
            watch::channel(CommitProgress { batches: 0, head: ledger.head(), failed: None });
        let writer_thread = WriterThread { ledger, progress: progress_sender };
        let thread =
            thread::Builder::new().name("ledger".to_owned()).spawn(move || writer_thread.run(requests))?;
        Ok(Self { queue: Some(queue), thread: Some(thread), submitted: 0, progress, reader })
    }

    /// Queues a batch without blocking and returns its number, counted from 1. The batch is durable once
    /// [`CommitProgress::batches`] reaches that number.
    ///
    /// # Errors
    /// Returns the batch in [`BatchRefused`] if the queue is full or a write has failed.
    pub fn try_submit(&mut self, batch: LedgerBatch) -> Result<u64, BatchRefused> {
        if let Some(expected_root) = &batch.expected_root {
            self.reader.barrier.announce(expected_root.size);
        }
        self.try_send(WriterRequest::Write(Box::new(batch)))
    }

    /// Queues a call of [`Ledger::replace`] like a batch, and returns its number.
    ///
    /// # Errors
    /// As [`LedgerWriter::try_submit`].
    pub fn try_replace(&mut self, copy: CheckedCopy) -> Result<u64, BatchRefused> {
        self.try_send(WriterRequest::Replace(Box::new(copy)))
    }

    fn try_send(&mut self, request: WriterRequest) -> Result<u64, BatchRefused> {
        let Some(queue) = &self.queue else {
            return Err(BatchRefused::Stopped(Box::new(request.into_batch())));
        };
        match queue.try_send(request) {
            Ok(()) => {
                self.submitted += 1;
                Ok(self.submitted)
            }
            Err(TrySendError::Full(request)) => Err(BatchRefused::Full(Box::new(request.into_batch()))),
            Err(TrySendError::Disconnected(request)) => {
                self.reader.barrier.release_readers();
                Err(BatchRefused::Stopped(Box::new(request.into_batch())))
            }
        }
    }

    /// Subscribes to the progress of the submitted batches.
    pub fn progress(&self) -> watch::Receiver<CommitProgress> {
        self.progress.clone()
    }

    /// Returns a reader of the durable entries, usable from any thread.
    pub fn reader(&self) -> &LedgerReader {
        &self.reader
    }

    /// Waits for the queued batches to be written, stops the thread and returns the ledger. Returns `None` if
    /// the thread panicked.
    pub fn close(mut self) -> Option<Ledger> {
        self.finish()
    }

    fn finish(&mut self) -> Option<Ledger> {
        // The thread exits once all senders are dropped.
        self.reader.barrier.set_writer(None);
        self.queue = None;
        self.thread.take()?.join().ok()
    }
}

impl Drop for LedgerWriter {
    fn drop(&mut self) {
        self.finish();
    }
}

/// Work that runs after a delay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DeferredWork {
    CatchUp,
    Checkpoint,
}

struct WriterThread {
    ledger: Ledger,
    progress: watch::Sender<CommitProgress>,
}

impl WriterThread {
    /// Handles requests until all senders are dropped or a write fails.
    fn run(mut self, requests: Receiver<WriterRequest>) -> Ledger {
        let mut due: Option<(Instant, DeferredWork)> = None;
        loop {
            let next = match due {
                None => requests.recv().map_err(|_| RecvTimeoutError::Disconnected),
                Some((at, DeferredWork::CatchUp)) if at <= Instant::now() => Err(RecvTimeoutError::Timeout),
                Some((at, _)) => requests.recv_timeout(at.saturating_duration_since(Instant::now())),
            };
            let done = match (next, due) {
                (Ok(WriterRequest::Write(first)), _) => self.group_commit(*first, &requests),
                (Ok(WriterRequest::Replace(copy)), _) => self.replace(&copy),
                (Ok(WriterRequest::CatchUp), _)
                | (Err(RecvTimeoutError::Timeout), Some((_, DeferredWork::CatchUp))) => {
                    self.ledger.catch_up()
                }
                (Err(RecvTimeoutError::Timeout), _) => self.ledger.checkpoint(),
                (Err(RecvTimeoutError::Disconnected), _) => break,
            };
            if let Err(error) = done {
                // Close the queue first, so that no batch is accepted after the failure is reported.
                drop(requests);
                self.ledger.release_readers();
                self.progress.send_modify(|progress| progress.failed = Some(Arc::new(error)));
                break;
            }
            due = match due {
                Some((at, DeferredWork::CatchUp)) if self.ledger.is_behind() => {
                    Some((at, DeferredWork::CatchUp))
                }
                _ if self.ledger.is_behind() => {
                    Some((Instant::now() + CATCH_UP_DELAY, DeferredWork::CatchUp))
                }
                _ if self.ledger.is_checkpointed() => None,
                _ => Some((Instant::now() + CHECKPOINT_DELAY, DeferredWork::Checkpoint)),
            };
        }
        self.ledger
    }

    fn replace(&mut self, copy: &CheckedCopy) -> Result<(), LedgerError> {
        self.ledger.replace(copy)?;
        self.progress.send_modify(|progress| {
            progress.batches += 1;
            progress.head = self.ledger.head();
        });
        Ok(())
    }

    /// Commits a batch together with the batches queued behind it, and publishes the progress.
    fn group_commit(
        &mut self,
        mut gathered: LedgerBatch,
        requests: &Receiver<WriterRequest>,
    ) -> Result<(), LedgerError> {
        let mut count = 1;
        let mut has_waiting_reader = false;
        let mut replacement = None;
        while gathered.entries.len() < COMMIT_ENTRIES_MAX
            && replacement.is_none()
            && let Ok(request) = requests.try_recv()
        {
            match request {
                WriterRequest::Write(batch) => {
                    gathered.extend(*batch);
                    count += 1;
                }
                WriterRequest::Replace(copy) => replacement = Some(copy),
                WriterRequest::CatchUp => has_waiting_reader = true,
            }
        }
        let appended = self.ledger.commit(gathered)?;
        self.progress.send_modify(|progress| {
            progress.batches += count;
            progress.head = appended.head;
        });
        if let Some(copy) = replacement {
            self.replace(&copy)
        } else if has_waiting_reader || self.ledger.is_far_behind() {
            self.ledger.catch_up()
        } else {
            self.ledger.update_mark()
        }
    }
}
