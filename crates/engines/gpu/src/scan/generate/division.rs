//! Writes divisions. A constant divisor becomes a shift or a multiplication.

use evaluator::routine::IntegerBounds;
use rug::{Integer, ops::DivRounding};

use super::{
    integers::{ShaderInteger, unsigned},
    limbs::{LIMB_BITS, Limb, ShaderWriter},
};

pub(super) const WORD_BITS: u32 = u64::BITS;
/// A dividend is folded by half limbs if its divisor has at most this many bits. The 16 products of a dividend of 256
/// bits then have a sum that fits one limb.
const SMALL_DIVISOR_BITS_MAX: u32 = 12;

/// A caller that reads only one of the two does not pay for the other.
#[derive(Debug)]
pub(super) struct ShaderQuotient {
    pub(super) quotient: ShaderInteger,
    pub(super) remainder: ShaderInteger,
}

impl ShaderWriter {
    /// Returns the quotient rounded down, and the remainder with the sign of `b`. Defers the point if `b` is zero.
    pub(super) fn floor_divide(&mut self, a: &ShaderInteger, b: &ShaderInteger) -> ShaderQuotient {
        if let Some(power) = b.as_constant().filter(|divisor| divisor.is_power_of_two()) {
            let bits = power.significant_bits() - 1;
            return ShaderQuotient { quotient: self.shift_right(a, bits), remainder: self.low_bits(a, bits) };
        }
        let dividend = self.magnitude(a);
        let divisor = self.magnitude(b);
        let divisor =
            self.require(&divisor, &IntegerBounds::new(1, divisor.bounds.max.clone().max(1.into())));
        let parts = self.divide_magnitudes(&dividend, &divisor);
        let a_is_negative = self.is_negative(a);
        let b_is_negative = self.is_negative(b);
        let signs_differ = self.limb_xor(a_is_negative, b_is_negative);
        let is_inexact = self.is_nonzero(&parts.remainder);
        let is_rounded_away = self.limb_and(signs_differ, is_inexact);
        let quotient = self.add(&parts.quotient, &ShaderInteger::of_limb(is_rounded_away));
        let complement = self.subtract(&divisor, &parts.remainder);
        let remainder = self.select(is_rounded_away, &complement, &parts.remainder);
        let remainder = self.assume(&remainder, &remainder_bounds(&divisor));
        ShaderQuotient {
            quotient: self.negate_if(signs_differ, &quotient),
            remainder: self.negate_if(b_is_negative, &remainder),
        }
    }

    fn divide_magnitudes(&mut self, a: &ShaderInteger, b: &ShaderInteger) -> ShaderQuotient {
        if a.bounds.max < b.bounds.min {
            return ShaderQuotient { quotient: ShaderInteger::constant(0), remainder: a.clone() };
        }
        if let Some(divisor) = b.as_constant() {
            let folded = self.fold(a, divisor);
            let remainder = self.divide_by_constant(&folded, divisor).remainder;
            return ShaderQuotient { quotient: self.divide_by_constant(a, divisor).quotient, remainder };
        }
        if let ([dividend], [divisor]) = (&a.limbs[..], &b.limbs[..]) {
            // WGSL defines a division by zero at run time, but refuses one by a constant.
            let is_zero = self.limb_equal(*divisor, Limb::ZERO);
            let nonzero = self.limb_or(*divisor, is_zero);
            let quotient = self.define(&format!("{dividend} / {nonzero}"), u32::MAX);
            return self.with_remainder(a, b, &ShaderInteger::new(vec![quotient], quotient_bounds(a, b)));
        }
        if b.bounds.bits() <= WORD_BITS {
            return self.divide_by_word(a, b);
        }
        self.divide_by_wide(a, b)
    }

    fn with_remainder(
        &mut self,
        a: &ShaderInteger,
        b: &ShaderInteger,
        quotient: &ShaderInteger,
    ) -> ShaderQuotient {
        let multiple = self.multiply(quotient, b);
        let remainder = self.subtract(a, &multiple);
        ShaderQuotient {
            quotient: quotient.clone(),
            remainder: self.assume(&remainder, &remainder_bounds(b)),
        }
    }

    /// Returns a number that is congruent to `a` modulo `divisor`, and shorter if a few products achieve that.
    fn fold(&mut self, a: &ShaderInteger, divisor: &Integer) -> ShaderInteger {
        let is_small = divisor.significant_bits() <= SMALL_DIVISOR_BITS_MAX;
        let digit_bits = if is_small { LIMB_BITS / 2 } else { LIMB_BITS };
        let mut sum = ShaderInteger::constant(0);
        for position in (0..a.bounds.bits()).step_by(digit_bits as usize) {
            let shifted = self.shift_right(a, position);
            let digit = self.low_bits(&shifted, digit_bits);
            let weight = ShaderInteger::constant((Integer::from(1) << position) % divisor);
            let term = self.multiply(&digit, &weight);
            sum = self.add(&sum, &term);
        }
        if sum.limbs.len() < a.limbs.len() { sum } else { a.clone() }
    }

    /// With m = ceil(2^s / d), the product a m / 2^s exceeds a / d by a (m d - 2^s) / (d 2^s). If that is below 1 / d for
    /// the largest a, both have the same floor (Granlund and Montgomery, 1994). The smallest such s gives the shortest m.
    fn divide_by_constant(&mut self, a: &ShaderInteger, divisor: &Integer) -> ShaderQuotient {
        let mut shift = 0_u32;
        let multiplier = loop {
            let power = Integer::from(1) << shift;
            let multiplier = power.clone().div_ceil(divisor);
            if (Integer::from(&multiplier * divisor) - &power) * &a.bounds.max < power {
                break multiplier;
            }
            shift += 1;
        };
        let product = self.multiply(a, &ShaderInteger::constant(multiplier));
        let quotient = self.shift_right(&product, shift);
        self.with_remainder(a, &ShaderInteger::constant(divisor), &quotient)
    }

    fn divide_by_word(&mut self, a: &ShaderInteger, b: &ShaderInteger) -> ShaderQuotient {
        let divisor = self.name(&format!("divisor_of({})", b.word(0)));
        let mut remainder = ShaderInteger::constant(0).word(0);
        let mut quotient = Vec::new();
        for index in (0..a.limbs.len().div_ceil(2)).rev() {
            let step = self.name(&format!("divide_pair({remainder}, {}, {divisor})", a.word(index)));
            quotient.splice(..0, self.limbs_of_word(&format!("{step}.quotient")));
            remainder = format!("{step}.remainder");
        }
        ShaderQuotient {
            quotient: ShaderInteger::new(quotient, quotient_bounds(a, b)),
            remainder: ShaderInteger::new(self.limbs_of_word(&remainder).into(), remainder_bounds(b)),
        }
    }

    /// `b` has more than 64 bits, so the highest word of `a` is its first remainder.
    fn divide_by_double(&mut self, a: &ShaderInteger, b: &ShaderInteger) -> ShaderQuotient {
        let divisor = self.name(&format!("double_divisor_of({})", b.double()));
        let top = a.limbs.len().div_ceil(2) - 1;
        let mut remainder = format!("Double({}, word(0u, 0u))", a.word(top));
        let mut quotient = Vec::new();
        for index in (0..top).rev() {
            let step = self.name(&format!("divide_by_double({remainder}, {}, {divisor})", a.word(index)));
            quotient.splice(..0, self.limbs_of_word(&format!("{step}.quotient")));
            remainder = format!("{step}.remainder");
        }
        ShaderQuotient {
            quotient: ShaderInteger::new(quotient, quotient_bounds(a, b)),
            remainder: ShaderInteger::new(self.limbs_of_double(&remainder), remainder_bounds(b)),
        }
    }

    /// Divides by a number that may exceed a word.
    fn divide_by_wide(&mut self, a: &ShaderInteger, b: &ShaderInteger) -> ShaderQuotient {
        let word = unsigned(WORD_BITS);
        if b.bounds.min > word.max && b.bounds.bits() <= 2 * WORD_BITS {
            return self.divide_by_double(a, b);
        }
        if b.bounds.min > word.max {
            return self.divide_bit_by_bit(a, b);
        }
        let quotient = self.variable(quotient_bounds(a, b));
        let remainder = self.variable(remainder_bounds(b));
        let is_word = self.less(b, &ShaderInteger::constant(&word.max + 1_u32));
        self.begin_if(is_word);
        let narrow = self.assume(b, &word);
        let parts = self.divide_magnitudes(a, &narrow);
        self.store(&quotient, &parts.quotient);
        self.store(&remainder, &parts.remainder);
        self.begin_else();
        let wide = self.assume(b, &IntegerBounds::new(word.max + 1, &b.bounds.max));
        let parts = self.divide_magnitudes(a, &wide);
        self.store(&quotient, &parts.quotient);
        self.store(&remainder, &parts.remainder);
        self.end_block();
        ShaderQuotient { quotient: self.load(&quotient), remainder: self.load(&remainder) }
    }

    /// Each turn moves a bit from the top of `digits` to the remainder, and appends a bit of the quotient to `digits`.
    fn divide_bit_by_bit(&mut self, a: &ShaderInteger, b: &ShaderInteger) -> ShaderQuotient {
        let bits = a.bounds.bits() + 1 - b.bounds.min.significant_bits();
        let head = self.shift_right(a, bits);
        let tail = self.low_bits(a, bits);
        let remainder = self.variable_with(remainder_bounds(b), &head);
        let digits = self.variable_with(unsigned(bits), &tail);
        self.count_down(&ShaderInteger::constant(bits), |writer, _| {
            let earlier = writer.load(&digits);
            let doubled = writer.add(&earlier, &earlier);
            let bit = writer.shift_right(&doubled, bits);
            let rest = writer.load(&remainder);
            let rest = writer.add(&rest, &rest);
            let rest = writer.add(&rest, &bit);
            let is_short = writer.less(&rest, b);
            let reduced = writer.subtract(&rest, b);
            let rest = writer.select(is_short, &rest, &reduced);
            writer.store(&remainder, &rest);
            let fits = writer.not(is_short);
            let shifted = writer.low_bits(&doubled, bits);
            let appended = writer.add(&shifted, &ShaderInteger::of_limb(fits));
            writer.store(&digits, &appended);
        });
        let quotient = self.load(&digits);
        ShaderQuotient {
            quotient: self.assume(&quotient, &quotient_bounds(a, b)),
            remainder: self.load(&remainder),
        }
    }

    /// Writes a loop that gives `body` the numbers from `count - 1` down to 0. `count` fits a limb.
    pub(super) fn count_down(&mut self, count: &ShaderInteger, body: impl FnOnce(&mut Self, Limb)) {
        let counter = self.variable_with(unsigned(LIMB_BITS), count);
        self.begin_loop();
        let left = self.load(&counter);
        self.continue_if(left.limbs[0], 0);
        let index = self.limb_subtract(left.limbs[0], Limb::ONE);
        self.store(&counter, &ShaderInteger::of_limb(index));
        body(self, index);
        self.end_block();
    }
}

fn quotient_bounds(a: &ShaderInteger, b: &ShaderInteger) -> IntegerBounds {
    IntegerBounds::new(0, &a.bounds.max / &b.bounds.min)
}

fn remainder_bounds(divisor: &ShaderInteger) -> IntegerBounds {
    IntegerBounds::new(0, &divisor.bounds.max - 1_u32)
}
