//! Writes the findings for people: the answer, each fault, the unknown units, what was tested, and what was not.

use std::{collections::BTreeMap, fmt};

use wire::{
    thousands::{counted, with_commas},
    unit::UnitVerdict,
};

use super::{
    fault::{describe_card, seconds},
    folding::UnitGroup,
};
use crate::screening::findings::{MachineFindings, ScreeningFindings, UnitFindings};

/// The number of failed units whose faults are described. The others are only named.
const DESCRIBED_UNITS_MAX: usize = 8;
/// The number of faults that are described for one unit.
const DESCRIBED_FAULTS_MAX: usize = 4;
/// The number of lines in a list of reasons or of tests.
const SECTION_LINES_MAX: usize = 40;

impl fmt::Display for ScreeningFindings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.headline())?;
        self.write_failures(f)?;
        write_section(f, "Unknown:", &self.unknown_lines())?;
        let passed = self.group(UnitVerdict::Pass, 0).names();
        if !passed.is_empty() {
            writeln!(f, "\nPassed: {passed}")?;
        }
        let longest_ms = self.machines.iter().map(|machine| machine.elapsed_ms).max().unwrap_or(0);
        let heading = format!("Tested for {}, with seed {}:", seconds(longest_ms), self.seed);
        write_section(f, &heading, &self.tested_lines())?;
        write_section(f, "Not tested:", &self.untested_lines())
    }
}

fn write_section(f: &mut fmt::Formatter<'_>, heading: &str, lines: &[String]) -> fmt::Result {
    if !lines.is_empty() {
        writeln!(f, "\n{heading}")?;
    }
    for line in lines.iter().take(SECTION_LINES_MAX) {
        writeln!(f, "  {line}")?;
    }
    match lines.len().saturating_sub(SECTION_LINES_MAX) {
        0 => Ok(()),
        more => writeln!(f, "  and {} more, which --json lists", with_commas(more as u64)),
    }
}

fn write_faults(f: &mut fmt::Formatter<'_>, unit: &UnitFindings) -> fmt::Result {
    for round in &unit.wrong_rounds {
        writeln!(f, "  {}", round.location())?;
        for line in round.evidence() {
            writeln!(f, "    {line}")?;
        }
        writeln!(f, "    repeat: {}", unit.repeat_command(&round.test, Some(round.round)))?;
    }
    let room = DESCRIBED_FAULTS_MAX.saturating_sub(unit.wrong_rounds.len());
    for checksum in unit.outvoted.iter().take(room) {
        writeln!(f, "  {}\n    {}", checksum.location(), checksum.evidence())?;
        writeln!(f, "    repeat: {}", unit.repeat_command(&checksum.test, checksum.round()))?;
    }
    match unit.outvoted.len().saturating_sub(room) {
        0 => Ok(()),
        more => writeln!(f, "  it was outvoted in {}", counted(more as u64, "more test")),
    }
}

/// The sums over all units for one test.
#[derive(Debug, Default)]
struct TestTotals {
    units: u64,
    rounds: u64,
    rounds_alone: u64,
    operations: u128,
}

impl ScreeningFindings {
    fn with_verdict(&self, verdict: UnitVerdict) -> impl Iterator<Item = (&MachineFindings, &UnitFindings)> {
        self.units().filter(move |(_, unit)| unit.verdict == verdict)
    }

    /// The units with this verdict, without the first `skipped` ones.
    fn group(&self, verdict: UnitVerdict, skipped: usize) -> UnitGroup<'_> {
        let mut group = UnitGroup::default();
        for (machine, unit) in self.with_verdict(verdict).skip(skipped) {
            group.add(machine, Some(unit.identity.unit));
        }
        group
    }

    fn write_failures(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (machine, unit) in self.with_verdict(UnitVerdict::Fail).take(DESCRIBED_UNITS_MAX) {
            let name = machine.name_of(&unit.identity.unit);
            let model = unit.identity.card.as_ref().map_or_else(|| machine.cpu.clone(), describe_card);
            let model = if model.is_empty() { model } else { format!(" ({model})") };
            writeln!(f, "\n{name}{model} fails: {}", unit.reason.as_deref().unwrap_or_default())?;
            write_faults(f, unit)?;
        }
        let others = self.group(UnitVerdict::Fail, DESCRIBED_UNITS_MAX).names();
        if !others.is_empty() {
            writeln!(f, "\nAlso failed, as --json describes: {others}")?;
        }
        Ok(())
    }

    /// One line for each reason why units are unknown.
    pub(crate) fn unknown_lines(&self) -> Vec<String> {
        let mut groups: BTreeMap<&str, UnitGroup<'_>> = BTreeMap::new();
        for machine in &self.machines {
            if let Some(absence) = machine.absence.as_deref().filter(|_| machine.units.is_empty()) {
                groups.entry(absence).or_default().add(machine, None);
            }
            for unit in machine.units.iter().filter(|unit| unit.verdict == UnitVerdict::Unknown) {
                let reason = unit.reason.as_deref().unwrap_or_default();
                groups.entry(reason).or_default().add(machine, Some(unit.identity.unit));
            }
        }
        let line = |(reason, group): (&str, UnitGroup<'_>)| match group.names() {
            names if names.is_empty() => reason.to_owned(),
            names => format!("{names}: {reason}"),
        };
        groups.into_iter().map(line).collect()
    }

    /// One line for each reason why something was not tested.
    fn untested_lines(&self) -> Vec<String> {
        let mut groups: BTreeMap<(&str, &str), UnitGroup<'_>> = BTreeMap::new();
        for machine in &self.machines {
            let of_machine = machine.untested.iter().map(|part| (part, None));
            let of_units = (machine.units.iter())
                .flat_map(|unit| unit.untested.iter().map(|part| (part, Some(unit.identity.unit))));
            for (part, unit) in of_machine.chain(of_units) {
                groups.entry((&part.reason, &part.part)).or_default().add(machine, unit);
            }
        }
        let mut parts: BTreeMap<(&str, String), Vec<&str>> = BTreeMap::new();
        for ((reason, part), group) in groups {
            parts.entry((reason, group.names())).or_default().push(part);
        }
        let lines = parts.into_iter().map(|((reason, names), parts)| {
            let place = if names.is_empty() { names } else { format!(" ({names})") };
            format!("{}: {reason}{place}", parts.join(", "))
        });
        lines.collect()
    }

    /// A table with one row for each test.
    fn tested_lines(&self) -> Vec<String> {
        let mut totals: BTreeMap<(&str, &str, Option<&str>), TestTotals> = BTreeMap::new();
        for test in self.units().flat_map(|(_, unit)| &unit.tests).filter(|test| test.rounds > 0) {
            let total = totals.entry((&test.test, &test.operation, test.extent.as_deref())).or_default();
            total.units += 1;
            total.rounds = total.rounds.saturating_add(test.rounds);
            total.rounds_alone = total.rounds_alone.saturating_add(test.rounds_alone);
            total.operations += u128::from(test.operations);
        }
        let Some(width) = totals.keys().map(|(test, ..)| test.len()).max() else { return Vec::new() };
        let mut lines =
            vec![format!("{:width$} {:>6} {:>14} {:>12}  checked", "test", "units", "rounds", "alone")];
        for ((test, operation, extent), total) in totals {
            let [units, rounds, alone] = [total.units, total.rounds, total.rounds_alone].map(with_commas);
            let operations = rounded(total.operations);
            let extent = extent.map_or_default(|extent| format!("; {extent}"));
            lines.push(format!(
                "{test:width$} {units:>6} {rounds:>14} {alone:>12}  {operations} {operation}{extent}"
            ));
        }
        lines
    }
}

/// Writes a large count with its first two digits, as in `1.2e9`.
fn rounded(count: u128) -> String {
    const EXACT_MAX: u64 = 999_999;
    match u64::try_from(count) {
        Ok(small) if small <= EXACT_MAX => with_commas(small),
        _ => {
            let digits = count.to_string();
            format!("{}.{}e{}", &digits[..1], &digits[1..2], digits.len() - 1)
        }
    }
}
