//! Implements vectors of doubles with AVX2 and AVX-512.

use std::arch::x86_64::{
    __m256d, __m512d, _mm_cvtsi32_si128, _mm256_add_pd, _mm256_andnot_pd, _mm256_castpd_si256,
    _mm256_castsi256_pd, _mm256_fmadd_pd, _mm256_fnmadd_pd, _mm256_loadu_pd, _mm256_max_pd, _mm256_mul_pd,
    _mm256_or_pd, _mm256_permute2f128_pd, _mm256_set1_pd, _mm256_shuffle_pd, _mm256_sll_epi64,
    _mm256_srl_epi64, _mm256_storeu_pd, _mm256_sub_pd, _mm256_unpackhi_pd, _mm256_unpacklo_pd, _mm256_xor_pd,
    _mm512_add_pd, _mm512_alignr_epi64, _mm512_andnot_pd, _mm512_castpd_si512, _mm512_castsi512_pd,
    _mm512_fmadd_pd, _mm512_fnmadd_pd, _mm512_loadu_pd, _mm512_max_pd, _mm512_mul_pd, _mm512_or_pd,
    _mm512_set1_pd, _mm512_shuffle_f64x2, _mm512_sll_epi64, _mm512_srl_epi64, _mm512_storeu_pd,
    _mm512_sub_pd, _mm512_unpackhi_pd, _mm512_unpacklo_pd, _mm512_xor_pd,
};

use super::{Lanes, Registers, SimdRoutine, TWO_TO_52};

/// The instruction sets that this CPU supports, widest first.
pub(super) fn found() -> impl Iterator<Item = Registers> {
    let has_avx2 = is_x86_feature_detected!("avx2") && is_x86_feature_detected!("fma");
    let has_avx512 = has_avx2
        && is_x86_feature_detected!("avx512f")
        && is_x86_feature_detected!("avx512dq")
        && is_x86_feature_detected!("avx512vl");
    [(has_avx512, Registers::Avx512), (has_avx2, Registers::Avx2)]
        .into_iter()
        .filter_map(|(is_supported, found)| is_supported.then_some(found))
}

/// Runs a routine with four doubles per vector.
#[target_feature(enable = "avx2,fma")]
pub(super) fn run_avx2<T: SimdRoutine>(routine: T) -> T::Output {
    routine.call::<__m256d>()
}

/// Runs a routine with eight doubles per vector.
#[target_feature(enable = "avx512f,avx512dq,avx512vl,avx2,fma")]
pub(super) fn run_avx512<T: SimdRoutine>(routine: T) -> T::Output {
    routine.call::<__m512d>()
}

macro_rules! lanes {
    ($lanes:ident, $count:literal, $load:ident, $store:ident, $all:ident, $add:ident, $sub:ident, $mul:ident, $fmadd:ident,
     $fnmadd:ident, $max:ident, $andnot:ident, $or:ident, $xor:ident, $sll:ident, $srl:ident, $to:ident, $from:ident,
     $across:ident, $transpose:ident) => {
        impl Lanes for $lanes {
            const COUNT: usize = $count;

            #[inline(always)]
            fn load(from: &[f64]) -> Self {
                assert!(from.len() >= $count);
                // SAFETY: the slice is long enough, and this is reached only via `Registers::run`, so the CPU
                // supports it.
                unsafe { $load(from.as_ptr()) }
            }

            #[inline(always)]
            fn store(self, to: &mut [f64]) {
                assert!(to.len() >= $count);
                // SAFETY: the slice is long enough, and this is reached only via `Registers::run`, so the CPU
                // supports it.
                unsafe { $store(to.as_mut_ptr(), self) }
            }

            #[inline(always)]
            fn all(value: f64) -> Self {
                // SAFETY: reached only via `Registers::run`, so the CPU has the instructions.
                unsafe { $all(value) }
            }

            #[inline(always)]
            fn plus(self, other: Self) -> Self {
                // SAFETY: reached only via `Registers::run`, so the CPU has the instructions.
                unsafe { $add(self, other) }
            }

            #[inline(always)]
            fn minus(self, other: Self) -> Self {
                // SAFETY: reached only via `Registers::run`, so the CPU has the instructions.
                unsafe { $sub(self, other) }
            }

            #[inline(always)]
            fn times(self, other: Self) -> Self {
                // SAFETY: reached only via `Registers::run`, so the CPU has the instructions.
                unsafe { $mul(self, other) }
            }

            #[inline(always)]
            fn times_plus(self, factor: Self, more: Self) -> Self {
                // SAFETY: reached only via `Registers::run`, so the CPU has the instructions.
                unsafe { $fmadd(self, factor, more) }
            }

            #[inline(always)]
            fn times_from(self, factor: Self, more: Self) -> Self {
                // SAFETY: reached only via `Registers::run`, so the CPU has the instructions.
                unsafe { $fnmadd(self, factor, more) }
            }

            #[inline(always)]
            fn largest(self, other: Self) -> Self {
                // SAFETY: reached only via `Registers::run`, so the CPU has the instructions.
                unsafe { $max(self, $andnot($all(-0.0), other)) }
            }

            #[inline(always)]
            fn across(self, above: Self, from: usize) -> Self {
                // SAFETY: reached only via `Registers::run`, so the CPU has the instructions.
                unsafe { $across(self, above, from) }
            }

            #[inline(always)]
            fn filled(self, integers: Self, up: u32) -> Self {
                // SAFETY: reached only via `Registers::run`, so the CPU has the instructions.
                unsafe { $or(self, $from($sll($to(integers.bits(0)), _mm_cvtsi32_si128(up.cast_signed())))) }
            }

            #[inline(always)]
            fn bits(self, cut: u32) -> Self {
                // SAFETY: reached only via `Registers::run`, so the CPU has the instructions.
                unsafe {
                    let bits = $to($xor($add(self, $all(TWO_TO_52)), $all(TWO_TO_52)));
                    $from($srl(bits, _mm_cvtsi32_si128(cut.cast_signed())))
                }
            }

            #[inline(always)]
            fn transpose(rows: &mut [Self]) {
                if let Some(rows) = rows.first_chunk_mut() {
                    // SAFETY: reached only via `Registers::run`, so the CPU has the instructions.
                    unsafe { $transpose(rows) }
                }
            }
        }
    };
}

lanes!(
    __m256d,
    4,
    _mm256_loadu_pd,
    _mm256_storeu_pd,
    _mm256_set1_pd,
    _mm256_add_pd,
    _mm256_sub_pd,
    _mm256_mul_pd,
    _mm256_fmadd_pd,
    _mm256_fnmadd_pd,
    _mm256_max_pd,
    _mm256_andnot_pd,
    _mm256_or_pd,
    _mm256_xor_pd,
    _mm256_sll_epi64,
    _mm256_srl_epi64,
    _mm256_castpd_si256,
    _mm256_castsi256_pd,
    across_4,
    transpose_4
);
lanes!(
    __m512d,
    8,
    _mm512_loadu_pd,
    _mm512_storeu_pd,
    _mm512_set1_pd,
    _mm512_add_pd,
    _mm512_sub_pd,
    _mm512_mul_pd,
    _mm512_fmadd_pd,
    _mm512_fnmadd_pd,
    _mm512_max_pd,
    _mm512_andnot_pd,
    _mm512_or_pd,
    _mm512_xor_pd,
    _mm512_sll_epi64,
    _mm512_srl_epi64,
    _mm512_castpd_si512,
    _mm512_castsi512_pd,
    across_8,
    transpose_8
);

#[inline]
#[target_feature(enable = "avx2")]
fn across_4(below: __m256d, above: __m256d, from: usize) -> __m256d {
    let middle = _mm256_permute2f128_pd::<0x21>(below, above);
    match from {
        0 => below,
        1 => _mm256_shuffle_pd::<0b0101>(below, middle),
        2 => middle,
        _ => _mm256_shuffle_pd::<0b0101>(middle, above),
    }
}

#[inline]
#[target_feature(enable = "avx512f")]
fn across_8(below: __m512d, above: __m512d, from: usize) -> __m512d {
    let (low, high) = (_mm512_castpd_si512(below), _mm512_castpd_si512(above));
    _mm512_castsi512_pd(match from {
        0 => low,
        1 => _mm512_alignr_epi64::<1>(high, low),
        2 => _mm512_alignr_epi64::<2>(high, low),
        3 => _mm512_alignr_epi64::<3>(high, low),
        4 => _mm512_alignr_epi64::<4>(high, low),
        5 => _mm512_alignr_epi64::<5>(high, low),
        6 => _mm512_alignr_epi64::<6>(high, low),
        _ => _mm512_alignr_epi64::<7>(high, low),
    })
}

#[inline]
#[target_feature(enable = "avx2")]
fn transpose_4(rows: &mut [__m256d; 4]) {
    let [a, b, c, d] = *rows;
    let (ab_low, ab_high) = (_mm256_unpacklo_pd(a, b), _mm256_unpackhi_pd(a, b));
    let (cd_low, cd_high) = (_mm256_unpacklo_pd(c, d), _mm256_unpackhi_pd(c, d));
    *rows = [
        _mm256_permute2f128_pd::<0x20>(ab_low, cd_low),
        _mm256_permute2f128_pd::<0x20>(ab_high, cd_high),
        _mm256_permute2f128_pd::<0x31>(ab_low, cd_low),
        _mm256_permute2f128_pd::<0x31>(ab_high, cd_high),
    ];
}

/// Interleaves pairs of rows, then shuffles the 128-bit quarters of the registers.
#[inline]
#[target_feature(enable = "avx512f")]
fn transpose_8(rows: &mut [__m512d; 8]) {
    let (mut even, mut odd) = ([rows[0]; 4], [rows[0]; 4]);
    for (index, pair) in rows.chunks_exact(2).enumerate() {
        even[index] = _mm512_unpacklo_pd(pair[0], pair[1]);
        odd[index] = _mm512_unpackhi_pd(pair[0], pair[1]);
    }
    for (index, [ab, cd, ef, gh]) in [even, odd].into_iter().enumerate() {
        let (low, high) = (_mm512_shuffle_f64x2::<0x88>(ab, cd), _mm512_shuffle_f64x2::<0x88>(ef, gh));
        rows[index] = _mm512_shuffle_f64x2::<0x88>(low, high);
        rows[4 + index] = _mm512_shuffle_f64x2::<0xdd>(low, high);
        let (low, high) = (_mm512_shuffle_f64x2::<0xdd>(ab, cd), _mm512_shuffle_f64x2::<0xdd>(ef, gh));
        rows[2 + index] = _mm512_shuffle_f64x2::<0x88>(low, high);
        rows[6 + index] = _mm512_shuffle_f64x2::<0xdd>(low, high);
    }
}
