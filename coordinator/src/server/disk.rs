//! The ledger on this coordinator's own disk, for all that write there.

use std::{
    path::Path,
    sync::{Arc, Mutex, PoisonError},
};

use journal::{Journal, Operation};
use tokio::sync::watch;
use wire::{head::SignedHead, identity::SecretKey};

use crate::{
    ledger::{Batch, Committer, Durability, Ledger, LedgerError, Progress, Reader, Refused, Writer},
    server::{ServeError, core::RestoreError},
};

/// A longer batch means load, under which the vote should keep its processor.
const YIELD_ENTRIES_MAX: usize = 16;

/// Where a coordinator keeps its state, and who it is.
#[derive(Debug, Clone, Copy)]
pub struct Home<'h> {
    /// Its key.
    pub key: &'h SecretKey,
    /// Its state directory.
    pub state_dir: &'h Path,
    /// Whether the state outlives the program.
    pub durability: Durability,
}

/// A handle that can be cloned.
#[derive(Clone)]
pub struct Disk {
    /// None once it is closed.
    writer: Arc<Mutex<Option<Writer>>>,
    progress: watch::Receiver<Progress>,
    reader: Reader,
    journal: Journal,
}

impl Disk {
    /// Opens the ledger of a coordinator.
    ///
    /// # Errors
    /// [`ServeError`] when it cannot be used.
    pub fn open(home: Home<'_>) -> Result<Self, ServeError> {
        let ledger = Ledger::open(home.state_dir, home.key, home.durability)?;
        let journal = ledger.journal().clone();
        let writer = Writer::start(ledger).map_err(RestoreError::Thread)?;
        let (progress, reader) = (writer.progress(), writer.reader().clone());
        Ok(Self { writer: Arc::new(Mutex::new(Some(writer))), progress, reader, journal })
    }

    pub fn journal(&self) -> &Journal {
        &self.journal
    }

    /// Drops what a group left in the journal, for a coordinator that is a member no more.
    pub fn leave_group(&self) {
        self.journal.stage(|contents| contents.member.map(|_| Operation::Reset { member: None }));
    }

    /// Takes a batch, as [`Writer::try_submit`].
    ///
    /// # Errors
    /// [`Refused`], with the batch.
    pub fn submit(&self, batch: Batch) -> Result<u64, Refused> {
        match &mut *self.writer.lock().unwrap_or_else(PoisonError::into_inner) {
            Some(writer) => writer.try_submit(batch),
            None => Err(Refused::Stopped(Box::new(batch))),
        }
    }

    /// As [`Disk::submit`], as soon as there is room.
    ///
    /// # Errors
    /// What stopped the ledger.
    pub async fn hand_over(&self, mut batch: Batch) -> Result<u64, Arc<LedgerError>> {
        let mut progress = self.progress.clone();
        loop {
            match self.submit(batch) {
                Ok(number) => return Ok(number),
                Err(Refused::Full(refused)) => {
                    batch = *refused;
                    progress.changed().await.map_err(|_| self.stopped())?;
                }
                Err(Refused::Stopped(_)) => return Err(self.stopped()),
            }
        }
    }

    /// Waits until a batch is written that was handed over; returns the head then. It is durable, unless the batch would come again.
    ///
    /// # Errors
    /// What stopped the ledger.
    pub async fn written(&self, batch: u64) -> Result<SignedHead, Arc<LedgerError>> {
        let mut progress = self.progress.clone();
        let written = progress.wait_for(|progress| progress.failed.is_some() || progress.batches >= batch);
        let written = written.await.map_err(|_| self.stopped())?;
        written.failed.clone().map_or(Ok(written.head), Err)
    }

    /// Writes a batch, as [`Disk::hand_over`] and [`Disk::written`].
    ///
    /// # Errors
    /// What stopped the ledger.
    pub async fn write(&self, batch: Batch) -> Result<SignedHead, Arc<LedgerError>> {
        self.written(self.hand_over(batch).await?).await
    }

    /// Waits until the disk has all that was written; returns the head of it.
    ///
    /// # Errors
    /// As [`Disk::write`].
    pub async fn settle(&self) -> Result<SignedHead, Arc<LedgerError>> {
        self.write(Batch { settles: true, ..Batch::default() }).await
    }

    /// Why nothing more is taken.
    fn stopped(&self) -> Arc<LedgerError> {
        let failed = self.progress.borrow().failed.clone();
        failed.unwrap_or_else(|| Arc::new(LedgerError::Stopped { path: self.reader.path().to_owned() }))
    }

    /// The last head.
    pub fn head(&self) -> SignedHead {
        self.progress.borrow().head
    }

    /// How far it is, as it goes on.
    pub fn progress(&self) -> watch::Receiver<Progress> {
        self.progress.clone()
    }

    /// Reads what is durable.
    pub fn reader(&self) -> &Reader {
        &self.reader
    }

    /// Writes what was taken, and closes the ledger in order. Blocks on the disk.
    pub fn close(&self) {
        let writer = self.writer.lock().unwrap_or_else(PoisonError::into_inner).take();
        drop(writer);
    }
}

/// While this coordinator is alone, what is on its disk counts. Nobody else writes there then, so that the numbers of the batches are
/// those that it was given.
impl Committer for Disk {
    fn try_submit(&mut self, batch: Batch) -> Result<u64, Refused> {
        let is_short = batch.entries.len() <= YIELD_ENTRIES_MAX;
        let number = self.submit(batch)?;
        if is_short {
            // The ledger's thread may have been woken on this processor, where it would wait for this thread.
            std::thread::yield_now();
        }
        Ok(number)
    }

    fn progress(&self) -> watch::Receiver<Progress> {
        self.progress.clone()
    }

    fn reader(&self) -> &Reader {
        &self.reader
    }
}
