//! Writes the tests of primality and the functions that factor. Each asks the sieve first if its argument is on a line.

use evaluator::{routine::IntegerBounds, words::PROVEN_END};
use rug::Integer;

use super::{
    division::WORD_BITS,
    integers::{ShaderInteger, unsigned},
    limbs::{Limb, ShaderWriter},
};
use crate::scan::{layout::hull, primes::NEXT_PRIMES_END, sieve::SievedSite};

/// The largest prime below 2^64.
const WORD_PRIME_MAX: u64 = u64::MAX - 58;
/// The largest k for which `sigma(2, k)` fits 128 bits.
const SIGMA_EXPONENT_MAX: u32 = 126;

/// What a sieve knows about a value. At most one of the two holds.
pub(super) struct SievedPrimality {
    pub(super) is_prime: Limb,
    pub(super) is_untested: Limb,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PrimeSide {
    Above,
    Below,
}

/// The numbers that a test takes. It defers all others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PrimeReach {
    Word,
    /// As for [`WideOperation::IsPrime`](evaluator::routine::WideOperation::IsPrime).
    Wide,
}

/// The argument of a function that factors.
#[derive(Clone, Copy)]
pub(super) struct Factored<'a> {
    pub(super) n: &'a ShaderInteger,
    pub(super) site: Option<SievedSite>,
}

/// A prime factor, as often as it divides the number.
struct ShaderFactor {
    prime: ShaderInteger,
    is_repeated: Limb,
}

/// Returns the line and the offset, as the first arguments of a function of `shaders/scan/sieve.wgsl`.
fn site_arguments(site: SievedSite) -> String {
    format!("{}u, offset + {}u", site.line, site.shift.cast_unsigned())
}

impl ShaderWriter {
    pub(super) fn tested_word(&mut self, a: &ShaderInteger) -> ShaderInteger {
        let n = self.maximum(a, &ShaderInteger::constant(0));
        self.require(&n, &unsigned(WORD_BITS))
    }

    pub(super) fn is_prime(&mut self, a: &ShaderInteger, reach: PrimeReach) -> Limb {
        if reach == PrimeReach::Wide {
            return self.is_wide_prime(a);
        }
        let n = self.tested_word(a);
        match n.limbs[..] {
            [limb] => self.define(&format!("u32(limb_is_prime({limb}))"), 1),
            _ => self.define(&format!("u32(word_is_prime({}))", n.word(0)), 1),
        }
    }

    pub(super) fn passes_base_two(&mut self, a: &ShaderInteger, reach: PrimeReach) -> Limb {
        if reach == PrimeReach::Wide {
            return self.may_be_wide_prime(a);
        }
        let n = self.tested_word(a);
        self.define(&format!("u32(word_passes_base_two({}))", n.word(0)), 1)
    }

    pub(super) fn sieved_primality(&mut self, site: SievedSite) -> SievedPrimality {
        self.known_primality(&format!("sieved_primality({})", site_arguments(site)))
    }

    /// `call` gives `COMPOSITE`, `PRIME` or `UNTESTED`.
    pub(super) fn known_primality(&mut self, call: &str) -> SievedPrimality {
        let known = self.name(call);
        SievedPrimality {
            is_prime: self.define(&format!("u32({known} == PRIME)"), 1),
            is_untested: self.define(&format!("u32({known} == UNTESTED)"), 1),
        }
    }

    pub(super) fn is_prime_unless_known(
        &mut self,
        a: &ShaderInteger,
        known: &SievedPrimality,
        reach: PrimeReach,
    ) -> ShaderInteger {
        let result = self.variable_with(unsigned(1), &ShaderInteger::of_limb(known.is_prime));
        self.begin_if(known.is_untested);
        let is_prime = self.is_prime(a, reach);
        self.store(&result, &ShaderInteger::of_limb(is_prime));
        self.end_block();
        self.load(&result)
    }

    /// Returns the nearest prime on one side of `a`.
    pub(super) fn adjacent_prime(
        &mut self,
        a: &ShaderInteger,
        direction: PrimeSide,
        site: Option<SievedSite>,
        reach: PrimeReach,
    ) -> ShaderInteger {
        let is_upwards = direction == PrimeSide::Above;
        let gap = site.map(|site| format!("sieved_gap({}, {is_upwards})", site_arguments(site)));
        self.prime_after_gap(a, direction, reach, |_, _| gap)
    }

    /// Like [`Self::adjacent_prime`]. `gap` gets the argument, and may return a call that gives the distance to the prime, or 0
    /// if it does not know that. By Bertrand's postulate a number up to `2 a` is prime.
    pub(super) fn prime_after_gap(
        &mut self,
        a: &ShaderInteger,
        direction: PrimeSide,
        reach: PrimeReach,
        gap: impl FnOnce(&mut Self, &ShaderInteger) -> Option<String>,
    ) -> ShaderInteger {
        // The largest argument on this side, and the largest number that the search tries.
        let (argument_max, candidate_max) = match (reach, direction) {
            (PrimeReach::Word, PrimeSide::Above) => ((WORD_PRIME_MAX - 1).into(), WORD_PRIME_MAX.into()),
            (PrimeReach::Word, PrimeSide::Below) => (u64::MAX.into(), u64::MAX.into()),
            (PrimeReach::Wide, _) => (PROVEN_END - 1, PROVEN_END),
        };
        let a = if direction == PrimeSide::Above {
            let a = self.maximum(a, &ShaderInteger::constant(1));
            self.require(&a, &IntegerBounds::new(1, argument_max))
        } else {
            self.require(a, &IntegerBounds::new(3, argument_max))
        };
        let factor = if direction == PrimeSide::Above { 2_u32 } else { 1 };
        let bounds = IntegerBounds::new(2, Integer::from(&a.bounds.max * factor).min(candidate_max.into()));
        let Some(gap) = gap(self, &a) else { return self.search_prime(&a, direction, bounds, reach) };
        let gap = self.define(&gap, u32::MAX);
        let sieved = self.moved(&a, direction, &ShaderInteger::of_limb(gap));
        // The next candidate of a loop may be any prime of the table.
        let prime = self.variable_with(hull(&bounds, &IntegerBounds::new(2, 2 * NEXT_PRIMES_END)), &sieved);
        let is_unknown = self.limb_equal(gap, Limb::ZERO);
        self.begin_if(is_unknown);
        let found = self.search_prime(&a, direction, bounds, reach);
        self.store(&prime, &found);
        self.end_block();
        self.load(&prime)
    }

    fn moved(&mut self, a: &ShaderInteger, direction: PrimeSide, distance: &ShaderInteger) -> ShaderInteger {
        if direction == PrimeSide::Above { self.add(a, distance) } else { self.subtract(a, distance) }
    }

    /// Tries the odd numbers on one side of `a`, unless the prime is 2.
    fn search_prime(
        &mut self,
        a: &ShaderInteger,
        direction: PrimeSide,
        bounds: IntegerBounds,
        reach: PrimeReach,
    ) -> ShaderInteger {
        let two = ShaderInteger::constant(2);
        let parity = self.low_bits(a, 1);
        let distance = self.add(&parity, &ShaderInteger::constant(1));
        let odd = self.moved(a, direction, &distance);
        let gives_two =
            self.equal(a, &ShaderInteger::constant(if direction == PrimeSide::Above { 1 } else { 3 }));
        let first = self.select(gives_two, &two, &odd);
        let candidate = self.variable_with(bounds, &first);
        self.begin_loop();
        let tried = self.load(&candidate);
        let is_prime = self.is_prime(&tried, reach);
        let is_composite = self.not(is_prime);
        self.continue_if(is_composite, 0);
        let next = self.moved(&tried, direction, &two);
        self.store(&candidate, &next);
        self.end_block();
        self.load(&candidate)
    }

    /// Writes a loop that gives `body` the prime factors. Equal ones follow each other.
    fn for_each_factor(&mut self, factored: Factored<'_>, body: impl FnOnce(&mut Self, &ShaderFactor)) {
        let one = ShaderInteger::constant(1);
        let n = self.positive_word(factored.n);
        let bounds = IntegerBounds::new(1, &n.bounds.max);
        let rest = self.variable_with(bounds.clone(), &n);
        let last = self.variable_with(bounds.clone(), &one);
        let function = factored.site.map_or("smallest_factor(".to_owned(), |site| {
            self.statement(format!("open_factors({});", site_arguments(site)));
            format!("listed_factor({}u, ", site.line)
        });
        self.begin_loop();
        let left = self.load(&rest);
        let has_factor = self.less(&one, &left);
        self.continue_if(has_factor, 0);
        let previous = self.load(&last);
        let factor = self.name(&format!("{function}{}, {})", left.word(0), previous.limbs[0]));
        let [prime, cofactor] = ["prime", "cofactor"].map(|field| {
            ShaderInteger::new(self.limbs_of_word(&format!("{factor}.{field}")).into(), bounds.clone())
        });
        self.store(&rest, &cofactor);
        self.store(&last, &prime);
        let is_repeated = self.equal(&prime, &previous);
        body(self, &ShaderFactor { prime, is_repeated });
        self.end_block();
    }

    pub(super) fn totient(&mut self, factored: Factored<'_>) -> ShaderInteger {
        let n = self.positive_word(factored.n);
        let totient = self.variable_with(IntegerBounds::new(1, &n.bounds.max), &ShaderInteger::constant(1));
        self.for_each_factor(factored, |writer, factor| {
            let is_new = writer.not(factor.is_repeated);
            let multiplier = writer.subtract(&factor.prime, &ShaderInteger::of_limb(is_new));
            let earlier = writer.load(&totient);
            let product = writer.multiply(&earlier, &multiplier);
            writer.store(&totient, &product);
        });
        self.load(&totient)
    }

    pub(super) fn factor_count(&mut self, factored: Factored<'_>, counts_repeated: bool) -> ShaderInteger {
        let count = self.variable_with(IntegerBounds::new(0, WORD_BITS), &ShaderInteger::constant(0));
        self.for_each_factor(factored, |writer, factor| {
            let counts = if counts_repeated { Limb::ONE } else { writer.not(factor.is_repeated) };
            let earlier = writer.load(&count);
            let next = writer.add(&earlier, &ShaderInteger::of_limb(counts));
            writer.store(&count, &next);
        });
        self.load(&count)
    }

    pub(super) fn moebius(&mut self, factored: Factored<'_>) -> ShaderInteger {
        let sign = self.variable_with(IntegerBounds::new(-1, 1), &ShaderInteger::constant(1));
        self.for_each_factor(factored, |writer, factor| {
            let earlier = writer.load(&sign);
            let opposite = writer.negate(&earlier);
            let next = writer.select(factor.is_repeated, &ShaderInteger::constant(0), &opposite);
            writer.store(&sign, &next);
        });
        self.load(&sign)
    }

    /// If p does not divide m, then `sigma(m p^(e + 1)) = sigma(m p^e) p^k + sigma(m)`. No step exceeds the result.
    pub(super) fn sigma(
        &mut self,
        factored: Factored<'_>,
        k: &ShaderInteger,
        limits: &IntegerBounds,
    ) -> ShaderInteger {
        let one = ShaderInteger::constant(1);
        let k = self.require(k, &IntegerBounds::new(0, SIGMA_EXPONENT_MAX));
        let bounds = IntegerBounds::new(1, limits.max.clone().max(1.into()));
        let sum = self.variable_with(bounds.clone(), &one);
        let without_prime = self.variable_with(bounds.clone(), &one);
        self.for_each_factor(factored, |writer, factor| {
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
