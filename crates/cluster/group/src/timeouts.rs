//! Derives a member's timeouts from the round trip and from recent stalls.
//!
//! A stall is a delay that the network does not explain: a process waited for a processor or for its disk.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

/// The leader's heartbeat interval.
pub const HEARTBEAT_MS: u64 = 150;
/// The range of election timeouts. openraft's timer is off, but a follower refuses to vote for `ELECTION_MS.end` after the
/// leader's last message.
pub const ELECTION_MS: std::ops::Range<u64> = 250..350;

const HEARTBEAT: Duration = Duration::from_millis(HEARTBEAT_MS);
pub(crate) const LEASE: Duration = Duration::from_millis(ELECTION_MS.end);
/// [`MeasuredDelays::overdue_after`] without any delays.
const OVERDUE_AFTER: Duration = Duration::from_secs(2);
/// Longer measurements count as these, so that the timeouts are bounded.
const ROUND_TRIP_MAX: Duration = Duration::from_secs(2);
const STALL_MAX: Duration = Duration::from_secs(1);
/// A longer stall was a fault, such as a suspended machine, and says nothing about the next one.
const FAULT_AFTER: Duration = Duration::from_secs(5);
const STALL_HALF_LIFE: Duration = Duration::from_secs(10);

/// The longest recent stall. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct RecentStalls(Arc<Mutex<Duration>>);

impl RecentStalls {
    fn longest(&self) -> MutexGuard<'_, Duration> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn record(&self, stall: Duration) {
        if stall < FAULT_AFTER {
            let mut longest = self.longest();
            *longest = stall.clamp(*longest, STALL_MAX);
        }
    }

    pub(crate) fn decay(&self, elapsed: Duration) {
        let mut longest = self.longest();
        *longest = longest.mul_f64(0.5_f64.powf(elapsed.div_duration_f64(STALL_HALF_LIFE)));
    }

    pub(crate) fn with_round_trip(&self, round_trip: Duration) -> MeasuredDelays {
        MeasuredDelays { round_trip: round_trip.min(ROUND_TRIP_MAX), stall: *self.longest() }
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct MeasuredDelays {
    round_trip: Duration,
    stall: Duration,
}

impl MeasuredDelays {
    /// Extends a timeout that suits idle machines on a fast network. QUIC needs three round trips for 64 KiB on a new
    /// connection, and one more after a lost packet.
    pub(crate) fn extend(self, timeout: Duration) -> Duration {
        timeout + 4 * self.round_trip + 2 * self.stall
    }

    pub(crate) fn append_timeout(self) -> Duration {
        self.extend(HEARTBEAT)
    }

    /// A read may have to wait for one heartbeat to end, and then for its own.
    pub(crate) fn read_timeout(self) -> Duration {
        2 * self.append_timeout()
    }

    pub(crate) fn poll_timeout(self) -> Duration {
        HEARTBEAT + self.round_trip * 3 / 2 + self.stall
    }

    /// The longest silence of a leader that does not stall. A leader with openraft 0.9 checks its timer every
    /// 1.5 intervals. No leader sends a heartbeat before the last one is answered.
    pub(crate) fn heartbeat_gap(self) -> Duration {
        HEARTBEAT * 3 / 2 + self.round_trip
    }

    /// The silence after which a member looks for a new leader.
    pub(crate) fn election_timeout(self) -> Duration {
        LEASE + 2 * self.round_trip + 2 * self.stall
    }

    /// The time without a leader's message after which a member stops deferring to others.
    pub(crate) fn overdue_after(self) -> Duration {
        self.extend(OVERDUE_AFTER) + self.election_timeout()
    }
}
