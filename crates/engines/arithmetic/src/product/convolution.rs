//! Multiplies two integers by FFT convolution of their digits.

use rug::Integer;

use super::{
    block::{FftBlock, WIDTH},
    buffer::Buffer,
    carries::propagate_carries,
    digits::{digit_bits, digits, spread, spread_sum},
    simd::Registers,
    tree::{FftPlan, NodeRows, OtherFactor},
};
use crate::{
    control::Control,
    parallel::{count_pass, join_if},
    thresholds::Thresholds,
};

/// The transform sizes up to 256 blocks. A size in between would take more steps, and so be no faster than
/// the next.
const SMALL_SIZES: [usize; 9] = [8, 16, 32, 48, 64, 80, 128, 192, 256];
/// The larger sizes, in 32nds of a power of two. Their prime factors are the radices.
const SIZE_STEPS: [usize; 9] = [18, 20, 21, 24, 25, 27, 28, 30, 32];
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
    Some(Convolution { fft, bits, blocks }.of(a, b, words)?.0)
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
    let (number, overflow) = Convolution { fft, bits, blocks }.of(a, b, length / 64)?;
    Some((number - overflow, length))
}

/// The shape of a transform.
#[derive(Clone, Copy)]
struct Convolution {
    fft: Fft,
    bits: u32,
    blocks: usize,
}

impl Convolution {
    /// Returns the source of an integer's coefficients, which the caller reads once.
    fn source(self, words: &[u64]) -> impl Fn(usize, &mut [FftBlock]) + Sync {
        count_pass(self.blocks * size_of::<FftBlock>(), size_of_val(words));
        move |first, to| spread(self.fft.registers, words, self.bits, first, self.blocks, to)
    }

    /// Convolves `a` with `b`, or with itself. Returns the `words` lowest limbs, and the carry out of the last digit.
    fn of(self, a: &[u64], b: Option<&[u64]>, words: usize) -> Option<(Integer, i64)> {
        let mut data = Buffer::new(self.blocks);
        let Some(b) = b else { return self.with(data.blocks(), a, OtherFactor::Same, words) };
        if self.blocks >= self.fft.thresholds.parts_blocks {
            return self.in_parts(data.blocks(), a, b, words);
        }
        let mut other = Buffer::new(self.blocks);
        self.with(data.blocks(), a, OtherFactor::Untransformed(other.blocks(), Some(&self.source(b))), words)
    }

    /// Like [`Self::of`], with any other factor.
    fn with(
        self,
        data: &mut [FftBlock],
        a: &[u64],
        other: OtherFactor<'_>,
        words: usize,
    ) -> Option<(Integer, i64)> {
        let Fft { registers, thresholds } = self.fft;
        let plan = FftPlan::for_blocks(registers, self.blocks, thresholds);
        let root = plan.root(registers, thresholds);
        let Some(rows) = NodeRows::of_root(root, self.blocks) else {
            root.multiply(data, Some(&self.source(a)), other);
            return propagate_carries(registers, data, self.bits, words);
        };
        rows.pass.split(data, Some(&self.source(a)));
        rows.multiply(data, other);
        rows.pass.combine_and_carry(data, self.bits, words)
    }

    /// Like [`Self::of`]. Transforms `b` part by part, directly from its digits, so that it is never fully in memory.
    fn in_parts(self, data: &mut [FftBlock], a: &[u64], b: &[u64], words: usize) -> Option<(Integer, i64)> {
        let Fft { registers, thresholds } = self.fft;
        let plan = FftPlan::for_blocks(registers, self.blocks, thresholds);
        let root = plan.root(registers, thresholds);
        let (parts, rows) = plan
            .parts()
            .zip(NodeRows::of_root(root, self.blocks))
            .expect("`parts_blocks` exceeds their thresholds");
        let length = self.blocks / parts.len();
        let mut other = Buffer::transient(length);
        rows.pass.split(data, Some(&self.source(a)));
        for (index, (part, factors)) in data.chunks_exact_mut(length).zip(parts).enumerate() {
            count_pass(size_of_val(part), size_of_val(b));
            let source =
                |first, to: &mut [FftBlock]| spread_sum(registers, b, self.bits, factors, first, length, to);
            rows.of_child(root, index)
                .multiply(part, OtherFactor::Untransformed(other.blocks(), Some(&source)));
        }
        drop(other);
        rows.pass.combine_and_carry(data, self.bits, words)
    }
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
        let source = Convolution { fft, bits, blocks }.source(words);
        let plan = FftPlan::for_blocks(fft.registers, blocks, fft.thresholds);
        plan.root(fft.registers, fft.thresholds).transform(buffer.blocks(), Some(&source));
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
        let mut data = Buffer::new(blocks);
        Convolution { fft, bits, blocks }.with(data.blocks(), factor, OtherFactor::Transformed(other), words)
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

/// Rounds up to a supported transform size.
fn blocks(least: usize) -> usize {
    if let Some(small) = SMALL_SIZES.into_iter().find(|blocks| *blocks >= least) {
        return small;
    }
    let unit = least.next_power_of_two() / SIZE_STEPS[SIZE_STEPS.len() - 1];
    SIZE_STEPS
        .into_iter()
        .map(|steps| steps * unit)
        .find(|blocks| *blocks >= least)
        .expect("the last is a power of two")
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
            words += words / 25 + 1;
        }
        assert!((1..=16_384).all(|least| sizes.contains(&blocks(least))));
    }

    #[test]
    fn a_flipped_bit_between_two_passes_by_columns_is_rejected_or_changes_the_residue() {
        const PRIME: u64 = (1 << 61) - 1;
        let Some(registers) = Registers::found().next() else { return };
        let fft = Fft { registers, thresholds: &Thresholds::LOW };
        let a = sample(1_500, 1 << 40);
        let words = 2 * a.len();
        let bits = digit_bits(words, true);
        let blocks = blocks_for_product([a.len(); 2], bits);
        let plan = FftPlan::for_blocks(registers, blocks, fft.thresholds);
        let rows = NodeRows::of_root(plan.root(registers, fft.thresholds), blocks).unwrap();
        let expected = integer(&a).square();
        let mut caught = 0;
        for (bit, is_before_rows) in (0..64).flat_map(|bit| [(bit, true), (bit, false)]) {
            let flip = |data: &mut [FftBlock]| {
                let number = &mut data[7 * bit % blocks].im[bit % WIDTH];
                *number = f64::from_bits(number.to_bits() ^ 1 << bit);
            };
            let mut data = vec![FftBlock::ZERO; blocks];
            rows.pass.split(&mut data, Some(&Convolution { fft, bits, blocks }.source(&a)));
            if is_before_rows {
                flip(&mut data);
            }
            rows.multiply(&mut data, OtherFactor::Same);
            if !is_before_rows {
                flip(&mut data);
            }
            match rows.pass.combine_and_carry(&data, bits, words) {
                // Rounding absorbs the lowest bits.
                Some((square, _)) if square == expected => assert!(bit < 16, "bit {bit}"),
                Some((square, _)) => assert_ne!(square % PRIME, expected.clone() % PRIME, "bit {bit}"),
                None => caught += 1,
            }
        }
        assert!(caught > 64, "{caught}");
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
        for (words, radix) in [(2_400_000, 4), (3_000_000, 5), (3_600_000, 3), (4_300_000, 7)] {
            let blocks = blocks_for_product([words; 2], digit_bits(2 * words, false));
            assert_eq!(
                FftPlan::for_blocks(Registers::Plain, blocks, &Thresholds::TUNED).parts().map(<[_]>::len),
                Some(radix)
            );
            let a = sample(words, 1 << 40);
            let b = sample(words, 1 << 41);
            let expected = (integer(&a) % PRIME) * (integer(&b) % PRIME) % PRIME;
            for fft in Registers::found().map(tuned) {
                assert_eq!(product(fft, &a, Some(&b)).unwrap() % PRIME, expected, "{fft:?}, {words} words");
            }
        }
    }
}
