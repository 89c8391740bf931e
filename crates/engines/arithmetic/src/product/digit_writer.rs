//! Turns rounded coefficients into the bytes of an integer, by propagating their carries.
//!
//! A coefficient c arrives as the double `c + ROUNDING`, whose bits hold `c + bias (2^BITS - 1)` for some bias. That is
//! positive. Adding `carry + bias` gives `c + carry + bias 2^BITS`: its low bits are the digit, and the others are the
//! next carry plus `bias`.

#![expect(clippy::inline_always, reason = "see `lanes.rs`")]

use std::mem::MaybeUninit;

/// The bits of `1.5 * 2^52`. Adding an integer below `2^51` to that number adds it to these bits.
const ROUNDING_BITS: u64 = 0x4338 << 48;

/// Writes consecutive digits of one integer.
pub(super) trait DigitWriter {
    /// The number that is added to each coefficient to round it.
    const ROUNDING: f64;

    fn new() -> Self;
    /// Writes the next 32 digits to the beginning of `bytes`. May overwrite the bytes after them.
    fn write(&mut self, rounded: [&[f64; 8]; 4], bytes: &mut [MaybeUninit<u8>]);
    /// The carry out of the last digit.
    fn carry(&self) -> i64;
}

/// Takes one digit of `BITS` bits at a time.
pub(super) struct ScalarWriter<const BITS: u32> {
    pub(super) biased_carry: u64,
}

impl<const BITS: u32> ScalarWriter<BITS> {
    pub(super) const BIAS: u64 = ROUNDING_BITS / ((1 << BITS) - 1);

    #[inline(always)]
    fn write_eight(&mut self, rounded: &[f64; 8], bytes: &mut [MaybeUninit<u8>]) {
        let mut words = [0; 3];
        let mut index = 0;
        while index < rounded.len() {
            // The sum wraps only for a coefficient that is rejected.
            let sum = self.biased_carry.wrapping_add(rounded[index].to_bits());
            let digit = sum & ((1 << BITS) - 1);
            self.biased_carry = sum >> BITS;
            let word = index * BITS as usize / 64;
            let up = index * BITS as usize % 64;
            words[word] |= digit << up;
            if up + BITS as usize > 64 {
                words[word + 1] = digit >> (64 - up);
            }
            index += 1;
        }
        let words = [words[0].to_le_bytes(), words[1].to_le_bytes(), words[2].to_le_bytes()];
        write_at_least(words.as_flattened(), BITS as usize, bytes);
    }
}

impl<const BITS: u32> DigitWriter for ScalarWriter<BITS> {
    const ROUNDING: f64 = f64::from_bits((Self::BIAS << BITS) - Self::BIAS);

    #[inline(always)]
    fn new() -> Self {
        Self { biased_carry: Self::BIAS }
    }

    #[inline(always)]
    fn write(&mut self, rounded: [&[f64; 8]; 4], bytes: &mut [MaybeUninit<u8>]) {
        for (index, rounded) in rounded.into_iter().enumerate() {
            self.write_eight(rounded, &mut bytes[index * BITS as usize..]);
        }
    }

    #[inline(always)]
    fn carry(&self) -> i64 {
        self.biased_carry.wrapping_sub(Self::BIAS).cast_signed()
    }
}

/// Copies all of `from` if there is room, which takes whole words. Otherwise copies its first `count` bytes.
#[inline(always)]
pub(super) fn write_at_least(from: &[u8], count: usize, to: &mut [MaybeUninit<u8>]) {
    match to.get_mut(..from.len()) {
        Some(to) => to.write_copy_of_slice(from),
        None => to[..count].write_copy_of_slice(&from[..count]),
    };
}
