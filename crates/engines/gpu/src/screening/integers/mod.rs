//! Tests the kernels that jobs use, on seeded input and without the engine's own checks.
//!
//! These kernels are run unchanged. Their input is repeated where that is possible, and the host folds the copies. A
//! drill strikes between the kernel's output and that fold.

mod digits;
mod long_product;
mod modular;
mod scan;
mod traits;

use job::drill::PlantedSite;
use screening::{RoundSeed, ScreeningTest, TestShape};

use self::{
    digits::DigitRounds,
    long_product::LongProductRounds,
    modular::{ResidueRounds, SeriesRounds, WordRounds},
    scan::ScanRounds,
    traits::KernelRounds,
};
use super::{
    card::{CardTest, FoldedCopies, ScreenedCard},
    operands::OperandStream,
    size::CardSize,
};
use crate::fault::GpuError;

#[derive(Debug)]
pub(super) struct JobKernelTest {
    shape: TestShape,
    rounds: Box<dyn KernelRounds>,
}

impl JobKernelTest {
    pub(super) fn all(size: CardSize) -> Vec<Self> {
        let all: [Box<dyn KernelRounds>; 6] = [
            Box::new(WordRounds::new(size)),
            Box::new(ResidueRounds::new(size)),
            Box::new(SeriesRounds::new(size)),
            Box::new(DigitRounds::new(size)),
            Box::new(ScanRounds::new(size)),
            Box::new(LongProductRounds::new(size)),
        ];
        all.into_iter().map(|rounds| Self::new(rounds, size)).collect()
    }

    fn new(rounds: Box<dyn KernelRounds>, size: CardSize) -> Self {
        let work = rounds.work();
        let shape = TestShape {
            name: work.name,
            class: size.class(),
            operations: work.operations as u64,
            operation: work.operation,
            lanes: work.lanes,
            float_bits: None,
            has_reference: true,
            extent: None,
        };
        Self { shape, rounds }
    }

    /// Returns why the card cannot run the test, if it cannot.
    pub(super) fn obstacle(&self, card: &ScreenedCard) -> Option<&'static str> {
        self.rounds.obstacle(&card.engine)
    }
}

impl ScreeningTest for JobKernelTest {
    fn shape(&self) -> &TestShape {
        &self.shape
    }

    fn reference(&self, round: RoundSeed) -> Option<Vec<u64>> {
        let results = self.rounds.reference(&mut OperandStream::of_round(self.shape.name, round))?;
        Some(FoldedCopies::words_if_all_are(&results))
    }
}

impl CardTest for JobKernelTest {
    fn run(&self, card: &mut ScreenedCard, round: RoundSeed) -> Result<Vec<u64>, GpuError> {
        let mut results =
            self.rounds.run(&card.engine, &mut OperandStream::of_round(self.shape.name, round))?;
        let length = self.rounds.work().results;
        let strike = card.drill.strike(PlantedSite::Integers, &self.shape, round, u64::BITS);
        let index = strike.copy as usize % (results.len() / length) * length + strike.lane as usize % length;
        results[index] ^= strike.mask;
        Ok(FoldedCopies::of(&results, length).words())
    }
}
