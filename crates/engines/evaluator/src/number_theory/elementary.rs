//! Computes roots, logarithms, valuations, orders and counts of prime factors for integers of any size.

use std::ops::ControlFlow;

use job::expressions::{RefusalKind, Words};
use rug::{Complete, Float, Integer, Rational, ops::Pow};

use super::{
    exact::perfect_root,
    long_power::{is_long_power, long_power},
    prime::factor::{for_each_prime_power, prime_powers, remove},
};
use crate::budget::work::{
    EvalStop, WorkBudget, elementary_units, gcd_units, integer_bits, modular_power_units, product_units,
    refuse, shown,
};

/// Counts the prime factors of the positive `n`. `weight` maps a prime's exponent to its contribution.
pub(crate) fn count_factors(
    work: &mut WorkBudget<'_>,
    name: &str,
    n: &Integer,
    weight: fn(u32) -> u32,
) -> Result<u32, EvalStop> {
    let mut count = 0;
    for_each_prime_power(work, name, n, &mut |_, _, exponent| {
        count += weight(exponent);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(count)
}

/// The base must be at least 2.
pub(crate) fn valuation(work: &mut WorkBudget<'_>, x: &Rational, base: &Integer) -> Result<i64, EvalStop> {
    if x.is_zero() {
        let call = Words::CallOfTwo.of(["valuation".into(), shown(x), shown(&base.into())]);
        return Err(refuse(RefusalKind::Undefined, Words::NotDefined.of([call])));
    }
    let mut exponent = |n: &Integer| match n.find_one(0) {
        Some(twos) if *base == 2 => Ok(i64::from(twos)),
        _ => remove(work, &mut n.abs_ref().complete(), base).map(i64::from),
    };
    Ok(exponent(x.numer())? - exponent(x.denom())?)
}

/// Returns the root, rounded down. The degree must be positive.
pub(crate) fn iroot(work: &mut WorkBudget<'_>, n: &Integer, degree: &Integer) -> Result<Integer, EvalStop> {
    if *n < 0 && degree.is_even() {
        return Err(refuse(RefusalKind::Undefined, Words::NotReal.of(["iroot".into(), shown(&n.into())])));
    }
    work.charge(8 * product_units(integer_bits(n)))?;
    // Every degree above the bit length gives the same root of |n|, which is 0 or 1.
    let degree = degree.to_u32().unwrap_or(u32::MAX).min(n.significant_bits() + 1);
    let (root, remainder) = n.abs_ref().complete().root_rem(Integer::new(), degree);
    Ok(if *n < 0 { -root - u32::from(!remainder.is_zero()) } else { root })
}

/// Returns whether `x` is a power of a rational number. The degree must be positive.
pub(crate) fn is_power(work: &mut WorkBudget<'_>, x: &Rational, degree: &Integer) -> Result<bool, EvalStop> {
    if *x < 0 && degree.is_even() {
        return Ok(false);
    }
    let magnitude = x.abs_ref().complete();
    // Saturating is safe, because no exact value has 2^32 - 1 bits.
    let degree = degree.to_u32().unwrap_or(u32::MAX);
    Ok(magnitude == 1 || perfect_root(work, &magnitude, degree)?.is_some())
}

/// Returns the logarithm of the positive `n`, rounded down. The base must be at least 2.
pub(crate) fn ilog(work: &mut WorkBudget<'_>, n: &Integer, base: &Integer) -> Result<u32, EvalStop> {
    const PRECISION_BITS: u32 = 64;
    if n < base {
        return Ok(0);
    }
    if base.is_power_of_two() {
        return Ok((n.significant_bits() - 1) / (base.significant_bits() - 1));
    }
    let size = integer_bits(n) + integer_bits(base);
    work.charge(2 * elementary_units(PRECISION_BITS.into()) + 3 * product_units(size))?;
    let quotient = Float::with_val(PRECISION_BITS, n).ln() / Float::with_val(PRECISION_BITS, base).ln();
    // The result is the nearest integer, or one less.
    let nearest = quotient.to_u32_saturating().unwrap_or(1);
    Ok(nearest - u32::from(base.pow(nearest).complete() > *n))
}

/// Returns the order of `base`, by the method that `words::order` uses for words. The modulus must be positive.
pub(crate) fn multiplicative_order(
    work: &mut WorkBudget<'_>,
    base: &Integer,
    modulus: &Integer,
) -> Result<Integer, EvalStop> {
    const NAME: &str = "multiplicative_order";
    work.charge(2 * gcd_units(integer_bits(base).max(integer_bits(modulus))))?;
    let residue = base.modulo_ref(modulus).complete();
    if residue.gcd_ref(modulus).complete() != 1 {
        let message = Words::NotCoprime.of([shown(&base.into()), shown(&modulus.into())]);
        return Err(refuse(RefusalKind::Undefined, message));
    }
    let mut total = Integer::from(1);
    for (prime, exponent) in prime_powers(work, NAME, modulus)? {
        let mut order = Integer::from(&prime - 1_u32);
        for (factor, times) in prime_powers(work, NAME, &order)? {
            for _ in 0..times {
                let smaller = order.div_exact_ref(&factor).complete();
                if natural_power(work, &residue, &smaller, &prime)? != 1 {
                    break;
                }
                order = smaller;
            }
        }
        work.charge(3 * product_units(integer_bits(&prime) * u64::from(exponent)))?;
        let prime_power = (&prime).pow(exponent).complete();
        let mut power = natural_power(work, &residue, &order, &prime_power)?;
        while power != 1 {
            power = natural_power(work, &power, &prime, &prime_power)?;
            order *= &prime;
        }
        work.charge(2 * gcd_units(integer_bits(&total) + integer_bits(&order)))?;
        total.lcm_mut(&order);
    }
    Ok(total)
}

/// Returns a power modulo the positive `modulus`. The exponent must not be negative.
pub(crate) fn natural_power(
    work: &mut WorkBudget<'_>,
    base: &Integer,
    exponent: &Integer,
    modulus: &Integer,
) -> Result<Integer, EvalStop> {
    let size = integer_bits(modulus);
    work.charge(100 + 2 * product_units(integer_bits(base).max(size)))?;
    if is_long_power(work, exponent, modulus) {
        return long_power(work, base, exponent, modulus);
    }
    work.charge(modular_power_units(integer_bits(exponent), size))?;
    Ok(base.pow_mod_ref(exponent, modulus).expect("the exponent is not negative").complete())
}
