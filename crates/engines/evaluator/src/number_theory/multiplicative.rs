//! Computes the multiplicative functions of a positive integer of any size, from its prime powers.

use std::ops::ControlFlow;

use expression::Function;
use job::expressions::Words;
use rug::{Complete, Integer, Rational, ops::Pow};

use super::prime::factor::for_each_prime_power;
use crate::budget::work::{
    EvalStop, WorkBudget, check_bits, gcd_units, integer_bits, linear_units, product_units, shown,
};

pub(crate) fn totient(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Integer, EvalStop> {
    product(work, Function::Totient, n, 1, &|prime, exponent| {
        prime.pow(exponent - 1).complete() * Integer::from(prime - 1_u32)
    })
}

pub(crate) fn divisor_count(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Integer, EvalStop> {
    product(work, Function::DivisorCount, n, 0, &|_, exponent| Integer::from(exponent + 1))
}

pub(crate) fn moebius(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Integer, EvalStop> {
    product(work, Function::Moebius, n, 0, &|_, exponent| Integer::from(-i32::from(exponent == 1)))
}

/// Returns the sum of the k-th powers of the divisors. If d divides n, so does n / d. So sigma(n, -k) is
/// sigma(n, k) / n^k.
pub(crate) fn sigma(work: &mut WorkBudget<'_>, n: &Integer, k: &Integer) -> Result<Rational, EvalStop> {
    if *n == 1 || k.is_zero() {
        return divisor_count(work, n).map(Rational::from);
    }
    let degree = k.as_abs().to_u64().unwrap_or(u64::MAX);
    // The sum is below n^k (1 + ln n).
    let size = (u128::from(integer_bits(n)) * u128::from(degree) + 32) * if *k < 0 { 2 } else { 1 };
    check_bits(size, || Words::CallOfTwo.of(["sigma".into(), shown(&n.into()), shown(&k.into())]))?;
    let degree = u32::try_from(degree).expect("the size bounds the degree");
    let sum = product(work, Function::Sigma, n, degree, &|prime, exponent| {
        let ratio = prime.pow(degree).complete();
        let last = (&ratio).pow(exponent).complete();
        if exponent == 1 {
            last + 1_u32
        } else {
            Integer::from(&last - 1_u32).div_exact(&(ratio - 1_u32)) + last
        }
    })?;
    if *k > 0 {
        return Ok(sum.into());
    }
    work.charge(3 * gcd_units(integer_bits(&sum)))?;
    Ok(Rational::from((sum, n.pow(degree).complete())))
}

/// Multiplies the values of a function at the prime powers of `n`, and stops at a 0. The value at q has about `degree`
/// times the bits of q.
fn product(
    work: &mut WorkBudget<'_>,
    function: Function,
    n: &Integer,
    degree: u32,
    at_prime_power: &dyn Fn(&Integer, u32) -> Integer,
) -> Result<Integer, EvalStop> {
    let mut product = Integer::from(1);
    for_each_prime_power(work, function.name(), n, &mut |work, prime, exponent| {
        let size = integer_bits(prime) * u64::from(exponent) * u64::from(degree);
        let passes = integer_bits(&product) / size.max(1024) + 4;
        work.charge(passes * product_units(size) + linear_units(integer_bits(&product)))?;
        product *= at_prime_power(prime, exponent);
        Ok(if product.is_zero() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    })?;
    Ok(product)
}
