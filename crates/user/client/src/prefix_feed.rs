//! Passes the updates of a sharded prefix to its followers. The leader and the gateway both do that.
//!
//! The followers share the updates that they have not taken yet. One that falls far behind is dropped, and must
//! begin again with the whole state.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use wire::{
    limits::{BATCH_BYTES_MAX, PREFIX_UPDATE_BYTES_MAX},
    shards::PrefixUpdate,
};

/// The maximum number of updates that a follower may be behind.
const BACKLOG_UPDATES_MAX: usize = 16 * 1024;
/// The maximum size of the updates that a follower may be behind.
const BACKLOG_BYTES_MAX: usize = PREFIX_UPDATE_BYTES_MAX;

/// An update with its share of a follower's backlog.
type QueuedUpdate = (Arc<PrefixUpdate>, OwnedSemaphorePermit);

/// The sending side of all followers of one prefix. When it is dropped, their feeds end.
#[derive(Debug, Default)]
pub struct PrefixFollowers(Vec<Backlog>);

#[derive(Debug)]
struct Backlog {
    queue: mpsc::Sender<QueuedUpdate>,
    free_bytes: Arc<Semaphore>,
}

impl PrefixFollowers {
    /// Adds a follower that gets all updates from now on.
    pub fn add(&mut self) -> PrefixFeed {
        self.0.retain(|backlog| !backlog.queue.is_closed());
        let (queue, updates) = mpsc::channel(BACKLOG_UPDATES_MAX);
        self.0.push(Backlog { queue, free_bytes: Arc::new(Semaphore::new(BACKLOG_BYTES_MAX)) });
        PrefixFeed { updates, held_back: None }
    }

    pub fn publish(&mut self, update: PrefixUpdate) {
        let bytes = u32::try_from(update.size_bytes()).unwrap_or(u32::MAX);
        let update = Arc::new(update);
        self.0.retain(|backlog| {
            let share = Arc::clone(&backlog.free_bytes).try_acquire_many_owned(bytes);
            share.is_ok_and(|share| backlog.queue.try_send((Arc::clone(&update), share)).is_ok())
        });
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.iter().all(|backlog| backlog.queue.is_closed())
    }
}

/// The receiving side of one follower.
#[derive(Debug)]
pub struct PrefixFeed {
    updates: mpsc::Receiver<QueuedUpdate>,
    /// An update that could not be combined with the one before it.
    held_back: Option<Arc<PrefixUpdate>>,
}

impl PrefixFeed {
    /// Returns whether no update is waiting.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.held_back.is_none() && self.updates.is_empty()
    }

    /// Waits for the next update, and adds to it the changes of values that have queued behind it. Returns `None` at
    /// the end of the feed. Cancel-safe.
    pub async fn next(&mut self) -> Option<Arc<PrefixUpdate>> {
        let mut update = match self.held_back.take() {
            Some(update) => update,
            None => self.updates.recv().await?.0,
        };
        let mut bytes = update.size_bytes();
        while bytes < BATCH_BYTES_MAX
            && let Ok((later, share)) = self.updates.try_recv()
        {
            if !later.has_only_values() {
                self.held_back = Some(later);
                break;
            }
            bytes += share.num_permits();
            let combined = Arc::make_mut(&mut update);
            combined.ledger_size = later.ledger_size;
            combined.values.extend(later.values.iter().map(|(key, value)| (Arc::clone(key), value.clone())));
        }
        Some(update)
    }
}

#[cfg(test)]
mod tests {
    use wire::{identity::NodeId, limits::AGREED_VALUE_BYTES_MAX, shards::UpdateKind};

    use super::*;

    fn write(ledger_size: u64, value: &str) -> PrefixUpdate {
        let mut update = PrefixUpdate::new(UpdateKind::Next, ledger_size);
        update.values.insert("world/a".into(), Some(value.into()));
        update
    }

    #[tokio::test]
    async fn queued_writes_are_combined_but_never_across_a_change_of_the_shards() {
        let mut followers = PrefixFollowers::default();
        let mut feed = followers.add();
        let departure =
            PrefixUpdate { departed: vec![NodeId([1; 32])], ..PrefixUpdate::new(UpdateKind::Next, 3) };
        for update in [write(1, "old"), write(2, "new"), departure.clone()] {
            followers.publish(update);
        }
        drop(followers);
        assert_eq!(feed.next().await.as_deref(), Some(&write(2, "new")));
        assert_eq!(feed.next().await.as_deref(), Some(&departure));
        assert_eq!(feed.next().await, None);
    }

    #[tokio::test]
    async fn a_follower_that_falls_far_behind_is_dropped_and_holds_up_no_other() {
        let mut followers = PrefixFollowers::default();
        let mut slow = followers.add();
        let mut quick = followers.add();
        let value = "x".repeat(AGREED_VALUE_BYTES_MAX);
        let count = (BACKLOG_BYTES_MAX / AGREED_VALUE_BYTES_MAX) as u64 + 10;
        for ledger_size in 1..=count {
            followers.publish(write(ledger_size, &value));
            assert_eq!(quick.next().await.map(|update| update.ledger_size), Some(ledger_size));
        }
        let mut last = 0;
        while let Some(update) = slow.next().await {
            last = update.ledger_size;
        }
        assert!((1..count).contains(&last), "it gets no update after the one that it has missed: {last}");
    }
}
