//! Finds factors of an integer with Lenstra's elliptic curve method (ECM). If the order of a curve modulo a
//! prime factor p of n divides k, then k * P is the point at infinity modulo p, but usually not modulo n.
//! Each curve has a different order.
//!
//! The curves are in Montgomery form, b * y^2 = x^3 + a * x^2 + x, where only x = X / Z is needed. Suyama's
//! parametrization makes their orders multiples of 12. In stage 1, k is the product of all prime powers up to
//! a bound. Stage 2 tries one more prime, up to a hundred times the bound. Every result is a gcd with n, so a
//! bug here cannot produce a false factor.

use rug::{Complete, Integer};

use crate::{
    budget::work::{EvalStop, WorkBudget, gcd_units, product_units},
    words::{self, WideModulus},
};

/// The stage 1 bound of the first curve. Each later curve adds a quarter of this.
const BOUND_FIRST: u64 = 250;
/// The ratio of the stage 2 bound to the stage 1 bound.
const STAGE_2_FACTOR: u64 = 100;
/// The giant step of stage 2, which writes each prime as a multiple of `STRIDE` plus or minus an offset.
const STRIDE: u64 = 210;
/// The cost of a product modulo a number of up to 128 bits, including its share of the time to list the primes.
const WORD_PRODUCT_UNITS: u64 = 20;

#[derive(Debug, Clone, Copy)]
pub(super) struct CurveChoice {
    /// Suyama's parameter, at least 6.
    sigma: u32,
    /// The stage 1 bound.
    bound: u64,
}

impl CurveChoice {
    /// Returns the next curve for a number of `bits` bits, after `curves` curves have been tried.
    pub(super) fn after(curves: u32, bits: u64) -> Self {
        // With too high a bound, a curve finds all prime factors of a small number at once and splits nothing.
        let bound_max = 8 << (bits / 10).min(32);
        Self { sigma: curves + 6, bound: (BOUND_FIRST + BOUND_FIRST / 4 * u64::from(curves)).min(bound_max) }
    }

    /// Stage 1 takes about 1.44 * bound ladder steps of eleven multiplications each. Stage 2 takes three
    /// multiplications per prime.
    fn products(self) -> u64 {
        16 * self.bound + 3 * (STAGE_2_FACTOR * self.bound / 8) + 1_000
    }
}

/// Returns the cost of [`divisor`] for a number of `bits` bits.
pub(super) fn units(bits: u64, choice: CurveChoice) -> u64 {
    if bits <= u64::from(u128::BITS) {
        choice.products() * WORD_PRODUCT_UNITS
    } else {
        general_units(bits, choice)
    }
}

/// Returns the cost of [`divisor`] in GMP's arithmetic.
pub(super) fn general_units(bits: u64, choice: CurveChoice) -> u64 {
    choice.products().saturating_mul(150 + 2 * product_units(bits)).saturating_add(4 * gcd_units(bits))
}

/// Arithmetic modulo n. A residue stands for an integer up to a factor that is coprime to n, so gcds are the same.
trait Ring {
    type Residue: Clone + Into<Integer>;

    /// `value` must be from 0 to n - 1.
    fn residue(&self, value: Integer) -> Self::Residue;
    fn add(&self, a: &Self::Residue, b: &Self::Residue) -> Self::Residue;
    fn subtract(&self, a: &Self::Residue, b: &Self::Residue) -> Self::Residue;
    fn multiply(&self, a: &Self::Residue, b: &Self::Residue) -> Self::Residue;

    fn squared(&self, a: &Self::Residue) -> Self::Residue {
        self.multiply(a, a)
    }
}

/// Only products are reduced.
impl Ring for Integer {
    type Residue = Self;

    fn residue(&self, value: Self) -> Self {
        value
    }

    fn add(&self, a: &Self, b: &Self) -> Self {
        (a + b).complete()
    }

    fn subtract(&self, a: &Self, b: &Self) -> Self {
        (a - b).complete()
    }

    fn multiply(&self, a: &Self, b: &Self) -> Self {
        (a * b).complete() % self
    }
}

impl Ring for WideModulus {
    type Residue = u128;

    fn residue(&self, value: Integer) -> u128 {
        self.montgomery_form(value.to_u128_wrapping())
    }

    fn add(&self, a: &u128, b: &u128) -> u128 {
        self.sum(*a, *b)
    }

    fn subtract(&self, a: &u128, b: &u128) -> u128 {
        self.difference(*a, *b)
    }

    fn multiply(&self, a: &u128, b: &u128) -> u128 {
        self.product(*a, *b)
    }
}

/// A point in projective form, with x = X / Z.
#[derive(Debug, Clone)]
struct CurvePoint<T> {
    x: T,
    z: T,
}

/// Arithmetic on a curve modulo n.
struct Curve<'r, R: Ring> {
    ring: &'r R,
    /// (a + 2) / 4
    coefficient: R::Residue,
}

/// Returns a nontrivial divisor of the odd number `n`, if the curve finds one. The caller has charged for it.
pub(super) fn divisor(
    work: &mut WorkBudget<'_>,
    n: &Integer,
    choice: CurveChoice,
) -> Result<Option<Integer>, EvalStop> {
    let found = match n.to_u128() {
        Some(narrow) => common_divisor(work, &WideModulus::of_odd(narrow), n, choice)?,
        None => common_divisor(work, n, n, choice)?,
    };
    Ok((found > 1 && found < *n).then_some(found))
}

/// Runs both stages on Suyama's curve, and returns the first gcd with n that is not 1, or else 1.
fn common_divisor<R: Ring>(
    work: &mut WorkBudget<'_>,
    ring: &R,
    n: &Integer,
    choice: CurveChoice,
) -> Result<Integer, EvalStop> {
    let CurveChoice { sigma, bound } = choice;
    let u = Integer::from(sigma).square() - 5_u32;
    let v = Integer::from(sigma) * 4_u32;
    let start = CurvePoint { x: u.clone().square() * &u % n, z: v.clone().square() * &v % n };
    let denominator = Integer::from(&start.x * &v) * 16_u32 % n;
    let difference = Integer::from(&v - &u);
    let numerator = difference.clone().square() * difference * (u * 3_u32 + v) % n;
    let curve = match denominator.invert(n) {
        Ok(inverse) => Curve { ring, coefficient: ring.residue((numerator * inverse).modulo(n)) },
        Err(denominator) => return Ok(denominator.gcd(n)),
    };
    let mut point = CurvePoint { x: ring.residue(start.x), z: ring.residue(start.z) };
    for prime in words::primes().take_while(|prime| *prime <= bound) {
        work.charge(0)?;
        point = curve.multiple(&point, prime.pow(bound.ilog(prime)));
    }
    let found = point.z.clone().into().gcd(n);
    if found != 1 {
        return Ok(found);
    }
    Ok(curve.stage_2(work, &point, bound)?.into().gcd(n))
}

impl<R: Ring> Curve<'_, R> {
    fn doubled(&self, point: &CurvePoint<R::Residue>) -> CurvePoint<R::Residue> {
        let ring = self.ring;
        let sum = ring.squared(&ring.add(&point.x, &point.z));
        let difference = ring.squared(&ring.subtract(&point.x, &point.z));
        let four_xz = ring.subtract(&sum, &difference);
        let rest = ring.add(&ring.multiply(&self.coefficient, &four_xz), &difference);
        CurvePoint { x: ring.multiply(&sum, &difference), z: ring.multiply(&four_xz, &rest) }
    }

    /// Differential addition: returns `a + b`, given `difference = a - b`.
    fn sum(
        &self,
        a: &CurvePoint<R::Residue>,
        b: &CurvePoint<R::Residue>,
        difference: &CurvePoint<R::Residue>,
    ) -> CurvePoint<R::Residue> {
        let ring = self.ring;
        let first = ring.multiply(&ring.subtract(&a.x, &a.z), &ring.add(&b.x, &b.z));
        let second = ring.multiply(&ring.add(&a.x, &a.z), &ring.subtract(&b.x, &b.z));
        CurvePoint {
            x: ring.multiply(&difference.z, &ring.squared(&ring.add(&first, &second))),
            z: ring.multiply(&difference.x, &ring.squared(&ring.subtract(&first, &second))),
        }
    }

    /// Multiplies a point by `times`, which must be at least 1, using the Montgomery ladder.
    fn multiple(&self, point: &CurvePoint<R::Residue>, times: u64) -> CurvePoint<R::Residue> {
        let mut low = point.clone();
        let mut high = self.doubled(point);
        for index in (0..times.ilog2()).rev() {
            let middle = self.sum(&low, &high, point);
            if times >> index & 1 == 1 {
                high = self.doubled(&high);
                low = middle;
            } else {
                low = self.doubled(&low);
                high = middle;
            }
        }
        low
    }

    /// Runs stage 2. Returns a number that is divisible by a prime factor p of n if q * `point` is the point
    /// at infinity modulo p for some prime q of this stage. Write q = k * [`STRIDE`] ± d. Then k *
    /// `STRIDE` * `point` and d * `point` have the same x modulo p, and the result is the product of all such
    /// differences.
    fn stage_2(
        &self,
        work: &mut WorkBudget<'_>,
        point: &CurvePoint<R::Residue>,
        bound: u64,
    ) -> Result<R::Residue, EvalStop> {
        let ring = self.ring;
        let mut baby_steps = vec![point.clone(), self.doubled(point)];
        while let [.., before, last] = baby_steps.as_slice()
            && (baby_steps.len() as u64) < STRIDE / 2
        {
            baby_steps.push(self.sum(last, point, before));
        }
        let stride = self.multiple(point, STRIDE);
        let mut strides = 1;
        let mut before = None;
        let mut at = stride.clone();
        let mut product = ring.residue(Integer::from(1));
        let primes = words::primes().skip_while(|prime| *prime <= bound);
        for prime in primes.take_while(|prime| *prime <= STAGE_2_FACTOR * bound) {
            let nearest = (prime + STRIDE / 2) / STRIDE;
            while strides < nearest {
                work.charge(0)?;
                let next = match &before {
                    Some(before) => self.sum(&at, &stride, before),
                    None => self.doubled(&stride),
                };
                before = Some(std::mem::replace(&mut at, next));
                strides += 1;
            }
            let index = prime.abs_diff(strides * STRIDE).checked_sub(1);
            let Some(baby) = index.and_then(|index| baby_steps.get(usize::try_from(index).ok()?)) else {
                continue;
            };
            let difference = ring.subtract(&ring.multiply(&at.x, &baby.z), &ring.multiply(&baby.x, &at.z));
            product = ring.multiply(&product, &difference);
        }
        Ok(product)
    }
}

#[cfg(test)]
mod tests {
    use arithmetic::control::Control;

    use super::*;

    #[test]
    fn divisors_of_up_to_48_bits_are_found() {
        let control = Control::default();
        let large = (Integer::from(1) << 127_u32) - 1_u32;
        for prime in [1_000_003_u64, 1_099_511_627_791, 281_474_976_710_677] {
            let n = Integer::from(&large * prime);
            let mut work = WorkBudget::new(u64::MAX, &control);
            let found = (6..200)
                .find_map(|sigma| divisor(&mut work, &n, CurveChoice { sigma, bound: 1000 }).unwrap());
            assert!(found.is_some_and(|found| found == prime || found == large), "{prime}");
        }
    }

    #[test]
    fn both_rings_find_the_same_divisors() {
        let control = Control::default();
        let mut work = WorkBudget::new(u64::MAX, &control);
        for curves in 0..100 {
            let narrow = u128::MAX - 2 * u128::from(curves);
            let n = Integer::from(narrow);
            let choice = CurveChoice::after(curves, 40);
            let in_words = common_divisor(&mut work, &WideModulus::of_odd(narrow), &n, choice).unwrap();
            assert_eq!(in_words, common_divisor(&mut work, &n, &n, choice).unwrap(), "{n}");
        }
    }
}
