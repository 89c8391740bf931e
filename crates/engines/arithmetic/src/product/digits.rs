//! Splits limbs into the digits that the FFT transforms.
//!
//! Digits have `BITS` bits and are signed (balanced), which keeps sums of their products small. The lower
//! half of the digits forms the real parts of the coefficients and the upper half the imaginary parts, which
//! is the same polynomial modulo `x^length - i`. Eight digits occupy `BITS` bytes.

#![expect(clippy::inline_always, reason = "see `lanes.rs`")]

use super::{
    block::{ComplexVector, FftBlock, Twiddle, WIDTH},
    simd::{Lanes, Registers, SimdRoutine},
};

/// See [`Lanes::digits`].
const WINDOW_BYTES: usize = 32;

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
pub(super) use with_bits;

/// The largest digit size, from 17 to 22 bits, for which a product of `words` limbs rounds reliably.
///
/// For random digits, the largest measured error is about `2^(2 bits + log2(digits) / 2 - 53)`. With the chosen
/// size it stays within 1/4, below the error that `carries.rs` rejects. A square has the error of a product of twice its length,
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
        let Self { words, first, count, blocks } = self;
        let filled = for_each_group::<L, BITS>(
            words,
            first,
            blocks,
            #[inline(always)]
            |block, digits| block.re = digits,
        );
        blocks[filled..].iter_mut().for_each(|block| block.re = [0.0; WIDTH]);
        let filled = for_each_group::<L, BITS>(
            words,
            count + first,
            blocks,
            #[inline(always)]
            |block, digits| block.im = digits,
        );
        blocks[filled..].iter_mut().for_each(|block| block.im = [0.0; WIDTH]);
    }
}

/// Cuts an integer's polynomial into segments of `length` blocks, and sums them, weighted by `factors`, of which the
/// first is 1. Fills `blocks` with the blocks of that sum from `first` on.
pub(super) fn spread_sum(
    registers: Registers,
    words: &[u64],
    bits: u32,
    factors: &[Twiddle],
    first: usize,
    length: usize,
    blocks: &mut [FftBlock],
) {
    let count = factors.len() * length;
    spread(registers, words, bits, first, count, blocks);
    for (segment, &[re, im]) in factors.iter().enumerate().skip(1) {
        let first = segment * length + first;
        // The upper half of the digits is imaginary.
        for (first, factor) in [(first, [re, im]), (count + first, [-im, re])] {
            let blocks = &mut *blocks;
            with_bits!(registers.short(), bits, AddDigits { words, first, factor, blocks });
        }
    }
}

/// Adds the digits of an integer, from the group `first` on and times `factor`, to the coefficients.
struct AddDigits<'d, const BITS: u32> {
    words: &'d [u64],
    first: usize,
    factor: Twiddle,
    blocks: &'d mut [FftBlock],
}

impl<const BITS: u32> SimdRoutine for AddDigits<'_, BITS> {
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(self) {
        let factor = ComplexVector::<L>::all(self.factor);
        for_each_group::<L, BITS>(
            self.words,
            self.first,
            self.blocks,
            #[inline(always)]
            |block, digits| {
                let mut from = 0;
                while from < WIDTH {
                    let digits = L::load(&digits[from..]);
                    let sum = ComplexVector::<L>::load(block, from);
                    ComplexVector {
                        re: digits.times_plus(factor.re, sum.re),
                        im: digits.times_plus(factor.im, sum.im),
                    }
                    .store(block, from);
                    from += L::COUNT;
                }
            },
        );
    }
}

/// Calls `visit` with each block and eight digits, beginning with the group `first` of the integer. Stops where the
/// digits end, and returns the number of visited blocks.
#[inline(always)]
fn for_each_group<L: Lanes, const BITS: u32>(
    words: &[u64],
    first: usize,
    blocks: &mut [FftBlock],
    visit: impl Fn(&mut FftBlock, [f64; WIDTH]),
) -> usize {
    // SAFETY: any `u64` can be read as bytes. All CPUs that have `Registers` are little-endian.
    let (_, bytes, _) = unsafe { words.align_to::<u8>() };
    let step = BITS as usize;
    // The first digit of a group also depends on the preceding bit.
    let count = (bytes.len() / step + 1).saturating_sub(first).min(blocks.len());
    let mut index = 0;
    // Use index loops here and below, because iterator chains are not always inlined.
    while index < count {
        let from = (first + index) * step;
        let mut rest = from.checked_sub(1).map_or_default(|before| &bytes[before..]);
        if rest.len() < WINDOW_BYTES {
            visit(&mut blocks[index], L::digits::<BITS>(&padded_window(bytes, from)));
            index += 1;
        }
        while index < count
            && let Some(window) = rest.first_chunk()
        {
            visit(&mut blocks[index], L::digits::<BITS>(window));
            rest = &rest[step..];
            index += 1;
        }
    }
    count
}

/// Returns the window for the digits that start at byte `from`, with zeros before and after `bytes`.
fn padded_window(bytes: &[u8], from: usize) -> [u8; WINDOW_BYTES] {
    let mut window = [0; WINDOW_BYTES];
    let (skipped, rest) = if from == 0 { (1, bytes) } else { (0, &bytes[from - 1..]) };
    let length = rest.len().min(window.len() - skipped);
    window[skipped..][..length].copy_from_slice(&rest[..length]);
    window
}
