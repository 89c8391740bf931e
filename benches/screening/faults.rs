//! Lists the faults to plant. Their units, lanes and bits follow from their numbers.

use std::{fmt, path::Path, process::Command};

use arithmetic::product::sample;
use wire::unit::Unit;

use crate::machine::CARDS;

/// Every time, once in a million operations, and for one in a million operands.
const TRIGGERS: [&str; 3] = ["", ",once-in=1000000", ",operands=1000000"];

pub(crate) struct FaultKind {
    pub name: &'static str,
    is_on_card: bool,
    planting: FaultPlanting,
    /// Whether the last bit flips, and not a random one.
    is_last_bit: bool,
}

enum FaultPlanting {
    /// By `--misbehave`, at this site. The triggers take turns.
    Drill { site: &'static str, triggers: &'static [&'static str] },
    /// By `outside.c`, which has a fault of this name.
    Outside(&'static str),
}

const fn in_core(name: &'static str, site: &'static str, triggers: &'static [&'static str]) -> FaultKind {
    FaultKind {
        name,
        is_on_card: false,
        planting: FaultPlanting::Drill { site, triggers },
        is_last_bit: false,
    }
}

const fn in_card(name: &'static str, site: &'static str) -> FaultKind {
    FaultKind { is_on_card: true, ..in_core(name, site, &TRIGGERS) }
}

const fn from_outside(name: &'static str, fault: &'static str) -> FaultKind {
    FaultKind { name, is_on_card: false, planting: FaultPlanting::Outside(fault), is_last_bit: false }
}

pub(crate) static FAULT_KINDS: [FaultKind; 13] = [
    in_core("core, floats: one bit of one lane, repeating", "floats", &[TRIGGERS[0]]),
    FaultKind {
        is_last_bit: true,
        ..in_core("core, floats: the last bit, repeating", "floats", &[TRIGGERS[0]])
    },
    in_core("core, floats: one bit, once in 10^6", "floats", &[TRIGGERS[1]]),
    FaultKind {
        is_last_bit: true,
        ..in_core("core, floats: the last bit, once in 10^6", "floats", &[TRIGGERS[1]])
    },
    in_core("core, floats: one bit, for 1 in 10^6 operands", "floats", &[TRIGGERS[2]]),
    in_core("core, integers: one bit, each trigger", "integers", &TRIGGERS),
    in_core("core, copies: one bit, each trigger", "memory", &TRIGGERS),
    in_card("card, floats: one bit, each trigger", "floats"),
    in_card("card, integers: one bit, each trigger", "integers"),
    in_card("card, one word of memory: each trigger", "memory"),
    from_outside("outside: a bit of a register, at timer ticks", "register"),
    from_outside("outside: another rounding mode", "rounding"),
    from_outside("outside: a bit of each long, unaligned memcpy", "memcpy"),
];

pub(crate) struct BenchFault {
    pub number: usize,
    pub unit: Unit,
    kind: &'static FaultKind,
    lane: u64,
    bit: u64,
}

impl BenchFault {
    /// The kinds take turns.
    pub(crate) fn numbered(number: usize, cores: &[u16]) -> Result<Self, std::num::TryFromIntError> {
        let kind = &FAULT_KINDS[number % FAULT_KINDS.len()];
        let random = sample(3, u64::try_from(number)? << 8);
        let choice = usize::from(u16::try_from(random[0] >> 48)?);
        let unit = if kind.is_on_card {
            Unit::Gpu((choice % CARDS).try_into()?)
        } else {
            Unit::Core(cores[choice % cores.len()])
        };
        Ok(Self {
            number,
            unit,
            kind,
            lane: random[1] % 64,
            bit: if kind.is_last_bit { 0 } else { random[2] % 64 },
        })
    }

    /// Returns the value of `--misbehave`, unless the fault is planted from outside.
    pub(crate) fn drill(&self) -> Option<String> {
        let FaultPlanting::Drill { site, triggers } = self.kind.planting else { return None };
        let trigger = triggers[self.number / FAULT_KINDS.len() % triggers.len()];
        let unit = self.unit.to_string().replace(' ', "");
        Some(format!("faulty-unit={unit},{site},lane={},bit={}{trigger}", self.lane, self.bit))
    }

    /// Preloads `library` into a command if the fault is planted from outside.
    pub(crate) fn plant_from_outside(&self, library: &Path, command: &mut Command) {
        if let (FaultPlanting::Outside(fault), Unit::Core(core)) = (&self.kind.planting, self.unit) {
            command
                .env("LD_PRELOAD", library)
                .env("OUTSIDE_FAULT", format!("{fault} {core} {} {}", self.lane, self.bit));
        }
    }
}

impl fmt::Display for BenchFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let planted = self.drill().unwrap_or_else(|| format!("{} on {}", self.kind.name, self.unit));
        write!(f, "fault {} ({planted})", self.number)
    }
}
