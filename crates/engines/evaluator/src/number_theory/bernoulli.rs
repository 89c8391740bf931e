//! Computes a Bernoulli number exactly from an approximation.
//!
//! For even n > 0, the denominator D is the product of the primes q for which q - 1 divides n (von Staudt and Clausen).
//! The numerator has the magnitude N = 2 n! D zeta(n) / (2 pi)^n, and 1 / zeta(n) is the product of 1 - q^-n over all
//! primes. Let N < 2^b. Two errors remain:
//!
//! - The primes above L change the product by a factor within L^(1 - n) of 1. With L^(n - 1) >= 2^(b + 3), that changes N
//!   by at most 1/8.
//! - Everything else is computed with b + 64 bits. The rounding of pi counts n times, and there are fewer than n + 64 other
//!   roundings. Since n < 2^25, they change N by less than 2^-30.
//!
//! So the nearest integer is N.

use job::expressions::Words;
use rug::{Complete, Float, Integer, Rational, float::Constant, ops::Pow};

use crate::{
    budget::work::{EvalStop, WorkBudget, check_bits, elementary_units, product_units, shown},
    words,
};

const GUARD_BITS: u32 = 64;

/// `n` must not be negative.
pub(crate) fn bernoulli(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Rational, EvalStop> {
    match n.to_u32() {
        Some(0) => return Ok(Rational::from(1)),
        Some(1) => return Ok(Rational::from((-1, 2))),
        _ if n.is_odd() => return Ok(Rational::new()),
        _ => {}
    }
    let index = n.to_u64().unwrap_or(u64::MAX);
    // The number is about (n / 17)^n, and D is below 2^(n + 1).
    let size = u128::from(index) * u128::from(index.ilog2().max(4) - 1) + u128::from(GUARD_BITS);
    check_bits(size, || Words::CallOf.of(["bernoulli".into(), shown(&n.into())]))?;
    let size = u64::try_from(size).expect("the size is checked");
    // L is about n / 17.
    let primes = index / u64::from(8 * index.ilog2()) + 8;
    work.charge(primes * (200 + 2 * product_units(size)) + 2 * elementary_units(size))?;
    of_even(work, u32::try_from(index).expect("the size bounds the index"))
}

fn of_even(work: &mut WorkBudget<'_>, n: u32) -> Result<Rational, EvalStop> {
    let primes = words::primes().take_while(|prime| *prime <= u64::from(n) + 1);
    let denominator: Integer =
        primes.filter(|prime| u64::from(n) % (prime - 1) == 0).map(Integer::from).product();
    let scaled_factorial = Integer::factorial(n).complete() * &denominator * 2_u32;
    // zeta(n) is below 2, and 2 pi is above 2^2.65.
    let numerator_bits = scaled_factorial.significant_bits() + 1 - n * 265 / 100;
    let bits = numerator_bits + GUARD_BITS;
    let tail = Integer::from(1) << (numerator_bits + 3);
    let mut inverse_zeta = Integer::from(1) << bits;
    for prime in words::primes() {
        work.charge(0)?;
        let power = Integer::from(prime).pow(n);
        inverse_zeta -= Integer::from(&inverse_zeta / &power);
        if power / prime >= tail {
            break;
        }
    }
    let power = (Float::with_val(bits, Constant::Pi) * 2_u32).pow(n);
    let magnitude = (Float::with_val(bits, scaled_factorial) / (power * inverse_zeta)) << bits;
    let magnitude = magnitude.to_integer().expect("the quotient is finite");
    Ok(Rational::from((if n.is_multiple_of(4) { -magnitude } else { magnitude }, denominator)))
}
