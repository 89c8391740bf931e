//! Computes powers and Lucas sequences modulo a large number, in steps between which the task can be cancelled. The
//! callers charge for them.

use arithmetic::modular::{Power, lucas_term, squaring_meets};
use rug::{Assign, Integer};

use crate::budget::{
    long::LONG_BITS_MIN,
    work::{EvalStop, WorkBudget, integer_bits, product_units},
};

/// For a modulus of up to this many bits, the preparations and checks of a long one would cost more than they gain.
const PLAIN_LADDER_BITS_MAX: u32 = 1024;

/// Returns the cost of [`power`] if the exponent and the modulus have `bits` bits. [`lucas`] costs twice as much.
pub(super) fn power_units(bits: u64) -> u64 {
    bits * exponent_bit_units(bits)
}

/// Returns the cost of [`power`] for each bit of the exponent.
pub(super) fn exponent_bit_units(modulus_bits: u64) -> u64 {
    2 * product_units(modulus_bits)
}

/// Returns `base^exponent` modulo n. Neither may be negative.
pub(super) fn power(
    work: &mut WorkBudget<'_>,
    base: &Integer,
    exponent: &Integer,
    n: &Integer,
) -> Result<Integer, EvalStop> {
    if integer_bits(n) < LONG_BITS_MIN
        && let Some(power) = base.pow_mod_ref(exponent, n)
    {
        return Ok(power.into());
    }
    let base = base.modulo_ref(n).into();
    Ok(Power { base, exponent: exponent.clone(), modulus: n.clone() }.value(work.control())?)
}

/// Returns whether `target` is among the first `count` terms of x, x^2 - `subtrahend`, and so on, modulo n.
pub(super) fn squares_meet(
    work: &mut WorkBudget<'_>,
    mut x: Integer,
    subtrahend: u32,
    target: &Integer,
    count: u32,
    n: &Integer,
) -> Result<bool, EvalStop> {
    if n.significant_bits() > PLAIN_LADDER_BITS_MAX {
        return Ok(squaring_meets(&x, subtrahend, target, count, n, work.control())?);
    }
    for term in 0..count {
        if term > 0 {
            x = (x.square() - subtrahend).modulo(n);
        }
        if x == *target {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns V(k) = t^k + t^-k modulo n, where t + 1/t = `trace` and k is `index`.
///
/// The ladder keeps V(j) and V(j + 1), with V(2j) = V(j)^2 - 2 and V(2j + 1) = V(j) V(j + 1) - V(1).
pub(super) fn lucas(
    work: &mut WorkBudget<'_>,
    trace: &Integer,
    index: &Integer,
    n: &Integer,
) -> Result<Integer, EvalStop> {
    if n.significant_bits() > PLAIN_LADDER_BITS_MAX {
        return Ok(lucas_term(trace, index, n, work.control())?);
    }
    let mut low = Integer::from(2);
    let mut high = trace.clone();
    let mut product = Integer::new();
    for bit in (0..index.significant_bits()).rev() {
        work.charge(0)?;
        product.assign(&low * &high);
        product -= trace;
        let is_set = index.get_bit(bit);
        let middle = if is_set { &mut low } else { &mut high };
        middle.assign(&product % n);
        let doubled = if is_set { &mut high } else { &mut low };
        product.assign(doubled.square_ref());
        product -= 2_u32;
        doubled.assign(&product % n);
    }
    Ok(low.modulo(n))
}
