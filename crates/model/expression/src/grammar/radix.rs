//! Converts a hexadecimal or binary literal to the decimal digits that a [`Number`] holds.

use std::fmt::Write as _;

use crate::{Number, PostfixStep};

/// A limb holds nine decimal digits.
const LIMB: u64 = 1_000_000_000;
/// So many digits of a radix up to 16, times a limb, fit in 64 bits.
const DIGITS_PER_PASS: usize = 8;

/// Returns the step for `digits`, the most significant first. The time is quadratic in their number.
pub(crate) fn radix_step(digits: &[u32], radix: u32) -> PostfixStep {
    let radix = u64::from(radix);
    let value_of = |digits: &[u32]| {
        digits.iter().try_fold(0_u64, |value, digit| value.checked_mul(radix)?.checked_add(u64::from(*digit)))
    };
    if let Some(value) = value_of(digits) {
        return PostfixStep::Integer(value);
    }
    // The least significant limb comes first.
    let mut limbs: Vec<u64> = Vec::new();
    for pass in digits.chunks(DIGITS_PER_PASS) {
        let factor: u64 = pass.iter().map(|_| radix).product();
        let mut carry = pass.iter().fold(0, |value, digit| value * radix + u64::from(*digit));
        for limb in &mut limbs {
            let product = *limb * factor + carry;
            *limb = product % LIMB;
            carry = product / LIMB;
        }
        while carry > 0 {
            limbs.push(carry % LIMB);
            carry /= LIMB;
        }
    }
    let mut decimal = String::new();
    for limb in limbs.iter().rev() {
        // Writing to a `String` cannot fail.
        let _ = write!(decimal, "{limb:09}");
    }
    PostfixStep::Number(Box::new(Number { digits: decimal.trim_start_matches('0').to_owned(), exponent: 0 }))
}
