//! Groups the workers with free capacity into pools, from which the schedule draws one worker at a time at
//! random.
//!
//! One pool holds the searching workers, which may still find a task that fits. The other pools hold idle
//! workers. No open task fits an idle worker, so it is offered a task only when that task changes. Idle
//! workers are pooled by their engines and free capacity, so that a task is not offered to workers that lack
//! its engine. The cost of a change to a worker or task does not depend on how many others there are.

use std::collections::BTreeMap;

use job::task::Weight;
use wire::{domain::Engine, identity::NodeId};

use crate::{rng::ScheduleRng, roster::Worker};

/// The index of the pool of searching workers.
const SEARCHING: usize = 0;
/// The number of kinds of idle worker. A kind has one bit per usable engine and one per weight with free
/// capacity.
const KINDS: usize = 32;

#[derive(Debug)]
pub(crate) struct WorkerPools {
    pools: [WorkerPool; 1 + KINDS],
    /// Each pooled worker's pool and its position in that pool.
    positions: BTreeMap<NodeId, (usize, usize)>,
    /// One bit per non-empty pool.
    occupied: u64,
}

impl Default for WorkerPools {
    fn default() -> Self {
        Self {
            pools: std::array::from_fn(|_| WorkerPool::default()),
            positions: BTreeMap::new(),
            occupied: 0,
        }
    }
}

/// The members that were already drawn in this round come first.
#[derive(Debug, Default)]
struct WorkerPool {
    members: Vec<NodeId>,
    drawn: usize,
}

/// A set of pools, with one bit per pool.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PoolMask(u64);

impl PoolMask {
    pub(crate) fn searching() -> Self {
        Self(1 << SEARCHING)
    }

    pub(crate) fn all() -> Self {
        Self((1 << (1 + KINDS)) - 1)
    }

    /// The pools whose workers may be able to compute a task of this weight on one of these engines.
    pub(crate) fn capable_of(engines: &[Engine], weight: Weight) -> Self {
        let with_engine = engines.iter().fold(0, |pools, engine| pools | POOLS_WITH[engine_bit(*engine)]);
        Self(1 << SEARCHING | with_engine & POOLS_WITH[capacity_bit(weight)])
    }

    /// The pools whose workers may have capacity for a task of this weight.
    pub(crate) fn with_capacity_for(weight: Weight) -> Self {
        Self(1 << SEARCHING | POOLS_WITH[capacity_bit(weight)])
    }

    /// The indices of the pools in ascending order.
    fn indices(self) -> impl Iterator<Item = usize> {
        let mut left = self.0;
        std::iter::from_fn(move || {
            let next = (left != 0).then(|| left.trailing_zeros() as usize)?;
            left &= left - 1;
            Some(next)
        })
    }
}

/// For each bit of a kind, the idle pools whose kind has that bit. Kind `k` is pool `1 + k`.
const POOLS_WITH: [u64; 5] =
    [0xAAAA_AAAA << 1, 0xCCCC_CCCC << 1, 0xF0F0_F0F0 << 1, 0xFF00_FF00 << 1, 0xFFFF_0000 << 1];

fn engine_bit(engine: Engine) -> usize {
    match engine {
        Engine::Cpu => 0,
        Engine::Gpu => 1,
    }
}

fn capacity_bit(weight: Weight) -> usize {
    match weight {
        Weight::Question => 2,
        Weight::Light => 3,
        Weight::Heavy => 4,
    }
}

fn kind_of(worker: &Worker) -> usize {
    let engines = worker.usable_engines().map(|(engine, _)| engine_bit(*engine));
    let weights = [Weight::Question, Weight::Light, Weight::Heavy]
        .into_iter()
        .filter(|weight| worker.serves_queue(*weight));
    engines.chain(weights.map(capacity_bit)).fold(0, |kind, bit| kind | 1 << bit)
}

impl WorkerPools {
    pub(crate) fn mark_searching(&mut self, id: NodeId) {
        self.put(id, SEARCHING);
    }

    pub(crate) fn mark_idle(&mut self, id: NodeId, worker: &Worker) {
        self.put(id, 1 + kind_of(worker));
    }

    /// Updates a worker that took a task and still has capacity. An idle worker stays idle.
    pub(crate) fn stay(&mut self, id: NodeId, worker: &Worker) {
        match self.positions.get(&id) {
            Some((SEARCHING, _)) => {}
            Some(_) => self.mark_idle(id, worker),
            None => self.mark_searching(id),
        }
    }

    /// Updates a worker whose capacity may have grown. An idle worker searches again if its kind has changed.
    /// So does one with cards, whose kind does not tell a free card from a free thread.
    pub(crate) fn wake(&mut self, id: NodeId, worker: &Worker) {
        match self.positions.get(&id) {
            Some((pool, _)) if *pool == 1 + kind_of(worker) && !worker.card_slots.exist() => {}
            _ => self.mark_searching(id),
        }
    }

    /// Returns whether an idle worker has capacity for a task of this weight.
    pub(crate) fn any_idle(&self, weight: Weight) -> bool {
        self.occupied & POOLS_WITH[capacity_bit(weight)] != 0
    }

    fn put(&mut self, id: NodeId, pool: usize) {
        match self.positions.get(&id) {
            Some((position, _)) if *position == pool => return,
            Some(_) => self.remove(&id),
            None => {}
        }
        self.occupied |= 1 << pool;
        self.positions.insert(id, (pool, self.pools[pool].members.len()));
        self.pools[pool].members.push(id);
    }

    pub(crate) fn remove(&mut self, id: &NodeId) {
        let Some((number, mut position)) = self.positions.remove(id) else { return };
        let pool = &mut self.pools[number];
        if position < pool.drawn {
            pool.drawn -= 1;
            pool.members.swap(position, pool.drawn);
            self.positions.insert(pool.members[position], (number, position));
            position = pool.drawn;
        }
        pool.members.swap_remove(position);
        if pool.members.is_empty() {
            self.occupied &= !(1 << number);
        }
        if let Some(moved) = pool.members.get(position) {
            self.positions.insert(*moved, (number, position));
        }
        self.positions.remove(id);
    }

    /// Draws a random worker from the given pools. Each worker is drawn at most once per round.
    pub(crate) fn draw(&mut self, mask: PoolMask, rng: &mut ScheduleRng) -> Option<NodeId> {
        let mask = PoolMask(mask.0 & self.occupied);
        let waiting_in = |number: usize| self.pools[number].members.len() - self.pools[number].drawn;
        let waiting: usize = mask.indices().map(waiting_in).sum();
        if waiting == 0 {
            return None;
        }
        let mut drawn = usize::try_from(rng.below(waiting as u64)).unwrap_or(0);
        for number in mask.indices() {
            let pool = &mut self.pools[number];
            let waiting = pool.members.len() - pool.drawn;
            if drawn < waiting {
                let position = pool.drawn + drawn;
                let next = pool.drawn;
                pool.members.swap(position, next);
                pool.drawn += 1;
                let id = pool.members[next];
                if position != next {
                    self.positions.insert(pool.members[position], (number, position));
                    self.positions.insert(id, (number, next));
                }
                return Some(id);
            }
            drawn -= waiting;
        }
        None
    }

    /// Makes all workers in the given pools eligible to be drawn again.
    pub(crate) fn begin_round(&mut self, mask: PoolMask) {
        for number in PoolMask(mask.0 & self.occupied).indices() {
            self.pools[number].drawn = 0;
        }
    }
}
