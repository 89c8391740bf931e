//! Says which of a machine's logical cores are hardware threads of one physical core.
//!
//! Such threads share their arithmetic. So they fail together, and never confirm each other.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::unit::Unit;

/// Maps each hardware thread to the first thread of its physical core. A core that is not listed is such a first thread.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CoreTopology(BTreeMap<u16, u16>);

impl CoreTopology {
    /// Returns the first thread of the physical core, if `unit` is a later one.
    #[must_use]
    pub fn first_thread(&self, unit: Unit) -> Option<u16> {
        self.0.get(&unit.core()?).copied()
    }

    /// Returns the same unit for all threads of a physical core, and any other unit as it is.
    #[must_use]
    pub fn physical(&self, unit: Unit) -> Unit {
        self.first_thread(unit).map_or(unit, Unit::Core)
    }

    /// Returns whether a fault of one unit may also be one of the other.
    #[must_use]
    pub fn share_hardware(&self, one: Unit, other: Unit) -> bool {
        match (one, other) {
            (Unit::Cpu, Unit::Core(_)) | (Unit::Core(_), Unit::Cpu) => true,
            _ => self.physical(one) == self.physical(other),
        }
    }

    /// Notes that `thread` belongs to the physical core whose first thread is `first`.
    pub fn insert(&mut self, thread: u16, first: u16) {
        if thread != first {
            self.0.insert(thread, first);
        }
    }
}

impl FromIterator<(u16, u16)> for CoreTopology {
    /// Takes the arguments of [`CoreTopology::insert`].
    fn from_iter<I: IntoIterator<Item = (u16, u16)>>(threads: I) -> Self {
        let mut topology = Self::default();
        for (thread, first) in threads {
            topology.insert(thread, first);
        }
        topology
    }
}
