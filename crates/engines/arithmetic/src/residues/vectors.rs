//! Reduces big integers and decimal strings modulo primes with AVX-512-IFMA, eight pieces at a time and at
//! memory bandwidth.
//!
//! A residue is a sum of pieces times precomputed powers. A *piece* is a 52-bit limb or a group of eight
//! decimal digits. Each 61-bit power is split into 52 low and 9 high bits, so a limb costs four 52-bit
//! products and no carries. The sum of a block is reduced once. Several primes share one pass over the
//! number.

use std::arch::x86_64::{
    __m512i, _mm512_add_epi64, _mm512_and_si512, _mm512_loadu_si512, _mm512_madd_epi16,
    _mm512_madd52hi_epu64, _mm512_madd52lo_epu64, _mm512_maddubs_epi16, _mm512_maskz_loadu_epi8,
    _mm512_mul_epu32, _mm512_permutexvar_epi8, _mm512_reduce_add_epi64, _mm512_set1_epi8, _mm512_set1_epi16,
    _mm512_set1_epi32, _mm512_set1_epi64, _mm512_setzero_si512, _mm512_srli_epi64, _mm512_srlv_epi64,
};

use super::{modulus::Modulus, word::Word};

/// Pieces per register.
const LANES: usize = 8;
/// Registers per block. Each lane sums 2 * 64 values below 2^52, so the total of eight lanes stays below
/// 2^62.
const REGISTERS: usize = 64;
/// Pieces per block.
const PIECES: usize = LANES * REGISTERS;
const LIMB_BITS: u64 = 52;
/// The size of eight packed limbs.
const REGISTER_BYTES: usize = 52;
/// The number of 64-bit words in a block of limbs.
const BLOCK_WORDS: usize = REGISTERS * REGISTER_BYTES / 8;
/// Decimal digits per piece.
const PIECE_DIGITS: usize = 8;
/// Decimal digits per block.
const BLOCK_DIGITS: usize = PIECES * PIECE_DIGITS;

const _: () = assert!((REGISTERS * REGISTER_BYTES).is_multiple_of(8), "a block must be a multiple of a word");

pub(super) fn is_available() -> bool {
    crate::cpu::features::has_ifma()
}

/// Residues below 2^61, split into 52 low and 9 high bits.
#[derive(Debug, Clone)]
struct Powers {
    low: [u64; PIECES],
    high: [u64; PIECES],
}

impl Powers {
    fn of(residues: impl Iterator<Item = u64>) -> Self {
        let mut powers = Self { low: [0; PIECES], high: [0; PIECES] };
        for ((low, high), residue) in powers.low.iter_mut().zip(&mut powers.high).zip(residues) {
            *low = residue & ((1 << LIMB_BITS) - 1);
            *high = residue >> LIMB_BITS;
        }
        powers
    }
}

/// A modulus of at most 61 bits with its tables of powers. It is constructed only if the CPU has the required
/// features.
#[derive(Debug, Clone)]
pub(super) struct VectorReducer {
    modulus: Modulus,
    /// `2^(52 i)`.
    limbs: Powers,
    /// `10^(8 (PIECES - 1 - i))`, because the first digits are the most significant.
    decimals: Powers,
    /// 2 to the number of bits in a block, in Montgomery form.
    block: u64,
    /// 10 to the number of digits in a block, in Montgomery form.
    decimal_block: u64,
    /// The Montgomery forms of `2^52` and `2^104`, each multiplied by 2^64.
    above: [u64; 2],
}

impl VectorReducer {
    /// Returns `None` if the CPU lacks the required features.
    pub(super) fn new(modulus: &Modulus) -> Option<Box<Self>> {
        if !is_available() {
            return None;
        }
        let power =
            |form: u64| std::iter::successors(Some(1), move |last| Some(modulus.product(*last, form)));
        let limb = modulus.montgomery_form(1 << LIMB_BITS);
        let piece = modulus.montgomery_form(100_000_000);
        let mut decimals: Vec<u64> = power(piece).take(PIECES).collect();
        decimals.reverse();
        let above = [1, 2].map(|count| modulus.montgomery_form(modulus.power(limb, count)));
        Some(Box::new(Self {
            modulus: *modulus,
            limbs: Powers::of(power(limb)),
            decimals: Powers::of(decimals.into_iter()),
            block: modulus.power(limb, PIECES as u64),
            decimal_block: modulus.power(piece, PIECES as u64),
            above,
        }))
    }

    /// Reduces `low + middle 2^52 + high 2^104` to Montgomery form.
    #[inline]
    fn form(&self, [low, middle, high]: [u64; 3]) -> u64 {
        let modulus = &self.modulus;
        let upper = modulus.add(modulus.product(middle, self.above[0]), modulus.product(high, self.above[1]));
        modulus.add(modulus.montgomery_form(low), upper)
    }
}

/// Reduces the number with these little-endian words by each modulus, to Montgomery form.
pub(super) fn forms<const N: usize, W: Word>(vectors: [&VectorReducer; N], words: &[W]) -> [u64; N] {
    let limbs = vectors.map(|vectors| &vectors.limbs);
    let mut forms = [0; N];
    let mut powers = vectors.map(|vectors| vectors.modulus.one());
    // Go in ascending address order, which suits the prefetcher.
    for block in words.chunks(BLOCK_WORDS) {
        // SAFETY: a `VectorReducer` is constructed only after `is_available` has confirmed the CPU features.
        let sums = unsafe { limb_sums(limbs, block) };
        for index in 0..N {
            let VectorReducer { modulus, block, .. } = vectors[index];
            let part = modulus.product(vectors[index].form(sums[index]), powers[index]);
            forms[index] = modulus.add(forms[index], part);
            powers[index] = modulus.product(powers[index], *block);
        }
    }
    forms
}

/// Continues the reduction of a decimal string. `forms` holds the residues of its leading digits in
/// Montgomery form, and `blocks` holds the remaining digits.
pub(super) fn forms_of_decimals<const N: usize>(
    vectors: [&VectorReducer; N],
    mut forms: [u64; N],
    blocks: &[[u8; BLOCK_DIGITS]],
) -> [u64; N] {
    let powers = vectors.map(|vectors| &vectors.decimals);
    for block in blocks {
        // SAFETY: a `VectorReducer` is constructed only after `is_available` has confirmed the CPU features.
        let sums = unsafe { decimal_sums(powers, block) };
        for index in 0..N {
            let VectorReducer { modulus, decimal_block, .. } = vectors[index];
            let above = modulus.product(forms[index], *decimal_block);
            forms[index] = modulus.add(above, vectors[index].form(sums[index]));
        }
    }
    forms
}

/// Splits digits into a leading partial block and the whole blocks after it.
pub(super) fn in_blocks(digits: &[u8]) -> (&[u8], &[[u8; BLOCK_DIGITS]]) {
    digits.as_rchunks::<BLOCK_DIGITS>()
}

/// Sums limbs times powers for at most one block. Returns the parts with weights 1, 2^52 and 2^104.
#[target_feature(enable = "avx512f,avx512bw,avx512vbmi,avx512ifma")]
fn limb_sums<const N: usize, W: Word>(powers: [&Powers; N], words: &[W]) -> [[u64; 3]; N] {
    assert!(words.len() <= BLOCK_WORDS, "the table of powers covers only one block");
    let bytes = words.as_ptr().cast::<u8>();
    let total = size_of_val(words);
    let mut sums = [[_mm512_setzero_si512(); 4]; N];
    // Limb i starts at bit 52 i, which is in the middle of a byte for odd i.
    let first_bytes = [0_u8, 6, 13, 19, 26, 32, 39, 45];
    let mut byte_indices = [0_u8; 64];
    for (index, byte) in byte_indices.iter_mut().zip(0_u8..) {
        *index = first_bytes[usize::from(byte / 8)] + byte % 8;
    }
    let byte_indices = loaded(&byte_indices);
    let shifts = loaded(&[0_u64, 4, 0, 4, 0, 4, 0, 4]);
    for (register, start) in (0..REGISTERS).zip((0..total).step_by(REGISTER_BYTES)) {
        let count = (total - start).min(REGISTER_BYTES);
        // SAFETY: a `Word` is eight plain bytes, little-endian on this CPU. The `count` bytes from `start`
        // lie within the slice, and the other bytes are masked out and not read.
        let piece = unsafe { _mm512_maskz_loadu_epi8((1 << count) - 1, bytes.add(start).cast()) };
        // IFMA ignores the bits above the 52 of a limb.
        let limbs = _mm512_srlv_epi64(_mm512_permutexvar_epi8(byte_indices, piece), shifts);
        for prime in 0..N {
            let low = loaded(lanes(&powers[prime].low, register));
            let high = loaded(lanes(&powers[prime].high, register));
            let [units, upper, middle, top] = &mut sums[prime];
            *units = _mm512_madd52lo_epu64(*units, limbs, low);
            *upper = _mm512_madd52hi_epu64(*upper, limbs, low);
            *middle = _mm512_madd52lo_epu64(*middle, limbs, high);
            *top = _mm512_madd52hi_epu64(*top, limbs, high);
        }
    }
    sums.map(|[units, upper, middle, top]| {
        [horizontal_sum(units), horizontal_sum(_mm512_add_epi64(upper, middle)), horizontal_sum(top)]
    })
}

/// Sums eight-digit pieces times powers. Returns the parts with weights 1, 2^52 and 2^104.
#[target_feature(enable = "avx512f,avx512bw,avx512vbmi,avx512ifma")]
fn decimal_sums<const N: usize>(powers: [&Powers; N], digits: &[u8; BLOCK_DIGITS]) -> [[u64; 3]; N] {
    let (registers, _) = digits.as_chunks::<64>();
    let mut sums = [[_mm512_setzero_si512(); 3]; N];
    let nibbles = _mm512_set1_epi8(15);
    // Of two adjacent bytes, the lower one holds the more significant digit.
    let tens = _mm512_set1_epi16(0x010A);
    let hundreds = _mm512_set1_epi32(0x0001_0064);
    let ten_thousand = _mm512_set1_epi64(10_000);
    for (register, digits) in registers.iter().enumerate() {
        let ones = _mm512_and_si512(loaded(digits), nibbles);
        let fours = _mm512_madd_epi16(_mm512_maddubs_epi16(ones, tens), hundreds);
        let pieces = _mm512_add_epi64(_mm512_mul_epu32(fours, ten_thousand), _mm512_srli_epi64::<32>(fours));
        for prime in 0..N {
            let low = loaded(lanes(&powers[prime].low, register));
            let high = loaded(lanes(&powers[prime].high, register));
            let [units, upper, middle] = &mut sums[prime];
            *units = _mm512_madd52lo_epu64(*units, pieces, low);
            *upper = _mm512_madd52hi_epu64(*upper, pieces, low);
            // A piece has at most 28 bits, so its product with 9 bits has no part above 2^52.
            *middle = _mm512_madd52lo_epu64(*middle, pieces, high);
        }
    }
    sums.map(|[units, upper, middle]| {
        [horizontal_sum(units), horizontal_sum(_mm512_add_epi64(upper, middle)), 0]
    })
}

/// The powers for one register.
#[inline]
fn lanes(powers: &[u64; PIECES], register: usize) -> &[u64; LANES] {
    let (lanes, _) = powers.as_chunks::<LANES>();
    &lanes[register]
}

#[inline]
#[target_feature(enable = "avx512f")]
fn horizontal_sum(sum: __m512i) -> u64 {
    _mm512_reduce_add_epi64(sum).cast_unsigned()
}

/// Loads a 64-byte array into a register.
#[inline]
#[target_feature(enable = "avx512f")]
fn loaded<T: Copy, const COUNT: usize>(array: &[T; COUNT]) -> __m512i {
    const { assert!(size_of::<[T; COUNT]>() == 64) }
    // SAFETY: the array holds the 64 bytes that are read, and the load needs no alignment.
    unsafe { _mm512_loadu_si512(array.as_ptr().cast()) }
}
