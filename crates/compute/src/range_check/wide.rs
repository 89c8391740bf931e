//! Implements checked 256-bit signed integers as simply as possible. This is the CPU reference of
//! `shaders/shared/integer.wgsl`.
//!
//! Numbers are in two's complement. Every operation detects overflow and then returns `None`:
//!
//! - A sum of operands with the same sign, or a difference of operands with different signs, overflows
//!   exactly if its sign differs from the first operand's.
//! - Multiplication works on magnitudes. Every partial product above the highest word must be zero, and there
//!   must be no carry out of that word. All terms are non-negative, so this holds exactly if the magnitude
//!   fits. The signed result must then be zero or have the expected sign.
//! - A power is computed from the highest exponent bit down, so every intermediate value is a lower power of
//!   the base. If the result fits, every intermediate value does.
//! - Division works on magnitudes. If the signs differ and there is a remainder, the quotient's magnitude
//!   grows by one and the remainder is subtracted from the divisor: `//` rounds down, and `%` has the sign of
//!   the divisor. Only the minimum value divided by -1 overflows.

use std::cmp::Ordering;

/// The integer width at which the code runs, named by its number of 64-bit words.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Width {
    /// 64 bits.
    One,
    /// 128 bits.
    Two,
    /// 256 bits.
    Four,
}

impl Width {
    /// Ordered from narrowest to widest.
    pub const ALL: [Self; 3] = [Self::One, Self::Two, Self::Four];

    /// Returns the number of 64-bit words.
    pub fn words(self) -> usize {
        match self {
            Self::One => 1,
            Self::Two => 2,
            Self::Four => 4,
        }
    }

    /// Returns the narrowest width that fits a magnitude of `bits` bits plus a sign, or else the widest.
    pub(super) fn of_bits(bits: u64) -> Self {
        match bits {
            0..=63 => Self::One,
            64..=127 => Self::Two,
            _ => Self::Four,
        }
    }
}

/// The number of 64-bit words in an [`Int256`].
const WORDS: usize = 4;

/// A 256-bit signed integer in two's complement, least significant word first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Int256(pub [u64; WORDS]);

impl From<i128> for Int256 {
    fn from(value: i128) -> Self {
        let bits = value.cast_unsigned();
        let fill = if value < 0 { u64::MAX } else { 0 };
        Self([low(bits), low(bits >> 64), fill, fill])
    }
}

impl From<u64> for Int256 {
    fn from(value: u64) -> Self {
        Self([value, 0, 0, 0])
    }
}

impl Int256 {
    pub const ZERO: Self = Self([0; WORDS]);

    pub fn is_negative(self) -> bool {
        self.0[WORDS - 1] >> 63 == 1
    }

    /// Returns the value modulo 2^128, as used in checksums.
    pub fn low_bits(self) -> u128 {
        u128::from(self.0[0]) | u128::from(self.0[1]) << 64
    }

    /// Returns `None` if the value is negative or at least 2^64.
    pub fn to_word(self) -> Option<u64> {
        (self.0[1..] == [0; WORDS - 1]).then_some(self.0[0])
    }

    pub fn fits(self, width: Width) -> bool {
        let words = width.words();
        let fill = if self.0[words - 1] >> 63 == 1 { u64::MAX } else { 0 };
        self.0[words..].iter().all(|word| *word == fill)
    }

    /// Returns the absolute value as an unsigned number, which is correct even for the minimum value.
    pub fn magnitude(self) -> [u64; WORDS] {
        if self.is_negative() { subtract([0; WORDS], self.0).0 } else { self.0 }
    }

    /// Returns the number with this magnitude and sign, or `None` if it does not fit.
    pub fn signed(magnitude: [u64; WORDS], is_negative: bool) -> Option<Self> {
        let value = if is_negative { Self(subtract([0; WORDS], magnitude).0) } else { Self(magnitude) };
        (magnitude == [0; WORDS] || value.is_negative() == is_negative).then_some(value)
    }

    pub fn order(self, other: Self) -> Ordering {
        let words = |number: Self| number.0.into_iter().rev();
        other.is_negative().cmp(&self.is_negative()).then_with(|| words(self).cmp(words(other)))
    }

    pub fn plus(self, other: Self) -> Option<Self> {
        let sum = Self(add(self.0, other.0));
        let same_sign = self.is_negative() == other.is_negative();
        (!same_sign || sum.is_negative() == self.is_negative()).then_some(sum)
    }

    pub fn subtract(self, other: Self) -> Option<Self> {
        let difference = Self(subtract(self.0, other.0).0);
        let same_sign = self.is_negative() == other.is_negative();
        (same_sign || difference.is_negative() == self.is_negative()).then_some(difference)
    }

    pub fn multiply(self, other: Self) -> Option<Self> {
        let product = multiply(self.magnitude(), other.magnitude())?;
        Self::signed(product, self.is_negative() != other.is_negative())
    }

    /// `0^0` is 1.
    pub fn power(self, exponent: u32) -> Option<Self> {
        let base = self.magnitude();
        let mut power = Self::from(1_u64).0;
        for index in (0..u32::BITS - exponent.leading_zeros()).rev() {
            power = multiply(power, power)?;
            if exponent >> index & 1 == 1 {
                power = multiply(power, base)?;
            }
        }
        Self::signed(power, self.is_negative() && exponent % 2 == 1)
    }

    /// Divides by a divisor given as a one-word magnitude and a sign. Returns the quotient rounded down
    /// (`None` on overflow) and the magnitude of the remainder, whose sign is the divisor's. Returns `None`
    /// if the divisor is 0.
    pub fn floor_divide(self, divisor: u64, divisor_is_negative: bool) -> Option<(Option<Self>, u64)> {
        let signs_differ = self.is_negative() != divisor_is_negative;
        let mut quotient = [0; WORDS];
        let mut remainder = 0;
        for (index, word) in self.magnitude().into_iter().enumerate().rev() {
            let pair = u128::from(remainder) << 64 | u128::from(word);
            quotient[index] = low(pair.checked_div(u128::from(divisor))?);
            remainder = low(pair % u128::from(divisor));
        }
        if signs_differ && remainder != 0 {
            return Some((Self::signed(add(quotient, Self::from(1_u64).0), true), divisor - remainder));
        }
        Some((Self::signed(quotient, signs_differ), remainder))
    }

    /// Returns the unsigned greatest common divisor. `gcd(0, 0)` is 0.
    pub fn gcd(self, other: Self) -> [u64; WORDS] {
        let mut a = self.magnitude();
        let mut b = other.magnitude();
        if a == [0; WORDS] || b == [0; WORDS] {
            return add(a, b);
        }
        let zeros_of_a = trailing_zeros(a);
        let zeros_of_b = trailing_zeros(b);
        a = shift_right(a, zeros_of_a);
        b = shift_right(b, zeros_of_b);
        while a != b {
            let (difference, a_is_less) = subtract(a, b);
            if a_is_less {
                b = subtract(b, a).0;
                b = shift_right(b, trailing_zeros(b));
            } else {
                a = shift_right(difference, trailing_zeros(difference));
            }
        }
        shift_left(a, zeros_of_a.min(zeros_of_b))
    }
}

/// Wraps on overflow.
fn add(a: [u64; WORDS], b: [u64; WORDS]) -> [u64; WORDS] {
    let mut carry = false;
    std::array::from_fn(|index| {
        let (sum, overflowed) = a[index].overflowing_add(b[index]);
        let (sum, carry_overflowed) = sum.overflowing_add(u64::from(carry));
        carry = overflowed || carry_overflowed;
        sum
    })
}

/// Wraps on underflow, and also returns the borrow.
fn subtract(a: [u64; WORDS], b: [u64; WORDS]) -> ([u64; WORDS], bool) {
    let mut borrow = false;
    let difference = std::array::from_fn(|index| {
        let (difference, underflowed) = a[index].overflowing_sub(b[index]);
        let (difference, borrow_underflowed) = difference.overflowing_sub(u64::from(borrow));
        borrow = underflowed || borrow_underflowed;
        difference
    });
    (difference, borrow)
}

fn multiply(a: [u64; WORDS], b: [u64; WORDS]) -> Option<[u64; WORDS]> {
    let mut product = [0_u64; WORDS];
    for (row, factor) in b.into_iter().enumerate().filter(|(_, factor)| *factor != 0) {
        let mut carry = 0;
        for (column, word) in a.into_iter().enumerate() {
            let index = row + column;
            if index >= WORDS {
                if word != 0 {
                    return None;
                }
                continue;
            }
            let sum = u128::from(word) * u128::from(factor) + u128::from(product[index]) + u128::from(carry);
            (product[index], carry) = (low(sum), low(sum >> 64));
        }
        if carry != 0 {
            return None;
        }
    }
    Some(product)
}

fn trailing_zeros(a: [u64; WORDS]) -> u32 {
    let mut zeros = 0;
    for word in a {
        zeros += word.trailing_zeros();
        if word != 0 {
            break;
        }
    }
    zeros
}

/// Logical shift. `count` must be below 256.
pub fn shift_right(a: [u64; WORDS], count: u32) -> [u64; WORDS] {
    let (skipped, part) = ((count / 64) as usize, count % 64);
    let word = |index: usize| a.get(index).copied().unwrap_or(0);
    std::array::from_fn(|index| {
        let pair = u128::from(word(index + skipped)) | u128::from(word(index + skipped + 1)) << 64;
        low(pair >> part)
    })
}

/// Discards the bits shifted out. `count` must be below 256.
pub fn shift_left(a: [u64; WORDS], count: u32) -> [u64; WORDS] {
    let (skipped, part) = ((count / 64) as usize, count % 64);
    let word = |index: Option<usize>| index.map_or(0, |index| a[index]);
    std::array::from_fn(|index| {
        let upper = index.checked_sub(skipped);
        let pair =
            u128::from(word(upper)) << 64 | u128::from(word(upper.and_then(|index| index.checked_sub(1))));
        low((pair << part) >> 64)
    })
}

#[expect(clippy::cast_possible_truncation, reason = "truncation extracts the low half")]
fn low(value: u128) -> u64 {
    value as u64
}
