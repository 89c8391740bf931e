//! Defines what `coordinator lock` and its guard tell each other. Each message is a line of JSON.

use serde::{Deserialize, Serialize};
use wire::participant::Place;

use super::signals::ReceivedSignal;

/// The part of a lease that lies between SIGTERM and SIGKILL.
const NOTICE_PERCENT: u64 = 20;

/// How long the command may run, by [the clock](super::clock).
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Lease {
    pub(super) terminate_at_ms: u64,
    pub(super) kill_at_ms: u64,
}

impl Lease {
    /// Returns the lease of a heartbeat that was sent at this time, and then answered.
    pub(super) fn after(sent_ms: u64, place: &Place) -> Self {
        let kill_at_ms = sent_ms.saturating_add(place.lease_ms);
        Self { terminate_at_ms: kill_at_ms - place.lease_ms / 100 * NOTICE_PERCENT, kill_at_ms }
    }

    pub(super) fn notice_ms(self) -> u64 {
        self.kill_at_ms - self.terminate_at_ms
    }

    /// Returns whether the next heartbeat has time to arrive.
    pub(super) fn is_fresh(self, now_ms: u64) -> bool {
        now_ms + self.notice_ms() < self.terminate_at_ms
    }
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) enum Order {
    /// The first order. `number` is that of the lock's holder.
    Start {
        number: u64,
        lease: Lease,
    },
    Renew(Lease),
    /// The lease will not be renewed.
    Stop,
    /// Passes a signal on, unless the command has got it already.
    Signal(ReceivedSignal),
}

/// How the command has ended.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Report {
    /// Within its lease, with this code.
    Exited(u8),
    /// Within its lease, by the signal with this number.
    Signalled(i32),
    NotStarted(String),
    /// The lease ran out.
    Stopped,
    /// The lease ran out, and a process has survived SIGKILL. It may belong to another user.
    Unstoppable,
}

pub(super) fn line(message: &impl Serialize) -> String {
    format!("{}\n", serde_json::json!(message))
}
