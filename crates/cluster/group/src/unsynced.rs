//! Lets the leader replicate an entry while its own disk is still writing it.
//!
//! openraft would wait for the leader's disk first, so this module reports the write as complete immediately.
//! Until the write really completes, the entry is neither applied nor announced as committed. A crash of the
//! leader in that window may lose the entry, but no client has been told of it.

use std::{io, sync::Arc};

use openraft::{RaftLogId, RaftTypeConfig, Vote, entry::RaftPayload, storage::LogFlushed};
use tokio::sync::watch;

/// Tracks the entries that Raft considers written but that may not be on this member's disk yet.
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
pub struct LogWrite<C: RaftTypeConfig>(WriteCompletion<C>);

enum WriteCompletion<C: RaftTypeConfig> {
    Raft(LogFlushed<C>),
    Early(EarlyAck),
}

/// A write, starting at index `first`, that was already reported to Raft as complete.
struct EarlyAck {
    unsynced: Unsynced,
    first: u64,
    outcome: io::Result<()>,
}

impl Drop for EarlyAck {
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

impl<C: RaftTypeConfig> LogWrite<C> {
    /// Reports the result of the write.
    pub fn complete(self, outcome: io::Result<()>) {
        match self.0 {
            WriteCompletion::Raft(flushed) => flushed.log_io_completed(outcome),
            WriteCompletion::Early(mut ack) => ack.outcome = outcome,
        }
    }
}

impl Unsynced {
    #[must_use]
    pub fn of(member: u64) -> Self {
        Self { member, in_flight: Arc::new(watch::Sender::default()) }
    }

    fn leads(&self, vote: &Vote<u64>) -> bool {
        vote.committed && vote.leader_id.voted_for() == Some(self.member)
    }

    /// Adjusts the stored vote at startup. A former leader must be elected again, because followers may hold
    /// entries of its term that its disk lost. Resuming that term would assign the same indices to different
    /// entries.
    #[must_use]
    pub fn startup_vote(&self, mut vote: Vote<u64>) -> Vote<u64> {
        vote.committed &= !self.leads(&vote);
        vote
    }

    /// Registers a write of `entries`, which must already be readable. If `vote` makes this member the
    /// leader, reports the write to Raft as complete, so that replication starts. A membership change waits
    /// for the disk, because the next one must not start before it is committed.
    pub fn begin<C: RaftTypeConfig<NodeId = u64>>(
        &self,
        vote: Option<&Vote<u64>>,
        entries: &[C::Entry],
        flushed: LogFlushed<C>,
    ) -> LogWrite<C> {
        let leads = vote.is_some_and(|vote| self.leads(vote));
        let first = entries.first().map(|entry| entry.get_log_id().index);
        let Some(first) = first.filter(|_| {
            leads
                && entries.iter().all(|entry| entry.get_membership().is_none())
                && self.in_flight.borrow().failed.is_none()
        }) else {
            return LogWrite(WriteCompletion::Raft(flushed));
        };
        self.in_flight.send_modify(|in_flight| in_flight.firsts.push(first));
        flushed.log_io_completed(Ok(()));
        let outcome = Err(io::Error::other("the log writer has stopped"));
        LogWrite(WriteCompletion::Early(EarlyAck { unsynced: self.clone(), first, outcome }))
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
