//! Lays out and draws the operands of a round of multiply-adds. The parent module explains their ranges.

use std::array;

use super::soft::FloatFormat;
use crate::core_tests::random::RandomWords;

/// Twelve accumulators, three factors and an increment fill the sixteen registers of AVX2.
pub(super) const FMA_ROWS: usize = 3;
pub(super) const FMA_COLUMNS: usize = 4;
/// Accumulator `i` is in row `i / FMA_COLUMNS`.
pub(super) const CHAINS: usize = FMA_ROWS * FMA_COLUMNS;
/// An addition to a sum can take the place of a multiply-add, so the sums cost up to a sixteenth of the rate.
pub(super) const STEPS_PER_SUM: usize = 15;
/// The increments take 19 KiB, and stay in the first-level cache.
pub(super) const STEPS_PER_PASS: usize = 5 * STEPS_PER_SUM;
/// A round takes about 100,000 cycles.
pub(super) const PASSES: usize = 217;
/// Operands are drawn as integers with this many bits after the point.
const POINT: i32 = 62;

/// The bits of one vector. A short one uses the first lanes.
#[derive(Debug, Clone, Copy, Default)]
#[repr(C, align(64))]
pub(super) struct VectorBits([u64; 8]);

/// A type of vector registers.
///
/// # Safety
/// It has no padding, any bits are a valid value, and neither its size nor its alignment exceeds 64 bytes.
pub(super) unsafe trait VectorRegister: Copy {}

// SAFETY: it is 16 plain bytes.
#[cfg(target_arch = "x86_64")]
unsafe impl VectorRegister for std::arch::x86_64::__m128i {}
// SAFETY: it is 32 plain bytes.
#[cfg(target_arch = "x86_64")]
unsafe impl VectorRegister for std::arch::x86_64::__m256i {}
// SAFETY: it is 64 plain bytes.
#[cfg(target_arch = "x86_64")]
unsafe impl VectorRegister for std::arch::x86_64::__m512i {}
// SAFETY: it is 16 plain bytes.
#[cfg(target_arch = "aarch64")]
unsafe impl VectorRegister for std::arch::aarch64::uint64x2_t {}

#[expect(clippy::inline_always, reason = "a call would move all accumulators to memory")]
impl VectorBits {
    #[inline(always)]
    pub(super) fn load<V: VectorRegister>(&self) -> V {
        // SAFETY: the trait promises that the vector fits, and takes any bits.
        unsafe { *(&raw const self.0).cast::<V>() }
    }

    #[inline(always)]
    pub(super) fn store<V: VectorRegister>(&mut self, vector: V) {
        // SAFETY: the trait promises that the vector fits, and has no padding.
        unsafe { *(&raw mut self.0).cast::<V>() = vector };
    }

    #[inline(always)]
    pub(super) fn lane(&self, format: FloatFormat, lane: usize) -> u64 {
        let first = lane * format.bits() as usize;
        self.0[first / 64] >> (first % 64) & format.mask()
    }

    pub(super) fn flip(&mut self, format: FloatFormat, lane: usize, bits: u64) {
        let first = lane * format.bits() as usize;
        self.0[first / 64] ^= bits << (first % 64);
    }
}

pub(super) struct FmaOperands {
    pub(super) starts: [VectorBits; CHAINS],
    /// For each pass.
    pub(super) factors: Vec<[VectorBits; FMA_ROWS]>,
    /// For each step of a pass.
    pub(super) increments: Vec<[VectorBits; FMA_COLUMNS]>,
}

/// The result of a round.
pub(super) struct FmaState {
    pub(super) accumulators: [VectorBits; CHAINS],
    pub(super) sums: [VectorBits; CHAINS],
}

impl FmaOperands {
    /// Drawing takes about as long as one run of the round.
    pub(super) fn draw(format: FloatFormat, lanes: usize, random: &mut RandomWords) -> Self {
        let mut starts = [VectorBits::default(); CHAINS];
        let mut increments = vec![[VectorBits::default(); FMA_COLUMNS]; STEPS_PER_PASS];
        // The factors of each row without their random bits, and where these go.
        let mut powers = [VectorBits::default(); FMA_ROWS];
        let mut random_bits = VectorBits::default();
        for lane in 0..lanes {
            // From -32 to 31, so that no product leaves the normal range of `f32`.
            let mut exponent = || i32::from(random.word().to_le_bytes()[0].cast_signed() >> 2);
            let row_exponents: [i32; FMA_ROWS] = array::from_fn(|_| exponent());
            let column_exponents: [i32; FMA_COLUMNS] = array::from_fn(|_| exponent());
            random_bits.flip(format, lane, format.mask() ^ format.infinity());
            for (power, exponent) in powers.iter_mut().zip(row_exponents) {
                power.flip(format, lane, format.truncated(1, exponent));
            }
            for (chain, start) in starts.iter_mut().enumerate() {
                let magnitude = (11 << (POINT - 3)) + (random.word() >> 4).cast_signed();
                let value = if random.below(2) == 0 { magnitude } else { -magnitude };
                let exponent = row_exponents[chain / FMA_COLUMNS] + column_exponents[chain % FMA_COLUMNS];
                start.flip(format, lane, format.truncated(value, exponent - POINT));
            }
            for (column, exponent) in column_exponents.into_iter().enumerate() {
                let mut position = 0;
                for (step, increments) in increments.iter_mut().enumerate() {
                    let next = if step + 1 == STEPS_PER_PASS { 0 } else { random.word().cast_signed() >> 4 };
                    increments[column].flip(
                        format,
                        lane,
                        format.truncated(next - position, exponent - POINT),
                    );
                    position = next;
                }
            }
        }
        let mut factors = vec![powers; PASSES];
        let masks = &random_bits.0[..(lanes * format.bits() as usize).div_ceil(64)];
        for factor in factors.as_flattened_mut() {
            for (word, mask) in factor.0.iter_mut().zip(masks) {
                *word |= random.word() & mask;
            }
        }
        Self { starts, factors, increments }
    }
}
