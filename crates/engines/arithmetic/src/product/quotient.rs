//! Divides big integers with a Newton reciprocal, at the cost of a few products.
//!
//! The quotient is computed in parts, so the reciprocal needs only the precision of one part (Karp and Markstein,
//! "High-precision division and square root", 1997). Rounding may leave the quotient off by one, which is then
//! corrected using the remainder.

use rug::Integer;

use super::{
    Addend, MulBackend, TransformedFactor, is_available,
    limbs::{bits, shift},
    linear::{shifted_down, sum},
    minus_product, product, product_with_transformed, transformed,
};
use crate::control::{Cancelled, Control};

/// The bits that an operand has beyond the precision that its result needs.
pub(super) const GUARD_BITS: u64 = 32;
/// The number of bits by which a partial remainder may exceed the divisor. No quotient estimate is inaccurate
/// enough to reach this.
pub(super) const REMAINDER_SLACK_BITS: u64 = 8;
/// The limit on correction steps before falling back to GMP. Only a hardware fault can reach it.
pub(super) const CORRECTIONS_MAX: u32 = 8;
/// GMP computes a quotient that is more than this many times as long as the divisor.
const LENGTH_RATIO_MAX: u64 = 8;

/// The reciprocal of a divisor, with which a quotient is computed `part_bits` bits at a time.
pub struct Reciprocal {
    part_bits: u64,
    /// See [`reciprocal`]. Its width is `part_bits + GUARD_BITS`.
    inverse: Integer,
    transform: Option<TransformedFactor>,
}

impl Reciprocal {
    fn new(divisor: &Integer, part_bits: u64, control: &Control) -> Result<Self, Cancelled> {
        let inverse = reciprocal(divisor, part_bits + GUARD_BITS, control)?;
        Ok(Self { part_bits, inverse, transform: None })
    }

    /// Prepares many divisions by a positive number whose quotients have at most `quotient_bits` bits. Returns `None`
    /// if GMP divides faster.
    ///
    /// # Errors
    /// If the computation is cancelled.
    pub fn for_many(
        divisor: &Integer,
        quotient_bits: u64,
        control: &Control,
    ) -> Result<Option<Self>, Cancelled> {
        if !is_available() || *divisor <= 0 {
            return Ok(None);
        }
        let mut reciprocal = Self::new(divisor, quotient_bits, control)?;
        let words_max = shift((quotient_bits + GUARD_BITS + REMAINDER_SLACK_BITS).div_ceil(64));
        reciprocal.transform = transformed(control, &reciprocal.inverse, words_max);
        Ok(Some(reciprocal))
    }
}

/// Returns `floor(a 2^up / b)` and the remainder, for positive b. `prepared` may hold the reciprocal of b. The result
/// is meaningless if the computation is cancelled.
pub fn div_rem(
    a: &Integer,
    up: u64,
    b: &Integer,
    prepared: Option<&Reciprocal>,
    backend: MulBackend<'_>,
) -> (Integer, Integer) {
    let result = match backend {
        MulBackend::Fast(control) => by_reciprocal(a, up, b, prepared, control),
        MulBackend::Gmp => Ok(None),
    };
    match result {
        Ok(Some(result)) => result,
        Ok(None) => Integer::from(a << shift(up)).div_rem_floor(b.clone()),
        Err(Cancelled) => (Integer::new(), Integer::new()),
    }
}

/// Returns `None` if GMP should divide instead.
fn by_reciprocal(
    a: &Integer,
    up: u64,
    b: &Integer,
    prepared: Option<&Reciprocal>,
    control: &Control,
) -> Result<Option<(Integer, Integer)>, Cancelled> {
    let dividend = Addend::of(a).up(up);
    let divisor_bits = bits(b);
    let length = (dividend.bits_max() + 1).saturating_sub(divisor_bits);
    if *a < 0 || length == 0 || length > LENGTH_RATIO_MAX * divisor_bits || !is_available() {
        return Ok(None);
    }
    if let Some(reciprocal) = prepared {
        return divide_in_parts(dividend, b, length, reciprocal, control);
    }
    if length.min(divisor_bits) < control.thresholds().newton_bits {
        return Ok(None);
    }
    // With parts of half the divisor's length, all products are about as long as the divisor.
    let parts = ((2 * length + divisor_bits / 2) / divisor_bits).max(2);
    divide_in_parts(dividend, b, length, &Reciprocal::new(b, length.div_ceil(parts), control)?, control)
}

/// Divides for a quotient of at most `length` bits. The reciprocal and the top of each partial remainder have
/// [`GUARD_BITS`] more bits than a part, so a part is the floor of a number very near to the true quotient.
fn divide_in_parts(
    dividend: Addend<'_>,
    b: &Integer,
    length: u64,
    reciprocal: &Reciprocal,
    control: &Control,
) -> Result<Option<(Integer, Integer)>, Cancelled> {
    let Reciprocal { part_bits, inverse, transform } = reciprocal;
    let backend = MulBackend::Fast(control);
    let divisor_bits = bits(b);
    let cut = divisor_bits.saturating_sub(GUARD_BITS);
    let mut parts = Vec::new();
    let mut remainder = Integer::new();
    let mut unread = dividend;
    for position in (0..length.div_ceil(*part_bits)).rev().map(|index| index * part_bits) {
        control.check()?;
        let partial = [Addend::of(&remainder).up(*part_bits), unread.down(position)];
        let top = sum(&partial.map(|addend| addend.down(cut)), backend);
        let scaled = product_with_transformed(&top, inverse, transform.as_ref(), backend);
        drop(top);
        let part = shifted_down(&scaled, part_bits + GUARD_BITS + divisor_bits - cut, backend);
        drop(scaled);
        control.check()?;
        remainder = minus_product(&partial, &part, Some(b), 1, divisor_bits + REMAINDER_SLACK_BITS, backend);
        unread = unread.below(position);
        parts.push((part, position));
    }
    let addends: Vec<_> = parts.iter().map(|(part, position)| Addend::of(part).up(*position)).collect();
    let mut quotient = sum(&addends, backend);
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

/// Computes `2^length / b` with `width` fractional bits, for b of `length` bits. The relative error is below
/// `2^(2 - width)`.
pub(super) fn reciprocal(b: &Integer, width: u64, control: &Control) -> Result<Integer, Cancelled> {
    if width <= control.thresholds().newton_start_bits {
        let top_bits = width + GUARD_BITS;
        return Ok((Integer::from(1) << shift(width + top_bits)) / top_of(b, top_bits, control));
    }
    let half = half_width(width);
    refine_reciprocal(b, &reciprocal(b, half, control)?, half, width, control)
}

/// The precision from which a Newton step reaches `width` bits.
pub(super) fn half_width(width: u64) -> u64 {
    (width + GUARD_BITS).div_ceil(2)
}

/// Takes a [`reciprocal`] of b from `half` to `width` fractional bits, where `half` is the [`half_width`].
///
/// The step turns an error e into `e^2`. That is at most `2^(-24 - width)` for `e < 2^(4 - half)`. The truncations of
/// the divisor and of the residual add as little, and that of the result adds `2^-width`.
pub(super) fn refine_reciprocal(
    b: &Integer,
    inverse: &Integer,
    half: u64,
    width: u64,
    control: &Control,
) -> Result<Integer, Cancelled> {
    let backend = MulBackend::Fast(control);
    let top_bits = width + GUARD_BITS;
    control.check()?;
    let top = top_of(b, top_bits, control);
    let one = [Addend::power_of_two(half + top_bits)];
    let residual = minus_product(&one, &top, Some(inverse), 1, top_bits + REMAINDER_SLACK_BITS, backend);
    drop(top);
    let residual = shifted_down(&residual, half, backend);
    control.check()?;
    let correction = product(&residual, inverse, backend);
    Ok(sum(&[Addend::of(inverse).up(width - half), Addend::of(&correction).down(half + GUARD_BITS)], backend))
}

/// Scales a positive number by a power of two to a length of `count` bits.
fn top_of(b: &Integer, count: u64, control: &Control) -> Integer {
    sum(&[Addend::of(b).up(count).down(bits(b))], MulBackend::Fast(control))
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
                let result = by_reciprocal(&a, 0, &b, None, &Control::default());
                assert_eq!(result, Ok(Some(a.div_rem_floor(b.clone()))));
            }
        }
    }

    proptest! {
        #![proptest_config(test_scale::property(40))]

        #[test]
        fn quotients_and_remainders_match_gmp(
            (a, b) in (5_000_usize..9_000, 4_700_usize..9_000)
                .prop_flat_map(|(quotient, divisor)| (number(quotient + divisor), number(divisor))),
        ) {
            let expected = Integer::from(&a).div_rem_floor(b.clone());
            prop_assert_eq!(by_reciprocal(&a, 0, &b, None, &Control::default()), Ok(Some(expected)));
        }

        #[test]
        fn a_shifted_dividend_is_divided_in_any_number_of_parts(
            (a, b) in (200_usize..500, 100_usize..180).prop_flat_map(|(a, b)| (number(a), number(b))),
            up in 0_u32..20_000,
            part_bits in prop::option::of(1_000_u64..60_000),
        ) {
            let control = Control::default();
            control.lower_thresholds();
            let prepared = part_bits.and_then(|part_bits| Reciprocal::for_many(&b, part_bits, &control).unwrap());
            let expected = Integer::from(&a << up).div_rem_floor(b.clone());
            prop_assert_eq!(by_reciprocal(&a, up.into(), &b, prepared.as_ref(), &control), Ok(Some(expected)));
        }
    }
}
