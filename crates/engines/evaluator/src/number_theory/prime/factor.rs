//! Factors an integer of any size into proven primes, or refuses.
//!
//! Trial division comes first. Then each divisor of what remains is factored as a word, replaced by its root, proven
//! prime, or split by [`ecm`]. Only the work budget ends the search for a large factor.

use std::ops::ControlFlow;

use expression::Function;
use job::expressions::{RefusalKind, Words};
use rug::{Complete, Integer};

use super::{
    Primality,
    ecm::{self, CurveChoice},
    required_primality,
};
use crate::{
    budget::work::{
        EvalStop, WorkBudget, gcd_units, integer_bits, linear_units, product_units, refuse, shown,
    },
    words,
};

/// Trial division goes up to this, or to twice the last prime factor if that is more. So it factors a factorial completely.
const TRIAL_END: u64 = 4096;

type Visited = Result<ControlFlow<()>, EvalStop>;

/// Calls `visit` once with each prime factor of the positive `n` and its exponent, in no fixed order, until it breaks.
/// A refusal names the function `name`.
pub(crate) fn for_each_prime_power(
    work: &mut WorkBudget<'_>,
    name: &str,
    n: &Integer,
    visit: &mut dyn FnMut(&mut WorkBudget<'_>, &Integer, u32) -> Visited,
) -> Result<(), EvalStop> {
    let mut rest = n.clone();
    let mut trial_end = TRIAL_END;
    for prime in words::primes() {
        if prime > trial_end || rest.to_u64().is_some() {
            break;
        }
        work.charge(10 + linear_units(integer_bits(&rest)))?;
        if u32::try_from(prime).is_ok_and(|prime| rest.is_divisible_u(prime)) {
            trial_end = trial_end.max(2 * prime);
            let prime = Integer::from(prime);
            let exponent = remove(work, &mut rest, &prime)?;
            if visit(work, &prime, exponent)?.is_break() {
                return Ok(());
            }
        }
    }
    // Every prime factor of `rest` divides one of `divisors`.
    let mut divisors = vec![rest.clone()];
    let mut curves = 0;
    while let Some(divisor) = divisors.pop() {
        work.charge(gcd_units(integer_bits(&rest)))?;
        let divisor = divisor.gcd(&rest);
        let mut primes = Vec::new();
        if let Some(word) = divisor.to_u64() {
            work.charge(words::call_units(Function::Totient, divisor.significant_bits()))?;
            words::for_each_prime_power(word, &mut |prime, _| primes.push(Integer::from(prime)));
        } else if let Some(root) = perfect_root(work, &divisor)? {
            divisors.push(root);
        } else {
            match required_primality(work, &divisor)? {
                Primality::Prime => primes.push(divisor),
                Primality::Composite => divisors.extend(split(work, divisor, &mut curves)?),
                Primality::Probable => {
                    let message = Words::UnprovenFactor.of([name.into(), shown(&n.into())]);
                    return Err(refuse(RefusalKind::Work, message));
                }
            }
        }
        for prime in primes {
            let exponent = remove(work, &mut rest, &prime)?;
            if visit(work, &prime, exponent)?.is_break() {
                return Ok(());
            }
        }
    }
    assert!(rest == 1, "the prime powers make up the number");
    Ok(())
}

/// Returns the prime factors of the positive `n` with their exponents, ascending.
pub(crate) fn prime_powers(
    work: &mut WorkBudget<'_>,
    name: &str,
    n: &Integer,
) -> Result<Vec<(Integer, u32)>, EvalStop> {
    let mut powers = Vec::new();
    for_each_prime_power(work, name, n, &mut |_, prime, exponent| {
        powers.push((prime.clone(), exponent));
        Ok(ControlFlow::Continue(()))
    })?;
    powers.sort_unstable();
    Ok(powers)
}

/// Divides the positive `rest` by the full power of `prime`, which may be any integer from 2 on, and returns its
/// exponent.
pub(crate) fn remove(
    work: &mut WorkBudget<'_>,
    rest: &mut Integer,
    prime: &Integer,
) -> Result<u32, EvalStop> {
    let mut exponent = 0;
    // The divisor is squared while it divides, and then the squares are tried again from the largest down.
    let mut squares = vec![prime.clone()];
    let mut is_rising = true;
    while let Some(square) = squares.last() {
        let square_bits = integer_bits(square);
        work.charge(100 + product_units(square_bits) / 4 * (integer_bits(rest) / square_bits.max(64) + 8))?;
        let (quotient, remainder) = rest.div_rem_ref(square).complete();
        if remainder.is_zero() {
            *rest = quotient;
            exponent += 1 << (squares.len() - 1);
        }
        is_rising &= remainder.is_zero() && integer_bits(rest) >= square_bits;
        if is_rising {
            squares.push(square.square_ref().complete());
        } else {
            squares.pop();
        }
    }
    Ok(exponent)
}

/// Returns r if `n` is r^k with k > 1. `n` must have no prime factor up to [`TRIAL_END`].
fn perfect_root(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Option<Integer>, EvalStop> {
    let degree_max = n.significant_bits() / TRIAL_END.ilog2();
    for degree in
        words::primes().map_while(|prime| u32::try_from(prime).ok().filter(|prime| *prime <= degree_max))
    {
        work.charge(400 + 4 * product_units(integer_bits(n)))?;
        let (root, remainder) = n.root_rem_ref(degree).complete();
        if remainder.is_zero() {
            return Ok(Some(root));
        }
    }
    Ok(None)
}

/// Returns two nontrivial factors of `composite`, the smaller one last.
fn split(work: &mut WorkBudget<'_>, composite: Integer, curves: &mut u32) -> Result<[Integer; 2], EvalStop> {
    let bits = integer_bits(&composite);
    loop {
        let choice = CurveChoice::after(*curves, bits);
        *curves += 1;
        work.charge(ecm::units(bits, choice))?;
        if let Some(divisor) = ecm::divisor(work, &composite, choice)? {
            let mut factors = [composite / &divisor, divisor];
            factors.sort_by(|a, b| b.cmp(a));
            return Ok(factors);
        }
    }
}
