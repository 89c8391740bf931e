//! Simulates the network and the clock with a queue of future events in time order.
//!
//! A link carries one connection at a time between a worker and the coordinator. As in QUIC, a lost message
//! blocks all later messages in its direction, and both ends notice the dead link after a timeout. Unlike
//! QUIC, the network may also duplicate and reorder messages.

use std::{cmp::Reverse, collections::BinaryHeap};

use crate::rng::{RngStream, SimRng};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    ToWorker,
    ToCoordinator,
}

/// The loss, duplication, delay and reordering that the network applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LinkConditions {
    pub lost_per_million: u32,
    pub duplicated_per_million: u32,
    /// The minimum and maximum delay.
    pub delay_us: (u64, u64),
    /// Whether a message may overtake an earlier one.
    pub reorders: bool,
    /// How long both ends take to notice a dead link.
    pub idle_timeout_us: u64,
}

impl LinkConditions {
    /// A network with short delays and no loss, duplication or reordering.
    #[must_use]
    pub fn reliable() -> Self {
        Self {
            lost_per_million: 0,
            duplicated_per_million: 0,
            delay_us: (100, 500),
            reorders: false,
            idle_timeout_us: 5_000_000,
        }
    }
}

/// One direction of a link.
#[derive(Debug, Clone, Copy, Default)]
struct HalfLink {
    /// Whether all messages are dropped until the link reconnects.
    dead: bool,
    /// The number of active partitions.
    partitions: u32,
    /// The arrival time of the last message.
    last_us: u64,
}

/// The time of an event and its storage slot. Simultaneous events fire in the order in which they were
/// scheduled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ScheduledEvent {
    at_us: u64,
    sequence: u64,
    slot: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SendResult {
    Once,
    Twice,
    /// The message was lost and the link is now dead. Both ends notice after [`LinkConditions::idle_timeout_us`].
    Lost,
    /// The link was already dead.
    LinkDown,
}

#[derive(Debug)]
pub struct SimNetwork<Event> {
    queue: BinaryHeap<Reverse<ScheduledEvent>>,
    /// The event payloads. They are stored apart so that the heap moves less data.
    events: Vec<Option<Event>>,
    /// The slots of `events` that are empty.
    vacant: Vec<usize>,
    sequence: u64,
    now_us: u64,
    conditions: LinkConditions,
    links: Vec<[HalfLink; 2]>,
    rng: SimRng,
}

impl<Event: Clone> SimNetwork<Event> {
    #[must_use]
    pub fn new(seed: u64, conditions: LinkConditions, links: usize) -> Self {
        Self {
            queue: BinaryHeap::new(),
            events: Vec::new(),
            vacant: Vec::new(),
            sequence: 0,
            now_us: 0,
            conditions,
            links: vec![[HalfLink::default(); 2]; links],
            rng: SimRng::new(seed, RngStream::Network),
        }
    }

    /// The simulated time.
    #[must_use]
    pub fn now_us(&self) -> u64 {
        self.now_us
    }

    /// How long both ends take to notice a dead link.
    #[must_use]
    pub fn idle_timeout_us(&self) -> u64 {
        self.conditions.idle_timeout_us
    }

    /// The number of scheduled events.
    #[must_use]
    pub fn scheduled(&self) -> usize {
        self.queue.len()
    }

    /// The time of the next event.
    #[must_use]
    pub fn next_us(&self) -> Option<u64> {
        self.queue.peek().map(|Reverse(scheduled)| scheduled.at_us)
    }

    /// Removes the next event and advances the clock to its time.
    pub fn take_next(&mut self) -> Option<Event> {
        let Reverse(scheduled) = self.queue.pop()?;
        self.now_us = self.now_us.max(scheduled.at_us);
        self.vacant.push(scheduled.slot);
        self.events.get_mut(scheduled.slot)?.take()
    }

    /// Advances the clock to `at_us`. No event may be scheduled before that time.
    pub fn wait_until(&mut self, at_us: u64) {
        self.now_us = self.now_us.max(at_us);
    }

    /// Schedules a local event, which network faults do not affect.
    pub fn schedule(&mut self, at_us: u64, event: Event) {
        self.sequence += 1;
        let slot = self.vacant.pop().unwrap_or_else(|| {
            self.events.push(None);
            self.events.len() - 1
        });
        if let Some(stored) = self.events.get_mut(slot) {
            *stored = Some(event);
        }
        let scheduled = ScheduledEvent { at_us: at_us.max(self.now_us), sequence: self.sequence, slot };
        self.queue.push(Reverse(scheduled));
    }

    pub fn send(&mut self, link: u32, direction: Direction, message: Event) -> SendResult {
        let Some(half_link) =
            self.links.get_mut(link as usize).map(|half_links| &mut half_links[direction as usize])
        else {
            return SendResult::LinkDown;
        };
        if half_link.dead {
            return SendResult::LinkDown;
        }
        if half_link.partitions > 0 || self.rng.happens(self.conditions.lost_per_million) {
            half_link.dead = true;
            return SendResult::Lost;
        }
        let (shortest_us, longest_us) = self.conditions.delay_us;
        let mut arrives_us = self.now_us + self.rng.in_range(shortest_us..=longest_us);
        if !self.conditions.reorders {
            arrives_us = arrives_us.max(half_link.last_us);
            half_link.last_us = arrives_us;
        }
        if self.rng.happens(self.conditions.duplicated_per_million) {
            let again_us = arrives_us + self.rng.in_range(0..=4 * longest_us);
            self.schedule(again_us, message.clone());
            self.schedule(arrives_us, message);
            return SendResult::Twice;
        }
        self.schedule(arrives_us, message);
        SendResult::Once
    }

    /// Tries to reconnect a link. Fails if the link is partitioned or the attempt is lost.
    pub fn connect(&mut self, link: u32) -> bool {
        let Some(half_links) = self.links.get_mut(link as usize) else { return false };
        if half_links.iter().any(|half_link| half_link.partitions > 0)
            || self.rng.happens(self.conditions.lost_per_million)
        {
            return false;
        }
        for half_link in half_links {
            half_link.dead = false;
        }
        true
    }

    /// Starts or ends a partition in one direction of a link, or in both if `direction` is `None`.
    pub fn set_partition(&mut self, link: u32, direction: Option<Direction>, begins: bool) {
        let Some(half_links) = self.links.get_mut(link as usize) else { return };
        for (number, half_link) in half_links.iter_mut().enumerate() {
            if direction.is_none_or(|direction| direction as usize == number) {
                half_link.partitions =
                    if begins { half_link.partitions + 1 } else { half_link.partitions.saturating_sub(1) };
            }
        }
    }

    /// Ends all partitions and stops losing, duplicating and reordering messages.
    pub fn heal(&mut self) {
        self.conditions = LinkConditions {
            delay_us: self.conditions.delay_us,
            idle_timeout_us: self.conditions.idle_timeout_us,
            ..LinkConditions::reliable()
        };
        for half_link in self.links.iter_mut().flatten() {
            half_link.partitions = 0;
        }
    }
}
