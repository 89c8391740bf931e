//! Takes square roots of big integers with a Newton iteration, at the cost of a few products.
//!
//! The root and its reciprocal are refined together, the reciprocal one step behind (Brent and Zimmermann, "Modern
//! Computer Arithmetic", 2010, section 4.2). Rounding may leave the root off by one, which is then corrected using
//! the remainder.

use rug::Integer;

use super::{
    Addend, MulBackend, is_available,
    limbs::{bits, shift},
    linear::{shifted_down, sum},
    minus_product, product,
    quotient::{CORRECTIONS_MAX, REMAINDER_SLACK_BITS, half_width, reciprocal, refine_reciprocal},
};
use crate::control::{Cancelled, Control};

/// Returns `floor(sqrt(a 2^up))` and the remainder, for a that is not negative. The result is meaningless if the
/// computation is cancelled.
pub fn sqrt_rem(a: &Integer, up: u64, backend: MulBackend<'_>) -> (Integer, Integer) {
    let result = match backend {
        MulBackend::Fast(control) => by_newton(Addend::of(a).up(up), control),
        MulBackend::Gmp => Ok(None),
    };
    match result {
        Ok(Some(result)) => result,
        Ok(None) => Integer::from(a << shift(up)).sqrt_rem(Integer::new()),
        Err(Cancelled) => (Integer::new(), Integer::new()),
    }
}

/// Returns whether `root` is the integer root of `root^2 + remainder`.
pub fn is_root_remainder(root: &Integer, remainder: &Integer, backend: MulBackend<'_>) -> bool {
    let is_below_twice = || sum(&[Addend::of(root).up(1), Addend::of(remainder).negated()], backend) >= 0;
    *remainder >= 0 && (remainder <= root || is_below_twice())
}

/// Returns `None` if GMP should take the root instead.
///
/// At the width w, `root` is the root of the top `2 w` bits of the radicand, within 2. A step from h to w bits adds
/// `remainder 2^(w - h) / (2 root)`. The square of that correction, the error of the reciprocal and the unread bits of
/// the radicand each change the result by less than `2^(w - 2 h + 5)`, which is far below 1.
fn by_newton(radicand: Addend<'_>, control: &Control) -> Result<Option<(Integer, Integer)>, Cancelled> {
    let backend = MulBackend::Fast(control);
    let thresholds = control.thresholds();
    let length = radicand.bits_max().div_ceil(2);
    if length < thresholds.newton_bits || !is_available() {
        return Ok(None);
    }
    let top = |width: u64| [radicand.down(2 * (length - width))];
    let remainder_of = |root: &Integer, width: u64| {
        minus_product(&top(width), root, None, 1, width + REMAINDER_SLACK_BITS, backend)
    };
    let mut widths = Vec::new();
    let mut width = length;
    while width > thresholds.newton_start_bits {
        widths.push(width);
        width = half_width(width);
    }
    let mut root = sum(&top(width), backend).sqrt();
    let mut inverse = reciprocal(&root, width, control)?;
    for next in widths.into_iter().rev() {
        control.check()?;
        let scaled = product(&remainder_of(&root, width), &inverse, backend);
        let correction = shifted_down(&scaled, 3 * width + 1 - next, backend);
        drop(scaled);
        root = sum(&[Addend::of(&root).up(next - width), Addend::of(&correction)], backend);
        drop(correction);
        // The root of a radicand next to a power of four may have crossed that power.
        match bits(&root).cmp(&next) {
            std::cmp::Ordering::Less => root = Integer::from(1) << shift(next - 1),
            std::cmp::Ordering::Greater => root = (Integer::from(1) << shift(next)) - 1_u32,
            std::cmp::Ordering::Equal => {}
        }
        inverse = if next < length {
            refine_reciprocal(&root, &inverse, width, next, control)?
        } else {
            Integer::new()
        };
        width = next;
    }
    control.check()?;
    let mut remainder = remainder_of(&root, width);
    for _ in 0..CORRECTIONS_MAX {
        if is_root_remainder(&root, &remainder, backend) {
            return Ok(Some((root, remainder)));
        }
        // (root + step)^2 = root^2 + 2 step root + 1.
        let step = if remainder < 0 { -1 } else { 1 };
        remainder -= Integer::from(&root * (2 * step)) + 1;
        root += step;
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rug::integer::Order;

    use super::{super::sample, *};

    fn assert_matches_gmp(a: &Integer, up: u32) {
        let control = Control::default();
        control.lower_thresholds();
        let expected = Integer::from(a << up).sqrt_rem(Integer::new());
        assert!(by_newton(Addend::of(a).up(up.into()), &control) == Ok(Some(expected)));
    }

    #[test]
    fn squares_and_powers_of_two_and_their_neighbours_have_exact_roots() {
        let square = Integer::from_digits(&sample(700, 5), Order::Lsf).square();
        for near in [square, Integer::from(1) << 90_000, Integer::from(1) << 90_001] {
            (-2..=2).for_each(|off| assert_matches_gmp(&Integer::from(&near + off), 0));
        }
    }

    proptest! {
        #![proptest_config(test_scale::property(256))]

        #[test]
        fn roots_and_remainders_match_gmp(words in 1_usize..900, seed: u32, up in 2_000_u32..70_000) {
            assert_matches_gmp(&Integer::from_digits(&sample(words, seed.into()), Order::Lsf), up);
        }
    }
}
