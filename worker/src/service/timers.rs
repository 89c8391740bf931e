//! Times a worker's heartbeats and its chores. A large cluster asks for rare heartbeats, but the chores keep their rate.

use std::time::Duration;

use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

const CHORES_INTERVAL_MAX: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Timer {
    Heartbeat,
    Chores,
}

#[derive(Debug)]
pub(crate) struct Timers {
    heartbeat: Interval,
    /// When the last heartbeat was due.
    last_heartbeat: Instant,
    chores: Interval,
}

fn ticking(first: Instant, period: Duration) -> Interval {
    let mut interval = interval_at(first, period);
    interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
    interval
}

impl Timers {
    pub(crate) fn new() -> Self {
        Self::starting_now(CHORES_INTERVAL_MAX)
    }

    /// Both timers start together, so that they wake an idle worker only once.
    fn starting_now(heartbeat: Duration) -> Self {
        let now = Instant::now();
        Self {
            heartbeat: ticking(now, heartbeat),
            last_heartbeat: now,
            chores: ticking(now, heartbeat.min(CHORES_INTERVAL_MAX)),
        }
    }

    /// The first heartbeat of a session is due at once.
    pub(crate) fn begin_session(&mut self, heartbeat: Duration) {
        *self = Self::starting_now(heartbeat);
    }

    /// The new interval counts from the last heartbeat. So workers that are told at the same moment stay spread out.
    pub(crate) fn set_pace(&mut self, heartbeat: Duration) {
        self.heartbeat = ticking(self.last_heartbeat + heartbeat, heartbeat);
    }

    /// Waits for the next timer. No tick is lost if the future is dropped.
    pub(crate) async fn next(&mut self) -> Timer {
        tokio::select! {
            due = self.heartbeat.tick() => {
                self.last_heartbeat = due;
                Timer::Heartbeat
            }
            _ = self.chores.tick() => Timer::Chores,
        }
    }
}
