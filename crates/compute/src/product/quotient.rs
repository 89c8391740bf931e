//! Divides big integers with a Newton reciprocal, at the cost of a few products.
//!
//! The quotient is computed in two halves, so the reciprocal needs only half the precision (Karp and
//! Markstein, "High-precision division and square root", 1997). Rounding leaves the quotient off by a few
//! units, which are then corrected using the remainder.

use rug::Integer;

use super::{
    MulBackend, is_available,
    limbs::{low_bits, shifted_down, shifted_up},
    product, product_minus,
};
use crate::control::{Cancelled, Control};

/// This method is faster than GMP once both the quotient and the divisor have this many bits.
const BITS_MIN: u64 = 300_000;
/// GMP computes reciprocals of up to this many bits.
const RECIPROCAL_BITS: u64 = 20_000;
/// Guard bits of the divisor beyond the precision of its reciprocal.
const GUARD_BITS: u64 = 8;
/// The number of bits by which a partial remainder may exceed the divisor. No quotient estimate is inaccurate
/// enough to reach this.
const REMAINDER_SLACK_BITS: u64 = 8;
/// The limit on correction steps before falling back to GMP. Only a hardware fault can reach it.
const CORRECTIONS_MAX: u32 = 8;

/// Returns `floor(a / b)` and the remainder, for positive b. The result is meaningless if the computation is
/// cancelled.
pub(crate) fn div_rem(a: &Integer, b: &Integer, backend: MulBackend<'_>) -> (Integer, Integer) {
    let result = match backend {
        MulBackend::Fast(control) => by_reciprocal(a, b, control),
        MulBackend::Gmp => Ok(None),
    };
    match result {
        Ok(Some(result)) => result,
        Ok(None) => Integer::from(a).div_rem_floor(b.clone()),
        Err(Cancelled) => (Integer::new(), Integer::new()),
    }
}

/// Returns `None` if GMP should divide instead.
///
/// The reciprocal of width w has a relative error below `2^(2 - w)`. Each half of the quotient has at most
/// `w - 31` bits, so its error after truncation is below 2.
fn by_reciprocal(
    a: &Integer,
    b: &Integer,
    control: &Control,
) -> Result<Option<(Integer, Integer)>, Cancelled> {
    let dividend = bits(a);
    let divisor = bits(b);
    let Some(length) = dividend.checked_sub(divisor).map(|more| more + 1) else { return Ok(None) };
    let is_short = length < BITS_MIN || divisor < BITS_MIN;
    if *a < 0 || is_short || length > 2 * divisor || !is_available() {
        return Ok(None);
    }
    let low = length / 2;
    let width = length - low + 32;
    let inverse = reciprocal(b, divisor, width, control)?;
    let upper = quotient(a, &inverse, divisor + low, width, control);
    control.check()?;
    let above = shifted_down(a, shift(low));
    let below = low_bits(a, narrow(low));
    let remainder_bits = divisor + REMAINDER_SLACK_BITS;
    let above = product_minus(&upper, Some(b), &above, remainder_bits, MulBackend::Fast(control));
    let remainder = below - (above << shift(low));
    control.check()?;
    let lower = quotient(&remainder, &inverse, divisor, width, control);
    control.check()?;
    let mut remainder =
        -product_minus(&lower, Some(b), &remainder, remainder_bits, MulBackend::Fast(control));
    let mut quotient = (upper << shift(low)) + lower;
    for _ in 0..CORRECTIONS_MAX {
        if remainder < 0 {
            remainder += b;
            quotient -= 1_u32;
        } else if remainder >= *b {
            remainder -= b;
            quotient += 1_u32;
        } else {
            return Ok(Some((quotient, remainder)));
        }
    }
    Ok(None)
}

/// Approximates `a 2^-bit_count` times a reciprocal with `width` fractional bits.
fn quotient(a: &Integer, inverse: &Integer, bit_count: u64, width: u64, control: &Control) -> Integer {
    let cut = bits(a).saturating_sub(width + GUARD_BITS);
    let top = shifted_down(a, shift(cut));
    product(&top, inverse, MulBackend::Fast(control)) >> shift(width + bit_count - cut)
}

/// Computes `2^length / b` with `width` fractional bits, for b of `length` bits. The relative error is below
/// `2^(2 - width)`.
///
/// A Newton step turns an error e into `e^2`, which is at most `2^(-28 - width)`. Truncation adds
/// `2^(-7 - width)` from the divisor, `2^(-8 - width)` from the residual, and `2^-width` from the result.
fn reciprocal(b: &Integer, length: u64, width: u64, control: &Control) -> Result<Integer, Cancelled> {
    let top_bits = width + GUARD_BITS;
    let top = if length > top_bits {
        shifted_down(b, shift(length - top_bits))
    } else {
        shifted_up(b, shift(top_bits - length))
    };
    if width <= RECIPROCAL_BITS {
        return Ok((Integer::from(1) << shift(width + top_bits)) / top);
    }
    let half = width / 2 + 16;
    let inverse = reciprocal(b, length, half, control)?;
    control.check()?;
    let one = Integer::from(1) << shift(half + top_bits);
    let residual = -product_minus(
        &top,
        Some(&inverse),
        &one,
        top_bits + REMAINDER_SLACK_BITS,
        MulBackend::Fast(control),
    );
    let residual = residual >> shift(half);
    control.check()?;
    let correction = product(&residual, &inverse, MulBackend::Fast(control)) >> shift(half + GUARD_BITS);
    Ok((inverse << shift(width - half)) + correction)
}

pub(super) fn bits(number: &Integer) -> u64 {
    match number.as_limbs() {
        [] => 0,
        [below @ .., top] => 64 * below.len() as u64 + u64::from(top.ilog2()) + 1,
    }
}

fn shift(bit_count: u64) -> usize {
    usize::try_from(bit_count).unwrap_or(usize::MAX)
}

pub(super) fn narrow(bit_count: u64) -> u32 {
    u32::try_from(bit_count).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rug::integer::Order;

    use super::*;

    /// Generates an integer of `words` limbs: random on one side of a random limb, and all ones or all zeros
    /// on the other.
    fn number(words: usize) -> impl Strategy<Value = Integer> {
        (prop::collection::vec(any::<u64>(), words), 0..=words, any::<bool>(), any::<bool>()).prop_map(
            |(mut words, index, ones, above)| {
                let part = if above { &mut words[index..] } else { &mut words[..index] };
                part.fill(if ones { u64::MAX } else { 0 });
                *words.last_mut().unwrap() |= 1 << 63;
                Integer::from_digits(&words, Order::Lsf)
            },
        )
    }

    #[test]
    fn multiples_and_their_neighbours_are_divided_exactly() {
        let b = (Integer::from(3) << 400_000) + 12_345_u32;
        for quotient in [(Integer::from(1) << 500_000) - 1_u32, Integer::from(1) << 500_000] {
            let multiple = Integer::from(&quotient * &b);
            for off in [-1, 0, 1] {
                let a = Integer::from(&multiple + off);
                let result = by_reciprocal(&a, &b, &Control::default());
                assert_eq!(result, Ok(Some(a.div_rem_floor(b.clone()))));
            }
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(40))]

        #[test]
        fn quotients_and_remainders_match_gmp(
            (a, b) in (5_000_usize..9_000, 4_700_usize..9_000)
                .prop_flat_map(|(quotient, divisor)| (number(quotient + divisor), number(divisor))),
        ) {
            let expected = Integer::from(&a).div_rem_floor(b.clone());
            prop_assert_eq!(by_reciprocal(&a, &b, &Control::default()), Ok(Some(expected)));
        }
    }
}
