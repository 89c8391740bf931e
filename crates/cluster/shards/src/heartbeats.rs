//! Tells a leader which participants have fallen silent.
//!
//! A participant is never overdue before its time to live has passed since its last heartbeat, or since this leader
//! began. The holder of a lock relies on that. Time in which the leader could not listen does not count.

use std::collections::BTreeMap;

use wire::identity::NodeId;

/// How often the leader calls [`Heartbeats::overdue`] while there are participants.
pub const LOOK_INTERVAL_MS: u64 = 100;
/// Of a longer gap between two calls, only this much counts. The leader has stalled for the rest.
const GAP_COUNTED_MS_MAX: u64 = 3 * LOOK_INTERVAL_MS;
/// After a stall of this length, participants may have to connect again.
const OUTAGE_MS_MIN: u64 = 2000;
/// The time that a participant gets to find the leader, in addition to its time to live.
const GRACE_MS: u64 = 5000;

#[derive(Debug, Clone, Copy)]
struct Deadline {
    ttl_ms: u64,
    /// A value of [`Heartbeats::listened_ms`].
    due_ms: u64,
}

/// The deadlines of all participants, in one term of a leader.
#[derive(Debug)]
pub struct Heartbeats {
    deadlines: BTreeMap<NodeId, Deadline>,
    /// The time in this term, without the leader's stalls.
    listened_ms: u64,
    last_call_ms: u64,
}

impl Heartbeats {
    /// Begins a term. Each of the participants, which come with their times to live, gets a fresh period.
    pub fn new(participants: impl IntoIterator<Item = (NodeId, u64)>, now_ms: u64) -> Self {
        let deadlines = participants.into_iter().map(|(key, ttl_ms)| (key, Deadline { ttl_ms, due_ms: 0 }));
        let mut heartbeats = Self { deadlines: deadlines.collect(), listened_ms: 0, last_call_ms: now_ms };
        heartbeats.renew_all(now_ms);
        heartbeats
    }

    /// Notes a heartbeat, or the arrival of a participant.
    pub fn hear(&mut self, participant: NodeId, ttl_ms: u64, now_ms: u64) {
        self.advance(now_ms);
        self.deadlines.insert(participant, Deadline { ttl_ms, due_ms: self.listened_ms + ttl_ms });
    }

    pub fn forget(&mut self, participant: NodeId) {
        self.deadlines.remove(&participant);
    }

    /// Gives every participant a fresh period, because the leader may have been out of their reach.
    pub fn renew_all(&mut self, now_ms: u64) {
        self.last_call_ms = now_ms;
        for deadline in self.deadlines.values_mut() {
            deadline.due_ms = self.listened_ms + deadline.ttl_ms + GRACE_MS;
        }
    }

    pub fn overdue(&mut self, now_ms: u64) -> Vec<NodeId> {
        self.advance(now_ms);
        let overdue = self.deadlines.iter().filter(|(_, deadline)| deadline.due_ms < self.listened_ms);
        overdue.map(|(participant, _)| *participant).collect()
    }

    fn advance(&mut self, now_ms: u64) {
        let gap_ms = now_ms.saturating_sub(self.last_call_ms);
        self.last_call_ms = now_ms;
        self.listened_ms += gap_ms.min(GAP_COUNTED_MS_MAX);
        if gap_ms >= OUTAGE_MS_MIN {
            self.renew_all(now_ms);
        }
    }
}
