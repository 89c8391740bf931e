//! Computes Lucas sequences and repeated squares. The check of Gerbicz and Li does not cover them, so each product is
//! checked modulo a prime.

use rug::Integer;

use super::{
    modulus::{LongModulus, Residue},
    states::SavedStates,
};
use crate::control::{Cancelled, Control};

/// The steps between two reports of progress, and between two looks at the clock.
const REPORT_STEPS: u32 = 16;

/// Returns V(k) = t^k + t^-k modulo a number above 1, where t + 1/t = `trace` and k is `index`, which is not negative.
///
/// The ladder keeps V(j) and V(j + 1), with V(2j) = V(j)^2 - 2 and V(2j + 1) = V(j) V(j + 1) - V(1). The trailing zeros of
/// k need only the first. So the Lucas-Lehmer test takes one squaring for each bit.
///
/// # Errors
/// If the computation is cancelled.
pub fn lucas_term(
    trace: &Integer,
    index: &Integer,
    number: &Integer,
    control: &Control,
) -> Result<Integer, Cancelled> {
    let trace = &Integer::from(trace.modulo_ref(number));
    let modulus = LongModulus::new(number, control).checked();
    let two = modulus.residue(&Integer::from(2));
    let first = modulus.residue(trace);
    let minus = |mut result: Residue, subtrahend: &Residue| {
        LongModulus::subtract(&mut result, subtrahend);
        result
    };
    let bits = index.significant_bits();
    let zeros = index.find_one(0).unwrap_or(0);
    control.count_host_products(2 * bits - zeros, number);
    // A residue's representation depends only on the modulus, and so is the same on every machine.
    let mut states = SavedStates::new(control, "lucas", number, &[trace, index]);
    let (resumed, saved) = states.load(|done| (done <= bits).then_some(2)).unwrap_or_default();
    let mut saved =
        saved.into_iter().map(|term| Residue { value: term.value, fingerprint: term.fingerprint });
    let mut low = saved.next().unwrap_or_else(|| two.clone());
    let mut high = saved.next().unwrap_or_else(|| first.clone());
    for done in resumed + 1..=bits {
        control.check()?;
        let bit = bits - done;
        if index.get_bit(bit) {
            low = minus(modulus.product(&low, &high), &first);
            high = minus(modulus.square(&high), &two);
        } else {
            if bit > zeros {
                high = minus(modulus.product(&low, &high), &first);
            }
            low = minus(modulus.square(&low), &two);
        }
        if done % REPORT_STEPS == 0 || done == bits {
            // A product that failed twice must not be saved.
            control.check()?;
            control.set_step_progress(done.into(), bits.into());
            if if done == bits { states.wants_last_state() } else { states.is_due() } {
                states.save(done, [&low, &high].map(|term| (&term.value, term.fingerprint)));
            }
        }
    }
    Ok(modulus.integer(&low))
}

/// Returns whether `target` is among the first `count` terms of x, x^2 - `subtrahend`, and so on, modulo a number above 1.
/// x is `start`.
///
/// # Errors
/// If the computation is cancelled.
pub fn squaring_meets(
    start: &Integer,
    subtrahend: u32,
    target: &Integer,
    count: u32,
    number: &Integer,
    control: &Control,
) -> Result<bool, Cancelled> {
    let modulus = LongModulus::new(number, control).checked();
    let subtrahend = modulus.residue(&subtrahend.into());
    let mut term = modulus.residue(start);
    for _ in 0..count {
        control.check()?;
        if modulus.integer(&term) == *target {
            return Ok(true);
        }
        term = modulus.square(&term);
        LongModulus::subtract(&mut term, &subtrahend);
    }
    control.check().map(|()| false)
}
