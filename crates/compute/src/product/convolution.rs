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

/// From this transform size on, the two factors are transformed in parallel.
const PARALLEL_BLOCKS: usize = 512;
/// From this transform size on, two products are computed sequentially.
const SEQUENTIAL_BLOCKS: usize = 1 << 17;

/// Computes `a b`, or `a^2` if `b` is `None`. Returns `None` if rounding errors may have changed the result.
pub(super) fn product(registers: Registers, a: &[u64], b: Option<&[u64]>) -> Option<Integer> {
    let words = a.len() + b.unwrap_or(a).len();
    let bits = bits(3 * words);
    let blocks = blocks_for_product([a, b.unwrap_or(a)], bits);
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
    let factors = [a, b.unwrap_or(a)];
    let bits = bits(3 * (factors[0].len() + factors[1].len()));
    let words = least.div_ceil(64).max(factors[0].len()).max(factors[1].len());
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
    if let Some(parts) = plan.parts(blocks) {
        let mut data = Buffer::new(blocks);
        let length = blocks / parts.len();
        let mut other = b.map(|_| Buffer::new(length));
        for (part, (factors, plan)) in data.blocks().chunks_exact_mut(length).zip(parts) {
            let transform = |words: &[u64], to: &mut [FftBlock]| {
                spread_sum(registers, (words, bits), factors, to);
                plan.forward(registers, to);
            };
            transform(a, part);
            if let (Some(b), Some(other)) = (b, &mut other) {
                transform(b, other.blocks());
            }
            plan.multiply(registers, part, other.as_ref().map(Buffer::as_slice));
            plan.inverse(registers, part);
        }
        drop(other);
        plan.join_parts(registers, data.blocks());
        return data;
    }
    let transformed = |words: &[u64]| {
        let mut buffer = Buffer::new(blocks);
        spread(registers, words, bits, buffer.blocks());
        plan.forward(registers, buffer.blocks());
        buffer
    };
    let (mut data, other) = match b {
        None => (transformed(a), None),
        Some(b) if blocks < PARALLEL_BLOCKS => (transformed(a), Some(transformed(b))),
        Some(b) => {
            let (a, b) = join(|| transformed(a), || transformed(b));
            (a, Some(b))
        }
    };
    plan.multiply(registers, data.blocks(), other.as_ref().map(Buffer::as_slice));
    drop(other);
    plan.inverse(registers, data.blocks());
    data
}

/// Computes the products of `common` with both `factors`, transforming `common` only once. Returns `None` if
/// rounding errors may have changed them, if they need different transform sizes, or if they would need too
/// much memory.
pub(super) fn products(registers: Registers, common: &[u64], factors: [&[u64]; 2]) -> Option<[Integer; 2]> {
    let words = factors.map(|factor| common.len() + factor.len());
    let bits = bits(3 * words[0].max(words[1]));
    let needed = factors.map(|factor| blocks_for_product([common, factor], bits));
    if needed[0] != needed[1] || needed[0] >= IN_PARTS_BLOCKS {
        return None;
    }
    let (blocks, plan) = (needed[0], FftPlan::for_blocks(needed[0]));
    let transformed = |words: &[u64]| {
        let mut buffer = Buffer::new(blocks);
        spread(registers, words, bits, buffer.blocks());
        plan.forward(registers, buffer.blocks());
        buffer
    };
    let common = transformed(common);
    let product = |factor: &[u64], words: usize| {
        let mut data = transformed(factor);
        plan.multiply(registers, data.blocks(), Some(common.as_slice()));
        plan.inverse(registers, data.blocks());
        propagate_carries(registers, data.as_slice(), bits, words)
    };
    // Large products each use all threads, and would need too much memory together.
    let (first, second) = if (PARALLEL_BLOCKS..SEQUENTIAL_BLOCKS).contains(&blocks) {
        join(|| product(factors[0], words[0]), || product(factors[1], words[1]))
    } else {
        (product(factors[0], words[0]), product(factors[1], words[1]))
    };
    Some([first?.0, second?.0])
}

/// The transform size, in blocks, for the product of two integers.
fn blocks_for_product(factors: [&[u64]; 2], bits: u32) -> usize {
    blocks(factors.map(|factor| digits(factor.len(), bits)).iter().sum::<usize>().div_ceil(2 * WIDTH))
}

/// Rounds up to a supported transform size: a power of two of at least 8 blocks, or from 64 blocks on also
/// 5/8 or 6/8 of one.
fn blocks(least: usize) -> usize {
    let whole = least.next_power_of_two().max(8);
    let parts = if whole < 64 { 8..=8 } else { 5..=8 };
    let mut lengths = parts.filter(|eighths| *eighths != 7).map(|eighths| whole / 8 * eighths);
    lengths.find(|blocks| *blocks >= least).unwrap_or(whole)
}
