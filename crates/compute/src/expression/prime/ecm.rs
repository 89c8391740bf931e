//! Finds factors of an integer with Lenstra's elliptic curve method (ECM). If the order of a curve modulo a
//! prime factor p of n divides k, then k * P is the point at infinity modulo p, but usually not modulo n.
//! Each curve has a different order.
//!
//! The curves are in Montgomery form, b * y^2 = x^3 + a * x^2 + x, where only x = X / Z is needed. Suyama's
//! parametrization makes their orders multiples of 12. In stage 1, k is the product of all prime powers up to
//! a bound. Stage 2 tries one more prime, up to a hundred times the bound. Every result is a gcd with n, so a
//! bug here cannot produce a false factor.

use rug::{Complete, Integer};

use super::super::work::{EvalStop, WorkBudget, gcd_units, integer_bits, product_units};

/// The ratio of the stage 2 bound to the stage 1 bound.
const STAGE_2_FACTOR: usize = 100;
/// The giant step of stage 2, which writes each prime as a multiple of `STRIDE` plus or minus an offset.
const STRIDE: usize = 210;

/// A point in projective form, with x = X / Z.
#[derive(Debug, Clone)]
struct CurvePoint {
    x: Integer,
    z: Integer,
}

/// Arithmetic on a curve modulo n.
struct Curve<'n> {
    n: &'n Integer,
    /// (a + 2) / 4
    coefficient: Integer,
}

/// Returns a nontrivial divisor of `n` if the curve with Suyama parameter `sigma` (at least 6) finds one.
/// `bound` is the stage 1 bound.
pub(super) fn divisor(
    work: &mut WorkBudget<'_>,
    n: &Integer,
    sigma: u32,
    bound: usize,
) -> Result<Option<Integer>, EvalStop> {
    let size = integer_bits(n);
    // Stage 1 takes about 1.44 * bound ladder steps of eleven multiplications each. Stage 2 takes three
    // multiplications per prime.
    let products = 16 * bound as u64 + 3 * (STAGE_2_FACTOR * bound / 8) as u64 + 1_000;
    work.charge(products * (150 + 2 * product_units(size)) + 4 * gcd_units(size))?;
    let (curve, start) = match Curve::new(n, sigma) {
        Ok(found) => found,
        Err(divisor) => return Ok(nontrivial(&divisor, n)),
    };
    let primes = primes_to(STAGE_2_FACTOR * bound);
    let mut point = start;
    for &prime in primes.iter().take_while(|prime| **prime <= bound) {
        let mut power = prime;
        while power * prime <= bound {
            power *= prime;
        }
        point = curve.multiple(&point, power);
    }
    let found = point.z.gcd_ref(n).complete();
    if found != 1 {
        return Ok(nontrivial(&found, n));
    }
    let last = primes.iter().copied().skip_while(|prime| *prime <= bound);
    Ok(nontrivial(&curve.stage_2(&point, last).gcd(n), n))
}

fn nontrivial(divisor: &Integer, n: &Integer) -> Option<Integer> {
    (*divisor > 1 && divisor < n).then(|| divisor.clone())
}

/// Returns the primes up to `end`, using the sieve of Eratosthenes.
fn primes_to(end: usize) -> Vec<usize> {
    let mut is_composite = vec![false; end + 1];
    let mut primes = Vec::new();
    for candidate in 2..=end {
        if is_composite[candidate] {
            continue;
        }
        primes.push(candidate);
        for multiple in (candidate * candidate..=end).step_by(candidate) {
            is_composite[multiple] = true;
        }
    }
    primes
}

impl<'n> Curve<'n> {
    /// Returns Suyama's curve with parameter `sigma` and a point on it, or a divisor of `n` if an inversion
    /// fails.
    fn new(n: &'n Integer, sigma: u32) -> Result<(Self, CurvePoint), Integer> {
        let u = Integer::from(sigma).square() - 5_u32;
        let v = Integer::from(sigma) * 4_u32;
        let start = CurvePoint { x: u.clone().square() * &u % n, z: v.clone().square() * &v % n };
        let denominator = Integer::from(&start.x * &v) * 16_u32 % n;
        let difference = Integer::from(&v - &u);
        let numerator = difference.clone().square() * difference * (u * 3_u32 + v) % n;
        match denominator.invert(n) {
            Ok(inverse) => Ok((Self { n, coefficient: (numerator * inverse).modulo(n) }, start)),
            Err(denominator) => Err(denominator.gcd(n)),
        }
    }

    fn product(&self, a: &Integer, b: &Integer) -> Integer {
        Integer::from(a * b) % self.n
    }

    fn square(&self, a: &Integer) -> Integer {
        a.square_ref().complete() % self.n
    }

    fn doubled(&self, point: &CurvePoint) -> CurvePoint {
        let sum = self.square(&Integer::from(&point.x + &point.z));
        let difference = self.square(&Integer::from(&point.x - &point.z));
        let four_xz = Integer::from(&sum - &difference);
        let rest = self.product(&self.coefficient, &four_xz) + &difference;
        CurvePoint { x: self.product(&sum, &difference), z: self.product(&four_xz, &rest) }
    }

    /// Differential addition: returns `a + b`, given `difference = a - b`.
    fn sum(&self, a: &CurvePoint, b: &CurvePoint, difference: &CurvePoint) -> CurvePoint {
        let first = self.product(&Integer::from(&a.x - &a.z), &Integer::from(&b.x + &b.z));
        let second = self.product(&Integer::from(&a.x + &a.z), &Integer::from(&b.x - &b.z));
        let sum = Integer::from(&first + &second);
        let rest = first - second;
        CurvePoint {
            x: self.product(&difference.z, &self.square(&sum)),
            z: self.product(&difference.x, &self.square(&rest)),
        }
    }

    /// Multiplies a point by `times`, which must be at least 1, using the Montgomery ladder.
    fn multiple(&self, point: &CurvePoint, times: usize) -> CurvePoint {
        let mut low = point.clone();
        let mut high = self.doubled(point);
        for index in (0..times.ilog2()).rev() {
            let middle = self.sum(&low, &high, point);
            if times >> index & 1 == 1 {
                (low, high) = (middle, self.doubled(&high));
            } else {
                (low, high) = (self.doubled(&low), middle);
            }
        }
        low
    }

    /// Runs stage 2. Returns a number that is divisible by a prime factor p of n if q * `point` is the point
    /// at infinity modulo p for some q in `primes` (ascending). Write q = k * [`STRIDE`] ± d. Then k *
    /// `STRIDE` * `point` and d * `point` have the same x modulo p, and the result is the product of all such
    /// differences.
    fn stage_2(&self, point: &CurvePoint, primes: impl Iterator<Item = usize>) -> Integer {
        let mut baby_steps = vec![point.clone(), self.doubled(point)];
        while let [.., before, last] = baby_steps.as_slice()
            && baby_steps.len() < STRIDE / 2
        {
            baby_steps.push(self.sum(last, point, before));
        }
        let stride = self.multiple(point, STRIDE);
        let mut strides = 1;
        let mut before = None;
        let mut at = stride.clone();
        let mut product = Integer::from(1);
        for prime in primes {
            let nearest = (prime + STRIDE / 2) / STRIDE;
            while strides < nearest {
                let next = match &before {
                    Some(before) => self.sum(&at, &stride, before),
                    None => self.doubled(&stride),
                };
                before = Some(std::mem::replace(&mut at, next));
                strides += 1;
            }
            let distance = prime.abs_diff(strides * STRIDE);
            let Some(baby_steps) = distance.checked_sub(1).and_then(|index| baby_steps.get(index)) else {
                continue;
            };
            let difference = self.product(&at.x, &baby_steps.z) - self.product(&baby_steps.x, &at.z);
            product = self.product(&product, &difference);
        }
        product
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::Control;

    #[test]
    fn divisors_of_up_to_48_bits_are_found() {
        let control = Control::default();
        let large = (Integer::from(1) << 127_u32) - 1_u32;
        for prime in [1_000_003_u64, 1_099_511_627_791, 281_474_976_710_677] {
            let n = Integer::from(&large * prime);
            let mut work = WorkBudget::new(u64::MAX, &control);
            let found = (6..200).find_map(|sigma| divisor(&mut work, &n, sigma, 1000).unwrap());
            assert!(found.is_some_and(|found| found == prime || found == large), "{prime}");
        }
    }

    #[test]
    fn the_sieve_lists_the_primes() {
        assert_eq!(primes_to(30), [2, 3, 5, 7, 11, 13, 17, 19, 23, 29]);
    }
}
