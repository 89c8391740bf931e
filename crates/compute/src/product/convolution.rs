//! Multiplies two integers by FFT convolution of their digits.

use rayon::join;
use rug::Integer;

use super::{
    block::{FftBlock, WIDTH},
    buffer::Buffer,
    digits::{bits, digits, propagate_carries, spread, spread_sum},
    lanes::Registers,
    tree::{FftPlan, IN_PARTS_BLOCKS},
};

/// From this transform size on, two products are computed in parallel.
const PARALLEL_BLOCKS: usize = 512;
/// From this transform size on, two products are computed sequentially.
const SEQUENTIAL_BLOCKS: usize = 1 << 17;

/// Computes `a b`, or `a^2` if `b` is `None`. Returns `None` if rounding errors may have changed the result.
pub(super) fn product(registers: Registers, a: &[u64], b: Option<&[u64]>) -> Option<Integer> {
    let words = a.len() + b.unwrap_or(a).len();
    let bits = bits(3 * words);
    let blocks = blocks_for_product([a.len(), b.unwrap_or(a).len()], bits);
    let data = convolve(registers, (a, b), bits, blocks);
    Some(propagate_carries(registers, data.as_slice(), bits, words)?.0)
}

/// Computes `a b`, or `a^2` if `b` is `None`, modulo `2^N + 1` for some `N >= least`, and also returns N.
/// Returns `None` if rounding errors may have changed the result, or if the full product would be as fast.
pub(super) fn product_modulo(
    registers: Registers,
    (a, b): (&[u64], Option<&[u64]>),
    least: usize,
) -> Option<(Integer, usize)> {
    let factors = [a.len(), b.unwrap_or(a).len()];
    let bits = bits(3 * (factors[0] + factors[1]));
    let words = least.div_ceil(64).max(factors[0]).max(factors[1]);
    let blocks = blocks(digits(words, bits).div_ceil(2 * WIDTH));
    if blocks >= blocks_for_product(factors, bits) {
        return None;
    }
    // The convolution is negacyclic, so it yields the product modulo `2^length + 1`.
    let length = 2 * WIDTH * blocks * bits as usize;
    let data = convolve(registers, (a, b), bits, blocks);
    let (number, overflow) = propagate_carries(registers, data.as_slice(), bits, length / 64)?;
    Some((number - overflow, length))
}

/// Returns the coefficients of the product, scaled by the number of blocks.
fn convolve(registers: Registers, (a, b): (&[u64], Option<&[u64]>), bits: u32, blocks: usize) -> Buffer {
    let plan = FftPlan::for_blocks(blocks);
    let root = plan.root(registers);
    let mut data = Buffer::new(blocks);
    let source = |first, to: &mut [FftBlock]| spread(registers, (a, bits), (first, blocks), to);
    match (b, plan.parts(blocks)) {
        (None, _) => root.multiply(data.blocks(), Some(&source), None),
        (Some(b), None) => {
            let other = TransformedFactor::new(registers, (b, bits), Buffer::new(blocks));
            root.multiply(data.blocks(), Some(&source), Some(other.buffer.as_slice()));
        }
        // Transform `b` part by part, directly from its digits, so that it is never fully in memory.
        (Some(b), Some(parts)) => {
            let length = blocks / parts.len();
            let mut other = Buffer::new(length);
            root.split(data.blocks(), Some(&source));
            for (index, (part, factors)) in data.blocks().chunks_exact_mut(length).zip(parts).enumerate() {
                let source = |first, to: &mut [FftBlock]| {
                    spread_sum(registers, (b, bits), factors, (first, length), to)
                };
                root.child(index).transform(other.blocks(), Some(&source));
                root.child(index).multiply(part, None, Some(other.as_slice()));
            }
            root.combine(data.blocks());
        }
    }
    data
}

/// The transform of a factor that several products share.
pub(crate) struct TransformedFactor {
    registers: Registers,
    words: usize,
    bits: u32,
    buffer: Buffer,
}

impl TransformedFactor {
    fn new(registers: Registers, (words, bits): (&[u64], u32), mut buffer: Buffer) -> Self {
        let blocks = buffer.blocks().len();
        let source = |first, to: &mut [FftBlock]| spread(registers, (words, bits), (first, blocks), to);
        FftPlan::for_blocks(blocks).root(registers).transform(buffer.blocks(), Some(&source));
        Self { registers, words: words.len(), bits, buffer }
    }

    /// Transforms `common` for products with factors of at most `words_max` limbs. Returns `None` if the
    /// transform would need too much memory.
    pub(super) fn for_keeping(registers: Registers, common: &[u64], words_max: usize) -> Option<Self> {
        let bits = bits(3 * (common.len() + words_max));
        let blocks = blocks_for_product([common.len(), words_max], bits);
        (blocks < IN_PARTS_BLOCKS).then(|| Self::new(registers, (common, bits), Buffer::for_keeping(blocks)))
    }

    /// Multiplies by `factor`. Returns `None` if `factor` is too long for this transform, or if rounding errors
    /// may have changed the result.
    pub(super) fn times(&self, factor: &[u64]) -> Option<Integer> {
        let Self { registers, words, bits, .. } = *self;
        let other = self.buffer.as_slice();
        let blocks = other.len();
        if blocks_for_product([words, factor.len()], bits) > blocks {
            return None;
        }
        let mut data = Buffer::new(blocks);
        let source = |first, to: &mut [FftBlock]| spread(registers, (factor, bits), (first, blocks), to);
        FftPlan::for_blocks(blocks).root(registers).multiply(data.blocks(), Some(&source), Some(other));
        Some(propagate_carries(registers, data.as_slice(), bits, words + factor.len())?.0)
    }
}

/// Computes the products of `common` with both `factors`, transforming `common` only once. Returns `None` if
/// rounding errors may have changed them, if their lengths differ too much, or if they would need too
/// much memory.
pub(super) fn products(registers: Registers, common: &[u64], factors: [&[u64]; 2]) -> Option<[Integer; 2]> {
    let words = factors.map(|factor| common.len() + factor.len());
    let bits = bits(3 * words[0].max(words[1]));
    let needed = factors.map(|factor| blocks_for_product([common.len(), factor.len()], bits));
    let blocks = needed[0].max(needed[1]);
    // Sharing saves one of six transforms, which pays for a quarter more length in one of the products.
    if 4 * blocks > 5 * needed[0].min(needed[1]) || blocks >= IN_PARTS_BLOCKS {
        return None;
    }
    let common = TransformedFactor::new(registers, (common, bits), Buffer::new(blocks));
    // Large products each use all threads, and would need too much memory together.
    let (first, second) = if (PARALLEL_BLOCKS..SEQUENTIAL_BLOCKS).contains(&blocks) {
        join(|| common.times(factors[0]), || common.times(factors[1]))
    } else {
        (common.times(factors[0]), common.times(factors[1]))
    };
    Some([first?, second?])
}

/// The transform size, in blocks, for the product of two integers with these numbers of limbs.
fn blocks_for_product(words: [usize; 2], bits: u32) -> usize {
    blocks((digits(words[0], bits) + digits(words[1], bits)).div_ceil(2 * WIDTH))
}

/// Rounds up to a supported transform size: a power of two of at least 8 blocks, or from 64 blocks on also
/// 5/8, 6/8 or 7/8 of one.
fn blocks(least: usize) -> usize {
    let whole = least.next_power_of_two().max(8);
    if whole < 64 { whole } else { least.next_multiple_of(whole / 8) }
}
