//! Writes powers and the functions of the language. Each defers a point whose arguments are outside its domain or beyond
//! the width of its routine in `shaders/scan/`.

use evaluator::routine::{IntegerBounds, RegisterWidth};
use expression::Function;
use rug::Integer;

use super::{
    division::WORD_BITS,
    integers::{ShaderInteger, magnitude_max, unsigned},
    limbs::{LIMB_BITS, Limb, ShaderWriter},
};
use crate::scan::layout::hull;

/// The largest prime below 2^64.
const WORD_PRIME_MAX: u64 = u64::MAX - 58;
/// The largest power of ten that fits a limb.
const DECIMAL_CHUNK: u32 = 1_000_000_000;
/// The largest k for which `sigma(2, k)` fits 128 bits.
const SIGMA_EXPONENT_MAX: u32 = 126;

/// A number as the square of `root` plus `rest`.
struct ShaderRoot {
    root: ShaderInteger,
    rest: ShaderInteger,
}

/// A prime factor, as often as it divides the number.
struct ShaderFactor {
    prime: ShaderInteger,
    is_repeated: Limb,
}

impl ShaderWriter {
    /// Returns `None` if no shader computes `function`. A result outside `limits` may defer the point.
    pub(super) fn call(
        &mut self,
        function: Function,
        arguments: &[ShaderInteger],
        limits: &IntegerBounds,
    ) -> Option<ShaderInteger> {
        Some(match (function, arguments) {
            (Function::Floor | Function::Ceil | Function::Round, [a]) => a.clone(),
            (Function::Abs, [a]) => self.magnitude(a),
            (Function::Min, [a, b]) => self.minimum(a, b),
            (Function::Max, [a, b]) => self.maximum(a, b),
            (Function::BitAnd, [a, b]) => self.limbwise(a, b, bitwise_bounds(a, b), Self::limb_and),
            (Function::BitOr, [a, b]) => self.limbwise(a, b, bitwise_bounds(a, b), Self::limb_or),
            (Function::BitXor, [a, b]) => self.limbwise(a, b, bitwise_bounds(a, b), Self::limb_xor),
            (Function::Gcd, [a, b]) => self.gcd(a, b),
            (Function::Lcm, [a, b]) => self.lcm(a, b),
            (Function::PowMod, [base, exponent, modulus]) => self.power_modulo(base, exponent, modulus),
            (Function::Jacobi, [a, n]) => self.jacobi(a, n),
            (Function::Isqrt, [a]) => self.square_root(a).root,
            (Function::Sqrt, [a]) => {
                let ShaderRoot { root, rest } = self.square_root(a);
                self.require(&rest, &IntegerBounds::new(0, 0));
                root
            }
            (Function::DigitSum, [a]) => self.digit_sum(a),
            (Function::NextPrime, [a]) => self.next_prime(a),
            (Function::Totient, [n]) => self.totient(n),
            (Function::Moebius, [n]) => self.moebius(n),
            (Function::DivisorCount, [n]) => self.sigma(n, &ShaderInteger::constant(0), limits),
            (Function::Sigma, [n, k]) => self.sigma(n, k, limits),
            _ => return None,
        })
    }

    pub(super) fn minimum(&mut self, a: &ShaderInteger, b: &ShaderInteger) -> ShaderInteger {
        let is_less = self.less(a, b);
        self.select(is_less, a, b)
    }

    pub(super) fn maximum(&mut self, a: &ShaderInteger, b: &ShaderInteger) -> ShaderInteger {
        let is_less = self.less(a, b);
        let larger = self.select(is_less, b, a);
        self.assume(&larger, &IntegerBounds::new((&a.bounds.min).max(&b.bounds.min), &larger.bounds.max))
    }

    /// Scans the exponent from its highest bit, so no intermediate magnitude exceeds the result's. 0^0 is 1.
    pub(super) fn power(
        &mut self,
        base: &ShaderInteger,
        exponent: &ShaderInteger,
        limits: &IntegerBounds,
    ) -> ShaderInteger {
        let exponent = self.require(exponent, &unsigned(LIMB_BITS));
        let one = ShaderInteger::constant(1);
        match exponent.as_constant().and_then(Integer::to_u32) {
            Some(0) => return one,
            Some(1) => return base.clone(),
            _ => {}
        }
        let bounds = IntegerBounds::new(0, magnitude_max(limits).max(1.into()));
        let magnitude = self.magnitude(base);
        let exponent = exponent.limbs[0];
        let bits = self.define(&format!("32u - countLeadingZeros({exponent})"), LIMB_BITS);
        let power = self.variable_with(bounds.clone(), &one);
        self.count_down(&ShaderInteger::of_limb(bits), |writer, position| {
            let earlier = writer.load(&power);
            let earlier = writer.require(&earlier, &IntegerBounds::new(0, bounds.max.sqrt_ref()));
            let square = writer.multiply(&earlier, &earlier);
            let bit = writer.define(&format!("({exponent} >> {position}) & 1u"), 1);
            let factor = writer.select(bit, &magnitude, &one);
            let product = writer.multiply(&square, &factor);
            let product = writer.require(&product, &bounds);
            writer.store(&power, &product);
        });
        let base_is_negative = self.is_negative(base);
        let is_negative = self.limb_and(base_is_negative, exponent);
        let power = self.load(&power);
        self.negate_if(is_negative, &power)
    }

    fn gcd(&mut self, a: &ShaderInteger, b: &ShaderInteger) -> ShaderInteger {
        let [a, b] = [a, b].map(|operand| {
            let magnitude = self.magnitude(operand);
            self.require(&magnitude, &unsigned(2 * WORD_BITS))
        });
        let largest = (&a.bounds.max).max(&b.bounds.max);
        let limbs = if largest.significant_bits() <= LIMB_BITS {
            vec![self.define(&format!("limb_gcd({}, {})", a.limbs[0], b.limbs[0]), u32::MAX)]
        } else if largest.significant_bits() <= WORD_BITS {
            let gcd = self.name(&format!("word_gcd({}, {})", a.word(0), b.word(0)));
            self.limbs_of_word(&gcd).into()
        } else {
            let [first, second] =
                [&a, &b].map(|operand| format!("Double({}, {})", operand.word(0), operand.word(1)));
            let gcd = self.name(&format!("double_gcd({first}, {second})"));
            self.limbs_of_double(&gcd)
        };
        let positive = [&a, &b].into_iter().filter(|operand| operand.bounds.min > 0);
        let max = positive.map(|operand| &operand.bounds.max).min().unwrap_or(largest);
        ShaderInteger::new(limbs, IntegerBounds::new(0, max))
    }

    fn lcm(&mut self, a: &ShaderInteger, b: &ShaderInteger) -> ShaderInteger {
        let gcd = self.gcd(a, b);
        let divisor = self.maximum(&gcd, &ShaderInteger::constant(1));
        let [a, b] = [a, b].map(|operand| self.magnitude(operand));
        let factor = self.floor_divide(&a, &divisor).quotient;
        self.multiply(&factor, &b)
    }

    /// Returns a number that is congruent to `a`, is not negative, and has no more limbs than `modulus`.
    fn congruent(&mut self, a: &ShaderInteger, modulus: &ShaderInteger) -> ShaderInteger {
        let fits = a.bounds.min >= 0 && a.limbs.len() <= modulus.limbs.len();
        if fits { a.clone() } else { self.floor_divide(a, modulus).remainder }
    }

    fn positive_word(&mut self, a: &ShaderInteger) -> ShaderInteger {
        self.require(a, &IntegerBounds::new(1, u64::MAX))
    }

    fn power_modulo(
        &mut self,
        base: &ShaderInteger,
        exponent: &ShaderInteger,
        modulus: &ShaderInteger,
    ) -> ShaderInteger {
        let modulus = self.positive_word(modulus);
        let exponent = self.require(exponent, &unsigned(WORD_BITS)).word(0);
        let base = self.congruent(base, &modulus);
        let limbs = if let [limb] = modulus.limbs[..] {
            vec![self.define(&format!("limb_power_modulo({}, {exponent}, {limb})", base.limbs[0]), u32::MAX)]
        } else {
            let power =
                self.name(&format!("word_power_modulo({}, {exponent}, {})", base.word(0), modulus.word(0)));
            self.limbs_of_word(&power).into()
        };
        ShaderInteger::new(limbs, IntegerBounds::new(0, modulus.bounds.max - 1))
    }

    fn jacobi(&mut self, a: &ShaderInteger, n: &ShaderInteger) -> ShaderInteger {
        let n = self.positive_word(n);
        let parity = self.low_bits(&n, 1);
        self.require(&parity, &IntegerBounds::new(1, 1));
        let a = self.congruent(a, &n);
        let shifted = self.define(&format!("word_jacobi({}, {})", a.word(0), n.word(0)), 2);
        self.subtract(&ShaderInteger::of_limb(shifted), &ShaderInteger::constant(1))
    }

    pub(super) fn is_square(&mut self, a: &ShaderInteger) -> Limb {
        let magnitude = self.magnitude(a);
        let rest = self.square_root(&magnitude).rest;
        let is_inexact = self.is_nonzero(&rest);
        let is_negative = self.is_negative(a);
        let is_no_square = self.limb_or(is_inexact, is_negative);
        self.not(is_no_square)
    }

    /// Finds one binary digit of the root a turn. `scaled` is the root so far times twice the weight of the next digit.
    fn square_root(&mut self, a: &ShaderInteger) -> ShaderRoot {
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

    fn digit_sum(&mut self, a: &ShaderInteger) -> ShaderInteger {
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

    pub(super) fn is_prime(&mut self, a: &ShaderInteger) -> Limb {
        let n = self.maximum(a, &ShaderInteger::constant(0));
        let n = self.require(&n, &unsigned(WORD_BITS));
        match n.limbs[..] {
            [limb] => self.define(&format!("u32(limb_is_prime({limb}))"), 1),
            _ => self.define(&format!("u32(word_is_prime({}))", n.word(0)), 1),
        }
    }

    /// Tries the odd numbers above `a`. By Bertrand's postulate one up to `2 a` is prime.
    fn next_prime(&mut self, a: &ShaderInteger) -> ShaderInteger {
        let two = ShaderInteger::constant(2);
        let a = self.maximum(a, &ShaderInteger::constant(1));
        let a = self.require(&a, &IntegerBounds::new(1, WORD_PRIME_MAX - 1));
        let bounds = IntegerBounds::new(2, Integer::from(&a.bounds.max * 2_u32).min(WORD_PRIME_MAX.into()));
        let parity = self.low_bits(&a, 1);
        let above = self.add(&a, &ShaderInteger::constant(1));
        let odd = self.add(&above, &parity);
        let is_below_two = self.less(&a, &two);
        let first = self.select(is_below_two, &two, &odd);
        let candidate = self.variable_with(bounds, &first);
        self.begin_loop();
        let tried = self.load(&candidate);
        let is_prime = self.is_prime(&tried);
        let is_composite = self.not(is_prime);
        self.continue_if(is_composite, 0);
        let next = self.add(&tried, &two);
        self.store(&candidate, &next);
        self.end_block();
        self.load(&candidate)
    }

    /// Writes a loop that gives `body` the prime factors of `n` in ascending order.
    fn for_each_factor(&mut self, n: &ShaderInteger, body: impl FnOnce(&mut Self, &ShaderFactor)) {
        let one = ShaderInteger::constant(1);
        let n = self.positive_word(n);
        let bounds = IntegerBounds::new(1, &n.bounds.max);
        let rest = self.variable_with(bounds.clone(), &n);
        let last = self.variable_with(bounds.clone(), &one);
        self.begin_loop();
        let left = self.load(&rest);
        let has_factor = self.less(&one, &left);
        self.continue_if(has_factor, 0);
        let previous = self.load(&last);
        let factor = self.name(&format!("smallest_factor({}, {})", left.word(0), previous.limbs[0]));
        let [prime, cofactor] = ["prime", "cofactor"].map(|field| {
            ShaderInteger::new(self.limbs_of_word(&format!("{factor}.{field}")).into(), bounds.clone())
        });
        self.store(&rest, &cofactor);
        self.store(&last, &prime);
        let is_repeated = self.equal(&prime, &previous);
        body(self, &ShaderFactor { prime, is_repeated });
        self.end_block();
    }

    fn totient(&mut self, n: &ShaderInteger) -> ShaderInteger {
        let n = self.positive_word(n);
        let totient = self.variable_with(IntegerBounds::new(1, &n.bounds.max), &ShaderInteger::constant(1));
        self.for_each_factor(&n, |writer, factor| {
            let is_new = writer.not(factor.is_repeated);
            let multiplier = writer.subtract(&factor.prime, &ShaderInteger::of_limb(is_new));
            let earlier = writer.load(&totient);
            let product = writer.multiply(&earlier, &multiplier);
            writer.store(&totient, &product);
        });
        self.load(&totient)
    }

    fn moebius(&mut self, n: &ShaderInteger) -> ShaderInteger {
        let sign = self.variable_with(IntegerBounds::new(-1, 1), &ShaderInteger::constant(1));
        self.for_each_factor(n, |writer, factor| {
            let earlier = writer.load(&sign);
            let opposite = writer.negate(&earlier);
            let next = writer.select(factor.is_repeated, &ShaderInteger::constant(0), &opposite);
            writer.store(&sign, &next);
        });
        self.load(&sign)
    }

    /// If p does not divide m, then `sigma(m p^(e + 1)) = sigma(m p^e) p^k + sigma(m)`. No step exceeds the result.
    fn sigma(&mut self, n: &ShaderInteger, k: &ShaderInteger, limits: &IntegerBounds) -> ShaderInteger {
        let one = ShaderInteger::constant(1);
        let k = self.require(k, &IntegerBounds::new(0, SIGMA_EXPONENT_MAX));
        let bounds = IntegerBounds::new(1, limits.max.clone().max(1.into()));
        let sum = self.variable_with(bounds.clone(), &one);
        let without_prime = self.variable_with(bounds.clone(), &one);
        self.for_each_factor(n, |writer, factor| {
            let earlier = writer.load(&sum);
            let kept = writer.load(&without_prime);
            let addend = writer.select(factor.is_repeated, &kept, &earlier);
            writer.store(&without_prime, &addend);
            let power = writer.power(&factor.prime, &k, &bounds);
            let product = writer.multiply(&earlier, &power);
            let next = writer.add(&product, &addend);
            let next = writer.require(&next, &bounds);
            writer.store(&sum, &next);
        });
        self.load(&sum)
    }
}

/// Returns bounds for any bitwise combination of `a` and `b` that maps two zeros to zero.
fn bitwise_bounds(a: &ShaderInteger, b: &ShaderInteger) -> IntegerBounds {
    let common = hull(&a.bounds, &b.bounds);
    if common.min >= 0 {
        return unsigned(common.bits());
    }
    let max = unsigned(common.min.signed_bits().max(common.max.signed_bits()) - 1).max;
    IntegerBounds::new(!max.clone(), max)
}
