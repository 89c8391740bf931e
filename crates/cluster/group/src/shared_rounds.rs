//! Lets concurrent reads share one round of messages that confirms the leader.
//!
//! A read may use only a round that begins after the read has arrived: an earlier one says nothing about an election
//! in between. So the reads that arrive during a round share the next one.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::Mutex;

pub(crate) struct SharedRounds<T> {
    /// The number of rounds that have begun.
    begun: AtomicU64,
    /// The number and result of the last round that ended. Locked while a round runs.
    last: Mutex<Option<(u64, T)>>,
}

impl<T: Clone> SharedRounds<T> {
    pub(crate) fn new() -> Self {
        Self { begun: AtomicU64::new(0), last: Mutex::new(None) }
    }

    /// Returns the result of a round that begins after this call. Runs `round` unless another caller runs one.
    pub(crate) async fn next(&self, round: impl Future<Output = T>) -> T {
        let begun_before = self.begun.load(Ordering::SeqCst);
        let mut last = self.last.lock().await;
        if let Some((number, result)) = &*last
            && *number > begun_before
        {
            return result.clone();
        }
        let number = self.begun.fetch_add(1, Ordering::SeqCst) + 1;
        let result = round.await;
        *last = Some((number, result.clone()));
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn reads_that_arrive_during_a_round_share_the_next_one() {
        let rounds = SharedRounds::new();
        let count = AtomicU64::new(0);
        let read = || {
            rounds.next(async {
                tokio::task::yield_now().await;
                count.fetch_add(1, Ordering::Relaxed) + 1
            })
        };
        assert_eq!(tokio::join!(biased; read(), read(), read()), (1, 2, 2));
        assert_eq!(read().await, 3);
    }
}
