//! Multiplies by a transform that shares no thread, buffer or twiddle factor with any other. A screening needs that:
//! a twiddle factor that a faulty core left in a cache would make the products of healthy cores wrong.

use rug::Integer;

use super::{
    block::{FftBlock, WIDTH},
    carries::propagate_carries,
    digits::{digits, spread},
    simd::Registers,
    tree::{FftPlan, OtherFactor},
};
use crate::thresholds::Thresholds;

const BLOCKS: usize = 256;
/// Two bits fewer than other products of this size have. The rounding error of random digits is then about a fortieth
/// of that at which a product is rejected, so a rejection shows a fault.
const DIGIT_BITS: u32 = 20;

pub struct IsolatedTransform {
    registers: Registers,
    plan: FftPlan,
    data: Vec<FftBlock>,
    other: Vec<FftBlock>,
}

impl IsolatedTransform {
    pub const FACTOR_WORDS_MAX: usize = 639;

    /// Returns `None` if this CPU does not support the FFT.
    pub fn new() -> Option<Self> {
        Some(Self {
            registers: Registers::chosen()?,
            plan: FftPlan::uncached(BLOCKS),
            data: vec![FftBlock::ZERO; BLOCKS],
            other: vec![FftBlock::ZERO; BLOCKS],
        })
    }

    /// Returns `None` if rounding errors may have changed the result.
    pub fn product(&mut self, a: &[u64], b: &[u64]) -> Option<Integer> {
        assert!(digits(a.len().max(b.len()), DIGIT_BITS) <= WIDTH * BLOCKS);
        let registers = self.registers;
        let root = self.plan.root(registers, &Thresholds::TUNED);
        spread(registers, a, DIGIT_BITS, 0, BLOCKS, &mut self.data);
        spread(registers, b, DIGIT_BITS, 0, BLOCKS, &mut self.other);
        root.transform(&mut self.other, None);
        root.multiply(&mut self.data, None, OtherFactor::Transformed(&self.other));
        Some(propagate_carries(registers, &self.data, DIGIT_BITS, a.len() + b.len())?.0)
    }
}
