//! Implements vectors of words with AVX2 and AVX-512.

use std::arch::x86_64::{self as x86, __m256d, __m256i, __m512d, __m512i};

use super::WordVector;

#[derive(Clone, Copy)]
pub(in crate::lanes) struct Avx2Words(__m256i);

#[derive(Clone, Copy)]
pub(in crate::lanes) struct Avx512Words(__m512i);

/// Defines methods whose bodies are instructions of the vector's set.
macro_rules! instructions {
    ($(fn $name:ident $parameters:tt -> $result:ty $body:block)*) => {$(
        #[inline(always)]
        fn $name $parameters -> $result {
            // SAFETY: only functions that enable its instruction set use a vector, see `WordVector`.
            unsafe { $body }
        }
    )*};
}

/// For each mask of four lanes, the permutation of 32-bit halves that moves the selected lanes to the front.
static COMPRESSIONS: [[u32; 8]; 16] = {
    let mut table = [[0; 8]; 16];
    let mut bits = 0;
    while bits < table.len() {
        let mut kept = 0;
        let mut half = 0;
        while half < 8 {
            if bits >> (half / 2) & 1 == 1 {
                table[bits][kept] = half;
                kept += 1;
            }
            half += 1;
        }
        bits += 1;
    }
    table
};

impl Avx2Words {
    instructions! {
        fn doubles(self) -> __m256d { x86::_mm256_castsi256_pd(self.0) }
        fn of_doubles(doubles: __m256d) -> Self { Self(x86::_mm256_castpd_si256(doubles)) }
    }
}

impl WordVector for Avx2Words {
    const LANES: usize = 4;

    #[inline(always)]
    unsafe fn load(from: *const i64) -> Self {
        // SAFETY: the caller guarantees it.
        Self(unsafe { x86::_mm256_loadu_si256(from.cast()) })
    }

    #[inline(always)]
    unsafe fn store(self, to: *mut i64) {
        // SAFETY: the caller guarantees it.
        unsafe { x86::_mm256_storeu_si256(to.cast(), self.0) }
    }

    instructions! {
        fn all(word: i64) -> Self { Self(x86::_mm256_set1_epi64x(word)) }
        fn plus(self, other: Self) -> Self { Self(x86::_mm256_add_epi64(self.0, other.0)) }
        fn minus(self, other: Self) -> Self { Self(x86::_mm256_sub_epi64(self.0, other.0)) }
        fn times(self, other: Self) -> Self {
            let cross = self.shift_right(32).times_halves(other).plus(other.shift_right(32).times_halves(self));
            self.times_halves(other).plus(Self(x86::_mm256_slli_epi64::<32>(cross.0)))
        }
        fn times_halves(self, other: Self) -> Self { Self(x86::_mm256_mul_epu32(self.0, other.0)) }
        fn and(self, other: Self) -> Self { Self(x86::_mm256_and_si256(self.0, other.0)) }
        fn or(self, other: Self) -> Self { Self(x86::_mm256_or_si256(self.0, other.0)) }
        fn xor(self, other: Self) -> Self { Self(x86::_mm256_xor_si256(self.0, other.0)) }
        fn shift_right(self, count: u32) -> Self {
            Self(x86::_mm256_srlv_epi64(self.0, Self::all(count.into()).0))
        }
        fn equal_bits(self, other: Self) -> u32 { Self(x86::_mm256_cmpeq_epi64(self.0, other.0)).sign_bits() }
        fn greater_bits(self, other: Self) -> u32 { Self(x86::_mm256_cmpgt_epi64(self.0, other.0)).sign_bits() }
        fn sign_bits(self) -> u32 { x86::_mm256_movemask_pd(self.doubles()).cast_unsigned() }
        fn select(bits: u32, then: Self, otherwise: Self) -> Self {
            let signs = x86::_mm256_sllv_epi64(Self::all(bits.into()).0, x86::_mm256_setr_epi64x(63, 62, 61, 60));
            Self(signs).if_negative(then, otherwise)
        }
        fn if_negative(self, then: Self, otherwise: Self) -> Self {
            Self::of_doubles(x86::_mm256_blendv_pd(otherwise.doubles(), then.doubles(), self.doubles()))
        }
        fn compress(self, bits: u32) -> Self {
            let indexes = std::mem::transmute::<[u32; 8], __m256i>(COMPRESSIONS[bits as usize]);
            Self(x86::_mm256_permutevar8x32_epi32(self.0, indexes))
        }
        fn float_plus(self, other: Self) -> Self {
            Self::of_doubles(x86::_mm256_add_pd(self.doubles(), other.doubles()))
        }
        fn float_minus(self, other: Self) -> Self {
            Self::of_doubles(x86::_mm256_sub_pd(self.doubles(), other.doubles()))
        }
        fn float_times(self, other: Self) -> Self {
            Self::of_doubles(x86::_mm256_mul_pd(self.doubles(), other.doubles()))
        }
        fn float_over(self, other: Self) -> Self {
            Self::of_doubles(x86::_mm256_div_pd(self.doubles(), other.doubles()))
        }
        fn float_root(self) -> Self { Self::of_doubles(x86::_mm256_sqrt_pd(self.doubles())) }
    }

    #[inline(always)]
    fn shift_right_signed(self, count: u32) -> Self {
        let sign = Self::all(i64::MIN).shift_right(count);
        self.shift_right(count).xor(sign).minus(sign)
    }

    #[inline(always)]
    fn to_float(self) -> Self {
        // Each half becomes the mantissa of a double: 2^84 + 2^63 + high * 2^32, and 2^52 + low. The subtraction of the
        // three powers is exact, so only the sum rounds.
        let high = self.shift_right(32).xor(Self::all(0x4530_0000_8000_0000));
        let low = self.and(Self::all(0xffff_ffff)).or(Self::all(0x4330_0000_0000_0000));
        high.float_minus(Self::all(0x4530_0000_8010_0000)).float_plus(low)
    }
}

impl Avx512Words {
    instructions! {
        fn doubles(self) -> __m512d { x86::_mm512_castsi512_pd(self.0) }
        fn of_doubles(doubles: __m512d) -> Self { Self(x86::_mm512_castpd_si512(doubles)) }
    }
}

#[expect(clippy::cast_possible_truncation, reason = "a vector has eight lanes")]
impl WordVector for Avx512Words {
    const LANES: usize = 8;

    #[inline(always)]
    unsafe fn load(from: *const i64) -> Self {
        // SAFETY: the caller guarantees it.
        Self(unsafe { x86::_mm512_loadu_epi64(from) })
    }

    #[inline(always)]
    unsafe fn store(self, to: *mut i64) {
        // SAFETY: the caller guarantees it.
        unsafe { x86::_mm512_storeu_epi64(to, self.0) }
    }

    instructions! {
        fn all(word: i64) -> Self { Self(x86::_mm512_set1_epi64(word)) }
        fn plus(self, other: Self) -> Self { Self(x86::_mm512_add_epi64(self.0, other.0)) }
        fn minus(self, other: Self) -> Self { Self(x86::_mm512_sub_epi64(self.0, other.0)) }
        fn times(self, other: Self) -> Self { Self(x86::_mm512_mullo_epi64(self.0, other.0)) }
        fn times_halves(self, other: Self) -> Self { Self(x86::_mm512_mul_epu32(self.0, other.0)) }
        fn and(self, other: Self) -> Self { Self(x86::_mm512_and_si512(self.0, other.0)) }
        fn or(self, other: Self) -> Self { Self(x86::_mm512_or_si512(self.0, other.0)) }
        fn xor(self, other: Self) -> Self { Self(x86::_mm512_xor_si512(self.0, other.0)) }
        fn shift_right(self, count: u32) -> Self {
            Self(x86::_mm512_srlv_epi64(self.0, Self::all(count.into()).0))
        }
        fn shift_right_signed(self, count: u32) -> Self {
            Self(x86::_mm512_srav_epi64(self.0, Self::all(count.into()).0))
        }
        fn equal_bits(self, other: Self) -> u32 { x86::_mm512_cmpeq_epi64_mask(self.0, other.0).into() }
        fn greater_bits(self, other: Self) -> u32 { x86::_mm512_cmpgt_epi64_mask(self.0, other.0).into() }
        fn sign_bits(self) -> u32 { x86::_mm512_movepi64_mask(self.0).into() }
        fn select(bits: u32, then: Self, otherwise: Self) -> Self {
            Self(x86::_mm512_mask_blend_epi64(bits as u8, otherwise.0, then.0))
        }
        fn if_negative(self, then: Self, otherwise: Self) -> Self {
            Self(x86::_mm512_mask_blend_epi64(x86::_mm512_movepi64_mask(self.0), otherwise.0, then.0))
        }
        fn compress(self, bits: u32) -> Self {
            Self(x86::_mm512_mask_compress_epi64(self.0, bits as u8, self.0))
        }
        fn to_float(self) -> Self { Self::of_doubles(x86::_mm512_cvtepi64_pd(self.0)) }
        fn float_plus(self, other: Self) -> Self {
            Self::of_doubles(x86::_mm512_add_pd(self.doubles(), other.doubles()))
        }
        fn float_minus(self, other: Self) -> Self {
            Self::of_doubles(x86::_mm512_sub_pd(self.doubles(), other.doubles()))
        }
        fn float_times(self, other: Self) -> Self {
            Self::of_doubles(x86::_mm512_mul_pd(self.doubles(), other.doubles()))
        }
        fn float_over(self, other: Self) -> Self {
            Self::of_doubles(x86::_mm512_div_pd(self.doubles(), other.doubles()))
        }
        fn float_root(self) -> Self { Self::of_doubles(x86::_mm512_sqrt_pd(self.doubles())) }
    }
}
