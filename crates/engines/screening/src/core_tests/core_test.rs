//! Defines what each test of a core provides.

use job::{drill::PlantedSite, screening::UntestedPart};

use super::injector::FaultInjector;
use crate::traits::{RoundSeed, ScreeningTest, TestShape};

/// A round with its operands. Each call computes it anew, and appends its words to an empty list.
pub(super) type PreparedRound = Box<dyn FnMut(Option<&mut FaultInjector>, &mut Vec<u64>) + Send>;

pub(super) trait CoreTest: ScreeningTest {
    /// The planted faults that strike this test.
    fn site(&self) -> PlantedSite;

    /// Generates the operands of a round. They share no memory with those of another core.
    fn prepare(&self, round: RoundSeed) -> PreparedRound;
}

/// A test, or why this CPU cannot run it.
pub(super) type TestOffer = Result<Box<dyn CoreTest>, UntestedPart>;

pub(super) fn untested(name: &str, reason: &str) -> UntestedPart {
    UntestedPart { part: name.to_owned(), reason: reason.to_owned() }
}

/// The shape of a test whose words are integers without lanes, and the same on every CPU.
pub(super) fn plain_shape(name: &'static str, operations: usize, operation: &'static str) -> TestShape {
    TestShape {
        name,
        class: String::new(),
        operations: operations as u64,
        operation,
        lanes: 0,
        float_bits: None,
        has_reference: true,
        extent: None,
    }
}
