//! Defines what `coordinator lock` and its guard tell each other. Each message is a line of JSON.

use serde::{Deserialize, Serialize};
use wire::participant::Place;

/// The share of a lease that a command has between SIGTERM and SIGKILL is one in this number.
const LEASE_PER_NOTICE: u64 = 5;

/// How long the command may run, by [the clock](super::clock).
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Lease {
    pub(super) terminate_at_ms: u64,
    pub(super) kill_at_ms: u64,
}

impl Lease {
    pub(super) const OVER: Self = Self { terminate_at_ms: 0, kill_at_ms: 0 };

    /// Returns the lease of a heartbeat that was sent at this time, and then answered.
    pub(super) fn after(sent_ms: u64, place: &Place) -> Self {
        let kill_at_ms = sent_ms.saturating_add(place.lease_ms);
        Self { terminate_at_ms: kill_at_ms - place.lease_ms / LEASE_PER_NOTICE, kill_at_ms }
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
    /// Passes SIGINT on.
    Interrupt,
    /// The command has got SIGINT already.
    TerminalHasInterrupted,
    /// Passes SIGTERM on.
    Terminate,
}

/// How the command has ended.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Report {
    /// Within its lease, with this code. A signal counts as 128 plus its number, as in a shell.
    Exited(u8),
    NotStarted(String),
    /// The lease ran out.
    Stopped,
    /// The lease ran out, and a process has survived SIGKILL. It may belong to another user.
    Unstoppable,
}

pub(super) fn line(message: &impl Serialize) -> String {
    format!("{}\n", serde_json::json!(message))
}
