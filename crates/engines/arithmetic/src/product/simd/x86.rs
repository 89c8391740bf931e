//! Implements vectors of doubles with AVX2 and AVX-512.

use std::arch::x86_64::{
    __m256d, __m256i, __m512d, _mm256_add_epi32, _mm256_add_pd, _mm256_andnot_pd, _mm256_castsi256_si128,
    _mm256_cvtepi32_pd, _mm256_extracti128_si256, _mm256_fmadd_pd, _mm256_fmsub_pd, _mm256_fnmadd_pd,
    _mm256_loadu_pd, _mm256_loadu2_m128i, _mm256_max_pd, _mm256_mul_pd, _mm256_permute2f128_pd,
    _mm256_set1_epi32, _mm256_set1_pd, _mm256_shuffle_epi8, _mm256_shuffle_pd, _mm256_sllv_epi32,
    _mm256_srai_epi32, _mm256_srav_epi32, _mm256_storeu_pd, _mm256_sub_pd, _mm512_add_pd,
    _mm512_alignr_epi64, _mm512_andnot_pd, _mm512_castpd_si512, _mm512_castsi512_pd, _mm512_fmadd_pd,
    _mm512_fmsub_pd, _mm512_fnmadd_pd, _mm512_loadu_pd, _mm512_max_pd, _mm512_mul_pd, _mm512_set1_pd,
    _mm512_storeu_pd, _mm512_sub_pd,
};

use std::mem::transmute;

use super::{Lanes, Registers, SimdRoutine, avx2_writer::Avx2Writer, avx512_writer::Avx512Writer};

/// The instruction sets that this CPU supports, widest first.
pub(super) fn found() -> impl Iterator<Item = Registers> {
    let has_avx2 = crate::cpu::features::has_avx2();
    let has_avx512 = has_avx2 && crate::cpu::features::has_avx512();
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
     $fmsub:ident, $fnmadd:ident, $max:ident, $andnot:ident, $across:ident, $writer:ident) => {
        impl Lanes for $lanes {
            const COUNT: usize = $count;
            type Writer<const BITS: u32> = $writer<BITS>;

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
            fn times_minus(self, factor: Self, less: Self) -> Self {
                // SAFETY: reached only via `Registers::run`, so the CPU has the instructions.
                unsafe { $fmsub(self, factor, less) }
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
            fn digits<const BITS: u32>(window: &[u8; 32]) -> [f64; 8] {
                // SAFETY: reached only via `Registers::run`, so the CPU has the instructions.
                unsafe { digits_8::<BITS>(window) }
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
    _mm256_fmsub_pd,
    _mm256_fnmadd_pd,
    _mm256_max_pd,
    _mm256_andnot_pd,
    across_4,
    Avx2Writer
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
    _mm512_fmsub_pd,
    _mm512_fnmadd_pd,
    _mm512_max_pd,
    _mm512_andnot_pd,
    across_8,
    Avx512Writer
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
    let low = _mm512_castpd_si512(below);
    let high = _mm512_castpd_si512(above);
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

/// The byte at which the upper four fields of [`digits_8`] are loaded. For 17 to 22 bits, their bytes lie
/// within the next 16.
const fn upper_byte(bits: u32) -> u32 {
    (4 * bits).div_ceil(8)
}

/// For each field of [`digits_8`], the indices of four bytes that hold it and the preceding bit, and the shift
/// that moves it to the top of these.
const fn field_places(bits: u32) -> ([u32; 8], [u32; 8]) {
    let mut bytes = [0; 8];
    let mut shifts = [0; 8];
    let mut field = 0;
    while field < 8 {
        let first = field * bits + 7;
        let at = first / 8 - if field < 4 { 0 } else { upper_byte(bits) };
        bytes[field as usize] = at * 0x0101_0101 + 0x0302_0100;
        shifts[field as usize] = 31 - bits - first % 8;
        field += 1;
    }
    (bytes, shifts)
}

/// See [`Lanes::digits`].
#[inline]
#[target_feature(enable = "avx2")]
fn digits_8<const BITS: u32>(window: &[u8; 32]) -> [f64; 8] {
    let (bytes, shifts) = const { field_places(BITS) };
    let upper = &window[upper_byte(BITS) as usize..][..16];
    // SAFETY: both loads read 16 bytes of the window, and every bit pattern is a valid vector.
    let (loaded, [bytes, shifts]) = unsafe {
        let loaded = _mm256_loadu2_m128i(upper.as_ptr().cast(), window.as_ptr().cast());
        (loaded, transmute::<[[u32; 8]; 2], [__m256i; 2]>([bytes, shifts]))
    };
    let on_top = _mm256_sllv_epi32(_mm256_shuffle_epi8(loaded, bytes), shifts);
    let doubled = _mm256_srav_epi32(on_top, _mm256_set1_epi32(31 - BITS.cast_signed()));
    let digits = _mm256_srai_epi32::<1>(_mm256_add_epi32(doubled, _mm256_set1_epi32(1)));
    let low = _mm256_castsi256_si128(digits);
    let high = _mm256_extracti128_si256::<1>(digits);
    // SAFETY: two vectors are eight doubles.
    unsafe { transmute([_mm256_cvtepi32_pd(low), _mm256_cvtepi32_pd(high)]) }
}
