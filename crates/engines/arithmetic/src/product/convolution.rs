//! Multiplies two integers by FFT convolution of their digits.

use rug::Integer;

use super::{
    block::{FftBlock, WIDTH},
    buffer::Buffer,
    digits::{digit_bits, digits, propagate_carries, spread, spread_sum},
    simd::Registers,
    tree::FftPlan,
};
use crate::{
    control::Control,
    parallel::{count_pass, join_if},
    thresholds::Thresholds,
};

/// The transform sizes up to 256 blocks. A size in between would take more steps, and so be no faster than
/// the next.
const SMALL_SIZES: [usize; 9] = [8, 16, 32, 48, 64, 80, 128, 192, 256];
/// From this transform size on, two products are computed in parallel.
const PARALLEL_BLOCKS: usize = 512;
/// From this transform size on, two products are computed sequentially.
const SEQUENTIAL_BLOCKS: usize = 1 << 15;

/// The choices with which a computation transforms.
#[derive(Debug, Clone, Copy)]
pub(super) struct Fft {
    registers: Registers,
    thresholds: &'static Thresholds,
}

impl Fft {
    /// Returns `None` if GMP is faster on this CPU.
    pub(super) fn of(control: &Control) -> Option<Self> {
        Some(Self { registers: Registers::chosen()?, thresholds: control.thresholds() })
    }
}

/// Computes `a b`, or `a^2` if `b` is `None`. Returns `None` if rounding errors may have changed the result.
pub(super) fn product(fft: Fft, a: &[u64], b: Option<&[u64]>) -> Option<Integer> {
    let words = a.len() + b.unwrap_or(a).len();
    let bits = digit_bits(words, b.is_none());
    let blocks = blocks_for_product([a.len(), b.unwrap_or(a).len()], bits);
    let data = convolve(fft, a, b, bits, blocks);
    Some(propagate_carries(fft.registers, data.as_slice(), bits, words)?.0)
}

/// Computes `a b`, or `a^2` if `b` is `None`, modulo `2^N + 1` for some `N >= least`, and also returns N.
/// Returns `None` if rounding errors may have changed the result, or if the full product would be as fast.
pub(super) fn product_modulo(
    fft: Fft,
    a: &[u64],
    b: Option<&[u64]>,
    least: usize,
) -> Option<(Integer, usize)> {
    let factors = [a.len(), b.unwrap_or(a).len()];
    let bits = digit_bits(factors[0] + factors[1], b.is_none());
    let words = least.div_ceil(64).max(factors[0]).max(factors[1]);
    let blocks = blocks(digits(words, bits).div_ceil(2 * WIDTH));
    if blocks >= blocks_for_product(factors, bits) {
        return None;
    }
    // The convolution is negacyclic, so it yields the product modulo `2^length + 1`.
    let length = 2 * WIDTH * blocks * bits as usize;
    let data = convolve(fft, a, b, bits, blocks);
    let (number, overflow) = propagate_carries(fft.registers, data.as_slice(), bits, length / 64)?;
    Some((number - overflow, length))
}

/// Returns the coefficients of the product, scaled by the number of blocks.
fn convolve(fft: Fft, a: &[u64], b: Option<&[u64]>, bits: u32, blocks: usize) -> Buffer {
    let plan = FftPlan::for_blocks(blocks, fft.thresholds);
    let root = plan.root(fft.registers);
    let mut data = Buffer::new(blocks);
    count_pass(blocks * size_of::<FftBlock>(), size_of_val(a));
    let source = |first, to: &mut [FftBlock]| spread(fft.registers, a, bits, first, blocks, to);
    match (b, plan.parts().filter(|_| blocks >= fft.thresholds.parts_blocks)) {
        (None, _) => root.multiply(data.blocks(), Some(&source), None),
        (Some(b), None) => {
            let other = TransformedFactor::new(fft, b, bits, Buffer::new(blocks));
            root.multiply(data.blocks(), Some(&source), Some(other.buffer.as_slice()));
        }
        // Transform `b` part by part, directly from its digits, so that it is never fully in memory.
        (Some(b), Some(parts)) => {
            let length = blocks / parts.len();
            let mut other = Buffer::transient(length);
            root.split(data.blocks(), Some(&source));
            for (index, (part, factors)) in data.blocks().chunks_exact_mut(length).zip(parts).enumerate() {
                let source = |first, to: &mut [FftBlock]| {
                    spread_sum(fft.registers, b, bits, factors, first, length, to);
                };
                count_pass(size_of_val(part), size_of_val(b));
                root.child(index).transform(other.blocks(), Some(&source));
                root.child(index).multiply(part, None, Some(other.as_slice()));
            }
            root.combine(data.blocks());
        }
    }
    data
}

/// The transform of a factor that several products share.
pub struct TransformedFactor {
    fft: Fft,
    words: usize,
    bits: u32,
    buffer: Buffer,
}

impl TransformedFactor {
    fn new(fft: Fft, words: &[u64], bits: u32, mut buffer: Buffer) -> Self {
        let blocks = buffer.blocks().len();
        count_pass(blocks * size_of::<FftBlock>(), size_of_val(words));
        let source = |first, to: &mut [FftBlock]| spread(fft.registers, words, bits, first, blocks, to);
        FftPlan::for_blocks(blocks, fft.thresholds)
            .root(fft.registers)
            .transform(buffer.blocks(), Some(&source));
        Self { fft, words: words.len(), bits, buffer }
    }

    /// Transforms `common` for products with factors of at most `words_max` limbs.
    pub(super) fn for_keeping(fft: Fft, common: &[u64], words_max: usize) -> Self {
        let bits = digit_bits(common.len() + words_max, false);
        let blocks = blocks_for_product([common.len(), words_max], bits);
        Self::new(fft, common, bits, Buffer::for_keeping(blocks))
    }

    /// Like [`TransformedFactor::for_keeping`]. Returns `None` if GMP is faster on this CPU.
    pub(crate) fn on_host(control: &Control, common: &[u64], words_max: usize) -> Option<Self> {
        Some(Self::for_keeping(Fft::of(control)?, common, words_max))
    }

    /// Multiplies by `factor`. Returns `None` if `factor` is too long for this transform, or if rounding errors
    /// may have changed the result.
    pub(crate) fn times(&self, factor: &[u64]) -> Option<Integer> {
        if blocks_for_product([self.words, factor.len()], self.bits) > self.buffer.as_slice().len() {
            return None;
        }
        Some(self.convolved(factor, self.words + factor.len())?.0)
    }

    /// Returns the `words` lowest limbs of the convolution with `factor`, and the carry out of its last digit.
    fn convolved(&self, factor: &[u64], words: usize) -> Option<(Integer, i64)> {
        let Self { fft, bits, .. } = *self;
        let other = self.buffer.as_slice();
        let blocks = other.len();
        count_pass(size_of_val(other), size_of_val(factor));
        let mut data = Buffer::new(blocks);
        let source = |first, to: &mut [FftBlock]| spread(fft.registers, factor, bits, first, blocks, to);
        FftPlan::for_blocks(blocks, fft.thresholds).root(fft.registers).multiply(
            data.blocks(),
            Some(&source),
            Some(other),
        );
        propagate_carries(fft.registers, data.as_slice(), bits, words)
    }
}

/// The transform of a factor that several products modulo `2^N + 1` share.
pub(crate) struct WrappingFactor {
    transform: TransformedFactor,
    words_max: usize,
}

impl WrappingFactor {
    /// Transforms `common` for factors of at most `words_max` limbs. N exceeds the length of either. Returns `None` if GMP
    /// is faster on this CPU.
    pub(crate) fn new(control: &Control, common: &[u64], words_max: usize) -> Option<Self> {
        let bits = digit_bits(common.len() + words_max, false);
        let blocks = blocks(digits(common.len().max(words_max), bits).div_ceil(2 * WIDTH));
        let transform = TransformedFactor::new(Fft::of(control)?, common, bits, Buffer::for_keeping(blocks));
        Some(Self { transform, words_max })
    }

    /// Returns N, which is a multiple of 64.
    pub(crate) fn length_bits(&self) -> usize {
        2 * WIDTH * self.transform.buffer.as_slice().len() * self.transform.bits as usize
    }

    /// Returns the product with `factor`, within a word of `0..2^N`. Returns `None` if `factor` is too long, or if rounding
    /// errors may have changed the result.
    pub(crate) fn times(&self, factor: &[u64]) -> Option<Integer> {
        if factor.len() > self.words_max {
            return None;
        }
        let (number, overflow) = self.transform.convolved(factor, self.length_bits() / 64)?;
        Some(number - overflow)
    }
}

/// Computes the products of `common` with both `factors`, transforming `common` only once. Returns `None` if
/// rounding errors may have changed them, or if their lengths differ too much.
pub(super) fn products(fft: Fft, common: &[u64], factors: [&[u64]; 2]) -> Option<[Integer; 2]> {
    let words = factors.map(|factor| common.len() + factor.len());
    let bits = digit_bits(words[0].max(words[1]), false);
    let needed = factors.map(|factor| blocks_for_product([common.len(), factor.len()], bits));
    let blocks = needed[0].max(needed[1]);
    // Sharing saves one of six transforms, which pays for a quarter more length in one of the products.
    if 4 * blocks > 5 * needed[0].min(needed[1]) {
        return None;
    }
    let common = TransformedFactor::new(fft, common, bits, Buffer::new(blocks));
    // Large products each use all threads, and would need too much memory together.
    let is_parallel = (PARALLEL_BLOCKS..SEQUENTIAL_BLOCKS).contains(&blocks);
    let (first, second) = join_if(is_parallel, || common.times(factors[0]), || common.times(factors[1]));
    Some([first?, second?])
}

/// The transform size, in blocks, for the product of two integers with these numbers of limbs.
fn blocks_for_product(words: [usize; 2], bits: u32) -> usize {
    blocks((digits(words[0], bits) + digits(words[1], bits)).div_ceil(2 * WIDTH))
}

/// Rounds up to a supported transform size: one of [`SMALL_SIZES`], or 5/8, 6/8, 7/8 or all of a power of two.
fn blocks(least: usize) -> usize {
    let small = SMALL_SIZES.into_iter().find(|blocks| *blocks >= least);
    small.unwrap_or_else(|| least.next_multiple_of(least.next_power_of_two() / 8))
}

#[cfg(test)]
mod tests {
    use rug::integer::Order;

    use super::{super::sample, *};

    fn tuned(registers: Registers) -> Fft {
        Fft { registers, thresholds: &Thresholds::TUNED }
    }

    fn all_ffts() -> impl Iterator<Item = Fft> {
        let in_parts = Registers::found().map(|registers| Fft { registers, thresholds: &Thresholds::LOW });
        Registers::found().chain([Registers::Plain]).map(tuned).chain(in_parts)
    }

    fn integer(words: &[u64]) -> Integer {
        Integer::from_digits(words, Order::Lsf)
    }

    /// The other tests of products would pass if GMP had to stand in for a broken transform.
    #[test]
    fn every_transform_size_multiplies_with_every_vector_width() {
        let mut words = 8;
        let mut sizes = Vec::new();
        while words < 40_000 {
            let a = sample(words, 1 << 40);
            let b = sample(words + words / 3, 1 << 41);
            sizes.push(blocks_for_product([a.len(), b.len()], digit_bits(a.len() + b.len(), false)));
            let expected = [integer(&a) * integer(&b), integer(&a).square()].map(Some);
            for fft in all_ffts() {
                let actual = [product(fft, &a, Some(&b)), product(fft, &a, None)];
                assert!(actual == expected, "{fft:?}, {words} words");
            }
            words += words / 10 + 1;
        }
        assert!((1..=16_384).all(|least| sizes.contains(&blocks(least))));
    }

    #[test]
    fn the_longest_factors_of_each_digit_size_round_reliably() {
        let Some(fft) = Registers::found().next().map(tuned) else { return };
        for is_square in [false, true] {
            let bits = |words: usize| digit_bits(2 * words, is_square);
            for words in (100..400_000).filter(|words| bits(*words) > bits(words + 1)) {
                let a = sample(words, 1 << 40);
                let b = sample(words, 1 << 41);
                assert!(product(fft, &a, (!is_square).then_some(&b)).is_some(), "{words} words");
            }
        }
    }

    #[test]
    fn a_transformed_factor_serves_shorter_factors_and_refuses_longer_ones() {
        let common = sample(900, 1 << 40);
        for fft in all_ffts() {
            let transform = TransformedFactor::for_keeping(fft, &common, 2_000);
            for words in [0, 1, 700, 2_000] {
                let factor = sample(words, 1 << 41);
                assert!(
                    transform.times(&factor) == Some(integer(&common) * integer(&factor)),
                    "{words} words"
                );
            }
            assert!(transform.times(&sample(3_000, 1 << 41)).is_none());
        }
    }

    #[test]
    #[ignore = "long: half a minute"]
    fn transforms_in_parts_multiply_with_every_radix() {
        const PRIME: u64 = (1 << 61) - 1;
        for (words, radix) in [(2_400_000, 4), (3_000_000, 5), (3_600_000, 3), (4_200_000, 7)] {
            let blocks = blocks_for_product([words; 2], digit_bits(2 * words, false));
            assert_eq!(FftPlan::for_blocks(blocks, &Thresholds::TUNED).parts().map(<[_]>::len), Some(radix));
            let a = sample(words, 1 << 40);
            let b = sample(words, 1 << 41);
            let expected = (integer(&a) % PRIME) * (integer(&b) % PRIME) % PRIME;
            for fft in Registers::found().map(tuned) {
                assert_eq!(product(fft, &a, Some(&b)).unwrap() % PRIME, expected, "{fft:?}, {words} words");
            }
        }
    }
}
