//! Queues the tasks of a job that have a vacant seat, and remembers how far each worker has scanned them
//! without a match.
//!
//! A task moves to the back of its queue whenever a change may make it fit a worker that it did not fit
//! before. A worker therefore scans only the tasks that changed since its last scan, however many tasks are
//! waiting for other workers.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
};

use job::task::Weight;
use wire::identity::NodeId;

/// Open tasks with a vacant seat, and decided tasks whose outcome is being recomputed.
#[derive(Debug, Default)]
pub(crate) struct Vacancies {
    positions: BTreeMap<u64, VacancyPosition>,
    /// The queues of light and of heavy tasks, as `(stamp, index)`. The most recently changed task is last.
    queues: [BTreeSet<(u64, u64)>; 2],
    /// The last stamp that was issued.
    stamp: u64,
    /// For each worker and queue, the stamp up to which no task fits the worker. A worker without an entry
    /// has ruled out nothing.
    scanned: BTreeMap<NodeId, [u64; 2]>,
}

#[derive(Debug, Clone, Copy)]
struct VacancyPosition {
    stamp: u64,
    queue: usize,
}

fn queue_of(weight: Weight) -> usize {
    match weight {
        Weight::Question | Weight::Light => 0,
        Weight::Heavy => 1,
    }
}

impl Vacancies {
    /// Adds a task to the back of its queue, or moves it there.
    pub(crate) fn insert(&mut self, index: u64, weight: Weight) {
        self.remove(index);
        self.stamp += 1;
        let position = VacancyPosition { stamp: self.stamp, queue: queue_of(weight) };
        self.positions.insert(index, position);
        self.queues[position.queue].insert((position.stamp, index));
    }

    /// Returns whether the task had a vacancy.
    pub(crate) fn remove(&mut self, index: u64) -> bool {
        let Some(position) = self.positions.remove(&index) else { return false };
        self.queues[position.queue].remove(&(position.stamp, index))
    }

    pub(crate) fn contains(&self, index: u64) -> bool {
        self.positions.contains_key(&index)
    }

    pub(crate) fn len(&self) -> usize {
        self.positions.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.positions.is_empty()
    }

    /// The lowest task index.
    pub(crate) fn first(&self) -> Option<u64> {
        self.positions.first_key_value().map(|(index, _)| *index)
    }

    /// Iterates in index order.
    pub(crate) fn indices(&self) -> impl Iterator<Item = u64> {
        self.positions.keys().copied()
    }

    pub(crate) fn clear(&mut self) {
        *self = Self { stamp: self.stamp, ..Self::default() };
    }

    /// Returns `(stamp, index)` for the tasks of one weight that the worker has not ruled out, oldest first.
    pub(crate) fn unscanned(&self, worker: &NodeId, weight: Weight) -> impl Iterator<Item = (u64, u64)> {
        let queue = queue_of(weight);
        let scanned = self.scanned.get(worker).map_or(0, |scanned| scanned[queue]);
        let behind = (Bound::Excluded((scanned, u64::MAX)), Bound::Unbounded);
        self.queues[queue].range(behind).copied()
    }

    /// Records that no task of this weight up to `stamp` currently fits the worker.
    pub(crate) fn mark_scanned(&mut self, worker: &NodeId, weight: Weight, stamp: u64) {
        self.scanned.entry(*worker).or_default()[queue_of(weight)] = stamp;
    }

    /// Resets the scan position of a worker that has changed or left.
    pub(crate) fn reset_scan(&mut self, worker: &NodeId) {
        self.scanned.remove(worker);
    }
}
