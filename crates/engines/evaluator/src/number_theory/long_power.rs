//! Computes a power modulo a long number, with the allowance for [long work](crate::budget::long).

use arithmetic::modular::Power;
use rug::Integer;

use crate::budget::{
    long::{LONG_BITS_MIN, ModulusCosts},
    work::{EvalStop, WorkBudget, integer_bits},
};

/// Returns whether a power is long work. One with a short exponent is not worth the preparation of its modulus.
pub(crate) fn is_long_power(work: &WorkBudget<'_>, exponent: &Integer, modulus: &Integer) -> bool {
    work.long.is_some() && integer_bits(modulus) >= LONG_BITS_MIN && exponent.significant_bits() > u64::BITS
}

/// Returns a power that [is long work](is_long_power). The modulus is positive, and the exponent's sign is ignored.
pub(crate) fn long_power(
    work: &mut WorkBudget<'_>,
    base: &Integer,
    exponent: &Integer,
    modulus: &Integer,
) -> Result<Integer, EvalStop> {
    let costs = ModulusCosts::of(modulus);
    let units = costs.power_units(integer_bits(exponent));
    let base = Integer::from(base.modulo_ref(modulus));
    if work.presumes_long() {
        work.presume_power(units, costs.bits);
        return Ok(base);
    }
    work.charge_long(units, Some(costs.bits))?;
    Ok(Power { base, exponent: exponent.abs_ref().into(), modulus: modulus.clone() }.value(work.control())?)
}
