//! Splits limbs into the digits that the FFT transforms, and converts the resulting coefficients back to
//! limbs by propagating carries.
//!
//! Digits have `BITS` bits and are signed (balanced), which keeps sums of their products small. The lower
//! half of the digits forms the real parts of the coefficients and the upper half the imaginary parts, which
//! is the same polynomial modulo `x^length - i`. Eight digits occupy `BITS` bytes.

#![expect(clippy::inline_always, reason = "see `lanes.rs`")]

use std::mem::MaybeUninit;

use rug::Integer;

use super::{
    block::{ComplexVector, FftBlock, Twiddle, WIDTH},
    digit_writer::DigitWriter,
    limbs,
    simd::{Lanes, Registers, SimdRoutine},
};
use crate::parallel::{count_pass, join};

/// A product is rejected if a coefficient reaches this magnitude, which is safely below `2^51`.
const COEFFICIENT_MAX: f64 = 2e15;
/// A product is rejected if a coefficient is this far from an integer, because others may then have rounded
/// to the wrong integer.
const ERROR_MAX: f64 = 0.3;
/// The number of blocks that are rounded together. It divides every transform size.
const ROUNDED_BLOCKS: usize = 8;
/// Numbers with fewer blocks are processed on one thread.
const PARALLEL_BLOCKS: usize = 4_096;

/// Runs a SIMD routine with the digit size as a const generic.
macro_rules! with_bits {
    ($registers:expr, $bits:expr, $task:ident { $($field:ident),* }) => {
        match $bits {
            ..=17 => $registers.run($task::<17> { $($field),* }),
            18 => $registers.run($task::<18> { $($field),* }),
            19 => $registers.run($task::<19> { $($field),* }),
            20 => $registers.run($task::<20> { $($field),* }),
            21 => $registers.run($task::<21> { $($field),* }),
            _ => $registers.run($task::<22> { $($field),* }),
        }
    };
}

/// The largest digit size, from 17 to 22 bits, for which a product of `words` limbs rounds reliably.
///
/// For random digits, the largest measured error is about `2^(2 bits + log2(digits) / 2 - 53)`. With the chosen
/// size it stays within 1/4, below [`ERROR_MAX`]. A square has the error of a product of twice its length,
/// because the errors of its two factors are the same and add up.
pub(super) fn digit_bits(words: usize, is_square: bool) -> u32 {
    let digits = if is_square { 6 * words } else { 3 * words };
    (25 - digits.ilog2().div_ceil(4)).clamp(17, 22)
}

/// The maximum number of digits in an integer of `words` limbs.
pub(super) fn digits(words: usize, bits: u32) -> usize {
    (64 * words).div_ceil(bits as usize) + 1
}

/// Fills `blocks` with digits of an integer. They are the blocks from `first` on of a polynomial of `count`
/// blocks.
pub(super) fn spread(
    registers: Registers,
    words: &[u64],
    bits: u32,
    first: usize,
    count: usize,
    blocks: &mut [FftBlock],
) {
    with_bits!(registers.short(), bits, Spread { words, first, count, blocks });
}

struct Spread<'d, const BITS: u32> {
    words: &'d [u64],
    first: usize,
    count: usize,
    blocks: &'d mut [FftBlock],
}

impl<const BITS: u32> SimdRoutine for Spread<'_, BITS> {
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(self) {
        // SAFETY: any `u64` can be read as bytes. All CPUs that have `Registers` are little-endian.
        let (_, bytes, _) = unsafe { self.words.align_to::<u8>() };
        let step = BITS as usize;
        // Use index loops here and below, because iterator chains are not always inlined.
        for index in 0..self.blocks.len() {
            let re = group_of::<L, BITS>(bytes, (self.first + index) * step);
            let im = group_of::<L, BITS>(bytes, (self.count + self.first + index) * step);
            self.blocks[index] = FftBlock { re, im };
        }
    }
}

/// Cuts an integer's polynomial into segments of `length` blocks, and sums them, weighted by `factors`. Fills
/// `blocks` with the blocks of that sum from `first` on.
pub(super) fn spread_sum(
    registers: Registers,
    words: &[u64],
    bits: u32,
    factors: &[Twiddle],
    first: usize,
    length: usize,
    blocks: &mut [FftBlock],
) {
    with_bits!(registers, bits, SpreadSum { words, factors, length, first, blocks });
}

struct SpreadSum<'d, const BITS: u32> {
    words: &'d [u64],
    factors: &'d [Twiddle],
    length: usize,
    first: usize,
    blocks: &'d mut [FftBlock],
}

impl<const BITS: u32> SimdRoutine for SpreadSum<'_, BITS> {
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(self) {
        let Self { words, factors, length, first, blocks } = self;
        // SAFETY: any `u64` can be read as bytes.
        let (_, bytes, _) = unsafe { words.align_to::<u8>() };
        let step = BITS as usize;
        let above = factors.len() * length;
        for (index, block) in blocks.iter_mut().enumerate() {
            let mut sums = [ComplexVector::<L>::all([0.0, 0.0]); 2];
            let mut segment = 0;
            while segment < factors.len() {
                let at = segment * length + first + index;
                let re = group_of::<L, BITS>(bytes, at * step);
                let im = group_of::<L, BITS>(bytes, (above + at) * step);
                let digits = FftBlock { re, im };
                let factor = ComplexVector::all(factors[segment]);
                let mut part = 0;
                while part < WIDTH / L::COUNT {
                    sums[part] = sums[part].plus_times(ComplexVector::load(&digits, part * L::COUNT), factor);
                    part += 1;
                }
                segment += 1;
            }
            let mut part = 0;
            while part < WIDTH / L::COUNT {
                sums[part].store(block, part * L::COUNT);
                part += 1;
            }
        }
    }
}

/// Extracts the eight digits that start at byte `from`. The first digit also depends on the preceding bit.
#[inline(always)]
fn group_of<L: Lanes, const BITS: u32>(bytes: &[u8], from: usize) -> [f64; WIDTH] {
    if from > 0
        && let Some(window) = bytes.get(from - 1..).and_then(<[u8]>::first_chunk)
    {
        return L::digits::<BITS>(window);
    }
    if from > bytes.len() {
        return [0.0; WIDTH];
    }
    let mut window = [0; 32];
    let (skipped, rest) = if from == 0 { (1, bytes) } else { (0, &bytes[from - 1..]) };
    let length = rest.len().min(window.len() - skipped);
    window[skipped..][..length].copy_from_slice(&rest[..length]);
    L::digits::<BITS>(&window)
}

/// Rounds the coefficients, which are scaled by the number of blocks, and propagates carries. Returns an
/// integer of at most `words` limbs and the carry out of the last digit, or `None` if a coefficient may have
/// rounded to the wrong integer.
pub(super) fn propagate_carries(
    registers: Registers,
    data: &[FftBlock],
    bits: u32,
    words: usize,
) -> Option<(Integer, i64)> {
    let half_bytes = data.len() * bits as usize;
    count_pass(size_of_val(data), size_of_val(data) + 2 * half_bytes);
    let scale = 1.0 / f64::from(u32::try_from(data.len()).ok()?);
    let write = |limbs: &mut [MaybeUninit<u64>]| {
        // SAFETY: bytes have no alignment, and any eight of them are a limb.
        let (_, bytes, _) = unsafe { limbs.align_to_mut::<MaybeUninit<u8>>() };
        let (low, high) = bytes.split_at_mut(half_bytes);
        let [middle, top] = carry_range(registers, data, scale, bits, [low, high])?;
        // SAFETY: `carry_range` has initialized the bytes.
        Some(top + add_carry(unsafe { high.assume_init_mut() }, middle))
    };
    // SAFETY: the limbs have `2 half_bytes` bytes, and `carry_range` initializes both halves.
    unsafe { limbs::build(words, half_bytes / 4, write) }
}

/// Adds a signed carry to a little-endian number, and returns the carry out.
fn add_carry(bytes: &mut [u8], mut carry: i64) -> i64 {
    for byte in bytes {
        if carry == 0 {
            break;
        }
        carry += i64::from(*byte);
        *byte = carry.to_le_bytes()[0];
        carry >>= 8;
    }
    carry
}

/// Writes the numbers whose coefficients are the real and the imaginary parts of `data`, times `scale`.
/// Each fills its slice, which has `bits` bytes for each block. Returns the carry out of each.
fn carry_range(
    registers: Registers,
    data: &[FftBlock],
    scale: f64,
    bits: u32,
    bytes: [&mut [MaybeUninit<u8>]; 2],
) -> Option<[i64; 2]> {
    assert!(
        data.len().is_multiple_of(ROUNDED_BLOCKS)
            && bytes.iter().all(|bytes| bytes.len() == data.len() * bits as usize)
    );
    if data.len() < PARALLEL_BLOCKS {
        return with_bits!(registers, bits, Carry { data, scale, bytes });
    }
    let (low, high) = data.split_at(data.len() / 2);
    let [(re_low, re_high), (im_low, im_high)] = bytes.map(|bytes| bytes.split_at_mut(bytes.len() / 2));
    let (low, high) = join(
        || carry_range(registers, low, scale, bits, [re_low, im_low]),
        || carry_range(registers, high, scale, bits, [re_high, im_high]),
    );
    // The upper half started without a carry in.
    let low = low?;
    let high = high?;
    // SAFETY: the call for the upper half has initialized its bytes.
    let (re_high, im_high) = unsafe { (re_high.assume_init_mut(), im_high.assume_init_mut()) };
    Some([high[0] + add_carry(re_high, low[0]), high[1] + add_carry(im_high, low[1])])
}

struct Carry<'d, const BITS: u32> {
    data: &'d [FftBlock],
    scale: f64,
    bytes: [&'d mut [MaybeUninit<u8>]; 2],
}

impl<const BITS: u32> SimdRoutine for Carry<'_, BITS> {
    type Output = Option<[i64; 2]>;

    #[inline(always)]
    fn call<L: Lanes>(self) -> Self::Output {
        let Self { data, scale, bytes: [re_bytes, im_bytes] } = self;
        let rounding = L::all(L::Writer::<BITS>::ROUNDING);
        let scale = L::all(scale);
        let mut errors = [L::all(0.0); 2];
        let mut magnitudes = [L::all(0.0); 2];
        let mut re_writer = L::Writer::<BITS>::new();
        let mut im_writer = L::Writer::<BITS>::new();
        let mut at = 0;
        let mut rounded = [FftBlock::ZERO; ROUNDED_BLOCKS];
        for blocks in data.as_chunks::<ROUNDED_BLOCKS>().0 {
            for index in 0..ROUNDED_BLOCKS {
                let mut from = 0;
                while from < WIDTH {
                    let value = ComplexVector::<L>::load(&blocks[index], from);
                    let re = value.re.times_plus(scale, rounding);
                    let im = value.im.times_plus(scale, rounding);
                    ComplexVector { re, im }.store(&mut rounded[index], from);
                    let re = re.minus(rounding);
                    let im = im.minus(rounding);
                    errors[0] = errors[0].largest(value.re.times_minus(scale, re));
                    errors[1] = errors[1].largest(value.im.times_minus(scale, im));
                    magnitudes = [magnitudes[0].largest(re), magnitudes[1].largest(im)];
                    from += L::COUNT;
                }
            }
            for [low, high] in rounded.as_chunks().0 {
                re_writer.write([&low.re, &high.re], &mut re_bytes[at..]);
                im_writer.write([&low.im, &high.im], &mut im_bytes[at..]);
                at += 2 * BITS as usize;
            }
        }
        let is_reliable = is_below(errors, ERROR_MAX) && is_below(magnitudes, COEFFICIENT_MAX);
        is_reliable.then_some([re_writer.carry(), im_writer.carry()])
    }
}

#[inline(always)]
fn is_below<L: Lanes>([first, second]: [L; 2], limit: f64) -> bool {
    let mut lanes = [0.0; WIDTH];
    first.largest(second).store(&mut lanes);
    lanes.iter().all(|lane| *lane < limit)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Runs of zeros pass a carry through many digits, and the largest coefficients make the largest carries.
    fn coefficients() -> impl Strategy<Value = Vec<i64>> {
        const LARGEST: i64 = 1_999_999_999_999_999;
        let value = prop_oneof![-1_i64..=1, Just(LARGEST), Just(-LARGEST), -LARGEST..LARGEST];
        prop::collection::vec((value, 1_usize..40), 1..30).prop_map(|runs| {
            let values = runs.iter().cycle().flat_map(|(value, count)| std::iter::repeat_n(*value, *count));
            values.take(4 * ROUNDED_BLOCKS * WIDTH).collect()
        })
    }

    proptest! {
        #![proptest_config(test_scale::property(256))]

        #[test]
        #[expect(clippy::cast_precision_loss, reason = "the coefficients are below 2^51")]
        fn carries_give_the_sum_of_the_coefficients(values in coefficients(), bits in 17_u32..=22) {
            let (re, im) = values.split_at(values.len() / 2);
            let mut data = [FftBlock::ZERO; 2 * ROUNDED_BLOCKS];
            for (index, (re, im)) in re.iter().zip(im).enumerate() {
                data[index / WIDTH].re[index % WIDTH] = (re * 16) as f64;
                data[index / WIDTH].im[index % WIDTH] = (im * 16) as f64;
            }
            let expected = values.iter().rev().fold(Integer::new(), |sum, value| (sum << bits) + value);
            let length = values.len() * bits as usize;
            for registers in Registers::found().chain([Registers::Plain]) {
                let (low, carry) = propagate_carries(registers, &data, bits, length / 64).unwrap();
                prop_assert_eq!(&(low + (Integer::from(carry) << length)), &expected, "{:?}", registers);
            }
        }
    }
}
