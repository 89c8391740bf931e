//! Finishes a proof of primality by the search for a divisor that is 1 modulo F.
//!
//! If F^3 > n, few divisors can be 1 modulo F, and [`has_divisor`] finds them. If F is slightly smaller, each
//! residue class modulo m * F that is 1 modulo F is searched separately.

use rug::{Complete, Integer, ops::Pow};

use super::Primality;
use crate::budget::work::{EvalStop, WorkBudget, gcd_units, integer_bits, product_units};

/// The maximum m, the number of residue classes that the search is split into.
const CLASSES_MAX: u32 = 64;

/// Returns whether `factored` is large enough for [`search`].
pub(super) fn is_searchable(n: &Integer, factored: &Integer) -> bool {
    Integer::from(factored * CLASSES_MAX).pow(3) > *n
}

/// Decides an n that is prime unless it has a nontrivial divisor that is 1 modulo `factored`.
pub(super) fn search(
    work: &mut WorkBudget<'_>,
    n: &Integer,
    factored: &Integer,
) -> Result<Primality, EvalStop> {
    let classes = (1..=CLASSES_MAX).find(|classes| Integer::from(factored * *classes).pow(3) > *n);
    let Some(classes) = classes.filter(|classes| Integer::from(*classes).gcd(n) == 1) else {
        return Ok(Primality::Probable);
    };
    let modulus = Integer::from(factored * classes);
    for class in 0..classes {
        let class = Integer::from(factored * class) + 1_u32;
        if has_divisor(work, n, &class, &modulus)? {
            return Ok(Primality::Composite);
        }
    }
    Ok(Primality::Prime)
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
    use arithmetic::control::Control;
    use proptest::prelude::*;

    use super::*;

    /// Returns the nontrivial divisors of n.
    fn divisors(n: u64) -> impl Iterator<Item = u64> {
        (2..n).filter(move |d| n.is_multiple_of(*d))
    }

    proptest! {
        #![proptest_config(test_scale::property(20_000))]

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
}
