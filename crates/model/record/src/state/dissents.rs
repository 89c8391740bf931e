//! Remembers the recent wrong answers of each worker, which show a fault that is rare but repeats.
//!
//! A verdict adds a dissent without a unit, and a later record may name one. A quarantine consumes the dissents that
//! it answers. These lists only advise the leader: no rule of the ledger depends on them, so a state from a snapshot
//! that has none is as valid as one from a replay.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use wire::{domain::Engine, identity::NodeId, limits::CARDS_MAX, topology::CoreTopology, unit::Unit};

use super::eviction::make_room;

/// This many dissents within [`DISSENT_MEMORY_MS`] are a fault that repeats.
pub const REPEATED_DISSENTS_MIN: u32 = 3;
/// Dissents count for 30 days.
pub const DISSENT_MEMORY_MS: u64 = 30 * 24 * 60 * 60 * 1000;
/// Errors on this many physical cores are a fault of the whole CPU. Two are not, because a virtual machine may hide that
/// they are threads of one.
pub const SPREAD_CORES_MIN: usize = 3;
/// Enough for every card to reach [`REPEATED_DISSENTS_MIN`].
const DISSENTS_PER_WORKER_MAX: usize = CARDS_MAX * REPEATED_DISSENTS_MIN as usize;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct RecentDissent {
    at_ms: u64,
    engine: Engine,
    unit: Option<Unit>,
}

impl RecentDissent {
    /// The distance is absolute, because a clock may have been far ahead.
    fn counts_at(&self, now_ms: u64) -> bool {
        self.at_ms.abs_diff(now_ms) <= DISSENT_MEMORY_MS
    }
}

/// The recent dissents of one engine of a worker.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EngineDissents {
    /// The number of those whose ballots named no unit.
    pub without_unit: u32,
    pub by_unit: BTreeMap<Unit, u32>,
    /// The time of the last one.
    pub last_ms: Option<u64>,
}

impl EngineDissents {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.last_ms.is_none()
    }

    /// Returns a unit whose fault repeats. The threads of a physical core count together.
    #[must_use]
    pub fn faulty_unit(&self, topology: &CoreTopology) -> Option<Unit> {
        let dissents_of = |unit: Unit| -> u32 {
            let shared = self.by_unit.iter().filter(|(other, _)| topology.share_hardware(unit, **other));
            shared.map(|(_, dissents)| dissents).sum()
        };
        self.by_unit.keys().copied().find(|unit| dissents_of(*unit) >= REPEATED_DISSENTS_MIN)
    }

    /// Returns whether a fault repeats that no single unit explains. `earlier` are the worker's units that are in
    /// quarantine for their dissents.
    #[must_use]
    pub fn blames_engine(&self, earlier: impl Iterator<Item = Unit>, topology: &CoreTopology) -> bool {
        let physical = |unit| topology.physical(unit);
        let is_core = |unit: &Unit| unit.engine() == Engine::Cpu;
        let mut cores: BTreeSet<Unit> = self.by_unit.keys().copied().filter(is_core).map(physical).collect();
        if !cores.is_empty() {
            cores.extend(earlier.filter(is_core).map(physical));
        }
        self.without_unit >= REPEATED_DISSENTS_MIN || cores.len() >= SPREAD_CORES_MIN
    }
}

/// The recent dissents of all workers, the oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecentDissents(BTreeMap<NodeId, Vec<RecentDissent>>);

impl RecentDissents {
    #[must_use]
    pub fn of_engine(&self, worker: &NodeId, engine: Engine, now_ms: u64) -> EngineDissents {
        let mut found = EngineDissents::default();
        let dissents = self.0.get(worker).into_iter().flatten();
        for dissent in dissents.filter(|dissent| dissent.engine == engine && dissent.counts_at(now_ms)) {
            found.last_ms = Some(dissent.at_ms);
            match dissent.unit {
                Some(unit) => *found.by_unit.entry(unit).or_default() += 1,
                None => found.without_unit += 1,
            }
        }
        found
    }

    pub(super) fn add(&mut self, worker: NodeId, engine: Engine, at_ms: u64) {
        if !self.0.contains_key(&worker) {
            make_room(&mut self.0, |dissents| dissents.last().map_or(0, |last| last.at_ms));
        }
        let dissents = self.0.entry(worker).or_default();
        dissents.retain(|dissent| dissent.counts_at(at_ms));
        if dissents.len() >= DISSENTS_PER_WORKER_MAX {
            dissents.remove(0);
        }
        dissents.push(RecentDissent { at_ms, engine, unit: None });
    }

    /// Names the unit of the worker's last dissent.
    pub(super) fn attribute(&mut self, worker: &NodeId, unit: Unit) {
        let last = self.0.get_mut(worker).and_then(|dissents| dissents.last_mut());
        if let Some(last) = last.filter(|last| last.engine == unit.engine()) {
            last.unit.get_or_insert(unit);
        }
    }

    pub(super) fn forget_unit(&mut self, worker: &NodeId, unit: Unit) {
        self.forget(worker, |dissent| dissent.unit == Some(unit));
    }

    pub(super) fn forget_engine(&mut self, worker: &NodeId, engine: Engine) {
        self.forget(worker, |dissent| dissent.engine == engine);
    }

    fn forget(&mut self, worker: &NodeId, is_answered: impl Fn(&RecentDissent) -> bool) {
        let Some(dissents) = self.0.get_mut(worker) else { return };
        dissents.retain(|dissent| !is_answered(dissent));
        if dissents.is_empty() {
            self.0.remove(worker);
        }
    }
}
