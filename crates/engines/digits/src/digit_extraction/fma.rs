//! Sums BBP terms with AVX2 and FMA. It processes four terms per register and interleaves ten registers,
//! computing modular powers of two in doubles that hold integers.
//!
//! AVX2 has no wide integer product, but a fused multiply-add yields both halves of a product of doubles, so
//! doubles can multiply 53-bit integers exactly. Only quotients are rounded. An inexact quotient leaves a
//! slightly larger residue, never a wrong one.
//!
//! *Squaring.* For q < 2^52 and an integer y in a double, let h be `y^2` rounded to a double. Then
//! `l = y^2 - h` is a double and comes from one fused multiply-subtract. Let v be the double nearest to 1/q,
//! and n be `h v` rounded to an integer by a fused multiply-add of `3 * 2^51`, which is then subtracted. Then
//! `r = (h - n q) + l` is exactly `y^2 - n q`, since `h - n q` and r are integers below 2^53. The error of v
//! is at most `2^-53 / q`, and l is at most `2^-53 y^2`, so
//!
//! ```text
//! |r| <= (1/2 + 2^-52 Q) q        Q = y^2 / q, at most 2^51 for the rounding
//! ```
//!
//! *Doublings.* The exponent is processed W bits at a time: W squarings, then one addition to the double's
//! exponent field, which multiplies r by up to `2^(2^W - 1)`. If `|r| <= s q`, then `Q <= 4 s^2 q` for
//! `W = 1` and `Q <= 64 s^2 q` for `W = 2`. The bound with `s = 0.59` is invariant for q < 2^48 (`W = 1`) and
//! q < 2^44 (`W = 2`), because `s = 1/2 + s^2 / 4` has a root near 0.59. Q then stays below `1.4 * 2^48`. For
//! q < 2^26 (`W = 1`) and q < 2^24 (`W = 2`), `y^2` is below 2^53, so l is 0 and is not computed.
//!
//! For q from 2^48 to 2^52, each doubling is reduced separately. If `|y| <= 0.63 q`, then Q is at most
//! `0.4 q < 2^51` and `|r| <= 0.9 q`, so `2 r` is below 2^53. The quotient `2 r / q` is below 2 and is
//! rounded correctly up to 2^-51, so the remainder is at most `(1/2 + 2^-51) q`.
//!
//! *Final step.* r is reduced once more, and q is added if r is negative, which makes r canonical. The limbs
//! of T have 32 bits here: `t = r (-1/q) mod 2^32` and `r <- (r + t q) / 2^32`, which stays in `[0, q)`. For
//! q = 1, adding to the exponent field of 0 gives a number far below 1. No later step brings it near 1, so
//! the limbs are 0. Only integers leave this computation, so the outcome is the same on every machine.

use std::arch::x86_64::{
    __m256d, __m256i, _CMP_LT_OQ, _mm_cvtsi64_si128, _mm256_add_epi64, _mm256_add_pd, _mm256_and_pd,
    _mm256_and_si256, _mm256_castpd_si256, _mm256_castsi256_pd, _mm256_cmp_pd, _mm256_div_pd,
    _mm256_fmadd_pd, _mm256_fmsub_pd, _mm256_fnmadd_pd, _mm256_mul_epu32, _mm256_mul_pd, _mm256_mullo_epi32,
    _mm256_or_si256, _mm256_set1_epi64x, _mm256_set1_pd, _mm256_setr_epi64x, _mm256_setzero_pd,
    _mm256_setzero_si256, _mm256_sll_epi64, _mm256_slli_epi64, _mm256_srl_epi64, _mm256_srli_epi64,
    _mm256_srlv_epi64, _mm256_sub_epi64, _mm256_sub_pd, _mm256_xor_si256,
};

use super::{component::ComponentTerms, wide::ParitySums};

/// Terms per register.
const LANES: usize = 4;
/// The number of interleaved registers, which hides the latency of the multiplications.
const REGISTERS: usize = 10;
/// Terms per round.
const ROUND: u64 = (LANES * REGISTERS) as u64;
/// The maximum denominator bits for which a square fits in a double, for windows of two bits and of one bit.
const NARROW_BITS: [u32; 2] = [24, 26];
/// The maximum denominator bits for which one reduction covers a squaring and its doublings, for windows of
/// two bits and of one bit.
const WIDE_BITS: [u32; 2] = [44, 48];
/// The maximum denominator bits for this path, reached by reducing each doubling separately.
pub(super) const DENOMINATOR_BITS_MAX: u32 = 52;
/// The number of 32-bit limbs in the widest fraction.
const LIMBS_MAX: usize = 8;
/// Adding this to an integer below 2^52 puts the integer in the low mantissa bits.
const TWO_TO_52: f64 = 4_503_599_627_370_496.0;
/// Adding and then subtracting this rounds a value below 2^51 in magnitude to the nearest integer.
const ROUNDER: f64 = 1.5 * TWO_TO_52;

pub(super) fn is_available() -> bool {
    arithmetic::cpu::features::has_avx2()
}

/// Adds terms from `first` on, in whole rounds, and returns the first k that was not added. Adds nothing if a
/// denominator before `end` is too large or the CPU lacks AVX2 or FMA.
pub(super) fn add_terms(terms: &ComponentTerms, first: u64, end: u64, sums: &mut ParitySums) -> u64 {
    let bits = terms.denominator_bits(end - 1);
    if bits > DENOMINATOR_BITS_MAX || !is_available() {
        return first;
    }
    let rounds = (end - first) / ROUND;
    // SAFETY: `is_available` has just confirmed that the CPU has avx2 and fma.
    let limbs = unsafe {
        if bits <= NARROW_BITS[0] {
            add_by_width::<true, true, 2>(terms, first, rounds)
        } else if bits <= NARROW_BITS[1] {
            add_by_width::<true, true, 1>(terms, first, rounds)
        } else if bits <= 32 {
            add_by_width::<false, true, 2>(terms, first, rounds)
        } else if bits <= WIDE_BITS[0] {
            add_by_width::<false, false, 2>(terms, first, rounds)
        } else if bits <= WIDE_BITS[1] {
            add_by_width::<false, false, 1>(terms, first, rounds)
        } else {
            add_by_width::<false, false, 0>(terms, first, rounds)
        }
    };
    for (limb, shift) in limbs.iter().zip((0..).step_by(32)) {
        for (lane, sum) in (first..).zip(limb) {
            sums.of(lane).add_shifted(u128::from(*sum), shift);
        }
    }
    first + rounds * ROUND
}

/// `EXACT` means that squares are below 2^53, and `SINGLE` that denominators are below 2^32. `WINDOW` is the
/// number of exponent bits whose doublings are applied together, or 0 if each doubling is reduced separately.
#[target_feature(enable = "avx2,fma")]
fn add_by_width<const EXACT: bool, const SINGLE: bool, const WINDOW: u32>(
    terms: &ComponentTerms,
    first: u64,
    rounds: u64,
) -> [[u64; LANES]; LIMBS_MAX] {
    match terms.limbs {
        1 => add_rounds::<EXACT, SINGLE, WINDOW, 2>(terms, first, rounds),
        2 => add_rounds::<EXACT, SINGLE, WINDOW, 4>(terms, first, rounds),
        3 => add_rounds::<EXACT, SINGLE, WINDOW, 6>(terms, first, rounds),
        _ => add_rounds::<EXACT, SINGLE, WINDOW, 8>(terms, first, rounds),
    }
}

/// Returns per-lane sums of the limbs of floor(2^exponent / denominator). Overflowing 64 bits would take 2^32
/// terms, far more than a chunk has.
#[target_feature(enable = "avx2,fma")]
fn add_rounds<const EXACT: bool, const SINGLE: bool, const WINDOW: u32, const LIMBS: usize>(
    terms: &ComponentTerms,
    first: u64,
    rounds: u64,
) -> [[u64; LANES]; LIMBS_MAX] {
    let exponent_bits = 64 - terms.exponent(first).leading_zeros();
    let head_bits = terms.head_bits(first);
    let window = WINDOW.max(1);
    // Round the remaining bits up to whole windows.
    let tail_bits = (exponent_bits - head_bits).next_multiple_of(window);
    let mut sums = [_mm256_setzero_si256(); LIMBS];
    for round in 0..rounds {
        let mut registers = [FmaTerms::ZERO; REGISTERS];
        let mut powers = [_mm256_setzero_pd(); REGISTERS];
        for number in 0..REGISTERS {
            let k = first + round * ROUND + (number * LANES) as u64;
            (registers[number], powers[number]) = init_terms(terms, k, tail_bits);
        }
        for window_index in (0..tail_bits / window).rev() {
            // Shift the next exponent bits into the exponent field of a double. `tail_bits` is at most 52,
            // because positions are limited to 10^16.
            let shift = _mm_cvtsi64_si128(52 - i64::from(window_index * window));
            let bits = splat(((1 << window) - 1) << 52);
            for (register, power) in registers.iter().zip(&mut powers) {
                for _ in 0..window {
                    *power = register.squared::<EXACT>(*power);
                }
                let doublings = _mm256_and_si256(_mm256_sll_epi64(register.exponent, shift), bits);
                *power = times_power_of_two(*power, doublings);
                if WINDOW == 0 {
                    *power = register.reduced(*power);
                }
            }
        }
        for (register, power) in registers.iter().zip(powers) {
            register.add_limbs::<SINGLE, LIMBS>(power, &mut sums);
        }
    }
    let mut lanes = [[0; LANES]; LIMBS_MAX];
    for (lanes, sum) in lanes.iter_mut().zip(sums) {
        // SAFETY: both are 32 bytes of plain integers, and every bit pattern is valid in either.
        *lanes = unsafe { std::mem::transmute::<__m256i, [u64; LANES]>(sum) };
    }
    lanes
}

/// The per-term constants of four terms. Their running powers are stored separately.
#[derive(Clone, Copy)]
struct FmaTerms {
    exponent: __m256i,
    /// The odd part of the denominator.
    modulus: __m256d,
    /// 1 / modulus, rounded.
    reciprocal: __m256d,
}

impl FmaTerms {
    // SAFETY: both are 96 bytes of plain numbers, and every bit pattern is valid in either.
    const ZERO: Self = unsafe { std::mem::transmute([0_u64; 3 * LANES]) };

    /// Returns the residue nearest to zero of an integer below 2^51 times the modulus.
    #[inline]
    #[target_feature(enable = "avx2,fma")]
    fn reduced(&self, value: __m256d) -> __m256d {
        let rounder = _mm256_set1_pd(ROUNDER);
        let quotient = _mm256_sub_pd(_mm256_fmadd_pd(value, self.reciprocal, rounder), rounder);
        _mm256_fnmadd_pd(quotient, self.modulus, value)
    }

    #[inline]
    #[target_feature(enable = "avx2,fma")]
    fn squared<const EXACT: bool>(&self, power: __m256d) -> __m256d {
        let high = _mm256_mul_pd(power, power);
        let residue = self.reduced(high);
        if EXACT { residue } else { _mm256_add_pd(residue, _mm256_fmsub_pd(power, power, high)) }
    }

    /// Adds the 32-bit limbs of the quotients by Hensel division: each limb t makes `residue + t modulus`
    /// divisible by 2^32.
    #[inline]
    #[target_feature(enable = "avx2,fma")]
    fn add_limbs<const SINGLE: bool, const LIMBS: usize>(&self, power: __m256d, sums: &mut [__m256i; LIMBS]) {
        let low = splat(0xffff_ffff);
        let least = self.reduced(power);
        let is_negative = _mm256_cmp_pd::<_CMP_LT_OQ>(least, _mm256_setzero_pd());
        let canonical = _mm256_add_pd(least, _mm256_and_pd(is_negative, self.modulus));
        let mut residue = as_integer(canonical);
        let modulus = as_integer(self.modulus);
        let inverse = negative_inverse(modulus);
        let modulus_high = _mm256_srli_epi64::<32>(modulus);
        for sum in sums {
            // The upper half of the inverse is 0, so the upper half of the product is 0 too.
            let limb = _mm256_mullo_epi32(residue, inverse);
            *sum = _mm256_add_epi64(*sum, limb);
            let product = _mm256_mul_epu32(limb, modulus);
            residue = if SINGLE {
                _mm256_srli_epi64::<32>(_mm256_add_epi64(residue, product))
            } else {
                let below = _mm256_add_epi64(_mm256_and_si256(residue, low), product);
                let above =
                    _mm256_add_epi64(_mm256_srli_epi64::<32>(residue), _mm256_mul_epu32(limb, modulus_high));
                _mm256_add_epi64(_mm256_srli_epi64::<32>(below), above)
            };
        }
    }
}

/// Sets up four consecutive terms from `k`. Also returns their initial powers of two, which cover the
/// exponent bits above the lowest `tail_bits`.
#[inline]
#[target_feature(enable = "avx2,fma")]
fn init_terms(terms: &ComponentTerms, k: u64, tail_bits: u32) -> (FmaTerms, __m256d) {
    // Denominators are below 2^52, so doubles hold them exactly. Intermediate wraparound in the exponents
    // cancels out.
    let ramp = |by: u64| {
        let by = by.cast_signed();
        _mm256_setr_epi64x(0, by, by.wrapping_mul(2), by.wrapping_mul(3))
    };
    let base = _mm256_add_epi64(splat((terms.step * k + terms.start).cast_signed()), ramp(terms.step));
    let denominator = if terms.is_squared { _mm256_mul_epu32(base, base) } else { base };
    let lowest = _mm256_and_si256(denominator, _mm256_sub_epi64(_mm256_setzero_si256(), denominator));
    let lowest = _mm256_castpd_si256(as_double(lowest));
    let twos = _mm256_sub_epi64(_mm256_srli_epi64::<52>(lowest), splat(1023));
    let modulus = as_double(_mm256_srlv_epi64(denominator, twos));
    let reciprocal = _mm256_div_pd(_mm256_set1_pd(1.0), modulus);
    let step_bits = terms.exponent(k) - terms.exponent(k + 1);
    let exponent = _mm256_sub_epi64(splat(terms.exponent(k).cast_signed()), ramp(step_bits));
    let exponent = _mm256_sub_epi64(exponent, twos);
    let register = FmaTerms { exponent, modulus, reciprocal };
    let head = _mm256_srl_epi64(exponent, _mm_cvtsi64_si128(i64::from(tail_bits)));
    let power = times_power_of_two(_mm256_set1_pd(1.0), _mm256_slli_epi64::<52>(head));
    (register, register.reduced(power))
}

/// Adds to the exponent fields of nonzero doubles. A zero, which occurs for modulus 1, becomes a number far
/// below 1.
#[inline]
#[target_feature(enable = "avx2,fma")]
fn times_power_of_two(value: __m256d, exponent: __m256i) -> __m256d {
    _mm256_castsi256_pd(_mm256_add_epi64(_mm256_castpd_si256(value), exponent))
}

/// Converts integers below 2^52 to doubles.
#[inline]
#[target_feature(enable = "avx2,fma")]
fn as_double(value: __m256i) -> __m256d {
    let offset = _mm256_set1_pd(TWO_TO_52);
    _mm256_sub_pd(_mm256_castsi256_pd(_mm256_or_si256(value, _mm256_castpd_si256(offset))), offset)
}

/// Converts doubles that hold integers in `[0, 2^52)` to integers.
#[inline]
#[target_feature(enable = "avx2,fma")]
fn as_integer(value: __m256d) -> __m256i {
    let offset = _mm256_set1_pd(TWO_TO_52);
    _mm256_xor_si256(_mm256_castpd_si256(_mm256_add_pd(value, offset)), _mm256_castpd_si256(offset))
}

/// Computes `-1 / odd` modulo 2^32 in the low half of each lane, by Newton iteration from five correct bits.
#[inline]
#[target_feature(enable = "avx2,fma")]
fn negative_inverse(odd: __m256i) -> __m256i {
    let mut inverse = _mm256_xor_si256(_mm256_add_epi64(odd, _mm256_add_epi64(odd, odd)), splat(2));
    for _ in 0..3 {
        let correction = _mm256_sub_epi64(splat(2), _mm256_mullo_epi32(odd, inverse));
        inverse = _mm256_mullo_epi32(inverse, correction);
    }
    _mm256_and_si256(_mm256_sub_epi64(_mm256_setzero_si256(), inverse), splat(0xffff_ffff))
}

#[inline]
#[target_feature(enable = "avx2,fma")]
fn splat(value: i64) -> __m256i {
    _mm256_set1_epi64x(value)
}
