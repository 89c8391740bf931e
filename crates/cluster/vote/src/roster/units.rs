//! Holds the cores and cards that a worker has named, and which of them are in quarantine.

use record::state::units::UnitRecords;
use wire::{domain::Engine, identity::NodeId, topology::CoreTopology, unit::Unit};

#[derive(Debug, Default)]
pub(crate) struct NamedUnits {
    /// Sorted.
    named: Vec<Unit>,
    pub(crate) topology: CoreTopology,
    /// The named units that are in quarantine, each with the start of that on the clock of the leases.
    quarantined: Vec<(Unit, u64)>,
    /// The engines that have named units, all of which are in quarantine.
    exhausted: Vec<Engine>,
}

impl NamedUnits {
    pub(crate) fn new(mut named: Vec<Unit>, topology: CoreTopology) -> Self {
        named.sort_unstable();
        named.dedup();
        Self { named, topology, ..Self::default() }
    }

    /// Copies the quarantines from the records. New ones begin at `now_ms`.
    pub(super) fn sync(&mut self, worker: &NodeId, records: &UnitRecords, now_ms: u64) {
        let quarantined = records.quarantined(worker).filter(|(unit, _)| self.contains(*unit));
        self.quarantined =
            quarantined.map(|(unit, _)| (unit, self.quarantined_since_ms(unit).unwrap_or(now_ms))).collect();
        let engines = self.quarantined.iter().map(|(unit, _)| unit.engine());
        let mut engines: Vec<Engine> = engines.collect();
        engines.dedup();
        engines.retain(|engine| self.usable(*engine).next().is_none());
        self.exhausted = engines;
    }

    /// Returns the named units that share hardware with `unit`.
    pub(crate) fn sharing_with(&self, unit: Unit) -> impl Iterator<Item = Unit> {
        self.named.iter().copied().filter(move |other| self.topology.share_hardware(unit, *other))
    }

    fn contains(&self, unit: Unit) -> bool {
        self.named.binary_search(&unit).is_ok()
    }

    fn quarantined_since_ms(&self, unit: Unit) -> Option<u64> {
        self.quarantined.iter().find(|(known, _)| *known == unit).map(|(_, since_ms)| *since_ms)
    }

    /// The named units of an engine that are not in quarantine.
    pub(crate) fn usable(&self, engine: Engine) -> impl Iterator<Item = Unit> {
        let named = self.named.iter().copied();
        named.filter(move |unit| unit.engine() == engine && self.quarantined_since_ms(*unit).is_none())
    }

    pub(crate) fn is_exhausted(&self, engine: Engine) -> bool {
        self.exhausted.contains(&engine)
    }

    /// Returns whether a ballot of `engine`, under a lease from `leased_ms`, may name `unit`. A worker knows of a
    /// quarantine before its next lease, so it cannot go on blaming that unit for its wrong answers.
    pub(crate) fn may_have_computed(&self, unit: Unit, engine: Engine, leased_ms: u64) -> bool {
        unit.engine() == engine
            && self.contains(unit)
            && self.quarantined_since_ms(unit).is_none_or(|since_ms| leased_ms <= since_ms)
    }
}
