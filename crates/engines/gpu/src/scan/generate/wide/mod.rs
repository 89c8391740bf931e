//! Writes the [wide operations](WideOperation), as calls of the functions for the fewest limbs that hold the modulus.

mod templates;

use evaluator::{
    routine::{IntegerBounds, WideOperation},
    words::PROVEN_END,
};
use rug::Integer;

use self::templates::LIMB_COUNTS;
pub(super) use self::templates::functions;
use super::{
    division::WORD_BITS,
    integers::{ShaderInteger, unsigned},
    limbs::{LIMB_BITS, Limb, ShaderWriter},
    primes::{PrimeReach, PrimeSide},
};
use crate::scan::sieve::SievedSite;

/// The tests to this many bases decide a number below [`PROVEN_END`].
const PROVING_BASES: u32 = 13;

/// Returns the limbs that hold every residue below `modulus` times `factor`, and leave the modulus a spare bit.
fn limb_count(modulus: &ShaderInteger, factor: &Integer) -> usize {
    let bits = (factor.clone().max(2.into()) * &modulus.bounds.max).significant_bits();
    (bits.div_ceil(LIMB_BITS) as usize).max(*LIMB_COUNTS.start())
}

/// Returns an expression of the type `Limbs_N`, for an integer that is not negative.
fn limbs(a: &ShaderInteger, count: usize) -> String {
    let limbs: Vec<_> =
        (0..count).map(|index| a.limbs.get(index).unwrap_or(&Limb::ZERO).to_string()).collect();
    format!("Limbs_{count}({})", limbs.join(", "))
}

/// Like [`limbs`], in the type of exponents.
fn all_limbs(a: &ShaderInteger) -> String {
    limbs(a, *LIMB_COUNTS.end())
}

impl ShaderWriter {
    /// `site` is the place of the first operand in a sieve.
    pub(super) fn wide_operation(
        &mut self,
        operation: WideOperation,
        operands: &[ShaderInteger],
        site: Option<SievedSite>,
    ) -> Option<ShaderInteger> {
        Some(match (operation, operands) {
            (WideOperation::MayBePrime, [n]) => ShaderInteger::of_limb(self.may_be_wide_prime(n)),
            (WideOperation::NextPrime, [n]) => {
                self.adjacent_prime(n, PrimeSide::Above, site, PrimeReach::Wide)
            }
            (WideOperation::PreviousPrime, [n]) => {
                self.adjacent_prime(n, PrimeSide::Below, site, PrimeReach::Wide)
            }
            (WideOperation::PowMod, [base, exponent, modulus]) => self.wide_power(base, exponent, modulus),
            (WideOperation::FibonacciModulo, [n, modulus]) => {
                let n = self.at_least(n, 0);
                let modulus = self.at_least(modulus, 1);
                let count = limb_count(&modulus, &Integer::ZERO);
                self.residue(&format!("fibonacci_modulo_{count}({}", all_limbs(&n)), &modulus, count)
            }
            _ => return None,
        })
    }

    pub(super) fn is_wide_prime(&mut self, n: &ShaderInteger) -> Limb {
        let on_word = |writer: &mut Self, n: &ShaderInteger| writer.is_prime(n, PrimeReach::Word);
        self.by_size(n, &unsigned(WORD_BITS).max, on_word, |writer, n| {
            let prove = |writer: &mut Self, n: &ShaderInteger| writer.passes_bases(n, PROVING_BASES);
            writer.by_size(n, &(PROVEN_END - 1).into(), prove, |writer, n| {
                let may_be_prime = writer.passes_bases(n, 1);
                writer.defer_if(may_be_prime);
                Limb::ZERO
            })
        })
    }

    pub(super) fn may_be_wide_prime(&mut self, n: &ShaderInteger) -> Limb {
        let on_word = |writer: &mut Self, n: &ShaderInteger| writer.passes_base_two(n, PrimeReach::Word);
        self.by_size(n, &unsigned(WORD_BITS).max, on_word, |writer, n| writer.passes_bases(n, 1))
    }

    /// Writes the test `small` for the points at which `n` is at most `small_max`, and `large` for the others.
    fn by_size(
        &mut self,
        n: &ShaderInteger,
        small_max: &Integer,
        small: impl FnOnce(&mut Self, &ShaderInteger) -> Limb,
        large: impl FnOnce(&mut Self, &ShaderInteger) -> Limb,
    ) -> Limb {
        if n.bounds.max <= *small_max {
            return small(self, n);
        }
        if n.bounds.min > *small_max {
            return large(self, n);
        }
        let result = self.variable(unsigned(1));
        let is_large = self.less(&ShaderInteger::constant(small_max), n);
        self.begin_if(is_large);
        let argument = self.assume(n, &IntegerBounds::new(small_max + 1_u32, &n.bounds.max));
        let passes = large(self, &argument);
        self.store(&result, &ShaderInteger::of_limb(passes));
        self.begin_else();
        let argument = self.assume(n, &IntegerBounds::new(&n.bounds.min, small_max));
        let passes = small(self, &argument);
        self.store(&result, &ShaderInteger::of_limb(passes));
        self.end_block();
        self.load(&result).limbs[0]
    }

    /// `n` exceeds a word. Below [`PROVEN_END`], three limbs also hold its product with each base.
    fn passes_bases(&mut self, n: &ShaderInteger, bases: u32) -> Limb {
        let count = limb_count(n, &Integer::ZERO);
        self.define(&format!("u32(passes_bases_{count}({}, 0u, {bases}u))", limbs(n, count)), 1)
    }

    fn wide_power(
        &mut self,
        base: &ShaderInteger,
        exponent: &ShaderInteger,
        modulus: &ShaderInteger,
    ) -> ShaderInteger {
        let exponent = self.at_least(exponent, 0);
        let modulus = self.at_least(modulus, 1);
        let magnitude = self.magnitude(base);
        let short_count = limb_count(&modulus, &magnitude.bounds.max);
        let (count, function, base_text) = match magnitude.limbs[..] {
            [limb] if LIMB_COUNTS.contains(&short_count) => {
                (short_count, "short_power_modulo", limb.to_string())
            }
            _ => (limb_count(&modulus, &Integer::ZERO), "power_modulo", all_limbs(&magnitude)),
        };
        let power = self.residue(
            &format!("{function}_{count}({base_text}, {}", all_limbs(&exponent)),
            &modulus,
            count,
        );
        let base_is_negative = self.is_negative(base);
        let is_negative = self.limb_and(base_is_negative, exponent.limbs[0]);
        let is_nonzero = self.is_nonzero(&power);
        let is_mirrored = self.limb_and(is_negative, is_nonzero);
        let mirrored = self.subtract(&modulus, &power);
        let residue = self.select(is_mirrored, &mirrored, &power);
        self.assume(&residue, &power.bounds)
    }

    /// Completes `call` with the modulus as its last argument, in `count` limbs.
    fn residue(&mut self, call: &str, modulus: &ShaderInteger, count: usize) -> ShaderInteger {
        let residue = self.name(&format!("{call}, {})", limbs(modulus, count)));
        let limbs = (0..count).map(|index| self.define(&format!("{residue}[{index}]"), u32::MAX)).collect();
        ShaderInteger::new(limbs, IntegerBounds::new(0, &modulus.bounds.max - 1_u32))
    }
}
