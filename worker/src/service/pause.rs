//! Pauses and resumes a worker.
//!
//! A paused worker cancels its computations, but keeps its tickets, its checkpoints and its uncounted ballots. It stays
//! connected, so that the coordinator can fetch its outcomes. The coordinator keeps a claim to each replica, as after an
//! orderly departure, and leases it again when the pause ends.
//!
//! A coordinator that knows no pauses would wait for the replicas, so the worker disconnects from it instead.

use std::time::Duration;

use tokio::time::Instant;
use tracing::info;

use super::{Drain, IDLE_BYTES_MAX, Service};

/// How long the computations go on in order to write their checkpoints.
const SAVING_TIME: Duration = Duration::from_millis(500);
/// The time from the halt until the cards are released. Other workers of this process may still be saving until then.
const RELEASE_DELAY: Duration = Duration::from_millis(800);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pause {
    No,
    /// The computations write checkpoints at their next opportunity. The coordinator knows nothing yet.
    Saving {
        until: Instant,
    },
    Halted {
        since: Instant,
    },
}

impl Pause {
    /// Waits until the time for saving is over. In the other states it waits for ever.
    pub(super) async fn saved(self) {
        match self {
            Self::Saving { until } => tokio::time::sleep_until(until).await,
            Self::No | Self::Halted { .. } => std::future::pending().await,
        }
    }
}

impl Service {
    pub(super) fn is_halted(&self) -> bool {
        matches!(self.pause, Pause::Halted { .. })
    }

    pub(super) async fn set_paused(&mut self, is_paused: bool) {
        match (self.pause, is_paused) {
            (Pause::No, true) if self.executor.checkpoints.set_urgent(true) => {
                self.pause = Pause::Saving { until: Instant::now() + SAVING_TIME };
            }
            (Pause::No, true) => self.halt().await,
            (Pause::Saving { .. }, false) => {
                self.executor.checkpoints.set_urgent(false);
                self.pause = Pause::No;
            }
            // A draining worker gets no leases, so it would lose its claims by asking for them.
            (Pause::Halted { .. }, false) if self.drain == Drain::No => self.resume().await,
            _ => {}
        }
    }

    /// A replica stays in `running` until its computation has ended, because that may still yield a ballot.
    pub(super) async fn halt(&mut self) {
        self.pause = Pause::Halted { since: Instant::now() };
        self.has_halted_since_hello = true;
        self.stop_computing();
        self.executor.halt();
        info!("paused: this worker computes nothing, and keeps its checkpoints");
        self.send_heartbeat(Vec::new()).await;
    }

    async fn resume(&mut self) {
        self.pause = Pause::No;
        self.running.clear();
        self.executor.end_halt();
        info!("resumed: this worker takes tasks again");
        // An older coordinator takes the worker for a draining one, until that joins again.
        self.session.take_if(|session| !session.knows_pauses);
        self.send_heartbeat(Vec::new()).await;
    }

    /// Tells the coordinator what has changed since the hello of a session that has just begun.
    pub(super) async fn report_pause(&mut self) {
        if self.is_halted() {
            self.send_heartbeat(Vec::new()).await;
        } else if self.has_halted_since_hello {
            // The hello has named replicas that have been cancelled.
            self.session = None;
        }
    }

    pub(super) fn do_paused_chores(&mut self) {
        let Pause::Halted { since } = self.pause else { return };
        // A computation that loses its card before it has seen its cancellation discards its checkpoints.
        let is_in_lane = self.running.values().any(|running| running.control.whereabouts().unit.is_some());
        if since.elapsed() >= RELEASE_DELAY && !is_in_lane {
            self.executor.release();
        }
        self.leave_older_coordinator();
    }

    /// Leaves a coordinator that knows no pauses, once that has fetched no outcome since the last round of chores.
    fn leave_older_coordinator(&mut self) {
        let Some(session) = self.session.as_mut().filter(|session| !session.knows_pauses) else { return };
        let sent_bytes = session.connection.traffic().sent_bytes;
        let earlier = session.paused_sent_bytes.replace(sent_bytes);
        if earlier.is_some_and(|earlier| sent_bytes <= earlier + IDLE_BYTES_MAX) {
            info!("leaving until the pause ends, because the coordinator is too old to know pauses");
            self.session = None;
        }
    }
}
