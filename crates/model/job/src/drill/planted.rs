//! Defines the drill that plants a fault in one core or card.

use std::num::NonZeroU64;

use serde::{Deserialize, Serialize};
use wire::unit::Unit;

/// A fault in one unit. It changes the unit's data, and no checker knows of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlantedFault {
    pub unit: Unit,
    pub site: PlantedSite,
    /// Taken modulo the number of lanes.
    pub lane: u32,
    /// The bit that flips, modulo the width of a word. 0 is the last bit of a float.
    pub bit: u32,
    pub trigger: PlantedTrigger,
    /// The unit also gets one in this many tasks of ordinary jobs wrong.
    pub one_task_in: Option<NonZeroU64>,
}

impl PlantedFault {
    /// Returns whether the fault is in `unit`. Where no core can be named, that of any core is in the whole CPU.
    #[must_use]
    pub fn strikes(&self, unit: Unit) -> bool {
        self.unit == unit || (unit == Unit::Cpu && self.unit.core().is_some())
    }
}

/// The part of a unit that is faulty.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PlantedSite {
    /// Multiply-adds of floats.
    Floats,
    /// Integer arithmetic: products, hashes, transforms, integer kernels and subgroup operations.
    Integers,
    /// A core's copies, or one word of a card's memory.
    Memory,
}

/// When a planted fault strikes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PlantedTrigger {
    /// In every round, in the same way.
    Always,
    /// At random, on average once in this many operations. A replay rarely shows it again.
    OnceIn(NonZeroU64),
    /// For about one in this many operands, and whenever they recur.
    Operands(NonZeroU64),
}

impl PlantedFault {
    /// Parses a unit and options, such as `core1,lane=3,bit=0,once-in=1000000`.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split(',');
        let mut fault = Self {
            unit: parts.next()?.parse().ok()?,
            site: PlantedSite::Floats,
            lane: 0,
            bit: 0,
            trigger: PlantedTrigger::Always,
            one_task_in: None,
        };
        for part in parts {
            match part.split_once('=').unwrap_or((part, "")) {
                ("floats", "") => fault.site = PlantedSite::Floats,
                ("integers", "") => fault.site = PlantedSite::Integers,
                ("memory", "") => fault.site = PlantedSite::Memory,
                ("lane", lane) => fault.lane = lane.parse().ok()?,
                ("bit", bit) => fault.bit = bit.parse().ok()?,
                ("once-in", count) => fault.trigger = PlantedTrigger::OnceIn(count.parse().ok()?),
                ("operands", count) => fault.trigger = PlantedTrigger::Operands(count.parse().ok()?),
                ("tasks", count) => fault.one_task_in = Some(count.parse().ok()?),
                _ => return None,
            }
        }
        Some(fault)
    }
}
