//! Propagates the carries of 32 digits at once. Each of four lanes takes eight digits, as [`ScalarWriter`] would.
//!
//! A lane needs the carry out of the lane before it. That carry nearly always follows from the last three coefficients
//! alone, so it is guessed from them. If a lane then ends with another carry, the scalar writer repeats the 32 digits.

#![expect(clippy::inline_always, reason = "see `lanes.rs`")]

use std::{
    arch::x86_64::{
        __m256i, _mm_cvtsi32_si128, _mm256_add_epi64, _mm256_and_si256, _mm256_blend_epi32,
        _mm256_extract_epi64, _mm256_loadu2_m128i, _mm256_or_si256, _mm256_permute2x128_si256,
        _mm256_permute4x64_epi64, _mm256_set1_epi64x, _mm256_sll_epi64, _mm256_srl_epi64, _mm256_testz_si256,
        _mm256_unpackhi_epi64, _mm256_unpacklo_epi64, _mm256_xor_si256,
    },
    mem::{MaybeUninit, transmute},
};

use super::super::digit_writer::{DigitWriter, ScalarWriter, write_at_least};

/// The carry out of a lane is guessed from its coefficients from this one on.
const FIRST_GUESSED: usize = 5;

pub(in super::super) struct Avx2Writer<const BITS: u32>(ScalarWriter<BITS>);

#[inline]
#[target_feature(enable = "avx2")]
fn all(value: u64) -> __m256i {
    _mm256_set1_epi64x(value.cast_signed())
}

#[inline]
#[target_feature(enable = "avx2")]
fn down(lanes: __m256i, bits: u32) -> __m256i {
    _mm256_srl_epi64(lanes, _mm_cvtsi32_si128(bits.cast_signed()))
}

#[inline]
#[target_feature(enable = "avx2")]
fn up(lanes: __m256i, bits: u32) -> __m256i {
    _mm256_sll_epi64(lanes, _mm_cvtsi32_si128(bits.cast_signed()))
}

impl<const BITS: u32> Avx2Writer<BITS> {
    /// Returns the bytes of each lane's digits, and advances the carry. Returns `None` if a guess was wrong.
    ///
    /// # Safety
    /// The CPU must have AVX2.
    #[inline(always)]
    unsafe fn packed(&mut self, rounded: [&[f64; 8]; 4]) -> Option<[[u8; 32]; 4]> {
        // SAFETY: the CPU has the instructions. Each load reads two of eight doubles, and a vector is any 32 bytes.
        unsafe {
            let mut coefficients = [all(0); 8];
            for pair in 0..4 {
                let address = |lane: usize| rounded[lane][2 * pair..].as_ptr().cast();
                let even = _mm256_loadu2_m128i(address(2), address(0));
                let odd = _mm256_loadu2_m128i(address(3), address(1));
                coefficients[2 * pair] = _mm256_unpacklo_epi64(even, odd);
                coefficients[2 * pair + 1] = _mm256_unpackhi_epi64(even, odd);
            }
            let mut guesses = all(ScalarWriter::<BITS>::BIAS);
            for coefficient in &coefficients[FIRST_GUESSED..] {
                guesses = down(_mm256_add_epi64(guesses, *coefficient), BITS);
            }
            let from_before = _mm256_permute4x64_epi64::<0b10_01_00_00>(guesses);
            let mut carries = _mm256_blend_epi32::<0b11>(from_before, all(self.0.biased_carry));
            let mut words = [all(0); 3];
            for index in 0..8 {
                let sums = _mm256_add_epi64(carries, coefficients[index as usize]);
                let digits = _mm256_and_si256(sums, all((1 << BITS) - 1));
                carries = down(sums, BITS);
                let word = (index * BITS / 64) as usize;
                let position = index * BITS % 64;
                words[word] = _mm256_or_si256(words[word], up(digits, position));
                if position + BITS > 64 {
                    words[word + 1] = down(digits, 64 - position);
                }
            }
            let differences = _mm256_xor_si256(carries, guesses);
            if _mm256_testz_si256(differences, differences) == 0 {
                return None;
            }
            self.0.biased_carry = _mm256_extract_epi64::<3>(guesses).cast_unsigned();
            let even = [_mm256_unpacklo_epi64(words[0], words[1]), words[2]];
            let odd = [_mm256_unpackhi_epi64(words[0], words[1]), _mm256_unpackhi_epi64(words[2], words[2])];
            Some(transmute::<[__m256i; 4], [[u8; 32]; 4]>([
                _mm256_permute2x128_si256::<0x20>(even[0], even[1]),
                _mm256_permute2x128_si256::<0x20>(odd[0], odd[1]),
                _mm256_permute2x128_si256::<0x31>(even[0], even[1]),
                _mm256_permute2x128_si256::<0x31>(odd[0], odd[1]),
            ]))
        }
    }

    #[cold]
    #[inline(never)]
    fn write_by_scalars(&mut self, rounded: [&[f64; 8]; 4], bytes: &mut [MaybeUninit<u8>]) {
        self.0.write(rounded, bytes);
    }
}

impl<const BITS: u32> DigitWriter for Avx2Writer<BITS> {
    const ROUNDING: f64 = ScalarWriter::<BITS>::ROUNDING;

    #[inline(always)]
    fn new() -> Self {
        Self(ScalarWriter::new())
    }

    #[inline(always)]
    fn write(&mut self, rounded: [&[f64; 8]; 4], bytes: &mut [MaybeUninit<u8>]) {
        // SAFETY: reached only via `Registers::run`, so the CPU has the instructions.
        let Some([a, b, c, d]) = (unsafe { self.packed(rounded) }) else {
            return self.write_by_scalars(rounded, bytes);
        };
        let step = BITS as usize;
        assert!(bytes.len() >= 4 * step);
        write_at_least(&a, step, bytes);
        write_at_least(&b, step, &mut bytes[step..]);
        write_at_least(&c, step, &mut bytes[2 * step..]);
        write_at_least(&d, step, &mut bytes[3 * step..]);
    }

    #[inline(always)]
    fn carry(&self) -> i64 {
        self.0.carry()
    }
}
