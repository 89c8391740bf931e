//! Lets the leader replicate an entry while its own disk is still writing it.
//!
//! This module reports such a write to openraft as complete immediately. Until the write really completes, the entry is
//! neither applied nor announced as committed. A crash of the leader in that window may lose the entry, but no client has
//! been told of it.
//!
//! Every other write holds Raft up until it is on disk. openraft takes a report to cover all earlier writes, so no write
//! may be reported early while another kind is in flight.

use std::{io, sync::Arc};

use openraft::{
    RaftTypeConfig, entry::RaftEntry, errors::Unreachable, raft::AppendEntriesRequest, storage::IOFlushed,
};
use tokio::sync::watch;

use crate::raft_types::Vote;

/// Tracks the entries that Raft can read but that may not be on this member's disk yet.
#[derive(Debug, Clone)]
pub struct Unsynced {
    member: u64,
    in_flight: Arc<watch::Sender<WritesInFlight>>,
}

#[derive(Debug, Default)]
struct WritesInFlight {
    /// The first index of each write in flight. Writes complete in order.
    firsts: Vec<u64>,
    /// The error of a failed write, after which all waits fail.
    failed: Option<String>,
}

/// A write in flight. [`LogWrite::complete`] notifies its waiters.
pub struct LogWrite {
    unsynced: Unsynced,
    first: u64,
    outcome: io::Result<()>,
}

impl Drop for LogWrite {
    fn drop(&mut self) {
        self.unsynced.in_flight.send_modify(|in_flight| {
            if let Some(slot) = in_flight.firsts.iter().position(|first| *first == self.first) {
                in_flight.firsts.remove(slot);
            }
            if let Err(error) = &self.outcome {
                in_flight.failed.get_or_insert_with(|| error.to_string());
            }
        });
    }
}

impl LogWrite {
    /// Reports the result of the write.
    pub fn complete(mut self, outcome: io::Result<()>) {
        self.outcome = outcome;
    }
}

impl Unsynced {
    #[must_use]
    pub fn of(member: u64) -> Self {
        Self { member, in_flight: Arc::new(watch::Sender::default()) }
    }

    fn leads(&self, vote: &Vote) -> bool {
        vote.committed && vote.leader_id.voted_for == self.member
    }

    /// Adjusts the stored vote at startup. A former leader must be elected again, because followers may hold
    /// entries of its term that its disk lost. Resuming that term would assign the same indices to different
    /// entries.
    #[must_use]
    pub fn startup_vote(&self, mut vote: Vote) -> Vote {
        vote.committed &= !self.leads(&vote);
        vote
    }

    /// Writes `entries`, which must already be readable. `start` hands the write to the disk.
    ///
    /// If `vote` makes this member the leader, does not wait for the disk. A membership change always waits, because the
    /// next one must not start before it is committed.
    ///
    /// # Errors
    /// Fails if `start` fails, or if a write has failed.
    pub async fn write<C: RaftTypeConfig, F: Future<Output = io::Result<()>>>(
        &self,
        vote: Option<Vote>,
        entries: Vec<C::Entry>,
        flushed: IOFlushed<C>,
        start: impl FnOnce(LogWrite) -> F,
    ) -> io::Result<()> {
        if let Some(first) = entries.first().map(RaftEntry::index) {
            let is_early = vote.is_some_and(|vote| self.leads(&vote))
                && entries.iter().all(|entry| entry.get_membership().is_none())
                && self.in_flight.borrow().failed.is_none();
            self.in_flight.send_modify(|in_flight| in_flight.firsts.push(first));
            let outcome = Err(io::Error::other("the log writer has stopped"));
            start(LogWrite { unsynced: self.clone(), first, outcome }).await?;
            if !is_early {
                self.until_synced(u64::MAX).await?;
            }
        }
        flushed.io_completed(Ok(()));
        Ok(())
    }

    /// Waits until the entries that `request` announces as committed are on disk. A leader with a stalled disk blocks here, so
    /// its heartbeats stop and another leader is elected.
    ///
    /// # Errors
    /// Fails if a write has failed.
    pub async fn until_sendable<C: RaftTypeConfig>(
        &self,
        request: &AppendEntriesRequest<C>,
    ) -> Result<(), Unreachable<C>> {
        let Some(committed) = &request.leader_commit else { return Ok(()) };
        self.until_synced(committed.index).await.map_err(|error| Unreachable::new(&error))
    }

    /// Waits until all entries up to index `last` are on disk.
    ///
    /// # Errors
    /// Fails if a write has failed.
    pub async fn until_synced(&self, last: u64) -> io::Result<()> {
        let mut in_flight = self.in_flight.subscribe();
        let ended = in_flight.wait_for(|in_flight| {
            in_flight.failed.is_some() || in_flight.firsts.iter().all(|first| *first > last)
        });
        let ended = ended.await.map_err(io::Error::other)?;
        ended.failed.as_ref().map_or(Ok(()), |reason| Err(io::Error::other(reason.clone())))
    }
}
