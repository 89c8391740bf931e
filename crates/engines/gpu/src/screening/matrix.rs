//! Tests multiply-adds of floats with a matrix product in which nothing rounds (`shaders/screening/matrix.wgsl`).
//!
//! Let a float have f bits of fraction. Each of the 32 terms of an element is an integer below `2^(f - 6)` in magnitude,
//! so every partial sum is an integer below `2^(f - 1)`. The sums start at `3 * 2^(f - 1)`, and so stay between `2^f` and
//! `2^(f + 1)`. All these integers are floats. Order, fusing, precision and rounding therefore do not matter, no
//! denormal occurs, and no result is a zero of either sign. Vulkan demands less than IEEE 754 of floats with 64 bits; the
//! test assumes that their sums and products are exact where the standard's are.
//!
//! The last bit of a running sum is worth 1, so an error in it is never rounded away. The factors of a term share its
//! bits at random, and are scaled by opposite powers of two, which gives the multiplier and its exponents work.

use job::drill::PlantedSite;
use screening::{RoundSeed, ScreeningTest, TestShape};

use super::{
    card::{CardTest, CopiedWork, FoldedCopies, LANES, ScreenedCard},
    floats::FloatWidth,
    kernels::ScreeningKernel,
    operands::{OperandStream, limbs_of},
    size::CardSize,
};
use crate::{fault::GpuError, shader::WORKGROUP_INVOCATIONS};

/// The rows and columns of each matrix. Must match the shader.
const ORDER: usize = 32;
/// The rows and columns of one invocation's block.
const BLOCK: usize = 4;
/// How often a workgroup computes the product on a card.
const REPEATS: u32 = 256;
/// The largest exponent by which a factor is scaled. It keeps floats of 16 bits normal.
const SCALE_MAX: u32 = 8;

#[derive(Debug)]
pub(super) struct MatrixTest {
    shape: TestShape,
    width: FloatWidth,
    copies: u32,
    repeats: u32,
}

/// A column of the left matrix, and the row of the right one with the same index.
struct MatrixTerm {
    column: [i64; ORDER],
    row: [i64; ORDER],
    /// The column is multiplied by `2^scale`, and the row divided by it.
    scale: i64,
}

impl MatrixTest {
    pub(super) fn new(width: FloatWidth, size: CardSize) -> Self {
        let copies = size.copies();
        let repeats = size.shortened(width.turns(REPEATS));
        let shape = TestShape {
            name: ScreeningKernel::Matrix(width).name(),
            class: size.class(),
            operations: u64::from(copies) * u64::from(repeats) * ORDER.pow(3) as u64,
            operation: "multiply-adds",
            lanes: WORKGROUP_INVOCATIONS,
            float_bits: Some(width.bits()),
            has_reference: true,
            extent: None,
        };
        Self { shape, width, copies, repeats }
    }

    fn bias(&self) -> i64 {
        3 << (self.width.fraction_bits() - 1)
    }

    fn terms(&self, round: RoundSeed) -> Vec<MatrixTerm> {
        let mut random = OperandStream::of_round(self.shape.name, round);
        let term_bits = self.width.fraction_bits() - 1 - ORDER.ilog2();
        let term = |_| {
            let column_bits = 1 + random.below(term_bits - 1);
            MatrixTerm {
                column: factors(&mut random, column_bits),
                row: factors(&mut random, term_bits - column_bits),
                scale: i64::from(random.below(2 * SCALE_MAX + 1)) - i64::from(SCALE_MAX),
            }
        };
        (0..ORDER).map(term).collect()
    }

    /// Encodes each vector of floats as its low limbs, then its high limbs.
    fn operands(&self, round: RoundSeed) -> Vec<u32> {
        let mut floats = Vec::new();
        for term in self.terms(round) {
            floats.extend(term.column.map(|factor| self.width.encode(factor, term.scale)));
            floats.extend(term.row.map(|factor| self.width.encode(factor, -term.scale)));
        }
        floats.extend([self.width.encode(self.bias(), 0); BLOCK]);
        let mut limbs = Vec::with_capacity(2 * floats.len());
        for vector in floats.as_chunks::<BLOCK>().0 {
            limbs.extend(vector.map(|float| limbs_of(float)[0]));
            limbs.extend(vector.map(|float| limbs_of(float)[1]));
        }
        limbs
    }
}

/// Returns integers of either sign whose magnitudes are below `2^bits`.
fn factors(random: &mut OperandStream, bits: u32) -> [i64; ORDER] {
    std::array::from_fn(|_| {
        let word = random.word();
        let magnitude = (word >> (u64::BITS - bits)).cast_signed();
        if word.is_multiple_of(2) { magnitude } else { -magnitude }
    })
}

impl ScreeningTest for MatrixTest {
    fn shape(&self) -> &TestShape {
        &self.shape
    }

    fn reference(&self, round: RoundSeed) -> Option<Vec<u64>> {
        let terms = self.terms(round);
        let element = |index: usize| {
            let lane = index % LANES;
            let in_block = index / LANES;
            let row = lane / (ORDER / BLOCK) * BLOCK + in_block / BLOCK;
            let column = lane % (ORDER / BLOCK) * BLOCK + in_block % BLOCK;
            let sum: i64 = terms.iter().map(|term| term.column[row] * term.row[column]).sum();
            self.width.encode(self.bias() + sum, 0)
        };
        Some(FoldedCopies::words_if_all_are(&(0..ORDER * ORDER).map(element).collect::<Vec<_>>()))
    }
}

impl CardTest for MatrixTest {
    fn run(&self, card: &mut ScreenedCard, round: RoundSeed) -> Result<Vec<u64>, GpuError> {
        let work = CopiedWork {
            kernel: ScreeningKernel::Matrix(self.width),
            copies: self.copies,
            repeats: self.repeats,
            operands: &self.operands(round),
            rows: BLOCK * BLOCK,
            strike: card.drill.strike(PlantedSite::Floats, &self.shape, round, self.width.bits()),
        };
        Ok(card.run_copies(&work)?.words())
    }
}
