//! Shortens lists of numbers, units and workers, so that a fleet fits on a screen.

use wire::{thousands::with_commas, unit::Unit};

use crate::screening::findings::MachineFindings;

/// A list names this many of its items, and counts the others.
const LISTED_MAX: usize = 6;

/// Joins the first few of `count` items, and counts the others.
pub(super) fn first_few(items: impl Iterator<Item = String>, count: usize, separator: &str) -> String {
    let text = items.take(LISTED_MAX).collect::<Vec<_>>().join(separator);
    match count.saturating_sub(LISTED_MAX) {
        0 => text,
        more => format!("{text} and {} more", with_commas(more as u64)),
    }
}

/// Writes ascending numbers as in `lane 3` or `lanes 0-2,5`. Returns `None` if there are none.
pub(super) fn numbered(noun: &str, numbers: &[u32]) -> Option<String> {
    let runs: Vec<&[u32]> = numbers.chunk_by(|one, next| one.checked_add(1) == Some(*next)).collect();
    let ranges = runs.iter().map(|run| match run {
        [first, .., last] => format!("{first}-{last}"),
        _ => run[0].to_string(),
    });
    let plural = if numbers.len() == 1 { "" } else { "s" };
    (!numbers.is_empty()).then(|| format!("{noun}{plural} {}", first_few(ranges, runs.len(), ",")))
}

/// Units of several machines that have something in common.
#[derive(Debug, Default)]
pub(super) struct UnitGroup<'f> {
    /// No units stand for the whole machine.
    machines: Vec<(&'f MachineFindings, Vec<Unit>)>,
}

impl<'f> UnitGroup<'f> {
    /// Adds a unit, or a whole machine. The units of a machine must come together, in ascending order.
    pub(super) fn add(&mut self, machine: &'f MachineFindings, unit: Option<Unit>) {
        match self.machines.last_mut() {
            Some((last, units)) if std::ptr::eq(*last, machine) => units.extend(unit),
            _ => self.machines.push((machine, unit.into_iter().collect())),
        }
    }

    /// Names the units, as in `cores 0-3, gpu 1 of node7; core 2 of node9`. A whole machine without a cluster has no
    /// name.
    pub(super) fn names(&self) -> String {
        let names = self.machines.iter().map(|(machine, units)| match (&machine.worker, units.is_empty()) {
            (Some(worker), true) => worker.name.clone(),
            (None, true) => String::new(),
            (_, false) => machine.name_of(&unit_ranges(units)),
        });
        let names = first_few(names, self.machines.len(), "; ");
        match self.machines.len().saturating_sub(LISTED_MAX) {
            0 => names,
            1 => format!("{names} worker"),
            _ => format!("{names} workers"),
        }
    }
}

fn unit_ranges(units: &[Unit]) -> String {
    let mut cores = Vec::new();
    let mut cpu = None;
    let mut cards = Vec::new();
    for unit in units {
        match *unit {
            Unit::Core(number) => cores.push(number.into()),
            Unit::Cpu => cpu = Some(unit.to_string()),
            Unit::Gpu(number) => cards.push(number.into()),
        }
    }
    [numbered("core", &cores), cpu, numbered("gpu", &cards)]
        .into_iter()
        .flatten()
        .collect::<Vec<_>>()
        .join(", ")
}
