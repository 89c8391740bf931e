//! Tells the core the time of its timers, which advances with the monotonic clock.
//!
//! That time begins at the date of the takeover, so that a period from an earlier term can go on. It dates no entry: a
//! suspend or a correction moves the machine's clock away from it.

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
        self.started_ms.saturating_add(self.elapsed_ms())
    }

    /// Returns when the term began, by the machine's clock as it is now. The result changes when that clock is set.
    pub(super) fn start_date_ms(&self) -> u64 {
        unix_now_ms().saturating_sub(self.elapsed_ms())
    }

    fn elapsed_ms(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    pub(super) fn instant(&self, at_ms: u64) -> tokio::time::Instant {
        let after_ms = at_ms.saturating_sub(self.started_ms);
        tokio::time::Instant::from_std(self.started) + Duration::from_millis(after_ms)
    }
}
