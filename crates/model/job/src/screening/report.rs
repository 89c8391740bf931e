//! Defines what the screening of one machine reports. Its size follows the units, tests and faults, not the rounds.

use serde::{Deserialize, Serialize};
use wire::unit::{Unit, UnitIdentity};

use super::workload::WorkloadAnswers;

/// Begins the trouble of each unit that may have caused an error. The machine then fails, although no unit does. It is
/// part of the report's format.
pub const UNATTRIBUTED_ERROR: &str = "the machine computed wrongly: ";

/// The facts of one machine's screening. Verdicts follow from them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MachineReport {
    pub seed: u32,
    /// The time spent on screening, without the time yielded to other jobs.
    pub elapsed_ms: u64,
    /// The model of the CPU.
    pub cpu: String,
    /// In ascending order.
    pub units: Vec<UnitReport>,
    /// What was left out on the whole machine, such as cores that the process may not use.
    pub untested: Vec<UntestedPart>,
    pub workload: Option<WorkloadAnswers>,
}

/// The facts about one unit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnitReport {
    pub identity: UnitIdentity,
    /// Every test that the unit can run, even if it did not get to it.
    pub tests: Vec<TestCoverage>,
    /// The tests that the unit cannot run.
    pub untested: Vec<UntestedPart>,
    /// The first few of its wrong rounds, at most [`wire::limits::WRONG_ROUNDS_REPORTED_MAX`].
    pub wrong_rounds: Vec<WrongRound>,
    /// Why the unit cannot pass even without a wrong round: it hung, was lost or could not be pinned, or a difference
    /// could not be attributed.
    pub trouble: Option<String>,
    /// For comparison with the units of this and other machines.
    pub checksums: Vec<RoundsChecksum>,
}

impl UnitReport {
    /// Returns the first trouble that is an [`UNATTRIBUTED_ERROR`], or else the first.
    pub fn gravest_trouble(troubles: impl Iterator<Item = String>) -> Option<String> {
        troubles.min_by_key(|trouble| !trouble.starts_with(UNATTRIBUTED_ERROR))
    }

    pub(super) fn has_wrong_round(&self) -> bool {
        !self.wrong_rounds.is_empty() || self.tests.iter().any(|test| test.wrong_rounds > 0)
    }
}

/// How much of one test a unit has run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TestCoverage {
    /// Such as `fma-f64x8`.
    pub test: String,
    /// The checked rounds. A round that nothing confirmed or refuted is not counted.
    pub rounds: u64,
    /// How many of them ran while all other units rested.
    pub rounds_alone: u64,
    /// How many of them were wrong.
    pub wrong_rounds: u64,
    /// The operations in the checked rounds. The count saturates.
    pub operations: u64,
    /// What is counted as an operation, in the plural, such as `multiply-adds`.
    pub operation: String,
    /// Whether the test has no reference, so that only its [`RoundsChecksum`] can show an error that repeats.
    pub needs_peers: bool,
    /// What else limits the test, such as the share of a card's memory.
    pub extent: Option<String>,
}

impl TestCoverage {
    /// Adds these counts to those of the same test among `tests`.
    pub fn add_to(self, tests: &mut Vec<Self>) {
        let Some(test) = tests.iter_mut().find(|test| test.test == self.test) else {
            return tests.push(self);
        };
        test.rounds = test.rounds.saturating_add(self.rounds);
        test.rounds_alone = test.rounds_alone.saturating_add(self.rounds_alone);
        test.wrong_rounds = test.wrong_rounds.saturating_add(self.wrong_rounds);
        test.operations = test.operations.saturating_add(self.operations);
    }
}

/// Something that was not tested.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UntestedPart {
    /// Such as `fma-f64x8` or `cores 2-7`.
    pub part: String,
    /// Such as `the CPU lacks AVX-512`.
    pub reason: String,
}

/// A round in which a unit gave a wrong result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrongRound {
    pub test: String,
    /// With the test and the seed, this number fixes the round's operands.
    pub round: u64,
    /// The time from the start of the screening.
    pub after_ms: u64,
    /// Whether all other units rested.
    pub was_alone: bool,
    pub oracle: RoundOracle,
    /// How many words of the result differ.
    pub wrong_words: u64,
    /// The first of them, or `None` if the test does not show its words.
    pub first: Option<WrongWord>,
    /// The lanes of the words that differ, ascending. Empty if the test has no lanes.
    pub lanes: Vec<u32>,
    /// The bits that differ in any word.
    pub bits: u64,
    /// Describes the place if lanes do not, such as an address in a card's memory.
    pub place: Option<String>,
    /// The replay on the unit itself, and then any on other units.
    pub replays: Vec<RoundReplay>,
}

/// A word of a result, as it should be and as it was.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrongWord {
    pub index: u64,
    pub expected: u64,
    pub found: u64,
}

/// What decided that a result is wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RoundOracle {
    /// A reference in integers that another unit computed or confirmed.
    Reference,
    /// A reference in integers that the same core computed, because the process may use no other.
    OwnReference,
    /// The majority of the other units.
    OtherUnits,
    /// The unit gave different results for the same operands.
    Repetition,
}

/// The repetitions of a wrong round on one unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoundReplay {
    pub unit: Unit,
    pub runs: u64,
    pub wrong_runs: u64,
}

/// The checksum of a test's rounds from 0 to `rounds` - 1. Units must agree on it if they have the same `test`, `class`
/// and `rounds`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoundsChecksum {
    pub test: String,
    /// Empty if every unit gives the same bits. Otherwise the card's model and driver.
    pub class: String,
    pub rounds: u64,
    /// The first bytes of the BLAKE3 hash of all words.
    pub hash: u64,
    /// The exclusive or of each lane's words, which narrows a difference. Only tests without a reference have it.
    pub lanes: Vec<u64>,
}
