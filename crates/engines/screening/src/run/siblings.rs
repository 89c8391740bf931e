//! Knows which units of a screening are threads of one physical core, so that they count as one witness.

use std::collections::{BTreeMap, BTreeSet};

use wire::{topology::CoreTopology, unit::Unit};

/// A unit's position in the list of a screening.
pub(super) type UnitIndex = usize;

/// The units of a screening, grouped by physical core. Each unit is its own sibling, and a card has no other.
#[derive(Debug)]
pub(super) struct Siblings {
    /// For each unit, its siblings in ascending order.
    by_unit: Vec<Vec<UnitIndex>>,
}

impl Siblings {
    pub(super) fn new(units: impl Iterator<Item = Unit>, topology: &CoreTopology) -> Self {
        let physical: Vec<Unit> = units.map(|unit| topology.physical(unit)).collect();
        let mut groups: BTreeMap<Unit, Vec<UnitIndex>> = BTreeMap::new();
        for (index, unit) in physical.iter().enumerate() {
            groups.entry(*unit).or_default().push(index);
        }
        Self { by_unit: physical.iter().map(|unit| groups[unit].clone()).collect() }
    }

    pub(super) fn of(&self, unit: UnitIndex) -> &[UnitIndex] {
        &self.by_unit[unit]
    }

    /// Skips each unit that is a sibling of an earlier one.
    pub(super) fn separate(&self, units: impl Iterator<Item = UnitIndex>) -> impl Iterator<Item = UnitIndex> {
        let mut seen = BTreeSet::new();
        units.filter(move |unit| seen.insert(self.of(*unit)[0]))
    }

    /// Returns whether two of the units can confirm each other.
    pub(super) fn has_two_separate(&self, mut units: impl Iterator<Item = UnitIndex>) -> bool {
        units.next().is_some_and(|first| units.any(|other| !self.of(first).contains(&other)))
    }
}
