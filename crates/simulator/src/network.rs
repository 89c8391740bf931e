//! Simulates the network and the clock with a queue of future events in time order.
//!
//! A link carries one connection at a time between a worker and the coordinator. As in QUIC, a lost message
//! blocks all later messages in its direction, and both ends notice the dead link after a timeout. Unlike
//! QUIC, the network may also duplicate and reorder messages.

use std::{cmp::Reverse, collections::BinaryHeap};

use crate::chance::{Chance, Purpose};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    ToWorker,
    ToCoordinator,
}

/// The loss, duplication, delay and reordering that the network applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Weather {
    pub lost_per_million: u32,
    pub doubled_per_million: u32,
    /// The minimum and maximum delay.
    pub delay_us: (u64, u64),
    /// Whether a message may overtake an earlier one.
    pub reorders: bool,
    /// How long both ends take to notice a dead link.
    pub silence_us: u64,
}

impl Weather {
    /// A network with short delays and no loss, duplication or reordering.
    #[must_use]
    pub fn calm() -> Self {
        Self {
            lost_per_million: 0,
            doubled_per_million: 0,
            delay_us: (100, 500),
            reorders: false,
            silence_us: 5_000_000,
        }
    }
}

/// One direction of a link.
#[derive(Debug, Clone, Copy, Default)]
struct Lane {
    /// Whether all messages are dropped until the link reconnects.
    dead: bool,
    /// The number of active partitions.
    cuts: u32,
    /// The arrival time of the last message.
    last_us: u64,
}

/// The time of an event and its storage slot. Simultaneous events fire in the order in which they were
/// scheduled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Planned {
    at_us: u64,
    sequence: u64,
    slot: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sent {
    Once,
    Twice,
    /// The message was lost and the link is now dead. Both ends notice after [`Weather::silence_us`].
    Lost,
    /// The link was already dead.
    IntoNothing,
}

#[derive(Debug)]
pub struct Network<Event> {
    queue: BinaryHeap<Reverse<Planned>>,
    /// The event payloads. They are stored apart so that the heap moves less data.
    events: Vec<Option<Event>>,
    /// The slots of `events` that are empty.
    vacant: Vec<usize>,
    sequence: u64,
    now_us: u64,
    weather: Weather,
    links: Vec<[Lane; 2]>,
    chance: Chance,
}

impl<Event: Clone> Network<Event> {
    /// Creates a network with `links` links.
    #[must_use]
    pub fn new(seed: u64, weather: Weather, links: usize) -> Self {
        Self {
            queue: BinaryHeap::new(),
            events: Vec::new(),
            vacant: Vec::new(),
            sequence: 0,
            now_us: 0,
            weather,
            links: vec![[Lane::default(); 2]; links],
            chance: Chance::new(seed, Purpose::Network),
        }
    }

    /// The simulated time.
    #[must_use]
    pub fn now_us(&self) -> u64 {
        self.now_us
    }

    /// How long both ends take to notice a dead link.
    #[must_use]
    pub fn silence_us(&self) -> u64 {
        self.weather.silence_us
    }

    /// The number of scheduled events.
    #[must_use]
    pub fn planned(&self) -> usize {
        self.queue.len()
    }

    /// The time of the next event.
    #[must_use]
    pub fn next_us(&self) -> Option<u64> {
        self.queue.peek().map(|Reverse(planned)| planned.at_us)
    }

    /// Removes the next event and advances the clock to its time.
    pub fn take_next(&mut self) -> Option<Event> {
        let Reverse(planned) = self.queue.pop()?;
        self.now_us = self.now_us.max(planned.at_us);
        self.vacant.push(planned.slot);
        self.events.get_mut(planned.slot)?.take()
    }

    /// Advances the clock to `at_us`. No event may be scheduled before that time.
    pub fn wait_until(&mut self, at_us: u64) {
        self.now_us = self.now_us.max(at_us);
    }

    /// Schedules a local event, which network faults do not affect.
    pub fn plan(&mut self, at_us: u64, event: Event) {
        self.sequence += 1;
        let slot = self.vacant.pop().unwrap_or_else(|| {
            self.events.push(None);
            self.events.len() - 1
        });
        if let Some(place) = self.events.get_mut(slot) {
            *place = Some(event);
        }
        let planned = Planned { at_us: at_us.max(self.now_us), sequence: self.sequence, slot };
        self.queue.push(Reverse(planned));
    }

    pub fn send(&mut self, link: u32, direction: Direction, message: Event) -> Sent {
        let Some(lane) = self.links.get_mut(link as usize).map(|lanes| &mut lanes[direction as usize]) else {
            return Sent::IntoNothing;
        };
        if lane.dead {
            return Sent::IntoNothing;
        }
        if lane.cuts > 0 || self.chance.happens(self.weather.lost_per_million) {
            lane.dead = true;
            return Sent::Lost;
        }
        let (shortest_us, longest_us) = self.weather.delay_us;
        let mut arrives_us = self.now_us + self.chance.among(shortest_us..=longest_us);
        if !self.weather.reorders {
            arrives_us = arrives_us.max(lane.last_us);
            lane.last_us = arrives_us;
        }
        if self.chance.happens(self.weather.doubled_per_million) {
            let again_us = arrives_us + self.chance.among(0..=4 * longest_us);
            self.plan(again_us, message.clone());
            self.plan(arrives_us, message);
            return Sent::Twice;
        }
        self.plan(arrives_us, message);
        Sent::Once
    }

    /// Tries to reconnect a link. Fails if the link is partitioned or the attempt is lost.
    pub fn connect(&mut self, link: u32) -> bool {
        let Some(lanes) = self.links.get_mut(link as usize) else { return false };
        if lanes.iter().any(|lane| lane.cuts > 0) || self.chance.happens(self.weather.lost_per_million) {
            return false;
        }
        for lane in lanes {
            lane.dead = false;
        }
        true
    }

    /// Starts or ends a partition in one direction of a link, or in both if `direction` is `None`.
    pub fn cut(&mut self, link: u32, direction: Option<Direction>, begins: bool) {
        let Some(lanes) = self.links.get_mut(link as usize) else { return };
        for (number, lane) in lanes.iter_mut().enumerate() {
            if direction.is_none_or(|direction| direction as usize == number) {
                lane.cuts = if begins { lane.cuts + 1 } else { lane.cuts.saturating_sub(1) };
            }
        }
    }

    /// Ends all partitions and stops losing, duplicating and reordering messages.
    pub fn calm(&mut self) {
        self.weather = Weather {
            delay_us: self.weather.delay_us,
            silence_us: self.weather.silence_us,
            ..Weather::calm()
        };
        for lane in self.links.iter_mut().flatten() {
            lane.cuts = 0;
        }
    }
}
