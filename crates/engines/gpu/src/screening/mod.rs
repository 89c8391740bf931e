//! Tests cards for silent errors. [`CardTester`] only computes; its caller compares the words.
//!
//! | tests | what they compute | what is right |
//! |---|---|---|
//! | `word-arithmetic`, `digit-extraction`, `residues`, `series-residues`, `long-product`, `scan` | the kernels of jobs | GMP or 128-bit integers |
//! | `matrix-f16`, `-f32`, `-f64` | matrix products in which nothing rounds | the product in integers |
//! | `random-f16`, `-f32`, `-f64` | operations on random floats | what equal cards compute |
//! | `agreement-f16`, `-f32`, `-f64` | the same operations | all workgroups of the card agree |
//! | `subgroups` | sums, ballots and shuffles | sums in integers |
//! | `memory` | a pattern and its complement | no word has changed |
//!
//! # Copies
//!
//! A card is far faster than a reference, so many workgroups compute the same results. A round's words are the bitwise
//! and of all copies, followed by their bitwise or. Both equal the reference if every copy is right. A wrong bit in any
//! copy changes that bit in one of them, and errors in several copies never cancel.
//!
//! # What is not an error
//!
//! A lost device and a dispatch without its receipt are [`UnitTrouble`]. The engine's known-answer tests and samples
//! do not run, so every wrong bit reaches the words.

mod card;
mod drill;
mod floats;
mod integers;
mod kernels;
mod matrix;
mod memory;
mod memory_share;
mod operands;
mod options;
mod plan;
mod random_floats;
mod size;
mod subgroups;

use std::sync::Arc;

use job::screening::UntestedPart;
use screening::{RoundSeed, ScreeningTest, UnitTester, UnitTrouble};

pub use floats::FloatWidth;
pub use kernels::ScreeningKernel;
pub use options::CardScreeningOptions;
pub use plan::CardTestPlan;
pub use size::CardSize;

use self::card::{CardTest, ScreenedCard};
use super::{adapter::GpuAdapter, device::DeviceDrill, fault::GpuError};

/// Runs rounds on one card. It holds its share of the card's memory until it is dropped.
#[derive(Debug)]
pub struct CardTester {
    card: ScreenedCard,
    card_tests: Vec<Arc<dyn CardTest>>,
    /// The same tests.
    tests: Vec<Arc<dyn ScreeningTest>>,
    plan: CardTestPlan,
}

impl CardTester {
    /// Opens a device of its own on the adapter. Each kernel is compiled in the first round that needs it.
    ///
    /// # Errors
    /// Returns [`UnitTrouble`] if the card cannot be opened.
    pub fn open(adapter: &GpuAdapter, options: CardScreeningOptions) -> Result<Self, UnitTrouble> {
        Self::open_as(adapter, options, CardSize::of(adapter))
    }

    /// Like [`CardTester::open`], with the rounds for another size of card.
    ///
    /// # Errors
    /// The same as for [`CardTester::open`].
    pub fn open_as(
        adapter: &GpuAdapter,
        options: CardScreeningOptions,
        size: CardSize,
    ) -> Result<Self, UnitTrouble> {
        let mut card = ScreenedCard::open(adapter, options.planted)?;
        let plan = CardTestPlan::new(adapter, &mut card, size, options.memory_percent)?;
        Ok(Self { card, card_tests: plan.card_tests(), tests: plan.tests(), plan })
    }

    pub fn plan(&self) -> &CardTestPlan {
        &self.plan
    }

    /// Simulates a fault of the driver.
    #[must_use]
    pub fn with_drill(mut self, drill: DeviceDrill) -> Self {
        self.card.engine.device.drill = Some(drill);
        self
    }

    /// Destroys the device, as a driver reset would.
    pub fn destroy(&self) {
        self.card.engine.destroy();
    }
}

impl UnitTester for CardTester {
    fn tests(&self) -> &[Arc<dyn ScreeningTest>] {
        &self.tests
    }

    fn untested(&self) -> Vec<UntestedPart> {
        self.plan.untested.clone()
    }

    fn run(&mut self, test: usize, round: RoundSeed, words: &mut Vec<u64>) -> Result<(), UnitTrouble> {
        words.clear();
        let test = self.card_tests.get(test).ok_or(GpuError::NoKernel)?;
        *words = test.run(&mut self.card, round)?;
        Ok(())
    }
}

impl From<GpuError> for UnitTrouble {
    fn from(error: GpuError) -> Self {
        Self(error.to_string())
    }
}
