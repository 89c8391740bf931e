//! Propagates the carries of sixteen digits at once, in lanes of 32 bits.
//!
//! A biased coefficient has 52 bits, so it is three digits. Each lane sums the three that belong to its place, and passes
//! its excess of at most 3 to the next lane. After that a lane can carry only 1, and one addition of bit masks finds
//! all those carries.

#![expect(clippy::inline_always, reason = "see `lanes.rs`")]

use std::{
    arch::x86_64::{
        __m512i, _mm512_add_epi32, _mm512_alignr_epi32, _mm512_and_si512, _mm512_cmpeq_epi32_mask,
        _mm512_cmpgt_epi32_mask, _mm512_mask_add_epi32, _mm512_or_si512, _mm512_permutex2var_epi32,
        _mm512_permutexvar_epi32, _mm512_set1_epi32, _mm512_sllv_epi32, _mm512_srlv_epi32,
    },
    mem::{MaybeUninit, transmute},
};

use super::super::digit_writer::{DigitWriter, write_at_least};

const LANES: usize = 16;
/// The bits of `2^52`. Adding a smaller natural number to it adds that to these bits.
const TWO_TO_52: u64 = 0x433 << 52;
/// The bits of a double's fraction that lie in its upper half.
const UPPER_FRACTION: u32 = (1 << 20) - 1;
/// The indices of the lower and of the upper halves of sixteen doubles.
const HALVES: [[u32; LANES]; 2] = [
    [0, 2, 4, 6, 8, 10, 12, 14, 16, 18, 20, 22, 24, 26, 28, 30],
    [1, 3, 5, 7, 9, 11, 13, 15, 17, 19, 21, 23, 25, 27, 29, 31],
];

/// What the last sixteen coefficients pass on to the next.
pub(in super::super) struct Avx512Writer<const BITS: u32> {
    second_digits: __m512i,
    third_digits: __m512i,
    excesses: __m512i,
    /// 0 or 1.
    carry: u32,
}

impl<const BITS: u32> Avx512Writer<BITS> {
    const DIGIT_MAX: u32 = (1 << BITS) - 1;
    const BIAS: u64 = (1 << 51) / Self::DIGIT_MAX as u64;

    /// Returns the next digits, one in each lane.
    #[inline]
    #[target_feature(enable = "avx512f")]
    fn digits(&mut self, rounded: [&[f64; 8]; 2]) -> __m512i {
        let all = |value: u32| _mm512_set1_epi32(value.cast_signed());
        let digit_max = all(Self::DIGIT_MAX);
        // SAFETY: any eight doubles are a vector.
        let [first, last] = unsafe { transmute::<[[f64; 8]; 2], [__m512i; 2]>([*rounded[0], *rounded[1]]) };
        let lower = _mm512_permutex2var_epi32(first, vector(HALVES[0]), last);
        let upper = _mm512_permutex2var_epi32(first, vector(HALVES[1]), last);
        let upper = _mm512_and_si512(upper, all(UPPER_FRACTION));

        let first_digits = _mm512_and_si512(lower, digit_max);
        let middle =
            _mm512_or_si512(_mm512_srlv_epi32(lower, all(BITS)), _mm512_sllv_epi32(upper, all(32 - BITS)));
        let second_digits = _mm512_and_si512(middle, digit_max);
        let third_digits = _mm512_srlv_epi32(upper, all(2 * BITS - 32));
        let from_previous = _mm512_alignr_epi32::<15>(second_digits, self.second_digits);
        let from_earlier = _mm512_alignr_epi32::<14>(third_digits, self.third_digits);
        let sums = _mm512_add_epi32(first_digits, _mm512_add_epi32(from_previous, from_earlier));

        let excesses = _mm512_srlv_epi32(sums, all(BITS));
        let received = _mm512_alignr_epi32::<15>(excesses, self.excesses);
        let sums = _mm512_add_epi32(_mm512_and_si512(sums, digit_max), received);

        let generating = u32::from(_mm512_cmpgt_epi32_mask(sums, digit_max));
        let propagating = u32::from(_mm512_cmpeq_epi32_mask(sums, digit_max));
        let carries = (2 * generating + self.carry + propagating) ^ propagating;
        *self = Self { second_digits, third_digits, excesses, carry: carries >> LANES };
        _mm512_and_si512(_mm512_mask_add_epi32(sums, (carries & 0xffff) as u16, sums, all(1)), digit_max)
    }

    /// Joins the digits without gaps. Each lane of the result takes bits of up to three digits.
    #[inline]
    #[target_feature(enable = "avx512f")]
    fn packed(digits: __m512i) -> [u8; 64] {
        let [first, second, third] = const { [sources(BITS, 0), sources(BITS, 1), sources(BITS, 2)] };
        let first = _mm512_srlv_epi32(_mm512_permutexvar_epi32(vector(first.0), digits), vector(first.1));
        let second = _mm512_sllv_epi32(_mm512_permutexvar_epi32(vector(second.0), digits), vector(second.1));
        let third = _mm512_sllv_epi32(_mm512_permutexvar_epi32(vector(third.0), digits), vector(third.1));
        // SAFETY: a vector is 64 bytes.
        unsafe { transmute(_mm512_or_si512(first, _mm512_or_si512(second, third))) }
    }
}

/// For each lane of the packed digits, the index of its digit number `nth`, and the distance between their first bits.
/// Indices beyond the last digit give bits beyond the end, which are not used.
const fn sources(bits: u32, nth: u32) -> ([u32; LANES], [u32; LANES]) {
    let mut indices = [0; LANES];
    let mut distances = [0; LANES];
    let mut lane = 0;
    while (lane as usize) < LANES {
        let digit = 32 * lane / bits + nth;
        indices[lane as usize] = digit;
        distances[lane as usize] = (digit * bits).abs_diff(32 * lane);
        lane += 1;
    }
    (indices, distances)
}

#[inline(always)]
fn vector(lanes: [u32; LANES]) -> __m512i {
    // SAFETY: both types are 64 bytes of any value.
    unsafe { transmute(lanes) }
}

impl<const BITS: u32> DigitWriter for Avx512Writer<BITS> {
    const ROUNDING: f64 = f64::from_bits(TWO_TO_52 + Self::BIAS * Self::DIGIT_MAX as u64);

    /// The first carry is the bias, which has two digits.
    #[inline(always)]
    #[expect(clippy::cast_possible_truncation, reason = "the bias is cut into its digits")]
    fn new() -> Self {
        let in_last_lane = |value: u32| {
            let mut lanes = [0; LANES];
            lanes[LANES - 1] = value;
            vector(lanes)
        };
        Self {
            second_digits: in_last_lane(Self::BIAS as u32 & Self::DIGIT_MAX),
            third_digits: in_last_lane((Self::BIAS >> BITS) as u32),
            excesses: in_last_lane(0),
            carry: 0,
        }
    }

    #[inline(always)]
    fn write(&mut self, [a, b, c, d]: [&[f64; 8]; 4], bytes: &mut [MaybeUninit<u8>]) {
        // SAFETY: reached only via `Registers::run`, so the CPU has the instructions.
        let [low, high] = unsafe { [Self::packed(self.digits([a, b])), Self::packed(self.digits([c, d]))] };
        write_at_least(&low, 2 * BITS as usize, bytes);
        write_at_least(&high, 2 * BITS as usize, &mut bytes[2 * BITS as usize..]);
    }

    #[inline(always)]
    fn carry(&self) -> i64 {
        let vectors = [self.second_digits, self.third_digits, self.excesses];
        // SAFETY: both types are 192 bytes of any value.
        let lanes = unsafe { transmute::<[__m512i; 3], [[u32; LANES]; 3]>(vectors) };
        let [[.., second], [.., earlier_third, third], [.., excess]] = lanes;
        let biased = i64::from(second + earlier_third + excess + self.carry) + (i64::from(third) << BITS);
        biased - Self::BIAS.cast_signed()
    }
}
