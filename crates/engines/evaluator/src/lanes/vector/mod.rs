//! Abstracts over vectors of 64-bit words. A plain `i64` is the portable vector.
#![expect(
    clippy::inline_always,
    reason = "a method gets vector instructions only inside a function that enables them"
)]

#[cfg(target_arch = "x86_64")]
mod x86;

/// Adding this to a double of a magnitude below 2^51 rounds it to an integer, which the low bits of the sum then hold.
const ROUNDING: f64 = 6_755_399_441_055_744.0;

/// Arithmetic wraps. A `u32` of `bits` has a bit for each lane, from the lowest. The methods named `float_` read the words
/// as doubles.
///
/// A vector of an instruction set is used only by functions that enable that set, and so run on a CPU that has it.
pub(super) trait WordVector: Copy {
    const LANES: usize;

    /// # Safety
    /// `LANES` words must be readable at `from`.
    unsafe fn load(from: *const i64) -> Self;
    /// # Safety
    /// `LANES` words must be writable at `to`.
    unsafe fn store(self, to: *mut i64);
    fn all(word: i64) -> Self;
    fn plus(self, other: Self) -> Self;
    fn minus(self, other: Self) -> Self;
    fn times(self, other: Self) -> Self;
    /// Multiplies the low 32 bits as unsigned numbers.
    fn times_halves(self, other: Self) -> Self;
    fn and(self, other: Self) -> Self;
    fn or(self, other: Self) -> Self;
    fn xor(self, other: Self) -> Self;
    /// Shifts in zeros. `count` is below 64.
    fn shift_right(self, count: u32) -> Self;
    /// Shifts in the sign. `count` is below 64.
    fn shift_right_signed(self, count: u32) -> Self;
    fn equal_bits(self, other: Self) -> u32;
    fn greater_bits(self, other: Self) -> u32;
    fn sign_bits(self) -> u32;
    /// Ignores the bits beyond the vector's lanes.
    fn select(bits: u32, then: Self, otherwise: Self) -> Self;
    fn if_negative(self, then: Self, otherwise: Self) -> Self;
    /// Moves the selected lanes to the front, and leaves garbage behind them. `bits` must select only existing lanes.
    fn compress(self, bits: u32) -> Self;
    /// Rounds to the nearest double.
    fn to_float(self) -> Self;
    fn float_plus(self, other: Self) -> Self;
    fn float_minus(self, other: Self) -> Self;
    fn float_times(self, other: Self) -> Self;
    fn float_over(self, other: Self) -> Self;
    fn float_root(self) -> Self;

    #[inline(always)]
    fn float_all(value: f64) -> Self {
        Self::all(value.to_bits().cast_signed())
    }

    #[inline(always)]
    fn float_magnitude(self) -> Self {
        self.and(Self::all(i64::MAX))
    }

    /// Rounds a double of a magnitude below 2^51 to the nearest integer, as a double.
    #[inline(always)]
    fn float_round(self) -> Self {
        self.float_plus(Self::float_all(ROUNDING)).float_minus(Self::float_all(ROUNDING))
    }

    /// Like `float_round`, as a word.
    #[inline(always)]
    fn float_to_word(self) -> Self {
        self.float_plus(Self::float_all(ROUNDING)).minus(Self::float_all(ROUNDING))
    }
}

#[cfg(target_arch = "x86_64")]
pub(super) use x86::{Avx2Words, Avx512Words};

#[inline(always)]
fn float(word: i64) -> f64 {
    f64::from_bits(word.cast_unsigned())
}

impl WordVector for i64 {
    const LANES: usize = 1;

    #[inline(always)]
    unsafe fn load(from: *const i64) -> Self {
        // SAFETY: the caller guarantees it.
        unsafe { from.read() }
    }

    #[inline(always)]
    unsafe fn store(self, to: *mut i64) {
        // SAFETY: the caller guarantees it.
        unsafe { to.write(self) }
    }

    #[inline(always)]
    fn all(word: i64) -> Self {
        word
    }

    #[inline(always)]
    fn plus(self, other: Self) -> Self {
        self.wrapping_add(other)
    }

    #[inline(always)]
    fn minus(self, other: Self) -> Self {
        self.wrapping_sub(other)
    }

    #[inline(always)]
    fn times(self, other: Self) -> Self {
        self.wrapping_mul(other)
    }

    #[inline(always)]
    fn times_halves(self, other: Self) -> Self {
        (self & 0xffff_ffff).wrapping_mul(other & 0xffff_ffff)
    }

    #[inline(always)]
    fn and(self, other: Self) -> Self {
        self & other
    }

    #[inline(always)]
    fn or(self, other: Self) -> Self {
        self | other
    }

    #[inline(always)]
    fn xor(self, other: Self) -> Self {
        self ^ other
    }

    #[inline(always)]
    fn shift_right(self, count: u32) -> Self {
        self.cast_unsigned().wrapping_shr(count).cast_signed()
    }

    #[inline(always)]
    fn shift_right_signed(self, count: u32) -> Self {
        self.wrapping_shr(count)
    }

    #[inline(always)]
    fn equal_bits(self, other: Self) -> u32 {
        u32::from(self == other)
    }

    #[inline(always)]
    fn greater_bits(self, other: Self) -> u32 {
        u32::from(self > other)
    }

    #[inline(always)]
    fn sign_bits(self) -> u32 {
        u32::from(self < 0)
    }

    #[inline(always)]
    fn select(bits: u32, then: Self, otherwise: Self) -> Self {
        std::hint::select_unpredictable(bits & 1 == 1, then, otherwise)
    }

    #[inline(always)]
    fn if_negative(self, then: Self, otherwise: Self) -> Self {
        std::hint::select_unpredictable(self < 0, then, otherwise)
    }

    #[inline(always)]
    fn compress(self, _bits: u32) -> Self {
        self
    }

    #[inline(always)]
    #[expect(clippy::cast_precision_loss, reason = "it rounds on purpose")]
    fn to_float(self) -> Self {
        Self::float_all(self as f64)
    }

    #[inline(always)]
    fn float_plus(self, other: Self) -> Self {
        Self::float_all(float(self) + float(other))
    }

    #[inline(always)]
    fn float_minus(self, other: Self) -> Self {
        Self::float_all(float(self) - float(other))
    }

    #[inline(always)]
    fn float_times(self, other: Self) -> Self {
        Self::float_all(float(self) * float(other))
    }

    #[inline(always)]
    fn float_over(self, other: Self) -> Self {
        Self::float_all(float(self) / float(other))
    }

    #[inline(always)]
    fn float_root(self) -> Self {
        Self::float_all(float(self).sqrt())
    }
}
