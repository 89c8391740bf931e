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
mod random_floats;
mod size;
mod subgroups;

use std::sync::Arc;

use job::screening::UntestedPart;
use screening::{RoundSeed, ScreeningTest, UnitTester, UnitTrouble};

pub use floats::FloatWidth;
pub use kernels::ScreeningKernel;
pub use options::CardScreeningOptions;
pub use size::CardSize;

use self::{
    card::{CardTest, ScreenedCard},
    integers::JobKernelTest,
    matrix::MatrixTest,
    memory::MemoryTest,
    memory_share::MemoryShare,
    random_floats::{RandomFloatsOracle, RandomFloatsTest},
    subgroups::SubgroupTest,
};
use super::{adapter::GpuAdapter, device::DeviceDrill, fault::GpuError};

/// Runs rounds on one card. It holds its share of the card's memory until it is dropped.
#[derive(Debug)]
pub struct CardTester {
    card: ScreenedCard,
    card_tests: Vec<Arc<dyn CardTest>>,
    /// The same tests.
    tests: Vec<Arc<dyn ScreeningTest>>,
    untested: Vec<UntestedPart>,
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
        let card = ScreenedCard::open(adapter, options.planted)?;
        let mut tester = Self { card, card_tests: Vec::new(), tests: Vec::new(), untested: Vec::new() };
        for test in JobKernelTest::all(size) {
            let obstacle = test.obstacle(&tester.card);
            tester.add(Arc::new(test), obstacle);
        }
        for width in FloatWidth::ALL {
            let obstacle = ScreeningKernel::Matrix(width).obstacle(adapter);
            tester.add(Arc::new(MatrixTest::new(width, size)), obstacle);
            for oracle in [RandomFloatsOracle::EqualCards, RandomFloatsOracle::OwnWorkgroups] {
                let obstacle = ScreeningKernel::RandomFloats(width).obstacle(adapter);
                tester.add(Arc::new(RandomFloatsTest::new(adapter, width, size, oracle)), obstacle);
            }
        }
        tester.add(Arc::new(SubgroupTest::new(size)), ScreeningKernel::Subgroups.obstacle(adapter));
        tester.add_memory_test(adapter, options.memory_percent)?;
        tester.leave_out("tensor cores", "wgpu cannot reach them");
        Ok(tester)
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

    fn add_memory_test(&mut self, adapter: &GpuAdapter, percent: u8) -> Result<(), GpuError> {
        if percent == 0 {
            self.leave_out(memory::NAME, "a share of 0 % was asked for");
            return Ok(());
        }
        let share = MemoryShare::allocate(&self.card.engine.device, adapter, percent)?;
        let obstacle = share.buffers.is_empty().then_some("the card has no memory to spare");
        self.add(Arc::new(MemoryTest::new(&share)), obstacle);
        self.card.memory = share.buffers;
        Ok(())
    }

    /// Adds a test, unless an obstacle keeps the card from running it.
    fn add(&mut self, test: Arc<dyn CardTest>, obstacle: Option<&str>) {
        if let Some(reason) = obstacle {
            self.leave_out(test.shape().name, reason);
        } else {
            self.tests.push(Arc::clone(&test) as Arc<dyn ScreeningTest>);
            self.card_tests.push(test);
        }
    }

    fn leave_out(&mut self, part: &str, reason: &str) {
        self.untested.push(UntestedPart { part: part.to_owned(), reason: reason.to_owned() });
    }
}

impl UnitTester for CardTester {
    fn tests(&self) -> &[Arc<dyn ScreeningTest>] {
        &self.tests
    }

    fn untested(&self) -> Vec<UntestedPart> {
        self.untested.clone()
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
