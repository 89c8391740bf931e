//! Sums BBP terms with AVX-512-IFMA. It processes eight terms per register and interleaves six registers,
//! computing powers of two with 52-bit Montgomery multiplication.
//!
//! The arithmetic is that of `scalar.rs` with R = 2^52 and M = q, but the start differs: the top five or six
//! exponent bits, h, are handled at once. `2^(h + 52)` modulo q takes three reductions in doubles, as in
//! `fma.rs`: one of `2^h`, and two of 2^26 times the previous residue. Six bits require q > 2^14, so that
//! 2^63 < 2^51 q.
//!
//! For q < 2^48 no intermediate value is reduced. For q < 2^50, one conditional subtraction per step keeps x
//! below 2M: `x' < 4 M^2 / R + M <= 2M`, since `M <= R/4`. For q < 2^52, two conditional subtractions keep x
//! below M: x' lies between 0 and 2M, is reduced, doubled if the exponent bit is set, and reduced again, so
//! no value exceeds `2M < 2^53`. The scalar path handles larger denominators.
//!
//! An accumulator sums the limbs of at most 2^12 terms before it is flushed, so it stays below 2^64.

use std::arch::x86_64::{
    __m512i, _CMP_LT_OQ, _mm_cvtsi64_si128, _mm512_add_epi64, _mm512_add_pd, _mm512_and_si512,
    _mm512_castpd_si512, _mm512_castsi512_pd, _mm512_cmp_pd_mask, _mm512_cmpeq_epi64_mask, _mm512_div_pd,
    _mm512_fmadd_pd, _mm512_fnmadd_pd, _mm512_lzcnt_epi64, _mm512_madd52hi_epu64, _mm512_madd52lo_epu64,
    _mm512_mask_add_epi64, _mm512_mask_add_pd, _mm512_min_epu64, _mm512_or_si512, _mm512_set1_epi64,
    _mm512_set1_pd, _mm512_setr_epi64, _mm512_setzero_pd, _mm512_setzero_si512, _mm512_slli_epi64,
    _mm512_srl_epi64, _mm512_srlv_epi64, _mm512_sub_epi64, _mm512_sub_pd, _mm512_test_epi64_mask,
    _mm512_xor_si512,
};

use super::{component::ComponentTerms, wide::ParitySums};

/// Terms per register.
const LANES: usize = 8;
/// The number of interleaved registers, which hides the latency of the multiplications.
const REGISTERS: usize = 6;
/// Terms per round.
const ROUND: u64 = (LANES * REGISTERS) as u64;
/// With more rounds, sums of 52-bit limbs could overflow 64 bits.
const ROUNDS_MAX: u64 = (1 << 12) / REGISTERS as u64;
/// The number of 52-bit limbs in the widest fraction.
const LIMBS_MAX: usize = 5;
/// The maximum denominator bits for which no conditional subtraction is needed.
const LAZY_BITS: u32 = 48;
/// The maximum denominator bits for which one conditional subtraction per step suffices.
const SINGLE_BITS: u32 = 50;
/// Adding this to an integer below 2^52 puts the integer in the low mantissa bits.
const TWO_TO_52: f64 = 4_503_599_627_370_496.0;
pub(super) const DENOMINATOR_BITS_MAX: u32 = 52;

pub(super) fn is_available() -> bool {
    arithmetic::cpu::features::has_ifma()
}

/// Adds terms from `first` on, in whole rounds, and returns the first k that was not added. Adds nothing if a
/// denominator before `end` is too large or the CPU lacks the required features.
pub(super) fn add_terms(terms: &ComponentTerms, first: u64, end: u64, sums: &mut ParitySums) -> u64 {
    let bits = terms.denominator_bits(end - 1);
    if bits > DENOMINATOR_BITS_MAX || !is_available() {
        return first;
    }
    let mut k = first;
    while end - k >= ROUND {
        let rounds = ((end - k) / ROUND).min(ROUNDS_MAX);
        // SAFETY: `is_available` has just confirmed that the CPU has avx512f, avx512cd and avx512ifma.
        let limbs = unsafe {
            if bits <= LAZY_BITS {
                add_wide::<0>(terms, k, rounds)
            } else if bits <= SINGLE_BITS {
                add_wide::<1>(terms, k, rounds)
            } else {
                add_wide::<2>(terms, k, rounds)
            }
        };
        for (limb, shift) in limbs.iter().zip((0..).step_by(52)) {
            for (lane, sum) in (k..).zip(limb) {
                sums.of(lane).add_shifted(u128::from(*sum), shift);
            }
        }
        k += rounds * ROUND;
    }
    k
}

#[target_feature(enable = "avx512f,avx512cd,avx512ifma")]
fn add_wide<const SUBTRACTIONS: u32>(
    terms: &ComponentTerms,
    first: u64,
    rounds: u64,
) -> [[u64; LANES]; LIMBS_MAX] {
    match terms.limbs {
        1 => add_rounds::<SUBTRACTIONS, 2>(terms, first, rounds),
        2 => add_rounds::<SUBTRACTIONS, 3>(terms, first, rounds),
        3 => add_rounds::<SUBTRACTIONS, 4>(terms, first, rounds),
        _ => add_rounds::<SUBTRACTIONS, 5>(terms, first, rounds),
    }
}

/// Returns per-lane sums of the limbs of floor(2^exponent / denominator), using `SUBTRACTIONS` conditional
/// subtractions per step.
#[target_feature(enable = "avx512f,avx512cd,avx512ifma")]
fn add_rounds<const SUBTRACTIONS: u32, const LIMBS: usize>(
    terms: &ComponentTerms,
    first: u64,
    rounds: u64,
) -> [[u64; LANES]; LIMBS_MAX] {
    let exponent_bits = 64 - terms.exponent(first).leading_zeros();
    let tail_bits = exponent_bits - terms.head_bits(first);
    let mut sums = [_mm512_setzero_si512(); LIMBS];
    for round in 0..rounds {
        let mut registers = [IfmaTerms::ZERO; REGISTERS];
        for (register, number) in registers.iter_mut().zip(0..) {
            *register = init_terms(terms, first + round * ROUND + number * LANES as u64, tail_bits);
        }
        for bit_index in (0..tail_bits).rev() {
            let bit = splat(1 << bit_index);
            for register in &mut registers {
                register.step::<SUBTRACTIONS>(bit);
            }
        }
        for register in &registers {
            register.add_limbs(&mut sums);
        }
    }
    let mut lanes = [[0; LANES]; LIMBS_MAX];
    for (lanes, sum) in lanes.iter_mut().zip(sums) {
        // SAFETY: both are 64 bytes of plain integers, and every bit pattern is valid in either.
        *lanes = unsafe { std::mem::transmute::<__m512i, [u64; LANES]>(sum) };
    }
    lanes
}

/// The state of the exponentiation for eight terms.
#[derive(Clone, Copy)]
struct IfmaTerms {
    exponent: __m512i,
    /// The odd part of the denominator.
    modulus: __m512i,
    /// 1 / modulus modulo 2^52.
    inverse: __m512i,
    power: __m512i,
}

impl IfmaTerms {
    // SAFETY: both are 64 bytes of plain integers, and every bit pattern is valid in either.
    const ZERO_LANES: __m512i = unsafe { std::mem::transmute([0_u64; LANES]) };
    const ZERO: Self = Self {
        exponent: Self::ZERO_LANES,
        modulus: Self::ZERO_LANES,
        inverse: Self::ZERO_LANES,
        power: Self::ZERO_LANES,
    };

    /// Performs a Montgomery squaring, then doubles the lanes whose exponent has `bit` set.
    #[inline]
    #[target_feature(enable = "avx512f,avx512cd,avx512ifma")]
    fn step<const SUBTRACTIONS: u32>(&mut self, bit: __m512i) {
        let zero = _mm512_setzero_si512();
        let low = _mm512_madd52lo_epu64(zero, self.power, self.power);
        let high = _mm512_madd52hi_epu64(self.modulus, self.power, self.power);
        let factor = _mm512_madd52lo_epu64(zero, low, self.inverse);
        let product = _mm512_madd52hi_epu64(zero, factor, self.modulus);
        let power = _mm512_sub_epi64(high, product);
        let power = if SUBTRACTIONS == 2 { reduced(power, self.modulus) } else { power };
        let is_set = _mm512_test_epi64_mask(self.exponent, bit);
        let power = _mm512_mask_add_epi64(power, is_set, power, power);
        self.power = match SUBTRACTIONS {
            0 => power,
            1 => reduced(power, _mm512_add_epi64(self.modulus, self.modulus)),
            _ => reduced(power, self.modulus),
        };
    }

    /// Adds the limbs of the quotients by Hensel division, as in `scalar.rs`.
    #[inline]
    #[target_feature(enable = "avx512f,avx512cd,avx512ifma")]
    fn add_limbs<const LIMBS: usize>(&self, sums: &mut [__m512i; LIMBS]) {
        let zero = _mm512_setzero_si512();
        let one = splat(1);
        let is_above_one = !_mm512_cmpeq_epi64_mask(self.modulus, one);
        let inverse = _mm512_sub_epi64(zero, self.inverse);
        let limb = _mm512_madd52lo_epu64(zero, self.power, inverse);
        let mut remainder = _mm512_madd52hi_epu64(one, limb, self.modulus);
        for sum in sums {
            let limb = _mm512_madd52lo_epu64(zero, remainder, inverse);
            remainder = _mm512_madd52hi_epu64(one, limb, self.modulus);
            *sum = _mm512_mask_add_epi64(*sum, is_above_one, *sum, limb);
        }
    }
}

/// Sets up eight consecutive terms from `k`, with the exponent bits above the lowest `tail_bits` already
/// processed.
#[inline]
#[target_feature(enable = "avx512f,avx512cd,avx512ifma")]
fn init_terms(terms: &ComponentTerms, k: u64, tail_bits: u32) -> IfmaTerms {
    let zero = _mm512_setzero_si512();
    let numbers = _mm512_setr_epi64(0, 1, 2, 3, 4, 5, 6, 7);
    let base = splat(terms.step * k + terms.start);
    let base = _mm512_madd52lo_epu64(base, splat(terms.step), numbers);
    let denominator = if terms.is_squared { _mm512_madd52lo_epu64(zero, base, base) } else { base };
    let lowest = _mm512_and_si512(denominator, _mm512_sub_epi64(zero, denominator));
    let twos = _mm512_sub_epi64(splat(63), _mm512_lzcnt_epi64(lowest));
    let modulus = _mm512_srlv_epi64(denominator, twos);
    let step_bits = splat(terms.exponent(k) - terms.exponent(k + 1));
    let exponent = _mm512_sub_epi64(
        splat(terms.exponent(k)),
        _mm512_add_epi64(twos, _mm512_madd52lo_epu64(zero, step_bits, numbers)),
    );

    let mut inverse =
        _mm512_xor_si512(_mm512_add_epi64(modulus, _mm512_add_epi64(modulus, modulus)), splat(2));
    for _ in 0..4 {
        let product = _mm512_madd52lo_epu64(zero, modulus, inverse);
        inverse = _mm512_madd52lo_epu64(zero, inverse, _mm512_sub_epi64(splat(2), product));
    }
    let head = _mm512_srl_epi64(exponent, _mm_cvtsi64_si128(i64::from(tail_bits)));
    IfmaTerms { exponent, modulus, inverse, power: power_of_two(head, modulus) }
}

/// Computes `2^(head + 52)` modulo `modulus`. One reduction in doubles must suffice for `2^head`; see
/// `fma.rs`.
#[inline]
#[target_feature(enable = "avx512f,avx512cd,avx512ifma")]
fn power_of_two(head: __m512i, modulus: __m512i) -> __m512i {
    let offset = _mm512_set1_pd(TWO_TO_52);
    let offset_bits = _mm512_castpd_si512(offset);
    let rounder = _mm512_set1_pd(1.5 * TWO_TO_52);
    let modulus = _mm512_sub_pd(_mm512_castsi512_pd(_mm512_or_si512(modulus, offset_bits)), offset);
    let reciprocal = _mm512_div_pd(_mm512_set1_pd(1.0), modulus);
    let mut power = _mm512_set1_pd(1.0);
    for doublings in [head, splat(26), splat(26)] {
        let exponent = _mm512_slli_epi64::<52>(doublings);
        power = _mm512_castsi512_pd(_mm512_add_epi64(_mm512_castpd_si512(power), exponent));
        let quotient = _mm512_sub_pd(_mm512_fmadd_pd(power, reciprocal, rounder), rounder);
        power = _mm512_fnmadd_pd(quotient, modulus, power);
    }
    let is_negative = _mm512_cmp_pd_mask::<_CMP_LT_OQ>(power, _mm512_setzero_pd());
    let power = _mm512_mask_add_pd(power, is_negative, power, modulus);
    _mm512_xor_si512(_mm512_castpd_si512(_mm512_add_pd(power, offset)), offset_bits)
}

/// Conditional subtraction: reduces values below twice `bound` to below `bound`.
#[inline]
#[target_feature(enable = "avx512f,avx512cd,avx512ifma")]
fn reduced(values: __m512i, bound: __m512i) -> __m512i {
    // For a value below the bound, the difference wraps and exceeds the value.
    _mm512_min_epu64(values, _mm512_sub_epi64(values, bound))
}

#[inline]
#[target_feature(enable = "avx512f,avx512cd,avx512ifma")]
fn splat(value: u64) -> __m512i {
    _mm512_set1_epi64(value.cast_signed())
}
