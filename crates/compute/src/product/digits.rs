//! Splits limbs into the digits that the FFT transforms, and converts the resulting coefficients back to
//! limbs by propagating carries.
//!
//! Digits have `BITS` bits and are signed (balanced), which keeps sums of their products small. The lower
//! half of the digits forms the real parts of the coefficients and the upper half the imaginary parts, which
//! is the same polynomial modulo `x^length - i`. Eight digits occupy `BITS` bytes.

#![expect(clippy::inline_always, reason = "see `lanes.rs`")]

use std::slice;

use gmp_mpfr_sys::gmp;
use rayon::join;
use rug::Integer;

use super::{
    block::{ComplexVector, FftBlock, Twiddle, WIDTH},
    lanes::{Lanes, Registers, SimdRoutine},
};

/// Adding and then subtracting this rounds a value below `2^51` to the nearest integer.
const ROUNDING: f64 = 6_755_399_441_055_744.0;
/// The number of segments in which carries propagate in parallel. The number of blocks is always a multiple
/// of half this value.
const SEGMENTS: usize = 16;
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

/// The largest digit size, from 17 to 22 bits, for which a transform of `digits` digits rounds reliably.
///
/// For random digits, the measured error is below `2^(2 bits + log2(digits) / 2 - 53)`. The chosen size keeps
/// that at most `2^-3`.
pub(super) fn bits(digits: usize) -> u32 {
    (25 - digits.ilog2().div_ceil(4)).clamp(17, 22)
}

/// The maximum number of digits in an integer of `words` limbs.
pub(super) fn digits(words: usize, bits: u32) -> usize {
    (64 * words).div_ceil(bits as usize) + 1
}

/// Fills the blocks with the digits of an integer.
pub(super) fn spread(registers: Registers, words: &[u64], bits: u32, blocks: &mut [FftBlock]) {
    with_bits!(registers.short(), bits, Spread { words, blocks });
}

struct Spread<'d, const BITS: u32> {
    words: &'d [u64],
    blocks: &'d mut [FftBlock],
}

impl<const BITS: u32> SimdRoutine for Spread<'_, BITS> {
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(self) {
        // SAFETY: any `u64` can be read as bytes. All CPUs that have `Registers` are little-endian.
        let (_, bytes, _) = unsafe { self.words.align_to::<u8>() };
        let (count, step) = (self.blocks.len(), BITS as usize);
        // Use index loops here and below, because iterator chains are not always inlined.
        for index in 0..count {
            let re = group_of::<BITS>(bytes, index * step);
            let im = group_of::<BITS>(bytes, (count + index) * step);
            self.blocks[index] = FftBlock { re, im };
        }
    }
}

/// Cuts an integer's polynomial into segments as long as `blocks`, and fills `blocks` with their sum,
/// weighted by `factors`.
pub(super) fn spread_sum(
    registers: Registers,
    (words, bits): (&[u64], u32),
    factors: &[Twiddle],
    blocks: &mut [FftBlock],
) {
    let length = blocks.len();
    fill(registers, (words, bits), (factors, length), 0, blocks);
}

/// Fills the part of the output of [`spread_sum`] that starts at block `first`.
fn fill(
    registers: Registers,
    (words, bits): (&[u64], u32),
    (factors, length): (&[Twiddle], usize),
    first: usize,
    blocks: &mut [FftBlock],
) {
    if blocks.len() < PARALLEL_BLOCKS {
        return with_bits!(registers, bits, SpreadSum { words, factors, length, first, blocks });
    }
    let middle = blocks.len() / 2;
    let (low, high) = blocks.split_at_mut(middle);
    join(
        || fill(registers, (words, bits), (factors, length), first, low),
        || fill(registers, (words, bits), (factors, length), first + middle, high),
    );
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
        let (step, above) = (BITS as usize, factors.len() * length);
        for (index, block) in blocks.iter_mut().enumerate() {
            let mut sums = [ComplexVector::<L>::all([0.0, 0.0]); 2];
            let mut segment = 0;
            while segment < factors.len() {
                let at = segment * length + first + index;
                let re = group_of::<BITS>(bytes, at * step);
                let im = group_of::<BITS>(bytes, (above + at) * step);
                let (digits, factor) = (FftBlock { re, im }, ComplexVector::all(factors[segment]));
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
fn group_of<const BITS: u32>(bytes: &[u8], from: usize) -> [f64; WIDTH] {
    if from > 0
        && let Some(window) = bytes.get(from - 1..).and_then(<[u8]>::first_chunk)
    {
        return digits_of::<BITS>(window);
    }
    if from > bytes.len() {
        return [0.0; WIDTH];
    }
    let mut window = [0; 32];
    let (skipped, rest) = if from == 0 { (1, bytes) } else { (0, &bytes[from - 1..]) };
    let length = rest.len().min(window.len() - skipped);
    window[skipped..][..length].copy_from_slice(&rest[..length]);
    digits_of::<BITS>(&window)
}

/// Each digit is its bit field read as a signed number, plus one if the top bit of the preceding field is
/// set.
#[inline(always)]
fn digits_of<const BITS: u32>(window: &[u8; 32]) -> [f64; WIDTH] {
    let mut digits = [0; WIDTH];
    let mut index = 0;
    while index < WIDTH {
        let first = index * BITS as usize + 7;
        let at = first / 8;
        let bits = i32::from_le_bytes([window[at], window[at + 1], window[at + 2], window[at + 3]]);
        digits[index] = ((bits << (31 - BITS as usize - first % 8) >> (31 - BITS)) + 1) >> 1;
        index += 1;
    }
    let mut numbers = [0.0; WIDTH];
    index = 0;
    while index < WIDTH {
        numbers[index] = f64::from(digits[index]);
        index += 1;
    }
    numbers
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
    let segment_bytes = 2 * data.len() / SEGMENTS * bits as usize;
    build_integer(words, (segment_bytes * SEGMENTS).div_ceil(8), |all| {
        // SAFETY: any `u64` can be accessed as bytes, and every bit pattern is a valid `u64`.
        let (_, bytes, _) = unsafe { all.align_to_mut::<u8>() };
        let bytes = &mut bytes[..segment_bytes * SEGMENTS];
        let carries = carry_segments(registers, (data, bits), 0, bytes)?;
        // Each segment started without a carry in, so add the carry out of the segment below.
        let over = (1..).zip(carries);
        Some(over.map(|(segment, carry)| add_carry(&mut bytes[segment * segment_bytes..], carry)).sum())
    })
}

/// Builds an integer in place, without a copy. `write` fills at least `capacity` zeroed limbs, of which the first
/// `words` are retained.
fn build_integer<T>(
    words: usize,
    capacity: usize,
    write: impl FnOnce(&mut [u64]) -> Option<T>,
) -> Option<(Integer, T)> {
    let capacity = capacity.max(words);
    let mut number = Integer::from(1) << (64 * capacity - 1);
    // SAFETY: the integer has `capacity` initialized limbs, and `mpz_limbs_finish` normalizes it before any other
    // access.
    let output = unsafe {
        let first = gmp::mpz_limbs_modify(number.as_raw_mut(), capacity.try_into().ok()?);
        let all = slice::from_raw_parts_mut(first, capacity);
        all[capacity - 1] = 0;
        let output = write(all);
        gmp::mpz_limbs_finish(number.as_raw_mut(), words.try_into().ok()?);
        output
    };
    number.shrink_to_fit();
    Some((number, output?))
}

/// Adds a signed carry to a little-endian number, and returns the carry out.
#[expect(
    clippy::cast_possible_truncation,
    reason = "carries are integers below 2^40, and each byte takes the low eight bits"
)]
fn add_carry(bytes: &mut [u8], carry: f64) -> i64 {
    let mut carry = carry as i64;
    for byte in bytes {
        if carry == 0 {
            break;
        }
        carry += i64::from(*byte);
        *byte = carry.cast_unsigned() as u8;
        carry >>= 8;
    }
    carry
}

/// Writes the bytes of the segments from `first` on, and returns the carry out of each segment.
fn carry_segments(
    registers: Registers,
    (data, bits): (&[FftBlock], u32),
    first: usize,
    bytes: &mut [u8],
) -> Option<[f64; SEGMENTS]> {
    let is_all = bytes.len() == 2 * data.len() * bits as usize;
    if is_all && data.len() >= PARALLEL_BLOCKS {
        let (low, high) = bytes.split_at_mut(bytes.len() / 2);
        let half = SEGMENTS / 2;
        let (low, high) = join(
            || carry_segments(registers, (data, bits), 0, low),
            || carry_segments(registers, (data, bits), half, high),
        );
        let (mut all, high) = (low?, high?);
        all[half..].copy_from_slice(&high[half..]);
        return Some(all);
    }
    with_bits!(registers, bits, Carry { data, first, bytes })
}

struct Carry<'d, const BITS: u32> {
    data: &'d [FftBlock],
    first: usize,
    bytes: &'d mut [u8],
}

impl<const BITS: u32> SimdRoutine for Carry<'_, BITS> {
    type Output = Option<[f64; SEGMENTS]>;

    /// Each lane processes one segment. A digit is the running sum minus the base times the rounded quotient
    /// of the sum by the base. Half the base is subtracted before and added afterwards, so that digits are
    /// non-negative.
    #[inline(always)]
    fn call<L: Lanes>(self) -> Self::Output {
        let Self { data, first, bytes } = self;
        let length = 2 * data.len() / SEGMENTS;
        let segment_bytes = length * BITS as usize;
        let base = f64::from(1_u32 << BITS);
        let (rounding, scale) = (L::all(ROUNDING), L::all(1.0 / f64::from(u32::try_from(data.len()).ok()?)));
        let (radix, part, down) = (L::all(base), L::all(1.0 / base), L::all(0.5 - base / 2.0));
        let mut error = L::all(0.0);
        let mut carries = [0.0; SEGMENTS];
        let last = first + bytes.len() / segment_bytes;
        for group in (first..last).step_by(L::COUNT) {
            let (mut carry, mut word, mut filled) = (L::all(0.0), L::all(0.0), 0);
            let mut at = (group - first) * segment_bytes;
            for index in 0..length {
                let mut from = 0;
                while from < WIDTH {
                    let mut rows = [L::all(0.0); WIDTH];
                    let mut row = 0;
                    while row < L::COUNT {
                        let segment = group + row;
                        let block = &data[segment % (SEGMENTS / 2) * length + index];
                        let values = if segment < SEGMENTS / 2 { &block.re } else { &block.im };
                        rows[row] = L::load(&values[from..]);
                        row += 1;
                    }
                    L::transpose(&mut rows);
                    let mut pair = 0;
                    while pair < L::COUNT {
                        let mut digits = [L::all(0.0); 2];
                        let mut one = 0;
                        while one < 2 {
                            let value = rows[pair + one].times(scale);
                            let whole = value.plus(rounding).minus(rounding);
                            error = error.largest(value.minus(whole));
                            let sum = whole.plus(down).plus(carry);
                            carry = sum.times_plus(part, rounding).minus(rounding);
                            digits[one] = carry.times_from(radix, sum).minus(down);
                            one += 1;
                        }
                        pair += 2;
                        let two = digits[1].times_plus(radix, digits[0]);
                        let sum = word.filled(two, filled);
                        if filled + 2 * BITS < 64 {
                            (word, filled) = (sum, filled + 2 * BITS);
                            continue;
                        }
                        store_lane_bytes(sum, bytes, (at, segment_bytes), 8);
                        (word, filled) = (two.bits(64 - filled), filled + 2 * BITS - 64);
                        at += 8;
                    }
                    from += L::COUNT;
                }
            }
            store_lane_bytes(word, bytes, (at, segment_bytes), filled as usize / 8);
            carry.store(&mut carries[group..]);
        }
        let mut errors = [0.0_f64; WIDTH];
        error.store(&mut errors);
        // If some errors are this large, other coefficients may have rounded to the wrong integer.
        errors.iter().all(|error| *error < 0.3).then_some(carries)
    }
}

/// Writes the first `count` bytes of each lane to that lane's segment.
#[inline(always)]
fn store_lane_bytes<L: Lanes>(word: L, bytes: &mut [u8], (at, segment_bytes): (usize, usize), count: usize) {
    let mut lanes = [0.0; WIDTH];
    word.store(&mut lanes);
    let mut lane = 0;
    while lane < L::COUNT {
        let at = at + lane * segment_bytes;
        let word = lanes[lane].to_bits().to_le_bytes();
        if count == 8 {
            bytes[at..at + 8].copy_from_slice(&word);
        } else {
            bytes[at..at + count].copy_from_slice(&word[..count]);
        }
        lane += 1;
    }
}
