//! Tells the core the time of the ledger's entries, which advances with the monotonic clock.

use std::time::{Duration, Instant};

use ledger::unix_now_ms;
use record::ledger::may_follow;

pub(super) struct TermClock {
    started: Instant,
    /// The Unix time of `started`.
    started_ms: u64,
}

impl TermClock {
    /// Starts at the Unix time, or at the time of the ledger's last entry if the Unix time may not follow it.
    pub(super) fn start(last_entry_ms: u64) -> Self {
        let now_ms = unix_now_ms();
        let started_ms = if may_follow(last_entry_ms, now_ms) { now_ms } else { last_entry_ms };
        Self { started: Instant::now(), started_ms }
    }

    pub(super) fn now_ms(&self) -> u64 {
        let elapsed_ms = u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.started_ms.saturating_add(elapsed_ms)
    }

    pub(super) fn instant(&self, at_ms: u64) -> tokio::time::Instant {
        let after_ms = at_ms.saturating_sub(self.started_ms);
        tokio::time::Instant::from_std(self.started) + Duration::from_millis(after_ms)
    }
}
