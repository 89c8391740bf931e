//! Writes roots, logarithms, and the functions of a number's digits.

use evaluator::routine::{IntegerBounds, RegisterWidth};
use rug::Integer;

use super::{
    integers::{ShaderInteger, unsigned},
    limbs::{Limb, ShaderWriter},
};

/// The largest power of ten that fits a limb.
const DECIMAL_CHUNK: u32 = 1_000_000_000;
/// The powers for a root of a constant degree up to this are written out.
const WRITTEN_DEGREE_MAX: u32 = 16;

/// The root of a magnitude, rounded down.
struct MagnitudeRoot {
    root: ShaderInteger,
    is_exact: Limb,
}

/// The largest power of a base that does not exceed a number.
struct LargestPower {
    exponent: ShaderInteger,
    power: ShaderInteger,
}

/// A number as the square of `root` plus `rest`.
pub(super) struct ShaderRoot {
    pub(super) root: ShaderInteger,
    pub(super) rest: ShaderInteger,
}

impl ShaderWriter {
    pub(super) fn is_square(&mut self, a: &ShaderInteger) -> Limb {
        let magnitude = self.magnitude(a);
        let rest = self.square_root(&magnitude).rest;
        let is_inexact = self.is_nonzero(&rest);
        let is_negative = self.is_negative(a);
        let is_no_square = self.limb_or(is_inexact, is_negative);
        self.not(is_no_square)
    }

    /// Finds one binary digit of the root a turn. `scaled` is the root so far times twice the weight of the next digit.
    pub(super) fn square_root(&mut self, a: &ShaderInteger) -> ShaderRoot {
        let a = self.require(a, &IntegerBounds::new(0, RegisterWidth::I256.bounds().max));
        let top = ShaderInteger::constant(Integer::from(1) << (a.bounds.bits().saturating_sub(1) & !1));
        let up_to_top = IntegerBounds::new(0, &top.bounds.max);
        let rest = self.variable_with(IntegerBounds::new(0, &a.bounds.max), &a);
        let scaled = self.variable_with(up_to_top.clone(), &ShaderInteger::constant(0));
        let square = self.variable_with(up_to_top, &top);
        self.begin_loop();
        let weight = self.load(&square);
        let is_open = self.is_nonzero(&weight);
        self.continue_if(is_open, 0);
        let earlier = self.load(&scaled);
        let left = self.load(&rest);
        let trial = self.add(&earlier, &weight);
        let is_short = self.less(&left, &trial);
        let reduced = self.subtract(&left, &trial);
        let left = self.select(is_short, &left, &reduced);
        self.store(&rest, &left);
        let halved = self.shift_right(&earlier, 1);
        let raised = self.add(&halved, &weight);
        let next = self.select(is_short, &halved, &raised);
        self.store(&scaled, &next);
        let quarter = self.shift_right(&weight, 2);
        self.store(&square, &quarter);
        self.end_block();
        let root = self.load(&scaled);
        ShaderRoot {
            root: self.assume(&root, &IntegerBounds::new(0, a.bounds.max.sqrt())),
            rest: self.load(&rest),
        }
    }

    pub(super) fn digit_sum(&mut self, a: &ShaderInteger) -> ShaderInteger {
        let mut rest = self.magnitude(a);
        let mut sum = ShaderInteger::constant(0);
        while rest.bounds.max > 0 {
            let has_chunks = rest.limbs.len() > 1;
            let divisor = if has_chunks { DECIMAL_CHUNK } else { 10 };
            let parts = self.floor_divide(&rest, &ShaderInteger::constant(divisor));
            let digits = if has_chunks { self.digit_sum(&parts.remainder) } else { parts.remainder };
            sum = self.add(&sum, &digits);
            rest = parts.quotient;
        }
        sum
    }

    pub(super) fn at_least(&mut self, a: &ShaderInteger, least: u32) -> ShaderInteger {
        self.require(a, &IntegerBounds::new(least, a.bounds.max.clone().max(least.into())))
    }

    /// Writes a loop that gives `body` the digits of `n`, from the lowest, as long as it returns true.
    fn for_each_digit(
        &mut self,
        n: &ShaderInteger,
        base: &ShaderInteger,
        body: impl FnOnce(&mut Self, &ShaderInteger) -> Limb,
    ) {
        let base = self.at_least(base, 2);
        let rest = self.variable_with(IntegerBounds::new(0, &n.bounds.max), n);
        self.begin_loop();
        let left = self.load(&rest);
        let has_digit = self.is_nonzero(&left);
        self.continue_if(has_digit, 0);
        let parts = self.floor_divide(&left, &base);
        let goes_on = body(self, &parts.remainder);
        let next = self.select(goes_on, &parts.quotient, &ShaderInteger::constant(0));
        self.store(&rest, &next);
        self.end_block();
    }

    pub(super) fn digit_sum_in(&mut self, n: &ShaderInteger, base: &ShaderInteger) -> ShaderInteger {
        let n = self.magnitude(n);
        let largest = Integer::from(&base.bounds.max * n.bounds.bits()).clamp(&Integer::ZERO, &n.bounds.max);
        let sum = self.variable_with(IntegerBounds::new(0, largest), &ShaderInteger::constant(0));
        self.for_each_digit(&n, base, |writer, digit| {
            let earlier = writer.load(&sum);
            let next = writer.add(&earlier, digit);
            writer.store(&sum, &next);
            Limb::ONE
        });
        self.load(&sum)
    }

    pub(super) fn valuation(&mut self, n: &ShaderInteger, base: &ShaderInteger) -> ShaderInteger {
        let n = self.magnitude(n);
        let n = self.at_least(&n, 1);
        let zeros = self.variable_with(IntegerBounds::new(0, n.bounds.bits()), &ShaderInteger::constant(0));
        self.for_each_digit(&n, base, |writer, digit| {
            let is_zero = writer.equal(digit, &ShaderInteger::constant(0));
            let earlier = writer.load(&zeros);
            let next = writer.add(&earlier, &ShaderInteger::of_limb(is_zero));
            writer.store(&zeros, &next);
            is_zero
        });
        self.load(&zeros)
    }

    pub(super) fn logarithm(&mut self, n: &ShaderInteger, base: &ShaderInteger) -> ShaderInteger {
        let n = self.at_least(n, 1);
        let base = self.at_least(base, 2);
        let limit = ShaderInteger::constant(n.bounds.bits());
        self.largest_power(&n, &base, &limit).exponent
    }

    /// The exponent is at most `limit`, which fits a limb. The power is 1 if `n` is 0.
    fn largest_power(
        &mut self,
        n: &ShaderInteger,
        base: &ShaderInteger,
        limit: &ShaderInteger,
    ) -> LargestPower {
        let one = ShaderInteger::constant(1);
        let exponent =
            self.variable_with(IntegerBounds::new(0, &limit.bounds.max), &ShaderInteger::constant(0));
        let power = self.variable_with(IntegerBounds::new(0, n.bounds.max.clone().max(1.into())), &one);
        self.begin_loop();
        let earlier = self.load(&power);
        let count = self.load(&exponent);
        let product = self.multiply(&earlier, base);
        let is_above = self.less(n, &product);
        let fits = self.not(is_above);
        let has_room = self.less(&count, limit);
        let goes_on = self.limb_and(fits, has_room);
        self.continue_if(goes_on, 0);
        self.store(&power, &product);
        let next = self.add(&count, &one);
        self.store(&exponent, &next);
        self.end_block();
        LargestPower { exponent: self.load(&exponent), power: self.load(&power) }
    }

    /// Returns `base^degree` if that is at most `n`, and else some larger number.
    fn power_up_to(
        &mut self,
        n: &ShaderInteger,
        base: &ShaderInteger,
        degree: &ShaderInteger,
    ) -> ShaderInteger {
        let written =
            degree.as_constant().and_then(Integer::to_u32).filter(|degree| *degree <= WRITTEN_DEGREE_MAX);
        let Some(degree) = written else {
            let LargestPower { exponent, power } = self.largest_power(n, base, degree);
            let is_reached = self.equal(&exponent, degree);
            let above = self.add(n, &ShaderInteger::constant(1));
            return self.select(is_reached, &power, &above);
        };
        let mut power = base.clone();
        for position in (0..degree.ilog2()).rev() {
            power = self.multiply(&power, &power);
            if degree >> position & 1 == 1 {
                power = self.multiply(&power, base);
            }
        }
        power
    }

    /// Finds one binary digit of the root a turn.
    fn magnitude_root(&mut self, n: &ShaderInteger, degree: &ShaderInteger) -> MagnitudeRoot {
        let n = self.magnitude(n);
        // A larger degree has the same root, which is 0 or 1.
        let largest = IntegerBounds::new(1, n.bounds.bits() + 1);
        let degree = self.minimum(degree, &ShaderInteger::constant(&largest.max));
        let degree = self.assume(&degree, &largest);
        let bits = n.bounds.bits().div_ceil(degree.bounds.min.to_u32().unwrap_or(1)).max(1);
        let top = ShaderInteger::constant(Integer::from(1) << (bits - 1));
        let root = self.variable_with(unsigned(bits), &ShaderInteger::constant(0));
        let weight = self.variable_with(unsigned(bits), &top);
        let is_zero = self.equal(&n, &ShaderInteger::constant(0));
        let is_exact = self.variable_with(unsigned(1), &ShaderInteger::of_limb(is_zero));
        self.begin_loop();
        let digit = self.load(&weight);
        let is_open = self.is_nonzero(&digit);
        self.continue_if(is_open, 0);
        let earlier = self.load(&root);
        let trial = self.limbwise(&earlier, &digit, unsigned(bits), Self::limb_or);
        let power = self.power_up_to(&n, &trial, &degree);
        let is_above = self.less(&n, &power);
        let next = self.select(is_above, &earlier, &trial);
        self.store(&root, &next);
        let was_exact = self.load(&is_exact).limbs[0];
        let is_equal = self.equal(&n, &power);
        let either = self.limb_or(was_exact, is_equal);
        self.store(&is_exact, &ShaderInteger::of_limb(either));
        let half = self.shift_right(&digit, 1);
        self.store(&weight, &half);
        self.end_block();
        MagnitudeRoot { root: self.load(&root), is_exact: self.load(&is_exact).limbs[0] }
    }

    /// Returns whether `n` is negative and `degree` even.
    fn lacks_root(&mut self, n: &ShaderInteger, degree: &ShaderInteger) -> Limb {
        let parity = self.limb_and(degree.limbs[0], Limb::ONE);
        let is_even = self.not(parity);
        let is_negative = self.is_negative(n);
        self.limb_and(is_negative, is_even)
    }

    pub(super) fn integer_root(&mut self, n: &ShaderInteger, degree: &ShaderInteger) -> ShaderInteger {
        let degree = self.at_least(degree, 1);
        let lacks_root = self.lacks_root(n, &degree);
        self.defer_if(lacks_root);
        let MagnitudeRoot { root, is_exact } = self.magnitude_root(n, &degree);
        let is_inexact = self.not(is_exact);
        let ceiling = self.add(&root, &ShaderInteger::of_limb(is_inexact));
        let below = self.negate(&ceiling);
        let is_negative = self.is_negative(n);
        self.select(is_negative, &below, &root)
    }

    pub(super) fn is_power(&mut self, n: &ShaderInteger, degree: &ShaderInteger) -> Limb {
        let degree = self.at_least(degree, 1);
        let lacks_root = self.lacks_root(n, &degree);
        let has_root = self.not(lacks_root);
        let is_exact = self.magnitude_root(n, &degree).is_exact;
        self.limb_and(has_root, is_exact)
    }
}
