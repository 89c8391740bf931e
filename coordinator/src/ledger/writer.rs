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

use super::{Batch, Ledger, LedgerError, Reader};

/// A commit stops gathering batches once it has this many entries.
const COMMIT_ENTRIES_MAX: usize = 16 * 1024;

/// The delay between a batch becoming durable and the database update, unless a reader asks sooner.
const LINGER: Duration = Duration::from_millis(100);
/// The idle time after which the database is checkpointed.
const IDLE: Duration = Duration::from_millis(200);

/// Reports which submitted batches are durable.
#[derive(Debug, Clone)]
pub struct Progress {
    /// The first `batches` submitted batches are durable.
    pub batches: u64,
    /// The head after those batches.
    pub head: SignedHead,
    /// The error that stopped the writer.
    pub failed: Option<Arc<LedgerError>>,
}

/// Why a batch was refused. Each variant returns the batch to the caller.
#[derive(Debug, thiserror::Error)]
pub enum Refused {
    /// Too many batches are waiting for the disk.
    #[error(
        "{INPUT_QUEUE_MAX} batches wait to be written to the ledger; submit again when the disk has caught up"
    )]
    Full(Box<Batch>),
    /// A write failed. The watch channel has the error.
    #[error(
        "the ledger accepts no more entries because a write failed; fix the cause and restart the coordinator"
    )]
    Stopped(Box<Batch>),
}

/// A message to the writer thread.
#[derive(Debug)]
pub(super) enum Order {
    Write(Box<Batch>),
    /// A reader is waiting for the database.
    CatchUp,
}

impl Order {
    fn into_batch(self) -> Batch {
        match self {
            Self::Write(batch) => *batch,
            Self::CatchUp => Batch::default(),
        }
    }
}

/// Makes a coordinator's batches durable, in order.
pub trait Committer: Send {
    /// Queues a batch without blocking and returns its number, counted from 1. The batch is durable once
    /// [`Progress::batches`] reaches that number.
    ///
    /// # Errors
    /// Returns the batch in [`Refused`] if the queue is full or a write has failed.
    fn try_submit(&mut self, batch: Batch) -> Result<u64, Refused>;

    /// Subscribes to the progress of the submitted batches.
    fn progress(&self) -> watch::Receiver<Progress>;

    /// Returns a reader of the durable entries, usable from any thread.
    fn reader(&self) -> &Reader;
}

/// The handle of the writer thread. Dropping it blocks until all accepted batches are written.
#[derive(Debug)]
pub struct Writer {
    queue: Option<SyncSender<Order>>,
    thread: Option<JoinHandle<Ledger>>,
    taken: u64,
    progress: watch::Receiver<Progress>,
    reader: Reader,
}

impl Writer {
    /// Starts the writer thread.
    ///
    /// # Errors
    /// If the thread cannot be spawned.
    pub fn start(ledger: Ledger) -> io::Result<Self> {
        let (queue, orders) = sync_channel(INPUT_QUEUE_MAX);
        let reader = ledger.reader().clone();
        reader.behind.ask_at(Some(queue.clone()));
        let (told, progress) = watch::channel(Progress { batches: 0, head: ledger.head(), failed: None });
        let clerk = Clerk { ledger, told };
        let thread = thread::Builder::new().name("ledger".to_owned()).spawn(move || clerk.attend(orders))?;
        Ok(Self { queue: Some(queue), thread: Some(thread), taken: 0, progress, reader })
    }

    /// Queues a batch without blocking and returns its number, counted from 1. The batch is durable once
    /// [`Progress::batches`] reaches that number.
    ///
    /// # Errors
    /// Returns the batch in [`Refused`] if the queue is full or a write has failed.
    pub fn try_submit(&mut self, batch: Batch) -> Result<u64, Refused> {
        let Some(queue) = &self.queue else { return Err(Refused::Stopped(Box::new(batch))) };
        if let Some(then) = &batch.then {
            self.reader.behind.announce(then.size);
        }
        match queue.try_send(Order::Write(Box::new(batch))) {
            Ok(()) => {
                self.taken += 1;
                Ok(self.taken)
            }
            Err(TrySendError::Full(order)) => Err(Refused::Full(Box::new(order.into_batch()))),
            Err(TrySendError::Disconnected(order)) => {
                self.reader.behind.given_up();
                Err(Refused::Stopped(Box::new(order.into_batch())))
            }
        }
    }

    /// Subscribes to the progress of the submitted batches.
    pub fn progress(&self) -> watch::Receiver<Progress> {
        self.progress.clone()
    }

    /// Returns a reader of the durable entries, usable from any thread.
    pub fn reader(&self) -> &Reader {
        &self.reader
    }

    /// Waits for the queued batches to be written, stops the thread and returns the ledger. Returns `None` if
    /// the thread panicked.
    pub fn close(mut self) -> Option<Ledger> {
        self.finish()
    }

    fn finish(&mut self) -> Option<Ledger> {
        // The thread exits once all senders are dropped.
        self.reader.behind.ask_at(None);
        self.queue = None;
        self.thread.take()?.join().ok()
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.finish();
    }
}

/// Work that runs after a delay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Chore {
    CatchUp,
    Settle,
}

struct Clerk {
    ledger: Ledger,
    told: watch::Sender<Progress>,
}

impl Clerk {
    /// Handles requests until all senders are dropped or a write fails.
    fn attend(mut self, orders: Receiver<Order>) -> Ledger {
        let mut due: Option<(Instant, Chore)> = None;
        loop {
            let next = match due {
                None => orders.recv().map_err(|_| RecvTimeoutError::Disconnected),
                Some((at, Chore::CatchUp)) if at <= Instant::now() => Err(RecvTimeoutError::Timeout),
                Some((at, _)) => orders.recv_timeout(at.saturating_duration_since(Instant::now())),
            };
            let done = match (next, due) {
                (Ok(Order::Write(first)), _) => self.write_gathered(*first, &orders),
                (Ok(Order::CatchUp), _) | (Err(RecvTimeoutError::Timeout), Some((_, Chore::CatchUp))) => {
                    self.ledger.catch_up()
                }
                (Err(RecvTimeoutError::Timeout), _) => self.ledger.settle(),
                (Err(RecvTimeoutError::Disconnected), _) => break,
            };
            if let Err(error) = done {
                // Close the queue first, so that no batch is accepted after the failure is reported.
                drop(orders);
                self.ledger.let_readers_go();
                self.told.send_modify(|progress| progress.failed = Some(Arc::new(error)));
                break;
            }
            due = match due {
                Some((at, Chore::CatchUp)) if self.ledger.is_behind() => Some((at, Chore::CatchUp)),
                _ if self.ledger.is_behind() => Some((Instant::now() + LINGER, Chore::CatchUp)),
                _ if self.ledger.is_settled() => None,
                _ => Some((Instant::now() + IDLE, Chore::Settle)),
            };
        }
        self.ledger
    }

    /// Commits a batch together with the batches queued behind it, and publishes the progress.
    fn write_gathered(&mut self, mut gathered: Batch, orders: &Receiver<Order>) -> Result<(), LedgerError> {
        let (mut count, mut is_asked_for) = (1, false);
        while gathered.entries.len() < COMMIT_ENTRIES_MAX
            && let Ok(order) = orders.try_recv()
        {
            let Order::Write(batch) = order else {
                is_asked_for = true;
                continue;
            };
            gathered.extend(*batch);
            count += 1;
        }
        let appended = self.ledger.commit(gathered)?;
        self.told.send_modify(|progress| {
            progress.batches += count;
            progress.head = appended.head;
        });
        if is_asked_for || self.ledger.is_far_behind() { self.ledger.catch_up() } else { self.ledger.note() }
    }
}
