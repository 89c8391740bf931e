//! Batches outgoing ballots into as few frames and signatures as possible.
//!
//! Batching adds no delay: the service flushes the batch as soon as no further result is ready.

use wire::{
    ballot::Ballot,
    bundle::{BallotBundle, BundleItem},
    identity::SecretKey,
    limits::{FRAME_BATCH_BYTES_MAX, FRAME_ITEMS_MAX},
    message::WorkerMessage,
};

/// Unsigned ballots, in arrival order.
#[derive(Debug, Default)]
pub(crate) struct BallotBatcher {
    ballots: Vec<BundleItem<Ballot>>,
}

impl BallotBatcher {
    pub(crate) fn reserve(&mut self, ballots: usize) {
        self.ballots.reserve(ballots);
    }

    pub(crate) fn enqueue(&mut self, vote: impl IntoIterator<Item = BundleItem<Ballot>>) {
        self.ballots.extend(vote);
    }

    /// Returns whether there are enough ballots to fill a frame.
    pub(crate) fn is_full(&self) -> bool {
        self.ballots.len() >= FRAME_ITEMS_MAX
    }

    /// Drains all ballots into bundles signed with `key`.
    pub(crate) fn take(&mut self, key: &SecretKey) -> Vec<WorkerMessage> {
        let mut messages = Vec::new();
        while !self.ballots.is_empty() {
            let rest = self.ballots.split_off(self.frame_len());
            let bundle = std::mem::replace(&mut self.ballots, rest);
            messages.push(WorkerMessage::Cast(BallotBundle::sign(bundle, key)));
        }
        messages
    }

    /// Returns how many leading ballots fit in one frame, and at least 1.
    fn frame_len(&self) -> usize {
        let mut bytes = 0;
        let fits = |vote: &&BundleItem<Ballot>| {
            bytes += vote.outcome.as_ref().map_or(0, Vec::len);
            bytes <= FRAME_BATCH_BYTES_MAX
        };
        self.ballots.iter().take(FRAME_ITEMS_MAX).take_while(fits).count().max(1)
    }
}
