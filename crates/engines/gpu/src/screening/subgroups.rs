//! Tests subgroup operations (`shaders/screening/subgroups.wgsl`), with words that are the same for every subgroup size.

use job::drill::PlantedSite;
use screening::{RoundSeed, ScreeningTest, TestShape};

use super::{
    card::{CardTest, CopiedWork, FoldedCopies, LANES, ScreenedCard},
    kernels::ScreeningKernel,
    operands::OperandStream,
    size::CardSize,
};
use crate::{fault::GpuError, shader::WORKGROUP_INVOCATIONS};

/// The turns of an invocation's loop on a card.
const REPEATS: u32 = 1024;
/// The subgroup operations in a turn.
const TURN_OPERATIONS: u64 = 6;
/// The step of the shader's generator of factors.
const MULTIPLIER: u32 = 747_796_405;
const INCREMENT: u32 = 2_891_336_453;

#[derive(Debug)]
pub(super) struct SubgroupTest {
    shape: TestShape,
    copies: u32,
    repeats: u32,
}

impl SubgroupTest {
    pub(super) fn new(size: CardSize) -> Self {
        let copies = size.copies();
        let repeats = size.shortened(REPEATS);
        let shape = TestShape {
            name: ScreeningKernel::Subgroups.name(),
            class: size.class(),
            operations: u64::from(copies) * u64::from(repeats) * LANES as u64 * TURN_OPERATIONS,
            operation: "operations",
            lanes: WORKGROUP_INVOCATIONS,
            float_bits: None,
            has_reference: true,
            extent: None,
        };
        Self { shape, copies, repeats }
    }

    /// Returns a vector for each lane, which begins with its key. The first also has the first factor and addend.
    fn operands(&self, round: RoundSeed) -> [[u32; 4]; LANES] {
        let mut random = OperandStream::of_round(self.shape.name, round);
        std::array::from_fn(|_| std::array::from_fn(|_| random.limb()))
    }
}

impl ScreeningTest for SubgroupTest {
    fn shape(&self) -> &TestShape {
        &self.shape
    }

    fn reference(&self, round: RoundSeed) -> Option<Vec<u64>> {
        let operands = self.operands(round);
        let keys = operands.map(|vector| vector[0]);
        let [_, mut factor, mut addend, _] = operands[0];
        let mut sum = 0_u32;
        for _ in 0..self.repeats {
            for key in keys {
                sum = sum.wrapping_add(factor.wrapping_mul(key)).wrapping_add(addend);
            }
            addend = addend.wrapping_add(factor);
            factor = factor.wrapping_mul(MULTIPLIER).wrapping_add(INCREMENT);
        }
        Some(FoldedCopies::words_if_all_are(&[keys.map(u64::from), [sum.into(); LANES]].concat()))
    }
}

impl CardTest for SubgroupTest {
    fn run(&self, card: &mut ScreenedCard, round: RoundSeed) -> Result<Vec<u64>, GpuError> {
        let operands = self.operands(round);
        let work = CopiedWork {
            kernel: ScreeningKernel::Subgroups,
            copies: self.copies,
            repeats: self.repeats,
            operands: operands.as_flattened(),
            rows: 2,
            strike: card.drill.strike(PlantedSite::Integers, &self.shape, round, u32::BITS),
        };
        Ok(card.run_copies(&work)?.words())
    }
}
