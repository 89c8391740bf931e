//! Proves large integers prime from the prime factors of n - 1 and n + 1.
//!
//! Let n be odd. Let F1 divide n - 1 and F2 divide n + 1, where F1 and F2 are coprime and consist of full
//! prime powers.
//!
//! - **n - 1** (Pocklington). Suppose that each prime q in F1 has a base a with a^(n-1) = 1 modulo n and
//!   a^((n-1)/q) - 1 coprime to n. Modulo any prime p that divides n, the order of a then divides n - 1 but
//!   not (n - 1)/q. The full power of q therefore divides that order, and hence p - 1. So p = 1 modulo F1.
//! - **n + 1** (Morrison). Let D have the Jacobi symbol (D/n) = -1. Suppose that each prime q in F2 has an s
//!   = a + sqrt(D) with a norm coprime to n, such that the coefficient of sqrt(D) is 0 modulo n in s^(n+1)
//!   and coprime to n in s^((n+1)/q). Modulo p, take the group of such numbers up to rational factors. The
//!   full power of q divides the order of s in that group, which has p - (D/p) elements. So p = 1 or p = -1
//!   modulo F2.
//! - **Combined.** Since n = 1 modulo F1 and n = -1 modulo F2, each prime factor of n is 1 or n modulo F =
//!   F1 * F2. The same holds for every divisor, because n^2 = 1 modulo F. If n = d * e with d, e > 1, then
//!   either one factor is 1 modulo F, or both are n modulo F and n = n^2 = 1. So n is prime unless it has a
//!   nontrivial divisor that is 1 modulo F.
//!
//! If F^3 > n, few divisors can be 1 modulo F, and [`has_divisor`] finds them. If F is slightly smaller, each
//! residue class modulo m * F that is 1 modulo F is searched separately.

use rug::{Complete, Integer, ops::Pow};

use super::{
    super::work::{EvalStop, WorkBudget, gcd_units, integer_bits, linear_units, product_units},
    Primality, ecm, power_units, primality_within,
};

/// The trial division bound for n - 1 and n + 1. ECM finds the larger factors.
const TRIAL_LIMIT: u32 = 1 << 14;
/// The number of bases tried for each prime factor q. A base fails with probability 1/q.
const BASES: u32 = 64;
/// The stage 1 bound of the first curve. Each later curve adds a quarter of this.
const BOUND_FIRST: usize = 250;
/// Proving one factor prime may use `1 / FACTOR_SHARES` of the remaining budget, which leaves work for other
/// factors.
const FACTOR_SHARES: u64 = 8;
/// The maximum m, the number of residue classes that the divisor search is split into.
const CLASSES_MAX: u32 = 64;

/// A partial factorization of n - 1 or n + 1.
struct PartialFactorization {
    number: Integer,
    is_plus_one: bool,
    /// Factors that are proven prime.
    primes: Vec<Integer>,
    /// Remaining factors that are known to be composite.
    composites: Vec<Integer>,
}

/// A prime factor of n - 1 or n + 1, with its full power.
struct PrimePower<'f> {
    neighbour: &'f PartialFactorization,
    prime: &'f Integer,
    power: Integer,
}

/// Tries to prove the primality of an odd probable prime above 2^64. Runs until it has a result or exhausts
/// the work budget.
pub(super) fn prove(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Primality, EvalStop> {
    let mut neighbours =
        [PartialFactorization::new(work, n, false)?, PartialFactorization::new(work, n, true)?];
    let mut number = 6;
    loop {
        if let Some(factors) = select_factors(n, &neighbours) {
            return check(work, n, &factors);
        }
        if neighbours.iter().all(|neighbour| neighbour.composites.is_empty()) {
            return Ok(Primality::Probable);
        }
        for neighbour in &mut neighbours {
            neighbour.split(work, number)?;
        }
        number += 1;
    }
}

impl PartialFactorization {
    fn new(work: &mut WorkBudget<'_>, n: &Integer, is_plus_one: bool) -> Result<Self, EvalStop> {
        let number = if is_plus_one { Integer::from(n + 1_u32) } else { Integer::from(n - 1_u32) };
        work.charge(u64::from(TRIAL_LIMIT) / 2 * linear_units(integer_bits(n)))?;
        let mut rest = number.clone();
        let mut primes = Vec::new();
        for candidate in std::iter::once(2).chain((3..TRIAL_LIMIT).step_by(2)) {
            if rest.is_divisible_u(candidate) {
                let prime = Integer::from(candidate);
                rest.remove_factor_mut(&prime);
                primes.push(prime);
            }
        }
        let mut neighbour = Self { number, is_plus_one, primes, composites: Vec::new() };
        neighbour.add_divisor(work, rest)?;
        Ok(neighbour)
    }

    /// Records a divisor as prime or composite. An unproven probable prime is useless and is dropped.
    fn add_divisor(&mut self, work: &mut WorkBudget<'_>, divisor: Integer) -> Result<(), EvalStop> {
        if divisor == 1 || self.primes.contains(&divisor) {
            return Ok(());
        }
        match primality_within(work, &divisor, FACTOR_SHARES)? {
            Primality::Prime => self.primes.push(divisor),
            Primality::Composite => self.composites.push(divisor),
            Primality::Probable => {}
        }
        Ok(())
    }

    /// Tries to split each composite factor with the curve whose Suyama parameter is `number`.
    fn split(&mut self, work: &mut WorkBudget<'_>, number: u32) -> Result<(), EvalStop> {
        let bound = BOUND_FIRST + BOUND_FIRST / 4 * (number as usize - 6);
        for composite in std::mem::take(&mut self.composites) {
            // With too high a bound, a curve finds all prime factors of a small number at once and splits
            // nothing.
            let bound = bound.min(8 << (integer_bits(&composite) / 10).min(32));
            match ecm::divisor(work, &composite, number, bound)? {
                Some(divisor) => {
                    let other = Integer::from(&composite / &divisor);
                    self.add_divisor(work, divisor)?;
                    self.add_divisor(work, other)?;
                }
                None => self.composites.push(composite),
            }
        }
        Ok(())
    }
}

/// Selects prime powers of n - 1 and n + 1 whose product F satisfies (m * F)^3 > n for some m up to
/// [`CLASSES_MAX`]. Prefers the largest, because each one must be tested. Returns `None` if too few are
/// known.
fn select_factors<'f>(n: &Integer, neighbours: &'f [PartialFactorization; 2]) -> Option<Vec<PrimePower<'f>>> {
    let mut factors: Vec<PrimePower<'f>> = Vec::new();
    for neighbour in neighbours {
        for prime in &neighbour.primes {
            let (rest, _) = neighbour.number.clone().remove_factor(prime);
            let power = &neighbour.number / rest;
            // Both n - 1 and n + 1 are even. Skip the factor 2 of the one that is not divisible by 4.
            if *prime != 2 || power > 2 {
                factors.push(PrimePower { neighbour, prime, power });
            }
        }
    }
    factors.sort_by(|a, b| b.power.cmp(&a.power));
    let mut factored = Integer::from(CLASSES_MAX);
    for count in 1..=factors.len() {
        factored *= &factors[count - 1].power;
        if factored.square_ref().complete() * &factored > *n {
            factors.truncate(count);
            return Some(factors);
        }
    }
    None
}

/// Checks the conditions in the module comment for every factor, then searches for a divisor.
fn check(work: &mut WorkBudget<'_>, n: &Integer, factors: &[PrimePower<'_>]) -> Result<Primality, EvalStop> {
    let Some(non_residue) = (2_u32..1000).find(|d| Integer::from(*d).jacobi(n) == -1) else {
        return Ok(Primality::Probable);
    };
    let mut factored = Integer::from(1);
    for PrimePower { neighbour, prime, power } in factors {
        factored *= power;
        let part = Integer::from(&neighbour.number / *prime);
        let mut has_witness = false;
        for base in 2..2 + BASES {
            work.charge(if neighbour.is_plus_one { 8 } else { 2 } * power_units(integer_bits(n)))?;
            let (whole, part) = if neighbour.is_plus_one {
                let norm = Integer::from(base).square() - non_residue;
                if norm.gcd(n) != 1 {
                    continue;
                }
                let power = |exponent: &Integer| irrational_part(n, base, non_residue, exponent);
                (power(&neighbour.number), power(&part))
            } else {
                let power =
                    |exponent: &Integer| Integer::from(base).pow_mod(exponent, n).map(|power| power - 1_u32);
                let (Ok(whole), Ok(part)) = (power(&neighbour.number), power(&part)) else { continue };
                (whole, part)
            };
            // If n is prime, `whole` is zero for every base.
            if !whole.is_zero() {
                return Ok(Primality::Composite);
            }
            if part.gcd(n) == 1 {
                has_witness = true;
                break;
            }
        }
        if !has_witness {
            return Ok(Primality::Probable);
        }
    }
    let classes = (1..=CLASSES_MAX).find(|classes| Integer::from(&factored * *classes).pow(3) > *n);
    let Some(classes) = classes.filter(|classes| Integer::from(*classes).gcd(n) == 1) else {
        return Ok(Primality::Probable);
    };
    let modulus = Integer::from(&factored * classes);
    for class in 0..classes {
        let class = Integer::from(&factored * class) + 1_u32;
        if has_divisor(work, n, &class, &modulus)? {
            return Ok(Primality::Composite);
        }
    }
    Ok(Primality::Prime)
}

/// Returns b, where (base + sqrt(d))^exponent = a + b * sqrt(d) modulo n.
fn irrational_part(n: &Integer, base: u32, d: u32, exponent: &Integer) -> Integer {
    let (mut a, mut b) = (Integer::from(1), Integer::new());
    for bit in (0..exponent.significant_bits()).rev() {
        let both = Integer::from(&a * &b);
        a = (a.square() + b.square() * d) % n;
        b = (both << 1_u32) % n;
        if exponent.get_bit(bit) {
            let next = Integer::from(&b * d) + Integer::from(&a * base);
            b = (b * base + a) % n;
            a = next % n;
        }
    }
    b
}

/// Searches for a nontrivial divisor of n with Lenstra's algorithm for divisors in a residue class. Requires
/// s^3 > n and s coprime to n. Returns `true` if a nontrivial divisor is congruent to t modulo s, and may
/// also do so for a divisor in another class.
///
/// If t is not coprime to s, there is no such divisor. Otherwise let n = (x * s + t) * (y * s + r) with 0 <
/// t, r < s and x, y >= 0. Then x * y <= n / s^2 < s, and x * r + y * t = (n - t * r) / s modulo s. Divide
/// this congruence by t. Three sequences follow the recurrence of Euclid's algorithm from the initial values
/// a = (s, r / t), b = (0, 1) and c = (0, (n - t * r) / (s * t)), so that z = x * a + y * b = c modulo s at
/// every index. The a decrease to 0 and are kept positive at odd indices. The b are at most 0 at even indices
/// and positive at odd ones. Consecutive terms satisfy |a * b'| + |a' * b| = s.
///
/// z starts at x * s >= 0 and ends at y * b <= 0, so there are two cases:
/// - |z| < s at some even index. Then c modulo s leaves two candidates for z.
/// - z >= s at one even index and z' <= -s at the next. Take a and b at the odd index between them. The
///   identity above gives x >= b and y >= a, so 2 * a * b <= z, and (x - b) * (y - a) >= 0 gives z <= a * b +
///   x * y. This range has fewer than s values, so c leaves one candidate.
///
/// Each candidate z is tested by solving a quadratic: u = a * (x * s + t) and v = b * (y * s + r) have the
/// sum z * s + a * t + b * r and the product a * b * n.
#[expect(clippy::many_single_char_names, reason = "the names match the proof")]
fn has_divisor(work: &mut WorkBudget<'_>, n: &Integer, t: &Integer, s: &Integer) -> Result<bool, EvalStop> {
    let size = integer_bits(n);
    work.charge((2 * integer_bits(s) + 10) * (12 * product_units(2 * size)) + gcd_units(size))?;
    let Ok(inverse) = t.clone().invert(s) else { return Ok(false) };
    let r = Integer::from(n * &inverse) % s;
    let products_max = n / s.square_ref().complete();
    // `first` is r / t modulo s, which lies between 1 and s.
    let first = Integer::from(&r * &inverse) % s;
    let mut a = (s.clone(), first);
    let mut b = (Integer::new(), Integer::from(1));
    let rest = (n - Integer::from(t * &r)) / s;
    let mut c = (Integer::new(), (rest * inverse).modulo(s));
    let mut is_even = true;
    loop {
        let product = Integer::from(&a.0 * &b.0);
        let mut candidates = Vec::with_capacity(2);
        if is_even {
            candidates.extend([c.0.clone(), Integer::from(&c.0 - s)]);
        } else {
            let least = Integer::from(&product << 1_u32);
            let z = Integer::from(&c.0 - &least).modulo(s) + least;
            candidates.extend(Some(z).filter(|z| *z <= Integer::from(&product + &products_max)));
        }
        for z in candidates {
            let sum = z * s + Integer::from(&a.0 * t) + Integer::from(&b.0 * &r);
            if yields_divisor(n, &sum, &Integer::from(&product * n), [&a.0, &b.0]) {
                return Ok(true);
            }
        }
        if a.0.is_zero() {
            return Ok(false);
        }
        // The new term's index has the same parity as the current index, and a may be 0 only at an even
        // index. The sequence ends when a reaches 0.
        let quotient = match (is_even, a.1.is_zero()) {
            (_, true) => Integer::new(),
            (true, false) => Integer::from(&a.0 / &a.1),
            (false, false) => Integer::from(&a.0 - 1_u32) / &a.1,
        };
        let next = |pair: &(Integer, Integer)| &pair.0 - Integer::from(&quotient * &pair.1);
        (a, b, c) = {
            let next_a = next(&a);
            let next_b = next(&b);
            let next_c = next(&c).modulo(s);
            ((a.1, next_a), (b.1, next_b), (c.1, next_c))
        };
        is_even = !is_even;
    }
}

/// Finds the two integers with this sum and product, if they exist. Returns whether dividing one of them by
/// an element of `by` gives a nontrivial divisor of n.
fn yields_divisor(n: &Integer, sum: &Integer, product: &Integer, by: [&Integer; 2]) -> bool {
    let square = sum.square_ref().complete() - Integer::from(product << 2_u32);
    if square < 0 || !square.is_perfect_square() {
        return false;
    }
    let root = square.sqrt();
    let both = [Integer::from(sum + &root) >> 1_u32, Integer::from(sum - &root) >> 1_u32];
    let mut pairs = both.iter().flat_map(|number| by.into_iter().map(move |by| (number, by)));
    pairs.any(|(number, by)| {
        if by.is_zero() || !number.is_divisible(by) {
            return false;
        }
        let divisor = Integer::from(number / by).abs();
        divisor > 1 && divisor < *n && n.is_divisible(&divisor)
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::control::Control;

    /// Returns the nontrivial divisors of n.
    fn divisors(n: u64) -> impl Iterator<Item = u64> {
        (2..n).filter(move |d| n.is_multiple_of(*d))
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(20_000))]

        #[test]
        fn a_divisor_in_a_class_is_found_wherever_there_is_one(
            (s, t, x, y, r) in (2_u64..60, 1_u64..60, 0_u64..60, 0_u64..60, 1_u64..60),
            n in 3_u64..5000,
        ) {
            let control = Control::default();
            // The second n is constructed to have a divisor in the class.
            for n in [n, (x * s + t) * (y * s + r)] {
                if n < 3 || t >= s || s.pow(3) <= n || Integer::from(n).gcd(&Integer::from(s)) != 1 {
                    continue;
                }
                let mut work = WorkBudget::new(u64::MAX, &control);
                let found = has_divisor(&mut work, &n.into(), &t.into(), &s.into()).unwrap();
                prop_assert!(found || !divisors(n).any(|d| d % s == t), "{}: {} modulo {}", n, t, s);
                prop_assert!(!found || divisors(n).next().is_some(), "{}: {} modulo {}", n, t, s);
            }
        }
    }

    #[test]
    fn proofs_of_small_numbers_are_right() {
        let control = Control::default();
        for n in (TRIAL_LIMIT.pow(2) + 1..).step_by(2).take(2000) {
            let found = prove(&mut WorkBudget::new(1 << 40, &control), &n.into()).unwrap();
            let is_prime = super::super::is_prime_u64(n.into());
            assert_eq!(found, is_prime.into(), "{n}");
        }
    }
}
