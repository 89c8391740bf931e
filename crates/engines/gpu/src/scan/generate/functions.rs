//! Writes powers and the functions of the language. Each defers a point whose arguments are outside its domain or beyond
//! the width of its routine in `shaders/scan/`.

use evaluator::routine::IntegerBounds;
use expression::Function;
use rug::Integer;

use super::{
    division::WORD_BITS,
    integers::{ShaderInteger, magnitude_max, unsigned},
    limbs::{LIMB_BITS, ShaderWriter},
    primes::{Factored, PrimeReach, PrimeSide},
    roots::ShaderRoot,
};
use crate::scan::{layout::hull, sieve::SievedSite};

impl ShaderWriter {
    /// Returns `None` if no shader computes `function`. A result outside `limits` may defer the point. `site` is
    /// the place of the first argument in a sieve.
    pub(super) fn call(
        &mut self,
        function: Function,
        arguments: &[ShaderInteger],
        limits: &IntegerBounds,
        site: Option<SievedSite>,
    ) -> Option<ShaderInteger> {
        let factored = |n| Factored { n, site };
        Some(match (function, arguments) {
            (Function::Floor | Function::Ceil | Function::Round | Function::Numerator, [a]) => a.clone(),
            (Function::Denominator, [_]) => ShaderInteger::constant(1),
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
            (Function::Kronecker, [a, n]) => self.kronecker(a, n),
            (Function::Iroot, [n, degree]) => self.integer_root(n, degree),
            (Function::Ilog, [n, base]) => self.logarithm(n, base),
            (Function::Valuation, [n, base]) => self.valuation(n, base),
            (Function::DigitSumBase, [n, base]) => self.digit_sum_in(n, base),
            (Function::Isqrt, [a]) => self.square_root(a).root,
            (Function::Sqrt, [a]) => {
                let ShaderRoot { root, rest } = self.square_root(a);
                self.require(&rest, &IntegerBounds::new(0, 0));
                root
            }
            (Function::DigitSum, [a]) => self.digit_sum(a),
            (Function::NextPrime, [a]) => self.adjacent_prime(a, PrimeSide::Above, site, PrimeReach::Word),
            (Function::PreviousPrime, [a]) => {
                self.adjacent_prime(a, PrimeSide::Below, site, PrimeReach::Word)
            }
            (Function::Totient, [n]) => self.totient(factored(n)),
            (Function::Moebius, [n]) => self.moebius(factored(n)),
            (Function::Omega | Function::BigOmega, [n]) => {
                self.factor_count(factored(n), function == Function::BigOmega)
            }
            (Function::DivisorCount, [n]) => self.sigma(factored(n), &ShaderInteger::constant(0), limits),
            (Function::Sigma, [n, k]) => self.sigma(factored(n), k, limits),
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
            let gcd = self.name(&format!("double_gcd({}, {})", a.double(), b.double()));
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
