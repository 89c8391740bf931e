//! Defines what a unit offers to a screening: tests, whose rounds yield words.
//!
//! A tester only computes. Its caller compares the words, so a drill that changes them is below every check.

use std::{fmt, sync::Arc};

use job::screening::UntestedPart;

/// Fixes the operands of a round of any test, on every machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RoundSeed {
    pub seed: u32,
    pub number: u64,
}

/// What is known about a test before it runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TestShape {
    /// Such as `fma-f64x8`.
    pub name: &'static str,
    /// Units yield the same words in the same round if their tests have the same name and class. The class is empty if
    /// the name suffices.
    pub class: String,
    /// The number of operations in a round.
    pub operations: u64,
    /// What is counted as an operation, in the plural, such as `multiply-adds`.
    pub operation: &'static str,
    /// Word `i` comes from lane `i % lanes`. 0 if the test has no lanes.
    pub lanes: u32,
    /// The width of the floats whose bits the words are, or `None` if they are integers.
    pub float_bits: Option<u32>,
    /// Whether [`ScreeningTest::reference`] gives words.
    pub has_reference: bool,
    /// What limits the test, such as the share of a card's memory.
    pub extent: Option<String>,
}

/// The part of a test that does not depend on the unit under test. Any core may call it.
pub trait ScreeningTest: fmt::Debug + Send + Sync {
    fn shape(&self) -> &TestShape;

    /// Computes the right words of a round in scalar integer arithmetic, by other code than the round's. It may be a
    /// thousand times slower than the round, but takes at most about 50 ms in an optimised build.
    fn reference(&self, round: RoundSeed) -> Option<Vec<u64>>;

    /// Says where a wrong result comes from, if a lane does not.
    fn place(&self, _round: RoundSeed, _expected: &[u64], _found: &[u64]) -> Option<String> {
        None
    }

    /// Returns how many values were wrong, if the words only describe them and are no values themselves.
    fn described_errors(&self, _found: &[u64]) -> Option<u64> {
        None
    }
}

/// Why a round has no result that could be checked.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct UnitTrouble(pub String);

/// Runs rounds on one unit. A core's tester runs them on the calling thread, and on no other.
pub trait UnitTester: Send {
    /// The tests that the unit can run.
    fn tests(&self) -> &[Arc<dyn ScreeningTest>];

    /// The tests that it cannot run.
    fn untested(&self) -> Vec<UntestedPart>;

    /// Runs a round of the test with this index in [`UnitTester::tests`], and replaces `words` with its result. A round
    /// takes a fraction of a millisecond on a core, and less than 200 ms on a card. A round that is run again right away
    /// may reuse its operands, but computes everything anew.
    ///
    /// # Errors
    /// [`UnitTrouble`] if the unit is lost, or did not finish the round.
    fn run(&mut self, test: usize, round: RoundSeed, words: &mut Vec<u64>) -> Result<(), UnitTrouble>;
}
