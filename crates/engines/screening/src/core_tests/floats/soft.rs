//! Computes IEEE 754's fused multiply-add in integers, rounding to the nearest float and ties to even.
//!
//! Product and addend are shifted so that their first bit is bit 125 of 128. The smaller is then shifted down, and if it
//! loses bits, its last bit is set. A product has at most 106 bits, so bits are lost only in a shift by more than 20. The
//! sum then has at least 125 bits, and that last bit lies far below the place where it is rounded.

#![expect(clippy::inline_always, reason = "a caller's constant format removes half of the work")]

use std::hint::select_unpredictable;

/// A binary format. Floats are passed as their bits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FloatFormat {
    Single,
    Double,
}

/// The number `magnitude 2^exponent`, with a sign.
#[derive(Clone, Copy)]
struct UnpackedFloat {
    is_negative: bool,
    magnitude: u128,
    exponent: i32,
}

impl UnpackedFloat {
    /// Moves the first bit to bit 125. The number must not be zero.
    #[inline(always)]
    fn normalized(self) -> Self {
        let up = self.magnitude.leading_zeros() - 2;
        Self { magnitude: self.magnitude << up, exponent: self.exponent - up.cast_signed(), ..self }
    }
}

/// Shifts down, and sets the last bit if a bit is lost.
#[inline(always)]
fn shifted_sticky(magnitude: u128, down: u32) -> u128 {
    let kept = magnitude.unbounded_shr(down);
    kept | u128::from(kept.unbounded_shl(down) != magnitude)
}

/// Rounds a number of quarters to the nearest integer, and a tie to the even one.
#[inline(always)]
fn nearest_even(quarters: u64) -> u64 {
    (quarters + 1 + (quarters >> 2 & 1)) >> 2
}

impl FloatFormat {
    #[inline(always)]
    pub(super) fn bits(self) -> u32 {
        match self {
            Self::Single => 32,
            Self::Double => 64,
        }
    }

    /// All bits of a float.
    #[inline(always)]
    pub(super) fn mask(self) -> u64 {
        u64::MAX >> (u64::BITS - self.bits())
    }

    #[inline(always)]
    pub(super) fn fraction_bits(self) -> u32 {
        match self {
            Self::Single => 23,
            Self::Double => 52,
        }
    }

    /// The exponent of a subnormal number's last bit.
    #[inline(always)]
    fn exponent_min(self) -> i32 {
        match self {
            Self::Single => -149,
            Self::Double => -1_074,
        }
    }

    #[inline(always)]
    fn sign(self, is_negative: bool) -> u64 {
        u64::from(is_negative) << (self.bits() - 1)
    }

    #[inline(always)]
    pub(super) fn infinity(self) -> u64 {
        self.sign(true) - (1 << self.fraction_bits())
    }

    #[inline(always)]
    #[expect(clippy::cast_possible_truncation, reason = "an exponent has at most 11 bits")]
    fn unpacked(self, float: u64) -> UnpackedFloat {
        let unsigned = float & !self.sign(true);
        assert!(unsigned < self.infinity(), "the operands are finite");
        let binades = (unsigned >> self.fraction_bits()).saturating_sub(1);
        UnpackedFloat {
            is_negative: unsigned != float,
            magnitude: (unsigned - (binades << self.fraction_bits())).into(),
            exponent: self.exponent_min() + binades as i32,
        }
    }

    /// Returns `value 2^exponent`, rounded toward zero. It must be zero or in the normal range.
    #[inline(always)]
    pub(super) fn truncated(self, value: i64, exponent: i32) -> u64 {
        let magnitude = value.unsigned_abs();
        let Some(first_bit) = magnitude.checked_ilog2() else { return 0 };
        let mantissa = magnitude << (63 - first_bit) >> (63 - self.fraction_bits());
        let unit = exponent + first_bit.cast_signed() - self.fraction_bits().cast_signed();
        let binades = u64::from((unit - self.exponent_min()).cast_unsigned());
        self.sign(value < 0) | ((binades << self.fraction_bits()) + mantissa)
    }

    /// Returns the float that is nearest to `magnitude 2^exponent`. The magnitude is below `2^127`.
    #[inline(always)]
    #[expect(clippy::cast_possible_truncation, reason = "at most 55 bits are kept")]
    fn rounded(self, is_negative: bool, magnitude: u128, exponent: i32) -> u64 {
        let Some(first_bit) = magnitude.checked_ilog2() else { return self.sign(is_negative) };
        let unit = (exponent + first_bit.cast_signed() - self.fraction_bits().cast_signed())
            .max(self.exponent_min());
        // Two more bits tell whether the rest is below a half, a half, or above.
        let down = unit - exponent - 2;
        let quarters =
            if down >= 0 { shifted_sticky(magnitude, down.cast_unsigned()) } else { magnitude << -down }
                as u64;
        let mantissa = nearest_even(quarters);
        // The mantissa's first bit, and a carry out of it, add to the exponent.
        let binades =
            u64::from(unit.abs_diff(self.exponent_min())).min(self.infinity() >> self.fraction_bits());
        self.sign(is_negative) | ((binades << self.fraction_bits()) + mantissa).min(self.infinity())
    }

    /// Returns `a b + addend` for finite operands.
    #[inline(always)]
    pub(super) fn multiply_add(self, a: u64, b: u64, addend: u64) -> u64 {
        match self.multiply_add_in_binade(a, b, addend) {
            Some(result) => result,
            None => self.multiply_add_in_general(a, b, addend),
        }
    }

    /// A shortcut for normal operands whose exact result has the addend's sign and exponent. It takes a fifth of the
    /// time.
    #[inline(always)]
    #[expect(clippy::cast_possible_truncation, reason = "exponents are short, and so is the shifted product")]
    fn multiply_add_in_binade(self, a: u64, b: u64, addend: u64) -> Option<u64> {
        let fraction_bits = self.fraction_bits();
        let first_bit = 1 << fraction_bits;
        let field = |float: u64| ((float & self.infinity()) >> fraction_bits) as i32;
        let is_normal = |float: u64| 0 < field(float) && field(float) < field(self.infinity());
        let mantissa = |float: u64| float & (first_bit - 1) | first_bit;
        // The product is counted in quarters of the addend's last bit.
        let down = field(addend) - field(a) - field(b) - self.exponent_min() - 1;
        let is_in_reach = fraction_bits.cast_signed() - 2 <= down && down < 128;
        if !(is_in_reach && is_normal(a) && is_normal(b) && is_normal(addend)) {
            return None;
        }
        let product = u128::from(mantissa(a)) * u128::from(mantissa(b));
        let change = shifted_sticky(product, down.cast_unsigned()) as u64;
        let is_subtracted = (a ^ b ^ addend) & self.sign(true) != 0;
        let change = select_unpredictable(is_subtracted, change.wrapping_neg(), change);
        let quarters = (mantissa(addend) << 2).wrapping_add(change);
        if quarters >> (fraction_bits + 2) != 1 {
            return None;
        }
        Some(addend - mantissa(addend) + nearest_even(quarters))
    }

    fn multiply_add_in_general(self, a: u64, b: u64, addend: u64) -> u64 {
        let a = self.unpacked(a);
        let b = self.unpacked(b);
        let addend = self.unpacked(addend);
        let product = UnpackedFloat {
            is_negative: a.is_negative != b.is_negative,
            magnitude: a.magnitude * b.magnitude,
            exponent: a.exponent + b.exponent,
        };
        let sum = match (product.magnitude, addend.magnitude) {
            (0, 0) => return self.sign(product.is_negative && addend.is_negative),
            (0, _) => addend,
            (_, 0) => product,
            _ => sum(product.normalized(), addend.normalized()),
        };
        self.rounded(sum.is_negative, sum.magnitude, sum.exponent)
    }
}

#[inline(always)]
fn sum(a: UnpackedFloat, b: UnpackedFloat) -> UnpackedFloat {
    let exponent = a.exponent.max(b.exponent);
    let signed = |term: UnpackedFloat| {
        let aligned = shifted_sticky(term.magnitude, exponent.abs_diff(term.exponent)).cast_signed();
        if term.is_negative { -aligned } else { aligned }
    };
    let sum = signed(a) + signed(b);
    UnpackedFloat { is_negative: sum < 0, magnitude: sum.unsigned_abs(), exponent }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core_tests::random::RandomWords;

    fn assert_as_hardware(format: FloatFormat, a: u64, b: u64, addend: u64) {
        let single = |bits| f32::from_bits(u32::try_from(bits).unwrap());
        let expected = match format {
            FloatFormat::Single => single(a).mul_add(single(b), single(addend)).to_bits().into(),
            FloatFormat::Double => {
                f64::from_bits(a).mul_add(f64::from_bits(b), f64::from_bits(addend)).to_bits()
            }
        };
        assert_eq!(format.multiply_add(a, b, addend), expected, "{format:?}: {a:#x} {b:#x} + {addend:#x}");
    }

    /// These give zeros of both signs, subnormal results, overflows, ties, and ties that a distant addend breaks.
    #[test]
    fn edge_cases_are_those_of_the_hardware() {
        for format in [FloatFormat::Single, FloatFormat::Double] {
            let fraction = format.fraction_bits();
            let precision = u64::from(fraction) + 1;
            let top = (format.infinity() >> fraction) - 1;
            let one = top / 2;
            let mut floats = Vec::new();
            for exponent in [0, 1, one - 2 * precision, one - precision, one - 1, one, one + 1, top] {
                for bits in [0, 1, 3, 1 << (fraction / 2), 1 << (fraction - 1), (1 << fraction) - 1] {
                    floats.extend([false, true].map(|sign| format.sign(sign) | exponent << fraction | bits));
                }
            }
            for a in &floats {
                for b in &floats {
                    for addend in &floats {
                        assert_as_hardware(format, *a, *b, *addend);
                    }
                }
            }
        }
    }

    #[test]
    fn random_and_cancelling_operands_give_the_results_of_the_hardware() {
        let mut random = RandomWords::new(1);
        for format in [FloatFormat::Single, FloatFormat::Double] {
            let is_finite = |float: &u64| float & format.infinity() != format.infinity();
            for _ in 0..100_000 {
                let [a, b, addend] = [(); 3].map(|()| random.word() & format.mask());
                if ![a, b].iter().all(is_finite) {
                    continue;
                }
                let opposite = format.multiply_add(a, b, 0) ^ format.sign(true);
                let nearby = opposite ^ addend >> (1 + random.below(format.bits() as usize - 1));
                let larger = nearby.wrapping_add((addend % 64) << format.fraction_bits()) & format.mask();
                let alike = larger ^ format.sign(true);
                for addend in [addend, opposite, nearby, larger, alike].into_iter().filter(is_finite) {
                    assert_as_hardware(format, a, b, addend);
                }
            }
        }
    }
}
