//! Defines what a screening has found: a verdict for each unit, with its grounds.

use wire::{
    identity::NodeId,
    thousands::{counted, with_commas},
    unit::{Unit, UnitIdentity, UnitVerdict},
};

use super::report::{TestCoverage, UNATTRIBUTED_ERROR, UntestedPart, WrongRound};

/// The result of a screening, of one machine or of a fleet. It displays as the report for people. All its texts are
/// single lines without control characters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScreeningFindings {
    pub seed: u32,
    pub machines: Vec<MachineFindings>,
}

/// A worker in a screening.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScreenedWorker {
    pub key: NodeId,
    pub name: String,
}

/// What a screening has found on one machine.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MachineFindings {
    /// `None` if the machine screened itself, without a cluster.
    pub worker: Option<ScreenedWorker>,
    /// Why the machine has no report that can be believed. Its units are then unknown.
    pub absence: Option<String>,
    /// The model of the CPU. Empty without a report.
    pub cpu: String,
    pub elapsed_ms: u64,
    /// What was left out on the whole machine.
    pub untested: Vec<UntestedPart>,
    /// In ascending order. Empty for a worker that has never named its units.
    pub units: Vec<UnitFindings>,
}

/// What a screening has found about one unit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnitFindings {
    pub identity: UnitIdentity,
    pub verdict: UnitVerdict,
    /// The job file whose tasks took the place of the built-in tests.
    pub workload: Option<String>,
    /// The `--gpu-memory` of the screening, if it is known and not the default.
    pub gpu_memory_percent: Option<u8>,
    /// Why the unit does not pass.
    pub reason: Option<String>,
    /// The seed of its wrong rounds and checksums. The units of joined screenings differ in it.
    pub seed: u32,
    pub tests: Vec<TestCoverage>,
    /// The tests that the unit cannot run, and those that were not compared.
    pub untested: Vec<UntestedPart>,
    /// The first few of its wrong rounds.
    pub wrong_rounds: Vec<WrongRound>,
    /// The tests in which its checksum differs from the majority's.
    pub outvoted: Vec<OutvotedChecksum>,
}

/// A unit's checksum that differs from that of a majority.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutvotedChecksum {
    pub test: String,
    /// The checksum covers the rounds from 0 to `rounds` - 1.
    pub rounds: u64,
    pub expected: u64,
    pub found: u64,
    /// The number of units that have the expected checksum.
    pub majority: u64,
    /// The lanes that differ, ascending. Empty if the checksums do not tell.
    pub lanes: Vec<u32>,
    /// The bits that differ in any of these lanes.
    pub bits: u64,
}

/// The number of units with each verdict.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct UnitVerdictCounts {
    pub pass: u64,
    pub fail: u64,
    pub unknown: u64,
}

impl ScreeningFindings {
    /// Fail if any machine fails, and pass only if all units of all machines pass.
    #[must_use]
    pub fn verdict(&self) -> UnitVerdict {
        self.machines.iter().map(MachineFindings::verdict).max().unwrap_or(UnitVerdict::Unknown)
    }

    /// Notes the screening's `--gpu-memory`, so that the commands that repeat a fault test the same memory.
    pub fn set_gpu_memory(&mut self, percent: u8) {
        for unit in self.machines.iter_mut().flat_map(|machine| &mut machine.units) {
            unit.gpu_memory_percent = Some(percent);
        }
    }

    /// Returns every unit with its machine.
    pub fn units(&self) -> impl Iterator<Item = (&MachineFindings, &UnitFindings)> {
        self.machines.iter().flat_map(|machine| machine.units.iter().map(move |unit| (machine, unit)))
    }

    #[must_use]
    pub fn counts(&self) -> UnitVerdictCounts {
        let mut counts = UnitVerdictCounts::default();
        for (_, unit) in self.units() {
            *match unit.verdict {
                UnitVerdict::Pass => &mut counts.pass,
                UnitVerdict::Fail => &mut counts.fail,
                UnitVerdict::Unknown => &mut counts.unknown,
            } += 1;
        }
        counts
    }
}

impl MachineFindings {
    /// The worst verdict of its units, and unknown if it has none. An error that no unit is blamed for fails it too.
    #[must_use]
    pub fn verdict(&self) -> UnitVerdict {
        if self.units.iter().any(UnitFindings::fails_its_machine) {
            return UnitVerdict::Fail;
        }
        self.units.iter().map(|unit| unit.verdict).max().unwrap_or(UnitVerdict::Unknown)
    }

    /// Names a part of the machine, as in `core 1 of node7`.
    #[must_use]
    pub fn name_of(&self, part: &dyn std::fmt::Display) -> String {
        match &self.worker {
            Some(worker) => format!("{part} of {}", worker.name),
            None => part.to_string(),
        }
    }
}

impl UnitFindings {
    /// Returns whether the unit fails, or is among the possible causes of an error.
    #[must_use]
    pub fn fails_its_machine(&self) -> bool {
        self.verdict == UnitVerdict::Fail
            || self.reason.as_ref().is_some_and(|reason| reason.starts_with(UNATTRIBUTED_ERROR))
    }

    /// Returns the command that runs a test again on the unit's machine: one round of it, or all. A user's job needs the
    /// other machines too.
    #[must_use]
    pub fn repeat_command(&self, test: &str, round: Option<u64>) -> String {
        if let Some(path) = &self.workload {
            return format!("coordinator screen --job='{}'", path.replace('\'', r"'\''"));
        }
        let needs_peers = self.tests.iter().any(|known| known.test == test && known.needs_peers);
        let memory = self.gpu_memory_percent.map_or_default(|percent| format!(" --gpu-memory {percent}"));
        let card = match self.identity.unit {
            Unit::Core(_) | Unit::Cpu => String::new(),
            // Alone, a card that repeats its error would pass.
            Unit::Gpu(_) if needs_peers => format!(" --gpu{memory}"),
            Unit::Gpu(number) => format!(" --gpu={number}{memory}"),
        };
        let round = round.map_or_default(|round| format!(" --round {round}"));
        format!("worker screen{card} --seed {} --test {test}{round}", self.seed)
    }

    /// Gives the verdict fail, with its reason, if the unit has a wrong round or was outvoted.
    pub(super) fn fail_if_wrong(&mut self) {
        let wrong = self.wrong_round_count();
        if wrong == 0 {
            return;
        }
        self.verdict = UnitVerdict::Fail;
        self.reason = Some(match self.outvoted.first().filter(|_| self.wrong_rounds.is_empty()) {
            Some(checksum) => {
                let others = counted(checksum.majority, "other unit");
                format!("its results of {} differ from those of {others}", checksum.test)
            }
            None => {
                format!("wrong in {} of {}", with_commas(wrong), counted(self.rounds().max(wrong), "round"))
            }
        });
    }

    /// The checked rounds of all tests.
    #[must_use]
    pub fn rounds(&self) -> u64 {
        self.tests.iter().fold(0, |sum, test| sum.saturating_add(test.rounds))
    }

    /// The number of wrong rounds. An outvoted checksum counts as one, unless its test has wrong rounds anyway.
    #[must_use]
    pub fn wrong_round_count(&self) -> u64 {
        let of_test = |test: &TestCoverage| {
            let described = self.wrong_rounds.iter().filter(|round| round.test == test.test).count();
            let is_outvoted = self.outvoted.iter().any(|checksum| checksum.test == test.test);
            test.wrong_rounds.max(described as u64).max(is_outvoted.into())
        };
        self.tests.iter().map(of_test).fold(0, u64::saturating_add)
    }
}

impl OutvotedChecksum {
    /// The wrong round, if the checksum covers only one.
    #[must_use]
    pub fn round(&self) -> Option<u64> {
        (self.rounds == 1).then_some(0)
    }
}
