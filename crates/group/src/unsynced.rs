//! The member that leads asks the others for a change while its own disk still writes it.
//!
//! Raft would wait for that disk first. So it is told at once that a change is written. What follows from that waits here until it is
//! true: no change is taken in, and nobody hears that it is decided. Until then it rests on the other members alone, and a crash of
//! this one may lose it, of which nobody was told.

use std::{io, sync::Arc};

use openraft::{RaftLogId, RaftTypeConfig, Vote, entry::RaftPayload, storage::LogFlushed};
use tokio::sync::watch;

/// The changes that Raft takes for written, and the disk of this member may lack.
#[derive(Debug, Clone)]
pub struct Unsynced {
    member: u64,
    waiting: Arc<watch::Sender<Waiting>>,
}

#[derive(Debug, Default)]
struct Waiting {
    /// Where each run of changes begins that the disk still writes. They are written in their order.
    firsts: Vec<u64>,
    /// Why nothing more can be written.
    failed: Option<String>,
}

/// Changes on their way to the disk, and who is to hear of it.
pub struct Syncing<C: RaftTypeConfig>(Waits<C>);

enum Waits<C: RaftTypeConfig> {
    Raft(LogFlushed<C>),
    Others(Promise),
}

/// That the changes from an index on will be written.
struct Promise {
    unsynced: Unsynced,
    first: u64,
    outcome: io::Result<()>,
}

impl Drop for Promise {
    fn drop(&mut self) {
        self.unsynced.waiting.send_modify(|waiting| {
            if let Some(place) = waiting.firsts.iter().position(|first| *first == self.first) {
                waiting.firsts.remove(place);
            }
            if let Err(error) = &self.outcome {
                waiting.failed.get_or_insert_with(|| error.to_string());
            }
        });
    }
}

impl<C: RaftTypeConfig> Syncing<C> {
    /// The disk has them, or cannot.
    pub fn end(self, outcome: io::Result<()>) {
        match self.0 {
            Waits::Raft(flushed) => flushed.log_io_completed(outcome),
            Waits::Others(mut promise) => promise.outcome = outcome,
        }
    }
}

impl Unsynced {
    /// Those of a member that takes part.
    #[must_use]
    pub fn of(member: u64) -> Self {
        Self { member, waiting: Arc::new(watch::Sender::default()) }
    }

    fn leads(&self, vote: &Vote<u64>) -> bool {
        vote.committed && vote.leader_id.voted_for() == Some(self.member)
    }

    /// The vote with which a member begins. Where it led, the others may have changes of its term that its disk has lost: it must be
    /// elected anew, for in that term it would give others the same places.
    #[must_use]
    pub fn begin_with(&self, mut vote: Vote<u64>) -> Vote<u64> {
        vote.committed &= !self.leads(&vote);
        vote
    }

    /// These entries are being written, and can be read. Raft hears at once that they are written, where this member was elected by
    /// this vote: then they are its own, and the others are to be asked. A change of the members waits for the disk, for the next one
    /// may not begin before it is decided.
    pub fn begin<C: RaftTypeConfig<NodeId = u64>>(
        &self,
        vote: Option<&Vote<u64>>,
        entries: &[C::Entry],
        flushed: LogFlushed<C>,
    ) -> Syncing<C> {
        let leads = vote.is_some_and(|vote| self.leads(vote));
        let first = entries.first().map(|entry| entry.get_log_id().index);
        let Some(first) = first.filter(|_| {
            leads
                && entries.iter().all(|entry| entry.get_membership().is_none())
                && self.waiting.borrow().failed.is_none()
        }) else {
            return Syncing(Waits::Raft(flushed));
        };
        self.waiting.send_modify(|waiting| waiting.firsts.push(first));
        flushed.log_io_completed(Ok(()));
        let outcome = Err(io::Error::other("the log is not written any more"));
        Syncing(Waits::Others(Promise { unsynced: self.clone(), first, outcome }))
    }

    /// Waits until the disk has all changes up to this index.
    ///
    /// # Errors
    /// When it cannot write them.
    pub async fn until_synced(&self, last: u64) -> io::Result<()> {
        let mut waiting = self.waiting.subscribe();
        let ended = waiting
            .wait_for(|waiting| waiting.failed.is_some() || waiting.firsts.iter().all(|first| *first > last));
        let ended = ended.await.map_err(io::Error::other)?;
        ended.failed.as_ref().map_or(Ok(()), |reason| Err(io::Error::other(reason.clone())))
    }
}
