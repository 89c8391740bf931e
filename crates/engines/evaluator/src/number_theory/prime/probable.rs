//! Runs the tests that need no factors: every prime passes them, so a failure proves a number composite. The numbers
//! are odd and above 2^64. The callers charge for the tests.

use arithmetic::modular::lucas_term;
use rug::Integer;

use super::modular::{lucas, power, squares_meet};
use crate::{
    budget::work::{EvalStop, WorkBudget, integer_bits, linear_units},
    words::is_prime_u64,
};

/// The Miller-Rabin test.
pub(super) fn is_strong_probable_prime(
    work: &mut WorkBudget<'_>,
    n: &Integer,
    base: u32,
) -> Result<bool, EvalStop> {
    let minus_one = Integer::from(n - 1_u32);
    let twos = minus_one.find_one(0).unwrap_or(0);
    let power = power(work, &base.into(), &Integer::from(&minus_one >> twos), n)?;
    Ok(power == 1 || squares_meet(work, power, 0, &minus_one, twos, n)?)
}

/// A strong Lucas test. With the Miller-Rabin test to base 2 it makes a Baillie-PSW test.
///
/// Take the smallest P from 3 on for which P^2 - 4 is no square modulo n, and t + 1/t = P. Modulo a prime n, t lies in
/// a cyclic group of n + 1 = d * 2^s elements. So t^d is 1 or -1, and V(d) is 2 or -2, or else one of the first s - 1
/// repeated squares of t^d has order 4, and its V is 0.
pub(super) fn is_lucas_probable_prime(work: &mut WorkBudget<'_>, n: &Integer) -> Result<bool, EvalStop> {
    // Only a square has no such P.
    if n.is_perfect_square() {
        return Ok(false);
    }
    let mut trace = Integer::from(3);
    loop {
        work.charge(jacobi_units(n))?;
        match (trace.clone().square() - 4_u32).jacobi(n) {
            -1 => break,
            // n shares a factor with P - 2 or P + 2, which are far smaller.
            0 => return Ok(false),
            _ => trace += 1_u32,
        }
    }
    let order = Integer::from(n + 1_u32);
    let twos = order.find_one(0).unwrap_or(0);
    let term = lucas(work, &trace, &(order >> twos), n)?;
    if term == 2 || Integer::from(n - &term) == 2 {
        return Ok(true);
    }
    squares_meet(work, term, 2, &Integer::ZERO, twos.saturating_sub(1), n)
}

/// Returns the cost of the Jacobi symbol of a word modulo n.
pub(super) fn jacobi_units(n: &Integer) -> u64 {
    100 + 2 * linear_units(integer_bits(n))
}

/// The Lucas-Lehmer test, which decides n = 2^p - 1.
pub(super) fn is_mersenne_prime(work: &mut WorkBudget<'_>, n: &Integer) -> Result<bool, EvalStop> {
    let exponent = n.significant_bits();
    if !is_prime_u64(exponent.into()) {
        return Ok(false);
    }
    let index = Integer::from(1) << (exponent - 2);
    Ok(lucas_term(&Integer::from(4), &index, n, work.control())?.is_zero())
}

#[cfg(test)]
mod tests {
    use arithmetic::control::Control;

    use super::*;

    #[test]
    fn the_lucas_test_passes_the_primes_and_the_known_pseudoprimes() {
        let control = Control::default();
        let mut work = WorkBudget::new(u64::MAX, &control);
        let mut pseudoprimes = Vec::new();
        for n in (101..11_000).step_by(2) {
            let passes = is_lucas_probable_prime(&mut work, &n.into()).unwrap();
            assert!(passes || !is_prime_u64(n), "{n}");
            pseudoprimes.extend((passes && !is_prime_u64(n)).then_some(n));
        }
        // These are the pseudoprimes of the extra strong test (OEIS A217719), and one more because U(d) is not examined.
        assert_eq!(pseudoprimes, [989, 3239, 5777, 10_469, 10_877]);
    }
}
