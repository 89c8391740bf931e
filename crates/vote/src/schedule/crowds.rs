//! Groups the workers with free capacity into pools, from which the schedule draws one worker at a time at
//! random.
//!
//! One pool holds the searching workers, which may still find a task that fits. The other pools hold idle
//! workers. No open task fits an idle worker, so it is offered only tasks that change, each once. Idle
//! workers are pooled by their engines and free capacity, so that a task is not offered to workers that lack
//! its engine. The cost of a change to a worker or task does not depend on how many others there are.

use std::collections::BTreeMap;

use job::task::Weight;
use wire::{domain::Engine, identity::NodeId};

use crate::{lots::Lots, roster::Worker};

/// The index of the pool of searching workers.
const LOOKING: usize = 0;
/// The number of kinds of idle worker. A kind has one bit per usable engine and one per weight with free
/// capacity.
const KINDS: usize = 32;

#[derive(Debug)]
pub(crate) struct Crowds {
    groups: [Crowd; 1 + KINDS],
    /// Each pooled worker's pool and its position in that pool.
    places: BTreeMap<NodeId, (usize, usize)>,
    /// One bit per non-empty pool.
    occupied: u64,
}

impl Default for Crowds {
    fn default() -> Self {
        Self { groups: std::array::from_fn(|_| Crowd::default()), places: BTreeMap::new(), occupied: 0 }
    }
}

/// The members that were already drawn in this round come first.
#[derive(Debug, Default)]
struct Crowd {
    members: Vec<NodeId>,
    had_turn: usize,
}

/// A set of pools, with one bit per pool.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Turn(u64);

impl Turn {
    pub(crate) fn of_looking() -> Self {
        Self(1 << LOOKING)
    }

    pub(crate) fn of_all() -> Self {
        Self((1 << (1 + KINDS)) - 1)
    }

    /// The pools whose workers may be able to compute a task of this weight on one of these engines.
    pub(crate) fn of_able(engines: &[Engine], weight: Weight) -> Self {
        let with_engine = engines.iter().fold(0, |crowds, engine| crowds | CROWDS_WITH[engine_bit(*engine)]);
        Self(1 << LOOKING | with_engine & CROWDS_WITH[room_bit(weight)])
    }

    /// The pools whose workers may have capacity for a task of this weight.
    pub(crate) fn with_room(weight: Weight) -> Self {
        Self(1 << LOOKING | CROWDS_WITH[room_bit(weight)])
    }

    /// The indices of the pools in ascending order.
    fn crowds(self) -> impl Iterator<Item = usize> {
        let mut left = self.0;
        std::iter::from_fn(move || {
            let next = (left != 0).then(|| left.trailing_zeros() as usize)?;
            left &= left - 1;
            Some(next)
        })
    }
}

/// For each bit of a kind, the idle pools whose kind has that bit. Kind `k` is pool `1 + k`.
const CROWDS_WITH: [u64; 5] =
    [0xAAAA_AAAA << 1, 0xCCCC_CCCC << 1, 0xF0F0_F0F0 << 1, 0xFF00_FF00 << 1, 0xFFFF_0000 << 1];

fn engine_bit(engine: Engine) -> usize {
    match engine {
        Engine::Cpu => 0,
        Engine::Gpu => 1,
    }
}

fn room_bit(weight: Weight) -> usize {
    match weight {
        Weight::Question => 2,
        Weight::Light => 3,
        Weight::Heavy => 4,
    }
}

fn kind_of(worker: &Worker) -> usize {
    let engines = worker.open_engines().map(|(engine, _)| engine_bit(*engine));
    engines.chain(worker.room().map(room_bit)).fold(0, |kind, bit| kind | 1 << bit)
}

impl Crowds {
    pub(crate) fn look(&mut self, id: NodeId) {
        self.put(id, LOOKING);
    }

    pub(crate) fn idle(&mut self, id: NodeId, worker: &Worker) {
        self.put(id, 1 + kind_of(worker));
    }

    /// Updates a worker that took a task and still has capacity. An idle worker stays idle.
    pub(crate) fn stay(&mut self, id: NodeId, worker: &Worker) {
        match self.places.get(&id) {
            Some((LOOKING, _)) => {}
            Some(_) => self.idle(id, worker),
            None => self.look(id),
        }
    }

    /// Updates a worker whose capacity may have grown. An idle worker searches again if its kind has changed.
    pub(crate) fn wake(&mut self, id: NodeId, worker: &Worker) {
        match self.places.get(&id) {
            Some((crowd, _)) if *crowd == 1 + kind_of(worker) => {}
            _ => self.look(id),
        }
    }

    /// Returns whether an idle worker has capacity for a task of this weight.
    pub(crate) fn any_idle(&self, weight: Weight) -> bool {
        self.occupied & CROWDS_WITH[room_bit(weight)] != 0
    }

    fn put(&mut self, id: NodeId, crowd: usize) {
        match self.places.get(&id) {
            Some((place, _)) if *place == crowd => return,
            Some(_) => self.remove(&id),
            None => {}
        }
        self.occupied |= 1 << crowd;
        self.places.insert(id, (crowd, self.groups[crowd].members.len()));
        self.groups[crowd].members.push(id);
    }

    pub(crate) fn remove(&mut self, id: &NodeId) {
        let Some((number, mut place)) = self.places.remove(id) else { return };
        let crowd = &mut self.groups[number];
        if place < crowd.had_turn {
            crowd.had_turn -= 1;
            crowd.members.swap(place, crowd.had_turn);
            self.places.insert(crowd.members[place], (number, place));
            place = crowd.had_turn;
        }
        crowd.members.swap_remove(place);
        if crowd.members.is_empty() {
            self.occupied &= !(1 << number);
        }
        if let Some(moved) = crowd.members.get(place) {
            self.places.insert(*moved, (number, place));
        }
        self.places.remove(id);
    }

    /// Draws a random worker from the given pools. Each worker is drawn at most once per round.
    pub(crate) fn draw(&mut self, turn: Turn, lots: &mut Lots) -> Option<NodeId> {
        let turn = Turn(turn.0 & self.occupied);
        let waiting_in = |number: usize| self.groups[number].members.len() - self.groups[number].had_turn;
        let waiting: usize = turn.crowds().map(waiting_in).sum();
        if waiting == 0 {
            return None;
        }
        let mut drawn = usize::try_from(lots.below(waiting as u64)).unwrap_or(0);
        for number in turn.crowds() {
            let crowd = &mut self.groups[number];
            let waiting = crowd.members.len() - crowd.had_turn;
            if drawn < waiting {
                let (place, next) = (crowd.had_turn + drawn, crowd.had_turn);
                crowd.members.swap(place, next);
                crowd.had_turn += 1;
                let id = crowd.members[next];
                if place != next {
                    self.places.insert(crowd.members[place], (number, place));
                    self.places.insert(id, (number, next));
                }
                return Some(id);
            }
            drawn -= waiting;
        }
        None
    }

    /// Makes all workers in the given pools eligible to be drawn again.
    pub(crate) fn begin_round(&mut self, turn: Turn) {
        for number in Turn(turn.0 & self.occupied).crowds() {
            self.groups[number].had_turn = 0;
        }
    }
}
