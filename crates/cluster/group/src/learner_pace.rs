//! Sends entries to a member without a vote in fewer and larger appends.
//!
//! No commit waits for such a member, but each append costs the leader a message, and the member a synced write.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use tokio::time::{Instant, sleep_until};

use crate::view::{CAUGHT_UP_LAG, ViewWatch};

/// The time from one small append to the next. It is far below the heartbeat interval.
const APPEND_INTERVAL: Duration = Duration::from_millis(40);
/// An append of this many entries is followed by no pause. So a member catches up at full speed, and then counts as caught up.
const LARGE_APPEND_ENTRIES: u64 = CAUGHT_UP_LAG / 2;

/// Clones share the view, which exists only once Raft has started.
#[derive(Clone, Default)]
pub(crate) struct LearnerPace(Arc<OnceLock<ViewWatch>>);

impl LearnerPace {
    pub(crate) fn set_views(&self, views: ViewWatch) {
        self.0.get_or_init(|| views);
    }

    /// Waits after an append of `entries` to `member`, so that further entries gather.
    pub(crate) async fn pause(&self, member: u64, entries: u64, sent_at: Instant) {
        let is_small = (1..LARGE_APPEND_ENTRIES).contains(&entries);
        if is_small && self.0.get().is_some_and(|views| !views.votes(member)) {
            sleep_until(sent_at + APPEND_INTERVAL).await;
        }
    }
}
