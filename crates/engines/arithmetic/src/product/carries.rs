//! Rounds the coefficients of a product, and converts them to limbs by propagating carries. `digits.rs` describes their
//! layout.

#![expect(clippy::inline_always, reason = "see `lanes.rs`")]

use std::mem::MaybeUninit;

use rug::Integer;

use super::{
    block::{ComplexVector, FftBlock, WIDTH},
    digit_writer::DigitWriter,
    digits::with_bits,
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
pub(super) const ROUNDED_BLOCKS: usize = 8;
/// Numbers with fewer blocks are processed on one thread.
const PARALLEL_BLOCKS: usize = 512;

/// How the coefficients of one transform become digits.
#[derive(Clone, Copy)]
pub(super) struct DigitScale {
    pub(super) bits: u32,
    /// Undoes the scaling of the inverse transform.
    factor: f64,
}

impl DigitScale {
    pub(super) fn new(blocks: usize, bits: u32) -> Option<Self> {
        Some(Self { bits, factor: 1.0 / f64::from(u32::try_from(blocks).ok()?) })
    }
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
    let scale = DigitScale::new(data.len(), bits)?;
    let write = |bytes: &mut [MaybeUninit<u8>]| {
        let (low, high) = bytes.split_at_mut(bytes.len() / 2);
        let [middle, top] = carry_range(registers, data, scale, [low, high])?;
        // SAFETY: `carry_range` has initialized the bytes.
        Some(top + add_carry(unsafe { high.assume_init_mut() }, middle))
    };
    // SAFETY: `carry_range` initializes both halves unless it fails.
    unsafe { build_integer(data, bits, words, write) }
}

/// Lets `write` fill the bytes of all digits of `data`. Returns their `words` lowest limbs, and the carry that `write` has
/// returned.
///
/// # Safety
/// `write` must initialize all bytes unless it returns `None`.
pub(super) unsafe fn build_integer(
    data: &[FftBlock],
    bits: u32,
    words: usize,
    write: impl FnOnce(&mut [MaybeUninit<u8>]) -> Option<i64>,
) -> Option<(Integer, i64)> {
    let length_bytes = 2 * data.len() * bits as usize;
    count_pass(size_of_val(data), size_of_val(data) + length_bytes);
    // SAFETY: bytes have no alignment, and any eight of them are a limb.
    let write = |limbs: &mut [MaybeUninit<u64>]| write(unsafe { limbs.align_to_mut() }.1);
    // SAFETY: the caller's `write` initializes all limbs.
    unsafe { limbs::build(words, length_bytes / 8, write) }
}

/// Adds a signed carry to a little-endian number of whole limbs, and returns the carry out.
#[inline]
pub(super) fn add_carry(bytes: &mut [u8], mut carry: i64) -> i64 {
    for limb in bytes.as_chunks_mut().0 {
        let (sum, overflows) = u64::from_le_bytes(*limb).overflowing_add_signed(carry);
        *limb = sum.to_le_bytes();
        if !overflows {
            return 0;
        }
        carry = carry.signum();
    }
    carry
}

/// Like [`write_digits`], in parallel if the data is large.
fn carry_range(
    registers: Registers,
    data: &[FftBlock],
    scale: DigitScale,
    bytes: [&mut [MaybeUninit<u8>]; 2],
) -> Option<[i64; 2]> {
    if data.len() < PARALLEL_BLOCKS {
        return write_digits(registers, data, scale, bytes);
    }
    let (low, high) = data.split_at((data.len() / 2).next_multiple_of(ROUNDED_BLOCKS));
    let [(re_low, re_high), (im_low, im_high)] =
        bytes.map(|bytes| bytes.split_at_mut(low.len() * scale.bits as usize));
    let (low, high) = join(
        || carry_range(registers, low, scale, [re_low, im_low]),
        || carry_range(registers, high, scale, [re_high, im_high]),
    );
    // The upper half started without a carry in.
    let low = low?;
    let high = high?;
    // SAFETY: the call for the upper half has initialized its bytes.
    let (re_high, im_high) = unsafe { (re_high.assume_init_mut(), im_high.assume_init_mut()) };
    Some([high[0] + add_carry(re_high, low[0]), high[1] + add_carry(im_high, low[1])])
}

/// Writes the numbers whose coefficients are the real and the imaginary parts of `data`. Each fills its slice, which has
/// `scale.bits` bytes for each block. Returns the carry out of each, or `None` if a coefficient may have rounded to the
/// wrong integer.
pub(super) fn write_digits(
    registers: Registers,
    data: &[FftBlock],
    DigitScale { bits, factor: scale }: DigitScale,
    bytes: [&mut [MaybeUninit<u8>]; 2],
) -> Option<[i64; 2]> {
    assert!(
        data.len().is_multiple_of(ROUNDED_BLOCKS)
            && bytes.iter().all(|bytes| bytes.len() == data.len() * bits as usize)
    );
    with_bits!(registers, bits, Carry { data, scale, bytes })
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
            for [a, b, c, d] in rounded.as_chunks().0 {
                re_writer.write([&a.re, &b.re, &c.re, &d.re], &mut re_bytes[at..]);
                im_writer.write([&a.im, &b.im, &c.im, &d.im], &mut im_bytes[at..]);
                at += 4 * BITS as usize;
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
